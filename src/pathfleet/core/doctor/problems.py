"""What is wrong now: the findings that need only reports and files. Every output filters and prints this one list."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import asdict, replace

from pathfleet.core.doctor.broken import Broken
from pathfleet.core.doctor.findings import SEVERITIES, Examined, Finding, Match, Rule, Severity, listed, subject_of
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.doctor.rules.now import together
from pathfleet.core.fabric.document import STORE_TITLE, CauseEntry
from pathfleet.core.fabric.users import used_by
from pathfleet.core.matrix.column import reported_users
from pathfleet.core.matrix.reason import shortened

Plugin = Literal["CRITICAL", "WARNING", "UNKNOWN", "OK"]

_PLUGIN: Final[Mapping[Severity, Plugin]] = {"error": "CRITICAL", "warning": "WARNING", "info": "OK"}


class Handling(Struct, frozen=True):
    """How all outputs treat the problems with one code. Everything that is None follows from the severity.

    `title` can name {luns} with their verbs {have} and {are}, {nodes}, {subject} and {seen}. `severity`: the highest
    outside of the doctor. `plugin`: the result of `status --one-line`. `delay`: the seconds before an alert. `cause`:
    whose cause is the same problem.
    """

    title: str = ""
    severity: Severity = "error"
    plugin: Plugin | None = None
    delay: int | None = None
    cause: Literal["node", "store"] | None = None


_SILENT: Final = Handling("{nodes} does not report", plugin="UNKNOWN", cause="node")

#: The codes of all problems, in their order within a severity. Only the doctor has other findings.
HANDLING: Final[Mapping[str, Handling]] = {
    "store-unavailable": Handling(STORE_TITLE, plugin="UNKNOWN", cause="store"),
    "no-quorum": Handling("The cluster store has no quorum", plugin="UNKNOWN", cause="store"),
    "duplicate-wwid": Handling("{luns} {have} the WWID of another LUN on {nodes}", delay=0),
    "maintenance-overdue": Handling(delay=0),
    "maintenance": Handling(),
    "part-down": Handling(),
    "lun-not-served": Handling(),
    "part-unsteady": Handling(delay=600),
    "part-slow": Handling(delay=300),
    "luns-failed": Handling("{luns} {have} no working path on {nodes}"),
    "luns-missing": Handling("{luns} {are} missing on {nodes}"),
    "last-report-failed": Handling("The last report of {nodes} had LUNs that it could not use"),
    "daemon-not-running": Handling("multipathd does not run on {nodes}", "warning", "WARNING", cause="node"),
    "daemon-cannot-tell": Handling("multipathd does not respond on {nodes}", "warning", "UNKNOWN", cause="node"),
    "luns-suspended": Handling("{luns} {are} suspended on {nodes}"),
    "luns-standby-only": Handling("{luns} {have} only standby paths on {nodes}"),
    "luns-degraded": Handling("{luns} {have} lost paths on {nodes}"),
    "luns-below-expected": Handling("{luns} {have} fewer paths than expected on {nodes}"),
    "nvme-controller-gone": Handling("{nodes} needs a new NVMe connect"),
    "luns-marginal": Handling("{luns} {have} marginal paths on {nodes}", delay=600),
    "luns-non-optimal": Handling("{luns} {are} not on the best paths on {nodes}", delay=3600),
    "luns-mixed-priorities": Handling("{luns} {have} mixed priorities in a path group on {nodes}", delay=3600),
    "luns-read-only": Handling("{luns} {are} read-only on {nodes}"),
    "unmanaged-map": Handling("{luns} {are} not managed by multipathd on {nodes}", plugin="WARNING"),
    "node-not-reporting": _SILENT,
    "report-stale": _SILENT,
    "node-unknown": replace(_SILENT, title="The state of {nodes} is unknown"),
    "own-clock-wrong": replace(_SILENT, title="The clock of {nodes} differs"),
    "state-unreadable": Handling("{nodes} cannot read its state files"),
    "report-unreadable": Handling("The report of {nodes} is invalid", plugin="UNKNOWN"),
    "luns-unknown": Handling("{luns} {are} in an unknown state on {nodes}", plugin="UNKNOWN"),
    "node-warning": Handling("{nodes} needs attention"),
    "cluster-warning": Handling("The cluster needs attention"),
    # nodes follow a resize or a rename one after the other
    "size-differs": Handling("{luns} {have} another size on {nodes}", plugin="WARNING", delay=600),
    "alias-differs": Handling("{luns} {have} different names on {nodes}", delay=600),
    "alias-conflict": Handling("{luns} {have} the name of another LUN on {nodes}", plugin="WARNING"),
    "nvme-host-nqn-shared": Handling("{nodes} have the same host NQN"),
    "config-not-applied": Handling("{nodes} has not applied the cluster configuration", plugin="WARNING"),
    "executor-not-running": Handling("The executor of {nodes} has stopped"),
    "configuration-problem": Handling("{subject} has invalid lines", plugin="WARNING"),
    "store-file-damaged": Handling("A file of the cluster store is damaged", plugin="WARNING"),
    "storage-lun-not-configured": Handling("{luns} of a storage {are} not on the allowlist", plugin="WARNING"),
    "storage-type-unknown": Handling("Proxmox VE does not support the storage {subject}", plugin="WARNING"),
    "storage-names-unknown-node": Handling("Storage {subject} names an unknown node"),
    "lun-names-unknown-node": Handling("{luns} {are} expected on an unknown node"),
    "certificate-expires": Handling("A certificate of {nodes} is about to expire"),
    "rollout": Handling("Rollout: {seen}", plugin="WARNING"),
    "single-domain": Handling("{luns} {have} all paths through one port on {nodes}", "info"),
    "node-without-agent": Handling("Only Proxmox VE reports {nodes}"),
    "check-failed": Handling("pathfleet cannot check everything", plugin="UNKNOWN"),
}


class Concerned(Struct, frozen=True):
    """Each of these LUNs on each of these nodes, for one reason."""

    nodes: tuple[str, ...]
    luns: tuple[str, ...]
    reason: str


class ClusterProblem(Finding, frozen=True, kw_only=True, rename="kebab"):
    """A finding about the present. Its `id` stays while it lasts. All LUNs with one code are one problem.

    `detail` continues the `title`. `plugin`: what `status --one-line` makes of it. `cause`: the id of the cause that
    it is. `since`: epoch seconds, null if unknown. `settled`: only a further failure can change it.
    """

    id: str
    title: str
    detail: str
    plugin: Plugin
    cells: tuple[Concerned, ...] = ()
    cause: str | None = None
    since: int | None = None
    settled: bool = True
    mute: Mute | None = None

    @property
    def luns(self) -> tuple[str, ...]:
        """The WWIDs of all its cells."""
        return tuple(sorted({wwid for each in self.cells for wwid in each.luns}))


#: The API has another schema of this name: an invalid line of a file.
Problem = ClusterProblem


def problems(examined: Examined) -> tuple[Problem, ...]:
    """Return all problems, the worst first."""
    found: list[Problem] = []
    causes, aliases = {subject_of(cause): cause for cause in examined.causes}, examined.aliases()
    for code in HANDLING:
        try:
            found += [_problem(BY_CODE[code], each, causes, aliases) for each in _matches(BY_CODE[code], examined)]
        except Exception as error:  # noqa: BLE001 - a defect in one rule must not hide other problems
            examined = replace(examined, defects=(*examined.defects, f"rule {code}: {error!r}"))
    found = [replace(each, detail=each.detail + in_use(each, examined)) for each in found]
    return tuple(sorted(found, key=lambda each: SEVERITIES.index(each.severity)))


def in_use(problem: Problem, examined: Examined, wwid: str | None = None) -> str:
    """Return a clause with the users of a problem's LUNs, or of one of them. A cause names its users itself."""
    if not problem.code.startswith("luns-"):
        return ""
    cells = (each for each in problem.cells if wwid is None or wwid in each.luns)
    places = ((node, [wwid] if wwid else each.luns) for each in cells for node in each.nodes)
    return used_by(places, reported_users(examined.columns.values()))


