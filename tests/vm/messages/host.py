"""A host with the Debian package, a webhook and libvirt, whose array can refuse requests and logins."""

import gzip
import json
import os
import re
from contextlib import contextmanager

from pathfleet.core.logs.journal import UNITS
from tests.cli.commands import run
from tests.journals import JOURNALS
from tests.patience import block_until
from tests.vm import installation
from tests.vm.guest.refusing import CHAP_SECRET, CHAP_USER, STORES, WWIDS
from tests.vm.guest.target import IQN, PORTALS
from tests.vm.installation import GUEST_HOME
from tests.vm.reboot.host import SLOW, Host
from tests.vm.verdicts.node import AT_ARRAY, OWN, SECONDS
from tests.vm.verdicts.route import MESSAGES, PORT

PACKAGES = (
    *("libvirt-daemon", "libvirt-daemon-driver-qemu", "libvirt-daemon-log", "libvirt-clients"),
    *("systemd-container", "qemu-system-x86", "ethtool", "iputils-ping", "lxc"),
)
_FIELDS = ("__REALTIME_TIMESTAMP", "_BOOT_ID", "_HOSTNAME", "_TRANSPORT", "_SYSTEMD_UNIT", "MESSAGE")
_ALIASES = "".join(f"  multipath {{\n    wwid {WWIDS[name]}\n    alias {name}\n  }}\n" for name in STORES)
_FILES = {
    "/etc/systemd/system/array.service": f"""[Unit]
DefaultDependencies=no
After=sys-kernel-config.mount systemd-remount-fs.service systemd-udevd.service
Before=sysinit.target network-pre.target networking.service
[Service]
Type=oneshot
RemainAfterExit=yes
WorkingDirectory={GUEST_HOME}
ExecStart=python3 -m guest.refusing networks
ExecStart={AT_ARRAY} python3 -m guest.refusing serve
[Install]
WantedBy=sysinit.target
""",
    "/etc/systemd/system/webhook.service": f"""[Service]
ExecStart=python3 {GUEST_HOME}/guest/webhook.py {PORT} {MESSAGES}
[Install]
WantedBy=multi-user.target
""",
    "/etc/network/interfaces.d/san": "".join(
        f"auto san{portal}\niface san{portal} inet static\n  address {address}/24\n" for portal, address in OWN.items()
    ),
    "/etc/multipath.conf": f"""overrides {{
  no_path_retry queue
  path_checker tur
  path_grouping_policy multibus
  path_selector "round-robin 0"
}}
multipaths {{
{_ALIASES}}}
""",
    "/etc/multipath/wwids": "".join(f"/{WWIDS[name]}/\n" for name in STORES),
    "/etc/nvme/discovery.conf": "".join(f"-t tcp -a {address} -s 4420\n" for address in PORTALS.values()),
    "/etc/lvm/lvmlocal.conf": 'devices { global_filter = ["r|loop|", "r|flash|"] }\n',
    "/etc/libvirt/qemu.conf": 'security_driver = "none"\ncgroup_controllers = []\n',
}
#: Writes sector 2 through the BIOS, waits a second, and repeats.
_BOOT_SECTOR = bytes.fromhex("31c0 8ec0 fb  b80103 b90200 ba8000 bb007c cd13  b486 b90f00 31d2 cd15  ebe7")
_DOMAIN = """<domain type="qemu">
  <name>files</name><memory unit="MiB">16</memory><os><type arch="x86_64">hvm</type></os>
  <devices>
    <disk type="block"><driver name="qemu" type="raw" cache="none"/><source dev="{}"/><target dev="vda"/></disk>
    <controller type="scsi" model="virtio-scsi"/><controller type="usb" model="none"/><memballoon model="none"/>
  </devices>
</domain>"""


def device(lun):
    return f"/dev/mapper/{lun}" if lun in STORES else f"/dev/disk/by-id/nvme-{WWIDS[lun]}"


def commands_in(remedy):
    return re.findall("`([^`]+)`", remedy)


@contextmanager
def fault(host, planting, repair):
    host.array(planting)
    try:
        yield
    finally:
        host.array(repair)


