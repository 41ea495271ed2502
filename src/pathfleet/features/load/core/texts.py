"""A diagnosis in words."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Final, NamedTuple

from pathfleet.core.text.quantities import duration_text
from pathfleet.core.text.words import count, listed
from pathfleet.features.load.core.document import CONCLUSIVE_SECONDS, LoadDiagnosis, LoadShare
from pathfleet.features.load.core.window import WINDOW_SECONDS

#: A latency is somewhat slower at this multiple of the usual one, if it is also longer by this time.
_SLOWER_TIMES: Final = 1.4
_SLOWER_MS: Final = 1.0


class Names(NamedTuple):
    """The names of LUNs and their arrays by WWID, and of components by id. `silent`: why nodes have no figures."""

    lun: Callable[[str], str]
    arrays: Mapping[str, str]
    part: Callable[[str], str]
    silent: Mapping[str, str]


def text_of(diagnosis: LoadDiagnosis, names: Names) -> str:
    """Return the answer with its numbers in one sentence. Further ones add the load and what is unknown."""
    return " ".join((_answer(diagnosis, names), *_remarks(diagnosis, names)))


def _answer(diagnosis: LoadDiagnosis, names: Names) -> str:
    lun = f"LUN {names.lun(diagnosis.wwid)}" if diagnosis.wwid else "its LUNs"
    if diagnosis.verdict == "idle":
        return f"Storage is almost idle: too few requests in the last {WINDOW_SECONDS} s for a latency."
    if diagnosis.disk:
        return (
            f"I/O to disk {diagnosis.disk} is stalled on {diagnosis.node}, but {lun} is not known to be."
            " Check for a full thin pool."
        )
    if diagnosis.verdict == "stalled":
        return f"I/O to {lun} is stalled on {diagnosis.node}."
    if diagnosis.doubt == "failed-io":
        return f"I/O to {lun} has recently failed on {diagnosis.node}."
    if diagnosis.doubt == "full-pool":
        return f"A thin pool on {lun} is full or has failed on {diagnosis.node}."
    if diagnosis.doubt == "no-samples":
        why = names.silent.get(diagnosis.node) or f"{diagnosis.node} has no samples of {lun} yet"
        return f"Cannot tell whether storage is slow: {why}."
    takes = f"{diagnosis.direction}s take {milliseconds(diagnosis.latency_ms)}"
    if diagnosis.verdict == "usual" and diagnosis.compared_ms:
        pace = _pace(diagnosis.latency_ms, diagnosis.compared_ms)
        return f"Storage is {pace}: {takes} (usually {milliseconds(diagnosis.compared_ms)})."
    if diagnosis.verdict == "usual":
        pace = _pace(diagnosis.san_ms, diagnosis.usual_ms)
        return f"Storage is {pace}: {takes}, and {lun} answers in {_against_usual(diagnosis)}."
    if diagnosis.verdict == "unknown":
        return _doubt(diagnosis, takes, lun)
    return f"{takes.capitalize()}{_place(diagnosis, lun, names)}."


def _pace(latency_ms: float | None, usual_ms: float | None, past: str = "usual") -> str:
    """Return the words for a latency that is too near the usual one to have a cause."""
    if latency_ms and usual_ms and latency_ms >= max(_SLOWER_TIMES * usual_ms, usual_ms + _SLOWER_MS):
        return f"somewhat slower than {past}"
    return f"as fast as {past}"


def _doubt(diagnosis: LoadDiagnosis, takes: str, lun: str) -> str:
    if diagnosis.doubt == "uneven-paths":
        spread = f"from {milliseconds(diagnosis.compared_ms)} to {milliseconds(diagnosis.slow_ms)}"
        return f"Cannot tell yet why {takes}: the paths of {lun} take {spread}, but none is known to be slow."
    if diagnosis.doubt == "few-requests":
        return f"Cannot tell why {takes} on {lun}: there were too few in the last {WINDOW_SECONDS} s."
    if diagnosis.doubt == "large-requests":
        return (
            f"Cannot tell whether storage is slow: {takes}, and {lun} answers in {_against_usual(diagnosis)},"
            " but the requests are large, as in a backup."
        )
    if diagnosis.doubt == "unexplained":
        instead = f" instead of {milliseconds(diagnosis.compared_ms)}" if diagnosis.compared_ms else ""
        return (
            f"Cannot tell why {takes}{instead}: no queue is known to be full,"
            f" and {lun} answers in {_against_usual(diagnosis)}."
        )
    if diagnosis.usual_ms is None:
        return f"Cannot tell whether it is usual that {takes}: {lun} has no earlier {diagnosis.direction}s to compare."
    return (
        f"Storage is {_pace(diagnosis.san_ms, diagnosis.usual_ms, 'before')}: {takes}, and {lun} answers in"
        f" {_against_usual(diagnosis)}. It takes an hour to know what is usual."
    )


def _place(diagnosis: LoadDiagnosis, lun: str, names: Names) -> str:
    """Return the rest of a sentence that begins with the latency."""
    node, in_san = diagnosis.node, _against_usual(diagnosis)
    if diagnosis.verdict == "host-queue":
        return (
            f", and wait {milliseconds(diagnosis.queue_ms)} of that in the queue of {node}: {lun} answers in {in_san}"
        )
    if diagnosis.verdict == "path":
        slow = listed(map(names.part, diagnosis.parts)) or f"a path of {node}"
        others = f", and {milliseconds(diagnosis.compared_ms)} on the others" if diagnosis.compared_ms else ""
        return f" because of {slow}: {lun} answers in {milliseconds(diagnosis.slow_ms)} on those paths{others}"
    if diagnosis.verdict == "node":
        elsewhere = milliseconds(diagnosis.compared_ms)
        return f" on all paths of {node}: {lun} answers in {in_san}, but in {elsewhere} for other nodes"
    if diagnosis.parts:
        return (
            f" at {names.part(diagnosis.parts[0])}: {lun} answers in {in_san}, and all busy LUNs on that controller"
            " are slow, but no others"
        )
    array = names.arrays.get(diagnosis.wwid or "")
    return f" at {f'array {array}' if array else 'the array'}: {lun} answers in {in_san}, and {_other_luns(diagnosis)}"


def _other_luns(diagnosis: LoadDiagnosis) -> str:
    others = diagnosis.other_luns
    if not others:
        return "no other LUN there has enough I/O to compare"
    if others == 1:
        return f"the other busy LUN there is {'slow too' if diagnosis.slow_luns else 'as fast as usual'}"
    if not diagnosis.slow_luns:
        return f"the {others:,} other busy LUNs there are as fast as usual"
    verb = "is" if diagnosis.slow_luns == 1 else "are"
    return f"{diagnosis.slow_luns:,} of {count(others, 'other busy LUN')} there {verb} slow too"


def _against_usual(diagnosis: LoadDiagnosis) -> str:
    now = milliseconds(diagnosis.san_ms)
    if diagnosis.usual_ms is None:
        return now
    if diagnosis.usual_seconds < CONCLUSIVE_SECONDS:
        return f"{now} ({milliseconds(diagnosis.usual_ms)} over {duration_text(diagnosis.usual_seconds)} before)"
    return f"{now} (usually {milliseconds(diagnosis.usual_ms)})"


def _remarks(diagnosis: LoadDiagnosis, names: Names) -> Iterator[str]:
    if diagnosis.queue_ms and diagnosis.verdict != "host-queue":
        yield f"As a result, they wait {milliseconds(diagnosis.queue_ms)} in the queue of {diagnosis.node}."
    if diagnosis.sources:
        yield f"Most of the load comes from {listed(_source(source, diagnosis) for source in diagnosis.sources)}."
    elif diagnosis.verdict in ("lun", "array", "node"):
        yield f"No guest stands out with unusual load on that {'LUN' if diagnosis.verdict == 'lun' else 'array'}."
    yield from _further_luns(diagnosis, names)
    if diagnosis.unheard:
        yield f"The load on {listed(diagnosis.unheard)} is unknown."
    if diagnosis.has_one_path:
        yield "Only one path has enough I/O, so it may also be that path."
    if diagnosis.doubt == "no-past":
        yield f"Requests wait neither in the queue of {diagnosis.node} nor on a slow path."
    if diagnosis.is_shared:
        yield "Its disk is shared, so these are the figures of all I/O on the LUN."
    if diagnosis.guest and diagnosis.guest.startswith("VM") and diagnosis.verdict in ("usual", "idle"):
        yield "A limit or cache in QEMU does not show here."


def _further_luns(diagnosis: LoadDiagnosis, names: Names) -> Iterator[str]:
    if diagnosis.also_stalled:
        yield f"Its I/O to {listed(map(names.lun, diagnosis.also_stalled))} is stalled too."
    if diagnosis.also_slow:
        yield f"Its I/O to {listed(map(names.lun, diagnosis.also_slow))} is slow too, perhaps for another reason."


def _source(source: LoadShare, diagnosis: LoadDiagnosis) -> str:
    megabytes = source.bytes / 1e6
    throughput = f"{megabytes:,.0f}" if megabytes >= 10 else f"{megabytes:.1f}"
    load = f"{source.share * 100:.0f} %, {source.iops:,.0f} IOPS, {throughput} MB/s"
    if not source.guests:
        return f"I/O on {source.node} outside any guest ({load})"
    if source.is_shared:
        return f"the files of {listed(source.guests)} or other I/O on {source.node} ({load})"
    if source.guests == (diagnosis.guest,) and source.node == diagnosis.node:
        return f"this guest itself ({load})"
    return f"{source.guests[0]} on {source.node} ({load})"


def milliseconds(value: float | None) -> str:
    """Return a latency with two or three digits, such as `0.42 ms`, `8.1 ms` or `658 ms`."""
    if value is None:
        return "an unknown time"
    decimals = 0 if value >= 10 else 1 if value >= 1 else 2
    return f"{value:,.{decimals}f} ms"
