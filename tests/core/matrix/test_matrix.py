from __future__ import annotations

import itertools
from collections.abc import Iterable, Mapping

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.matrix import column
from pathfleet.core.matrix.change import CellChange, Change, LunChange, Matrix, NodeChange
from pathfleet.core.matrix.column import Column, Published, WrongClock
from pathfleet.core.matrix.expectation import Expectations, Expected
from pathfleet.core.matrix.heads import node_head
from pathfleet.core.matrix.matrix import WORST_FIRST, AgedCell, Document, Lun, NodeHead, State, is_calm
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.node import PublishedNodeInfo, Versions
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.wire import wire
from tests.core.matrix.columns import DEGRADED, FAILED, NOW, OPTIMAL, matrix, node, rows
from tests.core.matrix.reports import DISKS, MAP, NVME, agent, cabled, host, pve

VG1 = Expected(None, ("vg1",))


def info(
    daemon: str, reason: str | None = None, *, age: int = 0, arrays: Mapping[str, str] | None = None
) -> PublishedNodeInfo:
    versions = Versions("0.1.0", "0.9.4")
    return PublishedNodeInfo(daemon, 0, versions, reason, arrays=dict(arrays or {}), time=NOW - age)


def named(name: str) -> MapDetail:
    return MapDetail(name=name)


class TestACell:
    @pytest.mark.parametrize(("map_", "reason"), [
        (OPTIMAL, "4 of 4 paths usable"),
        (DEGRADED, "2 of 4 paths usable"),
        (FAILED, "0 of 4 paths usable"),
        (MapReport("failed", 0, 0), "no paths"),
    ])  # fmt: skip
    def test_is_as_reported(self, map_: MapReport, reason: str) -> None:
        cell = rows(node("n1", {"w": map_}, age=7))["w"].nodes["n1"]
        assert (cell.state, cell.paths_active, cell.paths_total) == (map_.state, map_.paths_active, map_.paths_total)
        assert (cell.reason, cell.flags, cell.age) == (reason, (), 7)

    def test_has_its_flags_and_their_meaning(self) -> None:
        detail = MapDetail(("single-domain", "novel"))
        cell = rows(node("n1", {"w": MapReport("degraded", 1, 4)}, details={"w": detail}))["w"].nodes["n1"]
        assert cell.reason == (
            "1 of 4 paths usable; all usable paths share one port, a single point of failure; novel"
        )
        assert cell.flags == ("single-domain", "novel")

    def test_has_a_limited_length(self) -> None:
        detail = MapDetail(("f" * 999,) * 999)
        cell = rows(node("n1", {"w": MapReport("failed", 0, 999)}, details={"w": detail}))["w"].nodes["n1"]
        assert len(msgspec.json.encode(cell)) < 3000

    @pytest.mark.parametrize(("column_", "doubt"), [
        (node("n1", {"w": OPTIMAL}, online=False), "the node is offline, or its agent does not run"),
        (node("n1", {"w": OPTIMAL}, online=None), "no quorum"),
        (node("n1", {"w": OPTIMAL}, age=181), "stale: the last report"),
        (node("n1", {"w": OPTIMAL}, age=-181), "clock is more than 180 s ahead"),
        (column.judge("n1", True, Published(Report({"w": OPTIMAL}, NOW), trouble="malformed"), NOW), "malformed"),
        (column.judge("n1", True, Published(Report({"w": OPTIMAL}, NOW), info=info("not-responding", "a hang")), NOW),
         "multipathd is not responding: a hang"),
    ], ids=["offline", "no quorum", "stale", "clock ahead", "malformed", "cannot tell"])  # fmt: skip
    def test_is_unknown_with_the_reason_and_the_last_report(self, column_: Column, doubt: str) -> None:
        cell = rows(column_)["w"].nodes["n1"]
        assert (cell.state, cell.paths_active, cell.paths_total, cell.flags) == (State.UNKNOWN, 4, 4, ())
        assert doubt in cell.reason
        assert cell.reason.endswith("; last reported: optimal 4/4")

    @pytest.mark.parametrize("word", ["missing", "superb", "", "x" * 30_000])
    def test_is_unknown_for_an_unknown_state(self, word: str) -> None:
        cell = rows(node("n1", {"w": MapReport(word, 4, 4)}))["w"].nodes["n1"]
        assert cell.state is State.UNKNOWN
        assert "of another release" in cell.reason
        assert len(cell.reason) < 200

    def test_is_unknown_if_the_node_reports_that(self) -> None:
        assert "only root" in rows(node("n1", {"w": MapReport("unknown", 0, 0)}))["w"].nodes["n1"].reason

    def test_is_absent_if_the_lun_is_neither_reported_nor_expected(self) -> None:
        found = rows(node("n1", {"w": OPTIMAL}), node("n2", {"v": OPTIMAL}), node("n3"))
        assert {wwid: [*lun.nodes] for wwid, lun in found.items()} == {"w": ["n1"], "v": ["n2"]}
        assert found["w"].cluster_state is State.OPTIMAL


