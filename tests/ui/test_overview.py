"""The first screen, the health of nodes, and what all pages share."""

from __future__ import annotations

import re

import pytest
from playwright.async_api import Page, expect

from pathfleet.cluster.store.tokens import Role
from tests.api.site import Site, answer, site
from tests.core.fabric.san import TOPOLOGIES, Fault
from tests.fakes import add_route
from tests.replies import group, map_, path
from tests.truth.with_guest import with_guest
from tests.ui import scene
from tests.ui.broken_san import broken, causes
from tests.ui.pages import PAGES, accessible_in_both_themes, fits, signed_in

_IS_GREEN = """mark => {
    const [red, green, blue] = getComputedStyle(mark).color.match(/\\d+/g).map(Number);
    return green > red && green > blue;
}"""


async def test_the_first_screen_names_guests_and_the_health_of_each_node(page: Page) -> None:
    await page.set_viewport_size({"width": 1366, "height": 768})
    async with site(
        name="pve1", memory=await with_guest(Fault("break", "switch-a"), Fault("break", "pve3-hba1"))
    ) as here:
        await signed_in(page, here)
        for node, state in (("pve3", "failed"), ("pve1", "degraded")):
            head = page.get_by_role("columnheader", name=node)
            await expect(head).to_contain_text(state)
            await expect(head.locator(f"svg.{state}")).to_be_visible()
        await expect(page.get_by_role("grid").get_by_role("rowheader").nth(4)).to_be_in_viewport()
        switch, cable = (causes(page).get_by_role("listitem").nth(place) for place in (0, 1))
        await expect(switch).to_contain_text("VM 103")
        await expect(causes(page).get_by_text("pve3 has no path")).to_have_count(1)
        await expect(causes(page).get_by_text("Adds to the outage of")).to_have_count(1)
        await expect(cable).not_to_contain_text("VM 103")
        await expect(page.get_by_role("gridcell", name="VM 103 (wiki)")).to_have_count(1)
        await expect(page.get_by_role("grid")).not_to_contain_text("*")
        guests = page.get_by_role("region", name="Affected guests")
        await expect(guests).to_contain_text(re.compile(r"fewer paths\s*VM 103"))
        await accessible_in_both_themes(page)
        await guests.get_by_role("link", name="VM 103 (wiki)").press("Enter")
        await expect(page.get_by_text("VM 103 (wiki) is started on pve1: degraded")).to_be_visible()


async def test_two_faults_with_the_same_impact_state_it_once(page: Page) -> None:
    memory = await with_guest(Fault("break", "switch-a"), Fault("break", "array1-ct0"))
    async with site(name="pve1", memory=memory) as here:
        await signed_in(page, here)
        await expect(causes(page).get_by_text("on their last path")).to_have_count(1)
        await expect(causes(page).get_by_text("Adds to the impact of: Switch 1")).to_have_count(1)
        await causes(page).get_by_role("button", name=re.compile("^Target port")).click()
        await expect(causes(page).get_by_role("group").filter(has_text="on their last path")).to_have_count(2)


@pytest.mark.long
async def test_green_needs_evidence(page: Page) -> None:
    healthy = scene.Speech(digest=None)
    green = page.locator("svg.optimal, td.optimal")
    async with site(name="pve1", memory=await scene.cluster({"pve1": healthy, "pve2": healthy})) as here:
        await add_route(here.store)
        await signed_in(page, here)
        await expect(causes(page).get_by_role("definition")).to_contain_text(["2 of 2", "12 of 12", "96 of 96"])
        assert await causes(page).locator(green).evaluate(_IS_GREEN)
        await accessible_in_both_themes(page)
        for speech in (scene.Speech(digest=None, ago=3600), scene.Speech(digest=None, error="refused")):
            for said, marks in ((speech, 0), (healthy, 1)):
                await scene.say(here.memory, "pve2", said)
                await expect(causes(page).locator(green)).to_have_count(marks)
                await expect(page.get_by_role("columnheader", name="pve2").locator(green)).to_have_count(marks)
    await expect(causes(page)).to_contain_text("unknown without a connection")
    await expect(causes(page).get_by_role("definition")).to_have_text(["unknown"] * 4)
    assert not await green.evaluate_all(f"marks => marks.some({_IS_GREEN})")


async def test_an_open_window_leads_to_its_job(page: Page) -> None:
    async with broken(TOPOLOGIES["demo"]) as here:
        async with here.connected(Role.ADMIN) as admin:
            body = {"components": ["switch:A/1"], "seconds": 600, "reason": "firmware", "force": True}
            (await admin.post("/cluster/multipath/maintenance", json=body)).raise_for_status()
        await signed_in(page, here)
        await expect(causes(page).get_by_role("heading")).to_have_text("Maintenance is in progress")
        await accessible_in_both_themes(page)
        await causes(page).get_by_role("link", name="Open job").click()
        await expect(page.get_by_role("region", name="Maintenance of")).to_contain_text("firmware")


async def test_a_node_lists_some_of_many_maps_and_finds_the_others(page: Page, here: Site) -> None:
    here.found = answer(*(map_(f"36{lun:031}", group(path(f"sd{lun}")), name=f"lun{lun:03}") for lun in range(140)))
    await signed_in(page, here, f"#/nodes/pve1?map=36{139:031}")
    maps = page.get_by_role("region", name="Maps of pve1")
    await expect(maps.locator("summary")).to_have_count(20)
    await expect(maps.locator("table")).to_contain_text("sd139")
    await maps.get_by_role("button", name="Show 100 more").click()
    await expect(maps.locator("summary")).to_have_count(120)
    await maps.get_by_role("searchbox").fill("lun138")
    await maps.locator("summary").click()
    here.found = answer(map_(f"36{138:031}", group(path("sdx")), name="lun138"))
    await maps.get_by_role("button", name="Refresh").click()
    await expect(maps.get_by_role("row", name="sdx")).to_be_visible()


async def test_no_page_scrolls_sideways_on_a_phone(page: Page, here: Site) -> None:
    await page.set_viewport_size({"width": 360, "height": 800})
    await page.route("**/history/outages*", lambda route: route.fulfill(status=503, json={"message": "/long" * 30}))
    await signed_in(page, here, token=here.tokens[Role.ADMIN])
    for address in PAGES:
        await page.goto(f"{here.url}/#/{address}")
        await expect(page.get_by_text("Reading…").filter(visible=True)).to_have_count(0)
        await fits(page)
