"""Which route got which message. The store has the list in `pathfleet-deliveries.json`.

No decision about an alert depends on it. It has a copy of each route's last results. If the record of alerts has
others, a node has sent without adding to the list, so the list has a gap.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, Literal

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.record import Event, Message, Record, RouteState
from pathfleet.core.alerts.text.length import cut
from pathfleet.core.wire.wire import Count, Severity, Time
from pathfleet.stored import Form

FILE: Final = "pathfleet-deliveries.json"
#: Half the limit of the store, because etcd keeps each revision for a while. Nothing expires by its age, because
#: one sender with a wrong date would empty the list.
_SIZE_LIMIT: Final = 256 * 1024
_NAMES_KEPT: Final = 50
_GAPS_KEPT: Final = 50
_FAILED_KEPT: Final = 4
_TEXT_KEPT: Final = 300
#: A delivery keeps this number of characters of each key.
_KEY_LENGTH: Final = 8
#: Without news, the file is written at most this often. A later gap begins at the last write.
_CONFIRM_SECONDS: Final = 600

DeliveryOutcome = Literal["sent", "partly", "unconfirmed", "waiting", "given-up"]
_Gaps = tuple[tuple[Time, Time], ...]
#: By route: when it last accepted a message, and how many it has lost.
_Results = dict[str, tuple[Time, Count]]


class Delivery(Struct, frozen=True, omit_defaults=True):
    """A message to a notification target: when it was `due`, and its `outcome` since `time` (epoch seconds).

    `sent`: a server accepted it. `partly`: only for some receivers. `unconfirmed`: Proxmox VE took it, and named no
    target. `problems`, `causes` and `nodes` are those of its first 50 alerts, and it has `more` alerts.
    `targets`: those that Proxmox VE named. `error`: the last refusal, without secrets.
    `keys`: how the keys of its alerts begin. `aliases`: other ids that these alerts had, under another diagnosis.
    `failed`: the WWIDs of its failed I/O, if they are few.
    """

    time: Time
    due: Time
    route: str
    subject: str
    event: Event
    severity: Severity
    outcome: DeliveryOutcome
    problems: tuple[str, ...] = ()
    causes: tuple[str, ...] = ()
    nodes: tuple[str, ...] = ()
    more: Count = 0
    targets: tuple[str, ...] = ()
    error: str | None = None
    keys: tuple[str, ...] = ()
    aliases: tuple[str, ...] = ()
    failed: tuple[str, ...] = ()

    def may_name(self, nodes: Iterable[str]) -> bool:
        """Return whether the message can be about one of these nodes."""
        lists_all_nodes = 0 < len(self.nodes) < _NAMES_KEPT
        return not lists_all_nodes or not set(self.nodes).isdisjoint(nodes)


class Deliveries(Struct, frozen=True):
    """Deliveries, the oldest first. Others may be missing in the `gaps`, each with its first and last second."""

    entries: tuple[Delivery, ...] = ()
    gaps: _Gaps = ()

    def is_complete(self, start: float, end: float) -> bool:
        """Return whether the entries have every message of this time, with all its alerts."""
        is_cut = any(entry.more and start <= entry.due <= end for entry in self.entries)
        return not is_cut and not any(first <= end and start <= last for first, last in self.gaps)


class _File(Deliveries, frozen=True):
    """The finished deliveries `until` a time, at which the routes had these `results`."""

    until: Time = 0
    results: _Results = {}
    version: int = 1


FORM: Final = Form(FILE, msgspec.json.Decoder(_File).decode, "it is unknown who got earlier alerts")


def of_message(
    message: Message,
    route: str,
    outcome: DeliveryOutcome,
    now: int,
    error: str | None = None,
    *,
    targets: tuple[str, ...] | None = None,
) -> Delivery:
    """Return the entry for a message to a route, with its long lists and texts cut. Only Proxmox VE has `targets`."""
    items = message.alerts[:_NAMES_KEPT]
    failed_luns = sorted({wwid for item in message.alerts if item.kind == "io-failed" for wwid in item.luns})
    causes = dict.fromkeys(item.cause for item in items if item.cause)
    nodes = dict.fromkeys(node for item in items for node in item.nodes)
    if outcome == "sent" and targets == ():
        outcome = "unconfirmed"  # Proxmox VE has taken it, but has named no target
    return Delivery(
        time=now,
        due=message.time,
        route=route,
        subject=cut(message.title, _TEXT_KEPT),
        event=message.event,
        severity=message.severity,
        outcome=outcome,
        problems=tuple(item.id for item in items),
        causes=tuple(causes),
        nodes=tuple(nodes)[:_NAMES_KEPT],
        more=len(message.alerts) - len(items),
        targets=(targets or ())[:_NAMES_KEPT],
        keys=tuple(item.key[:_KEY_LENGTH] for item in items),
        error=error and cut(error, _TEXT_KEPT),
        failed=tuple(failed_luns) if len(failed_luns) <= _FAILED_KEPT else (),
    )


def waiting(record: Record) -> Iterator[Delivery]:
    """Yield the deliveries that will be tried again."""
    for message in record.messages:
        for route in message.to:
            state = record.routes.get(route, RouteState())
            refusal = state.refused.get(message.id)
            outcome: DeliveryOutcome = "partly" if refusal and refusal.reached else "waiting"
            yield of_message(message, route, outcome, message.time, state.error)


def given_up(delivery: Delivery, error: str, now: int) -> Delivery:
    """Return a `waiting` delivery after its last try."""
    is_partly = delivery.outcome == "partly"
    ended = delivery if is_partly else replace(delivery, outcome="given-up", time=now)
    return replace(ended, error=cut(error, _TEXT_KEPT))


def decode(content: bytes | None, record: Record | None, now: int) -> Deliveries:
    """Return all deliveries. `record` is None if the cluster has never had a route. Raises Malformed."""
    known = _with_gap_for_unlisted(FORM.read(content), record, now)
    entries = sorted((*known.entries, *waiting(record or Record())), key=lambda entry: entry.time)
    return Deliveries(with_aliases(entries, record or Record()), known.gaps)


def added(
    content: bytes | None, new: Iterable[Delivery], before: Record | None, after: Record, now: int
) -> bytes | None:
    """Return the content of the file with the `new` deliveries. Raises LaterRelease.

    `before` and `after` are the record of alerts around these deliveries. They show whether the file has missed
    others, for which it gets a gap. A file that is too large loses its oldest entries.
    """
    stored = FORM.salvage(content)
    known = _with_gap_for_unlisted(stored, before, now)
    # `outages` counts the failures of the store that were reported
    has_store_failed = before is not None and after.outages != before.outages
    if has_store_failed:  # any node may have reported that, without adding to the list
        known = _with_gap(known, min(known.until, now), now)
    known = replace(known, entries=(*known.entries, *new), results=_results(after))
    if known == stored and abs(now - known.until) < _CONFIRM_SECONDS:
        return content  # there is no news, so this saves a write
    known = replace(known, until=now)
    while len(content := msgspec.json.encode(known)) > _SIZE_LIMIT and known.entries:
        known = _without_oldest(known)
    return content


def with_corrected_times(content: bytes | None, correct: Callable[[int], int]) -> bytes | None:
    """Return the file with `correct` applied to each time, after a wrong clock was set right. Raises Malformed."""
    known = FORM.read(content)
    if known is None:
        return content
    entries = tuple(replace(entry, time=correct(entry.time), due=correct(entry.due)) for entry in known.entries)
    gaps = tuple((correct(first), correct(last)) for first, last in known.gaps)
    return msgspec.json.encode(replace(known, entries=entries, gaps=gaps, until=correct(known.until)))


def _results(record: Record) -> _Results:
    return {name: (state.accepted or 0, state.lost) for name, state in record.routes.items()}


def _with_gap_for_unlisted(known: _File | None, record: Record | None, now: int) -> _File:
    """Return the file with a gap for the time in which a node has sent without adding to it.

    That shows where the record's last success or count of lost messages for a route differs from the file's copy. The
    gap lasts from the last write of the file until the latest such result.
    """
    if known is None:  # without a file, all the past is unknown, unless the cluster has never had a route
        return _File(gaps=() if record is None else ((0, now),))
    results = _results(record or Record())
    gap_ends = [now for name in known.results if name not in results]  # the last results of a removed route are gone
    for name, (accepted, lost) in results.items():
        listed_accepted, listed_lost = known.results.get(name, (0, 0))
        if accepted > listed_accepted and lost == listed_lost:
            gap_ends.append(accepted)
        elif (accepted, lost) != (listed_accepted, listed_lost):
            gap_ends.append(now)  # the record has no time for a loss
    return _with_gap(known, min(known.until, *gap_ends), max(gap_ends)) if gap_ends else known


def _without_oldest(known: _File) -> _File:
    """Return the file with a gap in place of the oldest tenth of its entries."""
    old = set(known.entries[: len(known.entries) // 10 + 1])
    left = tuple(entry for entry in known.entries if entry not in old)
    return _with_gap(replace(known, entries=left), 0, max(entry.time for entry in old))


def _with_gap(known: _File, start: int, end: int) -> _File:
    """Return the file with a further time in which deliveries may be missing.

    Gaps that overlap become one. So do the oldest, if the file would have too many.
    """
    gaps = sorted((*known.gaps, (start, end)))
    surplus = len(gaps) - _GAPS_KEPT
    joined = gaps[:1]
    for place, (first, last) in enumerate(gaps[1:], start=1):
        previous_first, previous_last = joined[-1]
        overlaps = first <= previous_last
        if overlaps or place <= surplus:
            joined[-1] = previous_first, max(previous_last, last)
        else:
            joined.append((first, last))
    return replace(known, gaps=tuple(joined))


def with_aliases(deliveries: Sequence[Delivery], record: Record) -> tuple[Delivery, ...]:
    """Return the deliveries with their `aliases`, so that each id that an alert has had leads to all its messages.

    When a better cause takes an alert over, its id changes. Its key stays, and so links these ids.
    """
    open_alerts = defaultdict[tuple[str, str], set[str]](set)  # their ids, by route and key
    alerts_by_delivery: list[list[set[str]]] = []
    for delivery in deliveries:
        alerts = []
        for key, problem in zip(delivery.keys, delivery.problems, strict=False):
            ids = open_alerts[delivery.route, key]
            ids.add(problem)
            alerts.append(ids)  # all deliveries of an alert share this set, so earlier ones get its later ids
            if delivery.event == "end":
                del open_alerts[delivery.route, key]
        alerts_by_delivery.append(alerts)
    for alert in record.alerts.values():  # an open alert can have an id that no delivery has yet
        for item in alert.items:
            for route in alert.to:
                open_alerts[route, item.key[:_KEY_LENGTH]].add(item.id)
    return tuple(
        replace(delivery, aliases=tuple(sorted(set[str]().union(*alerts).difference(delivery.problems))))
        for delivery, alerts in zip(deliveries, alerts_by_delivery, strict=True)
    )
