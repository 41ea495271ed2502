"""Read how often the paths of a capture have failed, and find those that stand out."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.problems.examined import OftenFailed
from pathfleet.core.maps import dmstatus
from pathfleet.core.maps.health import ends_of
from pathfleet.features.audit.bundle.model import Capture, paths

#: Upgrades of arrays and switches fail each path a few times.
_OFTEN: Final = 10
#: A path and its device number, in a listing or in JSON.
_NUMBERED: Final = re.compile(r'\b(sd[a-z]{1,4}|nvme[0-9n]{3,12})(?: ++|",\s*+"dev_t" ?: ?")([0-9]++:[0-9]++)')
_PATH_FAULTS: Final = re.compile(r'"uuid" ?: ?"([^"]{1,256})"[^{}]{0,2000}?"path_faults" ?: ?([1-9][0-9]{0,8})\b')


def with_fail_counts(capture: Capture, status: str, listing: str) -> Capture:
    """Return a capture with the counts in the output of `dmsetup status`, and in the `listing` of its maps."""
    by_number = dmstatus.fail_counts(status)
    by_device = {}
    if any(by_number.values()):
        by_device = {device: by_number[number] for device, number in _NUMBERED.findall(listing) if number in by_number}
    by_wwid = {wwid: int(faults) for wwid, faults in _PATH_FAULTS.findall(listing)}
    return replace(capture, fail_counts=by_device, path_faults=by_wwid)


def often_failed(capture: Capture) -> Iterator[OftenFailed]:
    """Yield the paths that failed far more often than another of their map, or else maps with many failures."""
    if not capture.fail_counts and not capture.path_faults:
        return
    for map_ in capture.maps:
        counts = {path: capture.fail_counts[path.dev] for path in paths(map_) if path.dev in capture.fail_counts}
        fewest = min(counts.values(), default=0)
        outliers = [path for path, count in counts.items() if count >= max(fewest + _OFTEN, 2 * fewest)]
        for path in outliers:
            initiator, target = ends_of(path, capture.ports)
            yield OftenFailed(map_.uuid, counts[path], path.dev, initiator or "", target or "")
        # a reload of the map resets the counts of the kernel, but not the sum that multipathd keeps
        total = capture.path_faults.get(map_.uuid, 0)
        unassigned = total - sum(counts.values())
        if not outliers and paths(map_) and unassigned >= _OFTEN * len(paths(map_)):
            yield OftenFailed(map_.uuid, total)
