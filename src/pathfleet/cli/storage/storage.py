"""`pathfleet storage`: list, add, change and remove the cluster's storages."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial

import click
from msgspec import Struct

from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import Peers
from pathfleet.cli.config.change import How, comment_option
from pathfleet.cli.storage import add_lun
from pathfleet.cli.storage.luns import grow, rescan, retire, without_option
from pathfleet.cli.storage.volumes import activate, allocate, content, deactivate, free, path, resize, status
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.client.node_tasks import planned_steps
from pathfleet.cluster.storage import storage_changes
from pathfleet.cluster.storage import storages as cluster_storage
from pathfleet.cluster.storage.new_lvm import NewLvm
from pathfleet.cluster.storage.storages import Current
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.text import typed_names


@click.group()
def storage() -> None:
    """Manage storages, volumes and LUNs.

    Requires `pathfleet executor` on the nodes.
    """


for command in (status, content, path, allocate, resize, free, activate, deactivate, rescan, grow, retire):
    storage.add_command(command)


class StorageRow(Struct, frozen=True, rename="kebab"):
    """A storage. `nodes` is None for all nodes."""

    storage: str
    type: str
    enabled: bool
    nodes: list[str] | None
    base: str | None
    vgname: str | None
    content: list[str]


class Storages(Struct, frozen=True):
    """All storages, with the digest that a change can require."""

    digest: str
    storages: list[StorageRow]
    problems: list[str]


@storage.command("list")
@render.output_option()
@click.pass_context
def list_(ctx: click.Context, output: str) -> None:
    """List the storages of the cluster."""
    current = this_node.in_store(ctx, cluster_storage.read, writing=False)
    found = current.storages
    shown = Storages(
        current.digest,
        [_row(each) for each in found.storages.values()],
        [f"line {problem.line}: {problem.message}" for problem in found.problems],
    )
    render.show(shown, output, lambda: _print(shown))


def _row(each: Storage) -> StorageRow:
    nodes = None if each.nodes is None else typed_names.in_order(each.nodes)
    return StorageRow(each.id, each.kind, not each.disabled, nodes, each.base, each.vgname, sorted(each.content))


def _print(shown: Storages) -> None:
    if not shown.storages:
        render.say("no storages; add one on a LUN with `pathfleet storage add lun WWID --storage ID`")
    else:
        rows = [
            (
                row.storage, row.type, "yes" if row.enabled else "no",
                "all" if row.nodes is None else " ".join(row.nodes),
                row.base or "-", row.vgname or "-", ",".join(row.content) or "-",
            )
            for row in shown.storages
        ]  # fmt: skip
        render.print_table(("STORAGE", "TYPE", "ENABLED", "NODES", "BASE", "GROUP", "CONTENT"), rows)
    for problem in shown.problems:
        render.say(f"ignored in storage.cfg: {problem}")


@storage.group()
def add() -> None:
    """Add a LUN or a storage."""


_nodes = click.option("--nodes", help="Make it available only on these nodes, separated by commas.")
_content = click.option("--content", help="Kinds of content: images, rootdir, none, separated by commas.")
_digest = click.option("--digest", help="Change nothing if storage.cfg has another digest.")


@add.command("multipath", hidden=True)
@click.argument("name", metavar="ID")
@_nodes
@_content
@_digest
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


@add.command("lvm")
@click.argument("name", metavar="ID")
@click.option("--base", required=True, help="WWID or name of the LUN; with several multipath storages, STORAGE:WWID.")
@click.option("--vgname", help="Name of its volume group. The default is ID.")
@_nodes
@_content
@click.option("--saferemove", is_flag=True, help="Overwrite volumes with zeros before freeing them.")
@without_option
@_digest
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
    made = add_lun.give_storage(ctx, new, How(consent=consent, output=output, digest=digest), without)
    render.show(made or planned_steps(consent.plan), output)


@add.command("lun")
@click.argument("wwid", required=False)
@click.option("--alias", help="Name the map on all nodes.")
@click.option("--storage", "name", metavar="ID", help="Create a shared lvm storage with this name on the LUN.")
@without_option
@confirm.changes(force="Add the LUN despite a known danger, or a check that did not finish.")
@comment_option
@render.output_option()
@click.pass_context
def _lun(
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
    add_lun.add(ctx, wwid, How(consent=consent, output=output), alias=alias, name=name, without=without)


@storage.command("set")
@click.argument("name", metavar="ID")
@click.argument("assignments", nargs=-1, metavar="PROPERTY=VALUE...")
@click.option("--delete", help="Unset these properties, separated by commas.")
@_digest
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


@storage.command("remove")
@click.argument("name", metavar="ID")
@_digest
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
    nodes = Peers(this_node.settings(ctx))
    after = this_node.in_store(ctx, lambda store: change(store, nodes, consent=consent), writing=not consent.dry_run)
    if consent.dry_run:
        render.show(planned_steps(consent.plan), output)
    elif consent.plan and consent.plan.no_change:
        render.show(Written(name, after.digest), output)
    else:
        render.show(Written(name, after.digest), output, lambda: render.say(sentence))
