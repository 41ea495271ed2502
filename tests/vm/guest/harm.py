"""Measure what pathfleet does to disks: `python3 -m guest.harm FUNCTION ARGUMENT...` prints the result as JSON.

It shares no code with the product. The probes are for Linux 6.3 or later.
"""

import ctypes
import fcntl
import json
import os
import re
import signal
import struct
import subprocess
import sys
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

from . import target
from .steps import STEP_SECONDS, run, wait

TRACING = Path("/sys/kernel/tracing")
#: The events of pathfleet's processes, and the commands that leave the SCSI layer for any process.
OURS, ALL = TRACING / "instances/ours", TRACING / "instances/all"
#: The kernel can dispatch a command in another process, so these catch it where a process asks for it.
PROBES = (
    "p:harm/sg_io scsi_ioctl cmd=$arg3:u32 opcode=+u0(+u24($arg4)):u8 timeout=+u40($arg4):u32",
    "p:harm/by_kernel scsi_execute_cmd opcode=+0($arg2):u8",
    "p:harm/open_map dm_blk_open",
)
SG_IO = 0x2285
NAMES = {0x00: "TEST_UNIT_READY", 0x12: "INQUIRY", 0x25: "READ_CAPACITY"}
#: In the name that the executor's socket and each of its connections have in /proc/net/unix.
SOCKET = "/run/pathfleet-executor/"


def _threads(unit="*"):
    files = Path("/sys/fs/cgroup/system.slice").glob(f"pathfleet-{unit}.service/cgroup.threads")
    return [thread for file in files for thread in file.read_text().split()]


def trace():
    """Start to trace the services and their children."""
    if not OURS.exists():
        (TRACING / "kprobe_events").write_text("\n".join(PROBES) + "\n")
        OURS.mkdir()
        ALL.mkdir()
    (OURS / "options/event-fork").write_text("1")
    (OURS / "set_event_pid").write_text(" ".join(_threads()))
    (OURS / "events/harm/sg_io/filter").write_text(f"cmd == {SG_IO}")
    (OURS / "set_event").write_text("harm:*\nblock:block_bio_queue\nsched:sched_process_exec\n")
    (ALL / "set_event").write_text("scsi:scsi_dispatch_cmd_start\n")
    for instance in (OURS, ALL):
        (instance / "trace").write_text("")


def traced():
    """Return what was traced since `trace`. `by-lun` has the commands of all processes."""
    ours, commands = (OURS / "trace").read_text(), (ALL / "trace").read_text()
    asked = Counter(NAMES.get(int(code), code) for code in re.findall(r" opcode=(\d+)", ours))
    # the guest's own disk is NVMe, with the major number 259
    kinds = (kind for major, kind in re.findall(r"block_bio_queue: (\d+),\d+ (\w+)", ours) if major != "259")
    asked.update("READ" if kind.startswith("R") else "WRITE" for kind in kinds)
    by_lun = {}
    for lun, name in re.findall(r" lun=(\d+) .*?cmnd=\((\w+)", commands):
        by_lun.setdefault(lun, Counter())[name] += 1
    return {
        "commands": asked,
        "seconds": sorted({int(each) // 1000 for each in re.findall(r" timeout=(\d+)", ours)}),
        "maps-opened": ours.count(" open_map:"),
        "programs": sorted(set(re.findall(r"sched_process_exec: filename=\S*/(\S+)", ours))),
        "by-lun": by_lun,
    }


def _is_connected():
    return Path("/proc/net/unix").read_text().count(SOCKET) > 1


def examination(*faults_and_moment):
    """Have the agent start an examination, and return its seconds and whether the faults came before its end.

    The faults `unmap` and `cut` happen so many seconds after its start. With a negative moment, it starts later.
    """
    *faults, moment = faults_and_moment or ["0"]
    executor = int(subprocess.check_output(["systemctl", "show", "-P", "MainPID", "pathfleet-executor"]))
    run("systemctl", "stop", "pathfleet-agent")
    wait("the executor is still busy", STEP_SECONDS, lambda: not _is_connected(), str)
    os.kill(executor, signal.SIGSTOP)
    try:
        run("systemctl", "start", "--no-block", "pathfleet-agent")
        wait("the agent asks for no examination", STEP_SECONDS, _is_connected, str)
        if float(moment) < 0:
            _cause(faults)
            time.sleep(-float(moment))
    finally:
        os.kill(executor, signal.SIGCONT)
    began, in_time = time.monotonic(), True
    if float(moment) >= 0:
        time.sleep(float(moment))
        in_time = _is_connected()
        _cause(faults)
    while _is_connected() and time.monotonic() < began + STEP_SECONDS:
        time.sleep(0.02)
    return time.monotonic() - began, in_time


def _cause(faults):
    if "unmap" in faults:
        target.unmap_lun(1)
    for portal in target.PORTALS if "cut" in faults else ():
        target.portal_state(portal, "down")


def stuck():
    """Return the threads of the services that are in state D for three seconds."""
    found = None
    for _ in range(30):
        now = set()
        for thread in _threads():
            with suppress(OSError):
                name, _, rest = Path(f"/proc/{thread}/stat").read_text().rpartition(") ")
                now |= {f"{name})"} if rest.startswith("D") else set()
        if not (found := now if found is None else found & now):
            break
        time.sleep(0.1)
    return sorted(found)


def _send(device, command, data=b""):
    """Return the sense key, code and qualifier of a command in hexadecimal digits."""
    buffers = [ctypes.create_string_buffer(each, len(each)) for each in (data, command, bytes(32))]
    sizes = -2 if data else -1, len(command), 32, 0, len(data)
    header = struct.pack("@iiBBHIPPPI44x", ord("S"), *sizes, *map(ctypes.addressof, buffers), 60_000)
    with Path("/dev", device).open("rb", buffering=0) as disk:
        fcntl.ioctl(disk, SG_IO, bytearray(header))
    return (buffers[2].raw[2:3] + buffers[2].raw[12:14]).hex()


def sense(device):
    """Return the reply to TEST UNIT READY, which takes a pending unit attention."""
    return _send(device, bytes(6))


def preempt(victim, other):
    """Register through two disks of a LUN, and clear that through the `other`. The `victim` gets a unit attention."""
    register, clear = 6, 3
    Path("/var/target/pr").mkdir(parents=True, exist_ok=True)  # the target keeps registrations there
    for device, action, keys in ((victim, register, (0, 1)), (other, register, (0, 2)), (other, clear, (2, 0))):
        wait(f"{device} is not ready", STEP_SECONDS, lambda device=device: sense(device) == "000000", str)
        reply = _send(device, struct.pack(">BB3xIx", 0x5F, action, 24), struct.pack(">QQ8x", *keys))
        assert reply == "000000", reply


if __name__ == "__main__":
    print(json.dumps(globals()[sys.argv[1]](*sys.argv[2:])))
