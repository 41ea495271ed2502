"""The lab panel of a real demo, which runs in its own process."""

from __future__ import annotations

import re

import pytest
from playwright.async_api import Page, Route, expect

from pathfleet.cluster.store.tokens import Role
from tests.api.site import Site
from tests.ui.pages import accessible, picture, signed_in
from tests.ui.running_demo import SOON_MS, Running, all_are, opened


@pytest.mark.long
async def test_a_broken_switch_degrades_the_matrix_until_it_is_repaired(page: Page, demo: Running) -> None:
    panel = await opened(page, demo)
    await panel.get_by_role("button", name="Break switch-a").click()
    wrong = panel.get_by_role("list", name="Current faults").get_by_role("listitem").filter(has_not_text="unlisted")
    await expect(wrong).to_contain_text("switch-a break")
    await all_are(page, "degraded")
    await picture(page, "lab")
    await accessible(page)
    await wrong.get_by_role("button", name="Repair switch-a").click()
    await expect(wrong).to_have_count(0)
    await all_are(page, "optimal")


@pytest.mark.long
async def test_other_faults_can_be_chosen_with_their_values(page: Page, demo: Running) -> None:
    panel = await opened(page, demo)
    await expect(panel.get_by_role("button", name="Break pve1", exact=True)).to_be_disabled()
    await panel.get_by_role("combobox", name="Other faults of pve2").select_option("dead")
    await expect(panel.get_by_text("multipathd does not run")).to_be_visible()
    await panel.get_by_role("button", name="dead", exact=True).click()
    wrong = panel.get_by_role("list", name="Current faults").get_by_role("listitem")
    await expect(wrong).to_contain_text(["backup1 unlisted", "pve2 dead"])
    await expect(page.get_by_role("columnheader", name="pve2")).to_contain_text("not running", timeout=SOON_MS)
    await panel.get_by_text("LUNs", exact=False).click()
    await expect(panel.get_by_role("listitem").filter(has_text="vm1 vm-prod")).to_be_visible()
    await panel.get_by_role("combobox", name="Other faults of vm1").select_option("resize")
    await panel.get_by_label("resize: size").fill("much")
    await panel.get_by_role("button", name="resize", exact=True).click()
    await expect(panel.get_by_role("alert")).to_contain_text("much")
    await panel.get_by_role("button", name="Repair all").click()
    await expect(panel.get_by_role("alert")).to_have_count(0)
    await expect(panel).to_contain_text("Nothing is broken.")
    await all_are(page, "optimal")


@pytest.mark.long
async def test_a_phone_shows_the_matrix_beside_the_panel(page: Page, demo: Running) -> None:
    await page.emulate_media(color_scheme="dark")
    await page.set_viewport_size({"width": 390, "height": 800})
    panel = await opened(page, demo)
    await panel.get_by_role("button", name="Break switch-a").click()
    await all_are(page, "degraded")
    await expect(page.get_by_role("gridcell").first).to_be_in_viewport()
    await picture(page, "phone-lab-dark")
    await accessible(page)


async def test_the_link_signs_in_once_and_leaves_the_address_bar(page: Page, demo: Running) -> None:
    await opened(page, demo)
    assert "once" not in page.url
    await page.get_by_role("button", name="Sign out").click()
    await page.goto("about:blank")
    await page.goto(demo.link)
    await expect(page.get_by_label("Token")).to_be_visible()
    assert "once" not in page.url


async def test_a_real_cluster_accepts_no_secret_in_a_link(page: Page, here: Site) -> None:
    await page.goto(f"{here.url}/#/?once={here.tokens[Role.ADMIN]}")
    await expect(page.get_by_label("Token")).to_be_visible()


async def test_a_real_cluster_has_no_lab_panel(page: Page, here: Site) -> None:
    async with page.expect_response(re.compile("/lab$")) as requests:
        await signed_in(page, here, "#/cluster?lab=open", token=here.tokens[Role.ADMIN])
    assert (await requests.value).status == 404
    await expect(page.get_by_role("link", name="Lab")).to_have_count(0)
    await expect(page.get_by_role("complementary", name="Lab")).to_have_count(0)


async def lab_requests(page: Page, here: Site, status: int) -> list[str]:
    """Sign in as an administrator while the lab request gets this status. Returns the growing list of requests."""
    requests: list[str] = []

    async def refuse(route: Route) -> None:
        requests.append(route.request.url)
        await route.fulfill(status=status, body="{}")

    await page.clock.install()
    await page.route(re.compile("/lab$"), refuse)
    await page.goto(here.url)
    await page.get_by_label("Token").fill(here.tokens[Role.ADMIN])
    async with page.expect_response(re.compile("/lab$")):
        await page.get_by_role("button", name="Sign in").click()
    return requests


@pytest.mark.parametrize("status", [401, 403, 404])
async def test_a_rejected_lab_request_is_not_repeated(page: Page, here: Site, status: int) -> None:
    requests = await lab_requests(page, here, status)
    await expect(page.get_by_role("button", name="Sign in" if status == 401 else "Sign out")).to_be_visible()
    await page.clock.run_for(10_000)
    # earlier requests have arrived before this one
    await page.evaluate("fetch('api2/json/version').then((answer) => answer.text())")
    assert len(requests) == 1


async def test_a_failed_lab_request_is_repeated(page: Page, here: Site) -> None:
    requests = await lab_requests(page, here, 503)
    async with page.expect_response(re.compile("/lab$")):
        await page.clock.run_for(10_000)
    assert len(requests) > 1


async def test_lab_requests_stop_after_sign_out(page: Page, here: Site) -> None:
    requests = await lab_requests(page, here, 503)
    await page.get_by_role("button", name="Sign out").click()
    await expect(page.get_by_label("Token")).to_be_visible()
    before = len(requests)
    await page.clock.run_for(10_000)
    await page.evaluate("fetch('api2/json/version').then((answer) => answer.text())")
    assert len(requests) == before
