"""The list of deliveries has what each route got, or a gap."""

from __future__ import annotations

import asyncio
import time
from functools import partial

import pytest
from msgspec.structs import replace

from pathfleet.cluster.alerts import deliveries as alert_deliveries
from pathfleet.cluster.alerts import routes as alert_routes
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.view.live import Live
from pathfleet.core.alerts import deliveries, outbox, record, routes
from pathfleet.core.alerts.record import Item, Message, Record
from pathfleet.core.alerts.routes import Route
from pathfleet.errors import StoreUnavailable
from pathfleet.store import FILE_LIMIT, change_file
from pathfleet.store.sqlite.engine import SQLiteStore
from pathfleet.system.alerts.deliver import NotDelivered, PartlyDelivered
from tests.cluster.senders import Alerts
from tests.system.receivers import any_url

ITEM = Item("key", "switch:1", "switch", "error", "Down", ("pve1",), cause="switch:1")
MESSAGE = Message("<1@x>", "begin", "error", 0, "Down", "text", ("ops",), alerts=(ITEM,))


class Sender(SQLiteStore):
    """A node whose route gives one `answer`. `fault` runs before each write of the list."""

    answer = fault = None

    async def swap(self, name, content, revision):
        if name == deliveries.FILE and self.fault:
            await self.fault()
        return await super().swap(name, content, revision)

    async def deliver(self, _, message):
        if message and message.id == MESSAGE.id:
            self.tries.append(message.reached)
        if isinstance(self.answer, Exception):
            raise self.answer
        return self.answer

    async def change(self, change):
        await change_file(self, record.FILE, lambda content: record.encode(change(record.decode(content))))

    async def after(self, seconds):
        """Send as a node that has just started, and return the outcomes of the message."""
        self.now += seconds
        live = Live(self)
        await self.alive()
        await live.read()
        await Alerts(self, live, self.deliver, wall_clock=lambda: self.now).step()
        return [entry.outcome for entry in (await self.listed()).entries if entry.subject == MESSAGE.title]

    async def listed(self):
        return await alert_deliveries.read(self, self.now)


@pytest.fixture
async def node(tmp_path):
    async with Sender(tmp_path / "cluster.db", node="pve1") as node:
        node.now, node.tries = int(time.time()) + 100, []
        assert (await node.listed()).is_complete(0, node.now)
        await alert_routes.add(node, "ops", Route("jsons://user:secret@localhost"), Consent(), any_url)
        await node.change(partial(replace, messages=(replace(MESSAGE, time=node.now),)))
        yield node


@pytest.mark.parametrize(
    ("answer", "outcome", "targets"),
    [
        (None, "sent", ()),
        (("mail",), "sent", ("mail",)),
        ((), "unconfirmed", ()),
        (PartlyDelivered("pager failed", targets=("mail",)), "partly", ("mail",)),
    ],
)
async def test_a_message_is_listed_once_with_no_more_than_is_known(node, answer, outcome, targets):
    node.answer = answer
    assert await node.after(0) == await node.after(40) == [outcome]
    found = await node.listed()
    assert [(entry.route, entry.causes, entry.targets) for entry in found.entries] == [("ops", ("switch:1",), targets)]
    assert (found.gaps, node.tries) == ((), [()])
    assert b"secret" not in (await node.read(deliveries.FILE)).content


@pytest.mark.parametrize(
    ("answer", "first", "last"),
    [(NotDelivered("403"), "waiting", "given-up"), (PartlyDelivered("403", ("a",)), "partly", "partly")],
)
@pytest.mark.parametrize("is_removed", [False, True])
async def test_a_refused_message_ends_after_a_day_or_with_its_route(node, answer, first, last, is_removed):
    node.answer = answer
    assert await node.after(0) == [first]
    if is_removed:
        await alert_routes.remove(node, "ops", Consent())
    assert await node.after(outbox.RETRY_SECONDS) == [last]
    assert not (await node.listed()).gaps


async def test_further_tries_leave_out_the_receivers_that_have_the_message(node):
    for node.answer in (PartlyDelivered("450", ("a",)), NotDelivered("down"), PartlyDelivered("450", ("b",))):
        assert await node.after(130) == ["partly"]
    node.answer = None
    assert await node.after(130) == ["sent"]
    assert node.tries == [(), ("a",), ("a",), ("a", "b")]


async def test_a_delivery_by_an_older_node_is_a_gap_that_stays(node):
    sent = node.now
    await node.change(partial(outbox.accepted, route="ops", message=MESSAGE.id, now=sent))
    for tests in range(2):
        node.now += 100
        found = await node.listed()
        assert [entry.event for entry in found.entries] == ["test"] * tests
        assert [found.is_complete(at, at) for at in (sent - 1000, sent, sent + 1)] == [True, False, True]
        await alert_routes.test(node, "ops", node.deliver, node.now)


async def full():
    raise StoreUnavailable("no space")


@pytest.mark.parametrize("fault", [full, partial(asyncio.sleep, 1000), b"{", b'{"version":2}'])
async def test_a_list_that_fails_is_a_gap_and_changes_no_alert(node, fault, monkeypatch):
    if isinstance(fault, bytes):
        await change_file(node, deliveries.FILE, lambda _: fault)
    else:
        node.fault = fault
        monkeypatch.setattr(alert_deliveries, "_WRITE_SECONDS", 0.05)
    sent = node.now
    for seconds in (0, 40):
        await node.after(seconds)
        assert node.tries == [()]
        assert not (await node.listed()).is_complete(sent, sent)


def test_a_sender_whose_clock_is_a_year_ahead_removes_no_delivery():
    sent = deliveries.of_message(MESSAGE, "ops", "sent", 100)
    content = deliveries.added(None, [sent], None, Record(), 100)
    content = deliveries.added(content, [], Record(), Record(), 365 * 86_400)
    assert deliveries.decode(content, Record(), 200) == deliveries.Deliveries((sent,))


def test_old_deliveries_become_a_gap():
    count, apart = 5000, 1
    new = [deliveries.of_message(MESSAGE, "ops", "sent", number * apart) for number in range(count)]
    content = deliveries.added(None, new, None, Record(), count * apart)
    found = deliveries.decode(content, Record(), count * apart)
    assert len(content) < FILE_LIMIT
    assert found.entries == tuple(new[-len(found.entries) :])
    assert found.gaps == ((0, found.entries[0].time - apart),)


def test_a_message_with_too_many_alerts_to_list_may_be_about_any_problem():
    entry = deliveries.of_message(replace(MESSAGE, alerts=(ITEM,) * 1000), "ops", "sent", 0)
    assert not deliveries.Deliveries((entry,)).is_complete(0, 10)


async def test_what_restored_routes_got_before_is_unknown(node, tmp_path):
    async with Sender(tmp_path / "restored.db", node="pve1") as new:
        new.now = node.now
        await new.swap(routes.FILE, (await node.read(routes.FILE)).content, None)
        for _ in range(2):
            assert not (await new.listed()).is_complete(0, 1)
            await alert_routes.test(new, "ops", new.deliver, new.now)


@pytest.mark.parametrize("is_removed", [False, True])
async def test_it_stays_unknown_after_a_change_of_restored_routes(node, tmp_path, is_removed):
    async with Sender(tmp_path / "restored.db", node="pve1") as new:
        new.now = node.now
        await new.swap(routes.FILE, (await node.read(routes.FILE)).content, None)
        if is_removed:
            await alert_routes.remove(new, "ops", Consent())
        else:
            await alert_routes.add(new, "more", Route("json://localhost"), Consent(), any_url)
        assert not (await new.listed()).is_complete(0, 1)
