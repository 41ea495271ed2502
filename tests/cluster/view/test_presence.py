from __future__ import annotations

import pytest

from pathfleet.cluster.view.live import Presence
from pathfleet.store import ONLINE_SECONDS, Member, Members


class Clock:
    now = 1000.0

    def __call__(self) -> float:
        return self.now


def members(**online: bool | None) -> Members:
    return Members({node: Member(is_online) for node, is_online in online.items()})


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def presence(clock: Clock) -> Presence:
    found = Presence("a", clock)
    found.take(members(a=True, b=True, c=False))
    return found


def test_is_that_of_the_store_while_it_works(presence: Presence) -> None:
    assert presence.now() == {"a": True, "b": True, "c": False}
    presence.take(members(a=True, b=False, c=True))
    assert presence.now() == {"a": True, "b": False, "c": True}


def test_is_unknown_for_other_nodes_after_the_store_failed_for_a_while(presence: Presence, clock: Clock) -> None:
    presence.away(is_away=True)
    assert presence.now() == {"a": True, "b": True, "c": False}
    clock.now += ONLINE_SECONDS + 1
    assert presence.now() == {"a": True, "b": None, "c": None}


def test_is_unknown_until_a_node_had_time_for_a_new_heartbeat(presence: Presence, clock: Clock) -> None:
    presence.away(is_away=True)
    clock.now += 10
    presence.take(members(a=False, b=False, c=False))
    assert presence.now() == {"a": True, "b": None, "c": False}
    presence.away(is_away=False)
    clock.now += ONLINE_SECONDS - 1
    presence.take(members(a=True, b=False, c=False))
    assert presence.now() == {"a": True, "b": None, "c": False}
    clock.now += 2
    presence.take(members(a=True, b=False, c=False))
    assert presence.now() == {"a": True, "b": False, "c": False}


def test_of_this_node_is_always_online(presence: Presence) -> None:
    presence.take(members(a=False, b=True))
    assert presence.now()["a"] is True
