"""`maintenance start` refuses a node that is not ready, and `end` checks the result. Whole agents run."""

import asyncio

import pytest

from pathfleet.system.services import executor
from tests.truth.admin import FC, ISCSI, NVME, rehearse, site
from tests.truth.planned_work import HIDDEN_DEPENDENCY, WORK, empties, restarts

pytestmark = pytest.mark.system


def on(*sans):
    def decorate(test):
        @pytest.mark.parametrize("san", sans or [site()], ids=range(len(sans) or 1))
        def timed(san):
            rehearse(san, test)

        return timed

    return decorate


async def starts(admin, part, options="", code=0):
    return await admin.types(f"maintenance start {part} {WORK} {options}", code=code)


async def ends(admin, options="", code=0):
    return await admin.types(f"maintenance end {options} --timeout 0", code=code)


async def outages(admin, kind="no-path"):
    ended = await admin.reads("maintenance end 1 --timeout 0", code=1)
    assert ended["state"] == "ended"
    return [outage for outage in ended["outages"] if outage["kind"] == kind]


@on()
async def test_an_early_end_does_not_release_the_other_switch(admin):
    await starts(admin, "switch:A/1")
    for options in ("", "--yes", "--dry-run"):
        assert "has not been down yet" in (await ends(admin, options, code=2)).out
    await admin.types("maintenance end --timeout 0", answers="n", code=2)
    await ends(admin, "--no-outage --dry-run")
    await starts(admin, "switch:B/2", code=2)
    assert "Cancel the work" in (await admin.types("maintenance end --steady 0", answers="y")).both
    await starts(admin, "switch:B/2")
    await admin.breaks("cable:pve2-hba1")
    assert "pve2 lacks the path" in (await ends(admin, "--no-outage", code=2)).out


@pytest.mark.long
@on()
async def test_a_repeated_command_changes_nothing(admin):
    await admin.types("maintenance start switch:A/1 --for 1h --reason update", code=69)
    await starts(admin, "switch:A/1")
    (window,) = await admin.reads("maintenance list")
    await asyncio.sleep(20)
    assert "no change: window 1" in (await starts(admin, "switch:A/1")).err
    assert (await admin.reads(f"maintenance start switch:A/1 {WORK}", code=0))["window"]["id"] == 1
    assert "in maintenance already" in (await starts(admin, "switch:A/1", "--reason other", code=69)).err
    assert "no change" in (await admin.types("maintenance extend --for 1h")).err
    assert "which is later than" in (await admin.types("maintenance extend --for 10min")).err
    assert "move the end of window 1 from" in (await admin.types("maintenance extend --for 8h --dry-run")).out
    assert await admin.reads("maintenance list") == [window]
    await restarts(admin, "switch-a")
    assert "does not wait for a further outage" in (await starts(admin, "switch:A/1")).err
    await ends(admin)
    for window in ("", "1", "switch:A/1"):
        assert "no change" in (await ends(admin, window)).err


@on()
async def test_a_repeated_start_renews_an_overdue_window_and_refuses_unsafe_work(admin):
    await starts(admin, "switch:A/1", "--for 10s")
    await asyncio.sleep(30)
    await starts(admin, "switch:A/1")
    assert [window["state"] for window in await admin.reads("maintenance list")] == ["active"]
    await admin.breaks("cable:pve2-hba1")
    await starts(admin, "switch:A/1", code=2)


@on()
async def test_a_node_with_guests_is_refused(admin):
    for options in ("", "--dry-run", "--no-guests --force", "--no-guests --force --dry-run"):
        refused = await starts(admin, "pve2", options, code=2)
        assert ("VM 102 (mail) still runs on pve2" in refused.out, "--force" in refused.both) == (True, False)
    await starts(admin, "pve2", "--force --dry-run")
    assert await admin.reads("maintenance list") == []
    await empties(admin, "pve2")
    await starts(admin, "pve2")


@pytest.mark.long
@on()
async def test_a_silent_node_is_refused_unless_it_is_off(admin):
    await admin.breaks("pve2", "agent", wait=60)
    assert "guests may run there" in (await starts(admin, "pve2", code=3)).out
    await admin.repairs("pve2", "agent")
    await admin.breaks("vm1", "fstab", "pve2=disk", wait=45)
    await empties(admin, "pve2")
    await admin.breaks("pve2", wait=60)
    await starts(admin, "pve2", "--no-guests", code=3)
    await starts(admin, "pve2")


@pytest.mark.parametrize(
    ("array", "fault", "text", "code"),
    [
        (FC, ("vm1", "unlisted", "pve2"), "LUN vm1 has no map", 2),
        (FC, ("spare", "unlisted", "pve2"), "has no map", 0),
        (ISCSI, ("vm1", "fstab", "pve2=local"), "emergency mode", 2),
        (ISCSI, ("array1", "manual", "pve2"), "no path", 2),
        (ISCSI, ("array1-ct0-p0", "manual", "pve2"), "3 of 4 paths", 0),
    ],
)
def test_a_reboot_must_not_take_away_what_the_node_needs(array, fault, text, code):
    async def work(admin):
        await admin.breaks(*fault, wait=45)
        await empties(admin, "pve2")
        assert text in (await starts(admin, "pve2", "--dry-run", code=code)).both
        await starts(admin, "pve2", code=code)
        if code:
            for advice in (await admin.reads("status"))["advice"]:
                await admin.types(f"accept {advice['short-id']} --acknowledge --yes")
            assert text in (await starts(admin, "pve2")).err

    rehearse(site(array), work)


