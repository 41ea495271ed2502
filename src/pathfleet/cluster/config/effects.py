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
from pathfleet.cluster.config import change_plan, config_files, map_users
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
    diff = await asyncio.to_thread(plan.diff)
    review, harm = await _examine(store, nodes, plan, naming)
    after = plan.after
    # after the revert of an import, the nodes' own files provide the maps of storages again
    if plan.reverts is not None and not review.unknown and not after.proxmox_configures:
        plan = replace(plan, dangers=await config_files.dangers_of(store, plan.before, after, harm.kept))
    offer = [_IMPORT] if review.replaced and not plan.is_import else []
    warnings = *plan.warnings, *map(str, review.replaced), *offer, *review.warnings
    chosen = choose(review) if choose else review.renames
    decision = await asyncio.to_thread(change_plan.decide, plan, review, harm, chosen, warnings)
    return Changed(
        written=False,
        digest=after.digest,
        overrides_digest=after.overrides_digest,
        combined_digest=after.combined_digest,
        diff=diff,
        warnings=warnings,
        review=review,
        by_proxmox=after.proxmox_configures,
        plan=decision,
    )


async def _examine(store: Store, nodes: Nodes, plan: Plan, naming: str | None) -> tuple[Review, Harm]:
    """Read the setup of each node. Return what the change does there, and what that means for the users of maps."""
    naming = naming and plan.before.configuration.wwid_of(naming)
    if not plan.changes and naming is None:
        return Review(), Harm()
    file = await store.read(renames.FILE)
    confirmed = renames.decode(file.content if file else None)
    writer = writer_of(plan)
    unable = await writer.unable_nodes(store)  # nodes with an old Proxmox VE will not apply the change
    able = typed_names.in_order({*(await store.members()).nodes} - {*unable})
    setups, errors = await ask(nodes, able, tasks.ReadSetup())
    by_node = await asyncio.to_thread(writer.effects, setups, confirmed, naming)
    nodes_by_lun = _nodes_by_lun(setups)
    _refuse_taken_aliases(by_node, nodes_by_lun)
    estimated = await _estimated_effects(store, plan, errors) if errors else {}  # for the nodes without a reply
    renaming = by_node if writer.can_keep_names else by_node | estimated  # Proxmox VE renames on silent nodes too
    renamed = await map_users.of_renamed(store, nodes, {node: there.renames for node, there in renaming.items()})
    hidden = _hidden(setups, by_node)
    view = await live.look(store)
    harm = await map_users.harm(store, nodes, _losing_all_paths(hidden), by_node, estimated, columns=view.columns)
    bad_time = cautions_in(view.view) if plan.changes or renamed else BadTime()
    effects_with_lun_names = await asyncio.to_thread(
        _with_lun_names, plan, setups, by_node, await lun_list.given_names(store)
    )
    replaced = await asyncio.to_thread(_replaced, plan, setups) if plan.is_first else ()
    unknown = {node: str(error) for node, error in errors.items()} | unable
    if plan.is_import:
        unknown |= {node: _NO_DAEMON for node, setup in setups.items() if setup.effective is None}
    review = Review(
        effects=together(effects_with_lun_names),
        renames=renamed,
        unknown=unknown,
        outranked=_outranked(by_node),
        on_one_node=_added_on_one_node(plan, nodes_by_lun) if len(setups) > 1 else {},
        dangers={node: there.dangers for node, there in by_node.items() if there.dangers},
        cautions=(*bad_time.warnings, *harm.dangers, *harm.unchecked),
        implied=writer.implied_renames(renamed, errors),
        initramfs=await _nodes_with_outdated_initramfs(store, plan, setups),
        hidden=hidden,
        replaced=replaced,
        values=_changed_values(setups, by_node),
        unlisted=_unlisted(plan, setups),
    )
    return review, replace(harm, bad_time=bad_time.reasons, kept=_kept_by_local_files(setups, by_node))


def _kept_by_local_files(setups: Mapping[str, Setup], by_node: Mapping[str, Effects]) -> frozenset[str]:
    """Return the LUNs whose maps exist through the nodes' own files, and so outlast the removal of their entry."""
    mapped = frozenset(wwid for setup in setups.values() for wwid in setup.names.maps)
    owned = {wwid for setup in setups.values() for wwid in setup.owned}  # pathfleet allowed these
    hidden = {wwid for there in by_node.values() for wwid in there.hidden}
    return mapped - owned - hidden


