"""An idle agent with 1,000 NVMe namespaces of four paths, against one with 1,000 maps in the same run."""

from __future__ import annotations

import random
from collections.abc import Iterator
from pathlib import Path

from bench import agent_idle, node, san
from bench.row import Row
from pathfleet.core.report import nvme, report

_COUNT = 1_000


def rows() -> Iterator[Row]:
    if not node.sees_sysfs():
        yield Row("namespaces / maps", skipped="the agent gets its sysfs only as root")
        return
    with node.prepared(san.make(_COUNT, troubled=0)) as one, node.prepared(san.make(0)) as other:
        _write_sysfs(other.directory / "sys")
        maps, namespaces = agent_idle.costs({one: report.KEY, other: nvme.KEY})
    for name, cost in (("maps", maps), ("namespaces", namespaces)):
        yield Row(f"{_COUNT:,} {name}, CPU", cost.cpu_seconds * 100, unit="% of a core")
        yield Row(f"{_COUNT:,} {name}, RSS", cost.rss_mib, unit="MiB")
    yield Row("namespaces / maps, CPU", namespaces.cpu_seconds / maps.cpu_seconds, unit="times", at_most=2)
    yield Row("namespaces / maps, RSS", namespaces.rss_mib / maps.rss_mib, unit="times", at_most=1.2)


def _write_sysfs(root: Path) -> None:
    def write(directory: str, **files: object) -> None:
        (root / directory).mkdir(parents=True)
        for name, text in files.items():
            (root / directory / name).write_text(f"{text}\n")

    chance = random.Random(1)
    write("class/nvme-subsystem/nvme-subsys1", iopolicy="numa")
    for nsid in range(1, _COUNT + 1):
        write(f"block/nvme1n{nsid}", wwid=f"eui.{chance.getrandbits(128):032x}", size=1 << 30, nsid=nsid, ro=0)
    for number in range(1, 5):
        controller, network = f"class/nvme/nvme{number}", f"10.0.{number % 2}"
        address = f"traddr={network}.{number},trsvcid=4420,src_addr={network}.11"
        write(controller, transport="tcp", address=address, state="live", subsysnqn="nqn.2026-01.org.example:flash")
        for path in (f"nvme1c{number}n{nsid}" for nsid in range(1, _COUNT + 1)):
            write(f"{controller}/{path}", ana_state="optimized" if number < 3 else "non-optimized")
            (root / "block" / path).symlink_to(f"../{controller}/{path}")
