"""Causes that are no part of the SAN: a node or the store is silent, so the state of LUNs is unknown."""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.host import SILENCE
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.causes import KILL_AND_START, NO_RETURN, STORE_TITLE, CauseEntry, Cells
from pathfleet.core.text.words import count
from pathfleet.core.wire.reasons import DoubtKind

#: The remedy of a NodeTrouble by its `daemon`.
_NODE_REMEDIES = {
    Daemon.NOT_RUNNING: f"Run `systemctl enable --now multipathd` there. {NO_RETURN}",
    Daemon.NOT_RESPONDING: f"Run `systemctl status multipathd` there. {KILL_AND_START} {NO_RETURN}",
    Daemon.NOT_INSTALLED: "Install multipath-tools there.",
    None: "Check whether the node is up, and its agent.",
}


class NodeTrouble(Struct, frozen=True):
    """A node of whose LUNs nothing is known now. `daemon`: the state of its multipathd, None if it does not report.

    `is_ahead`: it reports, but with times in the future.
    """

    node: str
    reason: str
    luns: tuple[str, ...] = ()
    daemon: Daemon | None = None
    is_ahead: bool = False
    doubt_kind: DoubtKind | None = None

    @property
    def kind(self) -> str:
        """The kind of the cause."""
        return "daemon" if self.daemon else "report"

    @property
    def nodes(self) -> tuple[str, ...]:
        """Its only node."""
        return (self.node,)

    @property
    def id(self) -> str:
        """The id of the cause."""
        return f"{self.kind}:{self.node}"


class StoreTrouble(Struct, frozen=True):
    """Nodes of whose LUNs nothing is known now, because the store does not work."""

    nodes: tuple[str, ...]
    luns: tuple[str, ...]
    id: str = "store"
    kind: str = "store"


def of_store(trouble: StoreTrouble, since: float | None) -> CauseEntry:
    """Return the entry for a cluster store that is not available."""
    effect = f"The state of {count(len(trouble.luns), 'LUN')} on {count(len(trouble.nodes), 'node')} is unknown."
    return _entry(trouble, STORE_TITLE, effect, "Run `pathfleet store check`.", since)


def of_node(trouble: NodeTrouble, since: float | None) -> CauseEntry:
    """Return the entry for a node whose clock is ahead, whose multipathd does not work, or that does not report."""
    if trouble.is_ahead:
        title = f"The clock of {trouble.node} differs"
        remedy = "Run `timedatectl` there and on another node."
    else:
        title = SILENCE[trouble.daemon].format(trouble.node)
        remedy = _NODE_REMEDIES[trouble.daemon]
    subject = "its LUNs" if trouble.luns else "other nodes"
    effect = f"The state of {subject} is unknown ({trouble.reason})."
    return replace(_entry(trouble, title, effect, remedy, since), silence=_silence_reason(trouble))


def _entry(
    trouble: NodeTrouble | StoreTrouble, title: str, effect: str, remedy: str, since: float | None
) -> CauseEntry:
    return CauseEntry(
        id=trouble.id,
        kind=trouble.kind,
        state="down",
        settled=True,
        severity="warning",
        title=title,
        effect=effect,
        evidence=effect,
        lost="",
        down="",
        remedy=remedy,
        since=None if since is None else int(since),
        nodes=trouble.nodes,
        luns=trouble.luns,
        cells=(Cells("unknown", trouble.nodes, trouble.luns),),
    )


def _silence_reason(trouble: NodeTrouble) -> str | None:
    """Return why a node does not report, such as `offline`. None if only its clock or multipathd is at fault."""
    if trouble.is_ahead or trouble.daemon:
        return None
    return trouble.doubt_kind or "error"
