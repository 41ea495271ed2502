"""One function finds the possible users of everything that a change destroys."""

import time
from contextlib import closing
from copy import copy
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import InUse, Silent
from pathfleet.cluster.storage.guard import plan_for, who_may_use
from pathfleet.cluster.storage.new_lvm import NewLvm, add_lvm
from pathfleet.cluster.storage.retire import retire
from pathfleet.cluster.storage.retire_plan import find_scope, remarks_before_unmapping
from pathfleet.cluster.store import locks
from pathfleet.cluster.view import forgotten
from pathfleet.core.report import users
from pathfleet.core.report.report import MapReport
from pathfleet.core.report.users import User
from pathfleet.core.storage import lun_file
from pathfleet.core.storage.tasks import Holder, MapUse
from pathfleet.core.text.plan import Dangerous
from pathfleet.core.use.guests import last_known
from pathfleet.core.use.guests.usage import LastSeen, Target, Usage
from pathfleet.core.use.states import Need
from pathfleet.core.wire.wire import stamp
from pathfleet.errors import CannotTell, Unreachable
from pathfleet.features.volumes.listing import Volumes
from pathfleet.features.volumes.removal import free
from pathfleet.lab.fabric import san_file
from pathfleet.store.pmxcfs.engine import PmxcfsStore
from tests.cluster.guests import LVM, cluster
from tests.cluster.hosts import GIB, WWID, Host, San, Told, goes_down, opened
from tests.core.fabric.san import TOPOLOGIES
from tests.core.fabric.san import San as Wired
from tests.fakes import MemoryStore
from tests.proxmox import status
from tests.store.needs import require_libqb
from tests.store.pmxcfs_cluster import Pmxcfs
from tests.truth.timelapse import in_simulated_time

MOUNTED = (Holder("mount", "/srv", "dm-3"),)


async def test_each_target_has_the_users_on_its_nodes(tmp_path):
    san = San({"a": Host(holders=MOUNTED), "b": Host()})
    san.fails["b", "Holders"] = Unreachable("no reply")
    targets = Target((WWID,)), Target((WWID,), ("a",)), *(Target((WWID,), ("b",), name) for name in ("db", "other"))
    async with cluster(san, tmp_path, "scsi0: /dev/mapper/db") as store:
        found = await who_may_use(store, san, targets)
    mount, guest = "node a: mount /srv on dm-3", "VM 100 (erp) on b as scsi0"
    assert [usage.users for usage in found] == [(mount, guest), (mount,), (guest,), ()]
    assert [len(usage.doubts) for usage in found] == [1, 0, 1, 1]
    assert san.told.count(("b", "Holders")) == 1


async def test_a_node_whose_lvm_fails_still_names_its_users():
    san = San({"a": Host(), "b": Host(holders=MOUNTED)})
    san.fails["b", "Holders"] = CannotTell("LVM failed")
    async with opened(san) as store:
        (usage,) = await who_may_use(store, san, [Target((WWID,))])
    assert (usage.users, [*usage.silent]) == (("node b: mount /srv on dm-3",), ["b"])


@pytest.mark.parametrize(("stale", "warnings"), [(("sda",), 1), (("sda", "sdb"), 0)])
async def test_a_lun_that_only_some_paths_deny_may_still_exist(stale, warnings):
    san = San({"a": Host(usable=0, stale=stale)})
    async with opened(san) as store:
        (usage,) = await who_may_use(store, san, [Target((WWID,))])
    assert ["may still exist" in text for text in remarks_before_unmapping(usage)] == [True] * warnings


ONLY_LUNS = "multipath: san\n"
NEW = NewLvm("new", WWID, "new", "a")


async def falls_silent(store, kind, name, lun=WWID):
    async with MemoryStore("b", store.memory) as other:
        await other.put(users.KEY, users.encode([User(kind, name, frozenset([lun]))], 1))
    goes_down(store.memory, "b")


