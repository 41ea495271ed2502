"""CPU time of contenders in turn, so that other load on the machine affects all of them equally and little."""

from __future__ import annotations

import gc
import statistics
import time
from collections.abc import Callable, Mapping

from msgspec import Struct

#: Runs something a number of times and returns the seconds of CPU time of one run.
Contender = Callable[[int], float]


class Times(Struct, frozen=True):
    """Seconds of one run."""

    best: float
    median: float

    def __truediv__(self, other: Times) -> Times:
        """The ratio of this time to the other."""
        return Times(self.best / other.best, self.median / other.median)


def here(work: Callable[[], object]) -> Contender:
    """Return `work` as a contender in this process, with the garbage collector on."""

    def run(repeats: int) -> float:
        gc.collect()
        start = time.process_time()
        for _ in range(repeats):
            work()
        return (time.process_time() - start) / repeats

    return run


def take_turns(contenders: Mapping[str, Contender], *, rounds: int, repeats: int) -> dict[str, Times]:
    """Return the times of each contender for `rounds` rounds of `repeats` runs, after one uncounted round."""
    for run in contenders.values():
        run(repeats)
    seconds: dict[str, list[float]] = {name: [] for name in contenders}
    for _ in range(rounds):
        for name, run in contenders.items():
            seconds[name].append(run(repeats))
    return {name: Times(min(runs), statistics.median(runs)) for name, runs in seconds.items()}
