"""Read the kernel's paths of multipath maps with dmsetup(8).

They can differ from multipathd's: after a LUN in use is blacklisted, multipathd shows no paths, but the kernel still
uses all of them.
"""

from __future__ import annotations

import shutil

from pathfleet.core.maps import dmstatus
from pathfleet.core.maps.dmstatus import KernelPath
from pathfleet.errors import CannotTell
from pathfleet.system.facts.packages import install_hint
from pathfleet.system.process.program import NotDone, ended

#: Where every distribution installs dmsetup. PATH depends on the caller.
SEARCH_PATH = "/sbin:/usr/sbin"

_NO_MAPS = "No devices found"
_MESSAGE_LIMIT = 300


async def kernel_paths(
    *, deadline_seconds: float = 3.0, search_path: str = SEARCH_PATH
) -> dict[str, tuple[KernelPath, ...]]:
    """Return the kernel's paths of each multipath map, by the map's name. Omits maps with an unreadable status.

    Raises CannotTell if dmsetup is missing, fails, needs root or takes too long, or if its output is unreadable.
    """
    status = await _dmsetup("status", deadline_seconds, search_path)
    maps = dmstatus.parse(status)
    if not maps and status.strip() not in ("", _NO_MAPS):
        raise CannotTell(f"dmsetup status printed unknown text: {status[:_MESSAGE_LIMIT]!r}", passing=False)
    return maps


async def queueing_maps(*, deadline_seconds: float = 3.0, search_path: str = SEARCH_PATH) -> frozenset[str]:
    """Return the names of the maps that have queueing turned on. Raises CannotTell."""
    return dmstatus.queueing(await _dmsetup("table", deadline_seconds, search_path))


async def _dmsetup(command: str, deadline_seconds: float, search_path: str) -> str:
    program = shutil.which("dmsetup", path=search_path)
    if program is None:
        hint = install_hint("device-mapper", debian="dmsetup")
        raise CannotTell(f"dmsetup is not installed in {search_path}; {hint}", passing=False)
    # a clean environment, because the output depends on the locale and on DM_DEFAULT_NAME_MANGLING_MODE
    environment = {"LC_ALL": "C", "PATH": search_path}
    arguments = (command, *dmstatus.ONLY_MAPS)
    try:
        done = await ended(program, *arguments, deadline_seconds=deadline_seconds, environment=environment)
    except NotDone as error:
        raise CannotTell(str(error)) from error
    if "Permission denied" in done.complaint:
        raise CannotTell(f"{program} {command} needs root ({done.said})", passing=False)
    if done.code != 0:
        raise CannotTell(f"{program} {command} failed with exit code {done.code}: {done.said}")
    return done.out
