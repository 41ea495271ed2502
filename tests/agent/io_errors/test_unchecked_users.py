"""The users whose I/O failed stay in the node's value until there is evidence against it."""

import asyncio

import pytest

from pathfleet.agent.io_errors.failed_io import Failures
from pathfleet.agent.io_errors.unchecked_users import UncheckedUsers
from pathfleet.core.report import failed_io
from pathfleet.core.report.failed_io import FailedIo, Unchecked
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, RESUMED, User, Users
from pathfleet.core.wire import wire
from tests.agent.readings import reading
from tests.system.processes import LUNS, host

LUN = frozenset("a")
WIKI = "VM 103 (wiki)"


def running(guest="first", mount="first", name=WIKI):
    return Users(users=(User(GUEST, name, LUN, guest), User(MOUNT, "/srv", LUN, mount), User(GROUP, "san", LUN)))


def fail(failures, users, start=100):
    failures.see(reading("off", "failed"), users, start)
    failures.see(reading("off"), users, start + 5)
    return failures


def stored(failures):
    value = wire.stamp(failed_io.content(failures.published), 1_800_000_000)
    assert len(value) < wire.VALUE_LIMIT
    return failed_io.decode(value)


def names(failures):
    if failures.published is None:
        return []
    return [user.name for failure in stored(failures).unchecked.failures for user in failure.users]


@pytest.mark.parametrize(
    ("later", "left"),
    [
        (running(), [WIKI, "/srv"]),
        (Users(), [WIKI, "/srv"]),
        (running("", ""), [WIKI, "/srv"]),
        (running(guest=RESUMED), [WIKI, "/srv"]),
        (running(guest="second"), ["/srv"]),
        (running(guest="second", name="VM 103 (docs)"), ["/srv"]),
        (running(mount="second"), [WIKI]),
        (running("second", "second"), []),
    ],
)
def test_only_a_new_instance_is_a_restart(later, left):
    failures = fail(Failures(), running())
    failures.unchecked.see_users(running())
    failures.expire(2000)
    failures.unchecked.see_users(later)
    assert names(failures) == left


def test_a_restart_before_the_failure_does_not_count_although_the_report_lacked_it():
    failures = fail(Failures(), running())
    for _ in range(2):
        failures.unchecked.see_users(running("second", "second"))
    assert names(failures) == [WIKI, "/srv"]


@pytest.mark.parametrize(("boot", "left"), [("first", [WIKI, "/srv"]), ("", [WIKI, "/srv"]), ("second", [WIKI])])
def test_they_outlast_the_agent_and_guests_also_the_boot(tmp_path, boot, left):
    asyncio.run(fail(Failures(tmp_path, "first"), running()).keep())
    failures = Failures(tmp_path, boot)
    assert bool(failures.found) == (boot == "first")
    failures.expire(5000)
    failures.prolong(5000)
    assert names(failures) == left
    assert not stored(failures).is_shown(5000)


@pytest.mark.parametrize("now", [200, 5000])
def test_the_value_of_an_older_release_becomes_no_warning(now):
    failures = Failures()
    failures.restore(failed_io.FailedIo(100, 105, 1, running().users, until=1005), now)
    failures.expire(5000)
    assert failures.published is None


@pytest.mark.system
def test_many_failures_with_many_users_fit_into_the_value_and_all_count():
    failures = Failures()
    for day in range(10):
        start = 1_800_000_000 + day * 86400
        failures.expire(start)
        guests = tuple(User(GUEST, f"VM {'x' * 80}-{day}-{number}", LUN, "first") for number in range(400))
        value = stored(fail(failures, Users(users=guests), start))
    assert sum(len(failure.users) + failure.cut for failure in value.unchecked.failures) == 4000
    assert value.serial == f"{value.end} 1 {len(value.users)}"


def test_a_guest_has_the_instance_of_its_process_unless_it_was_resumed(tmp_path):
    def instance(started, *options):
        stat = f"77 (kvm) S {'0 ' * 18}{started} 4096"
        reader = host(tmp_path, ("/usr/bin/kvm", "-id", "104", *options), {"proc/77/stat": stat})
        return next(user.instance for user in reader.read(LUNS).users if user.kind == GUEST)

    assert instance(500) == instance(500) != instance(900)
    assert instance(900, "-incoming", "defer") == instance(900, "-loadstate", "/dev/san/state") == RESUMED


def test_a_new_mount_is_a_new_instance_although_mountinfo_is_the_same(tmp_path):
    reader = host(tmp_path, ("/usr/bin/true",), {"sys/fs/xfs/nvme0n1p1/stats": ""})

    def instance():
        return next(user.instance for user in reader.read(LUNS).users if user.kind == MOUNT)

    first = instance()
    assert instance() == first
    superblock = tmp_path / "sys/fs/xfs/nvme0n1p1"
    superblock.rename(tmp_path / "unmounted")
    superblock.mkdir()
    assert instance() not in ("", first)


@pytest.mark.parametrize(("published_until", "is_error_again"), [(120, True), (600, False)])
def test_a_failure_of_the_store_prolongs_only_an_error_that_may_not_have_been_sent(published_until, is_error_again):
    failures = fail(Failures(), running())
    failures.note_published(published_until)
    failures.prolong(900)
    assert stored(failures).is_shown(1100) == is_error_again


@pytest.mark.parametrize(("luns", "is_left"), [("x", False), ("xy", False), ("y", True)])
def test_a_later_failure_replaces_a_user_only_with_all_its_luns(luns, is_left):
    unchecked = UncheckedUsers(Unchecked("1", (FailedIo(1, 2, 1, (User(GUEST, WIKI, frozenset("x")),)),)))
    unchecked.drop([User(GUEST, WIKI, frozenset(luns))])
    assert bool(unchecked.users) == is_left
