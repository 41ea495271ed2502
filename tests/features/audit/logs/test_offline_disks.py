"""An audit does not blame the mapping for disks that the kernel has set offline."""

import pytest

from pathfleet.core.logs.binding import device_number
from tests.features.audit.hosts import DOWN, UP, audit_of, disk, listing
from tests.features.audit.logs.journals import DATE, journal

OFFLINE = "failed faulty offline"
SET_RUNNING = "`echo running > /sys/block/DEV/device/state`"
WEB = listing(UP, UP, lun=2, name="web")


def offlined(*hosts, day):
    lines = (f"kernel: sd {host}:0:0:1: Device offlined - not ready after error recovery" for host in hosts)
    return DATE + journal(*lines, day=day)


@pytest.mark.parametrize("day", ["Dec 20", "Dec 11"])
@pytest.mark.parametrize("text", [listing(OFFLINE, UP), listing(OFFLINE, OFFLINE) + WEB], ids=["path", "lun"])
def test_the_timeouts_are_the_reason_while_the_disks_are_offline(text, day):
    (problem,) = audit_of(n1=text + offlined(7, 8, day=day)).problems
    assert problem.title.endswith(": commands timed out, and the kernel has set the disks offline")
    assert "presented" not in problem.title
    assert SET_RUNNING in problem.remedy
    assert problem.events[0].kind == "command-timeout"


def test_the_state_of_the_disks_is_enough():
    (problem,) = audit_of(n1=listing(OFFLINE, OFFLINE) + WEB).problems
    assert problem.title == "Paths of LUN db fail on n1: the disks are offline"
    assert SET_RUNNING in problem.remedy


def test_disks_that_run_again_do_not_explain_a_later_failure():
    (problem,) = audit_of(n1=listing(DOWN, DOWN) + WEB + offlined(7, 8, day="Dec 20")).problems
    assert problem.title == "LUN db is not presented to n1"


def test_a_disk_that_has_worked_since_is_offline_for_another_reason():
    text = listing(OFFLINE, UP)
    number = device_number(disk(10))
    (problem,) = audit_of(
        n1=text + offlined(7, day="Dec 11") + journal(f"multipathd[8]: {number}: reinstated", day="Dec 12")
    ).problems
    assert "timed out" not in problem.title


def test_a_lun_with_a_failing_back_end_is_presented():
    answer = journal("kernel: sd 7:0:0:1: Add. Sense: Logical unit communication failure")
    (problem,) = audit_of(n1=listing(DOWN, DOWN) + WEB + answer).problems
    assert problem.title == "Paths of LUN db fail on n1: the storage behind the LUN fails"
