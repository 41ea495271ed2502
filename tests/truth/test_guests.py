"""Guests as subjects, and the nodes to which they can go, in the lab with real agents."""

import asyncio
import json
import tempfile
from pathlib import Path

import pytest

from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.cluster.view import live
from pathfleet.core.report import node, notes, users
from pathfleet.core.storage import storagecfg
from pathfleet.core.use.guests import configs
from pathfleet.core.use.guests.located import Located
from pathfleet.core.use.guests.stopped import Stopped
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric.faults import inflict
from pathfleet.store import open_store
from tests.cli.commands import run
from tests.core.fabric.san import Fault
from tests.fakes import MemoryStore
from tests.truth import timelapse
from tests.truth.site import FC, ISCSI, NVME, in_lab, topology
from tests.truth.with_guest import with_guest


@pytest.mark.long
def test_commands_and_alerts_follow_a_guest():
    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(_commands(Path(directory)))


async def _commands(directory):
    demo = Demo.prepared(topology(), directory)
    async with demo.running(), open_store(f"sqlite://{directory}/store/cluster.db", node="pve1") as store:

        async def out(*words, code=0):
            ran = await timelapse.beside(lambda: run(*words, config=str(demo.settings_file("pve1"))))
            assert ran.code == code, ran
            return " ".join((ran.out + ran.err).split())

        await asyncio.sleep(20)
        for name in ("103", "wiki"):
            assert (await out("status", name)).startswith("VM 103 (wiki) is started on pve3: optimal")
        assert "no known guest has that name" in await out("status", "wik", code=69)
        for port in ("pve3-hba0", "pve3-hba1"):
            inflict(demo.san, "break", port)
        await asyncio.sleep(30)
        assert "is started on pve3: failed" in await out("status", "wiki")
        (mail,) = json.loads(await out("status", "mail", "-o", "json"))["guests"]
        assert (mail["health"], mail["problems"]) == ("optimal", [])
        moves = "Migration targets for VM 102 (mail): pve1; not pve3 (no working path). This covers only multipath"
        assert moves in await out("impact", "pve2", code=2)
        assert "Migration targets for VM 103 (wiki): pve1 and pve2." in await out("status", "--details")
        assert moves in await out("maintenance", "start", "pve2", "--for", "1h", "--reason", "kernel", code=2)
        inflict(demo.san, "break", "pve3")
        await asyncio.sleep(120)
        told = [condition.guests for condition in Conditions(await live.look(store)).current()]
        assert "Guests in its last report: VM 103 (wiki)." in told
        assert (await out("status", "wiki")).startswith("VM 103 (wiki) on pve3: unknown")
        await out("name", "set", mail["luns"][0]["wwid"], "wiki")
        await asyncio.sleep(5)
        assert "nodes" in json.loads(await out("status", "wiki", "-o", "json"))


@pytest.mark.parametrize(
    ("title", "names", "others"),
    [
        (
            "VM 103 (wiki)",
            ["103", " WIKI ", "vm:103", "VM  103", "vm103", "VM 103 (wiki)"],
            ["10", "ct:103", "vm", ""],
        ),
        ("CT 201 (dns.example.org)", ["dns", "dns.example.org"], ["example"]),
        ("CT 200", ["200", "ct:200"], ["vm:200"]),
        ("VM Büro (old)", ["büro (old)", "vm:Büro (old)"], ["old", "Büro"]),
    ],
)
def test_the_names_of_a_guest(title, names, others):
    guest = Located(title, "pve1", "running", frozenset(), frozenset())
    assert [*filter(guest.is_called, names + others)] == names


async def _runs(site, name="VM db", *more):
    """Let pve1 report a guest of libvirt on vm1, and return that WWID."""
    wwid = min(site.live.columns["pve1"].maps)
    start = node.decode((await site.store.values("pve1"))[node.KEY]).start
    found = [users.User(kind, title, frozenset([wwid])) for kind, title in [(users.GUEST, name), *more]]
    await site.store.put(users.KEY, users.encode(found, start))
    await site.live.read()
    return wwid


def _answer(site, *parts):
    (found,) = site.live.fabric.impact(["pve1", *parts]).destinations
    return found.able, found.unable, found.unknown, found.reasons


@in_lab((FC,), (ISCSI,), (NVME,))
async def test_paths_that_are_down_or_planned_do_not_count(site):
    await _runs(site)
    assert _answer(site) == (("pve2", "pve3"), (), (), {})
    assert _answer(site, "pve2") == (("pve3",), (), (), {})
    await site.breaks(
        next(name for name in site.cluster.san.fabric.kinds if name.startswith("pve2-") and name[-1] == "1")
    )
    assert _answer(site)[0] == ("pve2", "pve3")
    assert _answer(site, "fabric:A") == (("pve3",), ("pve2",), (), {"pve2": "no-path"})
    await site.start("pve3", force=True)
    assert _answer(site) == (("pve2",), ("pve3",), (), {"pve2": "fewer-paths", "pve3": "maintenance"})
    await site.breaks("pve2")
    assert _answer(site)[:3] == ((), ("pve3",), ("pve2",))


