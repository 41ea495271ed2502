"""What the states and flags of maps and paths mean, and what to do about them."""

from __future__ import annotations

from msgspec import Struct

from pathfleet.core.maps import nvme
from pathfleet.core.maps.health import USABLE_CHECKS, Flag, Health, usable
from pathfleet.core.maps.maps import Path


class Meaning(Struct, frozen=True):
    """The meaning of a word, and the remedy if there is something to do."""

    says: str
    remedy: str | None = None

    def __str__(self) -> str:
        return f"{self.says}; {self.remedy}" if self.remedy else self.says


HEALTH = {
    Health.OPTIMAL: Meaning("all paths are usable"),
    Health.DEGRADED: Meaning(
        "some paths are not usable; I/O continues on the others", "repair the paths that are down"
    ),
    Health.FAILED: Meaning("no path is usable", "repair a path now; I/O to this LUN fails or is queued"),
    Health.UNKNOWN: Meaning(
        "multipathd shows no paths, and only root can read their states from the kernel", "run this again as root"
    ),
}

FLAGS = {
    Flag.QUEUEING: Meaning(
        "I/O is queued",
        "repair a path, or let the queued I/O fail with `multipathd disablequeueing map NAME`; that lasts until you "
        "run `multipathd restorequeueing map NAME`",
    ),
    Flag.SUSPENDED: Meaning(
        "the map is suspended, so the kernel holds its I/O",
        "find out what suspended it; resume it with `dmsetup resume NAME`, unless a reload is running",
    ),
    Flag.MARGINAL: Meaning(
        "a path fails repeatedly, so multipathd avoids it", "check its cable, SFP and port counters"
    ),
    Flag.BELOW_EXPECTED: Meaning(
        "fewer paths than expected",
        "look for a lost session or a changed zone; if the number is right, run `pathfleet baseline accept WWID`, and "
        "correct `paths-expected` if the configuration sets it",
    ),
    Flag.SINGLE_DOMAIN: Meaning(
        "all usable paths share one port, a single point of failure", "check cabling, zoning and portals"
    ),
    Flag.NON_PREFERRED_GROUP: Meaning(
        "I/O uses a path group with a lower priority than another usable one",
        "run `multipathd switch map NAME group N`, or set `failback immediate`",
    ),
    Flag.UNMANAGED: Meaning(
        "multipathd shows no paths, but the kernel still uses some, which are not checked or repaired",
        "check whether a blacklist or a missing entry in /etc/multipath/wwids hides the LUN",
    ),
    Flag.DUPLICATE_WWID: Meaning(
        "one port presents this WWID under two LUN numbers; if these are two LUNs, writing destroys data",
        "stop using the LUN, then give each LUN its own WWID on the array",
    ),
    Flag.STANDBY_ONLY: Meaning(
        "all usable paths are standby paths, so I/O stops until the array fails over",
        "repair a path to the active controller, or make a controller active for this LUN on the array",
    ),
    Flag.MIXED_PRIORITIES: Meaning(
        "a path group mixes priorities, so I/O also uses non-optimized paths",
        "set `path_grouping_policy group_by_prio` for this array",
    ),
    Flag.READ_ONLY: Meaning(
        "the map is read-only, so writes fail",
        "if that is not intended, remove the write protection on the array, and repair failed paths; only then run "
        "`for p in /sys/block/$(basename $(realpath /dev/mapper/NAME))/slaves/*; "
        "do echo 1 | tee $p/device/rescan*; done` and `multipathd reload map NAME`",
    ),
}

OTHER_LUN = Meaning(
    "a path leads to another LUN, so writes can destroy data", "stop the I/O of this map, and run `pathfleet doctor`"
)

#: The states of the path checker (multipath-tools, libmultipath/checkers.h).
CHECKS = {
    "ready": Meaning("usable"),
    "ghost": Meaning("standby: usable after a failover"),
    "i/o pending": Meaning("usable; a path check is running"),
    # multipathd shows a path that was failed by hand like this too, and stops checking it (`cli_fail`)
    "faulty": Meaning(
        "the device does not respond to the path checker",
        "check cable, switch port, target port and LUN mapping; if the path was failed by hand, run "
        "`multipathd reinstate path DEV`",
    ),
    "shaky": Meaning("the array reports maintenance on this port", "wait for the array, or ask its administrator"),
    "i/o timeout": Meaning("the path check timed out", "check the fabric for congestion and the load of the array"),
    "delayed": Meaning(
        "works again, but is held back after repeated failures",
        "repair its link; multipathd reinstates it once it is stable",
    ),
    "undef": Meaning("not checked yet", "wait for the next path check; if this stays, see `multipathd show paths`"),
    "disconnected": Meaning("the array no longer maps the LUN to this node", "map it again, or remove the device"),
}

