"""A ZFS pool on a single path, in each source and on a node."""

import pytest

from pathfleet.core.doctor.local import examination
from pathfleet.system.disks.unmapped import UnmappedDisks
from pathfleet.system.facts.examine import signs
from pathfleet.system.facts.facts import Outputs, facts_of
from pathfleet.system.maps.sysfs import Sysfs
from tests.features.audit.facts import MAP, MERGED, found_in, host, kept, pvereport, read, sos
from tests.features.audit.hosts import captured, wwid

CODE = "component-device-in-use"
LABEL = "E:ID_FS_LABEL_ENC=payroll\nE:ID_FS_UUID_ENC=42\nE:ID_FS_TYPE=zfs_member\n"
WRITTEN, READ = "9 0 80 1 5 0 64 1 0 1 1", "9 0 80 1 0 0 0 0 0 1 1"
GUID, STAT = "proc/spl/kstat/zfs/payroll/guid", "sys/block/sde/sde1/stat"
FILES = {
    "proc/spl/kstat/zfs/arcstats": "",
    GUID: "42",
    STAT: WRITTEN,
    "sys/block/sdd/sdd1/stat": READ,
    "sys/block/sdd/sdd1/dev": "8:33",
    "sys/block/sde/sde1/dev": "8:49",
    **{f"run/udev/data/b8:{minor}": LABEL for minor in (33, 49)},
    **{f"run/udev/data/b8:{minor}": "E:ID_PART_TABLE_TYPE=gpt" for minor in (32, 48)},
}
WHOLE_DISK = {STAT: READ, "sys/block/sde/stat": WRITTEN, "run/udev/data/b8:48": LABEL}


def verdict(tmp_path, captures):
    """Return the disk that the audit names, `unsure`, or None."""
    audit, _, hidden = kept(tmp_path, captures)
    assert "payroll" not in hidden
    if not (problem := found_in(audit).get(CODE)):
        return "unsure" if "zfs" in captures[0].lacks else None
    assert (audit.result, problem.detail.count("ZFS pool payroll")) == ("warning", 1)
    assert "`zpool export payroll`" in problem.remedy
    return problem.detail.split()[0]


@pytest.mark.parametrize(
    ("changes", "luns", "expected"),
    [
        pytest.param({}, (2, 2), "sde", id="partition"),
        pytest.param(WHOLE_DISK, (2, 2), "sde", id="whole disk"),
        pytest.param({GUID: None, "proc/spl/kstat/zfs/payroll/txgs": ""}, (2, 2), "sde", id="old ZFS"),
        pytest.param({GUID: None}, (2, 2), None, id="exported"),
        pytest.param({GUID: "7"}, (2, 2), None, id="pool of a guest"),
        pytest.param({}, (2, 3), None, id="local mirror"),
        pytest.param(WHOLE_DISK, (1, 1), None, id="former path"),
        pytest.param({"run/udev/data/b8:0": LABEL, "sys/block/sdba/stat": WRITTEN}, (2, 3), None, id="on the map"),
        pytest.param({STAT: READ}, (2, 2), "unsure", id="read-only or clone"),
        pytest.param({f"run/udev/data/b8:{minor}": "E:A=1" for minor in (33, 49)}, (2, 2), "unsure", id="new"),
    ],
)
def test_a_node_and_the_script_find_the_disk_that_a_pool_has_open(tmp_path, changes, luns, expected):
    files = {name: text for name, text in (FILES | changes).items() if text is not None}
    assert verdict(tmp_path, captured(a=host(tmp_path / "root", files, wwids=(1, 1, *luns)))) == expected
    own = examination(facts_of("a", 0, Sysfs(tmp_path / "root/sys"), Outputs(mounts=({}, None))))
    told = [match.names["DEV"] for match in own.matches if match.code == CODE] + ["unsure"] * ("zfs" in own.kinds)
    assert told == ([expected] if expected else [])


def test_the_script_of_an_earlier_release_has_not_looked(tmp_path):
    lines = host(tmp_path / "root").splitlines(keepends=True)
    assert verdict(tmp_path, captured(a="".join(line for line in lines if "/spl/" not in line))) == "unsure"


