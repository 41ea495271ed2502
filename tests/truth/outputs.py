"""Record what pathfleet prints and sends during generated histories, so that two runs can be compared.

`python -m tests.truth.outputs DIRECTORY SEED…` writes one file for each history. It needs `PYTHONHASHSEED=0`.
"""

import asyncio
import gc
import gzip
import json
import logging
import sys
import tempfile
import time
from itertools import cycle, islice
from pathlib import Path
from random import Random

import msgspec
import pytest
from msgspec.structs import asdict, replace

from pathfleet.api.client.client import Client
from pathfleet.api.metrics.metrics import Cluster, Scrape
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.fabric.windows import Window
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.errors import Unreachable
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.audit.bundle.model import Doubt
from pathfleet.lab.fabric import san_file
from tests.truth import procedures, timelapse
from tests.truth.admin import without_threads
from tests.truth.captured import captures_of
from tests.truth.histories import WatchedHistory
from tests.truth.invariants import Outcome
from tests.truth.shapes import SHAPES, drawn, with_quirks
from tests.truth.shell import Shell
from tests.truth.stepped import stepped

_BEGIN = 1_800_000_000
#: Each step runs the next few of these.
_COMMANDS = (
    "status",
    "doctor",
    "audit {now} -o json",
    "status --problems",
    "doctor -o json",
    "audit {now} --compare {first}",
    "status --one-line",
    "status {lun}",
    "audit {now} --compare {first} -o json",
    "alerts list",
    "causes",
    "audit {partial} -o json",
    "audit {partial} --compare {partial}",
)
_COMMANDS_PER_STEP = 3
_WORK_SECONDS = 7200
_OF_PROBLEM = ("id", "severity", "title", "remedy", "nodes", "cause", "short_id", "action", "note")


class Recorded(WatchedHistory):
    """A history whose `outputs` are the step, the name and the value of each output."""

    def __init__(self, cluster, random, directory):
        super().__init__(cluster, random, directory)
        self.outputs, self._directory, self._commands = [], directory, cycle(_COMMANDS)

    async def run(self):
        await super().run()
        for service in self._reader._services:
            self._keep(f"alerts to {service.name}", service.told)
        self._keep("steps and remedies", "\n".join(self.watcher.outcome.log))

    def _keep(self, name, value):
        text = msgspec.json.encode(value, order="deterministic").decode().replace(str(self._directory), "")
        self.outputs.append((self.watcher.step, name, json.loads(text)))

    async def _settled(self, step, *, is_repair=False):
        await super()._settled(step, is_repair=is_repair)
        live = self._cluster.live
        status = live.document()
        conditions = of_problems(status.problems, live.view.examined(time.time()))
        cluster = Cluster(status, live.fabric.document(with_answers=True), conditions)
        families = Scrape(NodeReading(Daemon.RUNNING).answer(), cluster, store_up=True).collect()
        self._keep("status -o json", status)
        self._keep("conditions", [_flat(condition, status) for condition in conditions])
        self._keep("metrics", [sample[:3] for family in families for sample in family.samples])
        if self._cluster.agents:
            await self._run_commands()

    def _get(self, path, *_):
        if path[-1] != "alerts":
            raise Unreachable("no agent runs here")
        return asyncio.run(self._reader.overview())

    async def _facts(self, node):
        if node not in self._cluster.agents:
            raise Unreachable("its agent does not respond")
        return await self._desk._facts(node)

    async def _run_commands(self):
        now, first, partial = (self._directory / f"{name}.bundle" for name in ("now", "first", "partial"))
        captures = captures_of(self._san)
        now.write_bytes(b"".join(bundle.lines(captures)))
        partial.write_bytes(b"".join(bundle.lines([*map(_partly_read, captures)])))
        if not first.exists():
            first.write_bytes(now.read_bytes())
        with pytest.MonkeyPatch.context() as patch, without_threads():
            patch.setattr(ClusterNodes, "facts", staticmethod(self._facts))
            patch.setattr(Client, "get", staticmethod(self._get))
            async with Shell(self._cluster, self._directory).running() as shell:
                for command in islice(self._commands, _COMMANDS_PER_STEP):
                    line = command.format(now=now, first=first, partial=partial, lun=self._san.topology.luns[0].wwid)
                    code, text = await shell.types(*line.split())
                    self._keep(command, {"exit": code, "output": json.loads(text) if text[:1] == "{" else text})


