"""Failed I/O that only the journal shows, because all paths work."""

import asyncio
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from pathfleet.agent.io_errors import watches
from pathfleet.agent.io_errors.failed_io import Failures
from pathfleet.cli.doctor.problem_lines import io_errors
from pathfleet.core.doctor import mutes
from pathfleet.core.doctor.accepting import plan
from pathfleet.core.doctor.diagnosis import named, problems
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.report import failed_io
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import GUEST, MOUNT, POOL, FileSystem, User, Users
from pathfleet.core.use.guests.located import Located
from pathfleet.core.view.guest_table import _Failures
from pathfleet.core.view.view import View
from pathfleet.core.wire import wire
from pathfleet.features.history.agent import faults
from pathfleet.features.history.core.faults import Wanted
from pathfleet.features.history.core.following import Episodes
from tests.agent.outages import empty
from tests.agent.readings import reading
from tests.core.examined import column

SRV = User(MOUNT, "/srv", frozenset("a"), "1")
VM = User(GUEST, "VM web", frozenset("a"))
EXT4 = FileSystem("dm-5", ("a",), ((MOUNT, "/srv"),), "1")
STOP = Event("filesystem-stopped", "dm-5")


def request(status, operation="WRITE"):
    return Event("request-failed", "dm-0", status, operation=operation)


FULL = request("critical space allocation")


class Node:
    """The failures of a node with the LUN `a`."""

    def __init__(self, *users, directory=None):
        self.now = 1_800_000_000
        self.users = Users(users=users, file_systems=(EXT4,) if SRV in users else ())
        self.paths = reading("off")
        self.directory = directory
        self.failures = Failures(directory, "boot")

    def logs(self, *events, ago=0):
        time = self.now - ago
        self.failures.hear_events([replace(event, first=time, last=time, luns=("a",)) for event in events], self.now)
        return self.after(2)

    def after(self, seconds):
        self.now += seconds
        self.failures.logged.see_users(self.users, self.now)
        self.failures.expire(self.now)
        self.failures.see(self.paths, Users(), self.now)
        published = self.failures.published
        value = published and failed_io.decode(wire.stamp(failed_io.content(published), self.now))
        return value if value and value.is_shown(self.now) else None

    def acknowledge(self):
        self.failures.see_acknowledgment(self.now, is_acknowledged=False)
        self.failures.see_acknowledgment(self.now, is_acknowledged=True)

    def restart(self):
        asyncio.run(self.failures.keep())
        self.now += 30
        self.failures = Failures(self.directory, "boot")


def names(failure):
    return [user.name for user in failure.users]


@pytest.mark.parametrize(
    ("users", "events", "reason"),
    [
        ([], [FULL], "pool-full"),
        ([], [Event("pool-full", "sdb")], "pool-full"),
        ([], [Event("path-request-failed", "sdb", "critical space allocation")], "pool-full"),
        ([], [request("critical medium", "READ")], "medium-error"),
        ([], [Event("nvme-internal-error"), request("I/O", "READ")], "nvme-internal-error"),
        ([], [Event("lun-unmapped"), request("I/O", "READ")], None),
        ([VM], [Event("reservation-conflict"), request("I/O")], "request-failed"),
        ([VM], [request("reservation conflict", "READ")], None),
        ([SRV], [request("reservation conflict", "READ")], "reservation-conflict"),
        ([VM], [Event("pool-full"), request("critical nexus")], "reservation-conflict"),
        ([VM], [request("critical target", "")], None),
        ([VM], [Event("other-answer", code="Invalid field in cdb"), request("critical target", "")], None),
        ([VM], [Event("write-protected"), request("critical target", "")], "write-protected"),
        ([VM], [Event("other-answer", code="ASC=0x99 ASCQ=0x1"), request("critical target")], "other-answer"),
        ([VM], [Event("medium-error")], None),
    ],
)
def test_errors_have_their_reason_and_probes_are_none(users, events, reason):
    failure = Node(*users).logs(*events)
    assert (failure and failure.events[0].kind) == reason


