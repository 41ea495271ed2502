"""The fabric page: what broke, and whether a part can be taken out, by mouse, keyboard, table and phone."""

from __future__ import annotations

import json
import re
import time
from collections.abc import AsyncIterator

import pytest
from playwright.async_api import Page, expect

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.report import users
from pathfleet.core.report.fabric import KEY
from pathfleet.lab.fabric import san_file
from tests.api.site import Site, site
from tests.core.fabric.san import TOPOLOGIES, Fault, San, published, stored, topology
from tests.fakes import MemoryStore
from tests.ui.pages import accessible_in_both_themes, fits, picture, signed_in


@pytest.fixture
async def broken() -> AsyncIterator[Site]:
    """A cluster in which one of two switches is down."""
    async with site(name="pve1", memory=await stored(Fault("break", "switch-a"))) as served:
        yield served


async def test_a_switch_that_is_down_makes_the_other_one_indispensable(broken: Site, page: Page) -> None:
    await signed_in(page, broken, "#/fabric")
    panel = page.get_by_label("Selected components")
    await expect(page.get_by_label("What is broken")).to_contain_text("Switch 1 of fabric A is down")
    await picture(page, "fabric")
    await page.get_by_role("button", name="Switch 2 of fabric B, healthy").click()
    await expect(panel).to_contain_text("LUNs would lose their last path")
    await panel.get_by_role("button", name="Switch 1 of fabric A").click()
    await expect(panel).to_contain_text("12 LUNs on 4 nodes run on half their paths")
    await page.keyboard.press("Escape")
    await expect(page.get_by_role("heading", name="What is broken")).to_be_visible()


async def test_ports_of_a_silent_node_do_not_look_healthy(page: Page) -> None:
    san = San(topology("demo"))
    memory = await published(san)
    async with MemoryStore("pve3", memory) as store:
        for key, value in san.values("pve3", int(time.time()) - 3600).items():
            await store.put(key, value)
    async with site(name="pve1", memory=memory) as served:
        await signed_in(page, served, "#/fabric")
        ports = page.get_by_role("listitem").filter(
            has=page.get_by_role("button", name="pve3, no report, unknown", exact=True)
        )
        await expect(ports.get_by_role("listitem").locator("svg")).to_have_count(2)
        healthy = page.get_by_role("listitem").filter(
            has=page.get_by_role("button", name="pve2, 4/4 paths, healthy", exact=True)
        )
        await expect(healthy).to_be_visible()
        await expect(healthy.get_by_role("listitem").locator("svg")).to_have_count(0)
        await picture(page, "fabric-silent")


async def test_a_port_that_comes_and_goes_is_no_spare_until_it_is_replaced(page: Page) -> None:
    san, now = San(topology("demo")), int(time.time())
    memory = await published(san)
    value = json.loads(san.values("pve2", now)[KEY])
    over = [place for place, nexus in enumerate(value["nexuses"]) if value["initiators"][nexus[0]]["switch"] == 1]
    outages = [{"over": over, "start": now - ago, "end": now - ago + 5, "unlinked": True} for ago in (90, 60, 30)]
    async with MemoryStore("pve2", memory) as store:
        await store.put(KEY, json.dumps(value | {"watched": 0, "outages": outages}).encode())
    async with site(name="pve1", memory=memory) as served:
        await signed_in(page, served, "#/fabric?part=switch:B/2", token=served.tokens[Role.OPERATOR])
        panel = page.get_by_label("Selected components")
        await expect(panel).to_contain_text("only flapping or faulty paths left")
        await panel.get_by_role("button", name=re.compile(r"^pve\d host\d \(fabric")).click()
        await expect(panel).to_contain_text("Yes, without redundancy")
        await picture(page, "fabric-unsteady")
        await panel.get_by_role("button", name="Mark as replaced").click()
        await page.get_by_role("dialog").get_by_role("button", name="Mark as replaced").click()
        await expect(panel.get_by_role("button", name="Mark as replaced")).to_have_count(0)
        await page.get_by_label("Node, port, switch or array").fill("SWITCH:b/2 ")
        await page.keyboard.press("Enter")
        await expect(panel.get_by_role("heading", name="Switch 2 of fabric B")).to_be_visible()
        await expect(panel).to_contain_text("Yes, without redundancy")


async def test_equal_nodes_share_one_box(page: Page) -> None:
    san = San(san_file.load(TOPOLOGIES["nvme"].replace("nvme-tcp", "fc").replace("count = 4", "count = 16")))
    async with site(name="node1", memory=await published(san)) as served:
        await signed_in(page, served, "#/fabric")
        await expect(page.get_by_text("16 ports", exact=True)).to_have_count(2)


