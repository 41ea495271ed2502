"""Where storage.cfg has a plug-in, other LUNs keep their protection, and no output has its secrets."""

import asyncio

import pytest

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.storage import storagecfg
from tests.api.site import site as api_site
from tests.truth.admin import FC, ISCSI, NVME, rehearse
from tests.truth.storages import PURE, SECRET, missing, san, write

IQN = "iqn.2005-10.org.freenas.ctl:pve"


def on_site(work, transport=ISCSI):
    async def once_ids_are_stored(admin):
        await asyncio.sleep(61)
        await work(admin)

    rehearse(san(transport), once_ids_are_stored)


@pytest.mark.parametrize("transport", [FC, ISCSI, NVME], ids=["fc", "iscsi", "nvme"])
def test_a_declaration_ends_the_problem_of_its_array_only(transport):
    async def work(admin):
        await write(admin, "storage.cfg", PURE)
        await admin.breaks("spare", "detach", "pve2", wait=15)
        assert (await missing(admin))[0] == {"spare"}
        (array,) = (array for array in (await admin.reads("fabric list"))["arrays"] if "PURE" in str(array))
        await admin.types(f"fabric on-demand {array['id']}")
        await admin.breaks("other", "detach", "pve2", wait=15)
        assert (await missing(admin))[0] == {"other"}

    on_site(work, transport)


def test_no_declaration_is_suggested_for_a_lun_of_a_storage():
    async def work(admin):
        await admin.breaks("spare", "detach", "pve2", wait=5)
        lvm = (
            f"iscsi: san\n\tportal a\n\ttarget b\n\nlvm: vg\n\tvgname vg\n\tbase san:0.0.1.scsi-{admin.wwid('spare')}"
        )
        for text in (PURE, PURE + lvm, lvm):
            await write(admin, "storage.cfg", text)
            await asyncio.sleep(12)
            lacking, remedy = await missing(admin)
            assert (lacking, "on-demand" in remedy) == ({"spare"}, text == PURE), text
        assert await admin.verdict() == "CRITICAL"

    on_site(work)


def test_the_properties_of_a_plugin_follow_its_own_schema():
    assert storagecfg.parse(f"{PURE[:-1]}\tportal a\n\tportal b\n\tsparse yes\n").problems == ()


def test_no_output_has_a_secret():
    async def work(admin):
        damaged = (
            f"\ttoken {SECRET}\n\nzfs: nas\n\tfreenas_password {SECRET}\n\tkey={SECRET}\n{SECRET}\nkey: {SECRET}\n"
        )
        await write(admin, "storage.cfg", PURE + damaged)
        await admin.breaks("spare", "detach", "pve2", wait=15)
        await admin.types(f"store backup {admin.directory}/saved")
        shown = [await admin.reads(line, code=None) for line in ("status", "doctor", "storage list", "history")]
        await write(admin, "storage.cfg", "")
        shown.append(await admin.types(f"store restore {admin.directory}/saved --yes"))
        assert "purestorage" in str(shown[-1])
        assert [output for output in shown if SECRET in str(output)] == []

    on_site(work)


async def test_only_admins_get_the_values_of_a_plugin():
    async with api_site() as here:
        await here.store.swap("storage.cfg", PURE.encode(), None)
        async with here.connected(Role.ADMIN) as client:
            whole = (await client.get("/storage/pure")).json()["data"]
        for shown in (await here.data("/storage/pure"), *await here.data("/storage")):
            assert (shown.keys(), SECRET in str(shown), SECRET in str(whole)) == (whole.keys(), False, True)
