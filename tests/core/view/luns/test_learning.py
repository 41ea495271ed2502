"""Which LUNs the reports of nodes add to a shared storage, and which evidence removes them."""

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor import local
from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.facts.node_facts import GroupBackup, NodeFacts
from pathfleet.core.matrix.column import judge
from pathfleet.core.report.examination import RETIRED, Examination, decode, encode, trait
from pathfleet.core.report.users import GROUP, MOUNT, User, Users
from pathfleet.core.storage import lun_file as file
from pathfleet.core.storage import storagecfg
from pathfleet.core.view.cluster_files import ClusterFiles
from tests.core.matrix.columns import NOW, OPTIMAL, node, said

LVM = "lvm: prod\n\tvgname vg\n\tshared 1\n"
DIRECTORY = "dir: prod\n\tpath /mnt/ocfs2/pve/\n\tshared 1\n"


def host(name="a", *, has="xy", active="", group="vg", mount=None, backup=None, retired="", online=True):
    """Return a node. Each letter is a LUN. `backup`: its seconds after now, and its LUNs."""
    user = User(MOUNT, mount, frozenset(active)) if mount else User(GROUP, group, frozenset(active))
    backups = {"vg": GroupBackup(NOW + backup[0], tuple(backup[1]))} if backup else {}
    published = replace(
        said(dict.fromkeys(has, OPTIMAL)),
        users=Users(users=(user,) if active else ()),
        examination=Examination(1, traits={RETIRED: trait({"": retired})}, group_backups=backups),
    )
    return judge(name, online, published, NOW)


def stored_after(storages, columns, stored=None):
    files = ClusterFiles()
    files.take({"storage.cfg": storages.encode(), file.FILE: stored})
    files.follow(columns)
    return file.encode(files.storage_luns)


def expected(storages, *steps, stored=None):
    """Return the LUNs that an agent without a view expects after these reports."""
    for columns in steps:
        stored = stored_after(storages, columns, stored)
        assert stored_after(storages, columns, stored) == stored
    return "".join(sorted(ClusterFiles().take({"storage.cfg": storages.encode(), file.FILE: stored})))


LATER = {
    "the last guest stops": ([host()], "xy"),
    "the node falls silent": ([host(online=False), host("b", has="")], "xy"),
    "the cluster restarts": ([node("a", online=False), host("b", has="")], "xy"),
    "vgreduce on another node": ([host(backup=(-9, "xy")), host("b", backup=(9, "x"))], "x"),
    "a backup from before vgextend": ([host(backup=(-9, "x"))], "xy"),
    "vgextend without a volume": ([host(has="xyz", backup=(9, "xyz"))], "xyz"),
    "another group takes it": ([host(active="y", group="other")], "x"),
    "all nodes release it": ([host(has="x", active="xy"), node("without-agent")], "x"),
    "retired without a node": ([host(online=False), host("b", has="x", retired="y")], "x"),
}


@pytest.mark.parametrize(("columns", "luns"), LATER.values(), ids=LATER)
def test_only_evidence_removes_a_lun(columns, luns):
    assert expected(LVM, [host(active="xy")], columns) == luns


def test_an_old_backup_does_not_bring_a_lun_back():
    old = host(backup=(-99, "xy"))
    assert expected(LVM, [old], [old, host("b", backup=(-9, "x"))], [old]) == "x"


def test_a_new_backup_with_the_same_luns_causes_no_write():
    stored = stored_after(LVM, [host(backup=(1, "x"))])
    assert stored_after(LVM, [host(), host("b", active="x", backup=(2, "x"))], stored) == stored


@pytest.mark.parametrize("storages", ["", LVM + "\tdisable\n", LVM.replace("1", "0"), LVM.replace(" vg", " new")])
def test_the_luns_end_with_their_storage(storages):
    assert expected(storages, stored=stored_after(LVM, [host(active="x")])) == ""


def test_a_group_of_the_same_name_on_another_node_is_local():
    assert expected(LVM + "\tnodes a,b\n", [host(active="x"), host("c", active="y", backup=(9, "y"))]) == "x"


@pytest.mark.parametrize(
    ("more", "columns", "luns"),
    [
        ("", [host(active="x", mount="/mnt/ocfs2/pve")], ""),
        ("", [host(name, active="x", mount="/mnt/ocfs2/pve") for name in "ab"], "x"),
        ("\tis_mountpoint /mnt/ocfs2\n", [host(name, active="x", mount="/mnt/ocfs2") for name in "ab"], "x"),
        ("", [host(active="x", mount="/mnt/ocfs2"), host("b", active="x", mount="/mnt/ocfs2")], "x"),
        ("", [host(active="x", mount="/mnt"), host("b", active="y", mount="/mnt")], ""),
    ],
)
def test_a_shared_directory_keeps_the_luns_of_its_mount(more, columns, luns):
    assert expected(DIRECTORY + more, columns, [host()]) == luns


def test_a_node_publishes_only_the_backups_of_shared_groups():
    backup = GroupBackup(NOW, ("x",))
    facts = NodeFacts("a", NOW, group_backups={"vg": backup, "own": backup})
    result = local.examination(facts, Examined(NOW, storages=storagecfg.parse(LVM)))
    assert decode(encode(result)).group_backups == {"vg": backup}
