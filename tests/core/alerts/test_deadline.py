"""An outage is sent in time under any cause, and pages once."""

import pytest

from pathfleet.core.alerts.deadline import (
    ImpactClock,
    Paged,
    after_relapse,
    announced_impact,
    scheduled,
    undelivered_outages,
    with_further_places,
)
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.from_problems import while_rolling
from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.outbox import due, refused
from pathfleet.core.alerts.record import Alert, Item, Message, Record
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.situation import Now
from pathfleet.core.report.examination import mark, marks
from tests.core.alerts.made_up import made_up, replace

ROUTES = {"mail": Route("mailto://z"), "pager": Route("x://y", only_errors=True)}


def outage(name, *users, **more):
    impact = Impact(frozenset([mark("a")]), frozenset(map(mark, users or ["vm"])))
    return made_up(name, "switch", "error", name, "", "", nodes=("a",), luns=("1",), cause=name, impact=impact, **more)


class Night:
    def __init__(self):
        self.record, self.time, self._clock = Record(), 1000, ImpactClock()

    def passes(self, seconds, *conditions, **more):
        for _ in range(seconds // 5):
            self.record = follow(self.record, Now(self.time, self._clock.timed(conditions, self.time), ROUTES, **more))
            self.time += 5

    def events(self, route):
        return [message.event for message in self.record.messages if route in message.to]

    def keys(self):
        return {item.key for message in self.record.messages for item in message.alerts}


def test_an_outage_whose_cause_keeps_changing_pages_once_after_20_s():
    night = Night()
    for name in "xy" * 30:
        night.passes(5, outage(name, settled=False))
    (message,) = night.record.messages
    assert message.time == 1020
    assert "The cause is not certain yet" in message.text


def last_report(*users):
    return replace(outage("last-report-failed:a", *users), kind="last-report-failed", cause=None, delay=60)


@pytest.mark.parametrize(
    ("was_paged", "last", "without_daemon", "pages"),
    [
        pytest.param(True, last_report(), "", 0, id="the same outage"),
        pytest.param(False, last_report(), "", 1, id="it was never paged"),
        pytest.param(True, last_report("vm", "other"), "", 1, id="a further user"),
        pytest.param(
            True,
            replace(last_report(), impact=Impact(frozenset(map(mark, ("a", "LUN 2"))), frozenset([mark("vm")]))),
            "",
            1,
            id="a further LUN",
        ),
        pytest.param(True, last_report(), "a", 1, id="multipathd has failed instead"),
    ],
)
def test_the_last_report_of_a_crashed_node_pages_only_with_news(was_paged, last, without_daemon, pages):
    night = Night()
    night.passes(100 if was_paged else 0, outage("first"))
    night.passes(300, last, unknown=frozenset("a"), without_daemon=frozenset(without_daemon))
    assert night.events("pager") == ["begin"] * (was_paged + pages)


def test_the_last_report_pages_before_the_outage_ends_on_the_other_nodes():
    night = Night()
    night.passes(100, replace(outage("first"), nodes=("a", "b")))
    night.passes(100, replace(outage("first"), nodes=("b",)), last_report(), unknown=frozenset("a"))
    assert night.events("pager") == ["begin"]
    night.passes(100, last_report(), unknown=frozenset("a"))
    assert night.events("pager") == ["begin", "begin", "end"]


@pytest.mark.parametrize("had_settled", [False, True])
def test_a_better_cause_updates_the_incident_without_a_page(had_settled):
    night = Night()
    night.passes(25, outage("first", settled=had_settled))
    night.passes(200, outage("better"))
    night.passes(70)
    assert (night.events("pager"), night.events("mail")) == (["begin", "end"], ["begin", "reminder", "end"])
    assert [message.title for message in night.record.messages[1:]] == ["Update: better", "Resolved: better"]
    assert len(night.keys()) == 1


@pytest.mark.parametrize("is_dropped", [False, True], ids=["alone", "an older release drops the impact"])
@pytest.mark.parametrize("users", [["vm"], []], ids=["in use", "unused"])
def test_the_second_of_two_better_causes_pages_only_if_it_outlasts_the_first(users, is_dropped):
    night, impact = Night(), Impact(frozenset([mark("a")]), frozenset(map(mark, users)))
    first, one, two = (replace(outage(name), impact=impact) for name in ("first", "one", "two"))
    night.passes(25, replace(first, settled=False))
    night.passes(100, one, two)
    if is_dropped:
        alerts = {name: replace(alert, impact="") for name, alert in night.record.alerts.items()}
        night.record = replace(night.record, alerts=alerts)
    night.passes(100, one, two)
    assert night.events("pager") == ["begin"]
    night.passes(200, two)
    messages = night.record.messages
    assert {message.about for message in messages} <= {None, *(message.id for message in messages)}
    assert night.events("pager") == ["begin", "begin", "end"]


def test_a_provisional_cause_that_returns_does_not_share_its_key_with_the_better_one():
    night = Night()
    night.passes(25, outage("first", settled=False))
    night.passes(10, outage("better"))
    night.passes(10, outage("better"), outage("first", "other"))
    assert len(night.keys()) == 2


def test_further_users_page_although_the_cause_does_not_settle():
    night = Night()
    night.passes(5, outage("x"))
    night.passes(200, outage("x", "vm", "/srv", settled=False))
    first, second = night.record.messages
    assert (second.time, second.key) == (1025, first.key)
    assert second.id != first.id


def test_a_new_outage_does_not_hide_behind_an_alert_that_is_about_to_end():
    night = Night()
    night.passes(5, outage("x"))
    night.passes(30)
    night.passes(5, outage("y", since=night.time, appeared=night.time))
    assert night.events("pager") == ["begin", "begin"]


def test_an_outage_is_not_repeated_if_a_large_record_drops_its_impact():
    night = Night()
    for _ in range(20):
        night.passes(5, outage("x", marks=("vm",)))
        night.record = replace(night.record, alerts={"x": replace(night.record.alerts["x"], impact="")})
    assert night.events("pager") == ["begin"]


@pytest.mark.parametrize(("is_used", "sent_at"), [(True, 1000), (False, 1180)])
def test_a_rollout_delays_only_an_outage_without_users(is_used, sent_at):
    night, used = Night(), outage("x")
    night.passes(200, *while_rolling([used if is_used else replace(used, impact=Impact(used.impact.places))]))
    assert [message.time for message in night.record.messages] == [sent_at]


@pytest.mark.parametrize(("has_failed_io", "titles"), [(False, ["x"]), (True, ["x", "failed", "x"])])
def test_an_outage_that_returns_is_sent_again_if_a_message_has_called_it_over(has_failed_io, titles):
    failed = made_up("io-failed:cluster", "io-failed", "error", "failed", "", "", nodes=("a",), marks=("once",))
    night, others = Night(), [failed] * has_failed_io
    night.passes(30, outage("x"))
    night.passes(30, *others)
    night.passes(25, outage("x"), *others)
    assert [message.title for message in night.record.messages] == titles


def test_times_from_a_clock_that_was_ahead_hold_back_neither_a_warning_nor_its_retry():
    night, warning = Night(), made_up("x", "host-port", "warning", "x", "", "", delay=120)
    night.time = 9000
    night.passes(5, warning)
    night.time = 1000
    night.passes(125, replace(warning, since=1000))
    assert [message.time for message in night.record.messages] == [1120]
    assert due(refused(night.record, "mail", "busy", 9000), night.time).keys() == {"mail"}


def test_the_page_ends_when_an_outage_is_an_acknowledged_warning_again():
    night = Night()
    night.passes(30, outage("x"))
    night.passes(200, replace(outage("x"), severity="warning", impact=None, muted=True))
    assert (night.events("pager"), night.events("mail")) == (["begin", "end"], ["begin", "begin"])


def test_an_old_fault_is_sent_together_with_the_new_one_that_made_it_an_outage():
    night = Night()
    night.passes(60, outage("old", appeared=100), outage("new", appeared=1000, settled=False))
    (message,) = night.record.messages
    assert (message.time, {item.id for item in message.alerts}) == (1020, {"old", "new"})


def test_failed_io_pages_once_for_all_nodes_after_a_failure_that_was_acknowledged_before_its_message():
    def failed(serial, nodes, **more):
        condition = outage("io-failed:cluster", *nodes, delay=20, **more)
        return replace(condition, kind="io-failed", cause=None, marks=tuple(f"{node} {serial}" for node in nodes))

    night = Night()
    night.passes(30, failed(1, "bc"))
    night.passes(300, failed(1, "bc", muted=True))
    night.passes(10, failed(2, "bc"))
    night.passes(30, failed(2, "bc", muted=True))
    night.passes(5, failed(3, "b"))
    night.passes(400, failed(3, "bc"))
    assert [message.time for message in night.record.messages] == [1020, 1390]


def test_a_muted_outage_is_never_overdue():
    night = Night()
    night.passes(200, outage("x", muted=True))
    assert not night.record.messages


ITEM = Item("key", "x", "switch", "error", "x", ("a",), ("1",), "x")
#: The alert about `outage("x")`.
SENT = Alert("x", "switch", "error", 500, ("a",), "sent", items=(ITEM,), impact=marks(["a", "vm"]))
WARNING = made_up("w", "host-port", "warning", "w", "", "", delay=120)
WIDER = Impact(frozenset(map(mark, "ab")), frozenset([mark("vm")]))


@pytest.mark.parametrize(
    ("name", "seconds", "is_overdue"),
    [
        pytest.param("x", 19, False, id="down for 19 s"),
        pytest.param("x", 20, True, id="down for 20 s"),
        pytest.param("stalled:x", 39, False, id="hanging for 39 s"),
        pytest.param("stalled:x", 40, True, id="hanging for 40 s"),
    ],
)
def test_a_part_that_hangs_gets_the_time_of_a_takeover(name, seconds, is_overdue):
    clock, conditions = ImpactClock(), [WARNING, outage(name)]
    clock.timed(conditions, 100)
    warning, timed = clock.timed(conditions, 100 + seconds)
    assert (warning, bool(timed.impact.overdue)) == (WARNING, is_overdue)


@pytest.mark.parametrize(
    ("changes", "is_overdue"),
    [
        pytest.param({}, True, id="an error"),
        pytest.param({"muted": True}, False, id="muted"),
        pytest.param({"severity": "warning"}, False, id="a warning"),
        pytest.param({"impact": None}, False, id="no outage"),
    ],
)
def test_only_an_unmuted_error_has_a_deadline(changes, is_overdue):
    late = replace(outage("x"), impact=replace(WIDER, overdue=WIDER.users))
    assert Paged({}, 1000).is_overdue(replace(late, **changes)) == is_overdue


@pytest.mark.parametrize(
    ("changes", "condition", "is_covered"),
    [
        pytest.param({}, outage("y", since=990), True, id="an open error"),
        pytest.param({"message": None}, outage("y"), False, id="not yet sent"),
        pytest.param({"severity": "warning"}, outage("y"), False, id="a warning"),
        pytest.param({"muted": 990}, outage("y"), False, id="muted"),
        pytest.param({"absent_since": 941}, outage("y"), True, id="gone for 59 s"),
        pytest.param({"absent_since": 940}, outage("y"), False, id="gone for a minute"),
        pytest.param({"absent_since": 950}, outage("y", since=960), True, id="gone 10 s before the next"),
        pytest.param({"absent_since": 950}, outage("y", since=961), False, id="gone 11 s before the next"),
        pytest.param({"absent_since": 950}, outage("x", since=990), True, id="the same cause is back"),
        pytest.param({}, outage("x", "vm", "db"), False, id="a further user"),
        pytest.param({}, replace(outage("x"), impact=WIDER), True, id="a further place of the same cause"),
        pytest.param({}, replace(outage("y"), impact=WIDER), False, id="a further place of another cause"),
        pytest.param({}, WARNING, False, id="no outage"),
    ],
)
def test_an_outage_needs_no_page_while_an_open_error_has_announced_it(changes, condition, is_covered):
    assert Paged({"x": replace(SENT, **changes)}, 1000).covers(condition) == is_covered


@pytest.mark.parametrize("still_open", ["x", "y"])
def test_an_error_that_is_over_does_not_hide_an_open_one(still_open):
    alerts = dict.fromkeys("xy", replace(SENT, absent_since=950)) | {still_open: SENT}
    assert Paged(alerts, 1000).covers(outage("z", since=990))


FIFTY_LUNS = tuple(f"lun{number}" for number in range(50))


@pytest.mark.parametrize(
    ("stored", "found", "is_covered"),
    [
        pytest.param({}, {}, True, id="another cause of the same outage"),
        pytest.param({}, {"nodes": ("a", "b")}, False, id="a further node"),
        pytest.param({}, {"luns": ("1", "2")}, False, id="a further LUN"),
        pytest.param({}, {"marks": ("db",)}, False, id="a further guest"),
        pytest.param({"items": (replace(ITEM, luns=FIFTY_LUNS),)}, {}, True, id="its list of LUNs was cut"),
        pytest.param({"items": (replace(ITEM, luns=()),)}, {}, False, id="an error without LUNs"),
        pytest.param({"items": ()}, {}, False, id="an error without items"),
        pytest.param(
            {"items": (replace(ITEM, kind="size-differs", cause=None),)}, {}, False, id="an error about sizes"
        ),
        pytest.param(
            {"marks_sent_at": 500}, {"id": "x", "nodes": ("a", "b")}, True, id="the same cause on a further node"
        ),
        pytest.param(
            {"marks_sent_at": 500}, {"id": "x", "marks": ("db",)}, False, id="the same cause with a further guest"
        ),
        pytest.param({}, {"id": "x", "marks": ("db",)}, True, id="the guests were dropped too"),
        pytest.param({}, {"kind": "io-failed"}, False, id="failed I/O after an outage"),
    ],
)
def test_an_error_without_its_impact_covers_its_nodes_luns_and_guests(stored, found, is_covered):
    assert Paged({"x": replace(SENT, impact="", **stored)}, 1000).covers(replace(outage("y"), **found)) == is_covered


@pytest.mark.parametrize(
    ("found", "is_covered"),
    [
        pytest.param({}, True, id="the same"),
        pytest.param({"nodes": ("a", "b")}, False, id="a further node"),
        pytest.param({"luns": ("1", "2")}, False, id="a further LUN"),
    ],
)
def test_failed_io_without_its_impact_covers_its_nodes_and_luns(found, is_covered):
    paged = Paged({"x": replace(SENT, kind="io-failed", impact="")}, 1000)
    assert paged.covers(replace(outage("x"), kind="io-failed", **found)) == is_covered


@pytest.mark.parametrize(
    ("new", "waits"),
    [
        pytest.param(outage("new", appeared=921, settled=False), True, id="21 s newer"),
        pytest.param(outage("new", appeared=920, settled=False), False, id="20 s newer"),
        pytest.param(outage("new", appeared=990), False, id="settled"),
        pytest.param(outage("new", "db", appeared=990, settled=False), False, id="with other users"),
        pytest.param(outage("new", settled=False), False, id="of unknown age"),
        pytest.param(replace(WARNING, appeared=990, settled=False), False, id="no outage"),
    ],
)
def test_an_old_fault_waits_only_for_a_newer_unsettled_cause_of_its_outage(new, waits):
    old, _ = scheduled([outage("old", appeared=900), new], Paged({}, 1000))
    assert old.settled != waits


@pytest.mark.parametrize(
    ("condition", "not_before"),
    [
        pytest.param(outage("y", appeared=990), 1050, id="an outage that was announced"),
        pytest.param(outage("y", "db", appeared=990), 0, id="one with a further user"),
        pytest.param(replace(WARNING, appeared=990), 1050, id="a warning"),
        pytest.param(replace(WARNING, appeared=990, delay=10), 1000, id="a warning with a short delay"),
        pytest.param(WARNING, 0, id="a finding"),
    ],
)
def test_what_a_repair_has_left_waits_up_to_a_minute(condition, not_before):
    assert scheduled([condition], Paged({"x": SENT}, 1000))[0].not_before == not_before


PAGE = Message("id", "begin", "error", 1000, "x", "", ("mail", "pager"), alerts=(ITEM,))


def page_about(**changes):
    return replace(PAGE, alerts=(replace(ITEM, **changes),))


@pytest.mark.parametrize(
    ("messages", "is_undelivered"),
    [
        pytest.param([PAGE], True, id="no route has it"),
        pytest.param([replace(PAGE, to=("mail",))], False, id="one route has it"),
        pytest.param(
            [replace(PAGE, to=(route,)) for route in ROUTES], True, id="each route waits for its own message"
        ),
        pytest.param([replace(PAGE, event="end")], False, id="an end"),
        pytest.param([page_about(severity="warning")], False, id="a warning"),
        pytest.param([page_about(kind="io-failed", cause=None)], True, id="failed I/O"),
        pytest.param([page_about(kind="size-differs", cause=None)], False, id="an error that is no outage"),
    ],
)
def test_other_nodes_step_in_for_an_outage_that_no_route_has_accepted(messages, is_undelivered):
    assert undelivered_outages(Record(messages=tuple(messages)), ROUTES) == (messages if is_undelivered else [])


@pytest.mark.parametrize(
    ("changes", "announced"),
    [
        pytest.param({}, ["a", "vm", "db"], id="an open error"),
        pytest.param({"severity": "warning"}, ["a", "db"], id="it was a warning in between"),
        pytest.param({"muted": 900}, ["a", "db"], id="it was muted in between"),
    ],
)
def test_earlier_users_count_as_announced_only_while_the_error_is_open(changes, announced):
    assert announced_impact(replace(SENT, **changes), outage("x", "db")) == marks(announced)


@pytest.mark.parametrize(
    ("before", "impact", "after"),
    [
        pytest.param(["a"], WIDER, ["a", "b"], id="a further node"),
        pytest.param([], WIDER, [], id="no outage was announced"),
        pytest.param(["a"], None, ["a"], id="it is no outage now"),
    ],
)
def test_further_places_but_not_users_join_an_alert_without_a_message(before, impact, after):
    alert = with_further_places(replace(SENT, impact=marks(before)), replace(outage("x"), impact=impact))
    assert alert.impact == marks(after)


GONE = replace(SENT, absent_since=900)
FAILED_IO = replace(SENT, kind="io-failed", marks_sent_at=900)
FAILED_IO_GONE = replace(FAILED_IO, absent_since=900)


@pytest.mark.parametrize(
    ("alert", "failed_io", "is_news"),
    [
        pytest.param(GONE, FAILED_IO, True, id="sent as it ended"),
        pytest.param(replace(SENT, milder_since=900), FAILED_IO, True, id="sent as it became a warning"),
        pytest.param(GONE, replace(FAILED_IO, marks_sent_at=899), False, id="sent before it ended"),
        pytest.param(GONE, replace(FAILED_IO, marks_sent_at=None), False, id="not sent yet"),
        pytest.param(GONE, replace(FAILED_IO, nodes=("b",)), False, id="about another node"),
        pytest.param(SENT, FAILED_IO, False, id="it never ended"),
        pytest.param(FAILED_IO_GONE, FAILED_IO_GONE, False, id="the failed I/O itself is back"),
    ],
)
def test_users_are_news_again_after_a_message_about_their_failed_io(alert, failed_io, is_news):
    assert after_relapse(alert, outage("x"), failed_io).impact == marks(["a"] if is_news else ["a", "vm"])
