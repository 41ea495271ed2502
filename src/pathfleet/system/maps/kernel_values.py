"""Read the values that multipathd puts into the kernel (sysfs_set_scsi_tmo, domap). Synchronous."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pathfleet.core.config.failover_times import FC, ISCSI, MapSettings
from pathfleet.core.config.language.effective import Resolver, Settings
from pathfleet.core.config.rollout.applied import QUEUEING, SYSFS_CLASSES
from pathfleet.core.config.rollout.kernel_values import Reading
from pathfleet.core.maps.maps import Map, model_of
from pathfleet.system.maps.sysfs import Sysfs

_PROTOCOLS: dict[str | None, str] = {"fc": FC, "iscsi": ISCSI, "sas": "scsi:sas"}
#: SD_MAX_RETRIES of the kernel.
_DISK_RETRIES = "5"


def read(sysfs: Sysfs, maps: Iterable[Map], effective: Settings) -> list[Reading]:
    """Return each value once. One that maps share is set if any of them sets it."""
    resolver, readings = Resolver(effective), dict[str, Reading]()
    for map_ in maps:
        for reading in _of_map(sysfs, map_, MapSettings(effective, resolver, map_.uuid, model_of(map_))):
            if reading.value and (reading.is_set or reading.key not in readings):
                readings[reading.key] = reading
    return [*readings.values()]


def _of_map(sysfs: Sysfs, map_: Map, settings: MapSettings) -> Iterator[Reading]:
    devices = [path.dev for group in map_.path_groups for path in group.paths]
    # multipathd also shows `-` for a map that it does not manage, and `off` once the retries have run out
    has_retries = settings.number(QUEUEING) > 0
    queueing = "queue" if has_retries or "queue_if_no_path" in map_.features else "fail"
    is_unmanaged = not devices and bool(sysfs.map_slaves(map_.sysfs))
    yield Reading(
        QUEUEING, map_.name, queueing, has_retries or map_.queueing != "-" or is_unmanaged, "fail", map_.uuid
    )
    if not devices:
        return
    limit = sysfs.text(f"block/{map_.sysfs}/queue/max_sectors_kb") or ""
    yield Reading("max_sectors_kb", map_.name, limit, limit == settings.value("max_sectors_kb"), wwid=map_.uuid)
    handler = sysfs.text(f"block/{devices[0]}/device/dh_state") or ""
    is_named = handler in (settings.value("hardware_handler") or "").split()
    yield Reading("hardware_handler", map_.name, handler, is_named, wwid=map_.uuid)
    for device in devices:
        yield from _of_path(sysfs, device, settings)


def _of_path(sysfs: Sysfs, device: str, settings: MapSettings) -> Iterator[Reading]:
    def value(keyword: str, name: str) -> str:
        return sysfs.text(f"class/{SYSFS_CLASSES[keyword]}/{name}/{keyword}") or ""

    if (target := sysfs.scsi_target(device)) is None:
        return
    host = f"host{target.partition(':')[0]}"
    transport, parent = sysfs.parent_of(device) or (None, "")
    protocol = _PROTOCOLS.get(transport, "scsi:unspec")
    deadline = (sysfs.text("module/scsi_mod/parameters/eh_deadline") or "-1").replace("-1", "off")
    if protocol != FC and value("eh_deadline", host) == "off":
        deadline = "off"  # a driver without a host reset, such as iscsi_tcp, takes no other value
    is_set = settings.value("eh_deadline", protocol) is not None
    yield Reading("eh_deadline", host, value("eh_deadline", host), is_set, deadline)
    for disk in sysfs.names(f"block/{device}/device/scsi_disk") or ():
        is_set = settings.value("max_retries") is not None
        yield Reading("max_retries", disk, value("max_retries", disk), is_set, _DISK_RETRIES)
    if protocol == ISCSI:
        yield Reading("recovery_tmo", parent, value("recovery_tmo", parent), bool(settings.written(ISCSI)))
    elif protocol == FC:
        seconds, written = value("dev_loss_tmo", parent), settings.written(FC)
        # multipathd also raises it just above fast_io_fail_tmo
        is_set = "dev_loss_tmo" in written or seconds == f"{written['fast_io_fail_tmo'] + 1:.0f}"
        yield Reading("dev_loss_tmo", parent, seconds, is_set, sysfs.attribute("fc_host", host, "dev_loss_tmo"))
