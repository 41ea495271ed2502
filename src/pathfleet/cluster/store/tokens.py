"""Manage access tokens and their roles. The store has only a hash of each secret.

A secret has 256 random bits, so its SHA-256 does not reveal it. This module never logs a secret.
"""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import re
import secrets
import time
from collections.abc import Awaitable, Callable, Mapping
from enum import StrEnum
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.cluster.store import removals
from pathfleet.core.wire.removals import mark as removal_mark
from pathfleet.core.wire.wire import Time
from pathfleet.errors import BadRequest, Busy, Conflict, StoreError, StoreUnavailable
from pathfleet.store import File, Store, change_file
from pathfleet.stored import Damaged, Form

#: The file of the store. Proxmox VE shows what is below `priv/` to root only.
FILE: Final = "priv/pathfleet-tokens.json"
#: A change of the tokens takes effect within this time.
FRESH_SECONDS: Final = 1.0
#: The last known tokens stay valid this long while the store cannot be read.
GRACE_SECONDS: Final = 60.0
#: After that they only read metrics, until clients pause for this long. The store may then have worked unnoticed.
_SCRAPE_PAUSE_SECONDS: Final = 300.0

#: Prefixes of principals without a token: other nodes, and users of this one.
NODE: Final = "node-"
USER: Final = "uid-"
_NOT_TOKENS: Final = (NODE, USER)

#: This entry among the tokens admits the users of Proxmox VE. It has no hash, and no token can have its name. Older
#: releases keep it when they change the file, whereas they would drop a new field.
PROXMOX: Final = "@proxmox"

_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
_READ_SECONDS: Final = 2.0


class Role(StrEnum):
    """The permissions of a principal. Each role includes those before it."""

    AUDITOR = "auditor"
    OPERATOR = "operator"
    ADMIN = "admin"

    def includes(self, needed: Role) -> bool:
        """Return whether this role has the permissions of `needed`."""
        ranks = list(Role)
        return ranks.index(self) >= ranks.index(needed)


class Principal(Struct, frozen=True):
    """The sender of a request, with a name for the log and a role. `via`: the node that relayed it.

    `of_proxmox`: it is a user of Proxmox VE, whose name can begin with any prefix.
    """

    name: str
    role: Role
    via: str | None = None
    of_proxmox: bool = False

    @property
    def is_node(self) -> bool:
        """Whether it is another node of the cluster."""
        return self.name.startswith(NODE) and not self.of_proxmox

    @property
    def is_local(self) -> bool:
        """Whether it is root or the user of the agent on this node."""
        return self.name.startswith(USER) and not self.of_proxmox


class Token(Struct, frozen=True, rename="kebab"):
    """A token in the store. `hash` is the SHA-256 of its secret in hexadecimal. Times are epoch seconds.

    `role` is a plain text, so that a role of a later release does not invalidate the other tokens.
    """

    hash: str
    role: str
    created: Time
    expires: Time | None = None
    comment: str | None = None


class _Tokens(Struct, frozen=True):
    tokens: dict[str, Token] = {}


FORM: Final = Form(FILE, msgspec.json.Decoder(_Tokens).decode, "the tokens are unknown", "tokens")


def digest(secret: str) -> str:
    """Return the SHA-256 of a secret in hexadecimal."""
    return hashlib.sha256(secret.encode()).hexdigest()


def mark(name: str, token: Token) -> str:
    """Return the key of a token in the list of removals."""
    return removal_mark("token", name, token.created, token.hash)


def check_name(name: str) -> None:
    """Raise BadRequest unless a token can have this name."""
    if not _NAME.fullmatch(name):
        raise BadRequest({"name": "1 to 64 letters, digits, '.', '_' and '-', starting with a letter or digit"})
    if name.startswith(_NOT_TOKENS):
        raise BadRequest({"name": f"{' and '.join(_NOT_TOKENS)} are reserved for nodes and users"})


def secret_for(node: str, own: str) -> str:
    """Return the secret that a node sends only to `node`, derived from its `own` secret.

    A stolen copy does not work with any other node.
    """
    return hmac.new(own.encode(), node.encode(), hashlib.sha256).hexdigest()


def new_secret() -> str:
    """Return 256 random bits as text that needs no quoting in a URL, a header or a shell."""
    return secrets.token_urlsafe(32)


