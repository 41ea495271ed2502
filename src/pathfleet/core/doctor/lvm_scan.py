"""What the last doctor learned from LVM, for the examinations that follow.

LVM opens every map, and cannot be killed while one queues I/O. So it runs only when someone asks. Its results are kept
as they were judged then: the names of devices change, so judging its old list again would find faults that never were.
"""

from __future__ import annotations

from collections import Counter
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.facts.node_facts import NodeFacts, Unexamined, with_image
from pathfleet.core.report.examination import Examination, LocalMatch
from pathfleet.core.wire.reasons import Unread
from pathfleet.core.wire.wire import Time

_UNREAD: Final = "run `pathfleet doctor` once to read new volume groups"


class Scan(Struct, frozen=True, rename="kebab"):
    """One run of LVM at `time`, with the `matches` that rest on it. Without a time, there was none.

    `physical-volumes`, `activated` and `obstacles` are as in the facts then.
    `twice`: the LUNs whose volume had several devices.
    """

    time: Time | None = None
    matches: tuple[LocalMatch, ...] = ()
    physical_volumes: dict[str, str] = {}
    activated: dict[str, str] = {}
    twice: frozenset[str] = frozenset()
    version: Literal[1] = 1
    obstacles: dict[str, tuple[str, ...]] = {}


def scan_of(facts: NodeFacts, found: Examination) -> Scan:
    """Return what is worth keeping of facts with LVM's view, and of their result."""
    image = facts.boot.initramfs if facts.boot else None
    matches = tuple(match for match in found.matches if "lvm" in match.used)
    activated, obstacles = image.activated if image else {}, facts.lvm.obstacles if facts.lvm else {}
    return Scan(facts.time, matches, facts.physical_volumes, activated, _twice(facts), obstacles=obstacles)


def with_scan(facts: NodeFacts, scan: Scan) -> NodeFacts:
    """Complete facts that lack LVM's view. A physical volume that is newer than the scan is unexamined."""
    known = scan.physical_volumes
    replaced = (wwid for wwid, uuid in facts.physical_volumes.items() if uuid and known.get(wwid) not in ("", uuid))
    new = {*replaced, *(facts.physical_volumes.keys() - known.keys())}
    unread = Unexamined("LVM", _UNREAD, facts.node, counts=False, kind=Unread.LVM)
    gaps = [unread] if new and facts.lvm_skipped else []
    facts = replace(facts, physical_volumes=known | facts.physical_volumes, unexamined=(*facts.unexamined, *gaps))
    facts = replace(facts, boot=facts.boot and replace(facts.boot, obstacles=scan.obstacles))
    if facts.boot is None or (image := facts.boot.initramfs) is None:
        return facts
    is_unsure = bool(new and image.trouble) or not new.isdisjoint(image.exposed)
    return with_image(facts, image.activating(scan.activated), _UNREAD if is_unsure else "")


def standing(scan: Scan, facts: NodeFacts, cluster: Examined) -> tuple[LocalMatch, ...]:
    """Return the matches of a scan, except those that have ended by what sysfs, udev and the cluster's files show."""
    if facts.disks is None or facts.maps is None:
        return scan.matches
    luns = {*(disk.wwid for disk in facts.disks), *(map_.wwid for map_ in facts.maps)}
    # udev can show the end only of the copies that it has known
    known = {scan.physical_volumes.get(wwid) for wwid in scan.twice}
    knew_all = len(known) >= sum(match.code == "duplicate-pv" for match in scan.matches)
    copies_are_gone = knew_all and scan.twice.isdisjoint(_twice(facts))

    def has_ended(match: LocalMatch) -> bool:
        if match.kind == "storage":
            return match.subject not in cluster.storages.storages
        if match.kind == "lun" and match.subject:
            return match.subject not in luns or (copies_are_gone and match.subject in scan.twice)
        return match.code == "duplicate-pv" and copies_are_gone

    return tuple(match for match in scan.matches if not has_ended(match))


def _twice(facts: NodeFacts) -> frozenset[str]:
    """Return the LUNs that share their physical volume with another LUN, or have it on several disks without a map."""
    probed = {wwid: uuid for wwid, uuid in facts.physical_volumes.items() if uuid}
    luns = Counter(probed.values())
    bare = Counter(disk.wwid for disk in facts.disks or () if not disk.map)
    return frozenset(wwid for wwid, uuid in probed.items() if luns[uuid] > 1 or bare[wwid] > 1)
