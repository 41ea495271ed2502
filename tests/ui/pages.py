"""Open pages of the web UI, check them, and take pictures."""

from __future__ import annotations

import os
import re
import shutil
from pathlib import Path

from axe_playwright_python.async_playwright import Axe
from axe_playwright_python.base import AxeResults
from playwright.async_api import Locator, Page, Request, expect

from pathfleet.cluster.store.tokens import Role
from tests.api.site import Site

CHROMIUM = shutil.which("chromium-headless-shell") or shutil.which("chromium")
#: The addresses of all pages.
PAGES = (
    "cluster",
    "problems",
    "settings",
    "history",
    "report",
    "fabric",
    "configuration",
    "nodes",
    "luns",
    "guests",
    "storage",
    "start",
)
#: Screenshots for people, not in git.
PICTURES = Path(__file__).parent / "pictures"
_VIOLATIONS = "where => axe.run(where, {resultTypes: ['violations']}).then(found => found.violations)"


async def signed_in(page: Page, here: Site, at: str = "", *, token: str | None = None) -> None:
    """Open a page by its hash, and sign in as an auditor or with another token."""
    await page.goto(f"{here.url}/{at}")
    await page.get_by_label("Token").fill(token or here.tokens[Role.AUDITOR])
    await page.get_by_role("button", name="Sign in").click()
    await page.get_by_text("Live", exact=True).wait_for()


async def accept_certificate(page: Page) -> None:
    """Trust a self-signed certificate, as an admin does who has compared its fingerprint."""
    devtools = await page.context.new_cdp_session(page)
    await devtools.send("Security.setIgnoreCertificateErrors", {"ignore": True})


async def go(page: Page, *tabs: str) -> None:
    """Click these tabs of the header in turn."""
    for tab in tabs:
        await page.get_by_role("navigation", name="Pages").get_by_role("link", name=tab).click()


async def open_problems(page: Page) -> None:
    """Go to the list of all problems by its links."""
    await go(page, "Cluster")
    await page.get_by_role("link", name="All problems").click()


async def cancel_dialog(page: Page) -> None:
    """Press Escape, and wait until the page has noticed it. Until the browser's later event, no dialog opens again."""
    await page.keyboard.press("Escape")
    await expect(page.locator("dialog > *")).to_have_count(0)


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


def plan(page: Page, part: str) -> Locator:
    """Return a list of the plan in the open dialog: Effects, Warnings, Dangers or Not checked."""
    return page.get_by_role("dialog").get_by_role("list", name=part)


def is_change(request: Request) -> bool:
    """Return whether a request makes a change, and does not only ask for its plan."""
    return request.method != "GET" and not re.search('dry-run(=|":)true', request.url + (request.post_data or ""))


async def submit(page, verb, *checked, **fields):
    await page.get_by_role("button", name=f"{verb}…").click()
    for label in checked:
        await page.get_by_role("dialog").get_by_label(label).check()
    for label, text in fields.items():
        await page.get_by_role("dialog").get_by_label(label).fill(text)
    await page.get_by_role("button", name=verb, exact=True).click()
    await expect(page.get_by_role("dialog")).to_have_count(0)
