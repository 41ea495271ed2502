"""The trends of a range, from the rows of its days and from the faults of the history."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final, Literal, NamedTuple

from pathfleet.core.fabric.model.ids import PartId
from pathfleet.core.report.notes import port_name
from pathfleet.core.text.typed_names import natural
from pathfleet.core.view.view import View
from pathfleet.features.history.core.days.capacity import MONTH_DAYS, capacities
from pathfleet.features.history.core.days.document import Measure, Trends, Worsening
from pathfleet.features.history.core.days.rows import DAY_SECONDS, DayRow, day_of
from pathfleet.features.history.core.days.worse import compare
from pathfleet.features.history.core.document import Outages
from pathfleet.features.history.core.last_labels import LastLabels, with_former
from pathfleet.features.history.core.spans import length, within

_PORT_KINDS: Final = ("host-port", "array-port", "interface")
_NO_ROW: Final = DayRow()
_NO_LABELS: Final = LastLabels()

_Measures = dict[Measure, Sequence[float | None]]


class Labels(NamedTuple):
    """What texts call the LUNs by WWID, and the arrays and ports (`parts`) by id. `ports`: those that exist."""

    luns: Mapping[str, str]
    parts: Mapping[str, str]
    ports: Collection[str]

    def of_array(self, array_id: str) -> str:
        """Return the label for an id, which is empty for the LUNs whose array is unknown."""
        if not array_id:
            return "unknown array"
        return self.parts.get(array_id) or port_name(PartId.parse(array_id).name)


def days_for(since: int, until: int) -> range:
    """Return the days on which the trends of a range rest. The last month is compared with at least one more."""
    end = day_of(until - 1) + 1
    return range(max(min(day_of(since), end - 2 * MONTH_DAYS), 0), end)


def labels_of(view: View, last: LastLabels = _NO_LABELS) -> Labels:
    """Return the present names, and the `last` ones of what is gone."""
    fabric = view.fabric
    ports = {part.id: fabric.title(part) for part in fabric.parts.values() if part.kind in _PORT_KINDS}
    names = fabric.names
    arrays = {part.id: names.array(part.name) for part in fabric.parts.values() if part.kind == "array"}
    return Labels(with_former(view.matrix.labels, last.luns), with_former(ports | arrays, last.parts), ports.keys())


def trends_of(
    rows: Mapping[int, DayRow],
    faults: Outages,
    labels: Labels,
    since: int,
    *,
    luns: Collection[str] | None = None,
    ports: Collection[str] | None = None,
) -> Trends:
    """Return the trends from `since` to the end of the `faults`, which cover all `days_for` that range.

    `luns` and `ports` limit them to these WWIDs and ids.
    """
    days = days_for(since, faults.until)
    in_order = [rows.get(day, _NO_ROW) for day in days]
    of_luns = dict(_of_luns(in_order, luns))
    of_ports = dict(_of_ports(in_order, days, faults, labels.ports, ports))
    compared = set()
    worse = []
    for subject, measures in (of_ports | of_luns).items():
        for measure, series in measures.items():
            comparison = compare(measure, series)
            if comparison is None:
                continue
            compared.add(subject)
            if comparison.is_worse:
                before, recent = comparison.figures
                worsening = Worsening(
                    kind="lun" if subject in of_luns else "port",
                    id=subject,
                    label=labels.luns.get(subject) or labels.parts.get(subject, subject),
                    measure=measure,
                    before=before,
                    before_days=len(comparison.before),
                    recent=recent,
                    recent_days=len(comparison.recent),
                    text=comparison.text,
                    series=tuple(series),
                )
                worse.append(worsening)
    sizes = [row.sizes and {wwid: lun for wwid, lun in row.sizes.items() if wwid in of_luns} for row in in_order]
    verdict: Literal["worse", "steady", "cannot-tell"] = "cannot-tell"
    if worse:
        verdict = "worse"
    elif compared:
        verdict = "steady"
    return Trends(
        start=days.start * DAY_SECONDS,
        recorded=tuple(row.recorded for row in in_order),
        verdict=verdict,
        worse=tuple(sorted(worse, key=lambda item: (item.kind != "port", natural(item.label)))),
        compared=len(compared),
        not_compared=len(of_luns) + len(of_ports) - len(compared),
        arrays=capacities(sizes, max(days.stop - day_of(since), MONTH_DAYS + 1), labels.of_array),
        simulated=any(row.simulated for row in in_order),
    )


def _of_luns(rows: Sequence[DayRow], wanted: Collection[str] | None) -> Iterator[tuple[str, _Measures]]:
    wwids = set[str]().union(*(row.requests for row in rows), *(row.sizes or () for row in rows))
    for wwid in sorted(wwids if wanted is None else wwids.intersection(wanted)):
        days = [row.requests.get(wwid) for row in rows]
        reads = [requests.latency_ms("read") if requests else None for requests in days]
        writes = [requests.latency_ms("write") if requests else None for requests in days]
        yield wwid, {"read-latency": reads, "write-latency": writes}


def _of_ports(
    rows: Sequence[DayRow], days: range, faults: Outages, present: Collection[str], wanted: Collection[str] | None
) -> Iterator[tuple[str, _Measures]]:
    drops = defaultdict[str, Counter[int]](Counter)
    for fault in faults.outages:
        is_planned = fault.severity == "info"
        if fault.kind == "cause" and PartId.parse(fault.id).kind in _PORT_KINDS and not is_planned:
            drops[fault.id][day_of(fault.start)] += 1
    ports = {*present, *drops}.union(*(row.link_errors for row in rows))
    without_drops = [0 if _is_watched(day, faults) else None for day in days]
    for port in sorted(ports if wanted is None else ports.intersection(wanted)):
        of_drops = [drops[port].get(day, none) for day, none in zip(days, without_drops, strict=True)]
        yield port, {"drops": of_drops, "link-errors": [row.link_errors.get(port) for row in rows]}


def _is_watched(day: int, faults: Outages) -> bool:
    """Return whether the history has most of a day."""
    start = day * DAY_SECONDS
    end = min(start + DAY_SECONDS, faults.until)
    missing = length(within(faults.gaps, start, end))
    return 2 * missing < end - start and start >= (faults.cut or 0)
