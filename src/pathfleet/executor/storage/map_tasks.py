"""Tasks on a LUN's map and paths. Each checks the node first and rejects what would lose data."""

from __future__ import annotations

import asyncio
import contextlib
import re
import time
from collections.abc import Callable, Collection, Mapping
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from pathfleet.core.maps import dmstatus
from pathfleet.core.maps.health import Facts, Verdict, judge, usable
from pathfleet.core.maps.maps import Map
from pathfleet.core.maps.nvme import Namespace
from pathfleet.core.storage import volumes
from pathfleet.core.storage.tasks import (
    REJECTS,
    Discovered,
    Holder,
    MapUse,
    Opened,
    PathCounts,
    Paths,
    PathSeen,
    SeenLun,
    Sizes,
    UsersByLun,
)
from pathfleet.core.text import words
from pathfleet.core.text.quantities import size_texts, sizes_of
from pathfleet.errors import Busy, CannotTell, NotFound, NotRunning, PathfleetError, Refused
from pathfleet.system.disks.lun_devices import FoundMap, Lun, without_map
from pathfleet.system.maps.multipathd import Multipathd, named
from pathfleet.system.maps.queueing import may_queue
from pathfleet.system.process import program
from pathfleet.system.process.deadlines import deadline, waited
from pathfleet.system.process.program import Runner
from pathfleet.system.storage.lvm import LVM, run_tool
from pathfleet.system.traffic.stalls import stalled_luns

_AGAIN_SECONDS: Final = 0.2
#: The kernel shows a change by multipathd within this time.
_SETTLE_SECONDS: Final = 10.0
_RESCAN_SECONDS: Final = 30.0
_DISCOVER_SECONDS: Final = 50.0
#: The kernel scans an NVMe controller in the background, and does not report the end.
_NVME_SCAN_SECONDS: Final = 1.0
_LOOK_SECONDS: Final = 10.0
_ASK_SECONDS: Final = 4.0
_DELETE_SECONDS: Final = 20.0
#: The paths of a LUN that are rescanned in parallel. system.waiting allows more calls to block.
_AT_ONCE: Final = 8
#: The flushed LUNs whose paths are kept in memory.
_FLUSHED: Final = 64
_STALLED: Final = "I/O of LUN {} is stalled on this node; see `pathfleet status`, and try again after the repair"


def _in_use(holders: tuple[Holder, ...]) -> tuple[Holder, ...]:
    """Return the holders of a map without its partitions, which alone do not keep it in use."""
    return tuple(holder for holder in holders if holder.kind != "partition")


def _usable_paths(map_: Map) -> list[str]:
    return [path.dev for group in map_.path_groups for path in group.paths if usable(path)]


async def _error_text(subject: str, call: Callable[[], None], seconds: float) -> str | None:
    """Make a call that can block in the kernel. Return why it failed or took too long, None if it worked."""
    try:
        await waited(subject, call, seconds=seconds)
    except PathfleetError as error:
        return str(error)
    return None


