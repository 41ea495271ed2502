"""Find the smallest set of suspects that explains all failures, and the most likely one of that size.

A *suspect* is a part that may have failed. It *covers* the failed connections that its failure would explain.
A *culprit* is a suspect in the chosen set. Its *share* is the connections that it alone covers among the culprits.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec import Struct

from pathfleet.core.fabric.model.graph import Part, members, set_of
from pathfleet.core.fabric.model.parts import KINDS, ConnectionSet

#: A lighter kind is likelier to fail. All weigh about 1, so fewer suspects beat likelier ones.
WEIGHTS: Final[Mapping[str, float]] = {
    "host-port": 1.00,
    "array-port": 1.00,
    "interface": 1.005,
    "adapter": 1.01,
    "connection": 1.01,
    "controller": 1.02,
    "switch": 1.02,
    "fabric": 1.03,
    "access": 1.03,
    "switch-link": 1.04,
    "array": 1.05,
    "node": 1.06,
}
_ISOLATED_PENALTY: Final = 0.02
_MOST_ALTERNATIVES: Final = 3
#: The maximum number of steps. Then the best set so far counts.
_SEARCH_STEPS: Final = 20_000


class Suspect(Struct, frozen=True):
    """A part without a working connection, and the failures that it `covers`. `isolated`: it has link."""

    part: Part
    covers: ConnectionSet
    weight: float
    isolated: bool = False

    @property
    def order(self) -> tuple[float, int, str]:
        """The sort key: the most likely suspect comes first."""
        return self.weight, KINDS.index(self.part.kind), self.part.id


class Explanation(NamedTuple):
    """A chosen suspect, and other parts that would explain the failures for which it was chosen."""

    culprit: Suspect
    alternatives: tuple[Part, ...]


class _Group(Struct):
    """Failed connections, and all suspects that cover any of them."""

    failed: ConnectionSet
    suspects: list[Suspect]


def suspect(part: Part, covers: ConnectionSet, *, isolated: bool = False) -> Suspect:
    """Return a suspect with the weight of its kind. An `isolated` part still has link, so it is less likely."""
    weight = WEIGHTS[part.kind]
    if isolated:
        weight += _ISOLATED_PENALTY
    return Suspect(part, covers, weight, isolated)


def smallest(troubled: ConnectionSet, suspects: Iterable[Suspect]) -> list[Suspect]:
    """Return the most likely of the smallest sets of suspects that cover all `troubled` connections."""
    if not troubled:
        return []
    ranked = _likeliest_first(suspects)
    sole_culprit = next(_covering(troubled, ranked), None)
    if sole_culprit:
        return [sole_culprit]
    culprits = []
    for group in _independent_groups(troubled, ranked):
        culprits += _smallest_in_group(group)
    return culprits


def explained(trouble: ConnectionSet, suspects: Collection[Suspect]) -> Iterator[Explanation]:
    """Yield the fewest suspects that cover the connections in `trouble`, each with its alternatives.

    An alternative is another suspect that covers the whole share of a culprit.
    """
    culprits = smallest(trouble, suspects)
    culprit_ids = {culprit.part.id for culprit in culprits}
    rivals = [rival for rival in suspects if rival.part.id not in culprit_ids]
    explained_once = trouble & ~_covered_twice(culprits)
    shares = [culprit.covers & explained_once for culprit in culprits]
    for culprit, alternatives in zip(culprits, _covering_each(shares, rivals), strict=True):
        likeliest = _likeliest_first(alternatives)[:_MOST_ALTERNATIVES]
        yield Explanation(culprit, tuple(rival.part for rival in likeliest))


def _covering_each(shares: Sequence[ConnectionSet], suspects: Iterable[Suspect]) -> Iterator[Iterable[Suspect]]:
    """Yield for each share of connections the suspects that cover all of it, and none for an empty share.

    For speed, it tests only the suspects that cover the first connection of the share.
    """
    first_connections = set_of(next(members(share)) for share in shares if share)
    suspects_at = _by_connection(suspects, first_connections)
    for share in shares:
        candidates = suspects_at[next(members(share))] if share else []
        yield _covering(share, candidates)


def _likeliest_first(suspects: Iterable[Suspect]) -> list[Suspect]:
    return sorted(suspects, key=lambda candidate: candidate.order)


def _covering(connections: ConnectionSet, suspects: Iterable[Suspect]) -> Iterator[Suspect]:
    """Yield the suspects that cover all of these connections."""
    return (candidate for candidate in suspects if not connections & ~candidate.covers)


def _covered_twice(suspects: Iterable[Suspect]) -> ConnectionSet:
    """Return the connections that several of these suspects cover."""
    once = 0
    twice = 0
    for candidate in suspects:
        twice |= once & candidate.covers
        once |= candidate.covers
    return twice


def _by_connection(suspects: Iterable[Suspect], connections: ConnectionSet) -> defaultdict[int, list[Suspect]]:
    """Return the suspects that cover each of these connections, by its number."""
    by_number = defaultdict[int, list[Suspect]](list)
    for candidate in suspects:
        for number in members(candidate.covers & connections):
            by_number[number].append(candidate)
    return by_number


def _independent_groups(failed: ConnectionSet, suspects: Iterable[Suspect]) -> Iterable[_Group]:
    """Return groups of failures that share no suspect, so that each can be searched alone."""
    grouping = _Grouping()
    for key, candidate in enumerate(suspects):
        covered = candidate.covers & failed
        if covered:
            grouping.add(key, _Group(covered, [candidate]))
    return grouping.groups.values()


class _Grouping:
    """Groups under numeric keys. Groups with a common connection merge, so each connection is in one group."""

    def __init__(self) -> None:
        self.groups: dict[int, _Group] = {}
        self._key_by_connection: dict[int, int] = {}
        self._connections: ConnectionSet = 0

    def add(self, new_key: int, new_group: _Group) -> None:
        """Merge a group with all that it overlaps. If it overlaps none, store it under `new_key`."""
        overlap = new_group.failed & self._connections
        overlapping_keys = {self._key_by_connection[number] for number in members(overlap)}
        # the largest group absorbs the others, so that few connections change their key
        kept_key = max(overlapping_keys, key=lambda key: len(self.groups[key].suspects), default=new_key)
        for other_key in overlapping_keys - {kept_key}:
            self._merge_into(kept_key, self.groups.pop(other_key))
        self._merge_into(kept_key, new_group)
        self._connections |= new_group.failed

    def _merge_into(self, key: int, group: _Group) -> None:
        """Add the connections and suspects of a group to the one under `key`, which is created if needed."""
        merged = self.groups.pop(key, _Group(0, []))
        added_connections = group.failed & ~merged.failed
        self._key_by_connection |= dict.fromkeys(members(added_connections), key)
        merged.failed |= group.failed
        merged.suspects += group.suspects
        self.groups[key] = merged


def _smallest_in_group(group: _Group) -> list[Suspect]:
    """Return the best cover of one group. It needs a search only if no suspect covers it alone."""
    ranked = _likeliest_first(group.suspects)
    sole_culprit = next(_covering(group.failed, ranked), None)
    if sole_culprit:
        return [sole_culprit]
    return _Search(group.failed, _undominated(group.failed, ranked)).best


def _undominated(failed: ConnectionSet, ranked: Iterable[Suspect]) -> list[Suspect]:
    """Return the suspects without those that explain no more than a likelier one."""
    kept: list[Suspect] = []
    for candidate in ranked:
        if not any(_covering(candidate.covers & failed, kept)):
            kept.append(candidate)
    return kept


class _Search:
    """A branch-and-bound search for the lightest cover. It begins with the failure that has the fewest suspects."""

    def __init__(self, failed: ConnectionSet, suspects: Sequence[Suspect]) -> None:
        self._suspects = suspects
        self._widest_cover = max(candidate.covers.bit_count() for candidate in suspects)
        self._steps_left = _SEARCH_STEPS
        self.best = self._greedy_cover(failed)
        self._best_weight = sum(culprit.weight for culprit in self.best)
        self._extend([], 0.0, failed)

    def _greedy_cover(self, uncovered: ConnectionSet) -> list[Suspect]:
        """Return a first cover, by always taking the suspect that explains most of the rest."""

        def gain(candidate: Suspect) -> tuple[int, float]:
            return (candidate.covers & uncovered).bit_count(), -candidate.weight

        chosen = []
        while uncovered:
            widest = max(self._suspects, key=gain)
            chosen.append(widest)
            uncovered &= ~widest.covers
        return chosen

    def _extend(self, chosen: list[Suspect], weight: float, uncovered: ConnectionSet) -> None:
        """Try each way to complete the chosen suspects, and keep a cover that is lighter than the best so far."""
        if not uncovered:
            if weight < self._best_weight:
                self.best = chosen
                self._best_weight = weight
            return
        self._steps_left -= 1
        # each further suspect weighs about 1
        fewest_needed = math.ceil(uncovered.bit_count() / self._widest_cover)
        if self._steps_left < 0 or weight + fewest_needed >= self._best_weight:
            return
        for candidate in self._fewest_choices(uncovered):
            self._extend([*chosen, candidate], weight + candidate.weight, uncovered & ~candidate.covers)

    def _fewest_choices(self, uncovered: ConnectionSet) -> list[Suspect]:
        """Return the suspects of the connection that has the fewest."""
        fewest: list[Suspect] = []
        for number in members(uncovered):
            connection = 1 << number
            choices = [candidate for candidate in self._suspects if candidate.covers & connection]
            if not fewest or len(choices) < len(fewest):
                fewest = choices
            if len(fewest) == 1:
                break
        return fewest
