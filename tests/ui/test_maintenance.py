"""Names and maintenance windows on the fabric page."""

from playwright.async_api import expect

from pathfleet.cluster.access import Role
from tests.api.site import site
from tests.core.fabric.san import stored
from tests.ui.conftest import accessible, signed_in


async def test_a_named_switch_goes_through_maintenance(page):
    async def submit(verb, **fields):
        await page.get_by_role("button", name=f"{verb}…").click()
        for label, text in fields.items():
            await page.get_by_role("dialog").get_by_label(label).fill(text)
        await page.get_by_role("button", name=verb, exact=True).click()

    async with site(name="pve1", memory=await stored()) as served:
        await signed_in(page, served, "#/fabric?part=switch:A/1", token=served.tokens[Role.ADMIN])
        await submit("Set name", Name="<b>top")
        await submit("Start maintenance", Reason="firmware")
        await expect(page.get_by_label("Maintenance of switch <b>top of fabric A")).to_contain_text("184 of 184 paths")
        await page.get_by_role("button", name="Switch 2 of fabric B, healthy").click()
        panel = page.get_by_label("Selected parts")
        await expect(panel).to_contain_text("because other parts are in maintenance")
        await accessible(page)
        async with served.connected(Role.OPERATOR) as operator:
            body = {"components": ["switch:B/2"], "seconds": 60, "reason": "firmware"}
            assert (await operator.post("/cluster/multipath/maintenance", json=body)).status_code == 409
        await submit("End maintenance")
        await expect(panel).to_contain_text("Yes, without a spare")
