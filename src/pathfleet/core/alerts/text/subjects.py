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
    ranked = []
    for condition in conditions:
        harm = headline(problems_of([condition]), examined)
        cause = examined.cause_of(condition.problem)
        other_part = _alternative(cause, parts, names) if cause else ""
        follows_a_repair = condition.kind in STUCK_CODES  # such guests can resume only after the other faults
        harm_rank = harm.rank if harm else math.inf
        rank = SEVERITIES.index(condition.severity), condition.is_background, follows_a_repair, harm_rank
        ranked.append((rank, condition.id, _subject(condition, harm, other_part)))
    return {name: subject for _, name, subject in sorted(ranked, key=lambda entry: entry[0])}


def _subject(condition: Condition, harm: Headline | None, other_part: str) -> str:
    """Return the subject for one condition: its harm, and then its cause.

    `other_part` names a part that may be at fault instead of the one in its title.
    """
    title = condition.title
    if other_part:
        title = f"{condition.down} or {other_part} is down" if condition.down else f"{title} (or {other_part})"
    if condition.is_provisional:
        title = f"Possible cause: {title}"
    if harm is None:
        return title
    if harm.kind == UNUSED:  # it must not read like an outage
        return f"No known user: {title}"
    guests = f": {harm.guests}" if harm.guests else ""
    if condition.cause or harm.kind in ("last", PROBABLY_HIT):
        return f"{harm.text}{guests}. {title}"
    return title + guests  # the title of a finding is its harm, except that it does not count the paths that are left


def _alternative(cause: CauseEntry, parts: Mapping[str, Part], names: Mapping[str, str]) -> str:
    """Return the name of a controller that may have failed instead of a target port, or else an empty text.

    If another failure hides the controller's other ports, both look the same, so the subject must name both.
    """
    if cause.kind != "array-port" or cause.id not in parts:
        return ""
    possible = (parts[other.id] for other in cause.also_possible if other.kind == "controller" and other.id in parts)
    # `through` has the connections of a part; a controller with only those of this port is no other explanation
    wider = (part for part in possible if part.through != parts[cause.id].through)
    return next((f"controller {names.get(part.id, part.name)}" for part in wider), "")
