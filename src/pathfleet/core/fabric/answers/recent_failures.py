"""Find the parts that failed a short time ago, and on which LUNs would depend while other parts are taken out."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from statistics import median_low
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.causes.blame import Blame, blamed_parts
from pathfleet.core.fabric.impact.answer import RecentFailure
from pathfleet.core.fabric.impact.takeover import Rerouting
from pathfleet.core.fabric.model.graph import ConnectionOutage, Graph, Part, members, set_of, union
from pathfleet.core.fabric.model.naming import Names, part_name
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.text.words import count

#: A failure counts for this time after its end.
_RECENT_SECONDS: Final = 24 * 3600
#: Work can take some connections down once more than others, such as those that cross two switches.
_FURTHER_LOSSES_BY_WORK: Final = 1
#: After a boot, a healthy link can come up this much later than the agent.
_LINK_UP_SECONDS: Final = 60

_Kind = Literal["outage", "undated", "stall"]


class _Failure(Struct, frozen=True):
    """The `connections` that a part has lost, and its `last` outage."""

    blame: Blame
    connections: ConnectionSet
    last: ConnectionOutage


def recent_failures(san: SanState, taken_out: Sequence[Part], names: Names) -> tuple[RecentFailure, ...]:
    """Return the recent failures that would leave a LUN no path if they recurred while parts are `taken_out`.

    Each failed part appears once, the latest first.
    """
    now = san.followed_at
    latest_by_part: dict[str, RecentFailure] = {}
    kinds: Mapping[_Kind, Graph] = {
        "outage": _with_flaps_as_unplanned(san),
        "undated": _with_only_undated(san.graph),
        "stall": _with_only_stalls(san),
    }
    for kind, graph in kinds.items():
        for failure in _dangerous_failures(graph, taken_out, now):
            latest_by_part.setdefault(failure.blame.part.id, _described(failure, kind, graph, names, now))
    return tuple(sorted(latest_by_part.values(), key=lambda failure: -failure.time))


def _dangerous_failures(graph: Graph, taken_out: Sequence[Part], now: float) -> Iterator[_Failure]:
    """Yield the recent failures that took all remaining paths of a LUN, the latest first."""
    # `found` marks planned outages, and those that were in progress when an agent started
    outages = [outage for outage in graph.outages if not outage.found and _has_ended_recently(outage, now)]
    if not outages:
        return
    rerouting = Rerouting(graph, taken_out)
    remaining_per_lun = {rerouting.remaining(group) for group in rerouting.losing_groups()}
    recently_failed = union(outage.over for outage in outages)
    at_risk = _paths_of_cut_off_luns(recently_failed, remaining_per_lun)
    if not at_risk:  # not even all failures together would cut off a LUN
        return
    for failure in sorted(_failures(graph, outages, at_risk), key=lambda failure: -failure.last.start):
        if _paths_of_cut_off_luns(failure.connections, remaining_per_lun):
            yield failure


def _with_only_undated(graph: Graph) -> Graph:
    """Return a graph whose outages are the links that were down when an agent started, and stayed so for a while."""
    undated = []
    for outage in graph.outages:
        lacked_link_at_start = outage.found and outage.window is None and outage.unlinked
        if lacked_link_at_start and outage.end - outage.start > _LINK_UP_SECONDS:
            undated.append(replace(outage, found=False))
    return replace(graph, outages=tuple(undated))


def _with_only_stalls(san: SanState) -> Graph:
    """Return a graph that has the unplanned stalls as its outages, so that the same rules find their parts."""
    stalls: list[ConnectionOutage] = []
    for node, reported in san.nodes.reported_connections.items():
        for stall in reported.report.stalls:
            first_connection = next(members(san.graph.of_node(node)), 0)
            over = set_of(stall.over) << first_connection
            outage = ConnectionOutage(node, over, stall.start, stall.end or math.inf, unlinked=0, found=False)
            stalls += san.maintenance.unplanned(outage)
    return replace(san.graph, outages=tuple(sorted(stalls, key=lambda stall: stall.start)))


def _has_ended_recently(outage: ConnectionOutage, now: float) -> bool:
    has_ended = outage.end != math.inf
    return has_ended and now - outage.end < _RECENT_SECONDS


def _with_flaps_as_unplanned(san: SanState) -> Graph:
    """Return a graph in which the flaps during maintenance windows count like any other failure."""
    graph = san.graph
    flaps = set(_flaps_during_work(graph.outages, san.maintenance.without_work(graph.outages)))
    if not flaps:
        return graph
    outages = (replace(outage, found=False) if outage in flaps else outage for outage in graph.outages)
    return replace(graph, outages=tuple(outages))


def _flaps_during_work(
    outages: Sequence[ConnectionOutage], windows_without_work: Collection[int]
) -> Iterator[ConnectionOutage]:
    """Yield the planned outages of connections that failed far more often than most others of their window.

    For example, a switch restarts once, and then one of its cables fails twice more before the window ends.
    """
    by_window = defaultdict[int, dict[int, list[ConnectionOutage]]](dict)
    for outage in outages:
        if outage.window is not None:
            for connection in members(outage.over):
                by_window[outage.window].setdefault(connection, []).append(outage)
    for window, by_connection in by_window.items():
        usual_losses = median_low(len(losses) for losses in by_connection.values())
        if window in windows_without_work:  # the median would be that of the flapping connections alone
            usual_losses = 1
        for losses in by_connection.values():
            if len(losses) > usual_losses + _FURTHER_LOSSES_BY_WORK:
                widest_first = sorted(losses, key=lambda outage: -outage.over.bit_count())  # those are the work
                yield from widest_first[usual_losses:]


def _paths_of_cut_off_luns(failing: ConnectionSet, paths_per_lun: set[ConnectionSet]) -> ConnectionSet:
    """Return the paths of the LUNs that keep no path without the `failing` connections."""
    return union(paths for paths in paths_per_lun if not (paths & ~failing))


def _failures(graph: Graph, outages: Sequence[ConnectionOutage], at_risk: ConnectionSet) -> Iterator[_Failure]:
    """Yield a failure for each part that explains outages of the connections `at_risk`."""
    for blame, its_outages in blamed_parts(graph, outages, at_risk).items():
        failed_connections = blame.part.through & union(outage.over for outage in its_outages)
        yield _Failure(blame, failed_connections, last=max(its_outages, key=lambda outage: outage.start))


def blamed_name(blame: Blame, name: str) -> str:
    """Return what has failed of the part with this name, for use within a sentence."""
    if blame.partly:
        return f"a part of {name}"
    if blame.part.kind == "node":  # it has reported the outage, so it was running
        return f"every storage connection of {name}"
    return name


def _described(failure: _Failure, kind: _Kind, graph: Graph, names: Names, now: float) -> RecentFailure:
    """Return a failure with its text, in which the part has the name that admins gave it."""
    part = failure.blame.part
    name = blamed_name(failure.blame, names.own.get(part.id) or part_name(part, graph, names))
    last = failure.last
    if kind == "undated":
        return RecentFailure(part.id, last.start, f"{name} was down until {_age(now - last.end)} ago")
    verb = "stalled" if kind == "stall" else "failed unexpectedly"
    return RecentFailure(part.id, last.start, f"{name} {verb} {_age(now - last.start)} ago")


def _age(seconds: float) -> str:
    """Return a time in whole minutes, or in hours from two hours on."""
    minutes = int(seconds // 60)
    if minutes < 1:  # negative if the clock of the node is ahead
        return "less than a minute"
    return count(minutes, "minute") if minutes < 120 else count(minutes // 60, "hour")
