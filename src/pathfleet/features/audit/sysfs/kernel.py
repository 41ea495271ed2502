"""Add to a capture what the agent's readers find in a sysfs, a real one or a tree."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final, Protocol

from msgspec.structs import replace

from pathfleet.agent.fabric import current_connections
from pathfleet.agent.maps.kernel import KernelPaths
from pathfleet.core.fabric.observation import Session
from pathfleet.core.maps.dmstatus import unmangled
from pathfleet.core.maps.health import KernelMap
from pathfleet.core.maps.maps import Daemon, Map
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.fabric import GONE, Initiator, Target
from pathfleet.features.audit.bundle.model import Capture, Doubt, paths
from pathfleet.features.audit.bundle.users import mounts_on, stops_on
from pathfleet.features.audit.sysfs.tree import Unwatched
from pathfleet.system.disks.unmapped import UnmappedDisks
from pathfleet.system.fabric.connections import Connections, fc_host_of
from pathfleet.system.fabric.nvme import Namespaces
from pathfleet.system.fabric.ports import completed, pci_function
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import Mounts

_CHANGED: Final = "the maps changed during the capture"


class Reader(current_connections.Reader, current_connections.DeviceReader, Protocol):
    """The source of connections and of disks without a map."""


def with_kernel(
    capture: Capture,
    sysfs: Sysfs,
    status: KernelPaths,
    mounts: tuple[Mounts, str | None],
    reader: Reader | None = None,
    *,
    at_start: Collection[str] | None = None,
) -> Capture:
    """Return a capture with namespaces, sizes, ports and connections. Its own ports count where sysfs has none.

    `at_start`: the block devices before multipathd was asked.
    """
    is_listed = capture.daemon is Daemon.RUNNING and not capture.trouble
    if doubts := tuple(_changed(capture, sysfs, status, at_start) if is_listed else ()):
        unknown = {each.wwid for each in doubts}
        kept = tuple(map_ for map_ in capture.maps if map_.uuid not in unknown)
        capture = replace(capture, maps=kept, trouble=_CHANGED, doubts=(*capture.doubts, *doubts))
    unwatched = sysfs if isinstance(sysfs, Unwatched) else Unwatched(sysfs.root)
    listed = {map_.uuid for map_ in capture.maps} | {each.wwid for each in doubts}
    unlisted = [
        Map(each.name or wwid, wwid, each.dm)
        for wwid, each in (sysfs.multipath_maps() or {}).items()
        if wwid not in listed
    ]
    maps, nvme = (*capture.maps, *(unlisted if is_listed else ())), Namespaces(sysfs).read()
    # a controller that reconnects hides its local address
    ports = capture.ports | {
        path: replace(port, initiator=port.initiator or unwatched.facing(port.target))
        for path, port in nvme.facts.ports.items()
    }
    if sysfs.names("block"):
        for device, port in sysfs.ports(path.dev for path in paths(*maps)).items():
            ports[device] = completed(port, ports.get(device, port))
    luns = (*maps, *nvme.namespaces)
    mapped = frozenset((*(path.dev for path in paths(*luns)), *(lun.sysfs for lun in luns)))
    unmapped = reader.unmapped(mapped) if reader else UnmappedDisks(sysfs, float, lambda: mounts).read(mapped)
    with_states = ports if reader or sysfs.names("block") else {}
    reader = reader or Connections(sysfs, clock=float, interfaces=lambda: unwatched.interfaces)
    access = ((path.dev, reader.access_state(path.dev)) for path in paths(*maps) if path.dev in with_states)
    on_disks = (places for device, places in mounts[0].items() if (device or "0")[0] in "123456789/")
    found = replace(
        capture,
        trouble=capture.trouble or nvme.error,
        unchecked_maps=0 if is_listed else len(unlisted),
        maps=maps,
        namespaces=nvme.namespaces,
        sizes={**nvme.facts.sizes, **{each.sysfs: size for each in maps if (size := sysfs.size_bytes(each.sysfs))}},
        kernel={each.uuid: _in_kernel(each, sysfs, status) for each in maps if not paths(each)},
        ports=ports,
        sessions=reader.read(),
        access={device: state for device, state in access if state and state != "active/optimized"},
        unmapped=unmapped,
        lun_mounts=() if mounts[1] else mounts_on(luns, sysfs, mounts[0]),
        stops=stops_on(luns, sysfs, mounts[0]),
        mounts=tuple(dict.fromkeys(place for of in on_disks for place in of)),
    )
    found = replace(found, idle=_idle(found, sysfs, unwatched.interfaces, reader), lost=tuple(_lost(sysfs, reader)))
    return _with_ends(found, {**ports, **{disk.device: disk.port for disk in unmapped}}, reader)


def _changed(capture: Capture, sysfs: Sysfs, status: KernelPaths, at_start: Collection[str] | None) -> Iterator[Doubt]:
    """Yield the maps that came or went between the reply of multipathd and the end of the reading of sysfs."""
    devices, listed = {*(sysfs.names("block") or ())}, {map_.uuid for map_ in capture.maps}
    for wwid, each in (sysfs.multipath_maps() or {}).items():
        is_new = status and unmangled(each.name or "") not in status if at_start is None else each.dm not in at_start
        if is_new and wwid not in listed:
            yield Doubt(_CHANGED, wwid, each.name or "")
    removed = {*(at_start or ())} - devices
    yield from (Doubt(_CHANGED, map_.uuid, map_.name) for map_ in capture.maps if map_.sysfs in removed)
    disks = (name for name in devices if not name.startswith("dm-"))
    holders = {name for disk in disks for name in sysfs.names(f"block/{disk}/holders") or ()}
    if any(name.startswith("dm-") for name in holders - devices):
        yield Doubt(_CHANGED)


def _lost(sysfs: Sysfs, reader: Reader) -> Iterator[Session]:
    """Yield the remote ports after `dev_loss_tmo`. Only SCSI targets stay: fc_timeout_deleted_rport in the kernel."""
    for remote in sysfs.names("class/fc_remote_ports") or ():
        state, far = (sysfs.attribute("fc_remote_ports", remote, each) for each in ("port_state", "port_name"))
        if state == "Not Present" and far and (near := sysfs.attribute("fc_host", fc_host_of(remote), "port_name")):
            yield Session(reader.current(Initiator(near, "fc")), Target(far), GONE)


def _idle(capture: Capture, sysfs: Sysfs, addresses: Iterable[str], reader: Reader) -> tuple[Initiator, ...]:
    """Return the ports without a session. Their link shows at which end an earlier session was lost."""
    wwpns = (sysfs.attribute("fc_host", host, "port_name") for host in sysfs.names("class/fc_host") or ())
    ports = dict.fromkeys(filter(None, wwpns), "fc") | dict.fromkeys(addresses, "iscsi")
    busy = {session.initiator.name for session in capture.sessions}
    return tuple(reader.current(Initiator(name, kind)) for name, kind in ports.items() if name not in busy)


def _in_kernel(map_: Map, sysfs: Sysfs, status: KernelPaths) -> KernelMap:
    found = status.get(unmangled(map_.name))
    return KernelMap(len(sysfs.map_slaves(map_.sysfs) or ()) if found is None else len(found), found)


def _with_ends(capture: Capture, ports: Mapping[str, Port], reader: Reader) -> Capture:
    groups, attachments = dict[str, int](), dict[str, tuple[str | None, bool | None]]()
    for device, port in ports.items():
        if port.target and port.target not in groups and (group := reader.port_group(device)) is not None:
            groups[port.target] = group
        if port.initiator and port.initiator not in attachments:
            slot = (pci_function(port.initiator) or "").rpartition(".")[0]
            attachments[port.initiator] = reader.attachment(device) or (slot or None, None)
    return replace(capture, groups=groups, attachments=attachments)
