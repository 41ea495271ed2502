from __future__ import annotations

from random import Random

import pytest
from msgspec.structs import replace

from pathfleet.core.matrix.change import CellChange, LunChange, Matrix, NodeChange
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.notes import NO_NOTES
from pathfleet.core.report.report import Report
from pathfleet.core.report.users import GROUP, User, Users
from tests.core.matrix.columns import DEGRADED, FAILED, NOW, OPTIMAL, node
from tests.core.matrix.reports import MAP, MISLED, STALL, agent, cabled, host, pve

VG = Users(0, (User(GROUP, "vg", frozenset("w")),))
DB = MapDetail(name="db")
PLAIN, USED, NUMBERED = host(report=MAP), host(report=MAP, users=VG), host(report=MAP, fabric=cabled("w", "3"))


def placed(*columns):
    live = Matrix()
    for column in columns:
        live.place(column)
    return live


def heads(changes, field):
    """Return a field of each row that clients are told about."""
    return {each.wwid: each.lun and getattr(each.lun, field) for each in changes if isinstance(each, LunChange)}


def map_with(**fields):
    return Report({"w": replace(OPTIMAL, **fields)}, NOW)


@pytest.mark.parametrize(
    ("before", "after", "field", "value"),
    [
        pytest.param(PLAIN, host(report=map_with(size=9)), "size", 9, id="size"),
        pytest.param(PLAIN, host(report=map_with(transport="fc")), "transport", "fc", id="transport"),
        pytest.param(PLAIN, host(report=MAP, details={"w": DB}), "label", "db", id="alias"),
        pytest.param(host(had=MAP), host(had=map_with(size=9)), "size", 9, id="size of a lost LUN"),
        pytest.param(host(had=MAP), host(had=map_with(array="PURE")), "array", "PURE", id="array of a lost LUN"),
        pytest.param(PLAIN, USED, "label", "vg", id="use"),
        pytest.param(NUMBERED, host(report=MAP, fabric=cabled("w", "4")), "number", 4, id="number"),
        pytest.param(PLAIN, host(report=MAP, fabric=STALL), "cluster_state", "degraded", id="stall"),
        pytest.param(
            PLAIN, host(report=MAP, examination=MISLED), "cluster_state", "degraded", id="path to another LUN"
        ),
        pytest.param(
            host(None, proxmox=pve()),
            host(None, proxmox=pve({"wwid": "w", "state": "missing"})),
            "cluster_state",
            "missing",
            id="unmapped by Proxmox VE",
        ),
    ],
)
def test_a_row_changes_although_no_path_did(before, after, field, value):
    assert heads(placed(before).place(after), field) == {"w": value}


def test_a_refresh_of_a_labeled_lun_is_no_change():
    assert placed(USED).place(USED) == []


def test_a_removed_node_takes_its_cells_and_rows_along():
    live = placed(PLAIN)
    assert live.drop("n1", "stranger") == [
        NodeChange("n1", None),
        LunChange("w", None),
        CellChange("w", "n1", None, "optimal", None),
    ]
    assert (live.lun("w", NOW), live.labels) == (None, {})


def test_a_lun_that_is_gone_has_no_label():
    live = placed(host())
    live.expect({"w": Expected(None, ("vmdata",))})
    assert live.labels == {"w": "vmdata"}
    assert heads(live.expect({}), "label") == {"w": None}
    assert live.labels == {}


def test_a_removed_node_takes_its_clues_along():
    assert heads(placed(USED, host(name="n2", report=MAP)).drop("n1"), "label") == {"w": "w"}


@pytest.mark.parametrize(
    ("last", "steps"),
    [
        pytest.param(OPTIMAL, [], id="back as before"),
        pytest.param(DEGRADED, [("optimal", "degraded")], id="changed"),
    ],
)
def test_two_reports_at_once_are_one_change(last, steps):
    changes = placed(PLAIN).place(node("n1", {"w": FAILED}), node("n1", {"w": last}))
    assert [(each.before, each.cell.state) for each in changes if isinstance(each, CellChange)] == steps


def test_cells_are_in_the_order_of_their_nodes():
    assert [*placed(host(name="n2", report=MAP), PLAIN).lun("w", NOW).nodes] == ["n1", "n2"]


def test_a_given_name_is_the_label_until_it_is_removed():
    live = placed(USED)
    assert heads(live.name({"w": "scratch", "absent": "other"}), "label") == {"w": "scratch"}
    assert heads(live.name({}), "label") == {"w": "vg"}


def test_a_new_storage_relabels_the_lun_of_its_volume_group():
    assert heads(placed(USED).describe(NO_NOTES, {"vg": "vmdata"}), "label") == {"w": "vmdata"}


