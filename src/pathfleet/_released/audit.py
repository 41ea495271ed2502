"""The rules of an audit as release 0.3 had them, outside of the catalog."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from pathfleet.capture.audit import Audited
from pathfleet.capture.model import Capture
from pathfleet.core.doctor.findings import Captured, Plugin
from pathfleet.core.doctor.problems import Problem
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.doctor.rules import captures as rules
from pathfleet.core.view import Status

_RESULTS: Final[Mapping[str, Plugin]] = {
    **dict.fromkeys(("capture-unread", "no-luns"), "UNKNOWN"),
    **dict.fromkeys(("single-path", "no-optimized-path", "settings-differ"), "WARNING"),
    **dict.fromkeys(("luns-on-some-nodes", "captures-apart"), "OK"),
}
#: Each code with its result, meaning and remedy.
CODES: Final = {
    code: (result, BY_CODE[code].meaning, BY_CODE[code].without_agent or BY_CODE[code].remedy)
    for code, result in _RESULTS.items()
}


def without_agents(remedy: str) -> str:
    """Return a remedy without the commands that need pathfleet on the nodes."""
    remedy = re.sub(r"`pathfleet node (\S+) --paths`", r"`multipath -ll` or `nvme list-subsys` on \1", remedy)
    remedy = remedy.replace("pathfleet storage rescan", "rescan-scsi-bus.sh")
    return " ".join(each for each in re.split(r"(?<=\.) ", remedy) if "`pathfleet " not in each)


def apart(captures: Collection[Capture]) -> str | None:
    """Return a sentence if the captures may show different moments."""
    return rules.apart({each.node: Captured(each.time) for each in captures if each.is_known})


def problems(status: Status, captures: Mapping[str, Capture], earlier: Iterable[Capture]) -> tuple[Problem, ...]:  # noqa: ARG001
    """Return all problems, the worst first. The status of these captures follows from them."""
    return Audited([*captures.values()], [*earlier]).document().problems
