"""The guests and mounts that texts name."""

import pytest

from pathfleet.core.report import cause_users as users
from pathfleet.core.report.users import HIDEPID, User, Users
from tests.core.tables import table

VM = User("guest", "VM 1", frozenset({"db", "web"}))
GROUP = User("volume-group", "data", frozenset({"web"}))
KNOWN = {"n1": Users(users=(GROUP, VM)), "n2": Users(users=(GROUP,), cut=1), "n3": Users(unseen=HIDEPID)}


@table(
    "hits, expected",
    {
        "other LUNs and nodes": ([("no-path", "n1", ["log"]), ("no-path", "n9", ["db"])], []),
        "the worst fate counts": (
            [("last-path", "n1", ["web"]), ("stalled", "n1", ["db"])],
            ["VM 1 on n1 waits for its I/O.", "Volume group data on n1 runs on its last path."],
        ),
        "guests come first": (
            [("offline", "n1", ["web"]), ("offline", "n2", ["web"])],
            ["VM 1 on n1 and volume group data on 2 nodes go offline."],
        ),
    },
)
def test_each_user_is_named_once(hits, expected):
    assert [*users.sentences(users.affected_users(hits, KNOWN))] == expected


def test_nodes_that_miss_users_say_why():
    nodes = users.incomplete(["n1", "n2", "n3", "n9"], KNOWN)
    assert [*users.caveats(nodes, KNOWN)] == [
        "Further guests and mounts on n2 are not in the report.",
        "The guests on n3 are unknown, because /proc has hidepid.",
    ]


@pytest.mark.parametrize(
    ("name", "clause"),
    [("n1", "; in use by VM 1 on n1"), ("n2", "; not all guests and mounts on n2 are known"), ("n9", "")],
)
def test_who_uses_a_lun(name, clause):
    on_db = users.users_on({name: {"db"}}, {node: report.users for node, report in KNOWN.items()})
    assert users.used_by(on_db, users.incomplete([name], KNOWN)) == clause


@pytest.mark.parametrize(
    ("kind", "names", "text"),
    [
        ("guest", ["VM 1", "VM 2", "VM 3"], "VM 1, VM 2, VM 3"),
        ("guest", ["VM 1", "VM 2", "VM 3", "VM 4"], "4 VMs"),
        ("guest", ["VM 1", "VM 2", "VM 3", "CT 4"], "4 guests"),
        ("zfs-pool", ["tank"], "ZFS pool tank"),
        ("zfs-pool", ["tank", "fast"], "2 ZFS pools"),
    ],
)
def test_many_users_are_counted(kind, names, text):
    assert users.summary([("n1", kind, name) for name in names]) == text
