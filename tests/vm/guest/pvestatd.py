"""A stand-in for the status daemon of Proxmox VE 9, which asks real processes of QEMU. Standard library only.

As `update_qemu_status` of pvestatd does, it publishes a line for each guest every 10 s. pmxcfs shows all lines in
/etc/pve/.rrd, in the form of `cfs_rrd_dump`.
"""

import json
import os
import socket
import time
from pathlib import Path

RUN = Path("/run/qemu-server")
_RRD = Path("/etc/pve/.rrd")


def _ask(number, *commands):
    with socket.socket(socket.AF_UNIX) as monitor, monitor.makefile("rb") as lines:
        monitor.settimeout(3)
        monitor.connect(f"{RUN}/{number}.qmp")
        answers = (said["return"] for said in map(json.loads, lines) if "return" in said)
        for command in ("qmp_capabilities", *commands):
            monitor.sendall(json.dumps({"execute": command}).encode() + b"\n")
            yield next(answers)


def _uptime(pid):
    start_ticks = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19])
    return int(time.clock_gettime(time.CLOCK_BOOTTIME) - start_ticks / os.sysconf("SC_CLK_TCK"))


def _line(number, pid):
    now = int(time.time())
    uptime = _uptime(pid)
    try:
        _, disks, answer = _ask(number, "query-blockstats", "query-status")
    except OSError:
        disks, answer = [], {"status": "running"}
    read, written = (sum(disk["stats"][name] for disk in disks) for name in ("rd_bytes", "wr_bytes"))
    head = f"pve-vm-9.0/{number}:{uptime}:vm{number}:{answer['status']}:0:{now}"
    return f"{head}:1:0.0123:16777216:9437184:16777216:0:0:0:{read}:{written}:9437184:0:0:0:0:0:0\n"


if __name__ == "__main__":
    _RRD.parent.mkdir(exist_ok=True)
    while True:
        dump = "".join(_line(file.stem, int(file.read_text())) for file in RUN.glob("*.pid"))
        _RRD.with_suffix(".new").write_text(f"{dump}\0")
        _RRD.with_suffix(".new").rename(_RRD)
        time.sleep(10)
