"""Read the facts about faults that wait for a failover, from a sysfs and the texts of named files.

Synchronous. Needs no privilege, and reads no disk.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Final

from pathfleet.core.facts.failover import MOST, SANLOCK, SANLOCK_TIMES, SBD, SBD_SLACK, Failover, LongPause
from pathfleet.core.facts.vendors import REQUIREMENTS
from pathfleet.core.maps import timers
from pathfleet.core.maps.maps import Map, model_of
from pathfleet.core.maps.nvme import Controller, Namespace
from pathfleet.system.fabric.ports import ip_address
from pathfleet.system.facts.failover_files import UNREADABLE, FailoverFiles, sbd_devices, values_in
from pathfleet.system.facts.failover_networks import Networks, number
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process.addresses import Interface
from pathfleet.system.storage.stack import DEPTH
from pathfleet.system.traffic.counters import Counters

_SANLOCK_IO_TIMEOUT: Final = 10
#: The volumes with the leases of lvmlockd, and of a storage domain of oVirt, whose group is named by a UUID.
_LEASES: Final = re.compile(r".*[^-]-(lvmlock)|[0-9a-f]{8}(?:--[0-9a-f]+){4}-ids")
_PARTITION: Final = re.compile(r"(?:-part|p)[0-9]+$")


def read(sysfs: Sysfs, luns: Sequence[Map], files: FailoverFiles, units: Mapping[str, str]) -> Failover:
    """Return the facts of a node with these maps and namespaces. `units` is as in `BootFiles`."""
    reader, networks = _Reader(sysfs, luns, files.texts), Networks(sysfs, files.interfaces, files.texts)
    found = networks.read()
    reader.unread += [("the ARP settings", "interfaces share a subnet, and /proc/sys is unknown")] * networks.is_unread
    known = (model for model in {*map(model_of, luns)} if any(row.is_for(model) for row in REQUIREMENTS.values()))
    return Failover(
        networks=found,
        links=networks.links(),
        pauses=(*reader.sbd()[:MOST], *reader.sanlock()[:MOST]),
        models=tuple(sorted(((each.vendor, each.product, each.revision) for each in known), key=str)),
        kernel=dict(reader.required()),
        stranded=reader.stranded(files.interfaces) if units.get("lvm2-monitor.service") == "enabled" else (),
        unread=tuple(dict.fromkeys(reader.unread)),
    )


class _Reader:
    def __init__(self, sysfs: Sysfs, luns: Sequence[Map], texts: Mapping[str, str]) -> None:
        self.unread: list[tuple[str, str]] = []
        self._sysfs, self._luns, self._texts = sysfs, luns, texts
        self._counters = Counters(sysfs, texts.get("/proc/sys/kernel/osrelease", ""))

    def required(self) -> Iterator[tuple[str, int]]:
        """Yield the lowest value of each setting in sysfs that the vendor of a LUN requires."""
        models = defaultdict[object, list[Map]](list)
        for lun in self._luns:
            models[lun.vend, lun.prod].append(lun)
        for name, row in REQUIREMENTS.items():
            if not row.file:
                continue
            own = (lun for alike in models.values() if row.is_for(model_of(alike[0])) for lun in alike)
            files = {row.file.replace("DEV", device) for lun in own for device in _devices(lun)}
            if values := [value for file in files if (value := number(self._sysfs.text(file))) is not None]:
                yield name, min(values)
            elif files:
                self.unread.append((row.setting, f"{row.array} needs {row.wanted}, and the value is unknown"))

    def sbd(self) -> list[LongPause]:
        """Return the pauses for which a running SBD resets the node (`inquisitor_child` in sbd-inquisitor.c)."""
        if "/run/sbd.pid" not in self._texts or not self._is_readable("/etc/*/sbd", "the timeout of SBD"):
            return []
        names = sbd_devices(self._texts)
        luns = [lun for name in names if (lun := self._named(name)) and len(_devices(lun)) > 1]
        if self._has_pacemaker_integration() or not luns:
            return []
        timeout = self._watchdog(self._sbd_setting("SBD_WATCHDOG_DEV") or "/dev/watchdog")
        if timeout is None:
            self.unread.append(("the timeout of SBD", "/sys/class/watchdog does not show it"))
            return []
        needed = len(names) // 2 + 1 if len(names) > 2 else 1
        fatal = list[LongPause]()
        for pauses in self._sbd_pauses_by_port(luns, timeout):
            if len(names) - len(pauses) < needed:
                fatal += pauses.values()
        fatal.sort(key=lambda pause: (pause.seconds, pause.wwid))
        longest_by_lun = {pause.wwid: pause for pause in fatal}
        return list(longest_by_lun.values())

    def _sbd_setting(self, key: str) -> str:
        return ["", *values_in(self._texts, "/etc/*/sbd", key)][-1]

    def _has_pacemaker_integration(self) -> bool:
        """Return whether SBD watches Pacemaker. Each option -P toggles that, and outranks the variable."""
        options = self._sbd_setting("SBD_OPTS").split()
        if toggles := sum(option.count("P") for option in options if re.fullmatch(r"-[PWvcT]+", option)):
            return toggles % 2 == 1
        return (self._sbd_setting("SBD_PACEMAKER") or "yes").lower() in ("yes", "y", "true", "on", "1")

    def _sbd_pauses_by_port(self, luns: Sequence[Map], timeout: int) -> list[dict[int, LongPause]]:
        """Return for each port of the node, whose paths fail together, the long pauses by the place of their LUN."""
        by_port = defaultdict[str | None, dict[int, LongPause]](dict)
        for place, lun in enumerate(luns):
            for device, seconds in self._pauses(lun, "SBD"):
                if seconds > timeout + SBD_SLACK and (port := self._sysfs.port(device)):
                    by_port[port.initiator][place] = LongPause(SBD, lun.uuid, seconds, timeout)
        return list(by_port.values())

    def _watchdog(self, device: str) -> int | None:
        """SBD gives the timeout in the header of its disk to the watchdog, so the disk need not be read."""
        found = re.fullmatch(r"/dev/watchdog([0-9]*)", device)
        name = f"watchdog{found[1] or 0}" if found else ""
        is_active = self._sysfs.attribute("watchdog", name, "state") == "active"
        return number(self._sysfs.attribute("watchdog", name, "timeout")) if is_active else None

    def _named(self, path: str) -> Map | None:
        """Return the LUN that a link of udev leads to, also through a partition."""
        name = re.sub(r"^dm-uuid-part[0-9]+-", "dm-uuid-", path.rpartition("/")[2])
        # kpartx puts nothing between a name that ends in a letter and the number
        for wanted in (name, _PARTITION.sub("", name), name.rstrip("0123456789")):
            for lun in self._luns:
                by_id = (f"{kind}-{lun.uuid}" for kind in ("dm-uuid-mpath", "scsi", "nvme"))
                if wanted in (lun.name, lun.sysfs, f"dm-name-{lun.name}", f"wwn-0x{lun.uuid[1:]}", *by_id):
                    return lun
        return None

    def sanlock(self) -> list[LongPause]:
        """Return the pauses of the LUNs below active volumes with leases that exceed what sanlock allows."""
        by_device, found = {lun.sysfs: lun for lun in self._luns}, dict[str, LongPause]()
        for dm in self._sysfs.names("block") or ():
            is_volume = dm.startswith("dm-") and dm not in by_device
            if is_volume and (kind := _LEASES.fullmatch(self._sysfs.text(f"block/{dm}/dm/name") or "")):
                files = "/etc/sanlock/sanlock.conf" if kind[1] else "/etc/vdsm/*"
                timeout = number(["", *values_in(self._texts, files, "io_timeout")][-1]) or _SANLOCK_IO_TIMEOUT
                for lun in filter(None, map(by_device.get, self._below(dm, DEPTH))):
                    seconds = max((each for _, each in self._pauses(lun, "sanlock")), default=0)
                    if seconds > SANLOCK_TIMES * timeout and self._is_readable(files, "the timeout of sanlock"):
                        found[lun.uuid] = LongPause(SANLOCK, lun.uuid, seconds, timeout)
        return [found[wwid] for wwid in sorted(found)]

    def _below(self, dm: str, depth: int) -> Iterator[str]:
        for name in self._sysfs.map_slaves(dm) or () if depth else ():
            yield _PARTITION.sub("", name)
            yield from self._below(name, depth - 1)

    def _pauses(self, lun: Map, watcher: str) -> Iterator[tuple[str, int]]:
        """Yield each path of a LUN with the pause after its loss. A single path has no failover."""
        devices = _devices(lun)
        found = {each: timers.pause(self._counters.timers(each)) for each in (devices if devices[1:] else ())}
        if None in found.values():
            self.unread.append((f"the timeout of {watcher}", "the timers of its paths do not tell the pause"))
        return ((device, seconds) for device, seconds in found.items() if seconds is not None)

    def stranded(self, interfaces: Mapping[str, Interface]) -> tuple[str, ...]:
        """Return the namespaces that `lvm2-monitor` waits for after ifupdown has taken their interfaces down.

        ifupdown2 has no `ifstate`, and leaves interfaces up at shutdown.
        """
        stops = [*values_in(self._texts, "/etc/systemd/system/networking.service.d/*", "ExecStop")]
        if stops[-1:] == [""]:
            return ()
        kept = " ".join(values_in(self._texts, "/etc/network/*", "no-auto-down")).split()
        stopped = {line.partition("=")[0] for line in self._texts.get("/run/network/ifstate", "").split()} - {
            "lo",
            *kept,
        }

        def is_stranded(controllers: Sequence[Controller]) -> bool:
            if {each.association.transport for each in controllers} != {"tcp"}:
                return False
            # a controller that reconnects hides its local address
            near = (ip_address(self._sysfs.nvme_ports(f"class/nvme/{each.name}").initiator) for each in controllers)
            used = {interfaces[address].name for address in near if address and address in interfaces}
            return bool(used) and used <= stopped and any(each.fast_io_fail_tmo == "off" for each in controllers)

        subsystems = {lun.subsystem for lun in self._luns if stopped and isinstance(lun, Namespace)}
        waiting = {each for each in subsystems if is_stranded(each.controllers)}
        return tuple(sorted(lun.uuid for lun in self._luns if isinstance(lun, Namespace) and lun.subsystem in waiting))

    def _is_readable(self, files: str, what: str) -> bool:
        unread = sorted(path for path, text in self._texts.items() if text == UNREADABLE and fnmatchcase(path, files))
        self.unread += [(what, f"cannot read {path}") for path in unread[:1] if self._luns]
        return not unread


def _devices(lun: Map) -> list[str]:
    return [path.dev for group in lun.path_groups for path in group.paths if path.dev.isalnum()]
