"""The disk of a guest in a plug-in's storage comes and goes with that guest, without a declaration."""

import asyncio

import pytest

from pathfleet.lab.use import plugin
from pathfleet.store.sqlite import engine as sqlite
from tests.truth.admin import FC, ISCSI, NVME, rehearse, site
from tests.truth.storages import PURE, SECOND, missing, write

DISKS = """
    [[luns]]
    name = "disk"
    size = "2G"
    in-use = false
    [[luns]]
    name = "data"
    size = "3G"
    in-use = false
"""
FILE, VOLUME = "nodes/pve2/qemu-server/200.conf", "pure:vm-200-disk-0"
transports = pytest.mark.parametrize("transport", [FC, ISCSI, NVME], ids=["fc", "iscsi", "nvme"])


@pytest.fixture(autouse=True)
def store(monkeypatch):
    class WithGuests(sqlite.SQLiteStore):
        """A store with the configurations of guests, as pmxcfs is."""

        guests, reads = {FILE: f"scsi0: {VOLUME},size=2G\n"}, 0

        async def guests_revision(self):
            WithGuests.reads += 1
            return str(self.guests)

        async def guest_files(self):
            WithGuests.reads += 1
            return {name: text.encode() for name, text in self.guests.items()}

    monkeypatch.setattr(sqlite, "SQLiteStore", WithGuests)
    return WithGuests


def with_guest(work, transport=FC, luns=("disk",), more=DISKS):
    """Run `work` while VM 200 on pve2 has these LUNs from the plug-in."""

    async def started(admin):
        await write(admin, "storage.cfg", f"{PURE}lvm: vm1\n\tvgname vm1\n\tshared 1\n")
        for lun in luns:
            admin.demo.workload.add_disk(200, lun, "pve2", by_plugin=True)
        await asyncio.sleep(65)
        await work(admin, admin.demo.workload)

    rehearse(site(transport, hosts=2) + more, started)


async def reboot(admin):
    await admin.breaks("pve2", wait=5)
    await admin.repairs("pve2", wait=90)


async def lacking(admin):
    return (await missing(admin))[0]


async def label(admin, lun):
    return next(row["label"] for row in (await admin.reads("status"))["luns"] if row["wwid"] == admin.wwid(lun))


async def guest(admin):
    return (await admin.reads("status 200"))["guests"][0]


@pytest.mark.long_table
@transports
def test_a_lun_that_a_shutdown_detaches_is_not_missing_after_the_boot(transport):
    async def work(admin, workload):
        workload.stop(200)
        await asyncio.sleep(4)
        await reboot(admin)
        assert await lacking(admin) == set()
        workload.attach("disk", "pve1")  # as the plug-in for TrueNAS leaves it
        await asyncio.sleep(15)
        refusal = await admin.types(f"storage retire {admin.wwid('disk')} --yes", code=None)
        assert "belongs to VM 200 on pve2 as scsi0" in " ".join(refusal.err.split())
        assert (await guest(admin))["state"] == "stopped"

    with_guest(work, transport)


@pytest.mark.long_table
@pytest.mark.parametrize("is_declared_before", [True, False])
def test_a_declared_array_covers_what_a_shutdown_detaches(is_declared_before):
    async def work(admin, workload):
        declare = f"fabric on-demand {(await admin.reads('fabric list'))['arrays'][0]['id']}"
        if is_declared_before:
            await admin.types(declare)
        workload.detach("spare", "pve2")
        await asyncio.sleep(4)
        await reboot(admin)
        if not is_declared_before:
            assert await lacking(admin) == {"spare"}
            await admin.types(declare)
            await asyncio.sleep(12)
        assert await lacking(admin) == set()

    with_guest(work)


@pytest.mark.long_table
@transports
def test_after_a_crash_only_the_other_luns_of_the_array_are_missing(transport):
    async def work(admin, workload):
        await admin.breaks("pve2", wait=5)
        workload.stop(200)
        plugin.unmap(admin.demo.san.node("pve2"), admin.demo.san.fabric.lun("spare"))
        await admin.repairs("pve2", wait=90)
        assert await lacking(admin) == {"spare"}

    with_guest(work, transport)


@transports
def test_a_plugin_may_delete_the_disks_before_the_map(transport):
    async def work(admin, workload):
        await admin.restarts("pve2")
        workload.move_disk(200, "disk", "vm1")
        await admin.breaks("disk", "detach", "pve2", wait=45)
        assert await admin.verdict() == "OK"

    with_guest(work, transport)


@transports
def test_a_lun_that_is_lost_under_its_guest_is_an_outage(transport):
    async def work(admin, _):
        plugin.unmap(admin.demo.san.node("pve2"), admin.demo.san.fabric.lun("disk"))
        await asyncio.sleep(90)
        assert (await guest(admin))["health"] in ("failed", "missing")
        assert "on purpose" not in (await missing(admin))[1]
        assert "VM 200" in str((await admin.reads("status"))["harm"])

    with_guest(work, transport)


