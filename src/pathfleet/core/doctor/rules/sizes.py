"""Rules about LUNs whose maps and paths differ in size."""

from __future__ import annotations

from collections.abc import Iterator

from pathfleet.core.doctor import rescan
from pathfleet.core.doctor.findings import FOLLOW_SECONDS, Examined, Match, by_lun, of_lun, rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.doctor.rules.shared_wwids import of_different_maps
from pathfleet.core.matrix.disagreement import taken

_RESIZE = (
    f"If the LUN grew on the array, repair its failed paths. Then run {rescan.PATHS_OF_MAP} and "
    "`multipathd resize map MAP`."
)


@rule(
    "size-differs",
    "warning",
    "Nodes see the LUN with different sizes. A node with the old size cannot use the new space.",
    "If the LUN grew on the array, run `pathfleet storage grow WWID`.",
    title="{luns} {have} another size on {nodes}",
    action="run `pathfleet storage grow WWID`",
    delay=FOLLOW_SECONDS,
    for_nvme="Run `pathfleet storage grow WWID`.",
    without_agent=_RESIZE,
)
def size_differs(examined: Examined) -> Iterator[Match]:
    duplicates = {match.subject for match in of_different_maps(examined)}  # two LUNs, which `duplicate-wwid` reports
    for wwid, maps in by_lun(map_ for map_ in examined.disputed_maps() if map_.size is not None).items():
        sizes: dict[int, list[str]] = {}
        for map_ in maps:
            sizes.setdefault(map_.size or 0, []).append(map_.node)
        if len(sizes) > 1 and wwid not in duplicates:
            seen = "; ".join(f"{size} bytes on {listed(nodes)}" for size, nodes in sorted(sizes.items()))
            majority_size = taken(sizes)
            yield of_lun(wwid, [map_ for map_ in maps if map_.size != majority_size], seen)


@rule(
    "map-size-differs",
    "warning",
    "The LUN was resized on the array, but the map or some of its paths still have the old size.",
    "If the LUN grew, run `pathfleet storage grow WWID`. If it shrank, this is an error: enlarge it again on the "
    "array, because I/O beyond its end fails.",
    title="{luns} {have} another size than the map on {nodes}",
    action="grow the map, or enlarge the LUN again",
    is_local=True,
    needs=("disks",),
    without_agent=_RESIZE,
    error_if="data-at-risk",
)
def map_size_differs(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        sizes = {disk.device: disk.size for disk in facts.disks or ()}
        for map_ in facts.maps or ():
            path_sizes = {size for device in map_.slaves if (size := sizes.get(device))}
            if map_.size and path_sizes and path_sizes != {map_.size}:
                size_list = listed(f"{size} bytes" for size in sorted(path_sizes))
                seen = f"on {node} the map has {map_.size} bytes, its paths {size_list}"
                shrank = min(path_sizes) < map_.size
                yield Match(
                    "lun", map_.wwid, seen, (node,), severity="error" if shrank else None, is_advice=not shrank
                )