class TestAnExpectedLun:
    @pytest.mark.parametrize(("column_", "reason"), [
        (node("n1", {"v": OPTIMAL}), "expected by storage vg1, but the node has no map of it"),
        (node("n1", {}), "expected by storage vg1, but the node has no maps"),
        (column.judge("n1", True, Published(info=info("running")), NOW),
         "expected by storage vg1, but the node has no maps"),
        (column.judge("n1", True, Published(info=info("not-installed")), NOW),
         "expected by storage vg1, but multipathd is not installed on this node"),
    ])  # fmt: skip
    def test_is_missing_on_a_node_without_its_map(self, column_: Column, reason: str) -> None:
        lun = rows(column_, expected={"w": VG1})["w"]
        cell = lun.nodes["n1"]
        assert (cell.state, cell.paths_active, cell.paths_total) == (State.MISSING, None, None)
        assert cell.reason == reason
        assert (lun.cluster_state, lun.storages) == (State.MISSING, ("vg1",))

    @pytest.mark.parametrize("column_", [
        node("n1", online=False), node("n1", {"v": OPTIMAL}, online=None), node("n1", {"v": OPTIMAL}, age=181),
        column.judge("n1", True, Published(trouble="it is malformed"), NOW),
        column.judge("n1", True, Published(info=info("running", age=181)), NOW),
        column.judge("n1", True, Published(info=info("not-responding")), NOW),
        column.judge("n1", True, Published(info=info("not-running")), NOW),
        node("n1"),
    ], ids=["offline", "no quorum", "stale", "malformed", "silent", "hangs", "stopped", "no values"])  # fmt: skip
    def test_is_unknown_on_a_node_in_doubt(self, column_: Column) -> None:
        cell = rows(column_, expected={"w": VG1})["w"].nodes["n1"]
        assert cell.state is State.UNKNOWN
        assert cell.reason == f"{column_.doubt}; expected by storage vg1"

    def test_has_its_reported_state(self) -> None:
        assert rows(node("n1", {"w": DEGRADED}), expected={"w": VG1})["w"].nodes["n1"].state is State.DEGRADED

    def test_is_absent_on_other_nodes(self) -> None:
        found = rows(node("n1", {}), node("n2", {}), expected={"w": Expected(frozenset({"n2"}), ("vg1",))})
        assert [*found["w"].nodes] == ["n2"]

    def test_outside_of_the_cluster_is_unknown_with_a_warning(self) -> None:
        lun = rows(node("n1"), expected={"w": Expected(frozenset({"n9"}), ("vg1",))})["w"]
        assert (lun.cluster_state, lun.nodes) == (State.UNKNOWN, {})
        assert lun.warnings == ("expected on n9, which is not in the cluster",)

    def test_without_a_node_has_no_row(self) -> None:
        assert rows(node("n1"), expected={"w": Expected(frozenset(), ("vg1",))}) == {}


