"""Failures of I/O that no reading of the maps shows."""

import asyncio

import pytest

from pathfleet.agent.io_errors.failed_io import Failures
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.report import MapReport
from pathfleet.core.report.users import GROUP, MOUNT, User, Users
from pathfleet.system.maps.uevents import Uevent
from tests.agent.readings import reading

USERS = Users(users=(User(MOUNT, "/srv", frozenset("a")),))


@pytest.mark.parametrize(
    ("queueing", "events", "fails"),
    [("off", "-a -b +a +b", True), ("on", "-a -b +a +b", False), ("off", "-a +a -b +b", False)],
)
def test_uevents_show_a_loss_of_all_paths_between_two_readings(queueing, events, fails):
    failures = Failures()
    failures.see(reading(queueing), USERS, 100)
    for sign, disk in events.split():
        failures.hear(Uevent("change", "dm-0", "PATH_FAILED" if sign == "-" else "PATH_REINSTATED", f"sd{disk}"))
    failures.see(reading(queueing), USERS, 101)
    assert (failures.found and failures.found.users) == (USERS.users if fails else None)


@pytest.mark.parametrize("later_states", [["failed", "active"], ["active"]])
def test_a_reading_from_before_the_loss_of_the_last_path_does_not_end_it(later_states):
    failures = Failures()
    failures.see(reading("off"), USERS, 100)
    for disk in "sda", "sdb":
        failures.hear(Uevent("change", "dm-0", "PATH_FAILED", disk))
    for now, state in enumerate(["active", *later_states], 101):
        assert failures.found is None
        failures.see(reading("off", state), USERS, now)
    assert (failures.found.start, failures.found.end, failures.found.times) == (101, now, 1)


@pytest.mark.parametrize(("valid_paths", "fails"), [(1, False), (0, True)])
def test_a_path_that_a_reload_brought_back_counts(valid_paths, fails):
    failures = Failures()
    failures.see(reading("off"), USERS, 100)
    failures.hear(Uevent("change", "dm-0", "PATH_FAILED", "sda", valid_paths=1))
    failures.hear(Uevent("change", "dm-0", "PATH_FAILED", "sdb", valid_paths=valid_paths))
    for now in 101, 102:
        failures.see(reading("off"), USERS, now)
    assert bool(failures.found) == fails


@pytest.mark.parametrize(("back", "fails"), [(104, False), (105, True), (108, True)])
def test_queueing_can_run_out_between_two_readings(back, fails):
    failures = Failures()
    failures.see(reading("5 sec", "failed"), USERS, 100)
    failures.see(reading("2 chk"), USERS, back)
    assert bool(failures.found) == fails


@pytest.mark.parametrize(
    ("logged", "now", "end"),
    [(164, 197, 164), (100, 197, 197), (300, 197, 197), (103, 108, 108)],
    ids=["after a time without readings", "a message from before the loss", "another clock", "it was watched"],
)
def test_multipathd_dates_the_end_of_a_loss_that_was_not_watched(logged, now, end):
    failures, healthy = Failures(), reading("off")
    failures.see(reading("off", "failed"), USERS, 100)
    failures.losses.hear_paths([Event("path-left", healthy.luns.verdicts[0].map.name, first=50, last=logged)])
    failures.see(healthy, USERS, now)
    assert (failures.found.start, failures.found.end) == (100, end)


def test_only_the_end_of_a_loss_waits_for_the_journal():
    failures, lost = Failures(), reading("off", "failed")
    failures.see(lost, USERS, 100)
    assert not failures.losses.has_unwatched_end(lost.luns, 197)
    assert failures.losses.has_unwatched_end(reading("off").luns, 197)


def test_a_user_that_is_reported_just_after_the_failure_counts():
    failures = Failures()
    failures.see(reading("off", "failed"), Users(), 100)
    failures.see(reading("off"), Users(), 105)
    assert failures.found is None
    failures.see(reading("off"), USERS, 125)
    assert (failures.found.start, failures.found.end) == (100, 105)


def test_a_user_of_a_disk_that_was_removed_and_has_returned_is_not_hit():
    failures = Failures()
    failures.see(reading("off", "failed"), Users(), 100)
    failures.see(NodeReading(Daemon.RUNNING, gone={"a": MapReport("missing", 0, 0)}), Users(), 103)
    for now in 110, 115:
        failures.see(reading("off"), USERS, now)
    assert failures.found is None


@pytest.mark.parametrize(("boot", "is_told"), [("first", True), ("second", False)])
def test_a_failure_under_way_outlasts_the_agent_but_not_the_boot(tmp_path, boot, is_told):
    failures = Failures(tmp_path, "first")
    failures.see(reading("off", "failed"), USERS, 100)
    asyncio.run(failures.keep())
    for _ in range(2):  # it counts once, and is kept until its time is over
        failures = Failures(tmp_path, boot)
        failures.see(reading("off"), None, 500)
        found = failures.found
        assert (found and (found.start, found.times, found.users)) == ((100, 1, USERS.users) if is_told else None)
        asyncio.run(failures.keep())


def test_a_damaged_file_of_failures_stays_and_hides_no_new_one(tmp_path):
    (tmp_path / "failing.json").write_text("{")
    failures = Failures(tmp_path, "first")
    failures.see(reading("off", "failed"), USERS, 100)
    asyncio.run(failures.keep())
    failures.see(reading("off"), USERS, 105)
    assert (failures.found.users, (tmp_path / "failing.json").read_text()) == (USERS.users, "{")


@pytest.mark.parametrize(
    ("looks", "is_used"),
    [("open open", True), ("open open stuck", True), ("closed open", False), ("open stuck stuck", False),
     ("open open closed", False)],
)  # fmt: skip
def test_a_map_that_stays_open_is_in_use_but_not_one_that_a_scan_opens(looks, is_used):
    failures = Failures()
    for look in looks.split():
        failures.see(reading("on", "failed" if look == "stuck" else "active"), Users(), 100)
        failures.see_open("" if look == "closed" else "a")
    failures.see(reading("off", "failed"), Users(), 100)
    failures.see(reading("off"), Users(), 105)
    assert bool(failures.found) == is_used


@pytest.mark.parametrize("is_leftover", [True, False])
def test_a_leftover_volume_fails_no_io(is_leftover):
    failures, users = Failures(), Users(users=(User(GROUP, "prod", frozenset("a")),), by_open_devices=is_leftover)
    for now, state in enumerate(["active", "failed", "active"], 100):
        failures.see(reading("off", state), users, now)
    assert (failures.found is None) == is_leftover