class RefusedHost(Host):
    def set_up(self):
        installation.install_commands(self.machine)
        for file in (SLOW, *_FILES.items()):
            self.write(*file)
        self.run("systemctl disable --now libvirtd.service; systemctl enable --now array webhook")
        self.run("modprobe -a scsi_dh_alua nvme-tcp && ifup -a && multipathd reconfigure")
        settings = {"authmethod": "CHAP", "username": CHAP_USER, "password": CHAP_SECRET}
        options = " ".join(f"-n node.session.auth.{name} -v {value}" for name, value in settings.items())
        for portal, address in PORTALS.items():
            self.run(f"iscsiadm -m node -T {IQN} -p {address}:3260,{portal} -o new")
        self.run(f"iscsiadm -m node -o update -n node.startup -v automatic {options}")
        self.run("systemctl restart open-iscsi nvmf-autoconnect")
        installation.start_package(self.machine)
        self.until_healthy()
        self.run(f"pathfleet alerts routes add hook json://127.0.0.1:{PORT}/")

    def forget_outages(self):
        """Also forget the messages and the alerts of earlier tests."""
        if self._is_used:
            self.run("systemctl stop pathfleet-executor; journalctl --rotate; rm -f /var/log/journal/*/*@*")
            self.run("dmesg --clear")  # an audit reads it if the journal lacks the boot
            self.run("echo 'a new test' > /dev/kmsg; systemctl start --no-block pathfleet-executor")
        super().forget_outages()

    def until_healthy(self):
        self.until_cells(*["optimal 2/2"] * len(WWIDS))

    def array(self, *steps):
        self.run(f"cd {GUEST_HOME}; {AT_ARRAY} python3 -m guest.refusing {' '.join(map(repr, steps))}")

    def disks(self, name):
        names = self.run(f"ls /sys/block/$(basename $(realpath {device(name)}))/slaves")
        return [f"/dev/{disk}" for disk in names.split()]

    def succeeds(self, command):
        return self.machine.run(command, check=False).code == 0

    def mount_new(self, lun):
        """Mount a new file system with one file at /mnt, and wait until the agent knows."""
        self.run(f"mkfs.ext4 -qF -b 4096 {device(lun)} && mount {device(lun)} /mnt")
        assert self.can_write()
        self.until(f"status {WWIDS[lun]}", lambda status: "/mnt" in json.dumps(status))

    def can_write(self):
        return self.succeeds("dd if=/dev/zero of=/mnt/file bs=64k count=1 conv=fsync && sync -f /mnt")

    def can_read(self):
        return self.succeeds("dd if=/mnt/file of=/dev/null bs=64k iflag=direct")

    def start_guest(self, lun):
        self.machine.run(f"dd of={device(lun)} conv=fsync", stdin=_BOOT_SECTOR.ljust(510, b"\0") + b"\x55\xaa")
        self.write("/run/files.xml", _DOMAIN.format(device(lun)))
        self.run("systemctl start libvirtd virtlogd && virsh create /run/files.xml")
        self.until_guest_writes()

    def define_guest(self, lun):
        self.write("/run/files.xml", _DOMAIN.format(device(lun)))
        self.run("systemctl start libvirtd && virsh define /run/files.xml")

    def until_guest_writes(self):
        def writes():
            return self.run("virsh domblkstat files vda | grep wr_req")

        block_until(writes, writes().__ne__, seconds=SECONDS, every=3)

    def problem(self, kind):
        """Return the agent's problem once it rests on messages of this kind, and has settled."""
        problem = _with(kind, self.until("status", lambda status: _with(kind, status)))
        self.text("status --details")
        return problem

    def audited_problem(self, kind):
        """Return the same of an audit over SSH."""
        problem = block_until(lambda: _with(kind, self.audit("ssh://root@guest")), seconds=SECONDS / 2, every=3)
        print("audit:", *(problem[field] for field in ("severity", "title", "detail", "remedy")), sep=" | ")
        return problem

    def alerts(self):
        messages = map(json.loads, self.run(f"cat {MESSAGES}").splitlines())
        return [f"{message['title']}\n{message['message']}" for message in messages if message["event"] != "end"]

    def alert(self):
        """Return the first alert."""
        first, *_ = block_until(self.alerts, seconds=SECONDS, every=2, explain=lambda: self.text("alerts list")[1])
        print(f"alert: {first}")
        return first

    def end_of_outage(self):
        """Return the first end that reports what has happened to I/O."""

        def ends():
            messages = map(json.loads, self.run(f"cat {MESSAGES}").splitlines())
            texts = [message["message"] for message in messages if message["event"] == "end"]
            return [text for text in texts if text.startswith("I/O ")]

        first, *_ = block_until(ends, seconds=SECONDS, every=2, explain=lambda: self.run(f"cat {MESSAGES}"))
        print(f"end: {first}")
        return first

    def until_no_alert(self):
        """Wait for the end of earlier alerts. Until then, a fault of the same part only continues one."""
        self.until("alerts list", lambda listing: not listing["alerts"])

    def until_ok(self):
        block_until(lambda: self.text("status --one-line")[0] == 0, seconds=SECONDS, every=5)

    def log_alone(self, name):
        """Return what an audit says about the journal alone. With PATHFLEET_RECORD, keep that as a fixture."""
        if os.environ.get("PATHFLEET_RECORD"):
            matches = " + ".join(f"_SYSTEMD_UNIT={unit}" for unit in UNITS)
            entries = map(json.loads, self.run(f"journalctl -b -o json _TRANSPORT=kernel + {matches}").splitlines())
            lines = (json.dumps({field: entry[field] for field in _FIELDS if field in entry}) for entry in entries)
            (JOURNALS / f"{name}.json.gz").write_bytes(gzip.compress("\n".join(lines).encode(), mtime=0))
        ran = run("audit", "-", stdin=self.run("journalctl -b").encode())
        print(ran.out)
        assert ran.code != 0
        return " ".join(ran.out.split())


def _with(kind, status):
    for problem in status["problems"]:
        if problem["settled"] and any(event["kind"] == kind for event in problem["events"]):
            return problem
    return None
