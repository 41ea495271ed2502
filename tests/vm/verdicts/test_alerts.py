"""The installed services detect risks to data and send one alert for each."""

from collections.abc import Iterator
from typing import Any

import pytest

from tests.patience import block_until
from tests.vm.guest import target
from tests.vm.installation import GUEST_HOME, HOME
from tests.vm.reading import overridden
from tests.vm.verdicts.node import SECONDS, A, B, Node
from tests.vm.verdicts.route import LUN, MESSAGES, PORT, Route

pytestmark = pytest.mark.xdist_group("verdicts")

MAP = f"/dev/mapper/{LUN}"
UNTIL_MAP = f"until test -e {MAP}; do sleep 0.2; done; udevadm settle"


@pytest.fixture(scope="module")
def webhook(installed: Node) -> Iterator[Route]:
    installed.run(f"systemd-run --unit=webhook python3 {GUEST_HOME}/guest/webhook.py {PORT} {MESSAGES}")
    installed.run(f"until test -e {MESSAGES}; do sleep 0.2; done")
    installed.until_healthy()  # while the services start, the check of a route can miss its deadline
    installed.run(f"pathfleet alerts routes add hook json://127.0.0.1:{PORT}/")
    yield Route(installed)
    installed.run("pathfleet alerts routes remove --yes hook; systemctl stop webhook")


@pytest.fixture
def route(node: Node, webhook: Route) -> Iterator[Route]:
    """The route of a sound node, which has been examined and has sent nothing."""
    # only a doctor examines LVM
    node.until("status", lambda told: not told["problems"] and all(it["what"] == "LVM" for it in told["unexamined"]))
    assert node.text("status --one-line")[0] == 0
    assert not webhook.messages()
    yield webhook
    node.run(f": > {MESSAGES}")


def without_map(node: Node) -> str:
    """Remove the map, as if it had not been there at boot. Return a path device."""
    node.run(f"udevadm settle; while test -e {MAP}; do multipath -f {LUN}; done; udevadm settle")
    return f"/dev/{node.device(1, A)}"


def follow(node: Node, text: str, *commands: str) -> None:
    """Run commands that the text of an alert names."""
    for command in commands:
        assert f"`{command}`" in text
        node.run(command)


@pytest.mark.parametrize("kind", ["xfs", "btrfs"])
def test_a_file_system_on_one_path(node: Node, route: Route, kind: str) -> None:
    node.run(f"wipefs -a {MAP} && mkfs.{kind} -q {MAP}")
    node.run(f"mount -t {kind} {without_map(node)} /mnt")
    text = route.begins("component-device-in-use", "warning")
    assert "/mnt" in text
    node.run("umount /mnt")
    follow(node, text, f"multipath -a {LUN}", "multipathd reconfigure")
    node.run(f"{UNTIL_MAP}; mount {MAP} /mnt")
    route.ends()


def test_lvm_on_one_path(node: Node, route: Route) -> None:
    node.run(f"wipefs -a {MAP} && vgcreate --setautoactivation n data {MAP} && lvcreate -an -Zn -L 8 -n disk data")
    try:
        device = without_map(node)
        node.run(f"vgchange -ay --devices {device} --config devices/multipath_component_detection=0 data")
        text = route.begins("lvm-on-component-device", "warning")
        assert b"not found" in node.machine.run("vgchange -an data", check=False).stderr
        follow(node, text, "dmsetup remove data-disk", f"multipathd add map {LUN}")
        node.run(UNTIL_MAP)
        follow(node, text, "vgchange -ay data")
        route.ends()
    finally:
        node.run(f"dmsetup remove data-disk; multipathd add map {LUN}; {UNTIL_MAP}; wipefs -a {MAP}")


def test_a_lun_number_that_is_reused_while_the_paths_are_down(node: Node, route: Route) -> None:
    overridden(node.machine, "no_path_retry 100")  # with `fail`, a longer outage is also `io-failed`
    node.run(f"systemd-run --collect --unit=holder -p StandardInput=file:{MAP} sleep infinity")
    try:
        node.run("san unmap 1")
        node.run(f"until test $(dmsetup status {LUN} | grep -o ' F ' | wc -l) = 2; do sleep 0.2; done")
        node.run("san reuse 1")
        text = route.begins("path-of-another-lun")
        assert target.wwid(target.STRANGER_NUMBER) in text
        assert "map the LUN to its old number" in text
    finally:
        node.run("systemctl stop holder; san unmap 1; san map 1")
    route.ends()


