"""Certificates, created with the `openssl` program: for the members of an etcd cluster, and for the API.

Private keys have mode 0600. A file is either complete or missing.
"""

from __future__ import annotations

import hashlib
import ipaddress
import re
import secrets
import shutil
import ssl
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from msgspec import Struct

from pathfleet.atomic_files import replace_file
from pathfleet.errors import PathfleetError, SettingsError, StoreError
from pathfleet.system.facts.packages import install_hint
from pathfleet.system.process.deadlines import begun
from pathfleet.system.process.program import ended, run

#: The lifetime of all certificates, ten years.
VALID_DAYS: Final = 3650

_DEADLINE_SECONDS: Final = 30.0

# Complete configurations, because the system's openssl.cnf can add extensions that contradict these.
_AUTHORITY: Final = """\
[req]
distinguished_name = name
x509_extensions = extensions
prompt = no
[name]
CN = {name}
[extensions]
basicConstraints = critical, CA:TRUE, pathlen:0
keyUsage = critical, keyCertSign, cRLSign
subjectKeyIdentifier = hash
"""
# clientAuth as well, because etcd's gateway connects to its own server with the server's certificate.
_NODE: Final = """\
[req]
distinguished_name = name
prompt = no
[name]
CN = {name}
[node]
basicConstraints = critical, CA:FALSE
keyUsage = critical, digitalSignature
extendedKeyUsage = serverAuth, clientAuth
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid
subjectAltName = DNS:{name}, IP:{address}, IP:127.0.0.1
"""
_SERVER: Final = """\
[req]
distinguished_name = name
x509_extensions = extensions
prompt = no
[name]
CN = pathfleet
[extensions]
basicConstraints = critical, CA:FALSE
keyUsage = critical, digitalSignature
extendedKeyUsage = serverAuth
subjectKeyIdentifier = hash
subjectAltName = {names}
"""
_HOST_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9.-]{0,252}")
_NEW_KEY: Final = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout")
_BEGIN: Final = "-----BEGIN CERTIFICATE-----"
_END: Final = "-----END CERTIFICATE-----"


class Pair(Struct, frozen=True):
    """A certificate and its private key, as PEM."""

    certificate: str
    key: str


class ServerCertificate(Struct, frozen=True):
    """A loaded certificate with its key. `pem` includes the intermediate certificates, and `end` is its expiry."""

    pem: bytes
    context: ssl.SSLContext
    fingerprint: str
    end: int | None


class Authority(Struct, frozen=True):
    """The files of a cluster's certificate authority. Only nodes that create tokens have the key."""

    certificate: Path
    key: Path

    @property
    def identity(self) -> str:
        """Eight hexadecimal digits that identify this authority."""
        return fingerprint(self.certificate.read_text("ascii"))[:8]

    async def make(self) -> None:
        """Create the authority, if it does not exist. Raises StoreError."""
        await _make(self.certificate, self.key, _AUTHORITY.format(name=f"pathfleet etcd {secrets.token_hex(4)}"))

    async def sign(self, name: str, address: str) -> Pair:
        """Return a new key and certificate for node `name` at the IP address `address`. Raises StoreError."""
        with _workshop(self.certificate.parent) as work:
            form, request = work / "form", work / "csr"
            form.write_text(_NODE.format(name=name, address=address))
            await _openssl("req", "-new", *_NEW_KEY, str(work / "key"), "-config", str(form), "-out", str(request))
            await _openssl(
                *("x509", "-req", "-in", str(request), "-CA", str(self.certificate), "-CAkey", str(self.key)),
                *("-set_serial", f"0x{secrets.token_hex(15)}", "-days", str(VALID_DAYS)),
                *("-extfile", str(form), "-extensions", "node", "-out", str(work / "crt")),
            )
            pair = Pair((work / "crt").read_text("ascii"), (work / "key").read_text("ascii"))
            check(self.certificate.read_text("ascii"), pair, work)
            return pair


async def self_signed(certificate: Path, key: Path, hosts: Iterable[str]) -> None:
    """Create a server's certificate for names and IP addresses, if it does not exist. Raises StoreError.

    Clients verify it by its fingerprint.
    """
    names = dict.fromkeys(name for host in hosts if (name := _subject(host)))
    try:
        await _make(certificate, key, _SERVER.format(names=", ".join(names)))
    except OSError as error:
        raise StoreError(f"cannot create a certificate in {certificate.parent}: {error.strerror}") from error


