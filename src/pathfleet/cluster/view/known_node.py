"""Collect what the view has about one node."""

from __future__ import annotations

import time

from msgspec.structs import replace

from pathfleet.cluster.view.live import Live
from pathfleet.core.doctor.rules.failed_io import luns_with_errors
from pathfleet.core.fabric.answers.messages import NodePort
from pathfleet.core.fabric.node_ports import placed, reported_ports
from pathfleet.core.matrix.cells import own_reason
from pathfleet.core.matrix.expectation import paths_expected
from pathfleet.core.matrix.matrix import Cell
from pathfleet.core.report.fabric import connections_of
from pathfleet.core.text import typed_names
from pathfleet.core.view.guest_start import readiness_for
from pathfleet.core.view.known_node import NodeKnown, NodeReadiness, ReportedMap
from pathfleet.core.view.readiness import readiness
from pathfleet.errors import NotFound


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
        readiness=readiness(found.view, name, time.time()),
    )


def readiness_of(live: Live, name: str, own: str, guest: str | None = None) -> NodeReadiness:
    """Return whether the node whose name a user typed on the node `own` can take guests, or one. Raises NotFound."""
    members = (*live.columns, *live.view.forgotten)
    node = typed_names.node(name, (own, *members))
    # the agent of a new node may not have reported yet
    if node not in members and node != own:
        raise NotFound(f"no node {name!r} in the cluster store{typed_names.hint(name, members)}")
    if guest is not None:
        return readiness_for(live.view, node, guest, time.time())
    return readiness(live.view, node, time.time())
