"""Rules about different LUNs that may have the same WWID."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import combinations

from pathfleet.core.doctor.findings import (
    COMPARED,
    FOLLOW_SECONDS,
    Examined,
    Match,
    MatchEvidence,
    by_lun,
    of_lun,
    per_lun,
    rule,
)
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.doctor.traits import has_serial_by_controller
from pathfleet.core.facts.node_facts import Disk, NodeFacts
from pathfleet.core.maps.health import Flag
from pathfleet.core.report import examination
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import shortened


@rule(
    "duplicate-wwid",
    "error",
    "Different LUNs have the same WWID. Writing to this map destroys data.",
    "Stop using the LUN. Give each LUN its own identity on the arrays, because a copied or restored array often keeps "
    'the old one. On NODE, compare `multipathd show paths format "%w %d %s %z"`. If the array presents one LUN '
    "under two numbers, remove one of the mappings instead.",
    title="{luns} {have} the WWID of another LUN on {nodes}",
    action="stop using the LUN",
    delay=0,
    is_local=True,
    needs=("disks",),
    groups=(COMPARED,),
    harm="other-lun",
    error_if="data-at-risk",
)
def duplicate_wwid(examined: Examined) -> Iterator[Match]:
    """Yield one match for each LUN. Of several signs, the last in this list is the most exact, and stays."""
    evidence = (
        *of_different_maps(examined),
        *_of_different_disks(examined),
        *per_lun(examined.flagged(Flag.DUPLICATE_WWID), "two LUN numbers at one port"),
        *_of_different_arrays(examined),
        *_of_different_models(examined),
    )
    most_exact = {match.subject: match for match in evidence}
    return iter(most_exact.values())


def of_different_maps(examined: Examined) -> Iterator[Match]:
    """Yield the WWIDs that seem to be two LUNs, because nodes see different serial numbers and different sizes."""
    identities = examined.answers(examination.IDENTITY, differing=True)
    if not identities:
        return
    for wwid, maps in by_lun(map_ for map_ in examined.disputed_maps() if map_.size).items():
        nodes_by_identity = identities.get(wwid, {})
        sizes = [{map_.size for map_ in maps if map_.node in nodes} for nodes in nodes_by_identity.values()]
        is_growing = any(len(serial_sizes) > 1 for serial_sizes in sizes)
        if is_growing or len(set().union(*sizes)) < 2:
            continue  # one serial number with two sizes is a LUN that grows, and one size for all proves nothing
        if any(_is_of_controller(identity, nodes[0], examined) for identity, nodes in nodes_by_identity.items()):
            continue
        seen = (
            f"serial number and size differ between {' and '.join(map(listed, nodes_by_identity.values()))}, "
            "which is normal only while a LUN of a stretched pair is being grown"
        )
        yield of_lun(wwid, maps, seen).with_evidence(ambiguous_seconds=FOLLOW_SECONDS)


def _is_of_controller(identity: str, node: str, examined: Examined) -> bool:
    """Return whether several LUNs of a node share an identity. It is then a controller's, and shows no duplicate."""
    published = examination.values_in(examined.results[node].traits[examination.IDENTITY])
    return any(value == identity and len(luns) > 1 for value, luns in published)


def _of_different_disks(examined: Examined) -> Iterator[Match]:
    """Yield the LUNs whose examined disks differ in serial number and size."""
    for node, facts in examined.facts.items():
        for wwid, by_serial in _with_several_serials(facts).items():
            if any(_are_two_luns(*pair) for pair in combinations(by_serial, 2)):
                yield Match("lun", wwid, "its disks differ in serial number and size", (node,))


def _are_two_luns(first: list[Disk], second: list[Disk]) -> bool:
    """Return whether the disks of two serial numbers have no size in common, and so are two LUNs."""
    if any(disk.map for disk in first) and any(disk.map for disk in second):
        return False  # paths join a map only with its size, so the LUN is growing
    first_sizes = {disk.size for disk in first if disk.size}
    second_sizes = {disk.size for disk in second if disk.size}
    return bool(first_sizes and second_sizes) and first_sizes.isdisjoint(second_sizes)


