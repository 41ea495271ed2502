"""Checks that no command needs any more."""

from __future__ import annotations

from pathlib import Path

from pathfleet.store import _any_json
from pathfleet.system._maps.multipathd import PID_FILE, PROC, _daemon


def is_broken_json(name: str, content: bytes) -> bool:
    """Return whether a file is JSON by its name, but not by its content."""
    return _any_json(name).is_damaged(content)


def daemon_alive(pid_file: Path = PID_FILE, proc: Path = PROC) -> bool:
    """Check whether a multipathd process exists, without a connection."""
    return _daemon(pid_file, proc) is not None
