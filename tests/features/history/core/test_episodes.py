"""The times of an episode, when clocks jump or a cause goes out of sight."""

import pytest
from msgspec.structs import replace

from pathfleet.features.history.core.episodes import CauseState, Episode
from pathfleet.features.history.core.no_alert import Alerting
from tests.agent.outages import episode

CAUSE = Episode.of_cause("switch:A", CauseState(100, "down", "Switch A is down"))


def loss(start, end):
    return episode("switch:A", "Switch A is down", start, end, harm="no-path")


def spans(of):
    return [span for share in of.hits["no-path"].shares for span in share.spans]


@pytest.mark.parametrize(
    ("one", "other", "overlap"),
    [((1, 5), (4, 9), True), ((1, 5), (5, 9), False), ((1, None), (5, 9), True), ((1, 5), (6, None), False)],
)
def test_episodes_overlap_if_each_began_before_the_other_ended(one, other, overlap):
    assert loss(*one).overlaps(loss(*other)) == loss(*other).overlaps(loss(*one)) == overlap


@pytest.mark.parametrize(
    ("cause_end", "shown_end", "harm_end"),
    [
        pytest.param(None, 200, 200, id="the cause goes on under a larger one"),
        pytest.param(300, None, 300, id="its harm ends with it"),
    ],
)
def test_a_cause_keeps_its_own_times_and_takes_its_impact_from_status(cause_end, shown_end, harm_end):
    joined = replace(CAUSE, end=cause_end).with_impact_of(loss(110, shown_end))
    assert (joined.start, joined.end, joined.severity, spans(joined)) == (100, cause_end, "error", [(110, harm_end)])


def test_unrecorded_time_ends_the_harm_and_a_problem_but_not_a_cause():
    problem, cause = loss(100, None), CAUSE.with_impact_of(loss(100, None))
    for unobserved, end in [(problem.unobserved_since(200), 200), (cause.unobserved_since(200), None)]:
        assert (unobserved.end, unobserved.is_end_unseen, spans(unobserved)) == (end, True, [(100, 200)])


def test_a_corrected_clock_moves_all_times():
    wrong = replace(CAUSE.with_impact_of(loss(100, 200)), end=200, over=190, first_over=180)

    right = replace(wrong, alerting=Alerting(muted_since=150)).with_corrected_times(lambda time: time + 3600)

    assert (right.start, right.end, right.over, right.first_over) == (3700, 3800, 3790, 3780)
    assert (spans(right), right.states[0].since, right.alerting.muted_since) == ([(3700, 3800)], 3700, 3750)


@pytest.mark.parametrize(("end", "expected"), [(None, [(100, 200), (9000, None)]), (150, [(100, 150)])])
def test_a_jump_of_the_clock_is_no_time_without_io(end, expected):
    assert spans(loss(100, end).with_skipped_time(200, 9000)) == expected


@pytest.mark.parametrize(
    ("cause", "word"), [("switch:A/1", "down"), ("unsteady:switch:A/1", "unsteady"), ("slow:switch:A/1", "unsteady")]
)
def test_the_id_of_a_cause_tells_its_state_if_the_record_is_lost(cause, word):
    (state,) = replace(loss(100, 200), id=cause).with_guessed_state().states
    assert (state.since, state.word) == (100, word)
