"""The page of a LUN shows what lies on it."""

import pytest
from playwright.async_api import expect

from pathfleet.lab.fabric.faults import inflict
from tests.lab.demos import furnished
from tests.ui.pages import accessible_in_both_themes, picture
from tests.ui.storage_site import row


@pytest.mark.long
async def test_two_writers_and_a_stale_device_are_marked(page, tmp_path):
    demo = furnished(tmp_path)
    for fault, host in (("mount", "pve1"), ("mount", "pve2"), ("stale", "pve3")):
        inflict(demo.san, fault, "vm1", host)
    async with demo.running():
        wwid = demo.san.fabric.lun("vm1").wwid
        await page.goto(f"{demo.address('pve1')}/#/luns/{wwid}?once={demo.link.secret}")
        table = page.get_by_role("table", name="On this LUN")
        await expect(table).to_contain_text("Problem: mounted at /mnt/shared on pve1 and pve2", timeout=60_000)
        await expect(table).to_contain_text("Problem: stale on pve3")
        await expect(table).to_contain_text("open by VM 101 (web) on pve1")
        await accessible_in_both_themes(page)
        await table.scroll_into_view_if_needed()
        await picture(page, "lun-contents")
        await expect(page.get_by_role("region", name="On this LUN")).to_contain_text("only what a node has active")
        await page.goto(f"{demo.address('pve1')}/#/luns")
        await expect(row(page, "vm-prod")).to_contain_text("two writers")
        await expect(row(page, "vm-prod")).not_to_contain_text("optimal")

        await page.goto(f"{demo.address('pve1')}/#/storage/vm-prod")
        disk = row(page, "vm-102-disk-0")
        await expect(disk.get_by_role("cell", name="pve2", exact=True)).to_be_visible()
        await disk.get_by_role("button", name="Free").click()
        await expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("stop VM 102 (mail) on pve2")
        await picture(page, "storage-free-in-use")
