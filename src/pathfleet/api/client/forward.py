"""Requests from one node to the API of another.

Each node publishes its address and the fingerprint of its certificate in the store. The TLS handshake compares the
fingerprint before any data is sent.
"""

from __future__ import annotations

import asyncio
import hashlib
import ssl
from collections.abc import Iterable, Mapping
from functools import partial
from ipaddress import ip_network
from typing import Final, TypeVar

from msgspec.structs import replace

from pathfleet.api.client.client import Failure, QueryValue
from pathfleet.api.client.exchange import SILENT_SECONDS, Agent, SilentAgent
from pathfleet.cluster.store.tokens import Role, digest, secret_for
from pathfleet.cluster.view.live import Live
from pathfleet.core.report.node import PublishedNodeInfo
from pathfleet.core.text import typed_names
from pathfleet.errors import Malformed, NotFound, PathfleetError, Unreachable
from pathfleet.settings import Endpoint

T = TypeVar("T")

DEADLINE_SECONDS: Final = 5.0
#: More than the response of a node with 2,000 maps of 16 paths.
ANSWER_LIMIT: Final = 32 * 1024 * 1024
#: The role of the client whose request a node forwards. Only accepted from nodes.
ROLE_HEADER: Final = "X-Pathfleet-Role"
#: The name of the client whose request a node relays to a holder of the view. Only accepted from nodes.
CLIENT_HEADER: Final = "X-Pathfleet-Client"

_MESSAGE_LIMIT: Final = 1000
#: By IP version, the lengths that the prefix of a cluster's network can have, the usual one first.
_PREFIXES: Final = {4: range(24, 15, -1), 6: range(64, 47, -1)}


class Refusal(Unreachable, code="peer-cannot-tell"):
    """The other node cannot provide the data; `errors` has its reasons."""

    def __init__(self, message: str, errors: dict[str, str]) -> None:
        super().__init__(message)
        self.errors = errors


class _Handshake(ssl.SSLObject):
    """A handshake that accepts only the pinned certificates."""

    def do_handshake(self) -> None:
        super().do_handshake()
        context = self.context
        assert isinstance(context, _Pinned)  # noqa: S101 - which creates these objects
        found = hashlib.sha256(self.getpeercert(binary_form=True) or b"").hexdigest()
        if found not in context.fingerprints:
            raise ssl.SSLCertVerificationError(1, f"its certificate ({found[:16]}…) differs from {context.source}")


class _Pinned(ssl.SSLContext):
    """Trusts only the certificates with these SHA-256 fingerprints."""

    sslobject_class = _Handshake
    fingerprints: set[str]
    source: str


