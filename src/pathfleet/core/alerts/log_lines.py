"""The lines of the cluster log about alerts. They come from rows and not from messages, which depend on routes."""

from __future__ import annotations

from collections.abc import Mapping

from pathfleet.core.alerts.grouping import worst_first
from pathfleet.core.alerts.record import Alert
from pathfleet.core.text.words import listed
from pathfleet.core.wire.cluster_log import LogLine


def log_lines(before: Mapping[str, Alert], after: Mapping[str, Alert]) -> list[LogLine]:
    """Return the lines that a step of the record adds to the cluster log, by comparing its rows before and after.

    An alert gets one when it begins or changes its severity or title, the worst first, and one when it ends.
    """
    before = {name: alert for name, alert in before.items() if alert.is_announced}
    after = {name: alert for name, alert in after.items() if alert.is_announced}
    logged = {(key, alert.severity, alert.title) for name, alert in before.items() for key in _keys(name, alert)}
    lines = []
    for name, alert in worst_first(after).items():
        if not any((key, alert.severity, alert.title) in logged for key in _keys(name, alert)):
            lines.append(_beginning(alert))
    open_keys = {key for name, alert in after.items() for key in _keys(name, alert)}
    for name, alert in before.items():
        if open_keys.isdisjoint(_keys(name, alert)):
            lines.append(LogLine("info", f"alert ended: {alert.title}"))
    return lines


def _keys(name: str, alert: Alert) -> list[str]:
    """Return the id and the keys of an alert. A better cause changes the id, and a large record has no keys."""
    return [name, *(item.key for item in alert.items)]


def _beginning(alert: Alert) -> LogLine:
    """Return the line for an alert that begins or changes. An outage adds the guests that its title lacks."""
    text = f"alert: {alert.title}"
    guests = alert.interruption.guests if alert.severity == "error" and alert.interruption else ()
    if not all(guest in alert.title for guest in guests):
        text += f"; guests include {listed(guests)}"
    return LogLine(alert.severity, text)
