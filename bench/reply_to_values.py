"""The agent's whole way from a new reply of multipathd to all values that it publishes, with 1,000 maps."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from bench import node, release, rival_json, san
from bench.agent_work import CASES, MAPS
from bench.row import Row
from bench.timing import Contender, here, take_turns

_TARGET = 1.1
_ROUNDS = 41


def rows() -> Iterator[Row]:
    made = san.make(MAPS)
    transports = made.transports()
    unit = here(lambda: rival_json.report(made.reply, made.sizes, transports, 0))
    with ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="pathfleet-bench-"))
        sources = release.sources(Path(directory), "0.5")
        old_node, new_node = (stack.enter_context(node.prepared(made)) for _ in sources)
        for case in CASES:
            with _agent(sources["0.5"], case, old_node) as old, _agent(sources["now"], case, new_node) as new:
                times = take_turns({"0.5": old, "now": new, "unit": unit}, rounds=_ROUNDS, repeats=1)
            units, ratio = times["now"] / times["unit"], times["now"] / times["0.5"]
            yield Row(case, units.best, units.median, "units")
            yield Row(f"{case}, over 0.5", ratio.best, ratio.median, "x", _TARGET)


@contextmanager
def _agent(source: Path, case: str, host: node.Node) -> Iterator[Contender]:
    command = [sys.executable, "-m", "bench.agent_work", case, host.directory]
    environment = os.environ | {"PYTHONPATH": str(source)}
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, text=True) as agent:

        def run(repeats: int) -> float:
            print(repeats, file=agent.stdin, flush=True)
            return float(agent.stdout.readline())

        yield run
