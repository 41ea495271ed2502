"""Commands against a real agent of 16 nodes on etcd: their CPU time, in bare starts of Python."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import AsyncExitStack, closing
from functools import partial
from pathlib import Path

from bench.row import Row
from bench.timing import Contender, take_turns
from pathfleet.api.client.ask import Asker
from pathfleet.core.fabric.answers.messages import Summary
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.san import San
from pathfleet.settings import load
from tests.patience import until
from tests.store import etcd_servers
from tests.store.etcd_peers import GeneratedPeers, topology
from tests.upgrade.previous import Member

_NODES = 16
_LUNS = 200
_ROUNDS = 9
_TARGETS = {"status --one-line": 10, "status": 20, "maps": 20, "impact fabric:B": 20}


def rows() -> Iterator[Row]:
    if etcd_servers.PROGRAM is None:
        yield Row("commands on etcd", skipped="needs etcd-server")
        return
    yield from asyncio.run(_measured())


async def _measured() -> list[Row]:
    async with AsyncExitStack() as stack:
        environment = await _agent(stack)
        await until(partial(asyncio.to_thread, _is_well, environment), seconds=120)
        return await asyncio.to_thread(lambda: [*_in_bare_starts(environment)])


async def _agent(stack: AsyncExitStack) -> dict[str, str]:
    """Start an agent among generated peers, and return its environment."""
    directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pathfleet-bench-")))
    etcd = await asyncio.to_thread(etcd_servers.EtcdServers, directory / "etcd", 1)
    stack.enter_context(closing(etcd))
    url, shape = f"etcd://{etcd.endpoints[0]}/bench", san_file.load(topology(2, _LUNS))
    san = San(shape, sockets=lambda host: f"{directory}/{host}.socket", files=directory / "files", clock=Clock())
    for context in (san.running(), GeneratedPeers(url, shape, _NODES - 1).running()):
        await stack.enter_async_context(context)
    own = {"PATHFLEET_STORE": url, "PATHFLEET_LOG_LEVEL": "error"}
    environment = os.environ | Member(next(iter(san.nodes.values())), directory).environment | own
    agent = await asyncio.create_subprocess_exec(sys.executable, "-m", "pathfleet", "agent", env=environment)
    stack.push_async_callback(agent.wait)
    stack.callback(agent.kill)
    return environment


def _is_well(environment: Mapping[str, str]) -> bool:
    found = Asker(load(environment=environment)).of_agent("summary", Summary)
    if found is None or found.state == "UNKNOWN":  # a node is online before its first report
        return False
    return f" optimal={_LUNS};" in found.performance and f" online={_NODES};" in found.performance


def _python(arguments: list[str], environment: Mapping[str, str]) -> Contender:
    def run(_: int) -> float:
        with subprocess.Popen([sys.executable, *arguments], env=environment, stdout=subprocess.DEVNULL) as process:
            _, status, used = os.wait4(process.pid, 0)
        if os.waitstatus_to_exitcode(status) not in (0, 1, 2):
            raise RuntimeError(f"{arguments} had no answer")
        return used.ru_utime + used.ru_stime

    return run


def _in_bare_starts(environment: Mapping[str, str]) -> Iterator[Row]:
    program = str(Path(sys.executable).with_name("pathfleet"))
    contenders = {words: _python([program, *words.split()], environment) for words in _TARGETS}
    times = take_turns(contenders | {"": _python(["-c", "pass"], environment)}, rounds=_ROUNDS, repeats=1)
    for words, target in _TARGETS.items():
        ratio = times[words] / times[""]
        yield Row(f"`{words}`, CPU time", ratio.best, ratio.median, "bare starts", at_most=target)
