"""The rows of the record: one for each alert, from its first sighting until its end is sent.

Each row moves through the states of `state.py` by its own evidence. A wider failure can hide its problem.
The row then stays, and is `part_of` the wider one. So it is no news if its problem shows again, and it gets its end.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts import deadline, failed_io_timing, interruptions
from pathfleet.core.alerts.conditions import UNSTEADY_SECONDS, Condition, is_harming, makes_luns_unusable, overlap
from pathfleet.core.alerts.record import LUNS_KEPT, Alert, Item
from pathfleet.core.alerts.situation import OF_COMPARISON, Now, given_up, item_of, unknown_for
from pathfleet.core.alerts.state import CLOSING, Sighting, State, entered, in_state, moved, state_of
from pathfleet.core.alerts.text import guest_outcome
from pathfleet.core.doctor.problems.outputs import IO_FAILED, LAST_REPORT_FAILED
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.doctor.rules.failed_io import POOL_NEARLY_FULL
from pathfleet.core.doctor.rules.guests import STUCK_CODES
from pathfleet.core.fabric.model.ids import CauseId, Mode, mode_of

#: Rows by name, which is the id of their problem.
Rows = dict[str, Alert]

#: These end whether or not their nodes report: after a time, or because their guests run on another node.
_ENDING_IN_SILENCE: Final = (IO_FAILED, POOL_NEARLY_FULL, *STUCK_CODES)


def titled(row: Alert, condition: Condition) -> Alert:
    """Return a row with the title and the severity of its problem."""
    return replace(
        row,
        title=condition.title,
        severity=condition.severity,
        down=condition.down,
        is_slow=condition.is_slow,
    )


def visible(rows: Mapping[str, Alert], conditions: tuple[Condition, ...]) -> Rows:
    """Return the rows without those whose problem a wider one hides."""
    present = {condition.id for condition in conditions}
    return {name: row for name, row in rows.items() if name in present or not row.part_of}


def observed(rows: Mapping[str, Alert], now: Now) -> Rows:
    """Return the rows after comparing them with the current problems, from which the due messages follow.

    Each row moves to its next state, and each new problem that has settled gets a row. No message is made yet.
    """
    after: dict[str, Alert | None] = {}
    for condition in now.conditions:
        row = rows.get(condition.id)
        if row:
            row = deadline.after_relapse(row, condition, rows.get(f"{IO_FAILED}:cluster"))
        if row or condition.settled:
            after[condition.id] = _while_present(row, condition, now)
    for name, row in rows.items():
        if name not in after:
            after[name] = _while_absent(name, row, rows, now)
    return interruptions.followed({name: row for name, row in after.items() if row}, now)


def _while_present(row: Alert | None, condition: Condition, now: Now) -> Alert | None:
    """Return the next row of a problem that is found now: a new one, or its `row` in the next state.

    Return None if it needs none, because it was muted before any message.
    """
    if row is None or _is_of_replaced_part(row, condition):
        start = min(now.time, condition.since or now.time)
        row = Alert(title="", kind=condition.kind, severity=condition.severity, since=start)
    row = replace(row, is_inherited=False, guests=guest_outcome.remembered(row, condition))
    if condition.muted:
        return _while_muted(row, condition, now)
    if row.is_announced:
        row = replace(row, is_narrowed=False)
        row = failed_io_timing.with_unsent_news(condition, row, now.time)  # further guests or failures need a message
        row = deadline.with_further_places(row, condition)  # further nodes and LUNs need none
    else:  # until its first message, a row just follows its problem
        row = replace(titled(row, condition), kind=condition.kind, nodes=condition.nodes)
    return moved(row, Sighting.MILDER if _is_milder(row, condition, now) else Sighting.PRESENT, now.time)


def _is_of_replaced_part(row: Alert, condition: Condition) -> bool:
    """Return whether a hidden row is about a flapping part that was since replaced, so that it must start over.

    That shows because all losses that count against the part are later than the row.
    """
    return state_of(row) is State.HIDDEN and entered(row) < condition.first_loss


def _while_muted(row: Alert, condition: Condition, now: Now) -> Alert | None:
    """Return the row of a muted problem, None if it was never announced."""
    row = failed_io_timing.acknowledged(row, now.time)
    # a muted warning that has paged as an error in between must still be downgraded, or it stays open on the pager
    was_outage = row.is_announced and row.kind != IO_FAILED and _is_milder(row, condition, now)
    return moved(row, Sighting.MILDER if was_outage else Sighting.MUTED, now.time)


def _is_milder(row: Alert, condition: Condition, now: Now) -> bool:
    """Return whether an error has really become a warning."""
    if row.severity != "error" or condition.severity == "error":
        return False
    # a node that falls silent takes its outage out of sight, which is no improvement
    last_reports = (other for other in now.conditions if other.kind == LAST_REPORT_FAILED)
    has_silent_victim = is_harming(row.nodes, last_reports)
    return not has_silent_victim


def _while_absent(name: str, row: Alert, rows: Mapping[str, Alert], now: Now) -> Alert | None:
    """Return the next row of a problem that is not found now, None if it is forgotten.

    The problem may be repaired, or only out of sight. A row that is about to end opens again if that end is in doubt.
    """
    if not row.is_announced and not _is_kept_unannounced(name, row, now):
        return None
    if state_of(row) is State.ENDING and _is_down_again(name, now):
        return in_state(replace(row, is_narrowed=False), State.OPEN, now.time)
    sighting = _sighting_of_absent(name, row, now)
    wider = rows.get(row.part_of or "")
    if wider is None or state_of(wider) in CLOSING:  # no open alert includes it
        return moved(row, sighting, now.time)
    # The wider alert is still open. To end before it, this problem must be seen gone for a whole minute without doubt.
    if sighting is Sighting.UNKNOWN and state_of(row) is State.ENDING:
        return in_state(replace(row, is_narrowed=False), State.OPEN, now.time)
    # the flapping is now blamed on a part that fewer nodes use, so this end is no repair
    is_narrowed = sighting is Sighting.GONE and mode_of(name) is Mode.UNSTEADY and set(row.nodes) > set(wider.nodes)
    return moved(replace(row, is_narrowed=is_narrowed), sighting, now.time)


def _is_down_again(name: str, now: Now) -> bool:
    """Return whether the part of a flapping row is down, so that "Not repeated" would be false."""
    cause = CauseId.parse(name)
    return cause.mode is Mode.UNSTEADY and any(condition.id == cause.subject for condition in now.conditions)


def _is_kept_unannounced(name: str, row: Alert, now: Now) -> bool:
    """Return whether an unannounced row is kept while its problem is absent, so that its delay does not restart."""
    if mode_of(name) is not Mode.UNSTEADY:  # only a flapping part can be absent for a while, and still have its fault
        return False
    if state_of(row) is State.HIDDEN:
        return now.time - entered(row) < UNSTEADY_SECONDS
    return True


def _sighting_of_absent(name: str, row: Alert, now: Now) -> Sighting:
    """Return why the problem of a row is not found: it is gone, it has become harmless, or it may only be hidden."""
    if _is_hidden_by_silence(row, now):
        return Sighting.UNKNOWN
    if _problem_with_same_harm(name, row, now):  # its users still suffer, whatever became of its cause
        return Sighting.UNKNOWN
    successor = now.superseded_by(name)
    if successor is None:  # it is repaired
        return Sighting.GONE
    if successor == name and _is_given_up(row, now):  # it still fails, but an admin has decommissioned its paths
        return Sighting.GONE
    # it still fails, or is hidden by a wider problem
    return Sighting.HARMLESS if _has_lost_its_harm(name, row, now) else Sighting.UNKNOWN


def _is_hidden_by_silence(row: Alert, now: Now) -> bool:
    """Return whether the problem of a row would be out of sight, because nodes do not report."""
    if row.kind in _ENDING_IN_SILENCE or not row.nodes:
        return False
    silent = unknown_for(row.kind, now)
    if row.kind in OF_COMPARISON:
        return any(node in silent for node in row.nodes)  # a comparison needs all its nodes
    return silent.issuperset(row.nodes)


def _is_given_up(row: Alert, now: Now) -> bool:
    """Return whether an admin has accepted that all its paths are gone. Its part is still down, but no problem."""
    by_lun = given_up(row, now)
    return bool(by_lun) and all(by_lun)


def _has_lost_its_harm(name: str, row: Alert, now: Now) -> bool:
    """Return whether an error may end although its cause is not repaired, because its LUNs have paths again.

    Its cause is then a part of a warning or of maintenance. This holds only for causes in the SAN, not for findings.
    """
    is_finding = name.partition(":")[0] in BY_CODE
    if row.severity != "error" or is_finding:
        return False
    item = item_of(name, row, now)
    of_same_luns = (condition for condition in now.conditions if _may_have_any(item, condition.luns))
    return not is_harming(row.nodes, of_same_luns)


def _may_have_any(item: Item, luns: Collection[str]) -> bool:
    """Return whether an alert can concern one of some LUNs. An empty or cut list can stand for any LUN."""
    are_all_listed = 0 < len(item.luns) < LUNS_KEPT and bool(luns)
    return not are_all_listed or overlap(item.luns, luns)


def _problem_with_same_harm(name: str, row: Alert, now: Now) -> str | None:
    """Return the id of a current problem that has the harm of a row which is part of a wider one.

    Such a row must not end yet. This does not depend on the SAN, so it also works for a node's own alert, and for a
    cause that was wrong.
    """
    if not row.part_of:
        return None
    item = item_of(name, row, now)
    return next((condition.id for condition in now.conditions if _has_same_harm(item, condition)), None)


def _has_same_harm(item: Item, condition: Condition) -> bool:
    """Return whether the harm of an alert goes on in a problem: the same one, failed I/O, or its unusable LUNs."""
    if item.id == condition.id or item.kind == condition.kind == IO_FAILED:
        return True
    if not (makes_luns_unusable(item) and makes_luns_unusable(condition)):
        return False
    shared_nodes = set(item.nodes).intersection(condition.nodes)
    return any(_may_have_lost_on(node, item, condition) for node in shared_nodes)


def _may_have_lost_on(node: str, item: Item, condition: Condition) -> bool:
    """Return whether a problem may leave a LUN of an alert without I/O on a node."""
    impact = condition.impact
    if impact is None or node in impact.without_map:  # `lost` cannot show the LUNs of this node, so any may count
        return _may_have_any(item, condition.luns)
    return node in impact.lost and _may_have_any(item, impact.lost[node])


def superseding_ids(rows: Mapping[str, Alert], now: Now) -> dict[str, str]:
    """Return for each announced row whose problem is hidden the id of the current problem that includes it.

    Such a row becomes a part of that wider alert, and the message of the wider one names it.
    """
    present = {condition.id for condition in now.conditions}
    by_row = {}
    for name, row in rows.items():
        if name in present or not row.is_announced:
            continue
        wider = now.superseded_by(name)
        if wider not in present:
            wider = _problem_with_same_harm(name, row, now)
        if wider:
            by_row[name] = wider
    return by_row


def with_included_rows(rows: Mapping[str, Alert], now: Now) -> Rows:
    """Return the rows, with each hidden one as `part_of` the wider row if that is announced."""
    muted = {condition.id for condition in now.conditions if condition.muted}
    after = dict(rows)
    for name, wider in superseding_ids(rows, now).items():
        if wider in rows and wider not in muted and _can_include(rows[wider], rows[name]):
            after[name] = replace(after[name], part_of=wider)
            after[wider] = replace(after[wider], part_of=None)  # else two rows could hide each other
    return after


def _can_include(wider: Alert, row: Alert) -> bool:
    """Return whether a row may wait for the end of a wider one."""
    if not wider.is_announced:
        return False
    # under a warning, an error would stay open on the pager long after I/O has returned
    return wider.severity == "error" or row.severity != "error"
