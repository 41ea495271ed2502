"""The manual's command for failed I/O works as it is printed."""

import asyncio
import re
from pathlib import Path

import pytest

from pathfleet.core.report.users import PROGRAM, Users
from pathfleet.lab.storage.lvm import Tools
from tests.truth.admin import rehearse, site

pytestmark = pytest.mark.system

MANUAL = Path(__file__).parents[3] / "docs/alerts.md"


def test_the_command_of_the_manual_accepts_failed_io():
    async def work(admin):
        await admin.breaks("array1", wait=20)
        await admin.repairs("array1")
        await admin.problem("io-failed")
        (command,) = re.findall(r"`(pathfleet accept io-failed[^`]*)`", MANUAL.read_text())
        await admin.types(command, answers="y")
        assert await admin.verdict() == "OK"

    rehearse(site(hosts=2) + '[defaults]\nno_path_retry = "fail"', work)


@pytest.mark.parametrize("user", ["program fio", "programs with an open map"])
def test_a_map_that_only_a_program_has_open_is_in_use(user, monkeypatch):
    def by_names(tools, luns, read=Tools.users):
        return Users(users=tuple(found for found in read(tools, luns).users if found.kind != PROGRAM))

    if user != "program fio":
        monkeypatch.setattr(Tools, "users", by_names)

    async def work(admin):
        await asyncio.sleep(70)
        await admin.breaks("array1", wait=20)
        await admin.repairs("array1")
        problem = await admin.problem("io-failed")
        assert f"{user} on 2 nodes" in problem["seen"]
        luns = {wwid for cell in problem["cells"] for wwid in cell["luns"]}
        assert (admin.wwid("raw") in luns, admin.wwid("spare") in luns) == (True, False)

    raw = '[[luns]]\nname = "raw"\narray = "array1"\nsize = "1G"\n'
    rehearse(site(hosts=2) + raw + '[defaults]\nno_path_retry = "fail"', work)


def test_a_failure_after_an_accepted_one_is_told_apart():
    async def work(admin):
        async def fails(lun):
            await admin.breaks(lun, "unmap")
            await admin.repairs(lun, "unmap")
            return await admin.problem("io-failed")

        await fails("vm1")
        await admin.types("accept io-failed:cluster --yes")
        problem = await fails("vm2")
        assert problem["title"] == "I/O to LUN vm2 failed on pve1, pve2"
        assert "vm1" not in problem["seen"]

    rehearse(site(hosts=2) + '[defaults]\nno_path_retry = "fail"', work)


def test_the_warning_outlasts_the_agent_and_ends_after_an_acknowledgment_that_is_not_undone():
    async def work(admin):
        await admin.breaks("array1", wait=20)
        await admin.repairs("array1", wait=940)
        await admin.restarts("pve1")
        await asyncio.sleep(10)
        assert await admin.verdict() == "WARNING"
        assert (await admin.types("status web")).out.startswith("VM 101 (web) is started on pve1: had I/O errors ")
        for option, verdict in ("--acknowledge", "OK"), ("--undo", "WARNING"), ("--acknowledge", "OK"):
            await admin.types(f"accept io-failed:cluster {option} --yes")
            await asyncio.sleep(30)
            assert await admin.verdict() == verdict
        await asyncio.sleep(900)
        assert await admin.problems("io-failed") == []

        await admin.breaks("array1", wait=20)
        await admin.repairs("array1")
        assert await admin.verdict() == "CRITICAL"

    rehearse(site(hosts=1) + '[defaults]\nno_path_retry = "fail"', work)


def test_a_full_pool_can_be_acknowledged_for_good_only_after_its_repair():
    async def work(admin):
        await admin.breaks("vm1", "full", wait=15)
        assert "optimal" not in (await admin.types("status web")).out.splitlines()[0]
        assert "had I/O errors; its paths are optimal" in (await admin.types("status vm1")).out
        await admin.types("accept io-failed:cluster --acknowledge --yes", code=None)
        await asyncio.sleep(45)
        assert await admin.verdict() == "CRITICAL"

        await admin.repairs("vm1", "full", wait=5)
        await admin.types("accept io-failed:cluster --acknowledge --yes")
        await asyncio.sleep(15)
        await admin.restarts("pve1")
        await asyncio.sleep(30)
        assert await admin.verdict() == "OK"

    rehearse(site(hosts=1), work)
