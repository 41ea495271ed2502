"""What is known at the time of a decision, and how an alert has ended according to that."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Mapping, Sequence
from datetime import UTC, tzinfo
from enum import Enum, auto
from typing import Final

from msgspec import Struct

from pathfleet.core.alerts.aftermath import Aftermath
from pathfleet.core.alerts.conditions import NVME_GONE, Condition, makes_luns_unusable, overlap
from pathfleet.core.alerts.record import LUNS_KEPT, Alert, Expected, Guest, Interruption, Item
from pathfleet.core.alerts.routes import Route
from pathfleet.core.doctor.findings import COMPARED, SILENCE
from pathfleet.core.doctor.problems.outputs import IO_FAILED, Harm, ProblemImpact
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.doctor.rules.failed_io import POOL_NEARLY_FULL
from pathfleet.core.doctor.rules.guests import STUCK_CODES
from pathfleet.core.doctor.rules.lun_contents import MOVED_WHILE_OPEN, STALE_DEVICE
from pathfleet.core.fabric.model.ids import LOGIN, CauseId, Mode, PartId, mode_of
from pathfleet.core.use.guests.run_state import RunState

#: The kinds of problems that each node finds by itself.
LOCAL: Final = frozenset(rule.code for rule in RULES if rule.is_local)
#: The kinds that a single silent node takes out of sight.
OF_COMPARISON: Final = frozenset(rule.code for rule in RULES if COMPARED in rule.groups)
_OF_SILENCE: Final = ("report", *(rule.code for rule in RULES if SILENCE in rule.groups))
#: The alert about a cause has the kind of the cause. These kinds have one rule.
_CODES: Final = {"lun": "lun-not-served", "path": "lun-not-served", LOGIN: "not-logged-in"}


def _titles(conditions: Sequence[Condition]) -> dict[str, str]:
    return {condition.id: condition.title for condition in conditions}


class Now(Struct, frozen=True):
    """All that a decision depends on. Its functions work out details only when an alert needs them."""

    time: int  # epoch seconds
    conditions: tuple[Condition, ...]
    routes: Mapping[str, Route]
    unknown: frozenset[str] = frozenset()  # the nodes whose state is unknown
    #: Returns the id of the condition that includes a former one, its own if its end is unknown, or None if it ended.
    superseded_by: Callable[[str], str | None] = lambda _: None
    page: str | None = None  # the address of the problems in the web UI
    zone: tzinfo = UTC
    cluster: str = ""  # its name
    harm: Callable[[Collection[Condition]], Sequence[Harm]] = lambda _: ()
    expected: Callable[[Item], Expected] = lambda _: ()  # returns what is expected of the LUNs of an alert now
    without_daemon: frozenset[str] = frozenset()  # the nodes whose agents report that multipathd does not work
    is_removed: Callable[[str], bool] = lambda _: False  # returns whether a node is no longer in the cluster
    #: Returns whether a former condition is a slow part that no I/O has shown to be fast again.
    is_unmeasured: Callable[[str], bool] = lambda _: False
    subjects: Callable[[Sequence[Condition]], Mapping[str, str]] = _titles  # returns them by id, the worst first
    history_page: str | None = None  # the address of the incidents in the web UI
    #: Returns whether the I/O of some conditions is queued or fails.
    queue: Callable[[Collection[Condition]], ProblemImpact] = lambda _: ProblemImpact("", ())
    aftermath: Callable[[Interruption], Aftermath] = lambda interruption: Aftermath(unwatched=interruption.nodes)
    replaced: Mapping[str, int] = {}  # by id, when an admin marked a part as replaced
    has_clock_stepped: bool = False  # the time of day of this node has just been set
    watched: Mapping[str, int] = {}  # by node, since when a change would have been seen at once
    run_states: Callable[[Collection[Guest]], Mapping[Guest, RunState]] = lambda _: {}


class Ending(Enum):
    """How an alert ends. `UNSURE`: by a repair or because less is expected, in both ways or in an unknown one."""

    REPAIRED = auto()
    GIVEN_UP = auto()
    REMOVED = auto()
    UNSURE = auto()
    UNMEASURED = auto()
    NOT_REPEATED = auto()
    STILL_FAILED = auto()
    QUIET = auto()
    NO_NOTICE = auto()
    NARROWED = auto()
    REPLACED = auto()
    PARTLY = auto()
    UPGRADED = auto()
    UNCONTRADICTED = auto()
    MAYBE_MOVED = auto()
    NOT_RUNNING = auto()


#: The kinds of alerts whose evidence also disappears without a repair.
_UNPROVEN: Final = {
    IO_FAILED: Ending.NOT_REPEATED,
    POOL_NEARLY_FULL: Ending.NO_NOTICE,
    STALE_DEVICE: Ending.UNCONTRADICTED,
    MOVED_WHILE_OPEN: Ending.MAYBE_MOVED,
}


def item_of(name: str, alert: Alert, now: Now) -> Item:
    """Return the entry of an alert in a message: as its last message had it, or with a new key for its first."""
    if alert.items:
        return alert.items[0]
    added = min((route.added for route in now.routes.values()), default=0)  # two clusters can have one name
    key = hashlib.sha256(f"{now.cluster}\n{added}\n{name}".encode()).hexdigest()[:32]
    return Item(key, name, alert.kind, alert.severity, alert.title, alert.nodes)


def unknown_for(kind: str, now: Now) -> frozenset[str]:
    """Return the nodes on which the end of a problem of this kind cannot be seen.

    An alert about a silent node can end once its agent reports again, even if multipathd still does not work there.
    """
    return now.unknown - now.without_daemon if kind in _OF_SILENCE else now.unknown


def given_up(alert: Alert, now: Now) -> list[bool]:
    """Return for each LUN of an alert whether fewer nodes or paths are expected of it than at its announcement.

    An admin has then accepted the loss or retired the LUN, so the end is no repair. The list is empty if that is
    unknown.
    """
    if not alert.expected or not alert.items:
        return []
    by_lun = []
    for before, (nodes, maps, paths) in zip(alert.expected, now.expected(alert.items[0]), strict=False):
        nodes_before, maps_before, paths_before = before
        expects_fewer_paths = paths < paths_before and maps >= maps_before  # a lost map also lowers the sum of paths
        expects_fewer_nodes = nodes < nodes_before or nodes < 1
        by_lun.append(expects_fewer_nodes or expects_fewer_paths)
    return by_lun


def _has_unusable_luns(nodes: Collection[str], now: Now) -> bool:
    outages = filter(makes_luns_unusable, now.conditions)
    return any(node in outage.nodes for outage in outages for node in nodes)


def _may_end_by_removal(alert: Alert, now: Now) -> bool:
    """Return whether the removal of nodes, and not a repair, may have ended an alert."""
    if not any(map(now.is_removed, alert.nodes)):
        return False
    if alert.kind in (*_OF_SILENCE, *OF_COMPARISON, "daemon", "last-report-failed") or alert.kind in LOCAL:
        return True  # the evidence of such a problem leaves with its node
    return all(map(now.is_removed, alert.nodes))  # any other node has seen the repair


def _ending_of_flapping(alert: Alert, now: Now) -> Ending:
    """Return why a part no longer counts as flapping. No repair is ever known."""
    replaced_at = now.replaced.get(CauseId.parse(alert.items[0].id).part_id)
    if replaced_at is not None and replaced_at >= alert.since:
        return Ending.REPLACED
    return Ending.NARROWED if alert.is_narrowed else Ending.QUIET


def remainders(alert: Alert, now: Now) -> list[Condition]:
    """Return the causes in which an alert about LUNs goes on for some of its LUNs or nodes.

    The id of such a cause has its first LUN and its place, so a partial repair can change it.
    """
    return [condition for item in alert.items[:1] for condition in now.conditions if _is_remainder(condition, item)]


def _is_remainder(condition: Condition, item: Item) -> bool:
    """Return whether a condition is what a partial repair has left of an alert about LUNs, under another id."""
    former = CauseId.parse(item.cause or "")
    current = CauseId.parse(condition.cause or "")
    are_both_about_lost_luns = all(cause.wwid and cause.mode is Mode.DOWN for cause in (former, current))
    if condition.id == item.id or not are_both_about_lost_luns:
        return False
    # the rest blames the same part, no part, or a whole node
    has_same_paths = current.part_id in ("", former.part_id) or PartId.parse(current.part_id).is_node
    may_share_luns = len(item.luns) >= LUNS_KEPT or overlap(item.luns, condition.luns)
    return has_same_paths and may_share_luns and overlap(item.nodes, condition.nodes)


def ending_of(alert: Alert, now: Now) -> Ending:
    """Return why an alert is over, which chooses the words of its end. Only a known repair may say "Resolved"."""
    if alert.kind in _UNPROVEN:
        return _UNPROVEN[alert.kind]
    if alert.is_inherited:
        return Ending.UPGRADED
    if _may_end_by_removal(alert, now):
        return Ending.REMOVED if all(map(now.is_removed, alert.nodes)) else Ending.UNSURE
    if alert.kind == "last-report-failed" and _has_unusable_luns(alert.nodes, now):  # it reports, with an outage
        return Ending.STILL_FAILED
    # a guest that was stopped is no longer paused, but that is no repair
    if alert.kind in STUCK_CODES and set(now.run_states(alert.guests).values()) != {"runs"}:
        return Ending.NOT_RUNNING
    # a part without I/O cannot be measured, so it only seems to be fast again
    if alert.is_slow and any(now.is_unmeasured(item.id) for item in alert.items[:1]):
        return Ending.UNMEASURED
    return _ending_by_expectations(alert, now)


def _ending_by_expectations(alert: Alert, now: Now) -> Ending:
    """Return how an alert has ended, by comparing what its nodes expect now with what they expected at its start.

    A problem also disappears if its LUNs or paths are no longer expected, which is no repair.
    """
    given_up_by_lun = given_up(alert, now)
    if given_up_by_lun and all(given_up_by_lun):
        return Ending.GIVEN_UP
    mode = mode_of(alert.items[0].id) if alert.items else None
    if mode is Mode.UNSTEADY:
        return _ending_of_flapping(alert, now)
    if mode is Mode.STALLED:
        return Ending.REPAIRED
    # a reboot or maintenance also ends the alert about a lost NVMe controller, so check that all connections work
    if alert.kind == NVME_GONE and given_up_by_lun:  # an empty list means that their numbers are unknown
        is_connected = all(working == total for _, working, total in now.expected(alert.items[0]))
        return Ending.REPAIRED if is_connected else Ending.UNSURE
    if remainders(alert, now):
        return Ending.PARTLY
    rule = BY_CODE.get(_CODES.get(alert.kind, alert.kind))
    is_all_still_expected = bool(given_up_by_lun) and not any(given_up_by_lun)
    if rule and rule.may_leave and not is_all_still_expected:
        return Ending.UNSURE  # it also ends if an admin accepts the loss, retires the LUN or removes the node
    return Ending.REPAIRED