def test_a_lun_keeps_its_label_until_the_outage_that_stopped_its_users_ends():
    live = placed(USED)
    for map_, label in ((FAILED, "vg"), (DEGRADED, "vg"), (OPTIMAL, "w")):
        assert heads(live.place(host(report=Report({"w": map_}, NOW))), "label") == {"w": label}


def test_a_lun_keeps_its_number_while_the_node_writes_new_ones():
    assert placed(NUMBERED, host(report=MAP, fabric=cabled("vw", "2-3"))).lun("w", NOW).number == 3


def test_a_numbered_lun_can_leave():
    assert heads(placed(NUMBERED).place(host()), "number") == {"w": None}


@pytest.mark.parametrize(
    ("word", "found"),
    [
        pytest.param(" DB ", ["w"], id="label"),
        pytest.param("vg", ["w"], id="use"),
        pytest.param("mail", [], id="other word"),
    ],
)
def test_a_lun_is_found_by_its_label_or_use(word, found):
    assert [lun.wwid for lun in placed(host(report=MAP, users=VG, details={"w": DB})).known_by(word)] == found


def test_luns_are_known_with_or_without_an_alias():
    assert placed(node("n1", dict.fromkeys("vw", OPTIMAL), details={"w": DB})).known() == [("v", None), ("w", "db")]


def test_an_alias_conflict_begins_and_ends_for_the_unchanged_lun_too():
    apart, twins = (
        node("n1", dict.fromkeys("vw", OPTIMAL), details=dict.fromkeys(named, DB)) for named in ("w", "vw")
    )
    live = placed(apart)
    assert heads(live.place(twins), "warnings")["w"] == ("its alias 'db' is also the name of v",)
    assert heads(live.place(apart), "warnings") == {"v": (), "w": ()}


def test_a_lun_is_partly_named_only_while_the_other_node_reports_its_names():
    live = placed(host(name="n2", report=MAP, details={"w": DB}), PLAIN)
    for has_names, found in ((True, {"w"}), (False, set())):
        live.place(host(report=MAP, has_names=has_names))
        assert live.partly_named == found


def test_a_change_of_a_copy_leaves_the_original():
    live = placed(USED)
    before, copy = live.document(NOW), live.copy()
    assert copy.document(NOW) == before
    copy.drop("n1")
    assert live.document(NOW) == before


#: What a node can report about one of its LUNs, or about itself.
CHOICES = {
    "place": ["report", "report", "had", None],
    "state": [OPTIMAL, DEGRADED, FAILED],
    "size": [1, 2],
    "transport": ["fc", "iscsi"],
    "name": [None, "db", "web"],
    "array": ["PURE", "NETAPP"],
    "online": [True, True, False],
    "has_names": [True, False],
}
WWIDS = ("36000000a", "36111111b")


def column_of(name, luns):
    maps = {"report": {}, "had": {}, None: {}}
    for wwid, lun in luns.items():
        facts = {field: lun[field] for field in ("size", "transport", "name", "array")}
        maps[lun["place"]][wwid] = replace(lun["state"], **facts)
    first = luns[WWIDS[0]]
    return host(
        agent(arrays={WWIDS[0][:8]: first["array"]}),
        name=name,
        online=first["online"],
        has_names=first["has_names"],
        report=Report(maps["report"], NOW),
        had=Report(maps["had"], NOW),
        details={wwid: MapDetail(name=luns[wwid]["name"]) for wwid in maps["report"]},
    )


@pytest.mark.parametrize("seed", range(3))
def test_an_updated_matrix_equals_a_fresh_one_and_announces_each_new_head(seed):
    random, live, announced = Random(seed), Matrix(), {}
    healthy = {field: values[0] for field, values in CHOICES.items()}
    nodes = {name: {wwid: dict(healthy) for wwid in WWIDS} for name in ("n1", "n2")}
    for _ in range(800):
        name, field = random.choice([*nodes]), random.choice([*CHOICES])
        nodes[name][random.choice(WWIDS)][field] = random.choice(CHOICES[field])
        changes = live.drop(name) if random.random() < 0.05 else live.place(column_of(name, nodes[name]))
        announced |= {change.wwid: change.lun for change in changes if isinstance(change, LunChange)}
        fresh = Matrix()
        created = [change for change in fresh.place(*live.columns.values()) if isinstance(change, LunChange)]
        assert (live.document(NOW), live.partly_named) == (fresh.document(NOW), fresh.partly_named)
        assert {*announced.values()} - {None} == {change.lun for change in created}
