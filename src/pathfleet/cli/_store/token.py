"""`pathfleet token`: manage the access tokens of the API."""

from __future__ import annotations

import time

import click
from msgspec import Struct

from pathfleet.cli._client import this_node
from pathfleet.cli._terminal import confirm, render
from pathfleet.cli._terminal.arguments import Comment
from pathfleet.cluster._config.record import noted
from pathfleet.cluster._platform.platform import platform_of
from pathfleet.cluster._store.tokens import PROXMOX, Access, Role
from pathfleet.core._text import typed_names
from pathfleet.errors import NotFound, PathfleetError, Refused
from pathfleet.settings import Settings
from pathfleet.store import Store

_DAY_SECONDS = 86400


class Row(Struct, frozen=True, rename="kebab"):
    """A token without its hash. Times in epoch seconds."""

    name: str
    role: str
    created: int
    expires: int | None
    expired: bool
    comment: str | None


@click.group()
def token() -> None:
    """Manage the access tokens of the API."""


@token.command("add")
@click.argument("name")
@click.option(
    "--role",
    type=click.Choice([role.value for role in Role]),
    required=True,
    help="auditor: read; operator: also create and grow volumes, grow LUNs, acknowledge problems and announce "
    "maintenance; admin: everything.",
)
@click.option("--expires", metavar="DAYS", type=click.IntRange(1, 36500), help="Expire after this number of days.")
@click.option("--comment", type=Comment(), help="Describe the purpose of the token.")
@click.pass_context
def add_(ctx: click.Context, name: str, role: str, expires: int | None, comment: str | None) -> None:
    """Add a token and print its secret. The secret cannot be shown again."""
    until = int(time.time()) + expires * _DAY_SECONDS if expires else None

    async def add(store: Store) -> str:
        async with noted(store, f"added token {name} with the role {role}"):
            return await Access(store).add(name, Role(role), expires=until, comment=comment)

    secret = this_node.in_store(ctx, add)
    try:
        click.echo(secret)
    except OSError as error:
        raise PathfleetError(
            f"token {name} was added, but its secret is lost: {error.strerror}; remove it, and add it again"
        ) from error
    click.echo(_usage(this_node.settings(ctx), name), err=True)


@token.command("list")
@render.output_option()
@click.pass_context
def list_(ctx: click.Context, output: str) -> None:
    """Show all tokens with their roles and expiry dates."""
    found = this_node.in_store(ctx, lambda store: Access(store).tokens(), writing=False)
    now = time.time()
    rows = [
        Row(name, each.role, each.created, each.expires, (each.expires or now + 1) <= now, each.comment)
        for name, each in sorted(found.items())
    ]
    columns = ("NAME", "ROLE", "CREATED", "EXPIRES", "COMMENT")
    render.show(rows, output, lambda: render.print_table(None, columns, map(_words, rows)))


@token.command("remove")
@click.argument("name")
@confirm.dry_run_option
@confirm.yes_option
@click.pass_context
def remove_(ctx: click.Context, name: str, *, dry_run: bool = False, yes: bool = False) -> None:
    """Remove a token. Every node rejects its secret within a second.

    A node that cannot read the cluster store accepts it for another minute, and for metrics until it can again.
    """

    async def remove(store: Store) -> None:
        async with noted(store, f"removed token {name}"):
            await Access(store).remove(name)

    if dry_run or confirm.asks(yes=yes):
        known = this_node.in_store(ctx, lambda store: Access(store).tokens(), writing=False)
        if name not in known:
            raise NotFound(f"no token {name[:64]!r}{typed_names.hint(name, known)}; see `pathfleet token list`")
        render.say(f"clients with token {name} ({known[name].role}) would lose their access")
    if not dry_run:
        confirm.ask(f"Remove token {name}?", yes=yes)
        this_node.in_store(ctx, remove)


@token.command("proxmox")
@click.argument("state", type=click.Choice(["on", "off"]), required=False)
@click.pass_context
def _proxmox(ctx: click.Context, state: str | None) -> None:
    """Turn the sign-in with Proxmox VE on or off for the cluster.

    A browser that is signed in to Proxmox VE then needs no token. The role PVEAuditor on / makes an auditor, and
    Administrator an admin. Without an argument, show whether it is on.
    """

    async def switch(store: Store) -> bool:
        if state == "on" and not platform_of(store).has_accounts:
            raise Refused(
                "this needs the cluster file system of Proxmox VE as the cluster store; use `pathfleet token add`"
            )
        access = Access(store)
        was_on = PROXMOX in await access.tokens()
        if state is None or was_on == (state == "on"):
            return was_on
        async with noted(store, f"turned the sign-in with Proxmox VE {state}"):
            await (access.remove(PROXMOX) if was_on else access.admit_proxmox())
        return not was_on

    if this_node.in_store(ctx, switch, writing=state is not None):
        render.say("the sign-in with Proxmox VE is on: sign in there, then open pathfleet under the same host name")
    else:
        render.say("the sign-in with Proxmox VE is off")


def _usage(current: Settings, name: str) -> str:
    where = current.api_public or current.api_endpoint or f"{current.node}:8440"
    trust = (
        "" if current.api_certificate or not current.api_has_tls else f"--cacert {current.state_directory}/api.crt "
    )
    url = f"{'https' if current.api_has_tls else 'http'}://{where}/api2/json/cluster/status"
    return f"""\
The secret above is not stored and cannot be shown again. With it in the variable SECRET:
  curl --header @- {trust}{url} <<< "Authorization: Bearer $SECRET"
Clients of Proxmox VE send it as an API token of any user:
  Authorization: PVEAPIToken=root@pam!{name}=$SECRET
"""


def _words(row: Row) -> tuple[str, ...]:
    expires = "-" if row.expires is None else _date(row.expires)
    expires = f"{expires} (expired)" if row.expired else expires
    return row.name, row.role, _date(row.created), expires, row.comment or "-"


def _date(epoch: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(epoch))
