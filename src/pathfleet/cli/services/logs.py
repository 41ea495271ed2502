"""The log of the services on standard error, for a terminal or the journal."""

from __future__ import annotations

import logging
import os

from pathfleet.cli.terminal import render

_LINE = "%(asctime)s %(levelname)s %(name)s %(message)s"


def to_stderr(level: str) -> None:
    """Start the log. Under systemd, each line has its priority for the journal."""
    journal = "JOURNAL_STREAM" in os.environ
    handler = logging.StreamHandler()
    handler.setFormatter(JournalFormatter() if journal else Formatter(_LINE))
    logging.basicConfig(level=level.upper(), handlers=[handler])
    # a line for each request to etcd helps only with defects
    for client in ("httpx2", "httpcore2"):
        logging.getLogger(client).setLevel(logging.WARNING if level != "debug" else logging.DEBUG)


class Formatter(logging.Formatter):
    """Writes each event as one line, because a device or another node may have sent some of its text."""

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802 - logging's name
        """Return the line of an event."""
        record.message = render.clean(record.message)
        return super().formatMessage(record)


class JournalFormatter(Formatter):
    """Prefixes each line with its syslog priority (sd-daemon(3))."""

    def __init__(self) -> None:
        super().__init__("%(name)s %(message)s")

    def format(self, record: logging.LogRecord) -> str:
        """Return an event's line, and those of its traceback."""
        priority = {logging.DEBUG: 7, logging.INFO: 6, logging.WARNING: 4}.get(record.levelno, 3)
        return "\n".join(f"<{priority}>{line}" for line in super().format(record).splitlines())
