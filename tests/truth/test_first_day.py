"""The first day at a healthy site that has the defaults of its distribution and an inherited multipath.conf."""

from __future__ import annotations

import asyncio

import httpx2
import pytest

from pathfleet.core.alerts.routes import PROXMOX
from pathfleet.core.doctor.problems.outputs import NO_TARGET
from pathfleet.lab.demo.demo import Demo
from pathfleet.store.sqlite import engine as sqlite
from tests.truth.admin import FC, rehearse, site
from tests.truth.receivers import CHAT


def test_an_untidy_site_gets_advice():
    async def work(admin):
        await asyncio.sleep(70)
        status = await admin.reads("status")
        assert status["problems"] == []
        codes = {row["code"] for row in status["advice"]}
        assert "config-lint" in codes
        assert "serial-differs" not in codes

    rehearse(site(f"{FC}\nserial-per-controller = true", hosts=2) + '[defaults]\nudev_dir = "/dev"', work)


@pytest.mark.long
@pytest.mark.usefixtures("receivers")
def test_no_target_is_a_warning_for_admins_until_they_settle_it():
    async def warnings_after(admin, command):
        await admin.types(f"{command} --yes")
        await asyncio.sleep(200)
        return (await admin.reads("status"))["problems"]

    async def work(admin):
        (problem,) = await warnings_after(admin, f"accept {NO_TARGET}:cluster --undo")
        assert (problem["code"], problem["severity"]) == (NO_TARGET, "warning")
        assert [found["severity"] for found in await admin.problems(NO_TARGET, of="doctor")] == ["warning"]
        assert await admin.verdict() == "OK"
        headers = {"Authorization": f"Bearer {admin.demo.link.token}"}
        async with httpx2.AsyncClient(headers=headers, trust_env=False, timeout=None) as client:
            metrics = (await client.get(f"{admin.demo.address('pve1')}/metrics")).raise_for_status().text
        for text in (metrics, (await admin.types("alerts list -o json")).out, (await admin.types("history")).out):
            assert NO_TARGET not in text
            assert problem["title"] not in text
        assert not await warnings_after(admin, f"alerts routes add chat {CHAT}")
        assert await warnings_after(admin, "alerts routes remove chat")
        assert not await warnings_after(admin, problem["remedy"].split("`")[3])
        assert all(found["mute"] for found in await admin.problems(NO_TARGET, of="doctor"))

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_proxmox_ve_gets_the_alerts_until_a_target_is_added_or_removed(receivers, monkeypatch):
    monkeypatch.setattr(sqlite.SQLiteStore, "is_proxmox", True)

    async def targets_after(admin, command):
        ran = await admin.types(f"alerts routes {command} --yes")
        await admin.restarts("pve1")
        receivers.accepted.clear()
        await admin.breaks("switch-a", wait=150)
        await admin.repairs("switch-a", wait=150)
        return set(receivers.accepted), ran.err

    async def removes(admin):
        await admin.breaks("switch-b", wait=150)
        await admin.repairs("switch-b", wait=150)
        assert [message.event for message in receivers.accepted[PROXMOX]] == ["begin", "end"]
        assert not await admin.problems(NO_TARGET)
        targets, _ = await targets_after(admin, "remove pve")
        assert not targets
        assert await admin.problems(NO_TARGET)

    async def adds(admin):
        targets, warning = await targets_after(admin, f"add chat {CHAT}")
        assert targets == {CHAT}
        assert "ends the default" in warning

    rehearse(site(hosts=2), removes)
    rehearse(site(hosts=2), adds)


class WithoutExecutors(Demo):
    has_executors = False

    async def _executor(self, node):
        while not self.has_executors:  # noqa: ASYNC110 - a plain value
            await asyncio.sleep(1)
        await super()._executor(node)


@pytest.mark.long
def test_nodes_without_executors_are_unknown_until_one_acknowledgment(receivers):
    async def gaps(admin):
        return [gap["node"] for gap in (await admin.reads("doctor"))["unexamined"] if gap["counts"]]

    async def work(admin):
        assert await gaps(admin) == ["pve1", "pve2"]
        await asyncio.sleep(25)
        assert await admin.verdict() == "UNKNOWN"
        await admin.types(f"alerts routes add chat {CHAT}")
        await asyncio.sleep(300)
        assert not receivers.accepted[CHAT]
        await admin.types("accept no-executor:cluster --yes")
        await admin.restarts("pve2")
        await asyncio.sleep(200)
        assert (await admin.verdict(), await gaps(admin)) == ("OK", [])
        await admin.types("accept no-executor:cluster --undo --yes")
        admin.demo.has_executors = True
        await asyncio.sleep(15)
        assert (await admin.verdict(), await gaps(admin)) == ("OK", [])

    rehearse(site(hosts=2), work, WithoutExecutors.prepared)


@pytest.mark.long
def test_default_names_are_one_piece_of_advice_until_a_guest_opens_one(monkeypatch, receivers):
    guests = {}

    class WithGuests(sqlite.SQLiteStore):
        async def guests_revision(self):
            return str(guests)

        async def guest_files(self):
            return guests

    async def work(admin):
        await admin.problem("friendly-names")
        assert not await admin.problems("alias-conflict") + await admin.problems("alias-differs")
        assert await admin.verdict() == "OK"
        guests["nodes/pve1/qemu-server/200.conf"] = b"scsi0: /dev/mapper/mpathb\n"
        await admin.problem("alias-conflict")
        assert await admin.verdict() == "CRITICAL"
        await admin.types(f"alerts routes add chat {CHAT}")
        await asyncio.sleep(200)
        await admin.breaks("pve2", "agent", wait=400)  # that hides the conflict, but does not repair it
        sent = [each.event for each in receivers.accepted[CHAT] if each.alerts[0].kind == "alias-conflict"]
        assert sent
        assert "end" not in sent

    monkeypatch.setattr(sqlite, "SQLiteStore", WithGuests)
    first_lun = '[[luns]]\nname = "own"\nsize = "1G"\nhosts = ["pve1"]\n[[luns]]'
    rehearse(site(hosts=2).replace("[[luns]]", first_lun, 1) + '[defaults]\nuser_friendly_names = "yes"', work)


@pytest.mark.long
def test_a_mount_on_one_path_is_a_warning_until_that_path_fails():
    async def work(admin):
        await admin.problem("component-device-in-use")
        assert await admin.verdict() == "WARNING"
        verdicts = set()
        for switch in ("switch-a", "switch-b"):
            await admin.breaks(switch)
            verdicts.add(await admin.verdict())
            await admin.repairs(switch)
        assert "CRITICAL" in verdicts

    rehearse(site(hosts=2) + '[[luns]]\nname = "raw"\nsize = "1G"\nmount = "/mnt"', work)
