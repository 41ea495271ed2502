"""Put names from other nodes into commands that root pastes."""

import shlex


def argument(name: str, placeholder: str) -> str:
    """Return a name as one word of a shell, or the placeholder if it would be an option or end the printed command."""
    return placeholder if name.startswith("-") or "`" in name or not name.isprintable() else shlex.quote(name)
