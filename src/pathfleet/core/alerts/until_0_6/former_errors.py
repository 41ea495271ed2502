"""Keep the alerts of some warnings as errors beside release 0.6, which would raise them again after each downgrade."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.doctor.problems.outputs import Problem

#: It judges these itself. For a local rule, it takes the severity that the node has published.
_FORMER_ERRORS: Final = (
    "alias-conflict",
    "config-not-applied",
    "configuration-problem",
    "size-differs",
    "storage-lun-not-configured",
    "storage-type-unknown",
    "store-file-damaged",
    "unmanaged-map",
)


def as_all_nodes_judge(problem: Problem, examined: Examined) -> Problem:
    """Return a problem with the severity on which all releases of the cluster agree."""
    if problem.severity != "warning" or not examined.keeps_former_alerts:
        return problem
    published = {match.severity for node, match in examined.published.get(problem.code, ()) if node in problem.nodes}
    is_former_error = problem.code in _FORMER_ERRORS or "error" in published
    return replace(problem, severity="error") if is_former_error else problem
