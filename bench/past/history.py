"""Thirteen months of faults, slow times and days for a lab, written by the functions that an agent uses."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing
from itertools import cycle
from pathlib import Path
from random import Random
from sqlite3 import Connection
from typing import NamedTuple

from msgspec.structs import replace

from pathfleet.core.doctor.problems.outputs import ALL_FAILED_IO, IO_FAILED
from pathfleet.features.history.agent import day_tables, faults, slow_times, tables
from pathfleet.features.history.agent.recorder import history_file
from pathfleet.features.history.core.days.rows import DayRow, LunSize, Requests
from pathfleet.features.history.core.document import HARMS, Change
from pathfleet.features.history.core.episodes import CauseState, Episode
from pathfleet.features.history.core.hits import Hit
from pathfleet.features.history.core.no_alert import Alerting
from pathfleet.features.load.core.document import LoadDiagnosis, LoadShare
from pathfleet.features.load.core.slow_times import SlowRecord, SlowTime
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.connections import pair_of
from pathfleet.lab.storage.lvm import guest_title
from tests.store.etcd_peers import port_of

DAY = 86_400
_DAYS = 396
GUESTS = 2000
_SLOW_TIMES_A_DAY = 5
_MOVES_A_DAY = 20
#: A day has room for this many faults, one after the other.
_SLOTS = 8


class _Fault(NamedTuple):
    """A cause, the `harm` that it does to all LUNs of its `nodes`, and the paths that each has `left` of four."""

    cause: str
    nodes: Sequence[str]
    harm: str
    left: int
    is_planned: bool = False


class Past:
    """The past of the first host of a SAN with one array, and of generated `peers`, which run the guests.

    `homes` has the node of each guest by its number, and `disks` its two LUNs.
    """

    def __init__(self, san: San, peers: Sequence[str], end: int) -> None:
        self._random = Random(1)
        self.start = end - _DAYS * DAY
        host, nexuses = next(iter(san.fabric.nexuses.items()))
        self._peers = peers
        self._nodes = [host, *peers]
        self._wwids = [lun.wwid for lun in san.topology.luns]
        self._array = nexuses[0].array.node
        self._host_ports = {f"host-port:{host}/{pair_of(nexus)[0]}": host for nexus in nexuses}
        self._host_ports |= {f"host-port:{peer}/{port_of(peer, place)}": peer for peer in peers for place in (0, 1)}
        self._array_ports = sorted({f"array-port:{pair_of(nexus)[1]}" for nexus in nexuses})
        self.homes = dict(zip(range(100, 100 + GUESTS), cycle(peers)))
        self.disks = {guest: frozenset(self._random.sample(self._wwids, 2)) for guest in self.homes}

    def write(self, directory: Path) -> None:
        """Write the history into a state directory, a day in each transaction."""
        with closing(history_file(directory, patience_seconds=5)) as file:
            file.write(lambda db: tables.add_start(tables.Ids(db), self.start, Change("gap", "recording starts")))
            for day in range(_DAYS):
                file.write(lambda db, day=day: self._write_day(db, day), kept=False)

    def _write_day(self, db: Connection, day: int) -> None:
        start = self.start + day * DAY
        for guest in self._random.sample(list(self.homes), _MOVES_A_DAY):
            self.homes[guest] = self._random.choice(self._peers)
        for slot, fault in enumerate(self._faults(day)):
            self._write_fault(db, fault, start + slot * DAY // _SLOTS + self._random.randint(60, 3600))
        faults.add(db, [], [(start, start + DAY)])
        times = [time for _ in range(_SLOW_TIMES_A_DAY) for time in self._slow_times(start)]
        slow_times.add(db, SlowRecord(times, {node: [(start, start + DAY)] for node in self._nodes}))
        day_tables.put(db, "own", start // DAY, self._row(self._nodes[:1], day))
        day_tables.put(db, "cluster", start // DAY, self._row(self._nodes, day))
        tables.alive(db, start + DAY, stopped=True)
        faults.trim(db, start + DAY, size_limit=tables.SIZE_LIMIT)

    def _faults(self, day: int) -> Iterator[_Fault]:
        port, node = self._random.choice(list(self._host_ports.items()))
        yield _Fault(port, [node], "fewer", 2)
        yield _Fault(self._random.choice(self._array_ports), self._nodes, "fewer", 3)
        if day % 30 < len(self._nodes):
            rebooted = self._nodes[day % 30]
            yield _Fault(f"report:{rebooted}", [rebooted], "unknown", 0, is_planned=True)
        if day % 7 == 0:
            part = self._random.choice(["switch:A/1", "switch:B/1", f"controller:{self._array}/1"])
            yield _Fault(part, self._nodes, "fewer", 2, is_planned=True)
        if day % 30 == 20:
            yield _Fault(f"node:{node}", [node], "no-path", 0)
        if day % 90 == 25:
            yield _Fault(f"array:{self._array}", self._nodes, "no-path", 0)

    def _write_fault(self, db: Connection, fault: _Fault, start: int) -> None:
        end = start + self._random.randint(90, 1800)
        title = f"{fault.cause} is down"
        luns = dict.fromkeys(fault.nodes, frozenset(self._wwids))
        guests = {(guest_title(guest), node): self.disks[guest] for guest, node in self.homes.items() if node in luns}
        hit = Hit.of(start, end, luns, guests, is_planned=fault.is_planned)
        episode = Episode(
            id=fault.cause,
            is_cause=True,
            title=title,
            severity=HARMS[fault.harm][0],
            alert=fault.cause,
            start=start,
            end=end,
            nodes=hit.nodes,
            hits={fault.harm: hit},
            alerting=Alerting(120, "all", is_planned=fault.is_planned),
            states=(CauseState(start, "down", title, nodes=tuple(fault.nodes), luns=hit.luns),),
        )
        faults.add(db, [episode], ())
        if fault.harm == "no-path":
            hits = {IO_FAILED: Hit.of(start + 60, end, luns, guests)}
            failure = Episode(ALL_FAILED_IO, False, "I/O failed", "error", ALL_FAILED_IO, start + 60, end, hit.nodes)
            faults.add(db, [replace(failure, luns=frozenset(hit.luns), hits=hits, over=end, first_over=end)], ())
        if start > self.start + _DAYS * DAY - tables.CHANGES_SECONDS:  # earlier ones would expire
            self._write_changes(db, fault, start, end)

    def _write_changes(self, db: Connection, fault: _Fault, start: int, end: int) -> None:
        state = "degraded" if fault.left else "failed"
        loss = Change("lun", f"{fault.left} of 4 paths", "optimal", state)
        repair = Change("lun", "4 of 4 paths", state, "optimal")
        ids = tables.Ids(db)
        for node in fault.nodes:  # at worst, each node notices it in another second
            for time, change in ((start, loss), (end, repair)):
                tables.add(ids, time + self._nodes.index(node), change, [node], self._wwids)

    def _slow_times(self, day_start: int) -> Iterator[SlowTime]:
        """Yield one time in which a guest slows a LUN down, for each of its guests and on each of their nodes."""
        culprit = self._random.choice(list(self.homes))
        wwid = min(self.disks[culprit])
        start = day_start + self._random.randint(0, DAY - 2000)
        end = start + self._random.randint(120, 1800)
        source = LoadShare(self.homes[culprit], (guest_title(culprit),), self._random.random(), 12_000, 2e8)
        victims = [(guest_title(guest), self.homes[guest]) for guest, luns in self.disks.items() if wwid in luns]
        for guest, node in dict.fromkeys([*victims, *((None, node) for _, node in victims)]):
            latency_ms = self._random.uniform(5, 20)
            figures = {"latency_ms": latency_ms, "san_ms": latency_ms, "usual_ms": self._random.uniform(0.5, 1)}
            diagnosis = LoadDiagnosis("lun", node, guest, wwid=wwid, direction="read", sources=(source,), **figures)
            yield SlowTime(start, end, start + 60, diagnosis, labels={wwid: wwid}, arrays={wwid: self._array})

    def _row(self, nodes: Sequence[str], day: int) -> DayRow:
        def requests() -> Requests:
            reads, writes = (self._random.randint(10**6, 10**8) for _ in range(2))
            return Requests(reads, int(reads * self._random.uniform(0.8, 1)), writes, writes // 2)

        sizes = {
            wwid: LunSize(f"array:{self._array}", 4 << 40, (1000 + place + day) << 30)
            for place, wwid in enumerate(self._wwids)
        }
        return DayRow(
            seconds=dict.fromkeys(nodes, DAY),
            requests={wwid: requests() for wwid in self._wwids},
            link_errors=dict.fromkeys([*self._host_ports, *self._array_ports], 0),
            sizes=sizes if len(nodes) > 1 else None,
            nodes=tuple(nodes),
        )