def lost(*, daemon: str = "running", maps: Mapping[str, MapReport] | None = None, since: int = NOW - 99) -> Column:
    """A node that had LUN w and reports `maps` now."""
    had = MapReport("failed", 0, 4, 5, "fc", since, "vm1", "NETAPP LUN")
    it = Published(None if maps is None else Report(dict(maps), NOW), Report({"w": had}, NOW), info=info(daemon))
    return column.judge("n1", True, it, NOW)


class TestALunThatANodeHad:
    @pytest.mark.parametrize("maps", [None, {}, {"v": OPTIMAL}])
    def test_is_missing_there_since_a_known_time(self, maps: dict[str, MapReport] | None) -> None:
        lun = rows(lost(maps=maps), node("n2", {"w": OPTIMAL}))["w"]
        cell = lun.nodes["n1"]
        assert (cell.state, cell.paths_total, cell.since) == (State.MISSING, None, NOW - 99)
        assert cell.reason == "the node lost all paths and the map"
        assert lun.cluster_state is State.MISSING

    def test_has_the_files_that_expect_it(self) -> None:
        expected = {"w": Expected(None, ("vg1",), frozenset({"n1"}))}
        assert rows(lost(), expected=expected)["w"].nodes["n1"].reason == (
            "the node lost all paths and the map; expected by storage vg1 and `nodes` in multipath.cfg"
        )

    @pytest.mark.parametrize("daemon", ["not-running", "not-installed", "not-responding"])
    def test_is_unknown_while_multipathd_is_not_responding(self, daemon: str) -> None:
        lun = rows(lost(daemon=daemon), node("n2", {"w": OPTIMAL}))["w"]
        assert (lun.nodes["n1"].state, lun.cluster_state) == (State.UNKNOWN, State.UNKNOWN)
        assert lun.nodes["n1"].reason.endswith("; last reported: failed 0/4")

    def test_has_its_reported_state_after_it_is_back(self) -> None:
        cell = rows(lost(maps={"w": DEGRADED}))["w"].nodes["n1"]
        assert (cell.state, cell.since) == (State.DEGRADED, None)

    def test_keeps_its_last_facts_if_no_node_has_it(self) -> None:
        lun = rows(lost())["w"]
        assert (lun.size, lun.alias, lun.transport, lun.array) == (5, "vm1", "fc", "NETAPP LUN")

    def test_is_named_by_the_nodes_that_have_it(self) -> None:
        lun = rows(lost(), node("n2", {"w": OPTIMAL}, details={"w": named("vm2")}))["w"]
        assert (lun.alias, lun.warnings) == ("vm2", ())


class TestTheConfigurationOfALun:
    def test_expects_it_on_the_nodes_that_it_names(self) -> None:
        expected = {"w": Expected(named=frozenset({"n1", "n2"}))}
        lun = rows(node("n1", {}), node("n2", {"w": OPTIMAL}), node("n3", {}), expected=expected)["w"]
        assert {name: cell.state for name, cell in lun.nodes.items()} == {"n1": "missing", "n2": "optimal"}
        assert lun.nodes["n1"].reason == (
            "expected by `nodes` in multipath.cfg, but the node has no maps"
        )  # fmt: skip

    @pytest.mark.parametrize(("paths", "accepted", "flags"), [
        (4, (), ()), (8, (), ("below-expected",)), (4, ("below-expected",), ()),
        (None, ("below-expected",), ("below-expected",)),
    ])  # fmt: skip
    def test_replaces_the_paths_that_a_node_expects(
        self, paths: int | None, accepted: tuple[str, ...], flags: tuple[str, ...]
    ) -> None:
        seen = node("n1", {"w": OPTIMAL}, details={"w": MapDetail(flags=accepted)})
        assert rows(seen, expected={"w": Expected(paths=paths)})["w"].nodes["n1"].flags == flags

    def test_with_only_its_paths_expects_it_nowhere(self) -> None:
        assert rows(node("n1", {}), expected={"w": Expected(paths=4)}) == {}


