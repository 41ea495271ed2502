"""Which actions of admins belong to a fault."""

import json

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor import actions
from pathfleet.core.doctor.actions import AdminAction
from pathfleet.features.history.core.incidents.handling import actions_about
from tests.agent.outages import LUNS
from tests.features.history.core.incidents.faults import failed_io, fault

PORT = fault("host-port:1", 100, 400)
OF_NODE = replace(fault("no-daemon:pve2", 100, 400), harm=())
FAILED = failed_io(100, 130, luns=LUNS[:1])
CHECKED = AdminAction(9000, "acknowledged", "io-failed:20270105-0322-1", since=100, nodes=("pve2",), luns=LUNS[:1])
STANDING = AdminAction(10, "muted", "no-daemon", until=9000)
CASES = {
    "while it lasted": (PORT, AdminAction(200, "acknowledged", "host-port:1"), True),
    "at an earlier time": (PORT, AdminAction(50, "acknowledged", "host-port:1", until=9000), False),
    "at a later time": (PORT, AdminAction(500, "decommissioned", "host-port:1"), False),
    "another cause": (PORT, AdminAction(200, "acknowledged", "host-port:2"), False),
    "muted cause": (PORT, AdminAction(200, "muted", "part-down", subject="host-port:1"), True),
    "its new id": (fault("luns-failed:muted:luns-1", 201, 400), AdminAction(200, "acknowledged", "luns-failed"), True),
    "failed I/O long after": (FAILED, CHECKED, True),
    "later failed I/O": (FAILED, replace(CHECKED, since=5000), False),
    "failed I/O of another LUN": (FAILED, replace(CHECKED, luns=LUNS[1:2]), False),
    "failed I/O of another node": (FAILED, replace(CHECKED, nodes=("pve1",)), False),
    "muted before it began": (replace(OF_NODE, muted=True), STANDING, True),
    "unmuted before it began": (OF_NODE, STANDING, False),
    "withdrawn": (FAILED, replace(CHECKED, action="withdrawn"), True),
    "unmuted": (PORT, AdminAction(200, "unmuted", "part-down", subject="host-port:1"), True),
    "muted for another node": (OF_NODE, AdminAction(200, "muted", "no-daemon", subject="pve1"), False),
}


@pytest.mark.parametrize(("subject", "action", "expected"), CASES.values(), ids=CASES)
def test_an_action_belongs_to_the_fault_that_it_was_about(subject, action, expected):
    assert actions_about([subject], [action]) == ((action,) if expected else ())


def test_a_withdrawal_is_not_among_the_entries_that_each_release_reads():
    done = (CHECKED, replace(CHECKED, time=9001, action="withdrawn"), replace(CHECKED, time=9002))
    content = None
    for action in done:
        content = actions.added(content, action)
    assert actions.decode(content) == done
    assert {entry["action"] for entry in json.loads(content)["entries"]} == {"acknowledged"}


def test_a_full_list_loses_its_oldest_actions():
    content = None
    for time in range(1, 80):
        content = actions.added(content, AdminAction(time, "muted", "no-daemon", reason="x" * 4000))
    times = [action.time for action in actions.decode(content)]
    assert times == list(range(times[0], 80))
    assert 1 < times[0] < 20
