"""Collect the facts about this node's multipathing that the doctor needs.

Changes nothing. Without root, LVM and multipath's `wwids` file stay unread. Everything unread is listed as unexamined.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import reservations
from pathfleet.core.config.effective import of_text
from pathfleet.core.facts import ConfFile, Lvm, MapFacts, NodeFacts, Unexamined, without_keys
from pathfleet.core.paths.health import Facts, KernelMap, flags, judge
from pathfleet.core.paths.maps import Daemon, Map
from pathfleet.errors import CannotTell, NotInstalled, NotRunning
from pathfleet.system import examine_disks, examine_lvm, nvme, program, wwids
from pathfleet.system.multipathd import Multipathd
from pathfleet.system.program import Runner
from pathfleet.system.sysfs import MapDevice, Sysfs

SYSFS = Path("/sys")
#: Longer files are no multipath configuration.
_FILE_LIMIT = 256 * 1024
_FILES_LIMIT = 100
#: multipathd may list a new kernel map only after this time.
_SETTLE_SECONDS = 1.0
#: The deadline for all replies of multipathd together.
_ASK_SECONDS = 6.0
#: The maximum duration of an examination.
LIMIT_SECONDS: Final = 20.0


async def examine(
    node: str,
    *,
    multipathd: Multipathd,
    sysfs: Path = SYSFS,
    run: Runner | None = program.ended,
    lvm: Path | None = None,
    settle_seconds: float = _SETTLE_SECONDS,
    ask_seconds: float = _ASK_SECONDS,
    wall_clock: Callable[[], float] = time.time,
) -> NodeFacts:
    """Return the current facts. A problem on the node becomes a fact, never an error.

    Reads the node's files next to `sysfs`, so a file system mounted elsewhere works as a whole. Runs LVM through
    `run`, and only if `sysfs` is this machine's or `lvm` names a program.
    """
    daemon = await _daemon(multipathd, ask_seconds)
    kernel = await asyncio.to_thread(_look, Sysfs(sysfs), daemon.maps or ())
    if daemon.maps is not None and kernel.maps and kernel.maps.keys() - {map_.uuid for map_ in daemon.maps}:
        await asyncio.sleep(settle_seconds)
        daemon = await _daemon(multipathd, ask_seconds)
        kernel = await asyncio.to_thread(_look, Sysfs(sysfs), daemon.maps or ())
    maps = _maps(daemon.maps, kernel)
    subsystems = await asyncio.to_thread(nvme.subsystems, Sysfs(sysfs))
    found, why_not = await _lvm(maps, [wwid for each in subsystems for wwid in each.unusable], sysfs, run, lvm)
    files = await asyncio.to_thread(_files, sysfs.parent)
    disks, why_no_disks = await asyncio.to_thread(examine_disks.disks, sysfs, kernel.maps or {}, kernel.targets)
    unexamined = [*daemon.unexamined, *files.unexamined]
    unexamined += [Unexamined("LVM", why_not)] if why_not else []
    unexamined += [Unexamined("disks", why) for why in why_no_disks]
    checksums = await asyncio.to_thread(_key_checksums, daemon, sysfs.parent, unexamined)
    return NodeFacts(
        node,
        int(wall_clock()),
        daemon.word,
        daemon.reason,
        daemon.version,
        maps,
        disks,
        found,
        files.files,
        files.wwids,
        daemon.effective and without_keys(daemon.effective),
        tuple(replace(each, node=node) for each in unexamined),
        key_checksums=checksums,
        subsystems=subsystems,
    )


class _Reply(Struct, frozen=True):
    """The state of multipathd. `maps` is None if it does not reply."""

    word: str
    reason: str | None = None
    maps: tuple[Map, ...] | None = None
    version: str | None = None
    effective: str | None = None
    unexamined: tuple[Unexamined, ...] = ()


async def _daemon(multipathd: Multipathd, seconds: float) -> _Reply:
    end = asyncio.get_running_loop().time() + seconds

    def left() -> float:
        return max(0.0, end - asyncio.get_running_loop().time())

    try:
        maps = await multipathd.maps(deadline_seconds=seconds / 2)
        version = await multipathd.version(deadline_seconds=left())
    except NotInstalled as error:
        return _Reply(Daemon.NOT_INSTALLED.value, str(error))
    except NotRunning as error:
        return _Reply(Daemon.NOT_RUNNING.value, str(error))
    except CannotTell as error:
        return _Reply(Daemon.NOT_RESPONDING.value, str(error), unexamined=(Unexamined("multipathd", str(error)),))
    try:
        effective = await multipathd.effective(deadline_seconds=left())
    except (CannotTell, NotRunning) as error:
        why = Unexamined("the effective configuration", str(error))
        return _Reply(Daemon.RUNNING.value, None, maps, version, None, (why,))
    return _Reply(Daemon.RUNNING.value, None, maps, version, effective)


def _key_checksums(daemon: _Reply, root: Path, unexamined: list[Unexamined]) -> dict[str, str]:
    if daemon.effective is None or reservations.KEYWORD not in daemon.effective:
        return {}
    keys = reservations.of_luns(of_text(daemon.effective), (map_.uuid for map_ in daemon.maps or ()))
    stored = _text(root / "etc/multipath/prkeys", unexamined) if reservations.FROM_FILE in keys.values() else None
    return reservations.checksums(keys, stored or "")


class _Kernel(Struct, frozen=True):
    """The kernel's maps by WWID (None if unreadable), the facts about them, and the target port of each path."""

    maps: dict[str, MapDevice] | None
    facts: Facts
    targets: dict[str, str]


