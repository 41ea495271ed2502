"""The short answer of `impact`, and the cautions beside it."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers.impact_summary import Summarizer
from pathfleet.core.fabric.impact.answer import Impact, Loss
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.cause_users import UsedDisk
from pathfleet.core.report.fabric import Target
from pathfleet.core.report.users import GROUP, Users
from tests.core.fabric.reports import fc, node
from tests.core.fabric.small_cluster import PORT_A, PORT_B, column, followed, running, unplugged

ON_N1 = (Loss(("n1",), ("lun",)),)
HEALTHY = (column(), column("n2"))
GRAPH = build([node("n1", fc())])
DEAD_PORT = CauseEntry(
    PORT_B, "host-port", "down", True, "warning", "It fails", "", "", nodes=("n1",), luns=("lun",), down="b"
)


def summarized(impact, users=None, **context):
    return Summarizer(impact, GRAPH, Names({}.get, {}), {"n1": users} if users else {}, **context).result()


def refusal(**fields):
    return Impact((PORT_A,), "no", **fields)


@pytest.mark.parametrize(
    ("columns", "parts", "summary"),
    [
        pytest.param(HEALTHY, ["fabric:A"], "Yes. Until it is back, all I/O runs through fabric B.", id="a fabric"),
        pytest.param(
            HEALTHY, [PORT_A], "Yes. Until it is back, all I/O on n1 runs through b (fabric B).", id="a host port"
        ),
        pytest.param(
            HEALTHY,
            [PORT_A, "host-port:n2/a"],
            "Yes. Until they are back, all I/O runs through n1 b (fabric B) and n2 b (fabric B)."
            " One more failure can stop I/O on n1 and n2.",
            id="two host ports",
        ),
        pytest.param(
            HEALTHY,
            ["connection:n1/a>array-a1"],
            "Yes. Until it is back, LUN lun will have fewer paths.",
            id="a connection",
        ),
        pytest.param(HEALTHY, ["n1"], "Yes. No other node loses a path.", id="a node"),
        pytest.param(
            HEALTHY,
            ["n2", "connection:n1/a>array-a1"],
            "Yes. No LUN on another node loses its last path.",
            id="a node and a connection",
        ),
        pytest.param(
            [column(users=running("VM 1"))],
            ["n1"],
            "Yes, but first move or stop VM 1. No other node loses a path.",
            id="a node with a guest",
        ),
        pytest.param([column(luns={"lun": "--uu"})], [PORT_A], "Yes. No LUN loses a path.", id="an unused port"),
        pytest.param(
            [unplugged()],
            [PORT_A],
            "Yes. None of its paths works. One more failure can stop I/O on n1.",
            id="a dead port",
        ),
        pytest.param(
            [column(luns={"lun": "dd"}, pairs=fc("down")[:2])],
            ["n1"],
            "Yes. None of its paths works, but n1 still runs.",
            id="a node without paths",
        ),
        pytest.param(
            [unplugged(), column("n2")],
            [PORT_B],
            "No. n1 would lose LUN lun. Repair n1 a (fabric A) first.",
            id="the spare is dead",
        ),
        pytest.param(
            [column(), column("n2", online=False)],
            ["fabric:A"],
            "Cannot tell: n2 does not report.",
            id="a silent node",
        ),
    ],
)
def test_the_summary_says_how_io_goes_on(columns, parts, summary):
    assert followed(*columns).impact(parts).summary == summary


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        pytest.param({"standby": ON_N1}, "n1 would keep only standby paths to LUN lun.", id="standby"),
        pytest.param({"unsteady": ON_N1}, "n1 would keep only flapping or faulty paths to LUN lun.", id="unreliable"),
        pytest.param({"pathless": ON_N1}, "n1 already has no path to LUN lun.", id="no path already"),
        pytest.param(
            {"lost": (*ON_N1, Loss(("n1", "n2"), ("other",)))},
            "n1 and n2 would lose 2 LUNs in total.",
            id="different LUNs",
        ),
        pytest.param({"disks": (UsedDisk("n1", "sdb"),)}, "Without a map, ", id="a disk"),
        pytest.param(
            {"lost": ON_N1, "returning": True},
            "n1 would lose LUN lun. Other paths are returning",
            id="returning paths",
        ),
        pytest.param({"reason": "it is in use"}, "It is in use.", id="only a reason"),
    ],
)
def test_a_refusal_names_the_harm_once(fields, text):
    impact = summarized(refusal(**fields))
    assert impact.summary.startswith(f"No. {text}")
    assert not impact.cautions


def test_a_volume_group_is_named_only_without_other_users():
    group = running("vg0", kind=GROUP)
    both = Users(users=group.users + running("VM 1").users)
    assert "vg0" in summarized(refusal(lost=ON_N1), group).summary
    impact = summarized(refusal(lost=ON_N1, leaving=ON_N1), both, unknown_nodes=["n1"])
    assert impact.summary == "No. As last reported, n1 would lose LUN lun, used by VM 1."
    assert impact.cautions == ("First move or stop VM 1.",)


@pytest.mark.parametrize(
    ("change", "step", "is_caution"),
    [
        pytest.param({}, " Repair n1 b (fabric B) first.", False, id="the same LUN"),
        pytest.param({"luns": (), "down": None}, " Repair this first: It fails.", False, id="unknown LUNs"),
        pytest.param({"luns": ("other",)}, "", True, id="another LUN"),
        pytest.param({"nodes": ("n2",)}, "", True, id="another node"),
        pytest.param({"maintenance": 1}, "", False, id="planned"),
    ],
)
def test_only_a_repair_that_allows_the_work_is_in_the_summary(change, step, is_caution):
    impact = summarized(refusal(lost=ON_N1), causes_to_repair=[replace(DEAD_PORT, **change)])
    assert impact.summary == f"No. n1 would lose LUN lun.{step}"
    assert bool(impact.cautions) == is_caution


def test_only_the_window_on_the_spare_must_be_finished():
    impact = followed(*HEALTHY, work_on=[PORT_A, "host-port:n2/a"]).impact([PORT_B])
    assert impact.summary == "No. n1 would lose LUN lun. Finish the maintenance of n1 a (fabric A) first."


@pytest.mark.parametrize(
    ("pause", "cautions"),
    [
        (29, ()),
        (30, ("I/O pauses for up to about 30 s.",)),
    ],
)
def test_a_pause_that_guests_notice_is_a_caution(pause, cautions):
    assert summarized(Impact((PORT_A,), "yes", pause=pause)).cautions == cautions


def test_a_lost_store_comes_before_other_doubts():
    impact = summarized(Impact((PORT_A,), "cannot-tell"), store_failure="no store", unknown_node_reasons=["n2 is off"])
    assert (impact.summary, impact.cautions) == ("Cannot tell: no store.", ("Unknown: n2 is off.",))


def test_possible_guests_of_a_silent_node_are_named_once():
    impact = followed(column(online=False), forgotten={"n9": False}).impact(["n1"])
    assert impact.summary.startswith("Yes, but n1 does not report, so guests may run there.")
    assert impact.cautions == ("n9 is forgotten, so its paths and guests are not seen.",)


@pytest.mark.parametrize(
    ("is_online", "is_safe"),
    [
        (True, False),
        (None, False),
        (False, True),
    ],
)
def test_a_forgotten_node_may_need_a_fabric_unless_it_is_off(is_online, is_safe):
    assert followed(*HEALTHY, forgotten={"n9": is_online}).impact(["fabric:A"]).is_safe == is_safe


def test_a_fabric_with_a_second_switch_still_carries_io():
    second_switch = (replace(fc()[0][0], name="a2", switch=2), Target("array-a3", "array", 1, 2))
    third_switch = (replace(fc()[0][0], name="a3", switch=3), Target("array-a4", "array", 2, 3))
    fabric = followed(column(luns={"lun": "uuuuuu"}, pairs=[*fc(), second_switch, third_switch]))
    assert "through the rest of fabric A and fabric B." in fabric.impact(["switch:A/1"]).summary
