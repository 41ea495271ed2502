"""`maintenance plan` gives each step the answer that `maintenance start` gives it. Whole agents run."""

import asyncio

import pytest

from pathfleet.cluster.fabric.window_start import RollCall
from tests.truth.admin import rehearse, site
from tests.truth.planned_work import HIDDEN_DEPENDENCY, WORK, empties, restarts

pytestmark = pytest.mark.system

EXIT = {"yes": 0, "move-guests": 1, "no": 2, "cannot-tell": 3}


async def agrees(admin, expected, worst):
    """Plan some steps, then really start each one. Return their reasons."""
    before = await admin.reads("maintenance list --all")
    plan = await admin.reads(f"maintenance plan {' '.join(expected)}", code=EXIT[worst])
    assert await admin.reads("maintenance list --all") == before
    assert (plan["answer"], {step["name"]: step["answer"] for step in plan["steps"]}) == (worst, expected)
    for step in plan["steps"]:
        started = await admin.reads(f"maintenance start {step['name'].replace(',', ' ')} {WORK}")
        assert started["obstacles"] == step["obstacles"]
        assert bool(started["window"]) == (step["answer"] == "yes")
        if started["window"]:
            await admin.types(f"maintenance end {started['window']['id']} --no-outage --steady 0 --timeout 0")
    return {step["name"]: step["reason"] for step in plan["steps"]}


def test_it_agrees_with_start_about_paths_guests_and_reboots():
    async def work(admin):
        await asyncio.sleep(40)
        reasons = await agrees(admin, {"fabric:A": "yes", "fabric:B": "yes", "pve1": "move-guests"}, "move-guests")
        assert reasons["pve1"].startswith("first move or stop VM 101 (web)")
        await admin.breaks("vm1", "unlisted", "pve2", wait=0)
        await empties(admin, "pve2")
        reasons = await agrees(admin, {"pve2": "no", "fabric:A,fabric:B": "no"}, "no")
        assert reasons["pve2"].startswith("after a reboot, LUN vm1 has no map")

        await admin.types(f"maintenance start fabric:A {WORK}")
        _, own, other, assumption = (await admin.types("maintenance plan fabric:A fabric:B", code=2)).out.splitlines()
        assert (own.split()[1], "in maintenance already" in own) == ("no", True)
        assert "Finish the maintenance of fabric A first" in other
        assert assumption.endswith("with the others back. Open windows count as gone: fabric A.")
        await admin.types("maintenance plan fabric:A --reason update")
        assert (await admin.types("maintenance plan fabric:A nothing", code=69)).out == ""

    rehearse(site(hosts=2), work)


def test_it_agrees_with_start_about_an_earlier_outage_and_a_dead_agent(monkeypatch):
    calls = []

    async def finds_a_dead_agent(*_):
        calls.append(1)
        return RollCall(silent=frozenset(["pve3"]))

    async def work(admin):
        await admin.types(f"maintenance start switch:A/1 {WORK}")
        await restarts(admin, "switch-a")
        await admin.types("maintenance end --timeout 0", code=1)
        reasons = await agrees(admin, {"switch:A/1": "no", "switch:B/2": "no"}, "no")
        clear = "accept maintenance-outage:window-1 --decommission"
        assert all("During window 1" in reason and clear in reason for reason in reasons.values())
        assert "Similar work is refused" in (await admin.types("maintenance wait 1", code=None)).out
        await admin.types(f"{clear} --yes")
        result = (await admin.types("maintenance wait 1", code=None)).out
        assert ("Outage during the window" in result, "Similar work" in result) == (True, False)

        # the store shows a killed agent only later
        for module in ("maintenance_plan", "maintenance_start"):
            monkeypatch.setattr(f"pathfleet.cli.fabric.{module}.roll_call", finds_a_dead_agent)
        await agrees(admin, {"fabric:B": "cannot-tell", "switch:B/2": "cannot-tell"}, "cannot-tell")
        assert len(calls) == 3, "the plan asks the agents once"

    rehearse(HIDDEN_DEPENDENCY, work)