_OFFLINE = Meaning(
    "the kernel has set the device offline",
    "repair the cause, then run `echo running > /sys/block/DEV/device/state`",
)
#: By `device/state`. From 0.11.0, multipathd's `offline` also stands for a lost connection (`snprint_offline`).
#: The kernel refuses to set such a disk running (`store_state_field`).
_DISK_STATES = {
    "offline": _OFFLINE,
    "transport-offline": Meaning(
        "the connection to the target port is lost", "repair the connection; the path then returns automatically"
    ),
    "running": Meaning("the device runs again, but is not checked yet", "wait for the next path check"),
}
_OFFLINE_OR_LOST = Meaning(
    "the device is offline, or its connection is lost",
    "repair the connection; if the path stays down, see `cat /sys/block/DEV/device/state`",
)
_REINSTATED = Meaning(
    "the path is active and can carry I/O, but counts as not usable after repeated failures",
    "repair its link, and wait until multipathd finds it stable",
)
_FAILED_IN_KERNEL = Meaning(
    "the path check succeeds, but the path is failed in the kernel",
    "wait; if the path was failed by hand, run `multipathd reinstate path DEV`",
)
_NOT_ACTIVE = Meaning(
    "the path check succeeds, but the path is not active in the kernel",
    "run this again in a second; if this stays, see `dmsetup status --target multipath`",
)
_STILL_ACTIVE = Meaning(
    "the path check fails, but the path is still active in the kernel", "run this again in a second"
)

#: For namespaces, these replace the entries of HEALTH and FLAGS.
OF_NAMESPACES: dict[str, Meaning] = {
    Health.UNKNOWN: Meaning("the states of its paths cannot be read or have new words", "see `nvme list-subsys`"),
    Flag.QUEUEING: Meaning(FLAGS[Flag.QUEUEING].says, "repair a path before `ctrl_loss_tmo` ends"),
    Flag.READ_ONLY: Meaning(
        "the namespace is read-only, so writes fail",
        "if that is not intended, remove the write protection on the array, and run "
        "`echo 1 | tee /sys/class/nvme/nvme*/rescan_controller`",
    ),
}
_ANA = {
    "optimized": Meaning("usable"),
    nvme.NO_ANA: Meaning("usable"),
    "non-optimized": Meaning("usable; it carries I/O if no optimized path is left"),
    "inaccessible": Meaning("the array does not present the namespace on this port now", "check its controllers"),
    "persistent-loss": Meaning("the array has lost the namespace on this port for good", "check its controllers"),
    "change": Meaning("the array is moving the namespace", "wait; if this stays, check its controllers"),
}
_CONTROLLERS = {
    nvme.CONNECTING: Meaning(
        "the connection is lost, so the ANA state is out of date",
        "check the network and the target port; the kernel reconnects until `ctrl_loss_tmo` ends",
    ),
    "resetting": Meaning("the kernel is resetting the controller", "wait; if this repeats, see `dmesg`"),
    "new": Meaning("the controller is starting", "run this again in a second"),
}
_REMOVED = Meaning(
    "the kernel is removing the controller", "once it is gone, `pathfleet doctor` shows how to connect it again"
)
_UNREAD = Meaning(
    "a state is unreadable or has a new word, so the path counts as not usable", "see `nvme list-subsys`"
)
_OF_PATHS = (
    *(*CHECKS.values(), FLAGS[Flag.MARGINAL], _FAILED_IN_KERNEL, _NOT_ACTIVE, _STILL_ACTIVE),
    *(*_DISK_STATES.values(), _OFFLINE_OR_LOST, _REINSTATED),
    *(*_ANA.values(), *_CONTROLLERS.values(), _REMOVED, _UNREAD),
)


def is_remedy(text: str, device: str) -> bool:
    """Return whether `of_path` can give this remedy for a path device."""
    return device.isalnum() and any(text == (meaning.remedy or "").replace("DEV", device) for meaning in _OF_PATHS)


def _of_nvme(path: nvme.NvmePath) -> Meaning:
    if nvme.is_unknown(path):
        return _UNREAD
    return _ANA[path.chk_st] if path.dev_st == nvme.LIVE else _CONTROLLERS.get(path.dev_st, _REMOVED)


def of_path(path: Path, device_state: str = "") -> Meaning:
    """Return the meaning of the combined states of a path. `device_state` is the kernel's word, if it is known."""
    if path.chk_st == nvme.INACCESSIBLE and usable(path):
        return Meaning("standby: usable if the serving gateway stops, but not if the node only loses its link to it")
    if isinstance(path, nvme.NvmePath):
        return _of_nvme(path)
    if usable(path):
        return FLAGS[Flag.MARGINAL] if path.marginal_st == "marginal" else CHECKS.get(path.chk_st) or _ANA[path.chk_st]
    if path.dev_st == "offline":
        return _DISK_STATES.get(device_state) or _CONTROLLERS.get(device_state, _OFFLINE_OR_LOST)
    if path.dm_st == "active" and path.chk_st == "delayed":
        return _REINSTATED
    if path.chk_st in USABLE_CHECKS:
        return _FAILED_IN_KERNEL if path.dm_st == "failed" else _NOT_ACTIVE
    if path.dm_st == "active" and path.chk_st == "faulty":
        return _STILL_ACTIVE
    return CHECKS.get(path.chk_st) or Meaning(f"unknown checker state {path.chk_st!r}, counted as not usable")
