"""Write the notes about the SAN to the store: the ids of new parts, and what admins say."""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Callable
from functools import partial
from typing import Final

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.view.live import Live
from pathfleet.core.fabric.answers.edit_plans import plan_edit
from pathfleet.core.fabric.answers.lookup import refuse_label
from pathfleet.core.fabric.model.graph import Graph, members
from pathfleet.core.fabric.model.ids import PartId
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.windows import Window
from pathfleet.core.report import notes
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.report.notes import Notes
from pathfleet.core.text.typed_names import UnknownLun
from pathfleet.core.view.lun_status import namesakes
from pathfleet.errors import Busy, Malformed, PathfleetError
from pathfleet.store import Store, change_file

log = logging.getLogger(__name__)

#: Nodes that start together have reported by then. Each waits up to twice as long, so that only one writes.
_WAIT_SECONDS: Final = 30.0


async def edit_by_admin(store: Store, live: Live, edit: Callable[[Graph], Notes], consent: Consent) -> None:
    """Plan an admin's edit and store it. Raises what `change` does, and Refused."""
    plan_of = partial(plan_edit, names=live.fabric.names, namesakes=partial(namesakes, live.view))

    def checked(graph: Graph) -> Notes:
        edited = edit(graph)
        consent.check(plan_of(graph.notes, edited))
        return edited

    file = await store.read(notes.FILE)
    before, after = _edited(live.fabric, file.content if file else None, edit)
    if consent.allows(plan_of(before, after)):
        await change(store, live.fabric, checked)


async def change(store: Store, fabric: Fabric, edit: Callable[[Graph], Notes] = lambda graph: graph.notes) -> None:
    """Store all current ids and the result of `edit`. Raises StoreError, Malformed, and what `edit` raises."""
    await change_file(store, notes.FILE, lambda content: notes.encode(_edited(fabric, content, edit)[1]))


def _edited(fabric: Fabric, content: bytes | None, edit: Callable[[Graph], Notes]) -> tuple[Notes, Notes]:
    """Return the stored notes with all current ids, and the result of `edit`."""
    graph = fabric.graph(notes.decode(content))
    try:
        after = edit(graph)
    except UnknownLun as error:
        refuse_label(error.text, fabric.labels)
        raise
    if _ids(after) != _ids(graph.notes):
        if fabric.windows_trouble:
            raise Malformed(fabric.windows_trouble)
        if fabric.planned.windows:
            raise Busy("ids cannot change while a maintenance window is open: see `pathfleet maintenance list`")
    return graph.notes, after


def _ids(stored: Notes) -> object:
    return stored.letters, stored.joined


def moved(fabric: Fabric, other: Notes) -> list[str]:
    """Return the ids in open maintenance windows that may stand for other connections with other notes."""
    held = [(window, part) for window in fabric.windows if window.ended is None for part in window.parts]
    if not held:
        return []
    before, after = fabric.graph(fabric.stored_notes), fabric.graph(other)

    def is_same(part: str) -> bool:
        if part not in before.parts:  # no node reports it now
            return PartId.parse(part).is_node or _ids(before.notes) == _ids(after.notes)
        return part in after.parts and before.parts[part].through == after.parts[part].through

    def is_as_at_start(window: Window, part: str) -> bool:
        found = (after.connections[each] for each in members(after.parts[part].through if part in after.parts else 0))
        ends = {(each.node, each.initiator, portal_of(each.target)) for each in found}
        return bool(ends) and ends <= window.taken_ends

    return [part for window, part in held if not (is_same(part) or is_as_at_start(window, part))]


async def keep_ids(store: Store, live: Live, *, wait_seconds: float = _WAIT_SECONDS) -> None:
    """Store the ids of new fabrics, arrays and ports until cancelled. An error is logged once."""
    logged = ""
    while True:
        await asyncio.sleep(wait_seconds * random.uniform(1, 2))  # noqa: S311 - no secret
        if live.ready and not live.outage and live.fabric.has_new_ids:
            try:
                await change(store, live.fabric)
            except PathfleetError as error:
                if str(error) != logged:
                    log.warning("fabric-ids-not-stored error=%s", error)
                logged = str(error)
