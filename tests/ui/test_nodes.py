from __future__ import annotations

import asyncio
import re

from playwright.async_api import Page, Route, expect

from tests.api.site import Site, answer, site
from tests.core.fabric.san import Fault, stored
from tests.patience import until
from tests.replies import group, map_, path
from tests.ui import scene
from tests.ui.pages import accessible_in_both_themes, picture, signed_in


async def test_a_node_shows_its_maps_as_a_tree_with_problems_open(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/nodes/pve1")
    await expect(page.get_by_role("heading", name="Maps of pve1")).to_be_visible()
    row = page.get_by_role("row", name=re.compile("^sdd"))
    await expect(row).to_contain_text("i/o timeout")
    await expect(page.get_by_text("check the fabric for congestion and the load of the array")).to_be_visible()
    await expect(page.get_by_text("standby: usable after a failover").first).to_be_hidden()
    await page.get_by_text("Open all").click()
    await expect(page.get_by_text("standby: usable after a failover").first).to_be_visible()
    await picture(page, "node")


async def test_the_maps_are_read_again_after_an_event(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/nodes/pve1")
    await expect(page.get_by_role("row", name=re.compile("^sdd"))).to_be_visible()
    here.found = answer(map_(scene.wwid(0), group(path("sdx"), path("sdy"))))
    await scene.say(here.memory, "pve1", scene.Speech())
    await expect(page.get_by_text("1 map, as of")).to_be_visible()


async def test_events_wait_for_a_slow_read_of_the_maps(here: Site, page: Page) -> None:
    reads, released = [], asyncio.Event()

    async def hold(route: Route) -> None:
        reads.append(route)
        await released.wait()
        await route.continue_()

    await page.route("**/nodes/pve1/disks/multipath", hold)
    await signed_in(page, here, "#/nodes/pve1")
    paths = page.get_by_role("definition").filter(has_text=re.compile(r"^\d+ of \d+$"))
    before = await paths.inner_text()
    await scene.say(here.memory, "pve1", scene.Speech())
    await expect(paths).not_to_have_text(before)
    await page.evaluate("fetch('api2/json/access/session')")  # a second read would have begun before this one
    assert len(reads) == 1
    released.set()
    await until(lambda: len(reads) == 2)
    await expect(page.get_by_text("maps, as of")).to_be_visible()


async def test_an_unreachable_node_is_an_error_and_not_an_empty_list(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/nodes/pve2")
    await expect(page.get_by_role("alert").filter(has_text="Cannot read the maps of this node")).to_be_visible()
    await expect(page.get_by_text("has no maps")).to_have_count(0)


async def test_the_column_head_links_to_the_maps_of_the_node(cluster_page: Page) -> None:
    await cluster_page.get_by_role("link", name="pve1").click()
    await expect(cluster_page.get_by_role("heading", name="Maps of pve1")).to_be_visible()


async def test_it_is_accessible(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/nodes/pve1")
    await page.get_by_text("Open all").click()
    await expect(page.get_by_role("row", name=re.compile("^sdd"))).to_be_visible()
    await accessible_in_both_themes(page)


async def test_it_fits_a_phone_without_sideways_scrolling(here: Site, page: Page) -> None:
    await page.set_viewport_size({"width": 390, "height": 800})
    await signed_in(page, here, "#/nodes/pve1")
    await expect(page.get_by_role("row", name=re.compile("^sdd"))).to_be_visible()
    await picture(page, "phone-node")
    assert await page.evaluate("document.documentElement.scrollWidth") == 390


async def test_a_node_says_why_it_is_not_ready_for_guests(page: Page) -> None:
    async with site(name="pve1", memory=await stored(Fault("break", "pve2-hba0"))) as served:
        await signed_in(page, served, "#/nodes/pve1")
        readiness = page.get_by_role("region", name="Readiness")
        for node, verdict in [("pve2", "Not ready for guests"), ("pve1", "Ready for guests")] * 2:
            await page.get_by_role("navigation").get_by_role("link", name=re.compile(f"^{node}")).click()
            await expect(readiness).to_contain_text(verdict)
            await expect(readiness.get_by_role("listitem")).to_have_count(2 if node == "pve2" else 0)
            await picture(page, f"readiness-{node}")


async def test_missing_luns_of_a_node_are_named(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/nodes/pve2")
    await page.get_by_role("alert").filter(has_text="1 LUN is missing").get_by_role("link", name="vm-prod-01").click()
    await expect(page.get_by_role("region", name="Paths")).to_contain_text("expected by storage vg-prod")
