"""Histories of nodes that were down for a time."""

import random

import pytest

from pathfleet.features.history.agent import faults, tables
from pathfleet.features.history.core.document import Change
from tests.agent.outages import record

START, NOW = 1000, 9000


def write(db, failures, *, down=None, first=START, late=0):
    """Record failures as a node does that is `down` for a time, and sees each change `late`."""
    tables.add(tables.Ids(db), first, Change("gap", "recording starts"), (), (), ("(gap)",))
    stop, restart = down or (NOW, NOW)
    for failure in failures:
        start, end = (restart if stop < time + late < restart else time + late for time in failure)
        if first <= start < end:
            record(db, "port", "", start, end)
    if down:
        tables.alive(db, stop)
        tables.begin(db, restart)
    faults.add(db, (), [(first, stop), (restart, NOW)])
    tables.alive(db, NOW)


def failures_of(seed):
    chance, time, failures = random.Random(seed), START, []
    while time < NOW - 2000:
        start = time + chance.choice((8, 30, 400))
        time = start + chance.choice((12, 30, 400))
        failures.append((start, time))
    return failures


def assert_complete(past, failures):
    assert (past.gaps, past.only_causes) == ((), ())
    times = [time for outage in reversed(past.outages) for time in (outage.start, outage.end)]
    assert times == pytest.approx([time for failure in failures for time in failure], abs=3)
    assert all(outage.harm for outage in past.outages)
