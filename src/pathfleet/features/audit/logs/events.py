"""Give a capture the events of its log, tied to its LUNs and ports."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import cache, cached_property
from typing import Final

from msgspec.structs import replace

from pathfleet.agent.logs.devices import Devices
from pathfleet.core.logs.binding import Device, bound, device_number, devices_of, offline_disks
from pathfleet.core.logs.hints import rank_with_hints
from pathfleet.core.logs.kinds import MOUNT_CHANGED, OFFLINED, PCI_FUNCTION, STOPPED, kind_of
from pathfleet.core.logs.repeats import is_usual_reset
from pathfleet.core.maps.health import Facts, judge_all
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.log import VERSION, NodeLog
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.features.audit.bundle.model import Capture, paths
from pathfleet.features.audit.maps.subsystems import WHOLE, with_disks
from pathfleet.features.audit.sysfs.tree import Tree
from pathfleet.system.maps.sysfs import Sysfs

_EVENTS_LIMIT: Final = 10_000
_SCSI_DISK: Final = r"sd[a-z]{1,4}"
_NAMESPACE: Final = re.compile(r"(nvme\d+(?:c\d+)?)n\d+(?:p\d+)?")


def with_log(
    capture: Capture,
    events: Sequence[Event],
    as_of: int | None,
    sysfs: Sysfs | None = None,
    *,
    booted: int | None = None,
    is_partial: bool = False,
) -> Capture:
    """Return a capture with a log. `events` are those of a `Tally`, and `as_of` is the capture's time in their clock.

    `is_partial`: messages of this boot are known to be missing. `booted` dates the devices in `sysfs`.
    """
    if sysfs:
        events = _with_ended_stops(events, capture, sysfs)
    if capture.maps:
        events = _with_running_disks(events, capture)
    look_up = cache(_Devices(capture, sysfs, booted).look_up)
    kept = sorted(filter(_counts, bound(events, look_up)), key=_importance)
    log = NodeLog(VERSION, events=tuple(kept[:_EVENTS_LIMIT]), cut=len(kept[_EVENTS_LIMIT:]), as_of=as_of)
    lacks = ("whole-log",) if is_partial or log.cut else ()
    return replace(capture, log=log, lacks=(*capture.lacks, *lacks))


def _with_ended_stops(events: Sequence[Event], capture: Capture, sysfs: Sysfs) -> Sequence[Event]:
    """End the stops of file systems that are gone. One can stop after the message of its unmount, or log none."""
    # only sysfs also has those of containers
    mounted = {*(sysfs.names("fs/ext4") or ()), *(sysfs.names("fs/xfs") or ())}
    if not mounted:
        return events
    mounted.update(mount.device for mount in capture.lun_mounts)
    for uuid in sysfs.names("fs/btrfs") or ():
        mounted.update(sysfs.names(f"fs/btrfs/{uuid}/devices") or ())
    return [
        replace(event, is_over=True) if event.kind == STOPPED and event.device not in mounted else event
        for event in events
    ]


def _with_running_disks(events: Sequence[Event], capture: Capture) -> Sequence[Event]:
    """End the events that have set a path offline, if it is no longer, or has worked since.

    Newer releases of multipathd also call a disk offline while only its transport is.
    """
    running = devices_of(capture.maps, capture.ports).keys() - offline_disks(capture.maps, capture.ports)
    addresses = {}
    for disk, port in capture.ports.items():
        if port.hctl and re.fullmatch(_SCSI_DISK, disk):
            addresses[disk] = addresses[device_number(disk)] = port.hctl
    newest_first = []
    for event in reversed(events):
        if event.kind == "path-reinstated" and event.device in addresses:
            running.add(addresses[event.device])
        is_over = event.code == OFFLINED and event.device in running
        newest_first.append(replace(event, is_over=True) if is_over else event)
    return newest_first[::-1]


def _counts(event: Event) -> bool:
    """Return whether an event is a fault, or a mark that rules compare with faults."""
    if event.kind == MOUNT_CHANGED:
        return bool(event.luns)
    if is_usual_reset(event):
        return False
    return kind_of(event).role != "mark" or event.kind in ("logged-in", "session-ended")


def _importance(event: Event) -> tuple[bool, bool, int, int]:
    return event.is_former, kind_of(event).role != "harm", rank_with_hints(event), -(event.last or 0)


class _Devices:
    """What the names in messages stand for at the time of a capture."""

    def __init__(self, capture: Capture, sysfs: Sysfs | None, booted: int | None) -> None:
        luns = with_disks(capture).luns
        volumes = {volume.device: Device(volume.luns) for volume in capture.volumes if volume.luns}
        self._listed = volumes | devices_of(luns, capture.ports)
        self._sysfs = sysfs or Tree()
        self._ports = capture.ports
        self._names_ports = bool(capture.sessions or capture.lost)
        disks = (path.dev for path in paths(*capture.maps) if re.fullmatch(_SCSI_DISK, path.dev))
        self._by_number = {device_number(disk): disk for disk in disks}
        for name in self._sysfs.names("block") or ():  # a saved sysfs has no links from numbers
            if name.startswith("dm-") and (number := self._sysfs.text(f"block/{name}/dev")):
                self._by_number[number] = name
        facts = Facts(ports=capture.ports)
        snapshot = NodeReading(Daemon.RUNNING, verdicts=tuple(judge_all(luns, facts)), facts=facts)
        initiators = tuple(session.initiator for session in (*capture.lost, *capture.sessions))
        # with `now` at 0, a device that the source's sysfs lacks is not taken for one that has just gone
        self._in_sysfs = Devices(self._sysfs, snapshot, initiators=initiators, now=0, booted=booted or 0)

    def look_up(self, name: str) -> Device | None:
        name = self._by_number.get(name, name)
        device = self._in_sysfs.look_up(name) or self._listed.get(name) or self._in_subsystem(name)
        device = device or self._without_map(name)
        if self._names_ports or (device and device.initiator):
            return device
        host = self._scsi_hosts.get(name, "")
        if re.fullmatch(PCI_FUNCTION, name):  # only drivers for Fibre Channel give a device this name
            host = name
        return replace(device or Device(), initiator=host) if host else device

    @cached_property
    def _scsi_hosts(self) -> dict[str, str]:
        """The `hostN` of each path by all their names. It stands for the port in a capture that names none."""
        hosts = dict[str, str]()
        for disk, port in self._ports.items():
            if port.hctl:
                host = f"host{port.hctl.partition(':')[0]}"
                hosts |= dict.fromkeys((disk, port.hctl, host), host)
        return hosts

    def _without_map(self, name: str) -> Device | None:
        """Return the ports of a SAN disk that belongs to no known LUN."""
        disk = self._in_sysfs.block_name(name)
        port = self._sysfs.port(disk) if re.fullmatch(_SCSI_DISK, disk) else None
        if port is None or port.transport not in ("fc", "iscsi"):
            return None
        return Device((), port.initiator or "", port.target or "")

    def _in_subsystem(self, name: str) -> Device | None:
        """Return the row of a whole NVMe subsystem, whose devices have the namespace number 0."""
        match = _NAMESPACE.fullmatch(name)
        device = self._listed.get(f"{match[1]}n0") if match else None
        return device if device and device.luns[0].startswith(WHOLE) else None
