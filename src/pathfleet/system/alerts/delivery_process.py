"""The process that delivers one message: by mail, or to any other service that Apprise supports.

It gets a `Letter` on its standard input, and writes a `Result` to its standard output.
"""

from __future__ import annotations

import gc
import os
import re
import smtplib
import socket
import ssl
import sys
import time
from base64 import b64encode
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import datetime
from email import policy
from email.header import Header
from email.message import EmailMessage
from email.utils import format_datetime, formataddr
from typing import TYPE_CHECKING, Final
from urllib.parse import parse_qs, unquote

import msgspec
from msgspec.structs import replace

from pathfleet.core.alerts.record import Message
from pathfleet.core.alerts.routes import LOCAL_ROOT
from pathfleet.system.alerts.deliver import TOO_BUSY, Letter
from pathfleet.system.alerts.progress import Progress

if TYPE_CHECKING:
    from apprise.plugins.email.base import NotifyEmail

_SERVER_SECONDS: Final = 15.0
#: A service that had less time until the deadline is not to blame. Apprise itself waits this long for a reply.
_FAIR_SECONDS: Final = 4.0
_REASON_LIMIT: Final = 300
#: The end of a line such as `Page not found., error=404.`
_APPRISE_STATUS: Final = re.compile(r"\.?,? error=([0-9]{3})\.?$")
#: Options of Apprise that our own mail does not have.
_NOT_FOR_MAIL: Final = frozenset(("cto", "emojis", "format", "optional", "overflow", "retry", "rto", "tz", "wait"))
_OWN_HEADERS: Final = re.compile(
    r"from|to|b?cc|subject|date|message-id|in-reply-to|references|auto-submitted|mime-version|(content|resent)-.*",
    re.IGNORECASE,
)


def main() -> None:
    """Deliver the letter on the standard input, and write the result to the standard output."""
    gc.disable()  # the process is short, and collections slow the import of Apprise
    letter = msgspec.json.decode(sys.stdin.buffer.read(), type=Letter)
    progress = Progress(letter.message)
    work = ThreadPoolExecutor(1).submit(_tried, letter, progress)
    try:
        error = work.result(letter.until and letter.until - time.monotonic())
    except TimeoutError:
        had_time = progress.ready_at is not None and time.monotonic() - progress.ready_at >= _FAIR_SECONDS
        error = "the service did not respond in time" if had_time else TOO_BUSY
    sys.stdout.buffer.write(msgspec.json.encode(progress.result(error)))
    if not work.done():
        sys.stdout.buffer.flush()
        os._exit(0)  # the thread must reach no further receiver


def delivered(letter: Letter) -> str | None:
    """Deliver a letter in this process. Return the reason if it needs another try, without secrets."""
    progress = Progress(letter.message)
    error = _tried(letter, progress)
    return None if progress.is_final and letter.message and letter.message.event != "test" else error


def _tried(letter: Letter, progress: Progress) -> str | None:
    """Make one try to deliver a letter. Return the reason of a failure without secrets, None after a success."""
    try:
        error = _by_mail_to_root(letter, progress) if letter.url == LOCAL_ROOT else _by_apprise(letter, progress)
    except (OSError, smtplib.SMTPException, ValueError) as problem:
        error = str(problem) or type(problem).__name__
    return None if error is None else _without_secrets(error, letter.url)[:_REASON_LIMIT]


def _by_mail_to_root(letter: Letter, progress: Progress) -> str | None:
    """Send a mail to root of this node.

    `sendmail` would need its setgid bit, which the agent's unit disables.
    """
    progress.ready_at = time.monotonic()
    if letter.message:
        with _server("127.0.0.1", 25) as server:
            server.send_message(_mail(letter.message, f"pathfleet@{socket.getfqdn()}", ["root@localhost"]))
    return None


