"""Commands that change multipath.cfg: `pathfleet config set`, `unset`, `lun`, `alias`, `clear` and `revert`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from functools import partial, wraps

import click
from click.shell_completion import CompletionItem
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.config import rollout
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.arguments import Comment
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.client.node_tasks import Step
from pathfleet.cluster.config import config_files, drift, write
from pathfleet.cluster.config import revert as config_revert
from pathfleet.cluster.config.allowlist import plan_addition
from pathfleet.cluster.config.author import written_by
from pathfleet.cluster.config.effects import Changed, Choose
from pathfleet.cluster.config.node_lists import resolved
from pathfleet.cluster.config.plan import Edit, Plan
from pathfleet.core.config import configuration, editing, properties
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.store import Store

Prepare = Callable[[Store], Awaitable[Plan]]

FORCE_HELP = "Write the change despite a known danger, or a check that did not finish."


class How(Struct, frozen=True, kw_only=True):
    """The options of a change."""

    consent: Asking
    output: str = "table"
    digest: str | None = None
    no_canary: bool = False


no_canary_option = click.option(
    "--no-canary",
    "--at-once",
    "no_canary",
    is_flag=True,
    help="Apply on all nodes in parallel, without a canary node.",
)


def comment_option(command: Callable[..., None]) -> Callable[..., None]:
    """Add the option `--comment`, which `pathfleet config history` shows."""

    @wraps(command)
    def commented(*arguments: object, comment: str | None, **more: object) -> None:
        with written_by(comment=comment):
            command(*arguments, **more)

    return click.option("--comment", type=Comment(), help="Describe the change for `pathfleet config history`.")(
        commented
    )


def change_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options of every change, and pass them to the command as `how`."""

    @wraps(command)
    def with_how(
        *arguments: object, consent: Asking, digest: str | None, no_canary: bool, output: str, **more: object
    ) -> None:
        command(*arguments, how=How(consent=consent, output=output, digest=digest, no_canary=no_canary), **more)

    options = (
        click.option("--digest", help="Fail if the file does not have this digest anymore."),
        no_canary_option,
        confirm.changes(force=FORCE_HELP),
        comment_option,
        render.output_option(),
    )
    for option in reversed(options):
        with_how = option(with_how)
    return with_how


def carry_out(ctx: click.Context, prepare: Prepare, how: How, *, naming: str | None = None) -> None:
    """Show the plan of a change, write it with consent, and follow its rollout on a terminal.

    `naming` is the LUN that the change names. Raises Refused, and what `prepare` does.
    """
    outcome = written_with_consent(ctx, prepare, how, naming=naming)
    finish(ctx, outcome, how, outcome)


def finish(ctx: click.Context, outcome: Changed, how: How, result: object) -> None:
    """Print the outcome of a change, or its `result` as JSON, and follow the rollout on a terminal."""
    render.show(result, how.output, lambda: _print_outcome(outcome, how, is_followed=bool(render.terminal_width())))
    only_renames = outcome.review.renames and not outcome.diff
    if outcome.written and not (only_renames or outcome.by_proxmox):
        rollout.follow_on_terminal(ctx, how.output)


def carry_out_step(ctx: click.Context, prepare: Prepare, how: How) -> Changed:
    """Carry out a change within a job, which follows the rollout itself. It always asks. Raises as `carry_out`."""

    async def with_question(store: Store) -> Plan:
        return replace(await prepare(store), always_asks=True)

    outcome = written_with_consent(ctx, with_question, how)
    if outcome.written:
        _print_outcome(outcome, how, is_followed=True)
    return outcome


def written_with_consent(
    ctx: click.Context,
    prepare: Prepare,
    how: How,
    *,
    naming: str | None = None,
    choose: Choose | None = None,
    show_more: Callable[[Changed], None] = lambda _: None,
) -> Changed:
    """Show the plan of a change, and write it with consent. `show_more` prints further parts of the preview."""

    def show(planned: Changed) -> None:
        if how.output == "table":
            print_preview(planned.diff, planned.plan, how.consent)
            for warning in planned.warnings if planned.plan.no_change else ():
                render.warn(warning)
            show_more(planned)

    async def work(store: Store) -> Changed:
        return await write.carry_out(
            store, ClusterNodes(this_node.settings(ctx)), await prepare(store), how.consent, print_step,
            show=show, choose=choose, no_canary=how.no_canary, naming=naming,
        )  # fmt: skip

    # a dry run needs no right to write
    return this_node.in_store(ctx, work, writing=not how.consent.dry_run)


def print_preview(diff: Iterable[str], plan: ChangePlan, consent: Asking) -> None:
    """Print the difference in the files. Also print the effects, unless the consent shows them."""
    render.print_text(diff)
    is_refused = bool(plan.objections) and not consent.force
    if not consent.dry_run and (consent.yes or is_refused or not plan.question):
        render.say(*plan.changes)


