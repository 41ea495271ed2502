"""A client for etcd v3 over its HTTP/JSON gateway, with several endpoints and one deadline for each request.

It sends a request again, possibly to another endpoint, if the outcome is unknown. Callers must make that harmless,
or list the request in `_SENT_ONCE`.
https://etcd.io/docs/v3.4/dev-guide/api_grpc_gateway/ describes the format: int64 as strings, bytes as base64, no empty
fields.
"""

from __future__ import annotations

import asyncio
import itertools
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager, contextmanager, suppress
from typing import Any, Final, Generic, NamedTuple, TypeVar

import httpx2
import msgspec
from msgspec import Struct

from pathfleet import saved
from pathfleet.errors import StoreError, StoreUnavailable
from pathfleet.store.common.stalls import Stalls
from pathfleet.store.etcd.errors import (
    CONNECTION_ERRORS,
    FAILED_PRECONDITION,
    UNAUTHENTICATED,
    EtcdRefused,
    StaleToken,
    Trouble,
    explained,
    no_gateway,
    refusal,
    unavailable,
)
from pathfleet.store.etcd.messages import Done, Range
from pathfleet.store.etcd.tls import Certificates
from pathfleet.store.etcd.url import Address

T = TypeVar("T")

#: The part of the deadline for the first attempt at one of several endpoints, so that two others can follow.
_SHARE: Final = 0.4
#: The limit of that attempt.
_ATTEMPT_SECONDS: Final = 5.0
#: After several endpoints were too slow for a request, first attempts have that limit for this time. Each canceled
#: attempt loses its connection, and the new TLS handshakes would keep a busy etcd busy.
_SLOW_SECONDS: Final = 120.0
#: Several times the reports of 200 nodes with 1,000 LUNs. Every client of etcd can write more.
_ANSWER_BYTES: Final = 128 * 1024 * 1024
_METRICS_BYTES: Final = 8 * 1024 * 1024
#: `waits` is called after this time.
_SILENCE_SECONDS: Final = 2.0
_TOO_MUCH: Final = (
    "list the keys below the prefix of the cluster store with `etcdctl get --prefix --keys-only PREFIX/`, "
    "and remove those that pathfleet did not write"
)
#: An unused connection outlasts the pauses between regular requests, which then need no TLS handshake.
_LIMITS: Final = httpx2.Limits(max_connections=None, keepalive_expiry=45)
#: Pauses between rounds through the endpoints. Together they are longer than an election with etcd's defaults.
_PAUSES_SECONDS: Final = (0.1, 0.2, 0.4, 0.8)
#: Requests to one member that disturb it each time, even if they fail.
_SENT_ONCE: Final = ("maintenance/defragment", "maintenance/transfer-leadership")


class Answer(NamedTuple, Generic[T]):
    """A response of etcd. It is not `certain` if an earlier attempt at the same request may have succeeded."""

    found: T
    certain: bool


class _Token(Struct):
    token: str


class _StreamError(Struct):
    message: str = "no reason given"


class _Line(Struct):
    result: msgspec.Raw = msgspec.Raw()
    error: _StreamError | None = None


def _only_reads(path: str, body: Mapping[str, Any]) -> bool:
    if path == "kv/txn":
        return all("request_range" in each for branch in ("success", "failure") for each in body.get(branch, ()))
    return path in ("kv/range", "cluster/member/list", "maintenance/status")


