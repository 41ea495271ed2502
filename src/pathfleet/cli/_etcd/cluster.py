"""`pathfleet cluster`: create, join and leave an etcd cluster for the store."""

from __future__ import annotations

import asyncio
import json
import re
import shlex
import sys
from collections.abc import Awaitable
from pathlib import Path

import click
from msgspec.structs import replace

from pathfleet import saved
from pathfleet.cli._client import this_node
from pathfleet.cli._terminal import confirm, render
from pathfleet.cluster._config import record as config_record
from pathfleet.cluster._etcd import first_store, join, leave
from pathfleet.cluster._etcd.join import MemberStatus
from pathfleet.cluster._etcd.join_token import CLIENT, Token
from pathfleet.cluster._etcd.member_files import Machine, Record, file_errors
from pathfleet.cluster._store import store_files
from pathfleet.errors import SettingsError, StoreError
from pathfleet.settings import API_PORT, DEFAULT_FILE, SIZE_LIMIT, Endpoint, Settings
from pathfleet.store import open_store
from pathfleet.system._process import certificates
from pathfleet.system._services.etcd_service import endpoint, set_aside

#: The paths and users of this node.
MACHINE = Machine()

#: All services that use the store.
_SERVICES = ("pathfleet-agent", "pathfleet-executor")
_TELL_OTHERS = "run `pathfleet cluster settings` on the other nodes, which use only the members that they know"

_RECORD_SECONDS = 5.0

#: Release 0.1 needed it.
_write_settings = click.option("--write-settings", is_flag=True, hidden=True, expose_value=False)
_prints = click.option(
    "--print", "prints", is_flag=True, help="Print the settings, and leave file and services alone."
)


@click.group()
def cluster() -> None:
    """Set up an etcd cluster and manage its members. Proxmox VE needs none, because it has its own store."""


@cluster.command("init")
@click.argument("address")
@_prints
@_write_settings
@click.pass_context
def init_(ctx: click.Context, address: str, *, prints: bool) -> None:
    """Create an etcd cluster with this node as its first member. Other nodes connect to the IP address ADDRESS.

    Creates certificates, configures and starts Debian's etcd, and copies the configuration, storages, tokens,
    notification targets and mutes of this node to it. Then writes the settings `store` and `api-listen`, and restarts
    pathfleet's services.
    """
    node = this_node.settings(ctx).node
    begun = _unfinished(ctx)
    resumes = begun and (begun.node, begun.address) == (node, address) and _is_first(begun)
    created = join.refresh(MACHINE) if resumes else join.init(MACHINE, node, address, _progress)
    asyncio.run(_configure(ctx, created, prints=prints))


@cluster.command("token")
@click.argument("node")
@click.argument("address")
@click.option("--client/--member", default=None, help="The role of NODE. By default, the first five are members.")
@click.pass_context
def token_(ctx: click.Context, node: str, address: str, *, client: bool | None = None) -> None:
    """Print the token with which NODE joins the cluster. ADDRESS is the IP address of NODE.

    Keep the token secret, because it contains the node's key. It expires after 24 hours.

    A member runs etcd. Its token replaces an earlier one. This node adds it to the setting `store`, and restarts
    pathfleet's services. A client runs no etcd, and many can join at a time.
    """
    found = asyncio.run(join.token(MACHINE, node, address, _progress, client=client))
    _progress(f"run `pathfleet cluster join -` on {node} and paste this line, which is secret:")
    click.echo(found.text())
    if found.ident == CLIENT:
        _progress(f"{node} joins as a client, without an etcd of its own")
    elif this_node.settings(ctx).store_url.startswith("etcd:"):
        endpoints = dict.fromkeys((*found.endpoints, endpoint(found.address)))
        asyncio.run(_write(ctx, {"store": MACHINE.store_url(tuple(endpoints))}))


@cluster.command("join")
@click.argument("token")
@_prints
@_write_settings
@click.pass_context
def join_(ctx: click.Context, token: str, *, prints: bool) -> None:
    """Join the cluster that issued TOKEN.

    Configures this node like `init`. With `-`, reads the token from standard input, so that process lists do not show
    it.
    """
    node = this_node.settings(ctx).node
    if token == "-" and sys.stdin.isatty():  # noqa: S105 - a dash
        _progress("paste the token and press Enter:")
    given = Token.parse(saved.read_line() if token == "-" else token)  # noqa: S105 - a dash
    with file_errors():
        resumes = _unfinished(ctx) and MACHINE.files().certificate.read_text() == given.certificate
    joined = join.refresh(MACHINE) if resumes else join.join(MACHINE, node, given, _progress)
    asyncio.run(_configure(ctx, joined, prints=prints))


def _unfinished(ctx: click.Context) -> Record | None:
    """Return the record of this node if it is in a cluster that its settings do not use yet."""
    return None if this_node.settings(ctx).store_url.startswith("etcd:") else MACHINE.record()


