"""Which messages are tried when, and what a route that fails loses."""

from __future__ import annotations

from itertools import pairwise
from random import Random

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts import record, routes
from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.follow import Now, follow
from pathfleet.core.alerts.overview import overview
from pathfleet.core.alerts.record import RETRY_SECONDS, Item, Message, Record
from pathfleet.core.alerts.routes import LOCAL_ROOT, Route
from pathfleet.errors import Malformed
from pathfleet.store import FILE_LIMIT

FIRST = Message("<1>", "begin", "error", 1000, "down", "text", ("a", "b"))
SECOND = replace(FIRST, id="<2>", event="end", about="<1>")


def test_each_route_gets_its_messages_in_order() -> None:
    known = Record(messages=(FIRST, SECOND))
    assert record.due(known, 1000) == {"a": FIRST, "b": FIRST}
    known = record.accepted(known, "a", "<1>", 1001)
    assert {route: each.id for route, each in record.due(known, 1001).items()} == {"a": "<2>", "b": "<1>"}
    for route, message in (("a", "<2>"), ("b", "<1>"), ("b", "<2>")):
        known = record.accepted(known, route, message, 1002)
    assert known.messages == ()


def test_a_route_that_fails_is_tried_for_a_day_with_growing_intervals() -> None:
    known, now, tries = Record(messages=(replace(FIRST, to=("a",)),)), 1000, []
    while known.messages:
        if "a" in record.due(known, now):
            tries.append(now)
            known = record.refused(known, "a", "refused", now)
        now += 10
    pauses = [later - earlier for earlier, later in pairwise(tries)]
    assert pauses == sorted(pauses)
    assert (pauses[0], pauses[-1]) == (30, 1800)
    assert RETRY_SECONDS <= tries[-1] - 1000 <= RETRY_SECONDS + 1800
    state = known.routes["a"]
    assert (state.failing, state.error, state.lost) == (1000, "refused", 1)
    assert record.accepted(known, "a", "<1>", now).routes["a"].failing is None


def told(name, event, time, *keys):
    items = tuple(Item(key, key, "array", "error", f"{key} is down") for key in keys)
    return Message(name, event, "error", time, f"[c] error: {keys[0]}", "VM 1", ("a",), None, keys[0], "c", items)


def test_a_refused_message_holds_back_no_other() -> None:
    known = record.refused(Record(messages=(told("1", "begin", 10, "x"),)), "a", "too long", 10, "1")
    assert record.due(known, 11) == {}
    known = replace(known, messages=(*known.messages, told("2", "begin", 11, "y")))
    assert record.due(known, 11)["a"].id == "2"
    known = record.accepted(known, "a", "2", 11)
    (entry,) = overview((), known, {"a": Route("x://y")}).routes
    assert (entry.failing, entry.error, entry.waiting) == (10, "too long", 1)


def test_a_route_that_works_again_gets_a_beginning_before_its_end() -> None:
    known = record.refused(Record(messages=(told("1", "begin", 10, "x"),)), "a", "down", 10, "1")
    known = replace(known, messages=(*known.messages, told("2", "end", 20, "x")))
    assert record.due(known, 20)["a"].id == "1"
    assert record.due(record.refused(known, "a", "down", 20, "1"), 20)["a"].id == "2"


def test_a_beginning_that_its_end_passed_tells_its_harm_and_opens_nothing() -> None:
    both = replace(told("1", "begin", 10, "x", "y"), to=("a", "b"))
    known = Record(messages=(both, told("2", "end", 20, "x"), told("3", "end", 30, "y")))
    known = record.accepted(known, "a", "2", 30)
    late = record.due(known, 30)["a"]
    assert (late.event, late.title, late.key, len(late.alerts)) == ("begin", "[c] error: y is down", "y", 1)
    known = record.accepted(known, "a", "3", 30)
    late = record.due(known, 30)["a"]
    assert (late.event, late.title, late.key, late.alerts) == ("end", "[c] Outdated: y is down", "", ())
    assert late.text.endswith("VM 1")
    assert record.due(known, 30)["b"] == replace(both, to=("b",))


@pytest.mark.parametrize("seed", range(100))
def test_whatever_a_route_refuses_its_reader_ends_with_the_open_alerts(seed) -> None:
    random, known, is_open, read, last = Random(seed), Record(), set(), set(), {}
    for now in range(10, 9000, 10):
        if now < 1500 and random.random() < 0.2:
            event = random.choice(("begin", "end"))
            if keys := [key for key in "wxyz" if (key in is_open) == (event == "end") and random.random() < 0.6]:
                is_open ^= {*keys}
                known = replace(known, messages=(*known.messages, told(str(now), event, now, *keys)))
        while message := record.due(known, now).get("a"):
            if now < 3000 and random.random() < 0.7:
                known = record.refused(known, "a", "no", now, message.id)
                continue
            known = record.accepted(known, "a", message.id, now)
            for item in message.alerts:
                assert last.get(item.key, 0) < message.time
                last[item.key] = message.time
                (read.add if message.event == "begin" else read.discard)(item.key)
    assert (read, known.messages, record.failing_routes(known)) == (is_open, (), ())


