"""One line for the nodes that fell silent together. Each stays a problem of its own, with its id and its mute."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.problems.outputs import Problem, listed
from pathfleet.core.text.typed_names import natural
from pathfleet.core.text.words import first_few
from pathfleet.core.wire.wire import REFRESH

#: Nodes report at different times, so one failure takes this long to show on all of them.
_TOGETHER_SECONDS: Final = 2 * REFRESH
_NAMED: Final = 3


class Remarked(Problem, frozen=True, kw_only=True):
    """A problem whose title ends with a `remark`, such as the state of its alert. Only equal remarks fold."""

    remark: str

    @property
    def silence_remark(self) -> str | None:
        """The `remark` if the problem is that one node does not report, None for another problem."""
        return self.remark if self.silent and len(self.nodes) == 1 else None


def is_silent(problem: Problem) -> bool:
    """Return whether the problem is that one node does not report."""
    return problem.silence_remark is not None


def folded(found: Iterable[Problem], *, with_ids: bool = True) -> list[Problem]:
    """Return the problems to print, with one for nodes that fell silent together. That has no short id."""
    found = [*found]
    groups: dict[object, list[list[int]]] = {}
    silent = (place for place, each in enumerate(found) if is_silent(each) and each.mute is None)
    for place in sorted(silent, key=lambda place: found[place].since or 0):
        each = found[place]
        alike = groups.setdefault((each.severity, each.plugin, each.note, each.silence_remark), [])
        if not alike or (each.since or 0) - (found[alike[-1][0]].since or 0) > _TOGETHER_SECONDS:
            alike.append([])
        alike[-1].append(place)
    shown = dict(enumerate(found))
    for places in (places for alike in groups.values() for places in alike if places[1:]):
        shown[min(places)] = _as_one([found[place] for place in places], with_ids=with_ids)
        for place in sorted(places)[1:]:
            del shown[place]
    return [*shown.values()]


def _as_one(found: Sequence[Problem], *, with_ids: bool) -> Problem:
    """Return the problem of several nodes, which come in the order in which they fell silent."""
    ordered = sorted(found, key=lambda each: natural(each.nodes[0]))
    names = [each.nodes[0] + f" ({each.short_id})" * bool(with_ids and each.short_id) for each in ordered]
    nodes = tuple(problem.nodes[0] for problem in ordered)
    first, rest = ordered[0], found[0].silence_remark
    return replace(
        first,
        title=f"{len(found)} nodes do not report{rest}: {first_few(names, _NAMED)}",
        nodes=nodes,
        detail=f"The state of the LUNs on {listed(nodes)} is unknown.",
        meaning="",
        remedy="Check what the nodes share, such as power and the network to the cluster store, then their agents. "
        f"Each node has an id of its own, such as `{first.id}`. `pathfleet status --problems` lists all.",
        action="check what the nodes share" if first.severity != "info" else first.action,
        cells=(),
        since=found[0].since,
        settled=all(each.settled for each in found),
        short_id="",
    )
