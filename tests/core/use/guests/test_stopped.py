"""Which stopped guests need a lost LUN. With one, or with a doubt, the loss is an error."""

from pathfleet.core.report.users import HIDEPID
from pathfleet.core.use.guests.configs import parse
from pathfleet.core.use.guests.stopped import Stopped
from tests.core.tables import table
from tests.core.use.guests.cluster import ON_MAP, ON_PURE, ON_SAN, PURE_DISK, SAN, STORAGES, WEB, configured
from tests.core.use.sites import having, node

IDLE = node(SAN)
WITHOUT_EXECUTOR = node(users=having(SAN, by_open_devices=False, plugin_disks=(PURE_DISK,)))
BIND_MOUNT = configured("rootfs: san:vm-101-disk-0", "mp0: /srv/data,mp=/data", kind="lxc")


@table(
    ("guests", "column", "expected"),
    {
        "stopped": (configured(ON_SAN), IDLE, "stopped"),
        "stopped, with the whole LUN": (configured(ON_MAP), IDLE, "stopped"),
        "running": (configured(ON_SAN), node(SAN, WEB), "none"),
        "on a local disk": (configured("scsi0: local-lvm:vm-101-disk-0"), IDLE, "none"),
        "on another node": (configured(ON_SAN, node="n2"), IDLE, "none"),
        "its disk is unused": (configured("unused0: san:vm-101-disk-0"), IDLE, "none"),
        "a template": (configured(ON_SAN, "template: 1"), IDLE, "none"),
        "its node is offline": (configured(ON_SAN), node(SAN, online=False), "unsure"),
        "its node cannot see processes": (configured(ON_SAN), node(users=having(SAN, unseen=HIDEPID)), "unsure"),
        "its node has too many users": (configured(ON_SAN), node(users=having(SAN, cut=1)), "unsure"),
        "a VM shows without the executor": (configured(ON_SAN), WITHOUT_EXECUTOR, "stopped"),
        "the disk of a plug-in does not": (configured(ON_PURE), WITHOUT_EXECUTOR, "unsure"),
        "nor does a container with a path": (BIND_MOUNT, WITHOUT_EXECUTOR, "unsure"),
        "the executor sees that container": (BIND_MOUNT, IDLE, "stopped"),
        "no node reports the LUNs of its storage": (configured("scsi0: cold:vm-101-disk-0"), IDLE, "doubt"),
        "a configuration is unreadable": (parse({"nodes/n1/lxc/102.conf": None}), IDLE, "doubt"),
        "one of another node is": (parse({"nodes/n10/lxc/102.conf": None}), IDLE, "none"),
        "the list of nodes is": (parse({"nodes": None}), IDLE, "doubt"),
    },
)
def test_whether_a_guest_cannot_start_without_a_lun(guests, column, expected):
    blocked = Stopped(guests, STORAGES).blocked([("n1", ["w"])], {"n1": column})
    assert bool(blocked.guests) == (expected == "stopped")
    assert bool(blocked.unsure) == (expected == "unsure")
    assert bool(blocked.doubts) == (expected in ("unsure", "doubt"))


@table(
    ("unreadable", "knows"),
    {
        "one of its guests": ("nodes/n1/lxc/102.conf", False),
        "the list of nodes": ("nodes", False),
        "a guest of another node": ("nodes/n10/lxc/102.conf", True),
    },
)
def test_whether_all_guests_of_a_node_are_known(unreadable, knows):
    assert Stopped(parse({unreadable: None}), STORAGES).knows_guests("n1") == knows
