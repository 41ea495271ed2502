"""Decide whether a node can take guests. No other module does.

| the node must have                           | unless an admin has                     |
|----------------------------------------------|-----------------------------------------|
| the LUNs and paths that it had or needs      | decommissioned them                     |
| the LUNs and paths that its peers have       | acknowledged the difference             |
| no other error, and no dead login or NIC     | acknowledged the problem                |
| had all its paths for some time              |                                         |

A window or a boot excuses nothing here, because they only make alerts wait.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from pathfleet.core.doctor.findings import PATHS
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules import compared, logins, network, rule_of
from pathfleet.core.fabric.answers import node_lacks
from pathfleet.core.fabric.answers.messages import Lack
from pathfleet.core.fabric.maintenance.window_status import STEADY_SECONDS
from pathfleet.core.view.known_node import NodeReadiness
from pathfleet.core.view.view import View

_FEWER_PATHS: Final = (compared.single_point_of_failure.code, compared.luns_below_peers.code)
#: The warnings about a dead port that no path of the node shows.
_DEAD_PORTS: Final = (logins.login_without_session.code, network.bond_member_down.code)


def readiness(view: View, node: str, now: float, steady_seconds: int = STEADY_SECONDS) -> NodeReadiness:
    """Return whether a member of the cluster can take guests, with all that it lacks."""
    san = view.fabric.san_state
    of_cluster = (*view.findings(now).problems, *view.current_advice(compared.luns_only_on_peers, now))
    problems = tuple(problem for problem in of_cluster if node in problem.nodes)

    if doubts := node_lacks.doubts(san, node):
        return NodeReadiness(node, "cannot-tell", tuple(Lack("unknown", text) for text in doubts), problems)

    lacks = node_lacks.lacks(san, node)
    for problem in filter(_stands_against, problems):
        lacks += _lacks_by(problem, node, view)
    if lacks:
        return NodeReadiness(node, "not-ready", tuple(lacks), problems)

    if abs(now - node_lacks.last_return(san, node)) < steady_seconds:
        recent = Lack("time", f"all paths work, but for less than {steady_seconds} s")
        return NodeReadiness(node, "not-ready", (recent,))
    return NodeReadiness(node, "ready", reported=san.nodes.columns[node].spoke_at)


def _stands_against(problem: Problem) -> bool:
    """Return whether a problem keeps guests away, although the node may have all that it ever had."""
    if problem.mute:
        return False
    if problem.code in (compared.luns_only_on_peers.code, *_FEWER_PATHS, *_DEAD_PORTS):
        return True
    is_about_own_paths = bool(problem.cause) or PATHS in rule_of(problem.code).groups
    return problem.severity == "error" and not is_about_own_paths


def _lacks_by(problem: Problem, node: str, view: View) -> Iterator[Lack]:
    """Yield the LUNs or pairs of ports that a problem stands for, or else its title."""
    luns = problem.luns
    if problem.code == compared.luns_only_on_peers.code:
        named = node_lacks.luns_text(view.fabric.san_state, luns)
        yield Lack("peers", f"other nodes have {named}, but {node} does not", luns)
        return
    if problem.code not in _FEWER_PATHS:
        yield Lack("problem", problem.title, luns)
        return
    weaknesses = [weak for weak in view.fabric.weaknesses if weak.node == node and not weak.luns.isdisjoint(luns)]
    routes = dict.fromkeys(route for weakness in weaknesses for route in weakness.missing)
    for route in routes:
        yield Lack("peers", f"there is no path {route}, although other nodes have one", luns)
    if not routes:
        yield Lack("peers", problem.title, luns)
