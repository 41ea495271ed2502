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
from pathfleet.cluster.storage.outlook import Foresee, make_outlook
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
    maps, plan = await _plan(store, nodes, wwid, first, without, force=consent.force, foresee=foresee)
    if not consent.allows(plan):
        return None
    if plan.question:  # a person can take long to answer, so plan again
        maps, plan = await _plan(store, nodes, wwid, first, without, force=consent.force, foresee=lambda _: None)
        consent.check(plan)
    for node, use in maps.items():
        tell(Step(node, f"the map has {size_text(use.size)} and {count(len(use.paths), 'path')}"))
    size = await _rescan(nodes, wwid, maps, tell)
    async with unfinished_work.tracked(store, Work("grow", {"WWID": wwid})):
        await _resize_maps(nodes, wwid, maps, size, tell)
        if maps_grew := any(use.size != size for use in maps.values()):
            await record.note(store, f"grew the maps of LUN {wwid} to {size_text(size)}")
        leader = _leader(maps, first)
        groups = maps[leader].groups
        async with locks.of_group(store, groups[0]) if groups else locks.of_lun(store, wwid):
            disk = await _resize_disk(nodes, wwid, leader, tell)
        grown = Grown(wwid, size, tuple(maps), disk.group, unchanged=not maps_grew and disk.before == disk.after)
        await _check_others(nodes, leader, grown, tell)
    for node in without:
        tell(Step(node, "was left out and keeps the old size; unless it reboots, grow the LUN again when it is back"))
    return grown


async def _plan(
    store: Store,
    nodes: Nodes,
    wwid: str,
    preferred: str | None,
    without: Collection[str],
    *,
    force: bool,
    foresee: Foresee,
) -> tuple[dict[str, MapUse], ChangePlan]:
    """Return the maps of a LUN by node, and the plan. The new size is known only after a rescan."""
    (usage,) = await guard.who_may_use(store, nodes, [Target((wwid,))], without=without)
    maps = {node: use for node, use in usage.uses.items() if use.device is not None}
    refusals: list[PathfleetError] = []
    if not maps and not usage.silent:
        refusals.append(NotFound(f"no node has a map of LUN {wwid}{await lun_names.hint(store, wwid)}"))
    elif errors := _errors_for_disks_without_map(usage.uses):
        refusals.append(Stopped(f"nothing was changed: {by_node(errors)}"))
    steps = [*_steps(maps, preferred)] if maps else []
    bad_time = await cautions(store, wwid)
    dangers = [f"node {node}: {why}; repair them first" for node, use in maps.items() if (why := _lacks_paths(use))]
    may_run = [node for node in usage.left_out if node not in usage.shut_down]
    unchecked = [f"cannot grow the LUN on {node}, which may still run guests; {REPAIR_NODE}" for node in may_run]
    plan = ChangePlan(
        changes=sentences(steps),
        dangers=tuple(dangers),
        unchecked=tuple(unchecked),
        warnings=bad_time.warnings,
        reasons=bad_time.reasons,
        question="Grow the LUN now?" if bad_time.reasons else None,
        identity=(wwid,),
    )
    foresee(await make_outlook(store, usage, steps, plan, refusals, force=force))
    if usage.silent:
        raise Stopped(str(silence(f"the size of LUN {wwid}", usage.silent)))
    if refusals:
        raise refusals[0]
    return maps, plan


def _leader(maps: Mapping[str, MapUse], preferred: str | None) -> str:
    """Return the node that resizes LVM's physical volume: the preferred one if it has a map, else the first."""
    return preferred if preferred is not None and preferred in maps else next(iter(maps))


def _steps(maps: Mapping[str, MapUse], preferred: str | None) -> Iterator[Step]:
    """Yield the steps that the plan shows, in the order in which `grow` takes them."""
    for node, use in maps.items():
        yield Step(node, f"rescan {count(len(use.paths), 'path')}; all must have the same size")
    for node, use in maps.items():
        size = "an unknown size" if use.size is None else size_text(use.size)
        yield Step(node, f"resize the map from {size} to the size of its paths")
    leader = _leader(maps, preferred)
    yield Step(leader, "resize LVM's physical volume, if there is a volume group")
    for node in maps:
        if node != leader:
            yield Step(node, "reread the group and check its new size")


