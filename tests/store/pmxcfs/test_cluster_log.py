"""The cluster log of Proxmox VE, from an agent through its executor to pmxcfs."""

import asyncio
import json
import time
from contextlib import asynccontextmanager, closing

import msgspec
import pytest

from pathfleet.core.storage import messages
from pathfleet.core.wire.cluster_log import LogLine
from pathfleet.errors import Malformed, StoreUnavailable
from pathfleet.executor.platform.store_work import StoreWork
from pathfleet.store.pmxcfs.agent_engine import PmxcfsAgentStore
from pathfleet.store.pmxcfs.cluster_log import ClusterLog
from pathfleet.store.pmxcfs.engine import PmxcfsStore
from tests.store.needs import require_libqb
from tests.store.pmxcfs_cluster import Pmxcfs
from tests.truth.timelapse import in_simulated_time

LINE = LogLine("error", "alert: no path")


@pytest.fixture(scope="module")
def pve(tmp_path_factory):
    require_libqb()
    with closing(Pmxcfs(tmp_path_factory.mktemp("pve"))) as cluster:
        cluster.join("a")
        yield cluster


@asynccontextmanager
async def agent_of(pve):
    executor = StoreWork(PmxcfsStore(pve.mount, node="a", service=pve.service("a")))

    async def do(task):
        return await executor.do(messages.read_local(msgspec.json.encode(task)))

    async with PmxcfsAgentStore(pve.mount, node="a", service=pve.service("a"), do=do) as agent:
        yield agent
    await executor.close()


@pytest.mark.parametrize(
    ("priority", "number", "text", "shown"),
    [
        ("error", 3, "Größe", "Größe"),
        ("warning", 4, r'C:\users \u12 \", "user": "root@pam', r'C:\users \u12 \", "user": "root@pam'),
        ("notice", 5, "a\nb\0c\udc80d", "a b c d"),
        ("info", 6, "\\" * 9000, "\\" * 300),
    ],
    ids=["an umlaut", "backslashes and quotes", "not printable", "too long"],
)
async def test_any_text_is_one_valid_line_of_pathfleet(pve, priority, number, text, shown):
    async with agent_of(pve) as agent:
        agent.add_to_log(LogLine(priority, text))
    (line,) = map(json.loads, pve.servers["a"].tell("log"))
    assert line == {"pri": number, "tag": "pathfleet", "user": "pathfleet", "msg": shown}


def test_the_agent_cannot_choose_a_more_urgent_priority():
    with pytest.raises(Malformed):
        messages.read_local(b'{"task": "add-to-log", "line": {"priority": "emergency", "text": ""}}')


async def test_a_burst_keeps_its_order_and_names_its_cut(pve):
    async with agent_of(pve) as agent:
        for number in range(1000):
            agent.add_to_log(LogLine("error", str(number)))
    *first, last = (json.loads(line)["msg"] for line in pve.servers["a"].tell("log"))
    assert first == [str(number) for number in range(20)]
    assert last.startswith("further lines of this minute are left out")


@in_simulated_time
async def test_lines_follow_after_a_burst_and_after_a_failure():
    tried = []

    async def refuse(line):
        tried.append(line)
        raise StoreUnavailable("pmxcfs is stopped")

    log = ClusterLog(refuse)
    for _ in range(50):
        log.add(LINE)
    await asyncio.sleep(61)
    log.add(LINE)
    await log.close()
    assert (len(tried), tried[-1]) == (22, LINE)


@in_simulated_time
async def test_a_log_that_hangs_holds_the_exit_of_a_command_for_a_second():
    log = ClusterLog(lambda _: asyncio.Event().wait())
    began = time.monotonic()
    log.add(LINE)
    await log.close()
    assert time.monotonic() - began < 2
