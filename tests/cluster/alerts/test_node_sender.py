"""A node sends its own outage if the cluster does not, and hands the alert over afterward."""

import asyncio
import time
from contextlib import asynccontextmanager
from dataclasses import dataclass

import pytest

from pathfleet.cluster.alerts.node_sender import OwnAlerts
from pathfleet.cluster.alerts.store_failure import OUTAGE_SECONDS, TURN_SECONDS
from pathfleet.core.alerts import record, routes
from pathfleet.core.alerts.permits import Permit
from pathfleet.core.alerts.record import Record
from pathfleet.core.doctor import mutes
from pathfleet.core.report import notes
from pathfleet.errors import StoreUnavailable
from pathfleet.store.common.extras import Extras
from pathfleet.system.alerts.deliver import NotDelivered, PartlyDelivered
from tests.cluster.alert_node import ERP, LATER, NOW, WEB, Sender, muting, values
from tests.core.tables import table
from tests.truth.timelapse import in_simulated_time

OWN = "own-paths:a"


@dataclass
class Report:
    lost: tuple = ()
    is_unpublished: bool = False
    is_first: bool = False
    store_error: str | None = None

    @property
    def may_have_impact(self):
        return bool(self.lost)

    def values(self):
        return values(NOW, self.lost)


class Node(Sender):
    """A node that acts in even seconds, while tests act in odd ones. The cluster sends only on request."""

    def __init__(self, directory, name="a", *, is_large=False):
        super().__init__(name)
        self.readings, self.permit, self.asked = Report(), Permit(), 0
        self.own = OwnAlerts(
            self.store,
            self.live,
            self.alerts,
            self.readings,
            directory,
            is_large=lambda: is_large,
            ask_permit=self._ask,
        )

    async def _ask(self, _, is_unused):
        assert not is_unused
        self.asked += 1
        return self.permit

    @asynccontextmanager
    async def running(self, *more):
        tasks = [asyncio.create_task(work()) for work in (self.own.run, self.own.follow_store, *more)]
        try:
            await asyncio.sleep(3)
            yield self
        finally:
            for task in tasks:
                task.cancel()
            results = await asyncio.gather(*tasks, return_exceptions=True)
            assert not [result for result in results if isinstance(result, Exception)]

    async def cut_off(self, seconds=24):
        """Lose the store and a LUN, by default until the alert is out."""
        self.set_store(works=False)
        self.readings.lost = (ERP,)
        await asyncio.sleep(seconds)

    async def publish(self, *lost):
        """Lose LUNs, and report that through the store."""
        self.readings.lost = lost
        self.report("a", self.readings.values())
        await self.live.read()

    async def announce(self):
        """Lose a LUN, and let the cluster try to send that after 26 s."""
        await self.publish(ERP)
        await self.alerts.step()
        await asyncio.sleep(26)
        await self.alerts.step()
        assert self.tries

    @property
    def sent(self):
        """The event of each try with an alert of the node itself."""
        return [message.event for _, message in self.tries if message.alerts[0].id.startswith("own-")]


@asynccontextmanager
async def running(directory, to=("mail",), **options):
    node = await Node(directory, **options).start(to=to)
    async with node.running():
        yield node


@in_simulated_time
async def test_without_the_store_a_node_sends_its_outage_after_20_seconds_and_later_its_end(tmp_path):
    async with running(tmp_path) as node:
        await node.cut_off(18)
        assert (node.sent, node.own.conditions()) == ([], ())
        await asyncio.sleep(6)
        assert (node.sent, [shown.id for shown in node.own.conditions()]) == (["begin"], [OWN])
        await asyncio.sleep(10)
        node.readings.lost = ()
        await asyncio.sleep(2)
        assert (node.own.conditions(), node.own.status()) == ((), None)
        await asyncio.sleep(56)
        assert node.sent == ["begin"]
        await asyncio.sleep(6)
        assert (node.sent, node.asked) == (["begin", "end"], 0)


