"""The history of a component has its parts, and an incident has only its own faults, with what admins did."""

import asyncio
import time

import pytest

from pathfleet.cli.terminal import render
from tests.truth.admin import rehearse, site

pytestmark = pytest.mark.system

TWO_ARRAYS = (
    site()
    + """
    [[arrays]]
    name = "array2"
    controllers = 2
    ports = 2
    transport = "fc"
    [[luns]]
    name = "thin"
    size = "9G"
    array = "array2"
    """
)


async def incident_ids(admin, options=""):
    incidents = (await admin.reads(f"history --outages {options}"))["incidents"]
    return [incident["id"].split(":")[0] for incident in reversed(incidents)]


@pytest.mark.long
def test_a_component_has_the_incidents_of_its_parts_and_they_keep_who_acted(monkeypatch):
    async def work(admin):
        await asyncio.sleep(30)
        since = f"--since @{int(time.time())}"
        await admin.types("token add ci --role auditor")
        await admin.breaks("array1-ct0")
        controller = await admin.problem("part-down")
        await admin.types(f"accept {controller['id']} --acknowledge --reason 'ticket 4711' --yes")
        await admin.repairs("array1-ct0", wait=140)

        await admin.types("maintenance start switch:A/1 --for 1h --reason firmware --yes")
        await admin.breaks("switch-a")
        await admin.repairs("switch-a")
        with admin.hurrying():
            await admin.types("maintenance end switch:A/1")
        await admin.breaks("switch-a")
        await admin.repairs("switch-a", wait=140)

        await admin.flaps("pve2-hba1")
        flapping = await admin.problem("part-unsteady")
        with admin.hurrying():
            await admin.types(f"accept {flapping['id']} --decommission --reason 'SFP replaced' --yes")
        await asyncio.sleep(70)

        array = controller["id"].removeprefix("controller:").rpartition("/")[0]
        assert await incident_ids(admin, f"--cause array:{array}") == ["controller"]
        assert await incident_ids(admin, "--cause fabric:A") == ["switch", "switch"]
        for whole in ("fabric:B", "switch:B/2", "node:pve2"):
            assert await incident_ids(admin, f"--cause {whole}") == ["unsteady"], whole
        assert "Controller" in (await admin.types(f"history --each --cause array:{array}")).out
        assert "Controller" in (await admin.types(f"status array:{array}", code=None)).out

        past = await admin.reads(f"history --outages {since}")
        (replaced,), (), (), (acknowledged,) = (incident["actions"] for incident in past["incidents"])
        assert (acknowledged["action"], acknowledged["reason"]) == ("acknowledged", "ticket 4711")
        assert (replaced["action"], replaced["reason"]) == ("decommissioned", "SFP replaced")
        assert past["outages"][-1]["no-alert-reason"] == "no-route"

        monkeypatch.setattr(render, "terminal_width", lambda **_: 100)
        text = (await admin.types(f"history {since}")).out
        assert f"acknowledged by {acknowledged['author']}: ticket 4711" in text
        assert (text.count("firmware"), text.count("Switch"), text.count("token")) == (1, 1, 0)
        assert text.splitlines()[-1].startswith("3 incidents since ")

    rehearse(site(), work)


@pytest.mark.long
def test_a_full_array_and_a_lost_node_are_two_incidents():
    async def work(admin):
        await asyncio.sleep(30)
        since = f"--since @{int(time.time())}"
        await admin.breaks("thin", "full", wait=20)
        (full,) = await admin.until(
            lambda found: any(problem["arrays"] for problem in found)
        ) and await admin.problems("io-failed")
        await admin.breaks("pve2-hba0", wait=0)
        await admin.breaks("pve2-hba1", wait=40)
        await admin.repairs("pve2-hba0", wait=0)
        await admin.repairs("pve2-hba1", wait=0)
        await admin.repairs("thin", "full", wait=200)
        await admin.types(f"accept {full['id']} --reason 'guests checked' --yes")

        lost, refused = (await admin.reads(f"history --outages {since}"))["incidents"]
        assert [(harm["kind"], harm["lun-count"]) for harm in refused["harm"]] == [("io-failed", 1)]
        assert [action["reason"] for action in refused["actions"]] == ["guests checked"]
        assert ([harm["kind"] for harm in lost["harm"]], lost["actions"]) == (["no-path"], [])
        assert await incident_ids(admin, f"--cause {full['arrays'][0]}") == ["io-failed"]

    rehearse('defaults = { no_path_retry = "queue" }\n' + TWO_ARRAYS, work)
