"""Each member and byte of a source is read, irrelevant or reported, and an archive has the result of its directory."""

import bz2
import gzip
import json
import lzma
import os
import random
import subprocess
import tarfile
from email.message import EmailMessage

import pytest

from pathfleet.errors import BadRequest
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.audit.sources import contents, sources, ssh
from pathfleet.features.audit.sysfs import tree
from tests.features.audit.archives import TIME, below, read, summary, tar, unpack
from tests.features.audit.hosts import DOWN, UP, audited, captured, listing

GOOD, BAD = listing(UP, UP), listing(DOWN, DOWN)
PACKERS = [bytes, gzip.compress, bz2.compress, lambda content: lzma.compress(content, preset=0)]
HEAD = "#==[ Command ]======================================#\n# "


def link(target):
    return tarfile.SYMTYPE, target


def sos(node, maps=GOOD):
    """Return a report with the kinds of files that a real one has."""
    return {
        "sos_commands/host/hostname": f"{node}\n",
        "sos_commands/multipath/multipath_-ll": maps,
        "sos_commands/multipath/multipath_-v4_-ll": f"noise\n{BAD}",
        "sos_commands/postgresql/pgdump.tar": tar({"toc.dat": "x"}),
        "sos_logs/sos.log": "collecting output of 'multipath -ll'\n",
        "sos_reports/sos.txt": "multipath -ll\n",
        "sos_strings/logs/journal.tailed": BAD,
        "version.txt": "sosreport: 4.7\n",
        "environment": "LANG=C\n",
        "ps": "root 7 multipath -ll\n",
        "hostname": link("sos_commands/host/hostname"),
        "lib": link("usr/lib"),
        "dmidecode": link("sos_commands/hardware/lost"),
        "etc/hosts": "127.0.0.1 localhost\n",
        "etc/empty": None,
        "proc/1/root/etc/fstab": "/dev/sda1 / xfs defaults 0 0\n",
        "proc/1/root/sys/module/scsi_mod/parameters/inq_timeout": "20\n",
        "root/notes.txt": BAD,
        "var/log/messages-1.gz": gzip.compress(BAD.encode()),
        "var/log/rear/lost.zip": b"PK\x03\x04",
        "u01/app/alert.json": '{"major_version": 19}',
        "u01/app/etc/fstab": "",
        "sys/class/net/eth0": link("../../devices/virtual/net/eth0"),
        "sys/devices/virtual/net/eth0/mtu": "1500\n",
    }


def supportconfig(node, maps=GOOD):
    return {
        "basic-environment.txt": f"=====\nSupport Utilities\n=====\n{HEAD}/bin/uname -a\nLinux {node} 6.4.0 #1 SMP\n",
        "mpio.txt": f"{HEAD}/sbin/multipath -ll\n{maps}\n",
        "nvme.txt": "",
        "messages.txt": f"#==[ Log File ]====#\n# /var/log/messages\n{BAD}",
        "y2log.txt": "#==[ Log File ]====#\n# /var/log/YaST2/y2log\nrun /sbin/multipath -ll\n",
        "supportconfig.txt": "Gathering system information\n  Multipathing... Done\n",
        "summary.xml": "<summary/>\n",
        "sar/sa01.xz": lzma.compress(bytes(range(256)), preset=0),
        "public_cloud": None,
    }


