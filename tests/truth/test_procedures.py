"""The admins of the first generated histories, and of those that have a rare meeting of events."""

import logging
from collections import Counter

import pytest

from tests.truth.histories import outcome
from tests.truth.shapes import SHAPES


@pytest.fixture(autouse=True)
def _quiet(caplog):
    caplog.set_level(logging.CRITICAL)


def _sound(seed):
    found = outcome(seed, chapters=["admins"])
    assert not found.violations, "\n".join(found.log)
    return found


@pytest.mark.long
def test_the_procedures_are_safe_and_many_finish():
    counts = sum((_sound(seed).procedures for seed in range(20, 20 + len(SHAPES))), Counter())
    assert counts["tried"] == counts["finished"] + counts["refused"] + counts["timed out"] + counts["harmed"]
    assert counts["finished"] >= len(SHAPES) / 2
    assert counts["refused"]
    assert counts["timed out"]


@pytest.mark.parametrize(
    ("seed", "events"),
    [
        (114, ("start switch-b", "fault: break cable:n2-hba1", "over: break cable:n2-hba1", "switch-b goes down")),
        (3, ("start n1", "fault: break cable:n2-hba3", "fault: agent n1", "box2-ct1 goes down")),
        (98, ("fault: break cable:box1-ct0-p0", "cable:box1-ct0-p0 returns", "ann: exit code 2")),
        (140, ("fault: agent n1", "fault: break n1-hba1", "maintenance start n1")),
        (22, ("fabric letter A B", "switch-a goes down", "store restore")),
        (
            1201,
            (
                "store backup",
                "names of components",
                "cable:n1-hba0 goes down",
                "switch-a goes down",
                "start switch-b",
            ),
        ),
        (513, ("start n1", "fault: break box1", "over: break box1", "n1 goes down")),
        (526, ("start n2", "fault: break cable:n2-hba0", "over: break cable:n2-hba0", "n2 goes down")),
        (757, ("the clocks jump", "start n3", "ann: exit code 0", "n3 goes down")),
        (764, ("box1-ct0 goes down", "n2 goes down", "start box1-ct1")),
        (1660, ("start switch-a", "another WWPN", "switch-a goes down", "ann: exit code 0")),
        (1990, ("switch-b goes down", "end box1-ct1", "waiting: by now, 3 of 6 paths work")),
        (
            307,
            ("cable:n1-hba1 goes down", "jump by 10800", "cable:n1-hba1 returns", "jump by -10800", "start switch-a"),
        ),
    ],
    ids=[
        "a cable blips before a late restart",
        "a cable blips and an agent restarts",
        "a new cable is no better",
        "a silent node has a dead port",
        "a backup has other letters",
        "only a node without LUNs sees the switch restart",
        "the array fails before a reboot",
        "the only cable blips before a reboot",
        "work begins just after a step of the clocks",
        "a node and a controller restart together",
        "the only adapter at a switch is replaced",
        "other work follows an expired window",
        "an earlier outage has an end in the future",
    ],
)
def test_no_meeting_of_events_makes_work_unsafe(seed, events):
    log = iter(_sound(seed).log)
    assert all(any(event in line for line in log) for event in events)
