"""List and change the members of an etcd cluster through its gateway.

https://etcd.io/docs/v3.4/dev-guide/api_reference_v3/ (Cluster), https://etcd.io/docs/v3.4/learning/design-learner/
"""

from __future__ import annotations

import asyncio
import os
import re
from collections.abc import Iterable
from typing import Any, Final, TypeVar
from urllib.parse import urlsplit

from msgspec import Struct, field

from pathfleet.errors import StoreError, StoreUnavailable
from pathfleet.store.etcd.errors import EtcdRefused
from pathfleet.store.etcd.gateway import Gateway
from pathfleet.store.etcd.messages import Nothing
from pathfleet.store.etcd.url import Address

T = TypeVar("T")

_DEADLINE_SECONDS: Final = 8.0
#: etcd rejects changes of members until all have been connected for 5 s (its HealthInterval).
_CHANGE_SECONDS: Final = 20.0
#: The deadline for the status of one member.
_MEMBER_SECONDS: Final = 3.0
_NAME: Final = re.compile(r"[A-Za-z0-9._-]*")
_IDENT: Final = re.compile(r"[0-9]{1,20}")
_URL: Final = re.compile(r"https://[A-Za-z0-9.:\[\]-]+:[0-9]{1,5}/?")
_UNKNOWN: Final = "member not found"
_NO_QUORUM: Final = "runs, but no quorum"


class Member(Struct, frozen=True):
    """A member. Before it starts, it has no name. A learner has no vote."""

    ident: str = field(name="ID")
    name: str = ""
    peers: tuple[str, ...] = field(name="peerURLs", default=())
    clients: tuple[str, ...] = field(name="clientURLs", default=())
    learner: bool = field(name="isLearner", default=False)

    @property
    def endpoint(self) -> str | None:
        """Its gateway as HOST:PORT, or None before it starts."""
        return next((url.removeprefix("https://").rstrip("/") for url in self.clients), None)

    @property
    def state(self) -> str:
        """`unstarted`, `learner` or `started`."""
        if not self.name:
            return "unstarted"
        return "learner" if self.learner else "started"

    @property
    def label(self) -> str:
        """Its name, or its URL before it starts."""
        return self.name or " ".join(self.peers) or self.ident


class Condition(Struct, frozen=True):
    """The condition of a member. `healthy` is None before it starts, and `leader` without a quorum or a response."""

    healthy: bool | None
    leader: bool | None = None
    responds: bool | None = None
    #: Why it is not healthy.
    reason: str | None = None

    @property
    def takes_part(self) -> bool:
        """Whether it works together with a quorum, even if etcd is full."""
        return self.leader is not None


class _Members(Struct):
    members: tuple[Member, ...] = ()


class _Added(Struct):
    member: Member


class _Header(Struct):
    member_id: str = ""


class _Status(Struct):
    header: _Header = field(default_factory=_Header)
    leader: str = "0"
    errors: tuple[str, ...] = ()


