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
    sure, doubted = LunFacts({}, {}, {}, {}), LunFacts({}, {}, {}, {})
    alike: dict[tuple[bool, int | None, str | None, str | None], list[str]] = {}
    last, run = None, list[str]()
    prefix, other_prefix = prefixes(wwid)
    for node in nodes:
        column = columns[node]
        maps, had, details, arrays = column.tables
        if (map_ := maps.get(wwid)) is not None:
            name = details[wwid].name if wwid in details else None
            said = not column.doubt, map_.size, map_.transport, name
        elif map_ := had.get(wwid):
            said = False, map_.size, map_.transport, map_.name
        else:
            continue
        if said != last:
            last, run = said, alike.setdefault(said, [])
        run.append(node)
        # the first one is enough, because a LUN has one array and there may be 64,000 cells
        if (
            (arrays or had)
            and not sure.arrays
            and (prefix in arrays or other_prefix in arrays or wwid in had)
            and (said[0] or not doubted.arrays)
            and (array := column.array_of(wwid))
        ):
            (sure if said[0] else doubted).arrays[array] = [node]
    for (is_sure, size, transport, name), who in alike.items():
        answers = sure if is_sure else doubted
        if size is not None:
            answers.sizes.setdefault(size, []).extend(who)
        if transport:
            answers.transports.setdefault(transport, []).extend(who)
        if name:
            answers.names.setdefault(name, []).extend(who)
    unnamed = (node for (is_sure, _, _, name), who in alike.items() if is_sure and not name for node in who)
    return LunFacts(
        sure.names or doubted.names,
        sure.sizes or doubted.sizes,
        sure.transports or doubted.transports,
        sure.arrays or doubted.arrays,
        bool(sure.names) and any(columns[node].published.has_names for node in unnamed),
    )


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