@transports
def test_a_migration_needs_no_map_on_the_target(transport):
    async def work(admin, workload):
        assert (await guest(admin))["destinations"]["able"] == ["pve1"]
        workload.stop(200)
        workload.start(200, "pve1")
        await asyncio.sleep(65)
        assert (await admin.verdict(), await label(admin, "disk")) == ("OK", VOLUME)

    with_guest(work, transport)


@transports
def test_sizes_tell_the_disks_of_a_guest_apart(store, transport):
    async def work(admin, _):
        assert [await label(admin, lun) for lun in ("disk", "data")] == [VOLUME, "pure:vm-200-disk-1"]

    store.guests[FILE] += "scsi1: pure:vm-200-disk-1,size=3G\n"
    with_guest(work, transport, ("disk", "data"))


@pytest.mark.long
def test_configurations_are_read_only_until_they_have_the_added_disk(store):
    async def work(admin, workload):
        workload.add_disk(200, "data", by_plugin=True)
        await asyncio.sleep(65)
        assert not (await label(admin, "data")).startswith("pure:")
        store.guests[FILE] += "scsi1: pure:vm-200-disk-1\n"
        await asyncio.sleep(35)
        assert await label(admin, "data") == "pure:vm-200-disk-1"
        assert (await guest(admin))["health"] == "optimal"
        before = store.reads
        await asyncio.sleep(120)
        assert store.reads == before

    with_guest(work)


def on_own_array(work, transport):
    """Run `work` while the disk of VM 200 is the only LUN of array2."""
    with_guest(work, transport, ("other",), SECOND.format(transport))


async def crash(admin):
    """Restart pve2, which ends VM 200."""
    await admin.breaks("pve2", wait=5)
    admin.demo.workload.stop(200)
    await admin.repairs("pve2", wait=90)


async def retiring(admin, lun, options="--yes"):
    ran = await admin.types(f"storage retire {admin.wwid(lun)} {options}", code=None)
    return " ".join((ran.out + ran.err).split())


@pytest.mark.long_table
@pytest.mark.parametrize(
    ("transport", "seconds"), [(FC, 0), (ISCSI, 0), (NVME, 0), (FC, 60), (ISCSI, 60), (NVME, 60), (NVME, 700)]
)
def test_the_outage_of_an_array_lasts_over_a_reboot_until_its_repair(transport, seconds):
    async def work(admin, _):
        await admin.breaks("array2", wait=seconds)
        await crash(admin)
        await reboot(admin)
        assert (await admin.verdict(), await lacking(admin)) == ("CRITICAL", {"other"})
        assert "VM 200" in str(await admin.problems())
        await admin.repairs("array2", wait=120)
        if transport == NVME:  # nothing repeats a connect that failed at boot
            await admin.breaks("array2", "logout", wait=0)
            await admin.repairs("array2", "logout")
        assert await lacking(admin) == set()

    on_own_array(work, transport)


@pytest.mark.long_table
@pytest.mark.parametrize("transport", [ISCSI, NVME], ids=["iscsi", "nvme"])
@pytest.mark.parametrize("is_open", [True, False], ids=["open on both", "attached to both"])
def test_the_outage_of_an_array_lasts_over_a_power_cut_of_two_nodes(transport, is_open):
    async def work(admin, workload):
        workload.attach("other", "pve1")
        await asyncio.sleep(5)
        if is_open:
            workload.open("qemu-img", "other", "pve1")
        await asyncio.sleep(35)
        for name in ("pve1", "pve2", "array2"):
            await admin.breaks(name, wait=0)
        await asyncio.sleep(30)
        workload.stop(200)
        if is_open:
            workload.close("qemu-img", "other", "pve1")
        await admin.repairs("pve2", wait=0)
        await admin.repairs("pve1", wait=200)
        assert (await admin.verdict(), await lacking(admin)) == ("CRITICAL", {"other"})

    on_own_array(work, transport)


@pytest.mark.parametrize("transport", [ISCSI, NVME], ids=["iscsi", "nvme"])
def test_after_a_shutdown_a_node_may_boot_without_a_login(transport):
    async def work(admin, workload):
        workload.stop(200)
        await asyncio.sleep(4)
        await admin.breaks("pve2", wait=5)
        await admin.breaks("array2", "manual", wait=0)
        await admin.repairs("pve2", wait=90)
        assert await lacking(admin) == set()

    on_own_array(work, transport)


def test_a_failed_lun_is_released_once_its_guest_runs_elsewhere():
    async def work(admin, workload):
        await admin.breaks("array2", "manual", "pve2", wait=0)
        await admin.breaks("array2", wait=60)
        await admin.breaks("pve2", wait=5)
        await admin.repairs("array2")
        workload.stop(200)
        workload.start(200, "pve1")
        await admin.repairs("pve2", wait=30)
        assert await lacking(admin) == set()

    on_own_array(work, ISCSI)


