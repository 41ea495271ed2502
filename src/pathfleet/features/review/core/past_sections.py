"""The sections of a report about the past, in words. No figure is rounded to look better."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from typing import Final

from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.text.quantities import duration_text, size_text
from pathfleet.core.text.words import count, listed
from pathfleet.features.history.core import words
from pathfleet.features.history.core.days.document import ArrayCapacity, Trends
from pathfleet.features.history.core.days.rows import DAY_SECONDS
from pathfleet.features.history.core.document import Availability, LunDowntime, Uptime
from pathfleet.features.history.core.incidents.document import Incident, by_severity
from pathfleet.features.history.core.spans import Span, joined, length
from pathfleet.features.history.core.words import moment
from pathfleet.features.load.core.slow_times import SlowTime
from pathfleet.features.review.core.document import SanReport
from pathfleet.features.review.core.outline import Bars, Block, Detail, Table, Timeline

#: The history is usually written within this time.
_WRITE_SECONDS: Final = 120
_NAMED: Final = 3
#: A brief report has this number of incidents.
_WORST: Final = 3
#: The word for each severity of an incident, the worst first.
_KINDS: Final = {"error": "error", None: "unknown", "warning": "warning", "info": "planned"}
_NO_RECORD: Final = "Cannot tell: this was not recorded."
_SHARES: Final = (
    "Available is a share of the observed time, even for a guest that ran only for a part of it. "
    "Planned time without I/O counts against it. Coverage is the share of the range that was observed."
)
_UPTIME_HEADS: Final = ("Available", "No I/O", "Planned", "Failed I/O", "Last path", "Coverage")
_MEASURES: Final = {
    "drops": "drops a day",
    "link-errors": "link errors a day",
    "read-latency": "ms for a read",
    "write-latency": "ms for a write",
}


def percent(part: int, whole: int) -> str:
    """Return a share, rounded down to four decimals."""
    if not whole:
        return "unknown"
    return f"{part * 1_000_000 // whole / 10_000:.4f}".rstrip("0").rstrip(".") + "%"


def _time(seconds: int) -> str:
    return f"{seconds} s" if seconds < words.EXACT_SECONDS else duration_text(seconds)


def _unread(report: SanReport, name: str) -> str:
    return f"Cannot tell: {report.unread[name]}"


def _none_recorded(report: SanReport, noun: str) -> str:
    if report.availability and not report.availability.recorded_seconds:
        return _NO_RECORD
    return f"No {noun} was recorded."


def recorded(report: SanReport) -> Iterator[Block]:
    """Yield how much of the range was recorded."""
    record = report.availability
    if record is None:
        yield _unread(report, "availability")
        return
    if not record.recorded_seconds:
        yield "Outages and incidents were not recorded in this range."
        return
    share = percent(record.recorded_seconds, record.until - record.since)
    yield f"Recorded: {_time(record.recorded_seconds)}, which is {share} of the range."
    if record.unrecorded:
        longest = sorted(record.unrecorded, key=lambda span: span[0] - span[1])
        gaps = (f"{_time(end - start)} from {moment(start)}" for start, end in longest)
        yield f"Not recorded: {listed(gaps)}."
    if report.until - record.until > _WRITE_SECONDS:
        yield f"The figures end at {moment(record.until)}, because the history has nothing later."


def availability(report: SanReport, most: int) -> Iterator[Block | Detail]:
    """Yield the figures of guests, and of the LUNs that had an outage. A table has at most this number of rows."""
    record = report.availability
    if record is None:
        yield _unread(report, "availability")
        return
    if not (record.recorded_seconds or record.guests or record.luns):
        yield _NO_RECORD
        return
    named = max(most // 3, 2)
    rows = _uptime_rows(record, named)
    if report.other_guests:
        rows.insert(most - 1, _other_guests(report, record))  # the last row that is shown
    yield Table(("Guest", *_UPTIME_HEADS), rows[:most])
    if not rows:
        yield "No guest is known."
    if len(rows) > most:
        harmed = sum(bool(guest.without_io_seconds or guest.failed_io_count) for guest in record.guests)
        unknown = sum(bool(guest.unknown_seconds) for guest in record.guests)
        yield f"In all, {count(harmed, 'guest')} had an outage, and {unknown:,} had unknown time. JSON has each."
    if unseen := [guest.name for guest in record.guests if guest.unknown_seconds]:
        yield f"May have been down in the unknown time, as after a crash of the node: {listed(unseen, named)}."
    yield from _lun_outages(record.luns_by_node, report.lun_names, named)
    if rows:
        yield Detail(_SHARES)
    if report.component:
        yield Detail("This covers the LUNs that have or had a path through the component, whatever caused an outage.")
    yield from _doubts(report, record)


def _doubts(report: SanReport, record: Availability) -> Iterator[str]:
    if record.incomplete_nodes:
        yield f"Further guests on {listed(record.incomplete_nodes)} may have had an outage."
    if record.unobserved_guests:
        yield f"May have stayed paused for longer, because the state was unknown: {listed(record.unobserved_guests)}."
    if report.guests_unknown:
        yield f"Not all guests on {listed(report.guests_unknown)} are known now."


def _lun_outages(downtimes: Sequence[LunDowntime], labels: Mapping[str, str], named: int) -> Iterator[Block | Detail]:
    if not downtimes:
        yield "No outage of a LUN was recorded."
        return
    longest: dict[str, str] = {}
    rows = []
    for downtime in downtimes:
        for node in downtime.nodes:
            longest.setdefault(node, f"{_time(downtime.without_io_seconds)} on {node}")
        luns = listed((labels[wwid] for wwid in downtime.luns), named)
        rows.append((luns, listed(downtime.nodes, named), *_times_without_io(downtime)))
    yield f"LUNs were without I/O for up to {listed(longest.values())}."
    yield Detail(Table(("LUN", "Node", "No I/O", "Planned"), rows))


def _uptime_rows(record: Availability, named: int) -> list[Sequence[str]]:
    """Return one row for all guests that have the same figures."""
    names_by_figures = defaultdict[tuple[str, ...], list[str]](list)
    for uptime in record.guests:
        names_by_figures[_figures(uptime, record.until - record.since)].append(uptime.name)
    return [(listed(names, named), *figures) for figures, names in names_by_figures.items()]


def _harm_time(seconds: int, figures: Uptime | LunDowntime) -> str:
    if not seconds:
        return "0"
    return f"up to {_time(seconds)}" if figures.is_upper_bound else _time(seconds)


def _times_without_io(figures: Uptime | LunDowntime) -> tuple[str, str]:
    """Return the unplanned and the planned time."""
    unplanned_seconds = figures.without_io_seconds - figures.planned_seconds
    return _harm_time(unplanned_seconds, figures), _harm_time(figures.planned_seconds, figures)


def _figures(uptime: Uptime, range_seconds: int) -> tuple[str, ...]:
    no_failure = "never"
    coverage = percent(uptime.counted_seconds, range_seconds)
    if uptime.unknown_seconds:
        no_failure = "none seen"
        coverage += f", {_harm_time(uptime.unknown_seconds, uptime)} unknown"
    return (
        percent(uptime.available_seconds, uptime.counted_seconds),
        *_times_without_io(uptime),
        {0: no_failure, 1: "once"}.get(uptime.failed_io_count, f"{uptime.failed_io_count} times"),
        _harm_time(uptime.last_path_seconds, uptime),
        coverage,
    )


def _other_guests(report: SanReport, record: Availability) -> Sequence[str]:
    """Return the row of the guests without harm. Any of them can have run on a node that did not report all."""
    title = f"{count(len(report.other_guests), 'other' if record.guests else 'guest')} running now"
    if record.incomplete_nodes or not record.recorded_seconds:
        return title, "unknown", "?", "?", "?", "?", "?"
    return title, "100%", "0", "0", "never", "0", percent(record.recorded_seconds, record.until - record.since)


def incidents(report: SanReport, *, is_brief: bool) -> Iterator[Block]:
    """Yield the totals, a time line, and the incidents: the worst first, and then the newest."""
    if report.past is None:
        yield _unread(report, "past")
        return
    ranked = sorted(report.past.incidents, key=_worst_first)
    if ranked:
        yield f"{count(len(ranked), 'incident')}: {by_severity(ranked)}."
    else:
        yield _none_recorded(report, "incident")
    if report.past.elsewhere:
        yield f"Not attributed to the array, but an outage of its LUNs or guests: {report.past.elsewhere:,} of these."
    if report.past.cut:
        yield f"Those that ended by {moment(report.past.cut)} are left out; choose a shorter range."
    yield from (f"Warning: {doubt}" for doubt in report.past.doubts)
    if is_brief:
        for one in ranked[:_WORST]:
            yield f"{moment(one.start)}  {one.incident_id}  {words.short_title(one)}"
            notes = (words.short_impact(one), *(action.text for action in one.actions[-1:]))
            yield from (f"  {note}" for note in notes if note)
        if others := ranked[_WORST:]:
            yield f"and {len(others):,} more in `{_history_command(report, others)}`: {by_severity(others)}"
        return
    timeline = _timeline(report, ranked)
    if timeline.lanes:
        yield timeline
    rows = [(moment(one.start), one.incident_id, _KINDS[one.severity], _incident_text(one)) for one in ranked]
    yield Table(("Start", "ID", "Kind", "What"), rows)


def _history_command(report: SanReport, wanted: Iterable[Incident]) -> str:
    """Return the command that lists incidents of a report. Without -v, a window stands for the planned ones."""
    command = f"pathfleet history --since {moment(report.since, '%F')}"
    if report.until < report.time:
        command += f" --until {moment(report.until, '%FT%T')}"
    if any(incident.severity == "info" for incident in wanted):
        command += " -v"
    return command


def _worst_first(incident: Incident) -> tuple[int, ...]:
    """Order incidents by severity, then those with failed I/O, the longest outage, and what admins noted."""
    outages = [harm for harm in incident.harm if harm.severity == "error"]
    has_failed_io = any(harm.kind == IO_FAILED for harm in outages)
    longest = max((harm.seconds for harm in outages), default=0)
    return [*_KINDS].index(incident.severity), not has_failed_io, -longest, not incident.actions


def _timeline(report: SanReport, ranked: Iterable[Incident]) -> Timeline:
    lanes = defaultdict[str, list[Span]](list)
    for incident in ranked:
        lanes[_KINDS[incident.severity]].append((incident.start, incident.end or report.until))
    for time in report.slow.times if report.slow else ():
        lanes["slow"].append((time.start, time.end))
    if report.availability and report.availability.unrecorded:
        lanes["not recorded"] += report.availability.unrecorded
    return Timeline((report.since, report.until), lanes, (moment(report.since), moment(report.until)))


def _incident_text(incident: Incident) -> str:
    actions = (action.text for action in incident.actions)
    return "; ".join((words.title(incident), *words.impact(incident, _NAMED), *actions))


def worse(report: SanReport, most: int) -> Iterator[Block]:
    """Yield the LUNs and ports that became worse, with what admins noted about them, and at most that many charts."""
    trends = report.trends
    if trends is None:
        yield _unread(report, "trends")
        return
    notes = defaultdict[str, list[str]](list)
    for incident in reversed(report.past.incidents) if report.past else ():
        for action in incident.actions:
            notes[action.part_id].append(f"{moment(action.time, '%Y-%m-%d')} {action.text}")
    rows = [(trend.label, "; ".join((trend.text, *notes[trend.id][-1:]))) for trend in trends.worse]
    yield Table(("LUN or port", "Change"), rows)
    for trend in trends.worse[:most]:
        highest = max(filter(None, trend.series), default=0)
        figure = f"{highest:,.0f}" if highest >= 100 else f"{highest:.3g}"
        yield _bars(f"{trend.label}: up to {figure} {_MEASURES[trend.measure]}", trend.series, trends)
    verdict = {"worse": "", "steady": "Nothing that was compared. "}.get(trends.verdict, "Cannot tell. ")
    yield f"{verdict}LUNs and ports compared: {trends.compared:,}. Idle or too few days: {trends.not_compared:,}."
    if trends.silent:
        yield f"Figures of {listed(trends.silent)} may be missing."
    if trends.simulated:
        yield "This includes the simulated past of the demo."


def _bars(caption: str, series: Sequence[float | None], trends: Trends) -> Bars:
    last_day = trends.start + (len(series) - 1) * DAY_SECONDS
    first, last = (str(datetime.fromtimestamp(day, UTC).date()) for day in (trends.start, last_day))
    return Bars(caption, series, (first, last))


def slow_times(report: SanReport, *, is_brief: bool) -> Iterator[Block]:
    """Yield each LUN that was slow, with its longest time. A brief report leaves the diagnosis to `top`."""
    slow = report.slow
    if slow is None:
        yield _unread(report, "slow")
        return
    times_by_lun = defaultdict[str, list[SlowTime]](list)
    for time in slow.times:
        times_by_lun[time.subject].append(time)
    rows = []
    for times in sorted(times_by_lun.values(), key=_slow_seconds, reverse=True):
        longest = max(times, key=lambda time: time.end - time.start)
        period = f"{moment(longest.start)}, for {_time(longest.end - longest.start)}"
        diagnosis = period if is_brief else f"{period}: {longest.diagnosis.text}"
        rows.append((longest.title, f"{len(times):,}", _time(_slow_seconds(times)), diagnosis))
    yield Table(("LUN", "Times", "In total", "Longest"), rows)
    if not rows:
        yield _none_recorded(report, "slow time")
    if slow.cut:
        yield f"Those that ended by {moment(slow.cut)} are left out."
    if slow.unrecorded:
        longest_gap = max(map(length, slow.unrecorded.values()))
        yield f"Latency was not measured for up to {_time(longest_gap)} on {listed(slow.unrecorded)}."


def _slow_seconds(times: Iterable[SlowTime]) -> int:
    return length(joined((time.start, time.end) for time in times))


def capacity(report: SanReport) -> Iterator[Block | Detail]:
    """Yield the size and the allocated space of each array's LUNs, with their growth."""
    trends = report.trends
    if trends is None:
        yield _unread(report, "trends")
        return
    if not trends.arrays:
        yield "No size of a LUN is known for the end of the range."
        return
    yield Table(("Array", "LUNs", "Size", "Monthly", "Allocated", "Monthly"), [*map(_capacity_row, trends.arrays)])
    yield Detail("Growth is per 30 days. Hosts see neither an array's free space, nor what thin LUNs take there.")
    for array in trends.arrays:
        for measure, series in (("size", array.sizes), ("allocated", array.allocations)):
            if highest := max(filter(None, series), default=0):
                yield _bars(f"{array.label}, {measure}: up to {size_text(highest)}", series, trends)


def _capacity_row(array: ArrayCapacity) -> Sequence[str]:
    size = "unknown"
    if array.size is not None:
        size = f"at least {size_text(array.size)}" if array.unsized else size_text(array.size)
    allocated = "unknown"
    if array.allocated is not None:
        allocated = f"at least {size_text(array.allocated)} of {size_text(array.allocatable)}"
    return array.label, f"{array.luns:,}", size, _growth(array.size_growth), allocated, _growth(array.allocated_growth)


def _growth(size_bytes: int | None) -> str:
    if not size_bytes:
        return "unknown" if size_bytes is None else "0"
    return f"{'+' if size_bytes > 0 else '-'}{size_text(abs(size_bytes))}"