@pytest.mark.parametrize(("paths", "is_loss"), [("failed", True), ("active", False)])
def test_an_error_waits_for_a_reading_of_the_maps_that_began_after_it(paths, is_loss):
    node = Node(SRV)
    node.failures.logged.maps_read_at = node.now
    assert node.logs(request("I/O")) is None
    node.failures.logged.maps_read_at = node.now
    node.paths = reading("off", paths)
    assert (node.after(1) is None) == is_loss
    node.paths = reading("off")
    failure = node.after(1)
    assert (failure.times, failure.lost_paths) == (1, is_loss)


def test_an_error_does_not_wait_long_for_a_reading_of_the_maps():
    node = Node(SRV)
    node.failures.logged.maps_read_at = node.now
    node.logs(FULL)
    assert names(node.after(6)) == ["/srv"]


def test_an_hour_of_errors_is_one_failure_until_there_is_news():
    node = Node(SRV)
    values = set()
    for _ in range(120):
        values |= {node.logs(FULL), node.after(28)}
    assert len(values) <= 15
    assert len({value.serial for value in values}) == 1
    values.add(node.logs(request("critical medium")))
    node.users = Users(users=(SRV, VM))
    values.add(node.logs(FULL))
    assert len({value.serial for value in values}) == 3
    assert node.after(901) is None


def test_an_acknowledgment_covers_only_earlier_errors():
    node = Node(VM)
    serial = node.logs(FULL).serial
    node.after(10)
    node.acknowledge()
    assert node.logs(FULL, ago=3).serial == serial
    assert node.logs(FULL).serial != serial


@pytest.mark.parametrize(("pause", "keeps_start"), [(10, True), (600, False)])
def test_errors_soon_after_an_acknowledgment_keep_their_start_and_one_stand_in(pause, keeps_start):
    node = Node()
    first = node.logs(FULL)
    node.failures.see_open(["a"])
    node.failures.see_open(["a"])
    node.after(pause)
    node.acknowledge()
    later = node.logs(FULL)
    assert (later.start == first.start) == keeps_start
    assert len(later.users) == len(later.unchecked.failures) == 1


def test_an_acknowledgment_with_a_date_outlasts_the_restart_of_a_user_but_no_further_reason():
    node = Node(VM)
    serial = node.logs(FULL).serial
    node.failures.see_acknowledgment(node.now, is_acknowledged=True, has_date=True)
    node.failures.unchecked.see_users(Users(users=(replace(VM, instance="first"),)))
    node.failures.unchecked.see_users(Users(users=(replace(VM, instance="restarted"),)))
    assert node.failures.unchecked.value is None
    assert node.logs(FULL).unchecked.serial == serial
    assert node.logs(request("critical medium")).serial != serial


def test_a_restart_repeats_no_error_and_loses_none(tmp_path):
    node = Node(VM, directory=tmp_path)
    assert node.logs(FULL, ago=100) is None
    first = node.logs(FULL)
    node.restart()
    node.logs(FULL, ago=32)
    node.failures.see_acknowledgment(node.now, is_acknowledged=True)
    assert node.after(1) == first
    node.restart()
    node.logs(FULL, ago=10)
    node.failures.see_acknowledgment(node.now, is_acknowledged=True)
    assert node.after(1).serial != first.serial


def test_a_stopped_file_system_is_an_error_until_it_is_mounted_anew(tmp_path):
    node = Node(SRV, directory=tmp_path)
    first = node.logs(FULL, STOP, ago=86_400)
    assert (first.stopped, first.events[0].kind) == (("/srv",), "pool-full")
    node.restart()
    assert replace(node.after(7200), until=first.until) == first
    node.users = replace(node.users, file_systems=(replace(EXT4, instance="2"),))
    assert node.after(10).stopped == ()
    assert node.after(901) is None


def test_a_stop_without_a_message_names_only_its_own_users():
    node = Node(SRV, VM)
    node.users = replace(node.users, file_systems=(replace(EXT4, stopped_at=node.now - 99),))
    assert names(node.after(1)) == ["/srv"]


