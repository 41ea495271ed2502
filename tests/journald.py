"""The real journald in namespaces of its own. A pipe stands for the kernel's log."""

import asyncio
import fcntl
import itertools
import os
import shutil
import subprocess
import time
from contextlib import asynccontextmanager
from pathlib import Path

from pathfleet.system.process import program

_PROGRAM = "/lib/systemd/systemd-journald"
_ISOLATED = """
set -e
mount --bind "$0/run" /run
mount --bind "$0/kmsg" /dev/kmsg
mount -t tmpfs none /var/log
exec "$1"
"""
_SETTINGS = """[Journal]
Storage=volatile
ReadKMsg=yes
MaxLevelStore=debug
Audit=
ForwardToWall=no
ForwardToSyslog=no
RuntimeMaxUse=256M
"""


def can_run() -> bool:
    if not (all(map(os.path.exists, (_PROGRAM, "/dev/kmsg", "/etc/machine-id"))) and shutil.which("unshare")):
        return False
    if len(Path("/etc/machine-id").read_text().strip()) != 32:  # images often have an empty one
        return False
    return subprocess.run(["unshare", "--mount", "--net", "true"], capture_output=True, check=False).returncode == 0


class Journald:
    """Its /run is `run` in the directory."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._numbers = itertools.count(1)
        self.syslog_socket = directory / "run/systemd/journal/dev-log"
        self.journalctl = "journalctl", f"--directory={directory}/run/log/journal"
        (directory / "run/systemd/journald.conf.d").mkdir(parents=True)
        (directory / "run/systemd/journald.conf.d/zz.conf").write_text(_SETTINGS)
        os.mkfifo(directory / "kmsg")

    @asynccontextmanager
    async def running(self):
        environment = {"PATH": os.environ["PATH"], "SYSTEMD_LOG_TARGET": "null"}
        command = "unshare", "--mount", "--net", "sh", "-c", _ISOLATED, self._directory, _PROGRAM
        self.process = await asyncio.create_subprocess_exec(*command, env=environment)
        try:
            async with asyncio.timeout(30):
                while not any(self._directory.glob("run/log/journal/*/system.journal")):  # noqa: ASYNC110
                    await asyncio.sleep(0.02)
            yield self
        finally:
            self.process.terminate()
            await self.process.wait()

    async def has_stored(self, text: str) -> None:
        async with asyncio.timeout(60):
            while text not in (await program.ended(*self.journalctl, deadline_seconds=60)).out:
                pass

    def kernel_says(self, *texts: str) -> None:
        """Blocks while journald is behind."""
        with (self._directory / "kmsg").open("wb", buffering=0) as pipe:
            fcntl.fcntl(pipe, fcntl.F_SETFL, os.O_DIRECT)  # each read gets one record
            for text in texts:
                pipe.write(f"3,{next(self._numbers)},{time.monotonic_ns() // 1000},-;{text}\n".encode())
