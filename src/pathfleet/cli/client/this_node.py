"""This node, as the commands see it: settings and the store.

A command that the agent answers needs only the settings, so everything else is imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

import click
from click.shell_completion import CompletionItem

from pathfleet.cli.terminal.render import completions, tell
from pathfleet.errors import PathfleetError, Refused, SettingsError
from pathfleet.settings import Settings, load

if TYPE_CHECKING:
    from pathfleet.store import Store

T = TypeVar("T")


def settings(ctx: click.Context) -> Settings:
    """Return the settings of the file that the command line names. Raises SettingsError."""
    return load(ctx.find_root().params["config_file"])


def local_root(ctx: click.Context) -> Path:
    """Return the root directory of this node. As for the doctor, its files are next to its sysfs."""
    root = Path(settings(ctx).sysfs).parent
    return root if (root / "etc").is_dir() else Path("/")


def patient_store(current: Settings, *, writing: bool = True) -> Store:
    """Return the store for a change that a person waits for: it has time, and the person is told what it waits for."""
    from pathfleet.store import open_store

    return open_store(current.store_url, node=current.node if writing else None, waits=tell)


def in_store(ctx: click.Context, work: Callable[[Store], Awaitable[T]], *, writing: bool = True) -> T:
    """Open the cluster's store and return the result of `work`. Raises StoreError and the errors of `work`."""
    import asyncio

    async def run() -> T:
        async with patient_store(settings(ctx), writing=writing) as store:
            with as_author():
                return await work(store)

    if not writing:
        return asyncio.run(run())
    from pathfleet.cli.terminal import interruption

    return interruption.run(run)


def as_author() -> AbstractContextManager[object]:
    """Return the context in which the record of changes names the user of this command."""
    from pathfleet.cluster.config.author import name_of_user, written_by

    return written_by(name_of_user(_user()))


def _user() -> int:
    """Return the id of the user, even behind sudo."""
    behind = os.environ.get("SUDO_UID", "") if os.geteuid() == 0 else ""
    return int(behind) if behind.isdecimal() else os.getuid()


def is_simulated(current: Settings) -> bool:
    """Return whether the settings are those of a host in a demo or a lab."""
    from pathfleet.lab import MARKER

    return (Path(current.state_directory).parent / MARKER).exists()


def refuse_simulated(current: Settings, what: str) -> None:
    """Raise Refused if a command with the settings of a simulated host would use `what` of this machine."""
    if is_simulated(current):
        raise Refused(
            f"these settings are those of the simulated host {current.node}, but this command would use {what} of"
            " this machine; to do that, use a shell without the demo's PATHFLEET_CONFIG"
        )


def refuse_others(file: Path) -> None:
    """Raise SettingsError where root would write a file into a directory in which another user can replace it."""
    from pathfleet.store.sqlite.rights import owner_of_path

    if os.geteuid() != 0:
        return
    try:
        owner = owner_of_path(file)
    except PermissionError as error:
        raise SettingsError(f"{error}, so root writes no files there: run `chmod go-w DIRECTORY`") from error
    if owner.user != 0:
        raise SettingsError(
            f"{file.parent} belongs to user {owner.user}, so root writes no files there: run this as that user, as"
            " systemd does, or name another directory in the settings"
        )


def complete_wwid(ctx: click.Context, _: click.Parameter, incomplete: str) -> list[CompletionItem]:
    """Complete the WWIDs and aliases of this node."""
    import asyncio

    from pathfleet.agent.maps import own_maps

    try:
        snapshot = asyncio.run(own_maps.collector(settings(ctx)).collect())
    except PathfleetError:
        return []
    names = {
        name: f"{verdict.health.value} {verdict.active}/{verdict.total}"
        for verdict in snapshot.luns.verdicts
        for name in (verdict.map.uuid, verdict.map.name)
    }
    return completions(names, incomplete)
