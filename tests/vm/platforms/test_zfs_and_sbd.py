"""ZFS and Pacemaker with SBD as users of LUNs. `make test-real PART=platforms` runs these tests.

They share a host, and each has its own LUN. The last one leaves a path down.
"""

import pytest

from tests.patience import block_until
from tests.remedies.printed import commands_in
from tests.vm import following, image
from tests.vm.machine import RebootingMachine
from tests.vm.platforms.host import PACKAGES, SUITE, WWIDS, PlatformHost
from tests.vm.verdicts.node import SECONDS, A

pytestmark = pytest.mark.xdist_group("platforms")

SBD_DISK = f"/dev/disk/by-id/dm-uuid-mpath-{WWIDS['fence']}"
SHORT_SECONDS = 20


@pytest.fixture(scope="module")
def host(package, tmp_path_factory):
    built = image.with_package(image.image(SUITE, rebooting=True, more=PACKAGES), package)
    with RebootingMachine(built, memory_mib=2048) as machine:
        started = PlatformHost(machine, built.key, tmp_path_factory.mktemp("platforms"))
        started.set_up()
        started.load_zfs()
        yield started


def test_a_pool_on_a_map_is_its_user_and_keeps_its_lun(host):
    host.run("zpool create tank /dev/mapper/mapped")
    host.until_users("mapped", ("zfs-pool", "tank"))
    host.until_sound()
    assert "ZFS pool tank" in host.refusal_to_retire("mapped")
    host.run("zpool export tank")
    host.until_users("mapped")


def test_the_printed_commands_move_a_pool_from_a_path_to_the_map(host):
    path, _ = host.paths_of("direct")
    host.run(f"multipath -f direct && multipath -w {WWIDS['direct']} && udevadm settle")
    host.run(f"zpool create -f single /dev/{path}")
    checksum = host.run("head -c 1M /dev/urandom | tee /single/file | sha256sum")
    problem = host.finding("component-device-in-use")
    assert problem["severity"] == "warning"

    export, *create_map, import_ = commands_in(problem["remedy"])
    for command in (export, *create_map):
        following.run(host, command)
    host.run("udevadm wait /dev/mapper/direct && udevadm settle")
    following.run(host, import_)

    assert "/dev/mapper/direct" in host.run("zpool list -vHP single")
    assert host.run("sha256sum < /single/file") == checksum
    host.until_users("direct", ("zfs-pool", "single"))
    host.until_sound()
    assert "ZFS pool single" in host.refusal_to_retire("direct")


def start_cluster(host):
    host.run("systemctl start pacemaker")
    block_until(lambda: "Online: [ guest ]" in host.run("crm_mon -1; true"), seconds=SECONDS, every=3)
    host.until_users("fence", ("service", "SBD"))


def stop_cluster(host):
    host.run("systemctl stop pacemaker corosync")


def configure_cluster(host):
    host.run(f"modprobe softdog && sbd -d {SBD_DISK} -1 {SHORT_SECONDS} -4 {2 * SHORT_SECONDS} create")
    host.run(f"echo SBD_DEVICE={SBD_DISK} >> /etc/default/sbd && systemctl enable sbd")
    host.run("sed -i 's/name: node1/name: guest/' /etc/corosync/corosync.conf")


def test_sbd_keeps_its_lun_and_survives_a_lost_path_after_the_remedy(host):
    configure_cluster(host)
    start_cluster(host)
    host.until_sound()
    assert "process sbd" in host.refusal_to_retire("fence")

    stop_cluster(host)
    host.run("sed -Ei '/^SBD_(PACEMAKER|SYNC_RESOURCE_STARTUP)=/s/yes/no/' /etc/default/sbd")
    start_cluster(host)
    advice = host.finding("sbd-timeout-short")
    assert f"the watchdog timeout is {SHORT_SECONDS} s" in advice["seen"]

    stop_cluster(host)
    (create,) = commands_in(advice["remedy"])
    following.run(host, create)
    start_cluster(host)
    assert f"to {host.run('cat /sys/class/watchdog/watchdog0/timeout')} s" in advice["action"]
    host.until_sound()

    process = host.run("cat /run/sbd.pid")
    host.drop(A)
    host.run(f"dd if={SBD_DISK} of=/dev/null count=1 iflag=direct")  # returns after the failover
    assert host.run("systemctl show --value --property MainPID sbd") == process
    stop_cluster(host)
    host.until_cells(*["degraded 1/2"] * len(WWIDS))
    host.until_users("fence")
