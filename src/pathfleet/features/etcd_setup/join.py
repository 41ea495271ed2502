"""Create an etcd cluster, create tokens for other nodes, and join with a token.

Each function returns None if its consent allows no change, and can run again after a failure. The record of a
membership is written last. A new node joins as a learner and gets its vote when it has all data, so that the other
members never wait for it. A client only gets a certificate, and runs no etcd.
"""

from __future__ import annotations

import asyncio
import ipaddress
import re
import shlex
import socket
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.atomic_files import replace_file
from pathfleet.cluster.change.consent import Consent
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.quantities import duration_text
from pathfleet.core.text.typed_names import natural
from pathfleet.core.wire.cluster_size import MOST_VOTERS
from pathfleet.errors import SettingsError, StoreError, StoreUnavailable
from pathfleet.features.etcd_setup.etcd_service import PEER_PORT, endpoint, set_aside, url
from pathfleet.features.etcd_setup.join_token import CLIENT, Token
from pathfleet.features.etcd_setup.member_files import Machine, Record, file_errors
from pathfleet.features.etcd_setup.members import Cluster, Member, at, check_ports
from pathfleet.store.etcd.errors import EtcdRefused
from pathfleet.store.etcd.url import Address
from pathfleet.system.process import certificates
from pathfleet.system.process.certificates import Pair

#: The lifetime of a token.
TOKEN_SECONDS: Final = 24 * 3600
#: Further nodes join as clients.
VOTERS: Final = 5
TWO_MEMBERS: Final = "warning: with two members, the loss of either stops the cluster store; add a third"
#: The last step of a plan.
USE_IT: Final = "write this node's setting `store`, and restart pathfleet's services"

#: The deadline for etcd to start. A new member copies the whole database first.
_READY_SECONDS: Final = 60.0
_RETRY_SECONDS: Final = 0.2
_CLOCK_WAIT_SECONDS: Final = 120
_NODE = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9._-]{0,61}[A-Za-z0-9])?")

#: Receives a text for each step.
Progress = Callable[[str], None]


class MemberStatus(Struct, frozen=True, rename="kebab"):
    """A member and its status. `reason` tells why it is not healthy.

    `healthy` and `responds` are None if it has not started, `leader` also without a quorum or a response.
    """

    name: str | None
    ident: str
    state: str
    leader: bool | None
    healthy: bool | None
    peer_urls: tuple[str, ...]
    client_urls: tuple[str, ...]
    responds: bool | None = None
    reason: str | None = None


async def init(machine: Machine, node: str, address: str, progress: Progress, consent: Consent) -> Record | None:
    """Create a cluster with this node as its only member. Raises StoreError, SettingsError."""
    address = _check_machine(machine, node, address)
    with file_errors():
        if (joined := machine.service.joined_data()) and joined.exists():
            raise StoreError(
                "this node has begun to join a cluster, which may need its vote; run `pathfleet cluster join` again,"
                f" or stop etcd here, run `pathfleet cluster leave {shlex.quote(node)}` there, and move {joined} away"
            )
        if not consent.allows(ChangePlan(changes=(f"create an etcd cluster with {node} at {address}", USE_IT))):
            return None
        machine.prepare()
        progress(f"certificates: {machine.directory}")
        await machine.authority.make()
        pair = await machine.authority.sign(node, address)
        machine.install(machine.authority.certificate.read_text("ascii"), pair)
        data = machine.first_data
        await machine.service.stop()
        if aside := set_aside(data):
            progress(f"moved the data of an earlier attempt to {aside}")
        cluster = f"{node}={url(address, PEER_PORT)}"
        await _start(machine, node, address, data, cluster=cluster, state="new", progress=progress)
        own = Cluster(at(machine.address, (endpoint(address),)))
        await _wait_healthy(own)
        ident = (await own.members())[0].ident
        return machine.remember(Record(node, address, ident, (), str(data)))


