"""`pathfleet status --watch`: the page of the cluster, updated with every change."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Callable, Iterable

from msgspec.structs import replace

from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.render import Line
from pathfleet.cli.view.following import Followed, following
from pathfleet.cli.view.overview import Choice, fitted, overview
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.view.status import Status
from pathfleet.store import Store

#: A terminal is redrawn at least this often, for the ages, and at most every _SPACING_SECONDS.
_REDRAW_SECONDS = 1.0
_SPACING_SECONDS = 0.2
_TROUBLE_SECONDS = 0.5


async def watch(store: Store, choice: Choice, earlier: Iterable[Problem] = ()) -> None:
    """Show the cluster until cancelled: in place on a terminal, else page after page.

    `earlier` has the problems with the start times that an agent saw. Raises StoreError if the first reading fails.
    """
    starts = _Starts(earlier)
    async with following(store) as followed:
        if sys.stdout.isatty():
            await _in_place(followed, choice, starts)
        else:
            await _page_after_page(followed, choice, starts)


class _Starts:
    """The start times of problems that are older than this command."""

    def __init__(self, earlier: Iterable[Problem]) -> None:
        self._times = {each.id: each.since for each in earlier}

    def added_to(self, status: Status) -> Status:
        """Return a status with these times. A problem that has ended loses its time."""
        self._times = {each.id: self._times.get(each.id) for each in status.problems if each.since is None}
        found = (
            replace(each, since=since, settled=True) if (since := self._times.get(each.id)) else each
            for each in status.problems
        )
        return replace(status, problems=tuple(found))


async def _in_place(followed: Followed, choice: Choice, starts: _Starts) -> None:
    from rich.console import Console, Group  # noqa: PLC0415 - only where it draws
    from rich.live import Live as Screen  # noqa: PLC0415 - likewise

    console = Console(highlight=False)
    status = _StatusLine(followed)
    # rich's replacement for stdout has no encoding, which `render.clean` needs
    with Screen(
        console=console, auto_refresh=False, vertical_overflow="crop", redirect_stdout=False, redirect_stderr=False
    ) as screen:
        while True:
            last = followed.live.journal.latest
            head = status.lines()
            page = fitted(starts.added_to(followed.document), choice, console.width, console.height - len(head) - 1)
            lines = [render.text_of(line) for line in [*head, *page]]
            for line in lines:
                line.truncate(console.width, overflow="ellipsis")
            screen.update(Group(*lines), refresh=True)
            await asyncio.sleep(_SPACING_SECONDS)
            await followed.wait(last, _REDRAW_SECONDS - _SPACING_SECONDS)


async def _page_after_page(followed: Followed, choice: Choice, starts: _Starts) -> None:
    status = _StatusLine(followed)
    while True:
        last, trouble = followed.live.journal.latest, followed.trouble
        render.print_lines([*status.lines(), *overview(starts.added_to(followed.document), choice, None), []])
        sys.stdout.flush()
        while followed.trouble == trouble and not await followed.wait(last, _TROUBLE_SECONDS):
            pass
        await asyncio.sleep(_SPACING_SECONDS)


class _StatusLine:
    """The lines above the page: the time of the last change, and whether the store can be read."""

    def __init__(self, followed: Followed, clock: Callable[[], float] = time.time) -> None:
        self._followed = followed
        self._clock = clock
        self._latest = followed.live.journal.latest
        self._since = f"no change since {_time(clock())}"

    def lines(self) -> list[Line]:
        """Return the current lines."""
        now = _time(self._clock())
        if self._followed.live.journal.latest != self._latest:
            self._latest = self._followed.live.journal.latest
            self._since = f"last change at {now}"
        lines: list[Line] = [[(f"{now}  {self._since}; press Ctrl-C to exit", "dim")]]
        if self._followed.trouble is not None:
            lines.append([(f"CLUSTER STORE NOT READABLE: {self._followed.trouble}", "bold red")])
        return lines


def _time(seconds: float) -> str:
    return time.strftime("%H:%M:%S", time.localtime(seconds))
