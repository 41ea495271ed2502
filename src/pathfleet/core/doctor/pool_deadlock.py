"""multipathd waits for a thin pool, which waits for a path that only multipathd would reinstate."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from msgspec.structs import replace

from pathfleet.core.config.releases import Release, releases
from pathfleet.core.doctor.findings import Examined, Match
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.examination import mark
from pathfleet.core.report.lun_contents import THIN_POOL, LunObject
from pathfleet.core.text.remedy import is_plain, step, verbatim
from pathfleet.core.text.words import listed
from pathfleet.core.use.contents import described
from pathfleet.core.use.writers import last_contents

#: From this release on, multipathd asks each device of device-mapper for its status after each event (`dm_is_mpath`).
#: A pool first writes its metadata for that. The latest release, 0.15.1, still asks.
ASKS_POOLS_SINCE: Final = (0, 10, 0)
#: The number of a LUN can lead to another one after an outage, and the kernel does not check that.
_REINSTATE: Final = (
    "On NODE, run `dmsetup message MAP 0 reinstate_path /dev/DISK` as soon as the LUN is back, which it is if "
    "`/lib/udev/scsi_id -gud /dev/DISK` prints {WWID}."
)
_UNTIL_THEN: Final = (
    "Until then, no failed path of the node returns. Neither SIGKILL nor a queueing limit ends this. If multipathd "
    "still hangs afterward, `pathfleet status` has the next step."
)
#: After `dev_loss_tmo`, the LUN returns with new disks, which only multipathd would add.
_IF_GONE: Final = (
    "Only if those disks no longer exist, run `dmsetup message MAP 0 fail_if_no_path`. That frees multipathd, but "
    "fails the pool and the I/O of its guests."
)
_DISKS_NAMED: Final = 8


def if_deadlocked(examined: Examined, match: Match) -> Match:
    """Return the match of a node with the step that frees its multipathd, if that hangs and a pool has no path."""
    column = examined.columns.get(match.subject)
    if column is None or column.broken_daemon != Daemon.NOT_RESPONDING or column.published.fabric is None:
        return match
    if (release_on(column) or ASKS_POOLS_SINCE) < ASKS_POOLS_SINCE:
        return match
    luns = {mark(wwid): (wwid, pool) for _, pool in pools_on([column]) for wwid in pool.luns}
    for lun, name, disks in column.published.fabric.pathless_disks:
        if lun not in luns or not disks:
            continue
        wwid, pool = luns[lun]
        further = f"Any disk of the map will do: {listed(filter(is_plain, disks), _DISKS_NAMED)}."
        return replace(
            match,
            seen=f"{match.seen}; multipathd probably waits for the {described(pool)}, whose map has no path",
            names={"MAP": name, "DISK": disks[0], "WWID": wwid},
        ).with_wording(
            action="once the LUN is back, run `dmsetup message MAP 0 reinstate_path /dev/DISK`",
            steps=(step(_REINSTATE), verbatim(further), step(_IF_GONE), step(_UNTIL_THEN)),
        )
    return match


def release_on(column: Column) -> Release | None:
    """Return the release of multipath-tools on a node."""
    version = column.published.info.versions.multipath_tools if column.published.info else None
    return releases([version or ""])[0]


def pools_on(columns: Iterable[Column]) -> Iterator[tuple[Column, LunObject]]:
    """Yield the thin pools of some nodes, each with its node."""
    for column in columns:
        for contents in last_contents([column]).values():
            yield from ((column, item) for item in contents.claims.values() if item.kind == THIN_POOL)
