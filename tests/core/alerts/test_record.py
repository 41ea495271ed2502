"""Which messages are tried when, and what a route that fails loses."""

from __future__ import annotations

from itertools import pairwise
from random import Random

import msgspec
import pytest

from pathfleet.core.alerts import outbox, record, routes
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.overview import overview
from pathfleet.core.alerts.record import Alert, Item, Message, Record, Refusal, RouteState
from pathfleet.core.alerts.routes import LOCAL_ROOT, Route
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.text.length import Outline
from pathfleet.errors import Malformed
from pathfleet.store import FILE_LIMIT
from tests.core.alerts.made_up import made_up, replace

FIRST = Message("<1>", "begin", "error", 1000, "down", "text", ("a", "b"), topic="down")
SECOND = replace(FIRST, id="<2>", event="end", about="<1>")


def test_each_route_gets_its_messages_in_order() -> None:
    known = Record(messages=(FIRST, SECOND))
    assert outbox.due(known, 1000) == {"a": FIRST, "b": FIRST}
    known = outbox.accepted(known, "a", "<1>", 1001)
    assert {route: each.id for route, each in outbox.due(known, 1001).items()} == {"a": "<2>", "b": "<1>"}
    for route, message in (("a", "<2>"), ("b", "<1>"), ("b", "<2>")):
        known = outbox.accepted(known, route, message, 1002)
    assert known.messages == ()


def test_a_route_that_fails_is_tried_for_a_day_with_growing_intervals() -> None:
    known, now, tries = Record(messages=(replace(FIRST, to=("a",)),)), 1000, []
    while known.messages:
        if "a" in outbox.due(known, now):
            tries.append(now)
            known = outbox.refused(known, "a", "refused", now)
        now += 10
    pauses = [later - earlier for earlier, later in pairwise(tries)]
    assert pauses == sorted(pauses)
    assert (pauses[0], pauses[-1]) == (30, 1800)
    assert outbox.RETRY_SECONDS <= tries[-1] - 1000 <= outbox.RETRY_SECONDS + 1800
    state = known.routes["a"]
    assert (state.failing, state.error, state.lost) == (1000, "refused", 1)
    assert outbox.accepted(known, "a", "<1>", now).routes["a"].failing is None


def told(name, event, time, *keys):
    items = tuple(Item(key, key, "array", "error", f"{key} is down") for key in keys)
    return Message(
        name, event, "error", time, f"[c] error: {keys[0]}", "VM 1", ("a",), None, keys[0], "c", items, keys[0]
    )


def test_a_refused_message_holds_back_no_other() -> None:
    known = outbox.refused(Record(messages=(told("1", "begin", 10, "x"),)), "a", "too long", 10, "1")
    assert outbox.due(known, 11) == {}
    known = replace(known, messages=(*known.messages, told("2", "begin", 11, "y")))
    assert outbox.due(known, 11)["a"].id == "2"
    known = outbox.accepted(known, "a", "2", 11)
    (entry,) = overview((), known, {"a": Route("x://y")}).routes
    assert (entry.failing, entry.error, entry.waiting) == (10, "too long", 1)


def test_a_route_that_works_again_gets_a_beginning_before_its_end() -> None:
    known = outbox.refused(Record(messages=(told("1", "begin", 10, "x"),)), "a", "down", 10, "1")
    known = replace(known, messages=(*known.messages, told("2", "end", 20, "x")))
    assert outbox.due(known, 20)["a"].id == "1"
    assert outbox.due(outbox.refused(known, "a", "down", 20, "1"), 20)["a"].id == "2"


X, Y = (Item(key, key, "array", "error", f"{key} is down", cause=key) for key in "xy")
PAGE = replace(told("1", "begin", 10, "x"), alerts=(X,))
ROW = Alert("x is down", "array", "error", 10, message="1", items=PAGE.alerts)
END = told("2", "end", 80, "x")
DOWNGRADE = replace(END, event="begin", severity="warning", alerts=(replace(X, severity="warning"),))


def retried(page: Message, rows: dict[str, Alert], *later: Message) -> Message:
    known = outbox.refused(Record(rows, (page, *later)), "a", "down", 10, page.id)
    return outbox.due(known, 90)["a"]


@pytest.mark.parametrize(
    ("rows", "later"), [({}, [END]), ({}, [DOWNGRADE]), ({"x": replace(ROW, severity="warning")}, [])]
)
def test_a_page_whose_end_waits_behind_it_is_outdated_and_still_pages(rows, later) -> None:
    late = retried(PAGE, rows, *later)
    assert (late.title, late.event, late.key, late.alerts) == ("[c] Outdated: x", "begin", "x", PAGE.alerts)


