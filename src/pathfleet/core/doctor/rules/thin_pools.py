"""Rules about thin pools of LVM on a LUN."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import Final

from pathfleet.core.doctor.findings import TOGETHER, Examined, Match, MatchEvidence, Wording, on_node, rule
from pathfleet.core.doctor.pool_deadlock import ASKS_POOLS_SINCE, pools_on, release_on
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules.lun_contents import if_silent, pool_names, subject_of
from pathfleet.core.logs.kinds import THIN_POOL_FAILED, THIN_POOL_FAULTS, THIN_POOL_FULL, as_evidence
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.published import Published
from pathfleet.core.report.cause_users import UsedLuns, used_by, users_on
from pathfleet.core.report.examination import SETTINGS, mark, values_in
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.lun_contents import LunObject
from pathfleet.core.report.users import GROUP
from pathfleet.core.text.words import listed
from pathfleet.core.use.contents import described, failed_pools, full_pools, unwatched_pools
from pathfleet.core.use.reports import last_reported
from pathfleet.core.use.writers import current_contents, last_contents

#: dmeventd can extend a pool within this time, and writes wait twice as long before they fail.
_EXTENSION_SECONDS: Final = 30
_QUEUES: Final = re.compile("(^|;)no_path_retry=(queue|[1-9])")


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
    return _pool_matches(examined, full_pools, "is full", "the kernel has found no free block in it")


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
    return _pool_matches(examined, failed_pools, "has failed", "the kernel has stopped writing its metadata")


@rule(
    "thin-pool-unwatched",
    "warning",
    "journald drops the kernel's messages about thin pools, so a full or failed one raises no alert.",
    "On NODE, set `MaxLevelStore=info` in journald.conf or on the kernel's command line, wherever it is lower, and "
    "restart systemd-journald. Until then, check the pools with `lvs GROUP`.",
    title="A full thin pool on {nodes} can go unnoticed",
    action="let journald keep the level info",
    groups=(TOGETHER,),
)
def thin_pool_unwatched(examined: Examined) -> Iterator[Match]:
    for node in current_contents(examined.columns.values()):
        if pools := unwatched_pools(examined.columns[node].published):
            yield on_node(node, f"MaxLevelStore is below info, and the node has the {listed(map(described, pools))}")


@rule(
    "thin-pool-on-queueing-map",
    "warning",
    "If the LUN of a busy thin pool loses all paths while its map queues I/O, multipathd 0.10 or newer waits for the "
    "pool, and the pool for multipathd. No failed path of the node returns until an admin ends that. A queueing "
    "limit does not help, because multipathd enforces it.",
    "Move the pool's volumes to plain LVM or to local disks. Or run `pathfleet config lun set WWID "
    "no-path-retry=fail`, with which even a short loss of all paths fails the pool and its guests. If you keep both, "
    "`pathfleet status` prints the command that frees multipathd when it happens.",
    title="A thin pool on {luns} can block multipathd on {nodes}",
    action="use plain LVM, or turn off queueing",
    is_advice=True,
    without_agent="Move the pool's volumes to plain LVM or to local disks. Or set `no_path_retry fail` for the LUN, "
    "with which even a short loss of all paths fails the pool and its guests.",
)
def thin_pool_on_queueing_map(examined: Examined) -> Iterator[Match]:
    for column, pool in pools_on(examined.columns.values()):
        release = release_on(column)
        if release is None or release < ASKS_POOLS_SINCE or column.node not in examined.results:
            continue  # an older multipathd does not query pools, and so cannot block on one
        settings = values_in(examined.results[column.node].traits.get(SETTINGS, ""))
        queueing = {lun for text, luns in settings if _QUEUES.search(text) for lun in luns}
        for wwid in pool.luns:
            if mark(wwid) in queueing:  # nodes publish LUNs as marks, which are short hashes of WWIDs
                seen = f"its map queues I/O under the {described(pool)} on {column.node}"
                yield Match("lun", wwid, seen, (column.node,))


def users_of_pool(problem: Problem, examined: Examined) -> UsedLuns:
    """Return the users of the full or failed pool of a problem. Other problems have none."""
    used: UsedLuns = {}
    if problem.code in THIN_POOL_FAULTS:
        for column, pool in pools_on(examined.columns[node] for node in problem.nodes):
            if subject_of(pool) == problem.subject:
                used |= _users(column, pool)
    return used


def _users(column: Column, pool: LunObject) -> UsedLuns:
    """Return the users of a pool. If its node does not name them, they can be all those of its LUNs."""
    users = [user for user in last_reported(column).users if user.kind != GROUP]
    if pool.pool_users is not None:
        users = [user for user in users if (user.kind, user.name) in pool.pool_users]
    return users_on({column.node: set(pool.luns)}, {column.node: users})


def _pool_matches(
    examined: Examined, find: Callable[[Published], dict[LunObject, Event]], state: str, seen: str
) -> Iterator[Match]:
    """Yield a match for each pool that `find` returns for a node. `state` ends its title."""
    for node in last_contents(examined.columns.values()):
        for pool, event in find(examined.columns[node].published).items():
            users = used_by(_users(examined.columns[node], pool), ())
            yield Match(
                "cluster",
                subject_of(pool),
                f"{seen}, on LUN {listed(map(examined.label, pool.luns))}{users}{if_silent([node], examined)}",
                (node,),
                pool_names(pool),
                luns=pool.luns,
                evidence=MatchEvidence(events=(as_evidence(node, event),)),
                wording=Wording(title=f"The {described(pool)} {state} on {node}"),
            )
