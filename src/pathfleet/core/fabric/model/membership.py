"""Give each port one name, a fabric and an array, on which all nodes agree."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import chain

from msgspec import Struct
from msgspec.structs import asdict, replace

from pathfleet.core.fabric.model.arrays import (
    detect_arrays,
    lasting_names,
    ports_sharing_luns,
    with_several_controllers,
)
from pathfleet.core.fabric.model.fabrics import lasting_letters
from pathfleet.core.fabric.model.grouping import GroupNames, updated_table
from pathfleet.core.report.fabric import FabricReport, Target, portal_of
from pathfleet.core.report.notes import Notes


class Membership(Struct, frozen=True):
    """The `reports` with one name for each target port, and where ports belong.

    `aliases`: other names of arrays. `notes`: the stored ones, with all that is new.
    """

    reports: Mapping[str, FabricReport]
    targets: Mapping[str, Target]
    fabric_of: Mapping[str, str]
    array_of: Mapping[str, str]
    aliases: Mapping[str, str]
    notes: Notes


def membership(reports: Mapping[str, FabricReport], wwids: Mapping[str, Sequence[str]], notes: Notes) -> Membership:
    """Return where ports belong, from the reports and WWIDs by node. Where reports differ, the first one counts."""
    reported_targets = distinct_targets(reports)
    by_portal = _merge_targets(reported_targets, notes.ports)
    targets = {port.name: port for port in by_portal.values()}
    reports = {node: _with_targets(report, by_portal) for node, report in reports.items()}

    letters = lasting_letters(reports, notes.letters)

    # a merged port has one node name (WWNN, IQN or NQN), but each reported one ties it to an array
    node_names = [(by_portal[portal_of(port.name)].name, port.node) for port in reported_targets if port.node]
    detected_arrays = detect_arrays(reports.values(), targets, ports_sharing_luns(reports, wwids), node_names)
    array_names = lasting_names(detected_arrays, notes.arrays)
    # an admin can have joined several arrays into one
    array_of = {port: notes.joined.get(array, array) for port, array in array_names.by_port.items()}

    return Membership(
        reports=reports,
        targets=targets,
        fabric_of=letters.by_port,
        array_of=array_of,
        aliases=_aliases(array_of, array_names.table, node_names),
        notes=_updated_notes(notes, targets, letters, array_names),
    )


def distinct_targets(reports: Mapping[str, FabricReport]) -> list[Target]:
    """Return each different description of a target port once, in the order of the reports."""
    targets = chain.from_iterable(report.targets for report in reports.values())
    return list(dict.fromkeys(targets))


def _merge_targets(reported: Iterable[Target], stored_names: Mapping[str, str]) -> dict[str, Target]:
    """Return one target port for each address. It keeps its stored name, or else gets the lowest reported one."""
    by_portal: dict[str, Target] = {}
    for port in reported:
        portal = portal_of(port.name)
        earlier = by_portal.get(portal, port)
        name = stored_names.get(portal)
        if name is None or portal_of(name) != portal:  # a stored name with another address is invalid
            name = min(earlier.name, port.name)
        by_portal[portal] = replace(_completed(earlier, port), name=name)
    return by_portal


def _completed(port: Target, other: Target) -> Target:
    """Return a target port whose unknown attributes are taken from another report of it."""
    known = {field: value for field, value in asdict(port).items() if value is not None}
    return replace(other, **known)


def _with_targets(report: FabricReport, by_portal: Mapping[str, Target]) -> FabricReport:
    """Return a report in which each target port is replaced by the one with its address."""
    return replace(report, targets=tuple(by_portal[portal_of(port.name)] for port in report.targets))


def _aliases(
    array_of: Mapping[str, str], stored_names: Mapping[str, str], node_names: Iterable[tuple[str, str]]
) -> dict[str, str]:
    """Return the array for each name that it can have had: a stored name, a node name, or one of its ports."""
    by_stored_name = {stored_names[portal_of(port)]: array for port, array in array_of.items()}
    by_node_name = {node_name: array_of[port] for port, node_name in node_names}
    return {**by_stored_name, **by_node_name, **array_of}


def _updated_notes(notes: Notes, targets: Mapping[str, Target], letters: GroupNames, array_names: GroupNames) -> Notes:
    """Return the notes that keep the present ids of fabrics, arrays, ports and controllers."""
    names_with_iqn = {portal_of(name): name for name in targets if portal_of(name) != name}
    # an array that once had several controllers stays listed, so that its last one remains a part
    multi_controller = with_several_controllers(targets, array_names.by_port).union(notes.multi_controller)
    stored_arrays = set(array_names.table.values())
    return replace(
        notes,
        letters=letters.table,
        arrays=array_names.table,
        ports=updated_table(notes.ports, names_with_iqn),
        multi_controller=tuple(sorted(multi_controller & stored_arrays)),
    )
