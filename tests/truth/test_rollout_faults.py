"""A rollout during which the SAN fails."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from pathfleet.cluster.config import rollout_state
from pathfleet.core.config.configuration import FILE, OVERRIDES_FILE
from pathfleet.executor.config.verify import Watch
from pathfleet.lab.fabric.faults import inflict
from tests.truth import admin
from tests.truth.timelapse import in_simulated_time
from tests.truth.two_hosts import output, running

PORT = "array1-ct0-p0"
#: A node with namespaces reports all its connections under another key.
FC_AND_NVME = f"""{admin.FC}
    [[arrays]]
    name = "flash"
    controllers = 2
    ports = 2
    {admin.NVME}
    [[luns]]
    name = "fast"
    array = "flash"
    size = "1G"
"""


@asynccontextmanager
async def rolling_out(directory, *, faults, is_harmful=False, array=admin.ISCSI, part=PORT):
    """Change the configuration, and break a part during the first attempts. Yields the fleet and all attempts."""
    attempts, take_effect = [], Watch.take_effect

    async def disturbed(watch, *arguments, **options):
        attempts.append(watch)
        if len(attempts) <= faults:
            inflict(fleet.san, "break", part)
            await asyncio.sleep(12)
        return await take_effect(watch, *arguments, **options)

    async with running(array, directory, shares_db=True) as fleet, fleet.open_store() as store:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Watch, "take_effect", disturbed)
            if is_harmful:
                blacklist = f'blacklist {{\n\twwid "{fleet.admin.wwid("db")}"\n}}\n'
                await store.swap(OVERRIDES_FILE, blacklist.encode(), None)
            else:
                await store.swap(FILE, b"defaults: defaults\n\tno-path-retry 7\n", None)
            await asyncio.sleep(45)
            yield fleet, attempts


@pytest.mark.long
@in_simulated_time
async def test_it_waits_while_a_port_flaps_and_continues_after_the_repair(tmp_path):
    async with rolling_out(tmp_path, faults=1) as (fleet, attempts):
        for _ in range(3):
            await fleet.admin.repairs(PORT, wait=16)
            await fleet.admin.breaks(PORT, wait=24)
        assert len(attempts) == 1
        status = await output(fleet, "config status")
        assert "the node lost target port" in status
        assert "the rollout continues after its repair" in status

        await fleet.admin.repairs(PORT, wait=110)
        assert {node["state"] for node in (await fleet.admin.reads("config status"))["nodes"]} == {"applied"}
        assert {sent.message.severity for sent in fleet.received} == {"warning"}


@pytest.mark.long
@in_simulated_time
async def test_it_does_not_wait_for_a_port_that_failed_later(tmp_path):
    async with rolling_out(tmp_path, faults=1) as (fleet, _):
        await fleet.admin.repairs(PORT, wait=16)
        await fleet.admin.breaks("array1-ct1-p0", wait=130)
        assert {node["state"] for node in (await fleet.admin.reads("config status"))["nodes"]} == {"applied"}


@pytest.mark.parametrize("array", [admin.FC, FC_AND_NVME], ids=["fc", "fc and nvme"])
@in_simulated_time
async def test_it_continues_after_the_repair_of_a_switch(tmp_path, array):
    async with rolling_out(tmp_path, faults=1, array=array, part="switch-b") as (fleet, _):
        assert "the rollout continues after its repair" in await output(fleet, "config status")
        await fleet.admin.repairs("switch-b", wait=130)
        assert {node["state"] for node in (await fleet.admin.reads("config status"))["nodes"]} == {"applied"}


@in_simulated_time
async def test_a_lost_port_of_namespaces_does_not_excuse_a_harmful_change(tmp_path):
    async with rolling_out(tmp_path, faults=1, is_harmful=True, array=FC_AND_NVME, part="flash-ct0-p0") as (fleet, _):
        async with fleet.open_store() as store:
            roll = await rollout_state.read(store)
        assert (len(roll.failed), roll.awaited) == (1, {})


@pytest.mark.parametrize(("faults", "is_harmful"), [(1, True), (9, False)], ids=["harmful", "no retry left"])
@in_simulated_time
async def test_retries_end(tmp_path, monkeypatch, faults, is_harmful):
    if not is_harmful:
        monkeypatch.setattr("pathfleet.executor.config.retries.QUIET_SECONDS", (60,))
    async with rolling_out(tmp_path, faults=faults, is_harmful=is_harmful) as (fleet, attempts):
        await fleet.admin.repairs(PORT, wait=130)
        async with fleet.open_store() as store:
            roll = await rollout_state.read(store)
        assert (len(attempts), len(roll.failed), roll.awaited) == (2, 1, {})
