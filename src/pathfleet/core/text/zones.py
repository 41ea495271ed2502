"""The time zone in which a reader types and reads times. It is that of the process, unless a browser has sent one."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import tzinfo
from typing import Final

READER_ZONE: Final = ContextVar[tzinfo | None]("reader_zone", default=None)


@contextmanager
def in_zone(zone: tzinfo | None) -> Iterator[None]:
    """Use a zone for the times that this task parses and words. None stands for the zone of the process."""
    token = READER_ZONE.set(zone)
    try:
        yield
    finally:
        READER_ZONE.reset(token)
