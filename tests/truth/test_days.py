"""Every node has the same daily figures of LUNs and ports."""

import asyncio
import time
from functools import partial
from types import SimpleNamespace

import pytest

from pathfleet import member
from pathfleet.features.history.agent import day_tables
from pathfleet.features.history.api.days import trends
from pathfleet.features.history.core.days.rows import DAY_SECONDS, DayRow, Requests, day_of
from pathfleet.features.history.core.days.trends import _of_ports
from pathfleet.features.history.core.faults import Wanted
from pathfleet.features.history.service import HistoryService, recorder_of
from tests.cluster.holders import large_cluster
from tests.lab.demos import furnished
from tests.truth.admin import rehearse, site


@pytest.fixture
def services(monkeypatch):
    """The parts of each running agent by node."""
    by_node = {}

    class Server(member.Server):
        def __init__(self, settings, service, *further):
            super().__init__(settings, service, *further)
            by_node[service.node] = service

    monkeypatch.setattr(member, "Server", Server)
    return by_node


async def next_morning():
    """Let all clocks jump to the next day. Return the day that has ended."""
    today = day_of(time.time())
    asyncio.get_running_loop().ahead += (today + 1) * DAY_SECONDS + 3610 - time.time()
    await asyncio.sleep(30)
    return today


async def rows_on(services, nodes, days):
    """Return the rows that all these nodes have."""
    first, *others = [(await services[node].feature(HistoryService).days.days(days))[0] for node in nodes]
    assert others == [first] * len(others)
    return first


@pytest.mark.long
def test_all_nodes_have_the_same_days_after_a_stop_and_without_the_node_that_measured(services):
    async def work(admin):
        await next_morning()
        await admin.breaks("pve1-hba0", "errors", wait=300)
        await admin.breaks("pve3", "agent", wait=1)
        first = await next_morning()
        days = range(first, first + 2)
        (row,) = (await rows_on(services, ["pve1", "pve2"], days)).values()
        assert row.seconds.keys() == {"pve1", "pve2"}
        assert row.nodes == ("pve1", "pve2", "pve3")
        assert (await services["pve1"].feature(HistoryService).days.days(days))[1].keys() == {"pve3"}
        (damaged,) = (port for port, errors in row.link_errors.items() if errors)
        assert damaged.startswith("host-port:pve1/")
        assert 0.5 < row.requests[admin.wwid("vm1")].latency_ms("read") < 1.5
        assert admin.wwid("spare") not in row.requests

        await next_morning()
        await rows_on(services, ["pve1", "pve2"], days)
        await admin.breaks("pve1", "agent", wait=1)
        await admin.repairs("pve3", "agent", wait=20)
        rows = await rows_on(services, ["pve3", "pve2"], days)
        assert rows[first].seconds.keys() == {"pve1", "pve2", "pve3"}
        assert rows[first].link_errors[damaged] == row.link_errors[damaged]
        assert rows[first + 1].seconds.keys() == {"pve1", "pve2"}

        for step in (500 * DAY_SECONDS, -1000 * DAY_SECONDS, 500 * DAY_SECONDS):
            asyncio.get_running_loop().ahead += step
            await asyncio.sleep(20)
            after_step = await rows_on(services, ["pve3", "pve2"], days)
        assert after_step == rows

        now = int(time.time())
        found = await trends(SimpleNamespace(service=services["pve3"]), now - 7 * DAY_SECONDS, now)
        assert (found.verdict, found.compared) == ("cannot-tell", 0)
        assert 0 < found.recorded[-3] < 0.01
        (array,) = found.arrays
        assert (array.luns, array.size, array.size_growth) == (3, 19 << 30, None)

    rehearse(site(), work)


def test_a_demo_has_trends_that_end_at_its_present(services):
    async def steps(admin):
        await asyncio.sleep(10)
        now = int(time.time())
        found = await trends(SimpleNamespace(service=services["pve2"]), now - 90 * DAY_SECONDS, now)
        assert found.simulated
        assert [(item.label[:10], item.measure) for item in found.worse] == [
            ("pve3 host2", "link-errors"),
            (services["pve2"].live.labels[admin.wwid("vm2")][:10], "read-latency"),
        ]
        for array in found.arrays:
            assert (array.size_growth, array.allocations[-1]) == (0, array.allocations[-2])
        assert any(array.allocated_growth for array in found.arrays)

    rehearse(site(), steps, lambda _, directory: furnished(directory))


@pytest.mark.long
def test_each_drop_of_a_flapping_port_counts_once_and_a_switch_counts_for_no_port(services):
    async def work(admin):
        await next_morning()
        await admin.flaps("pve1-hba0")
        await admin.flaps("pve1-hba0")
        await admin.breaks("switch-b")
        await admin.repairs("switch-b")
        now = int(time.time())
        faults = await recorder_of(services["pve2"]).outages(Wanted(0, now))
        ports = _of_ports([], range(day_of(now), day_of(now) + 1), faults, (), None)
        assert [(port[:15], measures["drops"]) for port, measures in ports] == [("host-port:pve1/", [6])]

    rehearse(site(hosts=2), work)


@pytest.mark.system
async def test_a_holder_adds_the_share_of_a_node_without_the_view(services, tmp_path, monkeypatch):
    async with large_cluster(tmp_path, monkeypatch) as cluster:
        await cluster.pair()
        day = day_of(time.time()) - 1
        for node, service in services.items():
            share = DayRow({node: DAY_SECONDS}, {"a": Requests(1, 2, 3, 4)})
            await recorder_of(service).write(partial(day_tables.put, scope="own", day=day, row=share))
        rows, silent = await services["real1"].feature(HistoryService).days.days(range(day, day + 1))
        assert rows[day].requests == {"a": Requests(2, 4, 6, 8)}
        assert (len(silent), len(rows[day].nodes)) == (31, 33)
        assert rows[day].recorded == round(2 / 33, 3)
