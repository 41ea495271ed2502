"""Keep the names of this node's maps while it applies a configuration, and read what a change affects."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Collection, Mapping
from functools import cache
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.atomic_files import told
from pathfleet.core.config import map_names, proxmox
from pathfleet.core.config.language import fatal
from pathfleet.core.config.language.effective import merged
from pathfleet.core.config.node_setup import DropIns, Paths, Seen, Setup
from pathfleet.core.config.releases import releases
from pathfleet.core.config.render import Wanted
from pathfleet.core.config.rollout.applied import Kept
from pathfleet.core.config.rollout.map_changes import queued, some
from pathfleet.core.facts.disks import Disks
from pathfleet.core.facts.node_facts import NodeFacts, without_keys
from pathfleet.core.maps.maps import Map
from pathfleet.core.maps.timers import Timers
from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.errors import CannotTell, NotRunning
from pathfleet.executor.config import stranded_maps, waiting_io
from pathfleet.system.facts import examine_disks
from pathfleet.system.maps import udev
from pathfleet.system.maps.dropins import TRIAL, Files
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import MapDevice, Sysfs
from pathfleet.system.maps.wwids import Wwids
from pathfleet.system.traffic.counters import Counters

_BINDINGS = "bindings"
_ReadTimers = Callable[[str], Timers]


class Named(Struct, frozen=True):
    """The wanted configuration with the names that stay. `maps`: the required name of each current map."""

    wanted: Wanted
    maps: Mapping[str, str]


class Naming:
    """The map names on this node. All methods raise DiskTrouble."""

    def __init__(self, files: Files, sysfs: Sysfs) -> None:
        self._files = files
        self._sysfs = sysfs

    def named(self, wanted: Wanted, owned: Collection[str], version: str | None = None) -> Named:
        """Return the wanted configuration with aliases that keep the names of maps, except for confirmed renames.

        `owned`: the LUNs that pathfleet allowed on this node. `version`: that of multipath-tools, if it runs. Raises
        CannotTell.
        """
        current = seen(self._files, self._sysfs, version or self._files.journal().version)
        gone = map_names.let_go(current, owned, wanted.wwids)
        names = map_names.after(current, wanted.drop_ins, confirmed=wanted.renames, gone=gone)
        after = {wwid: new for wwid, (_, new) in names.renamed.items() if wwid in current.maps}
        return Named(_with_names_file(wanted, map_names.render(names.pins)), {**current.maps, **after})

    def complete(self, wanted: Wanted, owned: Collection[str]) -> bool:
        """Return whether the names need no apply: their drop-in is not edited, and no confirmed rename is due."""
        applied = self._files.journal().applied
        on_disk = self._files.on_disk().names
        if on_disk != (applied.names if applied else None):
            return False
        pins = map_names.pinned(on_disk) if wanted.renames else {}  # the old names that the drop-in preserves
        may_have_due_rename = any(pins.get(wwid) == old for wwid, (old, _) in wanted.renames.items())
        if not may_have_due_rename:
            return True
        try:
            return self.named(wanted, owned).wanted.drop_ins.names == on_disk
        except CannotTell:  # no rename is possible now
            return True

    def kept(self) -> tuple[Kept, ...]:
        """Return the maps that keep an old name instead of their configured alias, for the report of the node."""
        drop_ins = self._files.on_disk()
        if not drop_ins.names:
            return ()
        aliases = map_names.given(drop_ins)
        pins = map_names.pinned(drop_ins.names)  # by WWID, the name that the node has fixed
        if (maps := self._sysfs.multipath_maps()) is not None:
            # a LUN of other nodes is pinned to its WWID if its alias is taken here, but it has no map to rename
            pins = {wwid: name for wwid, name in pins.items() if name != wwid or wwid in maps}
        return tuple(Kept(wwid, name, aliases[wwid]) for wwid, name in pins.items() if aliases.get(wwid, name) != name)


def without(wanted: Wanted, gone: Collection[str]) -> Wanted:
    """Return the wanted configuration without the names of removed maps."""
    pins = map_names.pinned(wanted.drop_ins.names)
    return _with_names_file(wanted, map_names.render({wwid: name for wwid, name in pins.items() if wwid not in gone}))


def _with_names_file(wanted: Wanted, text: str | None) -> Wanted:
    return replace(wanted, drop_ins=replace(wanted.drop_ins, names=text))


def seen(files: Files, sysfs: Sysfs, version: str | None = None) -> Seen:
    """Return the kernel's map names, and the files that decide names. Raises DiskTrouble, CannotTell."""
    kernel = sysfs.multipath_maps()
    maps = {wwid: device.name for wwid, device in (kernel or {}).items() if device.name}
    if kernel is None or len(maps) != len(kernel):
        raise CannotTell("cannot read the names of all maps from /sys/block")
    earlier, later = _local(files)
    # Releases before 0.9.7 can move the bindings with `bindings_file`. That counts only in the node's own files: in
    # those that users other than root write, it could name any file.
    own = merged(text for path, text in (earlier | later).items() if path.name not in (*proxmox.DROP_INS, TRIAL))
    bindings = _parse_bindings(_text(files.root / _BINDINGS) or "", version)
    if moved := own.get(("defaults", "bindings_file")):
        bindings |= _parse_bindings(_text(Path(moved)) or "", version)
    return Seen(
        maps=maps,
        bindings=bindings,
        others=sysfs.other_mapped_names(),
        earlier=tuple(earlier.values()),
        later=tuple(later.values()),
        ours=files.on_disk(),
        paths=_names(*earlier, *later),
    )


