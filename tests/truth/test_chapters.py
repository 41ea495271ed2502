"""One generated history of each chapter, so that every change meets each of their judges."""

import logging

import pytest

from tests.truth import histories


@pytest.mark.parametrize(("chapter", "interval"), histories.CHAPTERS.items(), ids=[*histories.CHAPTERS])
def test_outputs_stay_true_through_a_history(chapter, interval, caplog):
    caplog.set_level(logging.CRITICAL)
    found = histories.outcome(9 * interval, chapters=[chapter])

    assert not found.violations, "\n".join(found.log)
    assert len(found.log) > 1, "the chapter took no step"