async def token(
    machine: Machine, node: str, address: str, progress: Progress, consent: Consent, *, client: bool | None = None
) -> Token | None:
    """Return the token with which `node` joins, and add it as a learner unless it is a `client`.

    By default it is a client if the cluster has VOTERS members. Raises StoreError, SettingsError.
    """
    record = machine.member()
    address = _checked(node, address)
    certificates.program()
    with file_errors():
        if not machine.authority.key.exists():
            raise StoreError(
                f"{machine.authority.key} is missing; create the token on the node where `pathfleet cluster init` ran,"
                " or copy the file from there (mode 0600)"
            )
        cluster = machine.cluster(record)
        await cluster.check_quorum()
        members = await cluster.members()
        peer = url(address, PEER_PORT)
        if any(member.name == node and peer in member.peers and not member.learner for member in members):
            leave = f"`pathfleet cluster leave {shlex.quote(node)}`"
            consent.allows(ChangePlan(no_change=f"{node} is already a member; if it lost its data, run {leave} first"))
            return None
        if client is None:
            client = sum(peer not in member.peers for member in members) >= VOTERS
        # a client need not wait for a member that joins
        alike = tuple(member for member in members if member.name == node or peer in member.peers)
        replaced = _replaced(alike if client else tuple(members), node, peer)
        if not consent.allows(_token_plan(node, is_client=client, revokes=replaced is not None)):
            return None
        progress(f"creating a certificate for {node} at {address}")
        pair = await machine.authority.sign(node, address)
        if replaced is not None:
            progress("revoking its earlier token")
            await cluster.remove(replaced.ident)
        ident = CLIENT if client else (await cluster.add(peer)).ident
        # tokens for clients can be created in parallel, so they write no file
        voting = tuple(member.endpoint for member in members if member.endpoint and not member.learner)
        endpoints = voting if client else machine.remember(record, members).endpoints
        return Token(
            node=node,
            address=address,
            ident=ident,
            endpoints=endpoints,
            expires=int(time.time()) + TOKEN_SECONDS,
            authority=machine.authority.certificate.read_text("ascii"),
            certificate=pair.certificate,
            key=pair.key,
        )


def _token_plan(node: str, *, is_client: bool, revokes: bool) -> ChangePlan:
    changes = [f"create a token with which {node} joins as a {'client' if is_client else 'member'}"]
    if revokes:
        changes.append("revoke its earlier token")
    return ChangePlan(changes=tuple(changes) if is_client else (*changes, USE_IT))


async def join(machine: Machine, node: str, given: Token, progress: Progress, consent: Consent) -> Record | None:
    """Join the cluster of a token. Raises StoreError, SettingsError."""
    if given.node != node:
        raise SettingsError(f"the token is for node {given.node!r}, but this is {node!r}; create another token")
    _check_machine(machine, node, given.address, needs_etcd=given.ident != CLIENT)
    again = f"`pathfleet cluster token {shlex.quote(node)} {shlex.quote(given.address)}`"
    # a member that has started may have its vote, and cannot get another token
    if given.expires < time.time() and (given.ident == CLIENT or not _data(machine, given.ident).exists()):
        raise SettingsError(f"the token has expired; check the clock, or create a new token: {again}")
    await _wait_for_certificates(given, progress)
    with file_errors():
        members = await _members_by_token(given, progress)
        data = _data(machine, given.ident)
        if given.ident != CLIENT:
            await _check_place(given, members, data, again)
        role = "client" if given.ident == CLIENT else "member"
        if not consent.allows(ChangePlan(changes=(f"join {', '.join(given.endpoints)} as a {role}", USE_IT))):
            return None
        machine.prepare()
        pair = Pair(given.certificate, given.key)
        if given.ident == CLIENT:
            progress(f"joining as a client; certificates: {machine.directory}")
            machine.install(given.authority, pair)
            return machine.remember(Record(node, given.address, CLIENT, given.endpoints, ""), members)
        progress(f"certificates: {machine.directory}")
        machine.install(given.authority, pair)
        return await _enter(
            machine, Record(node, given.address, given.ident, given.endpoints, str(data)), members, progress
        )


async def _wait_for_certificates(given: Token, progress: Progress) -> None:
    """Wait until this clock reaches the time of the token, from which its certificates are valid.

    Raises SettingsError if that takes long, because a member could not use its own etcd. A client may not need it.
    """
    behind = given.expires - TOKEN_SECONDS - int(time.time())
    if 0 < behind <= _CLOCK_WAIT_SECONDS:
        progress(f"waiting {behind} s, because this node's clock is behind; synchronize the clocks of all nodes")
        await asyncio.sleep(behind)
    elif behind > 0 and given.ident != CLIENT:
        raise SettingsError(
            f"this node's clock is at least {duration_text(behind)} behind that of the token, so its certificate is"
            " not yet valid; synchronize the clocks of all nodes, and run the same command again"
        )


