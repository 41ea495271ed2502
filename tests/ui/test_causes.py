"""The cluster page of a SAN with faults: causes, and what fares alike."""

from __future__ import annotations

from playwright.async_api import Locator, Page, expect

from pathfleet.cluster.store.tokens import Role
from tests.core.fabric.san import TOPOLOGIES, Fault
from tests.patience import until
from tests.ui.broken_san import LARGE, broken, causes
from tests.ui.pages import accessible, accessible_in_both_themes, picture, signed_in

PORT = Fault("break", "node7-hba1")


def heads(page: Page) -> Locator:
    """Return the names of nodes above the table."""
    return page.locator("thead .node > :is(a, button)")


async def test_the_page_opens_with_the_causes(page: Page) -> None:
    async with broken(TOPOLOGIES["demo"], Fault("break", "switch-a")) as here:
        await signed_in(page, here)
        await expect(causes(page).get_by_role("group", name="Impact")).to_contain_text("half")
        cause = causes(page).get_by_role("listitem")
        for told in ("Switch 1 of fabric A is down", "check its power"):
            await expect(cause).to_contain_text(told)
        await expect(cause.get_by_role("term")).to_have_count(0)
        await picture(page, "causes")
        await accessible(page)
        await cause.get_by_role("button", expanded=False).click()
        await expect(cause).to_contain_text("LUNs on 4 nodes run on half their paths")
        await cause.get_by_role("link", name="Show in fabric").click()
        await expect(page.get_by_role("complementary")).to_contain_text("Switch 1 of fabric A")


async def test_a_button_of_a_cause_shows_only_its_luns_and_nodes(page: Page) -> None:
    async with broken(TOPOLOGIES["demo"], Fault("break", "pve2-hba1"), Fault("unmap", "pve3", "vm2")) as here:
        await signed_in(page, here)
        await causes(page).get_by_role("button", name="Show LUNs: pve").click()
        await expect(heads(page)).to_have_text(["pve2"])
        await causes(page).get_by_role("button", name="Show LUNs: LUN").click()
        await expect(heads(page)).to_have_text(["pve3"])
        await expect(page.locator("tbody .name")).to_have_count(1)
        await page.get_by_role("search").get_by_role("button", name="Show all").click()
        await expect(heads(page)).to_have_text(["pve1", "pve2", "pve3", "pve4"])


async def test_an_operator_can_accept_a_cause(page: Page) -> None:
    async with broken(TOPOLOGIES["demo"], Fault("break", "pve2-hba1"), Fault("unmap", "pve3", "vm2")) as here:
        await signed_in(page, here, token=here.tokens[Role.OPERATOR])
        await causes(page).get_by_role("button", name="Acknowledge…: pve").click()
        dialog = page.get_by_role("dialog")
        await dialog.get_by_label("Reason").fill("a new adapter is ordered")
        await accessible(page)
        await dialog.get_by_role("button", name="Acknowledge problem").click()
        await expect(causes(page).get_by_role("listitem")).to_have_count(1)
        await causes(page).get_by_role("link", name="All problems (1 silenced)").click()
        await expect(page.get_by_text("a new adapter is ordered")).to_be_visible()


async def test_the_reason_of_a_window_is_never_formatted_as_a_command(page: Page) -> None:
    reason = "First run `wipefs`"
    async with broken(TOPOLOGIES["demo"], Fault("break", "switch-a")) as here:
        async with here.connected(Role.ADMIN) as admin:
            body = {"components": ["switch:A/1"], "seconds": 600, "reason": reason, "force": True}
            (await admin.post("/cluster/multipath/maintenance", json=body)).raise_for_status()
        await signed_in(page, here)
        for at in ("#/cluster", "#/problems", "#/fabric", "#/fabric?part=switch:A/1"):
            await page.goto(f"{here.url}/{at}")
            await expect(page.get_by_text(f"Note: {reason}").first).to_be_visible()
            for details in await page.get_by_title("Details").all():
                await details.click()
            await expect(page.locator("code", has_text="wipefs")).to_have_count(0)


