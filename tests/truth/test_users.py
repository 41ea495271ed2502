"""Causes, answers and alerts name the guests on their LUNs."""

import asyncio
import tempfile
from pathlib import Path

import msgspec

from pathfleet.cluster import live, maintenance
from pathfleet.cluster.alert_conditions import Conditions
from pathfleet.core.report import node, users
from pathfleet.lab import san_file
from pathfleet.lab.demo import Demo
from pathfleet.lab.faults import inflict
from pathfleet.store import open_store
from tests.cli.commands import run
from tests.truth import timelapse
from tests.truth.test_maintenance import in_lab, topology


def test_each_output_names_the_guests_with_their_nodes():
    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(_failures(Path(directory)))


async def _failures(directory):
    demo = Demo.prepared(topology(), directory)
    async with demo.running(), open_store(f"sqlite://{directory}/store/cluster.db", node="pve1") as store:

        async def alerts(*fault):
            inflict(demo.san, *fault)
            await asyncio.sleep(20)
            return " ".join(each.effect for each in Conditions(store, await live.look(store)).current())

        await asyncio.sleep(10)
        written = (await store.values("pve2"))[users.KEY]
        first = (await live.look(store)).fabric.impact(["pve2"]).users[0]
        assert (first.name, first.node, first.effect) == ("VM 102 (mail)", "pve2", "offline")
        ran = await timelapse.beside(
            lambda: run("impact", "pve2", "-o", "json", config=str(demo.settings_file("pve1")))
        )
        assert "vm-102-disk-0" in " ".join(msgspec.json.decode(ran.out)["in-use"])
        assert "in use by VM 101 (web) on pve1 and volume group vm1 on pve1." in await alerts("suspend", "vm1", "pve1")
        inflict(demo.san, "break", "pve2-hba0")
        on_pve2 = "VM 102 (mail) on pve2, volume group vm1 on pve2 and volume group vm2 on pve2"
        assert f"{on_pve2} run on their last path." in await alerts("break", "array1-ct0")
        # the window of a node does not excuse the last path of a guest that still runs there
        assert (await maintenance.start(store, live.Live(store), ["pve2"], 600, "reboot")).window
        assert f"{on_pve2} have a LUN without a path." in await alerts("break", "pve2-hba1")
        assert (await store.values("pve2"))[users.KEY] == written


@in_lab()
async def test_hidden_guests_are_unknown_and_not_absent(site):
    start = node.decode((await site.store.values("pve1"))[node.KEY]).start
    await site.store.put(users.KEY, users.encode((), start, users.HIDEPID))
    text = "The guests on pve1 are unknown, because /proc has hidepid."
    assert (await site.start("pve1", "pve2")).impact.affected == (text,)
    await site.breaks("pve1-hba0", "pve1-hba1", "pve2-hba0", "pve2-hba1")
    causes = site.live.document().causes
    assert {(*each.nodes, each.severity, text in each.effect) for each in causes} == {
        ("pve1", "error", True),
        ("pve2", "info", False),
    }


@in_lab()
async def test_the_guests_of_an_old_release_are_unknown(site):
    info = msgspec.json.decode((await site.store.values("pve1"))[node.KEY])
    await site.store.put(node.KEY, msgspec.json.encode(info | {"versions": {"pathfleet": "0.2.0"}}))
    assert (await live.look(site.store)).fabric.impact(["fabric:A"]).users_unknown == ("pve1",)


def test_the_demo_has_guests_on_a_namespace():
    async def names(directory):
        shipped = san_file.load(Path(san_file.__file__).with_name("topologies").joinpath("nvme.toml").read_text())
        async with Demo.prepared(shipped, directory).running():
            await asyncio.sleep(10)
            async with open_store(f"sqlite://{directory}/store/cluster.db") as store:
                san = (await live.look(store)).fabric
        return {each.name for each in san.impact(each for each in san.parts if each.startswith("array:nqn")).users}

    with tempfile.TemporaryDirectory() as directory:
        assert {"VM 101 (web)", "ns3"} <= timelapse.run(names(Path(directory)))