def why_not_reconfigure(files: Files, ours: DropIns, version: str | None) -> str | None:
    """Return the local lines that stop or hang multipathd with these drop-ins, None if none do. Raises DiskTrouble."""
    found = fatal.lines(_with_files(ours, files), ours, version)
    return f"{some(found)}; correct this before multipathd restarts" if found else None


def _with_files(ours: DropIns, files: Files) -> Seen:
    """Return these drop-ins between the local files, without maps."""
    earlier, later = _local(files)
    return Seen({}, earlier=(*earlier.values(),), later=(*later.values(),), ours=ours, paths=_names(*earlier, *later))


def _local(files: Files) -> list[dict[Path, str]]:
    """Return the texts of the files before pathfleet's, and of those after them."""
    return [{path: text for path in paths if (text := _text(path))} for paths in files.others()]


def _names(*paths: Path) -> tuple[str, ...]:
    return tuple(str(path).encode(errors="replace").decode() for path in paths)


def _text(path: Path) -> str | None:
    with told(path, "read"):
        try:
            return path.read_text("utf-8", errors="replace")
        except FileNotFoundError:
            return None


def _parse_bindings(text: str, version: str | None) -> dict[str, str]:
    """Return the names by WWID in a bindings file, as this version of multipathd reads it.

    The first line of a LUN counts, and since 0.9.7 its lowest name (add_binding).
    """
    lines = (line.partition("#")[0].split() for line in text.splitlines())
    bindings = [words for words in lines if len(words) > 1]
    release, _ = releases([version or ""])
    if release and release >= (0, 9, 7):
        bindings.sort(key=lambda words: (len(words[0]), words[0]))
    return {wwid: name for name, wwid, *_ in reversed(bindings)}


