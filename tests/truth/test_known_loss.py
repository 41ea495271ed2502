"""A known "no" of `impact` stays while the paths of its node are unknown."""

import asyncio
import json

import pytest

from pathfleet.cluster.view import live
from pathfleet.core.report import fabric as report
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.fakes import MemoryStore
from tests.truth import admin
from tests.truth.site import FC, ISCSI, in_lab


async def answers(site, part):
    """Return the answers of an agent, of a command that has just started, and of the list of all parts."""
    views = site.live.fabric, (await live.look(site.store)).fabric
    return {*(san.impact([part]).answer for san in views), views[0].document(with_answers=True).answers[part]}


async def stays(site):
    for fault in ("hung", "dead", "agent"):
        assert await answers(site, "fabric:B") == {"no"}
        inflict(site.cluster.san, fault, "pve2")
        for pause in (1, 30, 190):
            await site.passes(pause)
            assert await answers(site, "fabric:B") == {"no"}, (fault, pause)
        assert await answers(site, "fabric:A") == {"cannot-tell"}, fault
        relieve(site.cluster.san, fault, "pve2")
        await site.passes(1, 30)


@in_lab((FC,), (ISCSI,))
async def test_with_a_dead_port(site):
    await site.breaks("pve2-hba0")
    await stays(site)
    await site.repairs("pve2-hba0")
    assert await answers(site, "fabric:B") == {"without-spare"}


@in_lab()
async def test_with_paths_that_only_multipathd_distrusts(site):
    inflict(site.cluster.san, "marginal", "pve2-hba0")
    await site.passes()
    await stays(site)


@in_lab()
async def test_with_a_port_that_comes_and_goes(site):
    for _ in range(3):
        await site.breaks("pve2-hba0")
        await site.repairs("pve2-hba0", 1, 700)
    await stays(site)


async def rewrite(site, change):
    async with MemoryStore("pve2", site.store.memory) as store:
        value = json.loads((await store.values("pve2"))[report.KEY])
        await store.put(report.KEY, json.dumps(value | change).encode())


@in_lab()
async def test_while_one_of_two_values_is_late(site):
    await site.breaks("pve2-hba0")
    await rewrite(site, {"of": "other"})
    assert await answers(site, "fabric:B") == {"no"}


@in_lab()
async def test_with_an_agent_that_keeps_no_last_paths(site):
    await site.breaks("pve2-hba0")
    inflict(site.cluster.san, "hung", "pve2")
    await site.passes()
    await rewrite(site, {"last": []})
    assert await answers(site, "fabric:B") == {"no"}


@pytest.mark.long_table
@pytest.mark.parametrize("age", [15, 700])
def test_the_commands_name_the_dead_port_and_the_guest(age):
    async def work(typist):
        await typist.breaks("cable:pve2-hba0", wait=age)
        before = await typist.reads("impact fabric:B", code=2)
        await typist.breaks("pve2", "hung", wait=70)
        after = await typist.reads("impact fabric:B", code=2)
        for field in ("lost", "repair-first", "users"):
            assert after[field] == before[field] != []
        ran = await typist.types("maintenance start fabric:B --for 1h --reason work --yes", code=2)
        assert "multipathd does not respond on pve2" in ran.out
        await typist.restarts("pve2")
        assert (await typist.reads("impact fabric:B", code=2))["lost"] == before["lost"]

    admin.rehearse(admin.site(hosts=2).replace("9G", "500G"), work)


@pytest.mark.long_table
@pytest.mark.parametrize(("array", "fault"), [(admin.FC, "hung"), (admin.ISCSI, "dead")])
def test_the_loss_of_all_connections_stays_an_error_until_multipathd_works(array, fault):
    async def loses(typist, *ports, seconds=40):
        for port in ports:
            await typist.breaks(port, wait=0)
        await asyncio.sleep(seconds)
        for port in ports:
            await typist.repairs(port, wait=0)
        await asyncio.sleep(60)
        return await typist.problems("last-report-failed")

    async def work(typist):
        await typist.breaks("pve2", fault)
        assert not await loses(typist, "pve2-hba0", "pve2-hba1", seconds=2)
        assert await loses(typist, "pve2-hba0", "pve2-hba1")
        assert await typist.verdict() == "CRITICAL"
        assert sum("Failed paths do not return" in problem["remedy"] for problem in await typist.problems()) == 2
        await typist.repairs("pve2", fault)
        assert not await typist.problems("last-report-failed")
        await typist.breaks("pve2", fault)
        assert not await loses(typist, "pve2-hba0")
        await typist.restarts("pve2")
        assert not await loses(typist)

    admin.rehearse(admin.site(array, hosts=2), work)
