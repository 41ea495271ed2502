"""A script sees the exit codes, JSON fields and metrics of the recorded releases."""

import pytest

from tests.upgrade import interface, session
from tests.upgrade.records import WITH_INTERFACE, assert_nothing_lost, recorded


@pytest.mark.xdist_group("upgrade")  # groups start first; otherwise this long test would run alone at the end
def test_exit_codes_fields_and_metrics_stay(open_place):
    with session.running(open_place) as demo:
        current = session.observed(demo)
    for release in reversed(WITH_INTERFACE):
        assert_nothing_lost(release, interface.lost(recorded(release, "session.txt"), current))
