"""Name, size, transport and array of a LUN as its nodes report them, and warnings if they disagree."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from typing import TypeVar

from msgspec import Struct

from pathfleet.core.maps.arrays import prefixes
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import and_more, first_few, shortened

V = TypeVar("V", int, str)

#: The WWIDs of each alias on any node, without those that have no node in common with another one.
Aliases = Mapping[str, Collection[str]]

#: Whether a node certainly has a LUN now, and the size, transport and name that it reports.
_Answer = tuple[bool, int | None, str | None, str | None]

#: A name that multipathd made up says nothing, and can differ between nodes.
FRIENDLY = re.compile(r"mpath[a-z]{1,8}")
_NODES_SHOWN = 4


class LunFacts(Struct, frozen=True):
    """Each reported value with the nodes that report it. `is_partly_named`: some use an alias, and some the WWID."""

    names: dict[str, list[str]]
    sizes: dict[int, list[str]]
    transports: dict[str, list[str]]
    arrays: dict[str, list[str]]
    is_partly_named: bool = False


def lun_facts(wwid: str, nodes: Iterable[str], columns: Mapping[str, Column]) -> LunFacts:
    """Return the values that these nodes report about a LUN.

    Nodes in doubt and nodes that lost the LUN count only if no other node reports a value.
    """
    nodes_by_answer, arrays = _ask(wwid, nodes, columns)
    sure = LunFacts({}, {}, {}, {})
    doubted = LunFacts({}, {}, {}, {})
    for (is_sure, size, transport, name), its_nodes in nodes_by_answer.items():
        facts = sure if is_sure else doubted
        if size is not None:
            facts.sizes.setdefault(size, []).extend(its_nodes)
        if transport:
            facts.transports.setdefault(transport, []).extend(its_nodes)
        if name:
            facts.names.setdefault(name, []).extend(its_nodes)
    is_partly_named = bool(sure.names) and _has_map_without_alias(nodes_by_answer, columns)
    return LunFacts(
        sure.names or doubted.names,
        sure.sizes or doubted.sizes,
        sure.transports or doubted.transports,
        arrays,
        is_partly_named,
    )


def _ask(
    wwid: str, nodes: Iterable[str], columns: Mapping[str, Column]
) -> tuple[dict[_Answer, list[str]], dict[str, list[str]]]:
    """Return the nodes by their answer about a LUN, and its array with one node that reports it.

    Both come from one loop, because there may be 64,000 cells.
    """
    nodes_by_answer: dict[_Answer, list[str]] = {}
    last_answer = None
    same_answer: list[str] = []
    node_by_array: dict[str, list[str]] = {}
    is_array_sure = False
    prefix, other_prefix = prefixes(wwid)
    for node in nodes:
        column = columns[node]
        maps, had, details, arrays = column.tables
        if (map_ := maps.get(wwid)) is not None:
            name = details[wwid].name if wwid in details else None
            answer = not column.doubt, map_.size, map_.transport, name
        elif map_ := had.get(wwid):
            answer = False, map_.size, map_.transport, map_.name
        else:
            continue
        if answer != last_answer:  # most nodes answer as the one before
            last_answer = answer
            same_answer = nodes_by_answer.setdefault(answer, [])
        same_answer.append(node)

        if is_array_sure or not (arrays or had):
            continue  # a LUN has one array, so the first sure answer is enough
        may_know_array = prefix in arrays or other_prefix in arrays or wwid in had
        is_sure = answer[0]
        if may_know_array and (is_sure or not node_by_array) and (array := column.array_of(wwid)):
            node_by_array = {array: [node]}
            is_array_sure = is_sure
    return nodes_by_answer, node_by_array


def _has_map_without_alias(nodes_by_answer: Mapping[_Answer, list[str]], columns: Mapping[str, Column]) -> bool:
    """Return whether a node certainly uses the WWID as the name of its map."""
    for (is_sure, _size, _transport, name), nodes in nodes_by_answer.items():
        if is_sure and not name and any(columns[node].published.has_names for node in nodes):
            return True
    return False


def taken(answers: Mapping[V, list[str]]) -> V | None:
    """Return the value that most nodes report, None without one. Of several, the smallest one counts."""
    if len(answers) < 2:
        return next(iter(answers), None)
    return min(answers, key=lambda answer: (-len(answers[answer]), answer))


def meeting(nodes: Mapping[str, Collection[str]]) -> set[str]:
    """Return those LUNs that have a node in common with another one. The boot LUNs of nodes have none."""
    counts = Counter(node for of in nodes.values() for node in of) if len(nodes) > 1 else Counter[str]()
    return {wwid for wwid, of in nodes.items() if any(counts[node] > 1 for node in of)}


def warnings(
    wwid: str, said: LunFacts, expected: Expected | None, nodes: Collection[str], aliases: Aliases
) -> tuple[str, ...]:
    """Return warnings about different values, an alias of two LUNs, and expected nodes outside of the cluster."""
    found = []
    if len(said.sizes) > 1:
        found.append(
            f"nodes report different sizes: {_answers({f'{size} bytes': who for size, who in said.sizes.items()})}"
        )
    if len(said.names) > 1:
        found.append(
            f"nodes use different names: {_answers({_quoted(name): who for name, who in said.names.items()})}"
        )
    for name in sorted(said.names):
        twins = aliases.get(name, ())
        if len(twins) > 1 and wwid in twins:
            other = min(twin for twin in twins if twin != wwid)
            more = and_more(len(twins) - 2)
            found.append(f"its alias {_quoted(name)} is also the name of {shortened(other, 100)}{more}")
    strangers = in_order(expected.listed.difference(nodes)) if expected else []
    if strangers:
        found.append(f"expected on {_listed(strangers)}, which is not in the cluster")
    return tuple(found)


def _answers(answers: Mapping[str, list[str]]) -> str:
    return "; ".join(
        f"{answer} on {_listed(in_order(answers[answer]))}"
        for answer in sorted(answers, key=lambda answer: (-len(answers[answer]), answer))
    )


def _listed(nodes: list[str]) -> str:
    return first_few(nodes, _NODES_SHOWN)


def _quoted(name: str) -> str:
    return repr(shortened(name, 128))
