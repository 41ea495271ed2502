"""The times without I/O of each guest. Several faults record one outage, each with slightly different times."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from pathfleet.core.text.typed_names import in_order
from pathfleet.features.history.core.availability import WITHOUT_IO
from pathfleet.features.history.core.document import HARMS, PastHarm
from pathfleet.features.history.core.incidents.document import GuestOutage
from pathfleet.features.history.core.spans import OpenSpan, is_within, joined_open


def guest_outages(harms: Iterable[PastHarm], most_guests: int) -> tuple[GuestOutage, ...]:
    """Return each outage of the first guests once, the oldest first."""
    by_guest = defaultdict[str, list[tuple[OpenSpan, str]]](list)
    nodes = defaultdict[str, set[str]](set)
    for harm in harms:
        if harm.kind not in WITHOUT_IO:
            continue
        for guest, node in harm.guests:
            nodes[guest].add(node)
        for times in harm.intervals:
            for guest in times.guests:
                by_guest[guest] += ((span, harm.kind) for span in times.spans)
    outages = []
    for guest in in_order(nodes)[:most_guests]:
        for start, end in joined_open(span for span, _ in by_guest[guest]):
            own = {kind for (first, _), kind in by_guest[guest] if is_within(first, (start, end))}
            kinds = tuple(kind for kind in HARMS if kind in own)
            texts = tuple(HARMS[kind][1] for kind in kinds)
            outages.append(GuestOutage(guest, tuple(in_order(nodes[guest])), start, end, kinds, texts))
    return tuple(sorted(outages, key=lambda outage: outage.start))
