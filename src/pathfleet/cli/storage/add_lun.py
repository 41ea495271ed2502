"""`pathfleet storage add lun` with its steps: scan, choose, name, rollout and storage. `add lvm` is the last."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, redirect_stdout
from functools import partial
from shlex import quote
from typing import Final

import click
from msgspec import Struct

from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.config import rollout as _rollout
from pathfleet.cli.config.change import How, carry_out_step, comment_option
from pathfleet.cli.storage.changing import content_option, digest_option, nodes_option, without_option
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.client.node_tasks import Step, Stopped, planned_steps, sentences
from pathfleet.cluster.config import config_files, namespaces
from pathfleet.cluster.config.allowlist import Unseen, plan_addition
from pathfleet.cluster.config.drift import ClusterDrift, Standing
from pathfleet.cluster.config.effects import Changed
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.storage import discover, lun_names, storages
from pathfleet.cluster.storage.discover import Found
from pathfleet.cluster.storage.new_lvm import NewLvm, add_lvm
from pathfleet.core.config.configuration import add_wwid
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.tasks import ActivateMap, MadeGroup
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import listed
from pathfleet.errors import BadRequest, NotFound, PathfleetError, Refused
from pathfleet.store import Store

#: Fewer digits of a WWID could be meant as a LUN number.
_LEAST_DIGITS: Final = 6


class Addition(Struct):
    """The results so far. Those of a step that was not needed or reached are null. Only a dry run has `planned`."""

    wwid: str | None = None
    planned: list[Step] = []
    change: Changed | None = None
    rollout: ClusterDrift | None = None
    storage: MadeGroup | None = None
    error: str | None = None


@click.command("lun")
@click.argument("wwid", required=False)
@click.option("--alias", help="Name the map on all nodes.")
@click.option("--storage", "name", metavar="ID", help="Create a shared lvm storage with this name on the LUN.")
@without_option
@confirm.changes(force="Add the LUN despite a known danger, or a check that did not finish.")
@comment_option
@render.output_option()
@click.pass_context
def lun(
    ctx: click.Context, wwid: str | None, *, alias: str | None, name: str | None, without: tuple[str, ...],
    consent: Asking, output: str,
) -> None:  # fmt: skip
    """Add a new LUN on all nodes, and optionally a storage on it.

    Scans all nodes, shows the effects, adds the LUN to the allowlist, and waits for the rollout. It asks for
    confirmation, and on a terminal for what you leave out. To continue after a problem, run it again with the WWID.

    A dry run needs the WWID. It does not scan, so it shows the effects only for a LUN that a node already sees.
    """
    if wwid is None and not consent.can_ask:
        raise click.UsageError("give the WWID of the LUN; `pathfleet storage rescan` lists the new ones")
    add(ctx, wwid, How(consent=consent, output=output), alias=alias, name=name, without=without)


@click.command("lvm")
@click.argument("name", metavar="ID")
@click.option("--base", required=True, help="WWID or name of the LUN; with several multipath storages, STORAGE:WWID.")
@click.option("--vgname", help="Name of its volume group. The default is ID.")
@nodes_option
@content_option
@click.option("--saferemove", is_flag=True, help="Overwrite volumes with zeros before freeing them.")
@without_option
@digest_option
@confirm.changes(force="Use the LUN despite a known danger, such as a line in fstab, or a check that did not finish.")
@render.output_option()
@click.pass_context
def lvm(
    ctx: click.Context, name: str, *, base: str, vgname: str | None, nodes: str | None, content: str | None,
    saferemove: bool, without: tuple[str, ...], digest: str | None, consent: Asking, output: str,
) -> None:  # fmt: skip
    """Create a shared volume group on a LUN, and add it as a storage.

    Refuses a LUN that has data, is in use on any node, is not on the allowlist, or has a single path. Uses an existing
    group of this name on the LUN. It asks for confirmation.
    """
    node = this_node.settings(ctx).node
    new = NewLvm(name, base, name if vgname is None else vgname, node, nodes, content or "images,rootdir", saferemove)
    made = give_storage(ctx, new, How(consent=consent, output=output, digest=digest), without)
    render.show(made or planned_steps(consent.plan), output)


def add(
    ctx: click.Context, wwid: str | None, how: How, *, alias: str | None, name: str | None, without: tuple[str, ...]
) -> None:
    """Add a LUN, and on it the storage `name`. Ask for what is None, if a person answers. Raises PathfleetError."""
    if name is not None:
        _check_storage_name(ctx, name, wwid)
    with _reported(how.output) as addition:
        if how.consent.dry_run:
            _preview(ctx, wwid or "", how, addition, alias=alias, name=name, without=without)
            return
        addition.wwid = wwid = _scan_and_choose(ctx, wwid, how)
        _give_map(ctx, wwid, alias, how, addition)
        if name is None and how.consent.can_ask:
            check = partial(_check_storage_name, ctx, lun=wwid)
            name = _ask_name("Name of a shared lvm storage on it (Enter for none)", check)
        if name is None:
            render.say(f"check its paths with `pathfleet status {quote(wwid)}`")
            return
        settings = this_node.settings(ctx)
        try:
            this_node.in_store(ctx, lambda _: ClusterNodes(settings).do(settings.node, ActivateMap(wwid)))
            addition.storage = give_storage(ctx, _storage_on(ctx, wwid, name), how, without)
        except PathfleetError as error:
            if addition.change is None:
                raise
            why = str(error).replace("nothing was changed", "nothing more was changed")
            raise Stopped(
                f"added LUN {wwid} to the allowlist, but not storage {name}: {why}\n"
                f"To continue, fix the cause and run `pathfleet storage add lun {quote(wwid)} --storage {quote(name)}`"
            ) from error


@contextmanager
def _reported(output: str) -> Iterator[Addition]:
    """Yield a record to fill in. Print it as JSON or YAML even after an error, and the progress on standard error."""
    addition = Addition()
    try:
        with nullcontext() if output == "table" else redirect_stdout(sys.stderr):
            yield addition
    except PathfleetError as error:
        addition.error = str(error)
        render.show(addition, output)
        raise
    render.show(addition, output)


def _preview(
    ctx: click.Context,
    lun: str,
    how: How,
    addition: Addition,
    *,
    alias: str | None,
    name: str | None,
    without: tuple[str, ...],
) -> None:
    """Put the plan of each step to a dry run. A step that depends on an earlier one cannot be checked yet."""
    settings = this_node.settings(ctx)
    addition.wwid = wwid = this_node.in_store(ctx, partial(lun_names.wwid_of, name=lun), writing=False)
    scan = partial(
        discover.rescan,
        nodes=ClusterNodes(settings),
        consent=how.consent,
        tell=lambda _: None,
        foresee=addition.planned.extend,
    )
    this_node.in_store(ctx, scan, writing=False)
    if failed := [f"node {step.node}: {step.what}" for step in addition.planned if step.failed]:
        raise Refused(f"the scan would fail: {'; '.join(failed)}")
    later = []
    if not (_is_namespace(ctx, wwid, alias) or _is_allowed(ctx, wwid, alias)):
        try:
            addition.change = _allow(ctx, wwid, alias, how)
        except Unseen:
            text = (
                f"add LUN {wwid} to the allowlist if the scan finds it; no node reports it yet, so there is no preview"
            )
        else:
            text = f"add LUN {wwid} to the allowlist, and wait for the rollout"
        later.append(Step(None, text))
    if name is not None and later:
        text = f"create group {name} if the LUN is blank and unused, which is not checked yet"
        later += Step(settings.node, text), Step(None, f"add storage {name}")
    if later:
        how.consent.allows(ChangePlan(changes=sentences(later)))
        addition.planned += later
    elif name is not None:
        give_storage(ctx, _storage_on(ctx, wwid, name), how, without)
        addition.planned += planned_steps(how.consent.plan)


def _scan_and_choose(ctx: click.Context, name: str | None, how: How) -> str:
    """Scan all nodes, and return the WWID of the named LUN, or ask for one. Raises PathfleetError."""
    render.say("scanning all nodes")
    nodes = ClusterNodes(this_node.settings(ctx))
    try:
        scanned = this_node.in_store(ctx, lambda store: discover.rescan(store, nodes, how.consent, lambda _: None))
    except Stopped:
        if name:
            render.warn(
                f"if the nodes already see the LUN, `pathfleet config lun add {quote(name)}` adds it without a scan"
            )
        raise
    assert scanned is not None  # noqa: S101 - only a dry run has no result
    if scanned.offline:
        render.warn(
            f"not scanned: {listed(scanned.offline, 8)}; run `pathfleet storage rescan` when all nodes are online"
        )
    for node, warnings in scanned.warnings.items():
        render.warn(f"{node}: {'; '.join(warnings)}")
    if scanned.warnings:
        raise Refused("no LUN was added, because a path may lead to another LUN than its map; run `pathfleet doctor`")
    if name is None:
        return _choose([lun for lun in scanned.luns if not lun.allowed])
    known = this_node.in_store(ctx, lun_names.known_names, writing=False)
    wwid = typed_names.lun(name, [*known, *((lun.wwid, None) for lun in scanned.luns)])
    for lun in scanned.luns:
        if lun.wwid == wwid:
            _describe(lun)
    return wwid


def _choose(candidates: list[Found]) -> str:
    if not candidates:
        raise NotFound(
            "found no new LUN; check the mapping on the array, or give a WWID from `pathfleet config lun list`"
        )
    for lun in candidates:
        _describe(lun)
    if len(candidates) == 1:
        return candidates[0].wwid
    while True:
        answer = _ask(f"WWID of the LUN to add, or its last {_LEAST_DIGITS} digits")
        if answer is None:
            raise Refused("nothing was changed")
        matches = [lun.wwid for lun in candidates if lun.wwid.lower().endswith(answer.lower())]
        if len(matches) == 1 and len(answer) >= _LEAST_DIGITS:
            return matches[0]
        render.warn("that does not identify one of these LUNs; enter more digits, or nothing to cancel")


def _describe(lun: Found) -> None:
    render.say(f"LUN {lun.wwid} of {render.size(lun.size)} is on {listed(lun.nodes, 8)}")
    if lun.place:
        render.say(f"  it is {lun.place}")
    if lun.absent:
        render.say(f"  it is not presented to {listed(lun.absent, 8)}")
    if lun.retired:
        render.say(f"  it was retired on {listed(lun.retired, 8)}")


def _ask(question: str) -> str | None:
    """Return the user's answer, None for an empty one."""
    return str(click.prompt(question, default="", show_default=False, err=True)).strip() or None


