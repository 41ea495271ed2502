"""The pause in the report, against the longest latency that fio saw on a real kernel."""

import json

from tests.vm.guest import target
from tests.vm.traffic.node import DISK, ISCSI, NVME, PORT
from tests.vm.verdicts.node import A, B

#: The emulator has one processor for the host, the array and the agent. A full load would only measure that.
FIO = (
    "fio --direct=1 --ioengine=libaio --iodepth=1 --rw=randrw --bs=4k --thinktime=50ms --time_based --runtime=1h"
    " --output-format=json --output=/run/fio.json"
)
_TOLERANCE_SECONDS = 2
#: The agent measures nothing in its first 50 s, and needs three samples after a change.
_BEFORE, _AFTER = "sleep 55", "sleep 35"


def under_fio(node, fault):
    """Return by service the longest latency of fio around a fault, in seconds."""
    jobs = " ".join(f"--name={service} --filename={disk}" for service, disk in DISK.items())
    node.run(f"systemctl stop load; systemd-run --collect --unit=paced -p KillMode=mixed {FIO} {jobs} && {_BEFORE}")
    try:
        fault()
        node.until_cells(*["degraded 1/2"] * len(DISK))
        node.run(_AFTER)
    finally:
        node.run("systemctl stop paced")
    printed = node.run("cat /run/fio.json")
    result, _ = json.JSONDecoder().raw_decode(printed[printed.index("{") :])  # a line about the signal comes first
    assert [job["error"] for job in result["jobs"]] == [0, 0]
    return {
        int(job["jobname"]): max(job[kind]["clat_ns"]["max"] for kind in ("read", "write")) / 1e9
        for job in result["jobs"]
    }


def reported(node, portal, latencies):
    """Return by service the last failover of a portal."""

    def measured(report):
        return {failover["id"]: failover for failover in report["failovers"]["last"]}

    report = measured(node.until("report", lambda report: all(PORT[s][portal] in measured(report) for s in DISK)))
    node.text("report")
    print(latencies, node.run("cat /var/lib/pathfleet/failovers.json"))
    return {service: report[PORT[service][portal]] for service in latencies}


def test_the_pause_of_a_dropped_portal_is_that_of_fio(node):
    latencies = under_fio(node, lambda: node.drop(A))
    assert latencies[ISCSI] > 10
    assert latencies[NVME] > 4
    for service, failover in reported(node, A, latencies).items():
        pause, seconds = failover["pause"], latencies[service]
        assert seconds - _TOLERANCE_SECONDS <= pause["at-least"] <= seconds, service
        assert seconds <= pause["at-most"] <= seconds + _TOLERANCE_SECONDS, service
        assert not failover["io-failed"]


def test_a_logout_pauses_nothing(node):
    controller = f"$(dirname $(grep -l traddr={target.PORTALS[B]}, /sys/class/nvme/*/address))"
    try:
        latencies = under_fio(node, lambda: node.run(f"san logout {B}; echo 1 > {controller}/delete_controller"))
        for service, failover in reported(node, B, latencies).items():
            assert failover["pause"]["at-least"] <= latencies[service] <= failover["pause"]["at-most"], service
            assert failover["pause"]["at-most"] <= latencies[service] + _TOLERANCE_SECONDS, service
    finally:
        node.run("san login")
        node.connect(B)
