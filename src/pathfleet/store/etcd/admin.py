"""Ask the members of etcd for their state, and do its maintenance.

A member that does not answer may be only out of this node's reach. Then the metrics of another member tell whether
that one is connected to it.
"""

from __future__ import annotations

import asyncio
import math
import re
import time
from collections.abc import Iterable
from contextlib import suppress
from typing import Final, Self

from msgspec import Struct, field
from msgspec.structs import replace

from pathfleet.core.wire.etcd.upkeep import CORRUPT, NOSPACE, Server, State
from pathfleet.errors import StoreUnavailable
from pathfleet.store.etcd.errors import OUT_OF_RANGE, EtcdRefused
from pathfleet.store.etcd.gateway import Gateway
from pathfleet.store.etcd.messages import Alarms, Nothing
from pathfleet.store.etcd.url import Address

_DEADLINE_SECONDS = 5.0
#: The deadline for work on the whole file of a member.
_WORK_SECONDS: Final = 120.0
#: Metrics have about 150 kB. They are read again after these times, with and without silent members or an alarm.
_SILENT_SECONDS, _QUOTA_SECONDS = 15.0, 600.0
#: The pauses in which a member must answer a heartbeat. By default, the leader sends ten in a second.
_LISTEN_SECONDS: Final = (0.25, 2.0)
_MOST_ENDPOINTS: Final = 32
_HTTPS: Final = re.compile(r"https://((?:[A-Za-z0-9.-]+|\[[0-9A-Fa-f:.]+\]):[0-9]{1,5})/?")


class _Member(Struct):
    ident: int = field(name="ID")
    name: str = ""
    clients: tuple[str, ...] = field(name="clientURLs", default=())
    learner: bool = field(name="isLearner", default=False)

    @property
    def endpoint(self) -> str:
        return next((url[1] for url in map(_HTTPS.fullmatch, self.clients) if url), "")


class _Members(Struct):
    members: tuple[_Member, ...] = ()


class _Header(Struct):
    member_id: str = ""
    revision: int = 0


class _Status(Struct):
    header: _Header
    leader: str = "0"
    size: int = field(name="dbSize", default=0)
    used: int = field(name="dbSizeInUse", default=0)
    errors: tuple[str, ...] = ()


