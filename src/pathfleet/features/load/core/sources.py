"""Who causes the load on some LUNs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from pathfleet.features.load.core.document import LoadShare
from pathfleet.features.load.core.flows import Flow, flow_sum, io_sum
from pathfleet.features.load.core.node_load import GuestLoad, LunLoad, NodeLoad, Usual, guest_key

#: The named sources together cause this much of the load. If that takes more of them, none stands out.
_MOST: Final = 0.5
_NAMED: Final = 3
#: A load is unusual from this multiple of the usual one.
_UNUSUAL: Final = 2.0
#: A neighbor need not raise the total, because it also displaces others. But it keeps the total above this share.
_FALLEN: Final = 0.5


class Source(NamedTuple):
    """The I/O of a guest, or the rest of a node's I/O. `depth`: its part of the requests that the paths have open."""

    node: str
    guests: tuple[str, ...]
    depth: float
    flow: Flow
    is_unusual: bool
    is_shared: bool = False


def sources_on(loads: Mapping[str, NodeLoad], wwids: Collection[str]) -> list[Source]:
    """Return the sources of load on these LUNs, over all these nodes."""
    parts = defaultdict[tuple[str, tuple[str, ...]], list[Source]](list)
    former_pasts = _pasts_of_former_guests(loads.values())
    for node, load in loads.items():
        guests_by_lun = _guests_by_lun(load)
        for wwid in load.by_wwid.keys() & wwids:
            for source in _sources_of_lun(node, load.by_wwid[wwid], guests_by_lun[wwid], former_pasts):
                parts[node, source.guests].append(source)
    return [
        Source(
            node,
            guests,
            sum(part.depth for part in on_luns),
            flow_sum(part.flow for part in on_luns),
            any(part.is_unusual for part in on_luns),
            any(part.is_shared for part in on_luns),
        )
        for (node, guests), on_luns in parts.items()
    ]


def _pasts_of_former_guests(loads: Iterable[NodeLoad]) -> dict[str, list[Usual]]:
    """Return by `guest_key` what was usual on the nodes that a guest has left. On its new node, it seemed idle."""
    pasts = defaultdict[str, list[Usual]](list)
    for load in loads:
        for key, usual in load.former_guests.items():
            pasts[key].append(usual)
    return pasts


def _guests_by_lun(load: NodeLoad) -> dict[str, list[GuestLoad]]:
    by_lun = defaultdict[str, list[GuestLoad]](list)
    for guest in load.guests:
        for wwid in guest.luns:
            by_lun[wwid].append(guest)
    return by_lun


def _sources_of_lun(
    node: str, lun: LunLoad, guests: Collection[GuestLoad], former_pasts: Mapping[str, list[Usual]]
) -> Iterator[Source]:
    """Divide the I/O of a LUN on a node. Only bytes add up between layers, so they show what no guest's disk has."""
    total = io_sum(path.io for path in lun.paths).both
    if not total.iops:
        return
    flows = [(guest, _own_flow(guest, lun.wwid)) for guest in guests]
    of_guests = flow_sum(flow for _, flow in flows)
    explained = min(of_guests.bytes / total.bytes, 1.0) if total.bytes else 1.0
    for guest, flow in flows:
        if flow.depth:
            depth = total.depth * explained * flow.depth / of_guests.depth
            whole = guest.io.both if guest.io else flow
            pasts = guest.usual, *former_pasts.get(guest_key(guest.name), ())
            yield Source(node, (guest.name,), depth, flow, all(_is_unusual(whole, past) for past in pasts))
    if explained < 1:
        rest = 1 - explained
        with_files = tuple(guest.name for guest in guests if _has_shared_disk(guest, lun.wwid))
        flow = Flow(0, max(total.iops - of_guests.iops, total.iops * rest), total.bytes * rest)
        yield Source(node, with_files, total.depth * rest, flow, _is_unusual(total, lun.usual), is_shared=True)


def _own_flow(guest: GuestLoad, wwid: str) -> Flow:
    """Return the I/O of a guest's own disks on a LUN. A volume on several LUNs counts equally for each."""
    flows = []
    for disk in guest.disks:
        if disk.io and not disk.is_shared and wwid in disk.luns:
            flow, luns = disk.io.both, len(disk.luns)
            flows.append(Flow(flow.requests // luns, flow.iops / luns, flow.bytes / luns, flow.depth / luns))
    return flow_sum(flows)


def _has_shared_disk(guest: GuestLoad, wwid: str) -> bool:
    return any(disk.is_shared and wwid in disk.luns for disk in guest.disks)


def _is_unusual(flow: Flow, usual: Usual | None) -> bool:
    """Return whether a load is far above the usual one, or has none."""
    return usual is None or flow.iops >= _UNUSUAL * usual.iops or flow.bytes >= _UNUSUAL * usual.bytes


def overloading(loads: Mapping[str, NodeLoad], wwids: Collection[str]) -> tuple[LoadShare, ...]:
    """Return the sources that can have made these LUNs slow. If their load has fallen, all are only victims."""
    luns = [load.by_wwid[wwid] for load in loads.values() for wwid in load.by_wwid.keys() & wwids]
    now = io_sum(path.io for lun in luns for path in lun.paths).both
    usual = [lun.usual for lun in luns if lun.usual]
    usual_iops, usual_bytes = sum(past.iops for past in usual), sum(past.bytes for past in usual)
    if now.iops < _FALLEN * usual_iops and now.bytes < _FALLEN * usual_bytes:
        return ()
    return leading(sources_on(loads, wwids), only_unusual=True)


def leading(sources: Iterable[Source], *, only_unusual: bool) -> tuple[LoadShare, ...]:
    """Return the few sources that cause most of the load, or none if it is spread over many."""
    by_depth = sorted(sources, key=lambda source: source.depth, reverse=True)
    total = sum(source.depth for source in by_depth)
    candidates = [source for source in by_depth if source.depth]
    if only_unusual:
        candidates = [source for source in candidates if source.is_unusual]
    shares: list[LoadShare] = []
    for source in candidates[:_NAMED]:
        rates = round(source.flow.iops, 2), round(source.flow.bytes)
        shares.append(LoadShare(source.node, source.guests, round(source.depth / total, 3), *rates, source.is_shared))
        if sum(share.share for share in shares) > _MOST:
            return tuple(shares)
    return ()
