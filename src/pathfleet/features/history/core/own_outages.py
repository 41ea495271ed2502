"""The episodes that only a node itself saw, because it could not use the store."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from functools import reduce
from itertools import product
from typing import Final

import msgspec
from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition, problems_of
from pathfleet.core.alerts.node_impact import paths_id
from pathfleet.core.report import outages
from pathfleet.core.view.view import View
from pathfleet.core.wire import wire
from pathfleet.features.history.core.episodes import Episode
from pathfleet.features.history.core.following import Episodes
from pathfleet.features.history.core.hits import Hit, Part
from pathfleet.features.history.core.no_alert import Routing

#: Of more episodes, the oldest become one.
_EPISODES_KEPT: Final = 20


_decoder = msgspec.json.Decoder(Episode)


def episode_of(node: str, conditions: Collection[Condition], view: View, routing: Routing | None, now: int) -> Episode:
    """Return the current problems behind these conditions as one episode, with the id of the node's own alert."""
    episodes = Episodes(lambda: routing)
    episodes.look(problems_of(conditions), view.examined(now), now)
    title = f"{node} could use neither some LUNs nor the cluster store"
    named = Episode(paths_id(node), False, title, "error", paths_id(node), now, nodes=frozenset([node]))
    if not episodes.current:
        return named
    joined = reduce(Episode.continued, episodes.current.values())
    parts = defaultdict[str, list[Part]](list)
    for episode in episodes.current.values():
        for kind, hit in episode.hits.items():
            parts[kind] += hit.parts
    return replace(
        named,
        hits={kind: Hit.of_parts(own) for kind, own in parts.items()},
        guests_unknown=joined.guests_unknown,
        muted=joined.muted,
        alerting=joined.alerting,
        events=joined.events,
    )


def appended(episodes: Sequence[Episode], ended: Episode) -> tuple[Episode, ...]:
    """Return the episodes with a further one."""
    if len(episodes) < _EPISODES_KEPT:
        return (*episodes, ended)
    return (episodes[0].continued(episodes[1]), *episodes[2:], ended)


def encode(episodes: Sequence[Episode]) -> bytes:
    """Return the value. If it is too large, the oldest episodes lose the single times of their harm, and then all."""
    fitting = [*episodes]
    for shorten, place in product((_without_shares, _without_harm), range(len(episodes))):
        if len(outages.encode(fitting)) < wire.VALUE_LIMIT:
            break
        fitting[place] = shorten(episodes[place])
    return outages.encode(fitting)


def _without_shares(episode: Episode) -> Episode:
    return replace(episode, hits={kind: replace(hit, shares=()) for kind, hit in episode.hits.items()})


def _without_harm(episode: Episode) -> Episode:
    return replace(episode, hits={}, events=(), is_damaged=True)


def decode(value: bytes) -> tuple[Episode, ...]:
    """Return the episodes of a value, none if it has another version. Raises Malformed."""
    return tuple(wire.read(_decoder, episode, outages.KEY) for episode in outages.decode(value))