def print_step(step: Step) -> None:
    """Print a completed step on standard error."""
    render.tell(str(step))


def _print_outcome(outcome: Changed, how: How, *, is_followed: bool) -> None:
    if not outcome.written:
        if not outcome.plan.no_change:
            render.say("nothing was changed")
        return
    order = "all nodes apply it now" if how.no_canary else "one node applies it first, then the others"
    if outcome.review.renames and not outcome.diff:
        order = "each node renames its maps now"
    if outcome.by_proxmox:
        render.print_line("done; see `pathfleet config status`")
    elif is_followed:
        render.say(f"written; {order}")
    else:
        render.say(f"written, digest {outcome.combined_digest}; {order}: see `pathfleet config status`")
    kept = {lun for each in outcome.review.outranked if each.setting.is_sure for lun in each.setting.luns}
    if kept:
        render.say(f"the change has no effect on {some(typed_names.in_order(kept))}; see the warnings above")


def complete_property(ctx: click.Context, _: click.Parameter, incomplete: str) -> list[CompletionItem]:
    """Return the matching properties, or after `=` the words that the property accepts."""
    per_lun = ctx.params.get("wwid") is not None
    name, equals, value = incomplete.partition("=")
    rows = [row for row in properties.PROPERTIES if row.is_for(per_lun=per_lun)]
    if equals:
        words = [word for row in rows if row.name == name for word in row.words]
        return [CompletionItem(f"{name}={word}") for word in words if word.startswith(value)]
    return [CompletionItem(row.name, help=row.help) for row in rows if row.name.startswith(name)]


def complete_configured(ctx: click.Context, _: click.Parameter, incomplete: str) -> list[CompletionItem]:
    """Return the matching LUNs of the allowlist."""
    try:
        current = this_node.in_store(ctx, config_files.read, writing=False)
        return render.completions(dict.fromkeys(current.configuration.wwids), incomplete)
    except Exception:  # noqa: BLE001 - a completion must not print errors
        return []


def _property(name: str) -> str:
    """Return the name of a property. In multipath.conf, it has underscores."""
    return name.replace("_", "-")


def _pairs(assignments: Iterable[str]) -> dict[str, str]:
    pairs: dict[str, str] = {}
    for assignment in assignments:
        written, equals, value = assignment.partition("=")
        name = _property(written)
        if not equals or not name:
            raise click.UsageError(f"{assignment!r}: write PROPERTY=VALUE")
        if name in pairs:
            raise click.UsageError(f"{name} is given twice")
        pairs[name] = value
    return pairs


def with_members(ctx: click.Context, values: dict[str, str]) -> dict[str, str]:
    """Return properties whose `nodes` are spelled as in the cluster, and warn about unknown ones."""
    if "nodes" not in values:
        return values
    return this_node.in_store(ctx, lambda store: resolved(store, values, render.warn), writing=False)


def _edited(ctx: click.Context, edit: Edit, how: How, *, naming: str | None = None) -> None:
    carry_out(ctx, lambda store: config_files.plan(store, edit, digest=how.digest), how, naming=naming)


_assignments = click.argument(
    "assignments", nargs=-1, required=True, metavar="PROPERTY=VALUE...", shell_complete=complete_property
)
_wwid_option = click.option(
    "--wwid", is_eager=True, shell_complete=complete_configured, help="Change this LUN instead of the defaults."
)
_overrides_option = click.option(
    "--overrides",
    "in_overrides",
    is_flag=True,
    help="Change the section `overrides` instead of the defaults. It outranks the device entries of all arrays.",
)
_configured = click.argument("wwid", shell_complete=complete_configured)


@click.command("set")
@_assignments
@_wwid_option
@_overrides_option
@change_options
@click.pass_context
def set_(
    ctx: click.Context, assignments: tuple[str, ...], wwid: str | None, how: How, *, in_overrides: bool = False
) -> None:
    """Set properties for all LUNs or for one. Other properties stay.

    The device entry of an array outranks the defaults, and multipath has built-in entries for most arrays. The preview
    names the LUNs that keep their value. `--overrides` changes them too.
    """
    _set(ctx, wwid, with_members(ctx, _pairs(assignments)), (), how, in_overrides=in_overrides)


@click.command("unset")
@click.argument("names", nargs=-1, required=True, metavar="PROPERTY...", shell_complete=complete_property)
@_wwid_option
@_overrides_option
@change_options
@click.pass_context
def unset(
    ctx: click.Context, names: tuple[str, ...], wwid: str | None, how: How, *, in_overrides: bool = False
) -> None:
    """Unset properties for all LUNs or for one. The defaults of multipath-tools apply again."""
    _set(ctx, wwid, {}, tuple(map(_property, names)), how, in_overrides=in_overrides)


