"""The size of each LUN and what logical volumes take of it, from the view alone, because LVM would read the LUNs.

A volume is seen if a node has it active, or if the configuration of a guest has its size.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping

from pathfleet.core.matrix.column import Column
from pathfleet.core.report.lun_contents import THIN_POOL, VOLUME, LunObject, Range
from pathfleet.core.use.contents import incomplete_nodes, name_of
from pathfleet.core.use.guests import references
from pathfleet.core.use.guests.stopped import Stopped
from pathfleet.core.use.writers import current_contents
from pathfleet.core.view.view import View
from pathfleet.features.history.core.days.rows import LunSize


def lun_sizes(view: View) -> dict[str, LunSize]:
    """Return the LUNs of the cluster by WWID."""
    sizes = view.matrix.sizes()
    arrays = {wwid: array for wwid, (array, _) in view.fabric.lun_arrays().items()}
    allocated = allocations(sizes, view.matrix.columns, view.fabric.stopped)
    return {wwid: LunSize(arrays.get(wwid, ""), size, allocated.get(wwid)) for wwid, size in sizes.items()}


def allocations(
    sizes: Mapping[str, int | None], columns: Mapping[str, Column], configured: Stopped | None
) -> dict[str, int]:
    """Return the allocated bytes of the LUNs for which they are known. `configured`: the guests of Proxmox VE."""
    if configured and configured.guests.unread:
        return {}
    objects = (item for contents in current_contents(columns.values()).values() for item in contents.objects)
    volumes = {item for item in objects if item.kind in (VOLUME, THIN_POOL)}
    allocated = _in_ranges(part for volume in volumes for part in volume.ranges)
    unknown = {wwid for volume in volumes for wwid in volume.luns if wwid not in allocated}
    unknown |= _on_incomplete_nodes(columns, has_guests=bool(configured))
    if configured:
        for luns, inactive_bytes in _inactive(configured, columns, volumes):
            allocated.update(_spread(inactive_bytes, luns, sizes, allocated))
    return {wwid: taken for wwid, taken in allocated.items() if sizes.get(wwid) and wwid not in unknown}


def _on_incomplete_nodes(columns: Mapping[str, Column], *, has_guests: bool) -> set[str]:
    """Return the LUNs of the nodes that may have further volumes. `has_guests`: their configurations are known."""
    # the volumes of an offline node are those of its guests
    running = (column for column in columns.values() if column.online is not False or not has_guests)
    luns = set[str]()
    for node in incomplete_nodes(running):
        luns.update(columns[node].maps, columns[node].had)
    return luns


def _spread(
    total_bytes: int, luns: Iterable[str], sizes: Mapping[str, int | None], allocated: Counter[str]
) -> dict[str, int]:
    """Return the part of some bytes that each LUN gets, in proportion to its free space and at most all of that."""
    free = {wwid: max((sizes.get(wwid) or 0) - allocated[wwid], 0) for wwid in luns}
    all_free = max(sum(free.values()), 1)
    return {wwid: min(total_bytes * free_bytes // all_free, free_bytes) for wwid, free_bytes in free.items()}


def _in_ranges(ranges: Iterable[Range]) -> Counter[str]:
    """Return the bytes of each LUN that are in any range. Nodes can know different sizes of one volume."""
    allocated = Counter[str]()
    ends = Counter[str]()
    for part in sorted(set(ranges)):
        end = max(ends[part.wwid], part.start + part.sectors)
        allocated[part.wwid] += (end - max(ends[part.wwid], part.start)) * 512
        ends[part.wwid] = end
    return allocated


def _inactive(
    configured: Stopped, columns: Mapping[str, Column], active: Iterable[LunObject]
) -> list[tuple[set[str], int]]:
    """Return the LUNs of each shared volume group, with the bytes of the guests' disks that no node has active."""
    active_names = {name_of(volume) for volume in active}
    sizes_by_group = defaultdict[str, dict[str, int]](dict)
    for disk in (disk for guest in configured.guests.guests for disk in guest.disks):
        for kind, name in references.marks(disk, configured.storages):
            if kind == references.VOLUME and name not in active_names and disk.size_bytes:
                sizes = sizes_by_group[name.partition("/")[0]]
                sizes[name] = max(sizes.get(name, 0), disk.size_bytes)
    groups = configured.reported(columns).groups
    return [(luns, sum(sizes_by_group[group].values())) for group, luns in groups.items()]
