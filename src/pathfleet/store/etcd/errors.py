"""Errors of etcd and of the connection to it, with a cause and a remedy for the administrator."""

from __future__ import annotations

import math
import os
import ssl
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final, Literal

import httpx2
import msgspec
from msgspec import Struct

from pathfleet.core.wire.etcd.upkeep import CORRUPT, MAKE_ROOM, NOSPACE, REPAIR
from pathfleet.errors import StoreUnavailable
from pathfleet.store.etcd.url import Address

#: Errors of the HTTP connection.
CONNECTION_ERRORS: Final = (httpx2.HTTPError, httpx2.StreamError, OSError)

#: The cluster is down if all endpoints refuse the connection in this many rounds.
_REFUSED_ROUNDS: Final = 3

# gRPC status codes, https://grpc.io/docs/guides/status-codes/
_INVALID, _NOT_FOUND, _DENIED, _EXHAUSTED, FAILED_PRECONDITION, UNAUTHENTICATED = 3, 5, 7, 8, 9, 16
_DATA_LOSS: Final = 15
#: The code for a compacted revision.
OUT_OF_RANGE: Final = 11
_FINAL: Final = frozenset({_INVALID, _NOT_FOUND, _DENIED, FAILED_PRECONDITION, 6, OUT_OF_RANGE})
#: The remedies for X509_V_ERR_CERT_NOT_YET_VALID and X509_V_ERR_CERT_HAS_EXPIRED of OpenSSL.
_OUT_OF_TIME: Final = {
    9: "synchronize the clocks of all nodes",
    10: "renew etcd's own certificate or that of its authority, or correct the clock",
}
_STALE_TOKEN: Final = ("invalid auth token", "revision of auth store is old", "user name is empty")
#: Another member can serve these requests, although etcd 3.6 refuses them with a final code.
_OF_ONE_MEMBER: Final = ("rpc not supported for learner", "not capable")
_FULL: Final = (
    "the database is full; agents make room if `pathfleet cluster` set up this etcd, and `pathfleet store check` shows"
    f" what they wait for; otherwise {MAKE_ROOM}"
)


class Trouble(Exception):
    """A failed request to one endpoint, to repeat for up to `rounds` rounds. `sent`: etcd may have done it."""

    def __init__(
        self,
        what: str,
        *,
        rounds: float = math.inf,
        sent: bool = True,
        remedy: str = "",
        kind: Literal["tls", "lost"] | None = None,
    ) -> None:
        super().__init__(what)
        self.rounds = rounds
        self.sent = sent
        self.remedy = remedy
        self.kind = kind


class EtcdRefused(StoreUnavailable):
    """Etcd rejected the request, and every other endpoint will do the same."""

    def __init__(self, text: str, grpc_code: int) -> None:
        super().__init__(text)
        self.grpc_code = grpc_code


class StaleToken(Exception):
    """Etcd needs a new token and did nothing."""


class _Error(Struct):
    """An error. A stream, such as the renewal of a lease, nests it in `error`, up to etcd 3.5 with `grpc_code`."""

    code: int = 0
    grpc_code: int = 0
    message: str = ""
    error: _Error | str = ""


def no_gateway(status: int, content: bytes | bytearray) -> str:
    """Return the text for a response that does not come from etcd's gateway."""
    return (
        f"not a response of etcd's gateway (HTTP {status}: {bytes(content[:80])!r}); pathfleet needs etcd 3.4 or later"
    )


def unreadable(address: Address, what: str, file: Path | None, error: Exception) -> StoreUnavailable:
    """Return the error for a file that the URL names."""
    why = error.strerror if isinstance(error, OSError) and error.strerror else type(error).__name__
    remedy = "run this as root" if isinstance(error, PermissionError) else "check the file"
    return StoreUnavailable.of(address.name, f"cannot use {what} {file}: {why}; {remedy}")


