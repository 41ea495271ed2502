"""Whether n1 reaches the LUNs of guest 101. The volume group `san` is on `a` and `b`, and `one` only on `a`."""

from msgspec.structs import replace

from pathfleet.core.fabric import windows
from pathfleet.core.report.plugin_disks import PluginDisk
from pathfleet.core.report.report import NO_MAP, MapReport, Report
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, User, Users
from pathfleet.core.storage import storagecfg
from pathfleet.core.use.guests import configs
from pathfleet.core.use.guests.stopped import Stopped
from pathfleet.core.view.guest_start import readiness_for
from pathfleet.core.view.view import Source
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import INFO, column, view_with
from tests.core.tables import table

STORAGES = """
lvm: san\n\tvgname san\n\tshared 1\n
lvm: one\n\tvgname one\n\tshared 1\n
lvm: own\n\tvgname own\n
lvmthin: local-lvm\n\tvgname pve\n\tthinpool data\n
rbd: ceph\n\tpool vms\n
purestorage: pure\n\tshared 1\n
"""
A, B, BOTH = frozenset("a"), frozenset("b"), frozenset("ab")
PLACES = User(GROUP, "san", BOTH), User(GROUP, "one", A), User(GROUP, "own", A), User(MOUNT, "/srv", A)
ONE, SAN, PURE = (f"scsi0: {storage}:vm-101-disk-0" for storage in ("one", "san", "pure"))
YES, NO, UNSURE = "ready", "not-ready", "cannot-tell"
DEAD = "dddd"


def host(name="n1", a="uuuu", b="uuuu", runs_on=None, **options):
    guests = (User(GUEST, "VM 101 (web)", runs_on),) if runs_on else ()
    disks = (PluginDisk("a", ("pure:vm-101-disk-0",), 1),) if options.pop("plugin", False) else ()
    users = Users(INFO.start, (*PLACES, *guests), by_open_devices=True, plugin_disks=disks)
    luns = {wwid: letters for wwid, letters in {"a": a, "b": b}.items() if letters}
    return column(name, luns, users=users, **options)


def without_map(last):
    maps = {"b": MapReport("optimal", 4, 4)}
    return host(a="gggg", report=Report(maps, NOW), had=Report({**maps, "a": last}, NOW))


def answer(text, n1, *, n2=None, file="n1/qemu-server/101", files=None, source=None):
    view = view_with(n1, n2 or host("n2"), files={storagecfg.FILE: STORAGES.encode(), **(files or {})}, source=source)
    guests = configs.parse({f"nodes/{file}.conf": f"name: web\n{text}".encode()})
    view.fabric.take_guests(Stopped(guests, view.files.storages.storages, view.files.storage_luns))
    view.update(NOW)
    return readiness_for(view, "n1", "101", NOW)


def migrating(**n2):
    return {"file": "n2/qemu-server/101", "n2": host("n2", **n2)}


WINDOW = {"files": {windows.FILE: windows.encode([windows.Window(1, ("node:n1",), "", NOW, NOW + 600, "work")], NOW)}}
ISCSI = {"files": {storagecfg.FILE: f"{STORAGES}\niscsi: luns\n\tportal 10.0.0.1\n\ttarget iqn.x\n".encode()}}
CONTAINER = {"file": "n1/lxc/101"}


