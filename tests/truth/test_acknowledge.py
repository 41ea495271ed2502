"""Acknowledging only silences a problem. Decommissioning is another act."""

import asyncio

import httpx2
import pytest

from tests.truth.accepting import ENDED, accepts, in_lab, muted, post
from tests.truth.admin import FC, NVME, rehearse, site

ROUTE = "/cluster/multipath/problems/accept"


async def metrics(admin, prefix):
    headers = {"Authorization": f"Bearer {admin.demo.link.token}"}
    async with httpx2.AsyncClient(headers=headers, trust_env=False, timeout=None) as client:
        response = await client.get(f"{admin.demo.address('pve1')}/metrics")
    return [line for line in response.raise_for_status().text.splitlines() if line.startswith(prefix)]


async def lun_states(admin):
    return {lun["cluster-state"] for lun in (await admin.reads("status"))["luns"]}


async def loses_a_controller(admin):
    """Break a controller until the kernel has removed its paths, and return the id of the other one."""
    await admin.breaks("array1-ct1", "logout", wait=15)
    controllers = (await admin.reads("impact"))["controllers"]
    (survivor,) = (controller["id"] for controller in controllers if controller["state"] == "up")
    return survivor


@in_lab()
async def test_an_acknowledged_controller_stays_down_in_every_output(admin):
    survivor = await loses_a_controller(admin)
    problem = await admin.problem("part-down")

    async def health():
        return {
            "luns": await lun_states(admin),
            "parts": await admin.reads("impact"),
            "impact": await admin.reads(f"impact {survivor}"),
            "metrics": await metrics(admin, "pathfleet_lun"),
        }

    before = await health()
    assert (before["luns"], before["impact"]["answer"]) == ({"degraded"}, "no")
    assert before["metrics"]

    ran = await admin.types(f"accept {problem['id']}", answers="\ny")
    assert "decommission: it is gone for good" in ran.err
    assert await health() == before
    line = (await admin.types("status --one-line", code=None)).out
    assert problem["title"] in line
    assert "degraded=3" in line

    await admin.types(f"accept {problem['id']} --undo")
    await admin.problem("part-down")
    assert (await admin.verdict(), await muted(admin)) == ("WARNING", set())

    await admin.types(f"accept {problem['id']} --acknowledge --yes")
    assert (await muted(admin), await lun_states(admin)) == ({"part-down"}, {"degraded"})
    await admin.breaks("array1-ct0", wait=50)
    assert await admin.verdict() == "CRITICAL"
    assert any('severity="error"' in line for line in await metrics(admin, "pathfleet_alert{"))


@in_lab()
async def test_the_controller_that_survives_a_decommission_stays_a_part(admin):
    survivor = await loses_a_controller(admin)
    problem = await accepts(admin, "part-down", "--acknowledge")
    await admin.types(f"accept {problem['id']}", answers="d\ny")
    assert await lun_states(admin) == {"optimal"}
    await admin.restarts("pve1")
    impact = await admin.reads(f"impact {survivor}")
    assert (impact["components"], impact["answer"]) == ([survivor], "no")
    await asyncio.sleep(ENDED)
    assert "part-down" not in await muted(admin)


@in_lab()
async def test_a_script_that_chooses_no_action_only_acknowledges(admin):
    await admin.breaks("pve2-hba0", "logout", wait=12)
    name = (await admin.problem("part-down"))["id"]
    assert "--yes" in (await admin.types(f"accept {name}", code=69)).err
    assert await muted(admin) == set()
    assert (await admin.reads(f"accept {name} --yes"))["how"] == "mute"
    for action, how in {None: "mute", "acknowledge": "mute", "decommission": "baseline"}.items():
        response = (await post(admin, ROUTE, id=name, action=action, **{"dry-run": True})).json()
        assert (response["data"]["how"], response["data"]["can-decommission"]) == (how, True)

    for option in ("--acknowledge", "--undo", "--days 1"):
        await admin.types(f"accept {name} --decommission {option} --yes", code=64)
    for field in ({"undo": True}, {"until": 4_000_000_000}):
        assert (await post(admin, ROUTE, id=name, action="decommission", **field)).status_code == 409


@pytest.mark.long_table
@in_lab(FC, NVME)
async def test_a_port_without_link_is_decommissioned_once_its_paths_are_gone(admin):
    await admin.breaks("cable:pve2-hba0", wait=12)
    name = (await admin.problem("part-down"))["id"]
    assert "can only be acknowledged" in (await admin.types(f"accept {name} --decommission --yes", code=69)).err
    assert await muted(admin) == set()
    await asyncio.sleep(630)
    await accepts(admin, "part-down", "--decommission")
    assert await lun_states(admin) == {"optimal"}


@in_lab()
async def test_an_acknowledged_part_that_comes_and_goes_stays_unreliable(admin):
    await admin.flaps("pve2-hba0")
    await accepts(admin, "part-unsteady", "--acknowledge")
    assert (await admin.reads("impact fabric:B"))["answer"] == "no"


@in_lab()
async def test_an_acknowledged_error_counts_again_when_another_node_loses_its_last_path(admin):
    async def plugin_state():
        return [problem["plugin"] for problem in await admin.problems() if problem["id"] == switch]

    await admin.breaks("switch-a", wait=12)
    switch = (await admin.problem("part-down"))["id"]
    await admin.breaks("pve2-hba1", wait=12)
    await admin.types(f"accept {switch} --acknowledge --days 1 --yes")
    assert await plugin_state() == ["OK"]
    await admin.breaks("pve1-hba1", "logout", wait=12)
    assert await plugin_state() == ["CRITICAL"]


def test_failed_io_is_acknowledged_without_a_date():
    async def work(admin):
        await admin.breaks("array1", wait=20)
        await admin.repairs("array1")
        await admin.problem("io-failed")
        await admin.types("accept --acknowledge io-failed:cluster --yes")
        assert await admin.verdict() == "OK"

    rehearse(site(hosts=2) + '[defaults]\nno_path_retry = "fail"', work)


@in_lab()
async def test_the_name_acknowledge_does_not_decommission_without_the_option(admin):
    await loses_a_controller(admin)
    name = (await admin.problem("part-down"))["short-id"]
    assert (await admin.reads(f"acknowledge {name} --decommission --dry-run"))["how"] == "baseline"
    ran = await admin.types(f"acknowledge {name} --yes")
    assert (ran.err, await lun_states(admin)) == ("", {"degraded"})
    assert (await admin.problems("part-down"))[0]["mute"]
    await admin.types(f"acknowledge {name} --undo --yes")
    await admin.problem("part-down")
