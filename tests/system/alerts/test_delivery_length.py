"""Long messages reach a server on the loopback interface that enforces the limit of a real service."""

import asyncio
import json
from urllib.parse import parse_qs, urlsplit

import pytest
import requests

from pathfleet.core.alerts.record import Item, Message
from pathfleet.core.alerts.text.length import Outline, shortened_to
from tests.system.receivers import here

LINK = "https://192.0.2.11:8440/#/problems"
HARM = "error: pve3 has no path to 11 LUNs: VM 103 (wiki)"
CAUSES = [f"  a{number:02}  LUN lün<{number}> is suspended on pve3: find out why" for number in range(20)]
DETAILS = [f"a{number:02}  LUN lün<{number}> is suspended on pve3.\n" + "The evidence. " * 30 for number in range(20)]
TEXT = "\n\n".join(("\n".join((HARM, *CAUSES)), "Details:", *DETAILS, LINK)) + "\n"
MESSAGE = Message(
    "<1@x>", "begin", "error", 1, "[prod] error: " + "11 LUNs have no path. " * 12, TEXT, ("ops",), outline=Outline(1)
)


@pytest.fixture
async def service(monkeypatch):
    """Return a function that sends a message, and returns the texts that the server accepted."""
    taken, rules = [], {}

    async def answer(reader, writer):
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        body = (await reader.readexactly(int(head.split(b"content-length:")[1].split()[0]))).decode()
        text = rules["text"](json.loads(body) if body.startswith("{") else parse_qs(body))
        fits = len(text) <= rules["limit"]
        taken.extend([text] * fits)
        writer.write(b"HTTP/1.1 %d X\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{}" % (200 if fits else 400))
        await writer.drain()
        writer.close()

    server = await asyncio.start_server(answer, "127.0.0.1", 0)
    address, send = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}", requests.Session.send

    def to_loopback(session, request, **more):
        request.url = address + urlsplit(request.url).path
        return send(session, request, **{**more, "proxies": {}})

    monkeypatch.setattr(requests.Session, "send", to_loopback)

    async def sent(url, limit, text, message=MESSAGE):
        rules.update(limit=limit, text=text)
        assert await here(url, message) is None
        return taken

    async with server:
        yield sent


@pytest.mark.parametrize(
    ("url", "limit", "text"),
    [
        (f"discord://{'1' * 24}/{'t' * 64}", 2000, lambda body: body["content"]),
        (f"pover://{'u' * 30}@{'a' * 30}", 1024, lambda body: body["message"][0]),
        ("tgram://123456789:abcdefg_hijklmnop/100", 4096, lambda body: body["text"]),
        ("pagerduty://key@api", 1024, lambda body: body["payload"]["summary"]),
    ],
    ids=["Discord", "Pushover", "Telegram", "PagerDuty"],
)
async def test_a_long_message_keeps_its_harm_its_causes_and_its_link(service, url, limit, text):
    (found,) = await service(url, limit, text)
    found = found.replace("&nbsp;", " ")
    assert [each in found for each in (HARM, "a00", "a01", "Shortened", LINK)] == [True] * 5


async def test_a_text_message_has_160_characters(service):
    url = f"twilio://AC{'a' * 32}:{'b' * 32}@15551230000/15551230001"
    (found,) = await service(url, 160, lambda body: body["Body"][0])
    assert ("11 LUNs have no path" in found, LINK in found) == (True, True)


async def test_each_incident_has_its_own_details_and_the_link(service):
    items = tuple(Item(str(n), str(n), "lun", "error", f"LUN lün<{n}> is suspended on pve3") for n in range(2))
    message = Message(
        "<1@x>", "begin", "error", 1, "Down", TEXT, ("ops",), alerts=items, outline=Outline(1, places={"0": 2, "1": 3})
    )
    found = await service("pagerduty://key@api", 1024, lambda body: body["payload"]["summary"], message)
    assert [("The evidence." in each, LINK in each) for each in found] == [(True, True)] * 2


def test_every_length_is_kept_and_details_go_first():
    for limit in range(1, len(TEXT) + 50, 49):
        found = shortened_to(TEXT, lambda text: len(text) <= limit, Outline(1))  # noqa: B023
        assert len(found) <= limit
        assert "Details:" not in found or CAUSES[-1] in found
    assert found == TEXT
