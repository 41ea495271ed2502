"""The table of HBA ports and NICs in `pathfleet node`."""

from __future__ import annotations

import asyncio
from functools import partial
from pathlib import Path
from typing import Final

from pathfleet.api.client.client import Client
from pathfleet.cli.terminal import render
from pathfleet.cluster.view.known_node import NodeKnown
from pathfleet.core.fabric.node_ports import NodePort, NodePorts, PortHardware
from pathfleet.core.report.notes import labeled, port_name
from pathfleet.errors import PathfleetError
from pathfleet.settings import Settings
from pathfleet.system.fabric.port_hardware import WAIT_SECONDS, read_ports
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process.deadlines import waited

#: A narrower terminal has no room for addresses.
_WIDE: Final = 120
_STYLES: Final = {"up": "usable", "down": "down", "no-login": "down", "unknown": "unknown"}


def ask_ports(current: Settings, node: str, known: NodeKnown, *, is_reachable: bool) -> NodePorts:
    """Return the ports of a node through the agent, or else those of its last report."""
    if not is_reachable:
        return NodePorts(known.last_ports, "only the last report is available")
    try:
        return Client(current.api_socket_file).get(("nodes", node, "multipath", "ports"), NodePorts)
    except PathfleetError as error:
        if node == current.node and known.last_ports:
            return asyncio.run(_read_here(current, known.last_ports))
        return NodePorts(known.last_ports, str(error))


async def _read_here(current: Settings, reported: tuple[NodePort, ...]) -> NodePorts:
    """Return the ports of this node without its agent, and so without the growth of error counters."""
    read = partial(read_ports, Sysfs(Path(current.sysfs)), reported)
    try:
        return NodePorts(tuple(await waited("a driver", read, seconds=WAIT_SECONDS)))
    except PathfleetError as error:
        return NodePorts(reported, str(error))


def print_ports(answer: NodePorts) -> None:
    """Print the table, if the node has ports."""
    if not answer.ports:
        return
    width = render.terminal_width()
    heads = ["HBA/NIC", "STATE", "FABRIC"]
    if answer.reason is None:
        heads += ["SPEED", "MODEL", "FIRMWARE", "ERRORS"]
    if answer.reason or width is None or width >= _WIDE:
        heads.append("ADDRESS")
    rows = []
    for port in answer.ports:
        cells = _cells(port)
        style = "" if port.unused else render.STYLES[_STYLES[port.state]]
        rows.append([(cells[head], style if head == "STATE" else "") for head in heads])
    render.put("")
    render.print_lines(render.table(heads, rows, width))
    if answer.reason:
        render.say(f"speed, model, firmware and errors are unknown: {answer.reason}")


def _cells(port: NodePort) -> dict[str, str]:
    addresses = ", ".join(map(port_name, port.addresses))
    note = "unused" if port.unused else port.hardware.bond_state
    return {
        "HBA/NIC": labeled(port.device or addresses, port.name),
        "STATE": f"{port.state}, {note}" if note else port.state,
        "FABRIC": ", ".join(port.fabrics) or "?",
        "SPEED": "-" if port.state == "down" else _speed(port.hardware),
        "MODEL": port.hardware.model or "?",
        "FIRMWARE": port.hardware.firmware or "?",
        "ERRORS": _errors(port.hardware),
        "ADDRESS": addresses,
    }


def _speed(hardware: PortHardware) -> str:
    if hardware.speed_mbit is None:
        return "?"
    lanes = f"{hardware.lanes} x " if hardware.lanes > 1 else ""
    return f"{lanes}{hardware.speed_mbit / 1000:g} Gb/s"


def _errors(hardware: PortHardware) -> str:
    counters = hardware.recent_errors or hardware.errors
    if not counters:
        return "?"
    counts = ", ".join(f"{count:,} {name}" for name, count in counters.items() if count) or "0"
    return f"{counts} in 10 min" if hardware.recent_errors else f"{counts} in total"
