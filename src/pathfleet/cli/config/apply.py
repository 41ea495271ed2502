"""`pathfleet config apply`: apply the cluster configuration on this node."""

from __future__ import annotations

import asyncio
import os
from functools import partial
from pathlib import Path

import click

from pathfleet.atomic_files import DiskTrouble
from pathfleet.cli.client import this_node
from pathfleet.cli.services import logs
from pathfleet.cli.terminal import confirm, render
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import SHORT_DIGEST
from pathfleet.errors import PathfleetError, Refused
from pathfleet.executor.config.apply import Applier
from pathfleet.executor.config.follow import Follower
from pathfleet.executor.config.planned_losses import PlannedLosses
from pathfleet.executor.config.verify import Watch
from pathfleet.settings import Settings
from pathfleet.store import PROXMOX_REPORTER, Store, open_store
from pathfleet.system.maps.devicemapper import queueing_maps
from pathfleet.system.maps.dropins import ROOT, Files
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.multipathd_unit import MultipathdUnit
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.wwids import Wwids
from pathfleet.system.services.sd_notify import Notifier


@click.command("apply")
@click.option("--retry", is_flag=True, help="Clear the failures of this configuration and try it again.")
@click.option("--no-canary", "--at-once", is_flag=True, help="Apply on all nodes in parallel, without a canary node.")
@click.option("--follow", is_flag=True, help="Keep running and apply each change. The executor does this too.")
@click.option(
    "--directory",
    type=click.Path(path_type=Path, file_okay=False),
    default=ROOT,
    show_default=True,
    help="Use this directory for the multipath files.",
)
@confirm.changes(force="Accept an edit despite a known danger, or a check that did not finish.")
@click.pass_context
def apply(
    ctx: click.Context, *, retry: bool, no_canary: bool, follow: bool, directory: Path, consent: confirm.Asking
) -> None:
    """Apply the cluster configuration on this node. Needs root.

    One node of the cluster applies a configuration first. If multipathd and all paths work there, the others follow.
    If multipathd stops, hangs or loses paths, the node rolls back.

    If the node holds back an edit that was made without pathfleet, this shows its effects, and accepts it for all
    nodes.

    Exit code: 0 if the configuration is applied, 69 with the reason if it is not, 64 for wrong usage.
    """
    if follow and (retry or no_canary or consent.dry_run):
        raise click.UsageError("--retry, --no-canary and --dry-run are for a single run, without --follow")
    current = this_node.settings(ctx)
    if os.geteuid() != 0 and not (consent.dry_run or this_node.is_simulated(current)):
        raise PathfleetError("multipathd accepts a configuration only from root: run this as root")
    logs.to_stderr(current.log_level)
    if follow:
        asyncio.run(follower_of(current, directory).run())
        return
    follower = follower_of(current, directory)
    is_allowed = partial(_is_allowed, follower, current, consent, retry=retry, no_canary=no_canary)
    if not this_node.in_store(ctx, is_allowed, writing=not consent.dry_run):
        return
    outcome = asyncio.run(follower.once(retry=retry, no_canary=no_canary))
    if follower.still_queueing:
        render.warn(follower.still_queueing)
    if outcome.error is not None:
        raise PathfleetError(f"node {current.node}: {outcome.error}")
    if outcome.digest:
        click.echo(f"applied: {outcome.digest[:SHORT_DIGEST]}")
    else:
        click.echo("nothing is configured: removed all files of pathfleet")


async def _is_allowed(
    follower: Follower, current: Settings, consent: confirm.Asking, store: Store, *, retry: bool, no_canary: bool
) -> bool:
    """Return whether to apply. First accept the edit that this node holds back, if there is one."""
    # the executor needs none of these modules
    from pathfleet.cli.client.peers import ClusterNodes  # noqa: PLC0415
    from pathfleet.cluster.config.applying import plan_restart  # noqa: PLC0415
    from pathfleet.cluster.config.edits import accept  # noqa: PLC0415

    try:
        held = await follower.held(store)
    except (DiskTrouble, Refused):
        held = None  # the apply reports that
    if held and not await accept(store, ClusterNodes(current), held.planned, held.stored, consent):
        return False
    if retry or no_canary:
        return await consent.allows_current(lambda: plan_restart(store, no_canary=no_canary))
    step = f"apply the cluster configuration on {current.node}, as its executor does"
    return consent.allows(ChangePlan(changes=(step,)))


def follower_of(current: Settings, directory: Path) -> Follower:
    """Return the service that applies configurations on this node. `directory` has the multipath files."""
    if this_node.is_simulated(current):  # it must not change the files of this machine
        from pathfleet.lab.storage import executor  # noqa: PLC0415 - a real node does not need the lab

        return executor.follower_of(current, Sysfs(Path(current.sysfs)))
    state = current.root_directory
    Files(directory, state).adopt(Path(current.state_directory))
    multipathd = Multipathd(current.multipathd_socket)
    store = open_store(current.store_url, node=current.node, is_unhurried=True)
    applier = Applier(
        multipathd,
        MultipathdUnit(),
        Files(directory, state),
        Wwids(directory, state),
        Sysfs(Path(current.sysfs)),
        watch=Watch(multipathd, planned=PlannedLosses(store)),
        queueing_maps=queueing_maps,
    )
    notifier = Notifier.from_environment(os.environ)
    return Follower(store, applier, notifier=notifier, reporter=PROXMOX_REPORTER if directory == ROOT else None)
