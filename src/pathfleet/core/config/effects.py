"""Find the effects of a configuration change on a node: names and values of maps, and which LUNs get maps.

`before` and `after` are the files of the cluster. `now` and `then` are the node's effective settings with them.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Hashable, Iterator, Mapping
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import (
    drift,
    failover_times,
    hiding,
    map_names,
    outranking,
    proxmox,
    reservations,
    resolved_values,
)
from pathfleet.core.config.failover_times import MapSettings
from pathfleet.core.config.hiding import Hiding
from pathfleet.core.config.language import fatal
from pathfleet.core.config.language.effective import Resolver, Settings, accepted, layered, merged, of_node
from pathfleet.core.config.map_names import Names, Renames
from pathfleet.core.config.node_setup import Candidate, DropIns, MappedLun, Seen, Setup
from pathfleet.core.config.outranking import Layers, Outranked
from pathfleet.core.config.path_choice import WWIDS
from pathfleet.core.config.properties import STRICT
from pathfleet.core.config.resolved_values import NewValue
from pathfleet.core.config.rollout.applied import Kept
from pathfleet.core.config.rollout.map_changes import UNTIL_RELOAD, some, waiting_io_at_risk, why_not_reload, why_wait
from pathfleet.core.maps.maps import Model
from pathfleet.core.text.pasted_commands import argument

_RETRY = "no_path_retry"
_POLICY = ("defaults", "find_multipaths")
_POLLING_SECONDS = 5
#: Every baseline sets these, even if no change names them.
_IMPLIED = (_POLICY, ("defaults", "user_friendly_names"))
_UNSET = (
    "when no path works, I/O fails immediately once a map is reloaded; the node reloads the maps whose queueing it "
    "turned on, and `pathfleet config status` names the others"
)
_UNSET_BY_PROXMOX = (
    f"when no path works, I/O is queued indefinitely, {UNTIL_RELOAD}; `pathfleet config status` names these maps; "
    "to make it fail without a reload, set `no-path-retry=fail` instead"
)
_NOT_APPLIED = "the node does not apply the change until you correct this"
_CORRECT_FIRST = "correct this first, because Proxmox VE reconfigures multipathd"
#: The kernel keeps these values when their keyword is gone.
_LASTING = ("dev_loss_tmo", "eh_deadline", "max_retries")


class Configured(Struct, frozen=True):
    """The drop-ins and the allowlist of a node. `of_others`: new LUNs on it whose `nodes` leave this one out."""

    drop_ins: DropIns
    wwids: frozenset[str]
    of_others: frozenset[str] = frozenset()

    @property
    def settings(self) -> Settings:
        """The settings of the cluster."""
        return merged((self.drop_ins.baseline, self.drop_ins.overrides))


class Effect(Struct, frozen=True):
    """A change on a node, or a name that stays despite the configuration."""

    about: Literal["names", "queueing", "values", "luns"]
    what: str


class Effects(Struct, frozen=True):
    """All effects on a node. `renames` need a confirmation. In `taken`, another device already has the name.

    `outranked` has the changed settings that some maps do not use. `dangers` has what does harm when multipathd
    reads its files again. `hidden` has by WWID the running maps that it then hides. `values` are the new ones of
    the maps. In the maps of `steered`, they alter which paths carry I/O, or when it fails.
    """

    effects: tuple[Effect, ...]
    renames: tuple[Kept, ...] = ()
    taken: tuple[Kept, ...] = ()
    outranked: tuple[Outranked, ...] = ()
    dangers: tuple[str, ...] = ()
    hidden: dict[str, Hiding] = {}
    values: tuple[NewValue, ...] = ()
    steered: frozenset[str] = frozenset()
    alters_queueing: bool = False


def of(
    setup: Setup, before: Configured, after: Configured, *, confirmed: Renames, naming: str | None = None
) -> Effects:
    """Return the effects of a change on a node.

    `confirmed` are renames that an administrator allowed earlier. `naming` is a LUN whose map gets the configured
    alias, even if the change does not affect that.
    """
    gone = map_names.let_go(setup.names, setup.owned, after.wwids)  # the LUNs that leave the allowlist
    names = map_names.after(setup.names, after.drop_ins, confirmed=confirmed, gone=gone)
    kept_before = map_names.after(setup.names, before.drop_ins, confirmed=confirmed).kept
    # a `kept` map differs from its configured name; offer a rename if that is new, or if the admin names its LUN
    renames = [kept for kept in names.kept if kept not in kept_before or kept.wwid == naming]
    new = _value_effects(setup, before, after, _UNSET)
    effects = *_newly_pinned(setup, names), *new.effects, *_lun_effects(setup, before, after)
    hidden = _hidden_by_allowlist(setup, before, after, setup.owned)
    hidden |= _hidden_by_blacklist(setup, before, after, DropIns()) | hiding.by_new_wwids(new.values)
    effects += tuple(_left_out(setup, before, after))
    dangers = tuple(_dangers(setup, before, after, hidden, _NOT_APPLIED))
    outranked = _outranked(setup, before, after)
    return _with_renames(replace(new, effects=effects, outranked=outranked, dangers=dangers, hidden=hidden), renames)


def of_proxmox(setup: Setup, before: Configured, after: Configured) -> Effects:
    """Return the effects on a node that Proxmox VE configures. It renames maps that are in use too."""
    setup = replace(setup, names=proxmox.without_drop_ins(setup.names))
    renames, staying = _renames_by_proxmox(setup, before, after)
    new = _value_effects(setup, before, after, _UNSET_BY_PROXMOX)
    effects = *new.effects, *_lun_effects(setup, before, after)
    if staying:
        effects += (Effect("names", f"maps keep their names until `pathfleet config migrate`: {some(staying)}"),)
    hidden = _hidden_by_allowlist(setup, before, after, (before.wwids - after.wwids).intersection(setup.owned))
    hidden |= _hidden_by_blacklist(setup, before, after, setup.names.ours) | hiding.by_new_wwids(new.values)
    dangers = tuple(_dangers(setup, before, after, hidden, _CORRECT_FIRST))
    outranked = _outranked(setup, before, after)
    return _with_renames(replace(new, effects=effects, outranked=outranked, dangers=dangers, hidden=hidden), renames)


def of_migration(setup: Setup, after: Configured) -> Effects:
    """Return the new values and the dangers on a node whose drop-ins give way to those of Proxmox VE."""
    setup = replace(setup, names=proxmox.without_drop_ins(setup.names))
    before = replace(after, drop_ins=setup.names.ours)
    dangers = tuple(_dangers(setup, before, after, {}, _CORRECT_FIRST))
    return replace(_value_effects(setup, before, after, _UNSET_BY_PROXMOX), dangers=dangers)


def _with_renames(effects: Effects, wanted: Collection[Kept]) -> Effects:
    """Add the wanted renames. Those whose name another device has go to `taken`."""
    free = tuple(rename for rename in wanted if rename.taken is None)
    return replace(effects, renames=free, taken=tuple(rename for rename in wanted if rename.taken is not None))


def _renames_by_proxmox(setup: Setup, before: Configured, after: Configured) -> tuple[list[Kept], list[str]]:
    """Return the maps that Proxmox VE renames with this change, and the names of those that it cannot rename yet.

    These keep their names until the migration, because pathfleet's files outrank those of Proxmox VE.
    """
    # compare the names twice: now, while the files of pathfleet are read last, and after the migration, without them
    ours = filter(None, (setup.names.ours.baseline, setup.names.ours.overrides, setup.names.ours.names))
    with_ours = replace(setup.names, later=(*setup.names.later, *ours))
    renames = [*map_names.renamed(with_ours, before.drop_ins, after.drop_ins)]
    after_migration = map_names.renamed(setup.names, before.drop_ins, after.drop_ins)
    staying = [rename.name for rename in after_migration if rename not in renames]
    decided = {rename.wwid for rename in after_migration}
    renames += (kept for kept in _renames_by_devices(setup, with_ours, before, after) if kept.wwid not in decided)
    return renames, staying


def _renames_by_devices(setup: Setup, seen: Seen, before: Configured, after: Configured) -> Iterator[Kept]:
    """Yield the maps without an alias that a device entry renames, because it changes `user_friendly_names`."""
    files = merged((*seen.earlier, after.drop_ins.baseline, *seen.later))
    now, then = map(Resolver, _settings(setup, before, after))
    for wwid, name in seen.maps.items():
        if not files.get(("multipaths", wwid, "alias")):
            was_friendly = now.choose(wwid, setup.model(wwid), "user_friendly_names").value == "yes"
            is_friendly = then.choose(wwid, setup.model(wwid), "user_friendly_names").value == "yes"
            new_name = seen.bindings.get(wwid, map_names.NEW) if is_friendly else wwid
            if was_friendly != is_friendly and new_name != name:
                yield Kept(wwid, name, new_name)


def why_keep_queueing(setup: Setup, before: Configured, after: Configured) -> str | None:
    """Return why a change must wait for I/O that is queued now, None if it cannot fail that I/O sooner."""
    maps = losing_queued_io(setup, before, after)
    return waiting_io_at_risk(maps, "this change") if maps else None


def losing_queued_io(setup: Setup, before: Configured, after: Configured) -> list[str]:
    """Return the names of the maps whose queued I/O a change can fail sooner."""
    if not setup.queued:
        return []
    resolved = [(settings, Resolver(settings)) for settings in _settings(setup, before, after)]
    maps = []
    for wwid in setup.queued:
        now, then = (MapSettings(settings, resolver, wwid, setup.model(wwid)) for settings, resolver in resolved)
        if failover_times.shortens_queueing(now, then):
            maps.append(setup.names.maps.get(wwid, wwid))
    return sorted(maps)


def _dangers(
    setup: Setup, before: Configured, after: Configured, hidden: Mapping[str, Hiding], consequence: str
) -> Iterator[str]:
    """Yield why multipathd must not reread its files: a fatal line, waiting I/O, or a local line that hides maps.

    `consequence` is the clause that ends the first two kinds.
    """
    if stopping := fatal.lines(setup.names, after.drop_ins, setup.version):
        yield f"{some(stopping)}; {consequence}"
    if why := why_wait(setup.stranded) or why_not_reload(setup.stalled) or why_keep_queueing(setup, before, after):
        yield f"{why}; {consequence}"
    for cause in dict.fromkeys(hidden.values()):
        if cause.is_local:
            yield cause.text(some(sorted(setup.names.maps[wwid] for wwid in hidden if hidden[wwid] == cause)))


def _hidden_by_blacklist(setup: Setup, before: Configured, after: Configured, staying: DropIns) -> dict[str, Hiding]:
    """Return the maps that the new blacklist hides. `staying`: the files of pathfleet that the change leaves."""
    old = before.drop_ins.baseline, before.drop_ins.overrides, setup.names.ours.overrides
    new = after.drop_ins.baseline, after.drop_ins.overrides, staying.overrides
    change = hiding.BlacklistChange(setup.effective, setup.names.files, before=old, after=new)
    return change.hidden_maps(setup.models, setup.paths)


def _hidden_by_allowlist(
    setup: Setup, before: Configured, after: Configured, owned: Collection[str]
) -> dict[str, Hiding]:
    """Return the running maps whose LUNs are not in the node's `wwids` file afterward, each with the cause.

    The `owned` LUNs leave that file unless the new allowlist has them.
    """
    others = setup.names.maps.keys() - after.wwids
    hidden = dict.fromkeys(sorted(others.intersection(owned)), Hiding("allowlist"))
    if unlisted := sorted(others.difference(setup.listed, owned)):
        then = _settings(setup, before, after)[1]
        uses_usual_file = then.get(("defaults", "wwids_file"), WWIDS) == WWIDS
        # only `strict` ends the running map of a LUN that is not in the file (should_multipath)
        if then.get(_POLICY) == STRICT and uses_usual_file:
            hidden |= dict.fromkeys(unlisted, Hiding("find_multipaths"))
    return hidden


def replaced(setup: Setup, before: Configured, after: Configured) -> list[tuple[str, str, str]]:
    """Return the node's running values that a first configuration replaces, as keyword, old and new value.

    The preview warns of them. Only values from local files count, and those that pathfleet sets without being told.
    """
    now, then = map(Resolver, _settings(setup, before, after))
    local = merged((*setup.names.earlier, *setup.names.later))
    models = {Model(), *map(setup.model, setup.names.maps)}
    values = set()
    for key in after.settings:
        keyword = key[-1]
        if keyword in ("alias", "reservation_key") or key[0].startswith("blacklist"):  # these have their own effects
            continue
        # the section of a LUN affects only that LUN, and any other section can affect each model
        luns = [(key[1], setup.model(key[1]))] if key[0] == "multipaths" else [("", model) for model in models]
        for wwid, model in luns:
            old = now.choose(wwid, model, keyword)
            new = then.choose(wwid, model, keyword)
            is_local_or_implied = old.key in local or key in _IMPLIED
            if old.value and new.value and old.value != new.value and is_local_or_implied:
                values.add((keyword, old.value, new.value))
    return sorted(values)


def _outranked(setup: Setup, before: Configured, after: Configured) -> tuple[Outranked, ...]:
    """Return the changed settings that some maps will not use, because another section wins."""
    layers = Layers(_settings(setup, before, after)[1], after.settings, merged(setup.names.later))
    luns = [MappedLun(wwid, name, setup.model(wwid)) for wwid, name in setup.names.maps.items()]
    return tuple(outranking.of_change(layers, before.settings, luns))


def _newly_pinned(setup: Setup, names: Names) -> Iterator[Effect]:
    """Yield the effect that maps keep their current names, because the node now writes them down as aliases.

    A map whose configured alias differs is left out, because the plan lists it as a rename.
    """
    known = {*map_names.pinned(setup.names.ours.names), *(kept.wwid for kept in names.kept)}
    if pinned := sorted(name for wwid, name in names.pins.items() if wwid not in known):
        yield Effect("names", f"maps keep their names: {some(pinned)}")


def _value_effects(setup: Setup, before: Configured, after: Configured, if_unset: str) -> Effects:
    """Return the values and times that change for the maps. `if_unset`: the meaning of an unset `no_path_retry`."""
    now, then = _settings(setup, before, after)
    edited = resolved_values.edited_keywords(before.settings, after.settings)
    from_running = _compared(setup, now, then, edited, if_unset)
    if not from_running.steered:  # no map changes how it carries I/O, so no consent is needed for that
        return from_running
    # The node may not have applied the previous change yet, which had its own consent. So only what also differs from
    # the settings that it `promised` needs a new one.
    running_later = {key: now[key] for key in merged(setup.names.later) if key in now}
    promised = layered(now, before.settings, running_later)
    if [*promised.items()] == [*now.items()]:  # the order of device entries counts
        return from_running
    from_promised = _compared(setup, promised, then, edited, if_unset)
    alters_queueing = from_running.alters_queueing and from_promised.alters_queueing
    return replace(from_running, steered=from_running.steered & from_promised.steered, alters_queueing=alters_queueing)


def _compared(setup: Setup, now: Settings, then: Settings, edited: Collection[str], if_unset: str) -> Effects:
    """Return the effects of the step from `now` to `then` on values and times. `edited`: the changed keywords."""
    values = resolved_values.compare(now, then, setup.models, edited)
    polling = then.get(("defaults", "polling_interval"), "")
    effects = []
    for value in values:
        maps = _maps_text(setup, [setup.names.maps[wwid] for wwid in value.wwids])
        if value.keyword == _RETRY:
            meaning = _meaning_of_retry(value.after, int(polling) if polling.isdigit() else _POLLING_SECONDS)
            was_queueing = value.before not in (None, "fail", "0")
            if was_queueing and value.after is None:  # the kernel keeps queueing until a reload
                meaning = if_unset
            effects.append(Effect("queueing", value.text(maps, meaning)))
        elif value.keyword != _POLICY[1]:  # `_policy_effects` tells which disks get maps
            effects.append(Effect("values", value.text(maps)))
    steered = {wwid for value in values if value.keyword in resolved_values.STEERING_IO for wwid in value.wwids}
    for what, wwids in _new_times(setup, now, then).items():
        effects.append(
            Effect("queueing", f"for {_maps_text(setup, [setup.names.maps[wwid] for wwid in wwids])}, {what}")
        )
        steered.update(wwids)
    effects += _only_for_new_maps(setup, values)
    alters_queueing = any(effect.about == "queueing" for effect in effects)
    return Effects(tuple(effects), values=tuple(values), steered=frozenset(steered), alters_queueing=alters_queueing)


def _new_times(setup: Setup, now: Settings, then: Settings) -> dict[str, list[str]]:
    """Return sentences on how the change alters the times of failover and queueing, each with the WWIDs concerned."""
    resolved = (now, Resolver(now)), (then, Resolver(then))
    changed: dict[str, list[str]] = {}
    for wwids in _maps_with_equal_times(setup, now, then):
        wwid = wwids[0]
        old, new = (MapSettings(settings, resolver, wwid, setup.model(wwid)) for settings, resolver in resolved)
        paths = [
            {timer: math.inf if seconds is None else seconds for timer, seconds in path.items()}
            for path in setup.timers.get(wwid, ())
        ]
        clauses = failover_times.changes(old, new, paths)
        if staying := [keyword for keyword in _LASTING if old.value(keyword) and not new.value(keyword)]:
            clauses.append(f"the kernel can keep {some(staying)}, and `pathfleet config status` then shows the step")
        if clauses:
            changed.setdefault("; ".join(clauses), []).extend(wwids)
    return changed


def _maps_with_equal_times(setup: Setup, now: Settings, then: Settings) -> Iterator[list[str]]:
    """Yield the WWIDs in groups with equal settings and timers, so that one map can stand for its group."""
    for wwids in resolved_values.alike(setup.models, now, then):
        by_timers: dict[Hashable, list[str]] = {}
        for wwid in wwids:
            timers = tuple(tuple(path.items()) for path in setup.timers.get(wwid, ()))
            by_timers.setdefault(timers, []).append(wwid)
        yield from by_timers.values()


def _maps_text(setup: Setup, maps: Collection[str]) -> str:
    return "all maps" if len(maps) == len(setup.names.maps) else some(sorted(maps))


def _settings(setup: Setup, before: Configured, after: Configured) -> tuple[Settings, Settings]:
    """Return the effective settings of the node before and after the change.

    The latter are predicted in the order in which multipathd reads: the current values that are not the cluster's,
    earlier local files, the new files of the cluster, and later local files.
    """
    old = before.settings
    files = *setup.names.earlier, before.drop_ins.baseline, before.drop_ins.overrides, *setup.names.later
    now = merged(files) if setup.effective is None else of_node(setup.effective, files)
    not_of_cluster = {key: value for key, value in now.items() if key not in old}
    then = layered(
        not_of_cluster, accepted(setup.names.earlier, now), after.settings, accepted(setup.names.later, now)
    )
    return now, then


def _meaning_of_retry(retry: str | None, polling: int) -> str:
    if retry == "queue":
        return "while no path works, I/O is queued indefinitely"
    if retry is not None and retry.isdigit() and int(retry):
        return f"while no path works, I/O is queued for about {int(retry) * polling} s, then it fails"
    return "when no path works, I/O fails immediately"


def _lun_effects(setup: Setup, before: Configured, after: Configured) -> Iterator[Effect]:
    """Yield which LUNs get or lose a map, and what else the change does besides names and values of maps."""
    now, then = _settings(setup, before, after)
    yield from _new_maps(setup, after, sorted(after.wwids - before.wwids - {*setup.names.maps}))
    leaving = (before.wwids - after.wwids).intersection(setup.names.maps)
    if removed := sorted(setup.names.maps[wwid] for wwid in leaving.intersection(setup.owned)):
        returning = "" if then.get(_POLICY, STRICT) == STRICT else ", but return unless a blacklist hides them"
        yield Effect("luns", f"maps that are removed when they are not in use{returning}: {some(removed)}")
    if kept := sorted(setup.names.maps[wwid] for wwid in leaving.difference(setup.owned)):
        yield Effect("luns", f"maps that are kept, because local files allow them: {some(kept)}")
    if _POLICY in then:
        yield from _policy_effects(setup, now.get(_POLICY, STRICT), then[_POLICY], after)
    yield from _lost_reservation_keys(setup, before, after)
    yield from _needed_restarts(now, then)


def _new_maps(setup: Setup, after: Configured, added: list[str]) -> Iterator[Effect]:
    """Yield whether and when the node gets maps of the LUNs that are `added` to the allowlist."""
    blocked = _why_no_maps(setup, after, added)
    for why in dict.fromkeys(blocked.values()):
        yield Effect("luns", f"will get no map of {some([wwid for wwid in blocked if blocked[wwid] == why])}: {why}")
    allowed = [wwid for wwid in added if wwid not in blocked]
    if seen := [wwid for wwid in allowed if wwid in setup.luns]:
        yield Effect("luns", f"will get a map of {some(seen)}")
    unseen = [wwid for wwid in allowed if wwid not in seen]
    if for_node := [wwid for wwid in unseen if wwid not in after.of_others]:
        yield Effect("luns", f"will get a map of {some(for_node)} when it sees the LUN")
    if for_others := [wwid for wwid in unseen if wwid in after.of_others]:
        unless = "unless it was retired there; `nodes` leaves this node out"
        yield Effect("luns", f"will get a map of {some(for_others)} when it sees the LUN, {unless}")


def _needed_restarts(now: Settings, then: Settings) -> Iterator[Effect]:
    """Yield the changed settings that multipathd does not take over in a reconfigure."""
    for keyword in drift.NEED_RESTART:
        if drift.needs_restart(keyword, now.get(("defaults", keyword)), then.get(("defaults", keyword))):
            what = f"the change of {keyword} needs a restart of multipathd; see `pathfleet config status`"
            yield Effect("luns", what)


def _only_for_new_maps(setup: Setup, values: Collection[NewValue]) -> Iterator[Effect]:
    """Yield the maps with a new value that not even a reload applies (sysfs_set_max_sectors_kb, setup_scsi_dh)."""
    for keyword, verb in ("max_sectors_kb", "need"), ("hardware_handler", "can need"):
        wwids = [wwid for value in values if value.keyword == keyword for wwid in value.wwids]
        if late := sorted(setup.names.maps[wwid] for wwid in wwids):
            yield Effect("luns", f"existing maps {verb} a reboot for the change of {keyword}: {some(late)}")


def _why_no_maps(setup: Setup, after: Configured, wwids: list[str]) -> dict[str, str]:
    """Return by WWID why LUNs get no map although they join the allowlist: a blacklist, or a user of their disks."""
    if not wwids:
        return {}
    texts = after.drop_ins.baseline, after.drop_ins.overrides
    settings = hiding.choice_after(setup.effective, setup.names.files, texts)
    disks = {wwid: setup.bare.get(wwid) or [Candidate(wwid=wwid)] for wwid in wwids}
    return {wwid: why for wwid in wwids if (why := hiding.why_no_map(settings, disks[wwid]))}


def _lost_reservation_keys(setup: Setup, before: Configured, after: Configured) -> Iterator[Effect]:
    """Yield the maps whose key from a local file the cluster configuration starts to outrank."""
    seen = setup.names
    local, old, new = (
        reservations.of_luns(merged((*seen.earlier, ours.baseline, ours.overrides, *seen.later)), seen.maps)
        for ours in (DropIns(), before.drop_ins, after.drop_ins)
    )
    if lost := sorted(seen.maps[wwid] for wwid, key in local.items() if old.get(wwid) == key and new.get(wwid) != key):
        yield Effect("luns", f"maps that lose the node's own reservation key, which fencing may need: {some(lost)}")


def _left_out(setup: Setup, before: Configured, after: Configured) -> Iterator[Effect]:
    """Yield a hint to import if the first allowlist lacks LUNs that have maps, which then depend on local files."""
    is_first_allowlist = after.wwids and not before.wwids
    if not is_first_allowlist:
        return
    _, then = _settings(setup, before, after)
    if then.get(_POLICY, STRICT) != STRICT:
        return  # LUNs get maps without an entry
    if others := sorted(name for wwid, name in setup.names.maps.items() if wwid not in after.wwids):
        what = f"the new allowlist leaves out {some(others)}, whose maps depend on local files"
        yield Effect("luns", f"{what}; `pathfleet config import` adds the LUNs of a node")


def _policy_effects(setup: Setup, now: str, then: str, after: Configured) -> Iterator[Effect]:
    """Yield which disks get maps if `find_multipaths` changes from `now` to `then`."""
    if then == now:
        return
    if then == STRICT:
        what = f"new LUNs get a map only if they are on the allowlist (find_multipaths was {now})"
        keep = f"`pathfleet config set find-multipaths={argument(now, 'VALUE')}`"
        yield Effect("luns", f"{what}; if LUNs appear on demand, run {keep}")
    else:
        which = "all disks with several paths" if then in ("on", "smart") else "all disks, even local ones,"
        others = sorted({*setup.luns} - {*setup.names.maps, *after.wwids})
        affected = f"; this can affect {some(others)}" if others else ""
        yield Effect("luns", f"{which} get a map unless a blacklist hides them (find_multipaths was {now}){affected}")
