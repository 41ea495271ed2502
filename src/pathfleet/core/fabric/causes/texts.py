"""The sentences about the effect of a cause on LUNs and disks."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.causes.effects import Affected, Left, all_luns
from pathfleet.core.fabric.model.naming import Names, disk_use, gap_name
from pathfleet.core.maps import nvme
from pathfleet.core.report.cause_users import Predicate, name_or_count
from pathfleet.core.report.fabric import UNREADABLE
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, listed

_DISKS_NAMED: Final = 3
_USES: Final = Predicate("uses it", "use it")
_DELAYED: Final = Predicate("uses it, and its I/O is delayed each time", "use it, and their I/O is delayed each time")
_STANDBY: Final = Predicate(
    "has only standby paths: the array must fail over", "have only standby paths: the array must fail over"
)
_UNFIT: Final = Predicate(
    "has only paths that hang or may reject requests", "have only paths that hang or may reject requests"
)
_LAST: Final = Predicate("runs on its last path", "run on their last path")
_HALVED: Final = Predicate("runs on half its paths", "run on half their paths")
_FEWER: Final = Predicate("runs on fewer paths", "run on fewer paths")
_STALLED: Final = Predicate("is stalled", "is stalled")
_STALLED_UNUSED: Final = Predicate("does not answer, but has no known user", "do not answer, but have no known user")


class _NoPathSentence(Struct, frozen=True):
    """A sentence about LUNs without a path. Its `clause` is also used alone."""

    clause: str
    ending: str


def effect(cause: Cause, affected: Affected, names: Names) -> str:
    """Return the effect of a cause on LUNs, the worst first."""
    sentences = [*_slow_sentences(affected)] if cause.slowness else [*_failure_sentences(cause, affected, names)]
    sentences += _gap_sentences(affected, names)
    if sentences:
        return " ".join(sentences)
    if affected.is_stalled:
        return "It is unknown which LUNs wait."
    if affected.luns:
        return "Its LUNs have no path for another reason."
    return "No LUN is known to use it."


def doubts(affected: Affected, names: Names) -> str:
    """Return the part of the effect that is about storage whose paths are unknown."""
    return " ".join(_gap_sentences(affected, names))


def no_path_clause(affected: Affected, names: Names) -> str:
    """Return the first clause such as `LUN db on pve1 has no path`, or an empty text if every LUN has a path."""
    first = next(_no_path_sentences(affected, names), None)
    return first.clause if first else ""


def _slow_sentences(affected: Affected) -> Iterator[str]:
    """Yield the sentences about the LUNs and disks that use a slow part."""
    if affected.luns:
        yield _sentence(affected.luns, affected.nodes, _USES)
    for disk in affected.disks[:_DISKS_NAMED]:
        yield f"Without a map, {disk_use(disk)}."


def _failure_sentences(cause: Cause, affected: Affected, names: Names) -> Iterator[str]:
    """Yield the sentences about the LUNs and disks that use a part that is down, hangs or flaps."""
    flaps = cause.state == "unsteady"
    for sentence in _no_path_sentences(affected, names):
        yield sentence.clause + sentence.ending
    if "stalled" in affected.luns_by_paths_left:
        stalled = affected.luns_by_paths_left["stalled"]
        luns = all_luns(stalled.values())
        if affected.is_unused:
            yield _sentence(luns, stalled.keys(), _STALLED_UNUSED)
        else:
            yield f"I/O to {_sentence(luns, stalled.keys(), _STALLED)}"
    if affected.disks:
        uses = listed(map(disk_use, affected.disks), _DISKS_NAMED)
        result = "I/O fails each time" if flaps else "I/O fails"
        if cause.hangs:
            result = "I/O is stalled"
        yield f"Without a map, {uses}: {result}."
    if flaps and affected.luns:
        yield _sentence(affected.luns, affected.nodes, _DELAYED)
    yield from _degraded_sentences(affected)


def _degraded_sentences(affected: Affected) -> Iterator[str]:
    """Yield the sentences about LUNs that still have a path, the worst first."""
    predicates: dict[Left, Predicate] = {
        "unfit": _UNFIT,
        "standby": _STANDBY,
        "last": _LAST,
        "fewer": _HALVED if affected.halved else _FEWER,
    }
    for paths_left, predicate in predicates.items():
        if paths_left in affected.luns_by_paths_left:
            luns_by_node = affected.luns_by_paths_left[paths_left]
            yield _sentence(all_luns(luns_by_node.values()), luns_by_node.keys(), predicate)


def _no_path_sentences(affected: Affected, names: Names) -> Iterator[_NoPathSentence]:
    """Yield up to two sentences about the LUNs that have lost all paths.

    For example, `LUN db on pve1 has no path: I/O fails or is queued.` Nodes that also lack the maps have no I/O that
    could fail, so they get their own sentence: `LUN db on pve2 has no path and no map.`
    """
    if affected.is_unused and affected.lost:
        lost = {node: affected.lost_by_node[node] for node in affected.lost_on}
        yield _NoPathSentence(_have_no_path(lost, names), " and no known user.")
        return
    with_io = {}
    without_io = {}
    for node in affected.lost_on:
        luns = affected.lost_by_node[node]
        if any(_can_have_io(node, wwid, names) for wwid in luns):
            with_io[node] = luns
        else:
            without_io[node] = luns
    if with_io:
        yield _NoPathSentence(_have_no_path(with_io, names), ": I/O fails or is queued.")
    if without_io:
        yield _NoPathSentence(_have_no_path(without_io, names), " and no map.")


def _can_have_io(node: str, wwid: str, names: Names) -> bool:
    """Return whether a LUN can have I/O. That needs a map, but an NVMe namespace that is gone can still have users."""
    return names.has_map(node, wwid) or nvme.is_namespace(wwid)


def _have_no_path(luns_by_node: Mapping[str, frozenset[str]], names: Names) -> str:
    """Return the clause that these LUNs have no path. It names a single LUN, and counts several."""
    wwids = all_luns(luns_by_node.values())
    nodes = listed(luns_by_node)
    if len(wwids) > 1:
        return f"{count(len(wwids), 'LUN')} on {nodes} have no path"
    (wwid,) = wwids
    return f"LUN {names.lun(wwid)} on {nodes} has no path"


def _gap_sentences(affected: Affected, names: Names) -> Iterator[str]:
    """Yield a sentence for each kind of storage that may depend on the part, but whose paths are unknown."""
    for reason in sorted({gap.reason for gap in affected.gaps}):
        nodes = in_order({gap.node for gap in affected.gaps if gap.reason == reason})
        if reason == UNREADABLE and not names.has_agents:
            yield f"It is not known whether anything on {listed(nodes)} uses it without multipath."
        else:
            yield f"On {listed(nodes)}, {gap_name(reason)} may depend on it."


def _sentence(luns: Collection[str], nodes: Collection[str], predicate: Predicate) -> str:
    """Return a sentence such as `12 LUNs on 4 nodes run on fewer paths.`."""
    return f"{count(len(luns), 'LUN')} on {name_or_count(nodes)} {predicate.for_count(len(luns))}."
