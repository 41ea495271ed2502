"""`pathfleet ready` stops a rolling reboot at a node that has come back without one login."""

import pytest

from tests.vm import following, image
from tests.vm.guest import array
from tests.vm.guest.target import PORTALS
from tests.vm.machine import RebootingMachine
from tests.vm.reboot.host import WHOLE, WWIDS, WWNS, Host
from tests.vm.reboot.prediction import commands

pytestmark = pytest.mark.xdist_group("reboot")


@pytest.fixture(scope="module")
def host(package, tmp_path_factory):
    built = image.with_package(image.image("trixie", rebooting=True), package)
    with RebootingMachine(built, memory_mib=2048, wwns=[*WWNS.values()]) as machine:
        started = Host(machine, built.key, tmp_path_factory.mktemp("ready"))
        started.set_up()
        yield started


def test_it_fails_after_a_boot_without_one_login_and_passes_after_the_printed_remedy(host):
    assert host.text("ready --wait 5min")[0] == 0
    host.run(f"iscsiadm -m node -T {array.iqn('half')} -p {PORTALS[2]} -o update -n node.startup -v manual")
    host.reboot()
    assert host.paths() == WHOLE | {"half": 1}

    assert host.text("ready")[0] in (2, 3)
    host.until("doctor")
    readiness = host.until("ready", lambda readiness: any(cause["settled"] for cause in readiness["problems"]))
    assert host.text("ready --wait 40s")[0] == 2
    assert host.text("status --one-line")[0] == 1
    (lack,) = readiness["lacks"]
    assert lack["luns"] == [WWIDS["half"]]
    assert f"{PORTALS[2]}:3260" in lack["text"]

    (problem,) = readiness["problems"]
    for command in commands(problem["remedy"]):
        following.run(host, command)
    assert host.text("ready --wait 5min")[0] == 0
    assert host.paths() == WHOLE
