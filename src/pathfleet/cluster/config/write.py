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
from pathfleet.cluster.platform import proxmox_change
from pathfleet.cluster.storage.unfinished_work import tracked
from pathfleet.cluster.store import losses
from pathfleet.core.config.renames import Rename
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.errors import Refused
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
    """Find the effects of a plan, and write it with consent. `naming` is the LUN that the change names.

    `show` gets the preview before the question. `choose` returns the confirmed renames; without it, the consent
    confirms all. Raises Lost, and what `Consent.allows`, `preview` and `write` do.
    """
    await losses.refuse_lost(store, losses.CONFIGURATION)
    confirmed: list[Rename] = []

    def renames_to_make(review: Review) -> Collection[Rename]:
        confirmed.extend(choose(review) if choose else review.renames)
        if plan.before.by_proxmox:  # it cannot keep a name
            return review.renames
        staying = {*_unconfirmed(review, confirmed)}
        return [rename for rename in review.renames if rename not in staying]

    planned = await preview(store, nodes, plan, naming=naming, choose=renames_to_make)
    unconfirmed = _unconfirmed(planned.review, confirmed)
    if unconfirmed and not (consent.dry_run or plan.is_import):
        warning = f"maps keep their names, because `renames` does not confirm new ones: {_listed(unconfirmed)}"
        if plan.before.by_proxmox:
            warning = f"Proxmox VE renames maps without a confirmation: {_listed(unconfirmed)}"
        planned = replace(planned, warnings=(*planned.warnings, warning))
    show(planned)
    if not consent.allows(planned.plan):
        return planned
    # While a person answered, a guest may have opened a map, or I/O may have begun to queue. Nodes wait for the
    # latter themselves, but Proxmox VE does not.
    if planned.plan.question and (planned.review.hidden or plan.before.by_proxmox):
        consent.check((await preview(store, nodes, plan, naming=naming, choose=lambda _: ())).plan)
    await write(store, nodes, plan, planned.review, tell, no_canary=no_canary, confirmed=confirmed)
    return replace(planned, written=True)


def _listed(renames: Collection[Rename]) -> str:
    return some([f"{each.before} on {each.node}" for each in renames])


def _unconfirmed(review: Review, confirmed: Collection[Rename]) -> list[Rename]:
    # a confirmation through the API does not repeat the users of the map
    given = {replace(each, used_by=(), needed_by=()) for each in confirmed}
    return [each for each in review.renames if replace(each, used_by=(), needed_by=()) not in given]


async def write(
    store: Store,
    nodes: Nodes,
    plan: Plan,
    review: Review,
    tell: Tell,
    *,
    no_canary: bool = False,
    confirmed: Collection[Rename] = (),
) -> None:
    """Write a plan with the effects in `review`. `confirmed` are the maps that may get another name.

    Proxmox VE cannot keep the names of other maps. Raises Refused if a rename is neither confirmed nor implied there,
    Conflict if a file has changed since the plan was made, Stopped if the former files were restored because a node
    suffered; StoreError.
    """
    before, after = plan.before.files, plan.after.files
    work = Work("configure", {"DIGEST": after.digest[:12]})
    if not plan.before.by_proxmox:
        is_one_file = before.content == after.content or before.overrides == after.overrides
        async with tracked(store, work, is_atomic=is_one_file):
            await config_files.write(store, plan, no_canary=no_canary, confirmed=confirmed)
        return
    if missing := _unconfirmed(review, (*confirmed, *review.implied)):
        raise Refused(
            f"nothing was changed, because Proxmox VE would rename maps ({_listed(missing)}); confirm these renames"
        )
    async with tracked(store, work, ends=(proxmox_change.Unwatched,)):
        await proxmox_change.write(store, nodes, plan, tell, no_canary=no_canary, renames=review.renames)
