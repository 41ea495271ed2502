"""Several incidents of failed I/O as one problem, for `io-failed:cluster` and for the alert."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.problems.outputs import ALL_FAILED_IO, Problem
from pathfleet.core.logs.kinds import MOST_EVENTS
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import first_few

_TITLES_SHOWN: Final = 3


def as_one(problems: Sequence[Problem]) -> Problem:
    """Return problems of failed I/O as one, muted only if all are. It has the severity and short id of the first."""
    first = problems[0]
    return replace(
        first,
        id=ALL_FAILED_IO,
        title=first_few((problem.title for problem in problems), _TITLES_SHOWN, between="; "),
        nodes=tuple(in_order({node for problem in problems for node in problem.nodes})),
        cells=tuple(cells for problem in problems for cells in problem.cells),
        seen=_joined((problem.seen for problem in problems), ". "),
        detail=_joined((problem.detail for problem in problems), ". "),
        meaning=_joined((problem.meaning for problem in problems), " "),
        remedy=_joined((problem.remedy for problem in problems), " "),
        action=_joined((problem.action for problem in problems), "; "),
        went_down=_joined((problem.went_down for problem in problems), "; "),
        events=tuple(event for problem in problems for event in problem.events)[:MOST_EVENTS],
        mute=first.mute if all(problem.mute for problem in problems) else None,
        incidents=tuple(name for problem in problems for name in problem.incidents),
        arrays=tuple(sorted({array for problem in problems for array in problem.arrays})),
    )


def _joined(texts: Iterable[str], separator: str) -> str:
    return separator.join(dict.fromkeys(filter(None, texts)))
