"""Pictures of each page on three screens, light and dark, in tests/ui/pictures. Only `make screenshots` runs this."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from tests.ui.broken_san import LARGE
from tests.ui.pages import PAGES, PICTURES, fits
from tests.ui.running_demo import SOON_MS, Running, all_are, opened

DEMO_OPTIONS = ()
_DETAILS = ("fabric?view=table", "nodes/pve3", "guests/103", "luns/add", "search?name=sdc")
_SCREENS = {"desktop": (1920, 1080), "phone": (390, 844), "laptop": (1366, 768)}


@pytest.fixture(params=["small", "large"])
def san_file(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """The SAN of the demo, or 1,000 LUNs on 16 nodes."""
    if request.param == "small":
        return "demo"
    file = tmp_path / "large.toml"
    file.write_text(LARGE.replace('"node", count = 12', '"pve", count = 16').replace("count = 60", "count = 1000"))
    return str(file)


async def test_a_healthy_day_and_a_bad_night(page: Page, demo: Running, san_file: str) -> None:
    name = Path(san_file).stem
    panel = await opened(page, demo)
    await _visit_all(page, f"{name}-healthy")
    await page.get_by_role("link", name="Lab", exact=True).click()
    await panel.get_by_role("button", name="Break switch-a").click()
    await all_are(page, "degraded")
    await panel.get_by_text("HBA ports and NICs").click()
    await panel.get_by_role("button", name="Break pve3-hba1").click()
    await panel.get_by_role("button", name=re.compile(r"Break array1?-ct0$")).click()
    for harm in ("pve3 has no path", "on their last path"):
        await expect(page.get_by_role("region", name="Problems")).to_contain_text(harm, timeout=SOON_MS)
    await expect(page.get_by_role("gridcell", name=re.compile("degraded [234]"))).to_have_count(0, timeout=SOON_MS)
    await _visit_all(page, f"{name}-night")
    await page.get_by_role("button", name="Sign out").click()
    await page.get_by_label("Token").wait_for()
    await _save(page, "sign-in")


async def _visit_all(page: Page, scene: str) -> None:
    for address in (*PAGES, *_DETAILS):
        await page.goto(f"{page.url.partition('#')[0]}#/{address}")
        await _save(page, f"{scene}-{re.sub('[/?=]', '-', address)}")
        if address == "cluster":
            await page.locator("td.cell").first.click()
            await _save(page, f"{scene}-cell")
        elif address == "luns":
            await page.get_by_role("rowheader").get_by_role("link").first.click()
            await _save(page, f"{scene}-lun")
            await page.get_by_role("button", name="Show settings").click()
            await _save(page, f"{scene}-lun-settings")
        elif address == "fabric?view=table":
            await page.get_by_role("table").get_by_role("button", name="host2").first.click()
            await _save(page, f"{scene}-port")
        elif address == "nodes/pve3":
            await page.get_by_role("region", name="I/O performance").evaluate("charts => charts.scrollIntoView()")
            await _save(page, f"{scene}-charts")
        elif address == "settings":
            await _visit_forms(page, scene)


async def _visit_forms(page: Page, scene: str) -> None:
    await page.get_by_role("button", name="Add target…").click()
    for kind in ("mail", "webhook"):
        await page.get_by_role("radio", name=kind).check()
        await _save(page, f"{scene}-{kind}")
    await page.keyboard.press("Escape")


async def _save(page: Page, name: str) -> None:
    await page.mouse.move(0, 0)
    await page.get_by_role("main").focus()
    reading = page.get_by_text("Reading…").filter(visible=True)
    # These are read when they scroll into view.
    later = page.get_by_role("region", name="Effective settings").get_by_text("Reading…")
    await expect(reading.and_(page.locator(":not(.settings *)"))).to_have_count(0, timeout=SOON_MS)
    if name.endswith("settings"):
        await expect(later).to_have_count(0, timeout=SOON_MS)
    for screen, (width, height) in _SCREENS.items():
        await page.set_viewport_size({"width": width, "height": height})
        for scheme in ("dark", "light"):
            await page.emulate_media(color_scheme=scheme)
            await page.screenshot(path=PICTURES / "tour" / f"{name}-{screen}-{scheme}.png")
        await fits(page)