def test_the_errors_of_an_outage_are_no_second_failure():
    node = Node(SRV)
    node.paths = reading("off", "failed")
    assert node.logs(request("I/O"), STOP) is None
    node.paths = reading("off")
    failure = node.logs(request("I/O"))
    assert (failure.times, failure.lost_paths, failure.stopped, names(failure)) == (1, True, ("/srv",), ["/srv"])
    problem, _ = judged(failure, node.now)
    assert problem.remedy.startswith("Check that each LUN has a path again. Then unmount /srv on n1")
    assert problem.remedy.endswith("queues I/O for longer.")


def test_the_value_has_room_for_the_errors_of_many_luns():
    luns = tuple(f"{number:033}" for number in range(900))
    users = tuple(User(GUEST, f"VM {wwid}", frozenset([wwid])) for wwid in luns)
    events = tuple(Event("other-answer", code=f"{number:200}", luns=luns) for number in range(20))
    failure = failed_io.FailedIo(1, 2, 1, users, events=events)
    value = wire.stamp(failed_io.content(replace(failure, unchecked=failed_io.Unchecked("", (failure,) * 2))), 0)
    assert len(value) < wire.VALUE_LIMIT
    assert failed_io.decode(value).events


def test_a_map_that_turns_out_to_be_open_has_no_further_user():
    node = Node()
    serial = node.logs(FULL).serial
    for _ in range(2):
        node.failures.see_open(["a"])
    assert node.logs(FULL).serial == serial


@pytest.mark.parametrize(
    ("instance", "has_date", "holds"), [("1", False, False), ("1", True, True), ("2", False, True)]
)
def test_a_file_system_that_stays_stopped_ends_an_acknowledgment_without_a_date(instance, has_date, holds):
    node = Node(SRV)
    serial = node.logs(FULL, STOP).serial
    node.failures.see_acknowledgment(node.now, is_acknowledged=True, has_date=has_date)
    node.failures.see(node.paths, Users(), node.now + 1)
    assert node.failures.published.serial == serial
    node.users = replace(node.users, file_systems=(replace(EXT4, instance=instance),))
    later = node.after(2).serial
    assert (later == serial) == holds
    assert node.after(60).serial == later


def test_what_was_repaired_and_acknowledged_does_not_return():
    node = Node(SRV)
    node.logs(FULL, STOP)
    node.users = Users(users=(VM,))
    node.acknowledge()
    later = node.logs(request("critical nexus"))
    assert "pool-full" not in {event.kind for event in later.events}
    assert [names(failure) for failure in (later, *later.unchecked.failures)] == [["VM web"]] * 2


def test_a_stop_does_not_begin_with_an_earlier_incident():
    node = Node(SRV)
    node.logs(FULL)
    node.acknowledge()
    node.after(400)
    assert node.logs(FULL, STOP).start == node.now - 2


def test_lost_writes_name_only_the_users_of_their_volume():
    assert names(Node(SRV, VM).logs(Event("write-lost", "dm-5"))) == ["/srv"]


def judged(failure, now):
    """Return the problem of all failed I/O, and what it rests on."""
    examined = Examined(now, {"n1": column("n1", failed_io=failure)})
    return named("io-failed:cluster", problems(examined)), examined


@pytest.mark.parametrize("until", [None, 1_900_000_000])
@pytest.mark.parametrize("events", [[FULL], [FULL, STOP]])
def test_the_preview_of_an_acknowledgment_names_stopped_file_systems(events, until):
    node = Node(SRV)
    problem, examined = judged(node.logs(*events), node.now)
    preview = " ".join(plan(problem, examined, View().fabric, until, "", date="then").steps)
    assert ("Stopped at the last reading: /srv on n1." in preview) == (STOP in events)
    assert ("Unless it is unmounted" in preview) == (STOP in events and until is None)


def test_a_confirmed_acknowledgment_survives_a_new_mount_but_no_further_reason():
    def planned(failure):
        return plan(*judged(failure, node.now), View().fabric, None, "", date="")

    node = Node(SRV)
    failure = node.logs(FULL, STOP)
    confirmed, after_mount = planned(failure), planned(replace(failure, stopped=()))
    assert after_mount.steps != confirmed.steps
    assert after_mount.change.digest == confirmed.change.digest
    node.after(400)
    assert planned(node.logs(request("critical medium"))).change.beyond(confirmed.change)