class MapWork:
    """Runs tasks on maps. A task that raises PathfleetError lost no data."""

    def __init__(
        self,
        multipathd: Multipathd,
        *,
        lun: Lun | None = None,
        lvm: LVM | None = None,
        run: Runner = program.ended,
        settle_seconds: float = _SETTLE_SECONDS,
    ) -> None:
        self._multipathd = multipathd
        self._lun = lun or Lun()
        self._lvm = lvm or LVM()
        self._dmsetup = partial(run_tool, run, "dmsetup", seconds=_LOOK_SECONDS)
        self._settle_seconds = settle_seconds
        self._flushed: dict[str, frozenset[tuple[str, str | None]]] = {}

    async def lvm(self) -> LVM:
        """Return an LVM that skips the LUNs whose I/O is queued or stalled, because reading one would hang it."""
        luns = await self._luns()
        queueing = await self._queueing(luns)
        return self._avoiding(queueing | await self._stalled(luns, queueing), luns)

    def _avoiding(self, wwids: Collection[str], luns: list[Map]) -> LVM:
        """Return an LVM that reads the maps and namespaces among `luns`, except those in `wwids`."""
        return self._lvm.avoiding(wwids, (lun.uuid for lun in luns if isinstance(lun, Namespace)))

    async def _queueing(self, luns: list[Map], only: str | None = None) -> set[str]:
        """Return the LUNs whose I/O would queue, because no path is ready now. `only` limits the check to one LUN.

        This includes maps that only the kernel has, and that multipathd does not list.
        """
        verdicts = [judge(lun, Facts()) for lun in luns if only in (None, lun.uuid)]
        kernel = await asyncio.to_thread(self._lun.mapped)
        # try the paths that multipathd calls usable, and all paths of a map that only the kernel has
        paths = {wwid: [*(map_.slaves or ())] for wwid, map_ in kernel.items() if only in (None, wwid)}
        paths |= {verdict.map.uuid: _usable_paths(verdict.map) for verdict in verdicts if verdict.map.uuid in paths}
        failed = {verdict.map.uuid for verdict in verdicts if not verdict.active}
        return failed.union(await may_queue(paths, self._lun.completes_io))

    async def _stalled(self, luns: list[Map], queueing: Collection[str] = (), only: str | None = None) -> set[str]:
        """Return the LUNs whose I/O stands still, except those known to be `queueing`. `only` limits it to one LUN."""
        kernel = await asyncio.to_thread(self._lun.mapped)
        devices = {wwid: (map_.dm, *(map_.slaves or ())) for wwid, map_ in kernel.items()}
        devices |= {lun.uuid: (lun.sysfs, *_usable_paths(lun)) for lun in luns}
        watched = {wwid: names for wwid, names in devices.items() if wwid not in queueing and only in (None, wwid)}
        return set(await stalled_luns(self._lun.sysfs, watched))

    async def refuse_queueing(self, wwid: str) -> None:
        """Raise Refused unless a path of the LUN is ready now, and its I/O is not stalled."""
        if await self._queueing(luns := await self._luns(), wwid):
            if await self._rejects(luns, wwid):
                raise Refused(f"LUN {wwid} is unusable on this node: {REJECTS}")
            raise Refused(f"LUN {wwid} has no path that is ready on this node; restore one first")
        if await self._stalled(luns, only=wwid):
            raise Refused(_STALLED.format(wwid))

    async def _rejects(self, luns: list[Map], wwid: str) -> bool:
        """Return whether a path is ready but rejects I/O, because its size is 0 or its max_sectors_kb is too low.

        A refusal then names that cause, instead of asking to restore a path.
        """
        groups = (group for lun in luns if lun.uuid == wwid for group in lun.path_groups)
        ready = [path.dev for group in groups for path in group.paths if path.chk_st == "ready"]
        with contextlib.suppress(CannotTell):
            return bool(await waited(f"LUN {wwid}", partial(self._lun.rejecting, ready), seconds=_ASK_SECONDS))
        return False

    async def refuse_strays(self, *wwids: str) -> None:
        """Raise Refused if a path of these LUNs may lead to another LUN, which a write to the map would destroy."""
        maps = [judge(lun, Facts()).map for lun in await self._luns() if lun.uuid in wwids]
        for map_ in maps:
            for device in _usable_paths(map_):
                await waited(f"LUN {map_.uuid}", partial(self._refuse_stray, device, map_.uuid), seconds=_ASK_SECONDS)

    def _refuse_stray(self, device: str, wwid: str) -> None:
        """Raise Refused if a path names another LUN in reply to INQUIRY, or works but has stopped naming one."""
        answer = self._lun.leads_to(device, wwid)
        if answer not in (None, wwid):
            raise Refused(f"path {device} of LUN {wwid} leads to LUN {answer}; run `pathfleet doctor`")
        # a missing identity is suspect only if the path works and has named its LUN before
        if answer is None and self._lun.was_identified(device, wwid) and self._lun.completes_io(device):
            raise Refused(
                f"path {device} of LUN {wwid} accepts I/O, but no longer identifies its LUN in reply to INQUIRY;"
                " check the LUN's mapping on the array, then try again"
            )

    async def _luns(self) -> list[Map]:
        """Return the maps and the NVMe namespaces. A node with only namespaces needs no multipathd."""
        namespaces = await asyncio.to_thread(self._lun.namespaces)
        try:
            maps = await self._multipathd.maps()
        except NotRunning:
            kernel_maps = await asyncio.to_thread(self._lun.mapped)
            if kernel_maps or not namespaces:  # only multipathd can report the health of maps
                raise
            maps = ()
        mapped = {lun.uuid for lun in maps}
        return [*maps, *(lun for wwid, lun in namespaces.items() if wwid not in mapped)]

    def node(self, device: str) -> Path:
        """Return the device node of `dm-N`, or an absolute path unchanged."""
        return self._lun.node(device)

    async def openers(self, wwid: str) -> MapUse:
        """Return a LUN's map, or its paths without one, and what has them open. Sends no command to a disk."""
        found = await asyncio.to_thread(self._lun.find, wwid)
        if found is None:
            return await asyncio.to_thread(self._use_of_paths, wwid)
        links = await asyncio.to_thread(self._lun.links, (found.device, *(path.device for path in found.paths)))
        return MapUse(found.device, found.size, found.paths, None, await self.holders(found.device), links)

    async def use(self, wwid: str) -> MapUse:
        """Return a LUN's map and users, with its volume groups if it is usable, and otherwise with its stale disks."""
        use = await self.openers(wwid)
        if use.device is None:
            return replace(use, stale=await self._stale(wwid, use.paths, self._lun.is_stale))
        luns = await self._luns()
        if wwid in (queueing := await self._queueing(luns)):
            stale = await self._stale(wwid, use.paths, lambda path: self._lun.is_served(path.device) is False)
            return replace(use, usable=0, stale=stale, rejects=await self._rejects(luns, wwid))
        if wwid in (stalled := await self._stalled(luns, queueing)):
            raise CannotTell(_STALLED.format(wwid))
        # `self.lvm()` would check the paths again. If it then ignored this LUN, that would seem to have no group.
        lvm = self._avoiding(queueing | stalled, luns)
        holders = [*use.holders]
        activated = []
        for group, volume_count in (await lvm.groups_on(wwid)).items():
            if not volume_count:
                holders.append(Holder("empty-group", group, use.device))
                continue
            holders.append(Holder("group", f"{group} ({words.count(volume_count, 'volume')})", use.device))
            # a retirement warns of such a group, because LVM would activate it on a single path
            if not use.users and await lvm.autoactivates(group):
                activated.append(group)
        active = next((judge(lun, Facts()).active for lun in luns if lun.uuid == wwid), None)
        return replace(use, usable=active, holders=tuple(holders), autoactivated=tuple(activated))

    async def _stale(
        self, wwid: str, paths: tuple[PathSeen, ...], is_denied: Callable[[PathSeen], bool]
    ) -> tuple[str, ...]:
        """Return the disks whose target denies the LUN. One that is not ready, or does not respond, is not stale."""

        async def is_stale(path: PathSeen) -> bool:
            with contextlib.suppress(CannotTell):
                return await waited(f"LUN {wwid}", partial(is_denied, path), seconds=_ASK_SECONDS)
            return False

        answers = await asyncio.gather(*map(is_stale, paths))
        return tuple(path.device for path, answer in zip(paths, answers, strict=True) if answer)

    def _use_of_paths(self, wwid: str) -> MapUse:
        """Return the disks of a LUN that has no map, and what holds them."""
        paths = self._lun.paths_of(wwid)
        holders = self._lun.holding(*(path.device for path in paths)) if paths else ()
        return MapUse(None, paths=paths, holders=holders, links=self._lun.links(path.device for path in paths))

    def writes_zeros(self, path: Path) -> bool:
        """Return whether the array behind a device writes zeros without a transfer."""
        return self._lun.writes_zeros(path)

    async def groups(self, wwid: str) -> tuple[str, ...]:
        """Return the volume groups on a LUN's map."""
        return tuple(await (await self.lvm()).groups_on(wwid))

    async def holders(self, device: str) -> tuple[Holder, ...]:
        """Return the users of a namespace or a device-mapper device, or how often it is open if they are hidden."""
        if device.startswith("nvme"):
            return await asyncio.to_thread(self._lun.namespace_users, device)
        users = await asyncio.to_thread(self._lun.users, device)
        if _in_use(users):
            return users
        parts = await asyncio.to_thread(self._lun.partitions, device) if users else ()  # only partitions hold it
        counts = {name: await self._open_count(name) for name in (device, *parts)}
        return (*users, *await asyncio.to_thread(self._hidden_users, device, parts, counts))

    def _hidden_users(self, device: str, parts: tuple[str, ...], counts: Mapping[str, int]) -> tuple[Holder, ...]:
        """Return a placeholder for users that cannot be named, so that an open map does not count as unused.

        There are such users if the kernel's open count of the map or a partition, in `counts`, exceeds what the
        partitions explain.
        """
        for name in (device, *parts):
            known = len(parts) if name == device else 0  # each partition holds its map once
            if (count := counts.get(name, 0) - known) > 0:
                return (self._lun.pool_on(name) or Holder("opened", f"{count} times, by hidden users", name),)
        return ()

    async def all_openers(self) -> UsersByLun:
        """Return the users that `openers` finds, for all LUNs at once. Raises CannotTell."""
        maps = await asyncio.to_thread(self._lun.mapped)
        counts = await self.open_counts() if maps else {}
        return await asyncio.to_thread(self._all_users, {wwid: map_.dm for wwid, map_ in maps.items()}, counts)

    def _all_users(self, maps: Mapping[str, str], counts: Mapping[str, int]) -> UsersByLun:
        """Return the users of these `maps`, which has `dm-N` by WWID, and of the LUNs without a map."""
        namespaces = {wwid: (namespace.sysfs,) for wwid, namespace in self._lun.namespaces().items()}
        devices_by_lun = self._lun.disks() | namespaces | {wwid: (device,) for wwid, device in maps.items()}
        visible = self._lun.users_by_device(device for devices in devices_by_lun.values() for device in devices)
        users_by_lun = {}
        for wwid, devices in devices_by_lun.items():
            holders = tuple(holder for device in devices for holder in visible[device])
            if wwid not in maps:
                users = without_map(holders)
                if not users and wwid in namespaces:
                    users = self._lun.kernel_users(devices[0])
            elif not (users := _in_use(holders)):  # without a visible user, the open counts decide
                parts = self._lun.partitions(maps[wwid]) if holders else ()
                users = self._hidden_users(maps[wwid], parts, counts)
            if users:
                users_by_lun[wwid] = users
        return UsersByLun(users_by_lun)

    async def topology(self) -> str:
        """Return the maps as `multipath -ll` prints them. Raises NotRunning, CannotTell."""
        return await self._multipathd.topology()

    async def count_paths(self) -> PathCounts:
        """Return for each map how many paths the kernel has not failed. This works without multipathd.

        A map with an unreadable status is left out. The status waits for no I/O (`multipath_status`). Raises
        CannotTell.
        """
        if program.is_blocked("dmsetup"):
            raise CannotTell("cannot count the paths of maps; an earlier dmsetup still waits for a device")
        status = await self._dmsetup("status", *dmstatus.ONLY_MAPS)
        if status.code != 0:
            raise CannotTell(f"cannot count the paths of maps; dmsetup printed {status.said}")
        paths_by_name = dmstatus.parse(status.out)
        valid = {}
        for map_ in (await asyncio.to_thread(self._lun.mapped)).values():
            paths = paths_by_name.get(dmstatus.unmangled(map_.name or ""))
            if paths is not None:
                valid[map_.dm] = sum(path.active for path in paths)
        return PathCounts(valid)

    async def open_counts(self) -> dict[str, int]:
        """Return how often each `dm-N` is open. Raises CannotTell."""
        seen = await self._dmsetup("info", "--columns", "--noheadings", "--separator", ":", "-o", "minor,open")
        if seen.code != 0:
            raise CannotTell(f"cannot check which maps are open; dmsetup printed {seen.said}")
        return {f"dm-{minor}": int(count) for minor, count in re.findall(r"([0-9]+): *([0-9]+)", seen.out)}

    async def linear_tables(self) -> str:
        """Return where volumes and partitions lie. Unlike a status, a table waits for no I/O. Raises CannotTell."""
        tables = await self._dmsetup("table", "--target", "linear")
        if tables.code != 0 and not tables.out:  # if a device vanishes meanwhile, it fails but prints all others
            raise CannotTell(f"cannot read the tables of volumes; dmsetup printed {tables.said}")
        return tables.out

    async def has_pool_space(self, number: str) -> bool:
        """Return whether a thin pool has a free block. With `--noflush`, it commits nothing. Raises CannotTell."""
        major, _, minor = number.partition(":")
        status = await self._dmsetup("status", "--noflush", "-j", major, "-m", minor)
        blocks = re.search(r" thin-pool \d+ \d+/\d+ (?P<used>\d+)/(?P<total>\d+) ", status.out)
        if blocks is None:
            raise CannotTell(f"cannot read the space of the thin pool {number}; dmsetup printed {status.said}")
        return int(blocks["used"]) < int(blocks["total"])

    async def opened(self) -> Opened:
        """Return the maps that are open, by the kernel's counts. Raises CannotTell."""
        counts = await self.open_counts()

        def is_open(device: str) -> bool:
            parts = self._lun.partitions(device) if counts.get(device) else ()  # each holds its map once
            return counts.get(device, 0) > len(parts) or any(map(counts.get, parts))

        def find() -> Opened:
            return Opened(tuple(wwid for wwid, map_ in self._lun.mapped().items() if is_open(map_.dm)))

        return await asyncio.to_thread(find)

    async def _open_count(self, device: str) -> int:
        """Return how often one `dm-N` is open. Raises CannotTell."""
        major, minor = await asyncio.to_thread(self._lun.number, device)
        seen = await self._dmsetup("info", "--columns", "--noheadings", "-o", "open", "-j", major, "-m", minor)
        count = seen.out.strip()
        if seen.code != 0 or not count.isdigit():
            raise CannotTell(f"cannot check whether {device} is open; dmsetup printed {seen.said}")
        return int(count)

    async def verdict(self, wwid: str) -> Verdict | None:
        """Return the health of a map, None if multipathd has none. Raises NotRunning, CannotTell."""
        return next((judge(lun, Facts()) for lun in await self._luns() if lun.uuid == wwid), None)

    async def found(self, wwid: str) -> FoundMap:
        """Return a LUN's map. Raises NotFound."""
        found = await asyncio.to_thread(self._lun.find, wwid)
        if found is None:
            raise NotFound(f"LUN {wwid} has no map on this node; `pathfleet maps` lists the maps")
        return found

    async def discover(self, *, dry_run: bool = False) -> Discovered:
        """Look for new LUNs on all adapters in parallel. One that does not respond becomes a remark."""
        controllers = await asyncio.to_thread(self._lun.controllers)
        adapters = await asyncio.to_thread(self._lun.adapters) | controllers
        names = tuple(f"{name} ({transport})" for name, transport in adapters.items())
        if dry_run:
            return Discovered(names)
        before = await asyncio.to_thread(self._lun.disks)
        scans = (_error_text(f"adapter {name}", partial(self._lun.scan, name), _DISCOVER_SECONDS) for name in adapters)
        remarks = await asyncio.gather(*scans)
        if controllers:
            await asyncio.sleep(_NVME_SCAN_SECONDS)
        return Discovered(names, await asyncio.to_thread(self._luns_after_scan, before), tuple(filter(None, remarks)))

    def _luns_after_scan(self, before: Mapping[str, Collection[str]]) -> tuple[SeenLun, ...]:
        """Return the LUNs that the node sees now. What is not among the disks from `before` the scan is new."""
        native_paths = {wwid: len(namespace.paths) for wwid, namespace in self._lun.namespaces().items()}
        maps = {*self._lun.mapped(), *native_paths}
        luns = []
        for wwid, names in self._lun.disks().items():
            path = self._lun.path(names[0])
            count = native_paths.get(wwid, len(names))
            lun = SeenLun(wwid, path.size, paths=count, has_map=wwid in maps, new=wwid not in before, hctl=path.hctl)
            new_paths = 0 if lun.new else len(set(names).difference(before[wwid]))
            luns.append(replace(lun, model=self._lun.model(path.device), new_paths=new_paths))
        return tuple(luns)

    async def rescan(self, wwid: str) -> Paths:
        """Reread the size of every path from the array."""
        found = await self.found(wwid)
        if not found.paths:
            raise Refused(f"the map of LUN {wwid} has no paths; restore one first")
        names = [path.device for path in found.paths]
        late = f"not all of the paths {' '.join(names)} were rescanned within {_RESCAN_SECONDS:g} s"
        async with deadline(
            _RESCAN_SECONDS, CannotTell(f"{late}; see `pathfleet maps` for paths that do not respond")
        ):
            remarks = await self._rescan_paths(wwid, names)
        if found.native:
            await asyncio.sleep(_NVME_SCAN_SECONDS)
            verdict = await self.verdict(wwid)
            if verdict is None or verdict.active < verdict.total:  # the kernel skips them without an error
                remarks += ("some paths are not usable; see `pathfleet maps`",)
        return Paths(await asyncio.to_thread(lambda: tuple(map(self._lun.path, names))), remarks)

    async def _rescan_paths(self, wwid: str, names: list[str]) -> tuple[str, ...]:
        """Rescan the paths, some at a time. Return a remark for each one that failed."""
        at_once = asyncio.Semaphore(_AT_ONCE)

        async def rescan(name: str) -> str | None:
            async with at_once:
                return await _error_text(f"LUN {wwid}", partial(self._lun.rescan, name), _RESCAN_SECONDS)

        return tuple(filter(None, await asyncio.gather(*map(rescan, names))))

    async def resize_map(self, wwid: str) -> Sizes:
        """Grow a map to the common size of its paths."""
        found = await self.found(wwid)
        sizes = {path.size for path in found.paths}
        if len(sizes) != 1 or None in sizes:
            shown = sizes_of({path.device: path.size for path in found.paths}) or "none"
            raise Refused(f"the paths of LUN {wwid} differ in size ({shown}): rescan them, and check the array")
        (wanted,) = sizes
        if found.size is None or wanted is None or wanted < found.size:
            of_map, of_paths = size_texts(found.size, wanted)
            raise Refused(f"the map of LUN {wwid} has {of_map} and its paths {of_paths}; maps cannot shrink")
        if wanted > found.size and found.native:
            raise Refused(f"namespace {wwid} has not followed the size of its paths yet; try again")
        if wanted > found.size:
            # for this, the kernel turns queueing off (dm-mpath.c, multipath_presuspend), so waiting I/O would fail
            await self.refuse_queueing(wwid)
            await self._command(f"resize map {named(found.name)}", f"cannot grow the map of LUN {wwid}")
            await self._wait_until(
                lambda: self._size_of(wwid) == wanted, f"the map of LUN {wwid} did not grow to {wanted}"
            )
        return Sizes(found.size, wanted)

    def _size_of(self, wwid: str) -> int | None:
        found = self._lun.find(wwid)
        return found.size if found else None

    async def resize_disk(self, wwid: str) -> Sizes:
        """Grow LVM's physical volume to the size of its map. Returns sizes of 0 without one."""
        await self.found(wwid)
        await self.refuse_queueing(wwid)
        await self.refuse_strays(wwid)
        lvm = await self.lvm()
        # this report reads the same LUNs as `pvresize`, so if one hangs, it does so without holding LVM's lock
        before = await lvm.disks(wwid)
        if not before:
            return Sizes(0, 0)
        await lvm.resize_disk(wwid)
        after = await lvm.disks(wwid)
        return Sizes(before[0].size, after[0].size if after else before[0].size, before[0].group)

    async def flush(self, wwid: str) -> Paths:
        """Remove an unused map. No I/O is queued in it, because that would keep the device open."""
        found = await asyncio.to_thread(self._lun.find, wwid)
        if found is None:
            return Paths((), (f"LUN {wwid} had no map",))
        if found.native:
            raise Refused(f"LUN {wwid} is an NVMe namespace, which has no map to flush")
        use = await self.openers(wwid)
        if use.users:
            raise Busy(f"LUN {wwid} is in use by {listed(use.users)}; stop that first")
        self._remember_flushed(wwid, found.paths)
        await self._command(f"del map {named(found.name)}", f"cannot remove the map of LUN {wwid}")
        await self._wait_until(lambda: self._lun.find(wwid) is None, f"the map of LUN {wwid} still exists")
        return Paths(found.paths)

    def _remember_flushed(self, wwid: str, paths: tuple[PathSeen, ...]) -> None:
        """Keep the paths of a flushed map, so that `delete_paths` can delete those whose WWID is unreadable."""
        self._flushed.pop(wwid, None)
        self._flushed[wwid] = frozenset((path.device, path.hctl) for path in paths)
        if len(self._flushed) > _FLUSHED:
            del self._flushed[next(iter(self._flushed))]

    async def delete_paths(self, wwid: str, named: tuple[PathSeen, ...]) -> Paths:
        """Delete path devices without a map; return the deleted ones, and why others stay."""
        if await asyncio.to_thread(self._lun.find, wwid) is not None:
            raise Busy(f"LUN {wwid} has a map; flush it first")
        known = await asyncio.to_thread(self._lun.paths_of, wwid)
        gone, remarks = [], []
        for path in {path.device: path for path in (*named, *known)}.values():
            remark = await waited(f"LUN {wwid}", partial(self._delete_path, path, wwid), seconds=_DELETE_SECONDS)
            if remark is None:
                gone.append(path)
            else:
                remarks.append(remark)
        # another LUN can get the same names later
        self._flushed.pop(wwid, None)
        return Paths(tuple(gone), tuple(remarks))

    def _delete_path(self, path: PathSeen, wwid: str) -> str | None:
        was_in_flushed_map = (path.device, path.hctl) in self._flushed.get(wwid, ())
        return self._lun.delete(path, wwid, seen=was_in_flushed_map)

    async def wait_for(self, wwid: str, seconds: float) -> MapUse:
        """Wait for a map with a usable path and its link in /dev/disk/by-id."""
        end = time.monotonic() + seconds
        while True:
            found = await asyncio.to_thread(self._lun.find, wwid)
            verdict = await self.verdict(wwid) if found else None
            if found and verdict and verdict.active and await asyncio.to_thread(self._lun.link, wwid, found.device):
                return MapUse(found.device, found.size, found.paths, verdict.active)
            if time.monotonic() >= end:
                break
            await asyncio.sleep(_AGAIN_SECONDS)
        if not found:
            lack = "map"
        elif not (verdict and verdict.active):
            lack = "usable path"
        else:
            lack = volumes.map_path(wwid, native=found.native)
        raise CannotTell(
            f"LUN {wwid} has no {lack} on this node after {seconds:g} s; check that it is allowed (`pathfleet config"
            " lun list`), and that the array maps it to this node"
        )

    async def _command(self, command: str, failure: str) -> None:
        """Send a command to multipathd. Error replies differ between versions; `ok` or nothing is success."""
        reply = (await self._multipathd.ask(command)).decode(errors="replace").strip()
        if "in use" in reply:
            raise Busy(f"{failure}: multipathd reports that it is in use")
        if reply not in ("ok", ""):
            raise Refused(f"{failure}: multipathd replied {reply[:200]!r} to `{command}`; see its log")

    async def _wait_until(self, is_done: Callable[[], bool], failure: str) -> None:
        """Wait until the kernel shows a change that multipathd has confirmed. Raises CannotTell."""
        end = time.monotonic() + self._settle_seconds
        while not await asyncio.to_thread(is_done):
            if time.monotonic() >= end:
                raise CannotTell(f"{failure} {self._settle_seconds:g} s after multipathd replied ok")
            await asyncio.sleep(_AGAIN_SECONDS)


def listed(users: tuple[Holder, ...]) -> str:
    """Return the users of a device as text."""
    return "; ".join(map(str, users))
