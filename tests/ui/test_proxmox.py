"""On Proxmox VE 9.3, the web UI changes the configuration of Proxmox VE, and shows nodes without pathfleet."""

from __future__ import annotations

import time
from urllib.parse import parse_qs, urlsplit

from playwright.async_api import Page, expect

from pathfleet.cluster.store.tokens import Role
from pathfleet.store import File
from tests import proxmox
from tests.api.site import site
from tests.ui import scene
from tests.ui.pages import accessible, is_change, picture, plan, signed_in

STORAGES = "lvm: vms\n\tvgname vms\n\tshared 1\n\n"


async def test_the_configuration_of_proxmox_ve_can_be_changed(page: Page) -> None:
    memory = await scene.cluster(scene.troubled(), STORAGES)
    memory.files["multipath.cfg"] = File(f"wwid: {scene.wwid(0)}\n\talias db-data\n\n".encode(), "c1")
    lun = {"wwid": scene.wwid(0), "state": "degraded", "paths-total": 4, "paths-active": 2, "name": "db-data"}
    memory.values["pve4"] = {"multipath": proxmox.value(time.time(), [lun], other_maps=1)}
    async with site(name="pve1", memory=memory, found=scene.found()) as here:
        await signed_in(page, here, "#/cluster", token=here.tokens[Role.ADMIN])
        cell = page.get_by_role("row", name="db-data").get_by_text("2/4").last
        await expect(cell).to_be_visible()
        await picture(page, "cluster-on-proxmox")
        await page.goto(page.url.replace("cluster", "configuration"))
        await expect(page.get_by_text("Proxmox VE applies this configuration")).to_be_visible()
        await page.get_by_role("navigation", name="Pages").get_by_role("link", name="Storage").click()
        await expect(page.get_by_role("link", name="db-data")).to_be_visible()
        await page.get_by_role("button", name="Add LUN…").click()
        await expect(page.get_by_text("Cannot read the disks of").filter(has_text="pve4")).to_be_visible()
        await accessible(page)
        await picture(page, "configuration-on-proxmox")
        await page.goto(page.url.replace("luns/add", "storage"))
        await page.get_by_role("button", name="New storage…").click()
        await expect(page.get_by_label("LUN")).to_be_visible()
        await expect(page.get_by_role("radio")).to_have_count(0)
        await picture(page, "storage-on-proxmox")
        await page.get_by_role("button", name="Cancel").click()
        await page.goto(page.url.replace("storage", "nodes/pve4"))
        await expect(page.get_by_role("heading", name="Reported by Proxmox VE")).to_be_visible()
        reported = page.get_by_role("row").filter(has=page.get_by_role("link", name="db-data"))
        await expect(reported).to_contain_text("2/4")
        await expect(page.get_by_role("alert")).to_have_count(0)
        await accessible(page)
        await picture(page, "node-on-proxmox")


async def test_the_removal_of_a_lun_shows_and_confirms_its_renames(page: Page) -> None:
    memory, wwid = await scene.cluster(scene.troubled(), ""), scene.wwid(0)
    memory.files["multipath.cfg"] = File(f"wwid: {wwid}\n\talias db-data\n\n".encode(), "c1")
    lun = {"wwid": wwid, "state": "optimal", "paths-total": 4, "paths-active": 4, "name": "db-data"}
    memory.values["pve3"]["multipath"] = proxmox.value(time.time(), [lun])
    async with site(name="pve1", memory=memory, found=scene.found()) as here:
        await signed_in(page, here, f"#/configuration/luns/{wwid}", token=here.tokens[Role.ADMIN])
        await page.get_by_role("button", name="Remove from allowlist").click()
        await expect(plan(page, "Effects")).to_contain_text(f"pve3: map db-data gets the name {wwid}")
        await expect(plan(page, "Not checked")).to_contain_text("db-data on pve3")
        await page.get_by_label("Go ahead without these checks").check()
        async with page.expect_request(is_change) as sent:
            await page.get_by_role("button", name="Rename and roll out").click()
        assert f"pve3/{wwid}/db-data/{wwid}" in parse_qs(urlsplit((await sent.value).url).query)["renames"]


async def test_an_auditor_learns_that_proxmox_ve_has_no_settings(page: Page) -> None:
    memory = await scene.cluster(None, "")
    lun = {"wwid": scene.wwid(0), "state": "optimal", "paths-total": 4, "paths-active": 4}
    memory.values["pve3"]["multipath"] = proxmox.value(time.time(), [lun])
    async with site(name="pve1", memory=memory) as here:
        await signed_in(page, here, "#/configuration")
        offer = page.get_by_label("Proxmox VE has no multipath settings yet")
        await expect(offer).to_contain_text("An administrator can import")
        await expect(offer.get_by_role("button")).to_have_count(0)
