"""The process that delivers one message: by mail, or to any other service that Apprise supports.

It gets a `Letter` on its standard input, and writes a `Result` to its standard output.
"""

from __future__ import annotations

import re
import smtplib
import socket
import ssl
import sys
from datetime import datetime
from email import policy
from email.header import Header
from email.message import EmailMessage
from email.utils import format_datetime, formataddr
from typing import TYPE_CHECKING, Final
from urllib.parse import unquote

import msgspec

from pathfleet.core.alerts.record import Message
from pathfleet.core.alerts.routes import LOCAL_ROOT
from pathfleet.decoding import decoded
from pathfleet.system.deliver import Letter, Result

if TYPE_CHECKING:
    from apprise.plugins.email.base import NotifyEmail

_SERVER_SECONDS: Final = 15.0
_REASON_LIMIT: Final = 300


def main() -> None:
    """Deliver the letter on the standard input, and write the result to the standard output."""
    letter = decoded(sys.stdin.buffer.read(), Letter)
    sys.stdout.buffer.write(msgspec.json.encode(Result(delivered(letter))))


def delivered(letter: Letter) -> str | None:
    """Deliver a letter in this process. Return the reason if the server did not accept it, without secrets."""
    try:
        deliver_by = _by_mail_to_root if letter.url == LOCAL_ROOT else _by_apprise
        error = deliver_by(letter)
    except (OSError, smtplib.SMTPException, ValueError) as problem:
        error = str(problem) or type(problem).__name__
    return None if error is None else _without_secrets(error, letter.url)[:_REASON_LIMIT]


def _by_mail_to_root(letter: Letter) -> str | None:
    """Send a mail to root of this node.

    `sendmail` would need its setgid bit, which the agent's unit disables.
    """
    if letter.message:
        with _server("127.0.0.1", 25) as server:
            server.send_message(_mail(letter.message, f"pathfleet@{socket.getfqdn()}", ["root@localhost"]))
    return None


def _by_apprise(letter: Letter) -> str | None:
    import apprise  # noqa: PLC0415 - takes half a second
    from apprise.plugins.email.base import NotifyEmail  # noqa: PLC0415

    from pathfleet.system.delivery_services import send  # noqa: PLC0415

    url, message = letter.url, letter.message
    with apprise.LogCapture(  # type: ignore[no-untyped-call]
        level=apprise.logging.WARNING, fmt="%(message)s"
    ) as log:
        service = apprise.Apprise.instantiate(url)
        if service is None:
            is_web = url.lower().startswith(("http://", "https://"))
            hint = (
                "; for a webhook, write json:// instead of http://, or jsons:// instead of https://" if is_web else ""
            )
            return f"Apprise does not accept this URL: {log.getvalue().strip() or 'unknown service'}{hint}"
        if isinstance(service, NotifyEmail) and message:
            return _by_mail(message, service)
        if message and not send(url, service, message):
            return log.getvalue().strip().rpartition("\n")[2] or "the service did not accept the message"
    return None


def _by_mail(message: Message, route: NotifyEmail) -> str | None:
    """Send a mail with the settings that Apprise read from the URL. Return why a test did not reach all receivers.

    Apprise itself creates a new Message-ID for each attempt, and does not return the reason of a failure.
    """
    to = [(str(name or ""), str(address)) for name, address in route.targets]
    name, sender = str(route.from_addr[0] or "pathfleet"), str(route.from_addr[1])
    mail = _mail(message, formataddr((name, sender)), [formataddr(each) for each in to])
    for header, addresses in (("Cc", route.cc), ("Reply-To", route.reply_to)):
        if addresses:
            mail[header] = ", ".join(sorted(addresses))
    context = ssl.create_default_context()
    # From Python 3.13, the default rejects authorities that other programs accept, such as one without a key usage.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if not route.verify_certificate:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with _server(
        str(route.smtp_host), int(route.port or 0), context if route.secure_mode == "ssl" else None
    ) as server:
        if route.secure_mode == "starttls":
            server.starttls(context=context)
        if route.user and route.password:
            server.login(route.user, route.password)
        receivers = [*(address for _, address in to), *route.cc, *route.bcc]
        refused = server.send_message(mail, sender, receivers)
    # If the server accepts some receivers, an alert is sent: a repetition would reach them again.
    if not refused or message.event != "test":
        return None
    code, reply = next(iter(refused.values()))
    return f"the server refused {len(refused)} of {len(receivers)} receivers: {code} {reply.decode(errors='replace')}"


def _server(host: str, port: int, tls: ssl.SSLContext | None = None) -> smtplib.SMTP:
    """Connect to a mail server. Raises ConnectionError with its name."""
    try:
        if tls:
            return smtplib.SMTP_SSL(host, port, timeout=_SERVER_SECONDS, context=tls)
        return smtplib.SMTP(host, port, timeout=_SERVER_SECONDS)
    except OSError as error:
        why = error.strerror or str(error) or type(error).__name__
        raise ConnectionError(f"cannot connect to the mail server {host}:{port}: {why}") from error


def _mail(message: Message, sender: str, receivers: list[str]) -> EmailMessage:
    mail = EmailMessage(policy.default.clone(refold_source="none"))
    mail["From"], mail["To"] = sender, ", ".join(receivers)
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
    parts = {part for whole in (url, unquote(url)) for part in re.split(r"[/:?&=@#,;+]+", whole.partition("://")[2])}
    for part in sorted(parts, key=len, reverse=True):
        if len(part) > 3 and not re.fullmatch(r"localhost|[0-9.]+|[a-z0-9-]+(\.[a-z0-9-]+)*\.[a-z]{2,10}", part):
            text = text.replace(part, "…")
    return " ".join(text.split())


if __name__ == "__main__":
    main()
