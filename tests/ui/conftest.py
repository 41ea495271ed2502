"""Debian's Chromium, controlled by Playwright. Every error or warning in the browser's console fails the test."""

from __future__ import annotations

import asyncio
import os
import re
import sys
import tempfile
import time
import tomllib
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path

import httpx2
import pytest
from playwright.async_api import Browser, ConsoleMessage, Page, async_playwright, expect

from pathfleet import web
from pathfleet.cluster._alerts import deliveries
from pathfleet.core._alerts.record import Record
from tests.agent import outages
from tests.api.site import Site, site
from tests.patience import until
from tests.ui import scene
from tests.ui.pages import CHROMIUM, signed_in
from tests.ui.running_demo import SOON_SECONDS, Running

#: The deadline for a page on a busy machine.
PATIENCE_MS = 30_000
expect.set_options(timeout=PATIENCE_MS)
#: Chromium logs this for error responses, which some tests request.
_OF_THE_NETWORK = re.compile(r"Failed to load resource")


@pytest.fixture(scope="session")
def anyio_backend() -> str:
    """The backend of the event loop, which all tests share with the browser."""
    return "asyncio"


@pytest.fixture(scope="session")
async def browser() -> AsyncIterator[Browser]:
    """The browser. Without it or without the built web UI, tests are skipped."""
    if CHROMIUM is None:
        pytest.skip("chromium is not installed: apt-get install chromium-headless-shell")
    if "index.html" not in web.files():
        pytest.skip("the web UI is not built: run `uv sync`")
    arguments = ["--no-sandbox"] if os.geteuid() == 0 else []
    async with async_playwright() as playwright:
        launched = await playwright.chromium.launch(executable_path=CHROMIUM, args=arguments)
        yield launched
        await launched.close()


@pytest.fixture
async def page(browser: Browser) -> AsyncIterator[Page]:
    """A page of a new browser session. The test fails after an error or a violation of the policy."""
    context = await browser.new_context(viewport={"width": 1280, "height": 720}, locale="en-GB", color_scheme="light")
    opened = await context.new_page()
    opened.set_default_timeout(PATIENCE_MS)
    complaints: list[str] = []
    opened.on("pageerror", lambda error: complaints.append(f"uncaught: {error}"))
    opened.on("console", lambda message: complaints.extend(_complaint(message)))
    yield opened
    await context.close()
    assert complaints == []


def _complaint(message: ConsoleMessage) -> list[str]:
    if message.type in ("error", "warning") and not _OF_THE_NETWORK.search(message.text):
        return [f"{message.type}: {message.text}"]
    return []


@pytest.fixture
async def here() -> AsyncIterator[Site]:
    """The API of the first node of a cluster with several problems."""
    async with site(name="pve1", memory=await scene.cluster(scene.troubled()), found=scene.found()) as served:
        yield served


@pytest.fixture
async def cluster_page(here: Site, page: Page) -> Page:
    """The cluster page for an auditor."""
    await signed_in(page, here)
    return page


@pytest.fixture
async def morning(page: Page) -> AsyncIterator[Site]:
    """A cluster after a bad night. For the browser it is between 07:00 and 08:00."""
    now = int(time.time())
    devtools = await page.context.new_cdp_session(page)
    zone = f"Etc/GMT{(time.gmtime(now).tm_hour + 5) % 24 - 12:+d}"
    await devtools.send("Emulation.setTimezoneOverride", {"timezoneId": zone})
    await page.set_viewport_size({"width": 1366, "height": 768})
    midnight = now - now % 3600 - 7 * 3600
    with tempfile.TemporaryDirectory() as directory:
        with outages.opened(Path(directory)) as file:
            sent = file.write(lambda db: outages.night(db, midnight, now))
        memory = await scene.cluster({node: scene.Speech(scene.HEALTHY) for node in outages.NODES})
        async with site(name="pve1", memory=memory, directory=Path(directory)) as served:
            await deliveries.add(served.store, sent, None, Record(), now)
            yield served


@pytest.fixture
async def demo(tmp_path: Path, request: pytest.FixtureRequest) -> AsyncIterator[Running]:
    """A demo, started by its command. A test can have a fixture `san_file` with another topology.

    It is bare, unless the module of the test sets `DEMO_OPTIONS`.
    """
    topology = request.getfixturevalue("san_file") if "san_file" in request.fixturenames else "demo"
    options = "--directory", str(tmp_path / "lab"), "--topology", topology
    options += getattr(request.module, "DEMO_OPTIONS", ("--bare",))
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-m", "pathfleet", "demo", *options, stdout=asyncio.subprocess.PIPE
    )
    assert process.stdout is not None
    try:
        async with asyncio.timeout(SOON_SECONDS):
            output = (await process.stdout.readuntil(b"curl")).decode()
        found = re.search(r"http\S+#/\?once=\S+", output)
        assert found is not None, output
        await _until_all_respond(output, tmp_path / "lab")
        yield Running(found[0])
    finally:
        process.terminate()
        async with asyncio.timeout(SOON_SECONDS):
            await process.communicate()


async def _until_all_respond(welcome, directory):
    """Wait until the first host reaches each API. Hosts accept each other about a second after their first reports."""
    api = re.search(r"http://[^/]+", welcome)[0] + "/api2/json"
    token = re.search(r"DEMO_TOKEN=(\S+)", welcome)[1]
    hosts = [file.stem for file in directory.glob("*.toml") if tomllib.loads(file.read_text())["api-listen"]]
    async with httpx2.AsyncClient(
        base_url=api, headers={"Authorization": f"Bearer {token}"}, trust_env=False
    ) as client:
        for host in hosts:
            ask = partial(client.get, f"/nodes/{host}/multipath/expected")
            await until(ask, lambda reply: reply.is_success, seconds=SOON_SECONDS, ignoring=httpx2.TransportError)