class Cluster:
    """The cluster with the gateways at `address`."""

    def __init__(self, address: Address) -> None:
        self._address = address

    async def members(self) -> tuple[Member, ...]:
        """Return the members. Raises StoreUnavailable. It checks names and URLs, which are written to files."""
        return tuple(_plain(member) for member in (await self._ask("cluster/member/list", {}, _Members)).members)

    async def check_quorum(self) -> None:
        """Raise StoreError without quorum."""
        try:
            await self._ask("kv/range", _READ, Nothing)
        except StoreUnavailable as error:
            raise StoreError(
                f"the cluster has no quorum, so its members cannot change; start a majority of them first ({error})"
            ) from error

    async def add(self, peer_url: str) -> Member:
        """Add a learner, and return it."""
        body = {"peerURLs": [peer_url], "isLearner": True}
        try:
            added = await self._ask("cluster/member/add", body, _Added, _CHANGE_SECONDS)
        except EtcdRefused as error:
            # The request is repeated if its response is lost.
            for member in await self.members():
                if member.learner and not member.name and peer_url in member.peers:
                    return member
            if _UNKNOWN not in str(error):
                raise
            # etcd derives the id from the URL and the current second, and rejects the id of a removed member.
            await asyncio.sleep(1)
            added = await self._ask("cluster/member/add", body, _Added, _CHANGE_SECONDS)
        return added.member

    async def promote(self, ident: str) -> None:
        """Give a learner its vote. Raises EtcdRefused until it has all data."""
        await self._ask("cluster/member/promote", {"ID": ident}, Nothing)

    async def remove(self, ident: str) -> None:
        """Remove a member, if it exists."""
        try:
            await self._ask("cluster/member/remove", {"ID": ident}, Nothing, _CHANGE_SECONDS)
        except EtcdRefused as error:
            if _UNKNOWN not in str(error):
                raise

    async def conditions(self, members: tuple[Member, ...]) -> dict[str, Condition]:
        """Return the condition of each member by id. Does not raise for members that do not respond."""
        found = await asyncio.gather(*(self._condition(member) for member in members))
        return {member.ident: condition for member, condition in zip(members, found, strict=True)}

    async def _condition(self, member: Member) -> Condition:
        if member.endpoint is None or not member.name:
            return Condition(None)
        alone = Cluster(at(self._address, (member.endpoint,)))
        try:
            status = await alone._ask("maintenance/status", {}, _Status, _MEMBER_SECONDS)
        except StoreUnavailable:
            return Condition(healthy=False, responds=False, reason="does not respond")
        leader: bool | None = status.leader == status.header.member_id
        reason = f"runs, but reports: {'; '.join(status.errors)[:200]}" if status.errors else None
        try:
            if not member.learner:  # learners reject reads
                await alone._ask("kv/range", _READ, Nothing, _MEMBER_SECONDS)
            elif status.leader == "0":
                leader, reason = None, _NO_QUORUM
        except StoreUnavailable:  # a member notices only after an election that it has no leader
            leader, reason = None, reason if reason and status.leader != "0" else _NO_QUORUM
        return Condition(reason is None, leader, responds=True, reason=reason)

    async def _ask(self, path: str, body: dict[str, Any], kind: type[T], seconds: float = _DEADLINE_SECONDS) -> T:
        gateway = Gateway(self._address, deadline_seconds=seconds)
        gateway.open()
        try:
            return (await gateway.ask(path, body, kind)).found
        finally:
            await gateway.close()


_READ: Final = {"key": "AA==", "keys_only": True}


async def check_ports(members: Iterable[Member]) -> None:
    """Raise StoreError if this node cannot connect to any of these members at the port for other members."""
    troubles = []
    for peer in (urlsplit(url) for member in members for url in member.peers):
        try:
            async with asyncio.timeout(_MEMBER_SECONDS):
                _, writer = await asyncio.open_connection(peer.hostname, peer.port)
        except OSError as error:
            troubles.append(f"{peer.netloc}: {os.strerror(error.errno) if error.errno else 'no response'}")
        else:
            writer.close()
            return
    raise StoreError(
        f"cannot connect to etcd at {'; '.join(troubles)}; open the TCP ports 2379 and 2380 between the nodes"
    )


def _plain(member: Member) -> Member:
    for text, form in (
        (member.name, _NAME),
        (member.ident, _IDENT),
        *((url, _URL) for url in member.peers + member.clients),
    ):
        if not form.fullmatch(text):
            raise StoreUnavailable(f"etcd has a member with the invalid value {text[:80]!r}; remove it with etcdctl")
    return member


def at(address: Address, endpoints: tuple[str, ...]) -> Address:
    """Return `address` with other endpoints."""
    return Address(tuple(dict.fromkeys(endpoints)), tls=True, ca=address.ca, cert=address.cert, key=address.key)
