"""The formats that came with 0.6 open whole."""

import sqlite3
from contextlib import closing

import msgspec
import pytest

from pathfleet.agent.fabric import storage_ports
from pathfleet.agent.maps import pathless
from pathfleet.agent.traffic import kept_verdicts
from pathfleet.cluster.alerts.node_state import OwnState
from pathfleet.core.facts.boot.facts import Login
from pathfleet.core.matrix import published
from pathfleet.core.report import failed_io, outages
from pathfleet.core.report.detail import Detail
from pathfleet.core.report.examination import EMPTY, RETIRED
from pathfleet.core.report.fabric import FabricReport, Initiator
from pathfleet.core.report.users import FileSystem
from pathfleet.executor.config import leftovers
from pathfleet.features.audit.bundle.model import Stop
from pathfleet.features.history import migration
from pathfleet.features.history.agent import gaps
from pathfleet.features.history.agent.own_outages import OwnEpisodes
from pathfleet.features.history.core import own_outages
from pathfleet.features.load.core.port_rings import Rings
from pathfleet.migrations import reports
from pathfleet.store import open_store
from pathfleet.system.maps.dropins import Files
from pathfleet.system.process.state_file import StateFile
from tests.upgrade import troubles
from tests.upgrade.records import RELEASES, assert_whole, decoded_values, read, unpacked

pytestmark = pytest.mark.xdist_group("later-troubles")
RECORDED = {release.name: release for release in RELEASES if release.name not in ("0.1", "0.2", "0.3", "0.4", "0.5")}


@pytest.fixture(scope="module", params=RECORDED)
def data(request, tmp_path_factory):
    return unpacked(RECORDED[request.param] / "troubles.tar.xz", tmp_path_factory.mktemp("data"))


@pytest.mark.parametrize(
    ("name", "kind", "fields"),
    [
        ("impaired.json", kept_verdicts._Content, ("slow", "lossy", "even")),
        ("kernel-values.json", leftovers._Record, ("traces",)),
        ("own-alerts.json", OwnState, ("routes", "files")),
        ("own-outages.json", OwnEpisodes, ("episodes",)),
        ("pathless.json", pathless._Content, ("boot", "devices")),
        ("ports.json", storage_ports._Content, ("layouts", "initiators", "targets")),
    ],
)
def test_files_of_the_node_stay(data, name, kind, fields):
    stored = read(data / "pve1" / name)
    assert [field for field in fields if not stored[field]] == []
    assert_whole(StateFile(data / "pve1", name, kind).read(), stored)


async def test_logged_events_and_outages_without_the_store_stay(data):
    async with open_store(f"sqlite://{data}/store/cluster.db", node="pve1") as store:
        values = await store.values("pve1")
    assert_whole(published.read(values).log, read(data / "shown.json")["published"]["pve1"]["log"])
    assert_whole(own_outages.decode(values[outages.KEY]), msgspec.json.decode(values[outages.KEY])["episodes"])


async def test_further_fields_of_reports_stay(data):
    async with open_store(f"sqlite://{data}/store/cluster.db", node="pve1") as store:
        nodes = {node: published.read(reports.migrated(values)) for node, values in (await store.all_values()).items()}
    assert_whole(nodes, decoded_values(data))
    assert nodes["pve1"].fabric.stalls
    assert nodes["pve1"].examination.traits.keys() >= {EMPTY, RETIRED}
    assert nodes["pve2"].fabric.intact
    assert nodes["pve2"].fabric.pathless
    assert nodes["pve2"].fabric.suspended
    assert nodes["pve2"].fabric.protected


def test_an_undone_trial_stays(data):
    assert Files(data / "etc/pve1/multipath", data / "pve1").undone_trial() == troubles.TRIAL


