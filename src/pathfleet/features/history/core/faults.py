"""The faults of the history with their harm and alerts. In the API, their name is `Outage`, whatever their harm."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.deliveries import Deliveries, Delivery
from pathfleet.core.alerts.node_impact import failed_io_id
from pathfleet.core.doctor.harm import AS_THEIR_PROBLEM
from pathfleet.core.fabric.answers.messages import LastOutage
from pathfleet.core.logs.kinds import is_answer
from pathfleet.core.report.failed_io import SHOWN_SECONDS
from pathfleet.core.report.log_events import Event, LogEvent
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.use.guests.located import Located
from pathfleet.features.history.core.changes import SIMULATED
from pathfleet.features.history.core.document import HARMS, HarmIntervals, Outage, Outages, PastHarm, Told
from pathfleet.features.history.core.episodes import PLANNED, STORE, Episode
from pathfleet.features.history.core.hits import Hit, Reach, reach_of, seconds_by_name
from pathfleet.features.history.core.no_alert import NoAlertReason, is_before_alert
from pathfleet.features.history.core.spans import Span, closed, within

#: The node that sends alerts sees a problem within this time of the node that records it.
_APART_SECONDS: Final = 10
#: An alert stays open for at most this time after its problem, in case that returns.
_OPEN_SECONDS: Final = 3600
#: A part that was down before can be blamed for a new failure for this time.
_DIAGNOSIS_SECONDS: Final = 30
#: The clock of a node can be wrong by a time zone.
_CLOCK_AHEAD_SECONDS: Final = 14 * 3600

_BEST_FIRST: Final[tuple[Told, ...]] = ("sent", "partly", "unconfirmed", "waiting", "given-up")


class Wanted(Struct, frozen=True):
    """The outages to find. `any_of`: ids of problems, parts or ports. `named`: how many LUNs and guests to list.

    `during`: if given, an outage must reach into one of these times. `errors_since`: by node, the start of the
    logged errors that `status` still marks. `array_luns`: besides `any_of`, find I/O that their array has refused,
    and `with_elsewhere` also each other fault that left them without I/O.
    """

    since: int
    until: int
    node: str | None = None
    lun: str | None = None
    guest: str | None = None
    any_of: tuple[str, ...] = ()
    limit: int = 1000
    named: int = 3
    during: tuple[Span, ...] = ()
    errors_since: dict[str, int] = {}
    array_luns: frozenset[str] = frozenset()
    with_elsewhere: bool = False

    def has_refusal(self, episode: Episode) -> bool:
        """Return whether an episode is failed I/O that the array of the wanted LUNs has refused."""
        return bool(episode.over and is_refusal(episode.events)) and not self.array_luns.isdisjoint(episode.luns)

    @property
    def earliest_end(self) -> int:
        """The earliest recorded end of an outage that can reach into the range."""
        return min([self.since, *(start - _CLOCK_AHEAD_SECONDS for start in self.errors_since.values())])


def is_refusal(events: Iterable[LogEvent]) -> bool:
    """Return whether the events of failed I/O have an answer of the array."""
    return any(is_answer(Event(event.kind)) for event in events)


def of_episode(episode: Episode, named: int = 3) -> Outage:
    """Return an episode with counts in the place of long lists."""
    outage = Outage(
        id=episode.id,
        kind="cause" if episode.is_cause else "problem",
        title=episode.title,
        start=episode.start,
        end=episode.over or episode.end,
        nodes=tuple(in_order(episode.nodes)),
        alert=episode.alert,
        shown_until=episode.end,
        severity=episode.severity,
        harm=None if episode.is_damaged else tuple(_harm(episode, named)),
        guests_unknown=tuple(in_order(episode.guests_unknown)),
        muted=episode.muted,
        unresolved="unseen" if episode.is_end_unseen else None,
        first_over=episode.first_over,
        no_alert_reason=_no_alert_reason(episode),
        alert_delay=episode.alerting.delay if episode.alerting else None,
        part_of=episode.part_of,
        events=episode.events,
        problem_ids=tuple(sorted(episode.problem_ids)),
    )
    return _as_cause(outage, episode) if episode.states else outage


def _as_cause(outage: Outage, episode: Episode) -> Outage:
    """Return an outage with the title of its beginning, unless it became planned or unplanned later."""
    first = episode.states[0]
    is_planned = first.tag == PLANNED
    if episode.is_bare:
        outage = replace(outage, severity="info" if is_planned else None)
    return replace(
        outage,
        title=first.title if is_planned == (outage.severity == "info") else outage.title,
        unresolved=episode.unresolved or (outage.unresolved if episode.end else None),
        simulated=first.tag == SIMULATED,
    )


def _no_alert_reason(episode: Episode) -> NoAlertReason | None:
    """Return the reason that applies if the deliveries have no alert about an episode."""
    if episode.alerting is None:
        return None
    if obstacle := episode.alerting.obstacle(episode.severity, episode.start):
        return obstacle
    if episode.end is None or episode.is_end_unseen or episode.over:
        return None
    if not is_before_alert(episode.end - episode.start, episode.alerting.delay or 0):
        return None
    return "part-of-another" if episode.part_of else "short"


def _harm(episode: Episode, named: int) -> Iterator[PastHarm]:
    worse: list[Hit] = []
    for kind, (usual_severity, text) in HARMS.items():
        if (hit := episode.hits.get(kind)) is None:
            continue
        guests = sorted(hit.guests.difference(*(other.guests for other in worse)))
        if guests or not any(hit.nodes <= other.nodes and {*hit.luns} <= {*other.luns} for other in worse):
            luns = hit.luns[:named], len(hit.luns)
            of_guests = tuple(guests[:named]), len({name for name, _ in guests})
            severity = episode.severity if kind in AS_THEIR_PROBLEM else usual_severity
            nodes = tuple(in_order(hit.nodes))
            intervals = tuple(_intervals(hit, {name for name, _ in guests[:named]}, named))
            yield PastHarm(kind, text, severity, hit.start, hit.end, nodes, *luns, *of_guests, intervals)
        worse.append(hit)


def _intervals(hit: Hit, listed: set[str], named: int) -> Iterator[HarmIntervals]:
    for reach, share in hit.parts:
        names = {name for name, _ in reach.guests}
        guests = (*sorted(names & listed), *sorted(names - listed))[:named]
        yield HarmIntervals(share.spans, tuple(in_order(reach.nodes)), guests, share.is_planned, share.is_upper_bound)


def seconds_by_guest(harms: Iterable[PastHarm], now: int) -> Counter[str]:
    """Return for how long each listed guest had at least one of these harms."""
    intervals = (times for harm in harms for times in harm.intervals)
    return seconds_by_name((frozenset(times.guests), closed(times.spans, now)) for times in intervals)


def seconds_by_node(harms: Iterable[PastHarm], now: int) -> Counter[str]:
    """Return for how long each node had at least one of these harms."""
    intervals = (times for harm in harms for times in harm.intervals)
    return seconds_by_name((frozenset(times.nodes), closed(times.spans, now)) for times in intervals)


class Narrowing(dict[str, bool]):
    """Reduces episodes to the wanted node, LUN and guest. It keeps whether each guest's name fits.

    `luns`: the WWIDs that count if no single LUN is wanted.
    """

    def __init__(self, wanted: Wanted, luns: frozenset[str] | None = None) -> None:
        super().__init__()
        self._wanted = wanted
        self._luns = frozenset([wanted.lun]) if wanted.lun else luns

    def __missing__(self, name: str) -> bool:
        self[name] = Located(name, "", "unknown", frozenset()).is_called(self._wanted.guest or name)
        return self[name]

    def of(self, episode: Episode) -> Episode:
        """Return an episode with only the harm that these had, or may have had."""
        guest = self._wanted.guest
        if not (self._wanted.node or self._luns or guest):
            return episode
        hits = {}
        for kind, hit in episode.hits.items():
            has_guest = guest and self._reach(hit, frozenset()).guests
            unsure = frozenset[str]() if has_guest else episode.guests_unknown
            parts = [(self._reach(reach, unsure), share) for reach, share in hit.parts]
            if left := [(reach, share) for reach, share in parts if reach.node_groups or reach.guest_groups]:
                hits[kind] = Hit.of_parts(left)
        if guest and any(hit.guests for hit in hits.values()):
            hits = {kind: hit for kind, hit in hits.items() if hit.guests}
        unknown = episode.guests_unknown & {place for hit in hits.values() for place in hit.nodes}
        return replace(episode, hits=hits, guests_unknown=unknown)

    def _reach(self, reach: Reach, unsure: frozenset[str]) -> Reach:
        """Return the wanted part of a reach. A wanted guest may have run on the `unsure` nodes."""
        node, guest = self._wanted.node, self._wanted.guest
        only = self._luns
        guests = reach.luns_of(reach.guest_groups, lambda pair: node in (None, pair[1]) and self[pair[0]], only)
        places = unsure if guest else reach.nodes
        nodes = reach.luns_of(reach.node_groups, (places & {node} if node else places).__contains__, only)
        for (_, place), luns in guests.items() if guest else ():
            nodes[place] = nodes.get(place, luns) | luns
        return reach_of(nodes, guests)


def as_of_now(outage: Outage, wanted: Wanted) -> Outage:
    """Return an outage, without its end if `status` still marks its logged errors.

    Nodes report further errors late, and a paused guest causes none.
    """
    return _without_end(outage) if _goes_on(outage, wanted.errors_since) else outage


def _goes_on(outage: Outage, starts: dict[str, int]) -> bool:
    if not outage.is_logged_failure:
        return False
    # events have the clock of their node, which can be ahead
    last_error = max(outage.end or 0, *(event.last or 0 for event in outage.events))
    return any(starts[node] <= last_error for node in outage.nodes if node in starts)


def _without_end(outage: Outage) -> Outage:
    return replace(outage, end=None, harm=outage.harm and tuple(replace(harm, end=None) for harm in outage.harm))


def last_ended(outages: Iterable[Outage], since: int, *, needs_guest: bool) -> LastOutage | None:
    """Return the latest interruption of I/O whose record ends after `since`. Its cause may last."""
    ended = []
    for outage in outages:
        if outage.severity != "error" or outage.simulated:
            continue
        for harm in outage.harm or ():
            interrupts_io = harm.severity == "error" and harm.kind != "one-path"
            ended_recently = harm.end is not None and harm.end >= since
            if interrupts_io and ended_recently and (harm.guests or not needs_guest):
                ended.append(LastOutage(harm.text, harm.nodes, harm.start))
    return max(ended, key=lambda outage: outage.start, default=None)


def with_deliveries(
    found: Outages, record: Deliveries, now: int, *, only_theirs: bool, context: Sequence[Outage] | None = None
) -> Outages:
    """Return outages with the messages about them. Unless `only_theirs`, add the other messages of the range.

    `context` has the unfiltered outages at the times of `unannounced`, so that no filter changes who was told.
    """
    outages = _with_messages(found.outages, record, now)
    superseded_by = _superseding_announcements(outages if context is None else _with_messages(context, record, now))
    others = () if only_theirs else (sent for sent in record.entries if found.since <= sent.time <= found.until)
    places = {sent: place for place, sent in enumerate(dict.fromkeys(others))}
    results = []
    for own in outages:
        source = superseded_by.get((own.outage.id, own.outage.start), own)
        numbers = tuple(places.setdefault(sent, len(places)) for sent in source.messages)
        reason = _reason_now(own.outage, now) if source.told == "none" else None
        results.append(replace(own.outage, told=source.told, deliveries=numbers, no_alert_reason=reason))
    gaps = within(record.gaps, found.since, found.until)
    return replace(found, outages=tuple(results), deliveries=tuple(places), delivery_gaps=gaps)


def unannounced(found: Outages, record: Deliveries, now: int) -> tuple[Span, ...]:
    """Return the times of the errors that may have been announced under another cause."""
    errors = [outage for outage in found.outages if outage.kind == "cause" and outage.severity == "error"]
    silent = [error.outage for error in _with_messages(errors, record, now) if not error.messages]
    spans = [(outage.start, (outage.end or now) + _DIAGNOSIS_SECONDS) for outage in silent]
    return tuple(spans) if record.entries else ()


def _reason_now(outage: Outage, now: int) -> NoAlertReason | None:
    if outage.no_alert_reason:
        return outage.no_alert_reason
    if outage.muted:  # an episode can lack its `alerting`
        return "muted"
    if (
        outage.end is None
        and outage.alert_delay is not None
        and is_before_alert(now - outage.start, outage.alert_delay)
    ):
        return "not-due"
    return None


class _Announcement(Struct, frozen=True):
    """An outage with the messages about it, and their best outcome."""

    outage: Outage
    messages: Sequence[Delivery]
    told: Told


def _with_messages(outages: Iterable[Outage], record: Deliveries, now: int) -> list[_Announcement]:
    """Return each outage with its messages and their best outcome."""
    by_alert = _by_alert(record.entries)
    doubts = Deliveries(tuple(sent for sent in record.entries if sent.more), record.gaps)
    announcements = []
    for outage in outages:
        end = outage.shown_until or now
        if outage.first_over:
            end = min(end + SHOWN_SECONDS, now)
            names = (outage.alert, *map(failed_io_id, outage.nodes))
            messages = dict.fromkeys(sent for name in names for sent in by_alert[name])
            own = [*_about_failure(sorted(messages, key=_due), outage, end)]
        else:
            own = _about(by_alert[outage.alert], outage.start, end)
        outcomes = {sent.outcome for sent in own if sent.event != "end"}
        told: Told | None = next((outcome for outcome in _BEST_FIRST if outcome in outcomes), None)
        if told is None:
            told = "not-recorded" if _may_lack_messages(outage, by_alert[outage.alert], doubts, end, now) else "none"
        announcements.append(_Announcement(outage, own, told))
    return announcements


def _by_alert(messages: Iterable[Delivery]) -> defaultdict[str, list[Delivery]]:
    """Return the messages, the oldest first, under the id of each cause and problem, and under its code."""
    by_alert = defaultdict[str, list[Delivery]](list)
    for sent in sorted(messages, key=_due):
        problems = (*sent.problems, *sent.aliases)
        for name in {*sent.causes, *problems, *(name.partition(":")[0] for name in problems)}:
            by_alert[name].append(sent)
    return by_alert


def _may_lack_messages(outage: Outage, of_alert: Sequence[Delivery], doubts: Deliveries, end: int, now: int) -> bool:
    """Return whether a message about an outage can have been sent although the record has none."""
    if outage.alert == STORE:
        return True  # a message about the store is listed only if its sender still runs when the store is back
    if not doubts.is_complete(outage.start, end):
        return True
    if of_alert and of_alert[-1].due > now + _OPEN_SECONDS:
        return True  # the clock of its sender was wrong, so the message can be about any outage
    return _has_end_without_beginning(of_alert, end)


def _has_end_without_beginning(messages: Sequence[Delivery], end: int) -> bool:
    """Return whether the next message after an outage ends its alert. A step of the clock has then hidden the page."""
    place = bisect_left(messages, end, key=_due)
    if place == len(messages) or (place and messages[place - 1].event != "end"):
        return False
    return messages[place].event == "end" and messages[place].due <= end + _OPEN_SECONDS


def _superseding_announcements(announcements: Sequence[_Announcement]) -> dict[tuple[str, int], _Announcement]:
    """Return by id and start of each outage without messages the cause under which its loss was announced."""
    announced = [
        (loss, other) for other in announcements if other.told in _BEST_FIRST and (loss := _loss(other.outage))
    ]
    superseded_by = {}
    for silent in (own.outage for own in announcements if not own.messages and not own.outage.muted):
        own_loss = _loss(silent)
        if own_loss and (wider := next((other for loss, other in announced if _takes_over(loss, own_loss)), None)):
            superseded_by[silent.id, silent.start] = wider
    return superseded_by


def _loss(outage: Outage) -> PastHarm | None:
    if outage.kind != "cause":
        return None
    return next((harm for harm in outage.harm or () if harm.kind == "no-path"), None)


def _takes_over(later: PastHarm, first: PastHarm) -> bool:
    is_next = first.start <= later.start <= min(first.end or later.start, first.start + _DIAGNOSIS_SECONDS)
    has_luns = first.lun_count <= later.lun_count and {*first.luns} <= {*later.luns}
    return is_next and has_luns and {*first.nodes} <= {*later.nodes}


def _due(delivery: Delivery) -> int:
    return delivery.due


def _about_failure(messages: Sequence[Delivery], failure: Outage, until: int) -> Iterator[Delivery]:
    """Yield the messages to each route up to the first after a failure of I/O, and the end if that is the next."""
    times = (failure.first_over or 0) + 1, until + _OPEN_SECONDS
    low, high = (bisect_left(messages, time, key=_due) for time in times)
    told, done = set[str](), set[str]()
    for sent in messages[low:high]:
        if sent.route in told:
            yield from [sent] if sent.event == "end" and sent.route not in done else ()
            done.add(sent.route)
        elif sent.event != "end" and sent.due <= until and _may_cover(sent, failure):
            yield sent
            told.update([sent.route] if sent.due > (failure.end or 0) else ())


def _may_cover(sent: Delivery, failure: Outage) -> bool:
    """Return whether a message can be about the nodes and LUNs of failed I/O."""
    if not sent.may_name(failure.nodes):
        return False
    if not (sent.failed and failure.harm):
        return True
    return any(harm.lun_count > len(harm.luns) or set(harm.luns).intersection(sent.failed) for harm in failure.harm)


def _about(messages: Sequence[Delivery], start: int, end: int) -> list[Delivery]:
    """Return those messages of an alert that belong to one of its outages."""

    def between(first: int, last: int) -> Sequence[Delivery]:
        return messages[bisect_left(messages, first, key=_due) : bisect_left(messages, last + 1, key=_due)]

    closings = (sent.due + 1 for sent in between(start, start + _APART_SECONDS) if sent.event == "end")
    start = max(closings, default=start)
    own = [*between(start, end + _APART_SECONDS)]
    place = bisect_left(messages, start, key=_due)
    # a problem that returns while its alert is open gets no message of its own
    if place and (last := messages[place - 1]).event != "end" and not any(sent.event == "begin" for sent in own):
        is_closed_later = place < len(messages) and messages[place].event != "begin"
        if is_closed_later or start - last.due <= _OPEN_SECONDS:
            own[:0] = between(last.due, last.due)
    if not own:
        return []
    # an alert can end long after its problem, if that is its next message
    later = between(end + _APART_SECONDS + 1, end + _OPEN_SECONDS)
    return own + [sent for sent in later if sent.event == "end" and sent.due == later[0].due]
