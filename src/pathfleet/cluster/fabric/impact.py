"""Whether components can be taken out, by the reports and by what the executors of nodes find right now."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import Nodes
from pathfleet.cluster.storage import in_use
from pathfleet.core.fabric.ha.plan import Obstacle
from pathfleet.core.fabric.impact.answer import Doubt, Impact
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
    impact, outdated = with_outdated_predictions(impact, users, san)
    return with_obstacles(impact, (*recent_guests(users), *outdated))


def with_outdated_predictions(impact: Impact, users: in_use.NodeUsers, san: Fabric) -> tuple[Impact, list[Obstacle]]:
    """Return the impact with a doubt, and an obstacle, for each node whose next boot is newer than its prediction."""
    obstacles = []
    for node, changed in users.boot_changed.items():
        info = san.columns[node].published.info if node in san.columns else None
        if info and info.examined and info.examined >= changed:  # the node's clock gives both times
            continue
        doubt = Doubt((node,), "its files have just changed")
        impact = replace(impact, after_reboot_unknown=(*impact.after_reboot_unknown, doubt))
        text = f"{node} has not yet examined a change of the files for its next boot; try again in 30 s"
        obstacles.append(Obstacle("cannot-tell", text))
    return impact, obstacles


def recent_guests(users: in_use.NodeUsers) -> tuple[Obstacle, ...]:
    """Return the obstacles that executors find. A report lacks the guests of its last 30 s."""
    running = (Obstacle("no", f"{text}; {MOVE_GUESTS}") for text in users.machines)
    unchecked = (Obstacle("cannot-tell", text) for text in users.unchecked)
    return (*running, *unchecked)


def without_executor(san: Fabric) -> list[str]:
    """Return the nodes on which an admin has disabled the executor."""
    logs = {node: column.published.log for node, column in san.columns.items()}
    return [node for node, log in logs.items() if log and log.is_executor_disabled]
