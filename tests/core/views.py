"""The view of values at hand."""

from __future__ import annotations

from collections.abc import Mapping

from pathfleet.core.view.view import Source, Values, View


def view_of(values: Values, now: float, files: Mapping[str, bytes] = {}, captured: Mapping[str, int] = {}) -> View:
    """Return the view of online nodes with these values."""
    view = View()
    view.online, view.captured, view.source = dict.fromkeys(values, True), captured, Source(is_complete=False)
    view.take_files(files, now)
    view.take(values)
    view.update(now)
    view.source = Source()
    return view
