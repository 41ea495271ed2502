"""The page Report."""

from __future__ import annotations

from pathlib import Path

from playwright.async_api import Page, expect

from tests.api.site import Site
from tests.ui.pages import accessible_in_both_themes, picture, signed_in


async def test_the_report_is_shown_downloaded_and_printed_alone(morning: Site, page: Page, tmp_path: Path) -> None:
    await signed_in(page, morning, "#/report")
    report = page.get_by_role("article")
    await expect(report.get_by_role("row").filter(has_text="Port hba1 of pve3 is down")).to_contain_text("no path")
    await expect(report.get_by_role("img", name="not recorded")).to_be_visible()
    await accessible_in_both_themes(page)
    await picture(page, "report")

    async with page.expect_download() as downloading:
        await page.get_by_role("button", name="Download report").click()
    await (await downloading.value).save_as(tmp_path / "report.html")
    saved = await page.context.new_page()
    await saved.goto((tmp_path / "report.html").as_uri())
    assert await saved.get_by_role("article").text_content() == await report.text_content()
    await saved.close()

    await page.emulate_media(media="print")
    await expect(page.get_by_role("navigation")).to_have_count(0)
    await expect(report).to_have_css("color", "rgb(0, 0, 0)")
    assert await page.evaluate("document.documentElement.scrollHeight") >= (await report.bounding_box())["height"]
    await page.emulate_media(media="screen")

    await page.get_by_label("Component").fill("nothing")
    await page.get_by_role("button", name="Show report").click()
    await expect(page.get_by_text("Cannot make the report")).to_be_visible()
    await expect(report).to_have_count(0)