async def _check_place(given: Token, members: tuple[Member, ...], data: Path, again: str) -> None:
    """Raise SettingsError, StoreError unless the member of a token can start. `again` creates a new token."""
    mine = next((member for member in members if member.ident == given.ident), None)
    if mine is None:
        raise SettingsError(f"the token is no longer valid; create a new one: {again}")
    if mine.name and not data.exists():  # noqa: ASYNC240 - a command has no other task
        raise StoreError(
            f"{given.node} was a member, but its data ({data}) is missing; on another node run `pathfleet cluster"
            f" leave {shlex.quote(given.node)}`, then {again}"
        )
    await check_ports(member for member in members if member is not mine)


async def promote(machine: Machine, progress: Progress, consent: Consent) -> Record | None:
    """Make this client a voting member. Raises Dangerous, StoreError, SettingsError."""
    record = machine.member()
    _check_machine(machine, record.node, record.address, is_new=False)
    cluster, peer = machine.cluster(record), url(record.address, PEER_PORT)
    await cluster.check_quorum()
    members = await cluster.members()
    # an earlier attempt may have added it
    mine = next((each for each in members if peer in each.peers and each.name in ("", record.node)), None)
    others = tuple(member for member in members if member is not mine)
    _replaced(others, record.node, peer)
    await check_ports(others)
    dangers = []
    if len(others) >= MOST_VOTERS:
        dangers.append(
            f"etcd has {len(others)} members, and each further one slows down writes; run `pathfleet cluster demote`"
            " on one of them"
        )
    changes = (f"start etcd on {record.node} as a voting member", USE_IT)
    if not consent.allows(ChangePlan(changes=changes, dangers=tuple(dangers))):
        return None
    with file_errors():
        # again, because etcd's user may be newer than the files
        files = machine.files()
        machine.install(files.authority.read_text(), Pair(files.certificate.read_text(), files.key.read_text()))
        mine = mine or await cluster.add(peer)
        record = replace(record, ident=mine.ident, data=str(_data(machine, mine.ident)))
        return await _enter(machine, record, (*others, mine), progress)


def _data(machine: Machine, ident: str) -> Path:
    return machine.service.data_root / f"pathfleet-{int(ident):x}"


async def _enter(machine: Machine, record: Record, members: tuple[Member, ...], progress: Progress) -> Record:
    """Start etcd as one of `members`, wait for its vote, and write the record."""
    names = {member.ident: member.name for member in members} | {record.ident: record.node}
    cluster = ",".join(f"{names[member.ident]}={peer}" for member in members for peer in member.peers)
    await _start(
        machine, record.node, record.address, Path(record.data), cluster=cluster, state="existing", progress=progress
    )
    progress("waiting until it has all data")
    members = await _wait_voting(Cluster(at(machine.address, record.endpoints)), record.ident)
    await _wait_healthy(Cluster(at(machine.address, (endpoint(record.address),))))
    if sum(not member.learner for member in members) == 2:
        progress(TWO_MEMBERS)
    return machine.remember(record, members)


async def members(machine: Machine) -> list[MemberStatus]:
    """Return all members with their status, by name. Those that have not started come last. Raises StoreError."""
    cluster = machine.cluster(machine.member())
    found = await cluster.members()
    conditions = await cluster.conditions(found)
    return [
        MemberStatus(
            name=member.name or None,
            ident=member.ident,
            state=member.state,
            leader=conditions[member.ident].leader,
            healthy=conditions[member.ident].healthy,
            peer_urls=member.peers,
            client_urls=member.clients,
            responds=conditions[member.ident].responds,
            reason=conditions[member.ident].reason,
        )
        for member in sorted(found, key=lambda each: (not each.name, natural(each.label)))
    ]


async def refresh(machine: Machine) -> Record:
    """Update this node's record with all current members, and return it. Raises StoreError."""
    record = machine.member()
    with file_errors():
        return machine.remember(record, await machine.cluster(record).members())


