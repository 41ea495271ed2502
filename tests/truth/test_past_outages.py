"""After a window with an outage, its component is refused until an admin declares that the cause is gone."""

import asyncio

import pytest

from tests.truth.accepting import in_lab, post

WORK = "maintenance start switch:A/1 --for 1h --reason update --yes"
PROBLEM = "maintenance-outage:window-1"


async def work_with_outage(admin):
    """Restart one switch. The other goes down with it, as on a shared power supply."""
    await admin.types(WORK)
    await admin.breaks("switch-a", wait=0)
    await admin.breaks("switch-b", wait=25)
    await admin.repairs("switch-a", wait=0)
    await admin.repairs("switch-b", wait=90)
    assert (await admin.types("maintenance end", code=None)).code


@pytest.mark.long
@in_lab()
async def test_the_refusal_lasts_until_its_printed_command_runs(admin):
    await work_with_outage(admin)
    await admin.restarts("pve1")
    await asyncio.sleep(300)
    problem = await admin.problem("maintenance-outage")
    assert (problem["severity"], problem["plugin"]) == ("info", "OK")

    (outage,) = (await admin.reads("impact switch:A/1", code=2))["past-outages"]
    assert "had no path on pve1 and pve2" in outage["text"]
    assert outage["command"] in (await admin.types(WORK, code=2)).out

    await admin.types(f"accept {PROBLEM} --yes")
    await admin.types(outage["command"], code=69)
    await admin.types(f"{outage['command']} --dry-run")
    await admin.types("impact switch:A/1", code=2)

    for _ in range(2):
        await admin.types(f"{outage['command']} --yes")
    await admin.types(WORK)


@pytest.mark.long
@in_lab()
async def test_the_notice_stands_only_under_what_the_outage_hit(admin):
    await admin.types(WORK)
    await admin.breaks("switch-a", wait=0)
    await admin.breaks("pve1-hba1", wait=25)
    await admin.repairs("switch-a", wait=0)
    await admin.repairs("pve1-hba1", wait=90)
    await admin.types("maintenance end", code=None)
    problem = await admin.problem("maintenance-outage")
    (array,) = (await admin.reads("impact"))["arrays"]
    (match,) = (await admin.reads(f"status {array['id']}"))["matches"]
    guests = [user for lun in match["inventory"]["luns"] for user in lun["users"] if user["name"].startswith("VM")]
    assert {guest["node"] for guest in guests} == {"pve1", "pve2"}
    for guest in guests:
        page = (await admin.types(f"status '{guest['name']}'", code=None)).out
        assert (problem["title"] in page) == (guest["node"] == "pve1"), page


@pytest.mark.long
@in_lab()
async def test_the_api_clears_the_outage(admin):
    await work_with_outage(admin)
    await admin.problem("maintenance-outage")
    response = await post(admin, "/cluster/multipath/problems/accept", id=PROBLEM, action="decommission")
    assert response.json()["data"]["done"], response.text
    await admin.types("impact switch:A/1", code=1)
