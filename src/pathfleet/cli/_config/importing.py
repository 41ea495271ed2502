"""`pathfleet config import`: import the multipath files of a node into the cluster configuration."""

from __future__ import annotations

import asyncio
import shlex
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

import click
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cli._client import this_node
from pathfleet.cli._client.peers import Peers
from pathfleet.cli._config import rollout
from pathfleet.cli._config.change import (
    comment_option,
    confirmed,
    no_canary_option,
    print_review,
    print_step,
    print_text,
    warn,
)
from pathfleet.cli._terminal import render
from pathfleet.cluster._config import config_files, drift, importing
from pathfleet.cluster._config.effects import AliasTaken, Review, review
from pathfleet.cluster._config.plan import Plan
from pathfleet.cluster._config.write import write
from pathfleet.core._config.drift import Difference
from pathfleet.core._config.importing.proposal import Left
from pathfleet.core._config.renames import Rename
from pathfleet.core._config.rollout.map_changes import some
from pathfleet.core._text import typed_names
from pathfleet.core._text.pasted_commands import argument
from pathfleet.errors import BadRequest, PathfleetError, Refused
from pathfleet.store import Store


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


@click.command("import")
@click.option(
    "--node-files",
    type=click.Path(path_type=Path, file_okay=False, exists=True),
    help="Read this root directory, or a copy of /etc/multipath that includes multipath.conf, instead of this node.",
)
@click.option("--without", multiple=True, metavar="WWID", help="Leave out a LUN, for example the node's boot disk.")
@click.option("--dry-run", is_flag=True, help="Show the effects and write nothing.")
@click.option("--yes", is_flag=True, help="Write without asking.")
@no_canary_option
@comment_option
@render.output_option()
@click.pass_context
def import_(
    ctx: click.Context,
    node_files: Path | None,
    without: tuple[str, ...],
    *,
    yes: bool,
    no_canary: bool,
    output: str,
    dry_run: bool = False,
) -> None:
    """Import the multipath files of this node for all nodes. Reads multipath.conf, conf.d, wwids and bindings.

    Shows the result, what cannot be imported, and the effects on each node, then asks before it writes. A second
    question confirms new names for maps; with --yes, maps keep their names. Proxmox VE 9.3 cannot keep them, so there
    --yes confirms the new names. Existing settings of the cluster and the files of the node stay. With --output json
    or yaml, it writes only with --yes.
    """
    current = this_node.settings(ctx)
    is_copy = node_files not in (None, local_root(ctx))
    files = importing.node_files(node_files or local_root(ctx), is_copy=is_copy)

    async def planned(store: Store) -> tuple[Plan, Imported]:
        read = files
        if not is_copy:
            with suppress(PathfleetError):  # the preview tells that the effective values are unknown
                read = importing.with_policy(files, (await Peers(current).effective(current.node)).text)
        return await _planned(ctx, store, await importing.plan(store, read, without=without, nodes=Peers(current)))

    plan, found = this_node.in_store(ctx, planned, writing=False)
    if output == "table":
        _print(found)
    if not plan.changes:
        rest = " that can be imported" if found.left else ""
        render.show(found, output, lambda: render.say(f"nothing to import: the cluster has all settings{rest}"))
        return
    if dry_run:
        render.show(found, output, lambda: render.print_line("nothing was changed"))
        return
    if yes or (output == "table" and click.confirm("Write this for the whole cluster?", err=True)):
        renames = found.review.renames
        is_confirmed = plan.before.by_proxmox if yes else bool(renames) and confirmed("Rename the listed maps?")
        if renames and plan.before.by_proxmox and not is_confirmed:
            raise Refused("nothing was changed, because Proxmox VE would rename the listed maps")
        chosen = renames if is_confirmed else ()
        nodes = Peers(current)

        async def written(store: Store) -> None:
            await write(store, nodes, plan, found.review, print_step, no_canary=no_canary, confirmed=chosen)

        this_node.in_store(ctx, written)
        found = replace(found, written=True)
    elif output == "table":
        raise Refused("nothing was changed")
    render.show(found, output, lambda: _print_written(ctx, plan))


def _print_written(ctx: click.Context, plan: Plan) -> None:
    render.print_line("written; see `pathfleet config status`")
    if not plan.before.by_proxmox:
        rollout.follow_on_terminal(ctx, "table")


def local_root(ctx: click.Context) -> Path:
    """Return the root directory of this node. As for the doctor, its files are next to its sysfs."""
    root = Path(this_node.settings(ctx).sysfs).parent
    return root if (root / "etc").is_dir() else Path("/")


async def _planned(ctx: click.Context, store: Store, made: importing.Import) -> tuple[Plan, Imported]:
    current, plan = this_node.settings(ctx), made.plan
    try:
        seen = await review(store, Peers(current), plan)
    except AliasTaken as error:
        remedy = "leave out the LUNs that would get these names, and add them later"
        raise BadRequest({"alias": f"{error.why}; {remedy}: `{_command_without(ctx, error.wwids)}`"}) from error
    nodes = typed_names.in_order({current.node, *(await store.members()).nodes, *await config_files.published(store)})
    compared = await drift.compare(plan.after, nodes, Peers(current).effective)
    changes = [
        NodeChange(node, None, found) if isinstance(found := compared[node], str) else NodeChange(node, found)
        for node in nodes
    ]
    warnings = *plan.warnings, *_of_one_node(plan, seen), *seen.warnings
    return plan, Imported(False, await asyncio.to_thread(plan.diff), warnings, made.left, seen, changes, seen.renames)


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


def _print(found: Imported) -> None:
    print_text(found.diff)
    for warning in found.warnings:
        warn(warning)
    if found.left:
        left = [(f"{each.file}{f':{each.line}' if each.line else ''}", each.what, each.why) for each in found.left]
        render.print_table("not imported", ("WHERE", "WHAT", "WHY"), left)
    print_review(found.review)
    for node in found.nodes:
        if node.differences:
            rows = [
                (each.section, each.keyword, each.effective or "(not set)", each.wanted) for each in node.differences
            ]
            render.print_table(
                f"{node.node}: effective values that change", ("SECTION", "KEYWORD", "NOW", "THEN"), rows
            )
        elif node.differences is not None:
            render.say(f"{node.node}: no effective value changes")
        else:
            render.say(f"{node.node}: the effective values are unknown: {node.reason}")
