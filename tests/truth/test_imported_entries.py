"""Proxmox VE 9.3 expects an entry on all nodes, so the import and the migration fit entries to their nodes."""

import asyncio

import pytest

from pathfleet.core.config import configuration
from tests.proxmox.demo import reporter
from tests.truth.admin import FC, site
from tests.truth.storages import SECOND, write
from tests.truth.upgrading import rehearse_before_9_3

pytestmark = pytest.mark.system
GONE = f"3600a0980{7:024}"
#: Only pve1 has `spare`, and `other` of the second array.
SAN = site(hosts=2) + 'hosts = ["pve1"]' + SECOND.format(FC) + 'hosts = ["pve1"]'


async def declares_second_array(admin):
    await asyncio.sleep(61)
    lun = await admin.reads(f"status {admin.wwid('other')}")
    wwnn = lun["array-name"].partition("(")[2].rstrip(")").replace(":", "")
    await admin.types(f"fabric on-demand array:0x{wwnn}")


async def entries(admin):
    """Return the `nodes` of each entry, by the name of its LUN."""
    names = {live.wwid: name for name, live in admin.demo.san.fabric.luns.items()}
    text = (await admin.types("store show multipath.cfg")).out
    return {names.get(wwid, wwid): values.get("nodes") for wwid, values in configuration.parse(text).wwids.items()}


async def upgrades_with_all_entries(admin):
    wwids = [GONE, *(live.wwid for live in admin.demo.san.fabric.luns.values())]
    await write(admin, "multipath.cfg", "".join(f"wwid: {wwid}\n\n" for wwid in wwids))
    reporter("pve1").touch()
    await admin.problem("luns-missing")


@pytest.mark.long
def test_an_upgrade_after_the_import_misses_no_lun(monkeypatch):
    async def work(admin):
        await declares_second_array(admin)
        with (admin.demo.san.node("pve1").directory / "wwids").open("a") as file:
            file.write(f"/{GONE}/\n")
        imported = await admin.reads("config import --yes --no-canary")
        await asyncio.sleep(30)
        reporter("pve1").touch()
        await asyncio.sleep(30)
        assert [problem["title"] for problem in await admin.problems("luns-missing")] == []
        assert await entries(admin) == {"vm1": None, "vm2": None, "spare": "pve1"}
        assert {f"LUN {GONE}", f"LUN {admin.wwid('other')}"} <= {left["what"] for left in imported["left"]}

    rehearse_before_9_3(SAN, work, monkeypatch)


@pytest.mark.long
def test_the_migration_repairs_existing_entries(monkeypatch):
    async def work(admin):
        await declares_second_array(admin)
        await upgrades_with_all_entries(admin)
        with admin.hurrying():
            ran = await admin.types("config migrate --yes")
        assert await entries(admin) == {"vm1": None, "vm2": None, "spare": "pve1"}
        assert f"LUN {GONE} will have no entry, because no node sees it" in ran.err
        await asyncio.sleep(30)
        assert await admin.problems("luns-missing") == []
        assert admin.wwid("other") in admin.demo.san.node("pve1").kernel.maps
        assert (await admin.reads("config migrate --dry-run"))["diff"] == []

    rehearse_before_9_3(SAN, work, monkeypatch)


@pytest.mark.long
def test_the_migration_takes_no_entry_from_a_silent_node(monkeypatch):
    async def work(admin):
        await upgrades_with_all_entries(admin)
        alerts = (await admin.types("alerts list -o json", code=None)).out
        assert "--decommission" not in alerts
        assert f"`pathfleet config lun remove {GONE}`" in alerts
        await admin.breaks("pve2", wait=70)
        preview = await admin.reads("config migrate --dry-run")
        assert preview["diff"] == []
        assert "the current LUNs of node pve2 are unknown" in preview["warnings"][0]

    rehearse_before_9_3(SAN, work, monkeypatch)