async def test_a_stopped_file_system_also_ends_an_acknowledgment_on_a_node_without_the_view(monkeypatch):
    node, view = Node(SRV), View()
    failure = node.logs(FULL, STOP)
    mute = plan(*judged(failure, node.now), view.fabric, None, "known", date="").mute
    view.take_files({mutes.FILE: mutes.encode([mute])}, node.now)
    monkeypatch.setattr(watches, "_LOOK_SECONDS", 0)
    monkeypatch.setattr(watches, "time", SimpleNamespace(time=lambda: node.now))
    live = SimpleNamespace(ready=False, files=view.files)
    watch = asyncio.create_task(watches.watch_acknowledgment(node.failures, "n1", live))
    for _ in range(3):
        await asyncio.sleep(0)
    watch.cancel()
    await asyncio.wait([watch])
    node.failures.unchecked.see_cluster("n1", {}, [mute], node.now)
    serial = node.after(120).serial
    assert serial != failure.serial
    assert node.after(60).serial == serial


def test_the_outage_of_a_stopped_file_system_grows_until_it_is_mounted_anew():
    node, episodes = Node(SRV), Episodes()
    start = node.now

    def length_after(seconds):
        problem, examined = judged(node.after(seconds), node.now)
        episodes.look([problem], examined, node.now)
        with empty() as db:
            faults.add(db, episodes.ended, [(start, node.now)])
            (outage,) = faults.find(db, Wanted(0, node.now), is_recording=True).outages
        assert sum(event.text.endswith("[/srv]") for event in outage.events) == 1
        return outage.end - outage.start

    node.logs(FULL, STOP)
    assert [length_after(seconds) for seconds in (0, 298, 300, 3000)] == [0, 300, 600, 3600]
    node.users = replace(node.users, file_systems=(replace(EXT4, instance="2"),))
    assert length_after(10) == length_after(300) == 3610


