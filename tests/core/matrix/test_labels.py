from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.matrix.change import Matrix
from pathfleet.core.matrix.column import judge
from pathfleet.core.matrix.labels import Clues, clues_of, labels
from pathfleet.core.matrix.matrix import LunHead, State
from pathfleet.core.report.notes import NO_NOTES, Notes
from pathfleet.core.report.plugin_disks import PluginDisk
from pathfleet.core.report.report import Report
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, POOL, User, Users
from tests.core.matrix.columns import NOW, OPTIMAL, said
from tests.core.matrix.reports import MAP, cabled, host

THREE = frozenset({3})
WHOLE, ON_ARRAY = Clues("vmdata", is_whole=True, numbers=THREE), Clues(array="PURE", numbers=THREE)


def lun(wwid="36004f2a", alias=None, **more):
    return LunHead(wwid, alias, State.OPTIMAL, **more)


@pytest.mark.parametrize(
    ("head", "clues", "label"),
    [
        pytest.param(lun(name="scratch"), WHOLE, "scratch", id="name"),
        pytest.param(lun(alias="db", name="scratch"), WHOLE, "scratch", id="name before alias"),
        pytest.param(lun(alias="db"), WHOLE, "db", id="alias"),
        pytest.param(lun(alias="mpatha"), WHOLE, "vmdata", id="storage"),
        pytest.param(lun(), Clues("vmdata", is_whole=True), "vmdata", id="storage without a number"),
        pytest.param(lun(), Clues("vmdata", array="PURE", numbers=THREE), "vmdata#3", id="part of a storage"),
        pytest.param(lun(), Clues("vmdata", numbers=frozenset({3, 4})), "vmdata~4f2a", id="different numbers"),
        pytest.param(lun(alias="mpatha"), ON_ARRAY, "mpatha", id="name by multipathd"),
        pytest.param(lun(), ON_ARRAY, "PURE#3", id="array"),
        pytest.param(lun(), Clues(array="PURE"), "36004f2a", id="only an array"),
        pytest.param(lun(), Clues(numbers=THREE), "36004f2a", id="only a number"),
    ],
)
def test_a_lun_is_called_by_the_first_source_that_it_has(head, clues, label):
    assert labels([head], {head.wwid: clues}) == {head.wwid: label}


@pytest.mark.parametrize(
    ("other", "found"),
    [
        pytest.param(lun("36001111"), ["vmdata~4f2a", "vmdata~1111"], id="equal labels"),
        pytest.param(lun("36114f2a"), ["vmdata~004f2a", "vmdata~114f2a"], id="equal ends"),
        pytest.param(lun("36001111", "VMdata"), ["vmdata~4f2a", "VMdata"], id="alias of another LUN"),
    ],
)
def test_the_end_of_the_wwid_tells_equal_labels_apart(other, found):
    assert [*labels([lun(), other], {"36004f2a": WHOLE, other.wwid: WHOLE}).values()] == found


@pytest.mark.parametrize(
    ("wwids", "ends"),
    [
        pytest.param(["36004f2a", "36001111"], ["4f2a", "1111"], id="different ends"),
        pytest.param(["361000000000000", "362000000000000"], ["361000000000000", "362000000000000"], id="equal ends"),
    ],
)
def test_the_end_of_the_wwid_tells_equal_aliases_apart(wwids, ends):
    found = labels([lun(wwid, "mpatha") for wwid in wwids], dict.fromkeys(wwids, ON_ARRAY))
    assert [*found.values()] == [f"mpatha~{end}" for end in ends]


ERP = GUEST, "VM 104 (erp)", "w"


@pytest.mark.parametrize(
    ("users", "use", "is_whole"),
    [
        pytest.param([(GROUP, "vg", "w"), ERP], "vg", True, id="volume group"),
        pytest.param([(GROUP, "vg", "vw")], "vg", False, id="group of two LUNs"),
        pytest.param([(GROUP, "vg_vm", "w"), (GROUP, "vg", "w")], "vmdata", True, id="storage"),
        pytest.param([(POOL, "vg_vm", "w")], "vg_vm", True, id="pool named like a group"),
        pytest.param([ERP], "erp", False, id="one guest"),
        pytest.param([ERP, (GUEST, "VM 105", "w")], "", False, id="two guests"),
        pytest.param([(MOUNT, "/data", "w")], "", False, id="mount"),
    ],
)
def test_the_use_of_a_lun_is_its_storage_group_pool_or_only_guest(users, use, is_whole):
    column = host(users=Users(0, tuple(User(kind, name, frozenset(luns)) for kind, name, luns in users)))
    assert clues_of([lun("w")], [column], NO_NOTES, {"vg_vm": "vmdata"}) == {"w": Clues(use, is_whole)}


@pytest.mark.parametrize(
    ("first", "second", "number"),
    [
        pytest.param(host(report=MAP, fabric=cabled("w", "3")), "3", 3, id="equal"),
        pytest.param(host(report=MAP, fabric=cabled("w", "3")), "4", None, id="different"),
        pytest.param(host(report=MAP, fabric=cabled("w")), "3", 3, id="one node has no numbers"),
        pytest.param(host(fabric=cabled("w", "3")), "3", 3, id="one node has not written its LUNs yet"),
    ],
)
def test_a_lun_has_the_number_on_which_nodes_agree(first, second, number):
    columns = [first, host(name="n2", report=MAP, fabric=cabled("w", second))]
    assert clues_of([lun("w")], columns, NO_NOTES, {})["w"].number == number


@pytest.mark.parametrize(
    ("names", "other", "letter", "arrays"),
    [
        pytest.param({"array:a": "east"}, None, "u", ["east", "east", "east"], id="given name"),
        pytest.param({"array:b": "west"}, None, "u", ["PURE", "PURE", "PURE"], id="name of another array"),
        pytest.param({}, "NETAPP LUN", "u", ["PURE", "NETAPP", ""], id="two vendors"),
        pytest.param({}, None, "-", ["PURE", "", ""], id="no paths"),
    ],
)
def test_luns_behind_the_same_ports_share_the_name_or_vendor_of_their_array(names, other, letter, arrays):
    column = host(report=Report(dict.fromkeys("uvw", OPTIMAL), NOW), fabric=cabled("uvw", "1-3", letter=letter))
    luns = [lun("u", array="PURE FlashArray"), lun("v", array=other), lun("w")]
    found = clues_of(luns, [column], Notes(arrays={"0x1": "a"}, names=names), {})
    assert [each.array for each in found.values()] == arrays


@pytest.mark.parametrize(
    ("now", "found"),
    [
        pytest.param(Clues("erp"), Clues("erp", array="PURE"), id="new use"),
        pytest.param(Clues(array="east"), Clues("vmdata", is_whole=True, array="east"), id="new array"),
    ],
)
def test_earlier_clues_fill_in_only_what_is_unknown_now(now, found):
    assert now.or_else(replace(WHOLE, array="PURE")) == found


def test_the_disk_of_a_plugin_has_its_storage_until_its_volume_is_deleted():
    matrix = Matrix()
    for volumes, storages, label in (
        (("pure:vm-104-disk-1",), ("pure",), "pure:vm-104-disk-1"),
        (("pure:vm-104-disk-1", "pure:vm-104-disk-2"), ("pure",), "w"),
        ((), (), "w"),
    ):
        users = Users(plugin_disks=(PluginDisk("w", volumes, 1),))
        matrix.place(judge("a", True, replace(said({"w": OPTIMAL}), users=users), NOW))
        row = matrix.lun("w", NOW)
        assert (row.storages, row.label) == (storages, label)