@pytest.mark.long
@on(site(), site(ISCSI))
async def test_both_fabrics_are_updated_while_a_node_stays_off(admin):
    await empties(admin, "pve3")
    admin.demo.san.node("pve3").shut_down()
    await asyncio.sleep(1000)
    assert "first start a window for each node that stays off" in (await starts(admin, "fabric:A", code=3)).out
    await starts(admin, "pve3")
    for letter in "AB":
        await starts(admin, f"fabric:{letter}")
        await restarts(admin, f"switch-{letter.lower()}")
        first, repeated = [await ends(admin, f"fabric:{letter}") for _ in range(2)]
        assert "only the end of its window 1 checks" in first.err
        assert all("has ended: all paths except those of pve3 are back" in ran.out for ran in (first, repeated))
    await ends(admin, "pve3", code=3)


@on()
async def test_the_end_waits_for_a_silent_node_that_may_run_guests(admin):
    await admin.breaks("pve3", "agent", wait=60)
    await starts(admin, "pve3", "--force")
    await starts(admin, "fabric:A")
    await restarts(admin, "switch-a")
    await ends(admin, "fabric:A", code=3)


@pytest.mark.parametrize(("is_enabled", "code"), [(False, 0), (True, 3)])
def test_only_a_disabled_executor_is_no_obstacle(monkeypatch, is_enabled, code):
    async def work(admin):
        await empties(admin, "pve2")
        (admin.directory / "pve2.executor").unlink()
        await asyncio.sleep(120)
        assert "executor" in (await starts(admin, "pve2", code=code)).both

    monkeypatch.setattr(executor, "is_enabled", lambda _: is_enabled)
    rehearse(site(), work)


@pytest.mark.long
@on(HIDDEN_DEPENDENCY)
async def test_a_script_that_is_run_again_does_not_repeat_an_outage(admin):
    await starts(admin, "switch:A/1")
    await restarts(admin, "switch-a")
    assert "run `pathfleet maintenance end 1`" in (await starts(admin, "switch:A/1", code=2)).out
    await ends(admin, "1", code=1)


@pytest.mark.long
@on(HIDDEN_DEPENDENCY)
async def test_the_end_names_an_outage_that_is_long_over(admin):
    await starts(admin, "switch:A/1")
    await restarts(admin, "switch-a")
    for node in admin.demo.san.nodes:
        await admin.restarts(node)
    await asyncio.sleep(1000)
    for _ in range(2):
        assert "LUN backup had no path for 2" in (await ends(admin, code=1)).out
    (outage,) = await outages(admin)
    assert (outage["nodes"], outage["luns"]) == (["pve1", "pve2", "pve3"], [admin.wwid("backup")])
    assert outage["also-down"] == ["fabric:C"]
    await ends(admin, "--force", code=1)


@pytest.mark.long
@on(HIDDEN_DEPENDENCY)
async def test_an_outage_stays_known_after_the_window_has_expired(admin):
    await starts(admin, "switch:A/1", "--for 1min")
    await restarts(admin, "switch-a", seconds=20)
    assert await admin.reads("maintenance list") == []
    assert [outage["luns"] for outage in await outages(admin)] == [[admin.wwid("backup")]]


@pytest.mark.long
@on(site(FC), site(ISCSI), site(NVME))
async def test_an_outage_counts_although_the_store_was_down(admin):
    await starts(admin, "fabric:A")
    await admin.breaks("switch-a")
    await admin.breaks("store", "store", wait=5)
    await restarts(admin, "cable:pve2-hba1", seconds=20)
    await admin.repairs("store", "store")
    await admin.repairs("switch-a", wait=70)
    (outage,) = await outages(admin)
    assert (outage["nodes"], admin.wwid("vm1") in outage["luns"]) == (["pve2"], True)


@pytest.mark.long
@pytest.mark.parametrize(("fault", "kind"), [(("unmap", "pve3"), "no-path"), (("full", ""), "failed-io")])
def test_an_outage_on_working_connections_counts(fault, kind):
    async def work(admin):
        await starts(admin, "fabric:A")
        await admin.breaks("vm1", *fault, wait=40)
        await admin.repairs("vm1", *fault, wait=1000)
        await restarts(admin, "switch-a")
        assert [outage["luns"] for outage in await outages(admin, kind)] == [[admin.wwid("vm1")]]

    rehearse(site(), work)


