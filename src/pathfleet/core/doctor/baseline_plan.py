"""The plan that makes the current maps and paths of a node its baseline."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import count


def plan_baseline(node: str, luns: Iterable[ExpectedLun]) -> ChangePlan:
    """Return the plan for these LUNs. It asks if a loss would no longer be reported.

    Without a loss there is still work, because the node also forgets removed LUNs, ports and unreadable files.
    """
    losses = []
    for lun in luns:
        name = lun.name or lun.wwid
        if lun.missing_since is not None:
            losses.append(f"{node}: no longer expect LUN {name}")
        elif lun.differs:
            losses.append(
                f"{node}: expect {count(lun.paths_total, 'path')} instead of {lun.paths_expected} for {name}"
            )
    if not losses:
        return ChangePlan(changes=(f"{node}: expect the LUNs and paths that it has now",))
    return ChangePlan(changes=tuple(losses), question="Are they gone for good? This cannot be undone.")


FOLLOWS: Final = "fewer paths than on other nodes, no optimized path, or a single point of failure"
