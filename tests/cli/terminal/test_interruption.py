"""A real process gets a signal between two steps of a retirement."""

import asyncio
import re
import signal
import sys
import tempfile
import time
from pathlib import Path

import pytest

from pathfleet.cluster.view import live
from pathfleet.core.wire.wire import STALE
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.store import open_store
from tests.cli.commands import run_beside
from tests.patience import until
from tests.truth.admin import site

pytestmark = pytest.mark.system


async def unfinished(store, *, after=0):
    seen = await live.look(store, wall_clock=lambda: time.time() + after)
    return [problem for problem in seen.document().problems if problem.code == "work-unfinished"]


@pytest.mark.parametrize(("name", "code"), [("SIGINT", 130), ("SIGTERM", -15), ("SIGHUP", -1), ("SIGKILL", -9)])
async def test_an_interrupted_retirement_is_a_problem_until_the_printed_command_finishes_it(name, code):
    with tempfile.TemporaryDirectory() as directory:
        demo = Demo.prepared(san_file.load(site(hosts=2)), Path(directory))
        wwid, settings = demo.san.fabric.lun("spare").wwid, ("--config", str(demo.settings_file("pve1")))
        async with demo.running(), open_store(f"sqlite://{directory}/store/cluster.db", node="pve2") as store:
            await store.swap("multipath.cfg", f"wwid: {wwid}\n".encode(), None)

            async def is_applied():
                nodes = (await live.look(store)).document().nodes
                return sum(bool(node.maps_known and node.apply and node.apply.digest) for node in nodes) == 2

            await until(is_applied)
            async with store.lock("multipath.cfg"):  # the last step waits for it
                process = await asyncio.create_subprocess_exec(
                    "env", "--default-signal", sys.executable, "-m", "pathfleet", *settings, "storage", "retire", wwid,
                    "--yes", stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE,
                )  # fmt: skip
                await process.stdout.readuntil(b"deleted paths")
                running = await unfinished(store)
                process.send_signal(signal.Signals[name])
                _, said = await process.communicate()
            assert (process.returncode, running) == (code, [])
            if name != "SIGKILL":
                assert said.decode().strip().splitlines()[-4:] == [
                    f"pathfleet: interrupted while retiring LUN {wwid}",
                    "  done: flushed the map on pve1, pve2",
                    "  done: deleted the paths on pve1, pve2",
                    f"to continue, run `pathfleet storage retire {wwid}`",
                ]
                await until(lambda: run_beside(*settings, "status"), lambda ran: "Not finished: retiring" in ran.out)
            (problem,) = await unfinished(store, after=STALE + 1 if name == "SIGKILL" else 0)
            ran = await run_beside(*settings, *re.search("`pathfleet (.*?)`", problem.remedy)[1].split(), "--yes")
            assert ran.code == 0, ran
            assert not await unfinished(store, after=STALE + 1)