class Gateway:
    """The gateway of the cluster at `address`. `deadline_seconds` is the default deadline of a request.

    `waits` receives a text if a request takes long.
    """

    def __init__(
        self,
        address: Address,
        *,
        deadline_seconds: float,
        waits: Callable[[str], None] | None = None,
    ) -> None:
        #: The term of etcd's leader in the last response about keys.
        self.term = 0
        #: The number of ranges that each endpoint has read, which it can do only with a quorum.
        self.reads = Counter[str]()
        self._waits = waits
        self._address = address
        self._deadline_seconds = deadline_seconds
        self._client: httpx2.AsyncClient | None = None
        self._tls: Certificates | None = None
        self._token: str | None = None
        self._first = 0
        self._last_seconds = 0.0
        self._slow_until = 0.0
        self._stalls = Stalls()

    @property
    def is_open(self) -> bool:
        """Whether it accepts requests."""
        return self._client is not None

    def open(self) -> None:
        """Read the certificates. Raises StoreUnavailable."""
        self._tls = Certificates(self._address) if self._address.tls else None
        # Ignore the environment: a proxy for the web does not lead to etcd.
        self._client = httpx2.AsyncClient(verify=self._tls or False, timeout=None, trust_env=False, limits=_LIMITS)
        # With this header and a client certificate, etcd logs a warning for each request.
        del self._client.headers["Accept"]

    async def close(self) -> None:
        """Close all connections and streams."""
        client, self._client, self._token = self._client, None, None
        if client is not None:
            await client.aclose()

    async def ask(
        self, path: str, body: Mapping[str, Any], kind: type[T], *, until: float | None = None, only: str | None = None
    ) -> Answer[T]:
        """Return the first response of any endpoint, or of the endpoint `only`. `until` is in loop time.

        Raises StoreUnavailable, EtcdRefused.
        """
        loop = asyncio.get_running_loop()
        until = loop.time() + self._deadline_seconds if until is None else until
        origin = min(loop.time(), until - self._deadline_seconds)  # several requests can share a deadline

        def now() -> float:
            return loop.time() - self._stalls.since(origin)

        started, content = now(), msgspec.json.encode(body)
        endpoints = self._in_turn() if only is None else (only,)
        part = 1 if started < self._slow_until else _SHARE
        share = min((until - started) * part, _ATTEMPT_SECONDS) if len(endpoints) > 1 else until - started
        troubles: dict[str, Trouble] = {}
        late: set[str] = set()
        certain = True
        with self._telling(troubles, until):
            for turn in itertools.count(1):
                for endpoint in endpoints:
                    began = now()
                    # A busy etcd may need longer than one attempt, so that each of them would be canceled.
                    limit = max(share * turn, self._last_seconds * 2)
                    try:
                        async with self._stalls.timeout(min(until - began, limit)):
                            found = await self._ask_one(endpoint, path, content, kind)
                        self._note_answer(endpoint, found, now() - began)
                        return Answer(found, certain)
                    except TimeoutError:
                        certain = False
                        late.add(endpoint)
                        # a last attempt that had little time must not hide why the earlier ones failed
                        if endpoint not in troubles or now() - began >= share / 2:
                            troubles[endpoint] = Trouble("no answer in time")
                    except Trouble as trouble:
                        troubles[endpoint] = trouble
                    certain = certain and not troubles[endpoint].sent
                    if now() >= until:
                        break
                pause = _PAUSES_SECONDS[min(turn, len(_PAUSES_SECONDS)) - 1]
                is_spent = path in _SENT_ONCE and not certain
                if is_spent or now() + pause >= until or all(trouble.rounds <= turn for trouble in troubles.values()):
                    break
                await asyncio.sleep(pause)
        self._note_late(late, endpoints if only is None else ())
        raise unavailable(self._address, troubles, now() - started, certain=certain or _only_reads(path, body))

    def _note_answer(self, endpoint: str, answer: object, seconds: float) -> None:
        """Prepare the next request after one that succeeded: it begins at this endpoint, and allows for its time."""
        if endpoint in self._address.endpoints:
            self._first = self._address.endpoints.index(endpoint)
        self._last_seconds = seconds
        self.reads[endpoint] += isinstance(answer, Range)
        if isinstance(answer, Range | Done):
            self.term = answer.header.raft_term

    def _note_late(self, late: set[str], in_turn: tuple[str, ...]) -> None:
        """Prepare the next request after one that failed, and that these endpoints did not answer in time."""
        if len(late) > 1:
            self._slow_until = asyncio.get_running_loop().time() + _SLOW_SECONDS
        elif late and self._in_turn() == in_turn:  # it may hang, and has used up the deadline
            self._first = (self._address.endpoints.index(late.pop()) + 1) % len(in_turn)

    async def metrics(self, endpoint: str) -> str:
        """Return the metrics of an endpoint, or "" if it does not give them."""
        text = bytearray()
        with suppress(TimeoutError, *CONNECTION_ERRORS):
            url = self._address.base(endpoint).removesuffix("v3/") + "metrics"
            async with self._stalls.timeout(self._deadline_seconds), self._request("GET", url) as response:
                async for piece in response.aiter_bytes():
                    text += piece
                    if len(text) > _METRICS_BYTES:
                        return ""
                return text.decode(errors="replace")
        return ""

    @contextmanager
    def _telling(self, troubles: Mapping[str, Trouble], until: float) -> Iterator[None]:
        """Call `waits` if the body takes long."""
        loop = asyncio.get_running_loop()

        def tell() -> None:
            why = "; ".join(f"{endpoint}: {trouble}" for endpoint, trouble in troubles.items()) or "no answer yet"
            if self._waits:
                self._waits(
                    f"store {self._address.name}: waiting for etcd for up to {until - loop.time():.0f} s more, which"
                    f" may be electing a leader ({why})"
                )

        timer = loop.call_later(_SILENCE_SECONDS, tell)
        try:
            yield
        finally:
            timer.cancel()

    @asynccontextmanager
    async def stream(
        self, path: str, body: Mapping[str, Any], kind: type[T]
    ) -> AsyncIterator[tuple[str, AsyncIterator[T]]]:
        """Open a stream at the endpoint that answered last, and give that endpoint and the messages.

        The iterator raises StoreUnavailable when the stream ends. It has no deadline, so query the endpoint regularly.
        """
        endpoint = self._in_turn()[0]
        # Otherwise the stream stays open, without messages, at a member that lost the others.
        headers = {**self._headers(), "Grpc-Metadata-hasleader": "true"}
        url, content = self._address.base(endpoint) + path, msgspec.json.encode(body)
        async with AsyncExitStack() as stack:
            try:
                async with self._stalls.timeout(self._deadline_seconds):
                    asked = self._request("POST", url, content, headers)
                    response = await stack.enter_async_context(asked)
            except TimeoutError as error:
                raise unavailable(self._address, {endpoint: Trouble("no answer in time")}) from error
            except CONNECTION_ERRORS as error:
                raise unavailable(self._address, {endpoint: self._explained(error)}) from error
            yield endpoint, self._pieces(response, endpoint, kind)

    async def _pieces(self, response: httpx2.Response, endpoint: str, kind: type[T]) -> AsyncIterator[T]:
        trouble = Trouble("it ended the stream")
        rest, line = bytearray(), bytearray()
        try:
            async for chunk in response.aiter_bytes():
                rest += chunk
                if b"\n" not in chunk:  # a line can have megabytes
                    continue
                *lines, rest = rest.split(b"\n")
                for line in filter(None, lines):
                    piece = msgspec.json.decode(line, type=_Line)
                    if piece.error is not None:
                        raise Trouble(f"{piece.error.message[:200]!r}")  # noqa: TRY301
                    yield msgspec.json.decode(piece.result, type=kind, strict=False)
        except Trouble as error:
            trouble = error
        except CONNECTION_ERRORS as error:
            trouble = self._explained(error)
        except ValueError:
            trouble = Trouble(no_gateway(response.status_code, line))
        raise unavailable(self._address, {endpoint: trouble})

    async def _ask_one(self, endpoint: str, path: str, content: bytes, kind: type[T]) -> T:
        if self._token is None and self._address.user is not None:
            await self._authenticate(endpoint)
        try:
            return await self._post(endpoint, path, content, kind)
        except StaleToken as error:
            if self._address.user is None:
                raise EtcdRefused(
                    f"store {self._address.name}: etcd requires a user; add user=NAME&password-file=FILE to the URL"
                    " (the gateway ignores the name in a client certificate)",
                    UNAUTHENTICATED,
                ) from error
        await self._authenticate(endpoint)
        try:
            return await self._post(endpoint, path, content, kind)
        except StaleToken as error:
            self._token = None
            raise Trouble("it rejects a new token of etcd", sent=False) from error

    async def _authenticate(self, endpoint: str) -> None:
        self._token = None
        file = self._address.password_file
        try:
            password = "" if file is None else saved.read_text(file, saved.LINE_LIMIT).rstrip("\r\n")
        except saved.Unreadable as error:
            raise StoreUnavailable(f"store {self._address.name}: cannot use password-file: {error}") from error
        body = msgspec.json.encode({"name": self._address.user, "password": password})
        try:
            self._token = (await self._post(endpoint, "auth/authenticate", body, _Token)).token
        except (EtcdRefused, StaleToken) as error:
            if isinstance(error, EtcdRefused) and error.grpc_code == FAILED_PRECONDITION:
                return  # authentication is not enabled
            raise EtcdRefused(
                f"store {self._address.name}: etcd rejects user {self._address.user!r} with the password in {file};"
                f" check both (`etcdctl user get {self._address.user}`)",
                UNAUTHENTICATED,
            ) from None

    async def _post(self, endpoint: str, path: str, content: bytes, kind: type[T]) -> T:
        url = self._address.base(endpoint) + path
        answer = bytearray()
        try:
            async with self._request("POST", url, content, self._headers()) as response:
                async for piece in response.aiter_bytes():
                    answer += piece
                    if len(answer) > _ANSWER_BYTES:
                        raise Trouble(f"its response exceeds {_ANSWER_BYTES} bytes", rounds=1, remedy=_TOO_MUCH)
        except CONNECTION_ERRORS as error:
            raise self._explained(error) from error
        if response.status_code != 200:
            raise refusal(self._address, response.status_code, answer)
        try:
            return msgspec.json.decode(answer, type=kind, strict=False)
        except ValueError as error:
            raise Trouble(no_gateway(200, answer), rounds=1) from error

    def _explained(self, error: Exception) -> Trouble:
        trouble = explained(error)
        return self._tls.explained(trouble) if self._tls else trouble

    def _request(
        self, method: str, url: str, content: bytes | None = None, headers: Mapping[str, str] | None = None
    ) -> AbstractAsyncContextManager[httpx2.Response]:
        if self._client is None:
            raise StoreError(f"store {self._address.name}: not open")
        return self._client.stream(method, url, content=content, headers=headers)

    def _headers(self) -> dict[str, str]:
        return {} if self._token is None else {"Authorization": self._token}

    def _in_turn(self) -> tuple[str, ...]:
        """Return the endpoints, starting with the one that answered last."""
        return self._address.endpoints[self._first :] + self._address.endpoints[: self._first]
