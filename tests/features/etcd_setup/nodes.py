"""Nodes on loopback, each with its own files and a real etcd."""

from __future__ import annotations

import os
import pwd
import shlex
import socket
import subprocess
from pathlib import Path

from pathfleet.errors import StoreError
from pathfleet.features.etcd_setup.etcd_service import EtcdService
from pathfleet.features.etcd_setup.member_files import Machine
from tests.patience import block_until

_START_SECONDS = 30.0


class Node:
    """Node `name` below `directory`, at the `number`th loopback address of this test process."""

    def __init__(self, directory: Path, name: str, number: int) -> None:
        self.name = name
        self.directory = directory / name
        self.address = f"127.{1 + os.getpid() % 250}.{1 + os.getpid() // 250 % 250}.{number}"
        self.environment = self.directory / "default/etcd"
        self.drop_in = self.directory / "default/etcd.service.d/50-pathfleet.conf"
        self.asked: list[str] = []
        self.breaks = False
        self.stopped: set[str] = set()
        (self.directory / "data").mkdir(parents=True)
        me = pwd.getpwuid(os.geteuid()).pw_name
        self.machine = Machine(
            directory=self.directory / "etc/pathfleet/etcd",
            service=EtcdService(self.environment, self.directory / "data", self.run),
            pve=self.directory / "pve",
            etcd_user=me,
            agent_user="nobody" if os.geteuid() == 0 else me,
        )
        self._process: subprocess.Popen[bytes] | None = None

    async def run(self, program: str, *arguments: str) -> None:
        """Imitate systemctl."""
        self.asked.append(" ".join((program, *arguments)))
        if arguments[0] == "restart":
            self.end()
            if self.breaks:
                raise StoreError("`systemctl restart etcd` ended with 1, saying: broken for the test")
            self.start()
        elif arguments[0] == "disable":
            self.end()
        elif arguments[0] == "is-active" and arguments[-1] in self.stopped:
            raise StoreError(f"`systemctl is-active {arguments[-1]}` failed with exit code 3")

    def start(self) -> None:
        """Start etcd, and wait until it listens."""
        lines = [line for line in self.environment.read_text().splitlines() if not line.startswith("#")]
        variables = dict(shlex.split(line)[0].split("=", 1) for line in lines)
        with (self.directory / "log").open("ab") as log:
            self._process = subprocess.Popen(["etcd"], env={**os.environ, **variables}, stdout=log, stderr=log)
        block_until(lambda: self._listens() or self._process.poll() is not None, seconds=_START_SECONDS)
        if self._process.poll() is not None:
            self.end()
            raise StoreError((self.directory / "log").read_text()[-2000:])

    def end(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._process = None

    @property
    def runs(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def _listens(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((self.address, 2379)) == 0
