"""Write fewer steps of a failure that spreads over the maps of a node. etcd keeps each, from all nodes at once."""

from __future__ import annotations

import math
from typing import Final

from pathfleet.core.maps.health import Health
from pathfleet.core.report.snapshot import Snapshot

#: A state that lasts this long is written. Path checkers find the next failed paths each second.
_SETTLED_SECONDS: Final = 3.0
#: While it keeps changing, it is written this long after the last one.
_SPREADING_SECONDS: Final = 10.0


class Pacing:
    """Decides which readings wait. Those that change more than the number of paths of usable LUNs never do."""

    def __init__(self) -> None:
        self._read: object = None
        self._read_at = self._written_at = -math.inf
        self._written: object = None
        self._gist: object = None

    def waits(self, snapshot: Snapshot, contents: object, now: float) -> bool:
        """Return whether a reading with these contents waits. Otherwise it counts as written."""
        if contents != self._read:
            self._read, self._read_at = contents, now
        gist, is_new = _gist(snapshot), contents != self._written
        is_spreading = now - self._read_at < _SETTLED_SECONDS and now - self._written_at < _SPREADING_SECONDS
        is_waiting = is_new and is_spreading and gist == self._gist
        if is_new and not is_waiting:
            self._written, self._written_at, self._gist = contents, now, gist
        return is_waiting


def _gist(snapshot: Snapshot) -> object:
    """Return whether all LUNs are optimal, and which cannot be used."""
    luns = snapshot.luns
    others = [each for each in luns.verdicts if each.health is not Health.OPTIMAL]
    unusable = {(each.map.uuid, each.health) for each in others if each.health is not Health.DEGRADED}
    return snapshot.daemon, snapshot.nvme and snapshot.nvme.daemon, not others, unusable, {*luns.gone}
