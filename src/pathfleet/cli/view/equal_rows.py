"""What fares alike is shown once: such nodes share a column of the matrix, such LUNs share a row."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from itertools import groupby

from msgspec import Struct

from pathfleet.core.matrix.matrix import WORST_FIRST, Lun, NodeRow, State

#: Longer ranges of names become a number of nodes.
_TITLE_COLUMNS = 16
_HEALTHY = "healthy"
_WITHOUT_LUNS = "without LUNs"
#: These columns follow all others, in this order.
_LAST = ("", _HEALTHY, _WITHOUT_LUNS)


class Nodes(Struct, frozen=True):
    """A column: a node, or nodes that fare alike. `word` says how, if one word can."""

    nodes: tuple[NodeRow, ...]
    word: str = ""

    @property
    def healthy(self) -> bool:
        """Whether the nodes have LUNs, and all are optimal."""
        return self.word == _HEALTHY

    @property
    def title(self) -> str:
        """The name of the node, the range of names, or the number of nodes."""
        if len(self.nodes) == 1:
            return self.nodes[0].node
        if self.word:
            return f"{len(self.nodes)} {self.word}"
        names = _range([node.node for node in self.nodes])
        return names if len(names) <= _TITLE_COLUMNS else f"{len(self.nodes)} nodes"

    def having(self, lun: Lun) -> list[NodeRow]:
        """Return the nodes that have a LUN, or whose maps are unknown."""
        return [node for node in self.nodes if node.node in lun.nodes or not node.maps_known]


def node_groups(
    luns: Sequence[Lun], nodes: Sequence[NodeRow], text: Callable[[Lun, NodeRow], str], *, with_luns: Collection[str]
) -> list[Nodes]:
    """Return the nodes by how they fare, the worst first. `text` is what a cell shows.

    `with_luns` are the nodes that have a LUN, which need not be among `luns`.
    """
    groups = defaultdict[str, list[NodeRow]](list)
    for node in nodes:
        is_bare = node.maps_known and node.node not in with_luns
        groups[_WITHOUT_LUNS if is_bare else _fate(luns, node, text)].append(node)
    found = [Nodes(tuple(alike), fate if fate in _LAST else "") for fate, alike in groups.items()]
    return sorted(found, key=lambda group: (_LAST.index(group.word), _worst(luns, group.nodes[0]), len(group.nodes)))


def lun_groups(
    luns: Sequence[Lun], columns: Sequence[Nodes], text: Callable[[Lun, NodeRow], str]
) -> list[tuple[Lun, ...]]:
    """Return the LUNs of each array that fare alike on all columns, in the order of the first."""
    groups = defaultdict[tuple[object, ...], list[Lun]](list)
    for lun in luns:
        cells = [(len(found), text(lun, found[0])) if (found := column.having(lun)) else None for column in columns]
        groups[lun.array, lun.array_label, lun.cluster_state, *cells].append(lun)
    return [tuple(alike) for alike in groups.values()]


def _fate(luns: Sequence[Lun], node: NodeRow, text: Callable[[Lun, NodeRow], str]) -> str:
    """Return how a node fares.

    Its LUNs of an array mostly have equal cells, so only the others are named. Nodes with different LUNs can thus fare
    alike, and a LUN has the same cell on all nodes that do.
    """
    if not node.maps_known:
        # Proxmox VE reports some of its LUNs, or none
        return repr([text(lun, node) for lun in luns])
    found = defaultdict[tuple[str, str], list[str]](list)
    for lun in luns:
        if node.node in lun.nodes:
            found[lun.array or "", text(lun, node)].append(lun.wwid)
    if _worst(luns, node) == _BEST and not any(lun.nodes[node.node].flags for lun in luns if node.node in lun.nodes):
        return _HEALTHY
    usual = dict[str, tuple[str, str]]()
    for key in sorted(found, key=lambda key: len(found[key])):
        usual[key[0]] = key
    return repr(sorted((key, [] if usual[key[0]] == key else wwids) for key, wwids in found.items()))


_BEST = WORST_FIRST.index(State.OPTIMAL)


def _worst(luns: Sequence[Lun], node: NodeRow) -> int:
    states = [lun.nodes[node.node].state for lun in luns if node.node in lun.nodes]
    unknown = [] if node.maps_known else [State.UNKNOWN]
    return min(map(WORST_FIRST.index, (*states, *unknown)), default=_BEST)


def _range(names: Sequence[str]) -> str:
    """Return names with numbers in a row as a range: `pve1-6, 8`."""
    split = [re.fullmatch(r"(.*?)(\d+)", name) for name in names]
    if not all(split) or len({found[1] for found in split if found}) > 1:
        return ", ".join(names)
    digits = sorted((found[2] for found in split if found), key=int)
    runs = [
        [run for _, run in members] for _, members in groupby(enumerate(digits), lambda pair: int(pair[1]) - pair[0])
    ]
    stem = split[0][1] if split[0] else ""
    return stem + ", ".join(run[0] if len(run) == 1 else f"{run[0]}-{run[-1]}" for run in runs)
