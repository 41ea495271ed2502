"""Alerts and histories after all nodes lost the store, while one of them lost its last cable and failed I/O."""

import asyncio
import time

import pytest

from pathfleet.cluster.alerts.node_sender import OwnAlerts
from pathfleet.core.report.failed_io import SHOWN_SECONDS
from tests.truth.admin import rehearse, site
from tests.truth.receivers import PAGER, add_pager

pytestmark = pytest.mark.system


def pages(receivers, kind):
    beginnings = (sent for sent in receivers.accepted[PAGER] if sent.event == "begin")
    return [item.id for sent in beginnings for item in sent.alerts if item.kind == kind]


async def fail_io_twice(admin):
    """Fail I/O to one LUN with the store, then to all LUNs of pve2 without it. These return one after the other."""
    await add_pager(admin)
    await admin.breaks("pve2-hba0", wait=0)
    await admin.breaks("vm1", "unmap", wait=90)
    await admin.repairs("vm1", "unmap", wait=75)
    await admin.breaks("store", "store", wait=2)
    await admin.breaks("pve2-hba1", wait=55)
    await admin.breaks("vm1", "unmap", "pve2", wait=0)
    await admin.repairs("pve2-hba0", wait=8)
    await admin.repairs("vm1", "unmap", "pve2", wait=23)
    await admin.repairs("store", "store", wait=100)


@pytest.mark.long
def test_a_failure_that_ends_before_its_alert_is_due_pages_no_one(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("store", "store", wait=100)
        await admin.repairs("store", "store", wait=60)
        assert receivers.accepted[PAGER] == []
        await admin.breaks("store", "store", wait=135)
        assert pages(receivers, "store") == ["store"]

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_failed_io_pages_once_and_ends_as_a_warning(receivers, monkeypatch):
    hand_over = OwnAlerts._hand_over

    async def after_the_sender(own_alerts):
        await asyncio.sleep(6)
        await hand_over(own_alerts)

    async def work(admin):
        await fail_io_twice(admin)
        await asyncio.sleep(SHOWN_SECONDS)
        assert pages(receivers, "io-failed") == ["io-failed:cluster", "own-io:pve2"]
        assert receivers.open_incidents() == set()
        assert [problem["severity"] for problem in await admin.problems("io-failed")] == ["warning"]

    monkeypatch.setattr(OwnAlerts, "_hand_over", after_the_sender)
    rehearse(site(hosts=2), work)


@pytest.mark.long
@pytest.mark.usefixtures("receivers")
def test_every_node_has_what_another_saw_of_itself():
    async def work(admin):
        command = f"history --outages --since @{int(time.time())}"
        await fail_io_twice(admin)
        of_witness = (await admin.types(command, on="pve2")).out.splitlines()
        assert sorted((await admin.types(command)).out.splitlines()) == sorted(of_witness)

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_failed_io_after_an_acknowledgment_pages_once(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("vm1", "full", wait=40)
        await admin.repairs("vm1", "full", wait=5)
        await admin.types("accept io-failed:cluster --acknowledge --yes")
        await asyncio.sleep(40)
        await admin.breaks("store", "store", wait=5)
        await admin.breaks("array1", wait=80)
        await admin.repairs("array1", wait=60)
        await admin.repairs("store", "store", wait=330)
        assert pages(receivers, "io-failed") == ["io-failed:cluster", "own-io:pve1"]

        await admin.types("accept io-failed:cluster --acknowledge --yes")
        await asyncio.sleep(30)
        await admin.breaks("vm1", "full", wait=15)
        await admin.restarts("pve1")
        await asyncio.sleep(15)
        assert pages(receivers, "io-failed")[2:] == ["io-failed:cluster"]

    rehearse(site(hosts=1), work)


@pytest.mark.long
def test_an_acknowledged_alert_does_not_cover_a_failure_just_before_the_store_fails(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("vm1", "full", wait=40)
        await admin.repairs("vm1", "full", wait=5)
        await admin.types("accept io-failed:cluster --acknowledge --yes")
        await asyncio.sleep(60)
        await admin.breaks("vm1", "full", wait=12)
        await admin.breaks("store", "store", wait=48)
        assert pages(receivers, "io-failed") == ["io-failed:cluster", "own-io:pve1"]

    rehearse(site(hosts=1), work)
