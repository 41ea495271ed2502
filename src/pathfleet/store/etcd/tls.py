"""The certificates for etcd. Each new connection uses the files as they are then, and open connections go on."""

from __future__ import annotations

import base64
import logging
import math
import re
import ssl
import time
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple, Self

from pathfleet.errors import StoreUnavailable
from pathfleet.store.etcd.errors import Trouble, unreadable
from pathfleet.store.etcd.url import Address

log = logging.getLogger(__name__)


class _Read(NamedTuple):
    """The files at one moment. The client certificate is valid from `start` to `end` (epoch seconds)."""

    context: ssl.SSLContext
    start: float = -math.inf
    end: float = math.inf

    @property
    def is_valid(self) -> bool:
        return self.start <= time.time() <= self.end


class Certificates(ssl.SSLContext):
    """A context with the files of `address`. Raises StoreUnavailable if it cannot read them at first.

    Later, the last ones stay in use while the files do not fit together, or are not valid yet.
    """

    def __new__(cls, _: Address) -> Self:
        """Create a context for a client."""
        return super().__new__(cls, ssl.PROTOCOL_TLS_CLIENT)

    def __init__(self, address: Address) -> None:
        self._address = address
        self._marks = self._marked()
        self._used = self._latest = _read(address)
        self._unusable = ""

    def wrap_bio(self, *arguments: Any, **more: Any) -> ssl.SSLObject:  # noqa: ANN401 - passed on
        """Begin a connection. The HTTP client calls this in a thread."""
        if (marks := self._marked()) != self._marks:
            try:
                self._latest, self._unusable = _read(self._address), ""
                log.info("certificates-read-again store=%s", self._address.name)
            except StoreUnavailable as error:
                self._unusable = error.why
                log.warning("certificates-unusable error=%s next=keeping-the-last-ones", error)
            self._marks = marks
        if self._latest.is_valid or not self._used.is_valid:
            self._used = self._latest
        return self._used.context.wrap_bio(*arguments, **more)

    def explained(self, trouble: Trouble) -> Trouble:
        """Name an expired client certificate. etcd says only that it is bad, or just closes the connection."""
        if time.time() <= self._used.end or trouble.kind not in ("tls", "lost"):
            return trouble
        end = time.strftime("%F %T", time.localtime(self._used.end))
        remedy = f"its renewal failed: {self._unusable}" if self._unusable else f"renew {self._address.cert}"
        return Trouble(
            f"TLS failed: the client certificate expired at {end}",
            rounds=2,
            sent=trouble.sent,
            remedy=remedy,
            kind="tls",
        )

    def _marked(self) -> list[object]:
        return [_mark(file) for file in (self._address.ca, self._address.cert, self._address.key) if file]


def certificate_end(address: Address) -> int | None:
    """Return when the client certificate in its file expires (epoch seconds), None if that is unknown."""
    with suppress(OSError, IndexError):
        return int(_validity(address.cert.read_bytes())[1]) if address.cert else None
    return None


def _mark(file: Path) -> object:
    try:
        found = file.stat()
    except OSError:
        return None
    return found.st_ino, found.st_size, found.st_ctime_ns


def _read(address: Address) -> _Read:
    what, file = "ca", address.ca
    try:
        context = ssl.create_default_context(cafile=file)
        # From Python 3.13, the default rejects authorities that etcd accepts, such as one without a key usage.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if address.cert is None:
            return _Read(context)
        what, file = "cert and key", address.cert
        # An empty passphrase keeps OpenSSL from prompting at the terminal.
        context.load_cert_chain(address.cert, address.key, password=lambda: "")
        return _Read(context, *_validity(address.cert.read_bytes()))
    except (OSError, ValueError) as error:
        raise unreadable(address, what, file, error) from error


def _validity(pem: bytes) -> list[float]:
    """Return start and end of the first certificate, or nothing. `ssl` tells them only for that of a peer.

    RFC 5280, 4.1: they are the first pair of times in it, with 13 or 15 characters each.
    """
    with suppress(ValueError, IndexError):
        der = base64.b64decode(pem.split(b"-----BEGIN CERTIFICATE-----")[1].split(b"-----")[0])
        times = re.findall(rb"\x30[\x1e\x20\x22]" + rb"(?:\x17\x0d|\x18\x0f)([0-9]{12,14})Z" * 2, der)[0]
        whole = (each if len(each) == 14 else (b"19" if each >= b"50" else b"20") + each for each in times)
        return [datetime.strptime(each.decode(), "%Y%m%d%H%M%S").replace(tzinfo=UTC).timestamp() for each in whole]
    return []
