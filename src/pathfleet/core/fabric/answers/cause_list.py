"""List the current causes with their texts, and determine how former ones have ended."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.answers import guest_moves
from pathfleet.core.fabric.answers.cause_reasons import with_reason
from pathfleet.core.fabric.causes import entries, successor
from pathfleet.core.fabric.causes.on_demand import with_demand
from pathfleet.core.fabric.causes.successor import CLOSED, GIVEN_UP
from pathfleet.core.fabric.causes.troubles import StoreTrouble, of_node, of_store
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.fabric.model.ids import LUN_KINDS, CauseId, Mode, PartId
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.matrix.causes import CauseEntry, CausesDocument, without_io
from pathfleet.core.wire.wire import SEVERITIES

#: Nodes can see two failures of the same moment this far apart.
_APART_SECONDS: Final = 10


def causes(san: SanState, open_windows: Iterable[MaintenanceWindow], now: float) -> CausesDocument:
    """Return the current causes, the worst first."""
    observed = [*_failures_in_san(san, now), *_failures_of_reporting(san)]
    further = [with_reason(entry, None, san, san.names, now) for entry in san.further_causes]
    all_entries = _with_backgrounds([*_marked_as_planned(san, open_windows, observed), *further])
    all_entries.sort(key=lambda entry: (SEVERITIES.index(entry.severity), entry.background))
    return CausesDocument(tuple(all_entries), san.nodes.unknown)


def cache_key(san: SanState, now: float) -> object:
    """Return a value that stays equal for as long as the result of `causes` can be reused."""
    has_slow_part = any(cause.slowness for cause in san.seen.causes)
    time_in_texts = now if has_slow_part else None  # the text of a slow part depends on the time
    failure_inputs = san.maintenance, san.seen, san.seen.unsettled(now), san.nodes.columns, san.is_partial
    text_inputs = san.notes, san.inputs.labels, san.inputs.only_node, time_in_texts
    guest_move_inputs = (
        san.stopped,
        san.inputs.forgotten,
        san.inputs.expectations,
        san.inputs.storages,
        san.windows_trouble,
        san.store_lost_at,
    )
    return failure_inputs, text_inputs, guest_move_inputs


def _failures_in_san(san: SanState, now: float) -> list[CauseEntry]:
    """Return an entry with title, effect and remedy for each part or LUN that fails."""
    names = san.names
    causes_by_id = {cause.id: cause for cause in san.seen.causes}
    by_state = entries.entries(san.seen, san.graph, names, now)
    basic_entries = [with_reason(entry, causes_by_id[entry.id], san, names, now) for entry in by_state]
    # If guests have lost all paths, the remedy also names the nodes to which they can move.
    entries_with_moves = guest_moves.with_moves_in_remedies(san, basic_entries)
    # Some arrays get their LUNs attached on demand. There, even an unused port without link becomes a warning.
    return [with_demand(entry, causes_by_id[entry.id], san.graph) for entry in entries_with_moves]


def _failures_of_reporting(san: SanState) -> Iterator[CauseEntry]:
    """Yield an entry for a lost store, and for each node whose LUNs are unknown."""
    for trouble in san.troubles:
        since = san.seen.since.get(trouble.id)
        if isinstance(trouble, StoreTrouble):
            yield of_store(trouble, since)
        else:
            yield of_node(trouble, since)


def _marked_as_planned(
    san: SanState, open_windows: Iterable[MaintenanceWindow], observed: Iterable[CauseEntry]
) -> list[CauseEntry]:
    """Return these entries, with a mark on those that a maintenance window explains.

    A window does not explain the silence of a node whose guests may have no path.
    """
    causes_by_id = {cause.id: cause for cause in san.seen.causes}
    cut_off_nodes = san.silent_in_maintenance().cut_off()
    parts_that_went_down = set[str]()
    for window in open_windows:
        parts_that_went_down |= set(window.components) - set(window.never_down)
    return [
        san.maintenance.marked(entry, causes_by_id.get(entry.id), cut_off_nodes, parts_that_went_down)
        for entry in observed
    ]


def successor_of(san: SanState, former_id: str) -> str | None:
    """Return the id of the cause in which a former one goes on, None if it has ended."""
    return successor.successor(former_id, san.seen.causes, san.graph, san.failed_connections.get(former_id, ()))


def ending_without_repair(san: SanState, former_id: str) -> str | None:
    """Return how a former cause has ended, None if it is known to be repaired.

    GIVEN_UP: what failed is no longer expected. CLOSED: it goes on as another cause, or its repair is not proven.
    """
    subject = PartId.parse(former_id)
    if subject.kind == "store":  # that cause ends only when the store works again
        return None
    if subject.kind in ("report", "daemon"):  # a node or its multipathd was silent
        return _ending_of_silence(san, subject.name)
    if successor_of(san, former_id):  # the failure goes on as another cause
        return CLOSED
    if is_unmeasured(san, CauseId.parse(former_id)):  # a slow part may only have become idle
        return CLOSED
    return _ending_of_san_failure(san, former_id)


def _ending_of_san_failure(san: SanState, former_id: str) -> str | None:
    """Return None if a part or LUN is repaired, GIVEN_UP if nodes no longer expect it, and otherwise CLOSED."""
    failed_connections = san.failed_connections.get(former_id, ())
    failed_ids = {connection.id for connection in failed_connections}
    ending = successor.unresolved(former_id, failed_ids, san.graph)
    if ending is None:  # repaired
        return None
    silent_nodes = {connection.node for connection in failed_connections}.intersection(san.nodes.unknown)
    if silent_nodes:  # they may still expect the connections
        return CLOSED
    return ending


def _ending_of_silence(san: SanState, node: str) -> str | None:
    """Return GIVEN_UP if a silent node has left the cluster, CLOSED if it is still in doubt, None if it is back."""
    column = san.nodes.columns.get(node)
    if column is None:
        return GIVEN_UP
    return CLOSED if column.doubt else None


def is_unmeasured(san: SanState, former_id: CauseId) -> bool:
    """Return whether a former cause is a slow part of which no connection was measured at normal speed since."""
    if former_id.mode is not Mode.SLOW:
        return False
    part = san.graph.parts.get(former_id.subject)
    measured_as_fast = san.graph.even
    return part is None or not (part.through & measured_as_fast)


def _with_backgrounds(entries: Sequence[CauseEntry]) -> list[CauseEntry]:
    """Return the entries, with `background` set for each one that shares its outage with a more urgent one."""
    outages_by_node = defaultdict[str, list[tuple[CauseEntry, frozenset[str]]]](list)
    for entry in entries:
        if entry.severity == "error" and entry.kind not in LUN_KINDS:
            for node, luns in without_io(entry.cells).items():
                outages_by_node[node].append((entry, luns))
    backgrounds = set()
    for outages in outages_by_node.values():
        for entry, luns in outages:
            if any(_is_more_urgent(other, entry) and not luns.isdisjoint(lost) for other, lost in outages):
                backgrounds.add(entry.id)
    return [replace(entry, background=True) if entry.id in backgrounds else entry for entry in entries]


def _is_more_urgent(entry: CauseEntry, other: CauseEntry) -> bool:
    """Return whether a cause is unplanned while the other is not, or else began later."""
    if entry.in_window != other.in_window:
        return other.in_window
    if entry.since is None:  # it is older than the agents
        return False
    return other.since is None or entry.since > other.since + _APART_SECONDS
