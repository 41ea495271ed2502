"""Rules about thin pools of LVM on a LUN."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Final

from pathfleet.core.doctor.findings import Examined, Match, rule
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules.lun_contents import if_silent, pool_names, subject_of
from pathfleet.core.logs.kinds import THIN_POOL_FAILED, THIN_POOL_FAULTS, THIN_POOL_FULL, as_evidence
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.published import Published
from pathfleet.core.report.cause_users import UsedLuns, used_by, users_on
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.lun_contents import THIN_POOL, LunObject
from pathfleet.core.report.users import GROUP
from pathfleet.core.text.words import listed
from pathfleet.core.use.contents import described, failed_pools, full_pools
from pathfleet.core.use.reports import last_reported
from pathfleet.core.use.writers import last_contents

#: dmeventd can extend a pool within this time, and writes wait twice as long before they fail.
_EXTENSION_SECONDS: Final = 30


@rule(
    THIN_POOL_FULL,
    "error",
    "A thin pool of LVM has no space left. Writes that need space wait and then fail, and QEMU pauses their guests.",
    "On NODE, run `lvextend --extents +20%lv GROUP/POOL`. If the group has no free space, first grow its LUN. "
    "Deleting volumes or snapshots of the pool also frees space.",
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


def users_of_pool(problem: Problem, examined: Examined) -> UsedLuns:
    """Return the users of the full or failed pool of a problem. Other problems have none."""
    used: UsedLuns = {}
    if problem.code in THIN_POOL_FAULTS:
        for column, pool in _pools(examined.columns[node] for node in problem.nodes):
            if subject_of(pool) == problem.subject:
                used |= _users(column, pool)
    return used


def _pools(columns: Iterable[Column]) -> Iterator[tuple[Column, LunObject]]:
    """Yield the thin pools of some nodes, each with its node."""
    for column in columns:
        for contents in last_contents([column]).values():
            yield from ((column, item) for item in contents.claims.values() if item.kind == THIN_POOL)


def _users(column: Column, pool: LunObject) -> UsedLuns:
    """Return the users of a pool. If its node does not name them, they can be all those of its LUNs."""
    users = [user for user in last_reported(column).users if user.kind != GROUP]
    if pool.pool_users is not None:
        users = [user for user in users if (user.kind, user.name) in pool.pool_users]
    return users_on({column.node: set(pool.luns)}, {column.node: users})


def _of_pools(
    examined: Examined, find: Callable[[Published], dict[LunObject, Event]], state: str, seen: str
) -> Iterator[Match]:
    for node in last_contents(examined.columns.values()):
        for pool, event in find(examined.columns[node].published).items():
            users = used_by(_users(examined.columns[node], pool), ())
            yield Match(
                "cluster",
                subject_of(pool),
                f"{seen}, on LUN {listed(map(examined.label, pool.luns))}{users}{if_silent([node], examined)}",
                (node,),
                pool_names(pool),
                title=f"The {described(pool)} {state} on {node}",
                luns=pool.luns,
                events=(as_evidence(node, event),),
            )