class Access:
    """The tokens in an open store. `with_copies` returns their file without what an old store has brought back."""

    def __init__(
        self,
        store: Store,
        *,
        with_copies: Callable[[list[str], Mapping[str, File]], Awaitable[Mapping[str, bytes]]] | None = None,
        clock: Callable[[], float] = time.monotonic,
        wall_clock: Callable[[], float] = time.time,
    ) -> None:
        self._store = store
        self._with_copies = with_copies
        self._clock = clock
        self._wall_clock = wall_clock
        self._known: dict[str, Token] = {}
        self._looked = self._read = float("-inf")
        self._trouble: StoreError | None = None
        #: Whether this node has kept looking since it read the tokens, and the store was unavailable each time.
        self._is_latest_readable = False
        self._reading = asyncio.Lock()

    async def verify(self, secret: str) -> Principal | None:
        """Return the principal with this secret, None for an invalid one. Raises StoreUnavailable."""
        return await self.holder(digest(secret))

    async def holder(self, given: str) -> Principal | None:
        """Return the principal whose secret has this hash, None without one. Raises StoreUnavailable."""
        return self._match(given, await self._current())

    def scraper(self, secret: str) -> Principal | None:
        """Return who may still read metrics after `verify` has raised StoreUnavailable, so that outages are seen."""
        return self._match(digest(secret), self._known) if self._is_latest_readable else None

    def _match(self, given: str, known: dict[str, Token]) -> Principal | None:
        """Compare the hash with every token, so that the duration reveals nothing."""
        now = self._wall_clock()
        found = None
        for name, token in known.items():
            same = hmac.compare_digest(given.encode(), token.hash.encode())
            if same and token.role in list(Role) and (token.expires is None or now < token.expires):
                found = Principal(name, Role(token.role))
        return found

    async def admits_proxmox(self) -> bool:
        """Return whether users of Proxmox VE can sign in. Raises StoreUnavailable."""
        return PROXMOX in await self._current()

    async def admit_proxmox(self) -> None:
        """Admit the users of Proxmox VE, until the entry PROXMOX is removed. Raises StoreError."""
        entry = Token("", "proxmox", int(self._wall_clock()), comment="sign-in with Proxmox VE")
        await removals.note(self._store, mark(PROXMOX, entry), "issued")
        await self._change(lambda tokens: tokens.update({PROXMOX: entry}))

    async def tokens(self) -> dict[str, Token]:
        """Return all tokens by name. Raises StoreError."""
        file = await self._store.read(FILE)
        return decode(file.content if file else None)

    async def add(self, name: str, role: Role, *, expires: int | None = None, comment: str | None = None) -> str:
        """Add a token and return its secret, which you cannot read again. Raises BadRequest, Busy, StoreError.

        `expires` is in epoch seconds.
        """
        check_name(name)
        secret = new_secret()
        token = Token(digest(secret), role, int(self._wall_clock()), expires, comment)

        def change(tokens: dict[str, Token]) -> None:
            if name in tokens:
                raise Busy(f"token {name!r} already exists: remove it, or use another name")
            tokens[name] = token

        await removals.note(self._store, mark(name, token), "issued")
        await self._change(change)
        return secret

    async def remove(self, name: str) -> None:
        """Remove a token, if it exists. Its secret becomes invalid within a second. Raises StoreError."""
        token = (await self.tokens()).get(name)
        if token is None:
            return

        def change(tokens: dict[str, Token]) -> None:
            if tokens.pop(name, token) != token:
                raise Conflict(f"token {name} was replaced meanwhile; run the command again")

        await removals.note(self._store, mark(name, token), "removed")
        await self._change(change)

    async def _change(self, change: Callable[[dict[str, Token]], None]) -> None:
        def changed(content: bytes | None) -> bytes:
            tokens = decode(content)
            change(tokens)
            return encode(tokens)

        await change_file(self._store, FILE, changed)

    async def _current(self) -> dict[str, Token]:
        """Return the tokens, at most a second old. Without the store, return the last known ones for a while."""
        async with self._reading:
            now = self._clock()
            if now - self._looked >= FRESH_SECONDS:
                await self._look(now)
            if self._trouble is not None and now - self._read > GRACE_SECONDS:
                raise StoreUnavailable(f"tokens cannot be checked: {self._trouble}") from self._trouble
            return self._known

    async def _valid(self) -> dict[str, Token]:
        file = await self._store.read(FILE)
        stored = decode(file.content if file else None)  # raises for a damaged file
        if file and stored and self._with_copies:
            return decode((await self._with_copies([FILE], {FILE: file})).get(FILE))
        return stored

    async def _look(self, now: float) -> None:
        try:
            async with asyncio.timeout(_READ_SECONDS):
                self._known = await self._valid()
        except TimeoutError:
            self._trouble = StoreUnavailable(f"the cluster store did not respond within {_READ_SECONDS:g} s")
        except StoreError as error:
            self._trouble = error
        else:
            self._read, self._trouble = now, None
        if self._trouble is None:
            self._is_latest_readable = True
        elif not isinstance(self._trouble, StoreUnavailable) or now - self._looked > _SCRAPE_PAUSE_SECONDS:
            self._is_latest_readable = False
        self._looked = self._clock()


def decode(content: bytes | None) -> dict[str, Token]:
    """Return the tokens in the file. Raises StoreError for an invalid file."""
    try:
        return dict((FORM.read(content) or _Tokens()).tokens)
    except Damaged as error:
        raise StoreError(str(error)) from error


def encode(tokens: dict[str, Token]) -> bytes:
    """Return the file."""
    return msgspec.json.format(msgspec.json.encode(_Tokens(tokens)), indent=1)
