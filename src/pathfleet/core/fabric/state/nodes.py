"""Turn the columns of the matrix into what the SAN needs of each node: connections, users, and why it is silent.

A column has all that a node has published. `ReportedSan` takes its connections, with their LUNs.
The `doubt` of a column says why the state of its LUNs is unknown, for example because its report is stale.
It `is_unheard` if the store is at fault for that, and `is_misjudged` if our own clock is.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from copy import copy
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.causes.clocks import offset_after
from pathfleet.core.fabric.causes.troubles import NodeTrouble, StoreTrouble
from pathfleet.core.fabric.impact.reboot import LossSinceBoot, RebootingNode
from pathfleet.core.fabric.model import ids, path_states
from pathfleet.core.fabric.model.graph import Graph, Part, ReportedSan
from pathfleet.core.fabric.model.host import Host, silence, without_agent
from pathfleet.core.fabric.model.naming import UNPLACED
from pathfleet.core.fabric.model.untried import with_luns
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.column import Column
from pathfleet.core.report import proxmox, users
from pathfleet.core.report.examination import EMPTY, REJECTING, Examination, mark, split
from pathfleet.core.report.fabric import NO_PATH, UNNAMED, FabricReport, is_same, path_patterns_of
from pathfleet.core.report.users import Users
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.use import reports
from pathfleet.core.wire.wire import STALE

_BROKEN_DAEMON_STATES: Final = (Daemon.NOT_RUNNING, Daemon.NOT_RESPONDING, Daemon.NOT_INSTALLED)


class _Node(Struct, frozen=True, eq=False):
    """All that follows from one column. It stays the same object until the column changes or becomes stale."""

    column: Column
    reported: ReportedSan | None
    #: Whether its connections are known now.
    is_known: bool
    clock_offset: int
    host: Host
    current_users: Users | None
    last_users: Users | None
    silence: NodeTrouble | None


class Nodes:
    """The nodes of the SAN at one moment."""

    def __init__(self) -> None:
        self._index({})

    def _index(self, nodes: Mapping[str, _Node]) -> None:
        """Set the nodes, and collect once what the questions need of all of them."""
        self._nodes = nodes
        self.columns: Mapping[str, Column] = {name: node.column for name, node in nodes.items()}
        #: The connections of each node that has published any.
        self.reported_connections = {name: node.reported for name, node in nodes.items() if node.reported}
        #: The seconds by which the clocks of some nodes seem to be ahead.
        self.clock_offsets = {name: node.clock_offset for name, node in nodes.items() if node.clock_offset}
        #: The nodes of whose connections nothing is known now.
        self.unknown = tuple(in_order(name for name, node in nodes.items() if not node.is_known))
        #: Each node as it last reported.
        self.hosts: Mapping[str, Host] = {name: node.host for name, node in nodes.items()}
        self._current_users = {name: node.current_users for name, node in nodes.items() if node.current_users}
        self._silences = [node.silence for node in nodes.values() if node.silence]
        self._columns_with_clock_warning = [column for column in self.columns.values() if column.clock]

    def updated(self, columns: Mapping[str, Column], now: float) -> Nodes:
        """Return the nodes with these columns. What has not changed stays the same object, including the whole."""
        nodes = {name: _updated_node(self._nodes.get(name), column, now) for name, column in columns.items()}
        if list(nodes.values()) == list(self._nodes.values()):
            return self
        updated = copy(self)
        updated._index(nodes)  # noqa: SLF001
        return updated

    def among(self, components: Iterable[str]) -> list[Host]:
        """Return the host for each id of the form `node:NAME`. Other ids and unknown names are skipped."""
        return [self.hosts[node] for node in ids.nodes_among(components) if node in self.columns]

    def broken_daemon(self, node: str) -> Daemon | None:
        """Return the state of multipathd, if a node is silent only because that does not work."""
        return self.columns[node].broken_daemon if node in self.columns else None

    def why_unknown(self, nodes: Iterable[str]) -> list[str]:
        """Return the reasons why nothing is known now of the LUNs of these nodes."""
        agentless = []
        silent = {}
        for node in nodes:
            if node in self.hosts and self.hosts[node].lacks_agent:
                agentless.append(node)
            else:
                silent[node] = self.broken_daemon(node)
        reasons = silence(silent)
        return [*reasons, f"{without_agent(agentless)}; install it"] if agentless else reasons

    def troubles(self, *, is_store_lost: bool) -> Iterator[StoreTrouble | NodeTrouble]:
        """Yield why nothing is known now of the LUNs of some nodes: the store, a clock, or the node itself."""
        if is_store_lost:
            hidden_by_store = [
                column for column in self.columns.values() if _has_unknown_luns(column) and column.is_unheard
            ]
            if hidden_by_store:
                yield _store_trouble(hidden_by_store)
        yield from self._own_clock_troubles()
        yield from self._silences

    def _own_clock_troubles(self) -> Iterator[NodeTrouble]:
        """Yield a trouble for our own node if its clock differs from that of most nodes."""
        for column in self._columns_with_clock_warning:
            if column.doubt:  # `_silence` deals with such a node
                continue
            if column.clock and column.is_clock_wrong:
                yield NodeTrouble(column.node, column.clock.says, is_ahead=True)

    def current_users(self) -> Mapping[str, Users]:
        """Return the users of LUNs by node, where an agent reports them now."""
        return self._current_users

    def last_reported_users(self) -> Mapping[str, Users]:
        """Return the users of LUNs by node, including those of silent nodes."""
        return {name: node.last_users for name, node in self._nodes.items() if node.last_users}

    def rebooting(self, parts: Iterable[Part], graph: Graph) -> Iterator[RebootingNode]:
        """Yield the prediction for the next boot of each node among these parts."""
        for part in parts:
            if part.kind == "node" and part.name in self.columns:
                yield _next_boot(self.columns[part.name], graph)


def _updated_node(before: _Node | None, column: Column, now: float) -> _Node:
    """Return the node of a column. It is `before` if neither the column nor the freshness of its report changed."""
    is_current = _has_current_connections(column, now)
    last_reported = before.reported if before else None
    was_current = last_reported is not None and last_reported.current
    if before and before.column is column and is_current == was_current:
        return before

    reported = _reported_connections(column, last_reported, is_current=is_current)
    has_paths = reported is not None and reported.wwids is not None
    is_known = is_current and has_paths and column.doubt is None
    last_users = None if column.proxmox_reports else reports.of_running_agent(column)
    active = reports.without_leftovers(last_users) if last_users else None
    return _Node(
        column=column,
        reported=reported,
        is_known=is_known,
        clock_offset=_clock_offset(before, column, now) if before else 0,
        host=_host(column, last_users),
        current_users=active if reports.is_current(column) else None,
        last_users=active,
        silence=_silence(column),
    )


def _has_current_connections(column: Column, now: float) -> bool:
    """Return whether the agent of a node is running, and the store has a recent report of its connections."""
    report = column.published.fabric
    if report is None or not column.online or column.is_unheard or column.has_stopped:
        return False
    return abs(now - report.time) <= STALE


def _clock_offset(before: _Node, column: Column, now: float) -> int:
    """Return the clock offset of a node. Only a report that has just arrived can change it."""
    report = column.published.fabric
    last_report = before.column.published.fabric
    if report is None or last_report is None or report.time == last_report.time:
        return before.clock_offset
    return offset_after(before.clock_offset, report.time, now)


def _reported_connections(column: Column, before: ReportedSan | None, *, is_current: bool) -> ReportedSan | None:
    """Return the published connections of a node, None if it has none. If they have not changed, it is `before`."""
    report = column.published.fabric
    if report is None:
        return None
    if before and before.current == is_current and is_same(before.report, report):
        report = before.report  # a new time alone is no change
    reported = replace(_paired_with_luns(report, column, before), current=is_current, stalled=column.stalled)
    if examination := column.published.examination:
        reported = _with_findings(reported, examination)
    return before if before == reported else reported


def _with_findings(reported: ReportedSan, examination: Examination) -> ReportedSan:
    """Add what a node found by examining itself: missing logins, and paths that reject requests or have size 0."""
    has_known_luns = reported.wwids is not None  # missing logins can only be matched to known LUNs
    return replace(
        reported,
        left_out=examination.not_logged_in if has_known_luns else None,
        rejecting=examination.traits.get(REJECTING, ""),
        empty=examination.traits.get(EMPTY, ""),
    )


def _paired_with_luns(report: FabricReport, column: Column, before: ReportedSan | None) -> ReportedSan:
    """Return the connections in `report` with the WWIDs that they belong to.

    Maps and connections are two values, written one after the other. Until they fit, the pair from `before` stands,
    with the remark UNPLACED: some LUNs may have no known connections.
    """
    wwids = column.counted_by(report)  # None if the two do not fit
    if wwids is not None:  # empty without multipathd, when there are only ports and sessions
        return ReportedSan(column.node, report, wwids, lacks=_why_incomplete(column, report, wwids))
    if before and before.wwids is not None:
        return ReportedSan(column.node, before.report, before.wwids, lacks=UNPLACED)
    return ReportedSan(column.node, report, wwids=None, lacks=UNPLACED)


def _why_incomplete(column: Column, report: FabricReport, wwids: tuple[str, ...]) -> str | None:
    """Return why a report of connections does not account for all maps of its node, None if it does.

    UNPLACED: it covers only some LUNs, the `wwids`. UNNAMED: a map has working paths, but over no reported connection.
    """
    if len(wwids) < len({*column.maps, *column.had}):
        return UNPLACED
    for path_pattern, luns in path_patterns_of(report, wwids):
        uses_connections = bool(path_pattern.strip(NO_PATH))  # a path pattern has one letter for each connection
        if uses_connections:
            continue
        if any(column.maps[wwid].paths_active for wwid in luns if wwid in column.maps):
            return UNNAMED
    return None


def _host(column: Column, last_users: Users | None) -> Host:
    """Return a node as it last reported."""
    published = column.published
    return Host(
        node=column.node,
        is_silent=column.doubt is not None,
        maps=column.maps,
        details=column.details,
        start=published.info.start if published.info else None,
        boot=published.boot,
        users=_trusted_users(column, last_users),
        bare=published.fabric.bare if published.fabric else (),
        ctrl_loss_tmo=published.examination.ctrl_loss_tmo if published.examination else None,
        broken_daemon=column.broken_daemon,
        lacks_agent=column.proxmox_reports and published.info is None,
        failed_io=published.failed_io,
    )


def _trusted_users(column: Column, last_users: Users | None) -> Users | None:
    """Return the users that a node reported last, None if its agent could not determine them."""
    published = column.published
    if column.proxmox_reports:  # the report comes from Proxmox VE instead of our agent
        return None
    if published.info is None or published.trouble:  # the agent's report is missing or unreadable
        return None
    if column.misses_users:  # without multipathd, the agent finds no maps, and so no users
        return None
    if last_users is None and users.KEY not in published.values:
        return Users()  # a node that never had users does not write the key
    return last_users


def _has_unknown_luns(column: Column) -> bool:
    """Return whether a node has or had LUNs, and their state is unknown."""
    return bool(column.doubt and (column.maps or column.had))


def _silence(column: Column) -> NodeTrouble | None:
    """Return why the LUNs of a node are unknown. None if they are known, or if the store or our clock is at fault."""
    if not _has_unknown_luns(column):
        return None
    if column.is_unheard or column.is_misjudged:
        return None
    is_daemon_stopped = column.online and column.daemon in _BROKEN_DAEMON_STATES
    return NodeTrouble(
        node=column.node,
        reason=column.doubt or "",
        luns=column.unknown_luns,
        daemon=Daemon(column.daemon) if is_daemon_stopped else None,
        is_ahead=column.is_ahead,
        doubt_kind=column.doubt_kind,
    )


def _store_trouble(hidden_by_store: Sequence[Column]) -> StoreTrouble:
    """Return the failure of the store, with the nodes and LUNs that it hides."""
    nodes = in_order(column.node for column in hidden_by_store)
    wwids = set[str]()
    for column in hidden_by_store:
        wwids.update(column.maps, column.had)
    return StoreTrouble(tuple(nodes), tuple(sorted(wwids)))


def _next_boot(column: Column, graph: Graph) -> RebootingNode:
    """Return a node's prediction for its next boot, with the logins, maps and paths that it lacks already."""
    examination = column.published.examination
    wwids = {*column.maps, *column.had}
    return RebootingNode(
        node=column.node,
        luns=wwids,
        boot=examination.boot if examination else None,
        doubt=_doubt(column),
        left_out=_without_login(examination, wwids) if examination else None,
        unmapped=list(_without_map(examination, wwids)) if examination else [],
        luns_with_failed_path=_luns_with_lost_paths(column.node, graph),
        is_managed=_is_managed(column),
    )


