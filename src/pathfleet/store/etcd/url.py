"""The URL of an etcd store. It never contains a password."""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path
from typing import Final
from urllib.parse import parse_qsl

from msgspec import Struct

from pathfleet.errors import SettingsError
from pathfleet.settings import Endpoint

PREFIX: Final = "pathfleet"

_FORM: Final = (
    "etcd://HOST:PORT[,HOST:PORT…]/PREFIX?ca=FILE&cert=FILE&key=FILE&user=NAME&password-file=FILE"
    " (all after the first HOST:PORT is optional; tls=1 instead of ca uses the system's authorities)"
)
_FILES: Final = ("ca", "cert", "key", "password-file")
_FLAGS: Final = ("tls", "insecure")

_URL = re.compile(r"etcd://(?P<hosts>[^/?#\s]+)(?:/(?P<prefix>[^?#\s]*))?(?:\?(?P<query>[^#\s]*))?")
_PREFIX = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*(?:/[A-Za-z0-9][A-Za-z0-9._-]*)*")


class Address(Struct, frozen=True):
    """The address of an etcd store: `endpoints` as HOST:PORT, the `prefix` of its keys, and the credentials."""

    endpoints: tuple[str, ...]
    prefix: str = PREFIX
    tls: bool = False
    ca: Path | None = None
    cert: Path | None = None
    key: Path | None = None
    user: str | None = None
    password_file: Path | None = None

    @property
    def name(self) -> str:
        """The URL without parameters, for messages."""
        return f"etcd://{','.join(self.endpoints)}/{self.prefix}"

    def base(self, endpoint: str) -> str:
        """Return the URL of an endpoint's gateway in etcd 3.4 and later."""
        return f"{'https' if self.tls else 'http'}://{endpoint}/v3/"


def parse(url: str) -> Address:
    """Return the address in `url`. Raises SettingsError without the URL, which may contain a password."""
    match = _URL.fullmatch(url)
    if match is None or "@" in match["hosts"]:
        raise _invalid("invalid URL")
    endpoints = tuple(match["hosts"].split(","))
    try:
        places = [Endpoint.parse(endpoint) for endpoint in endpoints]
    except ValueError as error:
        raise _invalid(str(error)) from error
    if not all(place.port for place in places):
        raise _invalid("port 0 is invalid")
    prefix = (match["prefix"] or PREFIX).rstrip("/")
    if not _PREFIX.fullmatch(prefix):
        raise _invalid("the prefix can contain letters, digits, '.', '_', '-' and, between them, '/'")
    given = _parameters(match["query"] or "")
    files = {name: _file(name, given) for name in _FILES}
    address = Address(
        endpoints,
        prefix,
        tls="tls" in given or any(files[name] for name in ("ca", "cert", "key")),
        ca=files["ca"],
        cert=files["cert"],
        key=files["key"],
        user=given.get("user") or None,
        password_file=files["password-file"],
    )
    _check(address, places, insecure="insecure" in given)
    return address


def _parameters(query: str) -> dict[str, str]:
    try:
        pairs = parse_qsl(query, keep_blank_values=True, strict_parsing=bool(query))
    except ValueError as error:
        raise _invalid("the parameters must be NAME=VALUE, separated by &") from error
    given = dict(pairs)
    if len(given) != len(pairs):
        raise _invalid("duplicate parameter")
    for name in given:
        if name == "password":
            raise _invalid("the URL must not contain a password; write it to a file and add password-file=FILE")
        if name not in (*_FILES, *_FLAGS, "user"):
            raise _invalid(f"unknown parameter {name[:40]!r}")
    for name in _FLAGS:
        if given.get(name, "1") != "1":
            raise _invalid(f"{name} must be 1 or absent")
    return given


def _file(name: str, given: dict[str, str]) -> Path | None:
    if name not in given:
        return None
    if not given[name].startswith("/") or "\0" in given[name]:
        raise _invalid(f"{name} must be an absolute path")
    return Path(given[name])


def _check(address: Address, places: Iterable[Endpoint], *, insecure: bool) -> None:
    if (address.cert is None) != (address.key is None):
        raise _invalid("cert and key require each other")
    if (address.user is None) != (address.password_file is None):
        raise _invalid("user and password-file require each other")
    for place in places:
        is_local = place.host == "localhost" or (place.ip is not None and place.ip.is_loopback)
        if not (address.tls or insecure or is_local):
            raise _invalid(
                f"the connection to {place} would have no TLS, so others on the network could read and change the"
                " cluster store; add ca=FILE or tls=1 (or insecure=1 to accept that)"
            )


def _invalid(what: str) -> SettingsError:
    return SettingsError(f"store = etcd://…: {what}; write {_FORM}")