def _check_machine(machine: Machine, node: str, address: str, *, needs_etcd: bool = True, is_new: bool = True) -> str:
    """Return the normalized address. Raises StoreError, SettingsError if this node cannot become a member."""
    machine.check_no_proxmox()
    address = _checked(node, address)
    certificates.program()
    if needs_etcd:
        with file_errors():
            machine.service.check()
    if is_new and (record := machine.record()):
        raise StoreError(
            f"this node is already a member ({record.node} at {record.address}); `pathfleet cluster settings`"
            " completes its setup, and `pathfleet cluster leave` removes it"
        )
    with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as probe:
        try:
            probe.bind((address, 0))
        except OSError as error:
            raise SettingsError(
                f"this node does not have the address {address} ({error.strerror}); see `ip address`"
            ) from error
    return address


def _checked(node: str, address: str) -> str:
    if not _NODE.fullmatch(node):
        raise SettingsError(f"node {node!r}: use up to 63 letters, digits, '.', '_' and '-'")
    try:
        found = ipaddress.ip_address(address)
    except ValueError:
        found = None
    if found is None or found.is_unspecified or found.is_multicast or "%" in address:
        raise SettingsError(f"{address!r}: enter an IP address at which other nodes reach the node")
    return str(found)


def _replaced(members: tuple[Member, ...], node: str, peer_url: str) -> Member | None:
    """Return the unstarted member that the new one replaces. Raises StoreError if the new one cannot be added."""
    for member in members:
        if member.name and (member.name == node or peer_url in member.peers):
            raise StoreError(
                f"{node} at {peer_url} is already a member ({member.label}); run `pathfleet cluster leave` there first"
            )
        if member.learner and (member.name or peer_url not in member.peers):
            raise StoreError(
                f"{member.label} has not joined yet, and one node can join at a time; complete that with its token, or"
                f" cancel it with `pathfleet cluster leave {shlex.quote(member.label)}`"
            )
    return next((member for member in members if peer_url in member.peers), None)


async def _members_by_token(given: Token, progress: Progress) -> tuple[Member, ...]:
    """Return the cluster's members with the token's certificates, before anything on this node changes."""
    with tempfile.TemporaryDirectory(prefix="pathfleet-") as name:
        work = Path(name)
        certificates.check(given.authority, Pair(given.certificate, given.key), work)
        progress(f"connecting to {', '.join(given.endpoints)}")
        for file, text in (("ca", given.authority), ("cert", given.certificate), ("key", given.key)):
            replace_file(work / file, text.encode(), mode=0o600)
        address = Address(given.endpoints, tls=True, ca=work / "ca", cert=work / "cert", key=work / "key")
        return await Cluster(address).members()


async def _start(
    machine: Machine, node: str, address: str, data: Path, *, cluster: str, state: str, progress: Progress
) -> None:
    machine.service.configure(node, address, data, machine.files(), cluster=cluster, state=state)
    progress(f"starting etcd with {machine.service.environment}")
    await machine.service.start()


async def _wait_healthy(cluster: Cluster) -> None:
    until = time.monotonic() + _READY_SECONDS
    while True:
        try:
            return await cluster.check_quorum()
        except StoreError as error:
            if time.monotonic() > until:
                raise StoreError(f"etcd does not become healthy: {error}; see journalctl -u etcd") from error
            await asyncio.sleep(_RETRY_SECONDS)


async def _wait_voting(others: Cluster, ident: str) -> tuple[Member, ...]:
    """Wait until the new member has its vote, and return all members."""
    until, trouble = time.monotonic() + _READY_SECONDS, "it has not started"
    while time.monotonic() < until:
        with suppress(StoreUnavailable):
            found = await others.members()
            mine = next((member for member in found if member.ident == ident), None)
            if mine is None:
                raise StoreError("another node removed this member while it joined; create a new token")
            if mine.name and not mine.learner:
                return found
            if mine.name:
                try:
                    await others.promote(ident)
                    continue
                except EtcdRefused as error:
                    trouble = str(error)
        await asyncio.sleep(_RETRY_SECONDS)
    raise StoreError(
        f"etcd has not joined within {_READY_SECONDS:g} s: {trouble}; see journalctl -u etcd, then try again"
    )