def _is_managed(column: Column) -> bool:
    applied = column.published.applied
    return bool(applied and applied.digest) or bool(proxmox.active_on({column.node: column.published.values}))


def _doubt(column: Column) -> str:
    """Return why the prediction of a node is missing or may be outdated, empty if it is reliable."""
    examination = column.published.examination
    info = column.published.info
    if not column.online or column.is_unheard or column.has_stopped or column.proxmox_reports:
        return "no agent reports"
    if examination is None and info and not info.outdated:
        return "the first examination has not finished"
    if examination is None or examination.boot is None:
        return "its release of pathfleet does not examine that, or cannot read its files"
    missing_logins = examination.not_logged_in
    if missing_logins and missing_logins.changed:  # their setup was repaired, but not tried
        return "some paths are missing since its last restart, and only a login shows whether they work"
    return ""


def _without_login(examination: Examination, wwids: Collection[str]) -> LossSinceBoot | None:
    """Return the LUNs that lack paths because the last boot skipped logins, which the next boot will skip too.

    Return None if it skipped none, or if the setup was repaired since.
    """
    missing_logins = examination.not_logged_in
    if missing_logins is None:
        return None
    is_setup_repaired = missing_logins.changed
    if is_setup_repaired:
        return None
    wwid_checksums = (login.luns for login in missing_logins.lacking)
    luns = _wwids_with_marks(wwids, wwid_checksums)
    return LossSinceBoot(luns, missing_logins.faults)


def _without_map(examination: Examination, wwids: Collection[str]) -> Iterator[LossSinceBoot]:
    """Yield the LUNs that got no map at the last boot and will get none at the next, grouped by their faults."""
    for unmapped in examination.not_mapped:
        wwid_checksums = unmapped.luns
        luns = _wwids_with_marks(wwids, [wwid_checksums])
        yield LossSinceBoot(luns, with_luns(unmapped.faults, luns))


def _wwids_with_marks(wwids: Collection[str], joined_marks: Iterable[str]) -> tuple[str, ...]:
    """Return the WWIDs whose marks, which are short checksums, occur in any of these strings."""
    marks = set[str]()
    for text in joined_marks:
        marks.update(split(text))
    return tuple(sorted(wwid for wwid in wwids if mark(wwid) in marks))


def _luns_with_lost_paths(node: str, graph: Graph) -> list[str]:
    """Return the WWIDs that have a path on this node which needs a repair."""
    wwids = set[str]()
    for group in graph.groups_near(graph.of_node(node)):
        if path_states.lost(group, graph):
            wwids.update(group.luns)
    return sorted(wwids)
