"""Group the LUNs of a node by the states of their paths, and name the storage that its report leaves out.

`start` is always the number that the node's first connection has in the graph. A path pattern has one letter for each
connection of the node: the state of a LUN's path over it. A mark is a short checksum that stands for a WWID.

*Findings* are three more states of paths, which a node reports apart from the path patterns: `untried` paths have had
no login since the boot, `rejecting` paths pass their check but reject requests, and `empty` paths have size 0.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import Gap, LunGroup, ReportedSan, set_of, union
from pathfleet.core.fabric.model.parts import ConnectionSet, nexus_ports
from pathfleet.core.fabric.model.untried import GONE_PATH, untried_paths
from pathfleet.core.report.examination import mark, values_in
from pathfleet.core.report.fabric import (
    MARGINAL,
    NAMESPACES,
    NO_PATH,
    NO_ROOM,
    REFUSED,
    RETURNING,
    STANDBY,
    USABLE,
    FabricReport,
    path_patterns_of,
)

_ALL_CONNECTIONS: Final = ~0


class _Findings(NamedTuple):
    """What the examination of a node adds to its path patterns, as connections of its report."""

    untried_by_wwid: Mapping[str, ConnectionSet]
    rejecting_by_mark: Mapping[str, ConnectionSet]
    empty_by_mark: Mapping[str, ConnectionSet]


def lun_groups(reported: ReportedSan, start: int) -> Iterator[LunGroup]:
    """Yield the LUNs of a node in groups whose paths have the same states."""
    report = reported.report
    wwids = reported.wwids or ()
    findings = _Findings(
        untried_by_wwid=untried_paths(report, wwids, reported.left_out) if reported.left_out else {},
        # if the target port is unknown, any path of the LUN may be the rejecting one
        rejecting_by_mark=_connections_by_mark(reported.rejecting, report, if_unknown=_ALL_CONNECTIONS),
        # an empty path counts as not working, so that takes a known port
        empty_by_mark=_connections_by_mark(reported.empty, report, if_unknown=0),
    )
    for path_pattern, luns in path_patterns_of(report, wwids):
        if not luns:
            continue
        group = group_of(reported.node, path_pattern, luns, start)
        if any(findings):
            yield from _split_by_findings(group, findings, start)
        else:
            yield group


def with_empty_paths(group: LunGroup, reported: ReportedSan, start: int) -> Iterator[LunGroup]:
    """Split a group by the paths of size 0 that its node has found."""
    if not (reported.empty and group.luns):
        yield group
        return
    empty_by_mark = _connections_by_mark(reported.empty, reported.report, if_unknown=0)
    yield from _split_by_findings(group, _Findings({}, {}, empty_by_mark), start)


def group_of(node: str, path_pattern: str, luns: tuple[str, ...], start: int) -> LunGroup:
    """Return the LUNs with one path pattern. `start` is the number of the node's first connection."""

    def paths_with(letters: str) -> ConnectionSet:
        return set_of(number for number, letter in enumerate(path_pattern) if letter in letters) << start

    return LunGroup(
        node=node,
        luns=luns,
        paths=_all_paths(path_pattern) << start,
        usable=paths_with(USABLE),
        marginal=paths_with(MARGINAL),
        returning=paths_with(RETURNING),
        standby=paths_with(STANDBY),
        refused=tuple((state, paths_with(letter)) for letter, state in REFUSED.items() if letter in path_pattern),
        gone=paths_with(GONE_PATH),
    )


def _all_paths(path_pattern: str) -> ConnectionSet:
    """Return the connections of a report over which a path pattern has a path, in any state."""
    return set_of(number for number, letter in enumerate(path_pattern) if letter != NO_PATH)


def _connections_by_mark(
    luns_at_ports: str, report: FabricReport, *, if_unknown: ConnectionSet
) -> Mapping[str, ConnectionSet]:
    """Return the connections of the faulty paths of each LUN, by its mark.

    `luns_at_ports` lists these paths as `MARKS=PORT|MARKS=PORT`. Each target port stands for all connections to it,
    or for `if_unknown` if the report has none.
    """
    by_mark = defaultdict[str, ConnectionSet](int)
    for port, marks in values_in(luns_at_ports):
        targets = [target.name for _, target in nexus_ports(report)]
        connections = set_of(number for number, target in enumerate(targets) if target == port)
        for lun_mark in marks:
            by_mark[lun_mark] |= connections or if_unknown
    return by_mark


def _split_by_findings(group: LunGroup, findings: _Findings, start: int) -> Iterator[LunGroup]:
    """Split a group, so that the LUNs of each piece have the same untried, rejecting and empty paths."""
    luns_by_states = defaultdict[LunGroup, list[str]](list)
    for wwid in group.luns:
        # without its LUNs, a group serves as the key for its states
        states = replace(
            group,
            luns=(),
            untried=findings.untried_by_wwid.get(wwid, 0) << start,
            rejecting=(findings.rejecting_by_mark.get(mark(wwid), 0) << start) & group.paths,
            empty=(findings.empty_by_mark.get(mark(wwid), 0) << start) & group.paths,
        )
        luns_by_states[states].append(wwid)
    for states, luns in luns_by_states.items():
        yield replace(states, luns=tuple(luns))


def gaps(reported: ReportedSan, start: int) -> Iterator[Gap]:
    """Yield the storage of a node that is in none of its groups."""
    node = reported.node
    report = reported.report
    for omission in report.omitted:
        yield Gap(node, omission.reason, set_of(omission.over) << start)
    if report.cut:  # the number of LUNs that did not fit into the report
        yield Gap(node, NO_ROOM)
    if reported.lacks:
        yield Gap(node, reason=reported.lacks)
    is_from_earlier_release = report.watched is None
    if is_from_earlier_release:  # it reports NVMe controllers, but not their namespaces
        unused = _nvme_without_paths(report)
        if unused:
            yield Gap(node, NAMESPACES, unused << start)


def _nvme_without_paths(report: FabricReport) -> ConnectionSet:
    """Return the NVMe connections of a report over which no LUN has a path."""
    array_names = [target.node or "" for _, target in nexus_ports(report)]
    nvme = set_of(number for number, name in enumerate(array_names) if name.startswith("nqn."))
    with_paths = union(_all_paths(path_pattern) for path_pattern in report.profiles)
    return nvme & ~with_paths
