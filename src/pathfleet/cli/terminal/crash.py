"""Report what no command expects: a defect, a lack of memory, or output that cannot be written."""

from __future__ import annotations

import io
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from pathfleet.errors import DISK_FULL, PathfleetError


def buffer_output() -> None:
    """Undo PYTHONUNBUFFERED, with which Python ignores that a full disk took only a part of a write."""
    old = sys.stdout
    if isinstance(getattr(old, "buffer", None), io.FileIO):
        sys.stdout = os.fdopen(old.fileno(), "w", 1, old.encoding, old.errors, closefd=False)


def is_full_disk(error: BaseException) -> bool:
    """Return whether a full disk caused an error."""
    return isinstance(error.__cause__, OSError) and error.__cause__.errno in DISK_FULL


@contextmanager
def ungrouped() -> Iterator[None]:
    """Raise the first error of a task group by itself, unless the group also has a defect."""
    try:
        yield
    except ExceptionGroup as group:
        _, defects = group.split((PathfleetError, OSError))
        if defects:
            raise
        first: Exception = group
        while isinstance(first, ExceptionGroup):
            first = first.exceptions[0]
        raise first from first.__cause__


def report(error: BaseException, *, is_plugin: bool) -> None:
    """Print an error as far as that is possible. A defect has its traceback, and monitoring gets its line."""
    if isinstance(error, MemoryError):
        reason = "not enough memory"
    elif isinstance(error, OSError) and error.strerror:
        reason = f"{error.filename}: {error.strerror}" if error.filename else error.strerror
        if error.errno in DISK_FULL and not error.filename:
            reason = f"cannot write the output: {reason}"
    else:
        reason = f"unexpected {type(error).__name__}; please report this defect"
        with suppress(Exception):
            sys.excepthook(type(error), error, error.__traceback__)
    reason = "".join(char if char.isprintable() and char != "|" else "?" for char in reason)
    with suppress(Exception):
        sys.stderr.write(f"pathfleet: {reason}\n")
    if is_plugin:
        with suppress(Exception):
            sys.stdout.write(f"PATHFLEET UNKNOWN - {reason}\n")


def drop_unwritten() -> None:
    """Discard output that cannot be written. Python would try again at its end, and then exit with 120."""
    for output in filter(None, (sys.stdout, sys.stderr)):
        try:
            getattr(output, "wrapped", output).flush()  # after EPIPE, click wraps it to hide this error
        except OSError:
            os.dup2(os.open(os.devnull, os.O_WRONLY), output.fileno())
