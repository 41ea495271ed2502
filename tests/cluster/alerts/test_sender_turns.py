"""The decisions of one sender: its turn, the lock, further tries, and what it shows."""

import asyncio
import math
import time

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts import outbox, record, routes
from pathfleet.core.alerts.record import Alert, Item, Message, Record, RouteState
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.text.length import Outline
from pathfleet.errors import StoreUnavailable
from pathfleet.system.alerts.deliver import NotDelivered, PartlyDelivered
from tests.cluster.alert_node import ERP, LATER, NOW, SPARE, Sender, san, values
from tests.truth.timelapse import in_simulated_time

WARNING = Message("<warning>", "begin", "warning", NOW, "Fewer paths", "", ("mail",), topic="Fewer paths")
ITEM = Item("key", f"luns-failed:{ERP}", "luns-failed", "error", "No path", ("a",), (ERP,))
OUTAGE = Message(
    "<outage>", "begin", "error", NOW, "No path", "", ("mail",), alerts=(ITEM,), topic="No path", outline=Outline()
)
ALERT = Alert("No path", "luns-failed", "error", NOW, ("a",), "<outage>", ("mail",), down="")
DOWN = NotDelivered("down")


def whole_seconds():
    return int(time.time())


def waiting(*messages):
    return Record(messages=messages)


def refused(message, times=1, at=NOW, reached=()):
    known = waiting(message)
    for _ in range(times):
        known = outbox.refused(known, "mail", "down", at, reached=reached)
    return known


async def sender(known=None, name="a", nodes="ab", to=("mail",), **options):
    node = await Sender(name, clock=whole_seconds, wall_clock=whole_seconds, **options).start(nodes, to)
    if known:
        await node.write(record.FILE, record.encode(known))
    return node


async def steps(node, *seconds):
    """Let a node act at these seconds after NOW. Return the number of its tries so far."""
    for second in seconds:
        await asyncio.sleep(NOW + second + 0.25 - time.time())
        await node.alerts.step()
    return len(node.tries)


async def report(node, name="a", **state):
    node.report(name, values(time.time(), **state))
    await node.live.read()


@pytest.mark.parametrize(
    ("name", "senders", "known", "turn"),
    [
        pytest.param("a", None, waiting(WARNING), 0, id="the first node"),
        pytest.param("b", None, waiting(WARNING), 15, id="the second node"),
        pytest.param("e", None, waiting(WARNING), 45, id="the fifth shares the last turn"),
        pytest.param("c", ["b", "c", "removed"], waiting(WARNING), 15, id="the second sender"),
        pytest.param("a", ["b", "c"], waiting(WARNING), 30, id="not among the senders"),
        pytest.param("b", None, refused(WARNING, at=NOW - 30), 0, id="the second node after a refusal"),
        pytest.param("a", None, refused(WARNING, at=NOW - 30), 45, id="the first node after a refusal"),
        pytest.param("e", None, waiting(OUTAGE), 0, id="an outage waits for no turn"),
    ],
)
@in_simulated_time
async def test_nodes_take_turns_of_15_seconds(name, senders, known, turn):
    node = await sender(known, name, "abcde", senders=lambda: senders)
    if turn:
        assert await steps(node, 0, turn - 1) == 0
    assert await steps(node, turn) == 1
    assert not node.stored.messages


@in_simulated_time
async def test_an_offline_node_has_no_turn():
    node = await sender(waiting(WARNING), "b")
    del node.memory.seen["a"]
    await node.live.read()
    assert await steps(node, 0) == 1


@in_simulated_time
async def test_a_quiet_time_does_not_count_toward_a_turn():
    node = await sender(name="b")
    await steps(node, 0)
    await node.write(record.FILE, record.encode(waiting(WARNING)))
    assert (await steps(node, 10, 24), await steps(node, 25)) == (0, 1)


@in_simulated_time
async def test_a_running_node_looks_every_5_seconds():
    node = await sender(waiting(WARNING))
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(node.alerts.run(), 6)
    assert node.tries == [("mail", WARNING)]


@pytest.mark.parametrize(
    ("lost", "over", "is_written"),
    [([SPARE], NOW, True), ([], NOW - 60, False), ([SPARE, ERP], None, False)],
    ids=["a wrong end", "a true end", "other news"],
)
@in_simulated_time
async def test_only_a_wrong_end_is_corrected_out_of_turn(lost, over, is_written):
    known = Record({f"luns-failed:{SPARE}": replace(ALERT, absent_since=over)})
    node = await sender(known, "b")
    await report(node, lost=lost)
    await steps(node, 0)
    assert (node.stored != known) is is_written


