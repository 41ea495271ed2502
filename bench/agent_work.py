"""The agent's work on 1,000 maps in a process of its own, so that any release can do it.

The arguments are a case and the directory of a node. A line of input is a number of runs. The answer is the CPU time
of one, in seconds.
"""

from __future__ import annotations

import asyncio
import itertools
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from bench import san
from bench.timing import Contender, here
from pathfleet.agent.fabric.connections import Connections
from pathfleet.agent.maps.baseline import Baseline
from pathfleet.agent.maps.collector import Collector
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import judge_all
from pathfleet.core.report import node as node_info
from pathfleet.core.report.detail import Details, detail_of
from pathfleet.core.report.snapshot import Snapshot, contents
from pathfleet.core.wire import wire
from pathfleet.system.fabric.connections import Connections as SysfsConnections
from pathfleet.system.maps.sysfs import Sysfs

MAPS = 1_000
_NEW = "all maps are new: report, flags and packing"
#: The number of maps in which a path fails and returns.
_CHANGED = {
    "the agent, one path changed": 1,
    "the agent, a path of each map changed": MAPS,
    "the agent, nothing changed": 0,
}
CASES = (_NEW, *_CHANGED)


class _Multipathd:
    """Gives its replies in turn."""

    def __init__(self, *replies: bytes) -> None:
        self._turns, self._replies = itertools.cycle(replies), maps.Replies()

    async def maps(self) -> tuple[maps.Map, ...]:
        return self._replies.decode(next(self._turns))

    async def version(self) -> str:
        return "0.9.4"


def _contender(case: str, runner: asyncio.Runner, directory: Path) -> Contender:
    made = san.make(MAPS)
    if case == _NEW:
        return here(partial(_first_values, made))
    head, *texts = made.reply.split(b'"name"')
    count = _CHANGED[case]
    texts[:count] = [text.replace(san.READY, san.FAULTY, 1) for text in texts[:count]]
    agent = _cycles(runner, directory, _Multipathd(made.reply, b'"name"'.join([head, *texts])))
    if (next(agent) == next(agent)) != (count == 0):
        raise AssertionError(f"{case}: the values do not follow the reply")
    return partial(_both_ways, agent)


def _both_ways(agent: Iterator[object], repeats: int) -> float:
    """Return the mean time of a failure and its repair. The best of single runs would always be a repair."""
    run = here(partial(next, agent))
    return (run(repeats) + run(repeats)) / 2


def _cycles(runner: asyncio.Runner, directory: Path, multipathd: _Multipathd) -> Iterator[dict[str, bytes]]:
    """Yield the values after each reading."""
    sysfs = Sysfs(directory / "sys")
    connections = Connections(SysfsConnections(sysfs))
    collector = Collector(multipathd, sysfs=sysfs, baseline=Baseline(directory), connections=connections)
    run = runner.get_loop().run_until_complete
    run(collector.keep(run(collector.collect())))
    before, values, details_of = None, {}, Details(detail_of)
    while True:
        snapshot = run(collector.collect())
        if snapshot is not before:
            before, values = snapshot, _values(snapshot, details_of)
        yield values


def _first_values(made: san.San) -> dict[str, bytes]:
    return _values(Snapshot(maps.Daemon.RUNNING, None, judge_all(maps.decode(made.reply), made.facts), made.facts))


def _values(snapshot: Snapshot, details_of: Details | None = None) -> dict[str, bytes]:
    found = contents(snapshot, details_of=details_of) | {node_info.KEY: node_info.content(snapshot.info(0, "0"))}
    return {key: wire.stamp(content, 0) for key, content in found.items() if content}


def _main(case: str, directory: str) -> None:
    with asyncio.Runner() as runner:
        run = _contender(case, runner, Path(directory))
        for repeats in sys.stdin:
            print(run(int(repeats)), flush=True)


if __name__ == "__main__":
    _main(*sys.argv[1:])
