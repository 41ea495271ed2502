"""Sign in with Proxmox VE: the pveproxy of this node verifies the ticket in the browser's cookie.

There is no session. Each request brings the ticket, and this process keeps only its hash with the latest result.
"""

from __future__ import annotations

import asyncio
import logging
import re
import time
from collections.abc import Container, Mapping
from contextlib import suppress
from typing import Final, TypeVar
from urllib.parse import quote, unquote_to_bytes

from msgspec import Struct
from starlette.requests import Request

from pathfleet.api.client.client import Failure
from pathfleet.api.client.exchange import Agent
from pathfleet.api.client.forward import pinned
from pathfleet.cluster.store.tokens import Principal, Role, digest
from pathfleet.errors import Forbidden, PathfleetError, TooMany, Unauthorized, Unreachable
from pathfleet.settings import Endpoint
from pathfleet.store.common.pveproxy import ProxyStore
from pathfleet.system.process.certificates import fingerprint

log = logging.getLogger(__name__)
_T = TypeVar("_T")

#: The cookie counts only with this header. Pages of other origins cannot send it, because the API allows no CORS.
TICKET_HEADER: Final = "x-pathfleet-proxmox"

#: A result is used for this time. Together with the deadline and the checks of streams, it must stay below a minute.
_FRESH_SECONDS: Final = 20.0
#: pveproxy delays each rejection by 3 s.
_DEADLINE_SECONDS: Final = 10.0
_RETRY_SECONDS: Final = 2.0
#: Any client can invent tickets, so the running checks of new ones are limited, in total and for each address.
_RUNNING: Final = 32
_RUNNING_OF_CLIENT: Final = 4
_KEPT: Final = 1024

_TICKET: Final = re.compile(rb"PVE:(?P<user>[^\s:]{3,256}):[0-9A-F]{8}::[A-Za-z0-9+/=]{1,1400}")
#: The privileges that each role needs in addition to those before it, by path.
_NEEDS: Final = {
    Role.AUDITOR: {"/": "Sys.Audit", "/vms": "VM.Audit", "/storage": "Datastore.Audit"},
    Role.ADMIN: {"/": "Sys.Modify", "/storage": "Datastore.Allocate", "/mapping/notifications": "Mapping.Modify"},
}
#: Proxmox VE checks guests and storages below these paths, so a privilege counts only if it propagates.
_PARENTS: Final = ("/vms", "/storage")


class _Rejected(Unauthorized, code="proxmox-rejected"):
    """The browser has no valid ticket, or its user lacks a privilege."""


class _Unverified(Unreachable, code="proxmox-unverified"):
    """pveproxy did not verify the ticket, so the user's privileges are unknown."""


class _Proxy(Agent, frozen=True):
    """pveproxy, whose errors are not always JSON."""

    def _decoded(self, status: int, body: bytes, kind: type[_T]) -> _T | Failure:
        return super()._decoded(status, body, kind) if status == 200 else Failure()


class _Result(Struct, frozen=True):
    """A role, or the reason for none. It has no exception, because a traceback would keep the ticket."""

    until: float
    role: Role | None = None
    reason: str = ""
    is_known: bool = True


