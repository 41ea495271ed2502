"""Where each guest is, whether it runs, and which LUNs it needs."""

import pytest

from pathfleet.core.report.users import GUEST, HIDEPID, User
from pathfleet.core.storage import storagecfg
from pathfleet.core.use.guests.located import Located, Whereabouts
from pathfleet.core.use.guests.stopped import Stopped
from tests.core.tables import table
from tests.core.use.guests.cluster import ON_MAP, ON_PURE, ON_SAN, PURE_DISK, SAN, STORAGES, WEB, configured
from tests.core.use.sites import W, having, node

IDLE = node(SAN)
WITHOUT_EXECUTOR = node(users=having(SAN, by_open_devices=False))


def located(guests, *columns, storages=STORAGES):
    by_name = {column.node: column for column in columns}
    return list(Whereabouts(by_name, Stopped(guests, storages) if guests else None).everywhere())


@table(
    ("line", "column", "state", "luns", "is_partial"),
    {
        "running": (ON_SAN, node(SAN, WEB), "running", W, False),
        "stopped": (ON_SAN, IDLE, "stopped", W, False),
        "last seen on an offline node": (ON_SAN, node(SAN, WEB, online=False), "unknown", W, False),
        "not seen on an offline node": (ON_SAN, node(SAN, online=False), "unknown", W, False),
        "its node cannot see processes": (ON_SAN, node(users=having(SAN, unseen=HIDEPID)), "unknown", W, False),
        "no report has a guest on a local disk": ("scsi0: local-lvm:vm-101-disk-0", IDLE, "unknown", set(), False),
        "a volume shows without the executor": (ON_SAN, WITHOUT_EXECUTOR, "stopped", W, False),
        "a LUN may have been hot-plugged": (ON_MAP, WITHOUT_EXECUTOR, "unknown", W, False),
        "the executor sees a whole LUN": (ON_MAP, IDLE, "stopped", W, False),
        "a LUN that no node has": (f"{ON_SAN}\nscsi1: /dev/mapper/gone", IDLE, "stopped", W, True),
        "a disk by the kernel's name": (f"{ON_SAN}\nscsi1: /dev/sdc", IDLE, "stopped", W, True),
        "a plug-in without LUNs": (f"{ON_SAN}\nscsi1: linstor:vm-101-disk-1", IDLE, "stopped", W, False),
        "a start does not need an unused disk": (f"{ON_SAN}\nunused0: pure:vm-101-disk-1", IDLE, "stopped", W, False),
        "a storage whose LUNs no node reports": ("scsi0: cold:vm-101-disk-0", IDLE, "unknown", set(), True),
        "a plug-in's disk that was never seen": (ON_PURE, IDLE, "unknown", set(), True),
        "a plug-in's disk that was": (ON_PURE, node(users=having(plugin_disks=(PURE_DISK,))), "stopped", W, False),
        "an invalid line may hide a disk": (f"{ON_SAN}\n???", IDLE, "stopped", W, True),
    },
)
def test_a_guest_is_stopped_only_if_its_node_would_report_it(line, column, state, luns, is_partial):
    (guest,) = located(configured(line), column)
    assert (guest.state, guest.luns, guest.is_partial) == (state, luns, is_partial)


def test_a_stopped_guest_does_not_miss_the_lun_that_a_plug_in_attaches_at_its_start():
    (guest,) = located(configured(ON_PURE), node(users=having(plugin_disks=(PURE_DISK,)), report=None))
    assert (guest.luns, guest.detached) == (set(), W)


@table(
    ("guests", "columns", "places"),
    {
        "libvirt has only running guests": (None, [node(WEB), node(name="n2")], [("n1", "running")]),
        "it may still run on a silent node": (None, [node(WEB, online=False)], [("n1", "unknown")]),
        "another node runs it now": (None, [node(WEB, online=False), node(WEB, name="n2")], [("n2", "running")]),
        "its configuration has moved": (
            configured(ON_SAN, node="n2"),
            [node(SAN, WEB, online=False), node(SAN, name="n2")],
            [("n2", "stopped")],
        ),
        "its node has never reported": (configured(ON_SAN, node="n2"), [IDLE], [("n2", "unknown")]),
    },
)
def test_the_node_of_a_guest(guests, columns, places):
    assert [(guest.node, guest.state) for guest in located(guests, *columns)] == places


@pytest.mark.parametrize(("target", "lacks"), [("n2", False), ("n3", True)])
def test_only_shared_storages_limit_where_a_guest_can_go(target, lacks):
    text = "lvm: san\n\tvgname san\n\tshared 1\n\tnodes n1,n2\n\nlvm: own\n\tvgname own\n\tnodes n1\n"
    guests = configured(ON_SAN, "scsi1: own:vm-101-disk-1")
    (guest,) = located(guests, node(SAN, User(GUEST, WEB.name, W)), storages=storagecfg.parse(text).storages)
    assert guest.lacks_storage_on(target) == lacks


@pytest.mark.parametrize(
    ("name", "fitting", "others"),
    [
        ("VM 103 (wiki)", ["103", "wiki", "Wiki", "vm:wiki", "vm:103", "VM 103", "vm103"], ["10", "ct:103", "vm", ""]),
        ("CT 104 (db.example.org)", ["db", "db.example.org", "ct:db"], ["example", "vm:db"]),
        ("VM erp", ["erp", "vm:erp", "VM  erp"], ["er"]),
    ],
)
def test_the_names_of_a_guest(name, fitting, others):
    guest = Located(name, "n1", "running", W)
    assert list(filter(guest.is_called, fitting + others)) == fitting