def _look(sysfs: Sysfs, listed: Iterable[Map]) -> _Kernel:
    kernel = sysfs.multipath_maps()
    of_daemon = {path.dev for map_ in listed for group in map_.path_groups for path in group.paths}
    slaves = {device for map_ in (kernel or {}).values() for device in map_.slaves or ()}
    ports = sysfs.ports(of_daemon | slaves)
    names = {map_.sysfs for map_ in listed} | {map_.dm for map_ in (kernel or {}).values()}
    sizes = {name: size for name in names if (size := sysfs.size_bytes(name)) is not None}
    counts = {wwid: KernelMap(len(map_.slaves or ())) for wwid, map_ in (kernel or {}).items()}
    targets = {device: port.target for device, port in ports.items() if port.target}
    return _Kernel(kernel, Facts(sizes=sizes, ports=ports, kernel=counts), targets)


def _maps(listed: tuple[Map, ...] | None, kernel: _Kernel) -> tuple[MapFacts, ...] | None:
    """Return the maps of multipathd and of the kernel, or None if both are unreadable."""
    if listed is None and kernel.maps is None:
        return None
    of_kernel = kernel.maps or {}
    known = {map_.uuid for map_ in listed or ()}
    found = [_listed(map_, kernel, of_kernel.get(map_.uuid)) for map_ in listed or () if map_.uuid]
    for wwid, device in of_kernel.items():
        if wwid not in known:
            slaves = device.slaves or ()
            found.append(
                MapFacts(
                    wwid,
                    device.name or wwid,
                    device.dm,
                    kernel.facts.sizes.get(device.dm),
                    slaves,
                    None if listed is None else False,
                    0,
                    len(slaves),
                    () if listed is None else ("unmanaged",),
                )
            )
    return tuple(sorted(found, key=lambda map_: map_.wwid))


def _listed(map_: Map, kernel: _Kernel, device: MapDevice | None) -> MapFacts:
    verdict = judge(map_, kernel.facts)
    queues = map_.queueing == "on" or (map_.queueing in ("-", "") and "queue_if_no_path" in map_.features)
    return MapFacts(
        map_.uuid,
        map_.name or map_.uuid,
        map_.sysfs or None,
        verdict.size,
        (device.slaves if device else None) or (),
        True,
        verdict.active,
        verdict.total,
        tuple(flag.value for flag in flags(verdict, kernel.facts)),
        queues,
    )


async def _lvm(
    maps: tuple[MapFacts, ...] | None, unusable: list[str], sysfs: Path, run: Runner | None, lvm: Path | None
) -> tuple[Lvm | None, str | None]:
    """Return LVM's view or the reason why it is unexamined. Returns neither if LVM is not installed."""
    if lvm is None and sysfs != SYSFS:
        return None, None
    if run is None:
        return None, "storage tasks are turned off on this node (`storage-tasks`)"
    if maps is None:
        return None, "the maps are unknown, and LVM would hang on a map without paths"
    # LVM would hang in the kernel on a map that queues I/O, and nothing could stop it
    if any(map_.listed is None for map_ in maps):
        return None, "multipathd does not respond, and LVM would hang on a map without a usable path"
    waiting = [map_.wwid for map_ in maps if map_.listed and not map_.paths_active] + unusable
    if waiting:
        return None, f"LVM would hang because {', '.join(waiting[:3])} has no usable path"
    return await examine_lvm.view(run, lvm)


class _Files(Struct, frozen=True):
    files: tuple[ConfFile, ...]
    wwids: tuple[str, ...] | None
    unexamined: tuple[Unexamined, ...]


def _files(root: Path) -> _Files:
    """Return multipath's files in the order in which multipathd reads them, and the LUNs in its `wwids` file."""
    directory = root / "etc/multipath/conf.d"
    unexamined: list[Unexamined] = []
    try:
        drop_ins = [name for name in os.listdir(directory) if name.endswith(".conf")]  # noqa: PTH208 - bytes' order
    except FileNotFoundError:
        drop_ins = []
    except OSError as error:
        drop_ins = []
        unexamined.append(Unexamined(str(directory), error.strerror or str(error)))
    paths = [root / "etc/multipath.conf", *(directory / name for name in sorted(drop_ins, key=os.fsencode))]
    found: list[ConfFile] = []
    for path in paths[:_FILES_LIMIT]:
        text = _text(path, unexamined)
        if text is not None:
            found.append(ConfFile(f"/{path.relative_to(root)}", without_keys(text)))
    listed = _text(root / "etc/multipath/wwids", unexamined)
    allowed = None if listed is None else tuple(sorted(wwids.entries(listed.encode(errors="replace"))))
    return _Files(tuple(found), allowed, tuple(unexamined))


def _text(path: Path, unexamined: list[Unexamined]) -> str | None:
    try:
        with path.open("rb") as file:
            content = file.read(_FILE_LIMIT + 1)
    except FileNotFoundError:
        return None
    except OSError as error:
        unexamined.append(Unexamined(str(path), error.strerror or str(error)))
        return None
    if len(content) > _FILE_LIMIT:
        unexamined.append(Unexamined(str(path), f"larger than {_FILE_LIMIT // 1024} KiB"))
        return None
    return content.decode(errors="replace")
