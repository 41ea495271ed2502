"""The deadline of an outage. Its impact is sent in time, even if its cause has not settled, and it pages once."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition, is_of_paths
from pathfleet.core.alerts.record import LUNS_KEPT, Alert, Item, Message, Record
from pathfleet.core.alerts.state import OVER_SECONDS, State, entered, is_part_of_inactive_alert, state_of
from pathfleet.core.doctor.problems.outputs import IO_FAILED, LAST_REPORT_FAILED
from pathfleet.core.fabric.model.ids import LOGIN, Mode, mode_of
from pathfleet.core.report.examination import split as split_marks

#: How long an outage waits for its diagnosis. The rest of its minute is for detection, and for a sender that fails.
DIAGNOSIS_SECONDS: Final = 20
#: The same for a part that hangs, because the takeover by another controller looks like that.
_TAKEOVER_SECONDS: Final = 40
#: After a repair, paths return within this time. So a cause that remains of a larger one waits this long.
_RETURN_SECONDS: Final = 60
#: Nodes see the same change within this time.
_APART_SECONDS: Final = 10


class ImpactClock:
    """Measures how long each node, LUN and user has been without I/O, under whichever causes."""

    def __init__(self) -> None:
        self._first_seen: dict[str, float] = {}

    def timed(self, conditions: Sequence[Condition], ticks: float) -> tuple[Condition, ...]:
        """Note when each node, LUN and user lost its I/O, and return the conditions with `impact.overdue` set.

        That has those which have waited too long for a diagnosis, and so must page now. `ticks` is a monotonic time.
        """
        before = self._first_seen
        self._first_seen = {}
        timed = []
        for condition in conditions:
            if condition.impact is None or condition.muted:
                timed.append(condition)
                continue
            first_seen = {mark: before.get(mark, ticks) for mark in condition.impact.marks}
            self._first_seen |= first_seen
            limit = _TAKEOVER_SECONDS if mode_of(condition.id) is Mode.STALLED else DIAGNOSIS_SECONDS
            overdue = frozenset(mark for mark, time in first_seen.items() if ticks - time >= limit)
            timed.append(replace(condition, impact=replace(condition.impact, overdue=overdue)))
        return tuple(timed)


class Paged:
    """The nodes, LUNs and users for which open errors have paged, so that an outage pages once under any cause."""

    def __init__(self, alerts: Mapping[str, Alert], now: int) -> None:
        """Index the open errors once, because each condition of a decision is compared with those on its nodes."""
        self._open_errors = {name: alert for name, alert in alerts.items() if _is_open_error(alert, now)}
        self._errors_by_node: dict[str, set[str]] = {}
        #: By error, the nodes, LUNs and users of its messages. Its `impact` stores their marks as one text.
        self._announced_marks: dict[str, frozenset[str]] = {}
        #: These errors are part of an alert that is muted or about to end, so they cover no other outage.
        self._parts_of_inactive: set[str] = set()
        for name, alert in self._open_errors.items():
            self._announced_marks[name] = frozenset(split_marks(alert.impact))
            if is_part_of_inactive_alert(alert, alerts):
                self._parts_of_inactive.add(name)
            for node in alert.nodes:
                self._errors_by_node.setdefault(node, set()).add(name)
        #: These are not overdue, because further reports of the acknowledged failure can still arrive.
        self._just_acknowledged = {name for name, alert in alerts.items() if _is_just_acknowledged(alert, now)}

    def lacks(self, condition: Condition) -> frozenset[str]:
        """Return the nodes, LUNs and users of an outage for which no open error has paged, as marks.

        Only these can justify a further page.
        """
        if condition.impact is None:
            return frozenset()
        # once it has paged, only further users are news, and not further nodes or LUNs
        lacking = condition.impact.users if condition.id in self._open_errors else condition.impact.marks
        on_its_nodes = {name for node in condition.nodes for name in self._errors_by_node.get(node, ())}
        for name in on_its_nodes:
            alert = self._open_errors[name]
            if name != condition.id and (name in self._parts_of_inactive or _was_over_before(alert, condition)):
                continue  # a new outage must not hide behind an alert that is muted or about to end
            if not alert.impact and _seems_to_cover(name, alert, condition):  # a large record has no `impact`
                return frozenset()
            lacking -= self._announced_marks[name]
        return lacking

    def covers(self, condition: Condition) -> bool:
        """Return whether a condition is an outage of which all has been announced."""
        return condition.impact is not None and not self.lacks(condition)

    def is_overdue(self, condition: Condition) -> bool:
        """Return whether a part of an outage has waited too long for its diagnosis, and no open error has it."""
        if condition.impact is None or condition.muted or condition.severity != "error":
            return False
        if condition.id in self._just_acknowledged:
            return False  # further reports of the acknowledged failure can still arrive
        return bool(condition.impact.overdue & self.lacks(condition))


def _is_just_acknowledged(alert: Alert, now: int) -> bool:
    """Return whether failed I/O may still be returning node by node. An `ImpactClock` can miss so short a mute."""
    return alert.kind == IO_FAILED and alert.muted is not None and 0 <= now - alert.muted < DIAGNOSIS_SECONDS


def _is_open_error(alert: Alert, now: int) -> bool:
    """Return whether an error has paged, is not muted, and its end is not due yet."""
    if not alert.is_announced or alert.is_named_only_in_update or alert.severity != "error" or alert.muted:
        return False
    return state_of(alert) is State.OPEN or now < entered(alert) + OVER_SECONDS


def _was_over_before(alert: Alert, condition: Condition) -> bool:
    """Return whether the outage of an alert had ended when another one began."""
    return state_of(alert) is not State.OPEN and (condition.since or 0) > entered(alert) + _APART_SECONDS


def _seems_to_cover(name: str, alert: Alert, condition: Condition) -> bool:
    """Return whether an alert has probably paged for an outage already, by comparing their nodes, guests and LUNs.

    This estimate is for an alert without an `impact`, which a record drops when it is too large.
    """
    luns = alert.items[0].luns if alert.items else ()
    has_luns = len(luns) in (0, LUNS_KEPT) or set(luns).issuperset(condition.luns)  # the list may be dropped or cut
    has_places = has_luns and set(alert.nodes).issuperset(condition.nodes)
    has_guests = set(alert.marks).issuperset(condition.marks)
    if condition.kind == IO_FAILED:
        return name == condition.id and has_places  # only its own alert announces failed I/O
    if name == condition.id:
        # if its message has listed no guests, further ones cannot be recognized
        return has_guests or alert.marks_sent_at is None
    # another alert counts only if it is known to be about the paths of the same LUNs
    return bool(luns) and is_of_paths(alert.items[0]) and has_places and has_guests


def scheduled(conditions: Sequence[Condition], paged: Paged) -> list[Condition]:
    """Return the conditions, each with when its message may go.

    An overdue outage goes now, even with an uncertain cause. An old fault waits for a newer cause of the same outage.
    All others get their earliest time.
    """
    settling_since: dict[str, int] = {}  # by user, when the unsettled cause of its outage appeared
    for condition in conditions:
        if condition.impact and condition.appeared and not condition.settled:
            settling_since |= dict.fromkeys(condition.impact.users, condition.appeared)
    result = []
    for condition in conditions:
        if paged.is_overdue(condition):
            result.append(replace(condition, is_overdue=True, is_provisional=not condition.settled, settled=True))
        elif _waits_for_newer_cause(condition, settling_since):
            result.append(replace(condition, settled=False))
        else:
            result.append(replace(condition, not_before=_not_before(condition, paged)))
    return result


def _waits_for_newer_cause(condition: Condition, settling_since: Mapping[str, int]) -> bool:
    """Return whether an old fault must wait for the new one that took its users' last path, to share one page.

    `settling_since`: for each user of an outage whose cause has not settled, when that cause appeared.
    """
    if condition.impact is None or condition.appeared is None:
        return False
    newest = max((settling_since.get(user, 0) for user in condition.impact.users), default=0)
    # causes that appear within one diagnosis are the same failure
    return newest - condition.appeared > DIAGNOSIS_SECONDS


def _not_before(condition: Condition, paged: Paged) -> int:
    """Return the earliest time for the message about a cause, 0 for no limit.

    Paths return one after the other, so what is left of a larger failure during its repair looks like a new, smaller
    cause. This wait lets such a cause disappear without a message.
    """
    if condition.appeared is None:
        return 0
    if condition.severity == "error":
        # An outage that has paged can wait for its paths. But a login that the boot has left out does not return.
        may_return = condition.kind != LOGIN
        return condition.appeared + _RETURN_SECONDS if may_return and paged.covers(condition) else 0
    # until the late reports are in, the failure or repair of a switch looks like faults of single nodes
    lag = condition.lag if len(condition.nodes) == 1 else 0
    return condition.appeared + min(condition.delay, _RETURN_SECONDS) + lag


def undelivered_outages(record: Record, routes: Collection[str]) -> list[Message]:
    """Return the waiting pages about outages that have reached no route, so that the sender hurries with them."""
    begins = [message for message in record.messages if message.event == "begin"]
    waiting_routes_by_key: dict[str, set[str]] = {}
    for message in begins:
        for item in filter(_is_outage, message.alerts):
            waiting_routes_by_key.setdefault(item.key, set()).update(message.to)
    # an outage that all routes still wait for has reached none
    undelivered_keys = {key for key, to in waiting_routes_by_key.items() if to.issuperset(routes)}
    return [message for message in begins if any(item.key in undelivered_keys for item in message.alerts)]


def waiting_outages(record: Record) -> list[Message]:
    """Return the messages about outages that some route has yet to accept."""
    begins = (message for message in record.messages if message.event == "begin")
    return [message for message in begins if any(map(_is_outage, message.alerts))]


def _is_outage(item: Item) -> bool:
    return item.severity == "error" and (is_of_paths(item) or item.kind in (IO_FAILED, LAST_REPORT_FAILED))


def announced_impact(alert: Alert, condition: Condition) -> str:
    """Return the `impact` to store when a condition is sent: the marks for which its alert need not page again.

    The marks of earlier messages are dropped after a mute or a downgrade, so that their return is news.
    """
    if condition.impact is None:
        return ""
    earlier = split_marks(alert.impact) if alert.severity == "error" and not alert.muted else []
    return packed(condition.impact.marks.union(earlier))


def with_further_places(alert: Alert, condition: Condition) -> Alert:
    """Return an announced alert with the further nodes and LUNs of its outage. Only further users need a message."""
    if not (alert.impact and condition.impact):
        return alert
    return replace(alert, impact=packed(condition.impact.places.union(split_marks(alert.impact))))


def after_relapse(alert: Alert, condition: Condition, failed_io: Alert | None) -> Alert:
    """Return the alert of an outage that has returned, prepared to page again if it seemed to be over.

    An outage that returns within a minute gets no new page, because its end was not sent. But a message about
    `failed_io` in that minute reads like its end. So this drops its users from the announced marks.
    """
    over_since = alert.absent_since or alert.milder_since
    if not over_since or condition.impact is None:
        return alert  # it is no outage that is back
    if failed_io is None or failed_io is alert:
        return alert
    if (failed_io.marks_sent_at or 0) < over_since or set(failed_io.nodes).isdisjoint(condition.nodes):
        return alert  # no message about failed I/O on its nodes has followed its end
    return replace(alert, marks=(), impact=packed(condition.impact.places))


def packed(marks: Iterable[str]) -> str:
    """Return marks as the `impact` of an alert."""
    return "".join(sorted(marks))
