"""`pathfleet token`: manage the access tokens of the API."""

from __future__ import annotations

import time

import click
from msgspec import Struct

from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.arguments import Comment
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.store import token_changes
from pathfleet.cluster.store.tokens import PROXMOX, Access, Role
from pathfleet.errors import PathfleetError
from pathfleet.settings import Settings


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
@confirm.changes()
@click.pass_context
def add_(
    ctx: click.Context, name: str, role: str, expires: int | None, comment: str | None, *, consent: Asking
) -> None:
    """Add a token and print its secret. The secret cannot be shown again, so a repetition prints none."""
    secret = this_node.in_store(
        ctx,
        lambda store: token_changes.add(store, name, Role(role), consent, days=expires, comment=comment),
        writing=not consent.dry_run,
    )
    if secret is None:
        return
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
    render.show(rows, output, lambda: render.print_table(columns, map(_words, rows)))


@token.command("remove")
@click.argument("name")
@confirm.changes()
@click.pass_context
def remove_(ctx: click.Context, name: str, *, consent: Asking) -> None:
    """Remove a token. Every node rejects its secret within a second, and no restore brings it back.

    A node that cannot read the cluster store accepts it for another minute, and for metrics until it can again.
    """
    this_node.in_store(ctx, lambda store: token_changes.remove(store, name, consent), writing=not consent.dry_run)


@token.command("proxmox")
@click.argument("state", type=click.Choice(["on", "off"]), required=False)
@confirm.changes()
@click.pass_context
def _proxmox(ctx: click.Context, state: str | None, *, consent: Asking) -> None:
    """Turn the sign-in with Proxmox VE on or off for the cluster.

    A browser that is signed in to Proxmox VE then needs no token. The role PVEAuditor on / makes an auditor, and
    Administrator an admin. Without an argument, show whether it is on.
    """
    is_on = state == "on"
    if state is None:
        is_on = PROXMOX in this_node.in_store(ctx, lambda store: Access(store).tokens(), writing=False)
    elif not this_node.in_store(
        ctx, lambda store: token_changes.switch_proxmox(store, consent, on=is_on), writing=not consent.dry_run
    ):
        return
    if is_on:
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
    expires = "-" if row.expires is None else render.moment(row.expires)
    expires = f"{expires} (expired)" if row.expired else expires
    return row.name, row.role, render.moment(row.created), expires, row.comment or "-"