def generated(chance, nodes, depth=0):
    """Return a tree of files. `nodes` gets each node in it, with whether it can be read."""
    files = {}
    for _ in range(chance.randint(1, 4)):
        node, maps, pack = f"n{len(nodes)}", chance.choice((GOOD, BAD)), chance.choice(PACKERS)
        kind = chance.choice(
            ["report", "packed", "text", "bundle", "junk", *["folder", "archive", "in"] * (depth < 2)]
        )
        nodes[node] = kind != "junk"
        report = chance.choice((sos, supportconfig))(node, maps)
        if kind == "report":
            files |= below("deep/" * chance.choice((0, 7)) + f"report-{node}", report)
        elif kind == "packed":
            files |= {f"{node}.tar.xz": pack(tar(below("x", report))), f"{node}.tar.xz.sha256": "0" * 64}
        elif kind == "text":
            name = chance.choice((f"{node}.txt", f"{node}/mpio.log", f"var/{node}"))
            files[name] = pack(f"root@{node}:~# multipath -ll\n{maps}".encode(chance.choice(("utf-8", "utf-16"))))
            files |= {f"._{node}": b"\0\5\26\7", f"to-{node}": link(name)}
        elif kind == "bundle":
            files[f"{node}.gz"] = pack(b"".join(bundle.lines(captured(**{node: maps}))))
        elif kind == "junk":
            files[node] = chance.choice(("", "ssh: no route\n", None, link("lost"), b"PK\x03\x04", tar(report)[:3000]))
        elif kind == "in":
            other = f"n{len(nodes)}"
            nodes[other] = True
            inner = ({f"{other}.txt": maps}, {"b.txz": pack(tar(sos(other)))}, below("b", supportconfig(other)))
            files |= below(f"outer-{node}", report | chance.choice(inner))
        else:
            inner = {f"{node}.txt": maps} | generated(chance, nodes, depth + 1)
            files |= below(f"of-{node}", inner) if kind == "folder" else {f"of-{node}.tgz": pack(tar(inner))}
    return files | {".git/HEAD": "ref", "__MACOSX/x/._a": "x", "audit.html": "<html>", "SHA256SUMS": "0"}


@pytest.mark.parametrize("seed", range(40))
@pytest.mark.system
def test_an_archive_has_the_result_of_its_directory(tmp_path, seed):
    chance, nodes = random.Random(seed), {}
    files = generated(chance, nodes)
    expected = [*contents.of_path(unpack(files, tmp_path / "case"))]
    assert summary(expected) == sorted(nodes.items())
    top = chance.choice((".", "case", "var/tmp/case", ".hidden/case"))
    shuffled = dict(chance.sample([*files.items()], len(files)))
    assert read(tmp_path, tar({top: None} | below(top, shuffled))) == expected
    assert read(tmp_path, subprocess.check_output(["tar", "-czC", tmp_path, "case"])) == expected


def test_a_broken_host_beside_a_healthy_report_is_an_error():
    files = below("a", sos("a")) | {"b.tar.gz": gzip.compress(tar(sos("b", BAD))), "c.txt": BAD}
    code, found = audited("-", stdin=tar(files))
    assert (code, [each["node"] for each in found["captures"]]) == (2, ["a", "b", "c"])


def test_the_archive_of_sos_collect_has_its_hosts(tmp_path):
    files = {"sos_logs/ui.log": "done", "sos_reports/manifest.json": "{}", "checksums/a": "0"}
    files |= {f"sosreport-{node}.tar.xz": tar(below(node, sos(node))) for node in "ab"}
    assert summary(read(tmp_path, tar(below("sos-collector", files)))) == [("a", True), ("b", True)]


PIECES = {
    "tar": lambda node: tar(sos(node)),
    "bundle": lambda node: b"".join(bundle.lines(captured(**{node: GOOD}))),
    "text": lambda node: f"root@{node}:~# multipath -ll\n{GOOD}".encode(),
}


@pytest.mark.parametrize("second", PIECES)
@pytest.mark.parametrize("first", PIECES)
def test_sources_that_follow_each_other_are_all_read(tmp_path, first, second):
    for one in PACKERS:
        for other in PACKERS:
            found = read(tmp_path, one(PIECES[first]("a")) + other(PIECES[second]("b")))
            assert summary(found) == [("a", True), ("b", True)]


@pytest.mark.parametrize("pack", PACKERS)
@pytest.mark.parametrize("kind", ["tar", "bundle"])
def test_bytes_after_the_end_are_reported_unless_they_are_padding(tmp_path, kind, pack):
    whole = PIECES[kind]("a")
    for content in (
        pack(whole + bytes(70_000) + b"rest"),
        pack(whole) + b"\n" * 2000 + b"rest",
        pack(whole) + b"\xfd7z",
    ):
        assert summary(read(tmp_path, content)) == [("a", True), ("file", False)]
    assert summary(read(tmp_path, pack(whole + b"\n") + bytes(1024))) == [("a", True)]


