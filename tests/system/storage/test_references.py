import pytest

from pathfleet.core.storage.tasks import References
from pathfleet.system.storage.references import references_to
from tests.system.san import write

GUEST = "etc/libvirt/qemu/web.xml"
WEB = References(guests=("VM web",))


def domain(source):
    return f"<domain><devices><disk><source {source}/></disk></devices></domain>"


@pytest.mark.parametrize(
    ("file", "text", "expected"),
    [
        (GUEST, domain("dev='/dev/vms/a-b'"), WEB),
        (GUEST, domain("dev='/dev/mapper/vms-a--b'"), WEB),
        (GUEST, domain("dev='/dev/disk/by-id/dm-uuid-LVM-x'"), WEB),
        (GUEST, domain("pool='san' volume='a-b'"), WEB),
        (GUEST, domain("dev='/dev/vms/a'"), References()),
        (GUEST, "<domain", References(unread=(f"/{GUEST}",))),
        ("etc/fstab", "/dev/vms/a-b /srv ext4 nofail 0 0", References(mounts=("/srv",))),
        ("etc/fstab", "UUID=12 /srv ext4", References(mounts=("/srv",))),
        ("etc/fstab", "#/dev/vms/a-b /srv ext4\nUUID=34 / ext4", References()),
    ],
)
def test_each_name_of_a_volume_counts(tmp_path, file, text, expected):
    (tmp_path / "etc/systemd/system").mkdir(parents=True)
    for link in ("dev/vms/a-b", "dev/disk/by-uuid/12", "dev/disk/by-id/dm-uuid-LVM-x"):
        (tmp_path / link).parent.mkdir(parents=True)
        (tmp_path / link).symlink_to("../" * (link.count("/") - 1) + "dm-7")
    write(tmp_path, "dev/dm-7", "")
    write(
        tmp_path, "etc/libvirt/storage/san.xml", "<pool type='logical'><target><path>/dev/vms</path></target></pool>"
    )
    write(tmp_path, file, text)
    assert references_to(tmp_path, "vms", "a-b") == expected
