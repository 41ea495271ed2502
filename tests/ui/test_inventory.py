"""The tables of guests and of a node's HBAs and NICs, in a running demo."""

import json

from playwright.async_api import expect

from pathfleet.lab.fabric.faults import inflict
from tests.cli.commands import run_beside
from tests.lab.demos import running
from tests.ui.pages import accessible, accessible_in_both_themes, fits, picture


async def test_the_panel_of_an_array_lists_its_luns(page, tmp_path):
    async with running(tmp_path) as demo:
        ran = await run_beside("--config", str(demo.settings_file("pve1")), "impact", "-o", "json")
        array = json.loads(ran.out)["arrays"][0]["id"]
        await page.goto(f"{demo.address('pve1')}/#/fabric?part={array}&once={demo.link.secret}")
        rows = page.get_by_role("table", name="LUNs of the array").locator("tbody tr")
        await expect(rows).to_have_count(len(demo.san.fabric.luns), timeout=30_000)
        for lun in demo.san.fabric.luns.values():
            await expect(rows.filter(has_text=lun.wwid)).to_contain_text("Number")
        await expect(rows.filter(has_text="VM 101").first).to_contain_text("vm-101-disk-0", timeout=60_000)
        await rows.first.scroll_into_view_if_needed()
        await picture(page, "array")
        await accessible(page)


async def test_the_keyboard_leads_from_a_guest_to_its_hba(page, tmp_path):
    async with running(tmp_path) as demo:
        await page.goto(f"{demo.address('pve1')}/#/guests?once={demo.link.secret}")
        guests = page.get_by_role("table", name="Guests").locator("tbody tr")
        await expect(guests.filter(has_text="pve2").first).to_contain_text("optimal", timeout=30_000)
        inflict(demo.san, "break", "pve2-hba0")
        await expect(guests.first).to_contain_text("degraded", timeout=30_000)
        await picture(page, "guests")
        await accessible_in_both_themes(page)
        await page.get_by_label("Filter by guest").press_sequentially("pve2")
        await expect(guests.filter(has_not_text="pve2")).to_have_count(0)
        await guests.first.get_by_role("link", name="pve2").press("Enter")

        ports = page.get_by_role("table", name="HBAs and NICs").locator("tbody tr")
        await expect(ports.first).to_contain_text("down")
        await expect(ports.nth(1)).to_contain_text("32 Gb/s")
        await expect(guests.first).to_contain_text("degraded")
        await accessible(page)
        await fits(page)
        await ports.nth(1).get_by_role("link").press("Enter")
        await expect(page.get_by_role("region", name="Hardware of")).to_contain_text("LPe35002-M2")
        await expect(page.get_by_role("term").filter(has_text="Errors")).to_have_text(
            ["Errors in 10 min"], timeout=30_000
        )

        ran = await run_beside("--config", str(demo.settings_file("pve1")), "node", "pve2", "-o", "json")
        port = json.loads(ran.out)["hardware"]["ports"][1]
        assert (port["state"], port["fabrics"], port["hardware"]["firmware"]) == ("up", ["B"], "14.2.673.40")
