"""The pictures of the README, from a real demo. Only `make screenshots` runs this, because it writes docs/images."""

from __future__ import annotations

import re
from pathlib import Path

from playwright.async_api import Page, expect

from tests.ui.conftest import picture
from tests.ui.test_lab import SOON_MS, Running, all_are, demo, opened

__all__ = ["demo"]
IMAGES = Path(__file__).parents[2] / "docs" / "images"


async def test_a_switch_and_then_a_host_port_fail(page: Page, demo: Running) -> None:
    panel = await opened(page, demo)
    await page.get_by_role("link", name="First steps").click()
    await expect(page.get_by_role("list", name="Files of the nodes")).not_to_contain_text("Reading")
    await picture(page, "demo-start")
    await page.get_by_role("link", name="Lab").click()
    await panel.get_by_role("button", name="Break switch-a").click()
    await all_are(page, "degraded")
    await expect(page.get_by_role("gridcell", name="3/4")).to_have_count(0, timeout=SOON_MS)
    await page.get_by_role("button", name="Dismiss").click()
    await page.get_by_role("link", name="Fabric").click()
    await expect(page.get_by_label("What is broken")).to_contain_text("Switch 1 of fabric A is down", timeout=SOON_MS)
    await save(page, "fabric", 420)
    await page.get_by_role("link", name="Lab").click()
    await panel.get_by_text("Host ports").click()
    await panel.get_by_role("button", name="Break pve3-hba1").click()
    await expect(page.get_by_role("button", name=re.compile("^Host port .* is down"))).to_be_visible(timeout=SOON_MS)
    await expect(page.get_by_role("gridcell", name="failed 0/4")).to_have_count(11, timeout=SOON_MS)
    await page.get_by_role("link", name="Cluster", exact=True).click()
    await page.get_by_role("rowheader", name="vm-prod").click()
    await expect(page.get_by_role("table", name="Paths on pve3")).to_be_visible()
    await picture(page, "demo-lun")
    await page.get_by_role("link", name="Cluster", exact=True).click()
    await expect(page.get_by_role("complementary")).to_have_count(0)
    await expect(page.get_by_role("button", name=re.compile(r"\d changes? today"))).to_be_visible(timeout=SOON_MS)
    await save(page, "cluster", 630)


async def save(page: Page, name: str, height: int) -> None:
    """Write a picture of the top of the page, without pointer and focus."""
    await page.mouse.move(0, 0)
    await page.get_by_role("main").focus()
    await page.screenshot(path=IMAGES / f"{name}.png", clip={"x": 0, "y": 0, "width": 1280, "height": height})