def _ask_name(question: str, check: Callable[[str], object]) -> str | None:
    """Ask until `check` raises no BadRequest. Return the name, None for an empty answer."""
    while name := _ask(question):
        try:
            check(name)
        except BadRequest as error:
            render.warn(str(error))
        else:
            return name
    return None


def _check_storage_name(ctx: click.Context, name: str, lun: str | None) -> None:
    """Raise BadRequest unless a new storage and its volume group can have this name, or it is that of the LUN."""
    settings = this_node.settings(ctx)

    async def check(store: Store) -> None:
        current = await storages.read(store)
        known = current.storages.storages
        if lun and name in known and known[name].vgname == name:
            below = await storages.luns_below(ClusterNodes(settings), known, known[name], settings.node)
            if await lun_names.wwid_of(store, lun) in below:
                return
        storagecfg.add(current.text, "lvm", name, {"vgname": name})

    this_node.in_store(ctx, check, writing=False)


def _give_map(ctx: click.Context, wwid: str, alias: str | None, how: How, addition: Addition) -> None:
    """Add the LUN to the allowlist unless it is there, and wait for the rollout. Raises PathfleetError."""
    if _is_namespace(ctx, wwid, alias):
        return
    if not _is_allowed(ctx, wwid, alias):
        addition.change = _allow(ctx, wwid, alias, how)
    if this_node.in_store(ctx, config_files.read, writing=False).proxmox_configures:
        return  # the change itself has watched the nodes
    addition.rollout = _rollout.follow(ctx)
    standings = {node.state for node in addition.rollout.nodes}
    if standings & {Standing.PENDING, Standing.FAILED} or standings <= {Standing.UNKNOWN}:
        raise Refused(f"the rollout is incomplete; after the repair, run this command again with the WWID {wwid}")


