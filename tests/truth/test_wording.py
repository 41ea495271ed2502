"""The first histories of `tests.truth.wording`."""

import fnmatch
import logging
import pkgutil

import pytest

import pathfleet
from tests.truth import markers, wording

pytestmark = pytest.mark.system


@pytest.mark.long
@pytest.mark.parametrize("seed", [0, 1, 3])
def test_names_that_are_words_of_our_messages_change_no_output(seed, caplog):
    caplog.set_level(logging.CRITICAL)
    found = wording.changed_by_names(seed)
    assert not found, "\n".join(found)


@pytest.mark.long
@pytest.mark.parametrize("seed", [0, 1])
def test_markers_in_place_of_our_sentences_change_no_output(seed, caplog):
    caplog.set_level(logging.CRITICAL)
    found = wording.changed_by_markers(seed)
    assert not found, "\n".join(found)


def test_each_pattern_of_the_markers_names_a_module():
    modules = [found.name for found in pkgutil.walk_packages(pathfleet.__path__, "pathfleet.")]

    for pattern in (*markers._MARKED, *markers._UNMARKED):
        assert fnmatch.filter(modules, f"pathfleet.{pattern}"), pattern
