"""Date the harm of a stall from its first unanswered request. A node reports it at least 30 s later."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.matrix.causes import LunsByNode, add_luns
from pathfleet.features.history.core.episodes import Episode

#: The kind of harm.
STALLED: Final = "stalled"


def by_start(stalled: LunsByNode, lasting: Iterable[Episode], examined: Examined, now: int) -> dict[int, LunsByNode]:
    """Return stalled LUNs by the time since which they stand still.

    They keep the time that they have in any `lasting` episode, because the diagnosis changes as more nodes report.
    """
    known = _known_starts(lasting)
    luns_by_start = defaultdict[int, dict[str, frozenset[str]]](dict)
    for node, luns in stalled.items():
        undated = luns
        for start, known_luns in known[node]:
            if same := undated & known_luns:
                add_luns(luns_by_start[start], node, same)
                undated -= same
        if undated:
            report = examined.columns[node].published.fabric
            add_luns(luns_by_start[now - report.stall_age if report else now], node, undated)
    return dict(luns_by_start)


def _known_starts(lasting: Iterable[Episode]) -> defaultdict[str, list[tuple[int, frozenset[str]]]]:
    """Return by node the start and the LUNs of each stall that goes on."""
    known = defaultdict[str, list[tuple[int, frozenset[str]]]](list)
    for hit in filter(None, (episode.hits.get(STALLED) for episode in lasting)):
        for reach, share in hit.parts:
            start, end = share.spans[-1]
            if end is None:
                for node, luns in reach.luns_of(reach.node_groups).items():
                    known[node].append((start, luns))
    return known
