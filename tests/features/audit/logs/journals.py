"""Logs for tests, as people paste them and as the script prints them."""

import json
import os
import subprocess

from pathfleet.features.audit.sources import ssh

NOW = 1_797_768_000  # 2026-12-20 12:00 UTC
BOOTED = NOW - 86400
ABORT = "EXT4-fs (dm-1): Remounting filesystem read-only"
JOURNALCTL = """#!/bin/sh
case $* in
*--output-fields*) exit 1 ;;
*--root=*_BOOT_ID=abcde*5..7*_TRANSPORT=kernel) cat kernel; exit {code} ;;
*_SYSTEMD_UNIT=iscsid.service*) cat daemon ;;
esac
"""
WRITE = "sector 17408 op 0x1:(WRITE) flags 0x4200 phys_seg 1 prio class 2"
DATE = "Sun, 20 Dec 2026 08:58:00 +0100\n"


def journal(*messages, host="n1", day="Dec 20"):
    return "".join(f"{day} 08:57:{second:02} {host} {message}\n" for second, message in enumerate(messages))


def condensed(root, kernel=(), daemon=(), code=0):
    """Return what the script prints for a journal of systemd 219 with one of these messages in each second."""
    files = {
        "proc/sys/kernel/random/boot_id": "a-b-c-d-e\n",
        "proc/stat": f"btime {BOOTED}\n",
        "bin/journalctl": JOURNALCTL.format(code=code),
        "bin/dmesg": f"#!/bin/sh\necho '[ 1.000000] {ABORT}'",
    }
    for name, messages in (("kernel", kernel), ("daemon", daemon)):
        files[name] = "".join(
            f'{{ "__REALTIME_TIMESTAMP" : "{BOOTED + second}000000", "__MONOTONIC_TIMESTAMP" : "{second}000000", '
            f'"MESSAGE" : {json.dumps(text)} }}\n'
            for second, text in reversed([*enumerate(messages)])
        )
    for path, text in files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(text)
        (root / path).chmod(0o755)
    environment = {"PATH": f"{root}/bin:{os.defpath}"}
    printed = subprocess.check_output(["sh", "-s", root, "messages"], input=ssh.script(), env=environment, cwd=root)
    return printed.decode().removeprefix("\n#pathfleet condensed\n")
