"""A host with the Debian package, three mounts under I/O, a webhook, and a monitor that records the status."""

import json
import time
from contextlib import contextmanager
from itertools import groupby
from textwrap import dedent

from tests.patience import block_until
from tests.vm import installation
from tests.vm.guest.array import nqn
from tests.vm.guest.monitor import NO_ANSWER, PAUSE_SECONDS
from tests.vm.guest.routine import FIRST_PV, LASTING, MOUNTED, MOUNTED_NAMESPACE, SECOND_PV, SUBSYSTEMS, uuid
from tests.vm.guest.target import IQN, PORTALS, wwid
from tests.vm.installation import GUEST_HOME
from tests.vm.reboot.host import CABLES, DISCOVERY, SLOW, Host
from tests.vm.remedies.host import SCAN
from tests.vm.verdicts.node import AT_ARRAY, OWN
from tests.vm.verdicts.route import PORT


def device(volume):
    return f"/dev/mapper/{wwid(volume)}"


def namespace(number):
    return f"/dev/disk/by-id/nvme-uuid.{uuid(number)}"


def disks(number):
    """Return a pattern for the SCSI devices with a LUN number."""
    return f"/sys/class/scsi_disk/*:{number}/device"


def _outside_service(*lines):
    """Return a unit for something that is no part of a real host. It starts first, and stays through the shutdown."""
    return "\n".join(
        (
            "[Unit]\nDefaultDependencies=no\nBefore=sysinit.target network-pre.target networking.service",
            "After=sys-kernel-config.mount systemd-remount-fs.service systemd-udevd.service",
            f"[Service]\nWorkingDirectory={GUEST_HOME}",
            *lines,
            "[Install]\nWantedBy=sysinit.target\n",
        )
    )


MOUNTS = {"/mnt/scsi": device(MOUNTED), "/mnt/lvm": "/dev/pool/volume", "/mnt/nvme": namespace(MOUNTED_NAMESPACE)}
#: The mount point of volumes that come and go.
VISITOR = "/mnt/visitor"
MKFS = "mkfs.ext4 -qF -b 4096"
SERVICES = "pathfleet-agent pathfleet-executor"
#: Only a failure takes this time.
SECONDS = 100
#: The agent reads its node at least once in this time.
_READING_SECONDS = 12
_MESSAGES, _READINGS, _REQUESTS = _LOGS = ("/var/log/webhook", "/var/log/monitor", "/var/log/load")
_UNITS = "/etc/systemd/system"
_FILES = {
    f"{_UNITS}/array.service": _outside_service(
        "Type=oneshot\nRemainAfterExit=yes",
        f"ExecStart=sh -ec 'ip netns add array; {CABLES}'",  # the shutdown would remove the namespace of a switch
        f"ExecStart={AT_ARRAY} python3 -m guest.routine serve",
    ),
    f"{_UNITS}/webhook.service": _outside_service(f"ExecStart=python3 -m guest.webhook {PORT} {_MESSAGES}"),
    f"{_UNITS}/monitor.service": _outside_service(
        "ExecStart=python3 -m guest.monitor", f"StandardOutput=append:{_READINGS}\nStandardError=journal"
    ),
    f"{_UNITS}/load.service": f"""[Unit]
RequiresMountsFor={" ".join(MOUNTS)}
[Service]
WorkingDirectory={GUEST_HOME}
ExecStart=python3 -Sm guest.load light {" ".join(f"{mount}/file" for mount in MOUNTS)}
StandardOutput=append:{_REQUESTS}
StandardError=journal
[Install]
WantedBy=multi-user.target
""",
    # the remedy of `nvme-shutdown-hangs`
    **{f"{_UNITS}/{unit}.service.d/keep-up.conf": "[Service]\nExecStop=\n" for unit in ("networking", "ifup@")},
    "/etc/network/interfaces.d/san": "".join(
        f"auto san{portal}\niface san{portal} inet static\n  address {address}/24\n" for portal, address in OWN.items()
    ),
    "/etc/multipath.conf": """defaults {
  find_multipaths yes
  user_friendly_names no
}
overrides {
  no_path_retry 24
  path_checker tur
}
""",
    DISCOVERY: "".join(f"-t tcp -a {address} -s {SUBSYSTEMS['flash']}\n" for address in PORTALS.values()),
    "/etc/initramfs-tools/update-initramfs.conf": "update_initramfs=no\n",  # it would take minutes
}
_FSTAB = "".join(f"{source} {mount} ext4 _netdev,nofail 0 0\n" for mount, source in MOUNTS.items())
_EVIDENCE = (
    "pathfleet status --details",
    "pathfleet alerts list",
    "multipath -ll; nvme list-subsys; grep /mnt/ /proc/mounts; systemctl --failed --no-legend",
    "journalctl --no-hostname -n 40 -u pathfleet-agent -u pathfleet-executor",
    "journalctl --no-hostname -n 80",
)


