"""Capture the node on which pathfleet runs, as its agent reads it."""

from __future__ import annotations

import time
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from pathfleet.agent.kernel import KernelPaths
from pathfleet.capture import map_settings
from pathfleet.capture.kernel import with_kernel
from pathfleet.capture.model import Capture, paths
from pathfleet.capture.tree import Unwatched
from pathfleet.core.paths.maps import Daemon
from pathfleet.errors import CannotTell, NotInstalled, NotRunning
from pathfleet.settings import Settings
from pathfleet.system import addresses, devicemapper
from pathfleet.system.examine_disks import mounts_below
from pathfleet.system.multipathd import Multipathd


async def read(settings: Settings) -> Capture:
    """Return the capture of this node."""
    capture = await _of_daemon(
        Capture(settings.node, "node", int(time.time())), Multipathd(settings.multipathd_socket)
    )
    sysfs = Unwatched(Path(settings.sysfs))
    with suppress(OSError):
        sysfs.interfaces = addresses.interfaces()
    status: KernelPaths = {}
    if (sysfs.multipath_maps() or {}).keys() - {map_.uuid for map_ in capture.maps if paths(map_)}:
        with suppress(CannotTell):
            status = await devicemapper.kernel_paths()
    if sysfs.names("block") is None:
        capture = replace(capture, lacks=(*capture.lacks, "sizes", "links", "disks", "nvme"))
    return with_kernel(capture, sysfs, status, mounts_below(sysfs.root.parent))


async def _of_daemon(capture: Capture, multipathd: Multipathd) -> Capture:
    try:
        capture = replace(capture, maps=await multipathd.maps(), release=await multipathd.version())
    except NotRunning as error:
        return replace(capture, daemon=Daemon.NOT_INSTALLED if isinstance(error, NotInstalled) else Daemon.NOT_RUNNING)
    except CannotTell as error:
        return replace(capture, trouble=str(error))
    config = ""
    with suppress(NotRunning, CannotTell):
        config = await multipathd.effective()
    return replace(
        capture, settings=map_settings.of_maps(capture.maps, config, {}), lacks=() if config else ("settings",)
    )
