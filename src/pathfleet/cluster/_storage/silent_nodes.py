"""What a change says about the nodes that it leaves out. Their agents are silent, but their guests may still run."""

from __future__ import annotations

from collections.abc import Collection


def unchecked(without: Collection[str], only: Collection[str] = (), *, what: str = "LUN") -> tuple[str, ...]:
    """Return the warning about the nodes that a change leaves out, unless it is `only` for some others."""
    text = (
        f"cannot check whether the {what} is in use on {', '.join(without)}: a node whose agent is silent may still"
        f" run guests; make sure that it is off or does not use the {what}"
    )
    return (text,) if without and not only else ()
