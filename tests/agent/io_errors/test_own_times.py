"""Each failure of I/O has its own users and times, and each user those of its own failures."""

import pytest

from pathfleet.agent.io_errors.failed_io import Failures
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.doctor.io_errors.unchecked_users import node_mark, series_mark
from pathfleet.core.doctor.mutes import FOREVER, Mute
from pathfleet.core.doctor.rules.failed_io import open_failures
from pathfleet.core.report import failed_io
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import GUEST, User, Users
from pathfleet.core.wire import wire
from tests.agent.readings import reading
from tests.core.examined import NOW, column, healthy
from tests.core.tables import table

START = NOW - 800


class Node:
    """A node whose guests fail their I/O at steps that are 100 s apart. A failure takes 5 s."""

    def __init__(self, name, steps, mutes):
        self.name, self.mutes, self.failures = name, mutes, Failures()
        for number, step in enumerate(steps.split()):
            action, _, names = step.partition(":")
            guests = (User(GUEST, name, frozenset("a"), action) for name in names.split(",") if name)
            getattr(self, action)(Users(users=tuple(guests)), START + 100 * number)

    def loss(self, users, now):
        self.failures.see(reading("off", "failed"), users, now)
        self.failures.see(reading("off"), users, now + 5)
        self.failures.unchecked.see_users(users)

    def full(self, users, now):
        self.failures.hear_events([Event("pool-full", "sdb", first=now, last=now + 5, luns=("a",))], now)
        self.failures.logged.see_users(users, now + 5)
        self.failures.see(reading("off"), users, now + 5)

    def restart(self, users, _now):
        self.failures.unchecked.see_users(users)

    def wait(self, _users, _now):
        pass

    def accept(self, _users, now):
        whole = self.failures.published
        self._acknowledge(node_mark(self.name, whole.serial), now)

    def accept_track(self, _users, now):
        self._acknowledge(series_mark(self.name, self.failures.published), now)

    def _acknowledge(self, mark, now):
        self.mutes.append(Mute("io-failed", FOREVER, "", accepted="error", evidence=(mark,)))
        self.failures.see_mutes(self.name, self.mutes, now)

    @property
    def column(self):
        return column(self.name, failed_io=failed_io.decode(wire.stamp(failed_io.content(self.failures.published), 0)))


def examined(**steps):
    mutes = []
    columns = {name: Node(name, own, mutes).column for name, own in steps.items()}
    return healthy(columns=columns, mutes=tuple(mutes))


@table(
    ("steps", "expected"),
    {
        "after an acknowledgment": ("loss:old accept loss:new", {"new": (200, 205)}),
        "after that of one incident": ("loss:old accept_track loss:new", {"new": (200, 205)}),
        "an acknowledged user fails again": ("loss:old accept loss:old", {"old": (200, 205)}),
        "without one": ("loss:old loss:new", {"old": (0, 5), "new": (100, 105)}),
        "a user is in both": ("loss:old loss:old,new", {"old": (0, 105), "new": (100, 105)}),
        "a user has restarted": ("loss:old loss:new restart:new", {"old": (0, 5), "new": (100, 105)}),
        "errors reach a further user": ("full:old full:old,new", {"old": (0, 105), "new": (100, 105)}),
        "and another": ("full:a full:a,b full:a,b,c", {"a": (0, 205), "b": (100, 205), "c": (200, 205)}),
        "acknowledged errors go on": ("full:old accept full:old", {"old": (0, 205)}),
    },
)
def test_a_user_has_the_times_of_its_own_failures(steps, expected):
    failures = open_failures(examined(a=steps))
    times = [(user.name, (io.start - START, io.end - START)) for io in (f.io for f in failures) for user in io.users]
    assert sorted(times) == sorted(expected.items())
    assert all(failure.is_recent and not failure.is_accepted for failure in failures)


@table(
    ("steps", "start"),
    {
        "a further failure": ("loss:old wait loss:old", 0),
        "one after an acknowledgment": ("loss:old accept loss:old", 200),
        "acknowledged errors go on": ("full:old accept full:old", 0),
    },
)
def test_only_a_failure_that_replaces_an_acknowledged_one_gets_a_new_id(steps, start):
    (incident,) = examined(a=steps).io_incidents
    assert [series.start - START for series in incident.failure_series] == [start]


@pytest.mark.parametrize("action", ["loss", "full"])
def test_the_error_leaves_out_what_is_acknowledged_on_another_node(action):
    cluster = examined(a=f"{action}:old accept", b=f"wait {action}:new")
    (problem,) = (problem for problem in problems(cluster) if problem.code == "io-failed")
    (alone,) = (problem for problem in problems(examined(b=f"wait {action}:new")) if problem.code == "io-failed")
    assert (problem.title, problem.seen) == (alone.title, alone.seen)
