"""Check whether new settings would fail waiting I/O or hang multipathd. The preview makes the same decision.

multipathd applies `no_path_retry` to all maps at a reconfigure and at its start (set_no_path_retry).
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from pathfleet.atomic_files import DiskTrouble
from pathfleet.core.config import effects
from pathfleet.core.config.effects import Configured
from pathfleet.core.config.language.effective import merged
from pathfleet.core.config.node_setup import DropIns, Seen, Setup
from pathfleet.core.config.rollout import map_changes
from pathfleet.core.maps.maps import Map
from pathfleet.errors import CannotTell, NotRunning
from pathfleet.executor.config import naming, stranded_maps, waiting_io
from pathfleet.system.maps.dropins import Files
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs

#: Returns the names of the kernel's maps that have queueing turned on. Raises CannotTell.
QueueingMaps = Callable[[], Awaitable[Collection[str]]]

#: A wrong value fails paths that work.
_PATH_KEYWORDS: Final = frozenset(("path_checker", "detect_checker", "checker_timeout", "hardware_handler"))


async def why_wait(
    multipathd: Multipathd,
    files: Files,
    sysfs: Sysfs,
    maps: Collection[Map],
    new: DropIns,
    *,
    leaving: Collection[str] = (),
    is_trial: bool = False,
) -> str | None:
    """Return why the `new` drop-ins must wait, because they could fail waiting I/O or hang multipathd. Else None.

    The LUNs that are `leaving` the allowlist lose their queueing. `is_trial`: `new` is a temporary file that replaces
    none and outranks all. Raises NotRunning, CannotTell, DiskTrouble.
    """
    if why := map_changes.why_not_reload(await waiting_io.blocking_a_reload(maps, sysfs)):
        return why
    stalled = await waiting_io.about_to_queue(maps, sysfs)
    if names := [map_.name for map_ in maps if map_.uuid in stalled and map_.uuid in leaving]:
        return map_changes.waiting_io_at_risk(names, "this change")
    waiting = (*map_changes.queued(maps), *stalled)
    if not waiting:
        return None
    seen = await asyncio.to_thread(naming.seen, files, sysfs)
    if is_trial:
        seen = replace(seen, ours=DropIns(), later=())
    names = await _endangered(_setup(seen, maps, waiting, await multipathd.effective()), seen.ours, new)
    return map_changes.waiting_io_at_risk(names, "this change") if names else None


async def why_wait_for_start(
    queueing_maps: QueueingMaps | None, files: Files, sysfs: Sysfs, new: DropIns, leaving: Collection[str]
) -> str | None:
    """Return why the `new` drop-ins must wait until multipathd runs, or None. Raises CannotTell, DiskTrouble."""
    waiting = await _may_wait_at_start(queueing_maps, sysfs)
    if not waiting:
        return None
    seen = await asyncio.to_thread(naming.seen, files, sysfs)
    names = {seen.maps.get(wwid, wwid) for wwid in waiting if wwid in leaving}
    names.update(await _endangered(Setup(seen, queued=waiting), seen.ours, new))
    if not names:
        return None
    return (
        "multipathd is not running, and its start with this change can fail queued I/O of"
        f" {map_changes.some(sorted(names))}; if a map has no disk left, reconnect one, then run"
        " `systemctl start multipathd`"
    )


async def _may_wait_at_start(queueing_maps: QueueingMaps | None, sysfs: Sysfs) -> tuple[str, ...]:
    """Return the WWIDs of the maps that can have queued I/O when multipathd starts.

    A clean stop turns queueing off (queue_without_daemon), but a crash does not, and paths can fail until the start.
    """
    maps = await asyncio.to_thread(sysfs.multipath_maps) or {}
    if maps and queueing_maps:
        with suppress(CannotTell):  # without storage tasks, the executor cannot query device-mapper
            names = await queueing_maps()
            return tuple(wwid for wwid, map_ in maps.items() if map_.name in names)
    return await waiting_io.standing_still(maps, sysfs)


async def why_not_reread(
    multipathd: Multipathd, files: Files, sysfs: Sysfs, *, undone: str | None = None, is_rollback: bool = False
) -> str | None:
    """Return why multipathd must not read the current files, which would endanger waiting I/O. None if it can.

    `undone` has the settings that it still uses, by default those of a postponed rollback.
    """
    if why := await stranded_maps.why_wait(multipathd, sysfs, is_rollback=is_rollback):
        return why
    try:
        maps = await multipathd.maps()
        if why := map_changes.why_not_reload(await waiting_io.blocking_a_reload(maps, sysfs)):
            return why
        names = await _endangered_by_rollback(multipathd, files, sysfs, maps, undone)
    except NotRunning:
        return None
    except (CannotTell, DiskTrouble) as error:
        if is_rollback:
            return None  # a hung multipathd needs its rollback
        return f"cannot check whether a map queues I/O: {error}"
    return map_changes.waiting_io_at_risk(names, "the previous settings") if names else None


async def _endangered_by_rollback(
    multipathd: Multipathd, files: Files, sysfs: Sysfs, maps: Collection[Map], undone: str | None
) -> list[str]:
    """Return the names of the maps whose waiting I/O can fail if the current files replace the `undone` settings."""
    if undone is None:
        attempt = (await asyncio.to_thread(files.journal)).attempt
        undone = attempt.undone if attempt else await asyncio.to_thread(files.undone_trial)
    if undone is None:
        return []  # no rollback is pending
    waiting = {*map_changes.queued(maps), *await waiting_io.about_to_queue(maps, sysfs)}
    if not waiting:
        return []
    seen = await asyncio.to_thread(naming.seen, files, sysfs)
    # the rollback may bring back the paths of these maps, so they are no reason to wait
    waiting -= await asyncio.to_thread(_repairable, maps, sysfs, seen, undone)
    return await _endangered(_setup(seen, maps, waiting, await multipathd.effective()), DropIns(undone), seen.ours)


def _repairable(maps: Collection[Map], sysfs: Sysfs, seen: Seen, undone: str) -> set[str]:
    """Return the WWIDs of the maps that a rollback may repair, because the `undone` settings may have broken them.

    Those settings can have failed paths by a wrong checker, or hidden them all. A disk of the map must still run.
    """
    tried = merged((*seen.earlier, *seen.later, undone))
    restored = merged((*seen.earlier, *seen.later, seen.ours.baseline, seen.ours.overrides))
    # the last part of a key is its keyword
    changed_keywords = {key[-1] for key, _ in tried.items() ^ restored.items()}
    can_fail_paths = any(keyword in _PATH_KEYWORDS for keyword in changed_keywords)
    without_paths = (map_ for map_ in maps if not any(group.paths for group in map_.path_groups))
    suspects = maps if can_fail_paths else without_paths
    return {map_.uuid for map_ in suspects if waiting_io.has_running_disk(sysfs.map_slaves(map_.sysfs) or (), sysfs)}


def _setup(seen: Seen, maps: Collection[Map], waiting: Collection[str], effective: str) -> Setup:
    """Return as much of the node's setup as `_endangered` needs. `waiting` has the WWIDs with waiting I/O."""
    return Setup(
        seen,
        arrays={map_.uuid: (map_.vend.strip(), map_.prod.strip()) for map_ in maps},
        revisions={map_.uuid: map_.revision for map_ in maps if map_.revision},
        effective=effective,
        queued=tuple(waiting),
    )


async def _endangered(setup: Setup, old: DropIns, new: DropIns) -> list[str]:
    before, after = Configured(old, frozenset()), Configured(new, frozenset())
    return await asyncio.to_thread(effects.losing_queued_io, setup, before, after)