def pinned(fingerprints: Iterable[str], source: str) -> ssl.SSLContext:
    """Return a context for asyncio that trusts only these fingerprints (hexadecimal). Errors name their `source`."""
    context = _Pinned(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE  # the handshake compares the fingerprint instead
    context.fingerprints = {fingerprint.lower() for fingerprint in fingerprints}
    context.source = source
    return context


class Peers:
    """The other nodes, for requests of node `name`. Each of them gets its own secret, derived from `secret`."""

    def __init__(self, live: Live, name: str, secret: str, *, deadline_seconds: float = DEADLINE_SECONDS) -> None:
        self._live = live
        self._name = name
        self._secret = secret
        self._deadline_seconds = deadline_seconds
        #: The errors of the nodes that were just found silent, so that the next request of a command need not wait.
        self._silent: dict[str, str] = {}

    def identity(self, node: str) -> str:
        """Return the `Authorization` header for requests to a node."""
        return f"PathfleetNode {self._name}:{secret_for(node, self._secret)}"

    def hash_for(self, node: str) -> str:
        """Return the hash by which a node recognizes this one. It reveals no secret."""
        return digest(secret_for(node, self._secret))

    async def ask(
        self,
        node: str,
        path: tuple[str, ...],
        kind: type[T],
        *,
        deadline_seconds: float | None = None,
        content: bytes | None = None,
        role: Role = Role.AUDITOR,
        may_be_offline: bool = False,
        skips_silent: bool = False,
        filters: Mapping[str, QueryValue] = {},
    ) -> T:
        """Return the data at a path, or POST JSON with the `role` of this node's client.

        With `may_be_offline`, a node gets the request even if it is unknown whether it is online. `skips_silent` is as
        in `Agent.ask`. Raises NotFound for an unknown node or object, Unreachable, and Malformed for invalid data.
        """
        base, tls = self._way_to(node, may_be_offline=may_be_offline)
        if skips_silent and node in self._silent:
            raise SilentAgent(self._silent[node])
        remedy, firewall = "check that pathfleet-agent runs there", partial(self._firewall, base)
        agent = Agent(f"node {node} at {base}", remedy, ANSWER_LIMIT, base, tls, firewall=firewall)
        if any(each.ended is None and node in each.nodes for each in self._live.fabric.windows):
            agent = replace(agent, remedy="the node is in maintenance, and may be off", firewall=None)
        headers = {"Authorization": self.identity(node), ROLE_HEADER: role.value}
        seconds = deadline_seconds or self._deadline_seconds
        try:
            status, found = await agent.ask(
                path,
                kind,
                query=filters,
                deadline_seconds=seconds,
                content=content,
                headers=headers,
                skips_silent=skips_silent,
            )
        except SilentAgent as error:
            self._silent[node] = str(error)
            asyncio.get_running_loop().call_later(SILENT_SECONDS, self._silent.pop, node, None)
            raise
        if isinstance(found, Failure):
            raise _error(node, status, found)
        return found

    def _firewall(self, base: str) -> str:
        """Return the rule that lets all nodes reach the port of an address."""
        port = Endpoint.parse(base.partition("://")[2]).port
        if self._live.view.source.on_proxmox:
            infos = (each.published.info for each in self._live.columns.values())
            apis = (info.api for info in infos if info and info.api)
            # the ipset `management` and the alias `local_network` are invalid in a rule unless an admin defined them
            source = _network_of(apis) or "NETWORK_OF_THE_NODES"
            rule = f"--type in --action ACCEPT --proto tcp --dport {port} --source {source} --enable 1"
            command = f"run `pvesh create /cluster/firewall/rules {rule}`"
        else:
            # a reload would drop all rules that are not permanent
            firewalld = f"firewall-cmd --add-port={port}/tcp && firewall-cmd --permanent --add-port={port}/tcp"
            command = f"run `{firewalld}` or `ufw allow {port}/tcp` there"
        return f"a firewall probably blocks port {port}: {command}"

    def _way_to(self, node: str, *, may_be_offline: bool) -> tuple[str, ssl.SSLContext | bool]:
        """Return the node's address and its TLS context. Raises NotFound, Unreachable."""
        column = self._live.columns.get(node)
        if node in self._live.view.forgotten:
            raise Unreachable(
                f"node {node} is forgotten, so its paths and guests are not seen; install pathfleet there"
            )
        if column is None and not self._live.ready:
            raise Unreachable(f"node {self._name} is still reading the cluster store to find node {node!r}; try again")
        if column is None:
            hint = typed_names.hint(node, self._live.columns)
            raise NotFound(f"no node {node!r} in this cluster{hint}; GET /nodes lists them")
        if not column.online and not (may_be_offline and column.online is None):
            state = (
                "is offline, or its agent does not run"
                if column.online is False
                else "may be offline, because the cluster store has no quorum or does not respond"
            )
            has_reported = column.published.info or column.published.report or column.published.proxmox
            last = "; only its last report is available" if has_reported else ""
            raise Unreachable(f"node {node} {state}{last}")
        info = column.published.info
        if info is None:
            raise Unreachable(f"node {node} does not run pathfleet; install it there, or start pathfleet-agent")
        if not info.api:
            raise Unreachable(f"node {node} has published no API address; check the setting api-listen there")
        return trusted(node, info, info.api)


def _network_of(apis: Iterable[str]) -> str | None:
    """Return the network that has all these addresses, None if they are names or far apart."""
    try:
        found = [Endpoint.parse(api.partition("://")[2]).ip for api in apis]
    except ValueError:
        return None
    if not found or found[0] is None:
        return None
    for length in _PREFIXES[found[0].version]:
        network = ip_network((found[0], length), strict=False)
        if all(ip and ip in network for ip in found):
            return str(network)
    return None


def trusted(node: str, info: PublishedNodeInfo, api: str) -> tuple[str, ssl.SSLContext | bool]:
    """Return the address of a node with the TLS context for it. Raises Unreachable, Malformed."""
    scheme, _, address = api.partition("://")
    try:
        ip = Endpoint.parse(address).ip
    except ValueError as error:
        raise Malformed(f"node {node} has published an invalid API address: {str(error)[:200]}") from error
    if scheme == "http" and ip is not None and ip.is_loopback:
        return api, False
    if scheme != "https":
        raise Unreachable(f"node {node} has its API at {api[:200]!r}, which would expose a secret; it must use https")
    if not info.api_certificate:
        raise Unreachable(
            f"node {node} has published no fingerprint of its certificate; restart pathfleet-agent there"
        )
    return api, pinned([info.api_certificate], "the published one")


def _error(node: str, status: int, failure: Failure) -> PathfleetError:
    message = failure.message[:_MESSAGE_LIMIT] or "no reason given"
    match status:
        case 404:
            return NotFound(message)
        case 503 | 504:
            return Refusal(message, _cut(failure.errors))
        case 401 | 403:
            return Unreachable(
                f"node {node} has not yet read this node's new secret from the cluster store: try again in a moment"
            )
        case _:
            return Malformed(f"node {node} returned {status}: {message}")


def _cut(errors: Mapping[str, str]) -> dict[str, str]:
    return {name[:_MESSAGE_LIMIT]: why[:_MESSAGE_LIMIT] for name, why in list(errors.items())[:10]}
