"""`pathfleet maintenance`: announce work on parts of the SAN, and wait until their paths are back."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Final, TypeVar

import click
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.api._client.ask import Asker
from pathfleet.api._client.own_agent import CURRENT_SECONDS
from pathfleet.api._client.roll_call import roll_call
from pathfleet.cli._client import this_node
from pathfleet.cli._client.peers import Peers
from pathfleet.cli._fabric import causes, impact, maintenance_ha
from pathfleet.cli._terminal import confirm, render
from pathfleet.cli._terminal.arguments import Duration
from pathfleet.cluster._fabric import maintenance as windows
from pathfleet.cluster._fabric.maintenance import Started, WindowProgress
from pathfleet.cluster._platform import ha
from pathfleet.cluster._platform.platform import platform_of
from pathfleet.cluster._storage import in_use
from pathfleet.cluster._view import live
from pathfleet.cluster._view.live import Live
from pathfleet.core._fabric.maintenance.window_status import STEADY_SECONDS, MaintenanceWindow
from pathfleet.core._fabric.model.ids import node_id, nodes_among, without_kind
from pathfleet.core._fabric.model.naming import PORTS_NAMED
from pathfleet.core._fabric.san import Fabric
from pathfleet.core._text.words import listed
from pathfleet.errors import Busy, PathfleetError, Refused, StoreError
from pathfleet.store import Store

F = TypeVar("F", bound=Callable[..., None])

#: Each reading has the reports of all nodes, so the pause between two is a second for this number of them.
_NODES: Final = 16
_NUMBERED: Final = ("switch:", "fabric:", "controller:")
_STILL_NEEDED: Final = "it needs an open window, or a colleague may take out the remaining paths at the same time"
_UNVERIFIED: Final = "A plug-in may log in only on demand. Check the links of these ports before guests need them."

_for_option = click.option("--for", "length", required=True, metavar="DURATION", help="Expire after 30min, 2h or 1d.")
_window_argument = click.argument(
    "window",
    required=False,
    callback=lambda ctx, _, name: name and impact.component_id(this_node.settings(ctx), name),
    shell_complete=impact.complete_component,
)


class _Opening(Struct, frozen=True):
    """A window that an admin asks for. `has_guests`: a node among the parts reports some."""

    parts: tuple[str, ...]
    seconds: int
    reason: str
    force: bool
    no_guests: bool
    has_guests: bool

    def refusal(self, found: Started) -> str | None:
        """Return why the window cannot start, None if it can."""
        return found.refusal(force=self.force, no_guests=self.no_guests)

    async def newer_guests(self, found: Started, peers: Peers) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """Return in words the virtual machines that no report has yet, and what else may be a guest."""
        if not self.no_guests or found.guests:
            return (), ()
        machines = await in_use.machines(found.impact, peers)
        return machines, () if machines else await in_use.unidentified(found.impact, peers)

    async def run(self, store: Store) -> Started:
        """Open the window unless there is a refusal."""
        view = Live(store, node=store.node)
        agents = windows.NO_ROLL_CALL
        if self.no_guests or not self.force:
            await view.read()
            agents = await roll_call(store, view, lambda text: render.say(f"waiting: {text}", err=True))
        return await windows.start(
            store,
            view,
            self.parts,
            self.seconds,
            self.reason,
            force=self.force,
            no_guests=self.no_guests,
            agents=agents,
        )


class _Waiting:
    """The wait for one window, of which the agent or the store tells the progress."""

    def __init__(self, window: str | None, timeout: float, steady: int, *, expect_outage: bool) -> None:
        self._window, self._steady, self._expect_outage = window, steady, expect_outage
        self._deadline = time.monotonic() + timeout
        self._last: WindowProgress | None = None

    @property
    def goes_on(self) -> bool:
        """Whether it has begun, and has time left."""
        return self._last is not None and time.monotonic() < self._deadline

    def result(self, asker: Asker) -> WindowProgress:
        """Return the progress at the end of the wait. Once the agent gives no answer, the store tells the rest."""

        async def of_store(store: Store) -> WindowProgress:
            return await self.with_store(await live.look(store))

        while True:
            query: dict[str, int | Sequence[str]] = {"steady": self._steady, "expect-outage": int(self._expect_outage)}
            query |= {"down": self._down} if self._window is None else {"down": self._down, "window": self._window}
            try:
                found = asker.ask(
                    "maintenance/progress", WindowProgress, of_store, query, more_seconds=CURRENT_SECONDS
                )
                if self._ends_with(found):
                    return found
            except StoreError:  # the work may include a member of the store
                if not self.goes_on:
                    raise
            time.sleep(1)

    async def with_store(self, seen: Live) -> WindowProgress:
        """Return the progress once the paths are steady, or after the timeout."""
        while True:
            found = windows.progress(
                seen.fabric, self._window, self._steady, expect_outage=self._expect_outage, down=self._down
            )
            if self._ends_with(found):
                return found
            await _read_again(seen, self._deadline)

    @property
    def _down(self) -> tuple[str, ...]:
        return self._last.down if self._last else ()

    def _ends_with(self, found: WindowProgress) -> bool:
        told = self._last and self._last.why
        self._last, self._window = found, str(found.window.id)
        if found.why is None or found.is_final or not self.goes_on:
            return True
        if found.why != told:
            render.say(f"waiting: {found.why}", err=True)
        return False


def _waiting_options(command: F) -> F:
    for option in (
        click.option("--expect-outage", is_flag=True, help="First wait until the component has been down."),
        click.option(
            "--steady",
            type=Duration(),
            default=f"{STEADY_SECONDS}s",
            show_default=True,
            help="Require this quiet time.",
        ),
        click.option(
            "--timeout", type=Duration(), default="15min", show_default=True, help="Give up after this time."
        ),
    ):
        command = option(command)
    return command


@click.group()
def maintenance() -> None:
    """Announce work on a component, and wait until its paths are back."""


@maintenance.command()
@click.argument("parts", metavar="COMPONENT...", nargs=-1, required=True, shell_complete=impact.complete_component)
@_for_option
@click.option("--reason", required=True, help="Tell other admins why.")
@click.option("--force", is_flag=True, help="Start even if it is not safe.")
@click.option("--no-guests", is_flag=True, help="Start only if no guest runs on the node.")
@click.option("--ha", "with_ha", is_flag=True, help="Let Proxmox VE's HA manager move its guests off the node.")
@click.option("--timeout", type=Duration(), default="15min", show_default=True, help="Wait this long with --ha.")
@impact.details_option
@confirm.yes_option
@confirm.dry_run_option
@render.output_option()
@click.pass_context
def start(
    ctx: click.Context,
    *,
    parts: tuple[str, ...],
    length: str,
    reason: str,
    force: bool,
    no_guests: bool = False,
    with_ha: bool = False,
    timeout: int = 0,
    details: bool = False,
    yes: bool,
    dry_run: bool,
    output: str,
) -> None:
    """Open a maintenance window if the components can be taken out.

    From now on they count as gone for other checks, and their loss sends no warning. No path is changed.

    With --ha, root turns on HA's maintenance mode of one node if all nodes that HA may choose reach the LUNs of its
    guests, and waits for them to leave. After a timeout the window stays open, and the same command continues.

    Exit code: 0 started; 2 not safe, or guests run; 3 cannot tell; 69 a component is unknown or has a window.
    """
    seconds, reason, current = windows.seconds_of(length), windows.reason_of(reason), this_node.settings(ctx)
    parts = tuple(impact.component_id(current, name) for name in parts)
    san = asyncio.run(causes.fabric(current))
    found = windows.preview(san, parts, seconds)
    node = without_kind(parts[0], "node")  # as typed, because the agent can change what other names mean
    if with_ha and found.impact.components != (node_id(node),):
        raise Refused("`--ha` needs one node, by its name in Proxmox VE")
    if output == "table":
        _print_check(replace(found, impact=impact.with_use(found.impact, san, current)), san, details=details)
    if with_ha:
        asked = maintenance_ha.Emptying(
            node=node, seconds=seconds, reason=reason, force=force, no_guests=no_guests, timeout=timeout
        )
        ctx.exit(_start_with_ha(ctx, asked, output, yes=yes, dry_run=dry_run))
    opening = _Opening(parts, seconds, reason, force, no_guests, san.has_guests(found.impact.components))
    ctx.exit(_start_alone(ctx, opening, found, output, yes=yes, dry_run=dry_run))


def _print_check(found: Started, san: Fabric, *, details: bool) -> None:
    """Print whether the parts can go. Only their ports identify hardware that pathfleet has numbered itself."""
    render.print_lines(impact.lines(found.impact, san, has_warnings=True, details=details))
    unnamed = (name for name in found.impact.components if name not in san.own_names)
    if details or not render.terminal_width() or any(name.startswith(_NUMBERED) for name in unnamed):
        covers = f"covers {listed(found.ports, PORTS_NAMED)}" if found.ports else "covers no known port"
        render.print_lines([(line, "")] for line in render.wrapped(covers, render.terminal_width(), 2))


def _start_alone(ctx: click.Context, asked: _Opening, told: Started, output: str, *, yes: bool, dry_run: bool) -> int:
    """Open a window without the HA manager, and return the exit code. `told` is its preview."""
    machines, opened = asyncio.run(asked.newer_guests(told, Peers(this_node.settings(ctx))))
    found = replace(told, guests=told.guests or machines)
    warnings = *opened, *_of_ha(ctx, ha.before_work, found.impact.components)
    _warn(*(() if asked.no_guests else found.guests), *found.warnings, *warnings)
    if not (asked.refusal(found) or dry_run):
        confirm.ask("Start the maintenance?", yes=yes, output=output)
        found = this_node.in_store(ctx, asked.run)
        _warn(*(text for text in found.warnings if text not in told.warnings))
    found, refusal = replace(found, warnings=(*found.warnings, *warnings)), asked.refusal(found)
    if new := found.window:
        _warn(*(text for text in found.guests if text not in told.guests))
        text = f"started window {new.id} for {new.subject}, until {render.moment(new.until)}"
    else:
        text = f"not started: {refusal or 'this is a dry run'}"
    render.show(found, output, lambda: _say(text))
    answer = found.impact.answer
    if asked.no_guests and found.guests and answer != "no":
        answer = "no" if machines or asked.has_guests else "cannot-tell"
    return impact.EXIT[answer] if refusal else 0


def _start_with_ha(
    ctx: click.Context, asked: maintenance_ha.Emptying, output: str, *, yes: bool, dry_run: bool
) -> int:
    """Return the exit code."""
    found = told = this_node.in_store(ctx, asked.check, writing=False)
    if output == "table" and found.moved and not found.obstacles:
        _say(f"HA will move {listed(found.moved, len(found.moved))}.")
    _warn(*found.warnings)
    if not (found.obstacles or dry_run):
        confirm.ask("Start the maintenance, and let HA move its guests?", yes=yes, output=output)
        found = this_node.in_store(ctx, lambda store: asked.run(store, Peers(this_node.settings(ctx))))
        _warn(
            *(text for text in found.warnings if text not in told.warnings), *(() if found.obstacles else found.guests)
        )
    render.show(found, output, lambda: _say(*maintenance_ha.outcome(found, asked.node, dry_run=dry_run)))
    return min((impact.EXIT[obstacle.answer] for obstacle in found.obstacles), default=0)


def _of_ha(
    ctx: click.Context, steps: Callable[[Store, Sequence[str]], Awaitable[list[str]]], components: Sequence[str]
) -> list[str]:
    """Return the steps that the HA manager of Proxmox VE needs for the nodes among these parts."""
    if not nodes_among(components):
        return []
    try:
        return this_node.in_store(ctx, lambda store: steps(store, components), writing=False)
    except StoreError as error:
        return [f"cannot tell whether Proxmox VE's HA manager needs a step: {error}"]


def _say(*texts: str) -> None:
    render.print_lines(line for text in texts for line in impact.folded([(text, "")]))


def _warn(*texts: str) -> None:
    for text in texts:
        render.say(f"warning: {text}", err=True)


@maintenance.command("list")
@click.option("--all", "everything", is_flag=True, help="Show ended windows too.")
@render.output_option()
@click.pass_context
def list_(ctx: click.Context, output: str, *, everything: bool) -> None:
    """Show the open windows and their working paths."""

    async def work(store: Store) -> Fabric:
        san = (await live.look(store)).fabric
        _warn(*await maintenance_ha.left_on(store, san))
        return san

    san = this_node.in_store(ctx, work, writing=False)
    found = [each for each in san.all_windows() if everything or each.ended is None]
    rows = [
        (
            str(each.id),
            each.state,
            each.subject,
            render.moment(each.ended or each.until),
            _paths(each),
            each.purpose,
        )
        for each in found
    ]
    heads = ("WINDOW", "STATE", "COMPONENTS", "UNTIL", "PATHS", "REASON")
    nothing = "no maintenance window is open"
    render.show(found, output, lambda: render.print_table(None, heads, rows) if rows else render.say(nothing))
    # a certain loss can be newer than the forced start, so only a doubt counts as overridden
    overridden = {window.id for window in found if window.forced} - dict(san.window_warnings("no")).keys()
    for window_id, warning in san.window_warnings("no", "cannot-tell"):
        if output == "table" and render.terminal_width():
            start, style = ("Started with --force.", "yellow") if window_id in overridden else ("Stop.", "bold red")
            render.print_lines(impact.folded([(f"{start} {warning}", style)]))
        else:
            _warn(warning)


def _paths(found: MaintenanceWindow) -> str:
    text = "missing" if found.abandoned else "back" if found.ended else f"{found.paths_back}/{found.paths}"
    return f"{text}, never down" if found.never_down and not (found.missing or found.abandoned) else text


@maintenance.command()
@_window_argument
@_for_option
@render.output_option()
@click.pass_context
def extend(ctx: click.Context, window: str | None, length: str, output: str) -> None:
    """Give an open window more time, counted from now."""
    seconds = windows.seconds_of(length)

    async def work(store: Store) -> MaintenanceWindow:
        seen = await live.look(store, node=store.node)
        return await windows.extend(store, seen, windows.find(seen.fabric, window).id, seconds)

    found = this_node.in_store(ctx, work)
    render.show(found, output, lambda: render.say(f"window {found.id} lasts until {render.moment(found.until)}"))


@maintenance.command()
@_window_argument
@_waiting_options
@render.output_option()
@click.pass_context
def wait(
    ctx: click.Context, *, window: str | None, timeout: int, steady: int, expect_outage: bool, output: str
) -> None:
    """Wait until every expected path of the component is back and steady.

    WINDOW is its number or one of its components. Without it, the only open window is meant.

    Exit code: 0 all paths are back; 2 some are not; 3 a node does not report.
    """
    current = this_node.settings(ctx)
    asker = Asker(current, lambda: this_node.patient_store(current, writing=False))
    found = _Waiting(window, timeout, steady, expect_outage=expect_outage).result(asker)
    _conclude(ctx, found.window, found.why, output, expect_outage=expect_outage)


@maintenance.command()
@_window_argument
@_waiting_options
@click.option("--force", is_flag=True, help="End now. Missing paths become ordinary problems.")
@confirm.yes_option
@render.output_option()
@click.pass_context
def end(
    ctx: click.Context,
    *,
    window: str | None,
    timeout: int,
    steady: int,
    expect_outage: bool,
    force: bool,
    yes: bool = False,
    output: str,
) -> None:
    """Wait until all paths are back and steady, then end the window.

    WINDOW is its number or one of its components. Without it, the only open window is meant. If the component was
    never down, the command asks on a terminal, and warns elsewhere. Without --force, it turns off HA's maintenance
    mode if `start --ha` turned it on and the guests can return, even if the window has ended already.

    Exit code: 0 ended; 2 paths are not back, or HA's guests cannot return; 3 that is unknown, or HA does not confirm.
    """
    deadline = time.monotonic() + timeout

    async def work(store: Store) -> tuple[MaintenanceWindow, str | None]:
        seen = await live.look(store, node=store.node)
        found, why, is_told = windows.find(seen.fabric, window), None, False
        while True:
            if not force:
                left, expects = deadline - time.monotonic(), expect_outage and not found.was_down
                last = await _Waiting(str(found.id), left, steady, expect_outage=expects).with_store(seen)
                found, why = last.window, last.why
            if why or found.ended is not None:
                return found, why
            if not (found.was_down or is_told):
                is_told = True
                _warn(f"{found.no_outage}; if the work is still to come, {_STILL_NEEDED}")
                if confirm.asks(yes=yes, output=output):
                    confirm.ask("End the maintenance?")
                    await seen.read()
            try:
                ended = await windows.end(
                    store, seen, found.id, force=force, steady_seconds=steady, was_down=found.was_down
                )
            except Busy:  # a path failed at the last moment
                if force or time.monotonic() >= deadline:
                    raise
                await _read_again(seen, deadline)
            else:
                return ended, None

    _conclude(ctx, *this_node.in_store(ctx, work), output, expect_outage=expect_outage, hands_back=not force)


async def _read_again(seen: Live, deadline: float) -> None:
    """Read the store after a pause. It may fail for a while, because the work can include one of its members."""
    while True:
        await asyncio.sleep(max(1, len(seen.columns) / _NODES))
        try:
            return await seen.read()
        except StoreError:
            if time.monotonic() >= deadline:
                raise


def _conclude(
    ctx: click.Context,
    found: MaintenanceWindow,
    why: str | None,
    output: str,
    *,
    expect_outage: bool,
    hands_back: bool = False,
) -> None:
    state = "is still open" if found.ended is None else "has ended"
    fine = f"all paths work, but {found.no_outage}" if found.never_down else "all paths are back"
    if found.unverified:
        fine = "the paths of attached LUNs work, but not all connections are verified"
    outcome = why or ("paths are missing" if found.abandoned else fine)
    texts = [
        f"window {found.id} for {found.subject} {state}: {outcome}",
        *(f"  {each.text}" for each in found.missing),
        *(f"  not verified: {text}" for text in found.unverified),
        *([_UNVERIFIED] if found.unverified else []),
        *([_way_out(found, expect_outage=expect_outage)] if why else []),
    ]
    of_ha, code = list[str](), 0
    if hands_back and not (why or found.abandoned) and nodes_among(found.components):
        of_ha, code = _hand_back(ctx, found)
    elif found.ended is not None:
        of_ha = _of_ha(ctx, ha.after_work, found.components)
    _warn(*found.warnings)
    render.show(found, output, lambda: _say(*texts, *of_ha))
    for text in of_ha if output != "table" else ():
        render.say(text, err=True)
    if code:
        ctx.exit(code)
    is_unknown = found.missing and not any(each.initiator or each.paths for each in found.missing)
    ctx.exit(0 if why is None else impact.EXIT["cannot-tell" if is_unknown else "no"])


def _hand_back(ctx: click.Context, ended: MaintenanceWindow) -> tuple[list[str], int]:
    """Return the lines about HA's maintenance mode, and the exit code."""
    if not platform_of(this_node.patient_store(this_node.settings(ctx))).has_ha:
        return [], 0
    try:
        lines, obstacles = this_node.in_store(ctx, lambda store: maintenance_ha.hand_back(store, ended))
    except PathfleetError as error:
        again = f"See `ha-manager status`, and run `pathfleet maintenance end {ended.id}` again."
        return [f"HA's maintenance mode may still be on: {error}. {again}"], impact.EXIT["cannot-tell"]
    return lines, min((impact.EXIT[obstacle.answer] for obstacle in obstacles), default=0)


def _way_out(found: MaintenanceWindow, *, expect_outage: bool) -> str:
    command = f"pathfleet maintenance end {found.id}"
    if found.ended is not None:
        return "Check `pathfleet status`. For further work, start a new window."
    if found.missing:
        return f"See `pathfleet doctor` for the repair, then run this again. `{command} --force` ends it as it is."
    if expect_outage and not found.was_down:
        return f"If the work is done, and the hosts did not see it go down, run `{command}` without `--expect-outage`."
    return f"Run this again, with a `--timeout` that is longer than `--steady`. `{command} --force` ends it now."
