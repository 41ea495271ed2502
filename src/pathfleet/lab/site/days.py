"""A past quarter of daily figures, so that the report of a demo has trends from its start."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from contextlib import closing
from pathlib import Path
from sqlite3 import Connection
from typing import Final

from pathfleet.features.history.agent import day_tables
from pathfleet.features.history.agent.recorder import history_file
from pathfleet.features.history.core.days.rows import DAY_SECONDS, DayRow, LunSize, Requests, day_of
from pathfleet.lab.fabric.fabric import LiveLun
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.load import SHARES, has_load, healthy_rate
from pathfleet.lab.site.story import Incident
from pathfleet.lab.storage.lvm import Groups

_DAYS: Final = 92
#: For this time, the reads of a LUN have been as slow as now, and a port that flapped later has had link errors.
_WORSE_DAYS: Final = 20
_SLOWER_LUN: Final = "vm2"


def past_days(san: San, incidents: Sequence[Incident], now: int) -> dict[int, DayRow]:
    """Return the rows before today. They end at the present load and allocation."""
    groups = Groups()
    groups.add_storages(san.topology)
    mapped = {wwid for node in san.nodes.values() for wwid in node.kernel.lun_devices()}
    luns = [lun for lun in san.fabric.luns.values() if lun.wwid in mapped]
    busy = [lun for lun in luns if lun.lun.in_use and has_load(san.fabric, lun)]
    flapping = [incident.cause.removeprefix("unsteady:") for incident in incidents if incident.state == "unsteady"]
    nexuses = (nexus for of_host in san.fabric.nexuses.values() for nexus in of_host)
    arrays = {nexus.array.name: f"array:{nexus.array.node}" for nexus in nexuses}
    rows = {}
    for age in range(1, _DAYS + 1):
        rows[day_of(now) - age] = DayRow(
            seconds=dict.fromkeys(san.nodes, DAY_SECONDS),
            requests={lun.wwid: _requests(lun, age) for lun in busy},
            link_errors=dict.fromkeys(flapping, max(_WORSE_DAYS - age, 0) ** 2),
            sizes={lun.wwid: _size(lun, arrays[lun.lun.array], groups, age) for lun in luns},
            nodes=tuple(san.nodes),
            simulated=True,
        )
    return rows


def _requests(lun: LiveLun, age: int) -> Requests:
    rate = healthy_rate(lun.lun.number, 1 + 0.2 * math.sin(age * math.tau / 7 + lun.lun.number))
    requests = rate.iops * DAY_SECONDS
    total_ms = requests * rate.latency_ms
    (reads, read_time), (writes, write_time) = SHARES
    if lun.lun.name == _SLOWER_LUN and age > _WORSE_DAYS:
        read_time /= 2.3
    return Requests(*map(int, (requests * reads, total_ms * read_time, requests * writes, total_ms * write_time)))


def _size(lun: LiveLun, array: str, groups: Groups, age: int) -> LunSize:
    allocated = None
    if group := groups.on(lun.wwid):
        of_guests = sum(volume.size for volume in group.volumes.values() if volume.active)
        allocated = round(of_guests * (1 - 0.02 * (age // 9)))
    return LunSize(array, lun.lun.size, allocated)


def write_days(state_directory: Path, rows: Mapping[int, DayRow]) -> None:
    """Write the rows for an agent that has not run yet. Raises StoreError."""

    def fill(db: Connection) -> None:
        for day, row in rows.items():
            day_tables.put(db, "cluster", day, row)

    with closing(history_file(state_directory, patience_seconds=1)) as file:
        file.write(fill, kept=False)
