"""Add to the answer of a lookup the incidents that its name leads to."""

from __future__ import annotations

import time
from typing import Final

from msgspec.structs import replace

from pathfleet.api.incidents import reading
from pathfleet.api.server.service import Service
from pathfleet.core.history.faults import Outages, Wanted
from pathfleet.core.history.incidents.finding import can_be_id
from pathfleet.core.history.incidents.grouping import SKEW_SECONDS
from pathfleet.core.lookup.answer import LoggedAt, NameMatches
from pathfleet.errors import StoreError

#: The kernel can log the return of a path this long after the end of its fault.
_RETURN_SECONDS: Final = 30


async def with_incidents(service: Service, text: str, answer: NameMatches) -> NameMatches:
    """Return an answer with the incidents of a dated line or an id, or with the last one of a component."""
    try:
        past = await _past(service, text.strip(), answer, int(time.time()))
    except StoreError as error:
        return replace(answer, history_trouble=f"cannot read the history: {error}")
    if past is None:
        return answer
    incidents = tuple(replace(incident, faults=(), drops=()) for incident in past.incidents)
    trouble = _why_incomplete(past) if answer.logged and not incidents else None
    return replace(answer, incidents=incidents, history_trouble=trouble)


async def _past(service: Service, text: str, answer: NameMatches, now: int) -> Outages | None:
    kinds = [match.kind for match in answer.matches]
    if answer.logged:
        return await _of_line(service, answer.logged, answer.only_lun, now)
    if kinds == ["component"]:
        return await _last_of_component(service, answer.matches[0].name, now)
    if can_be_id(text) and "problem" not in kinds:
        return await reading.by_id(service, text, None, now)
    return None


async def _of_line(service: Service, logged: LoggedAt, lun: str | None, now: int) -> Outages:
    since, until = logged.time - _RETURN_SECONDS, logged.time + SKEW_SECONDS
    if since > now:
        return Outages(since, until, gaps=((since, until),))
    wanted = Wanted(since, min(until, now), logged.node, lun, errors_since=reading.errors_since(service.live))
    return await reading.around(service, await service.history.outages(wanted), now)


async def _last_of_component(service: Service, part_id: str, now: int) -> Outages:
    part = service.live.fabric.parts.get(part_id)
    # a cause names the ports behind the part that failed
    names = (part_id, part.name) if part and part.kind.endswith("-port") else (part_id,)
    return await reading.around(service, await service.history.outages(Wanted(0, now, any_of=names, limit=1)), now)


def _why_incomplete(past: Outages) -> str | None:
    if past.gaps or past.only_causes:
        return "that time was not recorded, or only in part"
    return past.trouble or next(iter(past.unseen), None)
