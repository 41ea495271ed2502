"""An admin who types commands on a demo in simulated time."""

from __future__ import annotations

import asyncio
import fcntl
import functools
import json
import os
import shlex
import stat
import tempfile
import time
from concurrent.futures import Future
from contextlib import contextmanager
from fcntl import flock
from pathlib import Path

import click.testing
import pytest

from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.system.maps.multipathd import Multipathd
from tests.cli.commands import run
from tests.truth import timelapse

FC, ISCSI, NVME = 'transport = "fc"', 'transport = "iscsi"', 'transport = "nvme-tcp"\nnative = true'


def site(array=FC, *, hosts=3):
    """Return a SAN in which storages expect vm1 and vm2, and nothing expects the closed LUN `spare`."""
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
        count = {hosts}
        [[luns]]
        name = "vm"
        count = 2
        size = "9G"
        [[luns]]
        name = "spare"
        size = "1G"
        in-use = false
    """


class Admin:
    def __init__(self, demo, directory):
        self.demo, self.directory = demo, directory
        #: Values for the placeholders of commands.
        self.choices = {}

    def wwid(self, name):
        return self.demo.san.fabric.lun(name).wwid

    async def types(self, line, *, on="pve1", code=0, answers=""):
        """Run a command, and check its exit code unless that is None. With `answers`, it runs on a terminal."""
        arguments = "--config", str(self.demo.settings_file(on)), *shlex.split(line.removeprefix("pathfleet "))
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(
                click.testing._NamedTextIOWrapper,
                "isatty",
                lambda own: bool(answers) and own.name != "<stdout>",
                raising=False,
            )
            ran = await timelapse.beside(functools.partial(run, *arguments, stdin=f"{answers}\n".encode() * 3))
        assert code in (None, ran.code), (line, ran)
        return ran

    @contextmanager
    def hurrying(self):
        """Let time pass faster during a command that waits for the nodes. Otherwise it passes at normal speed."""
        loop = asyncio.get_running_loop()

        async def hurry():
            while True:
                await asyncio.sleep(0.05)
                loop.now += 0.5

        task = loop.create_task(hurry())
        try:
            yield
        finally:
            task.cancel()

    async def reads(self, line, **options):
        return json.loads((await self.types(f"{line} -o json", **{"code": None, **options})).out)

    async def problems(self, code=None, *, of="status"):
        found = await self.reads(of)
        return [each for each in (*found["problems"], *found.get("advice", ())) if code in (None, each["code"])]

    async def mutes(self):
        """Return the mutes without the one that a demo starts with."""
        return [mute for mute in await self.reads("doctor mutes") if mute["code"] != "no-notification-target"]

    async def until(self, holds, seconds=120):
        """Return all problems and advice as soon as a condition holds for them."""
        deadline, pause = time.monotonic() + seconds, 1
        while not holds(found := await self.problems()):
            assert time.monotonic() < deadline, [(each["id"], each["seen"], each["remedy"]) for each in found]
            await asyncio.sleep(pause := min(pause * 1.5, 15))
        return found

    async def problem(self, code):
        """Return the first problem with this code that is not muted, once it has settled."""

        def first(found):
            return next(
                (each for each in found if (each["code"], each["mute"], each["settled"]) == (code, None, True)), None
            )

        return first(await self.until(first))

    async def verdict(self):
        return (await self.types("status --one-line", code=None)).out.split()[1]

    async def breaks(self, name, fault="break", value="", *, wait=30):
        inflict(self.demo.san, fault, name, value)
        await asyncio.sleep(wait)

    async def repairs(self, name, fault="break", value="", *, wait=45):
        relieve(self.demo.san, fault, name, value)
        await asyncio.sleep(wait)

    async def restarts(self, host):
        await self.breaks(host, "agent", wait=1)
        await self.repairs(host, "agent", wait=2)

    async def flaps(self, part):
        for _ in range(3):
            await self.breaks(part, wait=6)
            await self.repairs(part, wait=35)

    def deletes(self, host, chosen):
        """Delete the chosen path devices of a host. A scan finds them again."""
        kernel = self.demo.san.node(host).kernel
        kernel.delete([path for path in kernel.paths.values() if chosen(path)])

    async def loses(self, lun, host):
        """Remove a LUN from a host while its agent is stopped, so that no cause explains it."""
        await self.breaks(host, "agent", wait=1)
        self.deletes(host, lambda path: path.lun.lun.name == lun)
        (self.directory / host / "connections.json").unlink()
        await self.repairs(host, "agent", wait=5)

    async def expects_more_paths(self, host):
        """Give a host the baseline of paths whose connections it never saw."""
        await self.breaks(host, "agent", wait=1)
        (self.directory / host / "baseline.json").write_text(json.dumps({self.wwid("vm1"): 6, self.wwid("vm2"): 6}))
        await self.repairs(host, "agent", wait=5)

    def multipathd(self, host):
        return Multipathd(self.demo.san.node(host).multipathd_socket)


def add_file(admin, host, text, name="local.conf"):
    """Write a local multipath file of a host."""
    directory = admin.directory / "etc" / host / "multipath" / "conf.d"
    directory.mkdir(exist_ok=True)
    (directory / name).write_text(text)


def _at_once(work, _):
    """Run a coroutine that never waits. In simulated time, the thread that hands it over is the loop itself."""
    future = Future()
    with pytest.raises(StopIteration) as end:
        work.send(None)
    future.set_result(end.value.value)
    return future


@contextmanager
def without_threads():
    """Let the executors of a lab run in simulated time."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(asyncio, "run_coroutine_threadsafe", _at_once)
        # the executor of a lab locks the agent's directory, and the agent cannot wait for that inside the loop
        patch.setattr(fcntl, "flock", lambda file, how: stat.S_ISDIR(os.fstat(file).st_mode) or flock(file, how))
        yield


def rehearse(san, work, prepared=Demo.prepared):
    """Run `work` with the Admin of a new cluster on this SAN."""

    async def running(directory):
        demo = prepared(san_file.load(san), directory)
        async with demo.running():
            await asyncio.sleep(5)
            await work(Admin(demo, directory))

    with tempfile.TemporaryDirectory() as directory, without_threads():
        timelapse.run(running(Path(directory)))
