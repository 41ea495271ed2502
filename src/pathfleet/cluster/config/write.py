"""Preview, confirm and write a change of the configuration, to the store or through Proxmox VE."""

from __future__ import annotations

from collections.abc import Callable, Collection

from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Nodes, Tell
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.effects import Changed, Choose, preview
from pathfleet.cluster.config.plan import Plan
from pathfleet.cluster.config.review import Review
from pathfleet.cluster.config.writers import listed, unconfirmed, writer_of
from pathfleet.cluster.store import losses
from pathfleet.core.config.renames import Rename
from pathfleet.store import Store


async def carry_out(
    store: Store,
    nodes: Nodes,
    plan: Plan,
    consent: Consent,
    tell: Tell,
    *,
    show: Callable[[Changed], None] = lambda _: None,
    choose: Choose | None = None,
    no_canary: bool = False,
    naming: str | None = None,
) -> Changed:
    """Find the effects of a plan, and write it with consent.

    `naming` is a LUN whose map gets its configured alias, even if the plan does not change that. `show` gets the
    preview before the question. `choose` returns the confirmed renames; without it, the consent confirms all. Raises
    Lost, and what `Consent.allows`, `preview` and `Writer.write` do.
    """
    await losses.refuse_lost(store, losses.CONFIGURATION)
    writer = writer_of(plan)
    confirmed: list[Rename] = []

    def choose_renames(review: Review) -> Collection[Rename]:
        confirmed.extend(choose(review) if choose else review.renames)
        return renames_to_make(review)

    def renames_to_make(review: Review) -> Collection[Rename]:
        if not writer.can_keep_names:  # Proxmox VE renames the maps with or without a confirmation
            return review.renames
        staying = {*unconfirmed(review, confirmed)}
        return [rename for rename in review.renames if rename not in staying]

    planned = await preview(store, nodes, plan, naming=naming, choose=choose_renames)
    open_renames = unconfirmed(planned.review, confirmed)
    if open_renames and not (consent.dry_run or plan.is_import):
        warning = f"{writer.without_confirmation}: {listed(open_renames)}"
        planned = replace(planned, warnings=(*planned.warnings, warning))
    show(planned)
    if not consent.allows(planned.plan):
        return planned
    # While a person answered, a storage or a guest may have begun to use a LUN, or I/O may have begun to queue.
    if consent.has_asked:
        stored = await config_files.read(store)  # also the file that the plan keeps, on which its effects depend
        config_files.refuse_stale("the configuration", stored.combined_digest, plan.before.combined_digest)
        current = replace(plan, dangers=await config_files.dangers_of(store, plan.before, plan.after))
        consent.check((await preview(store, nodes, current, naming=naming, choose=renames_to_make)).plan)
    await writer.write(store, nodes, planned.review, tell, no_canary=no_canary, confirmed=confirmed)
    return replace(planned, written=True)
