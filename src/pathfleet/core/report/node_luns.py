"""The LUNs that are expected on a node because the node had them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from msgspec import Struct

from pathfleet.core.maps.health import Verdict
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire.wire import Count, Time


class ExpectedLun(Struct, frozen=True, rename="kebab"):
    """A LUN that the node had, with the paths it has now.

    `missing_since`: when the node last had the map, null if it has it now. `name` is null if it is the WWID.
    """

    wwid: str
    name: str | None
    missing_since: Time | None
    paths_expected: Count
    paths_total: Count

    @property
    def differs(self) -> bool:
        """Whether the map is missing or has fewer paths than expected."""
        return self.missing_since is not None or self.paths_total < self.paths_expected

    @property
    def is_thinned(self) -> bool:
        """Whether the map has paths, but fewer than expected."""
        return 0 < self.paths_total < self.paths_expected


def luns(
    verdicts: Iterable[Verdict], lost: Mapping[str, MapReport], paths_expected: Mapping[str, int]
) -> tuple[ExpectedLun, ...]:
    """Return the LUNs with a map and the missing ones, by WWID."""
    found = {
        wwid: ExpectedLun(wwid, map_.name, map_.since, paths_expected.get(wwid, map_.paths_total), 0)
        for wwid, map_ in lost.items()
    }
    for verdict in verdicts:
        if wwid := verdict.map.uuid:
            expected = paths_expected.get(wwid, verdict.total)
            found[wwid] = ExpectedLun(wwid, verdict.map.alias, None, expected, verdict.total)
    return tuple(found[wwid] for wwid in sorted(found))
