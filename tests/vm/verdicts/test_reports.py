"""An examination that hangs does not delay the report of the installed package.

These tests have no route. With one, a restarted agent loads Apprise, which keeps the emulated processor busy.
"""

import pytest

from tests.patience import block_until
from tests.vm.guest import target
from tests.vm.installation import GUEST_HOME, HOME
from tests.vm.reading import configured
from tests.vm.verdicts.node import SECONDS, A, B, Node

pytestmark = pytest.mark.xdist_group("verdicts")

#: Less than the deadline for the disks of an examination, and far less than that for the executor.
REPORT_MILLISECONDS = 2500


def check_reports_in_time(node: Node) -> None:
    command = f"PYTHONPATH={HOME} python3 {GUEST_HOME}/guest/latency.py 3 {node.device(2, B)}"
    milliseconds = [*map(float, node.run(command).split())]
    print(f"\nfrom the uevent to the cluster store: {milliseconds} ms")
    assert max(milliseconds) < REPORT_MILLISECONDS


def test_a_stopped_executor_delays_no_report(node: Node) -> None:
    node.run("systemctl kill --signal=STOP pathfleet-executor; systemctl restart pathfleet-agent")
    try:
        # until a task waits in the queue of its socket
        block_until(lambda: int(node.run("ss -xlH | grep pathfleet-executor/").split()[2]), seconds=SECONDS)
        check_reports_in_time(node)
    finally:
        node.run("systemctl kill --signal=CONT pathfleet-executor")


def test_a_path_that_does_not_answer_delays_no_report(node: Node) -> None:
    portal = f"iscsiadm -m node -T {target.IQN} -p {target.PORTALS[A]}"
    asks = "grep -qs sg_io /proc/$(systemctl show pathfleet-executor -p MainPID --value)/task/*/stack"
    # with rare pings and a patient checker, commands wait on a path that still counts as working
    configured(node.machine, "defaults {\n checker_timeout 300\n}\n")
    node.run(f"san logout {A}; {portal} -o update -n 'node.conn[0].timeo.noop_out_interval' -v 600")
    node.run(f"{portal} --login")
    try:
        node.until_healthy()
        node.run("udevadm settle; systemctl stop pathfleet-agent; echo 300 | tee /sys/block/sd*/device/timeout")
        node.drop(A)
        node.run(f"systemctl start pathfleet-agent; until {asks}; do sleep 1; done")
        check_reports_in_time(node)
        node.run(asks)
    finally:
        node.run(f"ip -n array route flush type blackhole; san logout {A}; san login")
        node.run("echo 30 | tee /sys/block/sd*/device/timeout")
