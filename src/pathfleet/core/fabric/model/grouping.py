"""Put ports into groups, such as fabrics or arrays, and let each group keep its stored name while the SAN changes.

A group is recognized by its keys in a table of the notes: the addresses of its target ports, and the name of a fabric.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from msgspec import Struct

#: The start of a key that is the WWN or the network of a fabric.
FABRIC_KEY: Final = "fabric "
#: The name of a fabric outweighs its ports, which can be plugged in elsewhere.
_FABRIC_VOTES: Final = 10_000
#: With more entries than this in one table of the notes, those of ports that no node sees are dropped.
_MOST_ENTRIES: Final = 1024


class DisjointSets:
    """Names in groups that only grow (union-find)."""

    def __init__(self) -> None:
        self._parents: dict[str, str] = {}

    def root(self, name: str) -> str:
        """Return the lowest name in the group of this one. A new name is a group by itself."""
        root = self._parents.setdefault(name, name)
        while root != self._parents[root]:
            root = self._parents[root]
        self._parents[name] = root
        return root

    def join(self, names: Iterable[str]) -> None:
        """Merge the groups of these names."""
        roots = sorted({self.root(name) for name in names})
        for root in roots[1:]:
            self._parents[root] = roots[0]


class GroupNames(Struct, frozen=True):
    """The name of each port's group, and the table of the notes that keeps these names."""

    by_port: dict[str, str]
    table: dict[str, str]


def match_stored_names(keys_by_group: Mapping[str, set[str]], stored: Mapping[str, str]) -> dict[str, str]:
    """Return by group the name that it had before. `stored` has a name for each known key.

    Each key of a group votes for its stored name. The most votes win, and no name goes to two groups.
    """
    votes = Counter[tuple[str, str]]()
    for group, keys in keys_by_group.items():
        for key in keys & stored.keys():
            votes[stored[key], group] += _FABRIC_VOTES if key.startswith(FABRIC_KEY) else 1
    names: dict[str, str] = {}
    for name, group in sorted(votes, key=lambda candidate: (-votes[candidate], candidate)):
        if group not in names and name not in names.values():
            names[group] = name
    return names


def table_of_names(
    keys_by_group: Mapping[str, set[str]],
    name_by_group: Mapping[str, str],
    groups_with_kept_name: Collection[str],
    stored: Mapping[str, str],
) -> dict[str, str]:
    """Return the `stored` names by key, updated for the present groups.

    A group with a new name writes it to all its keys. A group that has kept its name writes it only to new keys: it
    may be two groups that a wrong cable has joined, which must get their own names back once that is removed.
    """
    name_by_key = {}
    for group, keys in keys_by_group.items():
        for key in keys:
            if group in groups_with_kept_name and key in stored:
                name_by_key[key] = stored[key]
            else:
                name_by_key[key] = name_by_group[group]
    return updated_table(stored, name_by_key)


def updated_table(stored: Mapping[str, str], present: dict[str, str]) -> dict[str, str]:
    """Return a table of the notes with the present entries. The others stay if there is room for all."""
    merged = {**stored, **present}
    return merged if len(merged) <= _MOST_ENTRIES else present
