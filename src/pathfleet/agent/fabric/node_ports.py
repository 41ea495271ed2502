"""Read the HBA ports and NICs of this node on request, outside the agent's cycle."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from pathfleet.agent.traffic.meter import Traffic
from pathfleet.core.fabric.answers.messages import NodePort, NodePorts
from pathfleet.core.fabric.node_ports import reported_ports
from pathfleet.core.report import fabric as report
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.wire import wire
from pathfleet.errors import CannotTell
from pathfleet.system.fabric.port_hardware import WAIT_SECONDS, read_ports
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process import deadlines


class PortReader:
    """The reader of a node's ports. Requests share a running reading, so a blocked driver holds only one thread."""

    def __init__(self, sysfs: Sysfs, snapshot: Callable[[], NodeReading | None], traffic: Traffic | None) -> None:
        self._sysfs = sysfs
        self._snapshot = snapshot
        self._traffic = traffic
        self._reading: asyncio.Future[list[NodePort]] | None = None

    async def read(self, seconds: float = WAIT_SECONDS) -> NodePorts:
        """Return the ports, without their hardware if that takes longer than `seconds`. Raises CannotTell."""
        snapshot = self._snapshot()
        if snapshot is None or snapshot.connections is None:
            raise CannotTell("the agent has not read the connections of its node")
        reported = reported_ports(report.decode(wire.stamp(snapshot.connections, 0)))
        if self._reading is None or self._reading.done():
            self._reading = deadlines.begun(partial(read_ports, self._sysfs, reported))
        done, _ = await asyncio.wait([self._reading], timeout=seconds)
        if not done:
            return NodePorts(reported, f"a driver did not respond within {seconds:g} s")
        return NodePorts(tuple(self._with_errors(port) for port in done.pop().result()))

    def _with_errors(self, port: NodePort) -> NodePort:
        errors = self._traffic.errors.get(port.addresses[0]) if self._traffic else None
        if errors is None or not errors.growth:
            return port
        return replace(port, hardware=replace(port.hardware, recent_errors=errors.growth))
