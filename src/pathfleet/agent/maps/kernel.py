"""Read sizes, ports and path states from the kernel, and maps that multipathd does not list.

Reads sysfs, and also device-mapper if multipathd shows a map without paths. Caches what changes only with a uevent.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence

import msgspec

from pathfleet.core.maps.dmstatus import KernelPath, unmangled
from pathfleet.core.maps.health import Facts, KernelMap, of_one_number, on_one_port
from pathfleet.core.maps.maps import Map, Path, PathGroup, device_names
from pathfleet.core.maps.ports import Port
from pathfleet.errors import CannotTell
from pathfleet.system.fabric.ports import is_complete
from pathfleet.system.maps import devicemapper
from pathfleet.system.maps.sysfs import MapDevice, Sysfs, cleaned

log = logging.getLogger(__name__)

# Sizes and ports are read again after this time even without a uevent, incomplete ports sooner.
_KEEP_SECONDS = 300.0
_RETRY_SECONDS = 60.0
#: A new map counts as forgotten by multipathd only after this time.
SETTLE_SECONDS = 5.0
_FEW_MAPS = 50

KernelPaths = Mapping[str, tuple[KernelPath, ...]]
#: The path devices, the WWID and the device of each map.
Devices = list[str]

_QUEUE_LIMIT = "module/dm_multipath/parameters/queue_if_no_path_timeout_secs"


class Kernel:
    """The kernel's view of the multipath maps on this node."""

    def __init__(
        self,
        sysfs: Sysfs,
        *,
        kernel_paths: Callable[[], Awaitable[KernelPaths]] = devicemapper.kernel_paths,
        settle_seconds: float = SETTLE_SECONDS,
    ) -> None:
        self._sysfs = sysfs
        self._kernel_paths = kernel_paths
        self._settle_seconds = settle_seconds
        self._maps: Sequence[Map] = ()
        self._listed = _devices(self._maps)
        #: The devices for which sysfs was read.
        self._devices: Devices | None = None
        self._from_sysfs = Facts()
        self._device_states: dict[str, str] = {}
        self._read_again = -math.inf
        self._missed_since: dict[str, float] = {}
        self._forgotten: tuple[Map, ...] = ()

    async def look(self, maps: Sequence[Map], known: Collection[str] = ()) -> tuple[Facts, tuple[Map, ...]]:
        """Return the kernel's facts about these maps, and the maps that multipathd does not list.

        `known` has the WWIDs of earlier maps. The paths of unlisted maps are in `Facts.kernel`.
        """
        now = asyncio.get_running_loop().time()
        devices, pathless, offline = self._listed if _list_the_same(self._maps, maps) else _devices(maps)
        if devices != self._devices or now > self._read_again:
            found = await asyncio.to_thread(self._read_sysfs, maps, known, now)
            # an equal copy would stay beside that of the last snapshot, and be compared with it in each cycle
            if devices != self._devices or found != self._from_sysfs:
                self._from_sysfs, self._devices = found, devices
            self._read_again = now + self._keep_seconds()
        if maps is not self._maps:
            self._device_states = await self._states_of_offline_paths(offline)
        self._maps, self._listed = tuple(maps), (self._devices or [], pathless, offline)
        pathless = [*pathless, *self._forgotten]
        known = await self._paths_of(pathless) if pathless else {}
        return msgspec.structs.replace(
            self._from_sysfs, kernel=known, device_states=self._device_states
        ), self._forgotten

    async def _states_of_offline_paths(self, offline: Sequence[str]) -> dict[str, str]:
        """Return the kernel's state of each path device that multipathd shows as offline."""
        # a disk leaves this state only by running again, which multipathd shows (scsi_device_set_state)
        last = self._device_states
        states = {device: last[device] for device in offline if last.get(device) == "transport-offline"}
        if unread := [device for device in offline if device not in states]:
            files = [f"{device}/device/state" for device in unread]
            contents = await asyncio.to_thread(self._sysfs.contents, "block", files)
            for device, content in zip(unread, contents, strict=True):
                states[device] = cleaned(content or b"") or ""
        return states

    def _keep_seconds(self) -> float:
        if len(self._missed_since) > len(self._forgotten):
            return self._settle_seconds
        return _KEEP_SECONDS if all(map(is_complete, self._from_sysfs.ports.values())) else _RETRY_SECONDS

    def expect_change(self) -> None:
        """Read sysfs again next time, even if the devices are the same."""
        self._read_again = -math.inf

    async def map_devices(self) -> dict[str, MapDevice]:
        """Return the device of each of the kernel's multipath maps by WWID, none if they cannot be read."""
        return await asyncio.to_thread(self._sysfs.multipath_maps) or {}

    def flagged(self, devices: Mapping[str, str], attribute: str) -> frozenset[str]:
        """Return the WWIDs of the maps for which a flag in sysfs is set. `devices` has the device of each. Blocks."""
        return frozenset(wwid for wwid, dm in devices.items() if self._sysfs.text(f"block/{dm}/{attribute}") == "1")

    def assumed_maps(self) -> tuple[list[Map], dict[str, Port]]:
        """Return the kernel's maps with their ports. sysfs has no states of paths, so all count as usable. Blocks."""
        maps, disks = [], list[str]()
        for wwid, device in (self._sysfs.multipath_maps() or {}).items():
            paths = tuple(Path(disk, "active", "running", "ready") for disk in device.slaves or ())
            maps.append(Map(device.name or wwid, wwid, device.dm, path_groups=(PathGroup(paths=paths),)))
            disks += device.slaves or ()
        return maps, self._sysfs.ports(disks)

    def _read_sysfs(self, maps: Sequence[Map], known: Collection[str], now: float) -> Facts:
        self._forgotten = self._forgotten_of(maps, known, now)
        maps = (*maps, *self._forgotten)
        sizes = {map_.sysfs: self._sysfs.size_bytes(map_.sysfs) for map_ in maps}
        ports = self._sysfs.ports(path.dev for map_ in maps for group in map_.path_groups for path in group.paths)
        return Facts(
            sizes={dm: size for dm, size in sizes.items() if size is not None},
            ports=ports,
            one_number=of_one_number(maps, ports),
            on_one_port=on_one_port(maps, ports),
            devices=device_names(maps),
            is_queue_limited=(self._sysfs.text(_QUEUE_LIMIT) or "0") != "0",
        )

    def _forgotten_of(self, maps: Sequence[Map], known: Collection[str], now: float) -> tuple[Map, ...]:
        """Return the kernel's maps that multipathd does not list, as maps without paths.

        multipath-tools 0.8.5 does not list the maps of blacklisted LUNs, and the list is incomplete while multipathd
        starts. A map that is being created is not listed either, so a new one counts only after a delay.
        """
        kernel = self._sysfs.other_maps({map_.uuid for map_ in maps}) or {}
        self._missed_since = {wwid: self._missed_since.get(wwid, now) for wwid in kernel}
        forgotten = []
        for wwid, since in sorted(self._missed_since.items()):
            if wwid in known or now - since >= self._settle_seconds:
                forgotten.append(Map(kernel[wwid].name or wwid, wwid, kernel[wwid].dm))
        return tuple(forgotten)

    async def _paths_of(self, pathless: Sequence[Map]) -> dict[str, KernelMap]:
        """Return the kernel's paths of maps that multipathd shows without paths."""
        try:
            known = await self._kernel_paths()
        except CannotTell as error:
            log.info("kernel-not-asked reason=%s", error)
            known = {}
        kernel = {}
        for map_ in pathless:
            paths = known.get(unmangled(map_.name))
            if paths is None:
                slaves = await asyncio.to_thread(self._sysfs.map_slaves, map_.sysfs)
                kernel[map_.uuid] = KernelMap(len(slaves or ()))
            else:
                kernel[map_.uuid] = KernelMap(len(paths), paths)
        return kernel


def _list_the_same(before: Sequence[Map], maps: Sequence[Map]) -> bool:
    """Return whether `_devices` gives the same for both. False if many maps changed, because it is faster then."""
    if maps is before:
        return True
    if len(maps) != len(before):
        return False
    changed = [place for place, map_ in enumerate(maps) if map_ is not before[place]]
    return len(changed) <= _FEW_MAPS and all(_devices([maps[place]]) == _devices([before[place]]) for place in changed)


def _devices(maps: Sequence[Map]) -> tuple[Devices, list[Map], list[str]]:
    """Return the devices of maps, the maps without paths, and the offline path devices."""
    names, pathless, offline = list[str](), [], []
    for map_ in maps:
        count = len(names)
        for group in map_.path_groups:
            for path in group.paths:
                names.append(path.dev)
                if path.dev_st == "offline":
                    offline.append(path.dev)
        if len(names) == count:
            pathless.append(map_)
        names += map_.uuid, map_.sysfs
    return names, pathless, offline
