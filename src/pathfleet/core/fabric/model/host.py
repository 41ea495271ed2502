"""What maintenance windows need to know of a node, beside its connections."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from msgspec import Struct

from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.boot import Boot
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.fabric import BareDisk
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.report import MapReport
from pathfleet.core.report.users import Users
from pathfleet.core.text.words import listed

#: What all outputs say of a node whose LUNs are unknown, by the state of its multipathd.
SILENCE: Final[Mapping[Daemon | None, str]] = {
    Daemon.NOT_RUNNING: "multipathd does not run on {}",
    Daemon.NOT_RESPONDING: "multipathd does not respond on {}",
    Daemon.NOT_INSTALLED: "multipathd is not installed on {}",
    None: "{} does not report",
}


class Host(Struct, frozen=True):
    """A node as it last reported. `start` is that of its agent. `users` is None if they are unknown."""

    node: str
    is_silent: bool
    maps: Mapping[str, MapReport]
    details: Mapping[str, MapDetail]
    start: int | None
    boot: Boot | None
    users: Users | None
    bare: tuple[BareDisk, ...]
    ctrl_loss_tmo: int | None
    #: The state of its multipathd, if it is silent only because that does not work.
    broken_daemon: Daemon | None = None
    #: Only Proxmox VE has ever reported it.
    lacks_agent: bool = False
    failed_io: FailedIo | None = None

    @property
    def silence(self) -> str:
        """Why nothing is known of its LUNs, such as `pve1 does not report`."""
        if self.lacks_agent:
            return without_agent([self.node])
        return silence({self.node: self.broken_daemon})[0]


def without_agent(nodes: Sequence[str]) -> str:
    """Return a clause about nodes that only Proxmox VE reports."""
    return f"{listed(nodes)} {'have' if nodes[1:] else 'has'} no pathfleet agent"


def silence(nodes: Mapping[str, Daemon | None]) -> list[str]:
    """Return why nothing is known of the LUNs of nodes, with one clause for all nodes that have the same reason.

    `nodes` has the state of each broken multipathd, or None for a node that does not report at all.
    """
    nodes_by_state: dict[Daemon | None, list[str]] = {}
    for node, state in nodes.items():
        nodes_by_state.setdefault(state, []).append(node)
    reasons = []
    for state, names in nodes_by_state.items():
        needs_plural = state is None and len(names) > 1
        template = "{} do not report" if needs_plural else SILENCE[state]
        reasons.append(template.format(listed(names)))
    return reasons
