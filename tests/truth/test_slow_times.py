"""Every node tells afterward why a guest was slow, in the words that `top` had then."""

import asyncio
import time

import pytest

from pathfleet.api.client.forward import Peers
from pathfleet.features.load.core.slow_watch import LASTING_SECONDS, ROUND_SECONDS
from tests.truth.admin import rehearse, site


@pytest.mark.long
def test_a_noisy_neighbor_in_the_first_minutes_is_known_on_a_node_that_was_stopped(monkeypatch):
    asked_for_load = []

    async def ask(peers, node, path, *arguments, ask=Peers.ask, **options):
        if path[-1] == "load":
            asked_for_load.append(node)
        return await ask(peers, node, path, *arguments, **options)

    monkeypatch.setattr(Peers, "ask", ask)

    async def work(admin):
        began = int(time.time())
        await asyncio.sleep(170)
        assert asked_for_load == []
        await admin.breaks("pve3", "agent", wait=0)
        start = int(time.time())
        await admin.breaks("vm1", "noisy", "pve1", wait=300)
        (live,) = (await admin.reads("top 102"))["diagnoses"]
        assert "Most of the load comes from VM 101 (web) on pve1" in live["text"]
        await admin.repairs("vm1", "noisy", "pve1", wait=0)
        end = int(time.time())
        await asyncio.sleep(820)  # the node has withdrawn it from the store
        await admin.repairs("pve3", "agent", wait=0)
        await admin.breaks("pve2", "agent", wait=90)

        past = await admin.reads(f"top 102 --at @{start + 200}", code=1)
        assert await admin.reads(f"top mail --at @{start + 200}", on="pve3") == past
        assert (past["time"]["start"], past["time"]["end"]) == pytest.approx((start, end), abs=30)
        stored = past["time"]["diagnosis"]
        assert stored["text"].split()[3:8] == live["text"].split()[3:8]
        assert (stored["verdict"], stored["sources"][0]["guests"]) == (live["verdict"], ["VM 101 (web)"])
        assert stored["latency-ms"] == pytest.approx(live["latency-ms"], rel=0.15)
        text = (await admin.types(f"top 102 --at @{start + 200}", code=1)).out
        assert stored["text"] in text
        assert "slow on 1 of the last 7 days up to then (6 not recorded)" in text
        assert "LUN vm1 was slow from" in (await admin.types(f"top vm1 --at @{start + 200}", code=1)).out

        for subject in ("--guest mail", "--lun vm1"):
            listed = (await admin.types(f"history {subject}", on="pve3")).out
            assert listed.count("was slow for 5 min. At ") == listed.count("from VM 101 (web) on pve1") == 1
        assert "was slow" not in (await admin.types("history --lun vm2")).out

        for node in ("pve1", "pve3"):
            assert (await admin.reads(f"top 102 --at @{began + 30}", on=node, code=0))["state"] == "not-slow"
        assert (await admin.reads(f"top 102 --at @{end + 200}", code=3))["unrecorded"] == ["pve3"]
        assert "Not recorded" in (await admin.types("top 102 --at 'yesterday 14:00'", code=3)).out
        assert "Not recorded yet" in (await admin.types("top 102 --at now", code=3)).out
        for wrong in ("102 --at tomorrow", "102 --at never", "--at 1h", "102 --at 1h --paths"):
            await admin.types(f"top {wrong}", code=64)
        assert "not for a node" in (await admin.types("top pve1 --at 1h", code=None)).err
        await admin.types("top nosuch --at 1h", code=69)

    rehearse(site(), work)


@pytest.mark.long
def test_two_neighbors_in_turn_have_their_own_times_and_no_lower_bound_exceeds_the_truth():
    async def work(admin):
        await asyncio.sleep(130)
        start = time.time()
        await admin.breaks("vm1", "noisy", "pve1", wait=80)
        await admin.repairs("vm1", "noisy", "pve1", wait=0)
        turn = time.time()
        await admin.breaks("vm1", "noisy", "pve2", wait=130)
        await admin.repairs("vm1", "noisy", "pve2", wait=0)
        end = time.time()
        for _ in range(10):
            await asyncio.sleep(15)
            times = (await admin.reads(f"report --since @{int(start) - 60}", code=None))["slow"]["times"]
            for slow, seconds in zip(times, (turn - start, end - turn), strict=False):
                assert not slow["is-open"] or slow["end"] - slow["start"] <= seconds
        blamed = [slow["diagnosis"]["sources"][0]["guests"] for slow in times]
        assert blamed == [["VM 101 (web)"], ["VM 102 (mail)"]]
        edges = [slow[edge] for slow in times for edge in ("start", "end")]
        assert edges == pytest.approx([start, turn, turn, end], abs=30)

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_a_guest_whose_writes_failed_is_not_called_as_fast_as_usual():
    async def work(admin):
        await asyncio.sleep(40)
        start = int(time.time())
        await admin.breaks("vm1", "full", wait=40)
        await admin.repairs("vm1", "full", wait=200)
        for name in ("102", "vm1"):
            assert "Its I/O failed" in (await admin.types(f"top {name} --at @{start + 20}", code=1)).out
        await admin.types(f"top vm2 --at @{start + 20}", code=0)

    rehearse(site(), work)


@pytest.mark.long
def test_an_outage_after_a_slow_time_is_not_blamed_on_the_neighbor():
    async def work(admin):
        await asyncio.sleep(130)
        # the guest can look slow a sample later than its LUN, and then waits for the next round of diagnoses
        await admin.breaks("vm1", "noisy", "pve1", wait=LASTING_SECONDS + 2 * ROUND_SECONDS)
        await admin.repairs("vm1", "noisy", "pve1", wait=0)
        cut = int(time.time())
        await admin.breaks("array1", wait=40)
        await admin.repairs("array1", wait=130)
        past = await admin.reads(f"top 102 --at @{cut + 30}", code=1)
        assert (past["state"], past["time"], past["nearest"]["diagnosis"]["verdict"]) == ("outage", None, "lun")

    rehearse(site(hosts=2), work)
