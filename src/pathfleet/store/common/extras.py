"""What an engine can offer beyond `Store`. `extras` gives it for every store, and `LargeStore` has seats."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Iterable
from typing import cast

from msgspec import Struct

from pathfleet.core.wire.cluster_log import LogLine
from pathfleet.store.common.contract import Change, File, Store


class Seat(Struct, frozen=True):
    """A numbered lock that lasts while its node renews it. Unless it `is_held`, `node` had it last."""

    number: int
    node: str
    is_held: bool


class Extras:
    """Reads and changes that an engine can filter, and its checks. It overrides these defaults, or does not inherit.

    Methods raise StoreError.
    """

    #: Whether reports of Proxmox VE can be among the values. To find them, all values are read.
    may_have_proxmox = True

    @property
    def _plain(self) -> Store:
        return cast("Store", self)

    async def values_of(self, nodes: Iterable[str], key: str | None = None) -> dict[str, dict[str, bytes]]:
        """Return the values of these nodes, or only those with `key`. Each node is read at one moment."""
        if key is None:
            return {node: await self._plain.values(node) for node in nodes}
        found = await self._plain.all_values()
        return {node: {key: found[node][key]} if key in found.get(node, ()) else {} for node in nodes}

    async def read_each(self, names: Iterable[str]) -> dict[str, File]:
        """Return those of these files that exist."""
        return {name: file for name in names if (file := await self._plain.read(name))}

    async def is_online(self, node: str) -> bool:
        """Return whether one node is online."""
        return any(member.online for name, member in (await self._plain.members()).nodes.items() if name == node)

    def file_changes(self) -> AsyncIterator[Change]:
        """Yield the changes of files, as `Store.changes` does. It can yield other changes too."""
        return self._plain.changes()

    async def wait_for_changed_values(self) -> None:
        """Wait, without a deadline, until `LargeStore.changed_values` has yielded all that was written before now."""

    async def refusal(self) -> str | None:
        """Return the `refusal` of `members` alone."""
        return (await self._plain.members()).refusal

    async def voters(self) -> int | None:
        """Return the number of servers that vote on each write, None if unknown."""
        return None

    def certificate_end(self) -> int | None:
        """Return when the client certificate expires (epoch seconds), None if there is none or that is unknown."""
        return None

    async def verify(self) -> None:
        """Raise StoreError if the engine finds its own data damaged or unprotected."""

    async def confirm(self) -> None:
        """Record that all values of this node are written. From then on, it `is_behind` after each failure."""

    @property
    def wants_confirmation(self) -> bool:
        """Whether `confirm` has become due, although no call may have failed."""
        return False

    def add_to_log(self, line: LogLine) -> None:
        """Add a line to the log of the cluster, if the engine has one. This never waits or raises."""

    async def seats(self) -> tuple[Seat, ...]:
        """Return the seats in the order in which they were taken."""
        return ()


class _Defaults(Extras):
    def __init__(self, store: Store) -> None:
        self._store = store

    @property
    def _plain(self) -> Store:
        return self._store


def extras(store: Store) -> Extras:
    """Return the extras of a store, which are the defaults if it implements only `Store`."""
    return store if isinstance(store, Extras) else _Defaults(store)


class LargeStore(Extras, Store, ABC):
    """A store for a cluster in which only the nodes with a seat read all values."""

    @abstractmethod
    def changed_values(self) -> AsyncIterator[tuple[Change, dict[str, dict[str, bytes]]]]:
        """Yield what `Store.changes` does, with all values of the changed nodes, or of all nodes, each only once."""

    @abstractmethod
    async def sit(self, number: int, seconds: float) -> bool:
        """Take or keep a seat for some more time. Return False if another node has it."""

    @abstractmethod
    async def remove_seats(self) -> None:
        """Remove the seats of all nodes."""


async def values_with(store: Store, key: str) -> dict[str, bytes]:
    """Return one value of every node that has it. Raises StoreError."""
    found = await extras(store).values_of((await store.members()).nodes, key)
    return {node: values[key] for node, values in found.items() if key in values}
