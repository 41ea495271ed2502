"""An array has an inventory and an end."""

import asyncio

import pytest

from tests.truth.admin import FC, ISCSI, rehearse, site
from tests.truth.storages import SECOND, array_of, san


def test_an_array_lists_each_lun_with_its_users():
    async def work(admin):
        await asyncio.sleep(40)
        array = await array_of(admin, "vm1")
        (match,) = (await admin.reads(f"status {array}"))["matches"]
        rows = {row["wwid"]: row for row in match["inventory"]["luns"]}
        assert len(rows) == 13
        for wwid, row in rows.items():
            lun = await admin.reads(f"status {wwid}")
            users = {(user["name"], node["node"]) for node in lun["nodes"] for user in node["users"]}
            groups = {item["name"].partition("/")[0] for item in lun["contents"]}
            assert {(user["name"], user["node"]) for user in row["users"]} == {
                user for user in users if user[0] not in groups
            }
            assert row["volumes"] == [item["name"] for item in lun["contents"] if item["kind"] != "lun"]
            assert (row["size"], row["numbers"]) == (lun["size"], [lun["number"]])
            assert match["inventory"]["models"] == [lun["array"]]
        assert any(row["users"] and row["volumes"] for row in rows.values())

        status = (await admin.types(f"status {array}")).out
        details = (await admin.types(f"impact {array} --details", code=2)).out
        assert " more" not in status + details
        for wwid, row in rows.items():
            (line,) = (line for line in status.splitlines() if wwid in line)
            assert row["label"] in details
            assert all(user["name"] in line and user["name"] in details for user in row["users"])

        await admin.breaks("pve2", "agent", wait=30)
        silent = (await admin.types(f"status {array}")).out
        assert "The list of guests on pve2 may be incomplete" in silent
        assert "The volumes on pve2 may be incomplete" in silent

    rehearse(site(hosts=2).replace("count = 2\n        size", "count = 12\n        size"), work)


def test_the_requirement_of_a_vendor_stands_only_under_its_luns():
    async def work(admin):
        async def titles(lun):
            advice = (await admin.reads(f"status {admin.wwid(lun)}"))["advice"]
            return [each["title"] for each in advice if each["code"] == "array-setting-harmful"]

        await admin.problem("array-setting-harmful")
        assert await titles("vm1") == ['Pure FlashArray needs "no" for detect_prio']
        assert await titles("other") == []

    rehearse(san(FC), work)


def test_a_flapping_port_stands_only_under_its_own_array():
    async def work(admin):
        async def titles(lun):
            (match,) = (await admin.reads(f"status {await array_of(admin, lun)}"))["matches"]
            return match["problems"]

        await admin.flaps("array1-ct0-p0")
        assert await titles("vm1") == [(await admin.problem("part-unsteady"))["title"]]
        assert await titles("other") == []

    rehearse(site(hosts=2) + SECOND.format(FC), work)


@pytest.mark.long
def test_the_report_of_a_forgotten_array_has_its_outage_and_its_names():
    async def work(admin):
        array, wwid = await array_of(admin, "other"), admin.wwid("other")
        await admin.types(f"name set {array} unity")
        await admin.types(f"name set {wwid} archive")
        await admin.breaks("array2", wait=12)
        await admin.repairs("array2", wait=20)
        await admin.breaks("other", "unused", wait=35)
        await admin.types(f"storage retire {wwid} --yes")
        await admin.breaks("array2", wait=12)
        name = (await admin.problem("part-down"))["short-id"]
        with admin.hurrying():
            await admin.types(f"accept {name} --decommission --yes")
        await asyncio.sleep(60)
        report = await admin.reads("report unity")
        (lun,) = report["availability"]["luns"]
        assert lun["name"] == wwid
        assert lun["without-io-seconds"] > 0
        assert (report["component"], report["lun-names"]) == (f"unity ({array})", {wwid: "archive"})
        for command in ("history", "history --lun archive", "history --changes", "history -v --cause unity"):
            text = (await admin.types(command)).out.replace(f"retired LUN {wwid}", "")
            assert ("archive" in text, wwid in text) == (True, False), text

    lasting = site(hosts=2).replace("[[arrays]]", 'defaults = {dev_loss_tmo = "infinity"}\n[[arrays]]')
    rehearse(lasting + SECOND.format(FC).replace("in-use = false", ""), work)


@pytest.mark.long_table
@pytest.mark.parametrize("transport", [FC, ISCSI], ids=["fc", "iscsi"])
def test_a_retired_array_is_forgotten_until_it_returns(transport):
    async def work(admin):
        async def parts():
            return str(await admin.reads("impact"))

        async def refusal():
            name = (await admin.problem("part-down"))["short-id"]
            return (await admin.types(f"accept {name} --decommission --yes", code=69)).err

        array = await array_of(admin, "other")
        (port, *_) = (each["id"] for each in (await admin.reads("impact"))["array-ports"] if each["array"] == array)
        await admin.breaks("array2", wait=12)
        assert "still has LUNs on pve1 and pve2" in await refusal()
        await admin.repairs("array2", wait=20)
        await admin.types(f"storage retire {admin.wwid('other')} --yes")
        await admin.breaks("array2", wait=12)
        await admin.breaks("pve2", "agent", wait=20)
        assert "pve2 may still use a LUN" in await refusal()
        await admin.repairs("pve2", "agent", wait=10)

        name = (await admin.problem("part-down"))["short-id"]
        with admin.hurrying():
            assert (await admin.reads(f"accept {name} --decommission --yes", code=0))["done"]
        await admin.restarts("pve2")
        assert await admin.problems("part-down") == []
        assert array not in await parts()
        assert port not in await parts()

        await admin.repairs("array2", wait=12)
        assert port in await parts()
        await admin.breaks("array2", wait=12)
        assert (await admin.problem("part-down"))["short-id"] == name

    lasting = site(hosts=2).replace("[[arrays]]", 'defaults = {dev_loss_tmo = "infinity"}\n[[arrays]]')
    rehearse(lasting + SECOND.format(transport), work)