def _of_different_models(examined: Examined) -> Iterator[Match]:
    """Yield the LUNs whose examined disks differ in vendor or product."""
    by_node = defaultdict[str, dict[str, set[str]]](dict)
    for node, facts in examined.facts.items():
        for disk in facts.disks or ():
            if (wwid := disk.map or disk.wwid) and disk.vendor and disk.product:
                by_node[wwid].setdefault(node, set()).add(f"{disk.vendor} {disk.product}")
    for wwid, models in by_node.items():
        names = sorted(set().union(*models.values()))
        if len(names) > 1:
            nodes = [node for node, own in models.items() if len(own) > 1] or list(models)
            yield Match("lun", wwid, f"vendor and product {listed(map(repr, names))}", tuple(in_order(nodes)))


def _of_different_arrays(examined: Examined) -> Iterator[Match]:
    """Yield the WWIDs that must be two LUNs, because their identities and the models of their arrays differ."""
    for match in _differing_identities(examined):
        columns = (examined.columns[node] for node in match.nodes if node in examined.columns)
        arrays = {column.array_of(match.subject) or "" for column in columns}
        # a node with several products of one vendor publishes only the vendor
        is_one_model = all(max(arrays, key=len).startswith(array) for array in arrays)
        if not is_one_model:
            yield match


def _differing_identities(examined: Examined) -> Iterator[Match]:
    """Yield the LUNs for which nodes publish different vendors, products or serial numbers."""
    for wwid, answers in examined.answers(examination.IDENTITY, differing=True).items():
        seen = "vendor, product or serial number differ between " + " and ".join(map(listed, answers.values()))
        yield Match("lun", wwid, seen, tuple(in_order(node for nodes in answers.values() for node in nodes)))


@rule(
    "serial-differs",
    "info",
    "The paths of a LUN report different serial numbers. That is normal if each controller, or each array of a "
    "stretched pair, has its own. Otherwise two LUNs have the same WWID.",
    'On NODE, compare `multipathd show paths format "%w %d %s %z"` with the array. If the paths lead to unrelated '
    "LUNs, give each its own WWID before you write to them. Otherwise acknowledge this advice.",
    title="{luns} {have} several serial numbers on {nodes}",
    action="compare them with the array",
    is_advice=True,
    is_local=True,
    needs=("disks",),
)
def serial_differs(examined: Examined) -> Iterator[Match]:
    matches = [*_differing_identities(examined)]
    for node, facts in examined.facts.items():
        detail = "the serial numbers of paths differ"
        seen = f"{detail} on {shortened(node, 100)}"
        matches += [
            Match("lun", wwid, seen, (node,), evidence=MatchEvidence(detail=detail))
            for wwid in _with_several_serials(facts)
        ]
    duplicates = {match.subject for match in duplicate_wwid.find(examined)} if matches else ()
    return (match for match in matches if match.subject not in duplicates)


def _with_several_serials(facts: NodeFacts) -> dict[str, list[list[Disk]]]:
    """Return the LUNs whose disks report several serial numbers, each with its disks grouped by serial number."""
    if has_serial_by_controller(facts):
        return {}
    luns_by_serial = defaultdict[str, dict[str, list[Disk]]](dict)
    for disk in facts.disks or ():
        if (wwid := disk.map or disk.wwid) and disk.serial:
            luns_by_serial[disk.serial].setdefault(wwid, []).append(disk)
    own = defaultdict[str, list[list[Disk]]](list)
    for luns in luns_by_serial.values():
        wwid, *others = luns
        if not others:  # a serial number that several LUNs share is that of a controller
            own[wwid].append(luns[wwid])
    return {wwid: by_serial for wwid, by_serial in own.items() if len(by_serial) > 1}
