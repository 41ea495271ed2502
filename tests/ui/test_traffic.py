"""A slow or stalled port of a running demo in the commands, the metrics and the web UI."""

import re
import time

from playwright.async_api import expect

from pathfleet.core.report.notes import port_name
from pathfleet.core.traffic.rates import Rates
from pathfleet.features.load.agent.port_recorder import write_samples
from pathfleet.features.load.core.port_rings import Rings
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from tests.cli.commands import run_beside
from tests.lab.demos import ALIASED, running, until_all
from tests.patience import until
from tests.ui.pages import accessible, accessible_in_both_themes, fits, picture


async def test_a_slow_port_shows_everywhere(page, tmp_path, monkeypatch):
    monkeypatch.setattr("pathfleet.agent.report.loop.FIRST_SAMPLES_SECONDS", ())
    monkeypatch.setattr("pathfleet.agent.report.loop.INTERVAL", 0.4)
    async with running(tmp_path) as demo:

        async def command(*words):
            return await run_beside("--config", str(demo.settings_file("pve1")), *words)

        async def is_named():
            return "than its siblings for 1 minute, on 2 nodes" in (await command("causes")).out

        port = demo.san.fabric.through("array1-ct0-p0")[0].target.address
        inflict(demo.san, "lag", "array1-ct0-p0")
        await until(is_named)
        top = await command("top")
        assert top.code == 1
        assert re.match(rf"EXAMPLE ARRAY {port_name(port)} .* slow ", top.out.splitlines()[1]), top.out
        paths = (await command("top", "pve2", "--paths")).out.splitlines()[1:]
        assert [line.split()[0] for line in paths] == ["pve2"] * 12
        assert re.search(
            r"data, vm2 +pve1 and pve2 +pauses 5 s +fails after 36 s", (await command("top", "--stalls")).out
        )
        assert "pauses for up to about 5 s" in (await command("impact", port)).out
        assert "part-slow" in (await command("doctor")).out
        assert "nosuch" in (await command("top", "nosuch")).err

        address = demo.address("pve1")
        await page.goto(f"{address}/#/?once={demo.link.secret}")
        await page.get_by_role("link", name="Nodes").click()
        row = page.get_by_role("table", name="I/O").get_by_role("row", name=port_name(port))
        await expect(row).to_contain_text("slow")
        await page.locator("summary", has_text="data").click()
        await expect(page.locator("details[open]")).to_contain_text("I/O fails after 36 s")
        await accessible(page)
        await picture(page, "node-io")
        await row.get_by_role("link").click()
        await expect(page.get_by_role("region", name="I/O").get_by_role("slider")).to_have_count(3)
        await expect(page.get_by_role("complementary")).to_contain_text("slower than its siblings")
        await picture(page, "fabric-io")
        metrics = await page.evaluate("fetch('/api2/json/metrics').then((reply) => reply.text())")
        assert re.search(
            rf'pathfleet_port_requests_total{{direction="read",port="{port}",side="target"}} [1-9]', metrics
        )

        inflict(demo.san, "agent", "pve2")

        async def is_unknown():
            return "unknown: pve2" in (await command("top")).out

        await until(is_unknown)


async def test_a_stall_marks_its_port_and_nodes_in_the_picture(page, tmp_path, monkeypatch):
    monkeypatch.setattr("pathfleet.agent.report.loop.FIRST_SAMPLES_SECONDS", ())
    monkeypatch.setattr("pathfleet.agent.report.loop.INTERVAL", 0.4)
    monkeypatch.setattr("pathfleet.core.traffic.standstill.STALL_SECONDS", 0)
    monkeypatch.setattr("pathfleet.core.traffic.standstill._MARGIN", 0)
    async with running(tmp_path) as demo:
        inflict(demo.san, "drop", "array1-ct0-p0")
        await page.goto(f"{demo.address('pve1')}/#/?once={demo.link.secret}")
        await page.get_by_role("link", name="Fabric", exact=True).click()
        await expect(page.get_by_text("I/O is stalled", exact=True)).to_have_count(2)
        await expect(page.locator("svg path.cause")).to_have_count(1)


async def test_charts_show_the_latency_of_an_hba_before_it_failed(page, tmp_path, monkeypatch):
    monkeypatch.setattr("pathfleet.agent.report.loop.FIRST_SAMPLES_SECONDS", ())
    monkeypatch.setattr("pathfleet.agent.report.loop.INTERVAL", 0.4)
    monkeypatch.setattr("pathfleet.features.load.api.ports._NODES_LIMIT", 1)
    demo = Demo.prepared(san_file.load(ALIASED), tmp_path)
    nexus = demo.san.fabric.through("pve2-hba0")[0]
    rings, now = Rings(), int(time.time())
    for at in range(now - 4000, now, 10):
        rings.add(at, {(nexus.initiator.address, nexus.target.address): Rates(500, 2e6, 1e6, 7.5)})
    write_samples(tmp_path / "pve2", rings)
    async with demo.running():
        await until_all(demo, tmp_path, "optimal")
        inflict(demo.san, "break", "pve2-hba0")
        address = demo.address("pve1")
        await page.goto(f"{address}/#/?once={demo.link.secret}")
        await page.get_by_text("Live", exact=True).wait_for()
        samples = "fetch('/api2/json/nodes/pve2/multipath/io/history/hour').then((reply) => reply.text())"
        await until(lambda: page.evaluate(samples), lambda text: '"down"' in text)
        await page.goto(f"{address}/#/nodes/pve2")
        charts = page.get_by_role("region", name="I/O performance")
        outage = re.compile(r"host\d lost all paths around .*\s+Its last latency before that was \d")
        await expect(charts).to_contain_text(outage)
        await expect(charts.get_by_text("a port lost all paths")).to_be_visible()
        await expect(charts.get_by_text("all these ports lost all paths")).to_have_count(0)
        latency = charts.get_by_role("slider", name="Latency (ms)")
        await latency.press("Home")
        await latency.press("PageUp")
        await expect(latency).to_have_attribute("aria-valuetext", re.compile(r"host\d: 7.50 ms"))
        await accessible_in_both_themes(page)
        await charts.get_by_label("Time range").select_option("day")
        await expect(latency).to_have_attribute("aria-valuemax", "287")
        await latency.press("Home")
        await expect(charts.get_by_text("no sample")).to_have_count(6)

        await page.goto(f"{address}/#/fabric?part=host-port:pve2/{nexus.initiator.address}")
        await expect(page.get_by_role("complementary")).to_contain_text(outage)

        async def values_at_pointer():
            await latency.hover()  # a section that loads late can move the chart away from the pointer
            return await charts.get_by_role("listitem").locator(".number").all_inner_texts()

        await until(values_at_pointer, lambda values: values == ["7.50 ms", "500", "3.0 MB/s"])
        await page.set_viewport_size({"width": 390, "height": 800})
        await fits(page)

        await page.goto(f"{address}/#/fabric?part=array-port:{nexus.target.address}")
        await expect(charts).to_contain_text("choose a node")
        inflict(demo.san, "break", "pve2-hba1")
        await until(lambda: page.evaluate(samples), lambda text: text.count('"down"]') == text.count('"states"'))
        await page.goto(f"{address}/#/nodes/pve2")
        await expect(charts.get_by_text("all these ports lost all paths")).to_be_visible()
        await page.goto(f"{address}/#/cluster")
        inflict(demo.san, "agent", "pve2")
        await until(lambda: page.evaluate(samples), lambda text: '"ports"' not in text)
        await page.goto(f"{address}/#/nodes/pve2")
        await expect(charts).to_contain_text("The samples of pve2 are missing")
