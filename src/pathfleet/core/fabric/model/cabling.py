"""The cabling of the SAN: where ports belong, and its parts. A failure rarely changes it, so it is kept.

`_port_inputs` and `_lun_inputs` must cover all that `membership` and `parts_of` read of a report.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import TypeVar

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.arrays import luns_at_ports, ports_of_path_patterns
from pathfleet.core.fabric.model.connections import connected_initiators, node_connections
from pathfleet.core.fabric.model.graph import ReportedSan
from pathfleet.core.fabric.model.membership import Membership, distinct_targets, membership
from pathfleet.core.fabric.model.part_finding import parts_of, with_joined_controllers
from pathfleet.core.fabric.model.parts import Connection, Part, is_bond
from pathfleet.core.report.fabric import Detour, FabricReport, Initiator, portal_of
from pathfleet.core.report.notes import NO_NOTES, Notes

_Port = TypeVar("_Port", Initiator, Detour)


class Cabling(Struct, frozen=True):
    """The `ports` and `parts` that follow from the reported connections, sorted by node, and the notes."""

    reported_connections: Sequence[ReportedSan] = ()
    stored_notes: Notes = NO_NOTES
    ports: Membership = Membership({}, {}, {}, {}, {}, NO_NOTES)
    parts: Mapping[str, Part] = {}

    def updated(self, reported_connections: Sequence[ReportedSan], notes: Notes) -> Cabling:
        """Return the cabling for other reports and notes. Its `parts` are the same object if they are equal."""
        has_same_ports = notes == self.stored_notes and self._is_unchanged(reported_connections, _port_inputs)
        has_same_ports_and_luns = has_same_ports and self._is_unchanged(reported_connections, _lun_inputs)
        if has_same_ports_and_luns and self._has_same_precedence(reported_connections):
            return replace(self, reported_connections=reported_connections)  # only states have changed
        ports = _find_membership(reported_connections, notes)
        if has_same_ports and ports == self.ports:  # each port is still in the same fabric and array
            return Cabling(reported_connections, notes, ports, self.parts)
        parts = _find_parts(reported_connections, ports, notes)
        return Cabling(reported_connections, notes, ports, self.parts if parts == self.parts else parts)

    def _is_unchanged(
        self, reported_connections: Sequence[ReportedSan], inputs: Callable[[ReportedSan], object]
    ) -> bool:
        """Return whether each of these reports has the same `inputs` as the one that it replaces."""
        if len(reported_connections) != len(self.reported_connections):
            return False
        pairs = zip(self.reported_connections, reported_connections, strict=True)
        return all(old is new or inputs(old) == inputs(new) for old, new in pairs)

    def _has_same_precedence(self, reported_connections: Sequence[ReportedSan]) -> bool:
        """Return whether the descriptions of target ports come in the same order as before.

        Where nodes disagree on a port, the first description counts. A node that stops reporting moves to the end.
        """
        before = distinct_targets(_reports_by_precedence(self.reported_connections))
        return distinct_targets(_reports_by_precedence(reported_connections)) == before


def _port_inputs(reported: ReportedSan) -> object:
    """Return a value that changes with the ports of a node and their connections, but not with their states."""
    report = reported.report
    initiators = [_without_states(port) for port in report.initiators]
    connections = [(initiator, target) for initiator, target, _session in report.nexuses]
    return reported.node, initiators, report.targets, connections


def _without_states(port: Initiator) -> Initiator:
    """Return an initiator port with its link states cleared, so that it compares as equal after its cable is pulled.

    A *detour* is another interface through which its iSCSI packets leave. `among` lists further interfaces that
    its address may use, which have no effect on the parts. The members of a bond keep their link states.
    """
    detours = tuple(_without_single_link(detour) for detour in port.detours or ())
    return replace(_without_single_link(port), link=None, among=None, detours=detours)


def _without_single_link(port: _Port) -> _Port:
    """Return a port without the link state of its only interface. The links of a bond decide which parts it needs."""
    if not port.physical or is_bond(port):
        return port
    (interface,) = port.physical
    return replace(port, physical=(replace(interface, link=None),))


def _lun_inputs(reported: ReportedSan) -> object:
    """Return a value that changes with the target ports of a node's LUNs, but not with the states of their paths."""
    luns_by_port = defaultdict[str, set[str]](set)
    for port, luns in luns_at_ports(reported.report, reported.wwids or ()):
        luns_by_port[port].update(luns)
    return luns_by_port, ports_of_path_patterns([reported.report])


def _reports_by_precedence(reported_connections: Sequence[ReportedSan]) -> dict[str, FabricReport]:
    """Return the reports by node. Current ones come first, so they count where nodes disagree."""
    current_first = sorted(reported_connections, key=lambda reported: not reported.current)
    return {reported.node: reported.report for reported in current_first}


def _find_membership(reported_connections: Sequence[ReportedSan], notes: Notes) -> Membership:
    """Return the fabric and the array of each port."""
    reports = _reports_by_precedence(reported_connections)
    wwids = {reported.node: reported.wwids or () for reported in reported_connections}
    # the result outlives these reports, so it must not hold them
    return replace(membership(reports, wwids, notes), reports={})


def _find_parts(reported_connections: Sequence[ReportedSan], ports: Membership, notes: Notes) -> dict[str, Part]:
    """Return all parts by id, with the arrays and controllers that admins have joined."""
    names = target_names(ports)
    connections: list[Connection] = []
    for reported in reported_connections:
        connections += node_connections(reported, names)
    parts = parts_of(
        connections,
        connected_initiators(reported_connections, ports.fabric_of),
        ports.targets,
        ports.fabric_of,
        ports.array_of,
        multi_controller=[notes.joined.get(array, array) for array in notes.multi_controller],
    )
    return with_joined_controllers(parts, notes.controllers, ports.aliases)


def target_names(ports: Membership) -> dict[str, str]:
    """Return the name of each target port by its address."""
    return {portal_of(name): name for name in ports.targets}
