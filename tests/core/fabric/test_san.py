"""The SAN followed with the matrix: what nodes publish late, wrongly or not at all."""

from __future__ import annotations

import msgspec
import pytest

from pathfleet.core.fabric.impact_text import worded
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.state.inputs import SanInputs
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix import column
from pathfleet.core.report import node, report
from pathfleet.core.report.fabric import KEY
from pathfleet.errors import NotFound
from tests.core.fabric.published import HOSTS, NOW, PORT, SWITCH, columns, values
from tests.core.fabric.san import topology


def titles(fabric: Fabric) -> list[str]:
    return [cause.title for cause in fabric.causes(NOW).causes]


def test_the_begin_and_the_end_of_a_cause_are_returned_once() -> None:
    fabric = Fabric()
    assert fabric.follow(columns(values()), NOW) == ((), ())
    assert fabric.follow(columns(values([SWITCH])), NOW + 1) == (("Switch 1 of fabric A is down",), ())
    assert fabric.follow(columns(values([SWITCH])), NOW + 2) == ((), ())
    assert fabric.follow(columns(values()), NOW + 3) == ((), ("Switch 1 of fabric A is down",))


def test_a_report_of_other_luns_than_the_connections_leaves_the_last_pair() -> None:
    fabric = Fabric()
    fabric.follow(columns(values([SWITCH])), NOW)
    torn = values()
    for each in torn.values():
        each[report.KEY] = report.plain({}, NOW)
    fabric.follow(columns(torn), NOW)
    assert fabric.impact(["switch:A/1"]).answer == "cannot-tell"
    assert titles(fabric) == ["Switch 1 of fabric A is down"]


@pytest.mark.parametrize("garbage", [b"", b"garbage", b'{"time":1e99}', b'{"time":1,"nexuses":[[0,0,"up"]]}'])
def test_garbage_of_one_node_costs_its_own_connections_only(garbage: bytes) -> None:
    published = values([SWITCH])
    published["pve1"][KEY] = garbage
    fabric = Fabric()
    fabric.follow(columns(published), NOW)
    assert titles(fabric) == ["Switch 1 of fabric A is down"]
    assert fabric.causes(NOW).unknown == ("pve1",)


@pytest.mark.parametrize("how", ["offline", "old"])
def test_a_node_that_does_not_report_is_a_cause_itself_and_no_witness(how: str) -> None:
    published = values([PORT])
    if how == "old":
        published["pve1"] = values([PORT], NOW - 1000)["pve1"]
    fabric = Fabric()
    fabric.follow(columns(published, *(["pve1"] if how == "offline" else [])), NOW)
    assert titles(fabric) == ["pve1 does not report"]
    assert [fabric.impact([part]).answer for part in ("switch:A/1", "switch:B/2")] == ["cannot-tell", "no"]


def test_stale_connections_beside_a_current_report_prove_nothing() -> None:
    published, fabric = values(), Fabric()
    published["pve1"][KEY] = values(now=NOW - 1000)["pve1"][KEY]
    fabric.follow(columns(published), NOW)
    assert (fabric.impact(["fabric:A"]).answer, fabric.unknown) == ("cannot-tell", ("pve1",))


def test_an_answer_says_that_the_stored_letters_cannot_be_read() -> None:
    fabric = Fabric()
    fabric.note(b"{")
    fabric.follow(columns(values()), NOW)
    assert "other letters" in fabric.impact(["fabric:A"]).limits[-1]


def test_a_node_whose_clock_is_ahead_is_not_said_to_be_silent() -> None:
    published = values()
    published["pve1"] = values(now=NOW + 1000)["pve1"]
    fabric = Fabric()
    fabric.follow(columns(published), NOW)
    (cause,) = fabric.causes(NOW).causes
    assert (cause.title, "timedatectl" in cause.remedy) == ("The clock of pve1 differs", True)


@pytest.mark.parametrize(
    ("daemon", "title"),
    [
        (Daemon.NOT_RUNNING, "multipathd does not run on pve1"),
        (Daemon.NOT_RESPONDING, "multipathd does not respond on pve1"),
        (Daemon.NOT_INSTALLED, "multipathd is not installed on pve1"),
    ],
)
def test_a_node_that_reports_a_stopped_multipathd_is_named_with_it(daemon: Daemon, title: str) -> None:
    published = values()
    info = node.NodeInfo(daemon, NOW, node.Versions("1", None))
    published["pve1"][node.KEY] = msgspec.json.encode({"time": NOW, **node.content(info)})
    fabric = Fabric()
    fabric.follow(columns(published), NOW)
    assert titles(fabric) == [title]
    found = fabric.impact(["switch:B/2"])
    assert (found.answer, found.reason) == ("cannot-tell", title)
    assert f"unknown: {title}" in [each.text for each in worded(found, fabric, NOW).sentences]
    fabric.follow(columns(published, "pve2", "pve3"), NOW)
    assert fabric.impact(["switch:B/2"]).reason == f"{title}; pve2 and pve3 do not report"


def test_while_the_store_fails_it_is_the_only_new_cause_and_no_other_one_settles() -> None:
    fabric = Fabric()
    fabric.follow(columns(values()), NOW)
    fabric.follow(columns(values([PORT])), NOW + 1)
    fabric.follow(columns(values([PORT])), NOW + 2, SanInputs(is_store_lost=True))
    assert [cause.settled for cause in fabric.causes(NOW + 60).causes] == [False]
    lost = {host: column.judge(host, None, each.published, NOW) for host, each in columns(values()).items()}
    fabric.follow(lost, NOW + 20, SanInputs(is_store_lost=True))
    assert titles(fabric) == ["The cluster store is not available"]
    port = next(part for part in fabric.parts if part.startswith("host-port:"))
    assert [fabric.successor(each) for each in ("store", port, f"unsteady:{port}")] == [None, port, f"unsteady:{port}"]
    fabric.follow(lost, NOW + 30)
    assert (titles(fabric), fabric.causes(NOW).unknown) == ([], HOSTS)


def test_an_array_keeps_its_name_while_no_node_reports_it() -> None:
    fabric, published = Fabric(), values()
    arrays = {lun.wwid[:8]: "EXAMPLE ARRAY" for lun in topology("demo").luns}
    info = node.NodeInfo("running", NOW, node.Versions("1", None), arrays=arrays)
    published["pve1"][node.KEY] = msgspec.json.encode({"time": NOW, **node.content(info)})
    for offline in ((), HOSTS):
        fabric.follow(columns(published, *offline), NOW)
        assert [each.name for each in fabric.document().arrays] == ["EXAMPLE ARRAY"]


def test_a_part_is_found_by_its_id_and_a_port_by_its_name() -> None:
    fabric = Fabric()
    fabric.follow(columns(values()), NOW)
    port = next(part for part in fabric.parts.values() if part.kind == "array-port")
    assert fabric.impact([port.id]) == fabric.impact([port.name])
    with pytest.raises(NotFound, match="no component 'nothing'"):
        fabric.impact(["nothing"])