class Tickets:
    """The results for the tickets that this node received."""

    def __init__(self, store: ProxyStore) -> None:
        self._store = store
        self._results: dict[str, _Result] = {}
        #: The address of the client and the check, by the hash of the ticket.
        self._running: dict[str, tuple[str, asyncio.Task[_Result]]] = {}
        self._is_failing = False

    async def principal(self, request: Request) -> Principal:
        """Return the user of the ticket. Raises Unauthorized, Forbidden, TooMany, Unreachable."""
        if request.headers.get("sec-fetch-site", "same-origin") != "same-origin":  # a reverse proxy may allow CORS
            raise Forbidden("only the web UI of pathfleet can use the ticket of Proxmox VE")
        found = _TICKET.fullmatch(unquote_to_bytes(request.cookies.get("PVEAuthCookie", "")))
        if found is None:
            raise _Rejected("this browser is not signed in to Proxmox VE under this host name")
        user = _name(found["user"])
        result = await self._result(quote(found[0]), user, request)
        if result.role is None:
            raise (_Rejected if result.is_known else _Unverified)(result.reason)
        return Principal(user, result.role, of_proxmox=True)

    async def _result(self, ticket: str, user: str, request: Request) -> _Result:
        key = digest(ticket)
        last = self._results.get(key)
        if last and time.monotonic() < last.until:
            return last
        if key not in self._running:
            client = request.client.host if request.client else "unix"
            clients = [address for address, _ in self._running.values()]
            if not (last and last.role) and (len(clients) >= _RUNNING or clients.count(client) >= _RUNNING_OF_CLIENT):
                raise TooMany("too many tickets of Proxmox VE are being checked: try again in 3 s", 3)
            # LISTEN_IP or DENY_FROM can exclude loopback. The address of our own socket also belongs to this node.
            host, port = request.scope.get("server") or ("", None)
            task = asyncio.create_task(self._check(ticket, user, host if port else "127.0.0.1"))
            task.add_done_callback(lambda _: self._running.pop(key))
            self._running[key] = client, task
        return await asyncio.shield(self._running[key][1])

    async def _check(self, ticket: str, user: str, host: str) -> _Result:
        until = time.monotonic() + _FRESH_SECONDS
        try:
            async with asyncio.timeout(_DEADLINE_SECONDS):
                result = _Result(until, await self._ask(ticket, user, host))
        except _Rejected as error:
            result = _Result(until, reason=str(error))
        except (PathfleetError, TimeoutError) as error:
            why = str(error) or f"no response within {_DEADLINE_SECONDS:g} s; check pveproxy and pve-cluster"
            reason = f"cannot verify the sign-in of Proxmox VE: {why}"
            result = _Result(time.monotonic() + _RETRY_SECONDS, reason=reason, is_known=False)
            if not self._is_failing:
                log.warning("ticket-unverified error=%s", why)
        self._is_failing = not result.is_known
        if len(self._results) >= _KEPT:
            del self._results[min(self._results, key=lambda key: _worth(self._results[key]))]
        self._results[digest(ticket)] = result
        return result

    async def _ask(self, ticket: str, user: str, host: str) -> Role:
        found, fingerprints = await self._store.pveproxy(), []
        for certificate in found.certificates:
            with suppress(ValueError):
                fingerprints.append(fingerprint(certificate.decode(errors="replace")))
        if not fingerprints:
            raise Unreachable("/etc/pve/local has no valid certificate; run `pvecm updatecerts`")
        # Any user can listen on the port while pveproxy is down.
        tls = pinned(fingerprints, "those in /etc/pve/local")

        def proxy(address: str) -> _Proxy:
            where = Endpoint(address, found.port)
            return _Proxy(f"pveproxy at {where}", "see `systemctl status pveproxy`", 65536, f"https://{where}", tls)

        if host != "127.0.0.1":
            with suppress(Unreachable):
                return await _role(proxy("127.0.0.1"), ticket, user)
        return await _role(proxy(host), ticket, user)


def _name(quoted: bytes) -> str:
    """Return the user in a ticket. PVE::Ticket unquotes it once more, and the login form writes Latin-1."""
    name = unquote_to_bytes(quoted)
    try:
        return name.decode()
    except UnicodeDecodeError:
        return name.decode("latin-1")


def _worth(result: _Result) -> tuple[bool, float]:
    """Return the order in which results are dropped, so that invented tickets do not displace valid ones."""
    return result.role is not None, result.until


async def _role(proxy: _Proxy, ticket: str, user: str) -> Role:
    """Return the highest role whose privileges the user has. Raises _Rejected, Unreachable, Malformed."""
    # The list of all paths lacks those without an ACL, such as /mapping/notifications, and grows with the cluster.
    paths = dict.fromkeys(path for needs in _NEEDS.values() for path in needs)
    held = {path: await _privileges(proxy, ticket, path) for path in paths}
    if lacks := _lacking(Role.AUDITOR, held):
        raise _Rejected(f"{user} lacks {', '.join(lacks)}; the role PVEAuditor on / grants that")
    return Role.AUDITOR if _lacking(Role.ADMIN, held) else Role.ADMIN


def _lacking(role: Role, held: Mapping[str, Container[str]]) -> list[str]:
    """Return the privileges that a role needs, and that are not `held` on their path."""
    return [
        f"{privilege} on {path} and below" if path in _PARENTS else f"{privilege} on {path}"
        for path, privilege in _NEEDS[role].items()
        if privilege not in held[path]
    ]


async def _privileges(proxy: _Proxy, ticket: str, path: str) -> set[str]:
    status, found = await proxy.ask(
        ("access", "permissions"),
        dict[str, dict[str, bool | None]],
        deadline_seconds=_DEADLINE_SECONDS,
        headers={"Cookie": f"PVEAuthCookie={ticket}"},
        query={"path": path},
    )
    if status == 401:
        raise _Rejected("Proxmox VE rejects the ticket of this browser: sign in there again")
    if isinstance(found, Failure):
        raise Unreachable(f"{proxy.name} returned status {status}; {proxy.remedy}")
    counts = (True,) if path in _PARENTS else (True, False)
    return {privilege for privilege, propagates in found.get(path, {}).items() if propagates in counts}
