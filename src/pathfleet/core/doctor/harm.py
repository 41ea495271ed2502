"""What the problems mean for LUNs and their users, stated once for all of them."""

from __future__ import annotations

from collections.abc import Collection

from msgspec import Struct

from pathfleet.core.doctor.findings import Examined, Severity
from pathfleet.core.doctor.problems import Problem
from pathfleet.core.fabric.naming import count, listed


class Harm(Struct, frozen=True):
    """One kind of harm, such as `pve3 has no path to 11 LUNs: VM 103 (wiki)`."""

    severity: Severity
    text: str


def harm(problems: Collection[Problem], examined: Examined) -> tuple[Harm, ...]:  # noqa: ARG001
    """Return the harm of all problems, the worst first."""
    lost = [each for problem in problems for each in problem.cells if each.reason == "no-path"]
    nodes, luns = sorted({node for each in lost for node in each.nodes}), {w for each in lost for w in each.luns}
    return (Harm("error", f"No path to {count(len(luns), 'LUN')} on {listed(nodes)}"),) if lost else ()
