"""Find the values that outlast a change on this node, and end the queueing that one of its own changes began."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator
from pathlib import Path

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.atomic_files import Directory, DiskTrouble, read_json, told
from pathfleet.core.config.language.effective import merged, of_node
from pathfleet.core.config.rollout import kernel_values
from pathfleet.core.config.rollout.applied import QUEUEING, Leftover
from pathfleet.core.config.rollout.kernel_values import Trace
from pathfleet.core.maps.health import usable
from pathfleet.core.maps.maps import Map, decode
from pathfleet.errors import CannotTell, NotRunning
from pathfleet.executor.config import naming
from pathfleet.system.maps import kernel_values as kernel
from pathfleet.system.maps.dropins import Files
from pathfleet.system.maps.multipathd import Multipathd, named
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.traffic.stalls import stalled_luns

log = logging.getLogger(__name__)

_FILE = "kernel-values.json"
_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


class _Record(Struct, frozen=True, rename="kebab"):
    """`is_applying`: an apply began after the last reading."""

    version: int = 1
    boot: str = ""
    traces: dict[str, Trace] = {}
    is_applying: bool = False


class Leftovers:
    """Watches the values that the kernel or multipathd keeps after their setting is gone.

    `current` has those of the last reading. A reading that fails is repeated at the next check.
    """

    def __init__(self, multipathd: Multipathd, files: Files, sysfs: Sysfs) -> None:
        self.current: tuple[Leftover, ...] = ()
        self._multipathd = multipathd
        self._files = files
        self._sysfs = sysfs
        self._directory = files.state.parent
        self._changed_at: int | None = None
        self._readings_due = 0

    async def before_apply(self, seconds: float) -> None:
        """Record the values that an apply can replace."""
        self._readings_due = 1
        async with self._trying(seconds):
            await self._read(begins_apply=True)

    async def check(self, seconds: float, *, proxmox_configures: bool) -> None:
        """Update `current`, and end the queueing that an apply of this node has left behind.

        It reads the values only after the drop-ins have changed, and while one is left.
        """
        async with self._trying(seconds):
            changed_at = await asyncio.to_thread(self._last_change, proxmox_configures=proxmox_configures)
            if changed_at != self._changed_at:
                # twice, because multipathd may not have read the files yet
                self._readings_due = 2
                self._changed_at = changed_at
            if not (self._readings_due or self.current):
                return
            queueing = await self._read(proxmox_configures=proxmox_configures)
            for name in queueing:
                await self._end_queueing(name)
            if queueing:
                await self._read()
            self._readings_due = max(self._readings_due - 1, 0)

    @contextlib.asynccontextmanager
    async def _trying(self, seconds: float) -> AsyncIterator[None]:
        """Limit the body to some seconds, and only log its errors, because the next check tries again."""
        try:
            async with asyncio.timeout(seconds):
                yield
        except (NotRunning, CannotTell, DiskTrouble, TimeoutError) as error:
            log.debug("kernel-values-unread reason=%r next=trying-again", error)
        finally:
            self._multipathd.forget()

    def _last_change(self, *, proxmox_configures: bool) -> int | None:
        """Return when a drop-in last changed: None if the cluster does not configure the node, 0 if unreadable."""
        with contextlib.suppress(OSError):
            is_configured = proxmox_configures or (self._directory / _FILE).exists() or self._files.state.exists()
            if not is_configured:
                return None
            return (self._files.root / "conf.d").stat().st_mtime_ns
        return 0

    async def _read(self, *, begins_apply: bool = False, proxmox_configures: bool = False) -> list[str]:
        """Read the kernel's values, save their history, and put those whose setting is gone into `current`.

        Returns the maps that still queue I/O only because of an earlier apply of this node. The caller reloads them.
        """
        last, journal = await asyncio.to_thread(lambda: (self._load(), self._files.journal()))
        if journal.interrupted:
            raise CannotTell("an apply has not finished")
        maps, config = await self._multipathd.maps(), await self._multipathd.effective()
        all_files, cluster_files = await asyncio.to_thread(self._texts)
        effective = await asyncio.to_thread(of_node, config, all_files)
        readings = await asyncio.to_thread(kernel.read, self._sysfs, maps, effective)
        pathless = await asyncio.to_thread(lambda: {map_.name for map_ in maps if self._depends_on_queueing(map_)})
        traces = {
            reading.key: kernel_values.traced(
                last.traces.get(reading.key),
                reading,
                has_applied=last.is_applying,
                has_proxmox_applied=proxmox_configures,
            )
            for reading in readings
        }
        self.current = (
            *kernel_values.in_kernel(readings, traces, pathless),
            *kernel_values.in_daemon(effective, merged(all_files), merged(cluster_files), waits=bool(pathless)),
        )
        record = replace(last, traces=traces, is_applying=begins_apply)
        needs_record = begins_apply or proxmox_configures or journal.digest or self.current
        if not needs_record:
            await asyncio.to_thread(self._save, None)
        elif record != last:
            await asyncio.to_thread(self._save, record)
        ours = (reading for reading in readings if reading.keyword == QUEUEING and traces[reading.key].is_ours)
        return [reading.name for reading in ours if kernel_values.is_left(reading, traces[reading.key])]

    def _texts(self) -> tuple[list[str | None], list[str | None]]:
        """Return all files in the order in which multipathd reads them, and those from the cluster."""
        seen = naming.seen(self._files, self._sysfs)
        ours = seen.ours.baseline, seen.ours.overrides
        return [*seen.earlier, *ours, *seen.later], [*self._files.of_proxmox(), *ours]

    def _depends_on_queueing(self, map_: Map) -> bool:
        """Return whether a map queues without a usable path. The kernel blocks a path before multipathd fails it."""
        devices = (path.dev for group in map_.path_groups for path in group.paths if usable(path))
        states = (self._sysfs.text(f"block/{device}/device/state") for device in devices)
        return "queue_if_no_path" in map_.features and not any(state in ("running", "live") for state in states)

    async def _end_queueing(self, name: str) -> None:
        """Reload a map if that is still safe, which ends the queueing that no setting asks for."""
        for map_ in decode(await self._multipathd.ask(f"show map {named(name)} json")):
            paths = [path.dev for group in map_.path_groups for path in group.paths]
            if await stalled_luns(self._sysfs, {map_.uuid: [map_.sysfs, *paths]}):
                continue  # a reload would hang
            # a reload would resume a suspended map, and fail the I/O of one without a path
            if map_.dm_st == "active" and not await asyncio.to_thread(self._depends_on_queueing, map_):
                reply = await self._multipathd.ask(f"reload map {named(name)}")
                log.info("map-reload name=%s reason=no_path_retry is unset ok=%s", name, reply.startswith(b"ok"))

    def _load(self) -> _Record:
        """Return the saved history of the values. Without a valid one, no value counts as set by an apply."""
        boot = ""
        record = None
        with contextlib.suppress(OSError):
            boot = _BOOT_ID.read_text("ascii").strip()
        with contextlib.suppress(DiskTrouble):
            record = read_json(self._directory, _FILE, _Record, self._files.disk, remedy="delete it")
        if record is None or record.version != _Record().version:
            return _Record(boot=boot)
        if record.boot == boot:
            return record
        # a boot resets the values and renumbers the devices; only the traces of queueing, which name a WWID, stay
        of_queueing = {key: trace for key, trace in record.traces.items() if key.startswith(QUEUEING)}
        return _Record(boot=boot, traces=of_queueing)

    def _save(self, record: _Record | None) -> None:
        """Write the record, or remove its file for None. Raises DiskTrouble."""
        with told(self._directory, "made"):
            self._directory.mkdir(0o700, parents=True, exist_ok=True)
        with Directory(self._directory, self._files.disk, private=True) as directory:
            if record is None:
                directory.remove(_FILE)
            else:
                directory.replace(_FILE, msgspec.json.encode(record), mode=0o600)
