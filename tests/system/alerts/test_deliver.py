"""Deliveries to a real mail server, by the child process and in this one."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import AsyncIterator
from contextlib import nullcontext

import pytest
from aiosmtpd.smtp import SMTP, AuthResult
from msgspec.structs import replace

from pathfleet.core.alerts import outbox, record
from pathfleet.core.alerts.routes import Route
from pathfleet.system.alerts.deliver import NotDelivered, PartlyDelivered, check_url, deliver
from tests.ports import free_ports
from tests.system.receivers import MESSAGE, Server, here

#: The child process can need this time on a busy machine.
BUSY_SECONDS = 180.0


@pytest.fixture
async def server() -> AsyncIterator[Server]:
    found = Server()
    listening = await asyncio.get_running_loop().create_server(lambda: SMTP(found), "127.0.0.1", 0)
    found.port = listening.sockets[0].getsockname()[1]
    yield found
    listening.close()
    await listening.wait_closed()


@pytest.mark.system
async def test_a_mail_has_our_id_and_continues_the_thread(server: Server) -> None:
    await deliver(server.route, MESSAGE, deadline_seconds=BUSY_SECONDS)
    (mail,) = server.mails
    assert (mail["message-id"], mail["in-reply-to"]) == ("<2@x>", "<1@x>")
    assert (mail["subject"], mail["to"]) == ("Resolved: Switch 1", "you@example.com")
    assert mail.get_content().split() == ["It", "wörks."]
    assert mail.as_bytes().isascii()  # 8 bits would need an agreement with the server


@pytest.mark.filterwarnings("ignore:Session.login_data")
@pytest.mark.parametrize(("password", "mails"), [("s3%C2%A7", 1), ("s3%C3%A4", 0), ("s3", 1)])
async def test_a_password_need_not_be_ascii(password: str, mails: int) -> None:
    def check(*given):
        return AuthResult(success=given[-1].password.decode() in ("s3§", "s3"), handled=False)

    found, loop = Server(), asyncio.get_running_loop()
    async with await loop.create_server(
        lambda: SMTP(found, authenticator=check, auth_require_tls=False), "127.0.0.1", 0
    ) as listening:
        found.port = listening.sockets[0].getsockname()[1]
        error = await here(found.route.url.replace("://", f"://me:{password}@"))
    assert (len(found.mails), "535" in str(error)) == (mails, not mails)


@pytest.mark.parametrize(
    ("service", "code", "location", "outcome"),
    [
        ("json", 301, "/new", "refused"),
        ("ntfy", 301, "/new", "refused"),
        ("json", 302, "https://{}/old", "refused"),
        ("json", 302, "/new", "refused"),
        ("json", 303, "/new", "refused"),
        ("json", 303, "/new", "declared"),
        ("json", 307, "/new", "sent"),
        ("json", 308, "/new", "sent"),
        ("json", 404, "/new", "failed"),
    ],
)
async def test_a_redirect_that_drops_the_message_is_noticed(service, code, location, outcome) -> None:
    async def web(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        if head.startswith(b"POST"):
            await reader.readuntil(b"}")
        status = 200 if b" /new " in head else code
        writer.write(f"HTTP/1.0 {status} X\r\nLocation: {location.format(address)}\r\n\r\n".encode())
        writer.close()

    async with await asyncio.start_server(web, "127.0.0.1", 0) as hook:
        address = f"127.0.0.1:{hook.sockets[0].getsockname()[1]}"
        url = f"{service}://{address}/old?mode=private&rto=100"
        if outcome == "declared":
            url += "&accept-redirect=yes"
        if outcome == "refused":
            assert f"redirects ({code})" in str(await here(url))
        elif outcome == "failed":
            assert str(await here(url)).endswith("Page not found (HTTP status 404)")
        else:
            assert await here(url) is None


async def test_a_refusal_of_an_optional_service_is_no_success() -> None:
    (closed,) = free_ports(1)
    assert "Connection error" in str(await here(f"json://127.0.0.1:{closed}/?optional=yes"))


async def test_a_process_that_cannot_start_in_time_does_not_blame_the_service(server: Server, monkeypatch) -> None:
    monkeypatch.setattr("pathfleet.system.process.program._KILL_SECONDS", 30)  # it must end before the event loop does
    with pytest.raises(NotDelivered, match="this node was too slow"):
        await deliver(server.route, MESSAGE, deadline_seconds=0.02)


async def test_the_reason_of_a_failure_contains_no_secret(server: Server) -> None:
    server.refuses = "554 5.7.1 blocked for s3cret-token"
    error = await here(f"{server.route.url}&name=s3cret-token")
    assert error is not None
    assert "5.7.1 blocked" in error
    assert "s3cret" not in error
    refused = await here("json://127.0.0.1:9/s3cret-token")
    assert refused is not None
    assert "s3cret" not in refused


async def test_a_refused_receiver_fails_a_test_but_does_not_repeat_an_alert(server: Server) -> None:
    url = f"{server.route.url},nobody@example.com"
    error = await here(url, replace(MESSAGE, event="test"))
    assert error == "the server refused 1 of 2 receivers: 550 5.1.1 unknown user"
    assert await here(url) is None
    assert len(server.mails) == 2


async def partly(url: str, reached: tuple[str, ...] = (), seconds: float = BUSY_SECONDS) -> tuple[str, ...]:
    with pytest.raises(PartlyDelivered) as raised:
        await deliver(Route(url), replace(MESSAGE, reached=reached), deadline_seconds=seconds)
    return raised.value.reached


@pytest.mark.system
@pytest.mark.parametrize("reply", ["450 later", "552 5.5.3 too many recipients"])
async def test_only_a_receiver_that_is_refused_for_now_gets_another_try(server: Server, reply: str) -> None:
    url, server.later = f"{server.route.url},nobody@example.com&bcc=b@example.com", {"b@example.com": reply}
    assert await partly(url, await partly(url)) == ()
    assert server.receivers == ["you@example.com", "b@example.com"]


async def test_a_server_that_closes_has_a_mail_only_after_its_text(server: Server) -> None:
    server.later, server.farewell = {"b@example.com": "421 closing"}, "421 closing"
    url = f"{server.route.url}&cc=b@example.com"
    assert [bool(await here(url)) for _ in range(2)] == [True, False]
    assert len(server.mails) == 1


@pytest.mark.parametrize("hangs", [False, pytest.param(True, marks=pytest.mark.system)])
async def test_each_topic_gets_a_message_once(hangs: bool) -> None:
    got, broken = [], {"gone"}

    async def ntfy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        topic = json.loads(await reader.readuntil(b"}"))["topic"]
        if topic not in broken:
            got.append(topic)
        elif hangs:
            await reader.read()
        writer.write(b"HTTP/1.0 %d X\r\nContent-Length: 2\r\n\r\n{}" % (403 if topic in broken else 200))
        writer.close()

    async with await asyncio.start_server(ntfy, "127.0.0.1", 0) as hook:
        url = f"ntfy://127.0.0.1:{hook.sockets[0].getsockname()[1]}/oncall/gone?mode=private&rto=100"
        reached = await partly(url, seconds=25 if hangs else BUSY_SECONDS)
        broken.clear()
        assert await here(url, replace(MESSAGE, reached=reached)) is None
    assert got == ["oncall", "gone"]


@pytest.mark.system
async def test_a_mail_has_the_headers_of_its_url_and_a_test_names_what_it_lacks(server: Server) -> None:
    url = f"{server.route.url}&cc=s3cret&+X-Team=s%C3%A4n&+Subject=x&+X-Bad=a%0Ab&pgp=encrypt&format=html"
    assert await here(url, replace(MESSAGE, event="test")) is None
    (mail,) = server.mails
    assert (mail["x-team"], mail.get_all("subject"), mail["x-bad"]) == ("sän", ["Resolved: Switch 1"], None)
    found = (await check_url(Route(url))).cautions
    assert found == (
        "Apprise: Dropped invalid Carbon Copy email ('…') specified.",
        "pathfleet does not use PGP, so this mail is neither encrypted nor signed",
        "pathfleet ignores these options of a mail: 'format', '+Subject', '+X-Bad'",
    )
    assert all(caution in mail.get_content() for caution in found)


@pytest.mark.parametrize(
    ("recipients", "misread"),
    [
        ("&to=o'neil@example.com", []),
        ("&to=a@example.com,root@mail", ["2 of `to`"]),
        ("&to=root,a@example.com", ["1 of `to`"]),
        ("&cc=root@mail&bcc=root@mail,b@example.com", ["1 of `cc`", "1 of `bcc`"]),
        ("&to=root@localhost", []),
        ("&to=A+san@Example.com%20b@example.com,&cc=b@example.com", []),
        ('&to="Doe, Jo" <a@example.com>,Al:b@example.com', []),
    ],
)
async def test_a_recipient_that_apprise_misreads_gets_a_warning(server, recipients, misread):
    url = f"{server.route.url.partition('?')[0]}?from=me@example.com{recipients}"
    assert await here(url, replace(MESSAGE, event="test")) is None
    assert re.findall(r"changes recipient (.*?),", server.mails[0].get_content()) == misread


async def test_a_mail_server_that_is_down_is_named() -> None:
    error = await here("mailto://127.0.0.1:9?from=me@example.com&to=you@example.com")
    assert error == "cannot connect to the mail server 127.0.0.1:9: Connection refused"


@pytest.mark.system
async def test_an_unknown_url_is_refused_when_it_is_checked(server: Server) -> None:
    with pytest.raises(NotDelivered, match="does not accept this URL"):
        await deliver(Route("nonsense://s3cret"), None, deadline_seconds=BUSY_SECONDS)
    assert await here(server.route.url, None) is None
    assert server.mails == []


@pytest.mark.parametrize("title", ["Array =?utf8?q?=0AX:?= is down", "Ärray =?utf8?q?=0AX:?= is down." * 6])
async def test_a_title_that_looks_encoded_stays_text(server, title):
    assert await here(server.route.url, replace(MESSAGE, title=title)) is None
    assert (server.mails[0]["subject"], server.mails[0]["x"]) == (title, None)


@pytest.mark.parametrize(
    ("reason", "at_once"), [("552 5.3.4 Message too big", True), ("552 5.2.2 Mailbox full", False)]
)
async def test_a_mail_that_is_too_long_is_shortened_at_once(server: Server, reason: str, at_once: bool) -> None:
    server.refuses = reason
    assert is_shortened_at_once(await here(server.route.url)) == at_once


@pytest.mark.parametrize(("status", "at_once"), [(413, True), (503, False)])
async def test_a_webhook_that_finds_a_message_too_long_gets_it_shortened_at_once(status: int, at_once: bool) -> None:
    async def refuse(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"}")
        writer.write(f"HTTP/1.1 {status} No\r\nContent-Length: 0\r\n\r\n".encode())
        writer.close()

    async with await asyncio.start_server(refuse, "127.0.0.1", 0) as hook:
        assert is_shortened_at_once(await here(f"json://127.0.0.1:{hook.sockets[0].getsockname()[1]}")) == at_once


def is_shortened_at_once(error: str | None) -> bool:
    assert error
    now = MESSAGE.time
    known = outbox.refused(record.Record(messages=(replace(MESSAGE, text="A line.\n" * 200),)), "ops", error, now)
    again = outbox.due(known, now).get("ops")
    assert not outbox.due(outbox.refused(known, "ops", error, now), now)
    return again is not None and len(again.text) <= 500


@pytest.mark.parametrize(("error", "length"), [("Bad Request, error=400.", 500), ("Unavailable, error=503.", 1600)])
def test_a_route_that_takes_no_message_as_it_is_gets_it_shortened(error: str, length: int) -> None:
    known = record.Record(messages=(replace(MESSAGE, text="A line.\n" * 200),))
    for _ in range(2):
        assert len(outbox.due(known, MESSAGE.time + 100)["ops"].text) == 1600
        known = outbox.refused(known, "ops", error, MESSAGE.time)
    assert length - 20 < len(outbox.due(known, MESSAGE.time + 100)["ops"].text) <= length


@pytest.mark.parametrize("reason", ["http status: 413", "status code 413"], ids=["9", "8"])
def test_a_target_of_proxmox_that_finds_a_message_too_long_gets_it_shortened_at_once(reason: str) -> None:
    assert is_shortened_at_once(f"target chat failed: {reason}")


@pytest.mark.system
async def test_an_old_spelling_that_works_is_no_caution():
    assert not (await check_url(Route("mailto://localhost?from=a@example.org&to=b@example.org&name=Ops"))).warnings


@pytest.mark.system
@pytest.mark.parametrize("has_session", [False, True])
@pytest.mark.parametrize("service", ["emby", "jellyfin"])
async def test_a_message_to_emby_needs_a_session_that_shows_it(service, has_session):
    async def emby(reader, writer):
        head = await reader.readuntil(b"\r\n\r\n")
        await reader.readexactly(int(head.partition(b"Content-Length: ")[2].split(b"\r")[0] or 0))
        sessions = b'[{"Id": "tv"}]' if has_session else b"[]"
        body = sessions if head.startswith(b"GET") else b'{"AccessToken": "token", "Id": "1"}'
        writer.write(b"HTTP/1.0 200 OK\r\n\r\n" + body)
        writer.close()

    async with await asyncio.start_server(emby, "127.0.0.1", 0) as server:
        url = f"{service}://admin@127.0.0.1:{server.sockets[0].getsockname()[1]}?rto=100"
        with nullcontext() if has_session else pytest.raises(NotDelivered, match="no session"):
            await deliver(Route(url), MESSAGE, deadline_seconds=BUSY_SECONDS)