@pytest.mark.parametrize("without", [("b",), ()], ids=["left-out", "forgotten"])
@pytest.mark.parametrize(
    ("user", "volume", "needs_force"),
    [
        (("guest", "VM 100 (erp)"), "vm-100-disk-0", True),
        (("guest", "VM 100 (erp)"), "vm-1000-disk-0", False),
        (("guest", "VM 100 (erp)"), "del-vm-101-disk-0", False),
        (("guest", "VM 100 (erp)"), "data", True),
        (("guest", "VM web"), "vm-100-disk-0", True),
        (("guest", "VM web", "3600b"), "data", False),
        (("mount", "/srv"), "data", True),
        (("volume-group", "vms"), "data", True),
    ],
)
async def test_a_last_known_user_keeps_the_volumes_that_it_may_have(user, volume, needs_force, without):
    san = San(volumes={volume: GIB})
    async with opened(san) as store:
        await falls_silent(store, *user)
        if not without:
            await forgotten.remove(store, "b", 1)
        here = Volumes(store, san, "a")
        if needs_force:
            with pytest.raises(Dangerous, match=user[1][:6]):
                await free(here, f"vms:{volume}", Consent(), Told(), without=without)
        await free(here, f"vms:{volume}", Consent(force=needs_force or bool(without)), Told(), without=without)
    assert not san.volumes


@pytest.mark.parametrize("without", [("b",), ()], ids=["left-out", "forgotten"])
async def test_a_last_known_user_keeps_its_lun(without):
    san = San(disk=None)
    async with opened(san, storages=ONLY_LUNS) as store:
        await falls_silent(store, "guest", "VM web")
        if not without:
            await forgotten.remove(store, "b", 1)
            assert (await find_scope(store, WWID, without=(), only=["a"])).keeping == ("b",)
        with pytest.raises(Dangerous, match="VM web"):
            await retire(store, san, WWID, Consent(), Told(), without=without)
        with pytest.raises(Dangerous, match="VM web"):
            await add_lvm(store, san, NEW, Consent(), without=without)
        assert (await retire(store, san, WWID, Consent(force=True), Told(), without=without)).unchecked == ("b",)


async def test_a_last_known_guest_ends_with_its_configuration(tmp_path):
    san = San(volumes={"vm-100-disk-0": GIB})
    async with cluster(san, tmp_path, "", LVM) as store:
        await falls_silent(store, "guest", "VM 100 (erp)")
        await forgotten.forget(store, "b", 1)
        here = Volumes(store, san, "a")
        with pytest.raises(Dangerous, match=r"forgotten node b.* VM 100"):
            await free(here, "vms:vm-100-disk-0", Consent(), Told(), without=("b",))
        (tmp_path / "nodes/b/qemu-server/100.conf").unlink()
        consent = Consent(force=True)
        await free(here, "vms:vm-100-disk-0", consent, Told(), without=("b",))
    assert (consent.plan.dangers, san.volumes) == ((), {})


@pytest.mark.parametrize(
    ("name", "lun", "stays"), [("VM 100", "3600b", True), ("VM 100", WWID, False), ("VM 100 (erp)", "3600b", False)]
)
def test_a_number_as_the_name_of_a_guest_is_not_unique_in_the_cluster(monkeypatch, name, lun, stays):
    elsewhere = users.Users(users=(User("guest", name, frozenset([lun])),))
    monkeypatch.setattr(last_known, "current_users", lambda _: {"a": elsewhere})
    last = last_known.LastKnown(1, (User("guest", name, frozenset([WWID])),))
    assert bool(last_known.remaining({"b": last}, (), None)["b"].users) == stays


async def test_a_damaged_file_may_have_a_user():
    san = San(volumes={"data": GIB})
    async with opened(san) as store:
        await store.swap(last_known.FILE, b"{", None)
        with pytest.raises(CannotTell, match="store repair"):
            await free(Volumes(store, san, "a"), "vms:data", Consent(), Told())


async def test_a_silent_node_does_not_hide_a_known_user():
    san = San({"a": Host(), "b": Host(active={"data"}), "c": Host()}, volumes={"data": GIB})
    san.fails["c", "Holders"] = Unreachable("no reply")
    async with opened(san) as store:
        with pytest.raises(InUse, match="active on node b"):
            await free(Volumes(store, san, "a"), "vms:data", Consent(), Told())
    async with opened(san, storages=ONLY_LUNS) as store:
        with pytest.raises(InUse, match="node b: volume vms/data"):
            await retire(store, san, WWID, Consent(), Told())
        with pytest.raises(InUse, match="node b: volume vms/data"):
            await add_lvm(store, san, NEW, Consent())