def _by_apprise(letter: Letter, progress: Progress) -> str | None:
    """Check a URL of Apprise, and deliver the letter's message if it has one. Return the reason of a failure."""
    import apprise  # noqa: PLC0415 - takes half a second
    from apprise.plugins.email.base import NotifyEmail  # noqa: PLC0415

    from pathfleet.system.alerts.exposure import exposure, tls_options  # noqa: PLC0415
    from pathfleet.system.alerts.services import checked_redirects, instantiate, send  # noqa: PLC0415

    url = letter.url
    message = letter.message
    with apprise.LogCapture(level=apprise.logging.WARNING, fmt="%(message)s") as log:  # type: ignore[no-untyped-call]
        service = instantiate(url)
        if service is None:
            reason = f"Apprise does not accept this URL: {log.getvalue().strip() or 'unknown service'}"
            if url.lower().startswith(("http://", "https://")):
                reason += "; for a webhook, write json:// instead of http://, or jsons:// instead of https://"
            return reason
        # such as a receiver that it has dropped; to install PGP would not help, and a deprecated option works
        remarks = (line for line in log.getvalue().splitlines() if not re.search("PGP|is deprecated", line))
        progress.cautions = tuple(f"Apprise: {_without_secrets(line, url)[:_REASON_LIMIT]}" for line in remarks)
        if isinstance(service, NotifyEmail):
            progress.cautions += (*_misread_recipients(url, service), *_ignored(url, service))
        elif service.optional:
            progress.cautions += ("pathfleet ignores `optional`, so a refused message is tried again",)
        progress.exposure = exposure(url, service)
        if progress.exposure:
            progress.tls_options = tls_options(url, service)
        progress.ready_at = time.monotonic()
        if message is None:
            return None
        if message.event == "test":
            warnings = "".join(f"Warning: {why}\n" for why in progress.result(None).warnings)
            message = replace(message, text=message.text + warnings)
        if isinstance(service, NotifyEmail):
            return _by_mail(message, service, progress)
        with checked_redirects(url) as redirects:
            if send(url, service, message, progress):
                return None
        reason = redirects[0] if redirects else log.getvalue().strip().rpartition("\n")[2]
        reason = _APPRISE_STATUS.sub(r" (HTTP status \1)", reason)
        return reason or "the service did not accept the message"


def _misread_recipients(url: str, route: NotifyEmail) -> Iterator[str]:
    """Yield a sentence for each recipient that Apprise drops or changes, such as `root@mail`.

    It has only the position, because a mistyped URL can have a password there.
    """
    fields = route.parse_url(url)  # type: ignore[no-untyped-call]
    parsed = {address.lower() for address in _recipients(route)}
    typed = {"to": ",".join(fields["targets"]), "cc": fields.get("cc", ""), "bcc": fields.get("bcc", "")}
    for option, text in typed.items():
        if "@" not in text:  # Apprise reports this itself
            continue
        for position, address in enumerate(_typed_addresses(text), 1):
            if address.lower() not in parsed:
                yield (
                    f"Apprise drops or changes recipient {position} of `{option}`, so the mail can miss it or go to "
                    "another address; use one with a full domain and without special characters"
                )


def _typed_addresses(text: str) -> Iterator[str]:
    """Yield the addresses of a list, without their display names."""
    for entry in re.split(r"[,;]", re.sub(r'"[^"]*"\s*<', "<", text)):
        words = re.findall(r'[^\s<>:"]+', entry)
        addresses = [word.strip("'") for word in words if "@" in word]
        yield from addresses or words[-1:]


def _recipients(route: NotifyEmail) -> list[str]:
    return [*dict.fromkeys((*(str(address) for _, address in route.targets), *route.cc, *route.bcc))]


def _ignored(url: str, route: NotifyEmail) -> Iterator[str]:
    """Yield a warning for each kind of option in the URL that pathfleet's own mail does not support."""
    if route.pgp_mode in ("sign", "encrypt"):
        yield "pathfleet does not use PGP, so this mail is neither encrypted nor signed"
    given = parse_qs(url.partition("?")[2].lower())
    names = [name for name in given if name in _NOT_FOR_MAIL and given[name] != ["text"]]
    if names := names + [f"+{name}" for name in route.headers if name not in _headers(route)]:
        yield f"pathfleet ignores these options of a mail: {', '.join(map(repr, names))}"


def _headers(route: NotifyEmail) -> dict[str, str]:
    """Return the headers of the URL that are valid and replace none of ours."""
    valid = (name for name, value in route.headers.items() if re.fullmatch(r"[!-9;-~]+", name) and value.isprintable())
    return {name: route.headers[name] for name in valid if not _OWN_HEADERS.fullmatch(name)}


def _addressed(message: Message, route: NotifyEmail) -> EmailMessage:
    """Return the mail for a message, with the sender, the receivers and the headers of a URL."""
    sender = formataddr((str(route.from_addr[0] or "pathfleet"), str(route.from_addr[1])))
    mail = _mail(message, sender, [formataddr((str(name or ""), str(address))) for name, address in route.targets])
    for header, addresses in (("Cc", route.cc), ("Reply-To", route.reply_to)):
        if addresses:
            mail[header] = ", ".join(sorted(addresses))
    for header, value in _headers(route).items():
        if header not in mail:
            mail.set_raw(header, Header(value, header_name=header).encode())
    return mail


def _by_mail(message: Message, route: NotifyEmail, progress: Progress) -> str | None:
    """Send a mail with the settings that Apprise read from the URL. Return why it did not reach all receivers.

    Apprise itself creates a new Message-ID for each attempt, and does not return the reason of a failure.
    """
    receivers = _recipients(route)
    left = [address for address in receivers if not progress.had(address)]
    if not left:
        return None if receivers else "the URL has no valid receiver"
    mail = _addressed(message, route)
    with _mail_server(route) as server:
        if route.user and route.password:
            _log_in(server, route.user, route.password)
        try:
            refused = server.send_message(mail, str(route.from_addr[1]), left)
        except smtplib.SMTPRecipientsRefused as error:  # after 421, even those that it has accepted get nothing
            refused = error.recipients
        else:
            for address in {*left} - refused.keys():
                progress.add(address)
    if not refused:
        return None
    code, reply = min(refused.values())
    # "too many recipients" is temporary even with the code 552 (RFC 5321, 4.5.3.1.10)
    is_over_limit = any(text.startswith(b"5.5.3") for _, text in refused.values())
    progress.is_final = bool(progress.reached) and code >= 500 and not is_over_limit
    return f"the server refused {len(refused)} of {len(receivers)} receivers: {code} {reply.decode(errors='replace')}"


