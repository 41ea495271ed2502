"""Two nodes with guests on two LUNs of each transport. fio does the I/O of a guest, and measures it."""

import json
from dataclasses import dataclass

from tests.patience import block_until
from tests.vm import installation
from tests.vm.cluster import cluster as clusters
from tests.vm.guest import nvmet, slow_disks, target

SECONDS = 300
#: By transport, the disk of the array that the guests share. The next one has only the bystander.
SHARED_DISK = {"nvme": 2, "iscsi": 0}
#: The smallest that the kernel accepts.
NVME_QUEUE = 16
REPORT_SECONDS = 5
_CONFIGURATION = b"""defaults {
    polling_interval 5
    max_polling_interval 20
    fast_io_fail_tmo 5
}
blacklist {
    devnode "^nvme"
}
overrides {
    path_grouping_policy multibus
}
"""


@dataclass(frozen=True)
class Vm:
    number: int
    name: str
    node: int
    is_on_shared_lun: bool = True

    @property
    def title(self):
        return f"VM {self.number} ({self.name})"

    def volume(self, transport):
        return f"on{transport}{int(not self.is_on_shared_lun)}/vm-{self.number}-disk-0"


VICTIM, NEIGHBOR, IDLE = Vm(101, "erp", 0), Vm(102, "backup", 0), Vm(103, "wiki", 0)
BYSTANDER, REMOTE = Vm(104, "mail", 0, is_on_shared_lun=False), Vm(105, "batch", 1)
VMS = VICTIM, NEIGHBOR, IDLE, BYSTANDER, REMOTE
#: The open requests of each busy guest on an ordinary day.
USUAL_DEPTHS = {VICTIM: 4, BYSTANDER: 2, REMOTE: 2}


