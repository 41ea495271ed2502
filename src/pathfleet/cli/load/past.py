"""`pathfleet top --at`: why a guest or LUN was slow at an earlier time."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Final

from pathfleet.api.client.client import Client
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.render import Line
from pathfleet.core.text.quantities import duration_text
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.features.load.core.slow_times import DAYS, LAG_SECONDS, PastLoad, SlowTime

_EXIT_CODES: Final = {"not-slow": 0, "slow": 1, "stalled": 1, "outage": 1, "unknown": 3, "not-recorded": 3}
_VERBS: Final = {"slow": "was slow", "stalled": "was stalled", "unknown": "may have been slow"}


def show(client: Client, name: str, at: int, output: str) -> int:
    """Print the answer, and return the exit code."""
    past = client.get(("cluster", "multipath", "load", "past"), PastLoad, {"name": name, "at": str(at)})
    render.show(past, output, lambda: render.print_lines(_lines(past)))
    return _EXIT_CODES[past.state]


def _lines(past: PastLoad) -> Iterator[Line]:
    style = {0: "", 1: "yellow", 3: "magenta"}[_EXIT_CODES[past.state]]
    width = render.terminal_width()
    yield from render.paragraph(_period(past.time) if past.time else _without_time(past), style, width)
    if past.time:
        yield from render.paragraph(_sentence(past.time), "", width)
    if past.nearest:
        yield from render.paragraph(f"But {_period(past.nearest)} {_sentence(past.nearest)}", "", width)
    if past.slow_days:
        unrecorded = f" ({past.unrecorded_days} not recorded)" if past.unrecorded_days else ""
        text = f"It was slow on {past.slow_days} of the last {DAYS} days up to then{unrecorded}."
        yield from render.paragraph(text, "", width)


def _without_time(past: PastLoad) -> str:
    when = _minute(past.at)
    if past.state == "outage":
        return f"Its I/O failed or was stalled around {when}. For the cause, see `pathfleet history`."
    if past.state == "not-slow":
        return f"Storage was not slower than usual at {when}, or for less than a minute."
    if past.at > time.time() - 1.5 * LAG_SECONDS:
        return f"Not recorded yet: {when} is too recent. Try again in 3 minutes, or leave out --at."
    if not past.unrecorded:
        return "Not recorded: none of its disks is known to be on a LUN."
    elsewhere = " It was not slow on the other nodes." if past.measured else ""
    return f"Not recorded: the I/O on {listed(in_order(past.unrecorded))} at {when} is unknown.{elsewhere}"


def _period(slow: SlowTime) -> str:
    start, end = _minute(slow.start), _minute(slow.end)
    day, _, _ = start.partition(" ")
    until = "until at least" if slow.is_open else "to"
    return f"{slow.title} {_VERBS[slow.state]} from {start} {until} {end.removeprefix(f'{day} ')}."


def summary_of(slow: SlowTime) -> str:
    """Return the length of a slow time, and what `top` said during it."""
    seconds = slow.end - slow.start
    if slow.is_open:
        length = f"at least {duration_text(seconds // 60 * 60 or seconds)}"
    else:
        length = duration_text(max(round(seconds / 60), 1) * 60)
    return f"{slow.title} was slow for {length}. {_sentence(slow)}"


def _sentence(slow: SlowTime) -> str:
    return f"At {time.strftime('%H:%M', time.localtime(slow.at))} on {slow.diagnosis.node}: {slow.diagnosis.text}"


def _minute(seconds: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(seconds))
