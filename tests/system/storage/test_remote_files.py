import pytest

from pathfleet.system.boot import files as boot_files
from pathfleet.system.storage.remote_files import RemoteFiles

MOUNTS = """\
1 0 0:20 / / rw - zfs rpool/ROOT rw
2 1 0:21 / /home rw - zfs rpool/home rw
3 1 0:22 / /tank rw - zfs tank rw
4 1 0:23 / /net rw - nfs4 server:/export rw
5 1 253:1 / /u01 rw - xfs /dev/mapper/db-bin rw
6 1 8:1 / /opt rw - ext4 /dev/sda1 rw
"""


@pytest.mark.parametrize(
    ("path", "is_remote"),
    [
        *((path, False) for path in ("/usr/bin/x", "/home/x", "/opt/x", "/u011/x", "/opt/loop")),
        *((path, True) for path in ("/tank/x", "/net/x", "/u01/x", "/opt/db/x", "/opt/up/x", "/opt/../u01/x")),
    ],
)
def test_files_on_luns_and_servers_are_remote(tmp_path, path, is_remote):
    files = {"proc/1/mountinfo": MOUNTS, "sys/dev/block/8:1/dev": "", "opt/x": ""}
    files |= {"sys/dev/block/253:1/slaves/dm-0": "", "sys/class/block/dm-0/dm/uuid": "mpath-3600"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    for name, target in {"db": "/u01/app", "up": "../u01", "loop": "loop"}.items():
        (tmp_path / "opt" / name).symlink_to(target)
    assert RemoteFiles(tmp_path).has(path) is is_remote


def test_the_files_of_a_boot_include_no_script_on_a_lun(tmp_path):
    for name in ("etc/systemd/system/x", "etc/crontab", "u01/job", "proc/cmdline", "proc/1/mountinfo"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(MOUNTS + "7 1 0:5 / /proc rw - proc proc rw\n")
    (tmp_path / "etc/rc.local").symlink_to("../u01/job")
    assert {*boot_files.read(tmp_path).texts} == {"/etc/crontab", "/proc/cmdline"}
