"""`pathfleet accept` in the lab, with real agents."""

import asyncio
import time

import pytest

from tests.truth.accepting import ENDED, accepts, in_lab, muted, post
from tests.truth.admin import FC, ISCSI, NVME


@in_lab(FC, ISCSI, NVME)
async def test_paths_that_are_gone_lower_the_baseline_and_nothing_follows(admin):
    await admin.breaks("pve2-hba0", "logout", wait=12)
    name = (await admin.problem("part-down"))["short-id"]
    shown = await admin.types(f"accept {name} --decommission --dry-run")
    assert "Expect 2 paths instead of 4 for 3 LUNs on pve2" in shown.out
    assert (await admin.types(f"accept {name} --decommission", answers="n", code=69)).err.endswith(
        "nothing was changed\n"
    )
    assert await admin.verdict() == "WARNING"
    assert (await accepts(admin, "part-down", "--decommission"))["how"] == "baseline"
    assert "no change" in (await admin.types(f"accept {name} --decommission")).err
    assert await admin.verdict() == "OK"
    assert "accepted the paths of" in (await admin.types("config history")).out
    await admin.types("doctor")
    await admin.types("accept single-point-of-failure:pve2 --undo")
    await admin.until(lambda found: found[0]["plugin"] == "WARNING")


@in_lab()
async def test_the_released_baseline_accept_still_leads_to_ok(admin):
    await admin.breaks("pve2-hba0>array1-ct0-p0", "logout", wait=3)
    assert "--yes" in (await admin.types("baseline accept --all --node pve2", code=69)).err
    await admin.types("baseline accept --all --node pve2 --yes")
    await admin.until(lambda found: (found[0]["code"], found[0]["plugin"]) == ("luns-below-peers", "OK"))
    await admin.breaks("pve2-hba0", "logout", wait=3)
    await admin.breaks("pve2-hba1>array1-ct0-p1", "logout", wait=3)
    await admin.breaks("pve2", "agent", wait=1)
    await admin.types("baseline accept --all --yes", on="pve2")
    await admin.repairs("pve2", "agent", wait=3)
    await admin.until(lambda found: {each["plugin"] for each in found} == {"OK"})
    await admin.types("doctor")
    for part in ("pve2-hba0", "pve2-hba1"):
        await admin.repairs(part, "logout", wait=0)
    await admin.repairs("pve2-hba1>array1-ct0-p1", "logout", wait=ENDED + 15)
    assert await muted(admin) == set()


@in_lab()
async def test_a_date_mutes_and_keeps_the_baseline(admin):
    await admin.breaks("pve2-hba0", "logout", wait=12)
    assert (await accepts(admin, "part-down", "--days 3 --reason 'spare is ordered'"))["how"] == "mute"
    (mute,) = await admin.mutes()
    assert (mute["reason"], bool(mute["author"])) == ("spare is ordered", True)
    assert set((await admin.reads("baseline show --node pve2"))["paths"].values()) == {4}
    assert await admin.verdict() == "OK"


@in_lab()
async def test_the_baseline_stays_where_lowering_it_is_wrong_or_does_not_help(admin):
    async def reason(code):
        name = (await admin.problem(code))["short-id"]
        return (await admin.types(f"accept {name} --decommission --dry-run", code=69)).err

    await admin.types("maintenance start fabric:A --for 1h --reason update --yes")
    await admin.breaks("switch-a", "logout", wait=12)
    assert "a maintenance window waits" in await reason("part-down")
    await admin.types("maintenance end --force")
    await admin.breaks("pve2-hba1>array1-ct0-p1", "logout", wait=12)
    assert "another problem also takes paths" in await reason("part-down")
    for part in ("switch-a", "pve2-hba1>array1-ct0-p1"):
        await admin.repairs(part, "logout", wait=3)
    await admin.breaks("vm1", "unused", wait=0)
    await admin.loses("vm1", "pve2")
    assert "storage.cfg expects" in await reason("luns-missing")


