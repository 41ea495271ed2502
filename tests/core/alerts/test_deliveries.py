"""Who got which message, and for which times that is unknown."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts import deliveries
from pathfleet.core.alerts.deliveries import Deliveries, Delivery
from pathfleet.core.alerts.record import Item, Message, Record, Refusal, RouteState

MESSAGE = Message("<1>", "begin", "error", 90, "down", "text", ("mail",))
SENT = Delivery(100, 90, "mail", "down", "begin", "error", "sent")


def results(accepted, lost=0, outages=0):
    return Record(routes={"mail": RouteState(accepted=accepted, lost=lost)}, outages=outages)


def first_file(*entries):
    """Return the file as it is written at 110, after the route accepted a message at 100."""
    return deliveries.added(None, entries, None, results(100), 110)


@pytest.mark.parametrize(
    ("nodes", "may_name"),
    [
        pytest.param(["a", "b"], True, id="it names the node"),
        pytest.param([], True, id="it names no node"),
        pytest.param(range(49), False, id="it names only others"),
        pytest.param(range(50), True, id="its list may be cut"),
    ],
)
def test_a_message_can_be_about_a_node_unless_its_whole_list_lacks_it(nodes, may_name):
    assert replace(SENT, nodes=tuple(map(str, nodes))).may_name(["a"]) is may_name


@pytest.mark.parametrize(
    "known", [Deliveries((replace(SENT, more=1),)), Deliveries(gaps=((90, 90),))], ids=["a cut message", "a gap"]
)
@pytest.mark.parametrize(
    ("start", "end", "is_complete"),
    [(0, 89, True), (0, 90, False), (90, 200, False), (91, 200, True)],
    ids=["just before", "up to it", "from it on", "just after"],
)
def test_the_list_is_complete_only_for_times_at_which_nothing_is_missing(known, start, end, is_complete):
    assert known.is_complete(start, end) is is_complete
    assert Deliveries((SENT,)).is_complete(start, end)


@pytest.mark.parametrize(
    ("outcome", "targets", "shown"),
    [
        pytest.param("sent", None, ("sent", ()), id="an ordinary server"),
        pytest.param("sent", ("ops",), ("sent", ("ops",)), id="a target"),
        pytest.param("sent", (), ("unconfirmed", ()), id="no target"),
        pytest.param("given-up", (), ("given-up", ()), id="refused"),
    ],
)
def test_a_message_is_unconfirmed_if_proxmox_takes_it_and_names_no_target(outcome, targets, shown):
    delivery = deliveries.of_message(MESSAGE, "mail", outcome, 100, targets=targets)
    assert (delivery.outcome, delivery.targets) == shown


def test_a_delivery_keeps_fifty_alerts_and_the_start_of_a_long_refusal():
    items = [Item("key", str(n), "port", "error", "", ("a",), cause="port:a" if n else None) for n in range(53)]
    delivery = deliveries.of_message(replace(MESSAGE, alerts=tuple(items)), "mail", "waiting", 100, "x" * 999)
    assert (len(delivery.problems), delivery.more, len(delivery.error)) == (50, 3, 300)
    assert (delivery.causes, delivery.nodes) == (("port:a",), ("a",))


@pytest.mark.parametrize(
    ("refused", "at_first", "at_last"),
    [
        pytest.param({}, "waiting", ("given-up", 999), id="not tried"),
        pytest.param({"<1>": Refusal(90, 90)}, "waiting", ("given-up", 999), id="refused"),
        pytest.param({"<1>": Refusal(90, 90, reached=("r",))}, "partly", ("partly", 90), id="one receiver has it"),
    ],
)
def test_a_waiting_message_is_given_up_unless_a_receiver_has_it(refused, at_first, at_last):
    record = Record(messages=(MESSAGE,), routes={"mail": RouteState(100, error="busy", refused=refused)})
    waiting, sent = deliveries.decode(first_file(SENT), record, 200).entries
    assert (waiting.outcome, waiting.error, sent) == (at_first, "busy", SENT)
    ended = deliveries.given_up(waiting, "removed", 999)
    assert (ended.outcome, ended.time, ended.error) == (*at_last, "removed")


@pytest.mark.parametrize(("record", "gaps"), [(None, ()), (Record(), ((0, 500),))], ids=["never a route", "a route"])
def test_without_the_file_the_past_is_unknown_if_there_was_a_route(record, gaps):
    assert deliveries.decode(None, record, 500) == Deliveries(gaps=gaps)


@pytest.mark.parametrize(
    ("record", "gaps"),
    [
        pytest.param(results(100), (), id="no other result"),
        pytest.param(results(300), ((110, 300),), id="a later success"),
        pytest.param(results(50), ((110, 500),), id="a success by a clock that is behind"),
        pytest.param(results(100, lost=1), ((110, 500),), id="a loss"),
        pytest.param(results(300, lost=1), ((110, 500),), id="a success and a loss"),
        pytest.param(Record(), ((110, 500),), id="a removed route"),
    ],
)
def test_results_that_the_list_lacks_are_a_gap_since_its_last_write(record, gaps):
    assert deliveries.decode(first_file(SENT), record, 500) == Deliveries((SENT,), gaps)


def test_a_reported_failure_of_the_store_is_a_gap():
    after = results(100, outages=1)
    content = deliveries.added(first_file(), (), results(100), after, 400)
    assert deliveries.decode(content, after, 500).gaps == ((110, 400),)


@pytest.mark.parametrize(
    ("new", "seconds", "is_written"),
    [([SENT], 1, True), ([], 599, False), ([], 600, True), ([], -600, True)],
    ids=["news", "no news", "ten minutes later", "the clock was set back"],
)
def test_without_news_the_file_is_written_every_ten_minutes(new, seconds, is_written):
    content = deliveries.added(None, (), None, Record(), 1000)
    assert (deliveries.added(content, new, Record(), Record(), 1000 + seconds) != content) is is_written


@pytest.mark.parametrize(
    ("excess", "kept", "gaps"), [(0, [50, 100], ()), (1, [100], ((0, 50),))], ids=["full", "over"]
)
def test_beyond_256_kib_the_oldest_deliveries_become_a_gap(excess, kept, gaps):
    old = replace(SENT, time=50, subject="")
    room = 256 * 1024 - len(first_file(old, SENT))
    known = deliveries.decode(first_file(replace(old, subject="x" * (room + excess)), SENT), results(100), 500)
    assert ([entry.time for entry in known.entries], known.gaps) == (kept, gaps)


def test_a_full_list_loses_only_a_few_deliveries_at_a_time():
    entries = [replace(SENT, time=time, subject="x" * 60_000) for time in range(5)]
    assert deliveries.decode(first_file(*entries), results(100), 500).entries == tuple(entries[1:])


def gaps_after(unlisted, pause):
    """Return the gaps after an older release sent at these times. This one writes the list `pause` seconds later."""
    content = first_file()
    for time in unlisted:
        content = deliveries.added(content, (), results(time), results(time), time + pause)
    return deliveries.decode(content, results(unlisted[-1]), 99_999).gaps


@pytest.mark.parametrize(
    ("pause", "gaps"), [(0, ((110, 300),)), (1, ((110, 200), (201, 300)))], ids=["touch", "apart"]
)
def test_gaps_with_a_second_in_common_are_one(pause, gaps):
    assert gaps_after([200, 300], pause) == gaps


@pytest.mark.parametrize(("count", "oldest"), [(50, (110, 200)), (51, (110, 300))], ids=["fifty", "one more"])
def test_the_oldest_of_more_than_fifty_gaps_are_joined(count, oldest):
    gaps = gaps_after([200 + 100 * number for number in range(count)], 10)
    assert (len(gaps), gaps[0]) == (50, oldest)


def test_a_corrected_clock_moves_all_times_of_the_list():
    def corrected(content):
        return deliveries.with_corrected_times(content, lambda time: time - 10)

    content = deliveries.added(first_file(SENT), (), results(200), results(200), 250)
    known = deliveries.decode(corrected(content), results(300), 500)
    assert known == Deliveries((replace(SENT, time=90, due=80),), ((100, 190), (240, 300)))
    assert corrected(None) is None