@pytest.mark.parametrize("pause", [60, 300, 100_000])
@pytest.mark.parametrize("is_mounted_anew", [False, True])
def test_a_stopped_file_system_joins_no_two_outages(is_mounted_anew, pause):
    node, episodes, starts = Node(SRV), Episodes(), []

    def follow(seconds):
        for step in (1, 20, *[min(seconds, 300)] * max(seconds // 300, 1)):
            problem, examined = judged(node.after(step), node.now)
            episodes.look([problem], examined, node.now)

    def outage(*events):
        node.paths = reading("off", "failed")
        node.logs(request("I/O"), *events)
        starts.append(node.now)
        node.paths = reading("off")

    outage(STOP)
    follow(pause)
    if is_mounted_anew:
        node.users = replace(node.users, file_systems=(replace(EXT4, instance="2"),))
        follow(10)
    node.users = replace(node.users, users=(SRV, VM))
    outage(*[STOP] * is_mounted_anew)
    follow(600)

    with empty() as db:
        faults.add(db, episodes.ended, [(starts[0], node.now)])
        later, earlier = faults.find(db, Wanted(0, node.now), is_recording=True).outages
    found = [(each.harm[0].start, each.harm[0].guests) for each in (earlier, later)]
    assert found == [(starts[0], ()), (starts[1], (("VM web", "n1"),))]
    assert (later if is_mounted_anew else earlier).end > starts[1] + 300


def test_the_matrix_marks_only_the_luns_of_current_errors():
    node = Node(VM)
    recent = node.logs(FULL)
    earlier = failed_io.FailedIo(node.now - 5000, node.now - 4000, 1, (User(GUEST, "VM mail", frozenset("ab")),))
    failure = replace(recent, unchecked=replace(recent.unchecked, failures=(earlier, *recent.unchecked.failures)))

    problem, _ = judged(failure, node.now)
    assert {cells.reason: cells.luns for cells in problem.cells} == {"io-failed": ("a",), "io-failed-earlier": ("b",)}
    assert io_errors([problem]) == {"a": {"n1"}}
    warning, _ = judged(failure, node.now + 901)
    assert io_errors([warning]) == {}


def test_a_count_of_messages_has_the_time_of_the_first_one():
    node = Node(VM)
    before_agent = node.now - 200
    node.logs(FULL, ago=200)
    failure = node.logs(FULL)
    assert {(event.count, event.first) for event in failure.events} == {(2, before_agent)}
    assert failure.start == failure.end


def test_a_suspended_pool_is_an_error_until_it_is_resumed():
    node = Node(User(POOL, "tank", frozenset("a")))
    assert node.logs(Event("pool-or-cluster-stopped")) is None
    assert node.failures.logged.wants_users.is_set()
    node.users = replace(node.users, file_systems=(FileSystem("tank", ("a",), ((POOL, "tank"),), is_stopped=True),))
    assert node.after(1).serial == node.after(7200).serial
    problem, _ = judged(node.after(1), node.now)
    assert "Still suspended: ZFS pool tank on n1" in problem.seen
    assert "`zpool clear tank` on n1" in problem.remedy
    assert "With `multihost=on`, that command can fail or hang, so reboot n1 instead." in problem.remedy
    assert "unmount" not in problem.remedy + problem.action
    assert "GFS2" not in problem.remedy
    node.users = replace(node.users, file_systems=())
    assert node.after(10).stopped == ()


def test_the_state_of_a_file_system_outranks_an_old_message():
    node = Node(SRV)
    for is_stopped in (False, True, False):
        node.users = replace(node.users, file_systems=(replace(EXT4, instance="", is_stopped=is_stopped),))
        failure = node.logs(STOP, ago=86_400)
        assert bool(failure and failure.stopped) == is_stopped


@pytest.mark.parametrize(("event", "may_be_more"), [(FULL, True), (STOP, False)])
def test_the_luns_of_failed_requests_are_not_given_as_complete(event, may_be_more):
    node = Node(SRV)
    problem, _ = judged(node.logs(event), node.now)
    assert ("Other LUNs may have errors too" in problem.remedy) == may_be_more


def test_the_last_error_of_a_guest_is_that_of_its_lun_and_may_not_be_the_final_one():
    node = Node(VM)
    guest = Located(name=VM.name, node="n1", state="running", luns=VM.luns)
    for _ in range(5):
        problem, examined = judged(node.logs(FULL), node.now)
        assert _Failures(examined).last(guest) == ("open", problem.events[0].last, True)
        node.after(28)
    last_error = node.now - 30
    node.after(300)
    node.after(901)
    _, examined = judged(node.failures.published, node.now)
    assert _Failures(examined).last(guest) == ("open", last_error, False)


@pytest.mark.parametrize("is_clustered", [False, True])
def test_only_a_cluster_file_system_must_be_unmounted_everywhere(is_clustered):
    node = Node(SRV)
    node.users = replace(node.users, file_systems=(replace(EXT4, is_stopped=True, is_clustered=is_clustered),))
    problem, _ = judged(node.logs(STOP), node.now)
    assert "check the file system, and mount it again" in problem.remedy
    assert ("GFS2" in problem.remedy) is is_clustered


@pytest.mark.parametrize("boot", ["boot", "next boot"])
def test_the_first_error_of_a_node_counts_although_its_agent_was_down(tmp_path, boot):
    node = Node(VM, directory=tmp_path)
    node.after(1)
    node.restart()
    node.failures = Failures(tmp_path, boot)
    assert names(node.logs(FULL, ago=10)) == [VM.name]


def lose_paths(node):
    node.paths = reading("off", "failed")
    node.logs(request("I/O"))
    node.paths = reading("off")
    return node.after(20)


@pytest.mark.parametrize("is_acknowledged", [False, True])
@pytest.mark.parametrize("had_lost_paths", [False, True])
@pytest.mark.parametrize("fail", [lose_paths, lambda node: node.logs(request("I/O"))], ids=["no path", "no answer"])
def test_an_acknowledged_reason_does_not_explain_another_failure(fail, had_lost_paths, is_acknowledged):
    node = Node(VM)
    first = node.logs(Event("write-protected"), request("critical target"))
    if had_lost_paths:
        lose_paths(node)
    if is_acknowledged:
        node.acknowledge()
    node.after(120)
    later = fail(node)
    newest, *_ = problems(judged(later, node.now)[1])
    assert ("read-only" not in newest.title) == (is_acknowledged or had_lost_paths or fail is lose_paths)
    assert (later.start > first.start) == is_acknowledged
    assert names(later) == ["VM web"]
