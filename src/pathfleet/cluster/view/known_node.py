"""What the view has about one node."""

from __future__ import annotations

import time

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.view.live import Live
from pathfleet.core.doctor.problems.outputs import Problem, ProblemImpact
from pathfleet.core.doctor.rules.failed_io import luns_with_errors
from pathfleet.core.fabric.answers.messages import NodePort
from pathfleet.core.fabric.node_ports import placed, reported_ports
from pathfleet.core.maps.listing import Answer, with_io_errors, with_other_luns, with_size_zero, with_stalls
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.matrix.cells import SIZE_ZERO, STALLED, own_reason
from pathfleet.core.matrix.expectation import paths_expected
from pathfleet.core.matrix.matrix import Cell, NodeRow, State
from pathfleet.core.report.examination import mark
from pathfleet.core.report.fabric import ReportedConnection, connections_of
from pathfleet.core.report.notes import Notes
from pathfleet.core.text import typed_names


class ReportedMap(Cell, frozen=True, kw_only=True, rename="kebab"):
    """A LUN as the node reported it last, with its current `state`. `own-reason` omits the reason of the node."""

    wwid: str
    alias: str | None
    size: int | None
    transport: str | None
    name: str | None = None
    own_reason: str | None = None
    label: str | None = None
    io_errors: bool = False


class NodeKnown(Struct, frozen=True, rename="kebab"):
    """What the cluster store has about a node, and the names of all nodes. `row` is null if it has no such node."""

    row: NodeRow | None = None
    reported: list[ReportedMap] = []
    failed_connections: list[ReportedConnection] = []
    nodes: list[str] = []
    causes: list[CauseEntry] = []
    paths_expected: dict[str, int] = {}
    misled: frozenset[str] = frozenset()
    names: dict[str, str] = {}
    ports: dict[str, str] = {}
    advice: list[Problem] = []
    last_ports: tuple[NodePort, ...] = ()
    io_errors: frozenset[str] = frozenset()
    impacts: tuple[ProblemImpact, ...] = ()
    #: Its problems that are none of the `causes`.
    problems: list[Problem] = []
    #: Why the names and fabric letters that admins gave are unknown.
    names_trouble: str | None = None

    @property
    def notes(self) -> Notes:
        """The notes that give LUNs and ports their names."""
        return Notes(names=self.names, ports=self.ports)

    def marked(self, answer: Answer) -> Answer:
        """Return an answer with the node's last examination, stalls and I/O errors, which only an agent adds."""
        stalled = {row.wwid for row in self.reported if STALLED in row.flags and row.state is not State.UNKNOWN}
        answer = with_stalls(with_io_errors(answer, self.io_errors), stalled)
        answer = with_size_zero(answer, {row.wwid for row in self.reported if SIZE_ZERO in row.flags})
        return with_other_luns(answer, lambda wwid: mark(wwid) in self.misled) if self.misled else answer

    def without(self, answer: Answer) -> list[ReportedMap] | None:
        """Return the reported LUNs that are not in the answer, None if there are none."""
        there = {row.wwid for row in answer.maps}
        return [row for row in self.reported if row.wwid not in there] or None


def last_ports(live: Live, node: str) -> tuple[NodePort, ...]:
    """Return the ports in the last report of a node. Their states are unknown unless it is current."""
    column = live.columns.get(node)
    if column is None or column.published.fabric is None:
        return ()
    ports = placed(reported_ports(column.published.fabric), node, live.fabric)
    if column.doubt or column.proxmox_reports:
        return tuple(replace(port, state="unknown") for port in ports)
    return ports


def known_of(found: Live, name: str, own: str) -> NodeKnown:
    """Return what is known of the node whose name a user typed on the node `own`."""
    document = found.document()
    rows = {row.node: row for row in document.nodes}
    name = typed_names.node(name, (own, *rows))
    if name not in rows:
        return NodeKnown(nodes=[*rows])
    io_errors = luns_with_errors(name, found.columns[name].published.failed_io, found.files.mutes, time.time())
    reported = [
        ReportedMap(
            **{field: getattr(cell, field) for field in Cell.__struct_fields__},
            wwid=lun.wwid,
            alias=lun.alias,
            name=lun.name,
            label=lun.label,
            io_errors=lun.wwid in io_errors,
            size=lun.size,
            transport=lun.transport,
            own_reason=own_reason(cell, lun.wwid, found.columns[name], found.expectations),
        )
        for lun in document.luns
        if (cell := lun.nodes.get(name))
    ]
    published = found.columns[name].published.fabric
    failed = [each for each in connections_of(published) if each.fails] if published else []
    causes = [cause for cause in document.causes if name in cause.nodes]
    expected, notes = paths_expected(found.expectations), found.fabric.stored_notes
    misled, names, ports = found.columns[name].misled, dict(notes.names), dict(notes.ports)
    advice = [problem for problem in document.advice if name in problem.nodes and not problem.mute]
    return NodeKnown(
        rows[name],
        reported,
        failed,
        [*rows],
        causes,
        expected,
        misled,
        names,
        ports,
        advice,
        last_ports=last_ports(found, name),
        io_errors=io_errors,
        impacts=document.impacts,
        problems=[problem for problem in document.problems if name in problem.nodes and not problem.cause],
        names_trouble=found.fabric.trouble,
    )