@pytest.mark.parametrize("pack", PACKERS)
def test_one_archive_can_be_compressed_in_parts(tmp_path, pack):
    whole = tar(sos("a"))
    assert summary(read(tmp_path, pack(whole[:700]) + pack(whole[700:]))) == [("a", True)]


def test_a_hard_link_counts_as_its_file(tmp_path):
    maps = "sos_commands/multipath/multipath_-ll"
    files = below("a", sos("a")) | below("b", sos("b")) | {"c.txt": GOOD, "d.txt": (tarfile.LNKTYPE, "c.txt")}
    files |= {f"b/{maps}": (tarfile.LNKTYPE, f"a/{maps}"), f"e/{maps}": (tarfile.LNKTYPE, "a/ps")}
    assert summary(read(tmp_path, tar(files))) == [*((node, True) for node in "abcd"), ("e", False)]


def test_a_sparse_file_is_read(tmp_path):
    unpack({"a.txt": GOOD, "hole": ""}, tmp_path / "case")
    os.truncate(tmp_path / "case/hole", 1 << 20)
    packed = subprocess.check_output(["tar", "-cSC", tmp_path, "case/hole", "case/a.txt"])
    assert summary(read(tmp_path, packed)) == [("a", True), ("hole", False)]


def test_a_link_out_of_a_directory_is_followed_but_not_in_circles(tmp_path):
    files = {"a.txt": GOOD, "far/b.txt": GOOD, "far/back": link("../case"), "case/a": link("../a.txt")}
    unpack(files | {"case/far": link("../far"), "case/up": link("..")}, tmp_path)
    found = summary(contents.of_path(tmp_path / "case"))
    assert {("a", True), ("b", True), ("up", False)} <= {*found}


def test_a_text_with_the_name_of_a_file_of_supportconfig_is_a_source(tmp_path):
    files = {"nvme.txt": GOOD, "network.txt": "no route to host\n"}
    assert summary(read(tmp_path, tar(files))) == [("network", False), ("nvme", True)]


def test_a_report_without_storage_is_unknown(tmp_path):
    files = below("a", sos("a")) | {"b/sos_commands/kernel/lsmod": "x", "var/tmp/c": "ssh: no route"}
    assert summary(read(tmp_path, tar(files))) == [("a", True), ("b", False), ("c", False)]


def test_an_unpacked_report_keeps_the_time_of_its_archive(tmp_path):
    assert next(contents.of_path(unpack(supportconfig("a"), tmp_path))).time == TIME
    (tmp_path / "mpio.txt").touch()  # as after a plain copy
    assert next(contents.of_path(tmp_path)).time is None


def nested(content, times):
    return nested(tar({"inner": content}), times - 1) if times else content


