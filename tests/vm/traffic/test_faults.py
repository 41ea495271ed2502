"""Loss and delay are named, and I/O stalls as long as predicted, on a real kernel."""

import json
import time

import pytest

from pathfleet.core.maps.deadlines import DRIFT_SECONDS
from tests.patience import block_until
from tests.vm.traffic.node import DISK, ISCSI, NVME, PORT, WWID
from tests.vm.verdicts.node import SECONDS, A, B

#: At different portals, so that each port of the node keeps a fast connection.
DISTURBED = ((A, ISCSI), (B, NVME))


@pytest.mark.parametrize(("fault", "to_array"), [("loss 5%", True), ("delay 50ms", False)])
def test_a_bad_portal_is_named_within_two_minutes_and_is_no_spare(node, fault, to_array):
    began, wanted = time.monotonic(), {f"slow:{PORT[service][portal]}" for portal, service in DISTURBED}
    node.disturb(fault, *DISTURBED, to_array=to_array)
    # each command takes time from the I/O of an emulated guest
    named = block_until(
        node.cause_ids, lambda ids: ids == wanted, seconds=120, every=5, explain=lambda: node.text("top --paths")[1]
    )
    seconds = time.monotonic() - began
    print(f"{fault}: {sorted(named)} after {seconds:.0f} s")
    node.text("causes")
    assert node.text("top --paths")[0] == 1
    assert seconds <= 120
    node.run("systemctl restart pathfleet-agent")
    node.until("causes", lambda told: not told["unknown"])
    assert node.cause_ids() == wanted
    assert node.impact(PORT[ISCSI][B])["answer"] == node.impact(PORT[NVME][A])["answer"] == "no"
    assert node.io_errors() == []


def predicted(node, field, ready=lambda _: True):
    def stalls(top):
        return {lun["wwid"]: lun["stall"] for lun in top["luns"] if lun["stall"]["has-spare"]}

    found = stalls(node.until("top --stalls", lambda top: len(stalls(top)) == 2 and ready(stalls(top))))
    node.text("top --stalls")
    return {service: found[wwid][field] for service, wwid in WWID.items()}


def measured(node, counts):
    """Wait until each disk had a request that counts, and return their seconds."""
    found = block_until(
        lambda: {each["disk"]: each["seconds"] for each in node.delays() if counts(each)},
        lambda found: len(found) == len(DISK),
        seconds=SECONDS,
        every=3,
    )
    print("measured:", found)
    return {service: found[disk] for service, disk in DISK.items()}


def stated_end(node):
    """Return between which times of the guest `status` expects the I/O of the map to fail. The command takes time."""

    def asked():
        began, *document, ended = node.run(f"date +%s; pathfleet status {WWID[ISCSI]} -o json; date +%s").splitlines()
        hold = json.loads("".join(document))["nodes"][0]["hold"]
        return hold and hold["seconds"] and (int(began) + hold["seconds"], int(ended) + hold["seconds"])

    return block_until(asked, bool, seconds=SECONDS, every=2)


def test_io_pauses_as_predicted_when_one_path_drops(node):
    pauses = predicted(node, "pause")
    assert {service: node.impact(PORT[service][A])["pause"] for service in WWID} == pauses
    node.drop(A)
    assert pauses == pytest.approx(measured(node, lambda each: each["seconds"] > 4), rel=0.2)
    assert node.io_errors() == []


@pytest.mark.parametrize("timer", ["fast_io_fail_tmo", "ctrl_loss_tmo"])
def test_io_fails_as_predicted_when_all_paths_drop(node, timer):
    node.run(f"echo 10 | tee /sys/class/nvme/*/{timer}")
    try:
        times = predicted(node, "fails-after", lambda stalls: stalls[WWID[NVME]]["timers"][timer] == "10")
        node.drop(A, B)
        end = stated_end(node)
        assert times == pytest.approx(measured(node, lambda each: each["failed"]), rel=0.2)
        (failed,) = (request["at"] for request in node.io_errors() if request["disk"] == DISK[ISCSI])
        assert end[0] - DRIFT_SECONDS <= failed <= end[1] + DRIFT_SECONDS
        node.until(f"status {WWID[ISCSI]}", lambda lun: lun["nodes"][0]["hold"]["seconds"] == 0)
    finally:
        node.repair()
        node.run("systemctl stop load; echo 1 | tee /sys/class/nvme/*/delete_controller; udevadm settle")
        node.connect()
