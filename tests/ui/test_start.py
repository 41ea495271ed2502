"""The first steps of a new cluster."""

from __future__ import annotations

from collections.abc import AsyncIterator
from functools import partial

import pytest
from playwright.async_api import Page, expect

from pathfleet.cluster.config import config_files
from pathfleet.cluster.fabric import notes
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config import configuration
from pathfleet.core.fabric.answers.edits import named
from pathfleet.core.facts.node_facts import ConfFile, NodeFacts, Unexamined
from tests.api.site import LUN1, LUN2, Site, site
from tests.core.fabric.san import Fault, stored
from tests.patience import until
from tests.ui.pages import accessible, accessible_in_both_themes, fits, picture, signed_in

FACTS = NodeFacts(
    "pve1",
    1,
    "running",
    files=(ConfFile("/etc/multipath.conf", "defaults {\n}\n"),),
    wwids=(LUN1, LUN2),
    unexamined=(Unexamined("/etc/multipath/conf.d", "Permission denied"),),
)


@pytest.fixture
async def here() -> AsyncIterator[Site]:
    """A new cluster in which a switch is down. Only the first node answers requests."""
    async with site(name="pve1", memory=await stored(Fault("break", "switch-a")), facts=FACTS) as served:
        yield served


async def states(page: Page, *wanted: str) -> None:
    """Wait for these states of the steps."""
    await expect(page.get_by_role("region").get_by_role("status")).to_have_text(list(wanted))


@pytest.mark.long
async def test_the_steps_show_what_they_found_and_lead_to_their_places(here: Site, page: Page) -> None:
    await signed_in(page, here, token=here.tokens[Role.ADMIN])
    methods: set[str] = set()
    page.on("request", lambda request: methods.add(request.method))
    offer = page.get_by_role("group", name="First steps")
    await expect(offer).to_contain_text("set up alerts, name the components, import the configuration")
    await offer.get_by_role("link").click()
    await states(page, "to do", "to do", "to do")
    await expect(page.get_by_role("banner").get_by_role("button", name="2 problems")).to_be_visible()
    files = page.get_by_role("list", name="Files of the nodes")
    await expect(files).to_contain_text(
        "pve1: /etc/multipath.conf, /etc/multipath/wwids with 2 LUNs; cannot read /etc/multipath/conf.d: Permission"
    )
    await expect(files).to_contain_text("pve2: cannot read the files")
    await picture(page, "start")
    await accessible_in_both_themes(page)
    assert methods == {"GET"}

    await page.get_by_role("link", name="Switch 2 of fabric B").click()
    await page.get_by_role("button", name="Set name…").click()
    await page.get_by_label("Name", exact=True).fill("san-b")
    await page.keyboard.press("Enter")
    await expect(page.get_by_role("heading", name="Switch san-b")).to_be_visible()
    await page.go_back()
    await expect(page.get_by_role("link", name="Switch")).to_have_text(["Switch 1 of fabric A"])
    await states(page, "to do", "to do", "to do")
    parts = [name for name, part in here.live.fabric.parts.items() if part.kind in ("switch", "array", "controller")]
    for number, part in enumerate(("cluster", *parts)):
        await notes.change(here.store, here.live.fabric, partial(named, component=part, text=f"label-{number}"))
    await until(lambda: len(here.live.fabric.own_names) == len(parts) + 1)
    await page.reload()
    await states(page, "to do", "done", "to do")

    await page.get_by_role("link", name="Add a notification target").click()
    await page.get_by_role("button", name="Add target…").click()
    await page.get_by_role("dialog").get_by_label("Name").fill("ops")
    await page.get_by_label("Other").check()
    await page.get_by_label("URL").fill("mailto:root")
    await page.keyboard.press("Enter")
    await expect(page.get_by_role("rowheader", name="ops")).to_be_visible()
    await expect(page.get_by_role("banner").get_by_role("button", name="1 problem")).to_be_visible()
    await page.get_by_role("link", name="Cluster", exact=True).click()
    await expect(offer.get_by_role("link")).to_have_text("First steps: import the configuration")
    await offer.get_by_role("link").click()  # the offer disappears with the last step
    await config_files.write(
        here.store, await config_files.plan(here.store, lambda _: configuration.add_wwid("", LUN1, {}))
    )
    await until(lambda: here.live.files.configuration.wwids)
    await page.reload()
    await states(page, "done", "done", "done")
    await page.get_by_role("link", name="Cluster", exact=True).click()
    await expect(page.get_by_role("grid")).to_be_visible()
    await expect(offer).to_have_count(0)


async def test_a_reader_dismisses_the_offer_on_a_phone_and_brings_it_back(here: Site, page: Page) -> None:
    await page.set_viewport_size({"width": 390, "height": 800})
    await signed_in(page, here)
    offer = page.get_by_role("group", name="First steps")
    await expect(offer).to_be_in_viewport(ratio=1)
    await expect(page.get_by_role("list", name="Problems")).to_be_in_viewport(ratio=1)
    await picture(page, "phone-offer")
    await accessible(page)
    await offer.get_by_role("button", name="Dismiss").press("Enter")
    await expect(offer).to_have_count(0)
    await page.reload()
    await page.get_by_role("button", name="Menu").click()
    await page.get_by_role("link", name="Configuration", exact=True).click()
    await page.get_by_role("link", name="First steps").click()
    await states(page, "to do", "to do", "to do")
    await expect(page.get_by_text("The steps need the role admin")).to_be_visible()
    await expect(page.get_by_role("link", name="Add a notification target")).to_have_count(0)
    await fits(page)
    await expect(page.get_by_label("Offer open steps")).not_to_be_checked()
    await page.get_by_label("Offer open steps").press("Space")
    await page.get_by_role("button", name="Menu").click()
    await page.get_by_role("link", name="Cluster", exact=True).click()
    await expect(offer).to_be_visible()


async def test_no_step_is_done_or_open_without_the_store(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/start")
    await states(page, "to do", "to do", "to do")
    here.memory.lost = True
    here.memory.stir()
    await states(page, "unknown", "unknown", "unknown")
    await expect(page.get_by_text("Cannot tell whether this is done")).to_have_count(3)
    await expect(page.get_by_text("There is no notification target")).to_have_count(0)
    await page.get_by_role("link", name="Cluster", exact=True).click()
    await expect(page.get_by_role("grid")).to_be_visible()
    await expect(page.get_by_role("group", name="First steps")).to_have_count(0)
    here.memory.regain()
    await expect(page.get_by_role("group", name="First steps")).to_be_visible()
