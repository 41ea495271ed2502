"""The manual's command for failed I/O works as it is printed."""

import re
from pathlib import Path

from tests.truth.admin import rehearse, site

MANUAL = Path(__file__).parents[2] / "docs/alerts.md"


def test_the_command_of_the_manual_accepts_failed_io():
    async def work(admin):
        await admin.breaks("array1", wait=20)
        await admin.repairs("array1")
        await admin.problem("io-failed")
        (command,) = re.findall(r"`(pathfleet accept io-failed[^`]*)`", MANUAL.read_text())
        await admin.types(command)
        assert await admin.verdict() == "OK"

    rehearse(site(hosts=2) + '[defaults]\nno_path_retry = "fail"', work)
