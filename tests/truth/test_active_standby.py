"""NVMe arrays that serve their namespaces only on the active controller."""

import asyncio
import re

import pytest

from pathfleet.lab.fabric.fabric import Access, Fabric
from tests.truth.admin import NVME, rehearse

pytestmark = pytest.mark.system

SITE = f"""
    name = "site"
    switches = [{{name = "switch-a", fabric = "a"}}, {{name = "switch-b", fabric = "b"}}]
    hosts = [{{name = "pve1"}}]
    luns = [{{name = "data", size = "9G"}}]
    [[arrays]]
    name = "nas"
    controllers = 2
    ports = 2
    {NVME}
"""


@pytest.mark.parametrize("partner", ["without namespaces", "inaccessible"])
def test_the_printed_step_lasts_across_failovers(monkeypatch, partner):
    active = 0

    def serves(nexus):
        return nexus.controller == nexus.array.controllers[active].name

    monkeypatch.setattr(Fabric, "access", lambda _, nexus, _lun: Access.OPTIMIZED if serves(nexus) else Access.STANDBY)
    monkeypatch.setattr(Fabric, "visible", lambda _, nexus, _lun: serves(nexus) or partner == "inaccessible")

    async def fails_over(admin):
        nonlocal active
        controller = admin.demo.san.fabric.topology.arrays[0].controllers[active].name
        await admin.breaks(controller, wait=0)
        active = 1 - active
        admin.demo.san.node("pve1").kernel.nvme.connect()
        await asyncio.sleep(20)
        assert await admin.verdict() == "WARNING"
        await admin.repairs(controller, wait=130)

    async def work(admin):
        await fails_over(admin)
        remedy = (await admin.problem("lun-not-served"))["remedy"]
        for command in re.findall(r"`(pathfleet config .*?)`", remedy):
            await admin.types(command, answers="y")
        await asyncio.sleep(20)
        assert await admin.verdict() == "OK"
        await fails_over(admin)
        assert await admin.verdict() == "OK"

        await admin.types("maintenance start fabric:A --for 1h --force --reason firmware --yes")
        await asyncio.sleep(10)
        await admin.types("maintenance end 1 --no-outage")
        await admin.breaks("switch-a")
        assert await admin.verdict() == "WARNING"

    rehearse(SITE, work)
