"""`pathfleet storage`: its subcommands, and the list of the cluster's storages."""

from __future__ import annotations

import click
from msgspec import Struct

from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.lazy_group import LazyGroup
from pathfleet.cluster.storage import storages as cluster_storage
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.text import typed_names


@click.group(
    cls=LazyGroup,
    lazy={
        "activate": "storage.activation:activate",
        "allocate": "storage.allocation:allocate",
        "content": "storage.volumes:content",
        "deactivate": "storage.activation:deactivate",
        "free": "storage.free:free",
        "grow": "storage.luns:grow",
        "path": "storage.volumes:path",
        "remove": "storage.change:remove",
        "rescan": "storage.luns:rescan",
        "resize": "storage.allocation:resize",
        "retire": "storage.luns:retire",
        "set": "storage.change:set_",
        "status": "storage.volumes:status",
    },
)
def storage() -> None:
    """Manage storages, volumes and LUNs.

    Requires `pathfleet executor` on the nodes.
    """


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
        [_row(storage) for storage in found.storages.values()],
        [f"line {problem.line}: {problem.message}" for problem in found.problems],
    )
    render.show(shown, output, lambda: _print(shown))


def _row(storage: Storage) -> StorageRow:
    return StorageRow(
        storage=storage.id,
        type=storage.kind,
        enabled=not storage.disabled,
        nodes=None if storage.nodes is None else typed_names.in_order(storage.nodes),
        base=storage.base,
        vgname=storage.vgname,
        content=sorted(storage.content),
    )


def _cells(storage: StorageRow) -> tuple[str, ...]:
    enabled = "yes" if storage.enabled else "no"
    nodes = "all" if storage.nodes is None else " ".join(storage.nodes)
    content = ",".join(storage.content) or "-"
    return storage.storage, storage.type, enabled, nodes, storage.base or "-", storage.vgname or "-", content


def _print(shown: Storages) -> None:
    if not shown.storages:
        render.say("no storages; add one on a LUN with `pathfleet storage add lun WWID --storage ID`")
    else:
        rows = [_cells(storage) for storage in shown.storages]
        render.print_table(("STORAGE", "TYPE", "ENABLED", "NODES", "BASE", "GROUP", "CONTENT"), rows)
    for problem in shown.problems:
        render.say(f"ignored in storage.cfg: {problem}")


@storage.group(
    cls=LazyGroup,
    lazy={
        "lun": "storage.add_lun:lun",
        "lvm": "storage.add_lun:lvm",
        "multipath": "storage.change:multipath",
    },
)
def add() -> None:
    """Add a LUN or a storage."""
