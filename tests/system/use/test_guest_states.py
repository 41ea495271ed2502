"""A node reports which guests are stuck, from the files of Proxmox VE and libvirt in their real form."""

import asyncio
import os
import time

import pytest

from pathfleet.core.report.users import DEAD_DISK, PAUSED, GuestStates, Stuck
from pathfleet.core.storage.tasks import GuestSample, GuestSamples, OpenDevices, OpenDisk, Opener
from pathfleet.errors import Refused, Unreachable
from pathfleet.executor.use import guest_samples
from pathfleet.system.use import guest_watch
from pathfleet.system.use.guest_watch import GuestWatch
from pathfleet.system.use.hypervisors import read_samples
from pathfleet.system.use.users import LunUsers
from tests.patience import until
from tests.system.processes import LUNS, host

NOW = 1_800_000_000
VM = "VM 104"
NAMES = {"77": VM}
UNKNOWN = GuestStates(unknown=(VM,))
DOMSTATUS = """<!--
WARNING: THIS IS AN AUTO-GENERATED FILE. CHANGES TO IT ARE LIKELY TO BE
OVERWRITTEN AND LOST. Changes to this xml configuration should be made using:
  virsh edit {name}
or other application using the libvirt API.
-->

<domstatus state='{state}' reason='{reason}' pid='77'>
  <monitor path='/var/lib/libvirt/qemu/domain-1-erp/monitor.sock' type='unix'/>
</domstatus>
"""


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    monkeypatch.setattr(time, "time", lambda: NOW)
    monkeypatch.setattr(time, "clock_gettime", lambda _: 5000.0)


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def proxmox(root):
    """Write VM 104, which started 1000 s ago."""
    stat = f"77 (kvm) S {'0 ' * 18}{4000 * os.sysconf('SC_CLK_TCK')} 0"
    write(root, {"run/qemu-server/104.pid": "77\n", "run/qemu-server/qsd-104.pid": "78\n", "proc/77/stat": stat})


def rrd(status, *, age=4, started=1000, counters="52428800:4096", key="pve-vm-9.0/104"):
    pressures = ":912261120:0:0:0.12:0.1:0:0" if key.startswith("pve-vm") else ""
    sizes = "2:0.0123:2147483648:812261120:34359738368:0"
    return f"{key}:{started - age}:erp:{status}:0:{NOW - age}:{sizes}:18234:9120:{counters}{pressures}\n"


ONLY_START = "other", 1000
RRD = {
    "running": (rrd("running"), "running", 4),
    "an I/O error": (rrd("io-error"), "io-error", 4),
    "an I/O error in the older form": (rrd("io-error", key="pve2.3-vm/104"), "io-error", 4),
    "only writes since a migration": (rrd("running", counters="0:512"), "running", 4),
    "a pause by hand": (rrd("paused"), *ONLY_START),
    "a crash": (rrd("internal-error"), *ONLY_START),
    "the end of a migration": (rrd("postmigrate"), *ONLY_START),
    "a monitor that does not respond": (rrd("running", counters="U:U"), *ONLY_START),
    "the same in Proxmox VE 8": (rrd("running", counters="0:0", key="pve2.3-vm/104"), *ONLY_START),
    "pvestatd hangs": (rrd("running", age=200), "running", 200),
    "the node that it came from": (rrd("io-error", started=90_000), *ONLY_START),
    "the node that it went to": (rrd("running", started=20), *ONLY_START),
    "both forms after an upgrade": (rrd("running") + rrd("io-error", age=60, key="pve2.3-vm/104"), "running", 4),
    "another guest": (rrd("io-error", key="pve-vm-9.0/1040"), *ONLY_START),
    "stopped": (f"pve2.3-vm/104:0:erp:stopped:0:{NOW - 1005}:2:U:2147483648:U:0:0:U:U:U:U\n", *ONLY_START),
    "a torn line": (rrd("io-error")[:40], *ONLY_START),
}


@pytest.mark.parametrize(("lines", "status", "age"), RRD.values(), ids=RRD)
def test_a_line_of_pvestatd_counts_only_with_an_answer_of_this_process(tmp_path, lines, status, age):
    proxmox(tmp_path)
    write(tmp_path, {"etc/pve/.rrd": f"pve-storage-9.0/pve1/local:{NOW}:100:50\n{lines}\0"})
    assert read_samples(tmp_path).by_process == {"77": GuestSample(status, NOW - age)}


