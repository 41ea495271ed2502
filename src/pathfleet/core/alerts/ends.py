"""The messages about problems that are over, and about errors that have become warnings.

For a route that gets only errors, both are ends. The rows of one outage share one end.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from msgspec.structs import replace

from pathfleet.core.alerts import grouping
from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.record import Alert, Message
from pathfleet.core.alerts.rows import Rows, titled
from pathfleet.core.alerts.situation import Ending, Now, ending_of, item_of
from pathfleet.core.alerts.state import CLOSING, NO_IMPACT, OVER_SECONDS, State, entered, in_state, state_of
from pathfleet.core.alerts.text import outcome, wording
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.report.examination import split as split_marks


def ended(rows: Rows, now: Now) -> tuple[Rows, list[Message]]:
    """End the rows that have been over for a minute, and downgrade the errors that have been warnings for as long.

    Return the remaining rows, and the messages about both changes.
    """
    due = _due(rows, now)
    if not due:
        return rows, []
    downgraded = _downgraded_rows(rows, due, now)
    closed = due - downgraded.keys()

    pagers = grouping.pagers(now.routes)
    routes_by_row: dict[str, Collection[str]] = {name: rows[name].to for name in closed}
    routes_by_row |= {name: pagers.intersection(rows[name].to) for name in downgraded}  # for these, the error ends
    now_warnings = {name: rows[name] for name in downgraded if not rows[name].part_of}
    ends = [*_end_messages(routes_by_row, rows, now_warnings, now)]
    downgrades = [*_downgrade_messages(downgraded, {name: rows[name] for name in closed}, now)]
    return _remaining(rows, closed, downgraded, now), [message for message in (*ends, *downgrades) if message.to]


def _remaining(rows: Rows, closed: set[str], downgraded: Rows, now: Now) -> Rows:
    """Return the rows that stay after the ends: without the `closed` ones, and the `downgraded` ones as warnings.

    A row stands alone again if it was part of a closed one, or if it is an error that was part of a downgraded one.
    """
    after = {name: row for name, row in rows.items() if name not in closed}
    for name, row in downgraded.items():
        guests = row.guests if row.kind == IO_FAILED else ()  # only this warning still concerns its guests
        warning = in_state(row, State.OPEN, now.time)
        # if it becomes an error again, `revised_at` gives that message a new id, which no receiver drops as a copy
        after[name] = replace(warning, revised_at=now.time, interruption=None, guests=guests)
    for name, row in after.items():
        if row.part_of in closed or (row.part_of in downgraded and row.severity == "error"):
            after[name] = _standing_alone(name, row, now)
    return after


def _due(rows: Rows, now: Now) -> set[str]:
    """Return the names of the rows that end or are downgraded now, because they have been better for a minute.

    Their parts and the further causes of their outage follow early if they are over too, to share one message.
    """
    changing = {name: row for name, row in rows.items() if state_of(row) in (State.EASING, *CLOSING)}
    due = grouping.due({name: entered(row) + OVER_SECONDS for name, row in changing.items()}, rows, now.time)
    over = {name: row for name, row in changing.items() if state_of(row) in CLOSING}
    return due | _belonging_to({name: rows[name] for name in due}, over)


def _belonging_to(leading: Mapping[str, Alert], others: Mapping[str, Alert]) -> set[str]:
    """Return the names of those `others` that are part of a `leading` row, or a further cause of its outage."""
    outage = {mark for row in leading.values() for mark in _outage_marks(row)}
    return {name for name, row in others.items() if row.part_of in leading or outage & _outage_marks(row)}


def _outage_marks(row: Alert) -> set[str]:
    """Return the marks of the nodes, LUNs and users for which a row has paged."""
    if row.severity != "error" and state_of(row) is not State.EASING:
        return set()
    return set(split_marks(row.impact)) - {NO_IMPACT}


def _downgraded_rows(rows: Rows, due: set[str], now: Now) -> Rows:
    """Return by name the rows that change from errors to warnings now, in their new form.

    These are the `due` rows whose problem has become milder, and the errors that are hidden as parts of them.
    """
    conditions = {condition.id: condition for condition in now.conditions}
    pagers = grouping.pagers(now.routes)
    now_warnings = {name: conditions[name] for name in due if state_of(rows[name]) is State.EASING}
    downgraded = {name: _as_warning(rows[name], condition, now) for name, condition in now_warnings.items()}
    for name, row in rows.items():  # a hidden error has no condition, so it takes the severity of its wider row
        is_hidden = name not in conditions and state_of(row) is not State.ENDING
        if is_hidden and row.part_of in now_warnings and row.severity == "error":
            severity = now_warnings[row.part_of].severity
            item = replace(item_of(name, row, now), severity=severity)
            downgraded[name] = replace(row, severity=severity, items=(item,))
    for name, row in downgraded.items():  # a route that gets only errors gets an end, and nothing after that
        downgraded[name] = replace(row, to=tuple(route for route in row.to if route not in pagers))
    return downgraded


def _as_warning(row: Alert, condition: Condition, now: Now) -> Alert:
    item = replace(item_of(condition.id, row, now), severity=condition.severity, title=condition.title)
    return replace(titled(row, condition), items=(item,), muted=None, outlasted=None, part_of=None)


def _end_messages(
    routes_by_row: Mapping[str, Collection[str]], rows: Rows, now_warnings: Rows, now: Now
) -> Iterator[Message]:
    """Yield the messages that end some rows, each row for its routes in `routes_by_row`.

    Repairs and other ends are separate messages, because only the subject of a repair may say "Resolved".
    `now_warnings` has the errors that are downgraded in this step.
    """
    for batch in grouping.batches(routes_by_row, rows, now.routes):
        repairs = {name: row for name, row in _without_parts(batch.rows).items() if _is_repaired(row, now)}
        with_repairs = repairs.keys() | _belonging_to(repairs, batch.rows)
        repaired = {name: row for name, row in batch.rows.items() if name in with_repairs}
        others = {name: row for name, row in batch.rows.items() if name not in with_repairs}
        if repaired:
            yield _end_message(repaired, now_warnings, batch.to, now)
        if others:
            yield _end_message(others, now_warnings, batch.to, now)


def _is_repaired(row: Alert, now: Now) -> bool:
    """Return whether the problem of a row is over because of a repair, unlike one that is only downgraded."""
    return state_of(row) is State.ENDING and ending_of(row, now) is Ending.REPAIRED


def _end_message(rows: Rows, now_warnings: Rows, to: tuple[str, ...], now: Now) -> Message:
    """Return the end of some rows. It also names the causes of their outage that go on as warnings."""
    lasting = [now_warnings[name] for name in sorted(_belonging_to(rows, now_warnings) - rows.keys())]
    described = _without_parts(rows)
    message = wording.end(described, to, now, lasting, outcome.of([*rows.values(), *lasting], now))
    message = _with_keys(message, rows, now)
    if all(map(_is_aged_failed_io, described.values())):  # only time has passed, which is no news for a person
        return _only_for_programs(message, now)
    return message


def _downgrade_messages(downgraded: Rows, ending: Rows, now: Now) -> Iterator[Message]:
    """Yield the messages that turn errors into warnings, for the routes that get warnings.

    Mailboxes and chats are spared one without news: if the end of an `ending` row already names these warnings, or if
    failed I/O has only become old. Programs always get it, because they track the severity.
    """
    routes_by_row = {name: row.to for name, row in downgraded.items()}
    for batch in grouping.batches(routes_by_row, downgraded, now.routes):
        described = {name: row for name, row in batch.rows.items() if not row.part_of}
        if not described:
            continue
        message = _with_keys(wording.beginning(described, batch.to, now), batch.rows, now)
        ending_there = {name: row for name, row in ending.items() if set(row.to).issuperset(batch.to)}
        named_in_end = _belonging_to(ending_there, described)
        has_news = any(name not in named_in_end and not _is_aged_failed_io(row) for name, row in described.items())
        yield message if has_news else _only_for_programs(message, now)


def _is_aged_failed_io(row: Alert) -> bool:
    """Return whether failed I/O becomes a warning, which it does after a fixed time."""
    return row.kind == IO_FAILED and state_of(row) is State.EASING


def _only_for_programs(message: Message, now: Now) -> Message:
    """Return a message without news for people. Only routes that may keep the state of alerts get it."""
    to = tuple(route for route in message.to if not now.routes[route].is_only_for_people)
    return replace(message, to=to, is_quiet=True)


def _without_parts(rows: Rows) -> Rows:
    """Return the rows that a message describes. For a part of one of them, it needs only the key."""
    return {name: row for name, row in rows.items() if row.part_of not in rows} or rows


def _with_keys(message: Message, rows: Rows, now: Now) -> Message:
    """Return a message that lists all these rows, so that each of their incidents follows it."""
    listed = {item.key for item in message.alerts}
    items = (item_of(name, row, now) for name, row in rows.items())
    return replace(message, alerts=(*message.alerts, *(item for item in items if item.key not in listed)))


def _standing_alone(name: str, row: Alert, now: Now) -> Alert:
    """Return a row as an alert of its own again, because the wider alert that included it has ended.

    If it is still open, `outlasted` makes it due again, or the admin would take that end for the end of all.
    """
    row = replace(row, part_of=None)
    if state_of(row) is not State.OPEN:
        return row
    is_present = any(condition.id == name for condition in now.conditions)
    # if its problem is out of sight, its stored marks must not suppress the page of a later outage
    impact = row.impact if is_present else NO_IMPACT
    return replace(row, outlasted=now.time, impact=impact)