@pytest.mark.long_table
@pytest.mark.parametrize("transport", [ISCSI, NVME], ids=["iscsi", "nvme"])
def test_a_guest_may_be_deleted_while_a_node_with_its_lun_is_off(store, transport):
    async def work(admin, workload):
        workload.attach("disk", "pve1")
        await asyncio.sleep(35)
        await admin.breaks("pve1", wait=5)
        workload.stop(200)
        store.guests = {}
        plugin.unmap(admin.demo.san.node("pve1"), admin.demo.san.fabric.lun("disk"))
        await asyncio.sleep(720)
        await admin.repairs("pve1", wait=90)
        assert await admin.verdict() == "OK"

    with_guest(work, transport)


def test_a_disk_whose_lun_is_known_casts_no_doubt_on_another_lun():
    async def work(admin, workload):
        workload.stop(200)
        await asyncio.sleep(35)
        assert "removed LUN" in await retiring(admin, "spare")

    with_guest(work)


def test_a_detached_disk_is_refused_and_a_reassigned_one_is_unchecked(store):
    async def work(admin, workload):
        store.guests = {FILE: f"scsi0: {VOLUME}\nunused0: pure:vm-200-disk-1\n"}
        workload.move_disk(200, "data", "vm1")
        await asyncio.sleep(35)
        assert "belongs to VM 200" in await retiring(admin, "data")
        store.guests = {FILE.replace("200", "201"): "scsi0: pure:vm-201-disk-0\n"}
        workload.stop(200)
        await asyncio.sleep(35)
        refusal = await retiring(admin, "data")
        assert "nothing was changed" in refusal
        assert "pure:vm-201-disk-0 of VM 201" in refusal

    store.guests = {FILE: f"scsi0: {VOLUME}\nscsi1: pure:vm-200-disk-1\n"}
    with_guest(work, luns=("disk", "data"))


@pytest.mark.long
def test_a_shared_storage_with_only_stopped_guests_keeps_its_lun(store):
    async def work(admin):
        san, workload = admin.demo.san, admin.demo.workload
        store.guests = configured = {FILE: "scsi0: prod:vm-200-disk-0\n"}
        admin.demo.groups.add("data", admin.wwid("spare"), 1 << 30)
        await write(admin, "storage.cfg", "lvm: prod\n\tvgname data\n\tshared 1\n")
        workload.add_disk(200, "spare", "pve2")
        await asyncio.sleep(70)
        workload.stop(200)
        await asyncio.sleep(70)
        stopped = await guest(admin)
        assert (stopped["state"], stopped["health"]) == ("stopped", "optimal")
        for node in san.nodes.values():
            plugin.unmap(node, san.fabric.lun("spare"))
        await asyncio.sleep(70)
        assert "VM 200" in str(await admin.problems())
        assert "VM 200 on pve2 as scsi0; make that storage work" in await retiring(admin, "spare")
        store.guests = {}
        assert "storage prod; remove it from these nodes" in await retiring(admin, "spare")
        store.guests = configured
        with admin.hurrying():
            await admin.types(f"storage retire {admin.wwid('spare')} --yes --force")
        await asyncio.sleep(70)
        assert await lacking(admin) == set()

    rehearse(site(hosts=2), work)


@transports
@pytest.mark.parametrize("is_alone", [False, True], ids=["beside others", "alone"])
def test_no_target_is_promised_for_a_lun_that_the_array_denies(transport, is_alone):
    async def work(admin, _):
        await admin.breaks("other" if is_alone else "disk", "unmap", wait=45)
        assert (await guest(admin))["destinations"]["unknown"] == ["pve1"]

    (on_own_array if is_alone else with_guest)(work, transport)


def test_the_known_disk_of_a_stopped_guest_is_detached_or_has_the_state_of_its_lun():
    async def work(admin, workload):
        workload.stop(200)
        await asyncio.sleep(45)
        found = await guest(admin)
        assert (found["health"], found["unknown"]) == (None, [])
        assert "is stopped on pve2: detached, which is normal" in found["title"]
        assert found["destinations"]["reasons"] == {"pve1": "detached"}
        workload.attach("disk", "pve2")
        await asyncio.sleep(30)
        found = await guest(admin)
        assert (found["health"], found["destinations"]["able"]) == ("optimal", ["pve1"])
        await admin.breaks("disk", "unmap", wait=45)
        assert (await guest(admin))["health"] == "failed"

    with_guest(work)


def test_the_standby_map_of_a_static_lun_is_no_leftover(store):
    async def work(admin, workload):
        store.guests[FILE] += f"scsi1: /dev/disk/by-id/dm-uuid-mpath-{admin.wwid('spare')}\n"
        workload.add_disk(200, "spare")
        await admin.types("fabric on-demand cluster")
        await asyncio.sleep(65)
        for command in ("status", "doctor"):
            advice = str(await admin.problems("leftover-map", of=command))
            assert admin.wwid("data") in advice
            assert admin.wwid("spare") not in advice
        assert "needed as a standby for pve2" in await retiring(admin, "spare", "--node pve1 --dry-run")

    with_guest(work)
