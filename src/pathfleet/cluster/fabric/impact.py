"""Whether components can be taken out, by the reports and by what the executors of nodes find right now."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import Final

from pathfleet.cluster.client.node_tasks import Nodes
from pathfleet.cluster.storage import in_use
from pathfleet.core.fabric.ha.plan import Obstacle
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.view.view import View
from pathfleet.core.view.window_nodes import MOVE_GUESTS, judged, with_obstacles

#: Less than a command waits for the answer of its agent.
_QUERY_SECONDS: Final = 10.0


async def impact_of(view: View, components: Iterable[str], nodes: Nodes | None, *, partner_online: bool) -> Impact:
    """Return the answer of `impact`. Without `nodes`, it relies on the reports. Raises NotFound."""
    san = view.fabric
    impact = judged(san.impact(components, partner_online=partner_online), view, int(time.time()))
    if nodes is None or not impact.is_safe:
        return impact
    users = await in_use.node_users(impact, nodes, without_executor=without_executor(san), seconds=_QUERY_SECONDS)
    return with_obstacles(impact, recent_guests(users))


def recent_guests(users: in_use.NodeUsers) -> tuple[Obstacle, ...]:
    """Return the obstacles that executors find. A report lacks the guests of its last 30 s."""
    running = (Obstacle("no", f"{text}; {MOVE_GUESTS}") for text in users.machines)
    unchecked = (Obstacle("cannot-tell", text) for text in users.unchecked)
    return (*running, *unchecked)


def without_executor(san: Fabric) -> list[str]:
    """Return the nodes on which an admin has disabled the executor."""
    logs = {node: column.published.log for node, column in san.columns.items()}
    return [node for node, log in logs.items() if log and log.is_executor_disabled]
