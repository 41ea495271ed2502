"""Seats in etcd. seat/NUMBER names the last node that took it, and seat/NUMBER/lock is bound to that node's lease."""

from __future__ import annotations

import re

from pathfleet.store.common.extras import Seat
from pathfleet.store.etcd.gateway import Gateway
from pathfleet.store.etcd.locks import grant, new_lease, renew
from pathfleet.store.etcd.messages import Done, Range, at, below, last_written, putting, removing


class Seats:
    """The seats whose keys begin with `prefix`."""

    def __init__(self, gateway: Gateway, prefix: str) -> None:
        self._gateway = gateway
        self._prefix = prefix
        self._leases: dict[int, int] = {}

    async def all(self) -> tuple[Seat, ...]:
        """Return the seats in the order in which they were taken."""
        found = (await self._gateway.ask("kv/range", below(self._prefix), Range)).found.kvs
        nodes = {
            kv.key.decode(errors="replace").removeprefix(self._prefix): kv.value.decode(errors="replace")
            for kv in sorted(found, key=lambda kv: kv.mod_revision)
        }
        return tuple(
            Seat(int(name), node, f"{name}/lock" in nodes)
            for name, node in nodes.items()
            if re.fullmatch("[0-9]", name)
        )

    async def sit(self, number: int, node: str, seconds: float, until: float) -> bool:
        """Take or keep a seat. After a restart, a node takes its own seat anew."""
        seat, lock = f"{self._prefix}{number}", f"{self._prefix}{number}/lock"
        if number in self._leases and await renew(self._gateway, self._leases[number], lock, until):
            return True
        held = (await self._gateway.ask("kv/range", at(lock), Range, until=until)).found.kvs
        if held and held[0].value != node.encode():
            return False
        lease = self._leases[number] = new_lease()
        await grant(self._gateway, lease, seconds, until)
        question = {
            "compare": [last_written(lock, "EQUAL", held[0].mod_revision if held else 0)],
            "success": [putting(lock, node.encode(), lease=lease), putting(seat, node.encode())],
        }
        return (await self._gateway.ask("kv/txn", question, Done, until=until)).found.succeeded

    async def remove(self) -> None:
        """Remove all seats."""
        await self._gateway.ask("kv/txn", {"success": [removing(below(self._prefix))]}, Done)
