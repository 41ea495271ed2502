"""Which problems a reboot explains, from the values that nodes publish."""

import pytest

from pathfleet.core.report import etcd, node
from pathfleet.core.report.boot import AWAY_SECONDS
from pathfleet.core.report.users import FORMER, User, Users
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.use.guests.configs import parse
from pathfleet.core.use.guests.stopped import Stopped
from pathfleet.core.view.view import View
from pathfleet.core.wire import wire
from pathfleet.store.common.guest_files import read_below
from tests.core.examined import WWID, column

SHUTDOWN = 1_800_000_000


def info(time, release="0.8.0", **more):
    return wire.stamp(node.content(node.NodeInfo("running", 1, node.Versions(release), **more)), time)


@pytest.mark.parametrize(
    ("seconds", "shut_down", "severity"),
    [
        (AWAY_SECONDS - 1, True, "info"),
        (AWAY_SECONDS, True, "warning"),
        (-3600, True, "warning"),
        (60, False, "warning"),
    ],
)
def test_a_shutdown_explains_only_its_own_member_of_etcd(seconds, shut_down, severity):
    now, view = SHUTDOWN + seconds, View()
    members = wire.stamp({"version": 1, "voters": 5, "members": {"b": "down", "c": "down"}}, now)
    view.online = {"a": True, "b": False}
    view.take({"a": {node.KEY: info(now), etcd.KEY: members}})
    view.take({"b": {node.KEY: info(SHUTDOWN, stopped=True, shut_down=shut_down)}})
    view.update(now)
    assert {(problem.code, problem.subject): problem.severity for problem in view.problems(now)} == {
        ("node-not-reporting", "b"): severity,
        ("etcd-member-down", "b"): severity,
        ("etcd-member-down", "c"): "warning",
    }


@pytest.mark.parametrize(("kind", "is_needed"), [("lvm", True), ("purestorage", False)])
def test_a_guest_needs_its_last_lun_at_boot_unless_its_start_attaches_it(kind, is_needed):
    guests = parse({"nodes/a/qemu-server/100.conf": b"onboot: 1\nscsi0: san:vm-100-disk-0\n"})
    columns = {"a": column("a", users=Users(ended=(User(FORMER, "VM 100", frozenset([WWID])),)))}
    stopped = Stopped(guests, {"san": Storage(kind, "san", vgname="san")})
    assert stopped.needs_at_boot("a", [WWID], columns, 0) == is_needed


@pytest.mark.parametrize(
    ("onboot", "resources", "delay"),
    [
        (0, "", None),
        (1, "", 120),
        (1, "ct: 100\n\tstate stopped\n", 120),
        (0, "vm: 100\n", 0),
        (1, "vm: 100\n\tstate started\n", 0),
        (1, "vm: 100\n\tstate stopped\n", None),
        (1, "vm: 100\n\tstate ignored\n", 120),
    ],
)
def test_when_a_boot_starts_a_guest(tmp_path, onboot, resources, delay):
    files = {
        "nodes/a/qemu-server/100.conf": f"onboot: {onboot}\n",
        "nodes/a/config": "#a note\nstartall-onboot-delay: 120\n",
        "ha/resources.cfg": resources,
    }
    for path, text in files.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(text)
    guests = parse(read_below(tmp_path))
    assert ([guest.boot_delay_seconds for guest in guests.guests], guests.unread) == ([delay], {})
