"""The prediction of the next boot follows the files of a node, without a doctor."""

from __future__ import annotations

import pytest

from pathfleet.lab.fabric.faults import inflict, relieve
from tests.cli.commands import run_beside
from tests.lab.bench import SMALL
from tests.lab.demos import running
from tests.patience import until

pytestmark = pytest.mark.system

ISCSI = SMALL.replace('name = "array1"', 'name = "array1", transport = "iscsi"')
ALL_RETURN = "after a reboot, all paths return"


async def test_a_changed_node_record_ends_the_yes_at_once_and_its_repair_restores_it(tmp_path):
    async def pathfleet(command):
        return await run_beside("--config", str(demo.settings_file("pve1")), *command.split())

    async def until_impact_prints(text):
        async def prints():
            return text in (await pathfleet("impact pve2")).out

        await until(prints, seconds=90)

    async with running(tmp_path, ISCSI) as demo:
        assert (await pathfleet(f"lab stop-guest 102 --directory {tmp_path}")).code == 0
        await until_impact_prints(ALL_RETURN)
        assert (await pathfleet("impact pve2 --wait --timeout 2min")).code == 0
        inflict(demo.san, "manual", "array1", "pve2")
        records = tmp_path / "pve2/var/lib/iscsi/nodes"
        await until(lambda: all("node.startup = manual" in file.read_text() for file in records.glob("*/*/*")))
        for command in ("impact pve2", "maintenance start pve2 --for 1h --reason update --yes"):
            ran = await pathfleet(command)
            assert ran.code in (2, 3), ran
            assert ALL_RETURN not in ran.out
        await until_impact_prints("no path")

        relieve(demo.san, "manual", "array1", "pve2")
        ran = await pathfleet("impact pve2 --wait --timeout 2min")
        assert (ran.code, ALL_RETURN in ran.out) == (0, True)
