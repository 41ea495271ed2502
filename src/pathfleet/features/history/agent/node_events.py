"""Record the events that nodes publish about their own past: reboots, and outages without the store."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from sqlite3 import Connection

from msgspec import Struct

from pathfleet.core.alerts.node_impact import paths_id
from pathfleet.core.matrix.column import Column
from pathfleet.core.report import outages as _outages
from pathfleet.core.report.boot import Boot
from pathfleet.errors import Malformed
from pathfleet.features.history.agent import faults, tables
from pathfleet.features.history.core import own_outages
from pathfleet.features.history.core.changes import REBOOT, REBOOTS, CopiedEntry
from pathfleet.features.history.core.document import Change
from pathfleet.features.history.core.episodes import Episode


class NodeEvents(Struct, frozen=True):
    """By node, its last boot and its encoded outages."""

    boots: dict[str, Boot] = {}
    outages: dict[str, bytes] = {}

    def updated(self, columns: Iterable[Column]) -> NodeEvents:
        """Return the events with the current values. Some stores drop those of a node while it is down."""
        boots, outages = dict(self.boots), {}
        for column in columns:
            if column.published.boot:
                boots[column.node] = column.published.boot
            if value := column.published.values.get(_outages.KEY):
                outages[column.node] = value
        return NodeEvents(boots, outages)


def record(db: Connection, before: NodeEvents, after: NodeEvents, now: int) -> None:
    """Record the new events. A repetition adds nothing."""
    reboots = (_reboot(node, before.boots.get(node), boot, now) for node, boot in after.boots.items())
    add_reboots(db, filter(None, reboots))
    for node, value in after.outages.items() - before.outages.items():
        faults.add(db, _episodes(node, value), ())


def _episodes(node: str, value: bytes) -> list[Episode]:
    with suppress(Malformed):
        return [episode for episode in own_outages.decode(value) if episode.id == paths_id(node) and episode.end]
    return []


def _reboot(node: str, known: Boot | None, boot: Boot, now: int) -> CopiedEntry | None:
    """Return the entry for a new boot, at the start of its agent. Its names identify it on all nodes."""
    is_new = boot.id != known.id if known else boot.new
    if not is_new:
        return None
    about = [[node], [], [REBOOTS, f"(boot {boot.id} of {node})"]]
    has_wrong_date = boot.start > now or (known is not None and boot.start <= known.start)
    return CopiedEntry(now if has_wrong_date else boot.start, Change("node", "rebooted", tag=REBOOT), about)


def add_reboots(db: Connection, reboots: Iterable[CopiedEntry]) -> None:
    """Add the reboots that the history lacks, unless they are older than its first entry."""
    first_time, _ = tables.extent(db)
    for reboot in reboots:
        names = [name for names in reboot.about for name in names]
        if first_time is not None and reboot.time >= first_time and not tables.has_entry(db, names):
            tables.add(tables.Ids(db), reboot.time, reboot.change, *reboot.about)
