"""The page of a LUN, and the name of a LUN."""

from __future__ import annotations

import re
import time
from collections.abc import AsyncIterator
from typing import Any

import pytest
from playwright.async_api import Page, Route, expect

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.report.notes import port_name
from tests.api.site import Site, site
from tests.core.fabric.san import Fault, San, stored, topology
from tests.fakes import MemoryStore
from tests.ui.pages import accessible_in_both_themes, fits, picture, signed_in


@pytest.fixture
async def here() -> AsyncIterator[Site]:
    """A cluster in which one of two switches is down."""
    async with site(name="pve1", memory=await stored(Fault("break", "switch-a"))) as served:
        yield served


async def test_the_page_names_the_nodes_without_the_lun_and_begins_with_the_worst(page: Page) -> None:
    faults = Fault("break", "switch-a"), Fault("unmap", "pve1", "scratch")
    async with site(name="pve1", memory=await stored(*faults)) as here:
        wwid = next(lun.wwid for lun in topology("demo").luns if lun.name == "scratch")
        await signed_in(page, here, f"#/luns/{wwid}")
        panel = page.get_by_role("main")
        await expect(panel).to_contain_text("No map on pve3\N{EN DASH}4, and none expected.")
        await expect(panel).to_contain_text(
            re.compile("is not presented.*pve1 has no path.*pve2 runs on half", re.DOTALL)
        )


async def shared_lun(here: Site) -> str:
    """Return the WWID of a LUN that all nodes have."""
    status: Any = await here.data("/cluster/multipath/status")
    return str(max(status["luns"], key=lambda lun: len(lun["nodes"]))["wwid"])


async def test_a_leftover_volume_is_no_use(here: Site, page: Page) -> None:
    wwid, reason = await shared_lun(here), "not in use, but needed by storage prod"
    answer: Any = await here.data(f"/cluster/multipath/lun?name={wwid}")
    for node in answer["nodes"]:
        node.update({"use": "needed", "use-reason": reason, "users": [{"kind": "volume-group", "name": "prod"}]})
    await page.route(re.compile(r"/multipath/lun\?"), lambda route: route.fulfill(json={"data": answer}))
    await signed_in(page, here, f"#/luns/{wwid}")
    shown = page.get_by_role("main").get_by_role("group", name="pve1")
    await expect(shown).to_contain_text(reason)
    await expect(shown).not_to_contain_text("In use by")


async def test_a_link_shows_the_answer_of_the_api_and_follows_it(here: Site, page: Page) -> None:
    wwid = await shared_lun(here)
    answer: Any = await here.data(f"/cluster/multipath/lun?name={wwid}")
    await signed_in(page, here, f"#/luns/{wwid}")
    panel = page.get_by_role("main")
    problems = panel.get_by_role("list", name="Problems of this LUN").get_by_role("listitem")
    await expect(problems).to_contain_text(["Switch 1 of fabric A is down"])
    assert len(answer["nodes"]) == 4
    for node in answer["nodes"]:
        await panel.get_by_role("button", name=f"{node['node']} degraded 2/4").click()
        await expect(panel.get_by_role("group", name=node["node"])).to_contain_text("In use by")
        rows = panel.get_by_role("table", name=f"Paths on {node['node']}").locator("tbody tr")
        await expect(rows).to_contain_text([path["state"] for path in node["paths"]])
        await expect(rows).to_contain_text([port_name(path["target"])[-8:] for path in node["paths"]])
        await expect(rows.filter(has_text="down").filter(has_text="A/1")).to_have_count(2)
    await panel.get_by_role("button", name="pve1 degraded").click()
    await expect(panel.get_by_role("group", name="pve1")).to_contain_text("In use by no guest")
    await expect(panel.get_by_role("button", name=re.compile("Set name|Grow|Retire"), disabled=False)).to_have_count(0)
    await picture(page, "lun")
    await accessible_in_both_themes(page)

    async with MemoryStore("pve3", here.memory) as store:
        for key, value in San(topology("demo")).values("pve3", int(time.time()) - 3600).items():
            await store.put(key, value)
    await panel.get_by_role("button", name="pve3 unknown").click()
    await expect(panel.get_by_role("group", name="pve3")).to_contain_text("In use by unknown")
    await expect(panel.get_by_role("group", name="pve3").get_by_role("cell", name="usable")).to_have_count(0)

    async def refuse(route: Route) -> None:
        await route.fulfill(status=503, json={"message": "no view"})

    await page.route("**/multipath/lun?*", refuse)
    await panel.get_by_role("button", name="pve2 degraded").press("Enter")
    await expect(panel.get_by_role("region", name="State").get_by_role("alert")).to_contain_text("no view")
    await expect(panel.get_by_role("region", name="State")).to_contain_text("possibly out of date")
    await expect(panel.get_by_text("No problems")).to_have_count(0)
    await page.goto(f"{here.url}/#/luns/36gone")
    await expect(page.get_by_text("No node reports the LUN 36gone.")).to_be_visible()