def _added_on_one_node(plan: Plan, nodes_by_lun: Mapping[str, set[str]]) -> dict[str, str]:
    """Return the new LUNs of the allowlist that only one node has, with that node, for a hint of the import."""
    added = plan.after.configuration.wwids.keys() - plan.before.configuration.wwids.keys()
    return {wwid: min(nodes_by_lun[wwid]) for wwid in sorted(added) if len(nodes_by_lun.get(wwid, ())) == 1}


def _refuse_taken_aliases(by_node: Mapping[str, Effects], nodes_by_lun: Mapping[str, set[str]]) -> None:
    """Raise AliasTaken if another device has a wanted name, BadRequest if that is the same LUN in another case."""
    clashes: dict[str, str] = {}
    for node, there in by_node.items():
        for kept in there.taken:
            ours = nodes_by_lun.get(kept.wwid)
            theirs = nodes_by_lun.get(kept.taken or "")
            if ours and theirs and ours.isdisjoint(theirs):
                continue  # no node has both, such as the boot LUNs of two nodes, which are both mpatha
            if kept.wwid.lower() == (kept.taken or "").lower():
                why = (
                    f"the WWID {kept.wwid} and that of {kept.wanted!r} on node {node}, {kept.taken}, differ only in"
                    " letter case; multipathd takes them for two LUNs, so write the WWID as the node has it"
                )
                raise BadRequest({"alias": why})
            clashes.setdefault(kept.wwid, f"{kept.wanted!r} is the name of {kept.taken} on node {node}")
    if clashes:
        raise AliasTaken("; ".join(clashes.values()), clashes.keys())


def _with_lun_names(
    plan: Plan, setups: Mapping[str, Setup], by_node: Mapping[str, Effects], lun_names: Mapping[str, str]
) -> dict[str, Effects]:
    """Return the effects with sentences that call each LUN by the name an admin gave it, not by that of its map.

    The sentences about the names of maps stay as they are.
    """
    relabeled = {}
    for node, setup in setups.items():
        maps = {wwid: lun_names.get(wwid, name) for wwid, name in setup.names.maps.items()}
        if maps != setup.names.maps and by_node[node].effects:
            relabeled[node] = replace(setup, names=replace(setup.names, maps=maps))
    # effects are finished sentences, so find them again as if the maps had these names
    worded = dict(by_node)
    for node, again in writer_of(plan).effects(relabeled, {}, None).items():
        about_names = (effect for effect in by_node[node].effects if effect.about == "names")
        others = (effect for effect in again.effects if effect.about != "names")
        worded[node] = replace(by_node[node], effects=(*about_names, *others))
    return worded


async def _nodes_with_outdated_initramfs(store: Store, plan: Plan, setups: Mapping[str, Setup]) -> tuple[str, ...]:
    """Return the nodes that must rebuild their initramfs, because its copy of the `wwids` file lacks new LUNs."""
    if plan.before.content == plan.after.content:
        return ()
    growing = [
        node
        for node, setup in setups.items()
        if plan.after.luns(node).wwids.keys() - plan.before.luns(node).wwids.keys() - {*setup.listed}
    ]
    values = await store.all_values() if growing else {}
    examinations = {node: column.read(values.get(node, {})).examination for node in typed_names.in_order(growing)}
    boots = {node: examination.boot for node, examination in examinations.items() if examination}
    return tuple(node for node, boot in boots.items() if boot and boot.initramfs)


def _hidden(setups: Mapping[str, Setup], by_node: Mapping[str, Effects]) -> tuple[HiddenOn, ...]:
    """Return the running maps that the change hides, grouped by cause and nodes, so that they share a warning."""
    nodes_by_map: dict[tuple[Hiding, str, str], list[str]] = {}
    for node, there in by_node.items():
        for wwid, cause in there.hidden.items():
            nodes_by_map.setdefault((cause, wwid, setups[node].names.maps[wwid]), []).append(node)
    alike: dict[tuple[Hiding, tuple[str, ...]], dict[str, str]] = {}
    for (cause, wwid, name), nodes in nodes_by_map.items():
        alike.setdefault((cause, tuple(nodes)), {})[wwid] = name
    return tuple(HiddenOn([*nodes], maps, cause) for (cause, nodes), maps in alike.items())


def _unlisted(plan: Plan, setups: Mapping[str, Setup]) -> tuple[str, ...]:
    """Return the LUNs that have a map on some node, but are neither in its `wwids` nor on the allowlist."""
    wwids = {wwid for setup in setups.values() for wwid in setup.names.maps.keys() - setup.listed}
    return tuple(sorted(wwids - plan.before.configuration.wwids.keys()))