@in_lab()
async def test_a_muted_error_needs_a_date_and_another_lun_alerts(admin):
    for lun in ("vm1", "vm2"):
        await admin.breaks(lun, "unused", wait=0)
    await admin.loses("vm1", "pve2")
    name = (await admin.problem("luns-missing"))["short-id"]
    assert "give --days or --until" in (await admin.types(f"accept {name} --yes", code=64)).err
    path = "/cluster/multipath/problems/accept"
    assert (await post(admin, path, id=name, **{"dry-run": True})).json()["data"]["needs-date"]
    assert [*(await post(admin, path, id=name)).json()["errors"]] == ["until"]
    assert (await post(admin, path, id=name, until=1)).status_code == 409
    assert (await post(admin, path, id="none")).status_code == 404
    assert await muted(admin) == set()
    assert (await post(admin, path, id=name, until=int(time.time()) + 3600)).json()["data"]["done"]
    assert await admin.verdict() == "OK"
    await admin.types(f"accept {name} --days 2 --yes")
    assert len(await admin.mutes()) == 1
    await admin.loses("vm2", "pve2")
    assert await admin.verdict() == "CRITICAL"
    assert not (await post(admin, path, id=name, undo=True, **{"dry-run": True})).json()["data"]["done"]
    assert await muted(admin)
    assert (await post(admin, path, id=name, undo=True)).json()["data"]["done"]
    assert await muted(admin) == set()


@in_lab()
async def test_a_part_that_came_and_went_counts_as_replaced(admin):
    await admin.flaps("pve2-hba0")
    assert (await accepts(admin, "part-unsteady", "--decommission"))["how"] == "replaced"
    assert (await admin.verdict(), await muted(admin)) == ("OK", set())


@pytest.mark.long
@in_lab()
async def test_an_acceptance_outlasts_reboots_and_wider_failures_but_not_its_problem(admin):
    await admin.breaks("pve2-hba0", wait=12)
    await accepts(admin, "part-down")
    await admin.breaks("pve2", wait=ENDED)
    await admin.repairs("pve2", wait=20)
    await admin.restarts("pve1")
    assert (await admin.verdict(), await muted(admin)) == ("OK", {"part-down"})
    await admin.breaks("switch-a", wait=ENDED)
    assert (await admin.verdict(), await muted(admin)) == ("WARNING", {"part-down"})
    await admin.repairs("switch-a", wait=30)
    assert await admin.verdict() == "OK"
    await admin.repairs("pve2-hba0", wait=ENDED + 15)
    assert await muted(admin) == set()
    await admin.breaks("pve2-hba0", wait=12)
    assert await admin.verdict() == "WARNING"


@in_lab()
async def test_an_accepted_warning_alerts_when_it_becomes_an_error(admin):
    await admin.breaks("switch-a", wait=12)
    name = (await accepts(admin, "part-down"))["id"]
    await admin.breaks("pve2-hba1", wait=12)
    assert [each["plugin"] for each in await admin.problems() if each["id"] == name] == ["CRITICAL"]


@in_lab()
async def test_luns_that_recover_leave_an_acceptance(admin):
    for lun in ("vm1", "vm2"):
        await admin.breaks(lun, "suspend", "pve2", wait=0)
    await admin.until(lambda found: found[0]["title"].startswith("2 LUNs"))
    await accepts(admin, "luns-suspended")
    await asyncio.sleep(45)
    assert await admin.verdict() == "CRITICAL", "only the warning was accepted"
    await accepts(admin, "luns-suspended", "--days 1")
    await admin.repairs("vm1", "suspend", wait=ENDED + 15)
    assert await admin.verdict() == "OK"
    await admin.breaks("vm1", "suspend", "pve2", wait=15)
    assert await admin.verdict() == "WARNING"


@in_lab()
async def test_a_node_in_repair_and_its_advice_stay_accepted(admin):
    await admin.until(lambda found: found and len(found[0]["nodes"]) == 2)
    await accepts(admin, "recheck-wwid-off")
    await admin.breaks("pve2")
    await admin.types("doctor mute node-not-reporting --days 1 --reason repair")
    assert await admin.verdict() == "UNKNOWN"
    assert "is not acknowledged" in (await admin.types("accept report:pve2 --undo")).err
    await admin.types("accept report:pve2 --yes")
    await admin.types("doctor unmute node-not-reporting")
    await asyncio.sleep(ENDED)
    assert (await admin.verdict(), await muted(admin)) == ("OK", {"node-not-reporting", "recheck-wwid-off"})
    await admin.repairs("pve2", wait=5)
    await admin.types("config set recheck-wwid=yes --no-canary --yes")
    await asyncio.sleep(ENDED + 30)
    assert await muted(admin) == set()


