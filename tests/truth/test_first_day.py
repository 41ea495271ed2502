"""The first day at a healthy site that has the defaults of its distribution and an inherited multipath.conf."""

from __future__ import annotations

import asyncio

from pathfleet.store._sqlite import engine as sqlite
from tests.truth.admin import FC, rehearse, site


def test_an_untidy_site_gets_advice_and_learns_that_no_one_is_notified():
    async def work(admin):
        await asyncio.sleep(70)
        status = await admin.reads("status")
        assert status["problems"] == []
        codes = {row["code"] for row in status["advice"]}
        assert codes >= {"config-lint", "no-notification-target"}
        assert "serial-differs" not in codes
        assert await admin.problems("no-notification-target", of="doctor")

    rehearse(site(f"{FC}\nserial-per-controller = true", hosts=2) + '[defaults]\nudev_dir = "/dev"', work)


def test_default_names_are_one_piece_of_advice_until_a_guest_opens_one(monkeypatch):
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

    monkeypatch.setattr(sqlite, "SQLiteStore", WithGuests)
    first_lun = '[[luns]]\nname = "own"\nsize = "1G"\nhosts = ["pve1"]\n[[luns]]'
    rehearse(site(hosts=2).replace("[[luns]]", first_lun, 1) + '[defaults]\nuser_friendly_names = "yes"', work)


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
