"""The limit for the alerts that nodes of a large cluster send without the store."""

import pytest

from pathfleet.core.alerts.permits import Permit, Permits


def test_of_a_thousand_nodes_ten_send_at_once_and_later_ones_name_the_rest():
    permits = Permits()
    waiting = [f"n{number}" for number in range(1000)]
    notes = []
    for clock in range(0, 340, 30):
        answers = {node: permits.request(node, clock) for node in waiting}
        notes += [answer.note for answer in answers.values() if answer.granted]
        waiting = [node for node, answer in answers.items() if not answer.granted]
    assert len(notes) == 11
    assert notes[9].startswith("Many nodes are affected")
    assert "n11, n12" in notes[10]


LAST = Permit(note="Many nodes are affected. One more reports every 5 minutes.")


def used_up():
    permits = Permits()
    for number in range(10):
        permits.request(f"n{number}", 5000)
    return permits


def test_a_quiet_day_saves_no_permits_and_only_the_last_one_has_a_note():
    permits = Permits()
    answers = [permits.request(f"n{number}", 86_400) for number in range(11)]
    assert answers == [*[Permit(granted=True)] * 9, LAST, Permit(granted=False)]


@pytest.mark.parametrize(("seconds", "granted"), [(299, False), (300, True)], ids=["too early", "in time"])
def test_one_more_node_sends_after_five_minutes(seconds, granted):
    permits = used_up()
    assert not any(permits.request("late", clock).granted for clock in range(5000, 5299, 75))
    assert permits.request("late", 5000 + seconds).granted is granted


@pytest.mark.parametrize(("seconds", "granted"), [(59, False), (60, True)], ids=["the same failure", "a further one"])
def test_the_first_node_of_a_further_failure_passes_those_that_wait(seconds, granted):
    permits = used_up()
    assert not any(permits.request("waits", clock).granted for clock in (5000, 5030, 5000 + seconds))
    assert [permits.request(node, 5000 + seconds).granted for node in "ab"] == [granted, False]


def test_nodes_that_lose_unused_luns_do_not_delay_the_only_one_with_guests():
    permits = Permits()
    assert sum(permits.request(f"n{number}", 5000, is_unused=True).granted for number in range(100)) == 10
    assert permits.request("with-guests", 5000) == Permit()


@pytest.mark.parametrize(
    ("refused", "ago", "answer"),
    [
        pytest.param("b", 90, Permit(note="Also affected, without a message so far: b."), id="it still asks"),
        pytest.param("b", 91, LAST, id="it no longer asks"),
        pytest.param("a", 90, LAST, id="it is the sender"),
    ],
)
def test_a_message_names_a_refused_node_while_that_waits(refused, ago, answer):
    permits = used_up()
    for clock in (5000, 5075, 5150, 5310 - ago):
        permits.request(refused, clock)
    assert permits.request("a", 5310) == answer