async def test_a_user_that_comes_before_the_lock_stops_a_new_group():
    san = San(disk=None)

    def mount_after_the_first_check(*_):
        san.hosts["b"].holders = MOUNTED if ("b", "Holders") in san.told else ()

    san.before = mount_after_the_first_check
    async with opened(san, storages=ONLY_LUNS) as store:
        with pytest.raises(InUse, match="/srv"):
            await add_lvm(store, san, NEW, Consent())


@pytest.mark.parametrize(
    ("source", "is_named"),
    [
        ("pure:vm-100-disk-0", True),
        ("gone:vm-100-disk-0", True),
        ("/dev/sdq", True),
        ("linstor:vm-100-disk-0", False),
        ("ceph:vm-100-disk-0", False),
        ("local:100/a.raw", False),
    ],
)
async def test_a_disk_that_may_be_on_any_lun_is_named(source, is_named, tmp_path):
    san, said = San(disk=None), f"{source} of VM 100 (erp) on b"
    async with cluster(
        san, tmp_path, f"scsi0: {source}", "purestorage: pure\n\nrbd: ceph\n\ndrbd: linstor\n"
    ) as store:
        goes_down(store.memory, "b")
        retiring, adding = Consent(dry_run=True), Consent(dry_run=True)
        await retire(store, san, WWID, retiring, Told(), without=["b"])
        await add_lvm(store, san, NEW, adding, without=["b"])
    for consent in (retiring, adding):
        assert any(said in text for text in consent.plan.unchecked) is is_named


async def test_a_lun_is_locked_against_proxmox_ve_and_older_releases(tmp_path):
    require_libqb()
    with closing(Pmxcfs(tmp_path)) as pve:
        pve.join("a")
        async with PmxcfsStore(pve.mount, node="a", service=pve.service("a")) as store, locks.of_lun(store, "eui.0+A"):
            held = {path.name for path in (pve.mount / "priv/lock").iterdir()}
    assert held == {"domain-san-eui.0=2bA", "file-lun-eui-0-a"}


async def test_free_does_not_spend_the_time_of_its_lock_on_the_reports_of_all_nodes(monkeypatch):
    san = San(volumes={"data": GIB})
    async with opened(san) as store:
        requests = Mock(wraps=copy(store))
        for name in ("lock", "all_values"):
            monkeypatch.setattr(store, name, getattr(requests, name))
        await free(Volumes(store, san, "a"), "vms:data", Consent(), Told())
    order = [name for name, _, _ in requests.mock_calls]
    assert "all_values" in order[: order.index("lock")]
    assert "all_values" not in order[order.index("lock") :]


@pytest.mark.parametrize(
    ("names", "warnings"), [(("wwn-0x6-part1", "lvm-pv-uuid-a"), 1), (("wwn-0x6-part1",), 0), (("lvm-pv-uuid-a",), 0)]
)
def test_retire_warns_of_a_physical_volume_in_a_partition(names, warnings):
    use = MapUse("dm-3", usable=2, links=tuple(f"/dev/disk/by-id/{name}" for name in names))
    usage = Usage(Target(("36",)), {"a": use})
    assert ["a partition of the LUN" in text for text in remarks_before_unmapping(usage)] == [True] * warnings


LUN, DATA = Target((WWID,)), Target((WWID,), volume="vms/data")
WEB, VMS = User("guest", "VM web", frozenset([WWID])), User("volume-group", "vms", frozenset([WWID]))
ERP = User("guest", "VM 100 (erp)", frozenset([WWID]))


def moved(user):
    return replace(user, luns=frozenset(["3600b"]))


def reports(store, *found, age=0, lost=()):
    """Publish the users of node b, and the namespaces that it has lost."""
    contents = {
        "pathfleet": {"multipathd": "running", "start": 1, "versions": {}, "arrays": {}, "nvme": {"version": 1}},
        "pathfleet-nvme-expected": {"maps": dict.fromkeys(lost, MapReport("optimal", 2, 2))},
    }
    values = {key: stamp(content, int(time.time()) - age) for key, content in contents.items()}
    store.memory.values["b"] = {**values, users.KEY: users.encode(found, 1)}


