"""The cabling of the SAN: where ports belong, and its parts. A failure rarely changes it, so it is kept.

`_port_inputs` and `_lun_inputs` must cover all that `membership` and `parts_of` read of a report.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import TypeVar

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.arrays import luns_at_ports, ports_of_profiles
from pathfleet.core.fabric.model.connections import connected_initiators, node_connections
from pathfleet.core.fabric.model.graph import Testimony
from pathfleet.core.fabric.model.membership import Membership, distinct_targets, membership
from pathfleet.core.fabric.model.part_finding import parts_of, with_joined_controllers
from pathfleet.core.fabric.model.parts import Connection, Part, is_bond
from pathfleet.core.report.fabric import Detour, FabricReport, Initiator, portal_of
from pathfleet.core.report.notes import NO_NOTES, Notes

_Port = TypeVar("_Port", Initiator, Detour)


class Cabling(Struct, frozen=True):
    """The `ports` and `parts` that follow from these testimonies, in the order of their nodes, and the notes."""

    testimonies: Sequence[Testimony] = ()
    stored_notes: Notes = NO_NOTES
    ports: Membership = Membership({}, {}, {}, {}, {}, NO_NOTES)
    parts: Mapping[str, Part] = {}

    def updated(self, testimonies: Sequence[Testimony], notes: Notes) -> Cabling:
        """Return the cabling for other testimonies and notes. Its `parts` are the same object if they are equal."""
        has_same_ports = notes == self.stored_notes and self._is_unchanged(testimonies, _port_inputs)
        has_same_ports_and_luns = has_same_ports and self._is_unchanged(testimonies, _lun_inputs)
        if has_same_ports_and_luns and self._has_same_precedence(testimonies):
            return replace(self, testimonies=testimonies)  # only states have changed
        ports = _find_membership(testimonies, notes)
        if has_same_ports and ports == self.ports:  # each port is still in the same fabric and array
            return Cabling(testimonies, notes, ports, self.parts)
        parts = _find_parts(testimonies, ports, notes)
        return Cabling(testimonies, notes, ports, self.parts if parts == self.parts else parts)

    def _is_unchanged(self, testimonies: Sequence[Testimony], inputs: Callable[[Testimony], object]) -> bool:
        """Return whether each of these testimonies has the same `inputs` as the one that it replaces."""
        if len(testimonies) != len(self.testimonies):
            return False
        pairs = zip(self.testimonies, testimonies, strict=True)
        return all(old is new or inputs(old) == inputs(new) for old, new in pairs)

    def _has_same_precedence(self, testimonies: Sequence[Testimony]) -> bool:
        """Return whether the descriptions of target ports come in the same order as before.

        Where nodes disagree on a port, the first description counts. A node that stops reporting moves to the end.
        """
        before = distinct_targets(_reports_by_precedence(self.testimonies))
        return distinct_targets(_reports_by_precedence(testimonies)) == before


def _port_inputs(testimony: Testimony) -> object:
    """Return a value that changes with the ports of a node and their connections, but not with their states."""
    report = testimony.report
    initiators = [_without_states(port) for port in report.initiators]
    connections = [(initiator, target) for initiator, target, _session in report.nexuses]
    return testimony.node, initiators, report.targets, connections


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


def _lun_inputs(testimony: Testimony) -> object:
    """Return a value that changes with the target ports of a node's LUNs, but not with the states of their paths."""
    luns_by_port = defaultdict[str, set[str]](set)
    for port, luns in luns_at_ports(testimony.report, testimony.wwids or ()):
        luns_by_port[port].update(luns)
    return luns_by_port, ports_of_profiles([testimony.report])


def _reports_by_precedence(testimonies: Sequence[Testimony]) -> dict[str, FabricReport]:
    """Return the reports by node. Current ones come first, so they count where nodes disagree."""
    current_first = sorted(testimonies, key=lambda testimony: not testimony.current)
    return {testimony.node: testimony.report for testimony in current_first}


def _find_membership(testimonies: Sequence[Testimony], notes: Notes) -> Membership:
    """Return the fabric and the array of each port."""
    reports = _reports_by_precedence(testimonies)
    wwids = {testimony.node: testimony.wwids or () for testimony in testimonies}
    # the result outlives these reports, so it must not hold them
    return replace(membership(reports, wwids, notes), reports={})


def _find_parts(testimonies: Sequence[Testimony], ports: Membership, notes: Notes) -> dict[str, Part]:
    """Return all parts by id, with the arrays and controllers that admins have joined."""
    names = target_names(ports)
    connections: list[Connection] = []
    for testimony in testimonies:
        connections += node_connections(testimony, names)
    parts = parts_of(
        connections,
        connected_initiators(testimonies, ports.fabric_of),
        ports.targets,
        ports.fabric_of,
        ports.array_of,
        multi_controller=[notes.joined.get(array, array) for array in notes.multi_controller],
    )
    return with_joined_controllers(parts, notes.controllers, ports.aliases)


def target_names(ports: Membership) -> dict[str, str]:
    """Return the name of each target port by its address."""
    return {portal_of(name): name for name in ports.targets}
