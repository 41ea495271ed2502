"""A node hangs at shutdown only if LVM reads a namespace that holds I/O."""

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules.failover import nvme_shutdown_hangs
from pathfleet.core.facts.failover import Failover
from pathfleet.core.facts.node_facts import Disk, Holder, Lvm, LvmDevice, NodeFacts
from tests.core.examined import NOW
from tests.core.tables import table

BARE = Disk("nvme0n1", "eui.1", partitions=("nvme0n1p1",))
VOLUME = Holder("dm-1", "vg-lv", "LVM-1")


@table(
    ("disk", "scanned", "hangs"),
    {
        "LVM scans it": (BARE, "nvme0n1", True),
        "LVM scans its partition": (BARE, "nvme0n1p1", True),
        "LVM scans only other disks": (BARE, "sda", False),
        "LVM did not run": (BARE, None, False),
        "a volume is active on it": (Disk("nvme0n1", "eui.1", holders=(VOLUME,)), None, True),
        "LUKS is": (Disk("nvme0n1", "eui.1", holders=(Holder("dm-1", "safe", "CRYPT-1"),)), None, False),
        "the volume is on a namespace that fails I/O": (Disk("nvme1n1", "eui.2", holders=(VOLUME,)), "nvme1n1", False),
    },
)
def test_whether_lvm_waits_for_a_stranded_namespace(disk, scanned, hangs):
    lvm = Lvm((LvmDevice(scanned),)) if scanned else None
    facts = NodeFacts("a", NOW, disks=(disk,), lvm=lvm, failover=Failover(stranded=("eui.1",)))
    assert bool([*nvme_shutdown_hangs.matches(Examined(NOW, facts={"a": facts}))]) == hangs