@pytest.mark.parametrize("stops_agent", [False, True], ids=["agent runs", "agent stopped"])
def test_the_fabrics_fail_in_turn_while_multipathd_hangs(node: Node, route: Route, stops_agent: bool) -> None:
    def errors(event: str) -> list[Any]:
        messages = (message for message in route.messages() if message["event"] == event)
        return [message for message in messages if any(alert["kind"] == code for alert in message["alerts"])]

    def until_failed(paths: int) -> None:
        node.run(f"until test $(dmsetup status {LUN} | grep -o ' F ' | wc -l) = {paths}; do sleep 0.5; done")

    code = "last-report-failed"
    overridden(node.machine, "no_path_retry queue")
    node.until_healthy()
    reads = f"while dd if={MAP} of=/dev/null iflag=direct bs=4k count=4 status=none; do sleep 1; done"
    node.run(f"udevadm settle; systemd-run --collect --unit=reader sh -c '{reads}'")
    pid = node.run("pidof multipathd")
    node.run(f"kill -STOP {pid}")
    try:
        for failed, portal in enumerate((A, B), start=1):
            assert code not in [problem["code"] for problem in node.until("status")["problems"]]
            if stops_agent and portal == B:  # it misses the uevent about the last path
                node.run("systemctl stop pathfleet-agent")
            node.drop(portal)
            until_failed(failed)
            node.run("ip -n array route flush type blackhole")
            node.run("while grep -qv LOGGED_IN /sys/class/iscsi_session/*/state; do sleep 0.5; done")
        node.run("systemctl start pathfleet-agent")
        (page,) = block_until(lambda: errors("begin"), seconds=SECONDS, every=2, explain=route.explain)
        assert [alert["luns"] for alert in page["alerts"] if alert["kind"] == code] == [[LUN]]  # the others are idle
        assert node.text("status --one-line")[0] == 2
        follow(node, page["message"], "systemctl kill -s KILL multipathd")
        node.run(f"while test -e /proc/{pid}; do sleep 0.2; done")
        follow(node, page["message"], "systemctl start multipathd")
        until_failed(0)
        block_until(lambda: errors("end"), seconds=SECONDS, every=2)
        assert node.run("systemctl is-active reader") == "active"  # no read has failed
    finally:
        node.run(f"kill -CONT {pid}; systemctl stop --no-block reader; systemctl start multipathd pathfleet-agent")


def test_proxmox_is_notified_from_outside_the_sandbox_of_the_executor(node):
    notify = 'open my $f, ">", "/var/spool/notified" or die; print $f @_; warn "INFO: notified via target `ops`\\n"'
    unit = node.run("systemctl cat pathfleet-executor | grep -Ev '^(Conflicts|Exec)'") + (
        f"\n[Service]\nType=oneshot\nRestart=no\nWatchdogSec=0\nRuntimeDirectoryPreserve=yes\nEnvironment=PYTHONPATH={HOME}"
        "\nStandardOutput=truncate:/run/notified\nExecStart=python3 /etc/perl/send.py\n"
    )
    files = {
        "/etc/perl/JSON.pm": "sub main::decode_json { [@_] } 1;",
        "/etc/perl/PVE/Cluster.pm": "sub PVE::Cluster::cfs_update {} 1;",
        "/etc/perl/PVE/Notify.pm": f"sub PVE::Notify::read_config {{ bless [] }} sub send {{ {notify} }} 1;",
        "/etc/perl/send.py": "from pathfleet.system.alerts.proxmox import *\n"
        "print(asyncio.run(Notifications('guest').send(Notify('test', 'info', '$HOME %h', 'text'))))",
        "/run/systemd/system/sandbox.service": unit,
    }
    node.run("mkdir -p /etc/perl/PVE")
    for path, text in files.items():
        node.machine.put(text.encode(), path)
    try:
        result = node.run("systemctl start sandbox; cat /run/notified")
        assert result == "Notified(targets=('ops',), errors=())"
        assert "$HOME %h" in node.run("cat /var/spool/notified")
    finally:
        node.run(f"rm {' '.join(files)}")
