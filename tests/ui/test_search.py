"""The search in the header."""

import re

import pytest
from playwright.async_api import expect

from pathfleet.cluster.config.record import noted
from pathfleet.core.storage import lun_file as file
from pathfleet.lab.fabric import san_file
from pathfleet.store import open_store
from tests.ui.pages import accessible_in_both_themes, fits, picture
from tests.ui.running_demo import all_are, opened


@pytest.mark.long
async def test_a_line_of_the_kernel_leads_to_the_lun_and_the_port(page, demo):
    await page.set_viewport_size({"width": 1366, "height": 768})
    panel = await opened(page, demo)
    await panel.get_by_role("button", name="Break switch-a").click()
    await all_are(page, "degraded")
    box = page.get_by_role("search").get_by_role("textbox")
    await box.fill("<b>nothing</b>")
    await box.press("Enter")
    await expect(page.get_by_text("No match")).to_be_visible()
    await box.fill("device-mapper: multipath: 253:2: Failing path 8:32.")
    await box.press("Enter")
    match = page.get_by_role("region", name=re.compile(r"^sdc .* on pve2"))
    await expect(match).to_contain_text("degraded")
    await picture(page, "search")
    await accessible_in_both_themes(page)
    await page.set_viewport_size({"width": 390, "height": 800})
    await fits(page)
    await picture(page, "search-phone")
    await match.get_by_role("link", name=re.compile(r"^pve2 host\d+$")).press("Enter")
    await expect(page.get_by_role("complementary")).to_contain_text("pve2")


@pytest.mark.long
async def test_a_storage_that_nodes_lack_is_a_warning(page, demo, tmp_path):
    await opened(page, demo)
    lun = next(lun for lun in san_file.find("demo").luns if lun.hosts)
    learned = {"shared": file.StorageLuns("vg", {lun.wwid: file.Sighting("pve1", 1)})}
    async with open_store(f"sqlite://{tmp_path}/lab/store/cluster.db", node="pve1") as store:
        before = await store.read("storage.cfg")
        async with noted(store, "replaced the storages"):
            await store.swap("storage.cfg", b"lvm: shared\n\tvgname vg\n\tshared 1\n", before.revision)
        await store.swap(file.FILE, file.encode(learned), None)
    await page.evaluate("location.hash = '#/nodes/pve3'")
    await expect(page.get_by_role("status").filter(has_text="1 LUN is missing")).to_be_visible()
    box = page.get_by_role("search").get_by_role("textbox")
    await box.fill("shared")
    await box.press("Enter")
    await expect(page.get_by_text("Storage shared is not usable on pve3 and pve4")).to_be_visible()
