"""The rules for disks, LVM and files in an audit."""

import pytest
from msgspec.structs import replace

from pathfleet.features.audit.audit import Audited
from tests.features.audit.facts import LSBLK, MAP, MERGED, PVS, STOCK, found_in, host, kept, pvereport, read, sos
from tests.features.audit.hosts import audit_of, captured, cells, codes, wwid

CONF = f"""# ticket 4711, password hunter2
defaults {{
    find_multipaths strict  ! hunter2
    reservation_key 0xfeed01 # hunter2
    reservation-key 0xfeed02
}}
blacklist {{
    wwid "^{wwid(2)}$"
    devnode "^sd#x" # hunter2
}}
multipaths {{
    multipath {{
        wwid {wwid(1)}
        alias payroll
        alais "payroll  # hunter2
    }}
}}"""
UNMAPPED = f"sdd 8:48 0 500G 0 disk 0x{wwid(2)[1:]}\n{{}}sde 8:64 0 500G 0 disk 0x{wwid(2)[1:]}\n"


@pytest.mark.parametrize(
    ("files", "mounts", "code"),
    [
        ({}, "2 1 8:32 / /payroll rw - xfs /dev/sdd rw\n", "component-device-in-use"),
        ({}, "2 1 0:45 / /payroll rw shared:1 - btrfs /dev/sdd rw\n", "component-device-in-use"),
        (
            {"sys/block/sdd/sdd1/dev": "8:33"},
            "2 1 0:45 / /payroll rw - btrfs /dev/sdd1 rw\n",
            "component-device-in-use",
        ),
        (
            {f"sys/fs/btrfs/1234/devices/{disk}": "" for disk in ("sda", "sdd")},
            "2 1 0:45 / /payroll rw - btrfs /dev/sda rw\n",
            "component-device-in-use",
        ),
        ({"sys/block/sdd/holders/bcache0": ""}, "", "component-device-in-use"),
        (
            {"sys/block/sdd/holders/dm-7": "", "sys/block/dm-7/dm/uuid": "LVM-x", "sys/block/dm-7/dm/name": "payroll"},
            "",
            "lvm-on-component-device",
        ),
        ({"sys/block/sda/dev": "8:240"}, "2 1 8:240 / /payroll rw - xfs /dev/sda rw\n", None),
        ({}, "2 1 0:45 / /payroll rw - fuse.x /dev/sdd rw\n", None),
    ],
    ids=["xfs", "btrfs", "partition", "second device", "bcache", "lvm", "local disk", "fuse"],
)
def test_the_script_shows_what_uses_one_path(tmp_path, files, mounts, code):
    found, _, hidden = kept(tmp_path, captured(a=host(tmp_path / "root", files, mounts)))
    assert (found.result, codes(found)) == (("warning", [code]) if code else ("healthy", []))
    assert all("sdd" in each.detail and "`pathfleet" not in each.remedy for each in found.problems)
    assert [each for each in ("payroll", "dbhost", wwid(2)[1:]) if each in hidden] == []


def test_a_path_with_the_wwid_of_another_lun_is_an_error(tmp_path):
    found, *_ = kept(tmp_path, captured(a=host(tmp_path / "root", wwids=(1, 9, 2, 2))))
    (problem,) = found.problems
    assert (found.result, "sdbb" in problem.detail, "recheck_wwid" in problem.remedy) == ("error", True, True)


def test_a_second_name_of_a_lun_is_no_other_lun(tmp_path):
    names = b"".join(b"\x01\x03\0\x10" + bytes.fromhex(wwid(lun)[1:]) for lun in (1, 9))
    files = {
        f"sys/block/{disk}/device/vpd_pg83": (b"\0\x83\0\x28" + names).decode("latin-1") for disk in ("sdba", "sdbb")
    }
    assert audit_of(a=host(tmp_path, files, wwids=(9, 9, 2, 2))).result == "healthy"


def supportconfig(files):
    head = "#==[ Configuration File ]===========================#\n"
    text = "".join(f"{head}# /{name}\n{text}\n\n" for name, text in files.items())
    return f"#==[ Command ]====#\n# /sbin/multipath -ll\n{MAP}\n{text}{head}# /etc/x - File not found\n".encode()


@pytest.mark.parametrize("source", ["script", sos, supportconfig, pvereport])
def test_files_are_checked_and_their_comments_and_keys_stay_out(tmp_path, source):
    def captures(name, files):
        return read(tmp_path, host(tmp_path / name, files).encode() if source == "script" else source(files))

    files = {
        "etc/multipath.conf": CONF,
        "etc/multipath/conf.d/payroll.conf": "defaults {\n reservation_key file\n}\n",
        "etc/multipath/wwids": f"# Valid WWIDs:\n/{wwid(1)}/\n",
        "etc/multipath/prkeys": f"0xfeed03 {wwid(1)}\n",
    }
    (capture,) = captures("faulty", files)
    assert capture.facts.wwids == (wwid(1),)
    assert [each.name for each in capture.facts.files] == [f"/{name}" for name in [*files][:2]]
    found, plain, hidden = kept(tmp_path, [capture])
    assert "line 5:" in found_in(found)["config-lint"].detail
    assert "^sd#x" in plain
    assert "reservation_key file" in plain
    for text in (plain, hidden, *([(tmp_path / "source").read_text()] if source == "script" else [])):
        assert [each for each in ("hunter2", "4711", "feed0") if each in text] == []
    assert [each for each in ("payroll", wwid(1), wwid(2)) if each in hidden] == []
    assert Audited(captures("stock", {"etc/multipath.conf": STOCK})).document().result == "healthy"