@pytest.mark.parametrize(("seconds", "sent"), [(8, []), (14, ["begin"])], ids=["brief", "long enough"])
@in_simulated_time
async def test_a_loss_that_ended_before_the_failure_of_the_store_was_noticed(seconds, sent, tmp_path):
    async with running(tmp_path) as node:
        node.readings.lost = (ERP,)
        await asyncio.sleep(seconds)
        node.readings.lost = ()
        await asyncio.sleep(4)
        node.set_store(works=False)
        await asyncio.sleep(12)
        assert node.sent == sent


@pytest.mark.parametrize(
    ("lost", "is_unpublished", "is_shown"),
    [
        pytest.param((ERP,), True, True, id="an outage that the store does not take"),
        pytest.param((ERP,), False, False, id="a working store"),
        pytest.param((), True, False, id="a healthy node"),
    ],
)
@in_simulated_time
async def test_a_node_shows_itself_only_if_it_cannot_report_an_outage(lost, is_unpublished, is_shown, tmp_path):
    async with running(tmp_path, to=()) as node:
        node.readings.lost, node.readings.is_unpublished = lost, is_unpublished
        await asyncio.sleep(24)
        assert [*map(bool, (node.own.status(), node.own.conditions(), node.live.own_values))] == [is_shown] * 3
        assert bool(node.own.own_view) is bool(lost)


@in_simulated_time
async def test_a_repair_stays_visible_until_the_store_returns(tmp_path):
    async with running(tmp_path) as node:
        await node.cut_off(2)
        node.readings.lost = ()
        await asyncio.sleep(36)
        assert node.live.own_values == values(NOW)
        node.set_store(works=True)
        await asyncio.sleep(2)
        assert (node.live.own_values, node.own.own_view) == (None, None)


@pytest.mark.parametrize("is_reported", [True, False], ids=["its sender is stuck", "it lacks the report"])
@in_simulated_time
async def test_a_node_sends_once_if_the_cluster_has_not_after_45_seconds(is_reported, tmp_path):
    async with running(tmp_path) as node:
        await node.publish(*[ERP] * is_reported)
        node.readings.lost = (ERP,)
        await asyncio.sleep(44)
        assert (node.sent, record.FILE in node.memory.files) == ([], False)
        await asyncio.sleep(4)
        assert node.sent == ["begin"]
        await asyncio.sleep(8)
        assert (node.sent, [*node.stored.alerts]) == (["begin"], [OWN])


@pytest.mark.parametrize(
    ("refusing", "sent"),
    [([], []), (["hook"], []), (["mail", "hook"], ["begin"] * 2)],
    ids=["all routes have it", "one has it", "none has it"],
)
@in_simulated_time
async def test_a_node_looks_at_the_record_just_before_it_would_repeat_the_cluster(
    refusing, sent, tmp_path, monkeypatch
):
    async with running(tmp_path, to=("mail", "hook")) as node:
        node.errors = dict.fromkeys(refusing, NotDelivered("down"))
        await node.announce()
        waiting = node.stored.messages
        logged = []
        monkeypatch.setattr(Extras, "add_to_log", lambda _store, line: logged.append(line))
        await asyncio.sleep(30)
        assert node.sent == sent
        assert logged == []  # the cluster log has the line of the cluster
        assert (node.stored.messages, OWN in node.stored.alerts) == (waiting, False)


@pytest.mark.parametrize(("lost", "sent"), [((ERP,), []), ((ERP, WEB), ["begin"])], ids=["no news", "further guest"])
@in_simulated_time
async def test_a_failure_of_the_store_repeats_no_alert_of_the_cluster(lost, sent, tmp_path):
    async with running(tmp_path) as node:
        await node.announce()
        await node.live.read()
        await asyncio.sleep(2)
        node.set_store(works=False)
        node.readings.lost = lost
        await asyncio.sleep(4)
        assert node.sent == sent


@table(
    ("is_first", "works", "sent"),
    {
        "the first report of a new agent is only late": (True, True, []),
        "the store has stopped taking reports": (False, True, ["begin"]),
        "a new agent has lost the store": (True, False, ["begin"]),
    },
)
@in_simulated_time
async def test_an_earlier_alert_of_the_cluster_covers_an_unreported_outage_only_after_a_restart(
    is_first, works, sent, tmp_path
):
    node = await Node(tmp_path).start()
    await node.announce()
    node.readings.lost = ()
    async with node.running():
        node.readings.lost, node.readings.is_unpublished, node.readings.is_first = (ERP,), True, is_first
        node.set_store(works=works)
        await asyncio.sleep(24)
        assert node.sent == sent


