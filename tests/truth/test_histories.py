"""The first generated histories, several of each shape. `make truth` runs 2,000."""

import logging
from collections import Counter

import pytest

from tests.truth.histories import outcome
from tests.truth.shapes import SHAPES

_OF_EACH_SHAPE = 6


@pytest.mark.parametrize("shape", SHAPES)
def test_outputs_stay_true_through_breaks_repairs_reboots_and_waits(shape, caplog):
    caplog.set_level(logging.CRITICAL)
    answers = Counter()
    for seed in range([*SHAPES].index(shape), _OF_EACH_SHAPE * len(SHAPES), len(SHAPES)):
        found = outcome(seed)
        assert not found.violations, "\n".join(found.log)
        answers += found.answers
    assert answers["no"]
    assert answers["yes"] + answers["without-spare"] > answers["cannot-tell"]