@pytest.mark.parametrize(
    ("name", "message", "seconds", "tries"),
    [("a", OUTAGE, 10, 1), ("b", OUTAGE, 15, 1), ("a", WARNING, 50, 0)],
    ids=["the first node", "the second node", "a warning"],
)
@in_simulated_time
async def test_only_an_outage_passes_the_lock_of_a_crashed_sender(name, message, seconds, tries):
    node = await sender(waiting(message), name)
    node.memory.locks[record.FILE] = "crashed", math.inf
    assert (await steps(node, 0, seconds - 1), await steps(node, seconds)) == (0, tries)
    assert node.alerts.overview().trouble is None


@in_simulated_time
async def test_the_only_node_that_reaches_the_server_does_not_wait_for_the_tries_of_the_others():
    first = await sender(waiting(OUTAGE), nodes="abcdef")
    *cut_off, last = [await first.neighbor(name) for name in "bcdef"]
    first.memory.locks[record.FILE] = "crashed", math.inf
    for node in cut_off:
        node.seconds["mail"], node.errors["mail"] = 25, DOWN
    await asyncio.gather(*(steps(node, 0, 16, 21, 26) for node in (*cut_off, last)))
    assert last.tries == [("mail", OUTAGE)]


@pytest.mark.parametrize(
    ("known", "tries"),
    [
        pytest.param(refused(OUTAGE), 1, id="refused once"),
        pytest.param(refused(OUTAGE, 2), 0, id="refused twice"),
        pytest.param(refused(OUTAGE, reached=["ann"]), 0, id="a receiver has it"),
        pytest.param(refused(WARNING), 0, id="a warning"),
    ],
)
@in_simulated_time
async def test_each_node_tries_a_refused_outage_at_once_and_postpones_nothing(known, tries):
    node = await sender(known, "b")
    node.errors["mail"], node.seconds["mail"] = DOWN, 1
    assert (await steps(node, 0), await steps(node, 5)) == (tries, tries)
    assert node.stored == known


@in_simulated_time
async def test_a_message_that_some_receivers_have_is_tried_again():
    node = await sender(waiting(WARNING))
    node.errors["mail"] = PartlyDelivered("full", ("ann",))
    await steps(node, 0)
    assert node.stored.messages


@pytest.mark.parametrize(
    ("failing", "tries"), [(False, 5), (True, 1)], ids=["25 seconds for a slow route", "5 for one that fails"]
)
@in_simulated_time
async def test_deliveries_end_before_the_lock_expires(failing, tries):
    known = waiting(*(replace(WARNING, id=f"<{number}>") for number in range(7)))
    node = await sender(known)
    node.seconds["mail"], node.errors = 5, {"mail": DOWN} if failing else {}
    assert await steps(node, 0) == tries


@in_simulated_time
async def test_a_new_outage_is_sent_while_another_route_hangs():
    node = await sender(waiting(WARNING), to=("mail", "hook"))
    node.seconds["mail"] = 40
    await report(node, lost=[ERP])
    node.alerts.conditions.current()  # its 25 s begin
    sending = asyncio.create_task(steps(node, 15))
    await asyncio.sleep(31)
    assert [(route, message.severity) for route, message in node.tries] == [("mail", "warning"), ("hook", "error")]
    sending.cancel()
    await asyncio.wait([sending])
    assert whole_seconds() == NOW + 31


@pytest.mark.parametrize(
    ("errors", "left"),
    [({}, []), ({"hook": PartlyDelivered("full", ("ann",))}, [("hook",)])],
    ids=["accepted", "partly accepted"],
)
@in_simulated_time
async def test_a_store_that_fails_during_deliveries_repeats_no_message(errors, left):
    to = ("mail", "hook", "pager")
    node = await sender(waiting(replace(WARNING, to=to)), "b", to=to)
    node.seconds, node.errors = {"mail": 2, "hook": 3, "pager": 4}, errors
    asyncio.get_running_loop().call_later(16, node.store.faults.update, {"swap": StoreUnavailable("full")})
    await steps(node, 0, 15)
    assert (node.alerts.overview().trouble, whole_seconds()) == ("full", NOW + 19)
    node.store.faults.clear()
    assert await steps(node, 20) == 3
    assert ([message.to for message in node.stored.messages], node.alerts.overview().trouble) == (left, None)


@pytest.mark.parametrize(
    ("meanwhile", "errors", "states"),
    [
        pytest.param([WARNING], {}, {"mail": RouteState(accepted=NOW + 2)}, id="it still waits"),
        pytest.param([], {"mail": DOWN}, {}, id="another node has delivered it"),
    ],
)
@in_simulated_time
async def test_a_result_is_merged_with_what_another_node_wrote_meanwhile(meanwhile, errors, states):
    node = await sender(waiting(WARNING))
    node.seconds["mail"], node.errors = 2, errors
    sending = asyncio.create_task(steps(node, 0))
    await asyncio.sleep(1)
    await node.write(record.FILE, record.encode(Record(messages=tuple(meanwhile), outages=7)))
    assert (await sending, node.stored) == (1, Record(routes=states, outages=7))


