"""Whether the admin was told of a past fault, and whom it harmed. It lasts from 10,000 to 10,300."""

from msgspec.structs import replace

from pathfleet.core.alerts.deliveries import Deliveries
from pathfleet.core.report.log_events import LogEvent
from pathfleet.features.history.core.document import Outages
from pathfleet.features.history.core.episodes import PLANNED, CauseState, Episode
from pathfleet.features.history.core.faults import (
    Narrowing,
    Wanted,
    as_of_now,
    last_ended,
    of_episode,
    unannounced,
    with_deliveries,
)
from pathfleet.features.history.core.hits import Hit
from tests.agent.outages import LUNS, delivery
from tests.core.tables import table
from tests.features.history.core.incidents.faults import POOL_FULL, failed_io, fault

START, END, NOW = 10_000, 10_300, 50_000
PORT = fault("host-port:1", START, END, "no-path")


def begin(time, name=PORT.id, **fields):
    return delivery(time, name, **fields)


def end(time, name=PORT.id):
    return delivery(time, name, event="end")


def judged(outages, *messages, gaps=(), now=NOW):
    return with_deliveries(Outages(0, now, tuple(outages)), Deliveries(messages, gaps), now, only_theirs=True)


def told(outages, *messages, **options):
    """Return the outcome of the first outage, and the times of its messages."""
    past = judged(outages, *messages, **options)
    first = past.outages[0]
    return first.told, [past.deliveries[place].due for place in first.deliveries]


@table(
    ("messages", "gaps", "expected"),
    {
        "no message": ([], (), ("none", [])),
        "a page and its end": ([begin(10_020), end(10_360)], (), ("sent", [10_020, 10_360])),
        "only of another alert": ([begin(10_020, "host-port:2")], (), ("none", [])),
        "only of an earlier outage": ([begin(9000), end(9500)], (), ("none", [])),
        "that one ends just after the start": ([begin(9000), end(10_005)], (), ("none", [])),
        "only of a later outage": ([begin(11_000), end(11_500)], (), ("none", [])),
        "its alert was still open": ([begin(9900), end(10_360)], (), ("sent", [9900, 10_360])),
        "it had been open for hours": ([begin(1000), end(10_360)], (), ("sent", [1000, 10_360])),
        "one of two routes took it": (
            [begin(10_020, outcome="given-up"), begin(10_020, route="mail")],
            (),
            ("sent", [10_020, 10_020]),
        ),
        "only the end arrived": ([begin(10_020, outcome="given-up"), end(10_360)], (), ("given-up", [10_020, 10_360])),
        "the record has a gap": ([], ((10_100, 10_200),), ("not-recorded", [])),
        "a gap at another time": ([], ((100, 200),), ("none", [])),
        "a long message may have had it": ([replace(begin(10_020, "other"), more=5)], (), ("not-recorded", [])),
        "an end without a page": ([end(10_360)], (), ("not-recorded", [])),
        "the sender's clock was far ahead": ([begin(NOW + 7200)], (), ("not-recorded", [])),
    },
)
def test_a_fault_has_only_its_own_messages_and_none_is_said_only_if_that_is_certain(messages, gaps, expected):
    assert told([PORT], *messages, gaps=gaps) == expected


@table(
    ("fields", "age", "reason"),
    {
        "its delay has not passed": ({"end": None, "alert_delay": 120}, 100, "not-due"),
        "it is overdue": ({"end": None, "alert_delay": 120}, 200, None),
        "it was muted": ({"muted": True}, 500, "muted"),
        "it was planned": ({"no_alert_reason": "planned", "muted": True}, 500, "planned"),
    },
)
def test_why_no_alert_was_sent(fields, age, reason):
    outage = replace(PORT, **fields)
    assert judged([outage], now=START + age).outages[0].no_alert_reason == reason
    assert judged([outage], begin(10_020), now=START + age).outages[0].no_alert_reason is None


@table(
    ("later", "outcome"),
    {
        "the diagnosis changed to the switch": (fault("switch:A", 10_010, END, "no-path", ("pve1", "pve2")), "sent"),
        "the switch failed much later": (fault("switch:A", 10_031, END, "no-path"), "none"),
        "it had failed before": (fault("switch:A", 9000, END, "no-path"), "none"),
        "on another node": (fault("switch:A", 10_010, END, "no-path", ("pve1",)), "none"),
        "with other LUNs": (fault("switch:A", 10_010, END, "no-path", luns=LUNS[:2]), "none"),
        "it left paths": (fault("switch:A", 10_010, END), "none"),
    },
)
def test_a_loss_counts_as_announced_under_the_cause_that_took_it_over(later, outcome):
    page = begin(later.start + 10, later.id)

    assert told([PORT, later], page)[0] == outcome
    assert unannounced(Outages(0, NOW, (PORT, later)), Deliveries((page,)), NOW) == ((START, END + 30),)


FAILED = failed_io(START, END)
PAGE = begin(10_325, FAILED.id)


