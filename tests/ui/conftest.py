"""Debian's Chromium, controlled by Playwright. Every error or warning in the browser's console fails the test."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

pytest.importorskip("playwright", reason="playwright is not installed: `uv sync`")
from axe_playwright_python.async_playwright import Axe
from axe_playwright_python.base import AxeResults
from playwright.async_api import Browser, ConsoleMessage, Page, async_playwright, expect

from pathfleet import web
from pathfleet.cluster.access import Role
from tests.api.site import Site, site
from tests.ui import scene

CHROMIUM = shutil.which("chromium-headless-shell") or shutil.which("chromium")
#: The deadline for a page on a busy machine.
PATIENCE_MS = 30_000
expect.set_options(timeout=PATIENCE_MS)
#: The addresses of all pages.
PAGES = ("cluster", "problems", "problems/alerts", "history", "fabric", "configuration", "nodes", "storage", "start")
#: Screenshots for people, not in git.
PICTURES = Path(__file__).parent / "pictures"
_VIOLATIONS = "where => axe.run(where, {resultTypes: ['violations']}).then(found => found.violations)"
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


async def signed_in(page: Page, here: Site, at: str = "", *, token: str | None = None) -> None:
    """Open a page by its hash, and sign in as an auditor or with another token."""
    await page.goto(f"{here.url}/{at}")
    await page.get_by_label("Token").fill(token or here.tokens[Role.AUDITOR])
    await page.get_by_role("button", name="Sign in").click()
    await page.get_by_text("Live", exact=True).wait_for()


async def accessible(page: Page) -> None:
    """Check the open dialog or else the page with axe, including colors."""
    if not await page.evaluate("'axe' in window"):
        await page.evaluate(Axe().axe_script)
    where = "dialog[open]" if await page.locator("dialog[open]").count() else "html"
    # Axe().run also transfers the details of each successful check, which takes longer than all checks.
    found = AxeResults({"violations": await page.evaluate(_VIOLATIONS, where)})
    assert found.violations_count == 0, found.generate_report()


async def accessible_in_both_themes(page: Page) -> None:
    """Check the page in its light and in its dark theme."""
    for scheme in ("light", "dark"):
        await page.emulate_media(color_scheme="dark" if scheme == "dark" else "light")
        await accessible(page)


async def fits(page: Page) -> None:
    """Check that neither the page nor its panel scrolls sideways. A table in them may."""
    frames = page.locator("html, main, .sections, aside")
    assert not any(await frames.evaluate_all("all => all.map(one => one.scrollWidth > one.clientWidth)")), page.url


async def picture(page: Page, name: str) -> None:
    """Save a screenshot in `make screenshots`."""
    await page.mouse.move(0, 0)
    if os.environ.get("PATHFLEET_SCREENSHOTS"):
        PICTURES.mkdir(exist_ok=True)
        await page.screenshot(path=PICTURES / f"{name}.png")