@in_simulated_time
async def test_a_message_that_is_given_up_is_listed_while_others_wait():
    node = await sender(waiting(replace(WARNING, id="<old>", time=NOW - 86_400), WARNING))
    node.errors["mail"] = DOWN
    await steps(node, 0)
    assert sorted(await node.outcomes()) == ["given-up", "waiting"]


@pytest.mark.parametrize(("name", "tries"), [("a", 1), ("b", 0)], ids=["the first node", "the second node"])
@in_simulated_time
async def test_with_the_record_of_a_later_release_one_node_sends_once_and_writes_nothing(name, tries):
    node = await sender(name=name)
    await node.write(record.FILE, LATER)
    await report(node, lost=[ERP])
    files = dict(node.memory.files)
    await steps(node, 0, 30)
    await node.live.read()
    assert (await steps(node, 60), node.memory.files) == (tries, files)


@in_simulated_time
async def test_a_node_follows_each_failed_try_of_a_later_release_on_each_route():
    node = await sender(waiting(replace(OUTAGE, to=("chat", "mail"))), to=("chat", "mail"))
    node.report("b", values(NOW, versions={"pathfleet": "90.0.0"}))

    async def fails_there(route, second):
        await node.write(record.FILE, record.encode(outbox.refused(node.stored, route, "timeout", NOW, OUTAGE.id)))
        await steps(node, second, second + 1)

    await fails_there("chat", 4)
    node.errors["mail"] = DOWN
    await fails_there("mail", 15)
    del node.errors["mail"]
    await fails_there("mail", 60)
    assert [route for route, _ in node.tries] == ["chat", "mail", "mail"]
    assert node.stored.messages == ()


@in_simulated_time
async def test_a_node_follows_the_record_again_after_a_downgrade():
    node = await sender()
    await node.write(record.FILE, LATER)
    await steps(node, 0)
    await node.write(record.FILE, record.encode(waiting(WARNING)))
    assert await steps(node, 5) == 1


@pytest.mark.parametrize(("content", "copies"), [(b"{", 1), (b"{}", 0)], ids=["damaged", "sound"])
@in_simulated_time
async def test_a_damaged_record_is_kept_aside(content, copies):
    node = await sender()
    await node.write(record.FILE, content)
    await steps(node, 0)
    assert [file.content for name, file in node.memory.files.items() if ".damaged-" in name] == [content] * copies


@pytest.mark.parametrize("was_read", [True, False], ids=["a running agent", "a new agent"])
@in_simulated_time
async def test_with_damaged_routes_an_agent_keeps_those_that_it_has_read(was_read):
    node = await sender()
    if was_read:
        await steps(node, 0)
    await node.write(routes.FILE, b"{")
    await node.write(record.FILE, record.encode(waiting(WARNING)))
    assert await steps(node, 5) == was_read
    assert (node.alerts.overview().trouble is None) is was_read
    assert node.alerts.known_routes() == ({"mail": Route("test://mail")} if was_read else None)


@pytest.mark.parametrize(("ahead", "tries"), [(0, 1), (300, 0)], ids=["the same time", "5 minutes off"])
@in_simulated_time
async def test_a_node_with_a_wrong_clock_leaves_the_alerts_to_the_others(ahead, tries):
    node = await sender(waiting(WARNING), "node1", nodes=())
    for second in (-1, 0):
        for name, offset in {"node1": 0, "node2": ahead, "node3": ahead}.items():
            node.report(name, san().values(name, NOW + second + offset))
        await node.live.read()
    assert await steps(node, 0) == tries


@pytest.mark.parametrize(
    ("api", "name", "cluster"),
    [("https://a.example", "prod", "prod"), (None, None, "cluster of a")],
    ids=["known", "unknown"],
)
@in_simulated_time
async def test_a_message_has_the_name_of_the_cluster_and_a_link_to_its_sender(api, name, cluster):
    node = await sender()
    await report(node, lost=[ERP], api=api)
    node.live.name = name
    await steps(node, 0, 30)
    ((_, message),) = node.tries
    links = [word.partition("&")[0] for word in message.text.split() if "/#/" in word]
    incident = f"https://a.example/#/history?id=luns-failed%3A{ERP}"
    assert (message.cluster, links) == (cluster, [incident] if api else [])


@in_simulated_time
async def test_an_alert_that_is_dropped_from_the_record_keeps_its_start():
    node = await sender()
    await report(node, lost=[SPARE])
    await steps(node, 0)
    await node.write(record.FILE, None)
    assert (await steps(node, 59), await steps(node, 60)) == (0, 1)


