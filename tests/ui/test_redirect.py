"""A notification target that redirects. The admin follows the advice, and deliveries go to a real server."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import closing

import pytest
from playwright.async_api import Page, expect

from pathfleet.cluster.store.tokens import Role
from pathfleet.system.alerts.deliver import deliver
from tests.api import site as sites
from tests.ui.pages import go, signed_in

ANSWERS = {
    "/script": "302 Found\r\nLocation: /new",
    "/old": "301 Moved Permanently\r\nLocation: /new",
    "/new": "200 OK",
}


@pytest.fixture
async def server(page: Page, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[tuple[str, list[str]]]:
    """The address of a web server, and the targets to which a message was posted. The page shows the settings."""
    posted: list[str] = []

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            head = (await reader.readuntil(b"\r\n\r\n")).decode()
            method, target, *_ = head.split()
            if method == "POST":
                await reader.readexactly(int(re.findall(r"Content-Length: (\d+)", head)[0]))
                posted.append(target)
            writer.write(f"HTTP/1.0 {ANSWERS[target.partition('?')[0]]}\r\nContent-Length: 0\r\n\r\n".encode())

    monkeypatch.setattr(sites, "delivered", deliver)
    async with await asyncio.start_server(answer, "127.0.0.1", 0) as web, sites.site() as here:
        await signed_in(page, here, token=here.tokens[Role.ADMIN])
        await go(page, "Settings")
        yield f"http://127.0.0.1:{web.sockets[0].getsockname()[1]}", posted


async def add_and_test(page: Page, url: str) -> None:
    dialog = page.get_by_role("dialog")
    await page.get_by_role("button", name="Add target…").click()
    await dialog.get_by_label("Name").fill("ops")
    await dialog.get_by_label("Webhook").check()
    await dialog.get_by_label("URL", exact=True).fill(url)
    await dialog.get_by_role("button", name="Add", exact=True).click()
    await expect(dialog).to_have_count(0)
    await page.get_by_role("button", name="Test ops").click()


@pytest.mark.parametrize(
    ("first", "advice", "second", "reached"),
    [
        ("/script", "add accept-redirect=yes to the URL", "/script?accept-redirect=yes", "/script"),
        ("/old", "use its new address", "/new", "/new"),
    ],
)
async def test_the_advice_makes_the_target_work(
    page: Page, server: tuple[str, list[str]], *, first: str, advice: str, second: str, reached: str
) -> None:
    address, posted = server
    await add_and_test(page, address + first)
    refusal = page.get_by_role("alert").filter(has_text="did not accept the test message")
    await expect(refusal).to_contain_text(advice)
    await page.get_by_role("button", name="Remove… ops").click()
    await page.get_by_role("dialog").get_by_role("button", name="Remove", exact=True).click()
    await expect(page.get_by_role("dialog")).to_have_count(0)
    await add_and_test(page, address + second)
    await expect(page.get_by_text("ops accepted the test message.")).to_be_visible()
    await expect(page.get_by_text(advice)).to_have_count(0)
    assert posted == [first, reached]
