"""The rules of an audit as releases 0.3 and 0.4 had them, outside of the catalog."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.capture._audit.audit import Audited
from pathfleet.capture._bundle.model import Capture, Doubt, paths
from pathfleet.capture._maps.scsi import on_one_host
from pathfleet.core._doctor.findings import listed
from pathfleet.core._doctor.problems import Problem, title
from pathfleet.core._doctor.rules import BY_CODE
from pathfleet.core._doctor.rules import captures as rules
from pathfleet.core._fabric.causes.document import Cells
from pathfleet.core._maps.ports import Port
from pathfleet.core._problems.examined import Captured
from pathfleet.core._problems.outputs import Plugin
from pathfleet.core._view.view import Status

_RESULTS: Final[Mapping[str, Plugin]] = {
    **dict.fromkeys(("capture-unread", "no-luns"), "UNKNOWN"),
    **dict.fromkeys(("single-path", "no-optimized-path", "settings-differ"), "WARNING"),
    **dict.fromkeys(("luns-on-some-nodes", "captures-apart"), "OK"),
}
_SHOW_PATHS: Final = r"`pathfleet (?:node|status) (\S+) --(?:paths|all)`"
#: Each code with its result, meaning and remedy.
CODES: Final = {
    code: (result, BY_CODE[code].meaning, BY_CODE[code].without_agent or BY_CODE[code].remedy)
    for code, result in _RESULTS.items()
}


def without_agents(remedy: str) -> str:
    """Return a remedy without the commands that need pathfleet on the nodes."""
    remedy = re.sub(_SHOW_PATHS, r"`multipath -ll` or `nvme list-subsys` on \1", remedy)
    remedy = remedy.replace("pathfleet storage rescan", "rescan-scsi-bus.sh")
    return " ".join(each for each in re.split(r"(?<=\.) ", remedy) if "`pathfleet " not in each)


def apart(captures: Collection[Capture]) -> str | None:
    """Return a sentence if the captures may show different moments."""
    return rules.apart({each.node: Captured(each.time) for each in captures if each.is_known})


def problems(status: Status, captures: Mapping[str, Capture], earlier: Iterable[Capture]) -> tuple[Problem, ...]:  # noqa: ARG001
    """Return all problems, the worst first. The status of these captures follows from them."""
    return Audited([*captures.values()], [*earlier]).document().problems


def with_doubts(found: Iterable[Problem], doubts: Mapping[str, Mapping[str, Doubt]]) -> Iterator[Problem]:
    """Yield the problems, with one for each node that is read in part. `doubts` has its unknown LUNs by WWID."""
    for problem in found:
        if (
            problem.code == "capture-unread"
            and problem.subject in doubts
            and problem.id == f"capture-unread:{problem.subject}"
        ):
            yield _partly_read(problem, doubts[problem.subject])
        elif problem.code != "luns-unknown" or not all(
            doubts.get(node, {}).keys() >= {*each.luns} for each in problem.cells for node in each.nodes
        ):
            yield problem


def _partly_read(problem: Problem, doubts: Mapping[str, Doubt]) -> Problem:
    problem = replace(problem, remedy="Capture the node again.")
    if not doubts:
        meaning = "The rows of the node were read, but it may have further LUNs or other states."
        return replace(problem, title=f"{problem.subject} is known only in part", meaning=meaning)
    names = [each.name or each.wwid for each in doubts.values()]
    seen = listed(f"{each.why} ({name})" for name, each in zip(names, doubts.values(), strict=True))
    return replace(
        problem,
        title=title("luns-unknown", names, problem.nodes),
        meaning="The state of these LUNs is unknown. The other rows of the node were read.",
        seen=seen,
        detail=seen,
        cells=(Cells("unknown", problem.nodes, tuple(doubts)),),
    )


def ports(capture: Capture) -> dict[str, Port]:
    """Return the ports by device. If all paths of a map share a SCSI host, it stands for an unnamed port."""
    hosts = on_one_host(capture)
    shared = ((path.dev, hosts[map_.uuid]) for map_ in capture.maps if map_.uuid in hosts for path in paths(map_))
    return capture.ports | {disk: replace(capture.ports[disk], initiator=host) for disk, host in shared}