class TestANodeWithoutACellOfALun:
    @pytest.mark.parametrize(("column_", "known"), [
        (node("n1", {}), True), (column.judge("n1", True, Published(info=info("running")), NOW), True),
        (column.judge("n1", True, Published(info=info("not-installed")), NOW), True),
        (column.judge("n1", True, Published(info=info("not-running")), NOW), False),
        (node("n1", {}, online=False), False), (node("n1", {}, age=181), False), (node("n1"), False),
        (column.judge("n1", True, Published(trouble="malformed"), NOW), False),
    ])  # fmt: skip
    def test_has_it_not_mapped_only_if_its_maps_are_known(self, column_: Column, known: bool) -> None:
        document = matrix([column_, node("n2", {"w": OPTIMAL})], {}, NOW)
        assert [row.maps_known for row in document.nodes] == [known, True]
        assert [lun.cluster_state for lun in document.luns] == [State.OPTIMAL]


class TestARow:
    @pytest.mark.parametrize(("one", "other"), list(itertools.combinations(WORST_FIRST, 2)))
    def test_has_the_state_of_its_worst_cell(self, one: State, other: State) -> None:
        made = {
            State.FAILED: {"w": FAILED}, State.MISSING: {"v": OPTIMAL}, State.DEGRADED: {"w": DEGRADED},
            State.UNKNOWN: {"w": MapReport("?", 1, 1)}, State.OPTIMAL: {"w": OPTIMAL},
        }  # fmt: skip
        columns = [node("n1", made[other]), node("n2", made[one]), node("n3", made[other])]
        lun = rows(*columns, expected={"w": VG1})["w"]
        assert [cell.state for cell in lun.nodes.values()] == [other, one, other]
        assert lun.cluster_state is one

    def test_order_is_failed_missing_degraded_unknown_optimal(self) -> None:
        assert [*WORST_FIRST] == ["failed", "missing", "degraded", "unknown", "optimal"]

    def test_is_sorted_by_state_then_by_name(self) -> None:
        maps = {"c": OPTIMAL, "b": OPTIMAL, "z": FAILED, "d": OPTIMAL}
        found = matrix([node("n1", maps, details={"d": named("aa")})], {}, NOW)
        assert [lun.wwid for lun in found.luns] == ["z", "d", "b", "c"]

    def test_takes_size_transport_and_alias_of_most_nodes(self) -> None:
        small, large = MapReport("optimal", 4, 4, 5, "iscsi"), MapReport("optimal", 4, 4, 9, "fc")
        lun = rows(*(node(f"n{i}", {"w": small if i == 1 else large}, details={"w": named("vm1")}) for i in range(3)))[
            "w"
        ]
        assert (lun.size, lun.transport, lun.alias) == (9, "fc", "vm1")

    def test_has_the_array_of_its_wwid_prefix(self) -> None:
        wwid = "3600a098038314c6c6e3f4b6f4c6c5a30"
        told = Published(
            Report({wwid: OPTIMAL, "3624a9370": OPTIMAL}, NOW), info=info("running", arrays={wwid[:8]: "N"})
        )
        found = rows(column.judge("n1", True, told, NOW), node("n2", {wwid: OPTIMAL}))
        assert (found[wwid].array, found["3624a9370"].array) == ("N", None)

    def test_has_a_warning_about_different_sizes(self) -> None:
        sizes = [9] * 6 + [5]
        lun = rows(*(node(f"n{i}", {"w": MapReport("optimal", 4, 4, size)}) for i, size in enumerate(sizes)))["w"]
        assert lun.warnings == (
            "nodes report different sizes: 9 bytes on n0, n1, n2, n3 and 2 more; 5 bytes on n6",
        )  # fmt: skip

    def test_prefers_the_size_of_nodes_without_a_doubt(self) -> None:
        old = node("n1", {"w": MapReport("optimal", 4, 4, 5)}, online=False)
        assert rows(old)["w"].size == 5
        lun = rows(old, node("n2", {"w": MapReport("optimal", 4, 4, 9)}))["w"]
        assert (lun.size, lun.warnings) == (9, ())

    def test_has_a_warning_about_different_names(self) -> None:
        lun = rows(*(node(f"n{i}", {"w": OPTIMAL}, details={"w": named(f"mpath{i % 2}")}) for i in range(3)))["w"]
        assert lun.alias == "mpath0"
        assert lun.warnings == ("nodes use different names: 'mpath0' on n0, n2; 'mpath1' on n1",)

    def test_has_a_warning_about_an_alias_of_two_luns(self) -> None:
        found = rows(
            node("n1", {"w": OPTIMAL}, details={"w": named("mpatha")}),
            node("n2", dict.fromkeys("uvw", OPTIMAL), details={"v": named("mpatha"), "u": named("mpatha")}),
            node("n3", {"boot": OPTIMAL}, details={"boot": named("mpatha")}),
        )
        assert found["boot"].warnings == ()
        assert found["w"].warnings == ("its alias 'mpatha' is also the name of u and 1 more",)
        assert found["u"].warnings == ("its alias 'mpatha' is also the name of v and 1 more",)