async def read_setup(
    multipathd: Multipathd,
    files: Files,
    wwids: Wwids,
    sysfs: Sysfs,
    task: ReadSetup,
    *,
    root: Path,
    read_timers: _ReadTimers | None = None,
) -> Setup:
    """Return the node's maps, disks, allowed LUNs and files. `root`: sysfs. Raises DiskTrouble, CannotTell."""
    if task.only_files:
        return Setup(_without_keys(await asyncio.to_thread(lambda: _with_files(files.on_disk(), files))))
    listed, owned = await asyncio.to_thread(lambda: (wwids.listed(), wwids.owned()))
    maps: tuple[Map, ...] = ()
    effective = version = None
    protocols: dict[str, str] = {}
    try:
        maps, effective = await multipathd.maps(), without_keys(await multipathd.effective())
        version = await multipathd.version()
        protocols = await multipathd.protocols()
    except (NotRunning, CannotTell):
        pass  # the files show what it will use
    current = await asyncio.to_thread(seen, files, sysfs, version)
    in_kernel = await asyncio.to_thread(sysfs.multipath_maps) or {}
    luns, disks = await asyncio.to_thread(examine_disks.without_maps, root, in_kernel)
    bare = Disks(NodeFacts("", 0, disks=disks))
    read_timers = _once_per_session(read_timers or Counters(sysfs).timers, sysfs)
    return Setup(
        names=_without_keys(current),
        listed=tuple(sorted(listed)),
        owned=tuple(sorted(owned)),
        luns=luns,
        arrays={map_.uuid: (map_.vend.strip(), map_.prod.strip()) for map_ in maps},
        effective=effective,
        version=version,
        revisions={map_.uuid: map_.revision for map_ in maps if map_.revision},
        paths=await asyncio.to_thread(_paths, sysfs, in_kernel, protocols),
        stranded=await asyncio.to_thread(stranded_maps.among, maps, sysfs),
        bare={wwid: bare.candidates(wwid) for wwid in bare.luns},
        timers=await asyncio.to_thread(lambda: {map_.uuid: _timers(map_, read_timers) for map_ in maps}),
        queued=(*queued(maps), *await waiting_io.about_to_queue(maps, sysfs)),
        stalled=await waiting_io.blocking_a_reload(maps, sysfs),
        command_timeouts=await asyncio.to_thread(lambda: {map_.uuid: _command_timeouts(map_, sysfs) for map_ in maps}),
    )


def _command_timeouts(map_: Map, sysfs: Sysfs) -> list[str]:
    texts = {sysfs.text(f"block/{path.dev}/device/timeout") for group in map_.path_groups for path in group.paths}
    return sorted(filter(None, texts))


def _once_per_session(read_timers: _ReadTimers, sysfs: Sysfs) -> _ReadTimers:
    """Wrap `read_timers` so that it reads only one disk of each iSCSI session or FC port, whose disks share timers."""
    first: dict[str, str] = {}
    cached = cache(read_timers)

    def read(device: str) -> Timers:
        transport, parent = sysfs.parent_of(device) or (None, "")
        return cached(first.setdefault(parent, device) if transport in ("fc", "iscsi") else device)

    return read


def _timers(map_: Map, read_timers: _ReadTimers) -> list[dict[str, float | None]]:
    """Return the timeouts of a map's paths, from which a plan predicts failover times. None is a timer that is off."""
    paths: list[dict[str, float | None]] = []
    for device in (path.dev for group in map_.path_groups for path in group.paths):
        timers = {name: seconds if seconds < math.inf else None for name, seconds in read_timers(device).items()}
        if paths.count(timers) < 2:  # two equal paths show that a failover is possible, and more add nothing
            paths.append(timers)
    return paths


def _paths(sysfs: Sysfs, maps: Mapping[str, MapDevice], protocols: Mapping[str, str]) -> tuple[Paths, ...]:
    """Return the paths of the kernel's maps, so that a plan can tell whether a new blacklist hides them.

    They are grouped by what else a blacklist can match: their protocol and the names of their udev properties.
    """
    alike: dict[tuple[str | None, tuple[str, ...] | None], dict[str, tuple[str, ...]]] = {}
    for wwid, map_ in maps.items():
        for device in map_.slaves or ():
            properties = udev.names(udev.record(sysfs, f"block/{device}"))
            devices = alike.setdefault((protocols.get(device), properties), {})
            devices[wwid] = (*devices.get(wwid, ()), device)
    return tuple(Paths(devices, *shared) for shared, devices in alike.items())


def _without_keys(files: Seen) -> Seen:
    """Return the files without reservation keys, which must not leave the node."""
    earlier, later = (tuple(map(without_keys, texts)) for texts in (files.earlier, files.later))
    baseline, overrides = (text and without_keys(text) for text in (files.ours.baseline, files.ours.overrides))
    return replace(
        files, earlier=earlier, later=later, ours=replace(files.ours, baseline=baseline, overrides=overrides)
    )