@contextmanager
def _mail_server(route: NotifyEmail) -> Iterator[smtplib.SMTP]:
    """Connect to the server of a URL. A password uses STARTTLS where that works, even if the URL does not need it."""
    context = ssl.create_default_context()
    # From Python 3.13, the default rejects authorities that other programs accept, such as one without a key usage.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    # a plain URL falls back to no TLS at all, so rejecting a certificate would only expose the password
    if not route.verify_certificate or route.secure_mode == "insecure":
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    host = str(route.smtp_host)
    port = int(route.port or 0)
    with _server(host, port, context if route.secure_mode == "ssl" else None) as server:
        is_usable = True
        if route.secure_mode == "starttls":
            _start_tls(server, context)
        elif route.secure_mode == "insecure" and route.user and route.password:
            try:
                _start_tls(server, context)
            except OSError:
                is_usable = False
        if is_usable:
            yield server
            return
    with _server(host, port) as server:  # after a failed STARTTLS, a plain URL needs a new connection
        yield server


def _start_tls(server: smtplib.SMTP, context: ssl.SSLContext) -> None:
    try:
        server.starttls(context=context)
    except smtplib.SMTPNotSupportedError as error:
        raise ConnectionError("the mail server offers no STARTTLS; enable it there, or use another port") from error


def _log_in(server: smtplib.SMTP, user: str, password: str) -> None:
    """Log in. smtplib sends only ASCII, but the mechanism PLAIN takes UTF-8 (RFC 4616)."""
    if (user + password).isascii():
        server.login(user, password)
        return
    server.ehlo_or_helo_if_needed()
    if "PLAIN" not in server.esmtp_features.get("auth", "").split():
        raise smtplib.SMTPNotSupportedError("the server does not offer AUTH PLAIN, which a login beyond ASCII needs")
    code, reply = server.docmd("AUTH PLAIN", b64encode(f"\0{user}\0{password}".encode()).decode())
    if code != 235:
        raise smtplib.SMTPAuthenticationError(code, reply)


@contextmanager
def _server(host: str, port: int, tls: ssl.SSLContext | None = None) -> Iterator[smtplib.SMTP]:
    """Connect to a mail server. Raises ConnectionError with its name."""
    try:
        if tls:
            server: smtplib.SMTP = smtplib.SMTP_SSL(host, port, timeout=_SERVER_SECONDS, context=tls)
        else:
            server = smtplib.SMTP(host, port, timeout=_SERVER_SECONDS)
    except OSError as error:
        why = error.strerror or str(error) or type(error).__name__
        raise ConnectionError(f"cannot connect to the mail server {host}:{port}: {why}") from error
    try:
        yield server
    finally:
        with suppress(OSError):  # the reply to QUIT does not take a mail back
            server.quit()
        server.close()


def _mail(message: Message, sender: str, receivers: list[str]) -> EmailMessage:
    mail = EmailMessage(policy.default.clone(refold_source="none", cte_type="7bit"))
    mail["From"] = sender
    mail["To"] = ", ".join(receivers)
    subject = " ".join(message.title.split())
    if "=?" in subject:  # an assignment would decode it, even to line breaks
        mail.set_raw("Subject", Header(subject, "utf-8", header_name="Subject").encode())
    else:
        mail["Subject"] = subject
    mail["Date"] = format_datetime(datetime.fromtimestamp(message.time).astimezone())
    mail["Message-ID"] = message.id
    if message.about:
        mail["In-Reply-To"] = mail["References"] = message.about
    mail["Auto-Submitted"] = "auto-generated"
    mail.set_content(message.text)
    return mail


def _without_secrets(text: str, url: str) -> str:
    """Replace all parts of the URL in a text, except its service and plain server names."""
    url = re.sub(r"mode=starttls&port=[0-9]+$|insecure=1\b", "", url)  # ordinary words of an error
    parts = {part for whole in (url, unquote(url)) for part in re.split(r"[/:?&=@#,;+]+", whole.partition("://")[2])}
    for part in sorted(parts, key=len, reverse=True):
        if len(part) > 3 and not re.fullmatch(r"localhost|[0-9.]+|[a-z0-9-]+(\.[a-z0-9-]+)*\.[a-z]{2,10}", part):
            text = text.replace(part, "…")
    return " ".join(text.split())


if __name__ == "__main__":
    main()
