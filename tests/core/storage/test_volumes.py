from __future__ import annotations

from contextlib import nullcontext

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.storage import volumes
from pathfleet.core.storage.volumes import Disk, Group, LogicalVolume
from pathfleet.errors import BadValue, CannotTell, Refused
from tests.core.tables import table

WWID = "3600a098038314c6c6e3f4b6f4c6c5a30"
NAMES = st.from_regex(r"[A-Za-z0-9+_.][A-Za-z0-9+_.-]{0,15}", fullmatch=True)


def test_paths_of_maps_and_volumes() -> None:
    assert volumes.map_path(WWID) == f"/dev/disk/by-id/dm-uuid-mpath-{WWID}"
    assert volumes.wwid_in(volumes.map_path(WWID)) == WWID
    assert volumes.wwid_in("/dev/sdb") is None
    assert volumes.volume_path("vms", "vm-100-disk-0") == "/dev/vms/vm-100-disk-0"


@pytest.mark.parametrize(
    ("wwid", "link"),
    [
        ("1ATA_x+y=z#1", "1ATA_x+y=z#1"),
        ("SVEND_a(b)c|d", r"SVEND_a\x28b\x29c\x7cd"),
        (r"SVEND_a\x22b", r"SVEND_a\x22b"),
    ],
)
def test_special_characters_of_a_wwid_are_escaped_in_its_path(wwid: str, link: str) -> None:
    assert volumes.map_path(wwid) == volumes.BY_ID + link
    assert volumes.wwid_in(volumes.map_path(wwid)) == wwid


@pytest.mark.parametrize("name", ["-a", ".", "..", "a b", "a/b", "", "x" * 101, "snapshot1", "a_rmeta_0", "vg\n"])
def test_an_invalid_lvm_name_is_refused(name: str) -> None:
    with pytest.raises(BadValue):
        volumes.check_names("vg", name)


def test_names_too_long_for_device_mapper_are_refused() -> None:
    volumes.check_names("v" * 26, "a" * 100)
    with pytest.raises(BadValue, match="a name that fits"):
        volumes.check_names("v-" * 26, "a" * 60)


@given(NAMES, NAMES)
def test_a_device_mapper_name_is_split_into_group_and_volume(group: str, name: str) -> None:
    if group.endswith("-"):
        group += "g"
    dm = f"{group.replace('-', '--')}-{name.replace('-', '--')}"
    assert volumes.volume_of_dm(dm) == f"{group}/{name}"


@pytest.mark.parametrize(
    ("text", "size"), [("32G", 32 << 30), ("1", 1 << 20), ("1048577", 2 << 20), ("512K", 1 << 20), ("2T", 2 << 40)]
)
def test_a_size_is_rounded_up_to_mebibytes(text: str, size: int) -> None:
    assert volumes.size_in(text) == size


@pytest.mark.parametrize("text", ["", "0", "-1", "1.5", "1X", "G", "1G\n", "٣G", "9" * 30])
def test_an_invalid_size_is_refused(text: str) -> None:
    with pytest.raises(BadValue):
        volumes.size_in(text)


def test_a_new_disk_of_a_guest_gets_the_first_free_number() -> None:
    assert volumes.free_name(100, frozenset()) == "vm-100-disk-0"
    assert volumes.free_name(100, frozenset(("vm-100-disk-0", "vm-100-disk-2"))) == "vm-100-disk-1"
    assert volumes.owner_in("vm-100-disk-1") == 100
    assert volumes.owner_in("data") is None


GROUPS = """
  {
      "report": [
          {
              "vg": [
                  {"vg_name":"vms", "vg_uuid":"527Djh-pXSr", "vg_size":"310378496", "vg_free":"4194304", "vg_extent_size":"4194304", "lv_count":"2", "vg_partial":""}
              ]
          }
      ]
  }
"""  # noqa: E501
DISKS = f"""
  {{
      "report": [
          {{
              "pv": [
                  {{"pv_name":"/dev/disk/by-id/dm-uuid-mpath-{WWID}", "vg_name":"vms", "pv_size":"310378496", "dev_size":"314572800", "pv_missing":""}},
                  {{"pv_name":"[unknown]", "vg_name":"vms", "pv_size":"310378496", "dev_size":"0", "pv_missing":"missing"}},
                  {{"pv_name":"/dev/disk/by-id/dm-uuid-mpath-3600b", "vg_name":"", "pv_size":"314572800", "dev_size":"314572800", "pv_missing":""}}
              ]
          }}
      ]
  }}
"""  # noqa: E501
VOLUMES = """
  {
      "report": [
          {
              "lv": [
                  {"lv_name":"vm-101-disk-0", "lv_size":"16777216", "lv_active":"", "lv_device_open":"", "lv_path":"/dev/vms/vm-101-disk-0", "lv_tags":"", "lv_attr":"-wi-------", "lv_uuid":"b"},
                  {"lv_name":"vm-100-disk-0", "lv_size":"16777216", "lv_active":"active", "lv_device_open":"open", "lv_path":"/dev/vms/vm-100-disk-0", "lv_tags":"a,pve-vm-100", "lv_attr":"-wi-ao----", "lv_uuid":"a"}
              ]
          }
          ,
          {"log": []}
      ]
  }
"""  # noqa: E501


