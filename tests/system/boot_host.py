"""The files of a host that decide what returns after a reboot."""

import os
import subprocess
from pathlib import Path

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.fabric.state.boot_forecast import forecast
from pathfleet.core.storage import storagecfg
from pathfleet.system.boot import files as boot_files
from pathfleet.system.facts.examine import with_files
from pathfleet.system.facts.facts import Outputs, facts_of
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import mounts_below
from tests.core.examined import advice

IQN, NQN = "iqn.2003-01.org.example:erp", "nqn.2014-08.org.example:fast"
WWID, EUI = "36001405" + "a" * 25, "eui." + "b" * 32
A, B = "10.0.1.1", "10.0.2.1"
SECRET = "DHHC-1:00:c2VjcmV0c2VjcmV0:"
UNITS = ("open-iscsi", "iscsid", "nvmf-autoconnect", "multipathd")
CODES = {
    *("iscsi-login-not-at-boot", "nvme-connect-not-at-boot", "service-not-at-boot", "map-not-allowed"),
    *("fstab-without-netdev", "fstab-unstable-name", "volume-not-at-boot"),
}
WHOLE = "whole"


class Host:
    """A Debian host with a LUN over two portals, and a partition with a logical volume on it. Everything returns."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.policy = "strict"
        self.mounted = ""
        for number, (disk, address) in enumerate((("sda", A), ("sdb", B)), 1):
            self.session(number, disk, address)
            self.record(address)
        self.dm(0, "erp", f"mpath-{WWID}", "sda", "sdb")
        self.dm(1, "erp-part1", f"part1-mpath-{WWID}", "dm-0")
        self.dm(2, "my--vg-data", "LVM-1", "dm-1")
        self.write("etc/multipath/wwids", f"/{WWID}/\n")
        for unit in UNITS:
            self.unit(unit)

    def write(self, name: str, text: str) -> Path:
        file = self.root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def link(self, name: str, target: str) -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).unlink(missing_ok=True)
        (self.root / name).symlink_to(target)

    def session(self, number, disk, address, iface="default", parent=None):
        place = f"devices/host{number}/{parent or f'session{number}'}/target{number}:0:0/{number}:0:0:1/block/{disk}"
        self.write(f"sys/{place}/device/wwid", f"naa.{WWID[1:]}\n")
        self.link(f"sys/block/{disk}", f"../{place}")
        self.write(f"sys/class/iscsi_session/session{number}/targetname", IQN)
        self.write(f"sys/class/iscsi_session/session{number}/ifacename", iface)
        self.write(f"sys/class/iscsi_connection/connection{number}:0/persistent_address", address)
        self.write(f"sys/class/iscsi_connection/connection{number}:0/persistent_port", "3260")
        if (self.root / "sys/block/dm-0").exists():
            self.write(f"sys/block/dm-0/slaves/{disk}", "")

    def dm(self, number, name, uuid, *below):
        for file, text in {"dm/name": name, "dm/uuid": uuid, "dev": f"254:{number}"}.items():
            self.write(f"sys/block/dm-{number}/{file}", text)
        for each in below:
            self.write(f"sys/block/dm-{number}/slaves/{each}", "")
            self.write(f"sys/block/{each}/holders/dm-{number}", "")

    def record(self, address, startup="automatic", more="", at="var/lib/iscsi/nodes/{}/{},3260,1/default"):
        text = f"node.startup = {startup}\nnode.session.auth.password = {SECRET}\nnode.conn[0].startup = manual\n"
        return self.write(at.format(IQN, address), f"# BEGIN RECORD\n{text}{more}\n# END RECORD\n")

    def unit(self, name, state="enabled", text="[Unit]\n"):
        name = name if "." in name else f"{name}.service"
        file = self.write(f"usr/lib/systemd/system/{name}", text)
        wants = f"etc/systemd/system/sysinit.target.wants/{name}"
        self.link(wants, str(file))
        if state in ("disabled", "absent"):
            (self.root / wants).unlink()
        if state == "absent":
            file.unlink()
        if state == "masked":
            self.link(f"etc/systemd/system/{name}", os.devnull)

    def namespace(self, model="Linux"):
        for number, address in enumerate((A, B)):
            values = {"transport": "tcp", "subsysnqn": NQN, "state": "live", "model": model}
            for name, text in (values | {"address": f"traddr={address},trsvcid=4420"}).items():
                self.write(f"sys/class/nvme/nvme{number}/{name}", text)
            for place in (f"class/nvme/nvme{number}", "block"):
                self.write(f"sys/{place}/nvme0c{number}n1/ana_state", "optimized")
                self.write(f"sys/{place}/nvme0c{number}n1/wwid", EUI)
        self.write("sys/block/nvme0n1/wwid", EUI)
        self.write("sys/block/nvme0n1/dev", "259:0")

    def mount(self, number, place):
        self.mounted += f"30 1 {number} / {place} rw - ext4 /dev/x rw\n"
        self.write("proc/1/mountinfo", self.mounted)

    def facts(self):
        told = Outputs(effective=f'defaults {{\n\tfind_multipaths "{self.policy}"\n}}\n')
        told = with_files(told, self.root / "etc/multipath.conf", self.root / "etc/multipath")
        told = replace(told, boot=boot_files.read(self.root), mounts=mounts_below(self.root))
        return facts_of("n1", 0, Sysfs(self.root / "sys"), told)

    def paths(self, storages=""):
        """Return how many paths return, and how many may, of the one LUN that is not whole."""
        outcomes = forecast(self.facts(), storagecfg.parse(storages)).outcomes
        assert len(outcomes) <= 1
        return next(((each.back, each.unknown) for each in outcomes), WHOLE)

    def advice(self, **more):
        return {
            each.code: each for each in advice(Examined(0, facts={"n1": self.facts()}, **more)) if each.code in CODES
        }

    def follow(self, remedy):
        """Run the commands of a remedy on this host's files."""
        for command in remedy.split("`")[1::2]:
            subprocess.run(["/bin/sh", "-c", command.replace(" /etc/", f" {self.root}/etc/")], check=True)


def cpio(files):
    """Return an archive with these texts. None makes a directory."""
    entries = b""
    for name, content in (*files.items(), ("TRAILER!!!", "")):
        mode, text = (0o40755, "") if content is None else (0o100644, content)
        fields = (0, mode, *[0] * 4, len(text), *[0] * 4, len(name) + 1, 0)
        for piece in (f"070701{''.join(f'{each:08X}' for each in fields)}{name}\0", text):
            entries += piece.encode() + bytes(-len(piece) % 4)
    return entries + bytes(-len(entries) % 512)
