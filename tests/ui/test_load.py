"""The pages of a guest and a LUN in a running demo: where the time goes, and the charts."""

import re
import time

import pytest
from playwright.async_api import expect

from pathfleet.features.load.agent.recorder import NAME
from pathfleet.features.load.agent.sample_file import write_file
from pathfleet.features.load.core.flows import Flow, Io
from pathfleet.features.load.core.rings import LoadRings, Point
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from pathfleet.lab.site.samples import past_of_luns
from tests.lab.demos import ALIASED
from tests.ui.pages import accessible, accessible_in_both_themes, fits, picture

LAPTOP = {"width": 1366, "height": 768}


def prepared(tmp_path, monkeypatch):
    monkeypatch.setattr("pathfleet.agent.report.loop.FIRST_SAMPLES_SECONDS", ())
    monkeypatch.setattr("pathfleet.agent.report.loop.INTERVAL", 0.4)
    return Demo.prepared(san_file.load(ALIASED), tmp_path)


@pytest.mark.long
async def test_a_slow_guest_leads_to_its_lun_and_its_noisy_neighbor(page, tmp_path, monkeypatch):
    demo = prepared(tmp_path, monkeypatch)
    for host in demo.san.nodes:
        write_file(tmp_path / host / NAME, past_of_luns(demo.san, host, int(time.time())).content())
    monkeypatch.setattr("pathfleet.features.load.core.slow_watch.LASTING_SECONDS", 1)
    monkeypatch.setattr("pathfleet.features.load.agent.slow_publisher.ROUND_SECONDS", 1)
    monkeypatch.setattr("pathfleet.features.load.core.slow_watch.ROUND_SECONDS", 1)
    monkeypatch.setattr("pathfleet.features.history.agent.slow_times._STEP_SECONDS", 1)
    inflict(demo.san, "noisy", "vm1", "pve1")
    await page.set_viewport_size(LAPTOP)
    async with demo.running():
        await page.goto(f"{demo.address('pve1')}/#/guests?once={demo.link.secret}")
        await page.get_by_role("link", name="VM 102").click()
        answer = page.get_by_role("group", name="Where the time goes")
        await expect(answer).to_contain_text(re.compile(r"Slow LUN.*comes from VM 101 \(web\) on pve1"))
        await expect(page.get_by_role("list", name="Paths")).to_contain_text(re.compile(r"data\s+optimal\s+4/4"))
        await expect(page.get_by_text("Simulated samples")).to_be_visible()
        await expect(page.get_by_role("slider", name="Throughput")).to_be_in_viewport(ratio=1)
        await expect(page.get_by_role("table", name="Other guests").get_by_role("rowheader")).to_have_text(
            ["VM 101 (web)"]
        )
        slow_times = page.get_by_role("table", name="Slow times")  # the page reads them every 30 s
        await expect(slow_times).to_contain_text("from VM 101 (web) on pve1", timeout=100_000)
        await expect(page.get_by_text("the charts show the sum and the mean of all 2 disks")).to_be_visible()
        await accessible_in_both_themes(page)
        await picture(page, "guest-slow")

        await page.get_by_role("table", name="Disks").get_by_role("link", name="data").click()
        guests = page.get_by_role("table", name="Guests", exact=True).get_by_role("rowheader")
        await expect(guests).to_have_text(["VM 101 (web)", "VM 102 (mail)"])
        latency = page.get_by_role("slider", name="Latency")
        await expect(latency).to_be_in_viewport(ratio=1)
        await expect(latency).to_have_attribute("aria-valuetext", re.compile("most I/O on pve1.*Wait in host"))
        await page.get_by_label("Nodes shown").select_option("pve2")
        await expect(latency).to_have_attribute("aria-valuetext", re.compile("^(?!.*most I/O).*Wait in host"))
        await accessible(page)
        await page.set_viewport_size({"width": 390, "height": 800})
        await fits(page)

        inflict(demo.san, "agent", "pve2")
        await guests.get_by_role("link", name="VM 102").click()
        await expect(answer).to_contain_text(re.compile("Unknown.*Cannot tell"))
        await expect(page.get_by_text("The samples of pve2 are missing")).to_be_visible()
        await fits(page)


async def test_the_charts_of_a_migrated_guest_share_their_cursor_and_zoom(page, tmp_path, monkeypatch):
    demo, now = prepared(tmp_path, monkeypatch), int(time.time())
    for host, start, end, milliseconds in (("pve2", -4000, -2400, 7.5), ("pve1", -1200, 0, 2.5)):
        rings, io = LoadRings(), Io(read=Flow(5000, 500, 2e6, 500 * milliseconds / 1000))
        for at in range(now + start, now + end, 10):
            rings.add(at, {("guest", "101"): Point(io, io)})
        write_file(tmp_path / host / NAME, rings.content())
    async with demo.running():
        await page.goto(f"{demo.address('pve1')}/#/guests?once={demo.link.secret}")
        await page.get_by_role("link", name="VM 101").click()
        await expect(page.get_by_text("Its I/O moved from pve2 to pve1")).to_be_visible()
        latency, iops = (page.get_by_role("slider", name=name) for name in ("Latency", "IOPS"))
        await expect(latency.locator("canvas")).to_be_visible()
        box = await latency.bounding_box()

        async def point_at(share):
            await page.mouse.move(box["x"] + share * box["width"], box["y"] + 50)

        async def reads(chart, text):
            await expect(chart).to_have_attribute("aria-valuetext", re.compile(text))

        await point_at(0.5)
        await reads(iops, "Read: no sample")
        await point_at(0.1)
        await reads(latency, "on pve2; Read: 7.50 ms; Write: too few requests")
        await reads(iops, "on pve2; Read: 500; Write: 0")

        await page.mouse.down()
        await point_at(0.25)
        await page.mouse.up()
        await point_at(0.9)
        await reads(latency, "on pve2; Read: 7.50 ms")
        await latency.press("0")
        await point_at(0.8)
        await reads(latency, "on pve1; Read: 2.50 ms")

        for _ in range(2):
            await latency.press("+")
        await point_at(0.2)
        await reads(latency, "on pve1")
        await latency.press("Home")
        await reads(iops, "on pve2")
        await page.get_by_role("button", name="Reset zoom").click()
        await expect(page.get_by_role("button", name="Zoom out")).to_be_disabled()

        await page.evaluate("location.hash = '#/guests/<b>nobody'")
        await expect(page.get_by_text("No known guest is called <b>nobody now.")).to_be_visible()
