"""The state of a cluster from its members, node values and files: the matrix, the causes and the problems.

It needs no store and no clock. `cluster/view/live.py` feeds it from a store, and an audit from captures.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from copy import copy
from typing import Final

from msgspec.structs import asdict, replace

from pathfleet.core.doctor.diagnosis import in_turn
from pathfleet.core.doctor.findings import Examined, Rule
from pathfleet.core.doctor.problems.assembly import ForAlerts, joined, problem_of
from pathfleet.core.doctor.problems.examined import Captured, Noticed, RouteTroubles
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules.failed_io import marked_failures
from pathfleet.core.fabric import windows
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.state.inputs import SanInputs
from pathfleet.core.maps.health import Flag
from pathfleet.core.matrix import column
from pathfleet.core.matrix.causes import CausesDocument, without_io
from pathfleet.core.matrix.change import CausesChange, CellChange, LunChange, Matrix, WarningsChange
from pathfleet.core.matrix.change import Change as MatrixChange
from pathfleet.core.matrix.clock import wrong_clock
from pathfleet.core.matrix.column import Column, Published, WrongClock
from pathfleet.core.matrix.matrix import State
from pathfleet.core.report import notes, proxmox, report
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.view.cluster_files import ClusterFiles
from pathfleet.core.view.forgotten import is_forgotten
from pathfleet.core.view.problem_cache import ProblemCache, ProblemsChange, ViewInputs
from pathfleet.core.view.source import Source
from pathfleet.core.view.status import Status
from pathfleet.core.wire.reasons import NodeDoubt

__all__ = ["ROLLOUT_SECONDS", "Change", "ProblemsChange", "Source", "Values", "View"]

Values = Mapping[str, Mapping[str, bytes]]

#: Nodes apply a new configuration within this time.
ROLLOUT_SECONDS: Final = 600


Change = MatrixChange | ProblemsChange


class View:
    """A cluster. Give it what changed with `take`, `take_files`, `online` and `source`, then call `update`.

    It changes in place, as its `matrix` and `fabric` do, because building them again is too slow for a large
    cluster. To update it while others read it, update a `copy`.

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
        self._problems = ProblemCache()
        #: The counters that `ViewInputs` describes.
        self._file_readings = 0
        self._matrix_changes = 0
        self._value_changes = 0
        self._pinned: Examined | None = None

    def copy(self) -> View:
        """Return a view that can be updated while this one is read."""
        other = copy(self)
        other.noticed = replace(
            self.noticed,
            cells={node: dict(cells) for node, cells in self.noticed.cells.items()},
            disputed=set(self.noticed.disputed),
            aliases=dict(self.noticed.aliases),
            luns=set(self.noticed.luns),
        )
        other.matrix = self.matrix.copy()
        other.fabric = copy(self.fabric)
        other.files = copy(self.files)
        other._published = dict(self._published)  # noqa: SLF001
        other._changes = list(self._changes)  # noqa: SLF001
        other._problems = copy(self._problems)  # noqa: SLF001
        other._pinned = None  # noqa: SLF001
        return other

    def pin(self, now: float) -> None:
        """Keep causes and problems as they are at `now`, so that readers compute nothing. Only a `copy` goes on."""
        self._pinned = self.examined(now)
        self.fabric.pin(now)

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
                    self._value_changes += 1
                self._published[node] = published
            else:
                self._published.pop(node, None)
        return torn

    def take_files(self, files: Mapping[str, bytes], now: float) -> None:
        """Take all of `cluster_files.FILES` that exist."""
        digest_before = self.files.digest
        self._file_readings += 1
        self.fabric.note(files.get(notes.FILE))
        self._changes += self.matrix.name(self.fabric.stored_notes.lun_names)
        self.fabric.plan(files.get(windows.FILE))
        self._changes += self.matrix.expect(self.files.take(files))
        of_lvm = (storage for storage in self.files.storages.storages.values() if storage.kind == "lvm")
        storage_of = {storage.vgname: storage.id for storage in of_lvm if storage.vgname and not storage.disabled}
        self._changes += self.matrix.describe(self.fabric.stored_notes, storage_of)
        if digest_before not in ("", self.files.digest):
            self._rolls_until = now + ROLLOUT_SECONDS

    def update(self, now: float, nodes: Iterable[str] | None = None) -> list[Change]:
        """Judge all nodes at `now`, or only these `nodes`. Return the changes of matrix and causes."""
        forgotten = self._forgotten()
        if forgotten != self.forgotten:
            nodes = None  # a node that is forgotten, or no longer, gets another column without new values
        self.forgotten = forgotten
        changes = self._update_matrix(int(now), nodes)
        changes += self._update_causes(now)
        changes += self._update_warnings()
        self._matrix_changes += len(changes)
        for change in changes:
            self._notice(change)
        if self.matrix.partly_named != self.noticed.partly_named:
            self.noticed = replace(self.noticed, partly_named=frozenset(self.matrix.partly_named))
        return [*changes]

    def _update_matrix(self, now: int, nodes: Iterable[str] | None) -> list[MatrixChange]:
        """Bring columns and expected LUNs up to date. The changes begin with those that `take_files` has made."""
        shown = self._shown_nodes()
        columns = self.matrix.columns
        to_judge = shown if nodes is None else shown.intersection(nodes)
        judged = {node: self._column(node, now) for node in sorted(to_judge)}
        clock = wrong_clock(self._own, {**columns, **judged}.values(), now)
        if clock != self._clock:  # each column has the clock
            self._clock = clock
            judged = {node: self._column(node, now) for node in sorted(shown)}

        changes = self._changes
        self._changes = []
        changes += self.matrix.place(*(new for node, new in judged.items() if new is not columns.get(node)))
        changes += self.matrix.drop(*sorted(columns.keys() - shown))
        if (expected := self.files.follow(columns.values())) is not None:
            changes += self.matrix.expect(expected)
        return changes

    def _shown_nodes(self) -> set[str]:
        """Return the nodes that get a column. A forgotten one gets it only while Proxmox VE reports its LUNs."""
        shown = {*self.online, *self._published}
        for node, is_online in self.forgotten.items():
            if not (is_online and self._published_by(node).proxmox):
                shown.discard(node)
        return shown

    def _update_causes(self, now: float) -> list[CausesChange]:
        columns = self.matrix.columns
        if self.forgotten:
            columns = {node: columns[node] for node in columns if node not in self.forgotten}
        source = self.source
        inputs = SanInputs(
            is_first=not source.is_complete,
            is_store_lost=bool(source.troubles) or not source.quorate,
            forgotten=self.forgotten,
            last_users=self.files.last_users,
            expectations=self.matrix.expectations,
            storages=self.files.storages,
            labels=self.matrix.labels,
            is_alone=source.own_values is not None,
            only_node=self._own if source.is_unread else None,
            expects_guests=source.has_guests,
        )
        began, ended = self.fabric.follow(columns, now, inputs)
        return [CausesChange(began, ended)] if began or ended else []

    def _update_warnings(self) -> list[WarningsChange]:
        before = self._warnings
        self._warnings = (*self.source.troubles, *self.files.problems)
        return [WarningsChange(self._warnings)] if self._warnings != before else []

    def _forgotten(self) -> dict[str, bool | None]:
        """Return the members whose agent was removed and has not reported since, each with whether it is online."""
        if not self.source.on_proxmox:
            return {}  # other stores remove the node
        forgotten = {}
        for node in self.files.forgotten:
            info = self._published.get(node, _NOTHING).info
            if node in self.online and is_forgotten(node, self.files.forgotten, info.time if info else 0):
                forgotten[node] = self.online[node]
        return forgotten

    def _published_by(self, node: str) -> Published:
        """Return the values of a node. Of a forgotten one, only those of Proxmox VE count."""
        published = self._published.get(node, _NOTHING)
        if node not in self.forgotten:
            return published
        values = {key: value for key, value in published.values.items() if key == report.KEY and published.proxmox}
        of_proxmox = Published(proxmox=published.proxmox, values=values)
        before = self.matrix.columns.get(node)
        # `_column` compares by identity
        return before.published if before and before.published == of_proxmox else of_proxmox

    def _column(self, node: str, now: int) -> Column:
        """Return the column of a node. It is that of the matrix if neither its values nor their age make it differ."""
        online = self.online.get(node, False)
        published = self._published_by(node)
        if node == self._own and self.source.own_values is not None:
            online = True
            published = self._with_own_values(published, self.source.own_values)
        elif node == self.source.unaccepted:
            published = published.doubted(NodeDoubt("unaccepted"))
        now = self.captured.get(node, now)
        before = self.matrix.columns.get(node)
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
        """Keep `noticed` in step with one change of the matrix."""
        noticed = self.noticed
        if isinstance(change, CellChange):
            cells = noticed.cells.setdefault(change.node, {})
            cells.pop(change.wwid, None)
            cell = change.cell
            if cell and (cell.state is not State.OPTIMAL or cell.flags or cell.paths_total == 1):
                cells[change.wwid] = cell
        elif isinstance(change, LunChange):
            noticed.aliases.pop(change.wwid, None)
            noticed.disputed.discard(change.wwid)
            if change.lun is None:
                noticed.luns.discard(change.wwid)
                return
            noticed.luns.add(change.wwid)
            if change.lun.alias:
                noticed.aliases[change.wwid] = change.lun.alias
            if change.lun.warnings:
                noticed.disputed.add(change.wwid)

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
        columns = dict(self.matrix.columns)
        files = self.files
        source = self.source
        values = {node: columns[node].published.values for node in columns}
        proxmox_configures = source.proxmox_configures or bool(proxmox.active_on(values))
        # an executor reports the applied configuration only through the store
        is_digest_unknown = proxmox_configures or (source.is_unread and files.digest is not None)
        mutes = (mute for mute in files.mutes if now < mute.until)
        # a view that has watched for longer has seen what happened before this one began
        causes = (self.followed or self.fabric.causes(now)).causes
        followed_evidence = {problem.code: problem.seen for problem in self.followed.problems} if self.followed else {}
        store_trouble = "; ".join(source.troubles) or followed_evidence.get("store-unavailable")
        is_rolling = now < self._rolls_until or "rollout" in followed_evidence
        stopped = self.fabric.stopped
        return Examined(
            int(now),
            columns,
            causes,
            configuration=files.configuration,
            overrides=files.overrides,
            digest="" if is_digest_unknown else files.digest,
            quorate=source.quorate,
            on_proxmox=source.on_proxmox,
            proxmox_configures=proxmox_configures,
            storages=files.storages,
            expectations=self.matrix.expectations,
            store_trouble=store_trouble,
            mutes=tuple(sorted(mutes, key=lambda mute: (mute.accepted is None, -mute.until))),
            is_rolling=is_rolling,
            captured=self.captured,
            damaged=source.damaged,
            routes=RouteTroubles(source.failing_routes, has_none=source.lacks_routes),
            defects=(files.defect,) if files.defect else (),
            warnings=tuple(filter(None, (self.fabric.trouble, self.fabric.windows_trouble))),
            planned=self.fabric.rechecked,
            weaknesses=self.fabric.weaknesses,
            last_faults=self.fabric.last_faults,
            captures=self.captures,
            forgotten=tuple(sorted(self.forgotten)),
            blocking=self.fabric.blocking,
            named_by_guests=frozenset(stopped.lun_names if stopped else ()),
            guests=stopped,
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
        return self._problems.for_alerts

    def findings(self, now: float) -> ProblemsChange:
        """Return the problems with their harm, the advice and what is not examined, as `status` has them."""
        return self._findings(self.examined(now))

    def current_advice(self, rule: Rule, now: float) -> tuple[Problem, ...]:
        """Return the advice of one rule. That in `findings` can be minutes old."""
        examined = replace(self.examined(now), noticed=self.noticed)
        matches = joined(((rule, match) for match in rule.matches(examined)), examined)
        return in_turn(problem_of(rule, match, examined) for _rule, match in matches)

    def causes(self, now: float) -> CausesDocument:
        """Return the causes, together with the errors that the states of paths do not show."""
        problems = self.findings(now).problems
        other_errors = [problem.title for problem in problems if problem.plugin == "CRITICAL" and not problem.cause]
        failures = marked_failures(self.matrix.columns, self.files.mutes, now)
        io_errors = in_order(node for node, failure in failures.items() if not failure.lost_paths)
        return replace(self.fabric.causes(now), other_errors=tuple(other_errors), io_errors=tuple(io_errors))

    def known_luns(self) -> list[tuple[str, str | None]]:
        """Return each LUN with the names of its maps, and with its alias unless a map has that name."""
        maps = self.matrix.known()
        wwids, taken = {wwid for wwid, _ in maps}, {name for _, name in maps}
        aliases = self.files.configuration.aliases.items()
        return [*maps, *((wwid, alias) for wwid, alias in aliases if wwid in wwids and alias not in taken)]

    def _findings(self, examined: Examined) -> ProblemsChange:
        inputs = ViewInputs(
            file_readings=self._file_readings,
            matrix_changes=self._matrix_changes,
            value_changes=self._value_changes,
            partly_named=self.noticed.partly_named,
            forgotten=self.forgotten,
            source=self.source,
            followed=self.followed,
            stopped=self.fabric.stopped,
        )
        return self._problems.findings(examined, self.noticed, inputs)

    def news(self, now: float) -> list[Change]:
        """Return the problems if they changed since the last call. A new age in their evidence is no change."""
        findings = self.findings(now)
        return [findings] if self._problems.take_news(findings) else []

    def status(self, now: float) -> Status:
        """Return matrix, causes and problems as of the last `update`."""
        document = self.matrix.document(int(now))
        examined = self.examined(now)
        name = self.fabric.own_names.get(notes.CLUSTER)
        nodes = [replace(row, ha_maintenance=row.node in self.source.in_ha_maintenance) for row in document.nodes]
        findings = asdict(self._findings(examined))
        return Status(document.luns, nodes, self._warnings, examined.causes, name=name, **findings)


def _beside_matrix(published: Published) -> tuple[object, ...]:
    """Return the values that change problems, but no cell."""
    guest_states = published.users and published.users.states
    return published.examination, published.failed_io, published.log, published.contents, guest_states


_NOTHING: Final = Published()


def _read(values: Mapping[str, bytes], before: Published | None) -> Published:
    try:
        return column.read(values, before)
    except Exception as error:  # noqa: BLE001 - a defect here must not affect the columns of other nodes
        doubt = NodeDoubt("error", f"cannot read its values because of a defect in pathfleet: {error!r}")
        return Published(values=values).doubted(doubt)
