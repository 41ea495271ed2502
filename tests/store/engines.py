"""The store engines under test, with one class for each."""

from __future__ import annotations

import asyncio
import base64
import sqlite3
from collections.abc import Awaitable, Callable
from contextlib import closing
from pathlib import Path
from typing import Protocol

from pathfleet.store import Store
from pathfleet.store.etcd.engine import EtcdStore
from pathfleet.store.etcd.url import Address
from pathfleet.store.pmxcfs.engine import PREFIXES, PmxcfsStore
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.store.etcd_servers import EtcdServers
from tests.store.pmxcfs_cluster import Pmxcfs

Opener = Callable[[str | None], Awaitable[Store]]


class Cluster(Protocol):
    """A running engine with stores of several nodes, which can fail."""

    #: A call ends within this many seconds, whatever happened to the engine.
    deadline_seconds: float
    #: After this many seconds without `alive` a node is offline.
    offline_seconds: float
    #: A lock whose holder died is free after this many seconds.
    lease_seconds: float
    #: Whether node values survive a restart of the engine.
    keeps_values: bool
    #: Whether it records the holder of a lock.
    names_holders: bool
    #: Whether writing equal content changes a file's revision.
    revises_equal_content: bool
    #: Whether it can remove nodes.
    forgets: bool

    def store(self, node: str | None) -> Store:
        """Return a store, not yet opened."""

    def source(self, node: str) -> str:
        """Return Python code that defines `store`, not yet opened, in another process."""

    def hurry(self) -> None:
        """Use short times for stores that are opened later. Without it, a busy machine cannot exceed them."""

    async def switch_off(self, node: str) -> None:
        """Make a node go offline, as if its last report were old."""

    async def restart(self) -> None:
        """Restart the engine with its data while stores are open."""

    async def lose(self) -> None:
        """Make the engine fail."""

    async def regain(self) -> None:
        """Repair the engine."""


class SQLiteCluster:
    """A file. `restart` replaces it by a copy, `lose` by invalid data."""

    deadline_seconds = 15.0
    offline_seconds = 15.0
    lease_seconds = 60.0
    keeps_values = True
    names_holders = True
    revises_equal_content = True
    forgets = True

    def __init__(self, directory: Path) -> None:
        self.path = directory / "store" / "pathfleet.db"

    def store(self, node: str | None) -> SQLiteStore:
        return SQLiteStore(
            self.path,
            node=node,
            online_seconds=self.offline_seconds,
            lease_seconds=self.lease_seconds,
            deadline_seconds=self.deadline_seconds,
        )

    def source(self, node: str) -> str:
        return (
            "from pathlib import Path\n"
            "from pathfleet.store.sqlite.engine import SQLiteStore\n"
            f"store = SQLiteStore(Path({str(self.path)!r}), node={node!r}, lease_seconds={self.lease_seconds})\n"
        )

    def hurry(self) -> None:
        self.offline_seconds, self.lease_seconds = 0.3, 1.0

    async def switch_off(self, node: str) -> None:
        with closing(sqlite3.connect(self.path)) as connection, connection:
            connection.execute("UPDATE member SET seen = seen - 1000 WHERE node = ?", (node,))

    async def restart(self) -> None:
        copy = self.path.with_name("copy")
        with closing(sqlite3.connect(self.path)) as old, closing(sqlite3.connect(copy)) as new:
            old.backup(new)
        copy.replace(self.path)

    async def lose(self) -> None:
        self.path.rename(self.path.with_name("aside"))
        self.path.write_bytes(b"not a database at all\n" * 100)

    async def regain(self) -> None:
        self.path.with_name("aside").replace(self.path)


