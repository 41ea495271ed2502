"""For how long a guest could do I/O in the 1,000 seconds of a report."""

import msgspec

from pathfleet.features.history.core.availability import Intervals, Selection, availability
from pathfleet.features.history.core.document import LunDowntime, Uptime
from pathfleet.features.history.core.hits import Share, reach_of
from tests.core.tables import table

DB, WEB = frozenset({"db"}), frozenset({"web"})
ERP = reach_of({"n1": DB}, {("VM 100", "n1"): DB})
BOTH = reach_of({"n1": DB, "n2": WEB}, {("VM 100", "n1"): DB, ("VM 101", "n2"): WEB})


def harm(kind, *spans, reach=ERP, cause="switch:A/1", guests_unknown=(), **fields):
    return reach, [Intervals(cause, kind, Share(spans, **fields), frozenset(guests_unknown))]


def report(*record, watched=((0, 2000),), copied=(), unreported=None, **selected):
    return availability(Selection(1000, 2000, **selected), record, watched, copied, unreported or {})


@table(
    ("record", "figures"),
    {
        "no path": ([harm("no-path", (1100, 1200))], {"without_io_seconds": 100, "available": 0.9}),
        "before the range": ([harm("no-path", (900, 1050))], {"without_io_seconds": 50}),
        "it lasts": ([harm("no-map", (1900, None))], {"without_io_seconds": 100}),
        "two faults at once count once": (
            [harm("stalled", (1100, 1200)), harm("suspended", (1150, 1300))],
            {"without_io_seconds": 200, "planned_seconds": 0},
        ),
        "planned time is apart": (
            [harm("no-path", (1100, 1200), is_planned=True), harm("io-failed", (1150, 1200))],
            {"without_io_seconds": 100, "planned_seconds": 100, "available": 0.9},
        ),
        "a fault during planned work": (
            [harm("no-path", (1100, 1200), is_planned=True), harm("stalled", (1170, 1200))],
            {"planned_seconds": 70},
        ),
        "a pause after planned work is not planned": (
            [harm("no-path", (1100, 1200), is_planned=True), harm("paused", (1150, 1600))],
            {"without_io_seconds": 500, "planned_seconds": 50},
        ),
        "single failed requests": (
            [harm("io-failed", (1100, 1100), (1500, 1500))],
            {"without_io_seconds": 2, "failed_io_count": 2},
        ),
        "two records of one failure": (
            [harm("io-failed", (1100, 1120)), harm("io-failed", (1110, 1130))],
            {"failed_io_count": 1},
        ),
        "the last path is available": (
            [harm("last", (1100, 1400)), harm("no-path", (1200, 1300))],
            {"last_path_seconds": 200, "available": 0.9},
        ),
        "an unknown state is neither available nor an outage": (
            [harm("unknown", (1100, 1400)), harm("no-path", (1100, 1200))],
            {"without_io_seconds": 100, "unknown_seconds": 200, "available": 0.875, "coverage": 0.8},
        ),
        "inexact times": ([harm("no-path", (1100, 1200), is_upper_bound=True)], {"is_upper_bound": True}),
    },
)
def test_the_figures_of_a_guest(record, figures):
    (uptime,) = report(*record).guests
    assert {name: getattr(uptime, name) for name in figures} == figures


@table("kind", {kind: kind for kind in ("paused", "dead-disk", "thin-pool-full", "thin-pool-failed")})
def test_harm_above_a_lun_counts_only_for_its_guests(kind):
    figures = report(harm(kind, (1900, None)))
    assert ([guest.without_io_seconds for guest in figures.guests], figures.luns) == ([100], ())


@table(
    ("record", "unobserved"),
    {
        "queued I/O pauses no guest": ([harm("no-path", (1100, 1200))], ()),
        "failed I/O": ([harm("io-failed", (1100, 1100))], ("VM 100",)),
        "a full pool": ([harm("thin-pool-full", (1100, 1200))], ("VM 100",)),
        "its state was known": ([harm("io-failed", (1100, 1100)), harm("observed", (1100, 1100))], ()),
        "but not at the next failure": (
            [harm("io-failed", (1100, 1110), (1500, 1510)), harm("observed", (1100, 1110))],
            ("VM 100",),
        ),
    },
)
def test_a_pause_is_ruled_out_only_by_an_observed_state(record, unobserved):
    assert report(*record).unobserved_guests == unobserved


def test_outages_of_a_lun_on_different_nodes_do_not_add_up():
    def on(node, span, **fields):
        return harm("no-path", span, reach=reach_of({node: DB}, {}), **fields)

    figures = report(on("n1", (1100, 1173)), on("n2", (1300, 1391), is_planned=True), on("n3", (1500, 1573)))
    assert figures.luns_by_node == (
        LunDowntime(("n2",), ("db",), 91, 91, is_upper_bound=False),
        LunDowntime(("n1", "n3"), ("db",), 73, 0, is_upper_bound=False),
    )


WITHOUT_STORE = harm("unknown", (1500, 2000), cause="store")


@table(
    ("record", "options", "unrecorded", "available"),
    {
        "all is recorded": ([], {}, (), 0.9),
        "no agent ran": ([], {"watched": [(0, 1500)]}, ((1500, 2000),), 0.8),
        "the store had failed": ([WITHOUT_STORE], {}, ((1500, 2000),), 0.8),
        "other nodes have filled that time": ([WITHOUT_STORE], {"copied": [(1500, 2000)]}, (), 0.9),
        "a record is damaged": ([harm("no-path", (1500, 2000), reach=None)], {}, ((1500, 2000),), 0.8),
        "its node had not reported yet": (
            [],
            {"unreported": {"n1": [(0, 1050)]}, "running": {"n1": frozenset({"VM 100"})}},
            (),
            850 / 950,
        ),
    },
)
def test_availability_is_a_share_of_the_recorded_time(record, options, unrecorded, available):
    figures = report(harm("no-path", (1100, 1200)), *record, **options)
    assert (figures.unrecorded, figures.guests[0].available) == (unrecorded, available)
    assert figures.recorded == (0.5 if unrecorded else 1)


@table(
    ("selected", "guests", "luns", "incomplete"),
    {
        "all, the worst first": ({}, ["VM 101", "VM 100"], ["web", "db"], ("n2",)),
        "one LUN": ({"luns": DB}, ["VM 100"], ["db"], ()),
        "one node": ({"nodes": frozenset({"n2"})}, ["VM 101"], ["web"], ("n2",)),
    },
)
def test_a_report_about_a_component_has_only_its_luns_and_nodes(selected, guests, luns, incomplete):
    wiki = reach_of({"n2": WEB}, {("VM 101", "n2"): WEB})
    shared = harm("no-path", (1100, 1200), reach=BOTH, guests_unknown=["n2"])

    figures = report(shared, harm("no-path", (1300, 1310), reach=wiki), **selected)

    assert [uptime.name for uptime in figures.guests] == guests
    assert [uptime.name for uptime in figures.luns] == luns
    assert figures.incomplete_nodes == incomplete


def test_figures_that_a_holder_sends_without_coverage_are_read():
    sent = b"""{"name": "VM 1", "nodes": ["a"], "without-io-seconds": 5, "planned-seconds": 0, "failed-io-count": 0,
    "last-path-seconds": 0, "unknown-seconds": 0, "available-seconds": 95, "counted-seconds": 100, "available": 0.95,
    "is-upper-bound": false}"""
    uptime = msgspec.json.decode(sent, type=Uptime)
    assert (uptime.available, uptime.coverage) == (0.95, None)
