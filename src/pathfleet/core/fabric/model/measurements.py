"""Decide which verdicts of a node on the I/O of its connections count now.

A *verdict* says that a connection is slow, or that an error `counter` of one of its ports grows. Its field `over`
is the number of that connection.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import LunGroup, Testimony, set_of, union
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.report.examination import mark, split
from pathfleet.core.report.fabric import FabricReport, Impaired


class Measurements(Struct, frozen=True):
    """The share of one node in the fields of `Graph` with these names."""

    current: ConnectionSet = 0
    impaired: tuple[Impaired, ...] = ()
    last_slow: ConnectionSet = 0
    even: ConnectionSet = 0
    unsteady: ConnectionSet = 0
    stalled: ConnectionSet = 0
    silent: ConnectionSet = 0
    stuck: tuple[tuple[str, ConnectionSet], ...] = ()
    pauses: tuple[tuple[int, int | None], ...] = ()
    waiting_disks: tuple[tuple[str, str], ...] = ()
    resumed: tuple[tuple[int, int], ...] = ()
    replaced: ConnectionSet = 0


def measurements(testimony: Testimony, groups: Iterable[LunGroup], start: int) -> Measurements:
    """Return what a node has measured, with its connections numbered from `start` as in the graph.

    Error counters count while the node reports. Slowness is measured on paths, so it also needs known paths.
    A slow connection whose paths are unknown now goes to `last_slow`.
    """
    report = testimony.report
    verdicts = [replace(verdict, over=start + verdict.over) for verdict in report.impaired]
    slow = set_of(verdict.over for verdict in verdicts if not verdict.counter)
    if not testimony.current:
        return Measurements(last_slow=slow)

    connections = set_of(range(len(report.nexuses))) << start
    reports_all_luns = not testimony.lacks
    with_known_paths = connections if reports_all_luns else union(group.paths for group in groups)
    valid_verdicts = [verdict for verdict in verdicts if verdict.counter or with_known_paths & (1 << verdict.over)]
    as_fast_as_siblings = set_of(report.even) << start
    waiting = set(split(report.waiting))
    return Measurements(
        current=connections,
        impaired=tuple(valid_verdicts),
        last_slow=slow & ~with_known_paths,
        even=as_fast_as_siblings & with_known_paths,
        unsteady=_flapping(report) << start,
        stalled=set_of(report.stalled) << start,
        silent=set_of(report.silent) << start,
        stuck=tuple((lun.wwid, set_of(lun.over) << start) for lun in report.stuck if lun.wwid in testimony.stalled),
        pauses=tuple(enumerate(report.pauses, start)),
        waiting_disks=tuple((testimony.node, disk.device) for disk in report.bare if mark(disk.device) in waiting),
        resumed=tuple((start + place, age) for place, age in report.resumed),
        replaced=set_of(report.replaced) << start,
    )


def _flapping(report: FabricReport) -> ConnectionSet:
    """Return the connections that a node lists as flapping, numbered as in its report."""
    reports_outages = report.watched is not None
    if reports_outages:  # these show more exactly what flaps, so the list is ignored
        return 0
    return set_of(report.unsteady)
