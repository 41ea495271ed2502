"""Damaged output of the lab gives the clean result or names the doubt, and is never healthier."""

import pytest

from pathfleet.capture import topology
from pathfleet.capture.model import Output
from tests.capture.damage import check, outputs
from tests.capture.hosts import DOWN, UP, listing

pytestmark = pytest.mark.slow


def test_damage_gives_the_clean_result_or_names_the_doubt():
    clean = [*map(check, range(250))]
    assert 100 < sum(clean) < 250


@pytest.mark.parametrize("seed", [6805, 10549, 11068, 21902, 24066, 40404, 61133])
def test_cases_that_longer_runs_found(seed):
    check(seed)


def test_the_quick_way_reads_the_same():
    padded = listing(UP, DOWN, "active ghost  running").replace("ACME,Box", "ACME    ,Big Box  ")
    for text in (*("\n".join((*each, "")) for each in outputs()[:2]), padded, listing("active undef running")):
        assert topology.parse(Output(text)) == topology.parse(Output(f"Ours:\n{text}"))
