"""Whether a problem is an error, which pages. No other module decides that.

An error needs harm. Each rule names the harm that it can find in `error_if`, and causes are judged as `outage`.

| `error_if`     | the problem shows that                               | it is an error           |
|----------------|------------------------------------------------------|--------------------------|
| `outage`       | a node cannot use LUNs                               | by the next table        |
| `failed-io`    | I/O of a user fails or has failed                    | always                   |
| `data-at-risk` | writes can be lost, or reach the wrong place         | always                   |
| `blind`        | pathfleet cannot see or report an outage, or its end | always                   |
| none           | redundancy is lost, or something is untidy           | never: at most a warning |

An outage is as bad as the worst of its LUNs on any of its nodes:

| the node           | and by `core.use.states`                             | severity |
|--------------------|-------------------------------------------------------|----------|
| has or had the LUN | it is `in-use`, `needed` or `unknown`                 | error    |
| has or had the LUN | it is `unused`, even if the allowlist has it          | warning  |
| never had the LUN  | a guest or fstab there waits for it, or may do so     | error    |
| never had the LUN  | at most a storage or a setting expects it on the node | warning  |
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from pathfleet.core.use.states import UseEvidence, may_miss_any
from pathfleet.core.wire.reasons import ErrorIf
from pathfleet.core.wire.wire import Severity


def severity_of(harm: ErrorIf | None, cells: Iterable[tuple[str, Collection[str]]], evidence: UseEvidence) -> Severity:
    """Return the severity of a problem that may be an error. `cells`: its nodes, each with LUNs."""
    if harm is None:
        return "warning"
    if harm != "outage":
        return "error"
    return "error" if may_miss_any(cells, evidence) else "warning"
