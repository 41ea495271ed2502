"""Updates of the view after failures."""

from __future__ import annotations

import statistics
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

import msgspec

from bench import process
from bench.row import Row
from bench.timing import Times
from bench.view.holder import Outcome, Step
from bench.view.reports import Recording, Values, name_of, record, with_outages

_FEW, _MANY = 32, 1000
_FLAPS = 100
_SWITCH_ROUNDS, _NODE_ROUNDS = 3, 9
#: The rules run again after 10 s anyway. Nodes must not become stale in all rounds together.
_ROUND_SECONDS = 10


class _Cluster(ExitStack):
    """Nodes in a view that another process holds, so that its memory can be measured."""

    def __init__(self, model: Recording, size: int, *, has_boot_luns: bool = False) -> None:
        super().__init__()
        self.nodes = range(size)
        self.now = model.time
        self._model = model
        self._has_boot_luns = has_boot_luns
        self._seconds = defaultdict[str, list[float]](list)
        command = [sys.executable, Path(__file__).with_name("view") / "holder.py"]
        self._holder = self.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))

    def values(self, state: str, nodes: Iterable[int]) -> dict[str, Values]:
        return {name_of(n): self._model.values(state, n, self.now, has_boot_lun=self._has_boot_luns) for n in nodes}

    def update(
        self,
        what: str,
        *batches: dict[str, Values],
        degraded: int = 0,
        causes: Sequence[str] = (),
        in_place: bool = False,
    ) -> None:
        """Measure one step. Raises RuntimeError unless the view then has these cells and causes, and problems."""
        step = msgspec.msgpack.encode(Step(self.now, [*batches], in_place))
        self._holder.stdin.write(b"%d\n%s" % (len(step), step))
        self._holder.stdin.flush()
        outcome = msgspec.json.decode(self._holder.stdout.readline(), type=Outcome)
        if (outcome.degraded, outcome.causes, bool(outcome.problems)) != (degraded, [*causes], bool(causes)):
            raise RuntimeError(f"{what}: the view shows {outcome}")
        self._seconds[what].append(outcome.seconds)

    def times(self, what: str) -> Times:
        seconds = self._seconds[what]
        return Times(min(seconds), statistics.median(seconds))

    def row(self, title: str, what: str) -> Row:
        times = self.times(what)
        return Row(f"{title}: {what}", times.best * 1000, times.median * 1000, "ms")

    def mib(self, field: str) -> float:
        return process.mib(self._holder.pid, field)


def _switch_fails(model: Recording, *, has_boot_luns: bool) -> Iterator[Row]:
    shown = {"degraded": _FEW * len(model.wwids), "causes": ["switch down"]}
    with _Cluster(model, _FEW, has_boot_luns=has_boot_luns) as cluster:
        for _ in range(_SWITCH_ROUNDS):
            cluster.now += _ROUND_SECONDS
            cluster.update("healthy", cluster.values("healthy", cluster.nodes))
            reports = [cluster.values("part", [node]) for node in cluster.nodes]
            cluster.update("a switch, node by node", *reports, in_place=True, **shown)
            cluster.update("healthy", cluster.values("healthy", cluster.nodes))
            cluster.update("a switch at once", cluster.values("part", cluster.nodes), **shown)
        title = "32 x 1,000 with boot LUNs" if has_boot_luns else "32 x 1,000"
        yield cluster.row(title, "a switch, node by node")
        yield cluster.row(title, "a switch at once")


def _one_node_changes(model: Recording) -> Iterator[Row]:
    with _Cluster(model, _MANY) as cluster:
        cluster.update("healthy", cluster.values("healthy", cluster.nodes))
        for number in range(_NODE_ROUNDS):
            node = [number * _MANY // _NODE_ROUNDS]
            cluster.now += _ROUND_SECONDS
            cluster.update("one path", cluster.values("path", node), degraded=1, causes=["path down"])
            cluster.update("healthy", cluster.values("healthy", node))
            cluster.update(
                "one port", cluster.values("part", node), degraded=len(model.wwids), causes=["host-port down"]
            )
            cluster.update("healthy", cluster.values("healthy", node))
            cluster.update("no change", {})
        yield cluster.row("1,000 x 200", "one path")
        yield cluster.row("1,000 x 200", "one port")
        yield cluster.row("1,000 x 200", "no change")
        yield Row("1,000 x 200: peak RSS", cluster.mib("VmHWM"), unit="MiB")


def _after_flaps(model: Recording) -> Iterator[Row]:
    flapped = with_outages(model, record(4, "switch-a", flaps=_FLAPS), ["healthy", "path"])
    with _Cluster(model, _FEW) as before, _Cluster(flapped, _FEW) as after:
        lasting = {before: [], after: ["switch unsteady"]}
        for cluster, causes in lasting.items():
            cluster.update("healthy", cluster.values("healthy", cluster.nodes), causes=causes)
        for node in range(_NODE_ROUNDS):
            for cluster, causes in lasting.items():
                cluster.now += _ROUND_SECONDS
                cluster.update("one path", cluster.values("path", [node]), degraded=1, causes=[*causes, "path down"])
                cluster.update("healthy", cluster.values("healthy", [node]), causes=causes)
        yield after.row(f"32 x 1,000 after {_FLAPS} flaps", "one path")
        ratio = after.times("one path") / before.times("one path")
        yield Row(f"32 x 1,000 after {_FLAPS} flaps: one path, over none", ratio.best, ratio.median, "x", at_most=2)


def _memory_growth(model: Recording) -> Row:
    sizes = []
    with _Cluster(model, _FEW) as cluster:
        cluster.update("healthy", cluster.values("healthy", cluster.nodes))
        for number in range(500):
            node = [number % _FEW]
            cluster.now += 1
            cluster.update(
                "one port", cluster.values("part", node), degraded=len(model.wwids), causes=["host-port down"]
            )
            cluster.update("healthy", cluster.values("healthy", node))
            sizes.append(cluster.mib("VmRSS"))
    return Row("32 x 200: RSS after 1,000 updates, over 200", sizes[-1] / sizes[99], unit="x", at_most=1.02)


def rows() -> Iterator[Row]:
    switch = record(1000, "switch-a")
    port = record(200, "HOST-hba0")
    yield from _switch_fails(switch, has_boot_luns=False)
    yield from _switch_fails(switch, has_boot_luns=True)
    yield from _one_node_changes(port)
    yield from _after_flaps(switch)
    yield _memory_growth(port)