@pytest.mark.parametrize(
    ("name", "status", "daemon", "sample"),
    [
        ("erp", "running/unpaused", "9", GuestSample("running", NOW)),
        ("erp", "paused/ioerror", "9", GuestSample("io-error", NOW - 7)),
        (".my 'vm', ü" + "x" * 200, "paused/ioerror", "9", GuestSample("io-error", NOW - 7)),
        ("erp", "paused/user", "9", GuestSample("other", NOW - 7)),
        ("erp", "crashed/panicked", "9", GuestSample("other", NOW - 7)),
        ("erp", "paused/migration", "9", GuestSample("other", NOW - 7)),
        ("erp", "paused/starting up", "9", GuestSample("other", NOW - 7)),
        pytest.param("erp", "running/booted", "10", None, id="libvirt has crashed"),
        pytest.param("erp", "running/booted", "", None, id="libvirt has stopped"),
    ],
)
def test_the_file_of_libvirt_counts_while_libvirt_runs(tmp_path, name, status, daemon, sample):
    state, reason = status.split("/")
    file = f"run/libvirt/qemu/{name}.xml"
    text = DOMSTATUS.format(name=name, state=state, reason=reason)
    write(tmp_path, {file: text, "run/libvirt/qemu/driver.pid": daemon, "proc/9/comm": "virtqemud\n"})
    os.utime(tmp_path / file, (NOW - 7, NOW - 7))
    assert read_samples(tmp_path).by_process.get("77") == sample


async def test_a_hanging_cluster_file_system_takes_one_thread_and_delays_one_answer(tmp_path, monkeypatch):
    monkeypatch.setattr(guest_samples, "_READ_SECONDS", 0.01)
    proxmox(tmp_path)
    (tmp_path / "etc/pve").mkdir(parents=True)
    os.mkfifo(tmp_path / "etc/pve/.rrd")
    work = guest_samples.GuestSamplesWork(tmp_path)
    assert await work.do() == GuestSamples()
    monkeypatch.setattr(guest_samples, "_READ_SECONDS", 3600)
    assert await work.do() == GuestSamples()
    (tmp_path / "etc/pve/.rrd").write_text("")


class Source:
    """The executor. `answer` is an error, None, or a status with the age of its sample."""

    def __init__(self, answer=None):
        self.answer, self.asked = answer, 0

    def __call__(self, _task):
        self.asked += 1
        if isinstance(self.answer, Exception):
            raise self.answer
        return GuestSamples({"77": GuestSample(self.answer[0], NOW - self.answer[1])} if self.answer else {})


def stuck(reason, age):
    return GuestStates((Stuck(VM, reason, NOW - age),))


ERROR = "io-error", 50
COURSES = {
    "no source": ([None], UNKNOWN),
    "an executor without this task": ([Refused("unknown task")], UNKNOWN),
    "a restart of the executor": ([("running", 30), Unreachable("no executor")], GuestStates()),
    "a start": ([("other", 3)], GuestStates()),
    "a busy monitor": ([("running", 60), ("other", 1000)], GuestStates()),
    "an old sample": ([("running", 121)], UNKNOWN),
    "a pause by hand": ([("running", 20), ("other", 5)], GuestStates()),
    "a long pause by hand": ([("running", 130), ("other", 121)], UNKNOWN),
    "an error": ([("running", 60), ERROR, ("io-error", 5)], stuck(PAUSED, 50)),
    "an error, then a backup": ([ERROR, ("other", 5)], stuck(PAUSED, 50)),
    "an error, then no sample": ([ERROR, None, Unreachable("no executor")], stuck(PAUSED, 50)),
    "resumed": ([ERROR, ("running", 5), ("running", 1)], GuestStates(resumed=((VM, NOW - 5),))),
    "paused again": ([ERROR, ("running", 20), ("io-error", 5)], stuck(PAUSED, 5)),
}


@pytest.mark.parametrize(("answers", "states"), COURSES.values(), ids=COURSES)
def test_a_guest_is_paused_from_an_error_until_it_runs(answers, states):
    source = Source()
    watch = GuestWatch(source)
    for source.answer in answers:
        found = watch.read(NAMES, {})
    assert found == states


def test_a_dead_disk_wins_over_a_pause_and_keeps_its_time():
    watch = GuestWatch(Source(ERROR))
    assert watch.read(NAMES, {"77": False}) == stuck(PAUSED, 50)
    assert watch.read(NAMES, {"77": True}) == stuck(DEAD_DISK, 50)
    assert watch.read(NAMES, {}) == stuck(DEAD_DISK, 50)
    assert watch.read(NAMES, {"77": False}) == stuck(PAUSED, 50)
    assert watch.read({"78": VM}, {}) == UNKNOWN