class TestANodeRow:
    def test_has_everything_about_the_node(self) -> None:
        it = Published(
            Report({}, NOW - 3), info=info("running"), applied=Applied(NOW - 9, "abc", "refused"), warnings=("!",)
        )
        (row,) = matrix([column.judge("n1", True, it, NOW)], {}, NOW).nodes
        assert (row.node, row.online, row.daemon, row.reason, row.age) == ("n1", True, "no-maps", None, 3)
        assert row.apply is not None
        assert (row.apply.digest, row.apply.error, row.apply.time) == ("abc", "refused", NOW - 9)
        assert (row.versions.multipath_tools, row.warnings) == ("0.9.4", ("!",))

    @pytest.mark.parametrize(("column_", "reason"), [
        (node("n1", online=False), "the node is offline, or its agent does not run"),
        (column.judge("n1", True, Published(info=info("not-running", "no process")), NOW), "no process"),
    ])  # fmt: skip
    def test_has_the_reason_of_a_doubt_or_a_stopped_multipathd(self, column_: Column, reason: str) -> None:
        assert matrix([column_], {}, NOW).nodes[0].reason == reason

    def test_has_a_negative_age_if_its_clock_is_ahead(self) -> None:
        found = matrix([node("b"), node("a", {}, age=-5)], {}, NOW).nodes
        assert [(row.node, row.age) for row in found] == [("a", -5), ("b", None)]


def test_the_document_has_the_documented_names() -> None:
    found = msgspec.to_builtins(matrix([node("n1", {"w": OPTIMAL})], {}, NOW))
    assert {*found} == {"luns", "nodes", "warnings", "causes"}
    assert {*found["luns"][0]} == {
        "wwid", "alias", "name", "cluster-state", "size", "transport", "storages", "warnings", "array",
        "array-label", "nodes",
        "label", "number",
    }  # fmt: skip
    assert {*found["luns"][0]["nodes"]["n1"]} == {
        "state", "paths-active", "paths-total", "age", "reason", "flags", "since"
    }  # fmt: skip
    assert {*found["nodes"][0]} == {
        "unread",
        "node", "online", "daemon", "reason", "age", "apply", "versions", "warnings", "maps-known",
        "by-proxmox", "state", "ha-maintenance",
    }  # fmt: skip


