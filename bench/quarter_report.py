"""The CPU time of a quarter's report, and the size of 13 months, with 16 nodes, 300 LUNs and 2,000 guests."""

from __future__ import annotations

import asyncio
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import AsyncExitStack, closing
from functools import partial
from pathlib import Path

from bench import process
from bench.past.history import DAY, GUESTS, Past
from bench.row import Row
from pathfleet.api.client.ask import Asker
from pathfleet.core.fabric.answers.messages import Summary
from pathfleet.core.report import node, users
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.san import San
from pathfleet.lab.storage.lvm import guest_title
from pathfleet.settings import load
from pathfleet.store import open_store
from tests.patience import until
from tests.store import etcd_servers
from tests.store.etcd_peers import GeneratedPeers, topology
from tests.upgrade.previous import Member

_NODES, _LUNS = 16, 300
_QUARTER = 92 * DAY
_ROUNDS = 5


def rows() -> Iterator[Row]:
    if etcd_servers.PROGRAM is None:
        yield Row("a quarter's report", skipped="needs etcd-server")
        return
    yield from asyncio.run(_measured())


async def _measured() -> list[Row]:
    async with AsyncExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pathfleet-bench-")))
        etcd = stack.enter_context(closing(await asyncio.to_thread(etcd_servers.EtcdServers, directory / "etcd", 1)))
        url = f"etcd://{etcd.endpoints[0]}/bench"
        shape = san_file.load(topology(2, _LUNS))
        san = San(shape, sockets=lambda host: f"{directory}/{host}.socket", files=directory / "files")
        peers = GeneratedPeers(url, shape, _NODES - 1)
        own = {"PATHFLEET_STORE": url, "PATHFLEET_LOG_LEVEL": "error"}
        environment = os.environ | Member(next(iter(san.nodes.values())), directory).environment | own
        state = Path(environment["PATHFLEET_STATE_DIRECTORY"])
        end = int(time.time())
        past = Past(san, peers.names, end)
        past.write(state)
        for context in (san.running(), peers.running()):
            await stack.enter_async_context(context)
        for peer in peers.names:
            await _publish_guests(url, peer, past)
        agent = await asyncio.create_subprocess_exec(sys.executable, "-m", "pathfleet", "agent", env=environment)
        stack.push_async_callback(agent.wait)
        stack.callback(agent.kill)
        await until(partial(asyncio.to_thread, _has_all_nodes, environment), seconds=120)
        report = partial(asyncio.to_thread, _report, environment, agent.pid)
        first, *later = [await report(end - _QUARTER, end) for _ in range(_ROUNDS + 1)]
        whole = await report(past.start, end)
        size_mib = _size_mib(state)
    return [
        Row("a quarter: CPU time", min(later), statistics.median(later), "s", at_most=2),
        Row("a quarter: CPU time, first after the start", first, unit="s", at_most=2),
        Row("13 months: CPU time", whole, unit="s"),
        Row("13 months: state directory", size_mib, unit="MiB", at_most=200),
    ]


def _size_mib(directory: Path) -> float:
    return sum(file.stat().st_size for file in directory.iterdir() if file.is_file()) / 2**20


async def _publish_guests(url: str, peer: str, past: Past) -> None:
    own = [guest for guest, home in past.homes.items() if home == peer]
    guests = [users.User(users.GUEST, guest_title(guest), past.disks[guest]) for guest in own]
    async with open_store(url, node=peer) as store:
        info = node.decode((await store.values(peer))[node.KEY])
        await store.put(users.KEY, users.encode(guests, info.start))


def _has_all_nodes(environment: Mapping[str, str]) -> bool:
    found = Asker(load(environment=environment)).of_agent("summary", Summary)
    if found is None or found.state == "UNKNOWN":  # a node is online before its first report
        return False
    return f" optimal={_LUNS};" in found.performance and f" online={_NODES};" in found.performance


def _report(environment: Mapping[str, str], agent: int, since: int, until: int) -> float:
    """Return the CPU time of the command and the agent. Raises RuntimeError if the report lacks something."""
    program = Path(sys.executable).with_name("pathfleet")
    command = [program, "report", "--since", f"@{since}", "--until", f"@{until}", "-o", "json"]
    began = process.cpu_seconds(agent)
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE) as running:
        output = running.stdout.read()
        _, _, used = os.wait4(running.pid, 0)
    seconds = process.cpu_seconds(agent) - began + used.ru_utime + used.ru_stime
    report = json.loads(output)
    incidents = report["past"]["incidents"]
    checks = {
        "each section": not report["unread"],
        "the whole time": report["availability"]["recorded"] == 1,
        "each guest's past": len(report["availability"]["guests"]) == GUESTS,
        "the present guests": not any(name.startswith("peer") for name in report["guests-unknown"]),
        "each LUN's days": report["trends"]["compared"] >= _LUNS,
        "the first incident": min(incident["start"] for incident in incidents) < since + DAY,
    }
    if missing := [name for name, holds in checks.items() if not holds]:
        raise RuntimeError(f"the report lacks {', '.join(missing)}")
    return seconds
