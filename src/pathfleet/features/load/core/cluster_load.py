"""Join the figures of nodes into the answer about a selection."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from typing import Final, get_args

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.rules.current.last_report import without_path
from pathfleet.core.doctor.rules.failed_io import failed_cells
from pathfleet.core.fabric.model.ids import CauseId, Mode
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.text.typed_names import in_order, natural
from pathfleet.core.use.contents import failed_pools, full_pools
from pathfleet.core.use.guests.located import Located
from pathfleet.core.use.guests.run_state import stuck_guests
from pathfleet.core.view.view import View
from pathfleet.features.load.core import diagnosis, document
from pathfleet.features.load.core.diagnosis import Measurements, Way
from pathfleet.features.load.core.document import (
    ClusterLoad,
    DiskLoadRow,
    Figures,
    GuestLoadRow,
    LoadDiagnosis,
    LunLoadRow,
    Trouble,
    figures_of,
)
from pathfleet.features.load.core.flows import DIRECTIONS, NO_IO, io_sum
from pathfleet.features.load.core.node_load import LunLoad, NodeLoad
from pathfleet.features.load.core.selection import Selection
from pathfleet.features.load.core.slow_times import SlowTime
from pathfleet.features.load.core.texts import Names, text_of
from pathfleet.features.load.core.window import WINDOW_SECONDS

#: Several guests can have one name.
_DIAGNOSED_GUESTS: Final = 10


class SanFacts(Struct, frozen=True):
    """What a diagnosis needs of the view, as plain values for another thread.

    `labels` and `arrays` are by WWID. An array has its id and its name. `titles`: those of the components by id.
    `pathless`: by node whose multipathd does not work, the LUNs without a path.
    `stuck`: the nodes and names of guests that are paused after an I/O error or hold a dead disk.
    The other fields are as in `Measurements`.
    """

    labels: Mapping[str, str]
    arrays: Mapping[str, tuple[str, str]]
    slow_parts: Mapping[Way, str]
    titles: Mapping[str, str]
    controllers: Mapping[str, str]
    failing: frozenset[tuple[str, str]]
    full: frozenset[tuple[str, str]] = frozenset()
    pathless: Mapping[str, Collection[str]] = {}
    stuck: frozenset[tuple[str, str]] = frozenset()


def san_facts(view: View, labels: Mapping[str, str], now: float) -> SanFacts:
    """Return the names of LUNs and arrays, the components that can slow them, and the LUNs with failed I/O."""
    fabric = view.fabric
    slow_parts, titles, controllers = {}, {}, dict[str, str]()
    for controller in (part for part in fabric.parts.values() if part.kind == "controller"):
        titles[controller.id] = fabric.title(controller)
        controllers |= {portal_of(way.target): controller.id for way in fabric.connections([controller])}
    for cause in fabric.causes(now).causes:
        cause_id = CauseId.parse(cause.id)
        part = fabric.parts.get(cause_id.part_id)
        if part and cause_id.mode is Mode.SLOW:
            titles[part.id] = fabric.title(part)
            for connection in fabric.connections([part]):
                slow_parts[connection.node, connection.initiator, portal_of(connection.target)] = part.id
    failing = failed_cells(view.examined(now))
    full = set[tuple[str, str]]()
    pathless = {}
    for node, column in view.matrix.columns.items():
        if column.broken_daemon:
            pathless[node] = without_path(column)
        pools = full_pools(column.published) | failed_pools(column.published)
        full.update((node, wwid) for pool in pools for wwid in pool.luns)
    arrays = fabric.lun_arrays()
    stuck = frozenset(
        (node, row.guest) for node, column in view.matrix.columns.items() for row in stuck_guests(column)
    )
    return SanFacts(dict(labels), arrays, slow_parts, titles, controllers, failing, frozenset(full), pathless, stuck)


def _with_stalls(loads: Mapping[str, NodeLoad], san: SanFacts) -> dict[str, NodeLoad]:
    """Return the loads with the LUNs that only look idle, because their samples have the last states of paths."""
    marked = dict(loads)
    for node in loads.keys() & san.pathless.keys():
        luns = (replace(lun, is_stalled=True) if lun.wwid in san.pathless[node] else lun for lun in loads[node].luns)
        marked[node] = replace(loads[node], luns=tuple(luns))
    return marked


def cluster_load(
    selection: Selection, loads: Mapping[str, NodeLoad], silent: Mapping[str, str], san: SanFacts
) -> ClusterLoad:
    """Return the guests and LUNs of a selection. A guest, LUN or storage also gets a diagnosis."""
    loads = _with_stalls(loads, san)
    guests = sorted(_guest_rows(selection, loads), key=lambda row: (_busiest_first(row.figures), natural(row.name)))
    luns = sorted(_lun_rows(selection, loads), key=lambda row: (_busiest_first(row.figures), row.wwid))
    wwids = {row.wwid for row in luns}.union(*(disk.luns for row in guests for disk in row.disks))
    labels = {wwid: san.labels.get(wwid, wwid) for wwid in sorted(wwids)}
    diagnoses = tuple(diagnoses_of(selection, loads, silent, san))
    return ClusterLoad(WINDOW_SECONDS, selection.subject, diagnoses, tuple(guests), tuple(luns), labels, silent)


def diagnoses_of(
    selection: Selection, loads: Mapping[str, NodeLoad], silent: Mapping[str, str], san: SanFacts
) -> Iterator[LoadDiagnosis]:
    """Yield a diagnosis for each selected guest, or one for the worst LUN of a storage."""
    measured = _measurements(loads, silent, san)
    names = _names(san, silent)
    for guest in selection.guests[:_DIAGNOSED_GUESTS]:
        yield _of_guest(guest, measured, names, san)
    if selection.subject in ("lun", "storage"):
        of_luns = filter(None, (diagnosis.of_lun(wwid, measured) for wwid in sorted(selection.wwids or ())))
        worst = min(of_luns, key=document.urgency, default=None)
        if silent and (worst is None or worst.verdict == "idle"):
            worst = LoadDiagnosis("unknown", measured.unheard[0], doubt="no-samples")
        if worst:
            worst = replace(worst, unheard=measured.unheard if worst.direction else ())
            yield replace(worst, text=text_of(worst, names))


def slow_times_of(
    subjects: Collection[str],
    loads: Mapping[str, NodeLoad],
    silent: Mapping[str, str],
    san: SanFacts,
    *,
    node: str,
    now: int,
) -> list[SlowTime]:
    """Return the diagnoses of these guests and LUNs of a node, in the form of the history."""
    measured = _measurements(loads, silent, san)
    names = _names(san, silent)
    times = []
    for subject in sorted(subjects):
        if subject in loads[node].by_wwid:
            found = diagnosis.of_lun_on(node, subject, measured)
            found = replace(found, wwid=subject, unheard=measured.unheard if found.direction else ())
        else:
            found = diagnosis.of_guest(subject, node, measured)
        times.append(SlowTime.of(found, names, now))
    return times


def _measurements(loads: Mapping[str, NodeLoad], silent: Mapping[str, str], san: SanFacts) -> Measurements:
    array_ids = {wwid: array_id for wwid, (array_id, _) in san.arrays.items()}
    unheard = tuple(in_order(silent))
    loads = _with_stalls(loads, san)
    return Measurements(loads, unheard, array_ids, san.slow_parts, san.controllers, san.failing, san.full)


def _names(san: SanFacts, silent: Mapping[str, str]) -> Names:
    array_names = {wwid: name for wwid, (_, name) in san.arrays.items()}
    return Names(lambda wwid: san.labels.get(wwid, wwid), array_names, san.titles.__getitem__, silent)


def _of_guest(guest: Located, measured: Measurements, names: Names, san: SanFacts) -> LoadDiagnosis:
    if guest.state == "stopped":
        return LoadDiagnosis("idle", guest.node, guest.name, "It is stopped, so it has no I/O.")
    if (guest.node, guest.name) in san.stuck:
        text = "It is paused after an I/O error, or holds a dead disk."
        return LoadDiagnosis("unknown", guest.node, guest.name, text, "failed-io")
    if not guest.luns and guest.node not in names.silent:
        text = "Cannot tell whether storage is slow: none of its disks is known to be on a LUN."
        return LoadDiagnosis("unknown", guest.node, guest.name, text, "no-samples")
    found = diagnosis.of_guest(guest.name, guest.node, measured)
    return replace(found, text=text_of(found, names))


def _busiest_first(figures: Figures | None) -> float:
    return -figures.iops if figures else 0


def _guest_rows(selection: Selection, loads: Mapping[str, NodeLoad]) -> Iterator[GuestLoadRow]:
    """Yield the guests on the selected LUNs. For a guest, these are its neighbors."""
    for node, load in loads.items():
        for guest in load.guests:
            disks = tuple(disk for disk in guest.disks if any(map(selection.has_lun, disk.luns)))
            if disks:
                rows = tuple(DiskLoadRow(disk.name, disk.luns, figures_of(disk.io), disk.is_shared) for disk in disks)
                selected = replace(guest, disks=disks, usual=guest.usual if disks == guest.disks else None)
                figures, trouble = figures_of(selected.io), diagnosis.trouble_of_guest(selected, load)
                yield GuestLoadRow(guest.name, node, figures, any(row.shared for row in rows), rows, trouble)


def _lun_rows(selection: Selection, loads: Mapping[str, NodeLoad]) -> Iterator[LunLoadRow]:
    by_wwid = defaultdict[str, dict[str, LunLoad]](dict)
    for node in in_order(loads):
        for lun in loads[node].luns:
            if selection.has_lun(lun.wwid):
                by_wwid[lun.wwid][node] = lun
    for wwid, by_node in by_wwid.items():
        nodes = {node: _lun_figures([lun]) for node, lun in by_node.items() if lun.io != NO_IO}
        troubles = {*map(diagnosis.trouble_of_lun, by_node.values())}
        worst = next((trouble for trouble in get_args(Trouble) if trouble in troubles), None)
        yield LunLoadRow(wwid, _lun_figures([*by_node.values()]), nodes, worst)


def _lun_figures(on_nodes: list[LunLoad]) -> Figures | None:
    """Return the sum of the nodes with figures, with the mean wait of all requests in their queues."""
    known = [(lun, lun.io) for lun in on_nodes if lun.io]
    if not known:
        return None
    total = io_sum(io for _, io in known)
    busy = [(lun, io) for lun, io in known if lun.paths]
    waited = sum(lun.queue_ms(direction) * io.flow(direction).iops for lun, io in busy for direction in DIRECTIONS)
    return figures_of(total, waited / total.both.iops if total.both.iops else None)
