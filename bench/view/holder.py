"""A view in a process of its own. It answers each `Step` with an `Outcome`."""

from __future__ import annotations

import sys
import time

import msgspec
from msgspec import Struct

from pathfleet.core.view.view import View


class Step(Struct, frozen=True):
    """One update for each of the `batches`, which have values by node. `in_place`: only `take` and `update`."""

    now: int
    batches: list[dict[str, dict[str, bytes]]]
    in_place: bool = False


class Outcome(Struct, frozen=True):
    """The CPU time of a step, and what the view shows after it. `degraded` is a number of cells."""

    seconds: float
    degraded: int
    causes: list[str]
    problems: list[str]


class Holder:
    def __init__(self) -> None:
        self._view = View()

    def take(self, step: Step) -> Outcome:
        if not self._view.online:
            self._view.online = dict.fromkeys(step.batches[0], True)
            self._view.take_files({}, step.now)
        if step.in_place:
            self._view = self._view.copy()  # a pinned view does not go on
        update = self._update_in_place if step.in_place else self._update_a_copy
        start = time.process_time()
        for values in step.batches:
            update(values, step.now)
        seconds = time.process_time() - start
        view = self._view
        degraded = sum(cell.state == "degraded" for cells in view.noticed.cells.values() for cell in cells.values())
        causes = [f"{cause.kind} {cause.state}" for cause in view.fabric.causes(step.now).causes]
        return Outcome(seconds, degraded, causes, [problem.code for problem in view.problems(step.now)])

    def _update_in_place(self, values: dict[str, dict[str, bytes]], now: int) -> None:
        self._view.take(values)
        self._view.update(now, values)

    def _update_a_copy(self, values: dict[str, dict[str, bytes]], now: int) -> None:
        view = self._view.copy()
        view.take(values)
        view.update(now)
        view.pin(now)
        view.news(now)
        self._view = view


if __name__ == "__main__":
    holder = Holder()
    while size := sys.stdin.buffer.readline():
        outcome = holder.take(msgspec.msgpack.decode(sys.stdin.buffer.read(int(size)), type=Step))
        print(msgspec.json.encode(outcome).decode(), flush=True)
