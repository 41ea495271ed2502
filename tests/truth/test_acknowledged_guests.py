"""An acknowledged outage counts again if it affects a further guest."""

import asyncio
import time

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor.accepting import plan
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.report.users import GUEST, PROGRAM, User, Users
from tests.truth.admin import rehearse, site
from tests.truth.receivers import add_pager
from tests.truth.sender import QUEUES
from tests.truth.site import FC, in_lab


async def acknowledges(admin):
    """Acknowledge all errors for a day."""
    for problem in await admin.problems():
        if problem["severity"] == "error":
            await admin.types(f"accept {problem['id']} --acknowledge --days 1 --yes")
    assert await admin.verdict() == "OK"


def in_outage(work):
    """Run `work` after an acknowledged outage of `spare` on pve2. VM 201 uses it there, and VM 202 on pve1."""

    async def prepared(admin):
        await add_pager(admin)
        admin.demo.workload.add_disk(201, "spare", "pve2")
        admin.demo.workload.add_disk(202, "spare", "pve1")
        await asyncio.sleep(70)
        await admin.breaks("spare", "unmap", "pve2", wait=40)
        await acknowledges(admin)
        await work(admin)

    rehearse(site(hosts=2) + '[defaults]\nno_path_retry = "queue"', prepared)


async def moves_into_outage(admin):
    admin.demo.workload.stop(202)
    admin.demo.workload.start(202, "pve2")
    await asyncio.sleep(90)


@pytest.mark.long
def test_a_further_guest_pages_until_it_is_acknowledged_too(receivers):
    async def work(admin):
        assert len(receivers.pages()) == 1
        await moves_into_outage(admin)
        assert await admin.verdict() == "CRITICAL"
        assert len(receivers.pages()) == 2
        await acknowledges(admin)

    in_outage(work)


@pytest.mark.long
@pytest.mark.system
def test_a_restart_of_the_same_guest_or_agent_keeps_the_acknowledgment(receivers):
    async def work(admin):
        admin.demo.workload.stop(201)
        await asyncio.sleep(70)
        admin.demo.workload.start(201)
        await asyncio.sleep(70)
        await admin.restarts("pve2")
        await asyncio.sleep(70)
        assert (await admin.verdict(), len(receivers.pages())) == ("OK", 1)

    in_outage(work)


@pytest.mark.long
@pytest.mark.system
@pytest.mark.usefixtures("receivers")
def test_a_further_guest_stays_critical_when_its_node_falls_silent():
    async def work(admin):
        await moves_into_outage(admin)
        await admin.breaks("pve2", "agent", wait=90)
        assert await admin.verdict() == "CRITICAL"

    in_outage(work)


@in_lab((FC, QUEUES))
async def test_which_users_an_acknowledgment_covers_with_and_without_a_cause(site):
    async def with_user(kind, name):
        site.cluster.users = lambda node, luns: Users(users=(User(kind, name, frozenset(luns)),) * (node == "pve1"))
        await site.passes(1)
        examined = site.live.view.examined(time.time())
        return examined, replace(examined, causes=())

    def acknowledgment(examined):
        (error,) = (problem for problem in problems(examined) if problem.severity == "error")
        return plan(error, examined, site.live.fabric, examined.now + 3600, "", date="").mute

    def is_covered(examined, mute):
        return all(problem.plugin != "CRITICAL" for problem in problems(replace(examined, mutes=(mute,))))

    await with_user(PROGRAM, "fio")
    await site.breaks("pve1-hba0", "pve1-hba1")
    web, renamed, other = (GUEST, "VM 101 (web)"), (GUEST, "VM 101 (www)"), (GUEST, "VM 102 (web)")
    program = PROGRAM, "fio"
    cases = (program, web, False), (web, other, False), (web, renamed, True), (web, program, True)
    for before, after, expected in cases:
        mutes = [acknowledgment(examined) for examined in await with_user(*before)]
        assert [mute.code for mute in mutes] == ["part-down", "luns-failed"]
        for examined, mute in zip(await with_user(*after), mutes, strict=True):
            assert is_covered(examined, mute) == expected, (mute.code, before, after)
            assert is_covered(examined, replace(mute, evidence=())), "as release 0.6 stores it"


@pytest.mark.long
@pytest.mark.system
def test_a_node_without_the_store_pages_only_for_a_further_guest(receivers):
    async def work(admin):
        await admin.breaks("store", "store", wait=120)
        before = len(receivers.pages())
        assert not any("VM 201" in page.text for page in receivers.pages()[1:])
        await moves_into_outage(admin)
        assert any("VM 202" in page.text for page in receivers.pages()[before:])

    in_outage(work)