@pytest.mark.parametrize(
    ("target", "found", "counted", "nearby"),
    [
        pytest.param(LUN, [WEB, VMS], [WEB], [], id="a guest on the LUN"),
        pytest.param(LUN, [moved(WEB)], [], [], id="a guest on another LUN"),
        pytest.param(LUN, [VMS], [VMS], [], id="active volumes without a guest"),
        pytest.param(Target((WWID,), ("a",)), [WEB], [], [], id="a change of another node"),
        pytest.param(replace(DATA, volume="vms/vm-101-disk-0"), [ERP, VMS], [], [ERP, VMS], id="another owner"),
        pytest.param(replace(DATA, volume="vms/vm-100-disk-0"), [moved(ERP)], [moved(ERP)], [], id="its owner"),
    ],
)
async def test_the_last_report_of_a_silent_node_has_users_and_neighbors(target, found, counted, nearby):
    san = San(fails={("b", "Holders"): Unreachable("no reply")})
    async with opened(san) as store:
        reports(store, *found)
        (usage,) = await who_may_use(store, san, [target])
    assert [user for seen in usage.last_seen for user in seen.users] == counted
    assert [user for seen in usage.nearby for user in seen.users] == nearby


@in_simulated_time
async def test_a_report_counts_with_its_age_unless_the_node_answers():
    san = San()
    async with opened(san) as store:
        reports(store, WEB, age=600)
        (answered,) = await who_may_use(store, san, [LUN])
        san.fails["b", "Holders"] = Unreachable("no reply")
        (silent,) = await who_may_use(store, san, [LUN])
    assert answered.last_seen == ()
    assert [(seen.age_seconds // 60, seen.is_forgotten) for seen in silent.last_seen] == [(10, False)]


@pytest.mark.parametrize(
    ("size", "lost", "user", "counted"),
    [
        pytest.param(None, WWID, WEB, {"b": (WEB,)}, id="lost under a guest"),
        pytest.param(GIB, WWID, WEB, {}, id="it is back"),
        pytest.param(None, "3600b", WEB, {}, id="another one is lost"),
        pytest.param(None, WWID, moved(WEB), {}, id="the guest uses another one"),
    ],
)
@in_simulated_time
async def test_a_lost_namespace_has_the_users_that_its_agent_reports(size, lost, user, counted):
    san = San({"a": Host(), "b": Host(map=size)})
    async with opened(san) as store:
        reports(store, user, lost=[lost])
        (usage,) = await who_may_use(store, san, [LUN])
    assert usage.lost == counted


@pytest.mark.parametrize(
    ("target", "volumes", "holders"),
    [
        pytest.param(replace(LUN, keeping="vms"), {"data": GIB}, {}, id="a group with volumes stays"),
        pytest.param(replace(LUN, keeping="vms"), {}, {"a": MOUNTED}, id="an empty group stays"),
        pytest.param(replace(LUN, keeping="new"), {"data": GIB}, {"a": MOUNTED}, id="the LUN has another group"),
        pytest.param(DATA, {"data": GIB}, {}, id="only an inactive volume goes"),
    ],
)
async def test_the_users_of_volumes_that_stay_do_not_count(target, volumes, holders):
    san = San({"a": Host(holders=MOUNTED)}, volumes=volumes)
    async with opened(san) as store:
        (usage,) = await who_may_use(store, san, [target])
    assert usage.holders == holders


@pytest.mark.parametrize(
    ("source", "host", "target", "counts"),
    [
        pytest.param("/dev/sdb", Host(), LUN, True, id="a path"),
        pytest.param("/dev/dm-3", Host(), LUN, True, id="the map"),
        pytest.param("/dev/sdb", Host(paths={"sdc": GIB}), LUN, False, id="a path only on another node"),
        pytest.param("/dev/vms/data", Host(map=None), LUN, True, id="a group that only another node sees"),
        pytest.param("/dev/vms/data", Host(), replace(LUN, keeping="vms"), False, id="a group that stays"),
        pytest.param("/dev/vms/data", Host(), DATA, True, id="the volume"),
        pytest.param("/dev/vms/other", Host(), DATA, False, id="another volume"),
    ],
)
async def test_the_disk_of_a_stopped_guest_is_resolved_on_its_node(tmp_path, source, host, target, counts):
    san = San({"a": Host(), "b": host})
    async with cluster(san, tmp_path, f"scsi0: {source}") as store:
        (usage,) = await who_may_use(store, san, [target])
    assert bool(usage.configured) is counts


DIRECTORY = "dir: vms\n\tpath /srv\n\tshared 1\n\n"


async def saw_storage(store, source):
    """Record that a node has reported the LUN below the storage `vms`."""
    learned = {"vms": lun_file.StorageLuns(source, {WWID: lun_file.Sighting("a", 1)})}
    await store.swap(lun_file.FILE, lun_file.encode(learned), None)


@pytest.mark.parametrize(
    ("storages", "source", "usable", "target", "counts"),
    [
        pytest.param(LVM, "vms", (0, 0), LUN, True, id="no node can read the LUN"),
        pytest.param(LVM, "vms", (0, 2), LUN, False, id="one node reads the current group"),
        pytest.param(DIRECTORY, "/srv", (2, 2), LUN, True, id="no reply shows an idle directory"),
        pytest.param(LVM, "vms", (0, 0), replace(LUN, keeping="vms"), False, id="the group stays"),
        pytest.param(LVM, "vms", (0, 0), replace(LUN, keeping="new"), True, id="another group replaces it"),
        pytest.param(ONLY_LUNS, "vms", (0, 0), LUN, False, id="the storage was removed"),
        pytest.param(LVM, "vms", (0, 0), Target(("3600b",)), False, id="another LUN"),
        pytest.param(LVM, "vms", (0, 0), DATA, False, id="only a volume goes"),
        pytest.param(LVM, "vms", (0, 0), replace(LUN, map_name="db"), False, id="only a name goes"),
    ],
)
async def test_a_storage_counts_where_it_was_last_seen_unless_lvm_can_tell(storages, source, usable, target, counts):
    san = San({"a": Host(usable=usable[0]), "b": Host(usable=usable[1])}, disk=None)
    async with opened(san, storages=storages) as store:
        await saw_storage(store, source)
        (usage,) = await who_may_use(store, san, [target])
    assert usage.last_storages == (("vms",) if counts else ())


@pytest.mark.parametrize(("nodes", "affected"), [(None, ("VM 100 (erp) on b",)), (("a",), ())])
async def test_a_guest_in_a_last_seen_storage_keeps_an_unreadable_lun(tmp_path, nodes, affected):
    san = San({"a": Host(usable=0), "b": Host(usable=0)}, disk=None)
    async with cluster(san, tmp_path, "scsi0: vms:vm-100-disk-0", LVM) as store:
        await saw_storage(store, "vms")
        (usage,) = await who_may_use(store, san, [Target((WWID,), nodes)])
    plan = plan_for(usage, "the LUN")
    assert plan.affected == affected
    assert ["last seen below storage vms" in danger for danger in plan.dangers] == [True] * len(affected)


@pytest.mark.parametrize(("node", "files"), [("a", 0), ("b", 1)])
async def test_an_invalid_configuration_is_a_doubt_only_on_its_node(tmp_path, node, files):
    san = San()
    async with cluster(san, tmp_path, "no colon") as store:
        (usage,) = await who_may_use(store, san, [Target((WWID,), (node,))])
    assert len(usage.unread) == files


@in_simulated_time
async def test_only_the_storage_that_provides_a_lun_offers_it(tmp_path):
    san, providers = San(), {"one": WWID, "two": "3600b"}
    storages = "".join(f"iscsi: {name}\n\tportal 192.0.2.1\n\ttarget iqn.{name}\n\n" for name in providers)
    luns = [{"wwid": wwid, "state": "optimal", "storages": [name]} for name, wwid in providers.items()]
    async with cluster(san, tmp_path, "", storages) as store:
        await store.put(status.KEY, status.value(time.time(), luns))
        (usage,) = await who_may_use(store, san, [LUN])
    (danger,) = plan_for(usage, "the LUN").dangers
    assert danger.startswith("storage one offers")
    assert danger.endswith("`pvesm set one --content none`")


@pytest.mark.parametrize(("number", "counts"), [(1, True), (2, False)])
@in_simulated_time
async def test_a_guest_can_have_a_lun_by_its_target_and_number(tmp_path, number, counts):
    san, wired = San(), Wired(san_file.load(TOPOLOGIES["nvme"].replace("nvme-tcp", "iscsi")))
    target, wwid = wired.fabric.nexuses["node1"][0].array.node, wired.fabric.lun("namespace1").wwid
    async with cluster(san, tmp_path, f"scsi0: san:lun{number}", f"iscsidirect: san\n\ttarget {target}\n") as store:
        store.memory.values["a"] = wired.values("node1", int(time.time()))
        (usage,) = await who_may_use(store, san, [Target((wwid,))])
    assert (bool(usage.configured), usage.offering) == (counts, ("san",))


SILENT = {"b": Unreachable("no reply")}
SEEN, UNNAMED = LastSeen("b", (WEB,)), LastSeen("b", (User(last_known.UNNAMED, "", frozenset([WWID])),))


@pytest.mark.parametrize(
    ("usage", "field", "text"),
    [
        (Usage(LUN, lost={"b": (WEB,)}), "dangers", "Map it again on the array"),
        (Usage(LUN, left_out=("b",), last_seen=(SEEN,)), "dangers", "VM web runs there; repair its agent, or verify"),
        (Usage(LUN, last_seen=(replace(SEEN, is_forgotten=True),)), "dangers", "forgotten node b"),
        (Usage(LUN, needs={"b": (Need("fstab", "/srv"),)}), "dangers", "by /srv in /etc/fstab"),
        (Usage(LUN, needs={"b": (Need("stopped-guest", "VM web"),)}), "dangers", "by stopped VM web"),
        (Usage(LUN, left_out=("b",)), "unchecked", "repair its agent, or verify that the node is off"),
        (Usage(LUN, left_out=("b",), last_seen=(UNNAMED,)), "unchecked", "may still run guests"),
        (Usage(LUN, last_seen=(UNNAMED,)), "unchecked", "does not name all its guests"),
        (Usage(LUN, left_out=("b",), shut_down=("b",)), "warnings", "has shut down"),
        (Usage(LUN, needs={"b": (Need("ended-user", "postgres"),)}), "warnings", "which used it last"),
    ],
)
def test_each_user_and_doubt_is_in_the_plan_once_and_names_no_way_around_it(usage, field, text):
    plan = plan_for(usage, "the LUN")
    (sentence,) = (*plan.objections, *plan.warnings)
    assert getattr(plan, field) == (sentence,)
    assert text in sentence
    assert "--" not in sentence


def test_the_refusal_for_a_silent_node_names_its_last_users():
    with pytest.raises(
        Silent, match=r"no reply; repair its agent, or verify that the node is off and leave it out.*VM web"
    ):
        plan_for(Usage(LUN, silent=SILENT, last_seen=(SEEN,)), "the LUN")


@pytest.mark.parametrize(("shut_down", "age", "is_off"), [(False, 0, False), (True, 0, True), (True, 3600, False)])
async def test_only_a_node_that_has_just_shut_down_is_left_out_without_force(shut_down, age, is_off):
    san = San()
    async with opened(san) as store:
        info = {"multipathd": "running", "start": 1, "versions": {}, "arrays": {}, "stopped": True}
        store.memory.values["b"] = {"pathfleet": stamp(info | {"shut-down": shut_down}, int(time.time()) - age)}
        goes_down(store.memory, "b")
        (usage,) = await who_may_use(store, san, [LUN], without=["b"])
    assert bool(plan_for(usage, "the LUN").unchecked) is not is_off


@pytest.mark.parametrize("target", [LUN, DATA])
def test_force_overrides_no_holder(target):
    with pytest.raises(InUse, match=r"node b.* unmount it"):
        plan_for(Usage(target, holders={"b": MOUNTED}), "it", advice="unmount it")


def test_a_damaged_file_is_no_reason_to_try_again():
    with pytest.raises(CannotTell) as caught:
        plan_for(Usage(LUN, unread=("a file is damaged",)), "the LUN")
    assert not caught.value.passing


async def test_a_node_of_which_only_its_users_are_left_counts_as_forgotten():
    san = San()
    async with opened(san) as store:
        await store.swap(last_known.FILE, last_known.encode({"old": last_known.LastKnown(None, (WEB,))}), None)
        (usage,) = await who_may_use(store, san, [LUN])
    assert usage.last_seen == (LastSeen("old", (WEB,), None, is_forgotten=True),)
