"""The spellings by which admins find a part or a LUN."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers.lookup import find, find_lun, label_hint, refuse_label
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.notes import Notes
from pathfleet.errors import BadRequest, NotFound
from tests.core.fabric.reports import fc, iscsi, node
from tests.core.fabric.small_cluster import INFO, column, followed

FIRST = "3600a0980aaaaaa01"
SECOND = "3600a0980bbbbbb02"
LUNS = [(FIRST, "mpatha"), (SECOND, None)]
NOTES = Notes(names={f"lun:{SECOND}": "backup"})


@pytest.mark.parametrize(
    ("text", "part_id"),
    [
        (" n1 ", "node:n1"),
        ("node:diskless", "node:diskless"),
        ("FABRIC:a", "fabric:A"),
        ("10.2.0.0/24", "fabric:B"),
        ("10.1.0.1", "array-port:iqn.x@10.1.0.1:3260"),
    ],
)
def test_a_part_is_found_by_id_name_or_address(text, part_id):
    assert [part.id for part in find(build([node("n1", iscsi())]), text, ["n1", "diskless"])] == [part_id]


@pytest.mark.parametrize(
    ("text", "wwid"),
    [("mpatha", FIRST), ("lun:Backup", SECOND), ("aaaaaa", FIRST), ("aaaaa", None), ("3600…b02", SECOND)],
)
def test_a_lun_is_found_by_name_or_by_a_piece_of_its_wwid(text, wwid):
    assert find_lun(text, LUNS, NOTES, by_piece=True) == wwid


def test_a_piece_of_several_wwids_is_refused():
    with pytest.raises(BadRequest, match="2 LUNs"):
        find_lun("3600a0980", LUNS, NOTES, by_piece=True)


@pytest.mark.parametrize(
    ("text", "wwid"),
    [
        ("LUN Data", FIRST),
        ("twin", None),
        ("other", None),
    ],
)
def test_a_unique_label_finds_a_lun_but_not_for_changes(text, wwid):
    labels = {FIRST: "data", SECOND: "twin", "third": "twin"}
    assert find_lun(text, LUNS, NOTES, labels=labels) == wwid
    assert bool(label_hint(text, labels)) == bool(wwid)


def test_a_change_refuses_a_label_unless_that_is_the_wwid():
    refuse_label(FIRST, {FIRST: FIRST})
    with pytest.raises(NotFound, match=f"did you mean {FIRST}"):
        refuse_label("data", {FIRST: "data"})


@pytest.mark.parametrize(
    "former",
    [
        ("array:old"),
        ("controller:old/1"),
    ],
)
def test_a_part_is_found_by_the_former_name_of_its_array(former):
    (part,) = find(replace(build([node("n1", fc())]), aliases={"old": "array"}), former)
    assert part.id == former.replace("old", "array")


@pytest.mark.parametrize(
    ("title", "part_id"),
    [
        ("Switch 1 of fabric A", "switch:A/1"),
        ("controller 2", "controller:array/2"),
        ("BIG", "array:array"),
        ("…aa:bb:cc", "host-port:n1/0x2100000000aabbcc"),
    ],
)
def test_a_shown_title_finds_a_part_but_not_for_changes(title, part_id):
    pairs = [(replace(port, name="0x2100000000aabbcc"), target) for port, target in fc()[:2]] + fc()[2:]
    fabric = followed(column(pairs=pairs, info=replace(INFO, arrays={"lun": "BIG"})))
    assert [part.id for part in fabric.named(title)] == [part_id]
    with pytest.raises(NotFound, match=f"did you mean {part_id}"):
        fabric.named(title, for_change=True)


@pytest.mark.parametrize(
    ("name", "error"),
    [
        ("a", "names 2 components"),
        ("switch 1", "names 2 components"),
        ("lun", "is a LUN"),
        ("n9", "is forgotten"),
        ("qqq", "has no component"),
    ],
)
def test_a_name_of_no_single_part_is_explained(name, error):
    with pytest.raises(NotFound, match=error):
        followed(column(), column("n2"), forgotten={"n9": True}).named(name, for_change=True)
