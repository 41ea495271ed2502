"""The names of the built-in SAN, and the incidents of its last night."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from msgspec import Struct

from pathfleet.core.report.notes import LUN, Notes
from pathfleet.core.wire.wire import Severity
from pathfleet.features.history.core.document import HARMS
from pathfleet.features.history.core.spans import Span
from pathfleet.lab.fabric.fabric import Fabric, Nexus

PAST_SECONDS: Final = 86_400

_ARRAY_NAME: Final = "flash-01"
#: The other maps have aliases. A name can be given only once, so these avoid the words that a script would choose.
_LUN_NAMES: Final = {
    "vm3": "sql-data-01",
    "vm4": "sql-logs-01",
    "vm5": "files-01",
    "vm6": "files-02",
    "vm7": "vdi-pool-01",
    "vm8": "iso-images-01",
    "backup2": "archive-01",
    "scratch": "scratch-01",
}
_NIGHT_SECONDS: Final = 7200


class Incident(Struct, frozen=True, kw_only=True):
    """A past cause with its id and state. Its `nexuses` were down during the `losses`. `harm` is a key of HARMS."""

    cause: str
    state: str
    title: str
    harm: str
    ports: tuple[str, ...]
    nexuses: tuple[Nexus, ...]
    losses: tuple[Span, ...]
    #: How long I/O waited at each loss. The default is that of `fast_io_fail_tmo`.
    pause_seconds: int = 5

    @property
    def start(self) -> int:
        """The start of the first loss."""
        return self.losses[0][0]

    @property
    def end(self) -> int:
        """The end of the last loss."""
        return self.losses[-1][1]

    @property
    def nodes(self) -> tuple[str, ...]:
        """The hosts that lost paths."""
        return tuple(sorted({nexus.host for nexus in self.nexuses}))

    @property
    def severity(self) -> Severity:
        """The severity of its harm."""
        return HARMS[self.harm][0]


def given_names(fabric: Fabric) -> Notes:
    """Return the names of the array and the LUNs, as `pathfleet name set` stores them."""
    names = {LUN + fabric.lun(lun).wwid: name for lun, name in _LUN_NAMES.items()}
    nexuses = fabric.through("array1")
    names[f"array:{nexuses[0].array.node}"] = _ARRAY_NAME
    return Notes(names=names, arrays={nexus.target.address: nexus.array.node for nexus in nexuses})


def last_night(fabric: Fabric, now: int) -> tuple[Incident, ...]:
    """Return a flapping SFP, a short outage of its host, and a controller failover. No two overlap."""
    start = _night_start(now)
    of_hba, of_host = tuple(fabric.through("pve3-hba1")), tuple(fabric.nexuses["pve3"])
    of_controller = tuple(fabric.through("array1-ct0"))
    wwpn = of_hba[0].initiator.address
    flapping = Incident(
        cause=f"unsteady:host-port:pve3/{wwpn}",
        state="unsteady",
        title="pve3 host2 (fabric B) is flapping",
        harm="unreliable",
        ports=(wwpn,),
        nexuses=of_hba,
        losses=tuple((start + offset, start + offset + 45) for offset in (433, 521, 668, 1094, 1530, 1912, 2305)),
    )
    outage = Incident(
        cause="node:pve3",
        state="down",
        title="pve3 has lost all its storage connections",
        harm="no-path",
        ports=tuple(sorted({nexus.initiator.address for nexus in of_host})),
        nexuses=of_host,
        losses=((start + 2537, start + 2579),),  # shorter than the maps queue I/O, so no guest needs a check
        pause_seconds=42,
    )
    failover = Incident(
        cause=f"controller:{of_controller[0].array.node}/1",
        state="down",
        title=f"Controller 1 of array {_ARRAY_NAME} is down",
        harm="fewer",
        ports=tuple(sorted({nexus.target.address for nexus in of_controller})),
        nexuses=of_controller,
        losses=((start + 4448, start + 5171),),
        pause_seconds=8,
    )
    return flapping, outage, failover


def _night_start(now: int) -> int:
    """Return 02:00 local time, or an earlier time if that night is not over.

    The next night counts from 22:00, so that the incidents stay in the last 24 hours while the demo runs.
    """
    day = datetime.fromtimestamp(now).astimezone() + timedelta(hours=2)
    return min(int(day.replace(hour=2, minute=0, second=0).timestamp()), now - _NIGHT_SECONDS)
