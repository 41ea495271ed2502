"""The captures in bytes at hand."""

from pathfleet.features.audit.sources.contents import _Job, _pieces
from pathfleet.features.audit.sources.streams import Budget


def of_stream(stream, name):
    return [piece.capture for piece in _pieces(stream, _Job(name, name, Budget()))]