def test_an_import_makes_an_examination_due(tmp_path):
    (tmp_path / "sys").mkdir()
    before = signs(tmp_path / "sys")
    (tmp_path / GUID).parent.mkdir(parents=True)
    assert signs(tmp_path / "sys") != before


def test_a_pool_keeps_a_removed_disk_until_it_is_online(tmp_path):
    host(tmp_path, FILES)
    link, target = tmp_path / "sys/block/sde", "../devices/host7/session1/target7:0:0/7:0:0:2/block/sde"
    (link.parent / target).parent.mkdir(parents=True)
    link.rename(link.parent / target)
    link.symlink_to(target)
    (disk,) = UnmappedDisks(Sysfs(tmp_path / "sys"), float).read(frozenset())
    assert disk.users == ("ZFS pool payroll",)
    link.unlink()
    for state, expected in (("SUSPENDED", (disk,)), ("ONLINE", ())):
        (tmp_path / GUID).with_name("state").write_text(state)
        assert UnmappedDisks(Sysfs(tmp_path / "sys"), float).read(frozenset(), [disk]) == expected


def status(vdev):
    rows = "".join(f"\t{name}  ONLINE  0  0  0\n" for name in ("payroll", "  mirror-0", "    sda3", f"    {vdev}"))
    head = "  pool: payroll\n state: ONLINE\nconfig:\n\n\tNAME STATE READ WRITE CKSUM\n"
    return f"{head}{rows}\nerrors: No known data errors\n"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        *((status(name), "sde") for name in ("sde", "/dev/sde1", f"scsi-{wwid(2)}", "slot4")),
        (status(f"wwn-0x{wwid(2)[1:]}-part1"), "sdd"),
        *((status(name), None) for name in ("db", "db-part1", f"scsi-{wwid(1)}", "sdba", "nvme0n1")),
        ("no pools available", None),
        (status("slot9"), "unsure"),
        (status("sde").partition("sda3")[0], "unsure"),
        ("ERROR: command 'zpool status' failed: got timeout", "unsure"),
    ],
    ids=range(14),
)
@pytest.mark.parametrize("is_pasted", [False, True])
def test_zpool_status_names_a_disk_in_many_ways(tmp_path, text, expected, is_pasted):
    links = "".join(f"lrwxrwxrwx 1 root root 9 {name} -> ../../sde\n" for name in (f"scsi-{wwid(2)}", "slot4"))
    outputs = {"lsblk -M": MERGED, "ls -l /dev/disk/by-*/": links, "zpool status": text, "multipath -ll": MAP}
    pasted = "".join(f"root@a:~# {command}\n{output}\n" for command, output in outputs.items())
    assert verdict(tmp_path, captured(a=pasted) if is_pasted else read(tmp_path, pvereport(**outputs))) == expected


@pytest.mark.parametrize(("guid", "stat", "expected"), [(42, WRITTEN, "sde"), (7, WRITTEN, None), (42, "", "unsure")])
def test_sos_has_labels_and_counters_instead_of_the_status(tmp_path, guid, stat, expected):
    disks = {"sdba": 1, "sdbb": 1, "sdd": 2, "sde": 2}
    row = 'NAME="{}" FSTYPE="zfs_member" LABEL="payroll" UUID="42" WWN="0x{}"\n'
    files = {
        "sos_commands/block/lsblk_-O_-P": "".join(row.format(name, wwid(lun)[1:]) for name, lun in disks.items()),
        "sos_commands/zfs/zpool_status_-vx": "all pools are healthy\n",
        "sos_commands/zfs/zpool_get_all_payroll": f"payroll  guid  {guid}  -\npayroll  load_guid  5  -\n",
        "proc/diskstats": f"   8  0 sdba {WRITTEN}\n   8  32 sdd {READ}\n   8  48 sde {stat}\n",
    }
    assert verdict(tmp_path, read(tmp_path, sos(files))) == expected
