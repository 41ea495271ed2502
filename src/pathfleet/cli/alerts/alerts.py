"""`pathfleet alerts`: current alerts, and the routes that they take.

The agent answers all but the changes, so their code is imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

import click

from pathfleet import saved
from pathfleet.api.client.client import Client
from pathfleet.cli.client import this_node
from pathfleet.cli.doctor.problem_lines import problem_lines
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cli.terminal.render import Line
from pathfleet.core.alerts.document import AlertEntry, Overview, RouteEntry, Sent
from pathfleet.core.alerts.routes import (
    DEADLINE_SECONDS,
    LOCAL_ROOT,
    MATCHER,
    PROXMOX,
    REMIND_LIMIT,
    Route,
    check_name,
)
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.silent_nodes import Remarked
from pathfleet.core.view.status import Status
from pathfleet.errors import PathfleetError, Refused, StoreError

_PATH: Final = ("cluster", "multipath", "alerts")
#: The words for the state or the delivery of an alert.
_PROGRESS: Final = {
    "waiting": "not reported yet",
    "reported": "delivery not confirmed",
    "unconfirmed": "delivery not confirmed",
    "no-target": "no notification target takes it",
    "handed-over": "handed over to Proxmox VE",
    "sent": "reported",
    "ending": "its end is not confirmed yet",
    "muted": "muted",
}
_TARGETS: Final = {LOCAL_ROOT: "mail to root of the sending node", PROXMOX: "notifications of Proxmox VE"}
_EXIT: Final = {"error": 2, "warning": 1, "info": 0}
_EXIT_UNKNOWN: Final = 3


@click.group()
def alerts() -> None:
    """Show alerts, and choose where they are sent.

    The cluster sends one message when something breaks, and one when it works again. On a terminal,
    `pathfleet alerts` shows the current alerts, and whether they were sent.
    """


@alerts.command("list", hidden=True)
@render.output_option()
@click.pass_context
def list_(ctx: click.Context, output: str) -> None:
    """Show all current alerts.

    Exit code: 0 no alerts, or only muted ones; 1 warnings; 2 errors; 3 unknown; 69 the agent does not run.
    """
    found = _overview(ctx)
    render.show(
        found, output, lambda: render.print_lines(_lines(found, _problems(ctx, found), render.terminal_width()))
    )
    worst = max((_EXIT[each.severity] for each in found.alerts if each.state != "muted"), default=0)
    ctx.exit(worst or (_EXIT_UNKNOWN if found.trouble else 0))


@alerts.command("test")
@click.argument("name", required=False)
@click.pass_context
def test_(ctx: click.Context, name: str | None) -> None:
    """Send a test message to a notification target. Without NAME, test all of them.

    The agent on this node sends it. A notification target that accepts it gets its waiting messages at once, and those
    that it lost are no longer a problem.

    Exit code: 0 the server accepted every message; 69 one was not accepted, or not for all receivers.
    """
    if name:
        check_name(name)
    names = [name] if name else [route.name for route in _routes(ctx)]
    client = Client(this_node.settings(ctx).api_socket_file, deadline_seconds=DEADLINE_SECONDS + 5.0)
    failed = not names
    for each in names:
        try:
            sent = client.post((*_PATH, "routes", each, "test"), Sent).data
            render.say(f"{each}: {_outcome(sent)}")
            _name_waiting(ctx, each)
        except PathfleetError as error:
            failed = True
            render.tell(f"{each}: {error}")
    if names and this_node.settings(ctx).store_url.startswith("pmxcfs:"):
        _name_matcher(ctx, names)
    if not names:
        render.tell(_no_routes(_overview(ctx)))
    ctx.exit(69 if failed else 0)


def _outcome(sent: Sent) -> str:
    if sent.targets is None:
        return "accepted"
    if sent.targets:
        return f"handed over to Proxmox VE, which notified {', '.join(sent.targets)}"
    return (
        "handed over to Proxmox VE, which named no target. If the message does not arrive, add a matcher for"
        " type=pathfleet: a test has the severity `info`"
    )


def _no_routes(found: Overview) -> str:
    if found.suggested == PROXMOX:
        return (
            "there are no notification targets; use those of Proxmox VE with "
            "`pathfleet alerts routes add pve proxmox:`"
        )
    return "there are no notification targets; add one with `pathfleet alerts routes add NAME`"


def _name_repetition(found: Sequence[RouteEntry]) -> None:
    names = {route.target: route.name for route in found}
    if PROXMOX in names and LOCAL_ROOT in names:
        render.tell(
            "warning: Proxmox VE gets each alert twice, because it also forwards mail to root; after a test of"
            f" {names[PROXMOX]}, remove the notification target {names[LOCAL_ROOT]}",
        )


def _name_waiting(ctx: click.Context, name: str) -> None:
    """Say that a route which accepted the test has not accepted its earlier messages yet."""
    with suppress(PathfleetError):  # the test has succeeded
        if waiting := next((each.waiting for each in _overview(ctx).routes if each.name == name), 0):
            render.tell(
                f"{name}: earlier messages that still wait: {waiting}. They are tried again now; to see whether they"
                " arrive, run `pathfleet alerts routes`",
            )


def _name_matcher(ctx: click.Context, names: Sequence[str]) -> None:
    """Say what mail to root needs on Proxmox VE, where the mail server accepts it even if no target gets it."""
    with suppress(PathfleetError):
        if any(each.name in names and each.target == LOCAL_ROOT for each in _overview(ctx).routes):
            render.tell(
                "Check that the message arrived. Proxmox VE gives mail to root the severity `unknown`, so a matcher "
                "for errors or warnings drops it. To pass it on to a target, run:",
            )
            click.echo(f"  {MATCHER}", err=True)


@alerts.group("routes", invoke_without_command=True)
@render.output_option()
@click.pass_context
def routes_(ctx: click.Context, output: str) -> None:
    """Show or change the notification targets."""
    if ctx.invoked_subcommand is None:
        found = _routes(ctx)
        columns = ("NAME", "TARGET", "SENDS", "STATE")
        render.show(found, output, lambda: render.print_table(columns, map(_row, found)))
        _name_repetition(found)


@routes_.command("add")
@click.argument("name")
@click.argument("url", required=False)
@click.option("--only-errors", is_flag=True, help="Send only errors to this notification target, and no warnings.")
@click.option("--remind", metavar="HOURS", type=click.IntRange(1, REMIND_LIMIT), help="Send open alerts again.")
@confirm.changes()
@click.pass_context
def add_(
    ctx: click.Context, name: str, url: str | None, *, only_errors: bool, remind: int | None, consent: Asking
) -> None:
    """Add a notification target for all alerts.

    URL is one of Apprise, such as `mailtos://USER:PASSWORD@mail.example.com?to=ops@example.com`. `mailto:root` sends
    mail to root of the sending node. `proxmox:` hands alerts to the notifications of Proxmox VE.

    Without URL, read it from the standard input, so that its secrets do not appear in the list of processes. The URL
    cannot be shown again. A password or token in it needs TLS, unless it has `insecure=1`.
    """
    from pathfleet.cluster.alerts import routes

    check_name(name)  # before the prompt, because a user who forgets the name has entered the URL already
    if url is None:
        url = _read_url()
    route = Route(url, int(time.time()), only_errors, remind or 0)
    if not this_node.in_store(ctx, lambda store: routes.add(store, name, route, consent), writing=not consent.dry_run):
        return
    target = f"the {_TARGETS[url]}" if url == PROXMOX else route.target
    render.tell(f"alerts go to {target}; send a test message with `pathfleet alerts test {name}`")
    if route.is_proxmox:
        with suppress(PathfleetError):  # the route is stored
            _name_repetition(_overview(ctx).routes)


def _read_url() -> str:
    """Return the URL from the standard input. A terminal does not show it. Raises Refused if the user cancels."""
    if not sys.stdin.isatty():
        return saved.read_line()
    url: str = click.prompt("URL (Enter cancels)", hide_input=True, default="", show_default=False, err=True)
    if not url.strip():
        raise Refused("nothing was changed")
    return url.strip()


@routes_.command("remove")
@click.argument("name")
@confirm.changes()
@click.pass_context
def remove_(ctx: click.Context, name: str, *, consent: Asking) -> None:
    """Remove a notification target and the messages that wait for it. No restore brings it back."""
    from pathfleet.cluster.alerts import routes

    this_node.in_store(ctx, lambda store: routes.remove(store, name, consent), writing=not consent.dry_run)


def _overview(ctx: click.Context) -> Overview:
    return Client(this_node.settings(ctx).api_socket_file).get(_PATH, Overview)


def _routes(ctx: click.Context) -> Sequence[RouteEntry]:
    """Return the routes, and warn if they are only the last known ones. Raises StoreError if they are unknown."""
    found = _overview(ctx)
    if not found.routes and found.unread:
        raise StoreError(found.trouble or "")
    if found.trouble:
        render.warn(f"the notification targets may be out of date: {found.trouble}")
    return found.routes


def _problems(ctx: click.Context, found: Overview) -> Sequence[Problem]:
    """Return the problems, which have the short ids and actions of alerts."""
    if found.alerts:
        with suppress(PathfleetError):
            client = Client(this_node.settings(ctx).api_socket_file)
            return client.get(("cluster", "multipath", "status"), Status).problems
    return ()


def _lines(found: Overview, problems: Sequence[Problem], width: int | None) -> Iterator[Line]:
    # of several problems with one alert, the first that is not muted has its id and action
    unmuted_first = sorted(problems, key=lambda problem: problem.mute is not None)
    by_id = {f"{each.code}:{name}": each for each in reversed(unmuted_first) for name in (*each.luns, "cluster")}
    by_id |= {each.id: each for each in problems}
    shown = [_as_problem(alert, by_id.get(alert.id)) for alert in found.alerts]
    yield from problem_lines(shown, (), width)
    for line in _remarks(found):
        yield from render.hanging(line, width, 2)


def _remarks(found: Overview) -> Iterator[Line]:
    if not found.alerts:
        yield [("no alerts" + (" as far as is known" if found.trouble else ""), "")]
    if found.rollout:
        yield [(f"rollout: {found.rollout}", "")]
    if not found.routes and not found.unread:
        yield [("not sent  ", "magenta"), (_no_routes(found), "")]
    for route in found.routes:
        if route.failing:
            yield [("failing  ", "bold red"), (f"notification target {route.name}, {_state(route)}", "")]
    if found.trouble:
        yield [("not sent  ", "magenta"), (found.trouble, "")]


def _as_problem(alert: AlertEntry, problem: Problem | None) -> Problem:
    remark = f" ({_PROGRESS[alert.delivery or alert.state]})"
    return Remarked(
        *("", alert.severity, "cluster", alert.id, alert.nodes, "", "", alert.remedy),
        id=alert.id,
        title=alert.title + remark,
        remark=remark,
        silent=problem.silent if problem else None,
        detail=alert.effect,
        plugin="OK",
        since=alert.since,
        short_id=problem.short_id if problem else "",
        action=problem.action if problem else "",
    )


def _row(route: RouteEntry) -> tuple[str, ...]:
    target = _TARGETS.get(route.target, route.target)
    sends = ("errors" if route.only_errors else "all") + (
        f", every {route.remind_hours} h" if route.remind_hours else ""
    )
    return route.name, target, sends, _state(route)


def _state(route: RouteEntry) -> str:
    lost = f"; {route.lost} messages lost" if route.lost else ""
    if route.failing:
        return f"failing since {render.moment(route.failing)}: {route.error}; {route.waiting} waiting{lost}"
    done = "handed over" if route.target == PROXMOX else "accepted"
    return (f"{done} a message at {render.moment(route.accepted)}" if route.accepted else "no alert sent yet") + lost