async def test_the_details_name_each_lun_once_and_tell_that_the_alert_was_sent(page: Page) -> None:
    async with broken(TOPOLOGIES["demo"], Fault("break", "switch-a"), Fault("break", "pve3-hba1")) as here:

        async def is_sent() -> bool:
            await here.service.alerts.step()
            return any(each.accepted for each in here.service.alerts.record.routes.values())

        await until(is_sent)
        await signed_in(page, here, "#/problems")
        switch = page.get_by_role("listitem").filter(
            has=page.get_by_role("button", name="Switch 1 of fabric A is down")
        )
        await switch.get_by_role("button").click()
        await expect(switch.locator('a[href^="#/luns/"]')).to_have_count(12)
        await expect(switch).to_contain_text("Sent. Notification target ops: accepted a message at")


async def test_a_cell_names_its_cause(page: Page) -> None:
    async with broken(TOPOLOGIES["demo"], Fault("break", "pve2-hba1")) as here:
        await signed_in(page, here)
        cell = page.locator('[data-line="0"] > [data-column="1"]')
        await cell.hover()
        await expect(page.get_by_role("tooltip")).to_contain_text("): link is down")
        await cell.click()
        state = page.get_by_role("region", name="State")
        await state.get_by_role("button", name="): link is down", expanded=False).click()
        await expect(state.get_by_role("link", name="Show in fabric")).to_be_visible()
        await accessible(page)


async def test_nodes_and_luns_that_fare_alike_are_shown_once(page: Page) -> None:
    async with broken(LARGE, PORT, Fault("unmap", "node3", "lun5")) as here:
        await signed_in(page, here)
        await expect(heads(page)).to_have_text(
            ["node3", "node7", "10 healthy \N{SINGLE RIGHT-POINTING ANGLE QUOTATION MARK}"]
        )
        names = page.locator("tbody .name")
        await expect(names).to_have_count(2)
        await expect(names.nth(1)).to_have_text("59 LUNs")
        await expect(page.locator('[data-line="1"] > [data-column="2"]')).to_have_accessible_name(
            "optimal 4/4, 10 nodes"
        )
        await page.locator('[data-line="1"] > [data-column="1"]').click()
        await expect(page.get_by_role("grid")).to_have_attribute("aria-rowcount", "62")
        await page.get_by_role("checkbox", name="Problems only").check()
        await expect(heads(page)).to_have_text(["node3", "node7"])


async def test_groups_open_and_close_by_keyboard(page: Page) -> None:
    async with broken(LARGE, PORT) as here:
        await signed_in(page, here)
        group = page.get_by_role("rowheader", name="60 LUNs")
        await page.locator('[data-line="0"] > [data-column="0"]').focus()
        await page.keyboard.press("ArrowLeft")
        await expect(group).to_be_focused()
        await page.keyboard.press("Enter")
        await expect(group).to_have_attribute("aria-expanded", "true")
        await expect(page.get_by_role("grid")).to_have_attribute("aria-rowcount", "62")
        await page.get_by_role("button", name="11 healthy").press("Enter")
        await expect(heads(page)).to_have_count(12)
        await accessible(page)
        await page.get_by_role("button", name="Group").press("Enter")
        await expect(heads(page)).to_have_text(["node7", "11 healthy \N{SINGLE RIGHT-POINTING ANGLE QUOTATION MARK}"])
        await group.press("Enter")
        await expect(page.get_by_role("grid")).to_have_attribute("aria-rowcount", "2")


async def test_a_large_cluster_fits_a_phone(page: Page) -> None:
    await page.set_viewport_size({"width": 390, "height": 800})
    async with broken(LARGE, PORT, Fault("unmap", "node3", "lun5")) as here:
        await signed_in(page, here)
        await heads(page).last.scroll_into_view_if_needed()
        await expect(heads(page).last).to_be_in_viewport()
        assert await page.evaluate("document.documentElement.scrollWidth") == 390
        await accessible_in_both_themes(page)
        await picture(page, "causes-phone")


async def test_every_page_shows_a_node_without_paths(page: Page) -> None:
    async with broken(LARGE, Fault("break", "switch-a"), PORT) as here:
        await signed_in(page, here, "#/nodes")
        await expect(page.get_by_role("heading", name="Maps of node7")).to_be_visible()
        await expect(page.get_by_role("link", name="node7")).to_contain_text("60 LUNs failed")
        await expect(page.get_by_role("link", name="node8")).to_contain_text("60 LUNs degraded")
        await expect(page).to_have_title("2 problems · Nodes · pathfleet")
        await page.get_by_role("button", name="2 problems").click()
        await expect(page.get_by_role("dialog")).to_contain_text("node7 has no path to 60 LUNs")
        await accessible(page)