NAMES = ("n1", "n2", "n3")
wwids = st.sampled_from(["u", "v", "w", "x"])
map_reports = st.builds(
    MapReport,
    st.sampled_from(["optimal", "degraded", "failed", "unknown", "?"]),
    st.integers(0, 4),
    st.integers(0, 4),
    st.sampled_from([None, 1, 2]),
    st.sampled_from([None, "fc", "iscsi"]),
    st.sampled_from([None, 5]),
    st.sampled_from([None, "a"]),
)
details = st.builds(
    MapDetail,
    st.sampled_from([(), ("queueing",)]),
    st.sampled_from([None, "a", "b"]),
)
sayings = st.builds(
    Published,
    report=st.none() | st.builds(Report, st.dictionaries(wwids, map_reports), st.integers(NOW - 300, NOW + 300)),
    had=st.none() | st.builds(Report, st.dictionaries(wwids, map_reports), st.just(NOW)),
    trouble=st.sampled_from([None, None, None, "it is malformed"]),
    details=st.dictionaries(wwids, details),
    info=st.none()
    | st.builds(
        info,
        st.sampled_from(["running", "not-running", "not-responding"]),
        age=st.integers(-300, 300),
        arrays=st.dictionaries(wwids, st.sampled_from(["NETAPP LUN", "PURE"])),
    ),
    applied=st.none() | st.builds(Applied, st.integers(0, 9), st.sampled_from([None, "d"])),
)
columns = st.builds(
    column.judge, st.sampled_from(NAMES), st.sampled_from([True, True, False, None]), sayings, st.just(NOW)
)
expecteds = st.builds(
    Expected,
    st.none() | st.frozensets(st.sampled_from([*NAMES, "n9"])),
    st.sampled_from([("vg1",), ("vg1", "vg2")]),
    st.frozensets(st.sampled_from([*NAMES, "n9"])),
    st.sampled_from([None, 1, 5]),
)
expectations = st.dictionaries(wwids, expecteds)
steps = st.one_of(
    columns.map(lambda each: ("place", each)),
    st.sampled_from(NAMES).map(lambda name: ("drop", name)),
    expectations.map(lambda each: ("expect", each)),
    st.lists(columns, min_size=2, max_size=4).map(lambda each: ("place-all", each)),
)


class Listener:
    """A client that only applies changes, like the web UI."""

    def __init__(self) -> None:
        self.cells: dict[tuple[str, str], object] = {}
        self.luns: dict[str, object] = {}
        self.nodes: dict[str, object] = {}

    def hear(self, changes: Iterable[Change]) -> None:
        for change in changes:
            match change:
                case CellChange(wwid, name, cell, before, state):
                    was = self.cells.pop((wwid, name), None)
                    assert (was and was["state"]) == before  # type: ignore[index]
                    if cell:
                        self.cells[wwid, name] = msgspec.to_builtins(cell)
                        assert self.luns[wwid]["cluster-state"] == state  # type: ignore[index]
                case LunChange(wwid, lun):
                    self.luns.pop(wwid, None)
                    self.luns |= {wwid: msgspec.to_builtins(lun)} if lun else {}
                case NodeChange(name, head):
                    self.nodes.pop(name, None)
                    self.nodes |= {name: msgspec.to_builtins(head)} if head else {}

    def check(self, document: Document) -> None:
        """Return whether the applied changes lead to the document, except for ages."""
        shown = msgspec.to_builtins(document)
        cells = {(lun["wwid"], name): cell for lun in shown["luns"] for name, cell in lun.pop("nodes").items()}
        for each in (*cells.values(), *shown["nodes"]):
            del each["age"]
        for head in shown["nodes"]:
            del head["ha-maintenance"]  # the view adds it, without an event
        for head in (*shown["nodes"], *self.nodes.values()):
            if head["apply"]:
                head["apply"].pop("time", None)
        assert self.cells == cells
        assert self.luns == {lun["wwid"]: lun for lun in shown["luns"]}
        assert self.nodes == {head["node"]: head for head in shown["nodes"]}


def taken(live: Matrix, step: tuple[str, object]) -> list[Change]:
    match step:
        case ("place", Column() as each):
            return live.place(each)
        case ("place-all", list() as each):
            return live.place(*each)
        case ("drop", str() as name):
            return live.drop(name)
        case (_, dict() as each):
            return live.expect(each)
    raise AssertionError(step)