@in_lab()
async def test_a_suspended_map_takes_no_guest(site):
    await _runs(site)
    for lun in ("vm1", "vm2"):
        inflict(site.cluster.san, "suspend", lun, "pve2")
    await site.passes()
    assert _answer(site) == (("pve3",), ("pve2",), (), {"pve2": "stalled"})


@in_lab()
async def test_a_name_is_no_command_in_a_remedy(site):
    await _runs(site, "VM `reboot`")
    await site.breaks("pve1-hba0", "pve1-hba1")
    (cause,) = site.live.document().causes
    assert "Migration targets for VM 'reboot': pve2 and pve3." in cause.remedy


@in_lab()
async def test_too_many_outages_are_not_delayed_by_the_search_for_other_nodes(site):
    await _runs(site, "VM db")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("pathfleet.core.fabric.answers.guest_moves._MOST_COMPARISONS", 2)
        await site.breaks("pve1-hba0", "pve1-hba1")
        (cause,) = site.live.document().causes
    assert [user.name for user in cause.users] == ["VM db"]
    assert "Migration targets" not in cause.remedy


@in_lab()
async def test_users_of_a_later_kind_are_named(site):
    await _runs(site, "VM db", ("pod", "shop/db-0"))
    await site.breaks("pve1-hba0", "pve1-hba1")
    assert site.live.document().harm[0].text.endswith(": VM db, shop/db-0")


@in_lab()
async def test_configurations_add_the_guests_that_do_not_run(site):
    await _runs(site, "VM 100 (old-name)", (users.GROUP, "san"))
    storages = "lvm: san\n\tvgname san\n\tshared 1\n\nlvm: idle\n\tvgname idle\n\tshared 1\n\npurestorage: pure\n"
    disks = {100: "san:a", 101: "san:b", 102: "idle:c", 103: "pure:d", 104: "local:104/e.raw"}
    files = {f"nodes/pve1/qemu-server/{vmid}.conf": f"scsi0: {disk}\n".encode() for vmid, disk in disks.items()}
    site.live.fabric.take_guests(Stopped(configs.parse(files), storagecfg.parse(storages).storages))
    both = ("pve2", "pve3")
    assert [(one.guest, one.state, one.able, one.unknown) for one in site.live.fabric.destinations(["pve1"])] == [
        ("VM 100", "running", both, ()),
        ("VM 101", "stopped", both, ()),
        ("VM 102", "unknown", (), both),
        ("VM 103", "unknown", (), both),
    ]
    found = await site.live.find_guests("10", partly=True)
    assert [guest.health for guest in found.guests] == ["optimal", "optimal", "unknown", "unknown", None]


async def test_a_lun_on_demand_needs_only_its_array():
    async with MemoryStore(
        "pve1", await with_guest(Fault("break", "pve3-hba0"), Fault("break", "pve3-hba1"))
    ) as store:
        (before,) = (await live.look(store)).fabric.destinations(["pve1"])
        await store.swap(notes.FILE, notes.encode(notes.Notes(on_demand=(notes.CLUSTER,))), None)
        view = await live.look(store)
        (after,) = view.fabric.destinations(["pve1"])
        (lun,) = (await view.find_guests("103")).guests[0].luns
    files = {"nodes/pve1/qemu-server/103.conf": f"scsi0: /dev/disk/by-id/dm-uuid-mpath-{lun.wwid}".encode()}
    view.fabric.take_guests(Stopped(configs.parse(files), {}))
    assert view.fabric.destinations(["pve1"])[0].reasons == before.reasons, "no plug-in attaches a plain path"
    assert (before.able, before.reasons) == (("pve2",), {"pve3": "no-map", "pve4": "no-map"})
    assert (after.able, after.reasons) == (("pve2", "pve4"), {"pve3": "no-array"})


STORAGES = (
    "lvm: san\n\tvgname san\n\tshared 1\n\npurestorage: pure\n\tvgname pure_vg\n\ndrbd: linstor\n\n"
    "dir: ocfs\n\tpath /mnt/ocfs\n\tshared 1\n"
)


async def _with_disks(site, number, *disks, node="pve1"):
    """Return the status of a VM with these disks."""
    text = "".join(f"scsi{place}: {disk}\n" for place, disk in enumerate(disks))
    guests = configs.parse({f"nodes/{node}/qemu-server/{number}.conf": text.encode()})
    site.live.fabric.take_guests(Stopped(guests, storagecfg.parse(STORAGES).storages))
    return (await site.live.find_guests(str(number))).guests[0]


