"""An etcd of one member that `pathfleet cluster init` sets up. Only systemd is replaced."""

from __future__ import annotations

import asyncio
import os
import re
import subprocess
from pathlib import Path

from pathfleet.cluster.change.consent import Consent
from pathfleet.features.etcd_setup import join as etcd_join
from pathfleet.features.etcd_setup.etcd_service import EtcdService, endpoint
from pathfleet.features.etcd_setup.member_files import Machine


class Etcd:
    """The member at `address`, with all its files in `directory`."""

    def __init__(self, directory: Path, address: str) -> None:
        self._directory, self._address = directory, address
        self._service = EtcdService(directory / "etcd.env", directory / "etcd", self._systemctl)
        self._member = ""
        self._process: subprocess.Popen[bytes] | None = None
        self.endpoint = endpoint(address)
        self.largest_mib = 0.0

    async def init(self, node: str) -> None:
        self._member = node
        await etcd_join.init(self._machine(node), node, self._address, lambda _: None, Consent())

    async def join(self, node: str, address: str) -> None:
        """Give a node the certificate and the record of a client."""
        token = await etcd_join.token(
            self._machine(self._member), node, address, lambda _: None, Consent(), client=True
        )
        await etcd_join.join(self._machine(node), node, token, lambda _: None, Consent())

    def url(self, node: str, through: str | None = None) -> str:
        """Return the setting `store` of a node. Its agent finds its part in the upkeep of etcd by it."""
        return self._machine(node).store_url((through or self.endpoint,))

    async def watch_size(self) -> None:
        """Keep `largest_mib`, the size of the database, which counts against the quota."""
        (file,) = self._service.data_root.glob("*/member/snap/db")
        while True:
            self.largest_mib = max(self.largest_mib, file.stat().st_size / (1 << 20))
            await asyncio.sleep(0.1)

    @property
    def pid(self) -> int:
        assert self._process
        return self._process.pid

    def close(self) -> None:
        if self._process:
            self._process.kill()
            self._process.wait()

    def _machine(self, node: str) -> Machine:
        return Machine(self._directory / f"{node}.etcd", self._service, self._directory / "pve")

    async def _systemctl(self, *command: str) -> None:
        if "restart" in command:
            self._start()

    def _start(self) -> None:
        settings = dict(re.findall(r'^(\w+)="(.*)"$', self._service.environment.read_text(), re.MULTILINE))
        with (self._directory / "etcd.log").open("ab") as log:
            self._process = subprocess.Popen("etcd", env={"PATH": os.environ["PATH"], **settings}, stderr=log)
