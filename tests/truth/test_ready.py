"""`pathfleet ready` on a new node, and without the agent or the store."""

import asyncio
import time
from types import SimpleNamespace

import pytest

from pathfleet.cli.view import ready
from tests.truth.admin import rehearse, site

_NEW_NODE = (
    site(hosts=4)
    + """
    [[luns]]
    name = "db"
    size = "9G"
    hosts = ["pve1", "pve2", "pve3"]
    in-use = false
    [[zones]]
    name = "old"
    members = ["pve1", "pve2", "pve3", "array1"]
    [[zones]]
    name = "new"
    members = ["pve4", "array1-ct0", "array1-ct1-p0"]
"""
)


def test_a_new_node_learns_which_zone_and_which_lun_it_lacks_unless_that_is_acknowledged():
    async def work(admin):
        await asyncio.sleep(40)
        await admin.types("ready")
        readiness = await admin.reads("ready", on="pve4", code=2)
        path, lun = sorted(readiness["lacks"], key=lambda lack: len(lack["luns"]), reverse=True)
        assert path["text"].startswith("there is no path from host2 to target port ")
        assert lun["luns"] == [admin.wwid("db")]
        doctor = (await admin.types("doctor", code=1)).out
        assert "No path from host2 to target port" in doctor
        assert "luns-only-on-peers" in doctor
        for problem in readiness["problems"]:
            await admin.types("ready pve4", code=2)
            await admin.types(f"accept {problem['short-id']} --yes")
        await admin.types("ready pve4")

    rehearse(_NEW_NODE, work)


def test_without_evidence_it_cannot_tell():
    async def work(admin):
        await asyncio.sleep(40)
        await admin.types("ready pve2")
        for name in ("''", "pve9"):
            await admin.types(f"ready {name}", code=69)
        assert "waiting: no node 'pve9'" in (await admin.types("ready pve9 --wait 1s", code=69)).err

        with (
            pytest.MonkeyPatch.context() as patch
        ):  # this machine has just been reset, and the store has an old report
            patch.setattr(ready, "time", SimpleNamespace(**{**vars(time), "clock_gettime": lambda _: 0}))
            assert "since its boot" in (await admin.types("ready", code=3)).out
            await admin.types("ready pve2")

        await admin.breaks("pve2", "agent", wait=20)  # it is killed, so its heartbeat must expire
        await admin.types("ready pve2", code=3)
        await admin.types("ready", on="pve2", code=3)
        await admin.breaks("store", "store", wait=5)
        await admin.types("ready", code=3)

    rehearse(site(), work)
