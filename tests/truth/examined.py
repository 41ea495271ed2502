"""A demo whose agents examine their nodes."""

import asyncio
import functools
import tempfile
from pathlib import Path

from pathfleet.cli.view.one_line import verdict
from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.cluster.view import live
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.store import open_store
from tests.cli.commands import run
from tests.truth import timelapse

SAN = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [{name = "array1"}]
    hosts = [{name = "pve", count = 4}]
"""
LUNS = 'luns = [{name = "vm", count = 2, size = "9G", aliases = ["db", "log"]}]\n'


class Cluster:
    def __init__(self, demo, store):
        self.demo, self.san, self.store = demo, demo.san, store

    async def after(self, seconds=40):
        """Return the status, the word of `--one-line`, and the kinds of the alerts."""
        await asyncio.sleep(seconds)
        seen = await live.look(self.store)
        status = seen.document()
        return status, verdict(status).line.split()[1], {each.kind for each in Conditions(seen).current()}

    async def command(self, *words):
        return await timelapse.beside(lambda: run("--config", str(self.demo.settings_file("pve1")), *words))


def in_demo(text, san=SAN):
    def decorate(test):
        async def work(directory):
            demo = Demo.prepared(san_file.load(san + text), directory)
            async with demo.running(), open_store(f"sqlite://{directory}/store/cluster.db") as store:
                await test(Cluster(demo, store))

        @functools.wraps(test, assigned=("__name__", "__doc__"))
        def timed():
            with tempfile.TemporaryDirectory() as directory:
                timelapse.run(work(Path(directory)))

        del timed.__wrapped__
        return timed

    return decorate