class Questioned(Recorded):
    """A recorded history in which each step also asks what may be taken out, and how far the work has come.

    The windows are not stored, so that they change nothing else. They stay for some steps, whatever breaks.
    """

    def __init__(self, cluster, random, directory):
        super().__init__(cluster, random, directory)
        self._choices, self._windows = Random(str(random.getstate())), ()

    async def _settled(self, step, *, is_repair=False):
        await super()._settled(step, is_repair=is_repair)
        fabric, now = self._cluster.live.fabric, int(time.time())
        self._keep("parts", [fabric.document(with_answers=True), fabric.listing()])
        self._keep("paths", {lun.name: fabric.paths(lun.wwid) for lun in self._san.topology.luns})
        if not fabric.parts:
            return
        for size in (1, 1, 1, 1, 2, 2):
            self._keep("impact", fabric.impact(self._drawn_ids(fabric, size)))
        self._plan(fabric, now)
        planned = fabric.under(self._windows, now)
        self._keep("windows", [planned.all_windows(), planned.rechecked.unsafe])
        self._keep("causes during work", planned.causes(now))
        self._keep("parts during work", planned.document(with_answers=True).answers)
        self._keep("impact during work", planned.impact(self._drawn_ids(fabric, 1)))

    def _drawn_ids(self, fabric, size):
        """Draw the ids of parts, each kind as often as the others."""
        kinds = self._choices.choices(sorted({part.kind for part in fabric.parts.values()}), k=size)
        by_kind = (sorted(part.id for part in fabric.parts.values() if part.kind == kind) for kind in kinds)
        return tuple(dict.fromkeys(map(self._choices.choice, by_kind)))

    def _plan(self, fabric, now):
        """Drop some of the windows, and open one unless two are left."""
        self._windows = tuple(window for window in self._windows if self._choices.random() < 0.75)
        if len(self._windows) < 2:
            parts = self._drawn_ids(fabric, self._choices.choice((1, 1, 2)))
            window = fabric.completed(Window(len(self.outputs), parts, "", now, now + _WORK_SECONDS, "work"))
            self._windows += (window,)
            self._keep("new window", [window, fabric.outlook(parts, _WORK_SECONDS, now)])


class Procedures:
    """The chapter of the admins. Its one output has all that their commands print."""

    def __init__(self, cluster, random, directory):
        self.outputs, self._cluster, self._seed, self._directory = [], cluster, random.random(), directory

    async def run(self):
        outcome = Outcome()
        await procedures.follow(self._cluster, self._directory, self._seed, outcome)
        self.outputs.append(("admins", "procedures", "\n".join(outcome.log).replace(str(self._directory), "")))


def _flat(condition, status):
    """Return all that alerts read of a condition and its problem, in a form that does not depend on their classes."""
    fields = asdict(condition)
    problem, sources = fields.pop("problem"), fields.pop("sources")
    fields |= {name: getattr(problem, name) for name in _OF_PROBLEM}
    fields["further"] = [f"Also: {other.title} ({other.short_id}): {other.action}." for other in sources[1:4]]
    fields["lost"] = next((cause.lost for cause in status.causes if cause.id == problem.cause), "")
    return fields | {"muted": condition.muted}


def _partly_read(capture):
    """Return a capture as if the lines of its first map were damaged."""
    why = "line 3 cannot be read"
    doubts = tuple(Doubt(why, map_.uuid, map_.name) for map_ in capture.maps[:1]) or (Doubt(why),)
    return replace(capture, maps=capture.maps[1:], doubts=doubts, trouble=why)


def outputs_of(seed, kind=Recorded, edited=lambda content: content):
    """Return the outputs of the history with this number. `edited` changes its SAN file."""
    random = Random(seed)
    content = with_quirks(drawn([*SHAPES][seed % len(SHAPES)], random), Random(f"quirks {seed}"))
    topology = san_file.expand(msgspec.convert(edited(content), san_file.TopologyFile))

    async def run(directory):
        loop = asyncio.get_running_loop()
        loop.now, loop.ahead = 1000.0, _BEGIN
        async with stepped(topology, directory, has_files=kind is not Procedures) as cluster:
            history = kind(cluster, random, directory)
            await history.run()
            return history.outputs

    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory:
        return timelapse.run(run(Path(directory)))


if __name__ == "__main__":
    logging.disable(logging.CRITICAL)
    gc.freeze()
    gc.set_threshold(50_000)
    for number in sys.argv[2:]:
        partial = Path(sys.argv[1], f"{number}.partial")
        outputs = outputs_of(int(number), Questioned) + outputs_of(int(number), Procedures)
        partial.write_bytes(gzip.compress(msgspec.json.encode(outputs), 1))
        partial.rename(partial.with_suffix(".gz"))
