"""What the problems mean for LUNs and their users, stated once for all of them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import lru_cache
from itertools import compress
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.findings import SEVERITIES, Examined, Severity
from pathfleet.core.doctor.io_errors.unchecked_users import without
from pathfleet.core.doctor.problems.outputs import Concerned, Problem
from pathfleet.core.doctor.rules import RULES
from pathfleet.core.doctor.rules.failed_io import (
    IO_FAILED,
    NodeFailure,
    failures_of,
    open_failures,
    period,
    users_in_short,
)
from pathfleet.core.doctor.silent_guests import LAST_REPORT_FAILED, PROBABLY_HIT, probably_hit
from pathfleet.core.fabric.model.graph import Testimony, set_of
from pathfleet.core.fabric.model.ids import Mode, mode_of
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.matrix import Cell, State
from pathfleet.core.matrix.reason import shortened
from pathfleet.core.report.cause_users import AffectedUser, UsedDisk, incomplete, summary
from pathfleet.core.report.examination import EMPTY
from pathfleet.core.report.fabric import DOWN, GONE, NO_PATH, STANDBY, USABLE, FabricReport, Initiator
from pathfleet.core.report.users import GROUP, GUEST, Users
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, listed
from pathfleet.core.use.reports import active_users

#: The kind that stands for any of `_OUTAGES` if nothing uses or needs the LUNs.
UNUSED: Final = "unused"
_OUTAGES: Final = ("no-path", "no-map", "stalled")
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
#: The harm of each effect of a cause, and of each code. The cells tell what `fewer` leaves.
_OF: Final = {
    "no-path": "no-path",
    "stalled": "stalled",
    "fewer-paths": "fewer",
    "marginal": "unreliable",
    "unknown": "unknown",
    **{rule.code: rule.harm for rule in RULES if rule.harm},
}
#: Why a harm is only an info. Of two problems with the same harm, the first of these counts.
_EXCUSES: Final = ("", "muted", "acknowledged", "planned")
_NODES_NAMED: Final = 2
_GUESTS_LISTED: Final = 12
_FAULTS_LISTED: Final = 3


class Harm(Struct, frozen=True):
    """One kind of impact, such as `pve3 has no path to 11 LUNs: VM 103 (wiki)`.

    `kind`: such as `no-path`. `guests`: up to 12 running guests for which it is the worst. `more` counts the rest.
    With `probably-hit`, they are the last known guests of silent nodes. With `io-failed`, their I/O failed earlier.
    `problems`: the ids of all harmful problems of its severity, in the last line of that severity.
    `brief`: the text without its disclaimers, empty if it has none.
    """

    severity: Severity
    text: str
    kind: str = ""
    guests: tuple[str, ...] = ()
    more: int = 0
    problems: tuple[str, ...] = ()
    brief: str = ""


class ProblemImpact(Struct, frozen=True, rename="kebab"):
    """The `harm` of the `problem` with this id alone.

    `together-with`: the ids of the other problems that take paths from its LUNs without a path.
    `took-last-path`: it began after one of these, and so ended the last path. `harm-once`: the `harm` for a list of
    all problems, without the outages that one of these states. It is null if that is all of `harm`.
    Of those LUNs, `io-fails` if one queues no I/O, and `queued-until` is the earliest end of a queue (epoch seconds).
    `deadline-unknown`: the end of some queues is unknown, so I/O can fail before `queued-until`.
    `queued`: all of them queue I/O now, even if no end is known.
    """

    problem: str
    harm: tuple[Harm, ...]
    together_with: tuple[str, ...] = ()
    io_fails: bool = False
    queued_until: int | None = None
    queued_indefinitely: bool = False
    deadline_unknown: bool = False
    queued: bool = False
    took_last_path: bool = False
    harm_once: tuple[Harm, ...] | None = None

    def queue_text(self, now: int) -> str:
        """Return what happens to the I/O of its LUNs without a path, empty if that is unknown."""
        if self.queued_indefinitely:
            return "I/O is queued until a path returns"
        if self.queued_until is None and self.queued:
            return "I/O is queued, but can fail after a timeout"
        if self.queued_until is None:
            return "I/O fails now" if self.io_fails else ""
        seconds = self.queued_until - now
        moment = f"in about {seconds} s" if seconds > 0 else "at any moment"
        scope = "the deadline of some LUNs is unknown; on others, " if self.deadline_unknown and seconds > 0 else ""
        return f"{'some I/O fails now; ' if self.io_fails else ''}{scope}queued I/O can fail {moment}"


class Headline(Struct, frozen=True):
    """A harm in few words. `rank`: lower is worse. `guests`: the name of the only running one, or their number."""

    rank: int
    kind: str
    text: str
    guests: str = ""


#: A kind of harm, and one of `_EXCUSES`.
_Line = tuple[str, str]
_Luns = frozenset[str]
_Group = tuple[str | None, str, Collection[str], Collection[str]]


def harm(problems: Collection[Problem], examined: Examined, wwid: str | None = None) -> tuple[Harm, ...]:
    """Return the harm of problems to all LUNs or to one, the worst first.

    A LUN on a node and a user count only under their worst.
    """
    return _harm(problems, _with_planned(problems, examined), examined, wwid)


def own_harm(problem: Problem, examined: Examined, wwid: str | None) -> tuple[Harm, ...]:
    """Return the harm of one problem, without that of planned work."""
    return _harm([problem], _groups([problem], examined), examined, wwid)


def needs_impact(problem: Problem) -> bool:
    """Return whether a problem does harm that is neither planned nor acknowledged."""
    return harms(problem) and not problem.advice and not _excuse(problem)


def outage_cells(problem: Problem, wwid: str | None) -> list[Concerned]:
    """Return the cells that a problem leaves without a path, of all LUNs or of one."""
    lost = [cells for cells in problem.cells if _kind(problem, cells) == "no-path"]
    return [replace(cells, luns=(wwid,)) for cells in lost if wwid in cells.luns] if wwid else lost


def without_outages(problem: Problem, lost: Mapping[str, _Luns]) -> Problem:
    """Return a problem without the outages of these LUNs, which are given by node."""
    kept = []
    for cells in problem.cells:
        if _kind(problem, cells) != "no-path":
            kept.append(cells)
            continue
        nodes_by_lost = defaultdict[_Luns, list[str]](list)
        for node in cells.nodes:
            nodes_by_lost[lost.get(node, _Luns())].append(node)
        for luns, nodes in nodes_by_lost.items():
            kept.append(Concerned(tuple(nodes), tuple(wwid for wwid in cells.luns if wwid not in luns), cells.reason))
    return replace(problem, cells=tuple(kept))


def _harm(
    problems: Collection[Problem], groups: Iterable[_Group], examined: Examined, wwid: str | None
) -> tuple[Harm, ...]:
    hits = _hits(groups, examined, wwid)
    known = active_users(examined.columns[node] for node in hits if node in examined.columns)
    named = set[tuple[str, str, str]]()
    found = [*_of_disks(problems, examined, wwid)]
    for (kind, excuse), luns in _worst(hits).items():
        text = brief = _sentence(kind, luns, examined)
        if kind == "unknown":
            users = _users(luns, known) - named
            text = brief = text + _last_known(luns, examined, named)
        elif kind == PROBABLY_HIT:
            users = _users(luns, examined.last_users) - named
            text = brief = f"{text}; last known there: {summary(users)}" if users else text
        else:
            users = _users(luns, known) - named
            text, brief = _with_users(text, users, luns, known)
        named |= users
        if kind in ("no-path", "no-map"):
            clause = _further("last in use by", _ended_users(luns, known), set())
            text, brief = text + clause, brief + clause
        if kind in ("no-path", "no-map", "not-mapped") and examined.blocking:
            blocked = examined.blocking(luns.items())
            clause = _further("cannot start", blocked.guests, named) + _further(
                "also needed by", blocked.unsure, named
            )
            text += clause + ("; not all stopped guests are known" if blocked.doubts else "")
            brief += clause
        guests = tuple(in_order(name for _, of, name in users if of == GUEST))
        line = _excused(_severity(kind, problems), text, excuse)
        if brief != text:
            line = replace(line, brief=_excused(line.severity, brief, excuse).text)
        found.append(replace(line, kind=kind, guests=guests[:_GUESTS_LISTED], more=len(guests[_GUESTS_LISTED:])))
    found += _of_failed_io(problems, examined, wwid)
    found.sort(key=lambda line: (line.kind, line.severity) == (PROBABLY_HIT, "error"))  # what is certain comes first
    for severity, last in {line.severity: place for place, line in enumerate(found)}.items():
        below = (problem for problem in problems if severity == ("info" if problem.mute else problem.severity))
        found[last] = replace(found[last], problems=tuple(problem.id for problem in below if harms(problem)))
    return tuple(sorted(found, key=lambda each: SEVERITIES.index(each.severity)))


def _severity(kind: str, problems: Iterable[Problem]) -> Severity:
    if kind not in AS_THEIR_PROBLEM:
        return _KINDS[kind][0]
    errors = (problem for problem in problems if problem.severity == "error" and not problem.mute)
    return "error" if any(_OF.get(problem.code) == kind for problem in errors) else "warning"


def headline(problems: Collection[Problem], examined: Examined) -> Headline | None:
    """Return the worst harm of problems that is known and not excused."""
    of_paths = (problem for problem in problems if problem.code != IO_FAILED)
    lines = _worst(_hits(_with_planned(of_paths, examined), examined, None))
    kind = next((kind for kind, excuse in lines if not excuse), "unknown")
    disks = next((lost for lost in _of_disks(problems, examined, None) if lost.severity == "error"), None)
    if disks and _KINDS[kind][0] != "error":
        return Headline(_RANKS["no-map"], "no-map", shortened(disks.text, 80))
    if kind == "unknown":
        return _headline_of_failed_io(problems, examined)
    luns = lines[kind, ""]
    if kind == PROBABLY_HIT:
        last_guests = [user for user in _users(luns, examined.last_users) if user[1] == GUEST]
        return Headline(_RANKS[kind], kind, _sentence(kind, luns, examined), shortened(summary(last_guests), 80))
    known = active_users(examined.columns[node] for node in luns if node in examined.columns)
    names = [name for _, of, name in _users(luns, known) if of == GUEST]
    guests = count(len(names), "guest") if names[1:] else shortened("".join(names), 40)
    is_partial = names and (incomplete(luns, known) or luns.keys() - known.keys())
    guests = "at least " * bool(is_partial) + guests
    if silent := lines.get((PROBABLY_HIT, "")):
        last_guests = [(node, of, name) for node, of, name in _users(silent, examined.last_users) if of == GUEST]
        if last_guests:
            probable = f"probably {shortened(summary(last_guests), 40)} on {_nodes(silent)}"
            guests = f"{guests}, and {probable}" if guests else probable
    return Headline(_RANKS[kind], kind, _sentence(kind, luns, examined), guests)


def _headline_of_failed_io(problems: Iterable[Problem], examined: Examined) -> Headline | None:
    """Return the headline of the error. Only the title of a single loss of paths lacks the users."""
    line = next((line for line in _of_failed_io(problems, examined, None) if line.severity == "error"), None)
    if line is None:
        return None
    is_logged = any(failure.is_recent and failure.io.events for failure in open_failures(examined))
    if is_logged or len(examined.io_incidents) > 1:
        return Headline(len(_RANKS), IO_FAILED, line.text)
    guests = count(len(line.guests) + line.more, "guest") if line.more else listed(line.guests)
    return Headline(len(_RANKS), IO_FAILED, line.text, shortened(guests, 80))


def _of_failed_io(problems: Iterable[Problem], examined: Examined, only: str | None) -> Iterator[Harm]:
    for problem in problems:
        if problem.code == IO_FAILED:
            yield from _of_incident(problem, examined, only)


def _of_incident(problem: Problem, examined: Examined, only: str | None) -> Iterator[Harm]:
    """Yield a line each for the recent, earlier and acknowledged failures of a problem."""
    by_line = defaultdict[tuple[Severity, str], list[NodeFailure]](list)
    for failure in failures_of(examined.incidents_of(problem), examined):
        severity: Severity = "error" if failure.is_recent else "warning"
        excuse = _excuse(problem) or ("acknowledged" if failure.is_accepted else "")
        for io in without([failure.io], lambda user: only is not None and only not in user.luns):
            by_line[severity, excuse].append(replace(failure, io=io))
    for (severity, excuse), failed in by_line.items():
        nodes = _nodes({failure.node for failure in failed})
        text = f"{nodes} had I/O errors {period(failed, examined.now)}: {users_in_short(failed)}"
        guests = in_order({user.name for failure in failed for user in failure.io.users if user.kind == GUEST})
        line = _excused(severity, text, excuse)
        yield replace(line, kind=IO_FAILED, guests=tuple(guests[:_GUESTS_LISTED]), more=len(guests[_GUESTS_LISTED:]))


def harmed(problem: Problem, examined: Examined) -> dict[str, dict[str, frozenset[str]]]:
    """Return the LUNs that one problem harms, by kind of harm and by node. Half of the paths are `fewer`."""
    found = defaultdict[str, dict[str, _Luns]](dict)
    for node, hits in _hits(_groups([problem], examined), examined, None).items():
        for (kind, _), luns in hits:
            by_node = found["fewer" if kind == "half" else kind]
            by_node[node] = by_node[node] | luns if node in by_node else luns
    return found


def harms(problem: Problem) -> bool:
    """Return whether a problem is of a kind that `harm` states."""
    is_of_luns = problem.code in (*_OF, LAST_REPORT_FAILED) or (
        problem.code == "capture-unread" and bool(problem.cells)
    )
    return bool(problem.cause) or problem.code == IO_FAILED or (is_of_luns and problem.severity != "info")


def _excuse(problem: Problem) -> str:
    if problem.severity == "info":
        return "planned"
    return "" if problem.mute is None else "acknowledged" if problem.mute.accepted else "muted"


def _excused(severity: Severity, text: str, excuse: str) -> Harm:
    return Harm("info", f"{excuse}: {text}") if excuse else Harm(severity, text)


def _kind(problem: Problem, cells: Concerned) -> str | None:
    kind = _OF.get(cells.reason if problem.cause else problem.code)
    return UNUSED if kind in _OUTAGES and problem.severity == "warning" else kind


def _is_beside_harm(problem: Problem, cells: Concerned, examined: Examined) -> bool:
    """Return whether some cells of an error are an outage that harms nothing, unlike its other cells."""
    if problem.severity != "error" or len(problem.cells) == 1 or _kind(problem, cells) not in _OUTAGES:
        return False
    return not examined.is_error("outage", ((node, cells.luns) for node in cells.nodes))


def _groups(problems: Iterable[Problem], examined: Examined) -> Iterator[_Group]:
    """Yield a kind of harm, its excuse, nodes and LUNs."""
    unsteady = {cause.id: cause for cause in examined.causes if cause.state == "unsteady"}
    for problem in filter(harms, problems):
        excuse = _excuse(problem)
        for each in problem.cells:
            kind = UNUSED if _is_beside_harm(problem, each, examined) else _kind(problem, each)
            yield kind, excuse, each.nodes, each.luns
        for node, luns in probably_hit(problem, examined).items():
            yield PROBABLY_HIT, excuse, [node], luns
        if cause := unsteady.get(problem.cause or ""):
            yield "unreliable", excuse, cause.nodes, cause.luns


def _with_planned(problems: Iterable[Problem], examined: Examined) -> Iterator[_Group]:
    yield from _groups(problems, examined)
    yield from ((_OF[cells.effect], "planned", cells.nodes, cells.luns) for cells in examined.planned.cells)


def _hits(groups: Iterable[_Group], examined: Examined, only: str | None) -> dict[str, list[tuple[_Line, _Luns]]]:
    """Return the harmed LUNs of each node."""
    found = defaultdict[str, list[tuple[_Line, _Luns]]](list)
    for kind, excuse, nodes, wwids in groups:
        luns = frozenset(wwids if only is None else {only}.intersection(wwids))
        for node in nodes if kind and luns else ():
            parts = _by_paths_left(luns, node, examined) if kind == "fewer" else [(kind or "", luns)]
            found[node] += [((left, excuse), of) for left, of in parts]
    return found


def _by_paths_left(luns: _Luns, node: str, examined: Examined) -> list[tuple[str, _Luns]]:
    """Split LUNs that have lost paths by what they keep."""
    parts = []
    for kind, sizeless in _beside_size_zero(examined.columns[node]) if node in examined.columns else ():
        if harmed_luns := luns & sizeless:
            parts.append((kind, harmed_luns))
            luns -= harmed_luns
    return parts + _by_paths_counted(luns, node, examined) if luns else parts


def _beside_size_zero(column: Column) -> tuple[tuple[str, _Luns], ...]:
    """Return the LUNs whose cells count paths of size 0, by the harm that their other paths leave."""
    report, examination = column.published.fabric, column.published.examination
    if column.doubt or report is None or examination is None or EMPTY not in examination.traits:
        return ()
    # without their own ports and times, most nodes share a result
    ports = (Initiator("", ""),) * len(report.initiators)
    paths = FabricReport(0, ports, report.targets, report.nexuses, profiles=report.profiles, luns=report.luns)
    return _harm_of_sized_paths(Testimony("", paths, column.counted_by(report), empty=examination.traits[EMPTY]))


@lru_cache(maxsize=64)
def _harm_of_sized_paths(testimony: Testimony) -> tuple[tuple[str, _Luns], ...]:
    from pathfleet.core.fabric.model import path_states  # noqa: PLC0415 - `status` loads this module only to print
    from pathfleet.core.fabric.model.lun_groups import lun_groups  # noqa: PLC0415

    down = set_of(place for place, (_, _, session) in enumerate(testimony.report.nexuses) if session in (DOWN, GONE))
    parts = []
    for group in lun_groups(testimony, 0):
        working = path_states.working_without(group, down)
        if group.empty and working:
            kind = _of_counts(working.bit_count(), group.paths.bit_count()) if working & ~group.standby else "standby"
            parts.append((kind, frozenset(group.luns)))
    return tuple(parts)


def _by_paths_counted(luns: _Luns, node: str, examined: Examined) -> list[tuple[str, _Luns]]:
    """Split LUNs that have lost paths. Equal cells are mostly one object, so no step here is for a single LUN."""
    report = examined.columns[node].published.fabric if node in examined.columns else None
    if report and (kind := _unnoticed(report.profiles, tuple(each[2] in (DOWN, GONE) for each in report.nexuses))):
        return [(kind, luns)]
    found = [*map(examined.troubled_cells(node).get, luns)]
    if found.count(found[0]) == len(found):
        return [(_left(found[0]), luns)]
    kinds = {key: _left(cell) for key, cell in dict(zip(map(id, found), found, strict=True)).items()}
    left = [*map(kinds.__getitem__, map(id, found))]
    return [(kind, frozenset(compress(luns, map(kind.__eq__, left)))) for kind in {*kinds.values()}]


@lru_cache(maxsize=64)
def _unnoticed(profiles: tuple[str, ...], down: tuple[bool, ...]) -> str | None:
    """Return the harm on a node whose cells still count paths over connections that are down, else None."""
    left = [
        [path for path, is_down in zip(each, down, strict=False) if path in USABLE and not is_down]
        for each in profiles
    ]
    if sum(map(len, left)) == sum(path in USABLE for each in profiles for path in each):
        return None
    kinds = {
        "standby" if {*works} == {STANDBY} else _of_counts(len(works), total)
        for works, each in zip(left, profiles, strict=True)
        if 0 < len(works) < (total := len(each) - each.count(NO_PATH))
    }
    return kinds.pop() if len(kinds) == 1 else "fewer"


def _of_counts(usable: int, total: int | None) -> str:
    return "last" if usable == 1 else "half" if usable * 2 == total else "fewer"


def _left(cell: Cell | None) -> str:
    if cell is None or not cell.paths_active:  # the path checker has not noticed yet, or another problem has it
        return "fewer"
    if cell.state is State.UNKNOWN:
        return "unknown"
    return _of_counts(cell.paths_active, cell.paths_total)


def _order(line: _Line) -> tuple[int, int]:
    return _RANKS[line[0]], _EXCUSES.index(line[1])


def _worst(hits: Mapping[str, list[tuple[_Line, _Luns]]]) -> dict[_Line, dict[str, _Luns]]:
    """Return the LUNs of each line by node, the worst line first."""
    alike = defaultdict[frozenset[tuple[_Line, _Luns]], list[str]](list)
    for node, of_node in hits.items():
        alike[frozenset(of_node)].append(node)
    lines = defaultdict[_Line, dict[str, _Luns]](dict)
    for shared, nodes in alike.items():
        counted, own = _Luns(), dict[_Line, _Luns]()
        for line, luns in sorted(shared, key=lambda each: _order(each[0])):
            if new := luns - counted:
                own[line], counted = own.get(line, new) | new, counted | new
        for line, luns in own.items():
            lines[line] |= dict.fromkeys(nodes, luns)
    for excuse in _EXCUSES:  # half is also fewer
        if (fewer := lines.get(("fewer", excuse))) is not None:
            fewer |= {node: fewer.get(node, luns) | luns for node, luns in lines.pop(("half", excuse), {}).items()}
    return {line: lines[line] for line in sorted(lines, key=_order)}


def _sentence(kind: str, luns: Mapping[str, _Luns], examined: Examined) -> str:
    _, one, several = _KINDS[kind]
    words, sets, columns = several if len(luns) > 1 else one, {*luns.values()}, examined.columns
    is_all = all(node in columns and len(of) == len(columns[node].maps) > 1 for node, of in luns.items())
    sizes, first = {*map(len, sets)}, min(next(iter(sets)))
    if len(sets) > 1:
        which = f"{'up to ' * (len(sizes) > 1)}{count(max(sizes), 'LUN')} each"
    else:
        which = f"LUN {shortened(examined.label(first), 100)}" if sizes == {1} else count(max(sizes), "LUN")
    if kind in ("last", "fewer", "half"):
        which = "" if is_all else f" to {which}"
    return f"{_nodes(luns)} {words.format(which)}"


def _nodes(nodes: Collection[str]) -> str:
    return count(len(nodes), "node") if len(nodes) > _NODES_NAMED else listed(in_order(nodes))


def _users(luns: Mapping[str, _Luns], known: Mapping[str, Users]) -> set[tuple[str, str, str]]:
    """Return the node, kind and name of each user of these LUNs."""
    return {
        ("" if user.kind == GROUP else node, user.kind, user.name)  # nodes share volume groups
        for node in luns.keys() & known.keys()
        for user in known[node].users
        if not user.luns.isdisjoint(luns[node])
    }


def _ended_users(luns: Mapping[str, _Luns], known: Mapping[str, Users]) -> Iterator[AffectedUser]:
    for node in luns.keys() & known.keys():
        for user in known[node].ended:
            if not user.luns.isdisjoint(luns[node]):
                yield AffectedUser(node, user.kind, user.name, "no-path")


def _last_known(luns: Mapping[str, _Luns], examined: Examined, named: set[tuple[str, str, str]]) -> str:
    """Return clauses with the last known guests of silent nodes that are not `named` yet, and their last faults."""
    guests = {user for user in _users(luns, examined.last_users) if user[1] == GUEST} - named
    faults = [fault for node in in_order(luns) for fault in examined.last_faults.get(node, ())]
    text = f"; last known there: {summary(guests)}" if guests else ""
    return f"{text}; last reported as down: {listed(faults, _FAULTS_LISTED)}" if faults else text


def _with_users(
    sentence: str, users: Collection[tuple[str, str, str]], luns: Mapping[str, _Luns], known: Mapping[str, Users]
) -> tuple[str, str]:
    """Return a sentence with its users, in full and in brief."""
    names = summary(users)
    text = f"{sentence}: {names}" if names else sentence
    is_partial = incomplete(luns, known) or (names and luns.keys() - known.keys())
    if not is_partial:
        return text, text
    return f"{text}; not all guests and mounts are known", f"{sentence}: at least {names}" if names else sentence


def _further(label: str, guests: Iterable[AffectedUser], named: set[tuple[str, str, str]]) -> str:
    """Return a clause with the guests that are not `named` yet, and add them there."""
    new = {(guest.node, guest.kind, guest.name) for guest in guests} - named
    named |= new
    return f"; {label}: {summary(new)}" if new else ""


def _of_disks(problems: Iterable[Problem], examined: Examined, only: str | None) -> Iterator[Harm]:
    """Yield the harm to disks that are in use without a map, and whose connection is down or hangs."""
    lost, stalled = {}, {}
    for cause in examined.causes:
        if mode_of(cause.id) is Mode.STALLED:
            stalled[cause.id] = cause.disks
        elif cause.state != "unsteady":
            lost[cause.id] = cause.disks
    problems = list(problems)
    yield from _disk_harm(problems, lost, "lost", only)
    yield from _disk_harm(problems, stalled, "stalled I/O to", only)


def _disk_harm(
    problems: Iterable[Problem], disks_by_cause: Mapping[str, Iterable[UsedDisk]], fate: str, only: str | None
) -> Iterator[Harm]:
    found = defaultdict[str, set[UsedDisk]](set)
    for problem in problems:
        used = (disk for disk in disks_by_cause.get(problem.cause or "", ()) if disk.users)
        found[_excuse(problem)].update(disk for disk in used if only in (None, disk.wwid))
    for excuse, disks in ((excuse, found[excuse]) for excuse in _EXCUSES if found[excuse]):
        nodes, users = {disk.node for disk in disks}, sorted({user for disk in disks for user in disk.users})
        text = (
            f"{_nodes(nodes)} {'have' if len(nodes) > 1 else 'has'} {fate} {count(len(disks), 'disk')} without a map"
        )
        yield _excused("error", f"{text}: {listed(users)}", excuse)
