"""Stalls that no single path shows, on a real kernel."""

from contextlib import contextmanager

from pathfleet.core.traffic.standstill import has_only_queued
from tests.vm.traffic.node import DISK, ISCSI, NVME, WWID
from tests.vm.verdicts.node import OWN


def stalled_luns(status):
    cells = (cells for cause in status["causes"] for cells in cause["cells"])
    return {wwid for block in cells if block["effect"] == "stalled" for wwid in block["luns"]}


@contextmanager
def losing_large_packets(node):
    """As with a wrong MTU, keep-alives and connects arrive, but packets of 1,280 bytes or more do not."""
    links = [f"dev san{portal}" for portal in OWN]
    try:
        for link in links:
            for length in ("0 0xfc00", "0x0400 0xff00"):
                node.run(f"tc filter add {link} parent 1: protocol ip prio 1 u32 match u16 {length} at 2 flowid 1:1")
            node.run(f"tc qdisc change {link} handle {NVME}: netem loss 100%")
        yield
    finally:
        node.repair()
        for link in links:
            node.run(f"tc filter del {link} parent 1: prio 1")
    node.until("status", lambda status: not stalled_luns(status))
    assert node.io_errors() == []


def test_a_write_that_times_out_on_one_nvme_path_after_another_is_a_stall(node):
    with losing_large_packets(node):
        assert stalled_luns(node.until("status", stalled_luns)) == {WWID[NVME]}
        for _ in range(4):  # longer than `io_timeout`
            node.run("sleep 10")
            assert stalled_luns(node.until("status")) == {WWID[NVME]}
        node.text("status --details")


def test_an_agent_that_never_lives_as_long_as_a_stall_takes_reports_it(node):
    drop_in = "/run/systemd/system/pathfleet-agent.service.d/crash.conf"
    restart = "systemctl daemon-reload; systemctl restart pathfleet-agent"
    settings = r"[Service]\nRuntimeMaxSec=18\nKillSignal=SIGKILL\n"
    node.run(f"mkdir -p $(dirname {drop_in}); printf '{settings}' > {drop_in}; {restart}")
    try:
        with losing_large_packets(node):
            assert stalled_luns(node.until("status", stalled_luns)) == {WWID[NVME]}
            assert int(node.run("systemctl show pathfleet-agent -p NRestarts --value")) > 0
    finally:
        node.run(f"rm {drop_in}; {restart}")


def test_the_busy_time_of_a_map_shows_requests_that_no_driver_has(node):
    """A suspended map keeps its requests in the block layer, as one does whose initiator port recovers."""
    disk = DISK[ISCSI]
    stat = f"cat /sys/block/$(basename $(realpath {disk}))/stat"
    node.run(f"systemctl stop load; udevadm settle; dmsetup suspend --nolockfs --noudevsync {disk}")
    try:
        before = node.run(stat).encode()
        assert not has_only_queued(before, node.run(f"sleep 2; {stat}").encode())
        for block in (0, 100):
            node.run(f"systemd-run --collect dd if={disk} of=/dev/null bs=4k count=1 skip={block} iflag=direct")
            node.run("sleep 3")
        assert has_only_queued(before, node.run(stat).encode())
    finally:
        node.run(f"dmsetup resume --noudevsync {disk}")
