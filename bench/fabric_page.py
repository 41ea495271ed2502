"""The fabric page of the web UI in Chromium with 64 nodes x 1,000 LUNs."""

from __future__ import annotations

import asyncio
import os
import random
import shutil
from collections.abc import Iterator, Mapping, Sequence

from playwright.async_api import CDPSession, Page, async_playwright

from bench.row import Row
from bench.unit import with_units
from pathfleet.cluster.access import Role
from pathfleet.lab import san_file
from pathfleet.lab.topology import Topology
from tests.api.site import site
from tests.core.fabric.san import Fault, San, published

_LOADS = 7
_MS = 1_000
_MANY = 20
#: Click the link, and return the milliseconds until the lines between the parts are on the screen.
_DRAWN = """
() => new Promise((resolve) => {
  const began = performance.now();
  const observer = new MutationObserver(() => {
    if (!document.querySelector(".picture > svg path")) return;
    observer.disconnect();
    requestAnimationFrame(() => requestAnimationFrame(() => resolve(performance.now() - began)));
  });
  observer.observe(document.body, { childList: true, subtree: true });
  document.querySelector("nav a[href*=fabric]").click();
})
"""


def rows() -> Iterator[Row]:
    """Measure with no fault, with a broken switch, and with many broken ports, which leave few nodes alike."""
    chromium = shutil.which("chromium-headless-shell") or shutil.which("chromium")
    if chromium is None:
        yield Row("the fabric page", skipped="chromium is not installed: tools/system_deps installs it")
        return
    san = san_file.load(san_file.ready()["large"])
    cases = {"healthy": (), "a broken switch": (Fault("break", "switch-a"),), f"{_MANY} broken ports": _many(san)}
    yield from asyncio.run(_measured(chromium, san, cases))


def _many(san: Topology) -> Sequence[Fault]:
    ports = [port.name for host in san.hosts for port in host.ports]
    return [Fault("break", name) for name in random.Random(1).sample(ports, _MANY)]


async def _measured(chromium: str, san: Topology, cases: Mapping[str, Sequence[Fault]]) -> list[Row]:
    arguments = ["--no-sandbox"] if os.geteuid() == 0 else []
    found = []
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium, args=arguments)
        for what, faults in cases.items():
            async with site(name=san.hosts[0].name, memory=await published(San(san, faults))) as here:
                page = await browser.new_page(viewport={"width": 1600, "height": 900})
                await page.goto(here.url)
                await page.get_by_label("Token").fill(here.tokens[Role.AUDITOR])
                await page.get_by_role("button", name="Sign in").click()
                found += await _drawn(page, what)
                await page.close()
        await browser.close()
    return found


async def _drawn(page: Page, what: str) -> list[Row]:
    """Measure until the picture is drawn, and the main thread's time for it, which other load does not affect."""
    chromium = await page.context.new_cdp_session(page)
    await chromium.send("Performance.enable", {"timeDomain": "threadTicks"})
    times, own = [], []
    for _ in range(_LOADS):
        await page.locator("td.cell").first.wait_for(timeout=30_000)
        began = await _busy(chromium)
        times.append(await page.evaluate(_DRAWN))
        own.append((await _busy(chromium) - began) * _MS)
        await page.go_back()
    times.sort()
    own.sort()
    middle = _LOADS // 2
    return [
        *with_units(Row(f"{what}: from the click to the drawn picture", times[0], times[middle], "ms"), at_most=7),
        Row(f"{what}: the page's own time for it", own[0], own[middle], "ms"),
    ]


async def _busy(chromium: CDPSession) -> float:
    metrics = (await chromium.send("Performance.getMetrics"))["metrics"]
    return next(float(metric["value"]) for metric in metrics if metric["name"] == "TaskDuration")
