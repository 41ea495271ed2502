"""The report about a store that does not work, and its end."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from pathfleet.cluster.alerts.store_failure import OUTAGE_SECONDS, TURN_SECONDS, Elsewhere, StoreFailureAlert
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.overview import entries
from pathfleet.core.alerts.record import Message, Record, RouteState
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.state import OVER_SECONDS
from pathfleet.system.alerts.deliver import NotDelivered, PartlyDelivered
from tests.truth.timelapse import in_simulated_time

ROUTES = {"mail": Route("mailto://x", 7), "hook": Route("json://x", 8)}
NODES = ("a", "b", "c")
TITLE = "The cluster store is not available"


class San:
    """Nodes whose store fails at second 0. `sent` has the node, the server and the id of each message."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.sent: list[tuple[str, str, str]] = []
        self.down = ""
        self.seconds = 0
        self.nodes: dict[str, StoreFailureAlert] = {}
        for name in NODES:
            self.boot(name)

    def boot(self, name: str) -> None:
        async def deliver(route: Route, message: Message) -> None:
            if self.down and route.url.startswith(self.down):
                raise NotDelivered("down")
            self.sent.append((name, route.url[:4], message.id))

        async def ask() -> Elsewhere:
            return Elsewhere.of(
                [Elsewhere(accepted=node.accepted) for other, node in self.nodes.items() if other != name]
            )

        directory = self.directory / name
        directory.mkdir(exist_ok=True)
        self.nodes[name] = StoreFailureAlert(name, deliver, ask, directory)

    async def until(self, end: int) -> None:
        """Follow the failure on all nodes until this second."""
        for now in range(self.seconds, end + 1, 5):
            self.seconds = now
            for node in self.nodes.values():
                await node.step("no quorum", Now(1000 + now, (), ROUTES), NODES, Record())

    async def messages(self, name: str) -> list[tuple[str, tuple[str, ...]]]:
        """Return the titles of what a node writes to the record after the store is back, with their routes."""
        await self.nodes[name].learn_from_others(2000)
        back = follow(self.nodes[name].added_to(Record()), Now(2000, (), ROUTES))
        end = follow(back, Now(2000 + OVER_SECONDS, (), ROUTES))
        return [(each.title, each.to) for each in end.messages]


END = (f"Resolved: {TITLE}", ("mail", "hook"))
FIRST_TURN = OUTAGE_SECONDS + TURN_SECONDS


async def test_one_node_reports_a_lasting_failure_and_any_node_its_end(tmp_path: Path) -> None:
    san = San(tmp_path)
    await san.until(FIRST_TURN + 5 * TURN_SECONDS)
    assert [(node, server) for node, server, _ in san.sent] == [("a", "mail"), ("a", "json")]
    for name in NODES:
        assert await san.messages(name) == [END]


async def test_another_node_tries_a_route_that_failed_and_the_record_sends_what_is_left(tmp_path: Path) -> None:
    san = San(tmp_path)
    san.down = "json"
    await san.until(FIRST_TURN + TURN_SECONDS)
    assert [(node, server) for node, server, _ in san.sent] == [("a", "mail")]
    assert await san.messages("c") == [(TITLE, ("hook",)), END]
    san.down = ""
    await san.until(FIRST_TURN + 2 * TURN_SECONDS)
    assert [(node, server) for node, server, _ in san.sent] == [("a", "mail"), ("c", "json")]


async def test_if_the_reporting_node_is_gone_the_message_is_repeated_with_its_id_and_has_an_end(
    tmp_path: Path,
) -> None:
    san = San(tmp_path)
    await san.until(FIRST_TURN)
    del san.nodes["a"]
    assert await san.messages("b") == [(TITLE, ("mail", "hook")), END]
    (repeated,) = san.nodes["b"].added_to(Record()).messages
    assert {name for _, _, name in san.sent} == {repeated.id}


async def test_a_node_reports_the_end_after_all_nodes_restarted(tmp_path: Path) -> None:
    san = San(tmp_path)
    await san.until(FIRST_TURN)
    for name in NODES:
        san.boot(name)
    assert await san.messages("b") == [END]


async def test_the_report_is_forgotten_after_another_node_wrote_it_to_the_record(tmp_path: Path) -> None:
    san = San(tmp_path)
    await san.until(FIRST_TURN)
    known = san.nodes["b"].added_to(Record())
    san.boot("c")
    for node in san.nodes.values():
        assert node.added_to(known) == known
        await node.forget_if_done(known)
        assert node.added_to(Record()) == Record()


async def test_a_short_failure_or_one_of_this_node_alone_is_not_reported(tmp_path: Path) -> None:
    san = San(tmp_path)
    await san.until(OUTAGE_SECONDS - 5)
    for node in san.nodes.values():
        await node.forget_if_done(Record())
        assert node.added_to(Record()) == Record()

    async def works() -> Elsewhere:
        return Elsewhere(works=True)

    alone = StoreFailureAlert("a", san.nodes["a"]._deliver, works)
    for now in range(0, 3 * FIRST_TURN, 5):
        await alone.step("no quorum", Now(1000 + now, (), ROUTES), NODES, Record())
    assert (san.sent, alone.added_to(Record())) == ([], Record())


async def test_the_routes_show_what_they_did_with_the_report(tmp_path: Path) -> None:
    san = San(tmp_path)
    san.down = "json"
    await san.until(FIRST_TURN + TURN_SECONDS)
    before = Record(routes={name: RouteState(accepted=500) for name in ROUTES})
    for name in ("a", "b"):  # b has only heard of the mail
        for known in (san.nodes[name].with_results(before), san.nodes[name].added_to(before)):
            hook, mail = entries(known, ROUTES)
            assert (hook.accepted, hook.error, mail.failing) == (500, "down", None)
            assert 1000 + OUTAGE_SECONDS <= mail.accepted <= 1000 + FIRST_TURN <= hook.failing
    later = Record(routes={name: RouteState(accepted=5000) for name in ROUTES})
    assert san.nodes["a"].with_results(later) == later


