"""The readers of reports of releases 0.3 and 0.4."""

from __future__ import annotations

import io
from pathlib import Path

from pathfleet.capture._bundle.model import Capture
from pathfleet.capture._sources import contents
from pathfleet.capture._sources.contents import _Job, _pieces
from pathfleet.capture._sources.streams import Budget, Stream
from pathfleet.errors import CannotTell


def is_report(directory: Path) -> bool:
    """Return whether a directory is an unpacked report."""
    return any((directory / name).exists() for name in ("sos_commands", "basic-environment.txt"))


def of_directory(directory: Path, name: str) -> list[Capture]:
    """Return the captures in an unpacked report. Raises CannotTell."""
    return _readable([*contents.of_path(directory, name)])


def of_archive(start: bytes, stream: io.BufferedIOBase, name: str) -> list[Capture]:
    """Return the captures in an archive whose `start` has been read. Raises CannotTell and errors of the stream."""
    return _readable(of_stream(Stream(stream.read, start), name))


def of_stream(stream: Stream, name: str) -> list[Capture]:
    """Return the captures in a stream. Raises CannotTell and errors of the stream."""
    return [each.capture for each in _pieces(stream, _Job(name, name, Budget()))]


def _readable(captures: list[Capture]) -> list[Capture]:
    if all(each.kind == "unreadable" for each in captures):
        raise CannotTell(captures[0].trouble or "")
    return captures
