"""The files in /proc and sysfs of a host with users of LUNs."""

from pathfleet.system.use.users import LunUsers

MAP, NAMESPACE = "36001405" + "a" * 25, "eui." + "b" * 32
LUNS = {MAP: "dm-0", NAMESPACE: "nvme0n1"}
FILES = {
    "sys/block/dm-0/dev": "252:0",
    "run/udev/data/b252:0": f"S:mapper/prod\nS:disk/by-id/wwn-0x{MAP[1:]}\nE:DM_NAME=prod\n",
    "run/udev/data/b259:1": f"S:disk/by-id/nvme-{NAMESPACE}-part1\nS:disk/by-partuuid/0a1b-01\n",
    "sys/block/loop0/loop/backing_file": "/srv/my images/images/105/vm-105-disk-0.raw\n",
    "sys/block/dm-0/dm/name": "prod",
    "sys/block/dm-0/dm/uuid": f"mpath-{MAP}",
    "sys/block/dm-0/holders/dm-1": "",
    "sys/block/dm-1/dm/name": "san--a-vm--104--disk--0",
    "sys/block/dm-1/dm/uuid": "LVM-abc",
    "sys/block/nvme0n1/nvme0n1p1/dev": "259:1",
    "proc/1/mountinfo": "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n"
    "2 1 259:1 / /srv/my\\040images rw - xfs /dev/nvme0n1p1 rw\n"
    "3 2 0:50 / /srv/my\\040images/nfs rw - nfs4 filer:/ rw\n"
    "4 1 259:1 /sub /bound rw - xfs /dev/nvme0n1p1 rw\n",
}


def host(root, arguments, files):
    process = {"proc/77/comm": arguments[0].rpartition("/")[2][:15] + "\n", "proc/77/cmdline": "\0".join(arguments)}
    for name, text in (FILES | process | files).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return LunUsers(root / "sys")


def process(root, pid, name, targets, cgroup="0::/\n"):
    """Write a process that has exactly these files open."""
    directory = root / f"proc/{pid}"
    (directory / "fd").mkdir(parents=True, exist_ok=True)
    (directory / "comm").write_text(f"{name}\n")
    (directory / "cgroup").write_text(cgroup)
    for link in (directory / "fd").iterdir():
        link.unlink()
    for descriptor, target in enumerate(targets, 3):
        (directory / f"fd/{descriptor}").symlink_to(target)
