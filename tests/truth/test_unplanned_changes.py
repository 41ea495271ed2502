"""A cut file, an old store and old copies change nothing on the nodes, are an error, and have a remedy that works."""

import asyncio
import re

import pytest

from pathfleet.cluster.store import store_files
from pathfleet.core.alerts import routes
from pathfleet.core.config import configuration
from pathfleet.core.storage import storagecfg
from pathfleet.settings import load
from pathfleet.store import open_store
from tests.truth.admin import rehearse, site
from tests.truth.receivers import CHAT, PAGER, add_pager

pytestmark = [pytest.mark.system, pytest.mark.long]
HOSTS = ("pve1", "pve2")


def opened(admin):
    return open_store(load(admin.demo.settings_file("pve1")).store_url, node="pve1")


async def snapshot(admin):
    async with opened(admin) as store:
        return {name: file.content for name, file in (await store_files.read(store)).items()}


async def put(admin, contents, names=store_files.ALL):
    async with opened(admin) as store:
        for name in names:
            file = await store.read(name)
            await store.swap(name, contents.get(name), file.revision if file else None)


def maps(admin):
    return [set(admin.demo.san.node(host).kernel.maps) for host in HOSTS]


def retries(admin):
    files = sorted(admin.directory.glob("etc/*/multipath/conf.d/*baseline.conf"))
    return [re.search(r'no_path_retry "?(\w+)', file.read_text())[1] for file in files]


async def errors(admin):
    return {problem["code"] for problem in await admin.problems() if problem["severity"] == "error"}


async def assert_all_is_well(admin):
    await asyncio.sleep(90)
    assert await errors(admin) == set()
    await admin.types("store check")
    await admin.types("config status")


async def move_on(admin):
    """Make the changes that an old store or an old copy lacks."""
    await admin.types(f"alerts routes add new {CHAT} --only-errors")
    await admin.types("alerts routes remove pager --yes")
    await admin.types("config set no-path-retry=30 --yes --force")
    await asyncio.sleep(90)


async def cut_inside_the_last_wwid(admin):
    whole = (await snapshot(admin))[configuration.FILE]
    await put(admin, {configuration.FILE: whole[:-20]}, [configuration.FILE])
    await asyncio.sleep(150)


def test_a_cut_configuration_is_held_until_it_is_reverted_or_accepted(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.types(f"config lun add {admin.wwid('vm1')} --yes")
        await admin.types(f"config lun add {admin.wwid('vm2')} --yes")
        await asyncio.sleep(90)
        before = maps(admin)
        await cut_inside_the_last_wwid(admin)
        problem, _ = await admin.problems("config-held")
        assert (problem["severity"], maps(admin)) == ("error", before)
        assert [page.alerts[0].kind for page in receivers.pages()] == ["config-held"]
        await admin.types(re.search(r"`(pathfleet config revert \d+)`", problem["seen"])[1] + " --yes")
        await assert_all_is_well(admin)

        await cut_inside_the_last_wwid(admin)
        assert f"uses LUN {admin.wwid('vm2')}" in (await admin.types("config apply --yes", code=69)).err
        await admin.types("config apply --force", code=69)
        assert await errors(admin) == {"config-held"}
        with admin.hurrying():
            await admin.types("config apply --yes --force")
        await asyncio.sleep(90)
        assert not await admin.problems("config-held")
        assert (await admin.reads("config history"))[0]["summary"].startswith("accepted: removed LUN")

    rehearse(site(hosts=2), work)


@pytest.mark.usefixtures("receivers")
def test_a_cut_storage_stays_until_the_repair():
    async def work(admin):
        whole = (await snapshot(admin))[storagecfg.FILE]
        await asyncio.sleep(10)
        await put(admin, {storagecfg.FILE: whole[: whole.rindex(b"lvm:")]}, [storagecfg.FILE])
        await asyncio.sleep(30)
        assert await errors(admin) == {"store-file-damaged"}
        await admin.types("store repair --yes")
        await assert_all_is_well(admin)
        assert (await snapshot(admin))[storagecfg.FILE] == whole

    rehearse(site(hosts=2), work)


@pytest.mark.parametrize("is_running", [True, False], ids=["the-newest-runs", "the-newest-is-off"])
def test_a_lost_store_gets_the_newest_copies(receivers, is_running):
    async def work(admin):
        await add_pager(admin)
        await admin.types("config set no-path-retry=queue --yes")
        await asyncio.sleep(90)
        await admin.breaks("pve1", "agent", wait=1)
        await move_on(admin)
        await admin.breaks("pve2", "agent", wait=1)
        await put(admin, {})
        receivers.accepted.clear()
        await admin.repairs("pve1", "agent", wait=0)
        if not is_running:
            await asyncio.sleep(30)
            await admin.types("store repair")
        await admin.repairs("pve2", "agent", wait=120)
        assert "store-file-damaged" in await errors(admin)
        assert receivers.accepted[CHAT]
        assert not (is_running and receivers.accepted[PAGER])
        assert "node pve2 has a newer copy" in (await admin.types("store repair --yes", code=69)).err
        await admin.types("store repair --yes", on="pve2")
        await assert_all_is_well(admin)
        assert retries(admin) == ["30", "30"]
        assert [*routes.decode((await snapshot(admin))[routes.FILE])] == ["new"]

    rehearse(site(hosts=2), work)


def test_an_old_store_changes_nothing_until_it_is_repaired_or_restored(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.types("config set no-path-retry=queue --yes")
        for name in ("gone", "kept"):
            await admin.types(f"token add {name} --role admin")
        await asyncio.sleep(90)
        old = await snapshot(admin)
        await admin.types("token remove gone --yes")
        await move_on(admin)
        for host in HOSTS:
            await admin.breaks(host, "agent", wait=1)
        await put(admin, old)
        receivers.accepted.clear()
        for host in HOSTS:
            await admin.repairs(host, "agent", wait=0)
        await asyncio.sleep(120)
        assert (await errors(admin), retries(admin)) == ({"store-file-damaged"}, ["30", "30"])
        assert (bool(receivers.accepted[CHAT]), receivers.accepted[PAGER]) == (True, [])
        backup = admin.directory / "old.json"
        await admin.types(f"store backup {backup}")
        for line in (
            "token add more --role admin",
            "config set no-path-retry=5 --yes",
            f"store restore {backup} --yes",
        ):
            assert "run `pathfleet store repair`" in (await admin.types(line, code=69)).err
        assert "`pathfleet store restore FILE` after this repair" in (await admin.types("store repair", code=69)).err
        await admin.types("store repair --yes")
        await assert_all_is_well(admin)
        assert retries(admin) == ["30", "30"]

        await admin.types(f"store restore {backup} --yes")
        await assert_all_is_well(admin)
        assert retries(admin) == ["queue", "queue"]
        assert {token["name"] for token in await admin.reads("token list")} & {"gone", "kept"} == {"kept"}

    rehearse(site(hosts=2), work)
