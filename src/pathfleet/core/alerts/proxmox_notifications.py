"""Which failures the notifications of Proxmox VE 9.3 report.

Each upgraded node notifies about the degraded and failed LUNs in its own report, which has only those that it manages.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from pathfleet.core.doctor.findings import PROXMOX, Examined
from pathfleet.core.doctor.problems.outputs import Concerned
from pathfleet.core.doctor.rules import RULES
from pathfleet.core.fabric.evidence import Grounds
from pathfleet.core.matrix.column import Column

#: The kinds of alerts that say no more than the notifications can.
KINDS: Final = ("lun", "path", *(rule.code for rule in RULES if PROXMOX in rule.groups))

_FAILED: Final = ("failed",)
_HURT: Final = ("degraded", "failed")
#: The states in Proxmox VE's report that are as bad as the effect of a cause, or as a finding.
_AS_BAD: Final[Mapping[str, tuple[str, ...]]] = {
    "no-path": _FAILED,
    "luns-failed": _FAILED,
    "fewer-paths": _HURT,
    "luns-degraded": _HURT,
}


def is_notified(failures: Iterable[tuple[str, Concerned]], examined: Examined) -> bool:
    """Return whether Proxmox VE notifies about all these cells. Each comes with its effect or its code."""
    shown: dict[str, bool] = {}
    for failure, cells in failures:
        for node in cells.nodes:
            column, states = examined.columns.get(node), _AS_BAD.get(failure, ())
            shown[node] = shown.get(node, True) and all(_state(column, wwid) in states for wwid in cells.luns)
    return Grounds.of(shown, "not notified by").seeing(node for node in shown if shown[node]).is_complete()


def _state(column: Column | None, wwid: str) -> str | None:
    """Return the state of a LUN that the node's notifications go by, None if they leave it out."""
    theirs = column.published.proxmox if column and column.proxmox_is_current else None
    if theirs is None:
        return None
    if wwid in theirs.namespaces:
        return theirs.namespaces[wwid].state if theirs.knows_namespaces else None
    found = theirs.report.maps.get(wwid)
    return None if found is None or theirs.published.error or theirs.published.scope_unknown else found.state