def title(code: str, names: Sequence[str], nodes: Iterable[str], subject: str = "", seen: str = "") -> str:
    """Return the title of a problem of the LUNs with these names."""
    luns, have, are = (
        (f"LUN {listed(names)}", "has", "is") if len(names) == 1 else (f"{len(names)} LUNs", "have", "are")
    )
    return HANDLING[code].title.format(luns=luns, have=have, are=are, nodes=listed(nodes), subject=subject, seen=seen)


def _matches(rule: Rule, examined: Examined) -> Iterator[Match]:
    """Yield the matches of a rule. Those about single LUNs become one for each mute."""
    alone: dict[Mute | None, list[Match]] = {}
    for match in rule.matches(examined):
        if match.kind == "lun" and not match.broken:
            alone.setdefault(match.mute, []).append(match)
        else:
            yield match
    for mute, matches in alone.items():
        cells = [
            Broken(rule.code, each.subject, node, each.detail or each.seen, each.seen)
            for each in matches
            for node in each.nodes or examined.nodes
        ]
        yield from together(cells, examined, mute) if matches[1:] else [replace(matches[0], broken=tuple(cells))]


def _problem(rule: Rule, match: Match, causes: dict[str, CauseEntry], aliases: Mapping[str, str]) -> Problem:
    """Return the problem of a match. It takes its cause out of `causes`."""
    handling, finding = HANDLING[rule.code], rule.finding(match, aliases)
    severity = max(finding.severity, handling.severity, key=SEVERITIES.index)
    names = [aliases.get(wwid, wwid) for wwid in {each.wwid for each in match.broken}]
    of_luns = f":muted:{match.mute.subject or ''}" if match.mute else ""
    found = Problem(
        **asdict(replace(finding, severity=severity)),
        id=rule.code + (of_luns if match.broken else f":{finding.subject}"),
        title=match.title or title(rule.code, names, finding.nodes, finding.subject, finding.seen),
        detail=finding.meaning if "{seen}" in handling.title else shortened(match.detail or match.seen, 600),
        plugin="OK" if match.is_planned else handling.plugin or _PLUGIN[severity],
        cells=_cells(match.broken),
        since=min((each.since for each in match.broken if each.since), default=None),
        mute=match.mute and replace(match.mute, affected=()),
    )
    ids = {"store": ["store"], "node": [f"daemon:{match.subject}", f"report:{match.subject}"], None: []}
    same = [match.subject] if match.kind == "cause" else ids[handling.cause]
    cause = next((causes.pop(name) for name in same if name in causes), None)
    if cause is None:
        return found
    cells = tuple(Concerned(each.nodes, each.luns, each.effect) for each in cause.cells)
    found = replace(found, id=cause.id, cause=cause.id, title=cause.title, since=cause.since, settled=cause.settled)
    return replace(found, cells=cells, detail=cause.effect, remedy=cause.remedy)


def _cells(broken: Iterable[Broken]) -> tuple[Concerned, ...]:
    nodes: dict[tuple[str, str], list[str]] = {}
    for each in broken:
        nodes.setdefault((each.wwid, each.common_reason), []).append(each.node)
    luns: dict[tuple[tuple[str, ...], str], list[str]] = {}
    for (wwid, reason), of in sorted(nodes.items()):
        luns.setdefault((tuple(of), reason), []).append(wwid)
    return tuple(Concerned(of, tuple(wwids), reason) for (of, reason), wwids in luns.items())
