"""The formats that came with 0.7 open whole."""

import json

import msgspec
import pytest

from pathfleet.agent.boot import reboots
from pathfleet.agent.io_errors import failed_io
from pathfleet.agent.maps import known_maps
from pathfleet.agent.storage import plugin_disks
from pathfleet.agent.use import last_users
from pathfleet.cluster.alerts.node_state import OwnState
from pathfleet.core.alerts.record import Alert, Message
from pathfleet.core.config.rollout.stages import Roll
from pathfleet.core.fabric.observation import Memory
from pathfleet.core.facts.boot.facts import BootFacts
from pathfleet.core.matrix import published
from pathfleet.core.report import report, users
from pathfleet.core.report.examination import Examination
from pathfleet.core.report.fabric import FabricReport
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node import NodeInfo
from pathfleet.core.storage import lun_file as storage_luns
from pathfleet.store import open_store
from pathfleet.system.process.state_file import StateFile
from tests.upgrade import troubles
from tests.upgrade.records import RELEASES, assert_whole, read, unpacked

pytestmark = pytest.mark.xdist_group("troubles-of-0.7")
RECORDED = {release.name: release for release in RELEASES if tuple(map(int, release.name.split("."))) >= (0, 7)}
LOST = {"state": "failed", "paths-active": 0, "paths-total": 2}


@pytest.fixture(scope="module", params=RECORDED)
def data(request, tmp_path_factory):
    return unpacked(RECORDED[request.param] / "troubles.tar.xz", tmp_path_factory.mktemp("data"))


@pytest.mark.parametrize(
    ("name", "kind", "fields"),
    [
        ("boot.json", reboots._Record, ("boot", "has-outage")),
        ("failing.json", failed_io._Content, ("tracks",)),
        ("last-users.json", last_users._Content, ("recent", "last", "running-guests")),
        ("namespaces.json", known_maps._Content, ("detached", "forgotten")),
        ("own-alerts.json", OwnState, ("senders",)),
        ("plugin-disks.json", plugin_disks._Content, ("disks", "copies", "failed", "used")),
    ],
)
def test_files_of_the_node_stay(data, name, kind, fields):
    stored = read(data / "pve1" / name)
    assert [field for field in ("version", *fields) if not stored[field]] == []
    assert_whole(StateFile(data / "pve1", name, kind).read(), stored)


async def test_the_luns_of_storages_and_the_tracks_of_failed_io_stay(data):
    async with open_store(f"sqlite://{data}/store/cluster.db", node="pve1") as store:
        file, values = await store.read(storage_luns.FILE), await store.values("pve1")
    assert storage_luns.decode(file.content)["new"].luns
    assert_whole(storage_luns.FORM.read(file.content), json.loads(file.content))
    failed = published.read(values).failed_io
    assert len(failed.failure_series) > 1
    assert_whole(failed, read(data / "shown.json")["published"]["pve1"]["failed_io"])


def test_the_load_of_guests_and_luns_stays(data):
    shown = read(data / "shown.json")
    assert all(any(points) for _, _, by_span in shown["load"] for points in by_span.values())
    keys = [(kind, name) for kind, name, _ in shown["load"]]
    assert_whole(troubles.load_samples(data, keys, shown["time"]), shown["load"])


@pytest.mark.parametrize(
    ("kind", "stored"),
    [
        pytest.param(reboots._Record, {"boot": "a", "boots-in-a-row": 2, "is-routine": True}, id="reboots in a row"),
        pytest.param(
            NodeInfo,
            {
                "multipathd": "running",
                "start": 1,
                "versions": {},
                "nvme": {"version": 1, "lacking": "abcd"},
                "shut-down": True,
                "booting": True,
                "clock-stepped": True,
            },
            id="the state of a node",
        ),
        pytest.param(
            known_maps._Content,
            {"boot": "a", "seen": 1, "maps": {"a": LOST}, "targets": {"a": ["0x50"]}, "detached": ["a"]},
            id="a detached LUN",
        ),
        pytest.param(report.MapReport, {**LOST, "detached": True}, id="its report"),
        pytest.param(
            report._Columns,
            {
                "wwid": [],
                "state": [],
                "active": [],
                "total": [],
                "size": [],
                "transport": [],
                "detached": [True, None],
            },
            id="its packed report",
        ),
        pytest.param(
            Memory,
            {
                "outages": [{"pairs": [["ha", "a1"]], "start": 1, "by_host": True}],
                "stages": [{"layout": [["ha", "a1"]], "luns": ["a"], "until": 2}],
            },
            id="closed and replaced connections",
        ),
        pytest.param(
            FabricReport,
            {"time": 1, "replaced": [0], "outages": [{"over": [0], "start": 1, "by-host": True}]},
            id="their report",
        ),
        pytest.param(
            users._Value,
            {
                "version": 1,
                "start": 1,
                "luns": ["a", "b"],
                "users": [],
                "ended": [["crashed-guest", "VM 101", [0]]],
                "plugin-disks": [["a", ["pure:vm-101-disk-0"], 2]],
                "by-map-name": [0],
                "by-other-name": [1],
            },
            id="users",
        ),
        pytest.param(
            Examination, {"version": 1, "group_backups": {"vms": {"time": 1, "luns": ["a"]}}}, id="backups of LVM"
        ),
        pytest.param(BootFacts, {"deviceless": ["/a"], "dispensable": ["/a"]}, id="fstab"),
        pytest.param(
            BootFacts,
            {
                "defined-disks": [
                    {"guest": "db", "key": "a", "luns": ["a"], "start": "A", "is-missing": True, "is-optional": True}
                ]
            },
            id="guests of libvirt",
        ),
        pytest.param(Event, {"kind": "link-down", "earlier-minutes": 5}, id="transport errors"),
        pytest.param(
            Roll,
            {
                "digest": "a",
                "awaited": {"pve1": {"since": 1, "quiet-seconds": 60, "connections": [["ha", "a1"]]}},
                "retries": {"pve1": 1},
            },
            id="a paused rollout",
        ),
        pytest.param(OwnState, {"store_failures": 2}, id="failures of the store"),
        pytest.param(
            Alert,
            {
                "title": "a",
                "kind": "cause",
                "severity": "error",
                "since": 1,
                "part_of": "b",
                "interruption": {
                    "start": 1,
                    "nodes": ["pve1"],
                    "guests": ["VM 101"],
                    "luns": ["a"],
                    "end": 2,
                    "was_queued": True,
                    "queued_until": 3,
                    "is_background": True,
                    "silent": {"pve2": ["VM 102"]},
                },
            },
            id="an interruption",
        ),
        pytest.param(
            Message,
            {
                "id": "a",
                "event": "end",
                "severity": "error",
                "time": 1,
                "title": "a",
                "text": "a",
                "to": ["ops"],
                "is-quiet": True,
            },
            id="a quiet message",
        ),
    ],
)
def test_fields_that_the_recorded_san_lacks_stay(kind, stored):
    assert_whole(msgspec.convert(stored, kind), stored)