def _replaced(plan: Plan, setups: Mapping[str, Setup]) -> tuple[ReplacedOn, ...]:
    """Return the values of the nodes that the first configuration replaces, each with its nodes."""
    cached = cache(configured)
    nodes_by_value: dict[tuple[str, str, str], list[str]] = {}
    for node, setup in setups.items():
        before, after = (cached(files, setup.version, files.variant_of(node)) for files in (plan.before, plan.after))
        for value in effects.replaced(setup, before, after):
            nodes_by_value.setdefault(value, []).append(node)
    return tuple(ReplacedOn(nodes, *value) for value, nodes in nodes_by_value.items())


def _losing_all_paths(hidden: Collection[HiddenOn]) -> dict[str, dict[str, str]]:
    """Return by node and WWID the names of the maps that are hidden with all paths, whose users must be checked."""
    names: dict[str, dict[str, str]] = {}
    for maps in hidden:
        for node in maps.nodes if maps.cause.is_whole else ():
            names.setdefault(node, {}).update(maps.maps)
    return names


async def _estimated_effects(store: Store, plan: Plan, silent: Collection[str]) -> dict[str, Effects]:
    """Estimate the effects on nodes that do not respond, because these also get the change.

    The maps come from the node's last report. Its local files are unknown, so none is assumed to allow a LUN.
    """
    values = await store.all_values()
    allowed = tuple(plan.before.configuration.wwids)
    setups = {}
    for node in silent:
        maps = _map_names(values.get(node, {}))
        # WWIDs with these prefixes are those of NVMe namespaces, whose paths are no `sdX`
        scsi = Paths({wwid: _SCSI_DISKS for wwid in maps if not wwid.startswith(("eui.", "uuid.", "nvme."))})
        setups[node] = Setup(Seen(maps), listed=tuple(maps), owned=allowed, paths=(scsi,))
    return await asyncio.to_thread(writer_of(plan).effects, setups, {}, None)


def _map_names(values: Mapping[str, bytes]) -> dict[str, str]:
    """Return by WWID the names of a node's maps, from its last report and that of Proxmox VE."""
    proxmox = column.read(values).proxmox
    luns = proxmox.luns if proxmox else ()
    mapped = [lun for lun in luns if lun.paths_total and not lun.native]
    return lun_list.map_names(values) | {lun.wwid: lun.name or lun.wwid for lun in mapped}


def _nodes_by_lun(setups: Mapping[str, Setup]) -> dict[str, set[str]]:
    """Return the nodes that have a disk or a map of each LUN."""
    nodes: dict[str, set[str]] = {}
    for node, setup in setups.items():
        for wwid in (*setup.luns, *setup.names.maps):
            nodes.setdefault(wwid, set()).add(node)
    return nodes


def _outranked(by_node: Mapping[str, Effects]) -> tuple[OutrankedOn, ...]:
    """Return the changed settings that some maps will not use because another section wins, merged over nodes."""
    by_cause: dict[Outranked, dict[str, Outranked]] = {}
    for node, there in by_node.items():
        for setting in there.outranked:
            # the key omits what differs between nodes: the affected LUNs, and whether those are all
            by_cause.setdefault(replace(setting, luns=(), is_total=False), {})[node] = setting
    joined = []
    for cause, settings in by_cause.items():
        luns = tuple(typed_names.in_order({lun for setting in settings.values() for lun in setting.luns}))
        is_total = all(setting.is_total for setting in settings.values())
        joined.append(OutrankedOn([*settings], replace(cause, luns=luns, is_total=is_total)))
    return tuple(joined)


def _changed_values(setups: Mapping[str, Setup], by_node: Mapping[str, Effects]) -> tuple[ValuesOn, ...]:
    """Return the old and new values of maps, grouped by the nodes on which they are equal.

    A node whose multipathd did not respond is left out, because its old values are unknown.
    """
    nodes_by_values: dict[tuple[Difference, ...], list[str]] = {}
    for node, effects_there in by_node.items():
        if setups[node].effective is not None:
            differences = (
                Difference(value.section, value.keyword, value.after or "unset", value.before)
                for value in effects_there.values
                if value.before != value.after
            )
            nodes_by_values.setdefault(tuple(dict.fromkeys(differences)), []).append(node)
    return tuple(ValuesOn(nodes, differences) for differences, nodes in nodes_by_values.items())