@pytest.mark.parametrize("row", [replace(ROW, absent_since=20), replace(ROW, milder_since=20)])
def test_a_page_says_that_it_is_late_but_is_not_outdated_while_its_outage_can_return(row) -> None:
    late = retried(PAGE, {"x": row})
    assert late.text.startswith("This message is late. The outage seems to be over")
    assert replace(late, text=PAGE.text) == PAGE


@pytest.mark.parametrize(
    ("page", "rows", "later"),
    [
        pytest.param(PAGE, {"x": ROW}, (), id="it goes on"),
        pytest.param(PAGE, {"x": ROW}, (END,), id="it is back"),
        pytest.param(PAGE, {"y": replace(ROW, items=(), message=None)}, (END,), id="it has another cause"),
        pytest.param(PAGE, {}, (), id="its end is unknown"),
        pytest.param(replace(PAGE, alerts=(X, Y)), {}, (END,), id="only one of two has ended"),
        pytest.param(replace(PAGE, alerts=(replace(X, kind="io-failed", cause=None),)), {}, (END,), id="failed I/O"),
    ],
)
def test_a_late_page_is_unchanged_unless_its_harm_is_over(page, rows, later) -> None:
    assert retried(page, rows, *later) == page


def test_a_route_that_works_again_gets_the_end_of_flapping_before_the_failure_of_the_same_port() -> None:
    known = outbox.refused(Record(messages=(told("1", "end", 10, "unsteady:host-port:x"),)), "a", "down", 10, "1")
    known = replace(known, messages=(*known.messages, told("2", "begin", 20, "host-port:x")))
    assert outbox.due(known, 20)["a"].id == "1"
    assert outbox.due(outbox.refused(known, "a", "down", 20, "1"), 20)["a"].id == "2"


def test_a_beginning_that_its_end_passed_tells_its_harm_and_opens_nothing() -> None:
    both = replace(told("1", "begin", 10, "x", "y"), to=("a", "b"))
    known = Record(messages=(both, told("2", "end", 20, "x"), told("3", "end", 30, "y")))
    known = outbox.accepted(known, "a", "2", 30)
    late = outbox.due(known, 30)["a"]
    assert (late.event, late.title, late.key, len(late.alerts)) == ("begin", "[c] error: y is down", "y", 1)
    known = outbox.accepted(known, "a", "3", 30)
    late = outbox.due(known, 30)["a"]
    assert (late.event, late.title, late.key, late.alerts) == ("end", "[c] Outdated: y is down", "", ())
    assert late.text.endswith("VM 1")
    assert outbox.due(known, 30)["b"] == replace(both, to=("b",))


@pytest.mark.parametrize("seed", range(100))
def test_whatever_a_route_refuses_its_reader_ends_with_the_open_alerts(seed) -> None:
    random, known, is_open, read, last = Random(seed), Record(), set(), set(), {}
    for now in range(10, 9000, 10):
        if now < 1500 and random.random() < 0.2:
            event = random.choice(("begin", "end"))
            if keys := [key for key in "wxyz" if (key in is_open) == (event == "end") and random.random() < 0.6]:
                is_open ^= {*keys}
                known = replace(known, messages=(*known.messages, told(str(now), event, now, *keys)))
        while message := outbox.due(known, now).get("a"):
            if now < 3000 and random.random() < 0.7:
                known = outbox.refused(known, "a", "no", now, message.id)
                continue
            known = outbox.accepted(known, "a", message.id, now)
            for item in message.alerts:
                assert last.get(item.key, 0) < message.time
                last[item.key] = message.time
                (read.add if message.event == "begin" else read.discard)(item.key)
    assert (read, known.messages, record.failing_routes(known)) == (is_open, (), ())


def test_a_route_is_a_problem_after_three_minutes_and_a_loss_until_a_test() -> None:
    known = Record(messages=(told("1", "begin", 10, "x"),))
    for now in (10, 40, 100):
        known = outbox.refused(known, "a", "no", now)
        assert record.failing_routes(known) == ()
    known = outbox.refused(known, "a", "no", 220)
    assert record.failing_routes(known) == (("a", "its last refusal: no"),)
    known = outbox.accepted(outbox.refused(known, "a", "no", 90_000), "a", "2", 90_001)
    assert record.failing_routes(known) == (("a", "it lost 1 message"),)
    assert record.failing_routes(record.tested(known, "a", 90_002)) == ()


