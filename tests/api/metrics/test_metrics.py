from __future__ import annotations

from functools import partial
from pathlib import Path

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from prometheus_client.openmetrics.parser import text_string_to_metric_families as open_metrics
from prometheus_client.parser import text_string_to_metric_families as plain_text

from pathfleet.api.metrics import families, metrics
from pathfleet.core.alerts.document import RouteEntry
from pathfleet.core.alerts.record import Alert
from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.fabric.answers.components import ArrayPort, FabricDocument, HostPort
from pathfleet.core.maps.health import Facts, KernelMap
from pathfleet.core.maps.listing import Answer
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.matrix.matrix import AgedCell, Document, Lun, NodeRow, State
from pathfleet.core.report.node import Versions
from pathfleet.core.report.users import GuestDisk
from pathfleet.core.traffic.rates import Stat
from pathfleet.features.load.api import metrics as load_metrics
from pathfleet.features.load.core.totals import DiskTotal, LunTotal, Totals
from tests.api.site import LUN1, LUN2, Speech, answer, site
from tests.core.alerts.made_up import made_up
from tests.replies import group, map_, path

GOLDEN = Path(__file__).with_name("metrics.txt")
FOUND = answer(
    map_(LUN1, group(path("sda"), path("sdb", chk="ghost")), name="db", sysfs="dm-0"),
    map_(
        LUN2,
        group(path("sdc", "failed", "faulty"), path("sdd", "active", "faulty")),
        sysfs="dm-1",
        queueing="12 chk",
        dm_st="suspend",
    ),
    facts=Facts(sizes={"dm-0": 1 << 30}),
)
DOCUMENT = Document(
    [
        Lun(
            LUN2,
            None,
            State.MISSING,
            nodes={
                "a": AgedCell(State.MISSING, None, None, "its map is gone", since=99),
                "b": AgedCell(State.UNKNOWN, 4, 4, "no quorum"),
                "c": AgedCell(State.OPTIMAL, 4, 4, ""),
            },
        ),
        Lun(LUN1, "db", State.OPTIMAL, nodes={"a": AgedCell(State.OPTIMAL, 4, 4, "")}),
    ],
    [
        NodeRow("a", True, "running", apply=Applied(1, "12ab"), versions=Versions("1.0", "0.9.4"), age=3),
        NodeRow("b", None, "unknown", maps_known=False),
        NodeRow("c", False, "not-running", apply=Applied(1, None, "it did not start"), maps_known=False, age=500),
    ],
    causes=(
        CauseEntry("switch:A/1", "switch", "down", True, "warning", "Switch 1 of fabric A is down", "", ""),
        CauseEntry("report:c", "report", "down", True, "warning", "c does not report", "", ""),
    ),
)


PORT = {"node": "a", "name": "0x21", "transport": "fc", "fabric": "fabric:A"}
FABRIC = FabricDocument(
    (), (), (), (), (HostPort("host-port:a/0x21", "up", **PORT),),
    (ArrayPort("array-port:0x50", "down", "0x50", "array:x", "fabric:A"),), (),
)  # fmt: skip
ALERT = made_up("switch:A/1", "switch", "warning", "Switch 1 of fabric A is down", "", "")
ROUTES = (RouteEntry("ops", "", only_errors=False), RouteEntry("pager", "", only_errors=True, failing=5))
DISK = GuestDisk("VM 100 (web)", "san/vm-100-disk-0", (LUN1,), "dm-7")
IO = Stat(reads=10, read_bytes=40960, read_ms=250, writes=2, write_bytes=1024, write_ms=8)
LOADS = Totals((LunTotal(LUN1, IO, IO._replace(read_ms=50)),), (DiskTotal(DISK, IO),))


def cluster(document: Document) -> metrics.Cluster:
    reported = {ALERT.id: Alert(ALERT.title, "switch", "warning", 1)}
    return metrics.Cluster(document, FABRIC, (ALERT,), ROUTES, reported, [("VM 100 (web)", "a", "paused")])


def scraped(
    found: Answer = FOUND,
    document: Document | None = DOCUMENT,
    *,
    paths: bool = False,
    store_up: bool = True,
    loads: Totals | None = None,
) -> str:
    generate, _ = metrics._format("application/openmetrics-text")
    more = partial(load_metrics.families, (), loads or Totals())
    return generate(
        metrics.Scrape(found, cluster(document) if document else None, store_up=store_up, paths=paths, more=more)
    ).decode()


