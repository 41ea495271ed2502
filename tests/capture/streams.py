"""The captures in bytes at hand."""

from pathfleet.capture.sources.contents import _Job, _pieces
from pathfleet.capture.sources.streams import Budget


def of_stream(stream, name):
    return [piece.capture for piece in _pieces(stream, _Job(name, name, Budget()))]
