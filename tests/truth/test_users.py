"""Causes, answers and alerts name the guests on their LUNs."""

import asyncio
import tempfile
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest

from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.cluster.client.node_tasks import InUse
from pathfleet.cluster.storage import guard
from pathfleet.cluster.view import live
from pathfleet.core.report import node, users
from pathfleet.core.storage.tasks import MapUse, PathSeen
from pathfleet.core.use.guests.usage import Target
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from pathfleet.store import change_file, open_store
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.commands import run
from tests.cluster.windows import start_window
from tests.truth import admin as admins
from tests.truth import timelapse
from tests.truth.site import in_lab, topology


def test_each_output_names_the_guests_with_their_nodes():
    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(_failures(Path(directory)))


async def _failures(directory):
    demo = Demo.prepared(topology(), directory)
    async with demo.running(), open_store(f"sqlite://{directory}/store/cluster.db", node="pve1") as store:

        async def alerts(*fault):
            inflict(demo.san, *fault)
            await asyncio.sleep(20)
            return " ".join(each.effect for each in Conditions(await live.look(store)).current())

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
        assert (await start_window(store, live.Live(store), "pve2", force=True)).opened
        assert f"{on_pve2} have a LUN without a path." in await alerts("break", "pve2-hba1")
        assert (await store.values("pve2"))[users.KEY] == written


@in_lab()
async def test_hidden_guests_are_unknown_and_not_absent(site):
    start = node.decode((await site.store.values("pve1"))[node.KEY]).start
    await site.store.put(users.KEY, users.encode((), start, users.HIDEPID))
    text = "The guests on pve1 are unknown, because /proc has hidepid."
    assert (await site.start("pve1", "pve2", force=True)).checked.impact.affected == (text,)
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
        shipped = san_file.find("nvme")
        async with Demo.prepared(shipped, directory).running():
            await asyncio.sleep(10)
            async with open_store(f"sqlite://{directory}/store/cluster.db") as store:
                san = (await live.look(store)).fabric
        return {each.name for each in san.impact(each for each in san.parts if each.startswith("array:nqn")).users}

    with tempfile.TemporaryDirectory() as directory:
        assert {"VM 101 (web)", "ns3"} <= timelapse.run(names(Path(directory)))


@in_lab()
async def test_the_guests_of_an_agent_that_has_just_started_are_unknown(site):
    await site.store.put(users.KEY, users.encode((), 1))
    assert (await live.look(site.store)).fabric.impact(["fabric:A"]).users_unknown == ("pve1",)


def test_stopped_guests_are_named_where_they_cannot_start():
    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(_stopped(Path(directory)))


async def _stopped(directory):
    files = {
        "nodes/pve1/qemu-server/101.conf": b"scsi0: vm1:vm-101-disk-0\n",  # runs
        "nodes/pve1/qemu-server/200.conf": b"name: cold\nscsi0: vm1:vm-200-disk-0\n",
        "nodes/pve1/qemu-server/201.conf": b"scsi0: local:201/disk.raw\nunused0: vm1:vm-201-disk-0\n",
        "nodes/pve2/lxc/202.conf": b"rootfs: vm2:vm-202-disk-0\n",
    }
    readings = []

    class WithGuests(SQLiteStore):
        async def guests_revision(self):
            return str(len(files))

        async def guest_files(self):
            readings.append(len(files))
            return files

    demo = Demo.prepared(topology(), directory)
    async with demo.running(), WithGuests.from_url(f"sqlite://{directory}/store/cluster.db", node="pve1") as store:
        await asyncio.sleep(10)
        seen = await live.look(store)
        plain = seen.fabric.impact(["fabric:A", "fabric:B"])
        assert (readings, plain.stopped) == ([], None)
        await seen.read_guests()
        await seen.read_guests()
        found = seen.fabric.impact(plain.components)
        assert (len(readings), found.answer, found.users) == (1, plain.answer, plain.users)
        assert found.affected[-1] == "Stopped VM 200 (cold) on pve1 and CT 202 on pve2 could not start."
        assert seen.fabric.impact(["fabric:A"]).stopped == ()
        inflict(demo.san, "break", "pve1-hba0")
        inflict(demo.san, "break", "pve1-hba1")
        await asyncio.sleep(20)
        seen = await live.look(store)
        status = seen.document()
        assert [each.name for each in status.causes[0].stopped] == ["VM 200 (cold)"]
        assert status.causes[0].effect.endswith("Stopped VM 200 (cold) on pve1 cannot start.")
        assert status.harm[0].text.endswith("; cannot start: VM 200 (cold)")
        assert "VM 200" in Conditions(seen).current()[0].effect
        files["nodes/pve1/lxc/203.conf"] = None
        await seen.read_guests()
        assert "203.conf cannot be read" in seen.document().causes[0].stopped_unknown[0]


