"""The pictures of the README and the tour. Only `make screenshots` runs this, because it writes docs/images."""

from __future__ import annotations

import re
from pathlib import Path

from playwright.async_api import Page, expect

from tests.cli.commands import run_beside
from tests.ui.running_demo import SOON_MS, Running, all_are, opened

IMAGES = Path(__file__).parents[2] / "docs" / "images"
DEMO_OPTIONS = ()


async def test_a_switch_and_then_a_host_port_fail(page: Page, demo: Running) -> None:
    await page.set_viewport_size({"width": 1366, "height": 768})
    panel = await opened(page, demo)
    await panel.get_by_role("button", name="Break switch-a").click()
    await all_are(page, "degraded")
    await expect(page.get_by_role("gridcell", name="3/4")).to_have_count(0, timeout=SOON_MS)
    await page.get_by_role("button", name="Dismiss").click()
    await page.get_by_role("link", name="Fabric").click()
    await expect(page.get_by_label("What is broken")).to_contain_text("Switch 1 of fabric A is down", timeout=SOON_MS)
    await save(page, "fabric")
    await page.get_by_role("link", name="Lab").click()
    await panel.get_by_text("HBA ports and NICs").click()
    await panel.get_by_role("button", name="Break pve3-hba1").click()
    await expect(page.get_by_role("button", name=re.compile("^pve. host.*: link is down"))).to_be_visible(
        timeout=SOON_MS
    )
    await expect(page.get_by_role("gridcell", name="failed 0/4")).to_have_count(11, timeout=SOON_MS)
    await page.get_by_role("link", name="Cluster", exact=True).click()
    await page.reload()
    await expect(page.get_by_role("region", name="Last 7 days")).to_contain_text("(simulated)")
    await expect(page.get_by_role("gridcell", name="failed 0/4")).to_have_count(11)
    await save(page, "cluster")
    await page.get_by_role("gridcell", name="failed 0/4").first.click()
    await expect(page.get_by_role("table", name="Paths on pve3")).to_contain_text("down")
    await expect(page.get_by_role("slider", name="Latency").locator("canvas")).to_be_visible()
    await expect(page.get_by_role("group", name="Where the time goes")).to_contain_text("Stalled", timeout=SOON_MS)
    await save(page, "lun")
    await page.get_by_role("link", name="Nodes", exact=True).click()
    await expect(page.get_by_role("table", name="HBAs and NICs")).to_contain_text("host2")
    await save(page, "node")


async def test_the_morning_after(page: Page, demo: Running) -> None:
    await page.set_viewport_size({"width": 1366, "height": 768})
    await opened(page, demo)
    await page.get_by_role("button", name="Dismiss").click()
    await page.get_by_role("link", name="Cluster", exact=True).click()
    await page.get_by_role("region", name="Last 7 days").get_by_role("link", name="lost all its").click()
    await expect(page.get_by_role("complementary")).to_contain_text("on-call")
    await expect(page.get_by_text("not in this list yet")).to_have_count(0, timeout=SOON_MS)
    await save(page, "history")
    await page.set_viewport_size({"width": 1366, "height": 1000})
    await page.evaluate("location.hash = '#/nodes/pve3'")
    charts = page.get_by_role("region", name="I/O performance")
    await charts.get_by_role("combobox").first.select_option("day")
    await expect(charts).to_contain_text("host2 lost all paths")
    latency = charts.get_by_role("slider", name="Latency (ms)")
    await expect(latency).to_have_attribute("aria-valuemax", "287")
    for _ in range(287):  # back to the outage, around which the charts then zoom
        if "no path" in await latency.get_attribute("aria-valuetext"):
            break
        await latency.press("ArrowLeft")
    await charts.get_by_role("button", name="Zoom in").click(click_count=2)
    await charts.scroll_into_view_if_needed()
    await page.mouse.move(0, 0)
    await expect(charts.locator("canvas")).to_have_count(3)
    await charts.screenshot(path=IMAGES / "charts.png")


async def test_a_neighbor_slows_a_guest(page: Page, demo: Running, tmp_path: Path) -> None:
    await page.set_viewport_size({"width": 1366, "height": 768})
    await opened(page, demo)
    await page.get_by_role("button", name="Dismiss").click()
    settings = str(tmp_path / "lab" / "pve1.toml")
    assert (await run_beside("--config", settings, "lab", "break", "vm1", "--fault", "noisy", "pve1")).code == 0
    await page.evaluate("location.hash = '#/guests/102'")
    latency = page.get_by_role("slider", name="Latency (ms)")
    await page.get_by_role("button", name="Zoom in").click(click_count=2)
    await expect(page.get_by_role("group", name="Where the time goes")).to_contain_text("VM 101", timeout=SOON_MS)
    for _ in range(4):  # each step waits for the next slow sample
        before = await latency.get_attribute("aria-valuetext")
        time = re.escape(before.partition(",")[0])
        next_sample = re.compile(rf"^(?!{time}).*Read: [2-9]\.")
        await expect(latency).to_have_attribute("aria-valuetext", next_sample, timeout=SOON_MS)
    await save(page, "guest")


async def save(page: Page, name: str) -> None:
    """Write a picture of the page, without pointer and focus."""
    await page.mouse.move(0, 0)
    await page.get_by_role("main").focus()
    await page.screenshot(path=IMAGES / f"{name}.png")
