"""The installed package on the kernel's Fibre Channel transport, under I/O."""

import json
import time

import pytest

from tests.cli.commands import run
from tests.packaging.nodes import repeat
from tests.patience import block_until
from tests.vm.installation import GUEST_HOME
from tests.vm.san.sans import fault
from tests.vm.verdicts.node import SECONDS
from tests.vm.verdicts.route import MESSAGES, PORT, Route

pytestmark = pytest.mark.xdist_group("fibre-channel")

A1 = "0x2000020000000a01"


@pytest.fixture(scope="module")
def guest(start):
    with start("fc") as started:
        yield started


@pytest.fixture
def san(guest):
    guest.forget_outages()
    guest.until_status("optimal 4/4")
    healthy = guest.readable()
    guest.run(": > /run/reads")
    yield guest
    guest.have(())
    guest.until_readable(healthy)


@pytest.fixture
def route(san):
    san.run(f"rm -f {MESSAGES}; systemd-run --unit=webhook python3 {GUEST_HOME}/guest/webhook.py {PORT} {MESSAGES}")
    san.until("alerts list", lambda listed: not listed["alerts"])
    san.run(f"until test -e {MESSAGES}; do sleep 0.2; done")
    repeat(san.machine, f"alerts routes add hook json://127.0.0.1:{PORT}/")
    yield Route(san)
    san.run("pathfleet alerts routes remove --yes hook; systemctl stop webhook")


def test_a_lost_controller_is_one_cause_from_its_failure_until_its_new_disks_work(san, tmp_path):
    san.have([fault("break ct1")])
    (cause,) = san.until_status("degraded 2/4", "controller")["causes"]
    san.run("until test $(ls -d /sys/block/sd* | wc -l) = 4; do sleep 1; done; udevadm settle")

    assert A1 in str(cause["ports"])
    assert san.until_status("degraded 2/4", "controller")["causes"][0]["id"] == cause["id"]
    answers = san.api("fabric?answers=1")["answers"]
    assert (answers[cause["id"].replace("/1", "/2")], answers["fabric:A"]) == ("no", "without-spare")

    script = run("audit", "--print-script").out.encode()
    (tmp_path / "guest.txt").write_bytes(san.machine.run("sh", stdin=script).stdout)
    audit = json.loads(run("audit", "-ojson", str(tmp_path / "guest.txt")).out)
    assert "target-ports-lost" in [each["code"] for each in audit["problems"]]

    san.have(())
    san.until_status("optimal 4/4")
    history = san.text("history --changes")[1]
    assert cause["title"] in history
    assert "not presented" not in history
    assert not any(each["failed"] for each in san.troubled_reads())


def watched(san, seconds):
    """Return the codes of all problems that appear within a time."""
    codes, end = set(), time.monotonic() + seconds
    while time.monotonic() < end:
        codes |= {each["code"] for each in san.api("status")["problems"]}
        time.sleep(1)
    return codes


@pytest.mark.real
def test_a_takeover_of_45_seconds_sends_nothing(san, route):
    san.have([fault("alua one array=transitioning")])
    print(watched(san, 45))
    san.have(())
    print(watched(san, 45))

    assert max(each["seconds"] for each in san.troubled_reads()) > 44
    assert route.messages() == []
    assert san.api("status")["problems"] == []


@pytest.mark.real
def test_a_transition_that_does_not_end_is_blamed_on_no_port(san):
    san.have([fault("alua one array=transitioning")])
    block_until(lambda: "io-stalled" in watched(san, 1), seconds=SECONDS)
    causes = san.api("status")["causes"]
    print(json.dumps(causes, indent=1), san.published(), sep="\n")
    # New priorities can make multipathd reload the map, which waits for the held request. Its own client shows that.
    hangs = san.machine.run("multipathd show maps", check=False).code != 0
    (cause,) = [cause for cause in causes if not (hangs and cause["kind"] == "daemon")]

    assert (cause["kind"] in ("array", "access"), cause["luns"]) == (True, [san.topology.luns[0].wwid])
    assert "Take no path out" in cause["remedy"]
    assert san.api("fabric?answers=1")["answers"]["fabric:A"] == "no"


@pytest.mark.real
def test_a_long_discard_is_no_problem(san, route):
    san.have([fault("unused one"), fault("lag array")])
    san.run(f"systemd-run -u discard blkdiscard --force --step 4096 {san.disk(san.topology.luns[0])}")

    assert watched(san, 80) == set()
    san.run("systemctl is-active discard && systemctl stop discard")
    assert route.messages() == []


@pytest.mark.real
def test_a_port_that_loses_all_frames_is_a_stall_with_one_alert(san, route):
    others = {(connection, lun) for connection, lun in san.readable() if connection != "ha>a1"}
    san.have([fault("drop a1")])
    began = time.monotonic()
    block_until(lambda: "io-stalled" in watched(san, 1), seconds=SECONDS)
    shown = time.monotonic() - began
    code, line = san.text("status --one-line")
    (message,) = route.until(1)
    sent = time.monotonic() - began
    print(f"shown after {shown:.0f} s, sent after {sent:.0f} s")

    assert (code, shown > 29, sent > 59) == (2, True, True)
    assert "Target port 20:00:02:00:00:00:0a:01 " in line
    assert [(each["kind"], each["severity"]) for each in message["alerts"]] == [("array-port", "error")]

    # the kernel resets the host port, and gives up the array's
    block_until(lambda: "io-stalled" not in watched(san, 1), seconds=SECONDS)
    san.until_readable(others)  # after a reset, libfc sometimes abandons its login to the sound port too
    (cause,) = san.until_status("degraded 3/4", "array-port")["causes"]
    assert A1 in cause["id"]
    assert max(each["seconds"] for each in san.troubled_reads()) > sent
    assert "not presented" not in san.text("history --changes")[1]