def refusal(address: Address, status: int, content: bytes | bytearray) -> Exception:
    """Return the error for a response other than 200."""
    try:
        error = msgspec.json.decode(content, type=_Error)
    except ValueError:
        return Trouble(no_gateway(status, content), rounds=1 if status < 500 else math.inf)
    if isinstance(nested := error.error, _Error):
        error = _Error(nested.code or nested.grpc_code, message=nested.message)
    text = f"{error.message[:200]!r}"
    if error.message.endswith(_OF_ONE_MEMBER):
        return Trouble(text, sent=False)
    if error.code == UNAUTHENTICATED or any(part in error.message for part in _STALE_TOKEN):
        return StaleToken()
    if error.code == _EXHAUSTED and "space" in error.message:
        why = _FULL
    elif error.code == _DATA_LOSS:
        why = f"the database is damaged ({text}); {REPAIR}"
    elif error.code == _DENIED:
        why = (
            f"user {address.user!r} has no permission; run `etcdctl role grant-permission ROLE readwrite --prefix"
            f" {address.prefix}/`"
        )
    elif error.code in _FINAL:
        why = f"etcd rejected the request: {text}"
    else:
        return Trouble(text)
    return EtcdRefused(f"store {address.name}: {why}", error.code)


def alarmed(address: Address, alarms: str) -> str | None:
    """Return why etcd takes no writes, if a text names such an alarm."""
    why = f"the database is damaged; {REPAIR}" if CORRUPT in alarms else _FULL if NOSPACE in alarms else None
    return why and f"store {address.name}: {why}"


def unavailable(
    address: Address, troubles: Mapping[str, Trouble], seconds: float | None = None, *, certain: bool = True
) -> StoreUnavailable:
    """Return the error for a request that failed at all endpoints, with the trouble of each."""
    tried = "; ".join(f"{endpoint}: {trouble}" for endpoint, trouble in troubles.items())
    remedies = dict.fromkeys(trouble.remedy for trouble in troubles.values() if trouble.remedy)
    remedy = ", ".join(remedies) or (
        "check that etcd runs there and that a majority of its members is healthy (`pathfleet cluster members`)"
        "; if members were added or removed, `pathfleet cluster settings` updates these addresses"
    )
    if not address.tls and any(trouble.kind == "lost" for trouble in troubles.values()):
        remedy += "; if etcd uses TLS, add ca=FILE"
    tries = "" if seconds is None else f" (tried for {seconds:.1f} s)"
    done = "" if certain else "; a write may still complete"
    return StoreUnavailable(f"store {address.name}: {tried}{tries}{done}; {remedy}")


def explained(error: Exception) -> Trouble:
    """Return the trouble behind a connection error."""
    causes = list(_causes(error))
    for cause in causes:
        if isinstance(cause, ssl.SSLError) and not isinstance(cause, (ssl.SSLEOFError, ssl.SSLZeroReturnError)):
            why = getattr(cause, "verify_message", None) or cause.reason or "no reason given"
            if remedy := _OUT_OF_TIME.get(getattr(cause, "verify_code", 0)):
                return Trouble(f"TLS failed: {why}", rounds=1, sent=False, remedy=remedy, kind="tls")
            return Trouble(
                f"TLS failed: {str(why)[:200]}",
                rounds=1,
                sent=not isinstance(error, httpx2.ConnectError),
                remedy="check ca=FILE, cert=FILE and key=FILE of the URL and etcd's own certificate",
                kind="tls",
            )
    why = next((_text(cause) for cause in causes if isinstance(cause, OSError) and cause.errno), None)
    if isinstance(error, httpx2.ConnectError):
        return Trouble(f"no connection: {why or str(error)[:200]}", rounds=_REFUSED_ROUNDS, sent=False)
    return Trouble(f"connection lost: {why or str(error)[:200] or type(error).__name__}", kind="lost")


def _text(error: OSError) -> str | None:
    """Return the system's text. asyncio replaces it, and errors of name resolution have other codes (< 0)."""
    return os.strerror(error.errno) if error.errno is not None and error.errno > 0 else error.strerror


def _causes(error: BaseException) -> Iterator[BaseException]:
    """Yield an error and all its causes, the first cause first."""
    found = [error]
    for each in found:  # grows meanwhile
        causes = (each.__cause__, each.__context__, *(each.exceptions if isinstance(each, BaseExceptionGroup) else ()))
        found += [cause for cause in causes if cause is not None and cause not in found]
    return reversed(found)
