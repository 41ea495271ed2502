"""`task DEVICE TASK` sends a task in JSON to the executor. It prints the reply and what that has cost."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from pathlib import Path

import msgspec

from pathfleet.core.storage import messages
from pathfleet.settings import Settings
from pathfleet.system.services.executor import Executor


def counters(executor: int, device: Path) -> dict[str, int]:
    """Return the calls of read() by the executor and its programs, and the requests that have read a device."""
    io = dict(line.split(": ") for line in Path(f"/proc/{executor}/io").read_text().splitlines())
    stat = Path(f"/sys/block/{device.resolve().name}/stat").read_text().split()
    return {"reads": int(io["syscr"]), "requests": int(stat[0])}


def main(device: Path, document: str) -> None:
    executor = int(subprocess.check_output(["systemctl", "show", "--value", "-p", "MainPID", "pathfleet-executor"]))
    task = messages.read_local(document.encode())
    before = counters(executor, device)
    reply = asyncio.run(Executor(Path(Settings().executor_socket)).do(task))
    cost = {name: count - before[name] for name, count in counters(executor, device).items()}
    print(msgspec.json.encode({"reply": reply, **cost}).decode())


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2])