def _errors_for_disks_without_map(uses: Mapping[str, MapUse]) -> dict[str, PathfleetError]:
    """Return an error for each node that has disks of the LUN but no map. A map created later would be too small."""
    errors: dict[str, PathfleetError] = {}
    for node, use in uses.items():
        if use.device is None and use.paths:
            errors[node] = Refused(
                f"it has disks of the LUN ({' '.join(path.device for path in use.paths)}) but no map, and they would"
                " keep the old size; start multipathd there, add the LUN to the allowlist (`pathfleet config lun"
                " add`), or unmap the LUN from this node on the array and delete its disks there"
            )
    return errors


async def _rescan(nodes: Nodes, wwid: str, maps: dict[str, MapUse], tell: Tell) -> int:
    """Rescan all paths, and return the size that they all have."""
    answers, errors = await ask(nodes, maps, tasks.Rescan(wwid))
    for node, paths in answers.items():
        if trouble := _why_not_resize(paths, maps[node]):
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


def _why_not_resize(rescanned: Paths, use: MapUse) -> str | None:
    """Return why a map must not take the size of its rescanned paths, None if it can."""
    sizes = {path.size for path in rescanned.paths}
    has_one_size = len(sizes) == 1 and None not in sizes
    if rescanned.remarks or not has_one_size:
        if why := _lacks_paths(use):  # failed paths explain both
            return why
        shown = sizes_of({path.device: path.size for path in rescanned.paths})
        why = "not all its paths were rescanned" if has_one_size else f"its paths have different sizes: {shown}"
        return "; ".join((why, *rescanned.remarks))
    (size,) = sizes
    if use.size is not None and size is not None and size < use.size:
        of_paths, of_map = size_texts(size, use.size)
        return f"its paths have {of_paths}, less than its map ({of_map}); a LUN in use cannot shrink"
    return None


async def _resize_maps(nodes: Nodes, wwid: str, maps: dict[str, MapUse], size: int, tell: Tell) -> None:
    """Grow the map on each node, unless it has the size already. Raises Stopped if one gets another size."""
    answers, errors = await ask(nodes, maps, tasks.ResizeMap(wwid))
    for node, sizes in answers.items():
        if sizes.after != size:
            errors[node] = Refused(f"its map has {_wrong_size_text(sizes.after, size)}; its paths changed meanwhile")
        else:
            tell(Step(node, f"the map {_growth_text(sizes)}"))
    if errors:
        raise stop("resizing the map", errors, tell)


def _wrong_size_text(seen_bytes: int, wanted_bytes: int) -> str:
    return " instead of ".join(size_texts(seen_bytes, wanted_bytes))


def _growth_text(sizes: Sizes) -> str:
    return f"{'has' if sizes.before == sizes.after else 'grew to'} {size_text(sizes.after)}"


async def _resize_disk(nodes: Nodes, wwid: str, node: str, tell: Tell) -> Sizes:
    """Grow LVM's physical volume on one node, and return its sizes. Raises Stopped."""
    try:
        sizes = await nodes.do(node, tasks.ResizeGroupDisk(wwid))
    except PathfleetError as error:
        raise stop("resizing LVM's physical volume", {node: error}, tell) from error
    what = (
        f"the physical volume of group {sizes.group} {_growth_text(sizes)}"
        if sizes.group
        else "has no volume group on it"
    )
    tell(Step(node, what))
    return sizes


async def _check_others(nodes: Nodes, leader: str, grown: Grown, tell: Tell) -> None:
    """Check that all other nodes read the new size of the group, if there is one."""
    if grown.group is None:
        return
    others = [node for node in grown.nodes if node != leader]
    answers, errors = await ask(nodes, others, tasks.GroupStatus(grown.group))
    for node, group in answers.items():
        disk = next((disk for disk in group.disks if disk.wwid == grown.wwid), None)
        if disk is None:
            errors[node] = Refused("it does not see the physical volume")
        elif disk.device_size != grown.size:
            errors[node] = Refused(
                f"it sees the physical volume with {_wrong_size_text(disk.device_size, grown.size)}"
            )
        else:
            tell(Step(node, f"group {grown.group} has {size_text(group.size)}"))
    if errors:
        raise stop("rereading the group", errors, tell)
