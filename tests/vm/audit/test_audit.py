"""An audit over OpenSSH, and of a report of Debian's sos, agrees with the agent."""

import pytest

from tests.cli.commands import run
from tests.vm import image, installation
from tests.vm.audit.node import Audited
from tests.vm.guest import nvmet
from tests.vm.machine import Machine
from tests.vm.reading import overridden
from tests.vm.verdicts.node import AT_ARRAY, SECONDS, A, B

pytestmark = pytest.mark.xdist_group("audit")

OPTIMAL, HALF, FAILED = "optimal 2/2", "degraded 1/2", "failed 0/2"
SECRET = "not-for-a-bundle"


def verdict(status):
    keys = ("state", "paths-active", "paths-total")
    cells = {lun["wwid"]: [lun["nodes"]["guest"][key] for key in keys] for lun in status["luns"]}
    return cells, [(cause["id"], cause["severity"], cause["luns"]) for cause in status["causes"]]


@pytest.fixture(scope="module")
def guest(package, tmp_path_factory):
    built = image.with_package(image.image("trixie", audited=True), package)
    with Machine(built, memory_mib=1024) as machine:
        node = Audited(machine, built.key, tmp_path_factory.mktemp("audit"))
        installation.install_commands(machine)
        node.make_networks()
        # or else the audit warns of the next boot
        node.run("sed -i 's/^node.startup.*/node.startup = automatic/' /etc/iscsi/iscsid.conf")
        node.run("systemctl unmask open-iscsi && systemctl enable open-iscsi multipathd")
        node.run(f"{AT_ARRAY} /usr/local/sbin/san target 3 64 && san login && san healthy {SECONDS}")
        node.run("useradd -mp '*' admin && cp -r /root/.ssh ~admin && chown -R admin ~admin")
        node.run("echo 'admin ALL=NOPASSWD: ALL' > /etc/sudoers.d/admin")
        node.run("systemctl start pathfleet-agent")
        node.audit("ssh://root@guest", "--save", node.directory / "before")
        yield node


@pytest.fixture
def node(guest):
    guest.forget_outages()
    guest.until_healthy()
    yield guest
    guest.repair()


@pytest.mark.parametrize(
    ("fault", "cells", "result"),
    [
        ("true", [OPTIMAL] * 3, "healthy"),
        (f"san portal {A} down", [HALF] * 3, "warning"),
        ("san unmap 1", [OPTIMAL, FAILED, OPTIMAL], "error"),  # for LUN 0, the target would serve a dummy
        (f"san offline $(san devices 2 | xargs | cut -d' ' -f{B})", [OPTIMAL, OPTIMAL, HALF], "warning"),
    ],
    ids=["healthy", "portal", "lun", "path"],
)
def test_ssh_and_sos_agree_with_the_agent(node, fault, cells, result, request):
    if FAILED in cells:
        overridden(node.machine, "no_path_retry fail")  # sos would wait on a map that queues
    node.run(fault)
    node.until_cells(*cells)
    name = request.node.callspec.id
    sources = (["ssh://admin@guest", "--sudo", "--save", node.directory / f"{name}.gz"], [node.sos(f"{name}.tar.xz")])
    node.until_causes(int(result != "healthy"))
    live, impact = node.until("status"), node.impact("fabric:B")
    for source in sources:
        found = node.audit(*source)
        assert (verdict(found), found["result"]) == (verdict(live), result), source
        assert node.audit(*source[:2], "--impact=fabric:B")["answer"] == impact["answer"], source


def test_a_session_that_is_gone_has_its_cause_by_comparison(node):
    node.run(f"san logout {A}")
    node.until_cells(HALF, HALF, HALF)
    node.until_causes(1)
    assert node.audit("ssh://admin@guest")["result"] == "warning"
    found = node.audit("ssh://admin@guest", "--compare", node.directory / "before")
    assert verdict(found) == verdict(node.until("status"))


def test_ssh_and_sos_predict_a_session_that_does_not_return(node):
    update = "iscsiadm -m node -o update -n node.startup -v"
    node.run(f"{update} manual")
    try:
        for source in (["ssh://admin@guest", "--sudo"], [node.sos("manual.tar.xz")]):
            assert "iscsi-login-not-at-boot" in [each["code"] for each in node.audit(*source)["advice"]], source
        assert node.audit("ssh://admin@guest")["result"] == "healthy"  # only root can read the records
    finally:
        node.run(f"{update} automatic")


def test_nvme_agrees_with_the_agent(guest):
    guest.machine.put(image.CONFIGURATION.with_name("nvmet.py"), "/root/nvmet.py")
    guest.run("python3 /root/nvmet.py target restore 'ana 1 inaccessible'")
    guest.until_cells(OPTIMAL, OPTIMAL, OPTIMAL, HALF, OPTIMAL)
    guest.until_causes(1)
    report, live = guest.sos("nvme.tar.xz"), guest.until("status")
    assert verdict(guest.audit("ssh://admin@guest")) == verdict(live)
    assert verdict(guest.audit(report))[0][f"uuid.{nvmet.UUIDS['1']}"] == ["degraded", 1, 2]


def test_the_script_leaves_no_file_and_prints_no_secret(guest):
    guest.run(f"echo {SECRET} > /run/secret")  # the sessions use no CHAP, so a file covers each password
    guest.run("for file in /sys/class/iscsi_session/*/password*; do mount --bind /run/secret $file; done")
    assert SECRET in guest.run("cat /sys/class/iscsi_session/*/password; touch /run/before")
    printed = guest.machine.run("sh -s", stdin=run("audit", "--print-script").out.encode()).stdout
    assert guest.run("find /etc /tmp /var/tmp /root /home -newer /run/before -type f") == ""
    (guest.directory / "script.txt").write_bytes(printed)
    assert guest.audit(guest.directory / "script.txt")["nodes"][0]["maps-known"]
    assert SECRET not in printed.decode() + guest.run("pathfleet bundle --save /run/bundle.gz && zcat /run/bundle.gz")


def test_the_script_does_not_start_multipathd_through_its_socket(guest):
    guest.run("systemctl stop multipathd.service && systemctl start multipathd.socket")
    found = guest.audit("ssh://root@guest")
    assert "daemon-not-running" in [each["code"] for each in found["problems"]]
    assert guest.run("systemctl is-active multipathd.service || true") == "inactive"
