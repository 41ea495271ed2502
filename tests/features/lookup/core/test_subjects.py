"""Which objects a name stands for."""

import pytest

from pathfleet.features.lookup.core.answer import NodeDevice
from pathfleet.features.lookup.core.names import Name
from pathfleet.features.lookup.core.subjects import Subjects
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.features.lookup.core.cluster import DB, WEB, WIKI, cluster

SUBJECTS = Subjects(cluster(files={"storage.cfg": b"lvm: prod\n\tvgname vmdata\n"}))


def ids(subjects):
    return [(subject.kind, subject.name) for subject in subjects]


@table(
    ("text", "node", "expected"),
    {
        "a WWID": (DB, None, [("lun", DB)]),
        "a piece of one WWID": ("aaaadb", None, [("lun", DB)]),
        "a piece of both": ("36001405", None, [("lun", DB), ("lun", WEB)]),
        "the WWID of no LUN": ("36001405ccccccccccccccccccccccccc", None, []),
        "the ID of a guest": ("103", None, [("guest", WIKI.name)]),
        "its name with its kind": ("vm:wiki", None, [("guest", WIKI.name)]),
        "a guest on another node": ("wiki", "n2", []),
        "a node": ("n2", None, [("node", "n2")]),
        "a component": ("switch:A/1", None, [("component", "switch:A/1")]),
        "a port with its node": ("n2/host1", None, [("component", "host-port:n2/a")]),
        "a port that each node has": ("host1", None, []),
        "nothing": ("nonsense", None, []),
    },
)
def test_the_objects_of_a_name_in_the_cluster(text, node, expected):
    assert ids(SUBJECTS.in_cluster(text, node)) == expected


@pytest.mark.parametrize(("node", "nodes"), [(None, ["n1", "n2"]), ("n2", ["n2"])])
def test_a_lun_is_meant_on_all_its_nodes_unless_one_is_given(node, nodes):
    (lun,) = SUBJECTS.in_cluster(DB, node)
    assert lun.luns == dict.fromkeys(nodes, (DB,))


def test_a_kernel_name_means_the_port_of_the_given_nodes():
    assert ids(SUBJECTS.ports("host2", {"n1"})) == [("component", "host-port:n1/b")]
    assert ids(SUBJECTS.ports("host3", {"n1"})) == []


@table(
    ("name", "expected"),
    {
        "a mount": (Name("/srv/data"), [("mount", {"n1": {WEB}})]),
        "with a slash at its end": (Name("/srv/data/"), [("mount", {"n1": {WEB}})]),
        "a directory above it": (Name("/srv"), []),
        "on another node": (Name("/srv/data", "n2"), []),
        "a volume group": (Name("vmdata"), [("volume-group", {"n1": {DB}})]),
    },
)
def test_the_luns_of_a_mount_or_a_group(name, expected):
    assert [(user.kind, user.luns) for user in SUBJECTS.users(name)] == expected


@table(
    ("text", "kinds"),
    {
        "a disk of a guest": ("vm-103-disk-0", ["guest"]),
        "with its storage": ("prod:vm-103-disk-0", ["guest"]),
        "its device": ("vmdata-vm--103--disk--0", ["guest"]),
        "a disk of an unknown guest": ("prod:vm-104-disk-0", ["volume-group"]),
        "another volume of a group": ("vmdata/logs", ["volume-group"]),
        "a volume of a local group": ("pve/root", []),
    },
)
def test_the_name_of_a_volume_points_to_its_guest_or_else_its_group(text, kinds):
    assert [owner.kind for owner in SUBJECTS.owners(SUBJECTS.with_volume_group(Name(text)))] == kinds


@pytest.mark.parametrize(("piece", "expected"), [("WIK", [("guest", WIKI.name)]), ("bbe", [("lun", WEB)]), ("zz", [])])
def test_a_piece_of_a_name_finds_it_too(piece, expected):
    assert ids(SUBJECTS.containing(piece)) == expected


def path(target="array-a1", **more):
    return NodeDevice("path", "sdc", (DB,), "a", target, **more)


@table(
    ("view", "device", "state"),
    {
        "it works": (cluster(), path(), "usable"),
        "it has failed": (cluster(db="duuu"), path(), "down"),
        "another path has failed": (cluster(db="uduu"), path(), "usable"),
        "only a second path between its ports works": (cluster(), path(is_down=True), "down"),
        "its node is offline": (cluster(offline=["n1"]), path(), "unknown"),
        "the report lacks its connection": (cluster(), path("array-a9"), "unknown"),
    },
)
def test_a_path_is_usable_only_by_a_current_report(view, device, state):
    (subject,) = Subjects(view).of_device("n1", device)
    assert subject.title.endswith(f": {state}")


@table(
    ("node", "alias", "lun", "owner"),
    {
        "the disk of a running guest": ("n1", "vmdata/vm-103-disk-0", DB, WIKI.name),
        "its guest runs on another node": ("n2", "vmdata/vm-103-disk-0", DB, None),
        "its guest does not use that LUN": ("n1", "backup/vm-103-disk-0", WEB, None),
        "its name has no guest": ("n1", "vmdata/logs", DB, None),
    },
)
def test_a_volume_has_an_owner_only_if_the_report_agrees_with_its_name(node, alias, lun, owner):
    (subject,) = SUBJECTS.of_device(node, NodeDevice("volume", "dm-7", (lun,), alias=alias))
    assert subject.owner == owner


def test_a_port_without_storage_is_no_match():
    assert SUBJECTS.of_device("n1", NodeDevice("port", "host0")) == []


def test_the_short_id_of_a_problem_leads_to_its_luns_on_its_nodes():
    view = cluster(db="dddd")
    (problem,) = view.findings(NOW).problems
    (subject,) = Subjects(view).problems(f" {problem.short_id.upper()} ", NOW)
    assert (subject.node, subject.luns) == ("n1", {"n1": {DB}})
    assert Subjects(view).problems("", NOW) == []