async def _make(certificate: Path, key: Path, form: str) -> None:
    """Create a self-signed certificate and its key from an OpenSSL configuration, if they do not exist."""
    if all(map(Path.exists, (certificate, key))):
        return
    with _workshop(certificate.parent) as work:
        (work / "form").write_text(form)
        await _openssl(
            *("req", "-x509", *_NEW_KEY, str(work / "key"), "-config", str(work / "form")),
            *("-days", str(VALID_DAYS), "-out", str(work / "crt")),
        )
        # The certificate last, so that its key always exists.
        replace_file(key, (work / "key").read_bytes(), mode=0o600)
        replace_file(certificate, (work / "crt").read_bytes())


def fingerprint(pem: str) -> str:
    """Return the SHA-256 of the first certificate in hexadecimal. Raises ValueError for invalid PEM."""
    first = pem[: pem.find(_END) + len(_END)]
    return hashlib.sha256(ssl.PEM_cert_to_DER_cert(first[max(first.find(_BEGIN), 0) :])).hexdigest()


async def load(certificate: Path, key: Path, loaded: ServerCertificate | None = None) -> ServerCertificate:
    """Return the API's certificate, which is `loaded` unless its file has changed. Raises SettingsError.

    Threads read the files, because /etc/pve can hang. There is no deadline, so that such threads do not pile up.
    """
    try:
        pem = await begun(certificate.read_bytes)
        if loaded and loaded.pem == pem:
            return loaded
        found = fingerprint(pem.decode("ascii"))
        context = await begun(lambda: _server_context(certificate, key, pem))
    except (OSError, ValueError) as error:
        why = "the agent's user cannot read both files" if isinstance(error, PermissionError) else error
        raise SettingsError(f"cannot use api-certificate = {certificate} and api-key = {key}: {why}") from error
    return ServerCertificate(pem, context, found, await end(pem))


def _server_context(certificate: Path, key: Path, pem: bytes) -> ssl.SSLContext:
    """Return a context that serves `pem`, which OpenSSL reads from its file again. Raises OSError, ValueError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(certificate, key, password=lambda: "")
    if certificate.read_bytes() != pem:
        raise ValueError("the certificate changed while it was read")
    return context


async def end(certificate: Path | bytes) -> int | None:
    """Return when the certificate in a file or in PEM expires (epoch seconds), None if that is unknown."""
    try:
        pem = certificate if isinstance(certificate, bytes) else await begun(certificate.read_bytes)
        done = await ended(program(), "x509", "-noout", "-enddate", deadline_seconds=_DEADLINE_SECONDS, given=pem)
        return ssl.cert_time_to_seconds(done.out.strip().removeprefix("notAfter="))
    except (OSError, PathfleetError, ValueError):
        return None


def _subject(host: str) -> str | None:
    try:
        return f"IP:{ipaddress.ip_address(host)}"
    except ValueError:
        return f"DNS:{host}" if _HOST_NAME.fullmatch(host) else None


def check(authority: str, pair: Pair, directory: Path) -> None:
    """Raise StoreError unless the PEM texts are valid and the key belongs to the certificate.

    OpenSSL reads keys only from files, so they are written below `directory` for the test.
    """
    with _workshop(directory) as work:
        replace_file(work / "crt", pair.certificate.encode())
        replace_file(work / "key", pair.key.encode(), mode=0o600)
        try:
            context = ssl.create_default_context(cadata=authority)
            context.load_cert_chain(work / "crt", work / "key", password=lambda: "")
        except (OSError, ValueError) as error:
            why = (error.reason if isinstance(error, ssl.SSLError) else None) or type(error).__name__
            raise StoreError(f"the certificate and the key are damaged or do not match ({why})") from error


def program() -> str:
    """Return the path of `openssl`. Raises StoreError."""
    found = shutil.which("openssl")
    if found is None:
        raise StoreError(f"the program `openssl` is missing; {install_hint('openssl')}")
    return found


@contextmanager
def _workshop(directory: Path) -> Iterator[Path]:
    """Give a temporary private directory on the same file system."""
    with tempfile.TemporaryDirectory(prefix=".new-", dir=directory) as work:
        yield Path(work)


async def _openssl(*arguments: str) -> None:
    await run(program(), *arguments, deadline_seconds=_DEADLINE_SECONDS, umask=0o077)
