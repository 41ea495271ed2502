"""What lies on one LUN, joined over all nodes, and the words for it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.logs.kinds import THIN_POOL_FAILED, THIN_POOL_FULL
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.published import Published
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.lun_contents import KINDS, LUN, THIN_POOL, VOLUME, ZFS_POOL, Identity, LunObject, Range
from pathfleet.core.storage.volumes import volume_of_dm
from pathfleet.core.text.typed_names import in_order, natural
from pathfleet.core.text.words import listed
from pathfleet.core.use.stale_devices import leftovers
from pathfleet.core.use.writers import conflicts, current_contents

_NOUNS: Final = {THIN_POOL: "thin pool", ZFS_POOL: "ZFS pool"}
_SECTOR_BYTES: Final = 512


class ObjectOnNode(Struct, frozen=True):
    """An object on a node. `place` is its mount point, and `guest` has it open. Both can be null.

    `state` is `active`, `open`, `mounted`, `read-only`, `stale`, `full` or `failed`.
    """

    node: str
    state: str
    place: str | None = None
    guest: str | None = None


class ObjectOnLun(Struct, frozen=True, rename="kebab"):
    """A `partition`, `volume`, `thin-pool`, `zfs-pool` or other `device` that a node has active, or the `lun` itself.

    `uuid`: the start of that of LVM, or the GUID of ZFS. `ranges`: its sectors on this LUN, and `size` their bytes.
    `has-problem`: it has two writers, or is stale, full or failed. `text`: its `nodes` in words.
    """

    kind: str
    name: str
    uuid: str | None
    file_system: str | None
    size: int | None
    ranges: tuple[Range, ...]
    nodes: tuple[ObjectOnNode, ...]
    has_problem: bool
    text: str


def name_of(item: LunObject) -> str:
    """Return the name by which an admin knows an object."""
    return volume_of_dm(item.name.removesuffix("-tpool")) if item.kind in (VOLUME, THIN_POOL) else item.name


def described(item: LunObject) -> str:
    """Return a claim in words, such as `thin pool san/data` or `xfs file system in san/logs`."""
    if item.kind in _NOUNS:
        return f"{_NOUNS[item.kind]} {name_of(item)}"
    noun = f"{item.file_system} file system"
    return noun if item.kind == LUN else f"{noun} in {name_of(item)}"


def full_pools(published: Published) -> dict[LunObject, Event]:
    """Return the thin pools of a node that are out of space, each with the kernel's message."""
    return _pools_with(THIN_POOL_FULL, published)


def failed_pools(published: Published) -> dict[LunObject, Event]:
    """Return the thin pools of a node that cannot write their metadata, each with the kernel's message."""
    return _pools_with(THIN_POOL_FAILED, published)


def unwatched_pools(published: Published) -> list[LunObject]:
    """Return the thin pools of a node whose journal drops the messages that show their faults."""
    if published.contents is None or published.log is None or not published.log.drops_info:
        return []
    return [item for item in published.contents.claims.values() if item.kind == THIN_POOL]


def _pools_with(kind: str, published: Published) -> dict[LunObject, Event]:
    if published.log is None or published.contents is None:
        return {}
    events = {}
    for event in published.log.events:
        if event.kind == kind and not (event.is_over or event.is_former):
            events[event.device] = event
    pools = published.contents.claims.values()
    return {pool: events[pool.number] for pool in pools if pool.number in events}


def objects_on(wwid: str, columns: Mapping[str, Column]) -> tuple[ObjectOnLun, ...]:
    """Return the objects on a LUN that some node has active, those with a problem first."""
    contents = current_contents(columns.values())
    faults = {(stale.device.node, stale.device.item): "stale" for stale in leftovers(contents).stale}
    contested = {claims[0].item.identity for claims in conflicts(contents, columns)}
    by_identity = defaultdict[tuple[Identity, str], dict[str, LunObject]](dict)
    for node in in_order(contents):
        faults |= {(node, pool): "full" for pool in full_pools(columns[node].published)}
        faults |= {(node, pool): "failed" for pool in failed_pools(columns[node].published)}
        for item in contents[node].objects:
            if wwid in item.luns:
                layer = item.name if item.kind == VOLUME else ""  # the layers of a snapshot share one UUID
                by_identity[item.identity, layer][node] = item
    rows = []
    for (identity, _), items in by_identity.items():
        nodes = [_on_node(node, item, faults.get((node, item))) for node, item in items.items()]
        has_problem = identity in contested or any(place in faults for place in items.items())
        rows.append(_row(wwid, list(items.values()), nodes, has_problem=has_problem))
    return tuple(sorted(rows, key=lambda row: (not row.has_problem, _rank(row.kind), natural(row.name))))


def nodes_by_volume(columns: Iterable[Column]) -> dict[str, list[ObjectOnNode]]:
    """Return by `GROUP/NAME` the nodes that report a volume as active."""
    contents = current_contents(columns)
    nodes = defaultdict[str, list[ObjectOnNode]](list)
    for node in in_order(contents):
        for item in contents[node].objects:
            if item.kind == VOLUME:
                nodes[name_of(item)].append(_on_node(node, item, None))
    return dict(nodes)


def users_in(nodes: Iterable[ObjectOnNode]) -> list[str]:
    """Return the guests and mounts of an object, such as `VM 101 (web) on pve1`."""
    used = (here for here in nodes if here.guest or here.place)
    return [f"{here.guest or f'mount {here.place}'} on {here.node}" for here in used]


def _rank(kind: str) -> int:
    return KINDS.index(kind) if kind in KINDS else len(KINDS)


def _on_node(node: str, item: LunObject, fault: str | None) -> ObjectOnNode:
    if fault:
        state = fault
    elif item.file_system or item.place:
        state = "read-only" if item.is_read_only else "mounted"
    else:
        state = "open" if item.is_open else "active"
    return ObjectOnNode(node, state, item.place or None, item.guest or None)


def _row(wwid: str, items: list[LunObject], nodes: list[ObjectOnNode], *, has_problem: bool) -> ObjectOnLun:
    item = max(items, key=lambda item: bool(item.is_open))  # a closed device can have an old size
    ranges = tuple(part for part in item.ranges if part.wwid == wwid)
    sectors = sum(part.sectors for part in ranges)
    uuid = item.uuid if item.kind in (VOLUME, THIN_POOL, ZFS_POOL) else None
    return ObjectOnLun(
        kind=item.kind,
        name=name_of(item),
        uuid=uuid or None,
        file_system=item.file_system or None,
        size=sectors * _SECTOR_BYTES or None,
        ranges=ranges,
        nodes=tuple(nodes),
        has_problem=has_problem,
        text=_in_words(nodes),
    )


def _in_words(nodes: Iterable[ObjectOnNode]) -> str:
    """Return a text such as `open by VM 101 on pve1; active on pve2 and pve3`."""
    nodes_by_use = defaultdict[str, list[str]](list)
    for here in sorted(nodes, key=lambda here: here.state == "active"):
        use = here.state
        if here.place:
            use += f" at {here.place}"
        elif here.guest:
            use += f" by {here.guest}"
        nodes_by_use[use].append(here.node)
    return "; ".join(f"{use} on {listed(names)}" for use, names in nodes_by_use.items())


def incomplete_nodes(columns: Iterable[Column]) -> tuple[str, ...]:
    """Return those of these nodes that may have further objects."""
    nodes = []
    for column in columns:
        contents = current_contents([column]).get(column.node)
        if contents is None or contents.cut:
            nodes.append(column.node)
    return tuple(nodes)
