"""Which rows share a message, and which routes get it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.record import Alert
from pathfleet.core.alerts.routes import Route
from pathfleet.core.doctor.findings import TOGETHER
from pathfleet.core.doctor.rules import RULES
from pathfleet.core.text.typed_names import natural
from pathfleet.core.wire.wire import SEVERITIES

#: Problems of these kinds often begin on many nodes at the same time. They share a message.
_TOGETHER: Final = ("report", "daemon", *(rule.code for rule in RULES if TOGETHER in rule.groups))
#: So do all rows that are due within this time.
_SOON_SECONDS: Final = 20


class Batch(NamedTuple):
    """The rows of one message, the worst first, and its routes."""

    rows: dict[str, Alert]
    to: tuple[str, ...]


def due(times: Mapping[str, int], rows: Mapping[str, Alert], now: int) -> set[str]:
    """Return the rows to send now, by their due `times`.

    As soon as one is due, it takes along those that are due soon, and those of its kind if that often begins on many
    nodes. So they share one message.
    """
    due_kinds = {rows[name].kind for name, time in times.items() if time <= now}
    if not due_kinds:
        return set()
    shared_kinds = due_kinds.intersection(_TOGETHER)
    return {name for name, time in times.items() if time <= now + _SOON_SECONDS or rows[name].kind in shared_kinds}


def batches(
    routes_by_row: Mapping[str, Collection[str]], rows: Mapping[str, Alert], routes: Iterable[str]
) -> Iterator[Batch]:
    """Group rows into messages, so that each route gets one message with all its rows. Yield the largest first.

    Routes that get the same rows share that message.
    """
    ordered = worst_first({name: rows[name] for name in routes_by_row})
    routes_by_content = defaultdict[tuple[str, ...], list[str]](list)
    for route in routes:
        content = tuple(name for name in ordered if route in routes_by_row[name])
        if content:
            routes_by_content[content].append(route)
    for content in sorted(routes_by_content, key=len, reverse=True):
        yield Batch({name: rows[name] for name in content}, tuple(routes_by_content[content]))


def worst_first(rows: Mapping[str, Alert]) -> dict[str, Alert]:
    """Return errors before warnings, and of those first the rows with the most nodes."""
    names = sorted(rows, key=natural)
    names.sort(key=lambda name: (SEVERITIES.index(rows[name].severity), -len(rows[name].nodes)))
    return {name: rows[name] for name in names}


def pagers(routes: Mapping[str, Route]) -> set[str]:
    """Return the routes that get only errors."""
    return {name for name, route in routes.items() if route.only_errors}


def routes_for(condition: Condition, routes: Mapping[str, Route]) -> tuple[str, ...]:
    """Return the routes that get the alert of a problem."""
    return tuple(name for name, route in routes.items() if condition.severity == "error" or not route.only_errors)


def joined(routes: Iterable[str], more: Iterable[str]) -> tuple[str, ...]:
    """Return each of these routes once."""
    return tuple(dict.fromkeys((*routes, *more)))