@table(
    ("text", "n1", "options", "expected"),
    {
        "healthy": (ONE, host(), {}, YES),
        "its last path": (ONE, host(a="dddu"), {}, YES),
        "no path": (ONE, host(a=DEAD), {}, NO),
        "the map is gone": (ONE, without_map(MapReport("failed", 0, 4)), {}, NO),
        "disks without a map": (ONE, without_map(MapReport(NO_MAP, 4, 4)), {}, UNSURE),
        "it never had a map, but may have a disk": (ONE, host(a=None), {}, UNSURE),
        "another LUN fails": (ONE, host(b=DEAD), {}, YES),
        "its LUN fails on another node": (ONE, host(), {"n2": host("n2", a=DEAD)}, YES),
        "one of two disks": (f"{ONE}\nscsi1: /dev/mapper/b", host(b=DEAD), {}, NO),
        "a LUN of an iSCSI storage": ("scsi0: luns:0.0.1.dm-uuid-mpath-a", host(a=DEAD), ISCSI, NO),
        "the start may log in": (ONE, without_map(MapReport("failed", 0, 4)), ISCSI, UNSURE),
        "a container": ("rootfs: one:vm-101-disk-0", host(a=DEAD), CONTAINER, NO),
        "a bind mount": ("mp0: /srv/data,mp=/data", host(a=DEAD), CONTAINER, NO),
        # a storage with several LUNs
        "one of them fails": (SAN, host(a=DEAD), {}, UNSURE),
        "all fail": (SAN, host(a=DEAD, b=DEAD), {}, NO),
        "it migrates from the failed one": (SAN, host(a=DEAD), migrating(runs_on=A), NO),
        "it migrates from the other": (SAN, host(a=DEAD), migrating(runs_on=B), UNSURE),
        "it migrates from both": (SAN, host(a=DEAD), migrating(runs_on=BOTH), NO),
        # where it comes from
        "it flees from a node without paths": (ONE, host(), migrating(a=DEAD, runs_on=A), YES),
        "HA recovers it": (ONE, host(), {"n2": host("n2", a=DEAD, runs_on=A, online=False)}, YES),
        "HA recovers it without a path": (ONE, host(a=DEAD), {"n2": host("n2", runs_on=A, online=False)}, NO),
        "a local storage that a migration may replace": ("scsi0: own:vm-101-disk-0", host(a=DEAD), {}, UNSURE),
        # disks that need no LUN now
        "a local disk": ("scsi0: local-lvm:vm-101-disk-0", host(a=DEAD, b=DEAD), {}, YES),
        "Ceph": ("scsi0: ceph:vm-101-disk-0", host(a=DEAD, b=DEAD), {}, YES),
        "an unused disk": ("unused0: one:vm-101-disk-0", host(a=DEAD), {}, YES),
        "a disk of a snapshot": (f"[before]\n{ONE}", host(a=DEAD), {}, YES),
        "a pending disk": (f"[PENDING]\n{ONE}", host(a=DEAD), migrating(), UNSURE),
        "a plug-in's new disk": (PURE, host(a=None), {}, UNSURE),
        "a plug-in's disk elsewhere": (PURE, host(a=None), migrating(runs_on=A, plugin=True), YES),
        "a plug-in's leftover map": (PURE, host(a=DEAD, plugin=True), {}, UNSURE),
        # the node
        "a window": (ONE, host(a="dduu"), WINDOW, YES),
        "no path in a window": (ONE, host(a=DEAD), WINDOW, NO),
        "it boots": (ONE, host(a=DEAD, info=replace(INFO, booting=True)), {}, UNSURE),
        "its agent has stopped": (ONE, host(a=DEAD, info=replace(INFO, stopped=True)), {}, UNSURE),
        "no multipathd": (ONE, host(a=DEAD, info=replace(INFO, multipathd="not-running")), {}, UNSURE),
        "no store": (ONE, host(a=DEAD), {"source": Source(troubles=("no connection",))}, UNSURE),
        "an unknown guest": (ONE, host(a=DEAD), {"file": "n1/qemu-server/102"}, UNSURE),
    },
)
def test_a_start_is_refused_only_for_a_needed_lun_without_a_path(text, n1, options, expected):
    assert answer(text, n1, **options).answer == expected


def test_a_refusal_names_only_the_luns_of_the_guest_and_their_cause():
    refusal = answer(ONE, host(a=DEAD, b="dduu"))
    assert refusal.headline == "n1 is not ready for guest 101"
    assert [lack.text for lack in refusal.lacks] == ["LUN one: 0 of 4 paths usable"]
    assert refusal.problems
    assert all("a" in problem.luns for problem in refusal.problems)
