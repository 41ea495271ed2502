"""Answers follow the state that they describe. One that may be out of date is dated, and has no verdict."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from playwright.async_api import Locator, Page, Route, expect

from pathfleet.cluster.config import config_files
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config import configuration
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.store import File
from tests.api.site import Site, site
from tests.cluster.hosts import GIB, Host, San
from tests.lab.demos import ALIASED
from tests.patience import until
from tests.ui import scene
from tests.ui.pages import accessible_in_both_themes, picture, signed_in
from tests.ui.storage_site import row, served

OLD = re.compile(r"From \d\d:\d\d:\d\d, and possibly out of date")
CFG = b"defaults: defaults\n\tno-path-retry 12\n"
APPLIED = configuration.combined_digest(CFG, b"")
#: Collects each text that an element ever has.
RECORD = """one => {
    window.seen = [];
    const note = () => window.seen.push(one.innerText);
    new MutationObserver(note).observe(one, { subtree: true, childList: true, characterData: true });
}"""


@pytest.fixture
async def lab(page: Page, tmp_path: Path) -> AsyncIterator[Demo]:
    """A demo, with the page Cluster open."""
    demo = Demo.prepared(san_file.load(ALIASED), tmp_path)
    async with demo.running():
        await page.goto(f"{demo.address('pve1')}/#/?once={demo.link.secret}")
        await expect(page.get_by_role("gridcell", name=re.compile("^optimal")).first).to_be_visible()
        yield demo


@pytest.fixture
async def here(page: Page) -> AsyncIterator[Site]:
    """A healthy cluster whose nodes have applied its configuration, with the page Cluster open for an admin."""
    memory = await scene.cluster({node: scene.Speech(digest=APPLIED) for node in scene.NODES})
    memory.files[configuration.FILE] = File(CFG, "c1")
    async with site(name="pve1", memory=memory, found=scene.found()) as there:
        await signed_in(page, there, token=there.tokens[Role.ADMIN])
        yield there


async def click(page: Page, name: str, *links: str) -> None:
    await page.get_by_role("navigation", name="Pages").get_by_role("link", name=name).click()
    for link in links:
        await page.get_by_role("main").get_by_role("link", name=link).first.click()


async def search(page: Page, name: str) -> None:
    box = page.get_by_role("search").get_by_role("textbox")
    await box.fill(name)
    await box.press("Enter")


async def flap(page: Page, here: Site, times: int) -> None:
    """Let a LUN lose and regain paths on pve1, and wait until the page has each change."""
    for number in range(times):
        maps = scene.HEALTHY if number % 2 else scene.lost(scene.HEALTHY, 5, 2)
        await scene.say(here.memory, "pve1", scene.Speech(maps, digest=APPLIED))
        paths = page.get_by_role("definition").filter(has_text=re.compile(r"^\d+ of \d+$"))
        await expect(paths).to_have_text("48 of 48" if number % 2 else "46 of 48")


def optimal(where: Locator) -> Locator:
    return where.get_by_text("optimal", exact=True)


@pytest.mark.long
async def test_the_maps_of_an_offline_node_are_dated_and_unknown(page: Page, lab: Demo) -> None:
    await click(page, "Nodes", "pve2")
    maps = page.get_by_role("region", name="Maps of pve2")
    await expect(optimal(maps).first).to_be_visible()
    inflict(lab.san, "break", "pve2")
    await expect(maps).to_contain_text(OLD)
    await expect(maps.locator("summary").first).to_contain_text("unknown")
    await expect(maps.locator(".optimal").or_(optimal(maps))).to_have_count(0)
    await accessible_in_both_themes(page)
    await maps.scroll_into_view_if_needed()
    await picture(page, "node-offline")
    relieve(lab.san, "break", "pve2")
    await expect(optimal(maps).first).to_be_visible()
    await expect(maps).not_to_contain_text(OLD)


async def test_a_search_follows_the_paths_and_enter_repeats_it(page: Page, lab: Demo) -> None:
    await search(page, "pve1/sda")
    match = page.get_by_role("region", name=re.compile("^sda "))
    await expect(optimal(match)).to_be_visible()
    async with page.expect_request("**/lookup?*"):
        await search(page, "pve1/sda")
    inflict(lab.san, "break", "switch-a")
    await expect(match).to_contain_text("degraded")
    await expect(match).not_to_contain_text("usable")


@pytest.mark.long
async def test_an_incident_ends_with_its_repair(page: Page, lab: Demo) -> None:
    await click(page, "History")
    inflict(lab.san, "break", "switch-a")
    incidents = page.get_by_role("table", name="Incidents")
    await expect(incidents).to_contain_text("so far", timeout=90_000)  # a new agent records only after a while
    relieve(lab.san, "break", "switch-a")

    async def has_ended() -> bool:
        reply = await page.request.get(f"{lab.address('pve1')}/api2/json/cluster/multipath/history/outages?since=7d")
        return all(each["end"] for each in (await reply.json())["data"]["incidents"])

    await until(has_ended, seconds=90)
    await expect(incidents).not_to_contain_text("so far", timeout=10_000)


async def test_a_guest_without_paths_shows_where_it_can_migrate(page: Page, lab: Demo) -> None:
    await click(page, "Storage", "Guests", "VM 102")
    for port in ("pve2-hba0", "pve2-hba1"):
        inflict(lab.san, "break", port)
    state = page.get_by_role("region", name="State")
    await expect(state.get_by_role("list", name="Paths")).to_contain_text("failed")
    reply = await page.request.get(f"{lab.address('pve1')}/api2/json/cluster/multipath/guests?name=102")
    targets = (await reply.json())["data"]["guests"][0]["elsewhere"][0]
    assert "pve1" in targets
    await expect(state).to_contain_text(targets)


@pytest.mark.usefixtures("lab")
async def test_the_buttons_of_the_lab_keep_the_focus(page: Page) -> None:
    await click(page, "Lab")
    switches = page.get_by_role("region", name="Components")
    await switches.get_by_role("button", name="Break switch-a").press("Enter")
    await expect(switches.get_by_role("button", name="Repair switch-a")).to_be_focused()
    await page.get_by_role("button", name="Repair all").press("Enter")
    await expect(page.get_by_text("Nothing is broken.")).to_be_visible()
    await expect(page.get_by_role("heading", name="Current faults")).to_be_focused()


async def test_a_new_digest_is_never_applied_before_a_node_reports_it(page: Page, here: Site) -> None:
    await click(page, "Configuration")
    rollout = page.get_by_role("region", name="Rollout")
    await expect(rollout).to_contain_text("applied on 4 of 4 nodes")
    await rollout.evaluate(RECORD)
    await page.get_by_label("no_path_retry", exact=True).fill("24")
    await page.get_by_role("button", name="Review").click()
    await page.get_by_role("button", name="Save and roll out").click()
    await expect(rollout).to_contain_text("applied on 0 of 4 nodes")
    digest = (await config_files.read(here.store)).combined_digest
    await expect(rollout).to_contain_text(digest[:7])
    assert [text for text in await page.evaluate("seen") if digest[:7] in text and "4 of 4" in text] == []
    await page.route("**/multipath/rollout", lambda route: route.abort())
    await scene.say(here.memory, "pve2", scene.Speech(digest=digest))
    await expect(rollout).to_contain_text(OLD)
    await expect(rollout).not_to_contain_text("applied on")
    await page.unroute_all()
    await expect(rollout).to_contain_text("applied on 1 of 4 nodes")


@pytest.mark.long
async def test_a_volume_of_another_client_appears(page: Page, tmp_path: Path) -> None:
    san = San({"pve1": Host()}, volumes={"scratch": GIB // 2}, free=GIB // 2)
    async with served(tmp_path, san, "pve1") as there:
        await signed_in(page, there)
        await click(page, "Storage", "Storages", "vms")
        await expect(row(page, "scratch")).to_be_visible()
        await expect(row(page, "vms")).to_contain_text("50%")
        san.volumes["later"] = san.free = GIB // 4
        await expect(row(page, "later")).to_be_visible()
        await expect(row(page, "vms")).to_contain_text("75%")


async def test_the_address_of_a_lun_can_have_its_name(page: Page, here: Site) -> None:
    await page.goto(f"{here.url}/#/luns/db-logs?node=pve3")
    await expect(page).to_have_url(f"{here.url}/#/luns/{scene.wwid(1)}?node=pve3")
    await expect(page.get_by_role("heading", name="db-logs", exact=True)).to_be_visible()


async def test_a_late_answer_has_no_verdict(page: Page, here: Site) -> None:
    await click(page, "Nodes", "pve1")
    maps = page.get_by_role("region", name="Maps of pve1")
    await expect(optimal(maps).first).to_be_visible()
    held: asyncio.Queue[Route] = asyncio.Queue()
    await page.route("**/nodes/pve1/disks/multipath", held.put)
    await flap(page, here, 4)
    await expect(maps).to_contain_text(OLD)
    await expect(optimal(maps)).to_have_count(0)
    assert held.qsize() == 1
    await held.get_nowait().continue_()
    await (await held.get()).continue_()
    await expect(optimal(maps).first).to_be_visible()


async def test_a_flapping_path_grays_nothing_and_repeats_no_costly_request(page: Page, here: Site) -> None:
    await click(page, "Nodes", "pve1")
    await expect(page.get_by_text("Reading…")).to_have_count(0)
    await page.get_by_role("main").evaluate(RECORD)
    urls: list[str] = []
    page.on("request", lambda request: urls.append(request.url))
    began = asyncio.get_running_loop().time()
    while sum(url.endswith("/disks/multipath") for url in urls) < 5:
        await flap(page, here, 2)
    seconds = asyncio.get_running_loop().time() - began
    assert seconds >= 4
    assert sum("/multipath/io?" in url for url in urls) <= 1 + seconds // 10
    assert not any(map(OLD.search, await page.evaluate("seen")))


@pytest.mark.usefixtures("here")
async def test_no_page_is_optimal_without_a_connection(page: Page) -> None:
    await page.route("**/multipath/events*", lambda route: route.abort())
    await page.reload()
    await expect(page.get_by_role("alert").filter(has_text="Not connected")).to_be_visible()
    main = page.get_by_role("main")
    for links in (("Nodes", "pve1"), ("Storage",), ("Storage", "db-logs"), ("Configuration",)):
        await click(page, *links)
        if links != ("Storage",):
            await expect(main).to_contain_text(OLD)
        await expect(main.locator("svg.optimal").or_(optimal(main))).to_have_count(0)
        await expect(main).not_to_contain_text(re.compile("healthy|applied on|No problems"))


@pytest.mark.usefixtures("lab")
async def test_an_answer_from_an_earlier_visit_has_no_verdict(page: Page) -> None:
    await search(page, "pve1/sda")
    match = page.get_by_role("region", name=re.compile("^sda "))
    await expect(optimal(match)).to_be_visible()
    await click(page, "Fabric")
    await expect(match).to_have_count(0)
    await page.clock.set_system_time(time.time() + 3600)
    await page.route("**/lookup?*", lambda _: None)  # no answer comes
    await page.go_back()
    await expect(page.get_by_role("main")).to_contain_text(OLD)
    await expect(optimal(match)).to_have_count(0)
