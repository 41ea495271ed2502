from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from playwright.async_api import Locator, Page, Route, expect

from pathfleet.cluster.config import config_files
from pathfleet.cluster.storage import storages
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.storage import tasks
from pathfleet.core.storage.tasks import Holder, MapUse, Task
from pathfleet.errors import CannotTell
from tests.api.site import Site
from tests.cluster.guests import WithGuests
from tests.cluster.hosts import GIB, Host, San
from tests.ui import scene
from tests.ui.pages import accessible, is_change, picture, plan, signed_in
from tests.ui.storage_site import row, served


@pytest.fixture
def san() -> San:
    """A LUN with two volumes, one of them active."""
    volumes = {"vm-100-disk-0": GIB // 4, "scratch": GIB // 2}
    return San({"pve1": Host(active={"vm-100-disk-0"})}, volumes=volumes)


@pytest.fixture
async def here(tmp_path: Path, san: San) -> AsyncIterator[Site]:
    """A cluster of one node."""
    async with served(tmp_path, san, "pve1") as there:
        yield there


async def as_admin(page: Page, here: Site, storage: str = "") -> None:
    await signed_in(page, here, f"#/storage/{storage}", token=here.tokens[Role.ADMIN])


async def test_storages_have_their_size_on_the_node(page: Page, here: Site) -> None:
    await as_admin(page, here, "vms")
    await expect(row(page, "vms")).to_contain_text("active")
    await expect(row(page, "vms")).to_contain_text("1 GiB")
    await expect(row(page, "elsewhere")).to_contain_text("not on this node")
    await expect(row(page, "local")).to_contain_text("another type")
    await expect(row(page, "vm-100-disk-0")).to_contain_text("256 MiB")
    await expect(row(page, "vm-100-disk-0")).to_contain_text("100")
    await expect(page.get_by_role("button", name="Grow the LUN…")).to_be_enabled()
    await picture(page, "storage-lvm")
    await accessible(page)


async def test_the_volumes_of_a_multipath_storage_are_on_the_page_of_luns(page: Page, here: Site) -> None:
    await as_admin(page, here, "san")
    await page.get_by_role("link", name="All LUNs").click()
    await expect(row(page, "db-data")).to_contain_text("optimal")
    await expect(page.get_by_role("button", name="Retire the LUN mail")).to_be_enabled()
    await picture(page, "storage-multipath")
    await accessible(page)


async def test_a_volume_is_created_after_a_preview(page: Page, here: Site, san: San) -> None:
    await as_admin(page, here, "vms")
    await page.get_by_role("button", name="New volume").click()
    size, create = page.get_by_label("Size", exact=True), page.get_by_role("button", name="Create volume")
    await size.fill("2T")
    await expect(page.get_by_text("Enter a guest or a name.")).to_be_visible()
    await page.get_by_label("Guest", exact=True).fill("101")
    await expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("insufficient free space")
    await expect(create).to_be_disabled()
    await size.fill("32")
    await expect(plan(page, "Warnings")).to_contain_text("a size without a unit is in bytes; for GiB, write 32G")
    await expect(page.get_by_text("Create a volume of only")).to_be_visible()
    await picture(page, "storage-allocate-bytes")
    await size.fill("128M")
    await expect(plan(page, "Effects")).to_contain_text("create volume vms:vm-101-disk-0 of 128 MiB")
    await picture(page, "storage-allocate")
    await accessible(page)
    await create.click()
    await expect(row(page, "vm-101-disk-0")).to_be_visible()
    assert san.volumes["vm-101-disk-0"] == 128 << 20


async def test_a_volume_can_only_grow(page: Page, here: Site, san: San) -> None:
    await as_admin(page, here, "vms")
    await page.get_by_role("button", name="Grow scratch").click()
    await page.get_by_label("New size").fill("128M")
    await expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("cannot shrink")
    await expect(page.get_by_role("button", name="Grow", exact=True)).to_be_disabled()
    await page.get_by_label("New size").fill("768M")
    await expect(plan(page, "Effects")).to_contain_text("grow volume vms:scratch to 768 MiB")
    await page.get_by_role("button", name="Grow", exact=True).click()
    await expect(row(page, "scratch")).to_contain_text("768 MiB")
    assert san.volumes["scratch"] == 768 << 20


async def test_an_edit_after_a_lost_answer_gets_its_own_plan(page: Page, here: Site, san: San) -> None:
    await as_admin(page, here, "vms")
    await page.get_by_role("button", name="Grow scratch").click()
    size, grow = page.get_by_label("New size"), page.get_by_role("button", name="Grow", exact=True)
    await size.fill("640M")
    await expect(plan(page, "Effects")).to_contain_text("to 640 MiB")

    async def disconnect(route: Route) -> None:
        if not is_change(route.request):
            return await route.continue_()
        await page.route("**/content/scratch*", lambda later: later.abort())
        return await route.abort()

    await page.route("**/content/scratch*", disconnect)
    await grow.click()
    await expect(page.get_by_text("Reading what happened")).to_be_visible()
    await size.fill("768M")
    await page.unroute_all()
    await grow.click()
    await expect(plan(page, "Effects")).to_contain_text("to 768 MiB")
    await expect(grow).to_be_enabled()
    assert san.volumes["scratch"] == GIB // 2


async def test_the_disk_of_a_guest_has_the_command_of_proxmox_ve(page: Page, here: Site, tmp_path: Path) -> None:
    file = tmp_path / "nodes/pve1/qemu-server/100.conf"
    file.parent.mkdir(parents=True)
    file.write_text("scsi1: vms:scratch\n")
    async with WithGuests("pve1", here.memory) as store:
        store.mount = tmp_path
        object.__setattr__(here.service, "store", store)
        await as_admin(page, here, "vms")
        await page.get_by_role("button", name="Grow scratch").click()
        await page.get_by_label("New size").fill("768M")
        await expect(page.get_by_text("qm disk resize 100 scsi1 768M")).to_be_visible()
        await accessible(page)


async def test_the_web_ui_shows_the_command_that_frees_a_volume(page: Page, here: Site, san: San) -> None:
    await as_admin(page, here, "vms")
    await page.get_by_role("button", name="Free scratch").click()
    await expect(page.get_by_text("pathfleet storage free vms:scratch")).to_be_visible()
    await expect(page.get_by_role("dialog")).to_contain_text("free volume vms:scratch of 512 MiB; its data is lost")
    await picture(page, "storage-free")
    await accessible(page)
    await page.get_by_role("button", name="Close").click()
    assert "scratch" in san.volumes


async def test_a_refused_change_shows_the_reason(page: Page, tmp_path: Path, san: San) -> None:
    async with served(tmp_path, san, "pve1", "pve2") as here:
        await as_admin(page, here, "vms")
        size = san.volumes["scratch"]
        await page.get_by_role("button", name="Grow scratch").click()
        await page.get_by_label("New size").fill("768M")
        await expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("pve2")
        assert san.volumes["scratch"] == size


async def test_a_node_that_is_down_can_be_left_out_after_an_error(page: Page, tmp_path: Path, san: San) -> None:
    async with served(tmp_path, san, "pve1", "pve2", down=("pve2",)) as here:
        await as_admin(page, here, "vms")
        await page.get_by_role("button", name="Grow scratch").click()
        await page.get_by_label("New size").fill("768M")
        await page.get_by_label("Leave out pve2, which does not answer").check()
        await expect(plan(page, "Warnings")).to_contain_text("node pve2 may still run guests")
        await picture(page, "storage-left-out")
        await accessible(page)
        await page.get_by_role("button", name="Grow", exact=True).click()
        await expect(row(page, "scratch")).to_contain_text("768 MiB")


async def test_a_node_that_is_online_cannot_be_left_out(page: Page, tmp_path: Path, san: San) -> None:
    async with served(tmp_path, san, "pve1", "pve2", "pve3", down=("pve3",)) as here:
        await as_admin(page, here, "vms")
        await page.get_by_role("button", name="Grow scratch").click()
        dialog = page.get_by_role("dialog")
        await page.get_by_label("New size").fill("768M")
        await expect(dialog.get_by_label("Leave out pve3")).to_be_visible()
        await expect(dialog.get_by_text("Node pve2 is online, so you cannot leave it out")).to_be_visible()
        await expect(dialog.get_by_label("Leave out pve2")).to_have_count(0)
        await picture(page, "storage-silent-online")
        await accessible(page)
        await dialog.get_by_role("button", name="Cancel").click()
        await page.get_by_role("button", name="Grow the LUN…").click()
        await expect(dialog.get_by_label("Leave out pve3")).to_be_visible()
        await expect(dialog.get_by_text("Node pve2 is online, so you cannot leave it out")).to_be_visible()
        await expect(dialog.get_by_label("Leave out pve2")).to_have_count(0)


async def test_a_node_that_is_back_is_no_longer_left_out(page: Page, tmp_path: Path, san: San) -> None:
    async with served(tmp_path, san, "pve1", "pve2", down=("pve2",)) as here:
        await as_admin(page, here, "vms")
        await page.get_by_role("button", name="Grow the LUN…").click()
        dialog = page.get_by_role("dialog")
        await dialog.get_by_label("Leave out pve2").check()
        await expect(dialog.get_by_role("button", name="Grow without pve2")).to_be_visible()
        await scene.say(here.memory, "pve2", scene.Speech())
        await expect(dialog.get_by_text("Node pve2 is online, so you cannot leave it out")).to_be_visible()
        await expect(dialog.get_by_role("button", name="Grow on all nodes")).to_be_disabled()


async def test_a_volume_whose_answer_is_lost_is_created_once(page: Page, here: Site, san: San) -> None:
    async def without_reply(route: Route) -> None:
        if route.request.method == "GET" or route.request.post_data_json.get("dry-run"):
            await route.continue_()
            return
        await route.fetch()
        await route.abort()

    await as_admin(page, here, "vms")
    await page.route("**/content*", without_reply)
    await page.get_by_role("button", name="New volume").click()
    await page.get_by_label("Guest", exact=True).fill("101")
    await page.get_by_label("Size", exact=True).fill("128M")
    await page.get_by_role("button", name="Create volume").click()
    await expect(page.get_by_role("dialog")).to_contain_text("Saved. The answer was lost")
    assert [name for name in san.volumes if "101" in name] == ["vm-101-disk-0"]


async def test_after_a_lost_answer_the_page_reads_the_result(page: Page, here: Site, san: San) -> None:
    async def without_reply(route: Route) -> None:
        if route.request.post_data_json.get("dry-run"):
            await route.continue_()
            return
        await route.fetch()
        await route.abort()

    await as_admin(page, here, "vms")
    await page.route("**/content/scratch*", without_reply)
    await page.get_by_role("button", name="Grow scratch").click()
    await page.get_by_label("New size").fill("768M")
    await page.get_by_role("button", name="Grow", exact=True).click()
    await expect(page.get_by_role("dialog")).to_contain_text("Saved. The answer was lost")
    assert san.volumes["scratch"] == 768 << 20
    await page.get_by_role("button", name="Close").click()
    await expect(row(page, "scratch")).to_contain_text("768 MiB")


@pytest.mark.parametrize("base", ["\tbase portal:0.0.1.scsi-3600140512345\n", ""])
async def test_a_base_without_a_lun_is_text(page: Page, tmp_path: Path, san: San, base: str) -> None:
    text = f"iscsi: portal\n\tportal 192.0.2.1\n\ttarget iqn.x\n\nlvm: vms\n\tvgname vms\n{base}\tshared 1\n\n"
    async with served(tmp_path, san, "pve1", text=text) as here:
        await as_admin(page, here, "vms")
        region = page.get_by_role("region", name="vms", exact=True)
        await expect(region.get_by_text("pathfleet storage grow vms")).to_be_visible()
        await expect(region.get_by_role("link")).to_have_count(0)
        await expect(region.get_by_text("portal:0.0.1.scsi-3600140512345")).to_have_count(1 if base else 0)
        await expect(region.get_by_role("button", name="Grow the LUN…")).to_have_count(0)
        await picture(page, "storage-no-lun")
        await accessible(page)


async def test_settings_that_strand_a_volume_need_consent(page: Page, here: Site, san: San) -> None:
    san.hosts["pve1"].open.add("vm-100-disk-0")
    await as_admin(page, here)
    await page.get_by_role("link", name="vms", exact=True).click()
    await page.get_by_role("button", name="Settings").click()
    dialog, save = page.get_by_role("dialog"), page.get_by_role("button", name="Save settings")
    await expect(save).to_be_disabled()
    await dialog.get_by_label("Nodes", exact=True).fill("pve9")
    await expect(plan(page, "Warnings")).to_contain_text("pve9")
    await expect(plan(page, "Dangers")).to_contain_text("vm-100-disk-0")
    await expect(save).to_be_disabled()
    await picture(page, "storage-settings")
    await accessible(page)
    await dialog.get_by_label("I accept these dangers").check()
    await dialog.get_by_label("Nodes", exact=True).fill("pve8")
    await expect(plan(page, "Warnings")).to_contain_text("pve8")
    await expect(save).to_be_disabled()
    await dialog.get_by_label("I accept these dangers").check()
    await save.click()
    await expect(row(page, "vms")).to_contain_text("pve8")


async def test_a_storage_changes_after_another_admin_has_changed_it(page: Page, here: Site, san: San) -> None:
    san.hosts["pve1"].active.clear()
    await as_admin(page, here)
    await page.get_by_role("link", name="safe", exact=True).click()
    async with here.connected(Role.ADMIN) as other:
        (await other.put("/storage/safe", json={"content": "rootdir"})).raise_for_status()
        await page.get_by_role("button", name="Settings…").click()
        await page.get_by_label("Overwrite volumes with zeros").uncheck()
        await page.get_by_role("button", name="Save settings").click()
        await expect(page.get_by_role("dialog")).to_have_count(0)
        properties = (await storages.read(here.store)).storages.storages["safe"].properties
        assert (properties["content"], properties.get("saferemove")) == ("rootdir", None)
        (await other.put("/storage/safe", json={"content": "images"})).raise_for_status()
    await page.get_by_role("button", name="Remove…").click()
    await page.get_by_role("button", name="Remove storage").click()
    await expect(row(page, "safe")).to_have_count(0)


async def test_consent_covers_no_danger_that_comes_after_the_preview(page: Page, here: Site, san: San) -> None:
    san.hosts["pve1"].active.clear()
    await as_admin(page, here)
    await page.get_by_role("link", name="vms", exact=True).click()
    await page.get_by_role("button", name="Remove…").click()
    dialog, remove = page.get_by_role("dialog"), page.get_by_role("button", name="Remove storage")
    await expect(remove).to_be_enabled()
    for volume in ("scratch", "vm-100-disk-0"):  # the first meets a request without force, the second one with it
        san.hosts["pve1"].active.add(volume)
        await remove.click()
        await expect(plan(page, "Dangers")).to_contain_text(volume)
        await expect(dialog).to_contain_text("Nothing was changed, because the plan is different now")
        await expect(remove).to_be_disabled()
        assert "vms" in (await storages.read(here.store)).storages.storages
        await dialog.get_by_label("I accept these dangers").check()
    await picture(page, "storage-replanned")
    await remove.click()
    await expect(row(page, "vms")).to_have_count(0)


class Bare(San):
    """A LUN with a path and without a map."""

    def answer(self, node: str, task: Task[Any]) -> Any:
        if isinstance(task, tasks.Holders):
            seen = self.hosts[node].seen[:1]
            return MapUse(None, paths=seen, holders=(Holder("mount", "/srv/bare", "sda"),))
        return super().answer(node, task)


async def test_users_of_a_path_without_a_map_are_shown(page: Page, tmp_path: Path) -> None:
    async with served(tmp_path, Bare({"pve1": Host()}), "pve1") as here:
        await as_admin(page, here, "vms")
        await page.get_by_role("button", name="Grow the LUN…").click()
        dialog = page.get_by_role("dialog")
        await expect(dialog.get_by_role("row").filter(has_text="pve1")).to_contain_text("mount /srv/bare")
        await expect(dialog.get_by_role("heading", name="Effects")).to_have_count(0)
        await picture(page, "storage-lun-bare")
        await accessible(page)


async def test_node_names_are_not_split(page: Page, tmp_path: Path, san: San) -> None:
    long = "pve-rack-07-production"
    async with served(tmp_path, san, "pve1", long, down=(long,)) as here:
        await page.set_viewport_size({"width": 390, "height": 800})
        await as_admin(page, here, "vms")
        await page.get_by_role("button", name="Grow the LUN…").click()
        headers = page.get_by_role("dialog").get_by_role("rowheader")
        await expect(headers.filter(has_text=long)).to_be_visible()
        lines = (
            "all => all.map(th => { const range = document.createRange(); range.selectNodeContents(th);"
            " return new Set([...range.getClientRects()].map(each => each.top)).size; })"
        )
        assert set(await headers.evaluate_all(lines)) == {1}
        await picture(page, "phone-storage-lun-silent")


async def test_a_storage_is_created_on_an_unused_lun(page: Page, here: Site, san: San) -> None:
    san.hosts["pve1"].active.clear()  # the fake nodes use one LUN for every WWID
    await as_admin(page, here)
    await page.get_by_role("button", name="New storage").click()
    await page.get_by_label("Name", exact=True).fill("fresh")
    options = page.get_by_label("LUN", exact=True).get_by_role("option")
    await expect(options.filter(has_text="san:")).to_have_count(2)
    await page.get_by_label("LUN", exact=True).select_option(f"san:{scene.wwid(2)}")
    await expect(plan(page, "Effects")).to_contain_text("pve1: create group fresh")
    await picture(page, "storage-new")
    await accessible(page)
    await page.get_by_role("button", name="Create storage").click()
    await expect(row(page, "fresh")).to_be_visible()
    made = (await storages.read(here.store)).storages.storages["fresh"]
    assert (made.vgname, made.base) == ("fresh", f"san:{scene.wwid(2)}")
    assert san.steps("CreateGroup") == [("pve1", "CreateGroup")]


async def test_the_first_storage_on_a_new_lun_gets_its_base(page: Page, tmp_path: Path) -> None:
    async with served(tmp_path, San({"pve1": Host()}), "pve1", text="") as here:
        digest = (await config_files.read(here.store)).combined_digest
        await scene.say(here.memory, "pve1", scene.Speech(digest=digest))
        await signed_in(page, here, f"#/luns/add?added={scene.wwid(2)}", token=here.tokens[Role.ADMIN])
        await page.get_by_role("button", name="New storage").click()
        await page.get_by_label("Name", exact=True).fill("fresh")
        await expect(plan(page, "Effects")).to_contain_text("add the multipath storage luns")
        await page.get_by_role("button", name="Create storage").click()
        await expect(page.get_by_role("dialog")).to_have_count(0)
        assert (await storages.read(here.store)).storages.storages["fresh"].base == f"luns:{scene.wwid(2)}"


async def retire_dialog(page: Page, here: Site) -> Locator:
    """Open the dialog that retires the LUN, and return it after the nodes replied."""
    # the fake nodes use one LUN for every WWID
    await signed_in(page, here, "#/luns", token=here.tokens[Role.ADMIN])
    await page.get_by_role("button", name="Retire the LUN mail").click()
    dialog = page.get_by_role("dialog")
    await expect(dialog.get_by_role("row").filter(has_text="dm-3")).to_be_visible()
    return dialog


async def test_a_lun_grows_after_a_preview(page: Page, here: Site, san: San) -> None:
    san.size = 2 * GIB
    await as_admin(page, here, "vms")
    await page.get_by_role("button", name="Grow the LUN…").click()
    dialog = page.get_by_role("dialog")
    await expect(dialog.get_by_role("row").filter(has_text="volume vms/vm-100-disk-0")).to_contain_text("2/2")
    await expect(dialog.get_by_text("Storages on it: vms, safe.")).to_be_visible()
    await expect(dialog.get_by_role("listitem").nth(1)).to_contain_text("pve1: resize the map")
    assert {task for _, task in san.told} <= {"Holders", "Volumes", "GroupStatus", "GroupStatuses"}
    await picture(page, "storage-lun-grow")
    await accessible(page)
    await dialog.get_by_role("button", name="Grow on all nodes").click()
    await expect(dialog.get_by_text("The LUN has 2 GiB on pve1.")).to_be_visible()
    await expect(dialog.get_by_text("pve1: the map grew to 2 GiB")).to_be_visible()
    await picture(page, "storage-lun-grown")
    await accessible(page)
    assert san.disk == 2 * GIB


async def test_retiring_a_lun_requires_its_wwid(page: Page, here: Site, san: San) -> None:
    san.hosts["pve1"].active.clear()
    dialog = await retire_dialog(page, here)
    button = dialog.get_by_role("button", name="Retire on all nodes")
    await expect(button).to_be_disabled()
    wwid = scene.wwid(2)
    await dialog.get_by_label(f"Type {wwid} to continue").fill(f"{wwid} ")
    await picture(page, "storage-lun-retire")
    await accessible(page)
    await button.click()
    await expect(dialog.get_by_text("The LUN is removed from pve1. Unmap it on the array now.")).to_be_visible()
    await expect(dialog.get_by_text("Cluster: removed the LUN from the allowlist")).to_be_visible()
    assert san.hosts["pve1"].map is None
    assert wwid not in (await config_files.read(here.store)).configuration.wwids


async def test_a_lun_in_use_cannot_be_retired(page: Page, here: Site, san: San) -> None:
    san.hosts["pve1"].holders = (Holder("mount", "/srv/<b>x</b>", "dm-3"),)
    dialog = await retire_dialog(page, here)
    await dialog.get_by_label("Type").fill(scene.wwid(2))
    await expect(dialog.get_by_text("is in use, nothing was changed: node pve1: mount /srv/<b>x</b>")).to_be_visible()
    await expect(dialog.get_by_role("button", name="Retire on all nodes")).to_be_disabled()


async def test_a_lun_with_a_group_needs_confirmation(page: Page, here: Site, san: San) -> None:
    san.hosts["pve1"].active.clear()
    san.hosts["pve1"].holders = (Holder("group", "old (2 volumes)", "dm-3"),)
    dialog = await retire_dialog(page, here)
    await dialog.get_by_label("Type").fill(scene.wwid(2))
    button = dialog.get_by_role("button", name="Retire on all nodes")
    await expect(button).to_be_disabled()
    await dialog.get_by_label("I accept these dangers").check()
    await expect(button).to_be_enabled()


async def test_a_stopped_change_can_continue(page: Page, here: Site, san: San) -> None:
    san.size = 2 * GIB
    san.fails["pve1", "ResizeMap"] = CannotTell("multipathd hangs")
    await as_admin(page, here, "vms")
    await page.get_by_role("button", name="Grow the LUN…").click()
    dialog = page.get_by_role("dialog")
    await dialog.get_by_role("button", name="Grow on all nodes").click()
    await expect(dialog.get_by_role("alert")).to_contain_text("resizing the map failed: node pve1: multipathd hangs")
    await expect(dialog.locator("ol > li").last).to_contain_text("failed pve1: resizing the map")
    await picture(page, "storage-lun-halted")
    await accessible(page)
    await dialog.get_by_role("button", name="Check again").click()
    await expect(dialog.get_by_role("listitem").nth(1)).to_contain_text("pve1: resize the map")
    await dialog.get_by_role("button", name="Grow on all nodes").click()
    await expect(dialog.get_by_role("alert")).to_contain_text("multipathd hangs")
    san.fails.clear()
    await dialog.get_by_role("button", name="Grow on all nodes").click()
    await expect(dialog.get_by_text("The LUN has 2 GiB on pve1.")).to_be_visible()


async def test_a_node_that_is_down_is_left_out_by_a_checkbox(page: Page, tmp_path: Path, san: San) -> None:
    async with served(tmp_path, san, "pve1", "pve2", down=("pve2",)) as here:
        await as_admin(page, here, "vms")
        await page.get_by_role("button", name="Grow the LUN…").click()
        dialog = page.get_by_role("dialog")
        button = dialog.get_by_role("button", name="Grow on all nodes")
        await expect(dialog.get_by_role("alert")).to_contain_text("node pve2 is offline")
        await expect(button).to_be_disabled()
        await dialog.get_by_label("Leave out pve2, which does not answer").check()
        await expect(plan(page, "Not checked")).to_contain_text("cannot grow the LUN on pve2")
        await expect(dialog.get_by_role("button", name="Grow without pve2")).to_be_disabled()
        await dialog.get_by_label("Go ahead without these checks").check()
        await expect(dialog.get_by_role("button", name="Grow without pve2")).to_be_enabled()
        await picture(page, "storage-lun-unchecked")
        await dialog.get_by_role("button", name="Cancel").click()
        await page.get_by_role("link", name="LUNs", exact=True).click()
        await page.get_by_role("button", name="Retire the LUN").first.click()
        await dialog.get_by_label("Leave out pve2").check()
        await expect(dialog.get_by_role("button", name="Retire without pve2")).to_be_visible()


async def test_a_storage_is_changed_and_removed(page: Page, here: Site, san: San) -> None:
    san.hosts["pve1"].active.clear()
    await as_admin(page, here, "vms")
    await page.get_by_role("button", name="Settings").click()
    await page.get_by_role("dialog").get_by_label("Nodes", exact=True).fill("pve1, pve2")
    await page.get_by_role("button", name="Save settings", exact=True).click()
    await expect(row(page, "vms")).to_contain_text("pve1,pve2")
    await page.get_by_role("link", name="san", exact=True).click()
    await page.get_by_role("region", name="san", exact=True).get_by_role("button", name="Remove").click()
    await expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("is the base of vms, safe")
    await page.get_by_role("button", name="Cancel").click()
    await page.get_by_role("link", name="vms", exact=True).click()
    await page.get_by_role("region", name="vms", exact=True).get_by_role("button", name="Remove").click()
    await page.get_by_role("button", name="Remove storage").click()
    await expect(row(page, "vms")).to_have_count(0)


async def test_an_auditor_can_only_read(page: Page, here: Site) -> None:
    await signed_in(page, here, "#/storage/vms")
    await expect(row(page, "scratch")).to_be_visible()
    for name in ("New volume", "Grow scratch", "Grow the LUN", "Remove", "New storage"):
        await expect(page.get_by_role("button", name=name)).to_be_disabled()
    await expect(page.get_by_text("Only administrators can change this.")).to_be_visible()


async def test_an_operator_can_grow_but_not_remove(page: Page, here: Site) -> None:
    await signed_in(page, here, "#/storage/vms", token=here.tokens[Role.OPERATOR])
    await expect(row(page, "scratch")).to_be_visible()
    for name in ("New volume", "Grow scratch", "Grow the LUN"):
        await expect(page.get_by_role("button", name=name)).to_be_enabled()
    for name in ("Remove", "New storage"):
        await expect(page.get_by_role("button", name=name)).to_be_disabled()
    await expect(page.get_by_text("Operators can grow volumes and LUNs")).to_be_visible()


async def test_a_hostile_volume_name_stays_text(page: Page, here: Site, san: San) -> None:
    evil = "<img src=x onerror=document.title=1>`id`"
    san.volumes[evil] = GIB
    await as_admin(page, here, "safe")
    await expect(row(page, evil)).to_be_visible()
    await page.get_by_role("button", name="Free <img").click()
    await expect(page.get_by_text("pathfleet storage free STORAGE:NAME")).to_be_visible()
    assert await page.locator("img").count() == 0


async def test_phone_and_dark_mode(page: Page, here: Site) -> None:
    await page.emulate_media(color_scheme="dark")
    await page.set_viewport_size({"width": 390, "height": 800})
    await as_admin(page, here, "vms")
    await expect(row(page, "scratch")).to_be_visible()
    assert await page.evaluate("(each => each.scrollWidth - each.clientWidth)(document.querySelector('main'))") <= 0
    await picture(page, "phone-storage-dark")
    await accessible(page)
    await page.get_by_role("link", name="san", exact=True).click()
    await expect(page.get_by_role("heading", name="san")).to_be_visible()
    assert await page.evaluate("document.documentElement.scrollWidth") == 390


async def test_an_image_cannot_be_changed_and_a_removal_names_active_volumes(page: Page, here: Site, san: San) -> None:
    san.volumes["vm-101-disk-0.qcow2"] = GIB
    await as_admin(page, here, "vms")
    await expect(row(page, "vm-101-disk-0.qcow2 (qcow2)").get_by_role("button", disabled=True)).to_have_count(2)
    await page.get_by_role("button", name="Remove…").click()
    await expect(plan(page, "Dangers")).to_contain_text("vm-100-disk-0")
    await expect(plan(page, "Effects")).to_contain_text("remove storage vms; its data stays")
    await picture(page, "storage-remove")
