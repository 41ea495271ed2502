"""What lies on the LUNs of a simulated host: its active volumes, and what faults have added."""

from __future__ import annotations

import zlib
from collections.abc import Iterator, Mapping
from typing import Final

from pathfleet.core.report.lun_contents import LUN, THIN_POOL, UUID_LENGTH, VOLUME, LunObject
from pathfleet.errors import SettingsError
from pathfleet.lab.fabric.san import San
from pathfleet.lab.storage.lvm import Group, Groups, Tools, Volume, guest_title

#: The faults that `objects_of` shows.
MOUNT, THIN, THIN_FULL, STALE = _FAULTS = ("mount", "thin", "exhausted", "stale")
_PLACE: Final = "/mnt/shared"
_THIN_MODES: Final = {True: "out-of-data-space (queue IO)", False: "write"}


def mapped_name(group: Group, volume: Volume) -> str:
    """Return the name of a volume in device-mapper."""
    return "-".join(part.replace("-", "--") for part in (group.name, volume.name))


def require_host(san: San, _lun: str, host: str, _is_there: bool) -> None:
    """Check a fault that only has to be in `San.applied`. Raises SettingsError."""
    san.node(host)


def mount(san: San, lun: str, host: str, is_mounted: bool) -> None:
    """Mount a LUN on a host, or unmount it. Raises SettingsError."""
    mounts = san.node(host).kernel.lun_mounts
    wwid = san.fabric.lun(lun).wwid
    if is_mounted:
        mounts[wwid] = _PLACE
    else:
        mounts.pop(wwid, None)


def fill_pool(san: San, lun: str, host: str, is_full: bool) -> None:
    """Log that the thin pool on a LUN is full, or has space again. Raises SettingsError."""
    number = _pool_number(san, san.fabric.lun(lun).wwid, host)
    if not number and is_full:
        raise SettingsError(f"host {host} has no map of LUN {lun!r}")
    full_pools = san.node(host).kernel.full_pools
    (full_pools.add if is_full else full_pools.discard)(number)
    san.node(host).journal.of_kernel(f"device-mapper: thin: {number}: switching pool to {_THIN_MODES[is_full]} mode")


def _pool_number(san: San, wwid: str, host: str) -> str:
    """Return the device number of a pool. It has no device of its own, so that of its map stands in."""
    map_ = san.node(host).kernel.maps.get(wwid)
    return f"252:{map_.minor}" if map_ else ""


def objects_of(san: San, groups: Groups, host: str, luns: Mapping[str, str]) -> Iterator[LunObject]:
    """Yield the objects on the LUNs of a host."""
    tools = Tools(groups, san.node(host).kernel)
    for group in [*groups.by_name.values()]:
        for volume in tools.active(group):
            guest = guest_title(volume.owner) if volume.guest else ""
            name = mapped_name(group, volume)
            wwids = tuple(sorted(group.disks))
            yield LunObject(VOLUME, name, wwids, _uuid(name), volume.ranges, is_open=volume.guest, guest=guest)
    for case in [*san.applied]:
        if case.fault not in _FAULTS or case.value != host:
            continue
        lun = san.fabric.lun(case.component)
        if lun.wwid not in luns:
            continue
        if case.fault == MOUNT:
            yield LunObject(LUN, lun.lun.name, (lun.wwid,), file_system="ext4", place=_PLACE, is_open=True)
        elif case.fault == STALE:
            yield from _stale_device(groups.on(lun.wwid), host)
        else:
            number = _pool_number(san, lun.wwid, host)
            yield LunObject(THIN_POOL, "thin-data-tpool", (lun.wwid,), _uuid(lun.wwid), is_open=False, number=number)


def _stale_device(group: Group | None, host: str) -> Iterator[LunObject]:
    """Yield the former device of the first volume whose guest runs on another host."""
    if group is None:
        return
    for volume in [*group.volumes.values()]:
        if volume.guest and volume.active and host not in volume.active:
            name = mapped_name(group, volume)
            yield LunObject(VOLUME, name, tuple(sorted(group.disks)), _uuid(f"former {name}"), is_open=False)
            return


def _uuid(seed: str) -> str:
    return f"{zlib.crc32(seed.encode()):08x}"[:UUID_LENGTH]