@pytest.mark.parametrize(
    ("kind", "stored"),
    [
        pytest.param(Initiator, {"name": "0x21", "transport": "fc", "without-nvme": ["0x50"]}, id="NVMe/FC"),
        pytest.param(FabricReport, {"time": 1, "stalled": [0], "resumed": [[0, 65]]}, id="stall after a restart"),
        pytest.param(Detail, {"time": 1, "cut": 900, "lossless": True}, id="many LUNs"),
        pytest.param(failed_io._Logged, {"events": [], "stopped": ["/a"], "has-cluster-stop": True}, id="GFS2 report"),
        pytest.param(FileSystem, {"device": "dm-1", "luns": ["a"], "is_clustered": True}, id="GFS2 state"),
        pytest.param(Stop, {"device": "dm-1", "luns": ["a"], "is-clustered": True}, id="GFS2 capture"),
        pytest.param(
            Login,
            {"to": {}, "file": "a", "default-count": 2, "has-only-chap": True, "has-other-chap": True},
            id="iscsid.conf",
        ),
        pytest.param(
            kept_verdicts._Content,
            {
                "boot": "a",
                "stalls": {
                    "answered_at": [[["ha", "a1"], 40]],
                    "commands": {
                        "sda": ["cnVubmluZw==", 2, 0, 0, False],
                        "sdc": ["cnVubmluZw==", 2, 0, 0, True],
                        "sde": ["cnVubmluZw==", 2, 0, 0, False],
                        "sdg": ["cnVubmluZw==", 2, 0, 0, False],
                    },
                    "disk_waits": [
                        [
                            ["sdx", ["ha", "a2"]],
                            [0, 72, True, False, ["cnVubmluZw==", 0, 0, 0, True], ["cnVubmluZw==", 0, 0, 0, True]],
                        ]
                    ],
                    "hangs": {
                        "one": {
                            "answering": [["ha", "a1"]],
                            "is_overtaken": False,
                            "progress": 72,
                            "since": 0,
                            "stalled": [["ha", "a1"]],
                        }
                    },
                    "namespaces": [],
                    "overdue": [[["one", ["ha", "a1"]], 0], [["sdx", ["ha", "a2"]], 0]],
                    "silent": [],
                    "unanswered_at": {"one": 50},
                    "waits": {
                        "dm-1": [0, 72, True, False, None, None],
                        "sdc": [0, 72, True, False, ["cnVubmluZw==", 0, 0, 0, True], ["cnVubmluZw==", 2, 0, 0, True]],
                    },
                },
                "version": 1,
            },
            id="a stalled map and disk",
        ),
        pytest.param(
            kept_verdicts._Content,
            {
                "boot": "a",
                "stalls": {
                    "answered_at": [],
                    "commands": {"sdc": None, "sdg": None},
                    "disk_waits": [],
                    "hangs": {},
                    "namespaces": [
                        [
                            ["one", "write"],
                            {
                                "has_failed_over": True,
                                "holders": ["sdg"],
                                "is_stall": True,
                                "last_request_at": 50,
                                "progress": 0,
                                "since": 0,
                                "tried": [["ha", "a1"], ["ha", "a2"]],
                            },
                        ]
                    ],
                    "overdue": [],
                    "silent": [],
                    "unanswered_at": {},
                    "waits": {"sdg": [30, 0, False, True, None, None]},
                },
                "version": 1,
            },
            id="a stalled namespace",
        ),
    ],
)
def test_fields_that_the_recorded_san_lacks_stay(kind, stored):
    assert_whole(msgspec.convert(stored, kind), stored)


@pytest.mark.parametrize("span", ["hour", "day"])
def test_the_samples_of_ports_stay(data, span):
    shown = read(data / "shown.json")
    history = Rings((data / "pve1/io-history.bin").read_bytes()).history(span, shown["time"])
    assert history.ports
    assert_whole(history, shown["samples"][span])


def test_what_was_copied_is_no_gap_again(data):
    with closing(sqlite3.connect(data / "pve1/history.db")) as db:
        migration.migrate(db)
        assert_whole(gaps.find(db), read(data / "shown.json")["gaps"])
