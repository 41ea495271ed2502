"""After 13 months with whole agents, `report` and `top --at` equal the truth on each node."""

import copy
import os

import pytest

from tests.truth.year.answers import RANGES, answers_after
from tests.truth.year.chapters import CHAPTERS
from tests.truth.year.judge import complaints

pytestmark = pytest.mark.system

_SEEDS = [int(seed) for seed in os.environ.get("PATHFLEET_YEAR_SEED", "1 2 3").split()]
#: By a word of the complaint, an error in the report of the whole range.
_ERRORS = {
    "unrecorded time lacks": lambda report: report["availability"]["unrecorded"].pop(),
    "without-io-seconds": lambda report: report["availability"]["guests"].pop(0),
    "no incident has": lambda report: report["past"]["incidents"].clear(),
    "getting worse": lambda report: report["trends"]["worse"].append({"id": "other", "measure": "drops"}),
    "size-growth": lambda report: report["trends"]["arrays"][0].update({"size-growth": 0}),
    "slow time": lambda report: report["slow"]["times"].pop(),
}


@pytest.mark.long_table
@pytest.mark.parametrize("chapter", CHAPTERS)
def test_each_node_tells_the_truth_about_one_chapter(chapter):
    assert complaints(answers_after(_SEEDS[0], chapter), has_trends=False) == []


@pytest.mark.long
@pytest.mark.parametrize("seed", _SEEDS)
def test_each_node_tells_the_truth_about_13_months(seed):
    answers = answers_after(seed)
    assert complaints(answers) == []
    for word, falsify in _ERRORS.items():
        wrong = copy.deepcopy(answers)
        falsify(wrong.reports["pve3", *RANGES[0]])
        assert any(word in complaint for complaint in complaints(wrong)), word
