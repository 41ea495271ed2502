"""This node, as the commands see it: settings, a collector, the store."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Final, TypeVar

import click

from pathfleet.agent.baseline import Baseline
from pathfleet.agent.collect import Collector
from pathfleet.agent.connections import Connections
from pathfleet.agent.known_maps import KnownMaps
from pathfleet.agent.traffic import Traffic
from pathfleet.cli.client import Client
from pathfleet.cli.render import clean
from pathfleet.cluster import live
from pathfleet.cluster.author import name_of_user, written_by
from pathfleet.cluster.live import Live
from pathfleet.core.view import Status
from pathfleet.errors import PathfleetError, SettingsError
from pathfleet.settings import Settings, load
from pathfleet.store import Store, open_store
from pathfleet.store.rights import owner_of_path
from pathfleet.system.connections import Connections as SysfsConnections
from pathfleet.system.multipathd import Multipathd
from pathfleet.system.sysfs import Sysfs
from pathfleet.system.traffic import Counters

T = TypeVar("T")

#: A command that can do without the agent waits for it this long.
_AGENT_SECONDS: Final = 3.0


def settings(ctx: click.Context) -> Settings:
    """Return the settings of the file that the command line names. Raises SettingsError."""
    return load(ctx.find_root().params["config_file"])


def patient_store(current: Settings, *, writing: bool = True) -> Store:
    """Return the store for a change that a person waits for: it has time, and the person is told what it waits for."""

    def waits(what: str) -> None:
        click.echo(clean(what), err=True)

    return open_store(current.store_url, node=current.node if writing else None, waits=waits)


async def seen(current: Settings, name: str, kind: type[T], of_store: Callable[[Live], T]) -> T:
    """Return a document about the cluster from the agent on this node, else from the store. Raises StoreError.

    Only an agent knows since when there is a cause, and whether the store accepts reports.
    """
    async with open_store(current.store_url) as store:
        members = await store.members()  # the agent may not have noticed yet that the store fails
        told = await _of_agent(current, name, kind) if members.quorate else None
        return told or of_store(await live.look(store, node=current.node))


async def look(store: Store, current: Settings) -> Live:
    """Return all reports from the store, with what only the agent on this node knows. Raises StoreError."""
    found = await live.look(store, node=current.node)
    found.view.followed = await _of_agent(current, "status", Status)
    return found


async def _of_agent(current: Settings, name: str, kind: type[T]) -> T | None:
    with suppress(PathfleetError):
        if os.access(current.api_socket_file, os.W_OK):
            client = Client(current.api_socket_file, deadline_seconds=_AGENT_SECONDS)
            return await client.get(("cluster", "multipath", name), kind)
    return None


def in_store(ctx: click.Context, work: Callable[[Store], Awaitable[T]], *, writing: bool = True) -> T:
    """Open the cluster's store and return the result of `work`. Raises StoreError and the errors of `work`."""

    async def run() -> T:
        async with patient_store(settings(ctx), writing=writing) as store:
            with written_by(_user()):
                return await work(store)

    return asyncio.run(run())


def _user() -> str:
    """Return the name of the user, even behind sudo."""
    behind = os.environ.get("SUDO_UID", "") if os.geteuid() == 0 else ""
    return name_of_user(int(behind) if behind.isdecimal() else os.getuid())


def refuse_others(file: Path) -> None:
    """Raise SettingsError where root would write a file into a directory in which another user can replace it."""
    if os.geteuid() != 0:
        return
    try:
        owner = owner_of_path(file)
    except PermissionError as error:
        raise SettingsError(f"{error}, so root writes no files there: `chmod go-w` it") from error
    if owner.user != 0:
        raise SettingsError(
            f"{file.parent} belongs to user {owner.user}, so root writes no files there: run this as that user, as"
            " systemd does, or name another directory in the settings"
        )


def collector(current: Settings, *, remembers: bool = False) -> Collector:
    """Return the collector of this node's maps. For the agent, it `remembers` lost maps and connections."""
    state, sysfs = Path(current.state_directory), Sysfs(Path(current.sysfs))
    return Collector(
        Multipathd(current.multipathd_socket),
        sysfs=sysfs,
        baseline=Baseline(state),
        known=KnownMaps(state) if remembers else None,
        connections=Connections(SysfsConnections(sysfs), state) if remembers else None,
        traffic=Traffic(Counters(sysfs)) if remembers and current.io_sampling else None,
    )