def test_a_message_that_a_working_route_keeps_refusing_becomes_brief() -> None:
    long = replace(told("1", "begin", 10, "x"), text="error: VM 1\n\nDetails:\n\n" + "x" * 900, outline=Outline(1))
    known = outbox.accepted(outbox.refused(Record(messages=(long,)), "a", "no", 10), "a", "2", 11)
    for now in range(2000, 10_000, 2000):
        assert outbox.due(known, now)["a"] == long
        known = outbox.refused(known, "a", "no", now)
    assert outbox.due(known, 12_000)["a"].text == "error: VM 1\nShortened; see `pathfleet status`."


def test_a_thousand_silent_nodes_fit_and_keep_their_keys() -> None:
    nodes = [f"compute-{number:04}.rack12.example.com" for number in range(1000)]
    silent = (made_up(f"report:{n}", "report", "error", f"{n} does not report", "", "", 1, nodes=(n,)) for n in nodes)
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
        made_up(
            f"initiator:{node}/{port}", "initiator", "warning", f"Port {port} on {node} is down", "", "", 1, (node,)
        )
        for node in (f"compute-{number:04}.rack12.example.com" for number in range(1000))
        for port in (f"0x2100000e1ed0a1b{number}" for number in range(3))
    )
    array = made_up("array:1", "array", "error", "Array 1 is down", "", "", 1500)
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
    known = outbox.refused(Record(messages=(FIRST,)), "a", "refused", 1000)
    left = outbox.without_removed_routes(known, {"b": Route("x://y")})
    assert (left.messages[0].to, left.routes) == (("b",), {})
    assert outbox.without_removed_routes(left, {}).messages == ()


@pytest.mark.parametrize(("waiting", "informed"), [((FIRST,), ("b",)), ((), ("a", "b"))], ids=["waits", "accepted"])
def test_a_removed_route_counts_as_informed_only_if_it_accepted_the_message(waiting, informed):
    alert = Alert("LUN w has failed", "luns-failed", "error", 10, ("a",), message=FIRST.id, to=("a", "b"))
    known = Record({"lun:w": alert}, messages=waiting, routes={"a": RouteState()})
    assert outbox.without_removed_routes(known, {"b": Route("x://y")}).alerts["lun:w"].to == informed


def test_the_record_survives_encoding_and_garbage_is_an_empty_one() -> None:
    known = outbox.refused(Record(messages=(FIRST,), outages=2), "a", "refused", 1000)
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


def after_refusals(message, *times, error="no"):
    known = Record(messages=(message,))
    for now in times:
        known = outbox.refused(known, "a", error, now)
    return known


@pytest.mark.parametrize(
    ("wait", "is_due"),
    [(0, True), (1, False), (33 * 60, False), (33 * 60 + 1, True)],
    ids=["at its time", "a second early", "a clock three minutes ahead", "a clock further ahead"],
)
def test_a_refused_message_waits_unless_a_wrong_clock_has_set_its_time(wait, is_due):
    state = RouteState(refused={FIRST.id: Refusal(1000, 1000, 9, next_try=2000 + wait)})
    assert ("a" in outbox.due(Record(messages=(FIRST,), routes={"a": state}), 2000)) is is_due


@pytest.mark.parametrize(
    ("error", "tries", "length", "is_due_at_once", "is_brief"),
    [
        pytest.param("status: 413", 1, 501, True, True, id="too long for HTTP"),
        pytest.param("552 5.3.4 too big", 1, 501, True, True, id="too long for SMTP"),
        pytest.param("status: 413", 1, 500, False, False, id="short already"),
        pytest.param("status: 413", 2, 501, False, True, id="the brief form is refused too"),
        pytest.param("status: 400", 1, 501, False, False, id="invalid once"),
        pytest.param("status: 400", 2, 501, True, True, id="invalid twice"),
        pytest.param("status: 503", 9, 501, False, False, id="the server is down"),
    ],
)
def test_a_message_that_is_too_long_is_sent_again_in_brief(error, tries, length, is_due_at_once, is_brief):
    known = after_refusals(replace(FIRST, text="x" * length), *[1000] * tries, error=error)
    assert ("a" in outbox.due(known, 1000)) is is_due_at_once
    assert ("Shortened" in outbox.due(known, 9000)["a"].text) is is_brief