@table(
    ("works", "store_error", "why"),
    {
        "the open store fails": (False, None, "no quorum"),
        "the agent cannot open it": (True, "connection refused", "connection refused"),
        "it works": (True, None, None),
    },
)
@in_simulated_time
async def test_a_healthy_node_sends_a_lasting_failure_of_the_store(works, store_error, why, tmp_path):
    async with running(tmp_path) as node:
        node.set_store(works=works)
        node.readings.store_error = store_error
        await asyncio.sleep(OUTAGE_SECONDS + TURN_SECONDS + 4)
        assert [why in message.text for _, message in node.tries] == ([True] if why else [])


@in_simulated_time
async def test_a_node_leaves_its_outage_to_a_cluster_whose_record_it_cannot_follow(tmp_path):
    async with running(tmp_path) as node:
        await node.write(record.FILE, LATER)
        await node.publish(ERP)
        await asyncio.sleep(50)
        assert node.sent == []


@pytest.mark.parametrize(("lost", "sent"), [((ERP,), []), ((ERP, WEB), ["begin"])], ids=["all of it", "a part"])
@in_simulated_time
async def test_a_node_does_not_send_what_is_muted_in_the_cluster(lost, sent, tmp_path):
    async with running(tmp_path) as node:
        await node.publish(*lost)
        await asyncio.sleep(14)
        await node.write(mutes.FILE, muting(ERP))
        node.readings.is_unpublished = True
        await asyncio.sleep(10)
        assert node.sent == sent


@in_simulated_time
async def test_after_a_restart_without_the_store_a_node_sends_to_the_last_known_routes(tmp_path):
    before = await Node(tmp_path).start()
    async with before.running(before.own.keep):
        await asyncio.sleep(2)
    async with Node(tmp_path).running() as node:
        await node.cut_off()
        assert [(route, message.cluster) for route, message in node.tries] == [("mail", "cluster of a")]


@pytest.mark.parametrize(
    ("names", "of_store", "cluster"),
    [({}, None, "cluster of a"), ({}, "pve", "pve"), ({notes.CLUSTER: "prod"}, "pve", "prod")],
    ids=["by its first node", "by the store", "by an admin"],
)
@in_simulated_time
async def test_the_message_names_the_cluster(names, of_store, cluster, tmp_path):
    node = await Node(tmp_path, "b").start("ab")
    await node.write(notes.FILE, notes.encode(notes.Notes(names=names)))
    node.live.name = of_store
    async with node.running():
        await node.cut_off()
        assert [message.cluster for _, message in node.tries] == [cluster]


@pytest.mark.parametrize(
    ("error", "left_out"),
    [
        pytest.param(NotDelivered("down"), [(), ()], id="refused"),
        pytest.param(PartlyDelivered("full", ("ann",)), [(), ("ann",)], id="known receivers have it"),
        pytest.param(PartlyDelivered("full"), [()], id="unknown receivers have it"),
    ],
)
@in_simulated_time
async def test_another_try_leaves_out_the_receivers_that_have_the_message(error, left_out, tmp_path):
    async with running(tmp_path) as node:
        node.errors["mail"] = error
        await node.cut_off(56)
        assert [message.reached for _, message in node.tries] == left_out


@pytest.mark.parametrize(
    ("errors", "waiting", "outcomes"),
    [({}, 0, ["sent"]), ({"mail": NotDelivered("down")}, 1, ["waiting"])],
    ids=["delivered", "refused"],
)
@in_simulated_time
async def test_the_cluster_gets_the_alert_when_the_store_returns(errors, waiting, outcomes, tmp_path):
    async with running(tmp_path) as node:
        node.errors = errors
        await node.cut_off(26)
        assert node.alerts.sent_alone() == Record()
        node.set_store(works=True)
        assert [*node.alerts.sent_alone().alerts] == ([] if errors else [OWN])
        await asyncio.sleep(2)
        assert ([*node.stored.alerts], len(node.stored.messages)) == ([OWN], waiting)
        assert (await node.outcomes(), node.alerts.sent_alone()) == (outcomes, Record())
        await asyncio.sleep(30)
        assert node.sent == ["begin"]