def _is_namespace(ctx: click.Context, wwid: str, alias: str | None) -> bool:
    if not this_node.in_store(ctx, lambda store: namespaces.is_native(store, wwid), writing=False):
        return False
    if alias:
        raise Refused(f"LUN {wwid} is an NVMe namespace, which has no map to name; leave out --alias")
    render.say(f"LUN {wwid} is an NVMe namespace, which needs no map")
    return True


def _is_allowed(ctx: click.Context, wwid: str, alias: str | None) -> bool:
    configuration = this_node.in_store(ctx, config_files.read, writing=False).configuration
    if wwid not in configuration.wwids:
        return False
    if alias and alias != configuration.aliases.get(wwid):
        command = f"pathfleet config alias {quote(wwid)} {quote(alias)}"
        raise Refused(f"LUN {wwid} is already on the allowlist; to rename it, run `{command}`")
    render.say(f"LUN {wwid} is already on the allowlist")
    return True


def _allow(ctx: click.Context, wwid: str, alias: str | None, how: How) -> Changed:
    if alias is None and how.consent.can_ask:
        text = this_node.in_store(ctx, config_files.read, writing=False).text
        alias = _ask_name(
            "Name under /dev/mapper (Enter for none)", lambda name: add_wwid(text, wwid, {"alias": name})
        )
    disks, values = partial(ClusterNodes(this_node.settings(ctx)).disks, brief=True), {"alias": alias} if alias else {}
    return carry_out_step(ctx, lambda store: plan_addition(store, disks, wwid, values), how)