@in_lab()
async def test_a_finding_that_status_lacks_is_accepted_by_the_doctors_id(admin):
    await admin.breaks("vm1", "resize", "20G", wait=0)
    assert await admin.problems("map-size-differs") == []
    await admin.types("accept map-size-differs:advice --yes")
    await asyncio.sleep(ENDED)
    assert [each["mute"]["accepted"] for each in await admin.problems("map-size-differs", of="doctor")] == ["warning"]


@pytest.mark.long_table
@in_lab(FC, NVME)
async def test_a_port_without_link_is_muted_whatever_its_age(admin):
    await admin.breaks("cable:pve2-hba0", wait=640)
    for problem in await admin.problems("nvme-controller-gone"):
        assert (await admin.reads(f"accept {problem['id']} --dry-run"))["how"] == "mute"
    name = (await admin.problem("part-down"))["short-id"]
    assert (await accepts(admin, "part-down"))["how"] == "mute"
    await admin.breaks("switch-a", wait=12)  # which hides the port
    await admin.types(f"accept {name} --undo")
    assert await muted(admin) == set()


async def endings(admin):
    await asyncio.sleep(20)
    entries = (await admin.reads("history"))["entries"]
    return [entry.get("unresolved") for entry in reversed(entries) if entry["kind"] == "cause" and not entry["after"]]


@in_lab()
async def test_the_history_calls_only_a_repair_resolved(admin):
    await admin.breaks("pve2-hba1", wait=20)
    await admin.repairs("pve2-hba1", wait=20)
    await admin.breaks("pve2-hba0", "logout", wait=20)
    await accepts(admin, "part-down", "--decommission")
    assert await endings(admin) == [None, "no-longer-expected"]
    assert "no longer expected" in " ".join((await admin.types("history --changes")).out.split())
    await admin.breaks("pve2", wait=60)
    await admin.types("store forget pve2 --yes")
    assert await endings(admin) == [None, "no-longer-expected", "no-longer-expected"]


@pytest.mark.long
@in_lab()
async def test_undo_takes_the_id_that_was_accepted(admin):
    await admin.breaks("pve2-hba0", "logout", wait=12)
    name = (await admin.problem("part-down"))["short-id"]
    await accepts(admin, "part-down", "--decommission")
    assert "baseline stays" in (await admin.types(f"accept {name} --undo --dry-run")).out
    assert await muted(admin)
    await admin.types(f"accept {name} --undo")
    assert await muted(admin) == set()
    assert "no change" in (await admin.types(f"accept {name} --undo")).err
    await admin.flaps("pve1-hba0")
    name = (await admin.problem("part-unsteady"))["short-id"]
    await accepts(admin, "part-unsteady", "--decommission")
    assert (await endings(admin))[-1] == "closed"
    await admin.types(f"accept {name} --undo")
    assert (await admin.problem("part-unsteady"))["short-id"] == name


@in_lab()
async def test_baseline_accept_reports_only_what_it_did(admin):
    await admin.breaks("pve1-hba0", "logout", wait=0)
    await admin.breaks("pve2-hba0", "logout", wait=5)
    await admin.breaks("pve2", "agent", wait=1)
    await admin.breaks("store", "store", wait=5)
    for node in ("pve1", "pve2"):
        ran = await admin.types("baseline accept --all --yes", on=node)
        assert "accepted: 3 LUNs" in ran.out
        assert "also acknowledged" not in ran.err
        assert f"warning: decommissioned, but {node} may now be reported" in ran.err


@in_lab(ISCSI)
async def test_the_remedy_for_a_deleted_portal_ends_its_warning(admin):
    await admin.breaks("array1-ct0-p0", "manual", wait=0)
    await admin.breaks("array1-ct0-p0", "logout", wait=40)
    problem = await admin.problem("part-down")
    command = problem["remedy"].partition("If you removed this portal for good, run `")[2].partition("`")[0]
    await admin.types(f"{command} --yes")
    await asyncio.sleep(30)
    assert await admin.verdict() == "OK"
