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
    unwatched = sysfs if isinstance(sysfs, Unwatched) else Unwatched(sysfs.root)
    capture = _with_maps_of_kernel(capture, sysfs, status, at_start)
    capture = _with_namespaces_and_ports(capture, sysfs, unwatched)
    mapped = frozenset((*(path.dev for path in paths(*capture.luns)), *(lun.sysfs for lun in capture.luns)))
    if reader:
        unmapped = reader.unmapped(mapped)
        has_access_states = True
    else:
        unmapped = UnmappedDisks(sysfs, float, lambda: mounts).read(mapped)
        has_access_states = bool(sysfs.names("block"))
        reader = Connections(sysfs, clock=float, interfaces=lambda: unwatched.interfaces)
    sizes = {map_.sysfs: size for map_ in capture.maps if (size := sysfs.size_bytes(map_.sysfs))}
    capture = replace(
        capture,
        unmapped=unmapped,
        sizes=capture.sizes | sizes,
        kernel={map_.uuid: _in_kernel(map_, sysfs, status) for map_ in capture.maps if not paths(map_)},
        sessions=reader.read(),
        access=_unusual_access_states(capture, reader) if has_access_states else {},
    )
    capture = _with_mounts(capture, sysfs, *mounts)
    idle = _idle(capture, sysfs, unwatched.interfaces, reader)
    capture = replace(capture, idle=idle, lost=tuple(_lost(sysfs, reader)))
    return _with_ends(capture, capture.ports | {disk.device: disk.port for disk in unmapped}, reader)


def _with_maps_of_kernel(
    capture: Capture, sysfs: Sysfs, status: KernelPaths, at_start: Collection[str] | None
) -> Capture:
    """Return a capture that accounts for each map of the kernel, including those that multipathd does not list."""
    listed = {map_.uuid for map_ in capture.maps}
    if capture.daemon is not Daemon.RUNNING or capture.trouble:
        # only a complete list shows that multipathd does not manage a map
        return replace(capture, unchecked_maps=len((sysfs.multipath_maps() or {}).keys() - listed))
    doubts = tuple(_changed(capture, sysfs, status, at_start))
    if doubts:
        capture = replace(capture, trouble=_CHANGED, doubts=(*capture.doubts, *doubts))
    changed = {doubt.wwid for doubt in doubts}
    maps = [map_ for map_ in capture.maps if map_.uuid not in changed]
    for wwid, device in (sysfs.multipath_maps() or {}).items():
        if wwid not in listed and wwid not in changed:
            maps.append(Map(device.name or wwid, wwid, device.dm))
    return replace(capture, maps=tuple(maps))


def _with_namespaces_and_ports(capture: Capture, sysfs: Sysfs, unwatched: Unwatched) -> Capture:
    nvme = Namespaces(sysfs).read()
    ports = dict(capture.ports)
    for device, port in nvme.facts.ports.items():
        # a controller that reconnects hides its local address
        ports[device] = replace(port, initiator=port.initiator or unwatched.facing(port.target))
    if sysfs.names("block"):
        for device, port in sysfs.ports(path.dev for path in paths(*capture.maps)).items():
            ports[device] = completed(port, ports.get(device, port))
    trouble = capture.trouble or nvme.error
    return replace(capture, trouble=trouble, namespaces=nvme.namespaces, sizes=dict(nvme.facts.sizes), ports=ports)


def _unusual_access_states(capture: Capture, reader: Reader) -> dict[str, str]:
    """Return by path device the ALUA states other than `active/optimized`."""
    states = ((path.dev, reader.access_state(path.dev)) for path in paths(*capture.maps) if path.dev in capture.ports)
    return {device: state for device, state in states if state and state != "active/optimized"}


def _with_mounts(capture: Capture, sysfs: Sysfs, mounts: Mounts, why_unknown: str | None) -> Capture:
    places_on_disks: list[str] = []
    for device, places in mounts.items():
        if device and device[0] in "123456789/":  # file systems without a disk have the major number 0
            places_on_disks += places
    return replace(
        capture,
        lun_mounts=() if why_unknown else mounts_on(capture.luns, sysfs, mounts),
        stops=stops_on(capture.luns, sysfs, mounts),
        mounts=tuple(dict.fromkeys(places_on_disks)),
    )


def _changed(capture: Capture, sysfs: Sysfs, status: KernelPaths, at_start: Collection[str] | None) -> Iterator[Doubt]:
    """Yield the maps that came or went between the reply of multipathd and the end of the reading of sysfs."""
    devices = set(sysfs.names("block") or ())
    listed = {map_.uuid for map_ in capture.maps}
    for wwid, device in (sysfs.multipath_maps() or {}).items():
        name = device.name or ""
        is_new_to_dmsetup = bool(status) and unmangled(name) not in status
        is_new = is_new_to_dmsetup if at_start is None else device.dm not in at_start
        if is_new and wwid not in listed:
            yield Doubt(_CHANGED, wwid, name)
    removed = set(at_start or ()) - devices
    yield from (Doubt(_CHANGED, map_.uuid, map_.name) for map_ in capture.maps if map_.sysfs in removed)
    if _has_unlisted_holder(sysfs, devices):
        yield Doubt(_CHANGED)


def _has_unlisted_holder(sysfs: Sysfs, devices: set[str]) -> bool:
    """Return whether one of the disks among the block `devices` is held by a `dm-N` that is not among them."""
    disks = (name for name in devices if not name.startswith("dm-"))
    holders = {name for disk in disks for name in sysfs.names(f"block/{disk}/holders") or ()}
    return any(name.startswith("dm-") for name in holders - devices)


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
