"""A running lab: a fabric and its hosts on one clock."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

from pathfleet.errors import SettingsError
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.fabric import Fabric
from pathfleet.lab.fabric.topology import Applied, Topology
from pathfleet.lab.host import devices
from pathfleet.lab.host.node import Node


class San:
    """A topology that runs. `nodes`: hosts by name. `applied`: the current faults, oldest first.

    `sockets` returns the address of each host's multipathd. `files` is the directory with each host's /etc/multipath
    (`HOST/multipath`), None if hosts have no files. `on_store` gets True when the store fails, False when it returns.
    """

    def __init__(
        self,
        topology: Topology,
        *,
        sockets: Callable[[str], str],
        files: Path | None = None,
        clock: Clock | None = None,
        on_store: Callable[[bool], None] = lambda _: None,
    ) -> None:
        self.topology = topology
        self.clock = clock or Clock()
        self.fabric = Fabric(topology)
        self.applied: list[Applied] = []
        self.on_store = on_store
        self.nodes = {
            host.name: Node(
                self.fabric,
                host,
                self.clock,
                multipathd_socket=sockets(host.name),
                directory=files and files / host.name / "multipath",
            )
            for host in topology.hosts
        }

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Run the clock and serve every multipathd socket inside this context.

        Raises SettingsError if a socket is not available. A defect in the lab ends the whole context.
        """
        async with AsyncExitStack() as stack:
            for node in self.nodes.values():
                await stack.enter_async_context(node.server.serving())
            tasks = await stack.enter_async_context(asyncio.TaskGroup())
            clock = tasks.create_task(self.clock.run())
            try:
                yield
            finally:
                clock.cancel()

    def node(self, name: str) -> Node:
        """Return a host. Raises SettingsError."""
        if name not in self.nodes:
            raise SettingsError(f"this lab has no host {name!r}; its hosts are {', '.join(self.nodes)}")
        return self.nodes[name]

    def path(self, name: str) -> tuple[Node, devices.Path]:
        """Return a path device by `HOST:sda`. Raises SettingsError."""
        host, _, device = name.partition(":")
        node = self.node(host)
        if device not in node.kernel.paths:
            raise SettingsError(f"host {host} has no path device {device!r}")
        return node, node.kernel.paths[device]

    def kind(self, name: str) -> str:
        """Return the kind of a component. Raises SettingsError."""
        components = self.components()
        if name in components:
            return components[name]
        if ">" in name and self.fabric.through(name):
            return "way"
        host, colon, _ = name.partition(":")
        if colon and host in self.nodes:
            return "path"
        self.fabric.lun(name)
        return "lun"

    def components(self) -> dict[str, str]:
        """Return the kind of every component by its name."""
        return {**self.fabric.kinds, "store": "store"}

    def set_broken(self, name: str, *, broken: bool) -> None:
        """Break or repair a component; a host is powered off or boots."""
        if name in self.nodes:
            self.nodes[name].power(on=not broken)
        else:
            self.fabric.set_broken(name, broken=broken)
