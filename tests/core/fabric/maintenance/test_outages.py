"""Which losses during a window are outages, and which are harmless."""

from msgspec.structs import replace

from pathfleet.core.fabric.maintenance import records
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.report import MapReport
from tests.core.fabric.reports import NOW
from tests.core.fabric.work import NAMES, VM, host, n1, outage, progress, started
from tests.core.tables import table

FAILOVER = {"pauses": (5, 5, 5, 5)}
UNUSED = replace(NAMES, is_error=lambda _cells: False)
FAILED = host(maps={"lun": MapReport("failed", 0, 4)})


def kinds(window):
    return [loss.kind for loss in window.outages], [loss.kind for loss in window.harmless_losses]


OUTAGE, HARMLESS = (["no-path"], []), ([], ["no-path"])


def all_down(seconds, **fields):
    return n1(outages=(outage((0, 1), 10, 100), outage((2, 3), 30, 30 + seconds)), **fields)


@table(
    ("report", "names", "expected"),
    {
        "within the failover time": (all_down(2, **FAILOVER), NAMES, HARMLESS),
        "beyond it": (all_down(8, **FAILOVER), NAMES, OUTAGE),
        "beyond that of one path": (all_down(8, pauses=(15, 15, 15, 5)), NAMES, OUTAGE),
        "without fast_io_fail_tmo": (all_down(60, pauses=(600, 600, 600, 600)), NAMES, OUTAGE),
        "an unknown failover time": (all_down(2), NAMES, OUTAGE),
        "an unused LUN": (all_down(60, **FAILOVER), UNUSED, HARMLESS),
    },
)
def test_lost_connections(report, names, expected):
    assert kinds(progress(started([n1()], "fabric:A"), [report], names=names)) == expected


@table(
    ("names", "seconds", "afterward", "expected"),
    {
        "back with the next check": (NAMES, 10, host(), HARMLESS),
        "back later": (NAMES, 20, host(), OUTAGE),
        "the map is gone": (NAMES, 10, host(maps={}), OUTAGE),
        "the node is silent": (NAMES, 10, host(is_silent=True), OUTAGE),
        "unused and retired": (UNUSED, 200, host(maps={}), HARMLESS),
    },
)
def test_a_failed_map_is_judged_by_its_use_then_and_by_its_end(names, seconds, afterward, expected):
    window = started([n1()], "fabric:A")
    during = progress(window, [n1("dddd", **FAILOVER)], hosts=[FAILED], seconds=30, names=names)
    assert kinds(during) == (OUTAGE if names is NAMES else HARMLESS)
    window = records.with_outages(window, during)
    for later in (0, 300):
        after = progress(window, [n1(**FAILOVER)], hosts=[afterward], seconds=30 + seconds + later)
        assert kinds(after) == expected
        window = records.with_outages(window, after)


@table(("seconds", "expected"), {"with the next check": (10, HARMLESS), "much later": (120, OUTAGE)})
def test_a_short_loss_of_the_connections_is_harmless_only_if_the_paths_return_too(seconds, expected):
    window = started([n1()], "fabric:A")
    failed = n1("dddd", outages=(outage((0, 1, 2, 3), 30, 32),), **FAILOVER)
    window = records.with_outages(window, progress(window, [failed], hosts=[FAILED], seconds=35))
    back = n1(outages=failed.report.outages, **FAILOVER)
    assert kinds(progress(window, [back], seconds=30 + seconds)) == expected


def test_an_outage_stays_although_its_lun_is_no_longer_needed():
    window = started([n1()], "fabric:A")
    window = records.with_outages(window, progress(window, [all_down(60)]))
    assert kinds(progress(window, [all_down(60)], names=UNUSED)) == OUTAGE


@table(("seconds", "expected"), {"after the loss": (300, HARMLESS), "during it": (60, OUTAGE)})
def test_a_lun_comes_into_use(seconds, expected):
    window = started([n1()], "fabric:A")
    so_far = all_down(60) if seconds > 90 else n1("dddd", outages=(outage((0, 1, 2, 3), 30),))
    window = records.with_outages(window, progress(window, [so_far], names=UNUSED, seconds=seconds))
    assert kinds(progress(window, [all_down(60)], seconds=400)) == expected


def test_failed_io_is_an_outage_however_short_the_loss():
    failing = host(failed_io=FailedIo(NOW + 30, NOW + 31, 1, (VM,)))
    window = progress(started([n1()], "fabric:A"), [all_down(2, **FAILOVER)], hosts=[failing])
    assert kinds(window) == (["failed-io"], ["no-path"])


def test_harmless_losses_neither_refuse_work_nor_push_an_outage_out():
    blips = [outage((0, 1, 2, 3), start, start + 1) for start in range(10, 500, 20)]
    window = started([n1()], "fabric:A")
    harmless = progress(window, [n1(outages=tuple(blips), **FAILOVER)], seconds=590)
    assert not records.closed(records.with_outages(window, harmless), NOW + 590, None).has_uncleared_outage
    report = n1(outages=(*blips, outage((0, 1, 2, 3), 520, 580)), **FAILOVER)
    assert [loss.start for loss in progress(window, [report], seconds=590).outages] == [NOW + 520]
