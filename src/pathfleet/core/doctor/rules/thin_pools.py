"""Rules about thin pools of LVM on a LUN."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from pathfleet.core.doctor.findings import Examined, Match, rule
from pathfleet.core.doctor.rules.lun_contents import if_silent, pool_names, subject_of
from pathfleet.core.logs.kinds import THIN_POOL_FAILED, THIN_POOL_FULL, as_evidence
from pathfleet.core.matrix.published import Published
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.lun_contents import LunObject
from pathfleet.core.text.words import listed
from pathfleet.core.use.contents import described, failed_pools, full_pools
from pathfleet.core.use.writers import last_contents

#: dmeventd can extend a pool within this time, and writes wait twice as long before they fail.
_EXTENSION_SECONDS: Final = 30


@rule(
    THIN_POOL_FULL,
    "error",
    "A thin pool of LVM has no space left. Writes that need space wait and then fail, and QEMU pauses their guests.",
    "On NODE, run `lvextend --extents +20%lv GROUP/POOL`. If the group has no free space, first grow its LUN. Then "
    "resume the paused guests.",
    action="extend the pool",
    delay=_EXTENSION_SECONDS,
    error_if="failed-io",
)
def thin_pool_full(examined: Examined) -> Iterator[Match]:
    return _of_pools(examined, full_pools, "is full", "the kernel has found no free block in it")


@rule(
    THIN_POOL_FAILED,
    "error",
    "A thin pool of LVM cannot write its metadata, because that is full or its LUN has failed I/O. Writes that need "
    "space fail, or all I/O does, even after the paths have returned.",
    "If `lvs GROUP` on NODE shows that its metadata is full, run `lvextend --poolmetadatasize +32M GROUP/POOL` there. "
    "Otherwise, or if this problem stays, stop the guests and mounts in the pool. Once its LUN works, run `lvchange "
    "-an --select 'lv_name=POOL || pool_lv=POOL' GROUP` and `lvchange -ay --select 'lv_name=POOL || pool_lv=POOL' "
    "GROUP`. If LVM cannot activate the pool, repair it as lvmthin(7) describes. Then check the guests.",
    action="check the pool's metadata",
    error_if="failed-io",
)
def thin_pool_failed(examined: Examined) -> Iterator[Match]:
    return _of_pools(examined, failed_pools, "has failed", "the kernel has stopped writing its metadata")


def _of_pools(
    examined: Examined, find: Callable[[Published], dict[LunObject, Event]], state: str, seen: str
) -> Iterator[Match]:
    for node in last_contents(examined.columns.values()):
        for pool, event in find(examined.columns[node].published).items():
            yield Match(
                "cluster",
                subject_of(pool),
                f"{seen}, on LUN {listed(map(examined.label, pool.luns))}{if_silent([node], examined)}",
                (node,),
                pool_names(pool),
                title=f"The {described(pool)} {state} on {node}",
                luns=pool.luns,
                events=(as_evidence(node, event),),
            )
