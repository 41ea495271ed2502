"""The times of outages that a node keeps."""

from pathfleet.core.fabric.outage_log import KEPT_SECONDS, Entry, Log
from pathfleet.core.report.fabric import OUTAGES, Pair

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
