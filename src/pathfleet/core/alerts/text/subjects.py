"""The subject of an alert. A phone shows only its beginning, so the harm comes before the cause."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence

from pathfleet.core.alerts.conditions import Condition, problems_of
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harm import Headline, headline
from pathfleet.core.doctor.problems.outputs import PROBABLY_HIT, UNUSED
from pathfleet.core.doctor.rules.guests import STUCK_CODES
from pathfleet.core.fabric.model.graph import Part
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.wire.wire import SEVERITIES


def subjects(
    conditions: Sequence[Condition], examined: Examined, parts: Mapping[str, Part], names: Mapping[str, str]
) -> dict[str, str]:
    """Return the subject of each condition by id, the worst harm first. `names`: those that admins gave to parts."""
    found = []
    for told in conditions:
        harm = headline(problems_of([told]), examined)
        cause = examined.cause_of(told.problem)
        other = _alternative(cause, parts, names) if cause else ""
        follows_a_repair = told.kind in STUCK_CODES
        rank = SEVERITIES.index(told.severity), told.is_background, follows_a_repair, harm.rank if harm else math.inf
        found.append((rank, told.id, _subject(told, harm, other)))
    return {name: subject for _, name, subject in sorted(found, key=lambda ranked: ranked[0])}


def _subject(told: Condition, harm: Headline | None, other: str) -> str:
    title = told.title
    if other:
        title = f"{told.down} or {other} is down" if told.down else f"{title} (or {other})"
    if told.is_provisional:
        title = f"Possible cause: {title}"
    if harm is None:
        return title
    if harm.kind == UNUSED:  # it must not read like an outage
        return f"No known user: {title}"
    guests = harm.guests and f": {harm.guests}"
    # the title of a finding is its harm, but does not count the paths that are left
    return f"{harm.text}{guests}. {title}" if told.cause or harm.kind in ("last", PROBABLY_HIT) else title + guests


def _alternative(cause: CauseEntry, parts: Mapping[str, Part], names: Mapping[str, str]) -> str:
    """Return the controller of a failed port, if another failure hides its other ports."""
    if cause.kind != "array-port" or cause.id not in parts:
        return ""
    possible = (parts[other.id] for other in cause.also_possible if other.kind == "controller" and other.id in parts)
    wider = (part for part in possible if part.through != parts[cause.id].through)
    return next((f"controller {names.get(part.id, part.name)}" for part in wider), "")