class EtcdCluster:
    """An own prefix in a shared etcd. `lose` kills all members."""

    deadline_seconds = 15.0
    offline_seconds = 15.0
    lease_seconds = 60.0
    keeps_values = True
    names_holders = True
    revises_equal_content = True
    forgets = True

    def __init__(self, servers: EtcdServers, prefix: str) -> None:
        self.servers = servers
        self.address = Address(tuple(servers.endpoints), prefix)

    def store(self, node: str | None) -> EtcdStore:
        return EtcdStore(
            self.address,
            node=node,
            online_seconds=self.offline_seconds,
            lease_seconds=self.lease_seconds,
            deadline_seconds=self.deadline_seconds,
        )

    def source(self, node: str) -> str:
        return (
            "from pathfleet.store.etcd.engine import EtcdStore\n"
            "from pathfleet.store.etcd.url import Address\n"
            f"address = Address({self.address.endpoints!r}, {self.address.prefix!r})\n"
            f"store = EtcdStore(address, node={node!r}, lease_seconds={self.lease_seconds})\n"
        )

    def hurry(self) -> None:
        # The least that etcd grants: one and a half election timeouts, in whole seconds.
        self.offline_seconds, self.lease_seconds = 1.0, 1.0

    async def switch_off(self, node: str) -> None:
        key = base64.b64encode(self.store(None)._key("alive", node).encode()).decode()
        self.servers.ask(0, "kv/deleterange", {"key": key})

    async def restart(self) -> None:
        await self.lose()
        await self.regain()

    async def lose(self) -> None:
        self.servers.kill()

    async def regain(self) -> None:
        self.servers.start()
        await asyncio.to_thread(self.servers.wait_ready)


class PmxcfsCluster:
    """A simulated pmxcfs for each node. `lose` kills all of them and removes the mount.

    Peers receive a value immediately, and from the real pmxcfs some milliseconds later.
    """

    deadline_seconds = 15.0
    #: A node is online while its pmxcfs runs.
    offline_seconds = 0.3
    lease_seconds = 60.0
    #: Nodes write them again, because pmxcfs keeps them in memory.
    keeps_values = False
    #: A lock is an empty directory.
    names_holders = False
    #: The revision is the digest, as in Proxmox VE.
    revises_equal_content = False
    #: Proxmox VE manages the list of nodes.
    forgets = False

    #: The suite also uses other keys.
    prefixes = (*PREFIXES, "other", "absent")

    def __init__(self, directory: Path) -> None:
        self.pmxcfs = Pmxcfs(directory, expiry_seconds=self.lease_seconds)
        self._mount = self.pmxcfs.mount
        self._lost: dict[str, list[list[str]]] = {}

    def store(self, node: str | None) -> PmxcfsStore:
        on = node or "a"
        if not self._lost:
            self.pmxcfs.join(on)
        return PmxcfsStore(
            self.pmxcfs.mount_of(on),
            node=node,
            service=self.pmxcfs.service(on),
            prefixes=self.prefixes,
            lease_seconds=self.lease_seconds / 2,
            poll_seconds=0.1,
            deadline_seconds=self.deadline_seconds,
        )

    def source(self, node: str) -> str:
        self.pmxcfs.join(node)
        return (
            "from pathlib import Path\n"
            "from pathfleet.store.pmxcfs.engine import PmxcfsStore\n"
            f"store = PmxcfsStore(Path({str(self._mount)!r}), node={node!r}, service={self.pmxcfs.service(node)!r})\n"
        )

    def hurry(self) -> None:
        self.lease_seconds = self.pmxcfs.expiry_seconds = 1.0

    async def switch_off(self, node: str) -> None:
        self.pmxcfs.stop(node)

    async def restart(self) -> None:
        nodes = list(self.pmxcfs.servers)
        self.pmxcfs.stop(*nodes)
        self.pmxcfs.start(*nodes)

    async def lose(self) -> None:
        for node, server in self.pmxcfs.servers.items():
            self._lost[node] = server.tell("dump")["values"]
            server.kill()
        self._mount.rename(self._mount.with_name("aside"))

    async def regain(self) -> None:
        self._mount.with_name("aside").rename(self._mount)
        self.pmxcfs.start(*self._lost)
        for node, values in self._lost.items():
            self.pmxcfs.servers[node].tell("load", values=values)
        self._lost = {}

    def close(self) -> None:
        self.pmxcfs.close()