@pytest.mark.parametrize(
    ("outputs", "code"),
    [
        ({"lsblk": LSBLK + UNMAPPED.format(""), "pvs": PVS}, None),
        ({"lsblk --ascii -M": MERGED}, None),
        ({"lsblk": LSBLK + UNMAPPED.format("`-sdd1 8:49 0 9G 0 part /data\n")}, "component-device-in-use"),
        ({"lsblk": LSBLK + UNMAPPED.format("`-vg-lv 253:9 0 9G 0 lvm\n")}, "lvm-on-component-device"),
        ({"lsblk -M": MERGED.replace("    sde", "    `-md0 9:0 raid1\n    sde")}, "component-device-in-use"),
        (
            {"lsblk": LSBLK + UNMAPPED.format(""), "mount": "/dev/sde on /data type btrfs (rw)"},
            "component-device-in-use",
        ),
        ({"findmnt --ascii": "|-/data /dev/sdbb[/@] btrfs rw"}, "component-device-in-use"),
        ({"pvs": PVS + "  /dev/sdbb1 other lvm2 a-- 9g 1g\n"}, "lvm-on-component-device"),
        ({"lsblk": UNMAPPED.format("`-sdd1 8:49 part /data\n").replace(wwid(2)[17:], "")}, None),
    ],
    ids=range(9),
)
def test_a_report_shows_what_uses_one_path(tmp_path, outputs, code):
    found, *_ = kept(tmp_path, read(tmp_path, pvereport(**outputs)))
    result = "error" if "/dev/sdbb" in str(outputs) else "warning"  # only that LUN also has a map
    assert (found.result, codes(found)) == ((result, [code]) if code else ("healthy", []))


@pytest.mark.parametrize("link", ["ip-10.0.{}.1:3260-iscsi-iqn.2020-01.example:box", "pci-0000:0{0}:00.0-fc-0x500{0}"])
def test_disks_with_one_number_at_one_array_are_one_lun(tmp_path, link):
    disks = {"sdba": (1, 1), "sdbb": (2, 1), "sdd": (1, 2), "sde": (2, 2), "sdf": (1, 3)}
    links = "".join(f"l 9 {link.format(port)}-lun-{lun} -> ../../{disk}\n" for disk, (port, lun) in disks.items())
    volumes = f"{PVS}  /dev/sdd san lvm2 a-- 9g 1g\n  /dev/sdf alone lvm2 a-- 9g 1g\n"
    found, *_ = kept(tmp_path, read(tmp_path, pvereport(**{"ls -l /dev/disk/by-*/": links, "pvs": volumes})))
    (problem,) = found.problems
    assert (problem.code, problem.severity, problem.subject) == ("lvm-on-component-device", "warning", "2 (sdd, sde)")
    assert "vgchange -an san" in problem.remedy


def test_sos_has_the_pairs_of_lsblk_and_the_duplicates_of_lvm(tmp_path):
    pairs = [f'NAME="{disk}" MAJ:MIN="8:0" WWN="0x{wwid(2)[1:]}" TYPE="disk" PKNAME=""' for disk in ("sdd", "sde")]
    uuid = "abcdef-1234-1234-1234-1234-1234-abcdef"
    files = {
        "block/lsblk_-O_-P": "\n".join([*pairs, 'NAME="vault" TYPE="crypt" PKNAME="sde"']),
        "lvm2/pvs_-a_-v_-o_pv_mda_free_--config_global_metadata_read_only_1": (
            f"  WARNING: Not using device /dev/sdba for PV {uuid}.\n  /dev/sda2 --- 0 0 1g\n"
            f"  /dev/mapper/db shared lvm2 a-- 9g 1g 9g {uuid} 0\n  /dev/sdz lvm2 --- 9g 9g\n"
        ),
    }
    found, *_ = kept(tmp_path, read(tmp_path, sos({f"sos_commands/{name}": text for name, text in files.items()})))
    assert {*codes(found)} == {"component-device-in-use", "duplicate-pv"}


def test_clones_have_the_same_initiator_name(tmp_path):
    def capture(node, name):
        sessions = f"Target: iqn.2020-01.example:box\n\tIface Initiatorname: iqn.1993-08.org.debian:{name}\n\tSID: 1\n"
        return replace(read(tmp_path, sos({"sos_commands/iscsi/iscsiadm_-m_session_-P_3": sessions}))[0], node=node)

    assert Audited([capture("a", "a"), capture("b", "b")]).document().result == "healthy"
    found, _, hidden = kept(tmp_path, [capture("a", "clone"), capture("b", "clone")])
    assert (found.result, [*found_in(found)], "clone" in hidden) == ("warning", ["iscsi-initiator-name-shared"], False)


def test_rules_without_their_facts_are_listed_and_leave_the_result():
    found = audit_of(a=MAP)
    lacking = {rule: each.command for each in found.not_examined for rule in each.rules}
    assert found.result == "healthy"
    assert (lacking["duplicate-pv"], lacking["config-lint"]) == ("pvs -a", "pathfleet audit --sudo ssh://HOST")
    assert "component-device-in-use" in lacking


def test_luns_without_maps_and_without_multipathd_are_an_error(tmp_path):
    def audit(name, listed):
        text = host(tmp_path / name, {"etc/multipath/wwids": f"/{wwid(listed)}/\n", "proc/1/comm": "systemd\n"})
        return audit_of(a="".join(line for line in text.splitlines(keepends=True) if "dm-1" not in line))

    found = audit("listed", 2)
    assert (found.result, cells(found)) == ("error", {(wwid(2), "dbhost"): "missing None/None"})
    assert "enable --now" in found_in(found)["daemon-not-running"].remedy
    assert cells(audit("other", 3)) == {}