@pytest.fixture
async def follow(monkeypatch):
    monkeypatch.setattr(guest_watch, "_STEP_SECONDS", 0.001)
    tasks = []

    def start(watch, has_trouble, wake):
        looked = asyncio.Event()
        tasks.append(asyncio.create_task(watch.follow(has_trouble, wake, looked)))
        return looked

    yield start
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)


async def test_only_trouble_brings_further_samples_and_then_an_older_one_does_not_count(follow):
    source, looks, woken = Source(("running", 40)), [], asyncio.Event()
    watch = GuestWatch(source)
    assert watch.read(NAMES, {}) == GuestStates()

    def has_trouble():
        looks.append(source.asked)
        return len(looks) == 5

    looked = follow(watch, has_trouble, woken.set)
    for count in range(1, 5):
        await until(lambda: looks[count - 1 :])  # noqa: B023 (it is awaited)
        assert len(looks) == count, "a calm node has no timer"
        looked.set()
    await woken.wait()
    assert (looks[4], watch.read(NAMES, {})) == (1, UNKNOWN)


@pytest.mark.parametrize("answer", [("running", 0), None], ids=["resumed", "stopped"])
async def test_the_end_of_a_pause_asks_for_a_reading(follow, answer):
    source, woken = Source(ERROR), asyncio.Event()
    watch = GuestWatch(source)
    watch.read(NAMES, {})
    source.answer = answer
    follow(watch, lambda: False, woken.set)
    await woken.wait()


async def test_a_pause_outlasts_the_agent_but_not_the_boot(tmp_path, follow):
    watch = GuestWatch(Source(ERROR), tmp_path, "boot-1")
    watch.read(NAMES, {})
    follow(watch, lambda: False, lambda: None)
    await until((tmp_path / "stuck-guests.json").exists)
    assert GuestWatch(Source(("io-error", 1)), tmp_path, "boot-1").read(NAMES, {}) == stuck(PAUSED, 50)
    assert GuestWatch(Source(), tmp_path, "boot-1").read(NAMES, {}) == stuck(PAUSED, 50)
    assert GuestWatch(Source(), tmp_path, "boot-2").read(NAMES, {}) == UNKNOWN


REMOVED = OpenDisk("/dev/nvme0n2", "259:7")
SCANS = {
    "a removed namespace": ([[REMOVED], [REMOVED]], stuck(DEAD_DISK, 0)),
    "a namespace that works": ([[OpenDisk("/dev/nvme0n1", "259:0")]], GuestStates()),
    "a detach right after the close": ([[REMOVED], []], GuestStates()),
    "the same without a new scan": ([[REMOVED]], GuestStates()),
    "a volume on a removed namespace": ([[OpenDisk("/dev/dm-5", "252:5")]] * 3, stuck(DEAD_DISK, 0)),
    "a volume on a namespace that works": ([[OpenDisk("/dev/dm-6", "252:6")]] * 3, GuestStates()),
    "a map that has lost a path": ([[OpenDisk("/dev/dm-0", "252:0")]] * 3, GuestStates()),
    "an unplugged USB disk": ([[OpenDisk("/dev/sdz", "65:144")]] * 3, GuestStates()),
}


@pytest.mark.parametrize(("scans", "states"), SCANS.values(), ids=SCANS)
def test_a_disk_is_dead_if_a_guest_holds_it_after_its_removal(tmp_path, scans, states):
    slaves = ("dm-5/slaves/nvme0n2", "dm-6/slaves/nvme0n1p1", "dm-0/slaves/nvme0n2")
    host(tmp_path, ["kvm", "-id", "104"], {f"sys/block/{slave}": "" for slave in slaves})
    (tmp_path / "sys/dev/block").mkdir(parents=True)
    for number, name in {"259:0": "nvme0n1", "252:0": "dm-0", "252:5": "dm-5", "252:6": "dm-6"}.items():
        (tmp_path / "sys/dev/block" / number).symlink_to(f"../../block/{name}")
    answers = (OpenDevices((Opener("77", "kvm", frozenset(disks)),), is_complete=True) for disks in scans)
    reader = LunUsers(
        tmp_path / "sys", lambda _: next(answers, OpenDevices()), watch=GuestWatch(Source(("running", 0)))
    )
    assert reader.read(LUNS).states == states