def test_a_brief_message_uses_all_500_characters():
    message = replace(FIRST, text=f"{'x' * 465}\n\nDetails:\n\n{'y' * 99}", outline=Outline(1))
    assert len(outbox.due(after_refusals(message, 1000, error="413"), 1000)["a"].text) == 500


def test_a_further_try_leaves_out_all_receivers_that_have_the_message():
    known = Record(messages=(FIRST,))
    for receiver in ("ann", "bob"):
        known = outbox.refused(known, "a", "no", 1000, reached=[receiver])
    assert {route: due.reached for route, due in outbox.due(known, 2000).items()} == {"a": ("ann", "bob"), "b": ()}


def test_only_the_tries_of_messages_that_are_due_count():
    known = after_refusals(FIRST, 1000, 1030)
    assert (outbox.tries(known, 1089), outbox.tries(known, 1090)) == (0, 2)


def test_a_refused_message_is_tried_at_once_only_after_the_first_success_of_its_route():
    known = outbox.accepted(after_refusals(FIRST, 1000), "a", "other", 1001)
    assert "a" in outbox.due(known, 1001)
    known = outbox.accepted(outbox.refused(known, "a", "no", 1001), "a", "third", 1002)
    assert "a" not in outbox.due(known, 1002)


def test_a_successful_test_sends_the_waiting_messages_at_once():
    known = record.tested(after_refusals(FIRST, 1000), "a", 1001)
    assert (outbox.due(known, 1001)["a"], known.routes["a"].error) == (FIRST, "no")


@pytest.mark.parametrize(
    ("refused", "counted"),
    [
        pytest.param({}, (500, 3, 1120), id="no message has them"),
        pytest.param({SECOND.id: Refusal(500, 530, 2)}, (1000, 1, 1030), id="the tries were for another message"),
    ],
)
def test_the_tries_of_a_failing_route_count_for_its_first_refused_message(refused, counted):
    known = Record(messages=(FIRST, SECOND), routes={"a": RouteState(failing=500, tries=2, refused=refused)})
    state = outbox.refused(known, "a", "no", 1000).routes["a"]
    own = state.refused[FIRST.id]
    assert (own.since, own.tries, own.next_try) == counted
    assert (state.tries, state.next_try) == (3, own.next_try)


@pytest.mark.parametrize(("age", "lost"), [(86_399, 0), (86_400, 1)], ids=["a second less", "a day"])
def test_a_message_is_lost_after_a_day(age, lost):
    assert after_refusals(FIRST, FIRST.time + age).routes["a"].lost == lost


@pytest.mark.parametrize(("route", "message"), [("a", "other"), ("c", FIRST.id)], ids=["message", "route"])
def test_a_refusal_does_not_count_for_another_message_or_route(route, message):
    known = outbox.refused(Record(messages=(FIRST,)), route, "413", 99_999, message)
    assert (known.messages, known.routes[route].lost) == ((FIRST,), 0)


@pytest.mark.parametrize(
    ("state", "why"),
    [
        pytest.param(RouteState(tries=9, refused={"1": Refusal(100, 279)}), None, id="many tries in a short time"),
        pytest.param(RouteState(refused={"1": Refusal(100, 280)}), "its last refusal: no", id="three minutes"),
        pytest.param(RouteState(tries=3), None, id="three tries of an older release"),
        pytest.param(RouteState(tries=4), "its last refusal: no", id="four tries of an older release"),
        pytest.param(RouteState(tries=4, lost=2), "it lost 2 messages; its last refusal: no", id="also losses"),
    ],
)
def test_the_warning_about_a_route_has_its_reasons(state, why):
    assert dict(record.failing_routes(Record(routes={"a": replace(state, error="no")}))).get("a") == why


def overtaken(earlier, later):
    """Return what a route still gets of a message after it has accepted a later one."""
    return outbox.due(outbox.accepted(Record(messages=(earlier, later)), "a", later.id, 2000), 2000).get("a")


BEGIN, REMINDER, END = (told(event, event, 10, "x") for event in ("begin", "reminder", "end"))