class Admin:
    """The members of the etcd at `address`. Methods raise StoreUnavailable. `quota` is None while it is unknown."""

    def __init__(self, address: Address) -> None:
        self.quota: int | None = None
        self._address = address
        self._gateway = Gateway(address, deadline_seconds=_DEADLINE_SECONDS)
        self._endpoints = address.endpoints
        #: The last metrics: when they were read, which members were silent, and the members that were connected.
        self._read_at = -math.inf
        self._silent = frozenset[str]()
        self._connected: frozenset[str] | None = None
        self._has_alarm = False

    async def __aenter__(self) -> Self:
        self._gateway.open()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._gateway.close()

    async def servers(self) -> tuple[Server, ...]:
        """Return all members with their state."""
        answers = await self._answers(self._endpoints)
        # a member without a leader may have an old list
        led = sorted((each for each in answers.values() if each.state == "up"), key=lambda each: not each.leads)
        asked = self._gateway.ask("cluster/member/list", {}, _Members, only=led[0].endpoint if led else None)
        members = (await asked).found.members
        before, self._endpoints = self._endpoints, self._endpoints_of(members)
        answers |= await self._answers(each for each in self._endpoints if each not in before)
        silent = frozenset(str(each.ident) for each in members if not each.learner) - answers.keys()
        had_alarm, self._has_alarm = self._has_alarm, any(each.alarms for each in answers.values())
        if self._has_alarm and not had_alarm:  # etcd may have been restarted with another quota
            self._read_at = -math.inf
        await self._read_metrics([each.endpoint for each in led] or self._address.endpoints, silent)
        found = ((each, str(each.ident)) for each in members)
        return tuple(
            replace(
                answers.get(ident) or Server(ident, state=self._heard(ident)),
                name=of.name,
                votes=not of.learner,
                named=of.endpoint,
            )
            for of, ident in found
        )

    async def compact(self, revision: int, *, waits: bool = False, only: str | None = None) -> None:
        """Drop the values that were replaced before a revision.

        With `waits`, return when one member, or that at the endpoint `only`, has applied its log and finished all
        compactions. etcd waits for that even if the revision was compacted before.
        """
        body = {"revision": str(revision), "physical": waits}
        try:
            await self._gateway.ask("kv/compaction", body, Nothing, until=_until() if waits else None, only=only)
        except EtcdRefused as error:
            if error.grpc_code != OUT_OF_RANGE:
                raise

    async def defragment(self, server: Server) -> None:
        """Shrink the file of a member. Its disk must have room for a copy."""
        await self._gateway.ask("maintenance/defragment", {}, Nothing, until=_until(), only=server.endpoint)

    async def disarm(self) -> None:
        """End the alarms NOSPACE, unless there is one of another kind."""
        found = (await self._gateway.ask("maintenance/alarm", {"action": "GET"}, Alarms)).found.alarms
        for each in found if all(each.alarm == NOSPACE for each in found) else ():
            body = {"action": "DEACTIVATE", "memberID": each.member, "alarm": NOSPACE}
            await self._gateway.ask("maintenance/alarm", body, Nothing)

    def _endpoints_of(self, members: Iterable[_Member]) -> tuple[str, ...]:
        """Return the endpoints to ask. Only with TLS those that etcd names, because requests can have a password."""
        urls = (_HTTPS.fullmatch(url) for each in members if self._address.tls for url in each.clients)
        named = (url[1] for url in urls if url)
        return tuple(dict.fromkeys((*self._address.endpoints, *named)))[:_MOST_ENDPOINTS]

    async def _answers(self, endpoints: Iterable[str]) -> dict[str, Server]:
        return {each.ident: each for each in await asyncio.gather(*map(self._answer, endpoints)) if each}

    async def _answer(self, endpoint: str) -> Server | None:
        try:
            status = (await self._gateway.ask("maintenance/status", {}, _Status, only=endpoint)).found
        except StoreUnavailable:
            return None
        alarms = frozenset(name for name in (NOSPACE, CORRUPT) for text in status.errors if name in text)
        return Server(
            status.header.member_id,
            state="cut-off" if status.leader == "0" else "up",
            endpoint=endpoint,
            leads=status.leader == status.header.member_id,
            revision=status.header.revision,
            size=status.size,
            used=status.used,
            alarms=alarms,
        )

    def _heard(self, ident: str) -> State:
        return "unknown" if self._connected is None else "connected" if ident in self._connected else "down"

    async def _read_metrics(self, endpoints: Iterable[str], silent: frozenset[str]) -> None:
        age = time.monotonic() - self._read_at
        is_calm = self.quota and not (silent or self._has_alarm)
        if silent == self._silent and age < (_QUOTA_SECONDS if is_calm else _SILENT_SECONDS):
            return
        self._read_at, self._silent, self._connected = time.monotonic(), silent, None
        for endpoint in endpoints:
            text = await self._gateway.metrics(endpoint)
            if re.search(r"^etcd_server_has_leader 1$", text, re.MULTILINE):
                self._connected = connected = _connected(text)
                if connected:
                    self._connected = connected - await self._mute(endpoint, text, connected & silent)
                for quota in re.findall(r"^etcd_server_quota_backend_bytes (\S+)$", text, re.MULTILINE):
                    with suppress(ValueError, OverflowError):
                        self.quota = max(int(float(quota)), 0) or None
                return

    async def _mute(self, endpoint: str, before: str, idents: frozenset[str]) -> frozenset[str]:
        """Return the members that do not answer the heartbeats of a leader, whose metrics were `before`.

        From etcd 3.5, a member that hangs or has lost its power counts as connected as long as TCP does not give up.
        """
        if (received := _received(before)) is None:
            return frozenset()
        idents -= _itself(before)
        for pause in _LISTEN_SECONDS:
            if idents:
                await asyncio.sleep(pause)
                now = _received(await self._gateway.metrics(endpoint))
                idents = frozenset(each for each in idents if now is not None and now.get(each) == received.get(each))
        return idents


def _received(metrics: str) -> dict[str, str] | None:
    """Return the bytes that a leader got from each member. None for a follower, which hears only the leader."""
    if not re.search(r"^etcd_server_is_leader 1$", metrics, re.MULTILINE):
        return None
    form = r'^etcd_network_peer_received_bytes_total\{From="([0-9a-f]{1,16})"\} (\S+)$'
    return {str(int(ident, 16)): count for ident, count in re.findall(form, metrics, re.MULTILINE)}


def _connected(metrics: str) -> frozenset[str] | None:
    """Return the ids of a member and of the peers that it is connected to. None if it does not name itself."""
    peers = re.findall(r'^etcd_network_active_peers\{.*Remote="([0-9a-f]{1,16})"\} [1-9]', metrics, re.MULTILINE)
    return own.union(str(int(each, 16)) for each in peers) if (own := _itself(metrics)) else None


def _itself(metrics: str) -> frozenset[str]:
    own = re.findall(r'^etcd_server_id\{server_id="([0-9a-f]{1,16})"\} 1$', metrics, re.MULTILINE)
    return frozenset(str(int(each, 16)) for each in own)


def _until() -> float:
    return asyncio.get_running_loop().time() + _WORK_SECONDS
