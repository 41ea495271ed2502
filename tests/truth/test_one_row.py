"""One fact is one row in `status` and one alert, while the doctor still lists each of its findings."""

from __future__ import annotations

import asyncio

import pytest

from tests.truth.admin import ISCSI, add_file, rehearse, site
from tests.truth.receivers import PAGER


async def rows(admin, *codes):
    return [(row["code"], row["nodes"]) for row in await admin.problems() if row["code"] in codes]


async def findings_by_row(admin, *codes):
    """Return the codes of the doctor's findings by the code of their problem."""
    doctor = await admin.reads("doctor")
    code_by_id, found = {row["id"]: row["code"] for row in doctor["problems"]}, {}
    for finding, row in zip(doctor["findings"], doctor["problem-ids"], strict=True):
        if finding["code"] in codes:
            found.setdefault(code_by_id[row], set()).add(finding["code"])
    return found


def hide(admin, host, lun):
    add_file(admin, host, f"blacklist {{\n wwid {admin.wwid(lun)}\n}}\n")


@pytest.mark.long
def test_a_blacklisted_map_is_one_row_that_one_acknowledgment_silences():
    codes = "unmanaged-map", "lun-blacklisted"

    async def work(admin):
        hide(admin, "pve2", "vm1")
        await admin.multipathd("pve2").reconfigure()
        await asyncio.sleep(120)
        assert await rows(admin, *codes) == [("unmanaged-map", ["pve2"])]
        assert await findings_by_row(admin, *codes) == {"unmanaged-map": {*codes}}
        row = await admin.problem("unmanaged-map")
        assert "local.conf, line 2" in row["detail"]

        await admin.types(f"accept {row['short-id']} --acknowledge --yes")
        await asyncio.sleep(300)
        assert await admin.verdict() == "OK"
        assert await findings_by_row(admin, *codes) == {}

        hide(admin, "pve1", "vm1")
        await admin.restarts("pve1")
        assert (await admin.problem("lun-blacklisted"))["nodes"] == ["pve1"]

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_an_alert_ends_only_with_its_fact_when_another_row_takes_over(receivers):
    async def work(admin):
        await admin.types(f"alerts routes add ops {PAGER}")
        hide(admin, "pve2", "vm1")
        await admin.restarts("pve2")
        await admin.problem("lun-blacklisted")
        await asyncio.sleep(300)
        await admin.multipathd("pve2").reconfigure()
        await asyncio.sleep(600)
        assert [message.event for message in receivers.accepted[PAGER]] == ["begin", "begin"]
        add_file(admin, "pve2", "")
        await admin.multipathd("pve2").reconfigure()
        await asyncio.sleep(900)
        assert await rows(admin, "unmanaged-map", "lun-blacklisted") == []
        assert receivers.open_incidents() == set()

    rehearse(site(hosts=2), work)


def test_a_lun_that_grew_on_one_node_is_one_row():
    codes = "size-differs", "map-size-differs"

    async def work(admin):
        await admin.breaks("vm1", "resize", "20G", wait=0)
        await admin.multipathd("pve1").ask(f"resize map {admin.wwid('vm1')}")
        await admin.restarts("pve2")
        await asyncio.sleep(120)
        assert [code for code, _ in await rows(admin, *codes)] == ["size-differs"]
        assert await findings_by_row(admin, *codes) == {"size-differs": {*codes}}

        await admin.breaks("vm2", "resize", "20G", wait=0)
        await admin.restarts("pve2")
        other = await admin.problem("map-size-differs")
        assert {wwid for cells in other["cells"] for wwid in cells["luns"]} == {admin.wwid("vm2")}

    rehearse(site(), work)


@pytest.mark.long
def test_a_local_file_that_overrides_the_cluster_is_one_row():
    codes = "local-config-conflict", "config-drifted"

    async def work(admin):
        add_file(admin, "pve2", "defaults {\n polling_interval 9\n}\n", name="zzz.conf")
        with admin.hurrying():
            await admin.types("config set polling-interval=7 --yes", code=None)
        await asyncio.sleep(300)
        assert await rows(admin, *codes) == [("local-config-conflict", ["pve2"])]
        assert await findings_by_row(admin, *codes) == {"local-config-conflict": {*codes}}

    rehearse(site(hosts=2), work)


def test_a_possible_volume_of_longhorn_is_one_row():
    codes = "longhorn-volume", "single-path"

    async def work(admin):
        await asyncio.sleep(120)
        assert await rows(admin, *codes) == [("longhorn-volume", ["pve1", "pve2"])]
        assert await findings_by_row(admin, *codes) == {"longhorn-volume": {*codes}}

    san = site(f'{ISCSI}\nvendor = "IET"\nproduct = "VIRTUAL-DISK"', hosts=2)
    rehearse(san.replace("controllers = 2", "controllers = 1").replace("ports = 2", "ports = 1"), work)


@pytest.mark.long
def test_an_acknowledged_conflict_covers_fewer_keywords_but_no_further_one():
    async def is_acknowledged_after(admin, change):
        with admin.hurrying():
            await admin.types(f"config {change} --yes", code=None)
        await asyncio.sleep(300)
        (conflict,) = await admin.problems("local-config-conflict", of="doctor")
        return bool(conflict.get("mute"))

    async def work(admin):
        add_file(admin, "pve2", "overrides {\n no_path_retry queue\n max_sectors_kb 256\n}\n", name="site.conf")
        accept = "accept local-config-conflict:pve2 --reason wanted --yes"
        assert not await is_acknowledged_after(admin, "set no-path-retry=12")
        await admin.types(accept)
        assert await is_acknowledged_after(admin, "set polling-interval=7")
        assert not await is_acknowledged_after(admin, "set max-sectors-kb=2048")
        await admin.types(accept)
        assert await is_acknowledged_after(admin, "set max-sectors-kb=256")

    rehearse(site(hosts=2), work)
