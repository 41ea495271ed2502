"""Outages that follow each other keep their own failed I/O, and none leaves the history."""

import asyncio
import time

import pytest

from tests.truth.admin import ISCSI, rehearse, site

ONE_NODE = site(ISCSI, hosts=1)


@pytest.mark.parametrize("seconds", [3, 8])
def test_an_outage_that_ends_soon_after_the_start_of_the_agent_stays(seconds):
    async def work(admin):
        await asyncio.sleep(30)
        since = f"--since @{int(time.time())}"
        await admin.breaks("array1", wait=4)
        await admin.breaks("pve1", "agent", wait=20)
        await admin.repairs("pve1", "agent", wait=seconds)
        await admin.repairs("array1", wait=60)
        (incident,) = (await admin.reads(f"history --outages {since}"))["incidents"]
        assert [(harm["kind"], harm["guests"]) for harm in incident["harm"]] == [("no-path", ["VM 101 (web)"])]

    rehearse('defaults = { no_path_retry = "queue" }\n' + ONE_NODE, work)


@pytest.mark.long_table
@pytest.mark.parametrize(("is_repaired_between", "incidents"), [(True, 2), (False, 1)])
def test_two_outages_fail_io_twice(is_repaired_between, incidents):
    async def work(admin):
        await asyncio.sleep(30)
        since = f"--since @{int(time.time())}"
        await admin.breaks("switch-b", wait=140)
        await admin.breaks("switch-a", wait=100)
        await admin.repairs("switch-a", wait=200)
        if is_repaired_between:
            await admin.repairs("switch-b", wait=140)
            await admin.breaks("switch-b", wait=0)
        await admin.breaks("switch-a", wait=100)
        await admin.repairs("switch-a", wait=90)
        past = await admin.reads(f"history --outages {since}")
        assert [incident["harm"][0]["kind"] for incident in past["incidents"]] == ["io-failed"] * incidents
        assert sum(outage["id"] == "io-failed:cluster" for outage in past["outages"]) == 2
        assert "failed I/O on pve1 (first at " in (await admin.types(f"history {since}")).out

    rehearse('defaults = { no_path_retry = "12" }\n' + ONE_NODE, work)