def _is_first(record: Record) -> bool:
    """Return whether this node created the cluster, and is still its only member."""
    with file_errors():
        return record.data == str(MACHINE.first_data) and len(record.endpoints) == 1


@cluster.command("promote")
@click.option("--force", is_flag=True, help="Allow more than seven members.")
@_prints
@click.pass_context
def promote_(ctx: click.Context, *, force: bool, prints: bool) -> None:
    """Make this client a voting member, with an etcd of its own."""
    asyncio.run(_configure(ctx, join.promote(MACHINE, _progress, force=force), prints=prints))
    _progress(_TELL_OTHERS)


@cluster.command("demote")
@_prints
@click.pass_context
def demote_(ctx: click.Context, *, prints: bool) -> None:
    """Make this member a client. It stops its etcd and uses the other members.

    Fails if they would have no quorum.
    """
    asyncio.run(_configure(ctx, leave.demote(MACHINE, _progress), prints=prints))
    _progress(_TELL_OTHERS)


@cluster.command("leave")
@click.argument("member", required=False)
@click.option("--force", is_flag=True, help="Leave even if the others lose quorum or do not respond.")
@confirm.dry_run_option
@confirm.yes_option
@click.pass_context
def leave_(ctx: click.Context, member: str | None, force: bool, *, dry_run: bool = False, yes: bool = False) -> None:
    """Remove this node or another member from the cluster.

    Stops etcd on this node and renames its data and certificates. With MEMBER (a name, ID or peer URL of `members`),
    removes a member that is gone for good.
    """
    name = asyncio.run(leave.leaving(MACHINE, member, force=force))
    if dry_run:
        render.say(f"would remove {name} from the etcd cluster; nothing was changed")
        return
    confirm.ask(f"Remove {render.clean(name)} from the etcd cluster? It needs a new token to return.", yes=yes)
    if member is not None:
        asyncio.run(leave.expel(MACHINE, member, _progress, force=force))
        _record(ctx, f"removed {name} from the etcd cluster")
        return
    _record(ctx, f"began to remove {name} from the etcd cluster")  # afterwards, this node cannot write
    for path in asyncio.run(leave.leave(MACHINE, _progress, force=force)):
        _progress(f"kept: {path}")
        if (path / "ca.key").exists():
            _progress(f"new tokens need {path / 'ca.key'}; move it to {MACHINE.directory} on another member, if any")
    file = ctx.find_root().params["config_file"] or DEFAULT_FILE
    _progress(f"delete `store` from {file}, or set another URL, then run: systemctl restart {' '.join(_SERVICES)}")
    _progress(f"then, on a node that stays, run `pathfleet store forget {shlex.quote(name)}`")


def _record(ctx: click.Context, text: str) -> None:
    """Record a change of the members if the store works, because a node must be able to leave a broken cluster."""
    try:
        if this_node.settings(ctx).store_url.startswith("etcd:"):
            this_node.in_store(ctx, lambda store: asyncio.wait_for(config_record.note(store, text), _RECORD_SECONDS))
    except (StoreError, SettingsError, TimeoutError) as error:
        _progress(f"warning: this change is not recorded: {str(error) or 'the cluster store does not respond'}")


@cluster.command("settings")
@_prints
@_write_settings
@click.pass_context
def settings_(ctx: click.Context, *, prints: bool) -> None:
    """Write the setting `store` with all current members. Run it after members joined or left.

    If this node's own etcd does not respond, the agent uses the next member in that setting.
    """
    asyncio.run(_configure(ctx, join.refresh(MACHINE), prints=prints))
    with file_errors():
        if not prints and MACHINE.service.keep_up():
            _progress(f"wrote {MACHINE.service.drop_in}")
            asyncio.run(MACHINE.service.reload())
        if not prints and MACHINE.service.update():
            _progress(f"updated {MACHINE.service.environment}; run on one member at a time: systemctl restart etcd")


@cluster.command("members")
@render.output_option()
def members_(output: str) -> None:
    """Show the members of the cluster with their state and health."""
    found = asyncio.run(join.members(MACHINE))
    render.show(found, output, lambda: _print_members(found))


def _print_members(found: list[MemberStatus]) -> None:
    columns = ("NAME", "STATE", "LEADER", "HEALTHY", "PEER URL", "CLIENT URL", "ID")
    if any(member.reason for member in found):
        render.print_table(None, (*columns, "REASON"), ((*_row(member), member.reason or "-") for member in found))
    else:
        render.print_table(None, columns, map(_row, found))
    if sum(member.state == "started" for member in found) == 2:
        render.say(join.TWO_MEMBERS, err=True)


def _row(member: MemberStatus) -> tuple[str, ...]:
    words = {True: "yes", False: "no", None: "-"}
    return (
        member.name or "-",
        member.state,
        "unknown" if member.healthy is False and member.leader is None else words[member.leader],
        words[member.healthy],
        " ".join(member.peer_urls),
        " ".join(member.client_urls) or "-",
        member.ident,
    )