@pytest.mark.parametrize(
    ("age", "stopped", "is_online", "ends"),
    [
        pytest.param(0, False, True, True, id="it reports"),
        pytest.param(180, False, True, True, id="its report is almost stale"),
        pytest.param(181, False, True, False, id="its report is stale"),
        pytest.param(60, True, True, False, id="its agent has stopped"),
        pytest.param(0, False, False, False, id="it is offline"),
    ],
)
@in_simulated_time
async def test_the_silence_of_a_node_without_multipathd_ends_with_a_current_report(age, stopped, is_online, ends):
    node = await sender(Record({"silence": replace(ALERT, kind="report", severity="warning", nodes=("b",))}))
    own_key = values(NOW - age, multipathd="not-running", stopped=stopped)["pathfleet"]
    node.report("b", {"pathfleet": own_key})
    if not is_online:
        del node.memory.seen["b"]
    await node.live.read()
    await steps(node, 0)
    assert bool(node.stored.alerts["silence"].absent_since) is ends


@pytest.mark.parametrize(
    ("senders", "turn"), [(None, 150), (["b", "c"], 120)], ids=["the second node", "the first sender"]
)
@in_simulated_time
async def test_a_store_that_rejects_writes_from_the_start_is_reported_in_turn(senders, turn):
    node = await sender(name="b", to=("hook", "mail"), senders=lambda: senders)
    node.errors["mail"] = PartlyDelivered("full", ("ann",))
    node.live.heartbeat(StoreUnavailable("full"))
    assert (await steps(node, 0, turn - 1), await steps(node, turn)) == (0, 2)
    node.set_store(works=True)
    await steps(node, turn + 1, turn + 20)
    assert [(entry.route, entry.outcome) for entry in await node.listed()] == [("hook", "sent"), ("mail", "partly")]


@pytest.mark.parametrize(
    ("errors", "state"), [({}, "reported"), ({"mail": DOWN}, "waiting")], ids=["accepted", "refused"]
)
@in_simulated_time
async def test_without_the_store_the_overview_has_its_alert_and_the_last_known_routes(errors, state):
    node = await sender(nodes="a")
    await steps(node, 0)
    node.errors = errors
    node.set_store(works=False)
    assert await steps(node, 0, 120) == 1
    shown = await node.alerts.current()
    assert (shown.trouble, shown.unread) == ("the cluster store does not work", False)
    assert [alert.state for alert in shown.alerts if alert.id == "store"] == [state]
    assert [route.error for route in shown.routes] == ["down" if errors else None]


@in_simulated_time
async def test_the_overview_says_what_the_agent_has_not_read():
    node = Sender()
    await node.alerts.step()
    assert node.alerts.overview().trouble == "the agent has not read the cluster store yet"
    node.set_store(works=False)
    shown = await node.alerts.current()
    assert (shown.trouble, shown.unread) == ("cannot read the routes: the cluster store is not open", True)


@in_simulated_time
async def test_the_current_overview_does_not_wait_for_the_next_step():
    node = await sender()
    await steps(node, 0)
    await node.write(record.FILE, record.encode(waiting(WARNING)))
    await report(node, lost=[ERP])
    shown = await node.alerts.current()
    assert [(route.name, route.waiting) for route in shown.routes] == [("mail", 1)]
    assert (shown.trouble, shown.rollout) == (None, None)


@pytest.mark.parametrize(
    ("is_proxmox", "url", "suggested"),
    [(True, "test://mail", "proxmox:"), (True, "proxmox:", None), (False, "test://mail", None)],
    ids=["not added", "added", "another platform"],
)
@in_simulated_time
async def test_the_notifications_of_proxmox_are_suggested_until_they_are_a_route(is_proxmox, url, suggested):
    node = await sender()
    await node.write(routes.FILE, routes.encode({"one": Route(url)}))
    node.store.is_proxmox = is_proxmox
    assert (await node.alerts.current()).suggested == suggested


@in_simulated_time
async def test_waiting_and_muted_alerts_do_not_count_as_reported():
    alerts = {"open": ALERT, "waiting": replace(ALERT, message=None), "muted": replace(ALERT, muted=NOW)}
    node = await sender(Record(alerts), "b")
    await steps(node, 0)
    assert [*node.alerts.reported()] == ["open"]


@in_simulated_time
async def test_a_cluster_without_routes_writes_no_record():
    node = await sender(to=())
    await report(node, lost=[ERP])
    await steps(node, 0, 30)
    assert not node.memory.files


@in_simulated_time
async def test_a_route_that_is_removed_while_the_store_fails_holds_back_no_other():
    node = await sender(to=("hook", "mail"))
    node.live.heartbeat(StoreUnavailable("full"))
    await steps(node, 0, 90)
    await node.write(routes.FILE, routes.encode({"mail": Route("test://mail")}))

    assert await steps(node, 120) == 1
    assert node.alerts.store_failure.accepted == ("mail",)
