from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.use.guests.configs import Guests, parse

VM = "nodes/pve1/qemu-server/100.conf"
CT = "nodes/pve2/lxc/101.conf"
MACHINE = b"""\
#root password hunter2%0Ascsi9%3A /dev/mapper/noted
args: -object secret,id=s,data=hunter2 -drive file=/dev/mapper/raw,if=none
cipassword: hunter2
efidisk0: vms:vm-100-disk-0,efitype=4m,size=4M
ide2: none,media=cdrom
name: erp
parent: before
scsi0: vms:vm-100-disk-1,iothread=1,size=32G
scsi1: backup=0,file=/dev/mapper/db
scsi2: vms:vm-100-disk-7
scsihw: virtio-scsi-single
tpmstate0: vms:vm-100-disk-2,size=4M,version=v2.0
unused0: vms:vm-100-disk-3
vmstatestorage: vms

[PENDING]
delete: !scsi2
scsi1: volume=vms:vm-100-disk-4

[special:cloudinit]
ide0: vms:vm-100-cloudinit

[special:fleecing]
fleecing-images: vms:vm-100-fleece-0,vms:vm-100-fleece-1

[before]
name: old
scsi0: vms:vm-100-disk-5
snaptime: 1700000000
vmstate: vms:vm-100-state-before
"""
CONTAINER = b"""\
dev0: path=/dev/sdc,gid=6
hostname: mail
mp0: /srv/mail,mp=/var/mail
rootfs: vms:vm-101-disk-0,size=8G
lxc.mount.entry = /dev/mapper/db dev/db none bind,create=file 0 0

[pve:pending]
mp1: mp=/data,volume=vms:vm-101-disk-1
"""


def disks(found: Guests) -> list[tuple[str, str, bool]]:
    return [(disk.place, disk.source, disk.is_needed) for guest in found.guests for disk in guest.disks]


def test_all_sections_of_a_machine_count_and_a_start_needs_only_some() -> None:
    found = parse({VM: MACHINE})
    assert (found.guests[0].title, found.guests[0].node, found.unread) == ("VM 100 (erp)", "pve1", {})
    assert disks(found) == [
        ("args", "/dev/mapper/raw", True),
        ("efidisk0", "vms:vm-100-disk-0", True),
        ("scsi0", "vms:vm-100-disk-1", True),
        ("scsi1", "/dev/mapper/db", False),
        ("scsi2", "vms:vm-100-disk-7", False),
        ("tpmstate0", "vms:vm-100-disk-2", True),
        ("unused0", "vms:vm-100-disk-3", False),
        ("pending scsi1", "vms:vm-100-disk-4", True),
        ("fleecing-images", "vms:vm-100-fleece-0", False),
        ("fleecing-images", "vms:vm-100-fleece-1", False),
        ("scsi0 of snapshot before", "vms:vm-100-disk-5", False),
        ("vmstate of snapshot before", "vms:vm-100-state-before", False),
    ]
    assert "hunter2" not in repr(found)


def test_a_container_has_mount_points_and_devices() -> None:
    found = parse({CT: CONTAINER})
    assert (found.guests[0].title, found.unread) == ("CT 101 (mail)", {})
    assert [source for _, source, is_needed in disks(found) if is_needed] == [
        "/dev/sdc", "/srv/mail", "vms:vm-101-disk-0", "/dev/mapper/db", "vms:vm-101-disk-1",
    ]  # fmt: skip


def test_a_template_never_starts() -> None:
    assert disks(parse({VM: b"scsi0: vms:base-100-disk-0\ntemplate: 1\n"})) == [
        ("scsi0", "vms:base-100-disk-0", False)
    ]


@pytest.mark.parametrize("content", [MACHINE.replace(b"\n", b"\r\n"), b"\xef\xbb\xbf" + MACHINE, b"#\xfc\n" + MACHINE])
def test_an_editor_changes_nothing(content: bytes) -> None:
    assert parse({VM: content}) == parse({VM: MACHINE})


@pytest.mark.parametrize(
    "content",
    [
        None,
        MACHINE.decode().encode("utf-16"),
        b"scsi0 = vms:a\n",
        b"scsi0: size=4G\n",
        b"scsi0: hunter2\n",
        b"SCSI0: a:b",
    ],
)
def test_what_cannot_be_read_is_unknown_and_not_quoted(content: bytes | None) -> None:
    found = parse({VM: content})
    assert [*found.unread] == [VM]
    assert "hunter2" not in repr(found)


@given(st.binary() | st.text("[]:,=/\n dev0scsi#").map(str.encode))
def test_any_file_is_a_guest(content: bytes) -> None:
    assert len(parse({VM: content}).guests) == 1
