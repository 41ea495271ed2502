"""The connections of a node to its arrays, as it published them, with where each fact is read from."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.cells import port_cell
from pathfleet.cli.view.node_names import unknown_node
from pathfleet.cluster.view import live
from pathfleet.core.fabric.model.naming import device_of
from pathfleet.core.report.fabric import FabricReport, connections_of, protocol_of
from pathfleet.core.report.notes import Notes, port_name
from pathfleet.core.text import typed_names
from pathfleet.core.text.words import listed
from pathfleet.errors import NotFound
from pathfleet.settings import Settings
from pathfleet.store import open_store

#: By transport. `vpd_pg83` has the target port group of SCSI.
_SOURCES = {
    "fc": "/sys/class/fc_host/*/{port_state,fabric_name,port_id}, /sys/class/fc_remote_ports/*/{port_state,node_name}",
    "sas": "/sys/class/{sas_phy,sas_device}/*/sas_address",
    "iscsi": "/sys/class/iscsi_session/*/{state,targetname}, carrier of the interface with the initiator's address",
    "nvme": "/sys/class/nvme/*/{state,address,subsysnqn}, carrier of the interface with the initiator's address",
}
_GROUP_SOURCE = "group: /sys/block/*/device/vpd_pg83"


def show(current: Settings, name: str, output: str) -> None:
    """Print the connections of a node. Raises NotFound, StoreError."""
    found, node, notes, doubt = asyncio.run(_published(current, name))
    render.show(found, output, lambda: _print(found, node, notes, is_current=doubt is None))
    if doubt:
        text = f"this is the last report of {node}, whose state is unknown now: {doubt}"
        render.tell(f"pathfleet: {text}")


async def _published(current: Settings, name: str) -> tuple[FabricReport, str, Notes, str | None]:
    """Return the report, the node, the names of parts, and why the report is not current."""
    async with open_store(current.store_url) as store:
        seen = await live.look(store)
    columns = seen.columns
    name = typed_names.node(name, columns)
    if name not in columns:
        raise unknown_node(name, columns)
    found = columns[name].published.fabric
    if found is None:
        raise NotFound(f"{name} does not publish its connections: its pathfleet is older, or its agent does not run")
    doubt = columns[name].doubt or "its connections do not match its maps yet"
    return found, name, seen.fabric.stored_notes, doubt if name in seen.fabric.unknown else None


def _print(found: FabricReport, node: str, notes: Notes, *, is_current: bool) -> None:
    rows = []
    for connection in connections_of(found):
        initiator = connection.initiator
        target = connection.target
        initiator_cells = (
            port_cell(initiator.name, notes.initiator_name(node, initiator.name), device_of(initiator)),
            initiator.link or "?",
            "direct" if initiator.direct else _word(initiator.switch),
            port_cell(initiator.fabric or "-"),
            initiator.adapter or "-",
        )
        target_cells = (
            port_cell(target.name, notes.target_name(target.name)),
            port_cell(target.node or "-"),
            _word(target.group),
            _word(target.switch),
        )
        luns = f"{connection.luns_usable}/{connection.luns}" if is_current else "?"
        rows.append((*initiator_cells, *target_cells, connection.session, luns))
    initiator_heads = ("INITIATOR", "LINK", "SWITCH", "FABRIC", "ADAPTER")
    target_heads = ("TARGET", "ARRAY", "GROUP", "SWITCH")
    render.print_table((*initiator_heads, *target_heads, "SESSION", "LUNS"), rows)
    render.say(*_further(found))
    transports = {port.transport.partition("-")[0] for port in found.initiators}
    transports.update(protocol_of(connection.initiator, connection.target) for connection in connections_of(found))
    render.put("\nread from:")
    for text in (*(text for transport, text in _SOURCES.items() if transport in transports), _GROUP_SOURCE):
        render.say(f"  {text}")


def _further(found: FabricReport) -> Iterator[str]:
    for port in found.initiators:
        if port.parent:
            yield f"{port_name(port.name)} is a virtual port of {port_name(port.parent)}"
        if port.physical:
            yield f"{port.name} uses " + ", ".join(f"{each.name} (link {each.link or '?'})" for each in port.physical)
        if port.among is not None:
            yield f"{port.name} may use {', '.join(each.name for each in port.among) or 'any interface'}"
        for detour in port.detours or ():
            yield f"{port.name} reaches {listed(detour.portals)} through {detour.interface}"
    for disk in found.bare:
        near, far, _ = found.nexuses[disk.over]
        users = ", ".join(disk.users) or "an unknown program"
        ports = f"{port_name(found.initiators[near].name)} to {port_name(found.targets[far].name)}"
        yield f"{disk.device} ({ports}) is used without a map by {users}"
    for each in found.omitted:
        yield f"not listed: {each.count} ({each.reason})"


def _word(number: int | None) -> str:
    return "-" if number is None else str(number)