def _progress(text: str) -> None:
    render.say(f"cluster: {text}", err=True)


async def _configure(ctx: click.Context, joined: Awaitable[Record], *, prints: bool) -> None:
    """Write the settings of a new member and restart the services, or print the settings."""
    record = await joined
    changes = {"store": MACHINE.store_url(record.endpoints)}
    current = this_node.settings(ctx)
    own = _own_store(current)
    if own:
        await _leave_own_store(current, changes["store"] if _is_first(record) else None)
    if current.api_listen is None:
        changes["api-listen"] = str(Endpoint(record.address, API_PORT))
    elif current.api_public is None:
        _progress(f"other nodes cannot reach the API of this one, because api-listen = {current.api_listen!r}")
    if prints:
        click.echo("".join(_lines(changes)), nl=False)
        return
    if await _write(ctx, changes) and own:
        # If this node leaves the cluster, it must not apply its old configuration again.
        for file in (Path(f"{own}{end}") for end in ("", "-wal", "-shm")):
            if kept := set_aside(file):
                _progress(f"kept: {kept}")


async def _write(ctx: click.Context, changes: dict[str, str]) -> bool:
    """Write settings and restart the services. Return whether the services use them now."""
    file = ctx.find_root().params["config_file"] or DEFAULT_FILE
    write_settings(file, changes)
    _progress(f"wrote {' and '.join(changes)} to {file}")
    try:
        for service in _SERVICES:
            await MACHINE.service.run("systemctl", "try-restart", service)
    except StoreError:
        _progress(f"cannot restart the services; run: systemctl restart {' '.join(_SERVICES)}")
        return False
    if stopped := [service for service in _SERVICES if not await _runs(service)]:
        _progress(f"warning: not running: {', '.join(stopped)}; run: systemctl start {' '.join(stopped)}")
    return True


async def _runs(service: str) -> bool:
    try:
        await MACHINE.service.run("systemctl", "is-active", "--quiet", service)
    except StoreError:
        return False
    return True


def _own_store(current: Settings) -> Path | None:
    """Return the file of an embedded store that the agent of this node has created."""
    file = Path(current.store_url.removeprefix("sqlite://"))
    return file if file.is_file() else None


async def _leave_own_store(current: Settings, new: str | None) -> None:
    """Copy what an admin set in this node's own store to a new one, or say that it no longer applies."""
    try:
        async with open_store(current.store_url) as own:
            subjects = await first_store.subjects(own)
    except StoreError as error:  # the node is already a member, so the command continues
        _progress(f"cannot read this node's own configuration: {error}")
        return
    copied = await _copy(current, new) if new else set()
    for text, is_copied in (("copied from this node", True), ("replaced by those of the cluster", False)):
        if named := [subject for subject in subjects if (subject in copied) == is_copied]:
            _progress(f"{text}: {', '.join(named)}")


async def _copy(current: Settings, new: str) -> set[str]:
    """Copy this node's own store to a new one, and return the subjects that are the same in both."""
    try:
        async with open_store(current.store_url) as own, this_node.patient_store(replace(current, store=new)) as fresh:
            await first_store.copy(own, fresh)
            ours, theirs = await store_files.read(own), await store_files.read(fresh)
    except StoreError as error:
        raise StoreError(
            f"cannot copy this node's configuration to etcd: {error}; the node still uses its own store, so run the"
            " command again"
        ) from error
    same = {name for name in ours.keys() & theirs.keys() if ours[name].content == theirs[name].content}
    return {subject for name, subject in store_files.SUBJECTS.items() if name in same}


def write_settings(file: Path, changes: dict[str, str]) -> None:
    """Change settings in a file, and keep its other lines. Raises SettingsError, StoreError."""
    lines = "".join(_lines(changes))
    try:
        text = saved.read_text(file, SIZE_LIMIT) if file.exists() else ""
        fresh = text
        for name, line in reversed([*zip(changes, _lines(changes), strict=True)]):
            found = re.search(rf"^[ \t]*{name}[ \t]*=.*\n?", fresh, re.MULTILINE)
            fresh = fresh[: found.start()] + line + fresh[found.end() :] if found else line + fresh
        if saved.toml(fresh) != saved.toml(text) | changes:
            raise SettingsError(f"cannot change {file} automatically; write these settings yourself:\n{lines}")
        certificates.write(file, fresh, mode=file.stat().st_mode & 0o777 if file.exists() else 0o644)
    except OSError as error:
        raise StoreError(f"cannot write {file}: {error.strerror}; add these settings yourself:\n{lines}") from error
    except saved.Unreadable as error:
        raise SettingsError(
            f"{file} is unreadable or not valid TOML; correct it and add these settings:\n{lines}"
        ) from error


def _lines(settings: dict[str, str]) -> list[str]:
    return [f"{name} = {json.dumps(value)}\n" for name, value in settings.items()]
