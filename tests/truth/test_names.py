"""The names that admins gave to ports, in outputs and as arguments."""

import asyncio
import tempfile
from functools import partial
from pathlib import Path

import pytest

from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.cli.commands import run
from tests.truth import timelapse
from tests.truth.site import ISCSI, NVME, topology


@pytest.mark.parametrize("array", [ISCSI, NVME])
def test_each_list_of_paths_has_the_names_of_ports(array):
    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(_lists(Demo.prepared(topology(array), Path(directory))))


async def _output(demo, line):
    ran = await timelapse.beside(lambda: run("--config", str(demo.settings_file("pve1")), *line.split()))
    assert ran.code == 0, ran
    return ran.out


async def _lists(demo):
    output = partial(_output, demo)
    async with demo.running():
        await asyncio.sleep(5)
        parts = (await output("impact")).split()
        for start, name in ("host-port:pve1", "near-1"), ("host-port:pve2", "near-2"), ("array-port:", "far-end"):
            await output(f"name set {next(each for each in parts if each.startswith(start))} {name}")
        await asyncio.sleep(15)
        for line in "node pve1 --paths", "node pve2 --paths", "node pve2 --fabric", "top pve2 --paths":
            names = {"near-1", "near-2", "far-end"}.intersection((await output(line)).split())
            assert names == {"near-1" if "pve1" in line else "near-2", "far-end"}, line


def test_a_name_works_for_a_window_a_mute_and_the_history():
    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(_overdue(Demo.prepared(topology(), Path(directory))))


async def _overdue(demo):
    output, port = partial(_output, demo), demo.san.fabric.nexuses["pve2"][0].initiator.address
    async with demo.running():
        await asyncio.sleep(5)
        await output(f"maintenance start {port} --for 30s --reason cable --yes")
        await output(f"name set {port} left")
        assert "pve2 left (fabric A)" in await output("maintenance list")
        inflict(demo.san, "break", "pve2-hba0")
        await asyncio.sleep(80)
        await output("doctor mute part-down --subject left --days 1 --reason cable")
        relieve(demo.san, "break", "pve2-hba0")
        await asyncio.sleep(60)
        await output("doctor unmute part-down --subject left")
        history = (await output("history --changes --cause left")).partition("recording starts\n")[2].splitlines()
        assert sorted(each.split()[3] for each in history) == ["cause", "maintenance"]
