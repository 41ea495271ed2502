"""`pathfleet config import`: import the multipath files of a node into the cluster configuration."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path

import click
from msgspec import Struct

from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.config.change import How, change_options, finish, written_with_consent
from pathfleet.cli.terminal import confirm, render
from pathfleet.cluster.config import importing
from pathfleet.cluster.config.change_plan import renaming
from pathfleet.cluster.config.effects import AliasTaken, Changed
from pathfleet.cluster.config.plan import Plan
from pathfleet.cluster.config.review import Review, named
from pathfleet.core.config.drift import Difference
from pathfleet.core.config.importing.proposal import Left
from pathfleet.core.config.renames import Rename
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.text import typed_names
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import BadRequest, PathfleetError
from pathfleet.store import Store
from pathfleet.system.facts.node_files import node_files as read_node_files


class NodeChange(Struct, frozen=True, rename="kebab"):
    """The effective values of a node that change, None with a `reason` if the node does not respond."""

    node: str
    differences: list[Difference] | None
    reason: str | None = None


class Imported(Struct, frozen=True, rename="kebab"):
    """The result of an import, or its preview if `written` is false. `left` has what cannot be imported."""

    written: bool
    diff: list[str]
    warnings: tuple[str, ...]
    left: tuple[Left, ...]
    review: Review
    nodes: list[NodeChange]
    renames: tuple[Rename, ...] = ()
    plan: ChangePlan = ChangePlan()


@click.command("import")
@click.option(
    "--node-files",
    type=click.Path(path_type=Path, file_okay=False, exists=True),
    help="Read this root directory, or a copy of /etc/multipath that includes multipath.conf, instead of this node.",
)
@click.option("--without", multiple=True, metavar="WWID", help="Leave out a LUN, for example the node's boot disk.")
@change_options
@click.pass_context
def import_(ctx: click.Context, node_files: Path | None, without: tuple[str, ...], how: How) -> None:
    """Import the multipath files of this node for all nodes. Reads multipath.conf, conf.d, wwids and bindings.

    Shows the result, what cannot be imported, and the effects on each node, then asks before it writes. A separate
    question confirms new names for maps; with --yes, maps keep their names. Proxmox VE 9.3 cannot keep them, so there
    --yes confirms the new names. Existing settings of the cluster and the files of the node stay.
    """
    current = this_node.settings(ctx)
    nodes = ClusterNodes(current)
    is_copy = node_files not in (None, this_node.local_root(ctx))
    files = read_node_files(node_files or this_node.local_root(ctx), is_copy=is_copy)

    async def planned(store: Store) -> importing.Import:
        read = files
        if not is_copy:
            with suppress(PathfleetError):  # the preview tells that the effective values are unknown
                read = importing.with_policy(files, (await nodes.effective(current.node)).text)
        return await importing.plan(store, read, without=without, nodes=nodes, digest=how.digest)

    made = this_node.in_store(ctx, planned, writing=False)

    async def prepare(_: Store) -> Plan:
        return made.plan

    try:
        outcome = written_with_consent(
            ctx,
            prepare,
            how,
            choose=None if made.plan.before.proxmox_configures else partial(_ask_for_renames, how),
            show_more=partial(_print, made),
        )
    except AliasTaken as error:
        remedy = "leave out the LUNs that would get these names, and add them later"
        raise BadRequest({"alias": f"{error.why}; {remedy}: `{_command_without(ctx, error.wwids)}`"}) from error
    finish(ctx, outcome, how, _imported(made, outcome))


def _ask_for_renames(how: How, seen: Review) -> Collection[Rename]:
    if not (seen.renames and how.consent.can_ask):
        return ()
    render.tell(*renaming(seen.renames))
    return seen.renames if confirm.confirmed("Rename these maps too? Otherwise they keep their names.") else ()


def _imported(made: importing.Import, outcome: Changed) -> Imported:
    seen = outcome.review
    nodes = [
        NodeChange(node, None, found) if isinstance(found, str) else NodeChange(node, found)
        for node, found in seen.differences.items()
    ]
    warnings = *outcome.warnings, *_of_one_node(made.plan, seen)
    return Imported(outcome.written, outcome.diff, warnings, made.left, seen, nodes, seen.renames, outcome.plan)


def _command_without(ctx: click.Context, wwids: Iterable[str]) -> str:
    """Return the command for the same import without these LUNs. It asks before it writes."""
    given, words = ctx.params, ["pathfleet config import"]
    if given["dry_run"]:
        words.append("--dry-run")
    if given["node_files"]:
        words.append(f"--node-files {argument(str(given['node_files']), 'DIRECTORY')}")
    words += (f"--without {argument(lun, 'WWID')}" for lun in (*given["without"], *wwids))
    return " ".join(words)


def _of_one_node(plan: Plan, seen: Review) -> Iterator[str]:
    """Yield an offer to leave out the LUNs that only one node has."""
    aliases = plan.after.configuration.aliases
    for node in typed_names.in_order({*seen.on_one_node.values()}):
        wwids = [wwid for wwid, only in seen.on_one_node.items() if only == node]
        options = shlex.join(word for wwid in wwids for word in ("--without", wwid))
        yield (
            f"only {node} reports {some([aliases.get(wwid, wwid) for wwid in wwids])}, as with a boot LUN; to leave"
            f" such LUNs to the files of their node, run the import with `{options}`"
        )


def _print(made: importing.Import, planned: Changed) -> None:
    render.warn(*_of_one_node(made.plan, planned.review))
    if made.left:
        left = [(f"{each.file}{f':{each.line}' if each.line else ''}", each.what, each.why) for each in made.left]
        render.print_table(("WHERE", "WHAT", "WHY"), left, title="not imported")
    for group in planned.review.values:
        if not group.differences:
            render.say(f"{named(group.nodes)}: no effective value changes")
