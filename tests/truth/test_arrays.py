"""An array has an inventory and an end."""

import asyncio

from tests.truth.admin import FC, rehearse, site
from tests.truth.storages import san


async def array_of(admin, lun):
    """Return the id of the array of a LUN."""
    for array in (await admin.reads("impact"))["arrays"]:
        (match,) = (await admin.reads(f"status {array['id']}"))["matches"]
        if admin.wwid(lun) in (row["wwid"] for row in match["inventory"]["luns"]):
            return array["id"]
    raise AssertionError(lun)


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
