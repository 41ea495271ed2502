"""Read and extend the list of what admins did about problems."""

from __future__ import annotations

import logging
from functools import partial

from msgspec.structs import replace

from pathfleet.cluster.config.author import author
from pathfleet.core.doctor import actions
from pathfleet.core.doctor.actions import AdminAction
from pathfleet.core.wire.cluster_log import LogLine
from pathfleet.errors import PathfleetError
from pathfleet.store import Store, change_file
from pathfleet.store.common.extras import extras

log = logging.getLogger(__name__)


async def read(store: Store) -> tuple[AdminAction, ...]:
    """Return all actions, the oldest first. Raises Malformed, StoreError."""
    file = await store.read(actions.FILE)
    return actions.decode(file.content if file else None)


async def add(store: Store, action: AdminAction) -> None:
    """Add an action of the current author. An error is only logged, because the action is done."""
    action = replace(action, author=author().name)
    extras(store).add_to_log(LogLine("notice", f"problem {action.problem} {action.text}"))
    change = partial(actions.added, action=action)
    try:
        await change_file(store, actions.FILE, change, form=actions.FORM)
    except PathfleetError as error:
        log.warning("action-not-recorded problem=%s error=%s", action.problem, error)
