"""An admin who types commands on a demo in simulated time."""

from __future__ import annotations

import asyncio
import functools
import json
import shlex
import tempfile
from pathlib import Path

from pathfleet.lab import san_file
from pathfleet.lab.demo import Demo
from pathfleet.lab.faults import inflict, relieve
from tests.cli.commands import run
from tests.truth import timelapse

FC, ISCSI, NVME = 'transport = "fc"', 'transport = "iscsi"', 'transport = "nvme-tcp"\nnative = true'


def site(array=FC, *, hosts="", luns="", more=""):
    """Return a SAN with three hosts. Storages expect vm1 and vm2, and nothing expects the closed LUN `spare`."""
    return f"""
        name = "site"
        switches = [{{name = "switch-a", fabric = "a"}}, {{name = "switch-b", fabric = "b"}}]
        [[arrays]]
        name = "array1"
        controllers = 2
        ports = 2
        {array}
        [[hosts]]
        name = "pve"
        count = 3
        {hosts}
        [[luns]]
        name = "vm"
        count = 2
        size = "9G"
        {luns}
        [[luns]]
        name = "spare"
        size = "1G"
        in-use = false
        {more}
    """


class Admin:
    def __init__(self, demo, directory):
        self.demo, self.directory = demo, directory

    def wwid(self, name):
        return self.demo.san.fabric.lun(name).wwid

    async def types(self, line, *, on="pve1", code=0):
        """Run a command, and check its exit code unless that is None."""
        arguments = "--config", str(self.demo.settings_file(on)), *shlex.split(line.removeprefix("pathfleet "))
        ran = await timelapse.beside(functools.partial(run, *arguments))
        assert code in (None, ran.code), (line, ran)
        return ran

    async def reads(self, line, **options):
        return json.loads((await self.types(f"{line} -o json", **{"code": None, **options})).out)

    async def problems(self, code=None, *, of="status"):
        found = await self.reads(of)
        return [each for each in (*found["problems"], *found.get("advice", ())) if code in (None, each["code"])]

    async def problem(self, code, **options):
        found = await self.problems(**options)
        same = [each for each in found if each["code"] == code and not each["mute"]]
        assert same, [(each["id"], each["title"]) for each in found]
        return same[0]

    async def verdict(self):
        return (await self.types("status --one-line", code=None)).out.split()[1]

    async def breaks(self, name, fault="break", value="", *, wait=30):
        inflict(self.demo.san, fault, name, value)
        await asyncio.sleep(wait)

    async def repairs(self, name, fault="break", value="", *, wait=45):
        relieve(self.demo.san, fault, name, value)
        await asyncio.sleep(wait)


def rehearse(san, work):
    """Run `work` with the Admin of a new cluster on this SAN."""

    async def running(directory):
        demo = Demo.prepared(san_file.load(san), directory)
        async with demo.running():
            await asyncio.sleep(5)
            await work(Admin(demo, directory))

    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(running(Path(directory)))
