"""Rules about what a LUN leaves behind on a node."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from pathfleet.core.doctor.findings import Examined, Match, MatchEvidence, rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.facts.node_facts import Disk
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
    known = current_users(examined.columns.values()) if examined.notes.on_demand else {}
    for node, users in known.items():
        if users.unseen or users.cut:
            continue
        maps = examined.columns[node].dm.maps
        physical_volumes = _physical_volumes(node, examined)
        for wwid in sorted(set(maps).difference(*(each.luns for each in users.users))):
            if mark(wwid) in physical_volumes:  # an empty one has no user, but belongs to its group
                continue
            # one without a path is `luns-failed`
            if not (maps[wwid].paths_active and examined.is_on_demand(node, wwid)):
                continue
            # without a declaration it is no sign, because the plug-in for TrueNAS keeps all its LUNs on all nodes
            if examined.notes.is_on_demand(examined.targets(node, wwid)) and not _is_static(wwid, node, examined):
                yield Match(
                    "lun",
                    wwid,
                    f"no known user on {shortened(node, 100)}",
                    (node,),
                    evidence=MatchEvidence(detail="no known user"),
                )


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
        stale, by_lun = {*facts.stale}, defaultdict[str, list[Disk]](list)
        for disk in facts.disks or () if stale else ():
            by_lun[disk.wwid or ""].append(disk)
        for wwid, disks in by_lun.items():
            # a LUN with a map has its own findings, and `retire` would also delete a disk that still works
            if wwid and all(disk.device in stale and not disk.map for disk in disks):
                users = [
                    user for each in disks for user in (*each.mounts, *(of.name or of.device for of in each.holders))
                ]
                seen = f"{listed(each.device for each in disks)} on {shortened(node, 100)}"
                seen += f", in use by {listed(users)}" if users else ""
                yield Match("lun", wwid, seen, (node,), severity="error" if users else None, is_advice=not users)