def _storage_on(ctx: click.Context, wwid: str, name: str) -> NewLvm:
    """Return an lvm storage for the nodes that expect the LUN."""
    properties = this_node.in_store(ctx, config_files.read, writing=False).configuration.wwids.get(wwid, {})
    return NewLvm(name, wwid, name, this_node.settings(ctx).node, properties.get("nodes"), adds_base=True)


def give_storage(ctx: click.Context, new: NewLvm, how: How, without: tuple[str, ...]) -> MadeGroup | None:
    """Add an lvm storage with consent, and report it. Return None after a dry run. Raises PathfleetError."""
    nodes, consent = ClusterNodes(this_node.settings(ctx)), how.consent
    change = partial(add_lvm, nodes=nodes, new=new, consent=consent, digest=how.digest, without=without)
    made = this_node.in_store(ctx, change, writing=not consent.dry_run)
    if made is None or consent.plan is None:
        return None
    for warning in made.warnings:
        if warning not in (*consent.plan.warnings, *consent.plan.objections):
            render.warn(warning)
    if how.output == "table" and not consent.plan.no_change:
        word = "found" if made.adopted else "created"
        advice = this_node.in_store(ctx, partial(_how_to_allocate, name=new.name), writing=False)
        render.say(
            f"{word} group {made.group.name} of {render.size(made.group.size)}, added storage {new.name}; {advice}"
        )
    return made


async def _how_to_allocate(store: Store, name: str) -> str:
    if platform_of(store).owns_storages:
        return "choose it for the disks of guests in Proxmox VE"
    return f"create a volume with `pathfleet storage allocate {quote(name)} SIZE --vmid ID`"