@pytest.mark.parametrize(
    ("errors", "outcome"), [({}, "sent"), ({"mail": NotDelivered("down")}, "waiting")], ids=["delivered", "refused"]
)
@in_simulated_time
async def test_the_cluster_gets_the_messages_of_an_outage_that_is_over(errors, outcome, tmp_path):
    async with running(tmp_path) as node:
        node.errors = errors
        await node.cut_off()
        node.readings.lost = ()
        await asyncio.sleep(66)
        node.set_store(works=True)
        await asyncio.sleep(4)
        assert (node.stored.alerts, await node.outcomes()) == ({}, [outcome] * 2)


@pytest.mark.parametrize(("to", "alerts"), [(["mail"], []), (["mail", "hook"], [OWN])], ids=["none", "another one"])
@in_simulated_time
async def test_during_a_slow_delivery_the_cluster_gets_the_alert_only_if_a_route_has_it(to, alerts, tmp_path):
    async with running(tmp_path, to) as node:
        node.seconds["mail"] = 20
        await node.cut_off()
        node.set_store(works=True)
        await asyncio.sleep(4)
        assert ([*node.stored.alerts], len(node.tries)) == (alerts, len(to))


@in_simulated_time
async def test_a_node_that_cannot_hand_over_its_alert_sends_the_end(tmp_path):
    async with running(tmp_path) as node:
        await node.cut_off()
        node.store.faults["swap"] = StoreUnavailable("full")
        node.set_store(works=True)
        node.readings.lost = ()
        await asyncio.sleep(64)
        assert node.sent == ["begin", "end"]


@in_simulated_time
async def test_a_node_of_a_large_cluster_asks_for_a_permit_every_30_seconds(tmp_path):
    async with running(tmp_path, is_large=True) as node:
        node.permit = Permit(granted=False)
        await node.cut_off(18)
        assert node.asked == 0
        await asyncio.sleep(32)
        assert (node.asked, node.sent) == (1, [])
        node.permit = Permit(note="Also affected: b.")
        await asyncio.sleep(6)
        assert (node.asked, node.sent) == (2, ["begin"])
        assert "Also affected: b." in node.tries[0][1].text


@pytest.mark.parametrize(("is_large", "seconds"), [(False, 2), (True, 30)], ids=["small cluster", "large cluster"])
@in_simulated_time
async def test_how_soon_a_node_follows_a_change_of_the_routes(is_large, seconds, tmp_path):
    async with running(tmp_path, is_large=is_large) as node:
        node.readings.lost = (ERP,)
        await node.write(routes.FILE, None)
        await asyncio.sleep(seconds - 2)
        assert [*node.own.routes] == ["mail"]
        await asyncio.sleep(4)
        assert not node.own.routes


@pytest.fixture
def in_japan():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "JST-9")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.usefixtures("in_japan")
@pytest.mark.parametrize("send", [Node.cut_off, Node.announce], ids=["of the node", "of the cluster"])
@in_simulated_time
async def test_a_message_has_the_local_time(send, tmp_path):
    async with running(tmp_path) as node:
        await send(node)
        assert "17:00" in node.tries[0][1].text  # NOW is 08:00 UTC


@pytest.mark.parametrize(("is_large", "is_muted"), [(True, False), (False, True)], ids=["large", "muted"])
@in_simulated_time
async def test_failed_io_after_a_short_outage_is_left_to_a_cluster_that_is_on_time(is_large, is_muted, tmp_path):
    async with running(tmp_path, is_large=is_large) as node:
        await asyncio.sleep(60)
        if is_muted:
            await node.write(mutes.FILE, muting(ERP))
        await node.publish(ERP)
        for second in range(100):
            if second == 28:
                node.readings.values = lambda: values(NOW, (), 1)
                await node.publish()
            if second % 5 == 0:
                await node.live.read()
                await node.alerts.step()
            await asyncio.sleep(1)
        assert node.sent == []
        assert "io-failed:cluster" in [message.alerts[0].id for _, message in node.tries]
