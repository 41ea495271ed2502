"""Late reports, uneven returns, clock offsets and flapping links neither hold back a message nor add one."""

import asyncio
import json
import time

import pytest
from msgspec.structs import replace

from pathfleet.cluster.alerts import record_file, routes
from pathfleet.cluster.change.consent import Consent
from pathfleet.core.alerts import record
from pathfleet.core.alerts.conditions import for_rules
from pathfleet.core.alerts.routes import Route
from pathfleet.core.fabric.causes import settling
from pathfleet.core.report import fabric as report
from pathfleet.core.report.users import GUEST, MOUNT, User, Users
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.system.alerts.deliver import NotDelivered
from tests.cluster.senders import Alerts
from tests.fakes import MemoryStore
from tests.system.receivers import any_url
from tests.truth import timelapse
from tests.truth.site import topology
from tests.truth.stepped import stepped


class Night:
    """A cluster with one sender. It gets the values of `slow` nodes `late`, and with times that are `ahead`."""

    def __init__(self, cluster, store):
        self.cluster, self.alerts = cluster, Alerts(store, cluster.live, self.deliver)
        self.late = self.ahead = 0
        self.slow = ["pve3"]
        self.messages, self._written = [], []
        self._all_values, cluster.store.all_values = cluster.store.all_values, self._as_they_arrive
        cluster.users = lambda node, luns: Users(users=(User(GUEST, f"VM 10{node[-1]}", frozenset(luns)),))

    async def deliver(self, _, message):
        self.messages += [message] if message else []

    async def _as_they_arrive(self):
        values = await self._all_values()
        self._written.append((time.time(), values))
        *_, arrived = (old for written, old in self._written if written <= time.time() - self.late + 0.5)
        return values | {node: self._with_offset(arrived[node]) for node in self.slow}

    def _with_offset(self, arrived):
        fabric = json.loads(arrived[report.KEY])
        for entry in (fabric, *fabric.get("outages", ())):
            entry.update({key: entry[key] + self.ahead for key in ("time", "start", "end") if key in entry})
        return arrived | {report.KEY: json.dumps(fabric).encode()}

    async def passes(self, seconds, step=5):
        for _ in range(seconds // step):
            await self.cluster.after(step, examines=False)
            await self.alerts.step()

    def breaks(self, *names):
        for name in names:
            inflict(self.cluster.san, "break", name)

    def repairs(self, *names):
        for name in names:
            relieve(self.cluster.san, "break", name)

    async def flaps(self, name, times, down, up, step=5):
        for _ in range(times):
            self.breaks(name)
            await self.passes(down, step)
            self.repairs(name)
            await self.passes(up, step)

    def events(self):
        return [(message.event, *(item.kind for item in message.alerts)) for message in self.messages]

    def events_of(self, key):
        return [message.event for message in self.messages for item in message.alerts if item.key == key]

    async def loses_port_then_switch(self, node):
        """Return the key of the port's alert, which that of the switch has replaced."""
        self.breaks(f"cable:{node}-hba0")
        await self.passes(200 + 2 * self.late, 20)
        self.breaks("switch-a")
        await self.passes(180 + 2 * self.late, 20)
        assert self.events() == [("begin", "host-port"), ("begin", "switch")]
        return self.messages[0].key

    async def loses_last_port_then_switch(self):
        """Return the key of the error about the last port of pve2, which that of its switch has replaced."""
        for part in "switch-b", "cable:pve2-hba0", "switch-a":
            self.breaks(part)
            await self.passes(160, 20)
        return next(item.key for message in self.messages for item in message.alerts if item.kind == "host-port")


@pytest.fixture
def run(tmp_path):
    async def work(story, **options):
        san = topology(hosts='[defaults]\nno_path_retry = "queue"')
        async with stepped(san, tmp_path, **options) as cluster, MemoryStore("pve1", cluster.store.memory) as store:
            night = Night(cluster, store)
            await routes.add(store, "ops", Route("recorded://ops"), Consent(), any_url)
            await cluster.after(1, 60, 5)
            await story(night)

    return lambda story, **options: timelapse.run(work(story, **options))


def test_a_flapping_link_does_not_delay_an_outage_elsewhere(run):
    async def story(night):
        await night.flaps("cable:pve1-hba0", 4, 4, 4, step=4)
        night.breaks("cable:pve3-hba0", "cable:pve3-hba1")
        await night.flaps("cable:pve1-hba0", 2, 4, 4, step=4)
        (error,) = (message for message in night.messages if message.severity == "error")
        assert "pve3 has no path to 2 LUNs: VM 103" in error.title
        exported = for_rules(night.alerts.conditions.current())
        assert {condition.nodes for condition in exported if condition.severity == "error"} == {("pve3",)}

    run(story)


def test_an_outage_passes_the_lock_of_a_sender_that_crashed(run):
    async def story(night):
        night.cluster.store.memory.locks[record.FILE] = "pve2", time.monotonic() + 120
        night.breaks("array1")
        await night.passes(30)
        assert night.events() == [("begin", "array")]

    run(story)


def test_an_outage_that_one_node_cannot_deliver_is_sent_by_the_next_at_once(run):
    async def unreachable(*_):
        raise NotDelivered("no route to host")

    async def story(night):
        night.alerts.deliver = unreachable
        night.breaks("array1")
        await night.passes(20)
        assert night.alerts.record.routes["ops"].tries == 1
        for node, deliver in ("pve2", unreachable), ("pve3", night.deliver):
            async with MemoryStore(node, night.cluster.store.memory) as store, asyncio.timeout(1):
                await Alerts(store, night.cluster.live, deliver).step()
        assert night.events() == [("begin", "array")]

    run(story)


def test_a_delivery_is_recorded_although_another_node_wrote_the_record_meanwhile(run):
    async def story(night):
        async def deliver(route, message):
            async with MemoryStore("pve2", night.cluster.store.memory) as store:
                await record_file.change_record(store, lambda known: replace(known, outages=7))
            await night.deliver(route, message)

        night.alerts.deliver = deliver
        night.breaks("array1")
        await night.passes(15)
        stored = record.decode((await night.cluster.store.read(record.FILE)).content)
        assert (len(night.messages), stored.messages, stored.outages) == (1, (), 7)

    run(story)


def test_a_dead_port_is_sent_although_its_flapping_switch_hides_it_again_and_again(run):
    async def story(night):
        night.breaks("cable:pve2-hba0")
        await night.flaps("switch-a", 16, 5, 5)
        assert night.events() == [("begin", "switch"), ("begin", "host-port")]

    run(story)


@pytest.mark.parametrize("part", ["switch-a", "array1"])
def test_a_late_report_of_a_repair_is_no_further_alert(run, part):
    async def story(night):
        night.late = 15
        await night.flaps(part, 1, 180, 150)
        kind = "switch" if part == "switch-a" else "array"
        assert night.events() == [("begin", kind), ("end", kind)]

    run(story)


@pytest.mark.parametrize(("lag", "is_sent"), [(15, False), (35, False), (70, True)])
def test_only_a_port_that_stays_down_after_its_switch_gets_an_alert(run, lag, is_sent):
    async def story(night):
        night.breaks("switch-a", "cable:pve2-hba0")
        await night.passes(180, 20)
        night.repairs("switch-a")
        await night.passes(lag)
        night.repairs("cable:pve2-hba0")
        await night.passes(100, 20)
        assert (("begin", "host-port") in night.events()) == is_sent

    run(story)


def test_a_very_late_report_continues_the_incident_with_its_guest(run):
    async def story(night):
        night.late = 45
        night.breaks("array1")
        await night.passes(25)
        (first,) = night.messages
        assert "Possible cause: " in first.title
        await night.passes(60)
        night.repairs("array1")
        await night.passes(150)
        _, better, end = night.messages
        assert (better.alerts[0].kind, better.key, "VM 103" in better.text) == ("array", first.key, True)
        assert {item.key for item in end.alerts} == {item.key for item in first.alerts}

    run(story)


@pytest.mark.parametrize(("ahead", "late", "seconds"), [(45, 0, 60), (-45, 0, 60), (0, 45, 60), (0, 16, 2)])
def test_a_flapping_switch_is_named_whatever_the_times_of_one_node(run, ahead, late, seconds):
    async def story(night):
        night.ahead, night.late = ahead, late
        await night.flaps("switch-a", max(4, 80 // seconds), seconds, seconds, step=min(seconds, 10))
        assert night.events() == [("begin", "switch")]
        assert night.messages[0].title.endswith("is flapping")

    run(story)


def test_the_only_node_that_reports_in_time_is_not_blamed_for_a_flapping_switch(run):
    async def story(night):
        night.slow, night.late = ["pve2", "pve3"], 30
        await night.flaps("switch-a", 8, 5, 5)
        assert night.events() == [("begin", "switch")]

    run(story)


@pytest.mark.parametrize("stays_down", [False, True])
def test_a_port_is_blamed_only_after_its_late_report_of_the_repair_of_a_switch(run, stays_down):
    async def story(night):
        await night.passes(60, 60)
        night.late = 80
        night.breaks("switch-a", *["cable:pve3-hba0"] * stays_down)
        await night.passes(260, 20)
        night.repairs("switch-a")
        await night.passes(180, 20)
        assert night.events() == [("begin", "switch"), ("end", "switch"), *[("begin", "host-port")] * stays_down]

    run(story)


def test_a_flapping_cable_is_sent_at_its_third_loss_and_never_called_repaired(run):
    async def story(night):
        await night.flaps("cable:pve2-hba0", 2, 30, 30, step=10)
        night.breaks("cable:pve2-hba0")
        assert not night.messages
        await night.passes(15)
        assert night.events() == [("begin", "host-port")]
        night.repairs("cable:pve2-hba0")
        await night.passes(780, 60)
        assert "] Not repeated: " in night.messages[-1].title

    run(story)


def test_short_failovers_are_one_notice_a_day(run):
    async def story(night):
        await night.flaps("array1-ct0", 1, 40, 40, step=10)
        await night.flaps("array1-ct1", 1, 40, 40, step=10)
        await night.passes(3600, 3600)
        (notice,) = night.messages
        assert notice.title.endswith("Notice: 2 short failovers outside of maintenance")
        assert (notice.severity, notice.alerts, notice.text.count(", for 40 s")) == ("info", (), 2)
        await night.flaps("switch-a", 1, 40, 40, step=10)
        await night.passes(80_000, 40_000)
        assert night.messages == [notice]
        await night.passes(7000, 7000)
        assert "Switch 1 of fabric A, for 40 s" in night.messages[1].text

    run(story)


def test_losses_of_a_port_do_not_add_up_if_the_reader_misses_the_repair_between_them(run):
    async def story(night):
        night.breaks("switch-a")
        await night.passes(130, 10)
        for _ in range(2):
            night.repairs("switch-a")
            for night.late in range(5, 45, 5):  # the last report of pve3 stays
                await night.passes(5)
            night.late = 0
            night.breaks("switch-a")
            await night.passes(20)
        assert {kind for _, kind in night.events()} == {"switch"}

    run(story)


@pytest.mark.parametrize(("seconds", "is_sent"), [(90, False), (130, True)])
def test_a_large_cluster_waits_longer_for_the_news_of_a_repair(run, monkeypatch, seconds, is_sent):
    async def story(night):
        night.breaks("switch-a", "cable:pve2-hba0")
        await night.passes(180, 20)
        night.repairs("switch-a")
        await night.passes(seconds, 10)
        assert (("begin", "host-port") in night.events()) == is_sent

    monkeypatch.setattr(settling, "SMALL", 2)
    run(story)


def test_a_large_cluster_sends_a_new_warning_and_an_outage_as_early_as_a_small_one(run, monkeypatch):
    async def story(night):
        night.breaks("cable:pve2-hba0")
        await night.passes(130, 10)
        assert night.events() == [("begin", "host-port")]
        night.breaks("cable:pve2-hba1")
        await night.passes(25)
        assert night.messages[-1].severity == "error"

    monkeypatch.setattr(settling, "SMALL", 2)
    run(story)


@pytest.mark.parametrize(("earlier", "failures"), [(140, 1), (40, 1), (0, 2)])
def test_a_large_cluster_names_a_port_that_was_dead_before_its_switch_failed(run, monkeypatch, earlier, failures):
    async def story(night):
        night.breaks("cable:pve2-hba0")
        await night.passes(earlier, 10)
        night.messages.clear()
        await night.flaps("switch-a", failures, 180, 90, step=10)
        assert ("begin", "host-port") in night.events()

    monkeypatch.setattr(settling, "SMALL", 1)
    run(story)


def test_a_port_is_not_blamed_for_the_time_that_an_update_of_the_view_takes(run):
    async def story(night):
        night.breaks("switch-a", "cable:pve2-hba0")
        await night.passes(180, 20)
        night.repairs("switch-a")
        await night.passes(30)
        await asyncio.sleep(40)
        await night.alerts.step()
        assert ("begin", "host-port") not in night.events()
        await night.passes(5)
        assert ("begin", "host-port") in night.events()

    run(story, is_batched=True)


@pytest.mark.parametrize(("behind", "other_fault"), [(15, ()), (100, ()), (0, ("cable:pve1-hba1",))])
def test_the_end_of_a_switch_is_not_the_only_news_while_an_announced_port_stays_down(run, behind, other_fault):
    async def story(night):
        night.ahead = -behind
        night.breaks("cable:pve2-hba0", *other_fault)
        await night.passes(200, 20)
        night.breaks("switch-a")
        await night.passes(180, 20)
        night.repairs(*other_fault)  # its end takes that of the switch along
        await night.passes(15)
        night.repairs("switch-a")
        night.messages.clear()
        await night.passes(200, 10)
        again, end = sorted(night.messages, key=lambda message: message.event)
        assert (again.event, [item.nodes for item in again.alerts]) == ("begin", [("pve2",)])
        assert (end.event, end.alerts[0].kind) == ("end", "switch")
        assert again.key not in {item.key for item in end.alerts}

    run(story)


@pytest.mark.parametrize(("repairs", "news"), [((), "begin"), (("cable:pve2-hba0",), "end")])
def test_a_port_of_a_silent_node_does_not_end_with_its_switch(run, repairs, news):
    async def story(night):
        port = await night.loses_port_then_switch("pve2")
        inflict(night.cluster.san, "agent", "pve2")
        await night.passes(400, 40)
        night.repairs("switch-a", *repairs)
        await night.passes(200, 20)
        assert (night.events()[-1], night.events_of(port)) == (("end", "switch"), ["begin"])
        relieve(night.cluster.san, "agent", "pve2")
        await night.passes(200, 20)
        assert night.events_of(port) == ["begin", news]
        assert all(alert.since < night.messages[0].time for alert in night.alerts.record.alerts.values())

    run(story)


@pytest.mark.parametrize(("part", "seconds"), [("array1", 10), ("cable:pve2-hba1", 60)])
def test_a_port_is_sent_again_although_another_failure_hides_it_when_its_switch_ends(run, part, seconds):
    async def story(night):
        began = time.time()
        port = await night.loses_port_then_switch("pve2")
        night.repairs("switch-a")
        await night.passes(55)
        await night.flaps(part, 1, seconds, 150)
        assert [alert.since for alert in night.alerts.record.alerts.values()] == [pytest.approx(began, abs=25)]
        assert night.events_of(port) == ["begin", "begin"]
        night.repairs("cable:pve2-hba0")
        await night.passes(120, 20)
        assert night.events_of(port) == ["begin", "begin", "end"]

    run(story)


def test_a_port_is_not_sent_again_if_only_the_report_of_its_repair_is_late(run):
    async def story(night):
        await night.passes(60, 60)
        night.late = 80
        port = await night.loses_port_then_switch("pve3")
        night.repairs("switch-a", "cable:pve3-hba0")
        await night.passes(220, 10)
        assert night.events_of(port) == ["begin", "end"]

    run(story)


def test_a_port_that_is_sent_again_does_not_shorten_the_wait_of_another(run):
    async def story(night):
        night.ahead = -15
        await night.loses_port_then_switch("pve2")
        night.breaks("cable:pve3-hba0")
        night.repairs("switch-a")
        await night.passes(70)
        night.repairs("cable:pve3-hba0")
        await night.passes(100, 10)
        assert ("pve3",) not in {item.nodes for message in night.messages for item in message.alerts}

    run(story)


def test_a_large_cluster_waits_for_the_news_of_a_switch_after_a_failover_too(run, monkeypatch):
    async def story(night):
        night.breaks("switch-a")
        await night.passes(100, 20)
        await night.flaps("array1-ct0", 1, 20, 140, step=10)
        night.repairs("switch-a")
        for night.late in range(10, 100, 10):  # the last report of pve3 stays
            await night.passes(10, 10)
        night.late = 0
        await night.passes(100, 20)
        assert night.events() == [("begin", "switch"), ("end", "switch")]

    monkeypatch.setattr(settling, "SMALL", 2)
    run(story)


def test_a_port_ends_with_its_switch_if_its_node_falls_silent_after_the_repair(run):
    async def story(night):
        port = await night.loses_port_then_switch("pve2")
        night.repairs("switch-a", "cable:pve2-hba0")
        await night.passes(10)
        inflict(night.cluster.san, "agent", "pve2")
        await night.passes(100, 20)
        assert night.events_of(port) == ["begin", "end"]

    run(story)


def test_the_error_of_a_port_does_not_end_while_a_further_outage_hides_it(run):
    async def story(night):
        port = await night.loses_last_port_then_switch()
        night.repairs("switch-a", "switch-b")
        await night.passes(10)
        night.breaks("cable:pve2-hba1")
        await night.passes(120, 10)
        assert "end" not in night.events_of(port)
        night.repairs("cable:pve2-hba0", "cable:pve2-hba1")
        await night.passes(120, 20)
        assert (night.events_of(port)[-1], night.alerts.record.alerts) == ("end", {})

    run(story)


def test_an_error_that_stays_open_for_a_silent_node_delays_no_page(run):
    async def story(night):
        night.cluster.users = lambda _, luns: Users(users=(User(MOUNT, "/srv", frozenset(luns)),))
        port = await night.loses_last_port_then_switch()
        inflict(night.cluster.san, "agent", "pve2")
        await night.passes(400, 40)
        night.repairs("switch-a", "switch-b")
        await night.passes(200, 20)
        assert night.events_of(port) == ["begin"]
        night.messages.clear()
        night.cluster.users = lambda _, luns: Users(users=(User(MOUNT, "/new", frozenset(luns)),))
        night.breaks("cable:pve2-hba1")
        relieve(night.cluster.san, "agent", "pve2")
        await night.passes(30)
        assert "/new" in night.messages[0].text
        await night.passes(120, 10)
        assert [message.event for message in night.messages].count("begin") == 1

    run(story)


def test_a_port_of_a_removed_node_is_not_called_repaired(run):
    async def story(night):
        night.breaks("cable:pve2-hba0")
        await night.passes(200, 20)
        inflict(night.cluster.san, "agent", "pve2")
        await night.passes(400, 40)
        async with MemoryStore("pve1", night.cluster.store.memory) as store:
            await store.forget("pve2")
        await night.passes(120, 20)
        (end,) = (message for message in night.messages if message.event == "end")
        assert "] No longer expected: " in end.title
        assert night.events_of(night.messages[0].key) == ["begin", "end"]

    run(story)


async def flapping_switch_narrows_to_a_port(night):
    """Return the key of the switch's alert, at the moment when the other nodes report again."""
    await night.flaps("switch-a", 3, 10, 30, step=10)
    for node in "pve2", "pve3":
        inflict(night.cluster.san, "agent", node)
    await night.flaps("cable:pve1-hba0", 8, 20, 100, step=20)
    for node in "pve2", "pve3":
        relieve(night.cluster.san, "agent", node)
    switch = night.messages[0].key
    assert ("begin", "host-port") in night.events()
    assert night.events_of(switch)[-1] == "begin"
    return switch


@pytest.mark.long
def test_a_flapping_switch_does_not_stay_open_for_the_port_of_the_only_node_that_reported(run):
    async def story(night):
        ends = []
        for _ in range(2):
            switch = await flapping_switch_narrows_to_a_port(night)
            await night.flaps("cable:pve1-hba0", 2, 20, 100, step=20)
            ends.append(night.messages[-1])
        assert night.events_of(switch) == ["begin", "end"] * 2
        assert ends[0].id != ends[1].id
        assert "Closed: Switch 1 of fabric A is flapping" in ends[0].title
        assert "stable" not in ends[0].text
        assert ", after " not in ends[0].text
        await night.passes(4000, 200)
        assert night.events()[-1] == ("end", "host-port")

    run(story)


def test_a_switch_stays_open_if_it_fails_right_after_the_other_nodes_return(run):
    async def story(night):
        switch = await flapping_switch_narrows_to_a_port(night)
        await night.passes(20)
        night.breaks("switch-a")
        await night.passes(300, 20)
        assert night.events_of(switch) == ["begin"]

    run(story)


def test_a_switch_stays_open_if_it_flaps_right_after_the_other_nodes_return(run):
    async def story(night):
        switch = await flapping_switch_narrows_to_a_port(night)
        await night.flaps("switch-a", 4, 5, 5)
        await night.passes(200, 20)
        assert night.events_of(switch) == ["begin"]

    run(story)


@pytest.mark.parametrize("is_repaired", [True, False])
def test_a_switch_ends_before_the_outage_that_replaced_it_only_if_returning_nodes_see_its_repair(run, is_repaired):
    async def story(night):
        night.breaks("switch-a", "cable:pve1-hba0")
        await night.passes(200, 20)
        switch = night.messages[0].key
        night.breaks("pve2", "pve3")
        await night.passes(200, 20)
        night.breaks("cable:pve1-hba1")
        await night.passes(200, 20)
        assert night.events_of(switch) == ["begin"]
        if is_repaired:
            night.repairs("switch-a")
        night.repairs("pve2", "pve3")
        await night.passes(200, 20)
        assert ("end" in night.events_of(switch)) == is_repaired
        if not is_repaired:
            night.repairs("switch-a")
        await night.passes(300, 20)
        assert night.events_of(switch).count("end") == 1

    run(story)


@pytest.mark.parametrize("silent", [("pve2", "pve3"), ("pve1", "pve2", "pve3")])
def test_a_switch_stays_open_if_the_returning_nodes_fail_again_at_once(run, silent):
    async def story(night):
        switch = await flapping_switch_narrows_to_a_port(night)
        await night.passes(10)
        night.breaks(*silent)
        await night.passes(200, 10)
        assert night.events_of(switch) == ["begin"]

    run(story)