@in_lab()
async def test_a_disk_that_came_after_the_start_counts(site):
    first, added = await _runs(site, "VM 100", (users.GROUP, "san")), max(site.live.columns["pve1"].maps)
    path = f"/dev/disk/by-id/dm-uuid-mpath-{added}"
    assert [lun.wwid for lun in (await _with_disks(site, 100, "san:a", path)).luns] == [first, added]
    assert (await _with_disks(site, 101, "local:101/a.raw", path)).state == "unknown"


@in_lab()
async def test_one_traced_disk_does_not_stand_for_the_others(site):
    await _runs(site, "VM 100", (users.GROUP, "san"))
    cases = (100, "pure:b"), (101, "pure:b"), (101, "/dev/dm-7")
    found = [await _with_disks(site, number, "san:a", disk) for number, disk in cases]
    assert [(guest.health, guest.destinations.able) for guest in found] == [("unknown", ())] * 3


@in_lab()
async def test_without_open_devices_a_further_lun_does_not_tell_the_health_of_a_plugins_disk(site):
    await _runs(site, "VM 100")
    assert (await _with_disks(site, 100, "pure:a")).health == "unknown", "the LUN may hold a fleecing volume"
    guest = await _with_disks(site, 100, "pure:a", "pure:b")
    assert (guest.health, guest.destinations.able) == ("unknown", ("pve2", "pve3"))


@in_lab()
async def test_a_guest_can_go_only_where_its_shared_storages_are_enabled(site):
    await _runs(site, "VM 100", (users.GROUP, "san"))
    guests = configs.parse({"nodes/pve1/qemu-server/100.conf": b"scsi0: san:a\nscsi1: ssd:b\n"})
    for line, unable in {"nodes pve1,pve3": ["pve2"], "disable": ["pve2", "pve3"], "saferemove 0": []}.items():
        text = f"lvm: san\n\tvgname san\n\tshared 1\n\t{line}\n\nlvm: ssd\n\tvgname ssd\n\tnodes pve1\n"
        site.live.fabric.take_guests(Stopped(guests, storagecfg.parse(text).storages))
        assert site.live.fabric.destinations(["pve1"])[0].reasons == dict.fromkeys(unable, "no-storage")


@in_lab()
async def test_a_guest_cannot_start_where_its_storage_is_not_enabled(site):
    await _runs(site, "VM 100", (users.GROUP, "san"))
    guests = configs.parse({f"nodes/pve1/qemu-server/{number}.conf": b"scsi0: san:a\n" for number in (100, 101)})
    storages = storagecfg.parse("lvm: san\n\tvgname san\n\tshared 1\n\tnodes pve2\n").storages
    site.live.fabric.take_guests(Stopped(guests, storages))
    running, stopped = (await site.live.find_guests("10", partly=True)).guests
    assert (running.health, stopped.health) == ("optimal", "missing")
    assert all("its storage is not enabled there" in guest.title for guest in (running, stopped))


@in_lab()
async def test_a_guest_also_needs_the_storage_of_the_base(site):
    await _runs(site, "VM 100", (users.GROUP, "san"))
    guests = configs.parse({"nodes/pve1/qemu-server/100.conf": b"scsi0: san:a\n"})
    text = "iscsi: low\n\tportal 192.0.2.1\n\ttarget iqn.x\n\tnodes pve1,pve3\n\n"
    text += f"lvm: san\n\tvgname san\n\tshared 1\n\tbase low:0.0.1.scsi-3{1:032}\n"
    site.live.fabric.take_guests(Stopped(guests, storagecfg.parse(text).storages))
    assert site.live.fabric.destinations(["pve1"])[0].reasons == {"pve2": "no-storage"}


@in_lab()
async def test_a_plugin_without_luns_needs_no_paths(site):
    guest = await _with_disks(site, 100, "linstor:pm-1a2b3c4d_100")
    assert (guest.health, guest.destinations) == (None, None)


@in_lab()
async def test_a_shared_directory_may_be_on_a_lun_unless_the_node_tells(site):
    await _runs(site)
    assert (await _with_disks(site, 100, "ocfs:100/a.qcow2")).destinations is None
    guest = await _with_disks(site, 100, "ocfs:100/a.qcow2", node="pve9")
    assert guest.destinations.unknown == ("pve1", "pve2", "pve3")


@in_lab()
async def test_a_path_to_a_map_that_no_node_has_is_named(site):
    await _runs(site, "VM 100", (users.GROUP, "san"))
    for number in (100, 101):
        for path in ("/dev/mapper/oldname", "/dev/disk/by-id/dm-uuid-mpath-3600a"):
            guest = await _with_disks(site, number, "san:a", path)
            assert (guest.health, guest.destinations.able) == ("unknown", ())
            assert f"scsi1 ({path})" in guest.unknown[0]
