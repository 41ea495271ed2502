"""The contract that every engine of the store implements, with the checks and errors that they share.

Node values: each node writes its own and reads those of all nodes. Files are small and versioned; a write succeeds
only if the file has not changed since it was read. Named locks protect longer work. `tests/store/` has the tests that
every engine passes.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path
from types import TracebackType
from typing import Protocol, Self, TypeVar

from msgspec import Struct

from pathfleet.errors import Busy, Conflict, NotFound, StoreError, StoreUnavailable, ValueTooBig

Content = TypeVar("Content", bound=bytes | None)

#: A node value must have fewer bytes in every engine, because pmxcfs keeps 32 KiB with a final NUL.
VALUE_LIMIT = 32768
#: The largest file in every engine, in bytes.
FILE_LIMIT = 512 * 1024
#: A node counts as online for this long after `alive`.
ONLINE_SECONDS = 15.0
#: A lock expires after this time. Its holder must stop a little earlier.
LEASE_SECONDS = 60.0
#: Installed where Proxmox VE configures multipath itself (version 9.3 and later).
PROXMOX_REPORTER = Path("/usr/share/perl5/PVE/MultipathNotification.pm")

_KEY = re.compile(r"[a-z0-9][a-z0-9.-]{0,127}")
#: Names of files and locks. The locks of storages and LUNs have the names that Proxmox VE gives them.
_FILE = re.compile(
    r"[a-z0-9][a-z0-9._-]{0,63}(/[a-z0-9][a-z0-9._-]{0,63})?|storage-[A-Za-z0-9._-]{1,192}"
    r"|domain-san-[A-Za-z0-9_.:=-]{1,239}"
)


class File(Struct, frozen=True):
    """A file at one moment. `revision` is opaque and changes with each write."""

    content: bytes
    revision: str


class Member(Struct, frozen=True):
    """A node of the cluster. `online` is None if the engine cannot determine it, for example without quorum.

    `number` and `address` are None if the cluster assigns none. `is_behind`: it is online, but the store may have
    failed since the node last confirmed its values.
    """

    online: bool | None
    number: int | None = None
    address: str | None = None
    is_behind: bool = False


class Members(Struct, frozen=True):
    """All nodes of the store by name. Without quorum, data about other nodes can be outdated.

    `name` is the name of the cluster, if it has one. `refusal`: why the store takes no writes although it has a
    quorum. No node can renew its values then, so the other nodes are unknown.
    """

    nodes: Mapping[str, Member]
    quorate: bool = True
    name: str | None = None
    refusal: str | None = None


class Change(Struct, frozen=True):
    """The nodes and files that changed since the previous Change. If it is empty, anything may have changed."""

    nodes: frozenset[str] = frozenset()
    files: frozenset[str] = frozenset()


class Store(Protocol):
    """An open store, used by the node `node` or by a reader (`node` is None).

    Each method has its own deadline. It raises StoreError or a subclass, and ValueError for an invalid key, name or
    value. A write by a reader is a StoreError. Written data survives a restart of the engine, except node values in
    pmxcfs, which live in memory until their node writes them again.
    """

    @property
    def node(self) -> str | None:
        """The node whose values this store writes."""

    @property
    def clears_return(self) -> bool:
        """Whether a cleared value can return after a network partition, so that it must be cleared again."""

    @property
    def is_proxmox(self) -> bool:
        """Whether Proxmox VE's own programs read and write the same files."""

    @property
    def has_proxmox_multipath(self) -> bool:
        """Whether Proxmox VE configures multipath itself on this node."""

    async def __aenter__(self) -> Self:
        """Open the store. Raises StoreUnavailable."""

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Close the store and end the iterators of `changes`."""

    async def alive(self) -> None:
        """Report that this node is online. Call it every few seconds."""

    async def put(self, key: str, value: bytes) -> None:
        """Set a value of this node. Raises ValueTooBig and keeps the previous value."""

    async def clear(self, key: str) -> None:
        """Remove a value of this node, if it exists."""

    async def values(self, node: str) -> dict[str, bytes]:
        """Return all values of one node by key. An unknown node has none."""

    async def all_values(self) -> dict[str, dict[str, bytes]]:
        """Return the values of all nodes by node and key, as one snapshot if the engine has snapshots."""

    async def members(self) -> Members:
        """Return the nodes of the cluster."""

    async def forget(self, node: str) -> None:
        """Remove a node that is gone, with all its values. If it writes again, it is a member again.

        Raises NotFound for an unknown node, Busy if it is or may be online, Refused if the engine does not manage the
        list of nodes.
        """

    async def read(self, name: str) -> File | None:
        """Return a file, or None if it does not exist."""

    async def file_names(self) -> list[str]:
        """Return the names of all files, including those of other programs."""

    async def swap(self, name: str, content: bytes | None, revision: str | None) -> str | None:
        """Write a file that still has `revision` (None: does not exist), or remove it if `content` is None.

        Returns the new revision. Raises Conflict and writes nothing if the file has another revision.
        """

    def lock(self, name: str, *, wait_seconds: float = 10.0) -> AbstractAsyncContextManager[None]:
        """Hold a cluster-wide lock for the body, up to LEASE_SECONDS. Raises LockBusy after `wait_seconds`.

        If the holder crashes, the lock expires. That of a file is free at once if the engine can tell.
        """

    def changes(self) -> AsyncIterator[Change]:
        """Yield a Change soon after any node writes or removes something. Runs until the store closes.

        The first Change comes immediately and is empty, as is the first one after a failure. The engine need not
        report that a node went online or offline.
        """


def checked_key(key: str) -> str:
    """Return a valid key of a node value. Raises ValueError."""
    if not _KEY.fullmatch(key):
        raise ValueError(f"invalid key of a node value: {key!r}")
    return key


def checked_file(name: str) -> str:
    """Return a valid name of a file or lock. Raises ValueError."""
    if not _FILE.fullmatch(name):
        raise ValueError(f"invalid file name for the cluster store: {name!r}")
    return name


def checked_value(value: bytes) -> bytes:
    """Return a valid node value. Raises ValueTooBig, or ValueError for a NUL byte."""
    if len(value) >= VALUE_LIMIT:
        raise ValueTooBig(f"a node value has {len(value)} bytes; it must have fewer than {VALUE_LIMIT}")
    if b"\0" in value:
        raise ValueError("a node value contains a NUL byte")
    return value


def checked_content(content: Content) -> Content:
    """Return a valid file content, or None. Raises ValueTooBig."""
    if content is not None and len(content) > FILE_LIMIT:
        raise ValueTooBig(f"a file has {len(content)} bytes; the limit is {FILE_LIMIT}")
    return content


def conflict(name: str, *, exists: bool, revision: str | None) -> Conflict:
    """Return the error for a file that no longer has `revision`."""
    state = "does not exist" if not exists else "has changed" if revision else "already exists"
    return Conflict(f"file {name!r} {state}; read it again, merge your change and retry")


def not_a_member(node: str) -> NotFound:
    """Return the error for removing a node that the store does not have."""
    return NotFound(f"no node {node!r} in the cluster store; `pathfleet status` lists the nodes")


def no_quorum() -> StoreUnavailable:
    """Return the error for a write to pmxcfs without a quorum."""
    return StoreUnavailable(
        "store pmxcfs: the cluster has no quorum, so nothing can be written; start enough nodes for a majority"
        " (see `pvecm status`)"
    )


def still_online(node: str) -> Busy:
    """Return the error for removing a node that is online."""
    return Busy(
        f"node {node!r} is online; stop pathfleet-agent and pathfleet-executor there, then wait until it is offline"
    )


@asynccontextmanager
async def within_lease(name: str, lease: asyncio.Timeout) -> AsyncIterator[None]:
    """Run the body of a lock. Raises StoreError when `lease` expires, because another node can then take the lock."""
    try:
        async with lease:
            yield
    except TimeoutError as error:
        if lease.expired():
            raise StoreError(
                f"lock {name!r} expired before the work was complete; parts of it may be done: check the result and"
                " try again"
            ) from error
        raise
