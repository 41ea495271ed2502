"""Each excuse has a case, with its name. It runs twice: as the excuse describes it, and with one fact changed.

In both, pathfleet seems to be wrong. A case returns the violation that the judge must find only the second time.
"""

import asyncio
import re
import time
from random import Random
from types import SimpleNamespace

import msgspec
import pytest
from msgspec.structs import replace

from pathfleet.cli.view.one_line import CRITICAL, WARNING
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from tests.truth import hardware, histories, timelapse
from tests.truth.excuses import Excuse
from tests.truth.guests import Guests
from tests.truth.invariants import Outcome, Watcher
from tests.truth.messages import Reader
from tests.truth.planned import Judge, Trouble, Work
from tests.truth.removals import Removals, _Guest
from tests.truth.stepped import stepped


def _topology(excuse):
    is_nvme = excuse is Excuse.UNSEEN_CONTROLLER
    use = {"in-use": False} if excuse is Excuse.STANDBY_RETURNED else {}
    content = {
        "name": "site",
        "defaults": {"no_path_retry": 6},
        "switches": [{"name": "switch-a", "fabric": "a"}, {"name": "switch-b", "fabric": "b"}],
        "arrays": [{"name": "array1", "ports": 2} | ({"transport": "nvme-tcp", "native": True} if is_nvme else {})],
        "hosts": [{"name": "pve", "count": 2}],
        "luns": [{"name": "vm", "size": "9G", "hosts": ["pve1", "pve2"]} | use],
    }
    return san_file.expand(msgspec.convert(content, san_file.TopologyFile))


class _Reader(Reader):
    """A reader to whom pathfleet can stop sending."""

    is_served = True

    async def _send(self):
        if self.is_served:
            await super()._send()


class _Site:
    """Two hosts on two fabrics, and the judges."""

    def __init__(self, cluster, directory):
        self.cluster, self.san, self.directory = cluster, cluster.san, directory
        self.watcher, self.guests = Watcher(cluster), Guests(self.san)
        self.reader = _Reader(cluster, self.guests, self.watcher, Random(0))
        self.reader.chat.repair()
        self.judge = Judge(self.san, self.watcher.outcome)
        cluster.users = self.guests.users

    async def passes(self, *pauses):
        await self.cluster.after(*pauses or (1, 25, 35, 125), examines=False)

    def begin(self, fault, name, value=""):
        self.judge.troubles.append(Trouble(fault, name, value, time.monotonic()))
        inflict(self.san, fault, name, value)
        self.judge.look()
        self.guests.look()

    def repair(self, name):
        trouble = next(trouble for trouble in reversed(self.judge.troubles) if trouble.name == name)
        trouble.end = time.monotonic()
        self.guests.look()
        hardware.repair(self.san, trouble.fault, name, trouble.value)

    async def send_only(self, kind):
        """Send what is due, as if the routes got only the alerts of one kind."""
        self.reader.is_served = True
        await self.passes(1)
        self.reader.is_served = False
        for service in self.reader._services:
            service.opened = {key: item for key, item in service.opened.items() if item.kind == kind}

    async def last_alert_about(self, name):
        """Break a part. After the message about it, pathfleet sends nothing."""
        self.begin("break", name)
        await self.passes()
        self.reader.is_served = False

    def show_as_failed(self, outage):
        cells = [SimpleNamespace(nodes=[outage.host], luns=[outage.wwid])]
        problem = SimpleNamespace(id="io-failed", code="io-failed", severity="error", cells=cells)
        for found in self.watcher._past(SimpleNamespace(problems=[problem])):
            self.watcher.violated(*found)
        return "false alarm"

    def start(self, name, code=0):
        self.judge.started(work := Work(frozenset({name}), time.monotonic()), code)
        return work

    def take_down(self, work):
        before, work.is_down = hardware.serving(self.san), True
        inflict(self.san, "break", str(work))
        self.judge.look()
        self.judge.goes_down(work, before)

    async def restart(self, work):
        self.take_down(work)
        work.is_down, work.is_done = False, True
        hardware.repair(self.san, "break", str(work))
        await self.passes(30)


