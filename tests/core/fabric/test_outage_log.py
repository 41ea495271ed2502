"""The times of outages that a node keeps."""

from pathfleet.core.fabric.measured import Measured
from pathfleet.core.fabric.outage_log import KEPT_SECONDS, Entry, Log, StallLog
from pathfleet.core.report.fabric import OUTAGES, Outage, Pair
from tests.core.tables import table

X, Y = ("a", "x"), ("a", "y")


def after(log: Log, now: int, *failing: Pair, unlinked: bool = False) -> Log:
    return log.after({X, Y} - {*failing}, dict.fromkeys(failing, unlinked), now, complete=True)


HEALTHY = after(Log(0), 0)


def test_connections_share_an_outage_until_one_returns() -> None:
    log = after(HEALTHY, 10, X, Y)
    assert log.entries == (Entry((X, Y), 10),)
    assert after(log, 20, Y).entries == (Entry((X,), 10, 20), Entry((Y,), 10))


def test_only_a_link_that_fails_with_the_session_explains_the_outage() -> None:
    log = after(HEALTHY, 10, X)
    assert [after(log, now, X, unlinked=True).entries[0].unlinked for now in (11, 100)] == [True, False]


def test_a_restart_keeps_the_start_and_a_logout_at_shutdown_is_no_outage() -> None:
    restarted = Log(100, after(HEALTHY, 10, X, Y).entries)
    assert after(restarted, 100, Y).entries == (Entry((Y,), 10),)


def test_an_outage_goes_on_while_its_connection_cannot_be_read() -> None:
    log = after(HEALTHY, 10, X).after([Y], {}, 20, complete=False)
    assert after(log, 30).entries == (Entry((X,), 10, 30),)


def test_old_outages_make_room_but_a_present_one_stays() -> None:
    log = after(HEALTHY, 1, Y)
    for now in range(10, 2000, 10):
        log = after(after(log, now, X, Y), now + 5, Y)
    assert (len(log.entries), log.entries[-1].end, log.watched) == (OUTAGES, 1995, log.entries[1].start - 5)
    assert after(log, 2000 + KEPT_SECONDS, Y).entries == (Entry((Y,), 1),)


def test_a_connection_that_appears_later_did_not_work_before():
    old, new = ("a", "x"), ("a", "y")
    log = Log(100).after([old], {}, 101, complete=True).after([old, new], {}, 500, complete=True)
    assert log.entries == (Entry((new,), 101, 500, found=True),)


@table(
    ("readings", "outages"),
    {
        "the link is back before the reading": ([(10, [X], [])], [(10, 10, True)]),
        "it stays down": ([(10, [X], [X]), (30, [], [X])], [(10, None, True)]),
        "its session fails just afterward": ([(10, [X], []), (20, [], [X]), (40, [], [])], [(10, 40, True)]),
        "its session fails later": ([(10, [X], []), (21, [], [X])], [(10, 10, True), (21, None, False)]),
        "it is lost twice": ([(10, [X], []), (15, [X], [])], [(10, 10, True), (15, 15, True)]),
        "the session was down before": ([(5, [], [X]), (30, [X], [X])], [(5, None, False)]),
        "the connection was never seen": ([(10, [("b", "new")], [])], []),
    },
)
def test_each_loss_of_a_link_is_one_outage(readings, outages):
    log = HEALTHY
    for now, lost, failing in readings:
        log = after(log.with_link_losses(lost, failing, now), now, *failing)
    assert [(entry.start, entry.end, entry.unlinked) for entry in log.entries] == outages


@table(
    ("closed_at", "unlinked", "is_excused"),
    {
        "the host closed it": (10, False, True),
        "within the same second": (10.9, False, True),
        "it had failed before": (11, False, False),
        "its link was lost too": (10, True, False),
    },
)
def test_a_logout_by_the_host_is_no_loss_of_that_connection(closed_at, unlinked, is_excused):
    log = after(HEALTHY, 10, X, Y, unlinked=unlinked).excused({X: closed_at}, 12)

    lasting, ended = ([*state.outages({X: 0, Y: 1})] for state in (log, after(log, 20)))

    assert not any(outage.found for outage in lasting)
    assert {place: outage.found for outage in ended for place in outage.over} == {0: is_excused, 1: False}


STALLED = Measured(stalled={X: frozenset("w")})


@table(
    ("measured", "then_failing", "stalls"),
    {
        "I/O stands still and resumes": (STALLED, [], (Outage((0,), 10, 50),)),
        "a connection does not answer for a while": (Measured(silent=frozenset({X})), [], (Outage((0,), 10, 50),)),
        "it ends in an outage": (STALLED, [X], ()),
        "only a LUN is stuck": (Measured(stalled=STALLED.stalled, stuck={"w": frozenset({X})}), [], ()),
    },
)
def test_only_a_connection_that_recovers_has_had_a_stall(measured, then_failing, stalls):
    log = StallLog().after(measured, [], 10).after(measured, [], 30)
    assert log.stalls({X: 0}) == ()

    log = log.after(Measured(), then_failing, 50)
    assert log.stalls({X: 0, Y: 1}) == stalls
    assert log.stalls({Y: 0}) == ()
