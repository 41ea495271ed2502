"""Share the record with nodes of an older release. They send whatever they miss in it, so this release gives way.

A problem for which they have other ids is sent under those. If it must be sent under its own, or not at all, the
record gets a stand-in for each of theirs: an alert that was announced to no route.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.decision import Now, follow, message_id
from pathfleet.core.alerts.record import Alert, Record
from pathfleet.core.alerts.state import CLOSING, state_of
from pathfleet.core.alerts.until_0_6.former import PREVIOUS, RELEASES, Former
from pathfleet.core.config.releases import Release, releases
from pathfleet.core.matrix.column import Column

_STAND_IN: Final = message_id("stand-in")


class Agreed(Struct, frozen=True):
    """The `conditions` to follow, and those of the older release that are `withheld` by a stand-in."""

    conditions: tuple[Condition, ...]
    withheld: tuple[Condition, ...] = ()
    #: The ids of the `conditions` that this release would not use.
    renamed: frozenset[str] = frozenset()


def older_release(columns: Iterable[Column], among: Sequence[Release] = RELEASES) -> Release | None:
    """Return the oldest member's release if it is `among` these. An offline one counts, because it returns."""
    oldest, _ = releases({info.versions.pathfleet or "" for column in columns if (info := column.published.info)})
    return oldest[:2] if oldest and oldest[:2] in among else None


def inherited(record: Record) -> set[str]:
    """Return the ids of the alerts that an older release has shared. They keep them after the upgrade."""
    return {name for name, alert in record.alerts.items() if alert.message and alert.down is None}


def agreed(
    conditions: Sequence[Condition], formers: Sequence[Former], member: Release | None, record: Record
) -> Agreed:
    """Return the conditions as the release of a `member` has them, or the one that has announced them."""
    announced = {name for name, alert in own_part(record).alerts.items() if alert.message}
    kept, followed, withheld = inherited(record), list[Condition](), list[Condition]()

    def continues(twin: Condition) -> bool:
        # a stand-in has no nodes, to save room
        return twin.id in kept and not {*(record.alerts[twin.id].nodes or twin.nodes)}.isdisjoint(twin.nodes)

    def inherited_twins(condition: Condition) -> list[Condition]:
        for former in formers if kept and member not in RELEASES else ():
            twins = [*former.twins(condition)]
            if any(twin.id != condition.id and continues(twin) for twin in twins):
                return twins
        return []

    for condition in conditions:
        twins = [twin for former in formers if former.release == member for twin in former.twins(condition)]
        if twins and member == PREVIOUS:  # it ignores stand-ins, and sends what it sees no mute for
            followed += twins
            continue
        twins = twins or inherited_twins(condition)
        twins = [replace(twin, muted=twin.muted or condition.muted) for twin in twins]
        is_worse = condition.severity == "error" and all(twin.severity != "error" for twin in twins)
        is_sent = condition.id in announced and all(twin.id != condition.id for twin in twins)
        if is_worse or is_sent or not twins:
            followed += [
                condition,
                *(replace(twin, settled=False, impact=None) for twin in twins if twin.id in announced),
            ]
        else:
            followed += twins
        withheld += [twin for twin in twins if twin.muted or is_sent]
    # a problem of its own is never withheld
    urgent_first = sorted(followed, key=lambda found: (found.muted, not found.settled, found.severity != "error"))
    by_id = {found.id: found for found in reversed(urgent_first)}
    return Agreed(
        tuple(by_id[name] for name in dict.fromkeys(found.id for found in followed)),
        tuple(twin for twin in withheld if twin.id not in by_id or by_id[twin.id].muted),
        frozenset(by_id).difference(condition.id for condition in conditions),
    )


def is_urgent(stored: Record, following: Record) -> bool:
    """Return whether an older release may soon send a wrong message, unless the store gets the `following` record."""
    ending, still = (
        {name for name, alert in of.alerts.items() if state_of(alert) in CLOSING} for of in (stored, following)
    )
    return bool(_stand_ins(following) - _stand_ins(stored) or (ending - still) & inherited(stored))


def _stand_ins(record: Record) -> set[str]:
    return {name for name, alert in record.alerts.items() if alert.message == _STAND_IN and not alert.to}


def own_part(record: Record) -> Record:
    """Return the record without stand-ins, and with the mutes that this release has seen.

    Each release announces a `muted` alert again if it sees no mute. Two that disagree would do that without end.
    """
    hidden = _stand_ins(record)
    alerts = {
        name: replace(alert, muted=alert.silenced) for name, alert in record.alerts.items() if name not in hidden
    }
    return replace(record, alerts=alerts)


def follow_shared(record: Record, now: Now, withheld: Iterable[Condition]) -> Record:
    """Return the next record as the store must have it."""
    if not now.is_mixed:  # the mutes that only the last older node has noted count from now on
        noted = {name: replace(alert, silenced=alert.muted) for name, alert in record.alerts.items() if alert.muted}
        record = replace(record, alerts=record.alerts | noted)
    after = follow(own_part(record), now)
    alerts = {name: replace(alert, silenced=alert.muted) for name, alert in after.alerts.items()}
    alerts |= {name: replace(alerts[name], down=None) for name in inherited(record) & alerts.keys()}
    if now.is_mixed:
        alerts = {name: _shared(alert, record.alerts.get(name, alert)) for name, alert in alerts.items()}
    known = {name: record.alerts[name] for name in _stand_ins(record)}
    return replace(after, alerts={twin.id: _stand_in(twin, known, now) for twin in withheld} | alerts)


def _shared(alert: Alert, stored: Alert) -> Alert:
    """Return an alert whose `muted` is left to the older release, unless this one has just announced it again."""
    is_told = stored.silenced and not alert.silenced
    return replace(alert, down=None, muted=None if is_told or not alert.message else stored.muted)


def _stand_in(twin: Condition, known: Mapping[str, Alert], now: Now) -> Alert:
    alert = known.get(twin.id) or Alert(twin.title, twin.kind, twin.severity, now.time, message=_STAND_IN)
    return replace(alert, severity=twin.severity)