@table(
    ("messages", "expected"),
    {
        "a page and its end": ([PAGE, end(11_260, FAILED.id)], ("sent", [10_325, 11_260])),
        "the node's own page": ([begin(10_325, "own-io:pve2")], ("sent", [10_325])),
        "the page of an earlier failure": ([begin(9000, FAILED.id)], ("none", [])),
        "a page about another node": ([replace(PAGE, nodes=("pve1",))], ("none", [])),
        "a page about other LUNs": ([replace(PAGE, failed=("other",))], ("none", [])),
        "a page about one of its LUNs": ([replace(PAGE, failed=LUNS[:1])], ("sent", [10_325])),
        "a later failure has the next ones": (
            [PAGE, begin(10_900, FAILED.id), end(11_900, FAILED.id)],
            ("sent", [10_325]),
        ),
    },
)
def test_failures_of_io_share_an_alert_but_each_needs_a_message_about_itself(messages, expected):
    assert told([FAILED], *messages) == expected


DB, WEB = frozenset({"db"}), frozenset({"web"})
HIT = Hit.of(START, END, {"n1": DB | WEB, "n2": DB}, {("VM 100 (erp)", "n1"): DB, ("VM 101", "n1"): WEB})
LOSS = Episode("switch:A", True, "", "error", "switch:A", START, END, hits={"no-path": HIT})


@table(
    ("wanted", "guests_unknown", "expected"),
    {
        "no filter": ({}, (), (["n1", "n2"], ["db", "web"], ["VM 100 (erp)", "VM 101"])),
        "a node": ({"node": "n2"}, (), (["n2"], ["db"], [])),
        "a LUN": ({"lun": "web"}, (), (["n1"], ["web"], ["VM 101"])),
        "a guest": ({"guest": "erp"}, ("n2",), (["n1"], ["db"], ["VM 100 (erp)"])),
        "a guest that it did not harm": ({"guest": "999"}, (), None),
        "one that it may have harmed": ({"guest": "999"}, ("n2",), (["n2"], ["db"], [])),
        "a guest on another node": ({"guest": "erp", "node": "n2"}, (), None),
    },
)
def test_a_filter_keeps_the_harm_that_its_subject_had_or_may_have_had(wanted, guests_unknown, expected):
    episode = replace(LOSS, guests_unknown=frozenset(guests_unknown))
    hit = Narrowing(Wanted(0, NOW, **wanted)).of(episode).hits.get("no-path")
    assert (hit and (sorted(hit.nodes), [*hit.luns], sorted(name for name, _ in hit.guests))) == expected


@table(
    ("outages", "needs_guest", "start"),
    {
        "the later of two": ([PORT, failed_io(10_100, 10_200)], True, 10_100),
        "it ended before that time": ([fault("port", 100, 8999, "no-path")], True, None),
        "it goes on": ([fault("port", START, None, "no-path")], True, None),
        "I/O is back, and the cause lasts": ([fault("port", 9000, None, lost=(START, END))], True, START),
        "paths were left": ([fault("port", START, END)], False, None),
        "use without multipath stops no I/O": ([fault("bare", START, END, "one-path")], False, None),
        "no guest ran there": ([fault("port", START, END, "no-path", ("pve4",))], True, None),
        "which need not matter": ([fault("port", START, END, "no-path", ("pve4",))], False, START),
        "a demo made it up": ([replace(PORT, simulated=True)], False, None),
    },
)
def test_the_last_outage_is_an_interruption_of_io_that_has_ended(outages, needs_guest, start):
    last = last_ended(outages, 9000, needs_guest=needs_guest)
    assert (last and last.start) == start


@table(
    ("errors_since", "has_ended"),
    {
        "status no longer marks them": ({}, True),
        "it still does": ({"pve2": START}, False),
        "on another node": ({"pve1": START}, True),
        "it marks later ones": ({"pve2": END + 1}, True),
    },
)
def test_logged_errors_have_no_end_while_status_marks_them(errors_since, has_ended):
    outage = as_of_now(failed_io(START, END, events=POOL_FULL), Wanted(0, NOW, errors_since=errors_since))
    assert outage.end == outage.harm[0].end == (END if has_ended else None)


@table(
    ("tag", "severity"),
    {"a window explains it": (PLANNED, "info"), "otherwise its severity is unknown": ("", None)},
)
def test_a_cause_without_a_recorded_impact_is_not_shown_as_harmless(tag, severity):
    outage = of_episode(Episode.of_cause("switch:A", CauseState(START, "down", "Switch A is down", tag)))
    assert (outage.severity, outage.harm, outage.end) == (severity, None, None)


@table(
    ("fields", "is_refusal"),
    {
        "the array refused a request": ({"over": END, "events": POOL_FULL}, True),
        "only the paths were lost": ({"over": END, "events": (LogEvent("n1", "path-failed", "", 1),)}, False),
        "another array refused it": ({"over": END, "events": POOL_FULL, "luns": WEB}, False),
        "no I/O failed": ({"events": POOL_FULL}, False),
    },
)
def test_failed_io_belongs_to_an_array_only_if_that_has_refused_it(fields, is_refusal):
    assert Wanted(0, NOW, array_luns=DB).has_refusal(replace(LOSS, **{"luns": DB} | fields)) == is_refusal
