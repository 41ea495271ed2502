"""The past of a plain demo in the web UI."""

import pytest
from playwright.async_api import expect

from tests.ui.pages import picture
from tests.ui.running_demo import SOON_MS, opened

DEMO_OPTIONS = ()


@pytest.mark.long
async def test_the_history_and_the_charts_are_marked_as_simulated(page, demo):
    await opened(page, demo)
    await page.evaluate("location.hash = '#/cluster'")
    await expect(page.get_by_role("region", name="Last 7 days")).to_contain_text("Ended: (simulated) pve3 has lost")
    await page.evaluate("location.hash = '#/history?range=7d'")
    await page.get_by_role("button", name="(simulated) pve3 has lost").first.click()
    await expect(page.get_by_role("complementary")).to_contain_text("on-call")
    await picture(page, "demo-history")
    await page.evaluate("location.hash = '#/nodes/pve3'")
    charts = page.get_by_role("region", name="I/O performance")
    await expect(charts).to_contain_text("Simulated samples", timeout=SOON_MS)
    await charts.get_by_role("combobox").first.select_option("day")
    await expect(charts).to_contain_text("host2 lost all paths")
    await expect(charts.get_by_role("columnheader").last).to_have_text("Relative latency", timeout=SOON_MS)
    await charts.scroll_into_view_if_needed()
    await picture(page, "demo-charts")
    await page.set_viewport_size({"width": 390, "height": 844})
    await expect(charts.get_by_text("Simulated samples")).to_be_visible()
