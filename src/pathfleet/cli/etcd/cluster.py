"""`pathfleet cluster`: create, join and leave an etcd cluster for the store."""

from __future__ import annotations

import asyncio
import sys
from functools import partial

import click

from pathfleet import saved
from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.features.etcd_setup import join
from pathfleet.features.etcd_setup.join import MemberStatus
from pathfleet.features.etcd_setup.join_token import Token
from pathfleet.features.etcd_setup.member_files import Machine
from pathfleet.features.etcd_setup.node_setup import NodeSetup
from pathfleet.settings import DEFAULT_FILE

#: The paths and users of this node.
MACHINE = Machine()

_prints = click.option(
    "--print", "prints", is_flag=True, help="Print the settings, and leave file and services alone."
)


@click.group()
def cluster() -> None:
    """Set up an etcd cluster and manage its members. Proxmox VE needs none, because it has its own store."""


@cluster.command("init")
@click.argument("address")
@_prints
@confirm.changes()
@click.pass_context
def init_(ctx: click.Context, address: str, *, prints: bool, consent: Asking) -> None:
    """Create an etcd cluster with this node as its first member. Other nodes connect to the IP address ADDRESS.

    Creates certificates, configures and starts Debian's etcd, and copies the configuration, storages, tokens,
    notification targets and mutes of this node to it. Then writes the settings `store` and `api-listen`, and restarts
    pathfleet's services.
    """
    asyncio.run(_setup(ctx, consent, prints=prints).init(address))


@cluster.command("token")
@click.argument("node")
@click.argument("address")
@click.option("--client/--member", default=None, help="The role of NODE. By default, the first five are members.")
@confirm.changes()
@click.pass_context
def token_(ctx: click.Context, node: str, address: str, *, client: bool | None, consent: Asking) -> None:
    """Print the token with which NODE joins the cluster. ADDRESS is the IP address of NODE.

    Keep the token secret, because it contains the node's key. It expires after 24 hours.

    A member runs etcd. Its token replaces an earlier one. This node adds it to the setting `store`, and restarts
    pathfleet's services. A client runs no etcd, and many can join at a time.
    """

    def show(token: Token) -> None:
        _progress(f"run `pathfleet cluster join -` on {node} and paste this line, which is secret:")
        click.echo(token.text())

    asyncio.run(_setup(ctx, consent).token(node, address, show, client=client))


@cluster.command("join")
@click.argument("token")
@_prints
@confirm.changes()
@click.pass_context
def join_(ctx: click.Context, token: str, *, prints: bool, consent: Asking) -> None:
    """Join the cluster that issued TOKEN.

    Configures this node like `init`. With `-`, reads the token from standard input, so that process lists do not show
    it.
    """
    setup = _setup(ctx, consent, prints=prints)
    if token == "-" and sys.stdin.isatty():  # noqa: S105 - a dash
        _progress("paste the token and press Enter:")
    given = Token.parse(saved.read_line() if token == "-" else token)  # noqa: S105 - a dash
    asyncio.run(setup.join(given))


@cluster.command("promote")
@_prints
@confirm.changes(force="Allow more than seven members.")
@click.pass_context
def promote_(ctx: click.Context, *, prints: bool, consent: Asking) -> None:
    """Make this client a voting member, with an etcd of its own."""
    asyncio.run(_setup(ctx, consent, prints=prints).promote())


@cluster.command("demote")
@_prints
@confirm.changes()
@click.pass_context
def demote_(ctx: click.Context, *, prints: bool, consent: Asking) -> None:
    """Make this member a client. It stops its etcd and uses the other members.

    Fails if they would have no quorum.
    """
    asyncio.run(_setup(ctx, consent, prints=prints).demote())


@cluster.command("leave")
@click.argument("member", required=False)
@confirm.changes(force="Remove a running or the last member, even if the others lose quorum or do not respond.")
@click.pass_context
def leave_(ctx: click.Context, member: str | None, *, consent: Asking) -> None:
    """Remove this node or another member from the cluster.

    Stops etcd on this node and renames its data and certificates. With MEMBER (a name, ID or peer URL of `members`),
    removes a member that is gone for good.
    """
    with this_node.as_author():
        asyncio.run(_setup(ctx, consent).leave(member))


@cluster.command("settings")
@_prints
@confirm.changes()
@click.pass_context
def settings_(ctx: click.Context, *, prints: bool, consent: Asking) -> None:
    """Write the setting `store` with all current members. Run it after members joined or left.

    If this node's own etcd does not respond, the agent uses the next member in that setting.
    """
    asyncio.run(_setup(ctx, consent, prints=prints).renew())


@cluster.command("members")
@render.output_option()
@click.pass_context
def members_(ctx: click.Context, output: str) -> None:
    """Show the members of the cluster with their state and health."""
    found = asyncio.run(join.members(_machine(ctx)))
    render.show(found, output, lambda: _print_members(found))


def _print_members(found: list[MemberStatus]) -> None:
    columns = ("NAME", "STATE", "LEADER", "HEALTHY", "PEER URL", "CLIENT URL", "ID")
    if any(member.reason for member in found):
        render.print_table((*columns, "REASON"), ((*_row(member), member.reason or "-") for member in found))
    else:
        render.print_table(columns, map(_row, found))
    if sum(member.state == "started" for member in found) == 2:
        render.tell(join.TWO_MEMBERS)


def _row(member: MemberStatus) -> tuple[str, ...]:
    words = {True: "yes", False: "no", None: "-"}
    is_leader_unknown = member.healthy is False and member.leader is None
    return (
        member.name or "-",
        member.state,
        "unknown" if is_leader_unknown else words[member.leader],
        words[member.healthy],
        " ".join(member.peer_urls),
        " ".join(member.client_urls) or "-",
        member.ident,
    )


def _progress(text: str) -> None:
    render.tell(f"cluster: {text}")


def _machine(ctx: click.Context) -> Machine:
    """Return this machine. Raises Refused for the settings of a simulated host, which has no etcd."""
    this_node.refuse_simulated(this_node.settings(ctx), "the etcd")
    return MACHINE


def _setup(ctx: click.Context, consent: Asking, *, prints: bool = False) -> NodeSetup:
    return NodeSetup(
        machine=_machine(ctx),
        current=this_node.settings(ctx),
        file=ctx.find_root().params["config_file"] or DEFAULT_FILE,
        consent=consent,
        progress=_progress,
        printer=partial(click.echo, nl=False) if prints else None,
    )
