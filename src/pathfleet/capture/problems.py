"""The problems of an audit: those of a live cluster, and those that a comparison of captures adds."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.capture.model import Capture, paths
from pathfleet.core.doctor.findings import SEVERITIES, listed
from pathfleet.core.doctor.problems import Concerned, Plugin, Problem
from pathfleet.core.doctor.rules.luns import single_path
from pathfleet.core.fabric.naming import count
from pathfleet.core.matrix.matrix import Lun
from pathfleet.core.typed import in_order
from pathfleet.core.view import Status

#: A failure can begin or end between captures that are further apart.
APART_SECONDS: Final = 600
#: Each code with its result, meaning and remedy.
CODES: Final[Mapping[str, tuple[Plugin, str, str]]] = {
    "capture-unread": ("UNKNOWN", "The state of the node's LUNs is unknown.", ""),
    "no-luns": ("UNKNOWN", "There is nothing to judge.", "Check that these are the hosts with SAN storage."),
    "single-path": ("WARNING", single_path.meaning, "Log in to the other portals, or zone the other ports."),
    "no-optimized-path": (
        "WARNING",
        "The node does not reach the controller that owns the LUN. The kernel may have removed those paths.",
        "Check the controllers of the array, and the zones or connections to them.",
    ),
    "settings-differ": (
        "WARNING",
        "The nodes react differently when a path fails.",
        "Compare `multipathd show config` on these nodes.",
    ),
    "luns-on-some-nodes": (
        "OK",
        "A capture does not show whether the other nodes need these LUNs.",
        "If the other nodes need them, check the mapping on the array.",
    ),
    "captures-apart": ("OK", "They may not show one state of the SAN.", "Capture all nodes at the same time."),
}
#: These describe an agent that is silent. For a capture, `capture-unread` says why.
_OF_AGENTS: Final = ("node-not-reporting", "node-unknown", "report-unreadable", "daemon-not-running")
_ALIASES: Final = "Give each LUN the same `alias` on all nodes, or open LUNs only by WWID."
_REMEDIES: Final = {
    "luns-below-expected": "Another node or the earlier capture has more paths. Check sessions, cables and zones.",
    "size-differs": "If the LUN grew on the array, rescan its paths, and run `multipathd resize map NAME`.",
    "alias-differs": _ALIASES,
    "alias-conflict": _ALIASES,
    "last-report-failed": "Check these LUNs on the node with `multipath -ll`.",
    "luns-unknown": "Capture the node with `pathfleet audit --sudo ssh://HOST`.",
}


def without_agents(remedy: str) -> str:
    """Return a remedy without the commands that need pathfleet on the nodes."""
    remedy = re.sub(r"`pathfleet node (\S+) --paths`", r"`multipath -ll` or `nvme list-subsys` on \1", remedy)
    remedy = remedy.replace("pathfleet storage rescan", "rescan-scsi-bus.sh")
    return " ".join(each for each in re.split(r"(?<=\.) ", remedy) if "`pathfleet " not in each)


def apart(captures: Collection[Capture]) -> str | None:
    """Return a sentence if the captures may show different moments."""
    read = [each for each in captures if each.is_known]
    times = sorted((each.time, each.node) for each in read if each.time is not None)
    if times and (seconds := times[-1][0] - times[0][0]) > APART_SECONDS:
        unit, name = next(each for each in ((86400, "day"), (3600, "hour"), (60, "minute")) if seconds >= 2 * each[0])
        return f"The captures of {times[0][1]} and {times[-1][1]} are {count(seconds // unit, name)} apart."
    return None


def problems(status: Status, captures: Mapping[str, Capture], earlier: Iterable[Capture]) -> tuple[Problem, ...]:
    """Return all problems, the worst first."""
    unread = {node: each.trouble for node, each in captures.items() if each.trouble}
    live = [each for each in status.problems if not (each.code in _OF_AGENTS and each.subject in unread)]
    found = [_adapted(each, status) for each in live]
    found += [_problem("capture-unread", node, f"{node} is unknown", why, [node]) for node, why in unread.items()]
    found += [
        _problem(
            "capture-unread", f"earlier:{old.node}", f"The earlier state of {old.node} is unknown", why, [old.node]
        )
        for old in earlier
        if (why := old.trouble)
    ]
    found += [*_single_paths(status.luns), *_settings(status.luns, captures), *_on_some(status)]
    found += _not_optimized(status.luns, captures)
    if not status.luns and not unread:
        found.append(_problem("no-luns", "", "No LUN was found", "no capture has a map or a namespace", captures))
    if sentence := apart(captures.values()):
        found.append(_problem("captures-apart", "", "The captures show different times", sentence, captures))
    return tuple(sorted(found, key=lambda each: SEVERITIES.index(each.severity)))


def _adapted(problem: Problem, status: Status) -> Problem:
    remedy = _REMEDIES.get(problem.code) or without_agents(problem.remedy)
    problem = replace(problem, remedy=remedy, since=None, settled=True)
    if cause := next((each for each in status.causes if each.id == problem.cause), None):
        problem = replace(problem, detail=cause.effect, seen=f"{cause.title}. {cause.effect}")
    # without a baseline, one port for all paths is the only trace of a fabric that every node has lost
    if problem.code == "single-domain" or (problem.plugin, problem.severity) == ("WARNING", "error"):
        return replace(problem, severity="warning", plugin="WARNING")
    return problem


def _problem(
    code: str, key: str, title: str, detail: str, nodes: Iterable[str], *, luns: Sequence[Lun] = ()
) -> Problem:
    plugin, meaning, remedy = CODES[code]
    of = tuple(in_order(nodes))
    seen = f"{detail}. LUNs: {listed(lun.alias or lun.wwid for lun in luns)}" if luns else detail
    return Problem(
        code,
        "info" if plugin == "OK" else "warning",
        "node" if len(of) == 1 else "cluster",
        of[0] if len(of) == 1 else "cluster",
        of,
        seen,
        meaning,
        remedy,
        id=f"{code}:{key or 'cluster'}",
        title=title,
        detail=seen,
        plugin=plugin,
        cells=(Concerned(of, tuple(lun.wwid for lun in luns), detail),) if luns else (),
    )


def _single_paths(luns: Iterable[Lun]) -> Iterator[Problem]:
    alike = defaultdict[tuple[str, ...], list[Lun]](list)
    for lun in luns:
        if nodes := [node for node, cell in lun.nodes.items() if cell.paths_total == 1 and cell.state == "optimal"]:
            alike[tuple(in_order(nodes))].append(lun)
    for where, of in alike.items():
        title = f"Only one path to {count(len(of), 'LUN')} on {listed(where)}"
        yield _problem("single-path", of[0].wwid, title, "no path is spare", where, luns=of)


def _not_optimized(luns: Iterable[Lun], captures: Mapping[str, Capture]) -> Iterator[Problem]:
    nodes = defaultdict[str, list[str]](list)
    for node in in_order(captures):
        for wwid in _only_non_optimized(captures[node]):
            nodes[wwid].append(node)
    alike = defaultdict[tuple[str, ...], list[Lun]](list)
    for lun in luns:
        if where := tuple(
            node for node in nodes[lun.wwid] if node in lun.nodes and lun.nodes[node].state == "optimal"
        ):
            alike[where].append(lun)
    for where, of in alike.items():
        title = f"No optimized path to {count(len(of), 'LUN')} on {listed(where)}"
        yield _problem("no-optimized-path", of[0].wwid, title, "paths to a controller may be gone", where, luns=of)


def _only_non_optimized(capture: Capture) -> Iterator[str]:
    """Yield the WWIDs. A listing has no ALUA states, but multipath gives such paths the priority 10."""
    alua = {wwid for values, wwids in capture.settings if values.get("hwhandler") == "1 alua" for wwid in wwids}
    for lun in capture.luns:
        by_state = all(capture.access.get(path.dev, path.chk_st).endswith("non-optimized") for path in paths(lun))
        if by_state or (lun.uuid in alua and {group.pri for group in lun.path_groups} == {10}):
            yield lun.uuid


def _on_some(status: Status) -> Iterator[Problem]:
    known = {row.node for row in status.nodes if row.maps_known}
    alike = defaultdict[frozenset[str], list[Lun]](list)
    for lun in status.luns:
        if not known <= lun.nodes.keys():
            alike[frozenset(lun.nodes)].append(lun)
    for nodes, of in sorted(alike.items(), key=lambda each: -len(each[0])):
        title = f"{count(len(of), 'LUN')} only on {listed(in_order(nodes))}"
        detail = f"not in the capture of {listed(in_order(known - nodes))}"
        yield _problem("luns-on-some-nodes", of[0].wwid, title, detail, nodes, luns=of)


def _settings(luns: Iterable[Lun], captures: Mapping[str, Capture]) -> Iterator[Problem]:
    places = defaultdict[str, list[tuple[str, int]]](list)
    for node in in_order(captures):
        for number, (_, wwids) in enumerate(captures[node].settings):
            place = node, number
            for wwid in wwids:
                places[wwid].append(place)
    alike = defaultdict[tuple[tuple[str, int], ...], list[Lun]](list)
    for lun in luns:
        alike[tuple(places[lun.wwid])].append(lun)
    for where, of in alike.items():
        told = defaultdict[str, dict[str, list[str]]](dict)
        for node, number in where:
            for key, value in captures[node].settings[number][0].items():
                told[key].setdefault(value, []).append(node)
        for key, values in told.items():
            if len(values) > 1:
                detail = "; ".join(f"{value[:60]!r} on {listed(nodes)}" for value, nodes in values.items())
                nodes = [node for each in values.values() for node in each]
                yield _problem(
                    "settings-differ", f"{key}:{of[0].wwid}", f"Nodes differ in {key}", detail, nodes, luns=of
                )