def samples(text: str) -> dict[str, dict[tuple[str, ...], float]]:
    """Return all values by the name of the sample and the values of its labels."""
    found: dict[str, dict[tuple[str, ...], float]] = {}
    for family in open_metrics(text):  # type: ignore[no-untyped-call]
        for sample in family.samples:
            labels = tuple(value for _, value in sorted(sample.labels.items()))
            assert labels not in found.setdefault(sample.name, {}), f"twice: {sample}"
            found[sample.name][labels] = sample.value
    return found


def test_the_metrics_equal_the_recorded_ones(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(metrics, "__version__", "1.0")
    assert scraped(paths=True, loads=LOADS) == GOLDEN.read_text()


def test_the_time_of_a_lun_includes_the_wait_that_its_paths_lack() -> None:
    found = samples(scraped(document=None, loads=LOADS))
    assert found["pathfleet_lun_request_seconds_total"] == {("read", LUN1): 0.25, ("write", LUN1): 0.008}
    assert found["pathfleet_lun_path_request_seconds_total"] == {("read", LUN1): 0.05, ("write", LUN1): 0.008}


@pytest.mark.parametrize(("name", "id_"), [("VM 100 (web)", "100"), ("VM 100 (shop)", "100"), ("VM web", "VM web")])
def test_a_guest_has_an_id_that_outlasts_its_name(name: str, id_: str) -> None:
    disk = msgspec.structs.replace(DISK, guest=name, luns=(LUN1, LUN2))
    found = samples(scraped(loads=Totals(disks=(DiskTotal(disk, IO),))))
    assert found["pathfleet_guest_bytes_total"]["read", DISK.name, name, id_, f"{LUN1},{LUN2}"] == 40960


def test_of_two_disks_with_the_same_labels_one_has_series() -> None:
    twin = msgspec.structs.replace(DISK, device="dm-8")
    found = samples(scraped(loads=Totals(disks=(DiskTotal(DISK, IO), DiskTotal(twin, IO)))))
    assert sorted(found["pathfleet_guest_requests_total"].values()) == [2, 10]
    assert found["pathfleet_series_omitted"][("disk-io",)] == 1


def test_unknown_values_have_no_sample() -> None:
    found = samples(scraped(Answer("not-responding", "it hangs", []), None, store_up=False))
    assert found["pathfleet_multipathd_state"][("not-responding",)] == 1
    assert found["pathfleet_multipathd_state"][("running",)] == 0
    assert found["pathfleet_store_up"][()] == 0
    assert not [name for name in found if "device" in name or "lun" in name or "node" in name]


def test_paths_with_unknown_states_are_only_counted() -> None:
    unmanaged = answer(map_(LUN1), facts=Facts(kernel={LUN1: KernelMap(4)}))
    found = samples(scraped(unmanaged, None))
    assert found["pathfleet_multipath_device_paths"][(LUN1,)] == 4
    assert "pathfleet_multipath_device_paths_active" not in found
    assert "pathfleet_multipath_device_paths_failed" not in found


def test_an_unknown_state_of_multipathd_counts_as_unknown() -> None:
    document = Document([], [NodeRow("a", True, "resting")])
    found = samples(scraped(Answer("resting", None, []), document))
    assert found["pathfleet_multipathd_state"][("unknown",)] == 1
    assert found["pathfleet_node_multipathd_state"][("a", "unknown")] == 1


HOSTILE = 'a"b\\c\nd\re\u2028f\x00{},="} 1\n# EOF\ud800' + "x" * 1000


def test_hostile_names_are_valid_labels() -> None:
    row = msgspec.structs.replace(answer(map_("w", group(path("sda")))).maps[0], alias=HOSTILE, vendor=HOSTILE)
    document = Document(
        [Lun(HOSTILE, HOSTILE, State.FAILED)], [NodeRow(HOSTILE, True, HOSTILE, apply=Applied(1, HOSTILE))]
    )
    text = scraped(Answer("maps", None, [row]), document)
    assert text.count("# EOF\n") == 1
    assert max(map(len, text.splitlines())) < 1000
    assert sum(value for value in samples(text)["pathfleet_lun_state"].values()) == 1


@given(st.text())
def test_any_name_is_a_valid_label(name: str) -> None:
    text = scraped(document=Document([Lun(name, name, State.FAILED)], [NodeRow(name, True, name)]))
    assert len(samples(text)["pathfleet_lun_state"]) == len(State)


def test_of_two_luns_with_one_name_the_worse_has_series(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(families, "LABEL_LIMIT", 20)
    document = Document([Lun(LUN2, None, State.FAILED), Lun(LUN1, None, State.OPTIMAL)], [])
    found = samples(scraped(document=document))
    assert found["pathfleet_lun_state"][("", "failed", LUN1[:20])] == 1
    assert found["pathfleet_series_omitted"][("lun",)] == 1
    assert found["pathfleet_luns"][("optimal",)] == 1


def test_the_number_of_series_is_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(metrics, "LIMITS", dict.fromkeys(metrics.LIMITS, 1))
    monkeypatch.setattr(load_metrics, "LIMITS", dict.fromkeys(load_metrics.LIMITS, 1))
    found = samples(scraped())
    assert list(found["pathfleet_multipath_device_paths"]) == [(LUN2,)]
    omitted = found["pathfleet_series_omitted"]
    assert omitted == {
        ("map",): 1,
        ("lun",): 1,
        ("lun-node",): 1,
        ("node",): 2,
        ("cause",): 1,
        ("port",): 1,
        ("alert",): 0,
        ("alert-reported",): 0,
        ("guest-stuck",): 0,
    }


async def test_the_format_is_openmetrics_if_the_client_accepts_it() -> None:
    async with site({"a": Speech({LUN1: ("optimal", 2, 2)})}) as here:
        modern = await here.get("/metrics", accept="application/openmetrics-text;version=1.0.0,text/plain;q=0.5")
        assert modern.headers["content-type"].startswith("application/openmetrics-text; version=1.0.0")
        assert list(open_metrics(modern.text))  # type: ignore[no-untyped-call]
        for accept in ("*/*", "text/plain;version=0.0.4", "application/json"):
            older = await here.get("/metrics", accept=accept)
            assert older.headers["content-type"].startswith("text/plain; version=0.0.4")
            assert list(plain_text(older.text))


async def test_the_default_path_of_prometheus_needs_the_same_token() -> None:
    async with site({"a": Speech({LUN1: ("optimal", 2, 2)})}) as here, here.connected(None) as stranger:
        assert "pathfleet_lun_state" in (await here.get(f"{here.url}/metrics")).text
        assert (await stranger.get(f"{here.url}/metrics")).status_code == 401


async def test_the_query_selects_the_cluster_and_single_paths() -> None:
    async with site({"a": Speech({LUN1: ("optimal", 2, 2)})}, found=FOUND) as here:
        whole = (await here.get("/metrics")).text
        assert "pathfleet_lun_state" in whole
        assert "pathfleet_multipath_path_state" not in whole
        own = (await here.get("/metrics?cluster=0&paths=1")).text
        assert "pathfleet_lun_state" not in own
        assert "pathfleet_multipath_path_state" in own


async def test_an_invalid_node_does_not_affect_other_metrics() -> None:
    async with site({"a": Speech({LUN1: ("optimal", 2, 2)}), "b": Speech()}) as here:
        here.memory.values["b"] = {"multipath": b"\xff", "pathfleet": b"[]", "multipath-apply": b"{"}
        here.memory.values["a"]["multipath-apply"] = b'{"digest":"x","error":null,"time":1}'
        here.memory.stir()
        text = (await here.get("/metrics", accept="application/openmetrics-text")).text
        found = samples(text)
        assert found["pathfleet_node_online"] == {("a",): 1, ("b",): 1}
        assert found["pathfleet_lun_state"][("", "optimal", LUN1)] == 1


async def test_a_node_has_its_own_metrics_before_the_store_was_read() -> None:
    async with site() as here:
        here.live.ready = False
        text = (await here.get("/metrics")).text
        assert "pathfleet_store_up 0.0" in text
        assert "pathfleet_multipath_device_paths" in text
        assert "pathfleet_luns" not in text
