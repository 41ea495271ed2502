"""Sum up the failures of shared parts that were too short for an alert, such as the restart of a controller."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.record import Alert, Failover, Record
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.text import wording
from pathfleet.core.fabric.model.ids import CauseId, Mode, mode_of

_SHARED_KINDS: Final = ("controller", "array-port", "switch", "switch-link", "fabric")
#: The summary waits this long after the first failover, because that of the other controller tends to follow.
_GATHER_SECONDS: Final = 3600
_DAY_SECONDS: Final = 86_400
_KEPT: Final = 50


def with_failovers(before: Mapping[str, Alert], record: Record, now: Now) -> Record:
    """Return the record with the failovers that ended since the alerts `before`, or with their due summary."""
    current = {condition.id for condition in now.conditions}
    failovers = list(record.failovers)
    for name, alert in before.items():
        is_shared_part = alert.kind in _SHARED_KINDS and mode_of(name) is Mode.DOWN
        if is_shared_part and not alert.message and name not in current and now.heir(name) is None:
            failovers.append(Failover(name, alert.down or alert.title, alert.since, now.time))
    # a flapping part has an alert of its own
    flapping = {cause.subject for cause in map(CauseId.parse, current) if cause.mode is Mode.UNSTEADY}
    failovers = [failover for failover in failovers if failover.part not in flapping][:_KEPT]
    if not failovers or not _is_due(failovers[0], record.summarized, now.time):
        return replace(record, failovers=tuple(failovers))
    routes = tuple(name for name, route in now.routes.items() if not route.only_errors)
    summaries = [wording.summary(failovers, routes, now)] if routes else []
    return replace(record, messages=(*record.messages, *summaries), failovers=(), summarized=now.time)


def _is_due(first: Failover, summarized: int, now: int) -> bool:
    # a clock that was set back must not hold the summary for longer
    return abs(now - first.end) >= _GATHER_SECONDS and abs(now - summarized) >= _DAY_SECONDS
