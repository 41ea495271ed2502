"""Support reports."""

import gzip
import tarfile

import pytest

from pathfleet import read_captures
from pathfleet.features.audit.sources import streams
from tests.features.audit.hosts import DOWN, UP, archive, audited, listing
from tests.features.audit.reports import MAPS, PATHS, sos, supportconfig


@pytest.mark.parametrize("files", [sos, supportconfig])
@pytest.mark.parametrize("compression", ["", "gz", "bz2", "xz", None])
def test_a_report_names_the_node_and_the_port_that_is_down(tmp_path, files, compression):
    if compression is None:
        for name, text in files().items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
    else:
        (tmp_path / "report").write_bytes(archive(files(), compression))
    found = read_captures(tmp_path, impact="0x2100000000000007")
    assert [each.id for each in found.causes] == ["host-port:db1/0x2100000000000008"]
    assert (found.captures[0].kind, found.result, found.impact.answer) == (files.__name__, "warning", "no")


@pytest.mark.parametrize("files", [sos, supportconfig])
def test_a_report_names_the_port_whose_paths_the_kernel_removed(tmp_path, files):
    later = {name: text.replace("Blocked", "Not Present").replace(MAPS, listing(UP)) for name, text in files().items()}
    (tmp_path / "report").write_bytes(archive(later))
    title = "db1 host8 (fabric B): link is down"
    assert title in [each.title for each in read_captures(tmp_path).problems]


def test_pvereport_has_ports_but_cannot_clear_one(tmp_path):
    links = "".join(
        f"lrwxrwxrwx 1 root root 9 Mar  2 10:00 pci-0000:0{h}:00.0-fc-0x50000000000000{h}{t}-lun-1 -> ../../{name}\n"
        for name, h, t in PATHS
    )
    for node, maps in (("pve1", MAPS), ("pve2", listing(UP, UP, UP, UP))):
        (tmp_path / f"{node}-report.txt").write_text(
            f"\n==== general system info ====\n\n# hostname\n{node}\n\n# date -R\nThu, 01 Jan 2026 01:00:00 +0100\n"
            f"\n==== info about disks ====\n\n# ls -l /dev/disk/by-*/\n{links}\n# multipath -ll\n{maps}\n# pvs\nnone\n"
        )
    found = read_captures(tmp_path, impact="host-port:pve2/0000:07:00.0")
    assert [each.id for each in found.causes] == ["host-port:pve1/0000:08:00.0"]
    assert (found.captures[0].time, found.impact.answer) == (1767225600, "cannot-tell")


def header(size, kind=tarfile.REGTYPE):
    member = tarfile.TarInfo("x/var/log/messages")
    member.size, member.type = size, kind
    return member.tobuf(tarfile.GNU_FORMAT)


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (archive(sos())[:2048], "cut off"),
        (archive(sos(), "xz")[:-40], "cut off"),
        (archive(sos())[:2048] + b"x" * 9000, "damaged"),
        (header(streams.ARCHIVE_LIMIT), "limit"),
        (header(1 << 30, tarfile.GNUTYPE_LONGNAME), "limit"),
        (archive({"x/a.md5": MAPS}), "no report"),
        (archive({"x/sos_commands/host/hostname": "a"}), "no output of `multipath -ll`"),
        (archive({"x/sos_commands/multipath/multipath_-ll": MAPS[:-9]}), "multipath_-ll, line 8"),
        (b"PK\x03\x04", "unpack"),
    ],
    ids=range(9),
)
def test_a_bad_archive_is_unknown(content, reason):
    code, found = audited("-", stdin=content)
    assert code == 3
    assert reason in found["problems"][0]["detail"]


@pytest.mark.system
@pytest.mark.parametrize(
    ("filler", "pieces", "mib"), [(b"\0", 1, 1000), (b"\n", 1, 1000), (b"\0", 3, 30), (b"\0", 1, 2)]
)
def test_the_padding_of_a_file_has_a_small_limit(filler, pieces, mib):
    _, found = audited("-", stdin=(archive(sos(), "gz") + gzip.compress(filler * (1 << 20)) * mib) * pieces)
    assert any("64 MiB of padding" in problem["detail"] for problem in found["problems"]) == (mib > 2)


def test_links_in_a_report_are_not_followed(tmp_path):
    (tmp_path / "outside").write_text(MAPS)
    (tmp_path / "report/sos_commands/multipath").mkdir(parents=True)
    (tmp_path / "report/sos_commands/multipath/multipath_-ll").symlink_to(tmp_path / "outside")
    assert read_captures(tmp_path / "report").luns == []


@pytest.mark.parametrize(
    ("state", "cable", "causes", "answer"),
    [
        ("LOGGED_IN", "eth8", [], "without-spare"),
        ("LOGGED_IN", "eth7", [], "no"),
        ("FAILED", "eth8", ["array-port"], "no"),
    ],
)
def test_sos_has_iscsi_sessions_and_their_cables(tmp_path, state, cable, causes, answer):
    disks, sessions, addresses = "", "Target: iqn.2020-01.com.example:box (non-flash)\n", ""
    for (name, n, _), word, below in zip(PATHS, ("LOGGED_IN", state), ("eth7", cable), strict=False):
        disks += f"l 0 {name} -> ../devices/platform/host{n}/session{n}/target{n}:0:0/{n}:0:0:1/block/{name}\n"
        own = "[default]" if word == "FAILED" else f"10.0.{n}.9"
        sessions += f"\tCurrent Portal: 10.0.{n}.1:3260,1\n\tPersistent Portal: 10.0.{n}.1:3260,1\n"
        sessions += f"\t\tIface IPaddress: {own}\n\t\tSID: {n}\n\t\tiSCSI Session State: {word}\n"
        addresses += f"{n}: eth{n}: <UP,LOWER_UP>\n1{n}: san{n}@{below}: <UP,LOWER_UP>\n    inet 10.0.{n}.9/24\n"
    files = {
        "multipath/multipath_-ll": listing(UP, DOWN if causes else UP),
        "block/ls_-alZR_.sys.block": disks,
        "iscsi/iscsiadm_-m_session_-P_3": sessions,
        "networking/ip_-d_address": addresses,
    }
    (tmp_path / "a").write_bytes(archive({f"x/sos_commands/{name}": text for name, text in files.items()}))
    found = read_captures(tmp_path, impact="host-port:a/10.0.7.9")
    assert ([each.kind for each in found.causes], found.impact.answer) == (causes, answer)
