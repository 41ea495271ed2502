"""Paths that disagree with their map stop real I/O. The agent and an audit name them, and the remedy ends that."""

import json
import re

import pytest

from pathfleet.features.audit.sources import ssh
from tests.features.audit.hosts import audit_of
from tests.patience import block_until
from tests.vm.san.sans import fault
from tests.vm.verdicts.node import SECONDS

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("iscsi")]


@pytest.fixture(scope="module")
def san(iscsi):
    return iscsi


@pytest.fixture
def lun(san):
    until_settled(san)
    yield san.topology.luns[0]
    san.have(())


def until(san, command):
    block_until(lambda: san.machine.run(command, check=False).code == 0, seconds=SECONDS, every=1)


def until_settled(san):
    """Wait for the usual priorities, because multipathd reloads a map when they change."""
    until(san, "test $(multipathd show topology | grep -cE 'prio=(50 status=active|10 status=enabled)') = 4")
    san.until_status("optimal 4/4")


def audited(san, code):
    audit = audit_of(guest=san.machine.run("sh -s", stdin=ssh.script()).stdout.decode())
    return [problem for problem in audit.advice if problem.code == code]


def diagnosed(san, code, count):
    san.until("doctor", lambda told: [finding["code"] for finding in told["findings"]].count(code) == count)


def command_for(san, code):
    """Return the command in the remedy, once the doctor and an audit have the problem."""
    diagnosed(san, code, 1)
    (problem,) = audited(san, code)
    return re.search(r"run `(.*?)`", problem.remedy)[1]


def assert_ended(san, code):
    diagnosed(san, code, 0)
    assert audited(san, code) == []


def devices(san, lun, *controllers):
    return [san.transport.device(nexus, lun) for nexus in san.transport.nexuses if nexus.controller in controllers]


def start_read_that_hangs(san, lun, message):
    read = f"dd if={san.disk(lun)} of=/dev/null iflag=direct bs=1M count=1 && touch /run/was-read"
    san.script("rm -f /run/was-read", "dmesg -C", f"systemd-run -q sh -c '{read}'")
    until(san, f"test $(dmesg | grep -c '{message}') -gt 8")
    san.run("test ! -e /run/was-read")


def test_a_failover_to_paths_of_size_zero_hangs_until_the_rescan(san, lun):
    san.have([fault("alua one ct2=unavailable")])  # LIO reports the size on standby ports
    san.script(*(f"echo 1 | tee {device}/rescan" for device in devices(san, lun, "ct2")))
    san.have([fault("alua one ct2=standby")])
    until(san, "test $(multipathd show topology | grep -c 'active ghost') = 2")
    command = command_for(san, "path-size-zero")
    san.until(f"status {lun.wwid}", lambda told: json.dumps(told).count('"state": "down"') == 2)

    san.have([fault("alua one ct2=optimized"), fault("alua one ct1=standby")])
    start_read_that_hangs(san, lun, "access beyond end of device")
    san.run(command)
    until(san, "test -e /run/was-read")
    assert_ended(san, "path-size-zero")


def test_a_controller_that_leaves_only_paths_of_size_zero_is_one_outage_with_a_way_out(san, lun):
    san.have([fault("alua one ct2=unavailable")])
    san.script(*(f"echo 1 | tee {device}/rescan" for device in devices(san, lun, "ct2")))
    san.have(())
    san.until("status", lambda told: "path-size-zero" in [advice["code"] for advice in told["advice"]])

    san.have([fault("break ct1")])
    start_read_that_hangs(san, lun, "access beyond end of device")
    for _ in range(5):  # meanwhile, the read fails the paths and multipathd reinstates them
        san.text("doctor")
        (cause,) = san.until_causes(1)
        assert (cause["kind"], cause["severity"]) == ("controller", "error")
        command = re.search(r"have size 0. First run there `(.*?)`", cause["remedy"])[1]
    san.run(command)
    until(san, "test -e /run/was-read")
    san.until("causes", lambda told: [cause["severity"] for cause in told["causes"]] == ["warning"])


def test_a_request_above_the_limit_of_all_paths_hangs(san, lun):
    files = " ".join(f"{device}/block/*/queue/max_sectors_kb" for device in devices(san, lun, "ct1", "ct2"))
    of_map = san.run(f"cat /sys/block/$(basename $(readlink {san.disk(lun)}))/queue/max_sectors_kb")
    command = f"multipathd reload map $(basename $(readlink {san.disk(lun)}))"
    san.run(f"echo 64 | tee {files}")
    assert command_for(san, "path-limit-below-map")
    san.text(f"storage retire {san.topology.luns[1].wwid} --dry-run")
    assert "over max size limit" not in san.run("dmesg"), "LVM has read the map"
    start_read_that_hangs(san, lun, "over max size limit")
    san.script(command, "dmesg -C")
    until(san, "dmesg | grep -q 'over max size limit'")  # a reload alone does not split the queued request
    san.script(f"echo {of_map} | tee {files}", command)
    until(san, "test -e /run/was-read")

    san.script(f"echo 64 | tee {files}", command, f"dd if={san.disk(lun)} of=/dev/null iflag=direct bs=1M count=1")
    assert_ended(san, "path-limit-below-map")
    san.script(f"echo 0 | tee {files}", command)


@pytest.mark.usefixtures("lun")
def test_paths_that_became_equal_stay_apart_until_a_reload(san):
    file = "/etc/multipath/conf.d/manual.conf"
    san.script(f"mkdir -p $(dirname {file})", rf"printf 'overrides {{\nfailback manual\n}}\n' > {file}")
    san.run("multipathd reconfigure")
    until(san, "multipathd show maps format %F | grep -q manual")
    san.have([fault("alua one ct2=optimized")])
    san.run(command_for(san, "equal-paths-apart"))
    assert_ended(san, "equal-paths-apart")
    san.script(f"rm {file}", "multipathd reconfigure")
