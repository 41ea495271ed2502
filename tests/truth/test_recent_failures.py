"""`impact` names a part that failed a short time ago if LUNs would depend on it."""

import time

import pytest
from msgspec.structs import replace

from pathfleet.cluster.view.live import look
from pathfleet.core.fabric.answers.recent_failures import recent_failures
from pathfleet.store import open_store
from tests.truth.accepting import in_lab


async def failed_parts(admin, part):
    return [failure["part"] for failure in (await admin.reads(f"impact {part}"))["recent-failures"]]


@pytest.mark.long
@in_lab()
async def test_the_answer_stays_yes_and_names_the_switch_that_crashed(admin):
    await admin.types("name set switch:A/1 san-a")
    before = await admin.reads("impact switch:B/2")
    await admin.breaks("switch-a", wait=30)
    await admin.repairs("switch-a", wait=125)

    after = await admin.reads("impact switch:B/2")
    reservation = "but san-a failed unexpectedly 2 minutes ago"
    assert after["summary"] == f"Yes, {reservation}. Until it is back, all I/O runs through san-a."
    assert (after["answer"], after["reason"]) == (before["answer"], before["reason"])
    for command in ("impact switch:B/2", "maintenance start switch:B/2 --for 1h --reason update --dry-run"):
        assert reservation in (await admin.types(command, code=None)).out

    controller = (await admin.reads("impact"))["controllers"][0]["id"]
    for independent in ("san-a", "pve2", controller):
        assert await failed_parts(admin, independent) == []
    await admin.types("fabric replaced san-a")
    assert await failed_parts(admin, "switch:B/2") == []


@in_lab()
async def test_an_outage_counts_for_a_day_unless_a_window_planned_it(admin):
    await admin.types("maintenance start switch:A/1 --for 1h --reason update --yes")
    await admin.breaks("switch-a", wait=15)
    await admin.repairs("switch-a", wait=60)
    await admin.types("maintenance end")
    assert await failed_parts(admin, "switch:B/2") == []

    await admin.breaks("pve2-hba1", wait=15)
    await admin.repairs("pve2-hba1")
    (port,) = await failed_parts(admin, "switch:A/1")
    assert port.startswith("host-port:pve2/")

    async with open_store(f"sqlite://{admin.directory}/store/cluster.db", node="pve1") as store:
        live = await look(store)
    san = live.fabric
    for hours, expected in {23: [port], 25: []}.items():
        later = time.time() + hours * 3600
        failures = recent_failures(replace(san.san_state, followed_at=later), san.named("switch:A/1"), san.names)
        assert [failure.part for failure in failures] == expected


@pytest.mark.long
@in_lab()
async def test_a_cable_that_keeps_failing_during_the_work_on_its_switch_is_a_caution(admin):
    async def cautions_after_work(*lost_parts):
        await admin.types("maintenance start switch:A/1 --for 1h --reason update --yes")
        for part in lost_parts:
            await admin.breaks(part, wait=15)
            await admin.repairs(part, wait=60)
        await admin.types("maintenance end switch:A/1")
        return [part.partition("/")[0] for part in await failed_parts(admin, "switch:B/2")]

    assert await cautions_after_work("switch-a", "switch-a", "switch-a", "pve2-hba0") == []
    assert await cautions_after_work("array1-ct0-p0", "array1-ct0-p0", "switch-a") == []  # its partner port stayed up
    assert await cautions_after_work("switch-a", "pve2-hba0", "pve2-hba0") == ["host-port:pve2"]
