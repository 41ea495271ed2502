"""Debian's node_exporter on a simulated host, as a measure of what sites already spend on monitoring."""

from __future__ import annotations

import asyncio
import socket
import subprocess
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from statistics import fmean

import httpx2

from bench import process
from pathfleet.lab.host.kernel import Kernel
from tests.patience import until

COLLECTORS = ("diskstats", "fibrechannel")
_PACKAGE = "prometheus-node-exporter"
_SCRAPE_SECONDS = 15
#: A disk that had I/O, and has none now.
_STAT = "81234 12 5201344 40617 63120 7 4039680 75744 0 60312 116361 0 0 0 0 0 0"
#: The collector fails without these files of a Fibre Channel port.
_PORT_FILES = ("node_name", "dev_loss_tmo", "symbolic_name", "supported_classes", "supported_speeds")


def download(directory: Path) -> tuple[Path, str]:
    """Return the program and its version. The package is only unpacked, because its installation starts a server."""
    subprocess.run(["apt-get", "download", "-qq", _PACKAGE], cwd=directory, check=True)
    (package,) = directory.glob(f"{_PACKAGE}_*.deb")
    subprocess.run(["dpkg-deb", "--extract", package, directory / _PACKAGE], check=True)
    version = subprocess.check_output(["dpkg-deb", "--field", package, "Version"], text=True)
    return directory / _PACKAGE / "usr/bin" / _PACKAGE, version.strip()


def write_counters(kernel: Kernel, root: Path) -> None:
    """Add the I/O counters of all disks to the files of a host, and the other files that the collectors read."""
    disks = {path.name: path.dev_t for path in kernel.paths.values()}
    disks |= {f"dm-{map_.minor}": f"253:{map_.minor}" for map_ in kernel.maps.values()}
    for name in ("proc", "udev"):
        (root / name).mkdir(exist_ok=True)
    with (root / "proc/diskstats").open("w") as diskstats:
        for name, number in disks.items():
            print(*number.split(":"), name, _STAT, file=diskstats)
            (root / "sys/block" / name / "stat").write_text(f"{_STAT}\n")
            (root / "udev" / f"b{number}").touch()
    for port in (root / "sys/class/fc_host").iterdir():
        for name in _PORT_FILES:
            (port / name).write_text("0\n")


class NodeExporter:
    """The exporter of the host in `root`, and what it used since `begin`."""

    def __init__(self, program: Path, root: Path) -> None:
        self._program, self._root = program, root
        self._mib: list[float] = []

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Run it, and scrape it as Prometheus does."""
        with socket.create_server(("127.0.0.1", 0)) as free:
            address = f"127.0.0.1:{free.getsockname()[1]}"
        self._process = await asyncio.create_subprocess_exec(
            self._program,
            f"--web.listen-address={address}",
            f"--path.procfs={self._root}/proc",
            f"--path.sysfs={self._root}/sys",
            f"--path.udev.data={self._root}/udev",
            "--log.level=error",
            "--collector.disable-defaults",
            *(f"--collector.{name}" for name in COLLECTORS),
        )
        try:
            async with httpx2.AsyncClient(base_url=f"http://{address}", timeout=60, trust_env=False) as client:
                await until(lambda: client.get("/"), lambda reply: reply.is_success, ignoring=httpx2.HTTPError)
                async with asyncio.TaskGroup() as tasks:
                    scraping = tasks.create_task(self._scrape(client))
                    yield
                    scraping.cancel()
        finally:
            self._process.terminate()
            await self._process.wait()

    async def _scrape(self, client: httpx2.AsyncClient) -> None:
        disks = (self._root / "proc/diskstats").read_text().count("\n")
        while True:
            reply, _ = await asyncio.gather(client.get("/metrics"), asyncio.sleep(_SCRAPE_SECONDS))
            for name in COLLECTORS:
                if f'node_scrape_collector_success{{collector="{name}"}} 1' not in reply.text:
                    raise RuntimeError(f"the collector {name} failed")
            if reply.text.count("node_disk_io_now{") != disks:
                raise RuntimeError("node_exporter left out disks")

    def begin(self) -> None:
        self._cpu, self._began = process.cpu_seconds(self._process.pid), time.monotonic()
        self._mib.clear()

    def sample(self) -> None:
        self._mib.append(process.resident_mib(self._process.pid))

    def used(self) -> dict[str, float]:
        """Return its share of a core in percent, and its memory in MiB."""
        seconds = process.cpu_seconds(self._process.pid) - self._cpu
        return {"CPU": seconds / (time.monotonic() - self._began) * 100, "mean RSS": fmean(self._mib)}