def test_a_route_is_a_problem_after_three_minutes_and_a_loss_until_a_test() -> None:
    known = Record(messages=(told("1", "begin", 10, "x"),))
    for now in (10, 40, 100):
        known = record.refused(known, "a", "no", now)
        assert record.failing_routes(known) == ()
    known = record.refused(known, "a", "no", 220)
    assert record.failing_routes(known) == (("a", "its last refusal: no"),)
    known = record.accepted(record.refused(known, "a", "no", 90_000), "a", "2", 90_001)
    assert record.failing_routes(known) == (("a", "it lost 1 message"),)
    assert record.failing_routes(record.tested(known, "a", 90_002)) == ()


def test_a_message_that_a_working_route_keeps_refusing_becomes_brief() -> None:
    long = replace(told("1", "begin", 10, "x"), text="error: VM 1\n\nDetails:\n\n" + "x" * 900)
    known = record.accepted(record.refused(Record(messages=(long,)), "a", "no", 10), "a", "2", 11)
    for now in range(2000, 10_000, 2000):
        assert record.due(known, now)["a"] == long
        known = record.refused(known, "a", "no", now)
    assert record.due(known, 12_000)["a"].text == "error: VM 1\nShortened; see `pathfleet alerts list`."


def test_a_thousand_silent_nodes_fit_and_keep_their_keys() -> None:
    nodes = [f"compute-{number:04}.rack12.example.com" for number in range(1000)]
    silent = (
        Condition(f"report:{n}", "report", "error", f"{n} does not report", "", "", 1, nodes=(n,)) for n in nodes
    )
    now = Now(1000, tuple(silent), {"a": Route("x://y")})
    told = follow(Record(), now)
    content = record.encode(told)
    assert len(content) <= FILE_LIMIT
    known = record.decode(content)
    for time in (2000, 3000):
        known = follow(known, replace(now, time=time, conditions=()))
    begin, end = known.messages
    assert (begin.event, end.event) == ("begin", "end")
    assert {each.key for each in end.alerts} == {each.key for each in told.messages[0].alerts}


def test_more_problems_than_the_record_holds_are_still_sent_and_end() -> None:
    def step(time, conditions):
        nonlocal known
        content = record.encode(follow(replace(known, messages=()), Now(time, conditions, {"a": Route("x://y")})))
        assert len(content) <= FILE_LIMIT
        known = record.decode(content)
        return known.messages

    known = Record()
    ports = tuple(
        Condition(
            f"initiator:{node}/{port}", "initiator", "warning", f"Port {port} on {node} is down", "", "", 1, (node,)
        )
        for node in (f"compute-{number:04}.rack12.example.com" for number in range(1000))
        for port in (f"0x2100000e1ed0a1b{number}" for number in range(3))
    )
    array = Condition("array:1", "array", "error", "Array 1 is down", "", "", 1500)
    assert [each.event for each in step(1000, ports)] == ["begin"]
    assert not step(1200, ports)
    (message,) = step(1500, (*ports, array))
    assert message.severity == "error"
    assert "Array 1 is down" in message.text
    assert {each.state for each in overview((*ports, array), known, {}).alerts} == {"reported"}
    later = [each for time in range(2000, 2500, 100) for each in step(time, (array,))]
    assert [each.title for each in later if each.event == "begin"] == ["Array 1 is down"]
    assert [*known.alerts] == ["array:1"]


def test_a_removed_route_leaves_nothing_behind() -> None:
    known = record.refused(Record(messages=(FIRST,)), "a", "refused", 1000)
    left = record.of_routes(known, {"b": Route("x://y")})
    assert (left.messages[0].to, left.routes) == (("b",), {})
    assert record.of_routes(left, {}).messages == ()


def test_the_record_survives_encoding_and_garbage_is_an_empty_one() -> None:
    known = record.refused(Record(messages=(FIRST,), outages=2), "a", "refused", 1000)
    assert record.decode(record.encode(known)) == known
    assert record.decode(None) == record.decode(b"[") == Record()


def test_a_full_record_loses_its_oldest_messages() -> None:
    long = [replace(FIRST, id=f"<{number}>", text="x" * 10_000) for number in range(100)]
    known = record.decode(record.encode(Record(messages=tuple(long))))
    kept = known.messages
    assert known.routes["a"].lost == 100 - len(kept)
    assert 30 < len(kept) < 42
    assert kept[-1] == long[-1]


@pytest.mark.parametrize(
    ("url", "shown"),
    [
        ("mailtos://me:s3cret@mail.example.com:587?to=ops@example.com", "mailtos://mail.example.com:587…"),
        ("json://localhost:8080/s3cret?token=s3cret", "json://localhost:8080…"),
        ("slack://T1JJ3s3cret/A1BRTs3cret/#ops", "slack://…"),
        ("tgram://12345:s3cret/678", "tgram://…"),
        ("ntfy://s3cret", "ntfy://…"),
        ("json://user:s3c@ret@hooks.example.com", "json://hooks.example.com…"),
        ("pagerduty://s3cret.with.dots@key.with.dots", "pagerduty://…"),
        (LOCAL_ROOT, LOCAL_ROOT),
        ("s3cret", "…"),
    ],
)
def test_a_route_is_shown_without_its_secrets(url: str, shown: str) -> None:
    assert Route(url).target == shown


def test_invalid_routes_are_an_error_without_their_content() -> None:
    with pytest.raises(Malformed) as failure:
        routes.decode(b'{"routes":{"a":{"url":7,"x":"s3cret"}}}')
    assert "s3cret" not in f"{failure.value!r} {failure.value.__context__!r}" or failure.value.__suppress_context__
    assert routes.decode(routes.encode({"a": Route("x://y")})) == {"a": Route("x://y")}
    assert routes.encode({}) is None