@pytest.mark.parametrize(
    ("earlier", "later", "title"),
    [
        pytest.param(BEGIN, REMINDER, BEGIN.title, id="a reminder confirms it"),
        pytest.param(BEGIN, told("2", "end", 20, "y"), BEGIN.title, id="another alert ends"),
        pytest.param(BEGIN, replace(END, to=("b",)), BEGIN.title, id="its end is for another route"),
        pytest.param(replace(BEGIN, to=("b",)), END, None, id="it is for another route"),
        pytest.param(REMINDER, END, None, id="a late reminder is dropped"),
        pytest.param(FIRST, SECOND, "Outdated: down", id="both without alerts"),
        pytest.param(FIRST, replace(FIRST, id="<3>"), "down", id="two beginnings without alerts"),
        pytest.param(FIRST, replace(SECOND, about="<3>"), "down", id="another end without alerts"),
    ],
)
def test_a_late_message_is_outdated_only_if_a_newer_one_contradicts_it(earlier, later, title):
    late = overtaken(earlier, later)
    assert (late.title if late else None) == title


@pytest.mark.parametrize(
    ("event", "more", "in_title", "in_topic"),
    [
        pytest.param("begin", {}, "error: ", "", id="a beginning"),
        pytest.param("reminder", {}, "Still open: ", "Still open: ", id="a reminder"),
        pytest.param("end", {"is_resolved": True}, "Resolved: ", "", id="a repair"),
        pytest.param("end", {}, "Closed: ", "Closed: ", id="another end"),
    ],
)
def test_a_late_message_is_about_the_alerts_that_are_left(event, more, in_title, in_topic):
    outline = Outline(places={"y": 0, "z": 1})
    late = overtaken(replace(told("1", event, 5, "y", "z", "x"), topic="y", outline=outline, **more), END)
    assert (late.title, late.topic) == (f"[c] {in_title}y is down, and 1 more", f"{in_topic}y is down, and 1 more")
    assert late.text == "This message is late. A newer one has replaced what it says about: x is down.\nVM 1"
    assert late.outline.places == {"z": 1}


ITEM = Item("key", "port:a", "port", "error", "down", ("a",), ("w",))


@pytest.mark.parametrize(("excess", "luns"), [(0, ("w",)), (1, ())], ids=["full", "over"])
def test_beyond_400_kib_a_record_drops_lists_of_luns_before_any_message(excess, luns):
    message = replace(FIRST, text="", alerts=(ITEM,))
    room = 400 * 1024 - len(record.encode(Record(messages=(message,))))
    (kept,) = record.decode(record.encode(Record(messages=(replace(message, text="x" * (room + excess)),)))).messages
    assert kept.alerts[0].luns == luns


@pytest.mark.parametrize(
    ("excess", "kept"),
    [(0, [(1, "Port"), (0, "Port"), (2, "Port")]), (1, [(0, ""), (0, "Port"), (2, "")])],
    ids=["full", "over"],
)
def test_beyond_320_kib_alerts_drop_only_what_no_decision_needs(excess, kept):
    waiting = Alert("", "port", "error", 10, down="Port")
    sent = replace(waiting, message="<1>", items=(ITEM,))
    alerts = {"sent": sent, "waiting": waiting, "wider": replace(sent, items=(ITEM, ITEM))}
    room = 320 * 1024 - len(msgspec.json.encode(alerts))
    alerts["sent"] = replace(sent, title="x" * (room + excess))
    stored = record.decode(record.encode(Record(alerts))).alerts
    assert [(len(alert.items), alert.down) for alert in stored.values()] == kept


def test_a_full_record_with_few_messages_loses_only_one():
    long = tuple(replace(FIRST, id=str(number), text="x" * 100_000) for number in range(5))
    assert record.decode(record.encode(Record(messages=long))).messages == long[1:]


def test_an_alert_without_the_newer_fields_is_not_slow():
    alert = record.decode(b'{"alerts":{"p":{"title":"t","kind":"port","severity":"error","since":1}}}').alerts["p"]
    assert not alert.is_slow


@pytest.mark.parametrize(
    ("state", "longest_pause"),
    [
        pytest.param({}, 45, id="it goes on"),
        pytest.param({"severity": "warning"}, 1800, id="it is a warning now"),
        pytest.param({"muted": 50}, 1800, id="it is acknowledged"),
        pytest.param(None, 1800, id="it has ended"),
    ],
)
def test_a_page_about_a_lasting_error_is_tried_each_minute(state, longest_pause):
    item = Item("key", "array:1", "array", "error", "title")
    page = Message("page", "begin", "error", 0, "title", "text", ("mail",), alerts=(item,))
    alert = Alert("title", "array", "error", 0, message=page.id, items=(item,))
    known = Record({} if state is None else {item.id: replace(alert, **state)}, (page,))
    for _ in range(10):
        known = outbox.refused(known, "mail", "503", 100, page.id)
    assert known.routes["mail"].refused[page.id].next_try == 100 + longest_pause
