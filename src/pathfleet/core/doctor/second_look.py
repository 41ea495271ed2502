"""Withhold each new problem of an examination until the next one finds it too.

An examination reads mounts, disks, maps and files one after the other. If they change meanwhile, it can find a state
that never existed. A *suspect* is a problem that was found but is not published yet.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.examination import Examination, LocalMatch, mark, split

#: The code of a problem, and the mark of its subject.
Suspect = tuple[str, str]

#: An outage has a deadline.
_OUTAGES: Final = ("all-paths-size-zero",)
#: These problems must also last for some seconds. iscsid is absent while it restarts, or while the node shuts down.
_LEAST_SECONDS: Final = {"iscsid-not-running": 20.0}


class Confirmed(Struct, frozen=True):
    """The `result` to publish, and for each of the `suspects` the time from which an examination confirms it."""

    result: Examination
    suspects: Mapping[Suspect, float]


def confirmed(
    found: Examination, published: Examination | None, suspects: Mapping[Suspect, float], now: float
) -> Confirmed:
    """Split an examination into its certain part and its suspects. `suspects` are those of the one before it."""
    certain = {suspect for suspect, due in suspects.items() if now >= due}
    for match in published.matches if published else ():
        if not match.advice:
            certain |= _suspects_in(match)

    matches, waiting = [], set[Suspect]()
    for match in found.matches:
        doubtful = _suspects_in(match) - certain if _needs_second_look(match) else set()
        waiting |= doubtful
        if not doubtful:
            matches.append(match)
        elif luns := [lun for lun in split(match.luns) if (match.code, lun) in certain]:
            matches.append(replace(match, luns="".join(luns)))

    # later examinations copy this list, so a suspect would stay in it
    named = {match.subject for match in matches}.union(published.bypassed if published else ())
    bypassed = tuple(wwid for wwid in found.bypassed if wwid in named)
    return Confirmed(
        replace(found, matches=tuple(matches), bypassed=bypassed),
        {suspect: suspects.get(suspect, now + _LEAST_SECONDS.get(suspect[0], 0)) for suspect in waiting},
    )


def _needs_second_look(match: LocalMatch) -> bool:
    """Advice sends no alert. Only the doctor runs LVM, so a second look would merely repeat its result."""
    return not (match.advice or match.code in _OUTAGES or "lvm" in match.used)


def _suspects_in(match: LocalMatch) -> set[Suspect]:
    return {(match.code, subject) for subject in split(match.luns) or [mark(match.subject)]}
