"""Rules about paths that do not lead to the LUN of their map."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from pathfleet.core.doctor.findings import Examined, Match, rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.facts.node_facts import MapFacts
from pathfleet.core.text.words import shortened

_STOP = (
    "On NODE, stop the guests and unmount the file systems on this LUN now. Then map the LUN to its old number on the "
    "array again. Or delete each of these paths, as with `echo 1 > /sys/block/DEV/device/delete`, and run"
)
_CHECK = "Check the data on both LUNs."


@rule(
    "path-of-another-lun",
    "error",
    "A path of a map leads to another LUN, because the array has given the LUN number to that one. Reads return its "
    "data, and writes destroy it.",
    f"{_STOP} `pathfleet storage rescan`. {_CHECK}",
    without_agent=f"{_STOP} `rescan-scsi-bus.sh`. {_CHECK} With multipath-tools 0.8.6 or newer, `recheck_wwid yes` in "
    "multipath.conf makes multipathd remove such a path when it returns.",
    title="{luns} {have} a path to another LUN on {nodes}",
    action="stop its I/O now, and check the array's mapping",
    is_local=True,
    needs=("disks", "answers"),
    delay=0,
    harm="other-lun",
    in_log=("wwid-changed",),
    error_if="data-at-risk",
)
def path_of_another_lun(examined: Examined) -> Iterator[Match]:
    from pathfleet.core.storage.identity import Stray, strays  # noqa: PLC0415 - `status` only prints

    for node, facts in examined.facts.items():
        by_map = defaultdict[str, list[Stray]](list)
        for stray in strays(facts):
            by_map[stray.wwid].append(stray)
        for wwid, paths in by_map.items():
            devices = [path.device for path in paths]
            others = sorted({path.other for path in paths})
            verb = "lead" if len(devices) > 1 else "leads"
            seen = f"{listed(devices)} on {shortened(node, 100)} {verb} to LUN {listed(others)}"
            yield Match("lun", wwid, seen, (node,), {"DEV": devices[0], "OTHER": listed(others)})


@rule(
    "disk-in-two-maps",
    "error",
    "A disk is a path of two maps, because its WWID has changed. I/O to one of them reaches the wrong LUN, or both "
    "write to the same LUN.",
    "On NODE, stop everything that uses either map. `/lib/udev/scsi_id -gud /dev/DEV` prints the disk's id. Remove "
    "the other map with `multipath -f NAME`, run `multipathd reconfigure`, and check the data on both LUNs.",
    title="{luns} {have} a disk of another map on {nodes}",
    action="stop the I/O to both maps",
    is_local=True,
    needs=("maps",),
    delay=0,
    harm="other-lun",
    error_if="data-at-risk",
)
def disk_in_two_maps(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        for wwids, devices in _shared_disks(facts.maps or ()).items():
            verb = "are" if len(devices) > 1 else "is"
            seen = f"{listed(devices)} on {shortened(node, 100)} {verb} in the maps {listed(wwids)}"
            yield Match("lun", wwids[0], seen, (node,), {"DEV": devices[0]})


def _shared_disks(maps: Sequence[MapFacts]) -> dict[tuple[str, ...], list[str]]:
    """Return the disks that are paths of several maps, by the WWIDs of these maps."""
    map_counts = Counter(device for map_ in maps for device in map_.slaves)
    if max(map_counts.values(), default=0) < 2:
        return {}
    wwids_by_disk = defaultdict[str, set[str]](set)
    for map_ in maps:
        for device in map_.slaves:
            wwids_by_disk[device].add(map_.wwid)
    shared = defaultdict[tuple[str, ...], list[str]](list)
    for device, wwids in wwids_by_disk.items():
        if len(wwids) > 1:
            shared[tuple(sorted(wwids))].append(device)
    return shared