class WorkingHost(Host):
    """`is_spoiled`: an act has not ended with a healthy host, the state OK and no alert."""

    def set_up(self):
        self._connect_array()
        self._mount_under_load()
        self.shell("systemctl enable --now monitor")
        self._start_pathfleet()

    def _connect_array(self):
        self._judged_lines = dict.fromkeys(_LOGS, 0)
        installation.install_commands(self.machine)
        for file in (SLOW, *_FILES.items()):
            self.write(*file)
        self.shell(f"""
            touch {" ".join(_LOGS)}; mkdir -p {VISITOR} {" ".join(MOUNTS)}
            systemctl disable --no-reload --now libvirtd.service; systemctl enable --now array webhook
            ifup -a; multipathd reconfigure
        """)
        for portal, address in PORTALS.items():
            self.shell(f"iscsiadm -m node -T {IQN} -p {address}:3260,{portal} -o new")
        self.shell("iscsiadm -m node -o update -n node.startup -v automatic")
        self.shell("systemctl restart open-iscsi nvmf-autoconnect")
        self.until_whole()

    def _mount_under_load(self):
        self.shell(f"""
            udevadm settle; vgcreate pool {device(FIRST_PV)} {device(SECOND_PV)}
            lvcreate --yes --size 16M --name volume pool {device(FIRST_PV)}
        """)
        self.machine.run("cat >> /etc/fstab", stdin=_FSTAB.encode())
        for mount, source in MOUNTS.items():
            self.shell(f"{MKFS} {source}; udevadm settle; mount {mount}; truncate -s 33M {mount}/file")
        self.shell("systemctl enable --now load")

    def _start_pathfleet(self):
        installation.start_package(self.machine)
        self.until_cells(*["optimal 2/2"] * (len(LASTING) + 1))
        # the first check of a URL can be too slow in an emulator
        self.wait(f"pathfleet alerts routes add hook json://127.0.0.1:{PORT}/")
        self._until_calm(_READING_SECONDS)
        self._take_logs()

    def start_over(self):
        """Remove what a failed act has left, and all records of pathfleet."""
        self.succeeds(f"systemctl stop {SERVICES}; umount {VISITOR}; nvme disconnect -n {nqn('old')}")
        self.array("restore")
        lasting = " ".join(f"-e {wwid(volume)}" for volume in LASTING)
        self.succeeds(f"""
            for map in $(multipathd show maps raw format %n | grep -v {lasting}); do multipath -f $map; done
            echo 1 | tee {disks("??")}/delete; fsfreeze --unfreeze /mnt/scsi; lvremove --yes pool/frozen
            systemctl start iscsid multipathd; multipathd reconfigure; systemctl restart load
            find /var/lib/pathfleet* -mindepth 1 -delete
        """)
        self.until_whole()
        self._start_pathfleet()

    def shell(self, script):
        """Run commands, of which each must succeed."""
        script = dedent(script).strip()
        print(f"{time.strftime('%T', time.gmtime())} # {script}")
        return self.machine.run(f"set -ex\n{script}").stdout.decode().strip()

    def succeeds(self, command):
        return self.machine.run(command, check=False).code == 0

    def wait(self, condition):
        block_until(lambda: self.succeeds(condition), seconds=SECONDS, every=1, explain=lambda: condition)

    def array(self, *steps):
        self.shell(f"cd {GUEST_HOME}; {AT_ARRAY} python3 -Sm guest.routine {' '.join(map(repr, steps))}")

    def until_whole(self):
        """Wait until the kernel uses both paths of each lasting LUN."""
        self.wait(f"test $(dmsetup status --target multipath | grep -c ':[0-9]* A .*:[0-9]* A ') -ge {len(LASTING)}")
        self.wait("test $(grep -lx live /sys/class/nvme-fabrics/ctl/nvme*/state | wc -l) -ge 2")

    def add_lun(self, volume, number=None, access="writable"):
        """Present a new volume, and wait for its map. Its number must have two digits."""
        self.array(f"create {volume}", f"present {volume} {number or volume} {access}")
        self.shell(SCAN)
        self.until_mapped(volume)

    def until_mapped(self, volume):
        self.wait(f"dmsetup deps {wwid(volume)} | grep -q '^2 dep' && udevadm settle && test -e {device(volume)}")

    def remove_map_and_disks(self, volume, number=None):
        self.wait(f"multipath -f {wwid(volume)}; ! dmsetup info {wwid(volume)}")
        self.shell(f"echo 1 | tee {disks(number or volume)}/delete")

    def mount_new(self, source):
        self.wait(f"test -e {source}")
        self.shell(f"{MKFS} {source}; mount {source} {VISITOR}; echo data > {VISITOR}/file")

    def until_mount_is_known(self, lun):
        self.until(f"status {lun}", lambda status: VISITOR in json.dumps(status))

    def messages(self):
        return self._new_lines(_MESSAGES)

    def readings(self):
        return self._new_lines(_READINGS)

    def _new_lines(self, log):
        *lines, _unfinished = self.machine.run(f"tail -n +{self._judged_lines[log] + 1} {log}").stdout.split(b"\n")
        return [json.loads(line.rpartition(b"\0")[2]) for line in lines]  # a reset leaves zeros in a file

    def _take_logs(self):
        """Return the new lines of each log. Each line is judged once, so a late message fails the next act."""
        logs = {log: self._new_lines(log) for log in _LOGS}
        for log, lines in logs.items():
            self._judged_lines[log] += len(lines)
        _print_timeline(logs[_READINGS], logs[_MESSAGES])
        return logs.values()

    def _until_calm(self, seconds):
        """Watch for some time. Then wait until the state is OK, and no alert is open or waits."""
        first = len(self.readings()) + seconds // PAUSE_SECONDS - 1
        block_until(
            lambda: self.readings()[first:][-1:],
            lambda last: last and last[0]["state"] == "OK",
            seconds=seconds + SECONDS,
            every=PAUSE_SECONDS,
        )
        block_until(lambda: self.until("alerts list")["alerts"], [].__eq__, seconds=SECONDS, every=5)
        self.is_spoiled = False

    @contextmanager
    def explaining(self):
        """Print the state of the host after a failure."""
        try:
            yield
        except Exception as error:
            print(f"FAILURE: {error}")
            self._take_logs()
            for command in _EVIDENCE:
                ran = self.machine.run(f"COLUMNS=200; export COLUMNS; exec 2>&1; {command}", check=False)
                print(f"\n$ {command}\n{ran.stdout.decode(errors='replace')}")
            raise

    def quiet(self, **options):
        """Judge an act: no message, and always OK."""
        return self.brief(states=("OK",), **options)

    @contextmanager
    def brief(
        self, *, states=("OK", "WARNING", "UNKNOWN"), warnings=0, pauses_io=False, watch_seconds=_READING_SECONDS
    ):
        """Judge an act: no error, no message other than so many `warnings` and their ends, and OK again.

        If it `pauses_io`, the status may show that as an error, which must end before it settles.
        """
        self.is_spoiled = True
        with self.explaining():
            yield
            self.until_whole()
            self._until_calm(watch_seconds)
            messages, readings, requests = self._take_logs()
            self.is_spoiled = any(request.get("failed") for request in requests)
            assert not self.is_spoiled, "the act has failed I/O, so it was not harmless"
            problems = [problem for reading in readings for problem in reading["problems"]]
            if pauses_io:
                problems, states = [problem for problem in problems if problem["settled"]], (*states, "CRITICAL")
            assert {told["title"] for told in (*problems, *messages) if told["severity"] == "error"} == set()
            events = [message["event"] for message in messages]
            assert events in [["begin", "end"] * count for count in range(warnings + 1)]
            assert {reading["state"] for reading in readings} <= {*states, NO_ANSWER}
            assert "Permission denied" not in str(readings)


def _print_timeline(readings, messages):
    for _, (first, *_same) in groupby(readings, lambda reading: reading | {"time": None}):
        problems = (" | ".join(map(str, problem.values())) for problem in first["problems"])
        print(f"{first['time']} {first['state']}", *problems, *first["unexamined"], sep="\n    ")
    for message in messages:
        print(f"message: {message['event']}: {message['title']}\n{message['message']}")
