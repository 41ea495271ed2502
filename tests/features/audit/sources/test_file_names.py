"""Loose files get to their hosts, and the nodes of `--compare` to each other, but never on a guess."""

import json
from email.message import EmailMessage

import pytest

from pathfleet.features.audit import changes
from pathfleet.features.audit.bundle.model import Capture
from pathfleet.features.audit.sources import contents
from tests.cli.commands import run
from tests.features.audit.archives import below, read, summary, tar, unpack
from tests.features.audit.hosts import DOWN, UP, audited, listing

GOOD, BAD = listing(UP, UP), listing(UP, DOWN)
NVME = "nvme-subsys1 - NQN=nqn.a\n" + "".join(f"+- nvme{n} tcp traddr=192.0.2.{n} live optimized\n" for n in (1, 2))
HOST = {
    "multipath-ll.txt": GOOD,
    "nvme-list-subsys.txt": NVME,
    "multipath.conf": "defaults {\n user_friendly_names yes\n}\n",
    "uname.txt": "Linux a 6.1.0\n",
}


def result(**more):
    return json.dumps({"changed": True, **more})


@pytest.mark.parametrize(
    ("files", "known", "unknown"),
    [
        ({"a/multipath.txt": GOOD, "b/tmp/mpath.out": BAD, "c/multipath.txt": ""}, "a b", "c"),
        ({"x/a/multipath.txt": GOOD, "x/b/multipath.txt": GOOD, "y/a/multipath.txt": GOOD}, "b x_a y_a", ""),
        ({"x/a.txt": GOOD, "y/a.txt": GOOD, "y/b.txt": GOOD}, "b x_a y_a", ""),
        ({"multipath.txt": GOOD}, "multipath", ""),
        (HOST, "a", ""),
        (below("a", HOST) | {"b/multipath.txt": GOOD, "b/nvme.txt": NVME}, "a b", ""),
        (below("a", HOST | {"b.txt": BAD}), "a b", ""),
        (below("a", HOST | {"multipath-ll.txt": GOOD[:-9]}), "", "a"),
        ({"a/multipath.txt": f"root@b:~# multipath -ll\n{GOOD}", "a/nvme.txt": NVME}, "a b", ""),
        ({"a/multipath.txt": GOOD, "a/mpath.txt": BAD, "a/nvme.txt": NVME}, "a a a", ""),
        ({"a/multipath.txt": GOOD, "a/nvme.txt": "nvme: command not found\n"}, "a", "a"),
        ({"out/a": GOOD, "err/a": "", "out/b": "", "err/b": "ssh: no route\n", "err/c": ""}, "a", "b b_errors c"),
        ({"a.out": GOOD, "a.err": ""}, "a", ""),
        ({"a": result(rc=0, stdout=GOOD), "b": result(unreachable=True, msg="no route")}, "a", "b"),
        ({"a.txt": GOOD, "b.html": f"<pre>\n{BAD}</pre>\n", "c.html": "<p>hello</p>"}, "a b", ""),
    ],
)
def test_files_get_to_their_hosts_in_a_directory_and_in_its_archive(tmp_path, files, known, unknown):
    found = [*contents.of_path(unpack(files, tmp_path / "case"))]
    expected = [*((node, True) for node in known.split()), *((node, False) for node in unknown.split())]
    assert summary(found) == sorted(expected)
    assert read(tmp_path, tar({"case": None} | below("case", dict(reversed(files.items()))))) == found


def test_the_files_of_one_host_give_all_its_luns(tmp_path):
    code, found = audited(unpack(below("a", HOST), tmp_path))
    assert (code, [[*lun["nodes"]] for lun in found["luns"]]) == (0, [["a"], ["a"]])


def test_files_on_the_command_line_keep_their_names_and_are_told_apart(tmp_path):
    unpack({"a/multipath.txt": GOOD, "b/multipath.txt": BAD}, tmp_path)
    ran = run("audit", *(str(tmp_path / node / "multipath.txt") for node in "ab"))
    assert "multipath~2 runs on its last path" in ran.out
    assert f"multipath~2 is from {tmp_path}/b/multipath.txt" in ran.err


def test_joined_results_of_ansible_lose_no_host():
    joined = result(rc=0, stdout=GOOD) + result(rc=0, stdout=BAD)
    assert audited("-", stdin=joined.encode())[0] == 3


def test_the_attachment_of_a_mail_is_not_dropped():
    mail = EmailMessage()
    mail.set_content(f"root@a:~# multipath -ll\n{GOOD}")
    mail.add_attachment(BAD.encode(), maintype="application", subtype="octet-stream", filename="b.txt")
    assert audited("-", stdin=mail.as_bytes())[0] == 3


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("a", "a_after", "a_after"),
        ("before", "after", "after"),
        ("a-before b-before", "b-after a-after", "a-after b-after"),
        ("A b.example", "a.example b", "a.example b"),
        ("a", "b", "a"),
        ("db-old", "db-new", "db-old"),
        ("a.fra", "a.ams", "a.fra"),
        ("a", "a.fra a.ams", "a"),
        ("a a.fra", "a.fra", "a a.fra"),
        ("10", "10.0.0.1", "10"),
    ],
)
def test_only_names_of_one_host_are_paired(old, new, expected):
    earlier, captures = ([Capture(node, "text") for node in of.split()] for of in (old, new))
    assert [each.node for each in changes.paired(earlier, captures)] == expected.split()


def test_a_node_without_a_partner_shows_the_way_out(tmp_path):
    unpack({"a": GOOD, "b": GOOD}, tmp_path)
    code, found = audited(tmp_path / "b", "--compare", tmp_path / "a")
    assert (code, "in two directories" in found["problems"][0]["detail"]) == (3, True)
    unpack({"later/a": GOOD}, tmp_path)
    assert audited(tmp_path / "later/a", "--compare", tmp_path / "a")[0] == 0


@pytest.mark.parametrize(("now", "expected"), [(GOOD, []), (BAD, [("2/2", "1/2")])])
def test_a_listing_of_one_map_is_compared_with_that_map(tmp_path, now, expected):
    prompt = "root@a:~# multipath -ll"
    unpack({"x": f"{prompt}\n{GOOD}{listing(UP, UP, lun=2, name='log')}", "y": f"{prompt} db\n{now}"}, tmp_path)
    found = audited(tmp_path / "y", "--compare", tmp_path / "x")[1]["changes"]
    assert [(each["before"], each["after"]) for each in found if each["what"] == "usable paths"] == expected


def test_a_lun_that_was_not_looked_for_is_not_called_unmapped(tmp_path):
    assert "not mapped, or not examined" in run("audit", str(unpack({"a": GOOD, "b": NVME}, tmp_path))).out


def test_a_cause_claims_no_disks_that_a_text_does_not_show():
    text = "nvme-subsys1 - NQN=nqn.a\n" + "".join(
        f"+- nvme{n} tcp traddr=10.0.{n % 2}.{n},trsvcid=4420,host_traddr=10.0.{n % 2}.99 {state} optimized\n"
        for n, state in enumerate(("live", "connecting") * 2, 1)
    )
    effect = audited("-", stdin=text.encode())[1]["causes"][0]["effect"]
    assert "It is not known whether anything on stdin uses it without multipath." in effect
