"""Rules about what a LUN leaves behind on a node."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from pathfleet.core.doctor.findings import Examined, Match, MatchEvidence, rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.facts.node_facts import Disk, NodeFacts
from pathfleet.core.report.examination import PHYSICAL_VOLUMES, mark, values_in
from pathfleet.core.text.words import shortened
from pathfleet.core.use.reports import current_users


@rule(
    "leftover-map",
    "warning",
    "The LUN comes on demand, and no guest, mount or volume group uses its map. A plug-in may have left it behind. It "
    "fails when the array unmaps the LUN.",
    "Unless a workload is starting or opens the map itself, run `pathfleet storage retire WWID --node NODE`.",
    title="{luns} {have} a map without a known user on {nodes}",
    action="remove the map, unless a program has it open",
    is_advice=True,
    needs=("cluster",),
)
def leftover_map(examined: Examined) -> Iterator[Match]:
    if not examined.notes.on_demand:
        return  # no admin has declared that a plug-in attaches LUNs on demand
    for node, report in current_users(examined.columns.values()).items():
        if report.unseen or report.cut:
            continue  # any map may have a user that the report lacks
        maps = examined.columns[node].dm.maps
        physical_volumes = _physical_volumes(node, examined)
        for wwid in sorted(set(maps).difference(*(user.luns for user in report.users))):
            if mark(wwid) in physical_volumes:
                continue  # an empty one has no user, but belongs to its group
            if not maps[wwid].paths_active:
                continue  # that is `luns-failed`
            # an admin must have declared the array as on demand: the plug-in for TrueNAS keeps all LUNs on all nodes
            is_declared = examined.notes.is_on_demand(examined.targets(node, wwid))
            if is_declared and examined.is_on_demand(node, wwid) and not _is_static(wwid, node, examined):
                seen = f"no known user on {shortened(node, 100)}"
                yield Match("lun", wwid, seen, (node,), evidence=MatchEvidence(detail="no known user"))


def _physical_volumes(node: str, examined: Examined) -> set[str]:
    """Return the marks of the LUNs that are physical volumes of LVM."""
    examination = examined.columns[node].published.examination
    text = examination.traits.get(PHYSICAL_VOLUMES, "") if examination else ""
    return {lun for _, luns in values_in(text) for lun in luns}


def _is_static(wwid: str, node: str, examined: Examined) -> bool:
    """Return whether the allowlist or the configuration of a guest names a LUN."""
    names = wwid, examined.columns[node].name_of(wwid)
    return wwid in examined.configuration.wwids or not examined.named_by_guests.isdisjoint(names)


@rule(
    "stale-disks",
    "warning",
    "The node has disks of a LUN that the array no longer presents. They lead to another LUN when the array reuses "
    "the number. If one is in use, this is an error, because its I/O fails.",
    "Stop what uses the disks, then run `pathfleet storage retire WWID --node NODE`. If the LUN is still needed, map "
    "it again on the array instead.",
    title="{luns} left disks behind on {nodes}",
    action="remove them, or map the LUN again",
    is_local=True,
    needs=("disks", "answers"),
    without_agent="On NODE, stop what uses the disks, then run `rescan-scsi-bus.sh --remove`.",
    error_if="failed-io",
)
def stale_disks(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        for wwid, disks in _with_only_stale_disks(facts).items():
            users = []
            for disk in disks:
                users += [*disk.mounts, *(holder.label for holder in disk.holders)]
            seen = f"{listed(disk.device for disk in disks)} on {shortened(node, 100)}"
            if users:
                yield Match("lun", wwid, f"{seen}, in use by {listed(users)}", (node,), severity="error")
            else:
                yield Match("lun", wwid, seen, (node,), is_advice=True)


def _with_only_stale_disks(facts: NodeFacts) -> dict[str, list[Disk]]:
    """Return the LUNs whose disks are all stale and in no map, with these disks."""
    stale = set(facts.stale)
    if not stale or not facts.disks:
        return {}
    # a LUN with a map has its own findings, and `retire` would also delete a disk that still works
    left_out = {disk.wwid for disk in facts.disks if disk.map or disk.device not in stale}
    by_lun = defaultdict[str, list[Disk]](list)
    for disk in facts.disks:
        if disk.wwid and disk.wwid not in left_out:
            by_lun[disk.wwid].append(disk)
    return by_lun
