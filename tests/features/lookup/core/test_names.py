"""A name is read as an admin types it, or copies it from a log."""

import pytest

from pathfleet.errors import NotFound
from pathfleet.features.lookup.core.names import read_name


@pytest.mark.parametrize(
    ("text", "device", "node"),
    [
        ("[sdc]", "sdc", None),
        ("/dev/SDC1", "sdc1", None),
        ("sd 1:0:0:1:", "1:0:0:1", None),
        ("dm-2,", "dm-2", None),
        ("/dev/block/253:2", "253:2", None),
        ("PVE3/host2", "host2", "pve3"),
        ("pve3:/dev/nvme0n1p2", "nvme0n1p2", "pve3"),
        ("/dev/my-vg/vm-103-disk-0", "my--vg-vm--103--disk--0", None),
        ("Dec 31 10:41:07 pve3 kernel: sd 1:0:0:1: [sdc] tag#7 FAILED Result", "1:0:0:1", "pve3"),
        ("[ 12.5] device-mapper: multipath: 253:2: Failing path 8:32.", "8:32", None),
        ("I/O error, dev dm-2, sector 0 op 0x1:(WRITE)", "dm-2", None),
        ("Aborting journal on device dm-7-8.", "dm-7", None),
        (" connection3:0: detected conn error (1020)", "session3", None),
        ("qla2xxx [0000:41:00.0]-500b:2: LOOP DOWN detected (2 7 0 0).", "host2", None),
        ("pve3 kernel: lpfc 0000:3b:00.1: 1:1305 Link Down Event x2 received", "0000:3b:00.1", "pve3"),
        ("pve3/0000:41:00", "0000:41:00", "pve3"),
        ("mlx5_core 0000:3b:00.0 enP1s0: Link down", "enP1s0", None),
        ("e1000e: eth0 NIC Link is Down", "eth0", None),
        ("bond0: (slave san1): link status definitely down, disabling slave", "san1", None),
        ("Dec 31 10:12:35 pve3 multipathd[811]: oracle: remaining active paths: 2", "oracle", "pve3"),
        ("oracle: remaining active paths: 2", "oracle", None),
        ("oracle: sdc - tur checker reports path is down", "sdc", None),
        ("pve9 host2", "pve9 host2", None),
        ("pve9/[sdc]", "pve9-[sdc", None),
        ("pve9:sdc", "pve9:sdc", None),
    ],
)
def test_a_name_is_read_as_it_was_copied(text, device, node):
    name = read_name(text, ["pve1", "pve3"])
    assert (name.device, name.node) == (device, node)


def test_a_line_of_an_unknown_host_is_not_about_this_node():
    with pytest.raises(NotFound, match="no node 'other'"):
        read_name("Dec 31 10:41:07 other kernel: sd 1:0:0:1: [sdc]", ["pve1"])