async def test_arrow_keys_lead_through_the_parts(broken: Site, page: Page) -> None:
    await signed_in(page, broken, "#/fabric")
    await page.get_by_role("button", name="pve1, 2/4 paths, degraded").focus()
    for key in ("ArrowDown", "ArrowRight", "ArrowRight"):
        await page.keyboard.press(key)
    await expect(page.get_by_role("button", name="Switch 1 of fabric A, down")).to_be_focused()
    await page.keyboard.press("Enter")
    await expect(page.get_by_label("Selected components")).to_contain_text("Can this be taken out?")


async def test_the_table_answers_for_every_part(broken: Site, page: Page) -> None:
    await signed_in(page, broken, "#/fabric?view=table")
    await expect(page.get_by_role("row", name="Switch 2 of fabric B")).to_contain_text("No")
    # without I/O, no path proves that the other controller is online
    await expect(page.get_by_role("row", name="Controller 1 of")).to_contain_text("Unknown")
    await expect(page.get_by_role("row", name="Switch 1 of fabric A")).to_contain_text("Yes")


@pytest.mark.parametrize("at", ["#/fabric", "#/fabric?part=switch:B/2", "#/fabric?view=table"])
async def test_it_is_accessible(broken: Site, page: Page, at: str) -> None:
    await signed_in(page, broken, at)
    await expect(page.get_by_role("button", name="Fabric B").first).to_be_visible()
    await accessible_in_both_themes(page)


async def test_it_fits_a_phone_without_sideways_scrolling(broken: Site, page: Page) -> None:
    await page.set_viewport_size({"width": 390, "height": 800})
    await signed_in(page, broken, "#/fabric?part=switch:B/2")
    await expect(page.get_by_label("Selected components")).to_contain_text("No")
    await picture(page, "phone-fabric")
    assert await page.evaluate("document.documentElement.scrollWidth") == 390


async def test_a_node_in_use_shows_its_first_step_and_only_a_plain_yes_is_green(page: Page) -> None:
    memory = await stored()
    luns = frozenset([topology("demo").luns[0].wwid])
    for node, value in (
        ("pve2", users.encode([users.User(users.GUEST, "VM 102", luns)], 0)),
        ("pve3", users.encode([users.User(users.MOUNT, "/srv", luns)], 0)),
        ("pve4", users.encode([], 0, unseen="no executor")),
    ):
        async with MemoryStore(node, memory) as store:
            await store.put(users.KEY, value)
    async with site(name="pve1", memory=memory) as served:
        await signed_in(page, served, "#/fabric?view=table")
        await expect(page.get_by_role("row", name="pve2 Node")).to_contain_text("Move 1 guest first")
        await expect(page.get_by_role("row", name="pve4 Node")).to_contain_text("Check its guests first")
        answer = page.get_by_role("complementary").get_by_role("status")
        await page.get_by_role("button", name="pve2", exact=True).click()
        await expect(answer).to_contain_text("No, because VM 102 still runs on pve2")
        await page.get_by_role("button", name="pve3", exact=True).click()
        await expect(answer).to_have_class(re.compile("conditional"))


async def test_only_what_failed_looks_broken(page: Page) -> None:
    memory = await stored(Fault("break", "pve3-hba0"), Fault("break", "pve3-hba1"), Fault("break", "pve1-hba1"))
    async with site(name="pve1", memory=memory) as served:
        await signed_in(page, served, "#/fabric?view=table")
        await expect(page.get_by_role("row", name="pve3 Node")).to_contain_text("online, no path")
        await expect(page.get_by_role("row", name="Switch 2")).to_contain_text("healthy")
        answer = page.get_by_role("complementary").get_by_role("status")
        await page.get_by_role("row", name=re.compile("pve1.* down")).get_by_role("button").click()
        await expect(answer).to_contain_text("None of its paths works")
        await expect(answer).not_to_have_class(re.compile("answer"))


async def test_the_menu_of_a_phone_leads_to_maintenance(broken: Site, page: Page) -> None:
    await page.set_viewport_size({"width": 390, "height": 800})
    await signed_in(page, broken)
    await page.get_by_role("button", name="Menu").press("Enter")
    await fits(page)
    await page.get_by_role("link", name="Fabric").press("Enter")
    await expect(page.get_by_role("region", name="Plan maintenance")).to_be_visible()
    await expect(page.get_by_role("navigation", name="Pages")).to_be_hidden()
    await expect(page.get_by_role("main")).to_be_focused()


async def test_a_silent_node_keeps_the_mark_of_its_last_fault(page: Page) -> None:
    san = San(topology("demo"), [Fault("break", "pve3-hba0")])
    memory = await published(san)
    async with MemoryStore("pve3", memory) as store:
        for key, value in san.values("pve3", int(time.time()) - 1000).items():
            await store.put(key, value)
    async with site(name="pve1", memory=memory) as served:
        await signed_in(page, served, "#/fabric")
        port = page.get_by_role("button", name=re.compile("pve3.*unknown, had no connection"))
        await expect(port).to_contain_text("had no connection")
        await page.get_by_role("link", name="Table").click()
        await expect(page.get_by_role("row", name="pve3 Node")).to_contain_text("unknown, had failed connections")
