"""The page Report."""

from __future__ import annotations

import re
import time
from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from tests.api.site import Site
from tests.ui.pages import accessible_in_both_themes, fits, picture, signed_in


@pytest.mark.usefixtures("node_far_away")
async def test_the_report_is_shown_downloaded_and_printed_alone(morning: Site, page: Page, tmp_path: Path) -> None:
    await signed_in(page, morning, "#/report")
    report = page.get_by_role("article")
    await expect(report.get_by_role("row").filter(has_text="Port hba1 of pve3 is down")).to_contain_text("no path")
    await expect(report.get_by_role("img", name="not recorded")).to_be_visible()
    await accessible_in_both_themes(page)
    await picture(page, "report")

    zone = await page.evaluate("Intl.DateTimeFormat().resolvedOptions().timeZone")
    await expect(page.get_by_text(f"Times are in the zone {zone}.")).to_have_count(2)
    yesterday = await page.evaluate("new Date(Date.now() - 86400_000).toLocaleDateString('sv')")
    title = report.get_by_role("heading", level=1)
    outage = report.get_by_role("row", name="VM 103 (wiki)").filter(has_text="%")
    await show(page, From=f"{yesterday} 23:45", To=f"{yesterday} 23:50")
    await expect(title).to_contain_text(re.compile(f"{yesterday} 23:45 .+ to {yesterday} 23:50"))
    await expect(outage).to_contain_text("120 s")  # it began at 23:48
    await show(page, From=yesterday, To=yesterday)
    await expect(title).to_contain_text(re.compile(f"{yesterday} 00:00 .+ to [-0-9]+ 00:00"))
    await expect(outage).to_contain_text("540 s")

    async with page.expect_download() as downloading:
        await page.get_by_role("button", name="Download report").click()
    download = await downloading.value
    assert re.fullmatch(r"pathfleet-report-SAN-2.+-to-2.+\.html", download.suggested_filename)
    await download.save_as(tmp_path / "report.html")
    saved = await page.context.new_page()
    await saved.goto((tmp_path / "report.html").as_uri())
    assert await saved.get_by_role("article").text_content() == await report.text_content()
    await saved.close()

    await page.emulate_media(media="print")
    await expect(page.get_by_role("navigation")).to_have_count(0)
    await expect(report).to_have_css("color", "rgb(0, 0, 0)")
    assert await page.evaluate("document.documentElement.scrollHeight") >= (await report.bounding_box())["height"]
    await page.emulate_media(media="screen")

    await page.set_viewport_size({"width": 390, "height": 800})
    await fits(page)
    assert await report.locator("section").evaluate_all("all => all.every(one => one.scrollWidth <= one.clientWidth)")
    await picture(page, "phone-report")

    unknown_zone = await morning.data("/cluster/multipath/report/page?zone=Asia/Gone&utc-offset=330")
    assert "Times are in the zone UTC+05:30." in unknown_zone["file"]

    await show(page, Component="nothing")
    await expect(page.get_by_text("Cannot make the report")).to_be_visible()
    await expect(report).to_have_count(0)
    await page.go_back()
    await expect(report).to_be_visible()
    await expect(page.get_by_label("Component")).to_have_value("")


@pytest.fixture
def node_far_away(monkeypatch):
    """No browser has the zone of the node."""
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "NODE-5:13")
        time.tzset()
        yield
    time.tzset()


async def show(page, **fields):
    for label, text in fields.items():
        await page.get_by_label(label, exact=True).fill(text)
    await page.get_by_role("button", name="Show report").click()