@pytest.mark.long
@on(f"{site(hosts=2)}[defaults]\nno_path_retry = 12")
async def test_a_short_failover_and_a_retired_lun_are_only_remarks(admin):
    first, second = (part["id"] for part in (await admin.reads("impact"))["controllers"])
    await starts(admin, first, "--partner-online")
    await admin.breaks("array1-ct0")
    await admin.breaks("vm1", "alua", "array1-ct1=standby", wait=6)  # long enough for an agent to store it
    await admin.repairs("vm1", "alua", "array1-ct1=standby", wait=30)
    spare = admin.wwid("spare")
    await admin.breaks("spare", "unmap", wait=40)
    with admin.hurrying():
        await admin.types(f"storage retire {spare} --yes")
    await admin.repairs("array1-ct0", wait=70)
    assert "Harmless, no outage: LUN" in (await ends(admin)).out
    (window,) = await admin.reads("maintenance list --all")
    assert {wwid for loss in window["harmless-losses"] for wwid in loss["luns"]} == {admin.wwid("vm1"), spare}
    await admin.types(f"impact {first} --partner-online", code=1)
    await starts(admin, second, "--partner-online")


@on(site(hosts=2))
async def test_a_rolling_update_stops_at_a_node_that_boots_without_its_san(admin):
    for node in ("pve1", "pve2"):
        await admin.types(f"impact {node}", code=2)
        await empties(admin, node)
    await admin.types("impact pve2")
    await admin.breaks("pve1", wait=30)
    for cable in ("cable:pve1-hba0", "cable:pve1-hba1"):
        await admin.breaks(cable, wait=0)
    await admin.repairs("pve1", wait=20)
    assert (await admin.types("impact pve2", code=2)).out.startswith("no: pve1 cannot use LUN")
    assert "pathfleet ready pve1" in (await starts(admin, "pve2", code=2)).out
    assert "`end` will wait" in (await starts(admin, "pve1")).err
    await starts(admin, "pve2", "--dry-run")


@on(site(hosts=2))
async def test_the_end_of_a_node_agrees_with_ready(admin):
    await empties(admin, "pve2")
    await starts(admin, "pve2")
    await admin.breaks("vm1", "suspend", "pve2", wait=70)
    await admin.types("ready pve2", code=2)
    assert "pve2 is not ready: " in (await ends(admin, "--no-outage", code=2)).out
    await admin.types("maintenance wait --timeout 0", code=2)
    await admin.repairs("vm1", "suspend", "pve2", wait=40)
    await admin.types("ready pve2")
    await ends(admin, "--no-outage")


@pytest.mark.long
@on(site(FC), site(ISCSI), site(NVME))
async def test_neither_earlier_harm_nor_a_planned_reboot_is_an_outage(admin):
    await restarts(admin, "array1", seconds=200)
    await empties(admin, "pve3")
    await starts(admin, "fabric:A")
    await starts(admin, "pve3")
    await admin.breaks("cable:pve3-hba0", wait=0)
    await restarts(admin, "cable:pve3-hba1")
    await admin.repairs("cable:pve3-hba0", wait=0)
    await restarts(admin, "pve3", seconds=100)
    await ends(admin, "pve3 --force")
    await empties(admin, "pve2")
    await restarts(admin, "pve2", seconds=100)
    await restarts(admin, "switch-a")
    await ends(admin, "fabric:A")


@pytest.mark.long_table
@pytest.mark.parametrize(("seconds", "is_outage"), [(15, False), (120, True)])
def test_a_logout_of_another_node_is_an_outage_if_it_lasts_longer_than_in_a_shutdown(seconds, is_outage):
    async def work(admin):
        await empties(admin, "pve2")
        await starts(admin, "pve2")
        for port in ("pve1-hba0", "pve1-hba1"):
            await admin.breaks(port, "logout", wait=0)
        await asyncio.sleep(seconds)
        for port in ("pve1-hba0", "pve1-hba1"):
            await admin.repairs(port, "logout", wait=0)
        await asyncio.sleep(70)
        ended = await admin.reads("maintenance end 1 --no-outage --timeout 0", code=None)
        lost = [outage for outage in ended.get("outages", ()) if outage["kind"] == "no-path"]
        assert [outage["nodes"] for outage in lost] == [["pve1"]] * is_outage
        assert all(outage["end"] - outage["start"] >= seconds - 5 for outage in lost)

    rehearse(site(ISCSI), work)


@pytest.mark.long
@on(site(ISCSI))
async def test_a_logout_before_the_window_does_not_date_an_outage_in_it(admin):
    await empties(admin, "pve2")
    await admin.breaks("pve1-hba0", "logout")
    await starts(admin, "pve2", "--force")
    await asyncio.sleep(300)
    await admin.breaks("vm1", "alua", "array1=unavailable", wait=60)
    await admin.repairs("vm1", "alua", "array1=unavailable", wait=70)
    ended = await admin.reads("maintenance end 1 --no-outage --timeout 0")
    (lost,) = [outage for outage in ended["outages"] if outage["kind"] == "no-path"]
    assert lost["nodes"] == ["pve1", "pve3"]
    assert lost["end"] - lost["start"] < 120
