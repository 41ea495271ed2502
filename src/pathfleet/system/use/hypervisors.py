"""Read the states that Proxmox VE and libvirt publish of their guests. Needs root.

It opens no monitor of QEMU: a question can freeze a guest whose map queues, and a socket serves only one client.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from pathfleet.core.storage.tasks import GuestSample, GuestSamples
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.use.guests import age_seconds, start_ticks

_LIBVIRT: Final = "run/libvirt/qemu"
_PROXMOX: Final = "run/qemu-server"
#: From `virDomainObjFormat`. Only a short comment precedes it.
_DOMSTATUS: Final = re.compile(rb"^<domstatus state='([^']*)' reason='([^']*)' pid='([0-9]+)'", re.MULTILINE)
#: From `update_qemu_status` of pvestatd. `U` is a missing value. Nodes of Proxmox VE 8 use the second key.
_RRD_LINE: Final = re.compile(
    r"^(?:pve-vm-[0-9.]+|pve2\.3-vm)/(?P<number>[0-9]+):(?P<uptime>[0-9]+):[^:\n]*:(?P<status>[^:\n]*):[^:\n]*"
    r":(?P<time>[0-9]+)(?::[^:\n]*){8}:(?P<bytes>[^:\n]*:[^:\n]*)",
    re.MULTILINE,
)
#: pvestatd reads the clock a moment before the uptime, and rounds both.
_SAME_START_SECONDS: Final = 5


def read_samples(root: Path) -> GuestSamples:
    """Return the last known state of each QEMU. It blocks while /etc/pve hangs."""
    now = int(time.time())
    return GuestSamples(dict((*_of_libvirt(root, now), *_of_proxmox(root, now))))


def _of_libvirt(root: Path, now: int) -> Iterator[tuple[str, GuestSample]]:
    """Yield the samples of libvirt. It saves a file at each change of state, so the files hold while it runs."""
    files = Sysfs(root)
    daemon = files.text(f"{_LIBVIRT}/driver.pid")
    if not daemon or not (root / "proc" / daemon).exists():
        return
    for name in files.names(_LIBVIRT) or ():
        status = _DOMSTATUS.search(files.content(f"{_LIBVIRT}/{name}") or b"") if name.endswith(".xml") else None
        if status is None:
            continue
        state, reason, pid = (value.decode(errors="replace") for value in status.groups())
        if state == "running":
            yield pid, GuestSample("running", now)
            continue
        with suppress(OSError):
            saved_at = int((root / _LIBVIRT / name).stat().st_mtime)
            yield pid, GuestSample("io-error" if reason == "ioerror" else "other", saved_at)


def _proxmox_starts(root: Path, now: int) -> dict[str, tuple[str, int]]:
    """Return the process id and the start time of each QEMU of Proxmox VE, by its number."""
    files, proc = Sysfs(root), Sysfs(root / "proc")
    starts = {}
    for name in files.names(_PROXMOX) or ():
        if re.fullmatch(r"[0-9]+\.pid", name):
            pid = files.text(f"{_PROXMOX}/{name}") or ""
            if pid.isdecimal() and (ticks := start_ticks(proc, pid)):
                starts[name.removesuffix(".pid")] = pid, now - int(age_seconds(int(ticks)))
    return starts


def _of_proxmox(root: Path, now: int) -> Iterator[tuple[str, GuestSample]]:
    """Yield the samples of pvestatd, the newest last. The first is the start of a guest, at which it had no error."""
    starts = _proxmox_starts(root, now)
    if not starts:
        return
    yield from ((pid, GuestSample("other", start)) for pid, start in starts.values())
    try:
        text = (root / "etc/pve/.rrd").read_text("utf-8", "replace")
    except OSError:
        return
    own_lines = (line for line in _RRD_LINE.finditer(text) if line["number"] in starts)
    for line in sorted(own_lines, key=lambda line: int(line["time"])):
        pid, start = starts[line["number"]]
        taken_at = int(line["time"])
        if abs(taken_at - int(line["uptime"]) - start) > _SAME_START_SECONDS:
            continue  # it is of another node, or of an earlier start
        if line["status"] == "io-error":
            yield pid, GuestSample("io-error", taken_at)
        # without an answer of the monitor, a line has `running` and no counters
        elif line["status"] == "running" and re.search("[1-9]", line["bytes"]):
            yield pid, GuestSample("running", taken_at)