@pytest.mark.parametrize("transport", ["iscsi", "nvme"])
def test_a_storage_with_images_offers_the_luns_of_its_target(transport):
    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(_offered(Path(directory), transport))


async def _offered(directory, transport):
    files = {}

    class WithGuests(SQLiteStore):
        async def guests_revision(self):
            return None

        async def guest_files(self):
            return files

    demo = Demo.prepared(san_file.find(transport), directory)
    async with demo.running(), WithGuests.from_url(f"sqlite://{directory}/store/cluster.db", node="x") as store:
        await asyncio.sleep(10)
        seen = await live.look(store)
        graph = seen.fabric.graph(seen.notes)
        wwid, target = graph.luns[0].luns[0], graph.targets[graph.first_of(graph.luns[0].paths).target].node
        assert target.startswith(("iqn.", "nqn."))
        text = {"iscsi": "iscsi: san\n\tportal 192.0.2.1\n\ttarget {}\n", "nvme": "nvmeof: san\n\tsubsysnqn {}\n"}
        await change_file(store, "storage.cfg", lambda _: text[transport].format(target).encode())

        async def dangers(use):
            async def do(*_):
                return use

            (usage,) = await guard.who_may_use(store, SimpleNamespace(do=do), [Target((wwid,))])
            return guard.plan_for(usage, "the LUN").dangers

        (danger,) = await dangers(MapUse(None))
        assert danger.startswith("storage san offers LUN")
        assert "`pvesm set san --content none`" in danger
        await change_file(store, "storage.cfg", lambda old: old + b"\tcontent none\n")
        assert await dangers(MapUse(None)) == ()
        await change_file(store, "storage.cfg", lambda _: f"iscsidirect: direct\n\ttarget {target}\n".encode())
        files["nodes/x/qemu-server/100.conf"] = b"scsi0: direct:lun7\n"
        with pytest.raises(InUse, match="belongs to VM 100"):
            await dangers(MapUse("dm-0", paths=(PathSeen("sda", "3:0:0:7", 1),)))


def test_a_lun_that_is_mounted_without_a_map_is_not_retired():
    wwid = f"36{1:031}"

    async def work(admin):
        ran = await admin.types(f"storage retire {wwid} --force --yes", code=69)
        assert "/mnt" in ran.err

    raw = f'\n[[luns]]\nname = "raw"\nsize = "1G"\nmount = "/mnt"\nwwid = "{wwid}"\n'
    admins.rehearse(admins.site(admins.ISCSI) + raw, work)


def test_an_open_window_reads_the_guests_because_they_decide_whether_a_past_loss_was_harmless():
    class WithGuests(SQLiteStore):
        async def guests_revision(self):
            return "1"

        async def guest_files(self):
            return {}

    async def work(admin):
        await admin.types("maintenance start fabric:A fabric:B --for 1h --reason restore --yes --force")
        await admin.breaks("array1", wait=20)
        await admin.repairs("array1", wait=20)
        async with WithGuests.from_url(f"sqlite://{admin.directory}/store/cluster.db", node="pve1") as store:
            (window,) = (await live.look(store)).fabric.planned.windows
        assert (len(window.outages), len(window.harmless_losses)) == (0, 1)

    unused = """
        name = "site"
        switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
        arrays = [{name = "array1", transport = "fc", controllers = 2, ports = 2}]
        hosts = [{name = "pve", count = 2}]
        luns = [{name = "spare", size = "1G", in-use = false}]
    """
    admins.rehearse(unused, work)
