"""Which other nodes can take a guest."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers.destinations import Candidates, destinations, remedy, sentences
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.state.nodes import Nodes
from pathfleet.core.maps.health import Flag
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.cause_users import Destinations
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.examination import Examination, LocalMatch, mark
from pathfleet.core.report.notes import NO_NOTES, Notes
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.use.guests.located import Located
from tests.core.fabric.reports import NOW, fc
from tests.core.fabric.small_cluster import HAD_LUN, by_name, column

VM = Located("VM 1", "n1", "running", frozenset(["lun"]))
ON_DEMAND = Notes(on_demand=("cluster",))
OTHER_LUN = {"other": "uuuu"}
MISLED = Examination(1, (LocalMatch("path-of-another-lun", "error", "lun", "lun", ""),))


def flagged(flag):
    return {"lun": MapDetail(flags=(flag,))}


def moves(target, guest=VM, *, origin=None, stored=NO_NOTES, without=(), expected=None):
    """Return the destinations of a guest on n1. `target` has the options of n2."""
    columns = by_name(origin or column(), column("n2", **target))
    graph = build(Nodes().updated(columns, NOW).reported_connections.values(), stored)
    return destinations([guest], Candidates(columns, graph, expected or {}), [graph.parts[part] for part in without])


def reason_against(target, guest=VM, **options):
    (move,) = moves(target, guest, **options)
    return move.reasons.get("n2")


@pytest.mark.parametrize(
    ("target", "answer", "reason"),
    [
        pytest.param({}, "able", None, id="healthy"),
        pytest.param({"luns": {"lun": "uddd"}}, "able", "last-path", id="one path left"),
        pytest.param({"luns": {"lun": "usdd"}}, "able", "fewer-paths", id="a standby spare"),
        pytest.param({"luns": {"lun": "uudd"}}, "able", "fewer-paths", id="half of the paths"),
        pytest.param({"luns": {"lun": "dddd"}}, "unable", "no-path", id="all paths failed"),
        pytest.param({"luns": OTHER_LUN}, "unable", "no-map", id="not mapped"),
        pytest.param({"details": flagged(Flag.SUSPENDED)}, "unable", "stalled", id="suspended"),
        pytest.param({"reported": {"waiting": mark("lun")}}, "unable", "stalled", id="I/O waits"),
        pytest.param({"examination": MISLED}, "unable", "other-lun", id="a path to another LUN"),
        pytest.param({"details": flagged(Flag.READ_ONLY)}, "unable", "read-only", id="read-only"),
        pytest.param({"online": False}, "unknown", "no-report", id="offline"),
        pytest.param({"online": False, "luns": OTHER_LUN}, "unknown", "no-report", id="offline and not mapped"),
        pytest.param(
            {"report": Report({"lun": MapReport("new", 4, 4)}, NOW)}, "unknown", "no-report", id="an unknown state"
        ),
        pytest.param({"fabric": None}, "able", None, id="no ports"),
        pytest.param({"fabric": None, "luns": {"lun": "uddd"}}, "able", "last-path", id="no ports and one path"),
        pytest.param(
            {"fabric": None, "details": flagged(Flag.STANDBY_ONLY)}, "unknown", "standby", id="no ports and standby"
        ),
    ],
)
def test_a_node_needs_a_working_map(target, answer, reason):
    (move,) = moves(target)
    assert move.able + move.unable + move.unknown == getattr(move, answer) == ("n2",)
    assert move.reasons.get("n2") == reason


def test_a_guest_with_a_read_only_lun_needs_no_writable_one():
    read_only = {"details": flagged(Flag.READ_ONLY)}
    assert reason_against(read_only, origin=column(**read_only)) is None


def test_a_wrong_path_of_an_unused_lun_is_no_obstacle():
    guest = replace(VM, luns=frozenset(OTHER_LUN))
    assert reason_against({"luns": OTHER_LUN, "examination": MISLED}, guest) is None


@pytest.mark.parametrize(
    ("target", "reason"),
    [
        pytest.param({"details": {"lun": MapDetail(name="data")}}, None, id="the same name"),
        pytest.param({}, "other-name", id="another name"),
        pytest.param({"online": False}, "no-report", id="another name in an old report"),
        pytest.param({"luns": OTHER_LUN}, None, id="attached on demand"),
    ],
)
def test_a_map_that_is_opened_by_name_needs_that_name(target, reason):
    assert reason_against(target, replace(VM, map_names={"lun": "data"}), stored=ON_DEMAND) == reason


@pytest.mark.parametrize(
    ("target", "guest", "reason"),
    [
        pytest.param({}, VM, None, id="connected"),
        pytest.param({"luns": {"other": "u"}, "pairs": fc()[:1]}, VM, "last-path", id="one session"),
        pytest.param({"luns": {"other": "d"}, "pairs": fc("down")[:1]}, VM, "no-array", id="no link"),
        pytest.param({"pairs": fc(array="second")}, VM, "no-session", id="another array"),
        pytest.param({"had": HAD_LUN}, VM, "no-map", id="the map was lost"),
        pytest.param({}, replace(VM, fixed=VM.luns), "no-map", id="named in the configuration"),
    ],
)
def test_a_lun_on_demand_needs_only_its_array(target, guest, reason):
    assert reason_against({"luns": OTHER_LUN} | target, guest, stored=ON_DEMAND) == reason


@pytest.mark.parametrize(
    ("target", "without", "reason"),
    [
        pytest.param({}, ["fabric:A"], None, id="one fabric"),
        pytest.param({}, ["fabric:A", "fabric:B"], "no-path", id="both fabrics"),
        pytest.param({"fabric": None}, ["fabric:A"], "no-ports", id="unknown ports"),
        pytest.param({"reported": {"time": NOW - 1000}}, ["fabric:A"], "no-ports", id="stale ports"),
        pytest.param({"fabric": None}, ["node:n1"], None, id="work on a node takes no ports"),
    ],
)
def test_paths_through_parts_that_are_taken_out_do_not_count(target, without, reason):
    assert reason_against(target, without=without) == reason


@pytest.mark.parametrize("target", [{}, {"luns": OTHER_LUN}], ids=["mapped", "not mapped"])
def test_without_a_configuration_the_storage_on_a_lun_limits_the_nodes(target):
    expected = {"lun": Expected(frozenset(["n1"]), ("prod",))}
    assert reason_against(target, stored=ON_DEMAND, expected=expected) == "no-storage"


def test_a_guest_without_known_luns_is_listed_only_if_it_may_have_some():
    assert moves({}, replace(VM, luns=frozenset())) == ()
    assert reason_against({}, replace(VM, luns=frozenset(), is_partial=True)) == "luns-unknown"


def entry(guest="VM 1", state="running", able=(), unable=(), unknown=()):
    reasons = dict.fromkeys(unable, "no-map") | dict.fromkeys(unknown, "no-report")
    return Destinations(guest, "n1", state, able, unable, unknown, reasons)


@pytest.mark.parametrize(
    ("guest", "answer"),
    [
        pytest.param(entry(able=("n2",)), "n2", id="a way out"),
        pytest.param(entry(unable=("n2",)), "none; not n2 (no map)", id="none"),
        pytest.param(entry(unknown=("n2",)), "none known; cannot tell for n2 (no current report)", id="unknown"),
    ],
)
def test_the_remedy_names_the_nodes_and_warns_before_a_second_start(guest, answer):
    first, limit, *warning = remedy([guest])
    assert first == f"Migration targets for VM 1: {answer}."
    assert "only multipath" in limit
    assert bool(warning) == bool(guest.able)


def test_running_guests_come_first_and_long_lists_are_shortened():
    assert not list(sentences([entry()]))
    first, _ = sentences([entry("VM 2", "stopped", ("n2",)), entry(able=("n2",))])
    assert first == "Migration targets for VM 1 and stopped VM 2: n2."
    assert list(sentences(entry(able=(f"n{number}",)) for number in range(8)))[6] == "2 further guests not listed."