def _set(
    ctx: click.Context,
    wwid: str | None,
    values: dict[str, str],
    delete: tuple[str, ...],
    how: How,
    *,
    in_overrides: bool,
) -> None:
    async def above_devices(store: Store) -> Plan:
        before = await config_files.read(store)
        text = editing.above_devices(before.overrides, values, delete)
        return await config_files.plan_overrides(store, text, digest=how.digest or before.overrides_digest)

    if in_overrides and wwid is not None:
        raise click.UsageError(
            "--overrides is for all LUNs; the properties of a LUN outrank device entries without it"
        )
    if in_overrides:
        carry_out(ctx, above_devices, how)
    elif wwid is None:
        _edited(ctx, lambda text: configuration.set_defaults(text, values, delete), how)
    else:
        _edited(ctx, lambda text: configuration.set_wwid(text, wwid, values, delete), how)


@click.command("add", hidden=True)
@click.argument("wwids", metavar="WWID...", nargs=-1, required=True)
@click.option("--alias", "name", help="Name the map on all nodes.")
@change_options
@click.pass_context
def add(ctx: click.Context, wwids: tuple[str, ...], name: str | None, how: How) -> None:
    """Add LUNs to the allowlist. Every node that sees a LUN creates its map.

    WWID can also be the current name of the map. If only some nodes see the LUN, and all nodes responded, the command
    sets the property `nodes`: the LUN is missing if one of these nodes loses it.
    """
    first, *others = wwids
    if others and name is not None:
        raise click.UsageError("--alias is for a single LUN")
    values = {} if name is None else {"alias": name}
    disks = partial(ClusterNodes(this_node.settings(ctx)).disks, brief=True)

    async def prepare(store: Store) -> Plan:
        return await plan_addition(store, disks, first, values, others=others, digest=how.digest, may_be_unseen=True)

    carry_out(ctx, prepare, how)


@click.command("set")
@_configured
@_assignments
@change_options
@click.pass_context
def lun_set(ctx: click.Context, wwid: str, assignments: tuple[str, ...], how: How) -> None:
    """Set properties of a LUN. Other properties stay."""
    values = with_members(ctx, _pairs(assignments))
    _edited(ctx, lambda text: configuration.set_wwid(text, wwid, values), how)


@click.command("remove")
@_configured
@change_options
@click.pass_context
def remove(ctx: click.Context, wwid: str, how: How) -> None:
    """Remove a LUN from the allowlist. Nodes remove its map. The data of the LUN stays."""
    carry_out(ctx, lambda store: config_files.plan_removal(store, wwid, digest=how.digest), how)


@click.command()
@click.argument("wwid", shell_complete=this_node.complete_wwid)
@click.argument("alias")
@change_options
@click.pass_context
def alias(ctx: click.Context, wwid: str, alias: str, how: How) -> None:
    """Name the map of a LUN on all nodes.

    Lists every map that changes its name, with its guests and mounts, and asks before it renames them. A node that is
    offline or joins later keeps the old name until you run the command again.
    """
    _edited(ctx, lambda text: configuration.set_wwid(text, wwid, {"alias": alias}), how, naming=wwid)


@click.command()
@change_options
@click.pass_context
def clear(ctx: click.Context, how: How) -> None:
    """Remove all defaults, LUNs and custom configuration.

    Nodes remove the files and allowlist entries of pathfleet, and use only their own files again. Refused on
    Proxmox VE 9.3 and later, because the configuration is that of Proxmox VE.
    """

    async def prepare(store: Store) -> Plan:
        plan = await config_files.plan_clear(store, digest=how.digest)
        if not plan.creates or plan.before.files != plan.after.files:
            return plan
        # nodes keep their files if the store loses its own, until it has an empty one
        keeping = [node.node for node in (await drift.look(store)).nodes if node.digest]
        if not keeping:
            return replace(plan, creates=False)
        warning = f"the cluster store has no configuration, and this removes the one that is left on {some(keeping)}"
        return replace(plan, warnings=(warning,))

    carry_out(ctx, prepare, how)


@click.command()
@click.argument("number", metavar="ID", type=int)
@change_options
@click.pass_context
def revert(ctx: click.Context, number: int, how: How) -> None:
    """Undo a change of the configuration. Later changes stay.

    If a later change concerns the same settings, nothing is changed: revert that one first. One node applies
    the result first, as with every change. `--digest` is the one that `pathfleet config status` shows.
    """
    carry_out(ctx, lambda store: config_revert.plan(store, number, digest=how.digest), how)
