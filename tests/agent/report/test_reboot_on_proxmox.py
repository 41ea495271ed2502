"""A reboot of a node of Proxmox VE 9.3, whose pvestatd can stop after the agent and start before it."""

import pytest

from pathfleet.core.report import node, report
from pathfleet.core.report.boot import AWAY_SECONDS
from pathfleet.core.view.view import View
from pathfleet.core.wire import wire
from tests.fakes import MemoryStore
from tests.proxmox import Reporter

SHUTDOWN = 1_800_000_000
QUIET = {("report-stale", "info")}
NO_AGENT = ("node-warning", "warning")


class Rebooting:
    """Node b, whose agent has stopped. Its pvestatd has reported once more."""

    def __init__(self):
        self.now, self.state = SHUTDOWN, "optimal"
        self.store = MemoryStore(node="b")
        self.pvestatd = Reporter(self.store, lambda: self.now, self._seen)

    def _seen(self):
        active = 2 if self.state == "optimal" else 0
        return {"luns": [{"wwid": "3600a", "state": self.state, "paths-total": 2, "paths-active": active}]}

    async def stop(self, *, cleanly):
        await self.store.__aenter__()
        info = node.NodeInfo("running", 1, node.Versions("0.8.0"), stopped=True, shut_down=cleanly)
        await self.store.put(node.KEY, wire.stamp(node.content(info), self.now))
        await self.store.put(report.OWN_KEY, wire.stamp({"maps": {}}, self.now))
        self.now += 1
        await self.pvestatd.cycle()

    async def boot(self, seconds):
        self.now = SHUTDOWN + seconds
        await self.pvestatd.cycle()

    async def problems(self, *, online):
        view = View()
        view.online = {"b": online}
        view.take(await self.store.all_values())
        view.update(self.now)
        return {(problem.code, problem.severity) for problem in view.problems(self.now)}


@pytest.mark.parametrize(("seconds", "online"), [(2, True), (20, False), (179, False), (AWAY_SECONDS - 1, False)])
async def test_the_last_report_of_pvestatd_does_not_turn_a_shutdown_into_a_warning(seconds, online):
    b = Rebooting()
    await b.stop(cleanly=True)
    b.now = SHUTDOWN + seconds
    assert {severity for _, severity in await b.problems(online=online)} == {"info"}


@pytest.mark.parametrize(("seconds", "is_overdue"), [(60, False), (300, False), (AWAY_SECONDS, True)])
async def test_pvestatd_can_return_before_the_agent_until_that_is_overdue(seconds, is_overdue):
    b = Rebooting()
    await b.stop(cleanly=True)
    await b.boot(seconds)
    assert await b.problems(online=True) == ({NO_AGENT} if is_overdue else QUIET)


async def test_a_lun_that_fails_before_the_agent_returns_is_an_error():
    b = Rebooting()
    await b.stop(cleanly=True)
    b.state = "failed"
    await b.boot(300)
    problems = await b.problems(online=True)
    assert NO_AGENT in problems
    assert "error" in {severity for _, severity in problems}


@pytest.mark.parametrize(("online", "problem"), [(True, NO_AGENT), (False, ("node-not-reporting", "warning"))])
async def test_any_other_stop_gets_one_warning(online, problem):
    b = Rebooting()
    await b.stop(cleanly=False)
    b.now += 60
    assert await b.problems(online=online) == {problem}
