"""A SAN with agents in simulated time, on which tests do planned work."""

import tempfile
from pathlib import Path

import pytest

from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.fabric import maintenance, notes
from pathfleet.core.fabric.answers import edits
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.cluster.windows import end_window, start_window
from tests.fakes import MemoryStore
from tests.truth import timelapse
from tests.truth.stepped import stepped

PAGE = (Path(__file__).parents[2] / "docs/maintenance.md").read_text()
FC, ISCSI, NVME = 'transport = "fc"', 'transport = "iscsi"', 'transport = "nvme-tcp"\nnative = true'


def topology(array=FC, hosts="", further_luns=""):
    return san_file.load(f"""
        name = "site"
        switches = [{{name = "switch-a", fabric = "a"}}, {{name = "switch-b", fabric = "b"}}]
        luns = [{{name = "vm", count = 2, size = "9G"}}, {further_luns}]
        [[arrays]]
        name = "array1"
        controllers = 2
        ports = 2
        {array}
        [[hosts]]
        name = "pve"
        count = 3
        {hosts}
    """)


class Site:
    def __init__(self, cluster, store):
        self.cluster, self.store, self.live = cluster, store, cluster.live
        self.alerts = set()

    async def passes(self, *pauses):
        for pause in pauses or (1, 10, 25, 35):
            await self.cluster.after(pause)
            self.alerts |= {(each.id, each.severity) for each in Conditions(self.live).current()}

    async def breaks(self, *names):
        for name in names:
            inflict(self.cluster.san, "break", name)
        await self.passes()

    async def repairs(self, name, *pauses):
        relieve(self.cluster.san, "break", name)
        await self.passes(*pauses)

    async def start(self, *parts, seconds=7200, force=False, no_guests=False):
        return await start_window(self.store, self.live, *parts, seconds=seconds, force=force, no_guests=no_guests)

    async def extend(self, seconds, number=1):
        return await maintenance.extend(self.store, self.live, number, seconds, Consent())

    async def end(self, number=1, **options):
        return await end_window(self.store, self.live, number, **options)


def in_lab(*shapes):
    """Run a test in simulated time on each of these SANs."""

    def decorate(test):
        async def work(directory, shape):
            async with (
                stepped(topology(*shape), directory) as cluster,
                MemoryStore("pve1", cluster.store.memory) as store,
            ):
                await cluster.after(1, 35)
                await test(Site(cluster, store))

        @pytest.mark.parametrize("shape", shapes or [(FC,)])
        def timed(shape):
            with tempfile.TemporaryDirectory() as directory:
                timelapse.run(work(Path(directory), shape))

        return timed

    return decorate


async def named(site, part, name):
    luns = site.live.view.known_luns()
    await notes.change(site.store, site.live.fabric, lambda graph: edits.named(graph, part, name, luns))
    await site.passes(1)
