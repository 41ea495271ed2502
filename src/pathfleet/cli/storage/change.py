"""Commands that change storage.cfg: `pathfleet storage set`, `remove` and `add multipath`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial

import click
from msgspec import Struct

from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.storage.changing import content_option, digest_option, nodes_option
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.client.node_tasks import planned_steps
from pathfleet.cluster.storage import storage_changes
from pathfleet.cluster.storage.storages import Current


@click.command("multipath", hidden=True)
@click.argument("name", metavar="ID")
@nodes_option
@content_option
@digest_option
@confirm.changes()
@render.output_option()
@click.pass_context
def multipath(
    ctx: click.Context,
    name: str,
    *,
    nodes: str | None,
    content: str | None,
    digest: str | None,
    consent: Asking,
    output: str,
) -> None:
    """Add a storage whose volumes are all LUNs that a node has. Not supported on Proxmox VE."""
    given = {key: value for key, value in {"content": content, "nodes": nodes}.items() if value}
    change = partial(storage_changes.add_multipath, name=name, values=given, digest=digest)
    _carry_out(ctx, change, consent, output, name, sentence=f"added storage {name}")


@click.command("set")
@click.argument("name", metavar="ID")
@click.argument("assignments", nargs=-1, metavar="PROPERTY=VALUE...")
@click.option("--delete", help="Unset these properties, separated by commas.")
@digest_option
@confirm.changes(force="Change it even if a node with open volumes or guests loses it, or cannot be checked.")
@render.output_option()
@click.pass_context
def set_(
    ctx: click.Context, name: str, assignments: tuple[str, ...], *, delete: str | None, digest: str | None,
    consent: Asking, output: str,
) -> None:  # fmt: skip
    """Change properties of a storage. These are nodes, content, disable, nozero and saferemove.

    Refuses to take the storage from a node that has open volumes or guests in it.
    """
    if any("=" not in each for each in assignments) or not (assignments or delete):
        raise click.UsageError("give PROPERTY=VALUE, or --delete PROPERTY")
    values = dict(each.split("=", 1) for each in assignments)
    gone = [key for key in (delete or "").split(",") if key]
    change = partial(storage_changes.change, name=name, values=values, delete=gone, digest=digest)
    _carry_out(ctx, change, consent, output, name, sentence=f"changed storage {name}")


@click.command("remove")
@click.argument("name", metavar="ID")
@digest_option
@confirm.changes(force="Remove it even with active volumes or guests, or if a node cannot be checked.")
@render.output_option()
@click.pass_context
def remove(ctx: click.Context, name: str, digest: str | None, *, consent: Asking, output: str) -> None:
    """Remove a multipath or lvm storage from the configuration. Its data stays.

    Refuses a storage with active volumes or guests, and the base of another storage. It asks for confirmation.
    """
    change = partial(storage_changes.remove, name=name, digest=digest)
    _carry_out(ctx, change, consent, output, name, sentence=f"removed storage {name}; its data stays")


class Written(Struct, frozen=True):
    """A changed storage, with the new digest of the file."""

    storage: str
    digest: str


def _carry_out(
    ctx: click.Context,
    change: Callable[..., Awaitable[Current]],
    consent: Asking,
    output: str,
    name: str,
    *,
    sentence: str,
) -> None:
    """Run a change of storage.cfg, and show its result. `sentence` reports it to a person."""
    nodes = ClusterNodes(this_node.settings(ctx))
    after = this_node.in_store(ctx, lambda store: change(store, nodes, consent=consent), writing=not consent.dry_run)
    if consent.dry_run:
        render.show(planned_steps(consent.plan), output)
    elif consent.plan and consent.plan.no_change:
        render.show(Written(name, after.digest), output)
    else:
        render.show(Written(name, after.digest), output, lambda: render.say(sentence))