class TestKeptUpToDate:
    @given(st.lists(steps, max_size=12))
    def test_it_equals_a_new_matrix_and_its_changes_are_complete(self, history: list[tuple[str, object]]) -> None:
        live, listener = Matrix(), Listener()
        expected: Expectations = {}
        for step in history:
            expected = step[1] if step[0] == "expect" else expected  # type: ignore[assignment]
            listener.hear(taken(live, step))
            whole = matrix(live.columns.values(), expected, NOW)
            assert live.document(NOW) == whole
            assert msgspec.json.encode(live.document(NOW)) == msgspec.json.encode(whole)
            assert {wwid: live.lun(wwid, NOW) for wwid in "uvwx"} == {
                wwid: next((lun for lun in whole.luns if lun.wwid == wwid), None) for wwid in "uvwx"
            }
        listener.check(live.document(NOW))

    @given(st.lists(columns, unique_by=lambda each: each.node), columns, expectations)
    def test_no_node_changes_the_column_of_another_one(
        self, others: list[Column], new: Column, expected: dict[str, Expected]
    ) -> None:
        live = Matrix()
        live.expect(expected)
        live.place(*others)
        changes = live.place(new)
        assert {each.node for each in changes if isinstance(each, CellChange | NodeChange)} <= {new.node}

    @given(st.lists(columns, unique_by=lambda each: each.node), expectations)
    def test_a_row_has_the_state_of_its_worst_cell(self, all_: list[Column], expected: dict[str, Expected]) -> None:
        for lun in matrix(all_, expected, NOW).luns:
            states = [cell.state for cell in lun.nodes.values()] or [State.UNKNOWN]
            assert lun.cluster_state is min(states, key=WORST_FIRST.index)

    def test_a_refresh_changes_nothing(self) -> None:
        live = Matrix()
        values = {
            "multipath": wire.stamp({"maps": {"w": {"state": "optimal", "paths-active": 1, "paths-total": 1}}}, 1)
        }
        before = column.read(values)
        live.place(column.judge("n1", True, before, 1))
        after = column.read({"multipath": values["multipath"].replace(b":1}", b":61}")}, before)
        assert live.place(column.judge("n1", True, after, 61)) == []
        assert live.document(61).nodes[0].age == 0

    def test_a_new_array_changes_the_row(self) -> None:
        live, report = Matrix(), Report({"w": OPTIMAL}, NOW)
        live.place(column.judge("n1", True, Published(report, info=info("running")), NOW))
        (row,) = live.place(
            column.judge("n1", True, Published(report, info=info("running", arrays={"w": "PURE"})), NOW)
        )
        assert isinstance(row, LunChange)
        assert row.lun is not None
        assert row.lun.array == "PURE"

    def test_a_new_time_of_the_configuration_is_no_change(self) -> None:
        live = Matrix()
        assert live.place(Column("n1", True, Published(applied=Applied(1, "d"))))
        assert live.place(Column("n1", True, Published(applied=Applied(61, "d")))) == []
        assert live.place(Column("n1", True, Published(applied=Applied(61, "e"))))

    def test_one_changed_map_is_one_changed_cell_and_its_row(self) -> None:
        live = Matrix()
        live.place(node("n1", {"w": OPTIMAL, "v": OPTIMAL}), node("n2", {"w": OPTIMAL}))
        row, cell = live.place(node("n1", {"w": DEGRADED, "v": OPTIMAL}))
        assert isinstance(row, LunChange)
        assert isinstance(cell, CellChange)
        assert (row.wwid, row.lun and row.lun.cluster_state) == ("w", State.DEGRADED)
        assert (cell.wwid, cell.node, cell.before, cell.cluster_state) == ("w", "n1", State.OPTIMAL, State.DEGRADED)

    def test_equal_cells_of_a_node_are_one_object_in_a_document(self) -> None:
        live = Matrix()
        live.place(node("n1", {f"w{i}": OPTIMAL for i in range(9)}))
        assert len({id(lun.nodes["n1"]) for lun in live.document(NOW).luns}) == 1


FINE = AgedCell(State.OPTIMAL, 4, 4, "")