async def test_the_nodes_are_queried_for_the_settings_when_these_scroll_into_view(here: Site, page: Page) -> None:
    await signed_in(page, here, f"#/luns/{await shared_lun(here)}")
    await expect(page.get_by_role("table", name="Paths on pve1")).to_be_visible()
    settings = page.get_by_role("region", name="Effective settings")
    await expect(settings).to_contain_text("Reading…")
    async with page.expect_request("**/lun/settings?*"):
        await settings.scroll_into_view_if_needed()
    await expect(settings).not_to_contain_text("Reading…")


async def test_the_page_reads_the_configuration_once(here: Site, page: Page) -> None:
    urls: list[str] = []
    page.on("request", lambda request: urls.append(request.url))
    await signed_in(page, here, f"#/luns/{await shared_lun(here)}")
    await expect(page.get_by_role("table", name="Paths on pve1")).to_be_visible()
    assert sum(url.endswith("/cluster/multipath/overrides") for url in urls) == 1


async def test_a_name_appears_in_the_matrix_and_changes_no_configuration(here: Site, page: Page) -> None:
    wwid, before = await shared_lun(here), await here.data("/cluster/multipath")
    await page.set_viewport_size({"width": 390, "height": 800})
    await signed_in(page, here, f"#/luns/{wwid}", token=here.tokens[Role.ADMIN])
    panel = page.get_by_role("main")
    name = page.get_by_label("Name", exact=True)
    await panel.get_by_role("button", name="Set name…").click()
    await name.fill("canceled")
    await page.get_by_role("button", name="Cancel").click()
    await panel.get_by_role("button", name="Set name…").click()
    await expect(name).to_have_value("")
    await name.fill("ledger")
    async with here.connected(Role.ADMIN) as other:
        await other.post("/cluster/multipath/fabric/name", json={"component": f"lun:{wwid}", "name": "theirs"})
    await expect(page.get_by_role("dialog")).to_contain_text("Another change has set the name theirs")
    await expect(name).to_have_value("ledger")
    await page.keyboard.press("Enter")
    await expect(panel.get_by_role("heading", name="ledger")).to_be_visible()
    await expect(panel.get_by_role("table", name="Paths on pve1")).to_be_visible()
    await picture(page, "phone-lun")
    await fits(page)
    assert await here.data("/cluster/multipath") == before
    await page.goto(f"{here.url}/#/cluster?text=ledger")
    await expect(page.locator("tbody .name")).to_have_text(["ledger"])
    await page.locator("tbody .name").click()
    await panel.get_by_role("button", name="Grow").click()
    await expect(page.get_by_role("dialog")).to_be_visible()
    await page.go_back()
    await expect(page.get_by_role("dialog")).to_have_count(0)
    await page.goto(f"{here.url}/#/luns/add")
    await expect(page.get_by_role("button", name="Add ledger")).to_be_visible()
