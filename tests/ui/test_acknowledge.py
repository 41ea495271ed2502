"""The dialog that acknowledges or decommissions a dead controller, on a real demo."""

import asyncio
from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from tests.cli.commands import run
from tests.ui.pages import accessible, open_problems, picture
from tests.ui.running_demo import SOON_MS, Running, all_are


@pytest.mark.long
async def test_only_decommissioning_makes_luns_optimal(page: Page, demo: Running, tmp_path: Path) -> None:
    await page.goto(demo.link)
    await all_are(page, "optimal")
    settings = tmp_path / "lab/pve1.toml"
    ran = await asyncio.to_thread(run, "--config", str(settings), "lab", "break", "array1-ct1", "--fault", "logout")
    assert ran.code == 0, ran
    await all_are(page, "degraded")

    dialog, navigation = page.get_by_role("dialog"), page.get_by_role("navigation")
    begin = page.get_by_role("button", name="Acknowledge…: Controller")
    await begin.click(timeout=SOON_MS)
    await expect(dialog.get_by_role("radio", name="Acknowledge")).to_be_checked()
    await accessible(page)
    await picture(page, "acknowledge")
    await dialog.get_by_role("button", name="Acknowledge problem").click()
    await expect(dialog).to_have_count(0, timeout=SOON_MS)
    await all_are(page, "degraded")
    await navigation.get_by_role("link", name="Fabric").click()
    await expect(page.get_by_role("main")).to_contain_text("is down")
    await picture(page, "acknowledged-fabric")

    await open_problems(page)
    await page.get_by_role("button", name="Undo: Controller").click()
    await page.get_by_role("dialog").get_by_role("button", name="Undo").click()
    await begin.click()
    await dialog.get_by_role("radio", name="Decommission").check()
    await expect(dialog).to_contain_text("Expect 2 paths instead of 4")
    await expect(dialog.get_by_label("Last day")).to_have_count(0)
    await picture(page, "decommission")
    await dialog.get_by_role("button", name="Decommission for good").click()
    await expect(dialog).to_have_count(0, timeout=SOON_MS)
    await navigation.get_by_role("link").first.click()
    await all_are(page, "optimal")
