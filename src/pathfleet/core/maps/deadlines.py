"""When queued I/O fails. A countdown changes each second, but its end stays, so a node publishes that."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from pathfleet.core.maps.health import Facts, Verdict, hold

#: An end stays while its countdown differs by no more. A busy multipathd needs more than a second for each step.
DRIFT_SECONDS: Final = 5


def deadlines(verdicts: Iterable[Verdict], facts: Facts, before: Mapping[str, int], now: int) -> dict[str, int]:
    """Return the epoch seconds at which the countdowns of LUNs end, by WWID. `before` is the last result."""
    found: dict[str, int] = {}
    for verdict in verdicts:
        if verdict.queueing and (held := hold(verdict, facts)) and held.seconds is not None:
            end = before.get(verdict.map.uuid)
            if end is None or abs(max(end - now, 0) - held.seconds) > DRIFT_SECONDS:
                end = now + held.seconds
            found[verdict.map.uuid] = end
    return found
