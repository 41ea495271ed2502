"""The state of a cluster from its members, node values and files: the matrix, the causes and the problems.

It needs no store and no clock. `cluster/view/live.py` feeds it from a store, and an audit from captures.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from copy import copy
from typing import ClassVar, Final

from msgspec import Struct
from msgspec.structs import asdict, replace

from pathfleet.core.doctor.diagnosis import in_turn, joined_matches, judged, unchecked
from pathfleet.core.doctor.findings import Examined, Rule
from pathfleet.core.doctor.harm import harm
from pathfleet.core.doctor.impacts import impacts
from pathfleet.core.doctor.problems.assembly import ForAlerts, for_alerts, id_of, joined, problem_of
from pathfleet.core.doctor.problems.examined import Captured, Noticed
from pathfleet.core.doctor.problems.outputs import Harm, Problem, ProblemImpact, Unchecked
from pathfleet.core.doctor.rules.failed_io import marked_failures
from pathfleet.core.fabric import windows
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.maps.health import Flag
from pathfleet.core.matrix import column
from pathfleet.core.matrix.causes import CausesDocument, without_io
from pathfleet.core.matrix.change import CausesChange, CellChange, LunChange, Matrix, WarningsChange
from pathfleet.core.matrix.change import Change as MatrixChange
from pathfleet.core.matrix.column import Column, Published, WrongClock
from pathfleet.core.matrix.matrix import State
from pathfleet.core.report import notes, proxmox, report
from pathfleet.core.report.log_events import LogEvent
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.view.cluster_files import ClusterFiles
from pathfleet.core.view.forgotten import is_forgotten
from pathfleet.core.view.status import Status
from pathfleet.core.wire.reasons import NodeDoubt
from pathfleet.core.wire.wire import REFRESH, STALE

Values = Mapping[str, Mapping[str, bytes]]

#: Nodes apply a new configuration within this time.
ROLLOUT_SECONDS: Final = 600
#: Without a change, the rules run again after this time, because some depend on the time.
_EXAMINED_SECONDS: Final = 10
#: Advice about many cells is renewed less often: one second later for each this many of them.
#: While only the time changes, it stays for at least `REFRESH`.
_ADVISED_CELLS: Final = 100
_ADVISED_SECONDS: Final = 600
#: Messages that go on are news once in this time, and when their count doubles. The history writes all news.
_REPEATED_SECONDS: Final = 300
__all__ = ["WrongClock", "wrong_clock"]

#: The last values of nodes with equal clocks are at most this far apart.
_SPREAD = REFRESH + 30


class ProblemsChange(Struct, frozen=True):
    """All problems with their harm, all advice and what is not examined, after one of them changed."""

    kind: ClassVar = "problems"
    problems: tuple[Problem, ...]
    advice: tuple[Problem, ...] = ()
    unexamined: tuple[Unchecked, ...] = ()
    harm: tuple[Harm, ...] = ()
    impacts: tuple[ProblemImpact, ...] = ()


Change = MatrixChange | ProblemsChange


class Source(Struct, frozen=True):
    """The state of the store that has the values. `troubles`: why they may be out of date.

    `unaccepted`: a node whose values it is known to reject. `is_complete`: everything has been read once, so what
    changes from now on has a start time. `proxmox_configures`: Proxmox VE configures multipath, whatever nodes report.
    `damaged`: its files that cannot be decoded. `failing_routes`: those that alerts do not reach, with the reason.
    `own_values`: the current values of the view's own node, which count instead of the stored ones.
    """

    troubles: tuple[str, ...] = ()
    quorate: bool = True
    unaccepted: str | None = None
    is_complete: bool = True
    on_proxmox: bool = False
    proxmox_configures: bool = False
    damaged: tuple[str, ...] = ()
    failing_routes: tuple[tuple[str, str], ...] = ()
    own_values: Mapping[str, bytes] | None = None
    #: The platform has the configurations of guests.
    has_guests: bool = False
    #: It is known to have no notification target.
    lacks_routes: bool = False
    #: It is not read at all, so the view has only `own_values` and the last known files.
    is_unread: bool = False
    #: The nodes in the maintenance mode of Proxmox VE's HA manager.
    in_ha_maintenance: frozenset[str] = frozenset()


class View:
    """A cluster. Give it what changed with `take`, `take_files`, `online` and `source`, then call `update`.

    `online` has all members, each with None if its state is unknown. A node in `captured` is judged at that time
    (epoch seconds), so its values never become stale. `followed` is the status of a view that has watched the same
    cluster for longer: its causes count, and what it knows about the store and a rollout. `own` is the node whose
    clock gives the time. `captures` has the nodes of an audit. `forgotten` has the members whose agent was removed,
    as `online` does.
    """

    def __init__(self, own: str | None = None) -> None:
        self._own = own
        self._clock: WrongClock | None = None
        self.online: Mapping[str, bool | None] = {}
        self.forgotten: Mapping[str, bool | None] = {}
        self.source = Source()
        self.captured: Mapping[str, int] = {}
        self.captures: Mapping[str, Captured] | None = None
        self.followed: Status | None = None
        self.matrix = Matrix()
        self.fabric = Fabric()
        self.files = ClusterFiles()
        self.noticed = Noticed()
        self._published: dict[str, Published] = {}
        self._own_published: Published | None = None
        self._changes: list[MatrixChange] = []
        self._warnings: tuple[str, ...] = ()
        self._rolls_until = 0.0
        self._problems = ProblemsChange(())
        self._for_alerts: Mapping[str, ForAlerts] = {}
        #: The last results of the rules for advice, what they were for, and the times at which they may stay.
        self._advice: tuple[tuple[Problem, ...], object, range] = (), None, range(0)
        self._advised_on = Examined(0)
        self._problems_for: object = None
        self._told = ProblemsChange(())
        self._pinned: Examined | None = None

    def copy(self) -> View:
        """Return a view that can be updated while this one is read."""
        other, noticed = copy(self), self.noticed
        cells = {node: dict(of_node) for node, of_node in noticed.cells.items()}
        other.noticed = Noticed(
            cells, {*noticed.disputed}, dict(noticed.aliases), {*noticed.luns}, noticed.partly_named
        )
        other.matrix, other.fabric, other.files = self.matrix.copy(), copy(self.fabric), copy(self.files)
        other._published, other._changes, other._pinned = dict(self._published), [*self._changes], None  # noqa: SLF001
        return other

    def pin(self, now: float) -> None:
        """Keep causes and problems as they are at `now`, so that readers compute nothing. Only a `copy` goes on."""
        self._pinned, self.fabric.pinned_at = self.examined(now), now

    def take(self, values: Values, *, whole: bool = True) -> list[str]:
        """Take all values of these nodes. Unless `whole`, skip and return the nodes that are writing their reports."""
        torn = []
        for node, of_node in values.items():
            published = _read(of_node, self._published.get(node))
            if published.torn and not whole:
                torn.append(node)
            elif of_node:
                before = self._published.get(node, _NOTHING)
                if _beside_matrix(published) != _beside_matrix(before):
                    self._problems_for = None
                self._published[node] = published
            else:
                self._published.pop(node, None)
        return torn

    def take_files(self, files: Mapping[str, bytes], now: float) -> None:
        """Take all of `cluster_files.FILES` that exist."""
        digest, self._problems_for = self.files.digest, None
        self.fabric.note(files.get(notes.FILE))
        self._changes += self.matrix.name(self.fabric.stored_notes.lun_names)
        self.fabric.plan(files.get(windows.FILE))
        self._changes += self.matrix.expect(self.files.take(files))
        of_lvm = (storage for storage in self.files.storages.storages.values() if storage.kind == "lvm")
        storage_of = {storage.vgname: storage.id for storage in of_lvm if storage.vgname and not storage.disabled}
        self._changes += self.matrix.describe(self.fabric.stored_notes, storage_of)
        self.fabric.last_users = self.files.last_users
        if digest not in ("", self.files.digest):
            self._rolls_until = now + ROLLOUT_SECONDS

    def update(self, now: float, nodes: Iterable[str] | None = None) -> list[Change]:
        """Judge all nodes at `now`, or only these `nodes`. Return the changes of matrix and causes."""
        if (gone := self._forgotten()) != self.forgotten:
            self.forgotten, self._problems_for, nodes = gone, None, None
        unseen = {node for node, online in gone.items() if not (online and self._published_by(node).proxmox)}
        known, columns = {*self.online, *self._published} - unseen, self.matrix.columns
        judged = [self._column(node, int(now)) for node in sorted(known if nodes is None else known & {*nodes})]
        clock = wrong_clock(self._own, {**columns, **{each.node: each for each in judged}}.values(), int(now))
        if clock != self._clock:
            self._clock = clock
            judged = [self._column(node, int(now)) for node in sorted(known)]
        changes, self._changes = self._changes, []
        changes += self.matrix.place(*(each for each in judged if each is not columns.get(each.node)))
        changes += self.matrix.drop(*sorted(columns.keys() - known))
        if (expected := self.files.follow(columns.values())) is not None:
            changes += self.matrix.expect(expected)
        is_lost = bool(self.source.troubles) or not self.source.quorate
        self.fabric.forgotten, self.fabric.expectations = gone, self.matrix.expectations
        self.fabric.storages = self.files.storages
        self.fabric.labels = self.matrix.labels
        self.fabric.is_alone, self.fabric.expects_guests = self.source.own_values is not None, self.source.has_guests
        self.fabric.only_node = self._own if self.source.is_unread else None
        of_san = {node: each for node, each in columns.items() if node not in gone} if gone else columns
        began, ended = self.fabric.follow(of_san, now, is_first=not self.source.is_complete, is_store_lost=is_lost)
        changes += [CausesChange(began, ended)] if began or ended else []
        before, self._warnings = self._warnings, (*self.source.troubles, *self.files.problems)
        changes += [WarningsChange(self._warnings)] if self._warnings != before else []
        for change in changes:
            self._notice(change)
        if self.matrix.partly_named != self.noticed.partly_named:
            self.noticed = replace(self.noticed, partly_named=frozenset(self.matrix.partly_named))
            self._problems_for = None
        return [*changes]

    def _forgotten(self) -> dict[str, bool | None]:
        nodes = self.files.forgotten if self.source.on_proxmox else {}  # other stores remove the node
        infos = {node: self._published.get(node, _NOTHING).info for node in nodes if node in self.online}
        return {
            node: self.online[node]
            for node, info in infos.items()
            if is_forgotten(node, nodes, info.time if info else 0)
        }

    def _published_by(self, node: str) -> Published:
        """Return the values of a node. Of a forgotten one, only those of Proxmox VE count."""
        found = self._published.get(node, _NOTHING)
        if node not in self.forgotten:
            return found
        values = {key: each for key, each in found.values.items() if key == report.KEY and found.proxmox}
        theirs, before = Published(proxmox=found.proxmox, values=values), self.matrix.columns.get(node)
        return before.published if before and before.published == theirs else theirs

    def _column(self, node: str, now: int) -> Column:
        online, published = self.online.get(node, False), self._published_by(node)
        if node == self._own and self.source.own_values is not None:
            online, published = True, self._with_own_values(published, self.source.own_values)
        elif node == self.source.unaccepted:
            published = published.doubted(NodeDoubt("unaccepted"))
        before, now = self.matrix.columns.get(node), self.captured.get(node, now)
        if before and before.online == online and before.published is published:
            return column.again(before, now, self._clock)
        return column.judge(node, online, published, now, self._clock)

    def _with_own_values(self, stored: Published, values: Mapping[str, bytes]) -> Published:
        """Return the current values of this node, with the stored ones that do not come from its maps."""
        if self._own_published is None or self._own_published.values is not values:
            own = _read(values, None)
            self._own_published = replace(
                own,
                examination=own.examination or stored.examination,
                applied=stored.applied,
                stored_at=stored.info.time if stored.info else None,
                boot=stored.boot,
                proxmox=stored.proxmox,
            )
        return self._own_published

    def _notice(self, change: MatrixChange) -> None:
        self._problems_for = None
        if isinstance(change, CellChange):
            cells = self.noticed.cells.setdefault(change.node, {})
            cells.pop(change.wwid, None)
            if change.cell and (
                change.cell.state is not State.OPTIMAL or change.cell.flags or change.cell.paths_total == 1
            ):
                cells[change.wwid] = change.cell
        elif isinstance(change, LunChange):
            self.noticed.aliases.pop(change.wwid, None)
            self.noticed.disputed.discard(change.wwid)
            (self.noticed.luns.add if change.lun else self.noticed.luns.discard)(change.wwid)
            if change.lun and change.lun.alias:
                self.noticed.aliases[change.wwid] = change.lun.alias
            if change.lun and change.lun.warnings:
                self.noticed.disputed.add(change.wwid)

    def has_lost_luns(self, now: float) -> bool:
        """Return whether a node may be unable to use a LUN, so that its stopped guests matter."""
        cells = (cell for of_node in self.noticed.cells.values() for cell in of_node.values())
        causes = self.fabric.causes(now).causes
        if any(cause.severity == "error" or without_io(cause.cells) for cause in causes):
            return True
        examinations = (published.examination for published in self._published.values())
        if any(match.severity == "error" for found in examinations if found for match in found.matches):
            return True
        return any(cell.state in (State.FAILED, State.MISSING) or Flag.SUSPENDED in cell.flags for cell in cells)

    def examined(self, now: float) -> Examined:
        """Return everything that rules can examine without the facts that only nodes have."""
        if self._pinned:
            return self._pinned
        columns, files, source = dict(self.matrix.columns), self.files, self.source
        values = {node: each.published.values for node, each in columns.items()}
        proxmox_configures = source.proxmox_configures or bool(proxmox.active_on(values))
        told = {each.code: each.seen for each in self.followed.problems} if self.followed else {}
        mutes = (each for each in files.mutes if now < each.until)
        # an executor reports the applied configuration only through the store
        is_digest_unknown = proxmox_configures or (source.is_unread and files.digest is not None)
        return Examined(
            int(now),
            columns,
            (self.followed or self.fabric.causes(now)).causes,
            configuration=files.configuration,
            overrides=files.overrides,
            digest="" if is_digest_unknown else files.digest,
            quorate=source.quorate,
            on_proxmox=source.on_proxmox,
            proxmox_configures=proxmox_configures,
            storages=files.storages,
            expectations=self.matrix.expectations,
            store_trouble="; ".join(source.troubles) or told.get("store-unavailable"),
            mutes=tuple(sorted(mutes, key=lambda each: (each.accepted is None, -each.until))),
            is_rolling=now < self._rolls_until or "rollout" in told,
            captured=self.captured,
            damaged=source.damaged,
            failing_routes=source.failing_routes,
            lacks_routes=source.lacks_routes,
            defects=(files.defect,) if files.defect else (),
            warnings=tuple(filter(None, (self.fabric.trouble, self.fabric.windows_trouble))),
            planned=self.fabric.rechecked,
            weaknesses=self.fabric.weaknesses,
            last_faults=self.fabric.last_faults,
            captures=self.captures,
            forgotten=tuple(sorted(self.forgotten)),
            blocking=self.fabric.blocking,
            named_by_guests=frozenset(self.fabric.stopped.lun_names if self.fabric.stopped else ()),
            guests=self.fabric.stopped,
            notes=self.fabric.stored_notes,
            runs=files.runs,
            lun_labels=self.matrix.labels,
            is_partial=self.fabric.is_partial,
            find_arrays=self.fabric.lun_arrays,
            went_down=self.fabric.went_down,
            is_store_unread=source.is_unread,
        )

    def problems(self, now: float) -> tuple[Problem, ...]:
        """Return the problems to monitor as of the last `update`, the worst first."""
        return tuple(problem for problem in self.findings(now).problems if problem.is_monitored)

    def for_alerts(self, now: float) -> Mapping[str, ForAlerts]:
        """Return by id what alerts need besides the `problems`."""
        self.problems(now)
        return self._for_alerts

    def findings(self, now: float) -> ProblemsChange:
        """Return the problems with their harm, the advice and what is not examined, as `status` has them."""
        return self._problems_of(self.examined(now))

    def current_advice(self, rule: Rule, now: float) -> tuple[Problem, ...]:
        """Return the advice of one rule. That in `findings` can be minutes old."""
        examined = replace(self.examined(now), noticed=self.noticed)
        matches = joined(((rule, match) for match in rule.matches(examined)), examined)
        return in_turn(problem_of(rule, match, examined) for _rule, match in matches)

    def causes(self, now: float) -> CausesDocument:
        """Return the causes, together with the errors that the states of paths do not show."""
        critical = (problem for problem in self.findings(now).problems if problem.plugin == "CRITICAL")
        failures = marked_failures(self.matrix.columns, self.files.mutes, now)
        return replace(
            self.fabric.causes(now),
            other_errors=tuple(problem.title for problem in critical if not problem.cause),
            io_errors=tuple(in_order(node for node, failure in failures.items() if not failure.lost_paths)),
        )

    def known_luns(self) -> list[tuple[str, str | None]]:
        """Return each LUN with the names of its maps, and with its alias unless a map has that name."""
        maps = self.matrix.known()
        wwids, taken = {wwid for wwid, _ in maps}, {name for _, name in maps}
        aliases = self.files.configuration.aliases.items()
        return [*maps, *((wwid, alias) for wwid, alias in aliases if wwid in wwids and alias not in taken)]

    def _problems_of(self, examined: Examined) -> ProblemsChange:
        period = examined.now // _EXAMINED_SECONDS
        key = (
            period,
            examined.causes,
            examined.mutes,
            examined.planned,
            examined.rebooting,
            examined.weaknesses,
            examined.last_faults,
            self.source,
            self.followed,
            self.fabric.stopped,
        )
        if key != self._problems_for:
            examined = replace(examined, noticed=self.noticed)
            matches = joined_matches(examined)
            self._for_alerts = {id_of(rule, match): for_alerts(rule, match, examined) for rule, match in matches}
            made = [problem_of(rule, match, examined) for rule, match in matches]
            both = in_turn((*made, *self._advised(examined)))
            found, advice = (tuple(each for each in both if each.advice == kind) for kind in (False, True))
            total = harm(found, examined)
            self._problems = ProblemsChange(found, advice, unchecked(examined), total, impacts(found, total, examined))
            self._problems_for = key
        return self._problems

    def _advised(self, examined: Examined) -> tuple[Problem, ...]:
        found, before, valid_times = self._advice
        is_due = examined.now not in valid_times
        if is_due and valid_times and examined.now - valid_times.start in range(REFRESH):
            is_due = replace(examined, now=valid_times.start) != self._advised_on
        if is_due or _advice_inputs(examined, found) != before:
            self._advised_on = replace(examined)  # without its cached properties
            found = judged(examined, is_advice=True)
            cells = sum(len(each.nodes) * len(each.luns) for problem in found for each in problem.cells)
            seconds = min(cells // _ADVISED_CELLS, _ADVISED_SECONDS)
            self._advice = found, _advice_inputs(examined, found), range(examined.now, examined.now + seconds)
        return found

    def news(self, now: float) -> list[Change]:
        """Return the problems if they changed since the last call. A new age in their evidence is no change."""
        found, before = self._problems_of(self.examined(now)), self._told
        self._told = replace(found, problems=_ageless(found.problems), advice=_ageless(found.advice))
        return [found] if self._told != before else []

    def status(self, now: float) -> Status:
        """Return matrix, causes and problems as of the last `update`."""
        found, examined = self.matrix.document(int(now)), self.examined(now)
        name = self.fabric.own_names.get(notes.CLUSTER)
        nodes = [replace(row, ha_maintenance=row.node in self.source.in_ha_maintenance) for row in found.nodes]
        return Status(
            found.luns, nodes, self._warnings, examined.causes, name=name, **asdict(self._problems_of(examined))
        )


def _beside_matrix(published: Published) -> tuple[object, ...]:
    """Return the values that change problems, but no cell."""
    guest_states = published.users and published.users.states
    return published.examination, published.failed_io, published.log, published.contents, guest_states


def _ageless(found: Iterable[Problem]) -> tuple[Problem, ...]:
    rounded = (replace(problem, events=tuple(map(_rounded, problem.events))) for problem in found)
    return tuple(problem if _is_ageless(problem) else replace(problem, seen="", detail="") for problem in rounded)


def _rounded(event: LogEvent) -> LogEvent:
    return replace(event, count=event.count.bit_length(), last=(event.last or 0) // _REPEATED_SECONDS)


def _is_ageless(problem: Problem) -> bool:
    return problem.kind == "cause" or problem.code.startswith("maintenance")


_NOTHING: Final = Published()


def _read(values: Mapping[str, bytes], before: Published | None) -> Published:
    try:
        return column.read(values, before)
    except Exception as error:  # noqa: BLE001 - a defect here must not affect the columns of other nodes
        doubt = NodeDoubt("error", f"cannot read its values because of a defect in pathfleet: {error!r}")
        return Published(values=values).doubted(doubt)


def _advice_inputs(examined: Examined, advice: tuple[Problem, ...]) -> tuple[object, ...]:
    """Return what outdates advice at once. A failed path does so only if it changes a precondition."""
    from pathfleet.core.doctor.problems.preconditions import Scope  # noqa: PLC0415 - `status` only prints problems

    preconditions = []
    for problem in advice:
        luns = (problem.subject,) if problem.kind == "lun" else ()
        preconditions.append(Scope(examined, problem.nodes, luns).preconditions(problem.remedy))
    return examined.mutes, examined.configuration, examined.overrides, preconditions


def wrong_clock(own: str | None, columns: Iterable[Column], now: int) -> WrongClock | None:
    """Return the clock of the node `own` if most online nodes agree on another time, else None.

    Then this clock is wrong, instead of the reports of all others.
    """
    times = {
        column.node: time
        for column in columns
        if column.online and (time := max(column.spoke_at or 0, _introduced_at(column)))
    }
    if own is None or own not in times or abs(now - times[own]) > STALE:
        return None
    middle = sorted(times.values())[len(times) // 2]
    others = [time for time in times.values() if abs(time - middle) <= _SPREAD and abs(now - time) > STALE]
    return WrongClock(own, now > middle) if 2 * len(others) > len(times) else None


def _introduced_at(column: Column) -> int:
    return column.published.info.time if column.published.info else 0
