"""Lists of paths have the names that admins gave to ports."""

import asyncio
import tempfile
from pathlib import Path

import pytest

from pathfleet.lab.demo import Demo
from tests.cli.commands import run
from tests.truth import timelapse
from tests.truth.test_maintenance import ISCSI, NVME, topology


@pytest.mark.parametrize("array", [ISCSI, NVME])
def test_each_list_of_paths_has_the_names_of_ports(array):
    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(_lists(Demo.prepared(topology(array), Path(directory))))


async def _lists(demo):
    async def output(line):
        return (await timelapse.beside(lambda: run("--config", str(demo.settings_file("pve1")), *line.split()))).out

    async with demo.running():
        await asyncio.sleep(5)
        parts = (await output("impact")).split()
        for start, name in ("host-port:pve1", "near-1"), ("host-port:pve2", "near-2"), ("array-port:", "far-end"):
            await output(f"name set {next(each for each in parts if each.startswith(start))} {name}")
        await asyncio.sleep(15)
        for line in "node pve1 --paths", "node pve2 --paths", "node pve2 --fabric", "top pve2 --paths":
            names = {"near-1", "near-2", "far-end"}.intersection((await output(line)).split())
            assert names == {"near-1" if "pve1" in line else "near-2", "far-end"}, line