class _Cases(_Site):
    async def standby_returned(self, applies):
        """All nodes with failed standby paths reboot, or only one."""
        self.begin("alua", "vm", "array1=standby")
        self.begin("break", "array1")
        await self.passes(1, 25)
        for host in ("pve1", "pve2"):
            self.guests.switch(host, self.san.topology.luns[0], on=True)
        self.repair("array1")
        await self.passes(1, 25)
        assert not [*self.watcher._errors_stay(CRITICAL, is_repair=False)]
        for host in ("pve1", "pve2") if applies else ("pve1",):
            self.guests.switch(host, self.san.topology.luns[0], on=False)
            self.begin("break", host)
            await self.passes(2)
            self.repair(host)
        await self.passes(1, 25)
        for found in self.watcher._errors_stay(WARNING, is_repair=False):
            self.watcher.violated(*found)
        return "error lowered"

    async def unseen_controller(self, applies):
        """Two causes for one controller are its own ports, or one is a port of the other controller."""
        self.begin("break", "array1-ct0")
        await self.passes()
        cause, *_ = self.cluster.live.document().causes
        names = "array1-ct0-p0", "array1-ct0-p1" if applies else "array1-ct1-p1"
        ports = {nexus.target.address for name in names for nexus in self.san.fabric.through(name)}
        for found in self.watcher._one_cause([replace(cause, id=f"array-port:{port}") for port in ports]):
            self.watcher.violated(*found)
        return "split cause"

    async def refused(self, applies):
        """The service has refused this message, or only one about another part."""
        self.reader.chat.limit = 0
        await self.last_alert_about("pve1-hba0")
        self.reader.is_served = applies
        self.begin("break", "array1-ct0-p1")
        await self.passes()
        return "chat: no alert is open for warning array-port"

    async def stays_down(self, applies):
        """The open alert is about the switch of the port that came and went, or about the other switch."""
        self.reader.is_served = False
        for pause in (*[4000] * 6, 5, 5):
            self.begin("break", "pve1-hba0")
            await self.passes(1, 19)
            self.repair("pve1-hba0")
            await self.passes(25, pause)
        self.begin("break", "switch-a" if applies else "switch-b")
        await self.passes()
        await self.send_only("switch")
        await self.passes(1, 30, 600)
        return "no alert is open for warning unsteady:"

    async def end_unknown(self, applies):
        """The silent node is that of the alert, or another one."""
        await self.last_alert_about("pve1-hba0")
        self.repair("pve1-hba0")
        await self.passes(1, 25)
        self.begin("agent", "pve1" if applies else "pve2")
        await self.passes()
        return "alert never ends"

    async def still_fails(self, applies):
        """The switch of the repaired port fails, or the other switch."""
        await self.last_alert_about("pve1-hba0")
        self.repair("pve1-hba0")
        self.begin("break", "switch-a" if applies else "switch-b")
        await self.passes()
        return "alert never ends"

    async def unseen_harm(self, applies):
        """The agent returns after the paths, or before them."""
        self.begin("agent", "pve1")
        self.reader.is_served = False
        self.begin("break", "array1")
        await self.passes()
        for name in ("array1", "pve1") if applies else ("pve1", "array1"):
            self.repair(name)
            await self.passes(1, 25)
        await self.passes(30, 400)
        return "harm not sent.* on pve1 "

    async def narrow_escape(self, applies):
        """The paths return in the last second of the queueing, or earlier."""
        self.begin("break", "array1")
        await self.passes(1, 10, 10)
        outage = next(iter(self.guests.outages.values()))
        await asyncio.sleep(outage.queued_until - self.san.clock.now - (0.5 if applies else 2))
        self.repair("array1")
        node = self.san.nodes[outage.host]
        for path in node.kernel.maps[outage.wwid].paths:
            node.daemon.check(path)
        self.guests.look()
        return self.show_as_failed(outage)

    async def shown_again(self, applies):
        """The store fails while failed I/O is shown, or after that."""
        self.begin("break", "array1")
        await self.passes(1, 60)
        self.repair("array1")
        await self.passes(25, 600 if applies else 1000)
        self.cluster.store.memory.lost = True
        await self.passes(1, 600)
        self.cluster.store.memory.regain()
        return self.show_as_failed(self.guests.failures[0])

    async def clocks_jumped(self, applies):
        self.judge.jumped = time.monotonic()
        await asyncio.sleep(59 if applies else 61)
        self.start("switch-a", code=3)
        return "sound work refused"

    async def later_fault(self, applies):
        """The new fault is the only one of the spare path, or that path was already broken."""
        if not applies:
            self.begin("break", "cable:pve1-hba1")
        work = self.start("switch-a")
        await asyncio.sleep(1)
        self.begin("break", "pve1-hba1")
        self.take_down(work)
        return "last path taken"

    async def unnoticed_at_start(self, applies):
        for lun in self.san.topology.luns:
            self.begin("alua", lun.name, "array1-ct1=unavailable")
        await asyncio.sleep(24 if applies else 26)
        self.take_down(self.start("array1-ct0"))
        return "last path taken"

    async def unnoticed_at_end(self, applies):
        """The new fault shows only to a path checker, or it takes a link down."""
        await self.restart(work := self.start("switch-a"))
        self.begin(*("unmap", self.san.topology.luns[0].name) if applies else ("break", "pve1-hba0"))
        self.judge.ended(work, 0)
        return "ended with a dead path"

    async def mimicked_outage(self, applies):
        """A window ends early, after a fault of all its connections, or of some."""
        first = self.start("switch-a")
        self.begin("break", part := "array1" if applies else "array1-ct0")
        self.repair(part)
        await self.passes(30)
        self.judge.ended(first, 0)
        self.take_down(self.start("switch-b"))
        self.take_down(first)
        return "last path taken"

    async def hidden_outage(self, applies):
        """The other window has the switch of the port, or the other switch."""
        self.start("switch-a" if applies else "switch-b")
        await self.restart(work := self.start("pve1-hba0"))
        self.judge.ended(work, 2)
        return "sound work unfinished"

    async def awaits_hidden_outage(self, applies):
        """The part whose restart other windows hid has all paths of the node, or half of them."""
        self.start("switch-a")
        self.start("switch-b")
        await self.restart(self.start("array1" if applies else "array1-ct0"))
        await self.restart(work := self.start("pve1"))
        self.judge.ended(work, 2)
        return "sound work unfinished"

    async def never_reported(self, applies):
        judge = Removals(self.cluster, self.directory, Random(0), self.watcher.outcome)
        vm = _Guest(101, self.san.topology.luns[0], None, "pve1", is_reported=not applies)
        judge._judge_harm(f"pathfleet storage retire {vm.disk} --without pve1", {(vm, "pve1"): {"map"}})
        return "destroyed in use"


