"""NVMe namespaces whose paths the kernel handles itself, as maps with NVMe's own words for their states.

The words and rules are those of the kernel's drivers/nvme/host/sysfs.c and multipath.c.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from typing import Final, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps.maps import Map, Path

_AnyPath = TypeVar("_AnyPath", bound=Path)

LIVE: Final = "live"
CONNECTING: Final = "connecting"
ENDING_STATES: Final = frozenset(("deleting", "deleting (no IO)", "dead"))
CONTROLLER_STATES: Final = frozenset((LIVE, CONNECTING, "new", "resetting", *ENDING_STATES))
#: Stands for the ANA state of a controller that does not use ANA.
NO_ANA: Final = "no-ana"
SERVING: Final = frozenset(("optimized", "non-optimized", NO_ANA))
#: The ANA states without I/O, each with the ALUA state that has the same effect.
REFUSING: Final = {"inaccessible": "unavailable", "persistent-loss": "unavailable", "change": "transitioning"}
INACCESSIBLE: Final = "inaccessible"
#: The model of Ceph's gateways. One serves a namespace, and the others stand by (ceph-nvmeof, `set_ana_state`).
CEPH: Final = "Ceph bdev Controller"
UNKNOWN: Final = "unknown"
ENDED_ON_FC = (
    "The kernel removes an NVMe/FC controller after `dev_loss_tmo`. When the port returns, udev connects it again."
)
_CONNECT = re.compile(
    r"nvme connect( --(transport|nqn|traddr|trsvcid|host-traddr|host-iface|hostnqn|hostid)=[\w@%+:./-]+)+"
    r" --ctrl-loss-tmo=-1"
)


class Association(Struct, frozen=True, order=True, rename="kebab", omit_defaults=True):
    """The options of `nvme connect` that identify a controller. Its number changes with each connect."""

    transport: str
    nqn: str
    traddr: str = ""
    trsvcid: str = ""
    host_traddr: str = ""
    host_iface: str = ""
    hostnqn: str = ""
    hostid: str = ""

    @property
    def command(self) -> str:
        """The command that creates the controller again, with reconnects that never end."""
        options = {name.replace("_", "-"): getattr(self, name) for name in self.__struct_fields__}
        # the kernel gets all options as one text with commas
        words = (f"--{name}={'VALUE' if ',' in value else value}" for name, value in options.items() if value)
        return shlex.join(("nvme", "connect", *words, "--ctrl-loss-tmo=-1"))


class Controller(Struct, frozen=True, rename="kebab"):
    """A controller (`nvme1`). The timeouts are seconds or `off`, and null if unknown.

    Only Fibre Channel has `dev-loss-tmo`. It is that of the remote port, and ends the controller too.
    """

    name: str
    association: Association
    ctrl_loss_tmo: str | None = None
    fast_io_fail_tmo: str | None = None
    dev_loss_tmo: str | None = None


class Subsystem(Struct, frozen=True, rename="kebab"):
    """The part of an array that presents a namespace, with the controllers through which the node has it."""

    nqn: str
    iopolicy: str | None
    controllers: tuple[Controller, ...]


class SubsystemFacts(Subsystem, frozen=True, rename="kebab"):
    """A subsystem with the WWIDs of its `namespaces`.

    The node has `written` to some of them since it connected. Those without a usable path are `unusable`.
    """

    namespaces: tuple[str, ...] = ()
    written: tuple[str, ...] = ()
    unusable: tuple[str, ...] = ()


class NvmePath(Path, frozen=True, gc=False):
    """A path (`nvme1c2n1`). `dev_st` is the state of its controller, and `chk_st` its ANA state."""


class Namespace(Map, frozen=True, gc=False):
    """A namespace. Its name is its WWID, because its device `sysfs` (`nvme1n1`) changes with each connect.

    With `delayed_removal_secs`, it holds I/O as long as it has a controller, and for that time afterward.
    """

    subsystem: Subsystem = Subsystem("", None, ())
    nsid: int | None = None
    delayed_removal_secs: int = 0

    @property
    def paths(self) -> tuple[Path, ...]:
        """All its paths. NVMe has no path groups, so they are in one."""
        return self.path_groups[0].paths


def path(device: str, controller_state: str | None, ana_state: str | None) -> NvmePath:
    """Return a path. The controller counts first, because a dead path keeps its last ANA state."""
    if controller_state == LIVE and ana_state in SERVING:
        verdict = "active"
    elif ana_state in REFUSING if controller_state == LIVE else controller_state in CONTROLLER_STATES:
        verdict = "failed"
    else:
        verdict = UNKNOWN
    return NvmePath(device, verdict, controller_state or UNKNOWN, ana_state or UNKNOWN, 0)


def with_standby(paths: Sequence[NvmePath], model: str) -> tuple[NvmePath, ...]:
    """Return the paths of a namespace. While a gateway of Ceph serves it, the other live ones are standby paths."""
    return _standing_by(paths) if model == CEPH else tuple(paths)


def with_surplus_as_standby(namespace: Namespace, paths_expected: int | None) -> Namespace:
    """Return a namespace whose `inaccessible` paths stand by, if it has its configured paths without them."""
    if paths_expected is None or sum(one.chk_st != INACCESSIBLE for one in namespace.paths) < paths_expected:
        return namespace
    return replace(namespace, path_groups=(replace(namespace.path_groups[0], paths=_standing_by(namespace.paths)),))


def _standing_by(paths: Sequence[_AnyPath]) -> tuple[_AnyPath, ...]:
    if not any(one.dm_st == "active" for one in paths):
        return tuple(paths)
    standby = LIVE, INACCESSIBLE
    return tuple(replace(one, dm_st="active") if (one.dev_st, one.chk_st) == standby else one for one in paths)


def is_unknown(of: Path) -> bool:
    """Return whether the state of an NVMe path is unreadable or has a new word."""
    return isinstance(of, NvmePath) and of.dm_st == UNKNOWN


def is_namespace(wwid: str) -> bool:
    """Return whether a WWID is that of a namespace, under the kernel's multipath or under dm-multipath."""
    return wwid.startswith(("uuid.", "eui.", "nvme."))


def is_plain_connect(command: str) -> bool:
    """Return whether a text from another node is an `Association.command` that is safe to paste."""
    return _CONNECT.fullmatch(command) is not None