@pytest.mark.parametrize(
    ("cells", "warnings", "calm"),
    [
        pytest.param({"n1": FINE}, (), True, id="optimal"),
        pytest.param({"n1": FINE, "n2": AgedCell(State.DEGRADED, 2, 4, "")}, (), False, id="degraded on one node"),
        pytest.param({"n1": AgedCell(State.OPTIMAL, 4, 4, "", ("marginal",))}, (), False, id="flag"),
        pytest.param({"n1": FINE}, ("sizes differ",), False, id="warning"),
        pytest.param({}, (), False, id="no nodes"),
    ],
)
def test_a_lun_is_calm_only_if_there_is_nothing_to_say(cells, warnings, calm):
    assert is_calm(Lun("w", None, State.OPTIMAL, warnings=warnings, nodes=cells)) is calm


@pytest.mark.parametrize(
    ("column_", "state"),
    [
        pytest.param(host(report=MAP), "optimal", id="reports its maps"),
        pytest.param(host(had=MAP), "optimal", id="reports a lost map"),
        pytest.param(host(agent("not-running")), "failed", id="multipathd is stopped"),
        pytest.param(host(agent("not-running"), had=DISKS), "failed", id="disks wait for multipathd"),
        pytest.param(host(agent("not-running"), nvme=NVME), "optimal", id="needs no multipathd"),
        pytest.param(host(agent("not-responding")), "unknown", id="multipathd hangs"),
        pytest.param(host(agent("not-running"), online=False), "unknown", id="offline"),
        pytest.param(host(fabric=cabled("", transport="nvme-tcp")), "unknown", id="may hide namespaces"),
        pytest.param(host(None, proxmox=pve(other_maps=1)), "optimal", id="Proxmox VE reports some maps"),
    ],
)
def test_a_node_has_failed_only_if_it_needs_a_multipathd_that_is_stopped(column_, state):
    assert node_head(column_).state == state


@pytest.mark.parametrize(
    ("column_", "reason"),
    [
        pytest.param(host(agent("not-running", reason="masked"), had=DISKS), "masked", id="disks wait for multipathd"),
        pytest.param(host(agent("not-running", reason="masked"), nvme=NVME), None, id="needs no multipathd"),
        pytest.param(
            host(None, proxmox=pve()),
            "Proxmox VE reports this node, because no agent of pathfleet does",
            id="no agent",
        ),
    ],
)
def test_a_node_whose_maps_are_known_says_what_it_lacks(column_, reason):
    assert node_head(column_).reason == reason


@pytest.mark.parametrize(
    ("applied", "proxmox", "shown"),
    [
        pytest.param(Applied(NOW, None, None), pve(), False, id="only Proxmox VE configures"),
        pytest.param(Applied(NOW, "abc", None), pve(), True, id="applied beside Proxmox VE"),
        pytest.param(Applied(NOW, None, "refused"), pve(), True, id="failed beside Proxmox VE"),
        pytest.param(Applied(NOW, None, None), None, True, id="nothing to apply"),
    ],
)
def test_the_configuration_of_a_node_is_shown_unless_only_proxmox_ve_has_one(applied, proxmox, shown):
    assert node_head(host(applied=applied, proxmox=proxmox)).apply == (applied if shown else None)


@pytest.mark.parametrize(
    "column_",
    [
        pytest.param(host(clock=WrongClock("n2", is_ahead=True)), id="wrong clock of another node"),
        pytest.param(host(None, proxmox=pve(apply_error="refused", age=181)), id="stale error of Proxmox VE"),
        pytest.param(host(report=MAP, proxmox=pve()), id="agent beside Proxmox VE"),
    ],
)
def test_a_node_has_no_warning_without_a_current_problem_of_its_own(column_):
    found = node_head(column_)
    assert (found.warnings, found.unread) == ((), None)


def test_a_damaged_state_file_is_a_warning():
    found = node_head(host(agent(unread_state=("maps.json is damaged",))))
    assert found.warnings == found.unread == ("lost LUNs and paths may not be shown: maps.json is damaged",)


def test_fields_that_an_older_release_does_not_send_are_filled_in():
    head = msgspec.convert({"node": "n1", "online": True, "daemon": "running"}, NodeHead)
    lun = msgspec.convert({"wwid": "w", "alias": "db", "cluster-state": "optimal"}, Lun)
    assert (head.maps_known, head.by_proxmox, lun.label) == (True, False, "db")
