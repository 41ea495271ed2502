"""Sum up the faults of an incident: which one is the main fault, and what they did together."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from pathfleet.core.doctor.actions import AdminAction
from pathfleet.core.doctor.impacts import last_path_first
from pathfleet.core.text.typed_names import in_order
from pathfleet.features.history.core.document import HARMS, Outage, PastHarm
from pathfleet.features.history.core.faults import seconds_by_guest, seconds_by_node
from pathfleet.features.history.core.incidents.document import SKEW_SECONDS, Incident, IncidentHarm
from pathfleet.features.history.core.incidents.finding import incident_id, short_id
from pathfleet.features.history.core.incidents.grouping import (
    Group,
    Key,
    end_of,
    grouped,
    interruptions,
    is_failed_io,
    is_stuck,
    key_of,
)
from pathfleet.features.history.core.incidents.guest_outages import guest_outages
from pathfleet.features.history.core.incidents.handling import actions_about

_SEVERITIES: Final = ("error", "warning", None, "info")
_RANKS: Final = {kind: rank for rank, kind in enumerate(HARMS)}


def incidents_of(
    listed: Sequence[Outage],
    context: Iterable[Outage],
    named: int,
    now: int,
    *,
    labels: Mapping[str, str] = {},
    actions: Sequence[AdminAction] = (),
) -> tuple[Incident, ...]:
    """Return the incidents of the `listed` faults, the newest first, each with up to `named` LUNs and guests.

    `context` has further faults of their times, and can have listed ones with more of their LUNs and guests.
    `labels` has those of LUNs by WWID.
    """
    places = {key_of(fault): place for place, fault in enumerate(listed)}
    known = {key_of(fault): fault for fault in (*listed, *context)}
    groups = [group for group in grouped(known.values()) if any(key_of(fault) in places for fault in group.members)]
    return tuple(_incident(group, places, named, now, labels=labels, actions=actions) for group in groups)


def lacks_names(group: Group) -> bool:
    """Return whether the faults of a group name too few of their LUNs and guests to compare, count and time them."""
    if len(group.members) == 1:
        return any(_unnamed(harm) and len(harm.intervals) > 1 for harm in _harms(group))
    return any(_unnamed(harm) or harm.lun_count > len(harm.luns) for harm in _harms(group))


def _incident(
    group: Group,
    places: Mapping[Key, int],
    named: int,
    now: int,
    *,
    labels: Mapping[str, str],
    actions: Sequence[AdminAction],
) -> Incident:
    def listed(faults: Iterable[Outage]) -> tuple[int, ...]:
        return tuple(places[key] for key in map(key_of, faults) if key in places)

    main, *others = sorted(group.faults, key=_main_first)
    remaining = next((fault for fault in others if fault.end is None and main.end is not None), None)
    further = [fault for fault in others if fault is not remaining and _adds_a_fact(fault, main)]
    shown, lesser = _shown_and_lesser(_harms(group), main)
    is_incomplete = any(member.harm is None or member.guests_unknown for member in group.members)
    return Incident(
        id=main.id,
        short_id=short_id(main),
        at=main.start,
        title=main.title,
        other_titles=tuple(dict.fromkeys(fault.title for fault in further)),
        start=group.start,
        end=group.end,
        severity=main.severity,
        harm=tuple(_joined(same_kind, named, now, labels) for same_kind in shown),
        other_guests=_count_other_guests(group, shown, lesser),
        is_incomplete=is_incomplete,
        remaining_title=remaining.title if remaining else None,
        faults=listed((main, *others)),
        drops=listed(group.drops),
        actions=actions_about(group.members, actions),
        skipped=max(member.skipped for member in group.members),
        incident_id=incident_id(main),
        fault_seconds=_seconds(main),
        guest_outages=guest_outages(_harms(group), named),
    )


def _seconds(fault: Outage) -> int | None:
    return None if fault.end is None else fault.end - fault.start - fault.skipped


def _main_first(fault: Outage) -> tuple[float, ...]:
    """Order faults: those that interrupted I/O, then failed I/O, and then the others with the longest first."""
    severity = _SEVERITIES.index(fault.severity)
    if is_failed_io(fault):
        return severity, 1, fault.start
    if harms := interruptions(fault):
        # what a repair leaves for a moment is dated back to the failure, but it did not take the last path
        began_outage = harms[0].start - fault.start <= SKEW_SECONDS
        order = last_path_first(is_cause=fault.kind == "cause", start=fault.start if began_outage else None)
        return severity, 0, _rank(harms[0]), *order, -fault.start
    return severity, 2, fault.start - _end_of_harm(fault), fault.start


def _end_of_harm(fault: Outage) -> float:
    """Return when the harm of a fault ended. That is before its own end if a wider cause took its place."""
    return max(map(end_of, fault.harm or ()), default=end_of(fault))


def _rank(harm: PastHarm) -> int:
    return _RANKS.get(harm.kind, len(_RANKS))


def _adds_a_fact(fault: Outage, main: Outage) -> bool:
    """Return whether the title of a fault has more than the main fault and the harm. A log can give a reason."""
    if is_stuck(fault) or (is_failed_io(fault) and not fault.events):
        return False
    return main.id not in (fault.id, fault.part_of)


def _harms(group: Group) -> list[PastHarm]:
    return [harm for member in group.members for harm in member.harm or ()]


def _shown_and_lesser(harms: Iterable[PastHarm], main: Outage) -> tuple[list[list[PastHarm]], list[PastHarm]]:
    """Return by kind the harm that a summary shows, the worst first, and then the rest."""
    by_kind = defaultdict[str, list[PastHarm]](list)
    for harm in sorted(harms, key=lambda harm: (_rank(harm), _SEVERITIES.index(harm.severity))):
        by_kind[harm.kind].append(harm)
    always_shown = {"unknown", main.harm[0].kind} if main.harm else {"unknown"}
    shown, lesser = list[list[PastHarm]](), list[PastHarm]()
    for kind, same_kind in by_kind.items():
        is_ongoing = any(harm.end is None for harm in same_kind)
        if not shown or same_kind[0].severity == "error" or kind in always_shown or is_ongoing:
            shown.append(same_kind)
        else:
            lesser += same_kind
    return shown, lesser


def _count_other_guests(group: Group, shown: Iterable[Iterable[PastHarm]], lesser: Sequence[PastHarm]) -> int:
    """Return the number of guests that had only a `lesser` harm, which the incident does not show."""
    named_guests = _guests(harm for same_kind in shown for harm in same_kind)
    lesser_kinds = {harm.kind for harm in lesser}
    # drops have the guests of their flapping fault
    without_drops = (harm for fault in group.faults for harm in fault.harm or ())
    unnamed = sum(_unnamed(harm) for harm in without_drops if harm.kind in lesser_kinds)
    return len(_guests(lesser) - named_guests) + unnamed


def _joined(harms: Sequence[PastHarm], named: int, now: int, labels: Mapping[str, str]) -> IncidentHarm:
    """Return one kind of harm of several faults."""
    guests = in_order(_guests(harms))
    luns = {wwid for harm in harms for wwid in harm.luns}
    by_guest = seconds_by_guest(harms, now)
    guest_seconds = [by_guest[name] for name in guests]
    hosts = {node for harm in harms for _, node in harm.guests}
    seconds = guest_seconds + [time for node, time in seconds_by_node(harms, now).items() if node not in hosts]
    nodes = {node for harm in harms for node in harm.nodes}
    lun_names = in_order(labels.get(wwid, wwid) for wwid in luns)
    is_upper_bound = any(times.is_upper_bound for harm in harms for times in harm.intervals)
    return IncidentHarm(
        kind=harms[0].kind,
        text=harms[0].text,
        severity=harms[0].severity,
        start=min(harm.start for harm in harms),
        seconds=max(seconds, default=0),
        is_ongoing=any(harm.end is None for harm in harms),
        nodes=tuple(in_order(nodes)),
        guests=tuple(guests[:named]),
        guest_count=max(len(guests), *(harm.guest_count for harm in harms)),
        lun_names=tuple(lun_names[:named]),
        lun_count=max(len(luns), *(harm.lun_count for harm in harms)),
        shortest_seconds=min(seconds, default=0),
        guest_seconds=tuple(guest_seconds[:named]),
        is_upper_bound=is_upper_bound,
    )


def _guests(harms: Iterable[PastHarm]) -> set[str]:
    return {name for harm in harms for name, _ in harm.guests}


def _unnamed(harm: PastHarm) -> int:
    return harm.guest_count - len(_guests([harm]))
