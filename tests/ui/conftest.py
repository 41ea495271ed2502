"""The clusters that tests of the web UI look at."""

from __future__ import annotations

import asyncio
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
from playwright.async_api import Page

from pathfleet.cluster.alerts import deliveries
from pathfleet.core.alerts.record import Record
from tests.agent import outages
from tests.api.site import Site, site
from tests.patience import until
from tests.ui import scene
from tests.ui.chromium import anyio_backend, browser, page
from tests.ui.pages import signed_in
from tests.ui.running_demo import SOON_SECONDS, Running

__all__ = ["anyio_backend", "browser", "page"]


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
