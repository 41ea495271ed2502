"""Plan a change of the configuration that another program has written, as if a command were about to make it."""

from __future__ import annotations

import asyncio
import time
from typing import cast

from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Nodes
from pathfleet.cluster.config import change_plan, config_files, map_users
from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.config.effects import preview
from pathfleet.cluster.config.plan import Current, Plan
from pathfleet.cluster.config.review import HiddenOn, Review
from pathfleet.cluster.config.writers import Writer
from pathfleet.cluster.store import losses
from pathfleet.cluster.view.live import migrated_values
from pathfleet.core.config.node_setup import Setup
from pathfleet.core.config.record import Files
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.view.view import View
from pathfleet.store import Store


async def needs_consent(store: Store, node: str, setup: Setup, planned: Files, edited: Files) -> bool:
    """Return whether a node must hold back an edit by another program, because a command would refuse it or ask.

    `planned` are the files without the edit. Open maintenance windows and failed paths do not count, because a node
    waits itself while an apply would do harm. Raises StoreError.
    """
    # build the plan that a command would have shown, from the setup and the report of this node alone
    after = Current().with_files(edited)
    plan = Plan(Current().with_files(planned), after, always_asks=after.wanted_digest is None)
    effects = await asyncio.to_thread(Writer(plan).effects, {node: setup}, confirmed={}, naming=None)
    hidden = (HiddenOn([node], {wwid: wwid}, cause) for wwid, cause in effects[node].hidden.items())
    view = View(node)
    view.online = {node: True}
    view.take(migrated_values({node: await store.values(node)}))
    view.update(time.time())
    # a hidden map needs consent whatever its users are, so no node is queried for them
    harm = await map_users.harm(store, cast("Nodes", None), {}, effects, {}, columns=view.matrix.columns)
    decision = change_plan.decide(plan, Review(hidden=tuple(hidden)), harm, renames=(), warnings=())
    return bool(decision.objections or decision.question)


async def accept(store: Store, nodes: Nodes, planned: Files, edited: Files, consent: Consent) -> bool:
    """Show the effects of an edit that nodes hold back, and with consent record it as planned, so they apply it.

    Returns whether it was accepted. Raises Conflict, Lost, and what `Consent.allows` and `preview` do.
    """

    async def plan_it() -> ChangePlan:
        await losses.refuse_lost(store, losses.CONFIGURATION)
        plan = await config_files.plan_files(store, Current().with_files(planned), edited)
        return (await preview(store, nodes, replace(plan, always_asks=True), choose=lambda _: ())).plan

    if not await consent.allows_current(plan_it):
        return False
    await config_record.note_accepted(store, planned, edited)
    return True