def test_lvm_reports_are_read() -> None:
    assert volumes.groups(GROUPS) == (Group("vms", "527Djh-pXSr", 310378496, 4194304, 4194304, 2, partial=False),)
    assert volumes.disks(DISKS) == (
        Disk(volumes.map_path(WWID), WWID, "vms", 310378496, 314572800),
        Disk("[unknown]", None, "vms", 310378496, 0, missing=True),
        Disk(volumes.map_path("3600b"), "3600b", None, 314572800, 314572800),
    )
    assert volumes.volumes(VOLUMES) == (
        LogicalVolume(
            "vm-100-disk-0", 16777216, True, True, "/dev/vms/vm-100-disk-0", ("a", "pve-vm-100"), "plain", "a"
        ),
        LogicalVolume("vm-101-disk-0", 16777216, False, False, "/dev/vms/vm-101-disk-0", kind="plain", uuid="b"),
    )


def test_a_volume_with_unknown_use_does_not_count_as_closed() -> None:
    (one, _) = volumes.volumes(VOLUMES.replace('"open"', '"unknown"'))
    assert one.open is None


@pytest.mark.parametrize(
    "text",
    ["", "[]", "{", '{"report": 1}', '{"report":[{"vg":[{"vg_name":"a"}]}]}', GROUPS.replace("4194304", "4 MiB")],
)
def test_an_invalid_report_is_an_error(text: str) -> None:
    with pytest.raises(CannotTell, match="LVM"):
        volumes.groups(text)


MIB = 1 << 20


@table(
    ("name", "kind", "refusal"),
    {
        "a raw volume": ("vm-100-disk-0", "plain", None),
        "of an unknown kind": ("vm-100-disk-0", None, None),
        "a thin volume": ("vm-100-disk-0", "thin", "thin"),
        "a thin pool": ("pool", "thin-pool", "thin-pool"),
        "an LVM snapshot": ("frozen", "snapshot", "snapshot"),
        "its origin": ("data", "snapshot-origin", "snapshot-origin"),
        "a qcow2 image": ("vm-100-disk-0.qcow2", "plain", "pvesm free"),
        "its snapshot": ("snap_vm-100-disk-0_before.qcow2", "plain", "qm delsnapshot"),
        "an image that is being freed": ("del-vm-100-disk-0.qcow2", "plain", None),
    },
)
def test_only_a_raw_volume_that_stands_alone_is_resized_or_freed(name, kind, refusal):
    with pytest.raises(Refused, match=refusal) if refusal else nullcontext():
        volumes.refuse_unhandled(LogicalVolume(name, MIB, False, False, "", kind=kind))


@table(
    ("name", "is_refused"),
    {
        "a guest's disk": ("vm-100-disk-0", False),
        "one that is being freed": ("del-vm-100-disk-0", True),
        "space that is being zeroed": (volumes.temporary_prefix("pve1") + "0123abcd", True),
        "an admin's own volume": ("zeroing-tests", False),
        "a longer name": (volumes.temporary_prefix("pve1") + "0123abcd-copy", False),
    },
)
def test_a_volume_that_gets_zeros_gets_no_user(name, is_refused):
    with pytest.raises(Refused) if is_refused else nullcontext():
        volumes.refuse_overwritten("san", name)


def test_each_node_has_its_own_temporary_volumes():
    assert volumes.temporary_prefix("pve1") != volumes.temporary_prefix("pve2")


def test_only_a_qcow2_image_has_snapshots_and_only_its_own():
    names = ["snap_vm-100-disk-1_a.qcow2", "snap_vm-100-disk-10_a.qcow2", "snap_vm-100-disk-1_raw"]
    assert volumes.snapshots_of("vm-100-disk-1.qcow2", names) == names[:1]
    assert volumes.snapshots_of("vm-100-disk-1", names) == []


@pytest.mark.parametrize(
    ("throughput", "on_proxmox", "rate"),
    [
        (None, True, 10 * MIB),
        ("0", True, 10 * MIB),
        (None, False, None),
        ("-10485760", False, 10 * MIB),
        ("2k", True, 2048),
        ("1.5m", True, 1536 * 1024),
        ("1G", True, 10**9),
    ],
)
def test_the_rate_of_zeros_follows_cstream(throughput, on_proxmox, rate):
    assert volumes.wiping_rate(throughput, on_proxmox=on_proxmox) == rate


@pytest.mark.parametrize("throughput", ["", "fast", "10 MB", "1t"])
def test_an_unreadable_rate_is_not_taken_for_no_limit(throughput):
    with pytest.raises(BadValue):
        volumes.wiping_rate(throughput, on_proxmox=False)


@pytest.mark.parametrize(("size", "rounded"), [(512, 4 * MIB), (4 * MIB, 4 * MIB), (4 * MIB + 512, 8 * MIB)])
def test_a_volume_gets_whole_extents(size, rounded):
    assert Group("vms", "uuid", 0, 0, 4 * MIB, 0, False).rounded(size) == rounded


def test_a_guest_can_name_a_volume_by_each_link_of_udev():
    group = Group("my-vg", "AA-BB", 0, 0, MIB, 1, False)
    volume = LogicalVolume("vm-1", MIB, True, True, "", uuid="cc-dd")

    assert {*volumes.paths_of(group.name, volume.name), volumes.uuid_path(group, volume)} == {
        "/dev/my-vg/vm-1",
        "/dev/mapper/my--vg-vm--1",
        "/dev/disk/by-id/dm-name-my--vg-vm--1",
        "/dev/disk/by-id/dm-uuid-LVM-AABBccdd",
    }
