"""The effects of a planned change of the configuration on each node, before anything is written."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping
from functools import cache
from string import ascii_lowercase
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import Nodes, ask
from pathfleet.cluster.config import change_plan, map_users
from pathfleet.cluster.config.change_plan import Harm
from pathfleet.cluster.config.plan import Plan
from pathfleet.cluster.config.review import HiddenOn, OutrankedOn, ReplacedOn, Review, ValuesOn, together
from pathfleet.cluster.config.writers import configured, writer_of
from pathfleet.cluster.storage import lun_list
from pathfleet.cluster.storage.bad_time import BadTime, cautions_in
from pathfleet.cluster.view import live
from pathfleet.core.config import effects, renames
from pathfleet.core.config.drift import Difference
from pathfleet.core.config.effects import Effects
from pathfleet.core.config.hiding import Hiding
from pathfleet.core.config.node_setup import Paths, Seen, Setup
from pathfleet.core.config.outranking import Outranked
from pathfleet.core.config.renames import Rename
from pathfleet.core.matrix import column
from pathfleet.core.storage import tasks
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import BadRequest
from pathfleet.store import Store

#: Returns those renames of a review that are confirmed.
Choose = Callable[[Review], Collection[Rename]]

#: The end of the error for an alias that is taken.
CHOOSE_ANOTHER: Final = "; choose another one"
_IMPORT: Final = "to start from the settings and the names of a node, first run `pathfleet config import` there"

#: Reports lack the names of paths. These stand for them, so that a blacklist of other devices is known to be harmless.
_SCSI_DISKS: Final = (*(f"sd{letter}" for letter in ascii_lowercase), "sdaa", "sdzz", "sdaaa")
_NO_DAEMON: Final = "multipathd does not respond there, so only its files were compared"


class AliasTaken(BadRequest):
    """Another map has the wanted name. `why` says which, without a remedy. `wwids` cannot get their names."""

    def __init__(self, why: str, wwids: Collection[str] = ()) -> None:
        super().__init__({"alias": why + CHOOSE_ANOTHER})
        self.why = why
        self.wwids = tuple(wwids)


class Changed(Struct, frozen=True, rename="kebab"):
    """A change with its effects; `written` is false if it was only planned.

    The digests are those after the change. `diff` compares the files that nodes render, or `by_proxmox`, the files of
    Proxmox VE. `plan` has the effects in sentences.
    """

    written: bool
    digest: str
    overrides_digest: str
    combined_digest: str
    diff: list[str]
    warnings: tuple[str, ...]
    review: Review
    by_proxmox: bool = False
    plan: ChangePlan = ChangePlan()


async def preview(
    store: Store, nodes: Nodes, plan: Plan, *, naming: str | None = None, choose: Choose | None = None
) -> Changed:
    """Query every node, and return the effects of a plan. `choose` selects the maps that get their new names.

    `naming` is a LUN whose map gets the configured alias, even if the plan does not change that. Raises BadRequest for
    an alias that another device of a node has; StoreError.
    """
    lines = await asyncio.to_thread(plan.diff)
    seen, harm = await _examine(store, nodes, plan, naming)
    after = plan.after
    digests = after.digest, after.overrides_digest, after.combined_digest
    offer = [_IMPORT] if seen.replaced and not plan.is_import else []
    warnings = *plan.warnings, *map(str, seen.replaced), *offer, *seen.warnings
    chosen = choose(seen) if choose else seen.renames
    planned = await asyncio.to_thread(change_plan.of, plan, seen, harm, chosen, warnings)
    return Changed(False, *digests, lines, warnings, seen, after.proxmox_configures, planned)


async def _examine(store: Store, nodes: Nodes, plan: Plan, naming: str | None) -> tuple[Review, Harm]:
    naming = naming and plan.before.configuration.wwid_of(naming)
    if not plan.changes and naming is None:
        return Review(), Harm()
    file = await store.read(renames.FILE)
    confirmed = renames.decode(file.content if file else None)
    writer = writer_of(plan)
    unable = await writer.unable_nodes(store)
    answers, errors = await ask(
        nodes, typed_names.in_order({*(await store.members()).nodes} - {*unable}), tasks.ReadSetup()
    )
    found = await asyncio.to_thread(writer.effects, answers, confirmed, naming)
    nodes_of = _nodes_of(answers)
    _refuse_taken_aliases(found, nodes_of)
    estimated = await _by_last_reports(store, plan, errors) if errors else {}
    renaming = found if writer.can_keep_names else found | estimated
    new = await map_users.of_renamed(store, nodes, {node: there.renames for node, there in renaming.items()})
    unknown = {node: str(error) for node, error in errors.items()} | unable
    unknown |= {node: _NO_DAEMON for node, setup in answers.items() if setup.effective is None and plan.is_import}
    added = plan.after.configuration.wwids.keys() - plan.before.configuration.wwids.keys() if len(answers) > 1 else ()
    hidden = _hidden(answers, found)
    now = await live.look(store)
    harm = await map_users.harm(store, nodes, _going(hidden), found, estimated, columns=now.columns)
    bad_time = cautions_in(now.view) if plan.changes or new else BadTime()
    told = found | await asyncio.to_thread(_by_name, plan, answers, found, await lun_list.given_names(store))
    seen = Review(
        effects=together(told),
        renames=new,
        unknown=unknown,
        outranked=_outranked(found),
        on_one_node={wwid: min(nodes_of[wwid]) for wwid in sorted(added) if len(nodes_of.get(wwid, ())) == 1},
        dangers={node: there.dangers for node, there in found.items() if there.dangers},
        cautions=(*bad_time.warnings, *harm.dangers, *harm.unchecked),
        implied=writer.implied_renames(new, errors),
        initramfs=await _with_initramfs(store, plan, answers),
        hidden=hidden,
        replaced=await asyncio.to_thread(_replaced, plan, answers) if plan.is_first else (),
        values=_values(answers, found),
        unlisted=_unlisted(plan, answers),
    )
    return seen, replace(harm, bad_time=bad_time.reasons)


def _refuse_taken_aliases(found: Mapping[str, Effects], nodes_of: Mapping[str, set[str]]) -> None:
    clashes: dict[str, str] = {}
    for node, each in found.items():
        for kept in each.taken:
            # such as the boot LUNs of two nodes, which are both mpatha
            ours, theirs = nodes_of.get(kept.wwid), nodes_of.get(kept.taken or "")
            if ours and theirs and ours.isdisjoint(theirs):
                continue
            if kept.wwid.lower() == (kept.taken or "").lower():
                why = (
                    f"the WWID {kept.wwid} and that of {kept.wanted!r} on node {node}, {kept.taken}, differ only in"
                    " letter case; multipathd takes them for two LUNs, so write the WWID as the node has it"
                )
                raise BadRequest({"alias": why})
            clashes.setdefault(kept.wwid, f"{kept.wanted!r} is the name of {kept.taken} on node {node}")
    if clashes:
        raise AliasTaken("; ".join(clashes.values()), clashes.keys())


def _by_name(
    plan: Plan, answers: Mapping[str, Setup], found: Mapping[str, Effects], given: Mapping[str, str]
) -> dict[str, Effects]:
    """Return the effects on nodes with named LUNs, which use these names unless they are about the names of maps."""
    named = {}
    for node, setup in answers.items():
        maps = {wwid: given.get(wwid, name) for wwid, name in setup.names.maps.items()}
        if maps != setup.names.maps and found[node].effects:
            named[node] = replace(setup, names=replace(setup.names, maps=maps))
    return {
        node: replace(
            found[node],
            effects=(
                *(each for each in found[node].effects if each.about == "names"),
                *(each for each in again.effects if each.about != "names"),
            ),
        )
        for node, again in writer_of(plan).effects(named, {}, None).items()
    }


async def _with_initramfs(store: Store, plan: Plan, answers: Mapping[str, Setup]) -> tuple[str, ...]:
    """Return the nodes whose `wwids` grows and is in their initramfs. No other file of a rollout is copied there."""
    if plan.before.content == plan.after.content:
        return ()
    growing = [
        node
        for node, setup in answers.items()
        if plan.after.luns(node).wwids.keys() - plan.before.luns(node).wwids.keys() - {*setup.listed}
    ]
    values = await store.all_values() if growing else {}
    told = ((node, column.read(values.get(node, {})).examination) for node in typed_names.in_order(growing))
    return tuple(node for node, found in told if found and found.boot and found.boot.initramfs)


def _hidden(answers: Mapping[str, Setup], found: Mapping[str, Effects]) -> tuple[HiddenOn, ...]:
    """Return the hidden maps, together if they have the same cause and the same nodes."""
    on: dict[tuple[Hiding, str, str], list[str]] = {}
    for node, of_node in found.items():
        for wwid, cause in of_node.hidden.items():
            on.setdefault((cause, wwid, answers[node].names.maps[wwid]), []).append(node)
    alike: dict[tuple[Hiding, tuple[str, ...]], dict[str, str]] = {}
    for (cause, wwid, name), nodes in on.items():
        alike.setdefault((cause, tuple(nodes)), {})[wwid] = name
    return tuple(HiddenOn([*nodes], maps, cause) for (cause, nodes), maps in alike.items())


def _unlisted(plan: Plan, answers: Mapping[str, Setup]) -> tuple[str, ...]:
    wwids = {wwid for setup in answers.values() for wwid in setup.names.maps.keys() - setup.listed}
    return tuple(sorted(wwids - plan.before.configuration.wwids.keys()))


def _replaced(plan: Plan, answers: Mapping[str, Setup]) -> tuple[ReplacedOn, ...]:
    cached = cache(configured)
    on: dict[tuple[str, str, str], list[str]] = {}
    for node, setup in answers.items():
        before, after = (cached(files, setup.version, files.variant_of(node)) for files in (plan.before, plan.after))
        for value in effects.replaced(setup, before, after):
            on.setdefault(value, []).append(node)
    return tuple(ReplacedOn(nodes, *value) for value, nodes in on.items())


def _going(hidden: Collection[HiddenOn]) -> dict[str, dict[str, str]]:
    """Return by node and WWID the names of the maps that may lose all paths."""
    found: dict[str, dict[str, str]] = {}
    for maps in hidden:
        for node in maps.nodes if maps.cause.is_whole else ():
            found.setdefault(node, {}).update(maps.maps)
    return found


async def _by_last_reports(store: Store, plan: Plan, silent: Collection[str]) -> dict[str, Effects]:
    """Estimate the effects on nodes that do not respond, as if only the cluster allowed its LUNs there."""
    values = await store.all_values()
    allowed = tuple(plan.before.configuration.wwids)
    setups = {}
    for node in silent:
        maps = _map_names(values.get(node, {}))
        scsi = Paths({wwid: _SCSI_DISKS for wwid in maps if not wwid.startswith(("eui.", "uuid.", "nvme."))})
        setups[node] = Setup(Seen(maps), listed=tuple(maps), owned=allowed, paths=(scsi,))
    return await asyncio.to_thread(writer_of(plan).effects, setups, {}, None)


def _map_names(values: Mapping[str, bytes]) -> dict[str, str]:
    theirs = column.read(values).proxmox
    mapped = (each for each in (theirs.luns if theirs else ()) if each.paths_total and not each.native)
    return lun_list.map_names(values) | {each.wwid: each.name or each.wwid for each in mapped}


def _nodes_of(answers: Mapping[str, Setup]) -> dict[str, set[str]]:
    """Return the nodes that have a disk or a map of each LUN."""
    found: dict[str, set[str]] = {}
    for node, setup in answers.items():
        for wwid in (*setup.luns, *setup.names.maps):
            found.setdefault(wwid, set()).add(node)
    return found


def _outranked(found: Mapping[str, Effects]) -> tuple[OutrankedOn, ...]:
    """Return each setting once for each cause, with the maps of all nodes."""
    on: dict[Outranked, dict[str, Outranked]] = {}
    for node, each in found.items():
        for setting in each.outranked:
            on.setdefault(replace(setting, luns=(), is_total=False), {})[node] = setting

    def joined(cause: Outranked, settings: Collection[Outranked]) -> Outranked:
        luns = tuple(typed_names.in_order({lun for each in settings for lun in each.luns}))
        return replace(cause, luns=luns, is_total=all(each.is_total for each in settings))

    return tuple(OutrankedOn([*nodes], joined(cause, nodes.values())) for cause, nodes in on.items())


def _values(answers: Mapping[str, Setup], found: Mapping[str, Effects]) -> tuple[ValuesOn, ...]:
    nodes_by_values: dict[tuple[Difference, ...], list[str]] = {}
    for node, effects_there in found.items():
        if answers[node].effective is not None:
            differences = (
                Difference(value.section, value.keyword, value.after or "unset", value.before)
                for value in effects_there.values
                if value.before != value.after
            )
            nodes_by_values.setdefault(tuple(dict.fromkeys(differences)), []).append(node)
    return tuple(ValuesOn(nodes, differences) for differences, nodes in nodes_by_values.items())