class Site:
    def __init__(self, cluster):
        self.cluster = cluster
        self.transport = None

    def set_up(self):
        clusters.assemble(self.cluster, serve=f"cd {installation.GUEST_HOME} && python3 -m guest.slow_disks serve")
        clusters.each(self.cluster.nodes, self._connect)
        self._make_volumes()
        for vm in VMS:
            self._start(vm)

    def _connect(self, node):
        node.guest.put(_CONFIGURATION, "/etc/multipath/conf.d/timers.conf")
        node.guest.run("multipathd reconfigure && modprobe nvme-tcp")
        for address in target.PORTALS.values():
            options = f"nqn={nvmet.NQN},transport=tcp,traddr={address},trsvcid=4420,queue_size={NVME_QUEUE}"
            node.guest.run(f"echo {options},keep_alive_tmo=30 > /dev/nvme-fabrics")
        for wwid in slow_disks.WWIDS:
            node.guest.run(f"until test -e {_device(wwid)}; do sleep 0.5; done")
        node.guest.run("echo round-robin | tee /sys/class/nvme-subsystem/*/iopolicy")
        # as on a host with several CPUs, and so with several queues
        node.guest.run("echo none | tee /sys/block/nvme*c*/queue/scheduler")

    def _make_volumes(self):
        commands = []
        for transport, disk in SHARED_DISK.items():
            commands += (f"vgcreate on{transport}{n} {_device(slow_disks.WWIDS[disk + n])}" for n in (0, 1))
            for vm in VMS:
                group, name = vm.volume(transport).split("/")
                commands.append(f"lvcreate -an -Zn --setautoactivation n -L 4M -n {name} {group}")
        self.cluster.nodes[0].guest.run(" && ".join(commands))

    def _start(self, vm):
        """Start a process that looks like QEMU, and has the guest's volumes open."""
        volumes = [vm.volume(transport) for transport in SHARED_DISK]
        opening = " ".join(f"{descriptor}</dev/{volume}" for descriptor, volume in enumerate(volumes, 3))
        self._run(vm, f"lvchange -ay {' '.join(volumes)} && cp -n /bin/sh /root/kvm")
        self._run(vm, f"systemd-run /root/kvm -c 'exec {opening}; sleep 1d; :' -id {vm.number} -name {vm.name}")

    def _run(self, vm, command):
        return self.cluster.nodes[vm.node].guest.run(command).stdout.decode()

    def use(self, transport):
        """Move the ordinary I/O to a transport, and make its figures those of the last day."""
        self.transport = transport
        for vm, depth in USUAL_DEPTHS.items():
            self.load(vm, depth)
        block_until(lambda: len(self.top("--guests")["guests"]) == len(VMS), seconds=SECONDS, every=5)
        self.until_steady(60)
        clusters.each(self.cluster.nodes, self._repeat_past)

    def _repeat_past(self, node):
        series = [f"lun:{wwid}" for wwid in slow_disks.WWIDS] + [f"guest:{vm.number}" for vm in VMS]
        node.guest.put((clusters.HERE.parent / "load/repeat_past.py").read_bytes(), "/run/repeat_past.py")
        repeat = f"PYTHONPATH={installation.HOME} python3 /run/repeat_past.py {' '.join(series)}"
        node.guest.run(f"systemctl stop pathfleet-agent && {repeat} && systemctl start pathfleet-agent")

    @property
    def wwid(self):
        return slow_disks.WWIDS[SHARED_DISK[self.transport]]

    def load(self, vm, depth, options=""):
        """Let a guest have so many requests open, half of them reads. `options` are those of fio.

        Each request has its own thread. A full NVMe queue blocks the thread that submits, and fio would count the time
        in which its other requests wait outside the kernel.
        """
        self._run(vm, f"systemctl stop fio{vm.number}; rm -f /run/fio{vm.number}")
        if depth:
            disk = f"--filename=/dev/{vm.volume(self.transport)} --numjobs={depth // 2} --bs=4k"
            jobs = "--group_reporting --name=reads --rw=randread --name=writes --rw=randwrite"
            how = "--direct=1 --ioengine=libaio --time_based --runtime=1d --norandommap --thread"
            reports = f"--output-format=json --status-interval={REPORT_SECONDS}"
            unit = f"--collect --unit=fio{vm.number} -p StandardOutput=append:/run/fio{vm.number}"
            self._run(vm, f"systemd-run {unit} stdbuf -oL fio {disk} {how} {reports} {options} {jobs}")
            block_until(lambda: self.reports(vm), seconds=SECONDS, every=2)

    def at_array(self, step, value):
        """Apply a step of `slow_disks` to the shared LUN."""
        step = f"{step} {SHARED_DISK[self.transport]} {value}"
        self.cluster.array.run(f"cd {installation.GUEST_HOME} && python3 -m guest.slow_disks '{step}'")

    def set_host_queues(self, *, are_small):
        """Small ones have two requests for each iSCSI path, and use only one NVMe controller."""
        self._run(VICTIM, f"echo {2 if are_small else 32} | tee /sys/block/sd*/device/queue_depth")
        self._run(VICTIM, f"echo {'numa' if are_small else 'round-robin'} | tee /sys/class/nvme-subsystem/*/iopolicy")

    def delay_fabric(self, milliseconds):
        self.cluster.array.run(f"tc qdisc replace dev fabric-a root netem delay {milliseconds}ms")

    def top(self, arguments):
        printed = self.cluster.nodes[1].guest.run(f"pathfleet top {arguments} -o json", check=False).stdout
        return json.loads(printed) if printed else {"guests": [], "diagnoses": []}

    def print_top(self):
        print(self.cluster.nodes[1].guest.run(f"pathfleet top {VICTIM.number}", check=False).stdout.decode())

    def until_verdict(self, vm, verdict):
        """Return the diagnosis of a guest once it has a verdict. The other node is asked."""
        (diagnosis,) = block_until(
            lambda: self.top(vm.number)["diagnoses"],
            lambda diagnoses: [diagnosis["verdict"] for diagnosis in diagnoses] == [verdict],
            seconds=SECONDS,
            every=10,
        )
        print(f"\n{self.transport}: {vm.title}: {diagnosis['text']}")
        return diagnosis

    def until_steady(self, seconds):
        """Wait until fio has measured the victim for so much longer."""
        self.until_reports(self.reports(VICTIM) + seconds // REPORT_SECONDS)

    def until_reports(self, count):
        block_until(lambda: self.reports(VICTIM) >= count, seconds=SECONDS, every=REPORT_SECONDS)

    def reports(self, vm):
        """Return how many reports the fio of a guest has written."""
        return int(self._run(vm, f"grep -c '^}}' /run/fio{vm.number} || true") or 0)

    def now(self):
        return int(self._run(VICTIM, "date +%s"))

    def of_fio(self, seconds, until=None):
        """Return the figures of the victim in its last reports, or those `until` a time, with the names of `top`."""
        texts = self._run(VICTIM, f"tail -c 3000000 /run/fio{VICTIM.number}").split("\n}\n")[1:-1]
        reports = [json.loads(text + "}") for text in texts]
        reports = [report for report in reports if until is None or report["timestamp_ms"] <= until * 1000]
        first, last = reports[-1 - seconds // REPORT_SECONDS], reports[-1]
        elapsed = (last["timestamp_ms"] - first["timestamp_ms"]) / 1000
        figures = {}
        for direction in ("read", "write"):
            before, after = (report["jobs"][0][direction]["lat_ns"] for report in (first, last))
            requests = after["N"] - before["N"]
            figures[f"{direction}-iops"] = requests / elapsed
            figures[f"{direction}-ms"] = (after["N"] * after["mean"] - before["N"] * before["mean"]) / requests / 1e6
        return figures

    def repair(self):
        self.load(NEIGHBOR, 0)
        self.load(VICTIM, USUAL_DEPTHS[VICTIM])
        self.load(REMOTE, USUAL_DEPTHS[REMOTE])
        self.at_array("delay", 0)
        self.at_array("depth", slow_disks.DEPTH)
        self.set_host_queues(are_small=False)
        self.delay_fabric(0)


def _device(wwid):
    return f"/dev/disk/by-id/nvme-{wwid}" if wwid.startswith("uuid.") else f"/dev/mapper/{wwid}"
