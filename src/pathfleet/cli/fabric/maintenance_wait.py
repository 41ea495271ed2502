"""`pathfleet maintenance wait`: wait until the work is done, and report its result.

The answers of an agent need neither the store nor the view, so they are imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final, TypeVar

import click

from pathfleet.api.client.ask import Asker
from pathfleet.api.client.client import CURRENT_SECONDS
from pathfleet.cli.client import this_node
from pathfleet.cli.fabric import impact
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.arguments import Duration
from pathfleet.core.fabric.maintenance.window_status import (
    MISSING_NAMED,
    STEADY_SECONDS,
    MaintenanceWindow,
    WindowProgress,
    cancel_command,
)
from pathfleet.core.fabric.model.ids import nodes_among
from pathfleet.core.fabric.window_outages import is_outage_expected
from pathfleet.core.text.words import listed
from pathfleet.errors import StoreError

if TYPE_CHECKING:
    from pathfleet.cluster.view.live import Live
    from pathfleet.store import Store


F = TypeVar("F", bound=Callable[..., None])
#: Each reading has the reports of all nodes, so the pause between two is a second for this number of them.
_NODES: Final = 16
_UNVERIFIED: Final = "A plug-in may log in only on demand. Check the links of these ports before guests need them."
_AFTER_OUTAGE: Final = "Find the cause before further work: see `pathfleet history`."
window_argument = click.argument(
    "window",
    required=False,
    callback=lambda ctx, _, name: name and impact.component_id(this_node.settings(ctx), name),
    shell_complete=impact.complete_component,
)
for_option = click.option("--for", "length", required=True, metavar="DURATION", help="Expire after 30min, 2h or 1d.")


class Waiting:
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
            from pathfleet.cluster.view import live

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
        from pathfleet.cluster.fabric import maintenance as windows

        while True:
            found = windows.progress(
                seen.view, self._window, self._steady, expect_outage=self._expect_outage, down=self._down
            )
            if self._ends_with(found):
                return found
            await read_again(seen, self._deadline)

    @property
    def _down(self) -> tuple[str, ...]:
        return self._last.down if self._last else ()

    def _ends_with(self, found: WindowProgress) -> bool:
        told = self._last and self._last.why
        self._last, self._window = found, str(found.window.id)
        if found.why is None or found.is_final or not self.goes_on:
            return True
        if found.why != told:
            render.tell(f"waiting: {found.why}")
            if found.window.paths_back == found.window.paths:  # the counts then explain nothing
                render.tell(*(f"  {missing.text}" for missing in found.window.missing[:MISSING_NAMED]))
        return False


def waiting_options(command: F) -> F:
    """Add --timeout and --steady to a command."""
    for option in (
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


@click.command()
@window_argument
@waiting_options
@click.option("--expect-outage", is_flag=True, help="First wait until the component has been down.")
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
    last = Waiting(window, timeout, steady, expect_outage=expect_outage).result(asker)
    of_ha = steps_for_ha(ctx, last.window) if last.window.ended is not None else []
    print_result(last.window, last.why, of_ha, output, expect_outage=expect_outage)
    ctx.exit(exit_code(last.window, last.why))


async def read_again(seen: Live, deadline: float) -> None:
    """Read the store after a pause. It may fail for a while, because the work can include one of its members."""
    import asyncio

    while True:
        await asyncio.sleep(max(1, len(seen.columns) / _NODES))
        try:
            return await seen.read()
        except StoreError:
            if time.monotonic() >= deadline:
                raise


def print_result(
    found: MaintenanceWindow,
    why: str | None,
    of_ha: Sequence[str],
    output: str,
    *,
    expect_outage: bool,
    figures: Sequence[str] = (),
) -> None:
    """Print a window after the wait, with `why` its work is not done, the steps `of_ha` and its `figures`."""
    state = "is still open" if found.ended is None else "has ended"
    lines = [f"window {found.id} for {found.subject} {state}: {why or _result(found)}"]
    lines += [f"  {missing.text}" for missing in found.missing]
    if found.unverified:
        lines += [*(f"  not verified: {text}" for text in found.unverified), _UNVERIFIED]
    lines += figures
    if why:
        lines.append(_way_out(found, expect_outage=expect_outage))
    notes = [*of_ha, *(f"Harmless, no outage: {loss.text}" for loss in found.harmless_losses)]
    notes += (f"Outage during the window: {outage.text}" for outage in found.outages)
    if found.outages and found.cleared is None and not is_outage_expected(found.components, forced=found.forced):
        notes.append(_AFTER_OUTAGE if found.ended is None else f"{_AFTER_OUTAGE} Similar work is refused.")
    render.warn(*found.warnings)
    render.show(found, output, lambda: render.say(*lines, *notes))
    if output != "table":
        render.tell(*notes)


def _result(found: MaintenanceWindow) -> str:
    if found.abandoned or found.missing:
        return "paths are missing"
    if found.unverified:
        return "the paths of attached LUNs work, but not all connections are verified"
    paths = f"all paths except those of {listed(found.unchecked_nodes)}" if found.unchecked_nodes else "all paths"
    return f"{paths} work, but {found.no_outage}" if found.never_down else f"{paths} are back"


def exit_code(found: MaintenanceWindow, why: str | None) -> int:
    """Return the exit code for a window, and for `why` its work is not done."""
    if why is None:
        return 0
    return impact.EXIT["cannot-tell" if found.lacks_only_reports else "no"]


def steps_for_ha(ctx: click.Context, ended: MaintenanceWindow) -> list[str]:
    """Return the steps that the HA manager of Proxmox VE needs for the nodes of a window."""
    if not nodes_among(ended.components):
        return []
    from pathfleet.cluster.platform import ha

    try:
        return this_node.in_store(ctx, lambda store: ha.after_work(store, ended.components), writing=False)
    except StoreError as error:
        return [f"cannot tell whether Proxmox VE's HA manager needs a step: {error}"]


def _way_out(found: MaintenanceWindow, *, expect_outage: bool) -> str:
    if found.ended is not None:
        return "Check `pathfleet status`. For further work, start a new window."
    if found.missing:
        return "See `pathfleet doctor` for the repair, then run this again."
    if expect_outage and not found.was_down:
        return f"Do the work, then run this again. To cancel the work, run `{cancel_command(found.id)}`."
    return "Run this again, with a `--timeout` that is longer than `--steady`."
