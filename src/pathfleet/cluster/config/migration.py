"""Move pathfleet's own configuration to Proxmox VE after an upgrade to 9.3.

Proxmox VE gets all settings first. Then each node removes the drop-ins of pathfleet, one node before all others.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Nodes, Step, Tell, ask, asked, stop
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.change_plan import guests_losing_names, renaming
from pathfleet.cluster.config.map_users import of_renamed
from pathfleet.cluster.config.plan import Current, Plan
from pathfleet.cluster.config.review import Review, together
from pathfleet.cluster.platform import proxmox, proxmox_change
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.storage.bad_time import BadTime, cautions
from pathfleet.cluster.storage.unfinished_work import tracked
from pathfleet.cluster.view import live
from pathfleet.core.config.effects import Configured, of_migration
from pathfleet.core.config.importing.migration import Migration, cause, migration
from pathfleet.core.config.node_setup import DropIns, Setup
from pathfleet.core.config.proxmox import out_of_reach
from pathfleet.core.config.renames import Rename
from pathfleet.core.storage.proxmox_tasks import HandOver
from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.view.luns.entries import fit
from pathfleet.errors import Refused
from pathfleet.store import Store


class Planned(Struct, frozen=True):
    """The plan, and the `nodes` that remove their drop-ins of pathfleet. `staying`: why others may keep theirs.

    `cautions` names changed entries, open maintenance windows and LUNs that lack paths. `renames` are those of the
    migration, with the users of the maps.
    """

    plan: Plan
    migration: Migration
    nodes: tuple[str, ...]
    staying: dict[str, str]
    cautions: tuple[str, ...] = ()
    renames: tuple[Rename, ...] = ()
    #: The new values and the dangers on the nodes.
    review: Review = Review()
    #: Why this is a bad time.
    reasons: tuple[str, ...] = ()

    @property
    def change_plan(self) -> ChangePlan:
        """The migration in sentences."""
        staying = [f"{node} keeps its files of pathfleet, if it has any: {why}" for node, why in self.staying.items()]
        if not (self.plan.changes or self.nodes):
            return ChangePlan(no_change=self.outcome, warnings=tuple(staying))
        changes = ["cluster: Proxmox VE gets the settings"] if self.plan.changes else []
        changes += (*self.review.sentences, *renaming(self.renames))
        if self.nodes:
            changes.append(f"remove the files of pathfleet on {', '.join(self.nodes)}")
        ending = (f"Proxmox VE does not support {setting}, so it ends" for setting in self.migration.ending)
        return ChangePlan(
            changes=tuple(changes),
            warnings=(*self.cautions, *ending, *_reasons_for_names(self.migration), *staying),
            dangers=(*self.review.dangers_on_nodes, *guests_losing_names(self.renames)),
            question=f"Move the configuration to Proxmox VE{', and rename these maps' if self.renames else ''}?",
            reasons=self.reasons,
        )

    @property
    def outcome(self) -> str:
        """The state after the migration."""
        rest = f", but files of pathfleet may still override it on {', '.join(self.staying)}" if self.staying else ""
        return f"Proxmox VE has the whole configuration{rest}"


def _reasons_for_names(moved: Migration) -> Iterator[str]:
    """Yield why each renamed map gets its new name, and how to keep the old one."""
    for node, renames in moved.renames.items():
        for kept in renames:
            why = "its LUN will have no entry" if kept.wwid in moved.left_out else cause(moved.content, node, kept)
            yield f"on {node}, map {kept.name} gets the name {kept.wanted}, because {why}"
    if any(moved.renames.values()):
        yield "to keep a name, first set it as `alias` of the LUN in /etc/multipath.conf of the node"


_TOO_OLD: Final = "it needs Proxmox VE 9.3 or later; upgrade it, then run this again"


async def plan(store: Store, nodes: Nodes) -> Planned:
    """Return the planned migration.

    Raises Refused if Proxmox VE does not configure multipath, or cannot take over; StoreError.
    """
    before = await config_files.read(store)
    if not before.proxmox_configures:
        raise Refused(
            "Proxmox VE does not configure multipath in this cluster, so the configuration of pathfleet stays in use;"
            " upgrade a node to Proxmox VE 9.3 or later first"
        )
    if unread := out_of_reach(before.configuration.wwids):
        raise Refused(unread)
    if rejections := before.rejections():
        line, why = rejections[0].line, rejections[0].message
        raise Refused(
            f"custom configuration, line {line}: {why}; correct that first: `pathfleet config overrides edit`"
        )
    setups, errors = await ask(nodes, typed_names.in_order((await store.members()).nodes), ReadSetup())
    older = await proxmox.older_nodes(store)
    examined = (await live.look(store)).view.examined(time.time())
    fitting = partial(fit, examined=examined, setups=setups, is_final=True, guests=await platform_of(store).guests())
    moved = migration(before.text, before.overrides, setups, fitting)
    after = replace(before, content=moved.content.encode(errors="surrogateescape"))
    if moved.overrides != before.overrides:
        after, _ = replace(after, overrides_content=moved.overrides.encode()).as_stored(before)
    # nodes with an older Proxmox VE keep the files of pathfleet, and with them the names of their maps
    moved = replace(moved, renames={node: maps for node, maps in moved.renames.items() if node not in older})
    with_drop_ins = [node for node, setup in setups.items() if setup.names.ours != DropIns()]
    staying = {node: str(error) for node, error in errors.items()}
    staying |= {node: _TOO_OLD for node in with_drop_ins if node in older}
    handing_over = tuple(node for node in with_drop_ins if node not in older)
    change = Plan(before, after)
    bad_time = await cautions(store) if change.changes or handing_over else BadTime()
    return Planned(
        plan=change,
        migration=moved,
        nodes=handing_over,
        staying=staying,
        cautions=(*moved.remarks, *bad_time.warnings),
        renames=await of_renamed(store, nodes, moved.renames),
        review=await asyncio.to_thread(_review, after, {node: setups[node] for node in handing_over}),
        reasons=bad_time.reasons,
    )


def _review(after: Current, setups: Mapping[str, Setup]) -> Review:
    """Return the new values and the dangers on the nodes that remove their drop-ins."""
    by_node = {
        node: of_migration(setup, Configured(after.drop_ins(None, node), frozenset(after.luns(node).wwids)))
        for node, setup in setups.items()
    }
    return Review(together(by_node), dangers={node: there.dangers for node, there in by_node.items() if there.dangers})


async def carry_out(
    store: Store, nodes: Nodes, consent: Consent, tell: Tell, show: Callable[[Planned], None]
) -> tuple[Planned, bool]:
    """Migrate with consent, and return whether that was done. `show` gets the plan before the question.

    Raises what `plan`, `Consent.allows` and `migrate` do.
    """
    planned = await plan(store, nodes)
    show(planned)
    if not consent.allows(planned.change_plan):
        return planned, False
    consent.check((await plan(store, nodes)).change_plan)  # I/O may have begun to queue while a person answered
    await migrate(store, nodes, planned, tell)
    return planned, True


async def migrate(store: Store, nodes: Nodes, planned: Planned, tell: Tell) -> None:
    """Carry out a planned migration. It can run again after an error. Raises what `proxmox_change.write` does."""
    async with tracked(store, Work("migrate")):
        await _migrate(store, nodes, planned, tell)


async def _migrate(store: Store, nodes: Nodes, planned: Planned, tell: Tell) -> None:
    """Give both files to Proxmox VE, and then let the nodes remove the drop-ins of pathfleet."""
    before, after = planned.plan.before, planned.plan.after
    # The overrides first, because Proxmox VE removes the defaults from multipath.cfg when it writes that.
    for changed in (replace(before, overrides_content=after.overrides_content), after):
        plan = Plan(await config_files.read(store), changed)
        if plan.before.files != changed.files:
            await proxmox_change.write(store, nodes, plan, tell)
    renames = {node: {kept.wwid: kept.wanted for kept in maps} for node, maps in planned.migration.renames.items()}
    for group in (planned.nodes[:1], planned.nodes[1:]):  # a canary node, then all others
        answers, errors = await asked(group, lambda node: nodes.do(node, HandOver(renames.get(node, {}))))
        for node in answers:
            kept = "paths, and have the announced names" if renames.get(node) else "names and paths"
            tell(Step(node, f"removed the drop-ins of pathfleet; all maps kept their {kept}"))
        if errors:
            raise stop("removing the drop-ins of pathfleet", errors, tell)