@pytest.mark.parametrize("applies", [True, False], ids=["applies", "must not apply"])
@pytest.mark.parametrize("excuse", Excuse, ids=lambda excuse: excuse.name)
def test_an_excuse_covers_only_what_it_describes(excuse, applies, tmp_path):
    async def run():
        async with stepped(_topology(excuse), tmp_path, has_files=True) as cluster:
            cases = _Cases(cluster, tmp_path)
            await cases.reader.start()
            await cluster.after(1, 35)
            violation = await getattr(cases, excuse.name.lower())(applies)
            cases.reader.look()
            return violation, cases.watcher.outcome

    violation, outcome = timelapse.run(run())
    log = "\n".join(outcome.log)
    assert bool(re.search(f"VIOLAT.*{violation}", log)) != applies, log
    assert excuse in outcome.excuses or not applies, log


@pytest.mark.parametrize("violation", [None, "resolved too early", "alert never ends"])
def test_the_alert_of_a_flapping_part_must_stay_just_as_long_as_the_part_stays_down(violation, tmp_path):
    async def run():
        async with stepped(_topology(None), tmp_path, has_files=True) as cluster:
            site = _Site(cluster, tmp_path)
            await site.reader.start()
            await cluster.after(1, 35)
            for _ in range(4):
                site.begin("break", "pve1-hba0")
                await site.passes(1, 19)
                site.repair("pve1-hba0")
                await site.passes(25, 5)
            (flapping,) = site.reader.mail.told
            await site.last_alert_about("pve1-hba0")
            if violation == "resolved too early":
                site.reader.mail.take(replace(flapping, event="end"))
            elif violation == "alert never ends":
                site.repair("pve1-hba0")
                del site.reader.mail.opened[site.reader.mail.told[-1].alerts[0].key]
            await site.passes(1, 30, 200_000, 30, 400)
            site.reader.look()
            return site.watcher.outcome

    outcome = timelapse.run(run())
    assert not outcome.excuses
    assert violation in outcome.violations if violation else not outcome.violations


