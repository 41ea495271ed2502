"""The harm of problems in words, stated once for all of them. `harmed.py` has the facts."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import cache
from itertools import product
from typing import Final, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.findings import SEVERITIES, Examined, Severity
from pathfleet.core.doctor.harmed import KIND_OF, Harmed, Victims, by_planned_work, harms
from pathfleet.core.doctor.io_errors.unchecked_users import without
from pathfleet.core.doctor.problems.outputs import IO_FAILED, PROBABLY_HIT, UNUSED, Harm, Problem
from pathfleet.core.doctor.rules.failed_io import NodeFailure, failures_of, open_failures, period, users_in_short
from pathfleet.core.matrix.causes import LunsByNode, add_luns
from pathfleet.core.report.cause_users import NodeUser, UsedDisk, guests_among, summary
from pathfleet.core.report.users import GROUP, GUEST
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, listed, shortened

#: The kinds of harm, the worst first, with the words after one node and after several.
_KINDS: Final[Mapping[str, tuple[Severity, str, str]]] = {
    "no-path": ("error", "has no path to {}", "have no path to {}"),
    "no-map": ("error", "has no map of {}", "have no map of {}"),
    "stalled": ("error", "has stalled I/O to {}", "have stalled I/O to {}"),
    "other-lun": ("error", "may send writes for {} to another LUN", "may send writes for {} to another LUN"),
    "one-path": ("error", "uses {} through a single path", "use {} through a single path"),
    PROBABLY_HIT: ("error", "probably cannot use {}", "probably cannot use {}"),
    "suspended": ("warning", "holds all I/O to {}", "hold all I/O to {}"),
    "standby": ("warning", "has only standby paths to {}", "have only standby paths to {}"),
    "last": ("warning", "runs on its last path{}", "run on their last path{}"),
    "fewer": ("warning", "runs on fewer paths{}", "run on fewer paths{}"),
    "half": ("warning", "runs on half its paths{}", "run on half their paths{}"),
    "one-part": ("warning", "has a single point of failure for {}", "have a single point of failure for {}"),
    "unreliable": ("warning", "has flapping or slow paths to {}", "have flapping or slow paths to {}"),
    "not-mapped": ("warning", "lacks {} of a shared storage", "lack {} of a shared storage"),
    UNUSED: ("warning", "cannot use {} (no known user)", "cannot use {} (no known user)"),
    "unknown": ("warning", "has {} in an unknown state", "have {} in an unknown state"),
}
#: The kinds that can be errors or warnings.
AS_THEIR_PROBLEM: Final = ("suspended", "one-path")
_RANKS: Final = {kind: rank for rank, kind in enumerate(_KINDS)}
#: Why a harm is only an info. Of two problems with the same harm, the first of these counts.
_EXCUSES: Final = ("", "muted", "acknowledged", "planned")
_NODES_NAMED: Final = 2
_GUESTS_LISTED: Final = 12
_FAULTS_LISTED: Final = 3


class Headline(Struct, frozen=True):
    """A harm in few words. `rank`: lower is worse. `guests`: the name of the only running one, or their number."""

    rank: int
    kind: str
    text: str
    guests: str = ""


class _Line(NamedTuple):
    """What LUNs share that are stated together. `excuse` is one of `_EXCUSES`."""

    kind: str
    excuse: str


def harm(
    problems: Collection[Problem], examined: Examined, wwid: str | None = None, *, with_planned: bool = True
) -> tuple[Harm, ...]:
    """Return the harm of problems and of planned work to all LUNs or to one, the worst first.

    A LUN on a node and a user count only under their worst.
    """
    harmed = [Harmed(problem, examined) for problem in problems]
    lines = [*_disk_lines(harmed, wwid)]
    named: set[NodeUser] = set()
    for line, luns in _luns_by_line(harmed, examined, wwid, with_planned=with_planned).items():
        lines.append(_lun_line(line, _severity(line.kind, problems), Victims(luns, examined), named, examined))
    lines += _failed_io_lines(problems, examined, wwid)
    lines.sort(key=lambda line: (line.kind, line.severity) == (PROBABLY_HIT, "error"))  # what is certain comes first
    last_by_severity = {line.severity: place for place, line in enumerate(lines)}
    for severity, last in last_by_severity.items():
        below = (problem for problem in problems if severity == ("info" if problem.mute else problem.severity))
        lines[last] = replace(lines[last], problems=tuple(problem.id for problem in below if harms(problem)))
    return tuple(sorted(lines, key=lambda line: SEVERITIES.index(line.severity)))


def _lun_line(line: _Line, severity: Severity, victims: Victims, named: set[NodeUser], examined: Examined) -> Harm:
    """Return the line about some LUNs with the users that are not `named` yet, and add them there."""
    text = brief = _sentence(line.kind, victims.luns, examined)
    users = _once(victims.last_known if line.kind == PROBABLY_HIT else victims.running) - named
    if line.kind == "unknown":
        text = brief = text + _clause("last known there", guests_among(victims.last_known).keys() - named)
        if faults := [fault for node in in_order(victims.luns) for fault in examined.last_faults.get(node, ())]:
            text = brief = f"{text}; last reported as down: {listed(faults, _FAULTS_LISTED)}"
    elif line.kind == PROBABLY_HIT:
        text = brief = text + _clause("last known there", users)
    else:
        text, brief = _with_users(text, users, victims)
    named |= users
    clauses = ""
    if line.kind in ("no-path", "no-map"):
        clauses += _clause("last in use by", victims.ended)
    doubt = ""
    if line.kind in ("no-path", "no-map", "not-mapped"):
        stopped = victims.stopped
        for label, guests in (("cannot start", stopped.guests), ("also needed by", stopped.unsure)):
            further = {NodeUser(guest.node, guest.kind, guest.name) for guest in guests} - named
            clauses += _clause(label, further)
            named |= further
        doubt = "; not all stopped guests are known" if stopped.doubts else ""
    guest_names = [user.name for user in users if user.kind == GUEST]
    return _stated(line, severity, text + clauses + doubt, guest_names, brief=brief + clauses)


def _once(users: Iterable[NodeUser]) -> set[NodeUser]:
    """Return users with one entry for each volume group, because nodes share these."""
    return {user._replace(node="") if user.kind == GROUP else user for user in users}


def _clause(label: str, users: Collection[NodeUser]) -> str:
    return f"; {label}: {summary(users)}" if users else ""


def _with_users(sentence: str, users: Collection[NodeUser], victims: Victims) -> tuple[str, str]:
    """Return a sentence with its users, in full and in brief."""
    names = summary(users)
    text = f"{sentence}: {names}" if names else sentence
    is_partial = victims.incomplete_nodes or (names and victims.unreported_nodes)
    if not is_partial:
        return text, text
    return f"{text}; not all guests and mounts are known", f"{sentence}: at least {names}" if names else sentence


def needs_impact(problem: Problem) -> bool:
    """Return whether a problem does harm that is neither planned nor acknowledged."""
    return harms(problem) and not problem.advice and not _excuse(problem)


def _severity(kind: str, problems: Iterable[Problem]) -> Severity:
    if kind not in AS_THEIR_PROBLEM:
        return _KINDS[kind][0]
    errors = (problem for problem in problems if problem.severity == "error" and not problem.mute)
    return "error" if any(KIND_OF.get(problem.code) == kind for problem in errors) else "warning"


def headline(problems: Collection[Problem], examined: Examined) -> Headline | None:
    """Return the worst harm of problems that is known and not excused."""
    harmed = [Harmed(problem, examined) for problem in problems if problem.code != IO_FAILED]
    lines = _luns_by_line(harmed, examined, None, with_planned=True)
    victims = {line.kind: Victims(luns, examined) for line, luns in lines.items() if not line.excuse}
    kind = next(iter(victims), "unknown")
    disks = next((lost for lost in _disk_lines(harmed, None) if lost.severity == "error"), None)
    if disks and _KINDS[kind][0] != "error":
        return Headline(_RANKS["no-map"], "no-map", shortened(disks.text, 80))
    if kind == "unknown":
        return _headline_of_failed_io(problems, examined)
    if kind == PROBABLY_HIT:
        guests = shortened(summary(guests_among(victims[kind].last_known)), 80)
    else:
        guests = _guests_in_short(victims[kind], victims.get(PROBABLY_HIT))
    return Headline(_RANKS[kind], kind, _sentence(kind, victims[kind].luns, examined), guests)


def _guests_in_short(victims: Victims, silent: Victims | None) -> str:
    """Return the name of the only running guest or their number, and then the probable ones on `silent` nodes."""
    parts = []
    if names := [guest.name for guest in guests_among(victims.running)]:
        running = count(len(names), "guest") if len(names) > 1 else shortened(names[0], 40)
        parts.append(f"at least {running}" if victims.incomplete_nodes or victims.unreported_nodes else running)
    if silent and (probable := guests_among(silent.last_known)):
        parts.append(f"probably {shortened(summary(probable), 40)} on {_nodes(silent.luns)}")
    return ", and ".join(parts)


def _headline_of_failed_io(problems: Iterable[Problem], examined: Examined) -> Headline | None:
    """Return the headline of recent failed I/O, None without any.

    A subject adds its `guests` to the title of the problem, so it has none if that title names the users already.
    """
    line = next((line for line in _failed_io_lines(problems, examined, None) if line.severity == "error"), None)
    if line is None:
        return None
    is_logged = any(failure.is_recent and failure.io.events for failure in open_failures(examined))
    title_names_users = is_logged or len(examined.io_incidents) > 1
    if title_names_users:
        return Headline(len(_RANKS), IO_FAILED, line.text)
    guests = count(len(line.guests) + line.more, "guest") if line.more else listed(line.guests)
    return Headline(len(_RANKS), IO_FAILED, line.text, shortened(guests, 80))


def _failed_io_lines(problems: Iterable[Problem], examined: Examined, only: str | None) -> Iterator[Harm]:
    """Yield a line each for the recent, earlier and acknowledged failures of each problem about failed I/O."""
    for problem in problems:
        if problem.code != IO_FAILED:
            continue
        by_line = defaultdict[tuple[Severity, str], list[NodeFailure]](list)
        wholes = failures_of(examined.incidents_of(problem), examined)
        for failure in (piece for whole in wholes for piece in whole.by_user()):
            severity: Severity = "error" if failure.is_recent else "warning"
            excuse = _excuse(problem) or ("acknowledged" if failure.is_accepted else "")
            for io in without([failure.io], lambda user: only is not None and only not in user.luns):
                by_line[severity, excuse].append(replace(failure, io=io))
        for (severity, excuse), failed in by_line.items():
            nodes = _nodes({failure.node for failure in failed})
            text = f"{nodes} had I/O errors {period(failed, examined.now)}: {users_in_short(failed)}"
            guests = {user.name for failure in failed for user in failure.io.users if user.kind == GUEST}
            yield _stated(_Line(IO_FAILED, excuse), severity, text, guests)


def _excuse(problem: Problem) -> str:
    if problem.severity == "info":
        return "planned"
    if problem.mute is None:
        return ""
    return "acknowledged" if problem.mute.accepted else "muted"


def _stated(line: _Line, severity: Severity, text: str, guests: Collection[str] = (), *, brief: str = "") -> Harm:
    """Return a line for the output. An excuse begins its texts, and makes it an info."""
    prefix = f"{line.excuse}: " if line.excuse else ""
    return Harm(
        severity="info" if line.excuse else severity,
        text=prefix + text,
        kind=line.kind,
        guests=tuple(in_order(guests)[:_GUESTS_LISTED]),
        more=max(0, len(guests) - _GUESTS_LISTED),
        brief="" if brief in ("", text) else prefix + brief,
    )


def _luns_by_line(
    harmed: Iterable[Harmed], examined: Examined, only: str | None, *, with_planned: bool
) -> dict[_Line, LunsByNode]:
    """Return the LUNs of each line, the worst line first. A LUN on a node is only in its worst line."""
    sources = [(_excuse(value.problem), value.by_kind(only)) for value in harmed]
    if with_planned:
        sources.append(("planned", by_planned_work(examined, only)))
    hits_by_node = defaultdict[str, set[tuple[_Line, frozenset[str]]]](set)
    for excuse, by_kind in sources:
        for kind, by_node in by_kind.items():
            for node, luns in by_node.items():
                hits_by_node[node].add((_Line(kind, excuse), luns))
    lines = defaultdict[_Line, dict[str, frozenset[str]]](dict)
    worst_of = cache(_only_worst)  # most nodes of a large cluster have the same hits
    for node, hits in hits_by_node.items():
        for line, luns in worst_of(frozenset(hits)).items():
            lines[line][node] = luns
    for excuse in _EXCUSES:  # half is also fewer
        if fewer := lines.get(_Line("fewer", excuse)):
            for node, luns in lines.pop(_Line("half", excuse), {}).items():
                add_luns(fewer, node, luns)
    return {line: lines[line] for line in sorted(lines, key=_rank)}


def _only_worst(hits: frozenset[tuple[_Line, frozenset[str]]]) -> dict[_Line, frozenset[str]]:
    """Return the LUNs of one node by line, without those that a worse line has."""
    by_line: dict[_Line, frozenset[str]] = {}
    counted: frozenset[str] = frozenset()
    for line, luns in sorted(hits, key=lambda hit: _rank(hit[0])):
        if new := luns - counted:
            by_line[line] = new.union(by_line.get(line, ()))
            counted |= new
    return by_line


def _rank(line: _Line) -> tuple[int, int]:
    return _RANKS[line.kind], _EXCUSES.index(line.excuse)


def _sentence(kind: str, luns: LunsByNode, examined: Examined) -> str:
    """Return a harm without its users, such as `pve3 has no path to 11 LUNs`."""
    _, of_one_node, of_several = _KINDS[kind]
    which = _which_luns(luns, examined)
    if kind in ("last", "fewer", "half"):
        columns = examined.columns
        is_all = all(node in columns and len(wwids) == len(columns[node].maps) > 1 for node, wwids in luns.items())
        which = "" if is_all else f" to {which}"
    words = of_several if len(luns) > 1 else of_one_node
    return f"{_nodes(luns)} {words.format(which)}"


def _which_luns(luns: LunsByNode, examined: Examined) -> str:
    """Return the label of a single LUN, or else how many each node has."""
    distinct = set(luns.values())
    sizes = set(map(len, distinct))
    most = count(max(sizes), "LUN")
    if len(distinct) > 1:
        return f"up to {most} each" if len(sizes) > 1 else f"{most} each"
    return f"LUN {shortened(examined.label(min(distinct.pop())), 100)}" if sizes == {1} else most


def _nodes(nodes: Collection[str]) -> str:
    return count(len(nodes), "node") if len(nodes) > _NODES_NAMED else listed(in_order(nodes))


def _disk_lines(harmed: Iterable[Harmed], only: str | None) -> Iterator[Harm]:
    """Yield the harm to disks that are in use without a map: the lost ones, and then the stalled ones."""
    by_line = defaultdict[tuple[bool, str], set[UsedDisk]](set)
    for value in harmed:
        for disk in value.disks:
            if disk.users and only in (None, disk.wwid):
                by_line[value.are_disks_stalled, _excuse(value.problem)].add(disk)
    for is_stalled, excuse in product((False, True), _EXCUSES):
        if disks := by_line[is_stalled, excuse]:
            nodes = {disk.node for disk in disks}
            verb = "have" if len(nodes) > 1 else "has"
            fate = "stalled I/O to" if is_stalled else "lost"
            users = listed(sorted({user for disk in disks for user in disk.users}))
            text = f"{_nodes(nodes)} {verb} {fate} {count(len(disks), 'disk')} without a map: {users}"
            yield _stated(_Line("", excuse), "error", text)
