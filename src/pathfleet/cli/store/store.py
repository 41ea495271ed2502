"""`pathfleet store`: check, back up, restore and repair the cluster store, and remove nodes from it.

The check loads the client of etcd, and a removal the reports of nodes, so they are imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import asyncio
import os
import sys
import time
from pathlib import Path

import click

from pathfleet import saved
from pathfleet.atomic_files import told
from pathfleet.cli import EXIT_UNAVAILABLE
from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cli.terminal.lazy_group import LazyGroup
from pathfleet.cluster.store import backup, losses, store_files
from pathfleet.errors import NotFound, Refused
from pathfleet.store import checked_file, open_store


@click.group(cls=LazyGroup, lazy={"restore": "store.restore:restore_"})
def store() -> None:
    """Check, back up, restore or repair the cluster store."""


@store.command("check")
@click.option("--write", is_flag=True, help="Test writes and locks with a temporary file.")
@render.output_option()
@click.pass_context
def check_(ctx: click.Context, output: str, *, write: bool) -> None:
    """Check the cluster store and print what to repair.

    Changes nothing without --write. Exit code: 0, or 69.
    """
    from pathfleet.cluster.store.check import check
    from pathfleet.features.etcd_setup.checks import ETCD_CHECKS

    current = this_node.settings(ctx)
    steps = asyncio.run(check(open_store(current.store_url), ETCD_CHECKS))
    if write and steps[0].outcome == "ok":  # otherwise this creates a missing store
        steps = asyncio.run(check(open_store(current.store_url, node=current.node), ETCD_CHECKS))
    rows = [(step.outcome, step.step, "-" if step.took is None else f"{step.took} ms", step.says) for step in steps]
    render.show(
        {"store": current.store_url, "steps": steps},
        output,
        lambda: _print(current.store_url, rows),
    )
    if any(step.outcome == "failed" for step in steps):
        ctx.exit(EXIT_UNAVAILABLE)


@store.command("backup")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False, allow_dash=True))
@click.option("--force", is_flag=True, help="Replace FILE if it exists.")
@click.pass_context
def backup_(ctx: click.Context, file: Path, *, force: bool) -> None:
    """Save a backup of the cluster store.

    It has the configuration, storages, tokens, notification targets and mutes.

    FILE gets the mode 0600, because it has the passwords of notification targets. `-` is standard output.

    Exit code: 0; 1 if the backup is written, but a file of the cluster store is damaged; 69 if it is not written.
    """
    taken = this_node.in_store(ctx, lambda opened: backup.take(opened, int(time.time())), writing=False)
    if str(file) == "-":
        if not sys.stdout:
            raise Refused("standard output is closed; name a file")
        click.echo(backup.encode(taken), nl=False)
    else:
        if os.path.lexists(file):
            is_outdated = bool(this_node.in_store(ctx, losses.outdated, writing=False))
            _refuse_replacing(file, taken, force=force, is_outdated=is_outdated)
        saved.write(file, backup.encode(taken), private=True)
        render.say(f"saved to {file}: {', '.join(taken.subjects) or 'nothing is configured in this store'}")
    for name in taken.damaged:
        render.warn(
            f"{name} in the cluster store is damaged, so this backup cannot restore it; keep your earlier backups"
        )
    ctx.exit(1 if taken.damaged else 0)


def _refuse_replacing(file: Path, taken: backup.Backup, *, force: bool, is_outdated: bool) -> None:
    if file.is_symlink() or not file.is_file():
        raise Refused(f"{file} is not a regular file; name another one, or `-` for standard output")
    if not force:
        raise Refused(f"{file} exists; name another file")
    if is_outdated:
        raise Refused(f"the cluster store is outdated, so {file} may be newer; name another file")
    if taken.damaged or taken.is_emptied or not taken.subjects:
        raise Refused(f"the cluster store is damaged or empty, so {file} may be the last good copy; name another file")


@store.command("repair")
@confirm.changes(force="Use this node's copies, although another node has newer ones.")
@click.pass_context
def repair_(ctx: click.Context, *, consent: Asking) -> None:
    """Replace lost, damaged and outdated files of the cluster store. It uses this node's copies.

    Refused if another node has newer ones. A damaged file is kept under another name. No copy brings a token back.

    Exit code: 0, or 69.
    """
    from pathfleet.cluster.store.copies import Copies
    from pathfleet.cluster.store.repair import repair

    settings = this_node.settings(ctx)
    copies = Copies(Path(settings.state_directory), settings.store_url)
    repaired = this_node.in_store(ctx, lambda opened: repair(opened, consent, copies), writing=not consent.dry_run)
    for name, copy in repaired.moved.items():
        render.say(f"moved {name} aside; `pathfleet store show {copy}` prints it")
    for name in repaired.replaced:
        render.say(f"replaced {name} with this node's copy")


@store.command("show")
@click.argument("name", type=checked_file)
@click.pass_context
def show_(ctx: click.Context, name: str) -> None:
    """Print a stored file, such as the copy of a damaged one.

    Files below priv/ contain secrets. Exit code: 0, 64 or 69.
    """
    if name.partition(".damaged-")[0] not in store_files.ALL:
        raise NotFound(f"{name} is not a file of pathfleet; these are: {', '.join(store_files.ALL)}")
    file = this_node.in_store(ctx, lambda opened: opened.read(name), writing=False)
    if file is None:
        raise NotFound(f"the cluster store has no file {name}")
    if sys.stdout.isatty():
        render.print_text(file.content.decode(errors="replace").splitlines())
    else:
        click.echo(file.content, nl=False)


@store.command("forget")
@click.argument("node", required=False)
@click.option("--everything", is_flag=True, help="Instead of a node, delete all of pathfleet's files and secrets.")
@confirm.changes(force="Stop protecting the disks of its last known guests. The node must be off.")
@click.pass_context
def forget_(ctx: click.Context, node: str | None, *, everything: bool, consent: Asking) -> None:
    """Remove a node that is gone for good from the cluster store.

    Refused while its agent runs. The node returns if its agent starts again. On Proxmox VE, the node stays in the
    cluster, and only its agent is forgotten. The disks of its last known guests cannot be freed or retired.

    --everything is the last step before you remove pathfleet from the last node. It is refused while an agent runs,
    and needs --force unless all other nodes are forgotten. Maps and the files of Proxmox VE stay.

    Exit code: 0, or 69.
    """
    from pathfleet.cluster.store import copies, erasure, node_removal

    if everything == (node is not None):
        raise click.UsageError("name a NODE, or use --everything")
    current = this_node.settings(ctx)
    stopped_here = None if current.api_socket_file.exists() else current.node  # a stopping agent removes its socket
    if node is None:
        deleted = this_node.in_store(
            ctx, lambda opened: erasure.erase(opened, consent, stopped_here=stopped_here), writing=not consent.dry_run
        )
        if deleted:
            with told(Path(current.state_directory), "changed"):
                copies.drop(Path(current.state_directory))
            render.say(f"deleted {', '.join(deleted)}")
        return
    result = this_node.in_store(
        ctx,
        lambda opened: node_removal.forget(opened, node, consent, stopped_here=stopped_here),
        writing=not consent.dry_run,
    )
    if result:
        render.say(result)


def _print(url: str, rows: list[tuple[str, str, str, str]]) -> None:
    render.print_line(url)
    render.print_table(("OUTCOME", "STEP", "TOOK", "SAYS"), rows)