@pytest.mark.parametrize(
    ("broken", "luns", "is_excused"),
    [
        pytest.param("switch-a", None, True, id="its switch"),
        pytest.param("pve1-hba1", None, False, id="the other port of its node"),
        pytest.param(None, "own", True, id="its LUN"),
        pytest.param(None, "other", False, id="another LUN of its node"),
    ],
)
def test_only_a_failure_of_the_same_paths_hides_the_alert_of_a_port_that_is_down(broken, luns, is_excused, tmp_path):
    async def run():
        async with stepped(_topology(None), tmp_path, has_files=True) as cluster:
            site = _Site(cluster, tmp_path)
            await site.reader.start()
            await cluster.after(1, 35)
            await site.last_alert_about("pve1-hba0")
            (alert,) = site.reader.mail.opened.values()
            (problem,) = cluster.live.view.problems(time.time())
            if broken:
                site.repair("pve1-hba0")
                site.begin("break", broken)
                await site.passes()
                (problem,) = cluster.live.view.problems(time.time())
                site.begin("break", "pve1-hba0")
            else:
                wwids = alert.luns if luns == "own" else ("3600",)
                problem = SimpleNamespace(**msgspec.structs.asdict(problem) | {"cause": None, "luns": wwids})
            return site.reader._why_open(alert, [problem])

    assert (timelapse.run(run()) is Excuse.STILL_FAILS) == is_excused


@pytest.mark.parametrize("unmet", [None, "window", "no guests", "silence", "other node"])
def test_the_end_may_leave_out_only_a_silent_node_without_guests_in_its_own_window(unmet, tmp_path):
    async def run():
        async with stepped(_topology(None), tmp_path) as cluster:
            site = _Site(cluster, tmp_path)
            await cluster.after(1, 35)
            if unmet != "window":
                site.start("pve1")
            if unmet != "no guests":
                site.judge.guests.remove("pve1")
            await site.restart(work := site.start("pve1-hba0" if unmet == "other node" else "switch-a"))
            site.begin("break", "cable:pve1-hba0")
            if unmet != "silence":
                site.begin("agent", "pve1")
            await site.passes(60)
            site.judge.ended(work, 0)
            return site.watcher.outcome

    assert ("ended with a dead path" in timelapse.run(run()).violations) == bool(unmet)


@pytest.mark.parametrize("beyond", [0, 1])
def test_the_chapter_of_every_third_history_has_its_own_ceilings(beyond):
    needed = Excuse.UNSEEN_HARM.ceiling // 3 + beyond
    outcomes = (Outcome(excuses_of_disks={Excuse.UNSEEN_HARM} if seed < needed else set()) for seed in range(2000))
    assert histories.summarize(range(2000), outcomes, sample=range(2000)) == bool(beyond)


@pytest.mark.parametrize(("count", "beyond"), [(2000, 0), (2000, 1), (4000, 0), (4000, 1)])
def test_a_run_fails_if_too_many_histories_need_an_excuse(count, beyond, capsys):
    needed = Excuse.LATER_FAULT.ceiling * count // 2000 + beyond
    outcomes = (Outcome(excuses={Excuse.LATER_FAULT} if seed < needed else set()) for seed in range(count))
    assert histories.summarize(range(count), outcomes, sample=range(count)) == bool(beyond)
    assert f"{count} histories, {beyond} violations" in capsys.readouterr().out
