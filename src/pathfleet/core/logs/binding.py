"""Tie events to the LUNs and connections that their device names stood for."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps.maps import Map
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.log_events import Event

#: The kernel's `sd_major`. Each has 16 disks, and then they repeat with higher minor numbers.
_SCSI_MAJORS: Final = (8, *range(65, 72), *range(128, 136))
#: A path of a namespace has the numbers of its subsystem, its controller and its disk.
_NVME_PATH: Final = re.compile(r"(nvme\d+)c(\d+)(n\d+)")


class Device(Struct, frozen=True):
    """What a name stands for now. `since`: when it was created (epoch seconds), if that is known."""

    luns: tuple[str, ...] = ()
    initiator: str = ""
    target: str = ""
    since: int | None = None
    #: It is a path of a map, which repeats a failed request on another path.
    is_in_map: bool = False


def devices_of(luns: Iterable[Map], ports: Mapping[str, Port]) -> dict[str, Device]:
    """Return by name the maps, namespaces, paths and NVMe controllers. Sessions and volumes need sysfs."""
    devices, by_alias = dict[str, Device](), dict[str, Device]()
    for lun in luns:
        devices[lun.sysfs] = by_alias[lun.name] = Device((lun.uuid,))
        for path in (path for group in lun.path_groups for path in group.paths):
            port = ports.get(path.dev, Port())
            device = Device(
                (lun.uuid,), port.initiator or "", port.target or "", is_in_map=lun.sysfs.startswith("dm-")
            )
            devices |= dict.fromkeys(filter(None, (path.dev, port.hctl)), device)
            if numbers := _NVME_PATH.fullmatch(path.dev):
                devices[f"nvme{numbers[2]}"] = replace(device, luns=())
    return by_alias | devices


def offline_disks(luns: Iterable[Map], ports: Mapping[str, Port]) -> set[str]:
    """Return the names and SCSI addresses of the paths whose disks are offline."""
    paths = (path for lun in luns for group in lun.path_groups for path in group.paths)
    disks = [path.dev for path in paths if path.dev_st == "offline"]
    return {*disks, *filter(None, (ports[disk].hctl for disk in disks if disk in ports))}


def device_number(disk: str) -> str:
    """Return `MAJOR:MINOR` of a SCSI disk. The kernel derives it and the name from one index."""
    index = -1
    for letter in disk.removeprefix("sd"):
        index = (index + 1) * 26 + ord(letter) - ord("a")
    return f"{_SCSI_MAJORS[index // 16 % 16]}:{index % 16 * 16 + index // 256 * 256}"


def bound(events: Sequence[Event], look_up: Callable[[str], Device | None]) -> list[Event]:
    """Return events with their LUNs and ports. They must be in the order of the log, and end at the present.

    An event from before its device was created stays without them, and so does that of a local disk.
    """
    result = []
    mapped_later = set[str]()
    for event in reversed(events):
        device = None if event.is_former else _device_of(event.device, look_up)
        if device is None:
            result.append(event)
        elif _is_older(event, device) or (event.device.startswith("dm-") and mapped_later.intersection(device.luns)):
            result.append(replace(event, is_former=True))
        else:
            target = device.target or event.target
            kind = "path-request-failed" if device.is_in_map and event.kind == "request-failed" else event.kind
            result.append(replace(event, kind=kind, luns=device.luns, initiator=device.initiator, target=target))
            if event.kind == "map-added":
                mapped_later.update(device.luns)
    return result[::-1]


def _device_of(name: str, look_up: Callable[[str], Device | None]) -> Device | None:
    if not name:
        return None
    if numbers := _NVME_PATH.fullmatch(name):
        return look_up(name) or look_up(numbers[1] + numbers[3])
    return look_up(name)


def _is_older(event: Event, device: Device) -> bool:
    return event.is_dated and (event.last or 0) < (device.since or 0)
