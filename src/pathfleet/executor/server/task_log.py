"""The log of the executor's tasks."""

from __future__ import annotations

import logging
import time
from collections.abc import Collection
from typing import Final

log = logging.getLogger(__name__)

#: Log lines per minute about the tasks of a user other than root.
_LINES: Final = 30


class Log:
    """The log of users' tasks, limited for each user who is not `trusted`."""

    def __init__(self, trusted: Collection[int]) -> None:
        self._trusted = trusted
        self._lines: dict[int, tuple[float, int]] = {}

    def line(self, user: int, level: int, message: str, *arguments: object, error: Exception | None = None) -> None:
        """Log a line about a user's task, or that the user exceeds the limit."""
        if not log.isEnabledFor(level):
            return
        minute = time.monotonic() // 60
        since, count = self._lines.get(user, (minute, 0))
        count = count + 1 if since == minute else 1
        self._lines[user] = minute, count
        if count <= _LINES or user in self._trusted:
            log.log(level, message, *arguments, exc_info=error)
        elif count == _LINES + 1:
            log.warning("log-limited user=%d reason=more than %d lines in this minute", user, _LINES)