def large_bundle():
    head, line = bundle.lines(captured(a=GOOD))
    padded = gzip.compress(line[:-1].ljust(bundle.SIZE_LIMIT // 8) + b"\n", 1)
    return gzip.compress(head.replace(b'"captures":1', b'"captures":12')) + padded * 12


def deep_script():
    lines = "".join(f"file {number}{'/a' * 200} 1\n" for number in range(20))
    return f"#pathfleet script 1\n#pathfleet sysfs\n{lines}#pathfleet end\n".encode()


@pytest.mark.parametrize(
    ("make", "limit"),
    [
        (lambda: nested(GOOD, 13), None),
        (lambda: tar(dict.fromkeys("abcd", GOOD)), (contents, "CAPTURES_LIMIT", 3)),
        (lambda: tar({"a": GOOD}) * 5, (contents, "CAPTURES_LIMIT", 3)),
        (lambda: tar(sos("a")), (contents, "KEPT_LIMIT", 1000)),
        (large_bundle, (bundle, "BUNDLE_LIMIT", 40 << 20)),
        (large_bundle, (bundle, "_PACKED_LIMIT", 1000)),
        (deep_script, (tree, "_DIRECTORIES_LIMIT", 1000)),
    ],
)
def test_input_past_a_limit_is_unknown_and_names_it(tmp_path, monkeypatch, make, limit):
    if limit:
        monkeypatch.setattr(*limit)
    assert read(tmp_path, make())[-1].trouble.endswith("which is the limit")


def test_a_large_bundle_opens_whole(tmp_path):
    assert summary(read(tmp_path, large_bundle())) == [("a", True)] * 12


def test_too_many_captures_of_several_sources_are_refused(tmp_path, monkeypatch):
    monkeypatch.setattr(sources, "CAPTURES_LIMIT", 2)
    with pytest.raises(BadRequest, match="which is the limit"):
        sources.read([str(unpack(dict.fromkeys("abc", GOOD), tmp_path))], ssh.Ssh())


def nodes_of(*arguments):
    found = audited(*arguments)[1]
    return found["result"], [each["node"] for each in found["captures"]]


@pytest.mark.parametrize("inner", ["multipath.txt", "tmp/multipath_-ll.txt"])
def test_files_that_are_named_after_the_command_get_the_name_of_their_directory(tmp_path, inner):
    files = {f"all/n1/{inner}": GOOD, f"all/n12/{inner}": BAD}
    unpack(files, tmp_path)
    (tmp_path / "all.tar").write_bytes(tar(files))
    for given in (["all"], ["all.tar"]):
        assert nodes_of(*(tmp_path / each for each in given)) == ("error", ["n1", "n12"])
    assert nodes_of(tmp_path / f"all/n1/{inner}")[1][0].startswith("multipath")


def test_a_saved_page_counts_if_it_has_a_listing(tmp_path):
    unpack({"n1.txt": GOOD, "index.html": "<p>Tickets</p>"}, tmp_path)
    audited(tmp_path, "--html", tmp_path / "report.html")
    assert nodes_of(tmp_path) == ("healthy", ["n1"])
    unpack({"n2.html": f"<html><pre>\n{BAD}</pre></html>\n"}, tmp_path)
    assert nodes_of(tmp_path) == ("error", ["n1", "n2"])


def test_the_tree_of_ansible_is_read(tmp_path):
    results = {
        "n1": {"changed": True, "cmd": ["multipath", "-ll"], "rc": 0, "stdout": GOOD.rstrip()},
        "n2": {"changed": True, "cmd": ["multipath", "-ll"], "rc": 124, "stdout": GOOD.rstrip()},
        "n3": {"changed": False, "msg": "No route to host", "unreachable": True},
    }
    unpack({name: json.dumps(each) for name, each in results.items()}, tmp_path)
    assert {each.node: each.trouble for each in contents.of_path(tmp_path)} == {
        "n1": None,
        "n2": "the command failed: 'failed'",
        "n3": "the command failed: 'No route to host'",
    }


@pytest.mark.parametrize(("kind", "result"), [("text/plain", "unknown"), ("image/png", "healthy")])
def test_an_attachment_is_not_dropped(tmp_path, kind, result):
    message = EmailMessage()
    message.set_content(GOOD)
    main, _, sub = kind.partition("/")
    message.add_attachment(BAD.encode(), maintype=main, subtype=sub, filename="n2")
    unpack({"saved.eml": bytes(message)}, tmp_path)
    assert nodes_of(tmp_path / "saved.eml")[0] == result


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ([""], [""], ["after"]),
        (["n1", "n2.example"], ["n1.example", "n2"], ["n1.example", "n2"]),
        (["n1"], ["n2"], ["n1", "n2"]),
        (["n1.east"], ["n1.west"], ["n1.east", "n1.west"]),
        (["n1"], ["n1.east", "n1.west"], ["n1", "n1.east", "n1.west"]),
    ],
)
def test_a_comparison_pairs_what_can_only_be_one_node(tmp_path, before, after, expected):
    for name, hosts in (("before.txt", before), ("after.txt", after)):
        unpack({name: "".join((host and f"root@{host}:~# multipath -ll\n") + GOOD for host in hosts)}, tmp_path)
    assert nodes_of(tmp_path / "after.txt", "--compare", tmp_path / "before.txt")[1] == expected
