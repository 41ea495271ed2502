"""Find which target ports share an array, and give each array a name.

The *detected* name of an array is its lowest node name (WWNN, IQN or NQN), or else its lowest port. That can change,
for example when a controller is replaced. The cluster keeps a *stored* name for the address (*portal*) of each port.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from pathfleet.core.fabric.model.grouping import DisjointSets, GroupNames, match_stored_names, table_of_names
from pathfleet.core.report.fabric import FabricReport, Target, path_patterns_of, portal_of, targets_of


def detect_arrays(
    reports: Iterable[FabricReport],
    targets: Mapping[str, Target],
    ports_of_one_array: Iterable[Iterable[str]],
    other_node_names: Iterable[tuple[str, str]],
) -> dict[str, str]:
    """Return the array of each target port. Ports with the same node name (WWNN, IQN or NQN) or LUN share an array.

    So does each group in `ports_of_one_array`. `other_node_names` pairs ports with node names beyond those in
    `targets`, because a portal can serve several IQNs.
    """
    groups = DisjointSets()
    node_names = [(port, target.node) for port, target in targets.items() if target.node]
    for port, node_name in (*other_node_names, *node_names):
        groups.join([f"port {port}", f"node {node_name}"])
    for ports in (*ports_of_one_array, *ports_of_path_patterns(reports)):
        groups.join(f"port {port}" for port in ports)

    array_of = {}
    for port in targets:
        # "node" sorts before "port", so an array is named after a port only if it has no node name
        lowest_member = groups.root(f"port {port}")
        _, name = lowest_member.split(" ", 1)
        array_of[port] = name
    return array_of


def ports_of_path_patterns(reports: Iterable[FabricReport]) -> set[tuple[str, ...]]:
    """Return each combination of target ports over which a node reaches a LUN, or last reached it."""
    combinations = set()
    for report in reports:
        last_path_patterns = [path_pattern for path_pattern, _ in report.last]
        for path_pattern in (*report.profiles, *last_path_patterns):
            combinations.add(tuple(target.name for target in targets_of(report, path_pattern)))
    return combinations


def luns_at_ports(report: FabricReport, wwids: Sequence[str]) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield target ports with the WWIDs that a node sees there, first those with a map, then those without.

    A map is listed only at its first port, because `ports_of_path_patterns` already ties its ports together.
    """
    for path_pattern, luns in path_patterns_of(report, wwids):
        targets = targets_of(report, path_pattern)
        if targets:
            yield targets[0].name, luns
    for disk in report.bare:
        if disk.wwid:
            _, target, _ = report.nexuses[disk.over]
            yield report.targets[target].name, (disk.wwid,)


def ports_sharing_luns(
    reports: Mapping[str, FabricReport], wwids: Mapping[str, Sequence[str]]
) -> set[tuple[str, str]]:
    """Pair each target port of a LUN with the first one at which any node sees it. Both arguments are by node."""
    # a set, because most nodes see the same LUNs at the same port
    sightings: set[tuple[str, tuple[str, ...]]] = set()
    for node, report in reports.items():
        sightings.update(luns_at_ports(report, wwids[node]))
    first_port_of: dict[str, str] = {}
    pairs = set()
    for port, luns in sightings:
        for wwid in luns:
            first_port = first_port_of.setdefault(wwid, port)
            pairs.add((port, first_port))
    return pairs


def lasting_names(array_of: Mapping[str, str], stored: Mapping[str, str]) -> GroupNames:
    """Return the names of arrays, from the detected name by port and the `stored` name by portal.

    A known array keeps its stored name, unless that is now the detected name of another array.
    """
    portals_by_array = defaultdict[str, set[str]](set)
    for port, array in array_of.items():
        portals_by_array[array].add(portal_of(port))
    kept_names = {}
    for array, stored_name in match_stored_names(portals_by_array, stored).items():
        names_another_array = stored_name != array and stored_name in portals_by_array
        if not names_another_array:
            kept_names[array] = stored_name
    names = {array: kept_names.get(array, array) for array in portals_by_array}
    return GroupNames(
        by_port={port: names[array] for port, array in array_of.items()},
        table=table_of_names(portals_by_array, names, kept_names.keys(), stored),
    )


def with_several_controllers(targets: Mapping[str, Target], array_of: Mapping[str, str]) -> set[str]:
    """Return the arrays with several target port groups. A single group can be the whole array."""
    groups = defaultdict[str, set[int]](set)
    for name, port in targets.items():
        if port.group is not None:
            groups[array_of[name]].add(port.group)
    return {array for array, numbers in groups.items() if len(numbers) > 1}