class Lone:
    """One node without a state file. The others give their `answer`, and `asked` counts how often."""

    def __init__(self, name="a"):
        self.sent, self.asked, self.answer = [], 0, Elsewhere()
        self.store_failure = StoreFailureAlert(name, self._deliver, self._ask)

    async def _deliver(self, route, message):
        self.sent.append((route, message))

    async def _ask(self):
        self.asked += 1
        return self.answer

    async def at(self, *seconds, routes=ROUTES):
        for second in seconds:
            await self.store_failure.step("no quorum", Now(1000 + second, (), routes), NODES, Record())


@pytest.mark.parametrize(("name", "turn"), [("a", 120), ("b", 150), ("c", 180)], ids=["first", "second", "third"])
async def test_nodes_take_turns_of_30_seconds_after_two_minutes(name, turn):
    node = Lone(name)
    await node.at(*range(turn))
    assert not node.sent
    await node.at(turn)
    assert [route for route, _ in node.sent] == [*ROUTES.values()]
    assert node.store_failure.added_to(Record()).outages == 1


@pytest.mark.parametrize(
    ("seconds", "routes", "works", "asked"),
    [
        pytest.param(89, ROUTES, False, 0, id="not during a restart of the store"),
        pytest.param(90, ROUTES, False, 1, id="before it prepares the message"),
        pytest.param(400, ROUTES, False, 2, id="before it sends, and not afterward"),
        pytest.param(150, ROUTES, True, 3, id="once in a turn while their store works"),
        pytest.param(400, {}, False, 0, id="not without routes"),
    ],
)
async def test_when_a_node_asks_the_others(seconds, routes, works, asked):
    node = Lone()
    node.answer = Elsewhere(works)
    await node.at(*range(seconds + 1), routes=routes)
    assert node.asked == asked


@pytest.mark.parametrize(
    ("seconds", "during", "afterward", "is_reported"),
    [
        pytest.param(119, (), (), False, id="before the first turn"),
        pytest.param(120, (), (), True, id="in the first turn"),
        pytest.param(119, ("mail",), (), True, id="sent by a node that is now gone"),
        pytest.param(119, (), ("mail",), True, id="just sent by another node"),
    ],
)
async def test_a_failure_that_ends_is_recorded_if_it_may_have_been_sent(seconds, during, afterward, is_reported):
    node = Lone("b")
    node.answer = Elsewhere(accepted=during)
    await node.at(0, seconds)
    node.answer = Elsewhere(accepted=afterward)
    for _ in range(2):
        await node.store_failure.forget_if_done(Record())
    assert bool(node.store_failure.added_to(Record()).alerts) is is_reported


async def test_two_short_failures_do_not_add_up():
    node = Lone()
    await node.at(0, 60)
    await node.store_failure.forget_if_done(Record())
    await node.at(100, 120, 219)
    assert (node.sent, node.store_failure.condition("no quorum").since) == ([], 1100)


@in_simulated_time
async def test_a_failure_from_before_a_restart_is_recorded(tmp_path):
    san = San(tmp_path)
    await san.until(OUTAGE_SECONDS)
    san.boot("a")
    await san.nodes["a"].forget_if_done(Record())
    assert await san.messages("a") == [(TITLE, ("mail", "hook")), END]


@in_simulated_time
async def test_results_of_the_same_second_leave_the_record_as_it_is(tmp_path):
    san = San(tmp_path)
    san.down = "json"
    await san.until(FIRST_TURN)
    known = Record(routes={"mail": RouteState(1120, failing=1121, error="full"), "hook": RouteState(1120)})
    assert san.nodes["a"].with_results(known) == known


@pytest.mark.parametrize("is_known_old", [False, True])
async def test_a_report_of_an_agent_without_the_record_gets_its_end_although_it_has_missed_a_failure(
    tmp_path: Path, is_known_old: bool
) -> None:
    node = San(tmp_path).nodes["a"]
    for now in range(0, FIRST_TURN + 1, 5):
        await node.step("no store", Now(1000 + now, (), ROUTES), NODES, Record(), is_known_old=is_known_old)
    await node.forget_if_done(Record(outages=1))
    assert bool(node.added_to(Record(outages=1)).alerts) == is_known_old


@pytest.mark.parametrize(("may_repeat", "tries"), [(False, 1), (True, 2)])
async def test_a_message_that_some_receivers_have_is_repeated_only_to_a_service_that_ignores_that(may_repeat, tries):
    class Partly(Lone):
        async def _deliver(self, route, message):
            await super()._deliver(route, message)
            raise PartlyDelivered("full", ("ann",), may_repeat=may_repeat)

    node = Partly()
    await node.at(0, FIRST_TURN, FIRST_TURN + len(NODES) * TURN_SECONDS, routes={"mail": ROUTES["mail"]})
    assert len(node.sent) == tries


@in_simulated_time
async def test_a_route_that_hangs_does_not_delay_the_other():
    class Slow(Lone):
        async def _deliver(self, route, message):
            await asyncio.sleep(25 if route == ROUTES["mail"] else 0)
            await super()._deliver(route, message)

    node = Slow()
    await node.at(0, FIRST_TURN)
    assert [delivery.route for delivery in node.store_failure.take_deliveries()] == ["hook", "mail"]
