"""Grow a LUN on every node after it grew on the array: first all paths, then all maps, then LVM.

LVM must not use bytes that the map of any node lacks. Each step can run again, so an interrupted run continues when it
is repeated.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from msgspec import Struct

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import (
    REPAIR_NODE,
    Nodes,
    Step,
    Stopped,
    Tell,
    ask,
    by_node,
    sentences,
    silence,
    stop,
)
from pathfleet.cluster.config import record
from pathfleet.cluster.storage import guard, lun_names, unfinished_work
from pathfleet.cluster.storage.bad_time import cautions
from pathfleet.cluster.storage.outlook import Foresee, outlook_of
from pathfleet.cluster.store import locks
from pathfleet.core.storage import tasks
from pathfleet.core.storage.tasks import MapUse, Paths, Sizes
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.quantities import size_text, size_texts, sizes_of
from pathfleet.core.text.words import count
from pathfleet.core.use.guests.usage import Target
from pathfleet.errors import NotFound, PathfleetError, Refused
from pathfleet.store import Store


class Grown(Struct, frozen=True, rename="kebab"):
    """A LUN's new size in bytes on the nodes that have it, and the volume `group` on it.

    `unchanged`: all maps and the physical volume had this size before.
    """

    wwid: str
    size: int
    nodes: tuple[str, ...]
    group: str | None
    unchanged: bool = False


async def grow(
    store: Store,
    nodes: Nodes,
    wwid: str,
    consent: Consent,
    tell: Tell,
    *,
    first: str | None = None,
    without: Collection[str] = (),
    foresee: Foresee = lambda _: None,
) -> Grown | None:
    """Grow a LUN on every node except those `without`. The node `first` resizes LVM's physical volume.

    Returns None in a dry run. Raises Stopped with the node that failed, Refused, Unfit, NotFound, StoreError.
    """
    having, plan = await _plan(store, nodes, wwid, first, without, force=consent.force, foresee=foresee)
    if not consent.allows(plan):
        return None
    if plan.question:
        having, plan = await _plan(store, nodes, wwid, first, without, force=consent.force, foresee=lambda _: None)
        consent.check(plan)
    for node, use in having.items():
        tell(Step(node, f"the map has {size_text(use.size)} and {count(len(use.paths), 'path')}"))
    size = await _rescan(nodes, wwid, having, tell)
    async with unfinished_work.tracked(store, Work("grow", {"WWID": wwid})):
        await _resize_maps(nodes, wwid, having, size, tell)
        if maps_grew := any(use.size != size for use in having.values()):
            await record.note(store, f"grew the maps of LUN {wwid} to {size_text(size)}")
        leader = _leader(having, first)
        lying = next(iter(having[leader].groups), None)
        async with locks.of_lun(store, wwid) if lying is None else locks.of_group(store, lying):
            disk = await _resize_disk(nodes, wwid, leader, tell)
        grown = Grown(wwid, size, tuple(having), disk.group, unchanged=not maps_grew and disk.before == disk.after)
        await _check_others(nodes, leader, grown, tell)
    for node in without:
        tell(Step(node, "was left out and keeps the old size; unless it reboots, grow the LUN again when it is back"))
    return grown


async def _plan(
    store: Store,
    nodes: Nodes,
    wwid: str,
    first: str | None,
    without: Collection[str],
    *,
    force: bool,
    foresee: Foresee,
) -> tuple[dict[str, MapUse], ChangePlan]:
    """Return the maps of a LUN by node, and the plan. The new size is known only after a rescan."""
    (usage,) = await guard.who_may_use(store, nodes, [Target((wwid,))], without=without)
    having = {node: use for node, use in usage.uses.items() if use.device is not None}
    refusals: list[PathfleetError] = []
    if not having and not usage.silent:
        refusals.append(NotFound(f"no node has a map of LUN {wwid}{await lun_names.hint(store, wwid)}"))
    elif bare := _without_map(usage.uses):
        refusals.append(Stopped(f"nothing was changed: {by_node(bare)}"))
    steps = [*_steps(having, first)] if having else []
    bad_time = await cautions(store, wwid)
    plan = ChangePlan(
        changes=sentences(steps),
        dangers=tuple(
            f"node {node}: {why}; repair them first" for node, use in having.items() if (why := _lacks_paths(use))
        ),
        unchecked=tuple(
            f"cannot grow the LUN on {node}, which may still run guests; {REPAIR_NODE}"
            for node in usage.left_out
            if node not in usage.shut_down
        ),
        warnings=bad_time.warnings,
        reasons=bad_time.reasons,
        question="Grow the LUN now?" if bad_time.reasons else None,
        identity=(wwid,),
    )
    foresee(await outlook_of(store, usage, steps, plan, refusals, force=force))
    if usage.silent:
        raise Stopped(str(silence(f"the size of LUN {wwid}", usage.silent)))
    if refusals:
        raise refusals[0]
    return having, plan


def _leader(having: Mapping[str, MapUse], first: str | None) -> str:
    return first if first is not None and first in having else next(iter(having))


def _steps(having: Mapping[str, MapUse], first: str | None) -> Iterator[Step]:
    for node, use in having.items():
        yield Step(node, f"rescan {count(len(use.paths), 'path')}; all must have the same size")
    for node, use in having.items():
        size = "an unknown size" if use.size is None else size_text(use.size)
        yield Step(node, f"resize the map from {size} to the size of its paths")
    leader = _leader(having, first)
    yield Step(leader, "resize LVM's physical volume, if there is a volume group")
    for node in having:
        if node != leader:
            yield Step(node, "reread the group and check its new size")


def _without_map(uses: Mapping[str, MapUse]) -> dict[str, PathfleetError]:
    """Return an error for each node that has disks of the LUN but no map. A map created later would be too small."""
    return {
        node: Refused(
            f"it has disks of the LUN ({' '.join(path.device for path in use.paths)}) but no map, and they would keep"
            " the old size; start multipathd there, add the LUN to the allowlist (`pathfleet config lun add`), or"
            " unmap the LUN from this node on the array and delete its disks there"
        )
        for node, use in uses.items()
        if use.device is None and use.paths
    }


async def _rescan(nodes: Nodes, wwid: str, having: dict[str, MapUse], tell: Tell) -> int:
    """Rescan all paths, and return the size that they all have."""
    answers, errors = await ask(nodes, having, tasks.Rescan(wwid))
    for node, paths in answers.items():
        if trouble := _odd(paths, having[node]):
            errors[node] = Refused(trouble)
    if errors:
        raise stop("rescanning", errors, tell)
    sizes = {node: paths.paths[0].size or 0 for node, paths in answers.items()}
    for node, size in sizes.items():
        tell(Step(node, f"each path has {size_text(size)}"))
    if len(set(sizes.values())) > 1:
        seen = sizes_of(sizes)
        raise Stopped(f"the nodes see different sizes ({seen}), nothing was resized; check the LUN on the array")
    return next(iter(sizes.values()))


def _lacks_paths(use: MapUse) -> str | None:
    """Return why a map with failed paths cannot grow, None if it has none."""
    if use.usable is not None and use.usable < len(use.paths):
        return f"only {use.usable} of its {len(use.paths)} paths work, but all must read the new size"
    return None


def _odd(paths: Paths, use: MapUse) -> str | None:
    sizes = {path.size for path in paths.paths}
    is_equal = len(sizes) == 1 and None not in sizes
    if is_equal and not paths.remarks:
        (size,) = sizes
        if use.size is not None and size is not None and size < use.size:
            of_paths, of_map = size_texts(size, use.size)
            return f"its paths have {of_paths}, less than its map ({of_map}); a LUN in use cannot shrink"
        return None
    if lacking := _lacks_paths(use):
        return lacking
    seen = sizes_of({path.device: path.size for path in paths.paths})
    why = "not all its paths were rescanned" if is_equal else f"its paths have different sizes: {seen}"
    return "; ".join((why, *paths.remarks))


async def _resize_maps(nodes: Nodes, wwid: str, having: dict[str, MapUse], size: int, tell: Tell) -> None:
    # the task keeps a map that has the size
    answers, errors = await ask(nodes, having, tasks.ResizeMap(wwid))
    for node, sizes in answers.items():
        if sizes.after != size:
            errors[node] = Refused(f"its map has {_instead(sizes.after, size)}; its paths changed meanwhile")
        else:
            tell(Step(node, f"the map {_grew(sizes)}"))
    if errors:
        raise stop("resizing the map", errors, tell)


def _instead(seen_bytes: int, wanted_bytes: int) -> str:
    return " instead of ".join(size_texts(seen_bytes, wanted_bytes))


def _grew(sizes: Sizes) -> str:
    return f"{'has' if sizes.before == sizes.after else 'grew to'} {size_text(sizes.after)}"


async def _resize_disk(nodes: Nodes, wwid: str, node: str, tell: Tell) -> Sizes:
    try:
        sizes = await nodes.do(node, tasks.ResizeGroupDisk(wwid))
    except PathfleetError as error:
        raise stop("resizing LVM's physical volume", {node: error}, tell) from error
    what = f"the physical volume of group {sizes.group} {_grew(sizes)}" if sizes.group else "has no volume group on it"
    tell(Step(node, what))
    return sizes


async def _check_others(nodes: Nodes, leader: str, grown: Grown, tell: Tell) -> None:
    """Check that all other nodes read the new size of the group, if there is one."""
    if grown.group is None:
        return
    others = [node for node in grown.nodes if node != leader]
    answers, errors = await ask(nodes, others, tasks.GroupStatus(grown.group))
    for node, found in answers.items():
        disk = next((disk for disk in found.disks if disk.wwid == grown.wwid), None)
        if disk is None:
            errors[node] = Refused("it does not see the physical volume")
        elif disk.device_size != grown.size:
            errors[node] = Refused(f"it sees the physical volume with {_instead(disk.device_size, grown.size)}")
        else:
            tell(Step(node, f"group {grown.group} has {size_text(found.size)}"))
    if errors:
        raise stop("rereading the group", errors, tell)
