"""Run a benchmark in a process of its own, so that its memory, errors and hangs do not affect the others."""

from __future__ import annotations

import importlib
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import msgspec

from bench.row import Row

_SECONDS = 300
_LONGER = {
    "cluster_node": 1800,
    "cluster_scale": 2400,
    "everything": 7200,
    "fault_to_alert": 900,
    "memory_kept": 900,
    "services_idle": 1800,
    "uevent_to_status": 900,
    "view_updates": 900,
}
_STOP_SECONDS = 20


@contextmanager
def started(name: str) -> Iterator[Callable[[], list[Row]]]:
    """Start a benchmark. Yield a function that waits for its rows, or raises SubprocessError."""
    began, seconds = time.monotonic(), _LONGER.get(name, _SECONDS)
    with tempfile.NamedTemporaryFile() as file:
        command = [sys.executable, "-m", "bench.run", name, file.name]
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sys.stderr, start_new_session=True)

        def result() -> list[Row]:
            try:
                if status := process.wait(max(0, began + seconds - time.monotonic())):
                    raise subprocess.CalledProcessError(status, name)
            except subprocess.TimeoutExpired:
                raise subprocess.TimeoutExpired(name, seconds) from None
            return msgspec.json.decode(file.read(), type=list[Row])

        try:
            yield result
        finally:
            for number in (signal.SIGINT, signal.SIGKILL):  # the first lets it print its stack and remove its files
                with suppress(ProcessLookupError, subprocess.TimeoutExpired):
                    os.killpg(process.pid, number)
                    process.wait(_STOP_SECONDS)


if __name__ == "__main__":
    Path(sys.argv[2]).write_bytes(msgspec.json.encode([*importlib.import_module(f"bench.{sys.argv[1]}").rows()]))
