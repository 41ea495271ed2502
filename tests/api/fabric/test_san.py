"""The SAN by the API: its parts, causes, and what can be taken out."""

from __future__ import annotations

from typing import Any

import pytest

from pathfleet.cluster.fabric.notes import keep_ids
from pathfleet.cluster.store.tokens import Role
from tests.api.site import running, site
from tests.core.fabric.san import Fault, stored
from tests.fakes import MemoryStore
from tests.patience import until
from tests.truth.timelapse import in_simulated_time


async def test_one_broken_switch_is_one_cause_and_answers_what_else_can_go() -> None:
    async with site(name="pve1", memory=await stored(Fault("break", "switch-a"))) as pve1:
        causes: Any = await pve1.data("/cluster/multipath/causes")
        found: Any = await pve1.data("/cluster/multipath/fabric")
        answer: Any = await pve1.data("/cluster/multipath/impact?component=switch:B/2&component=node:pve1")
        refused = await pve1.get("/cluster/multipath/impact?component=switch:Z/1")
    (cause,) = causes["causes"]
    assert (cause["id"], len(cause["nodes"])) == ("switch:A/1", 4)
    states = {entry["id"]: entry["state"] for entry in found["switches"]}
    assert states == {"switch:B/2": "up", "switch:A/1": "down"}
    assert answer["answer"] == "no"
    assert refused.status_code == 404


async def test_an_agent_stores_the_letters_and_an_admin_changes_them() -> None:
    async with site(name="pve1", memory=await stored()) as pve1, MemoryStore("pve1", pve1.memory) as store:
        assert pve1.live.fabric.has_new_ids
        async with running(lambda: keep_ids(store, pve1.live, wait_seconds=0.01)), pve1.connected(Role.ADMIN) as admin:
            await until(lambda: not pve1.live.fabric.has_new_ids)
            reply = await admin.post("/cluster/multipath/fabric/letter", json={"fabric": "A", "letter": "X"})
            assert reply.is_success
            await until(lambda: "switch:X/1" in pve1.live.fabric.parts)


@pytest.mark.system
@in_simulated_time
async def test_the_history_of_a_connection_has_the_failure_of_its_switch():
    async with site(name="pve1", memory=await stored(Fault("break", "switch-a"))) as pve1:

        async def causes(name):
            found = (await pve1.client.get("/cluster/multipath/history", params={"cause": name})).json()["data"]
            return tuple(entry["cause"] for entry in (found or {}).get("entries", ()) if entry["cause"])

        await until(lambda: causes("SWITCH:a/1"), seconds=60)
        connections = (await pve1.data("/cluster/multipath/fabric"))["connections"]
        found = {(each["state"] == "up", await causes(each["id"])) for each in connections}
    assert found == {(True, ()), (False, ("switch:A/1",))}
