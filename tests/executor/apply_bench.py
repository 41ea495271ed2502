"""Hosts of a lab that are configured by appliers, on files of their own, fast."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from msgspec.structs import replace

from pathfleet.atomic_files import Disk
from pathfleet.core.config.configuration import combined_digest
from pathfleet.core.config.node_setup import DropIns
from pathfleet.core.config.render import Wanted
from pathfleet.executor.config.apply import Applier
from pathfleet.executor.config.verify import Timing, Watch
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.node import Node
from pathfleet.system.maps.dropins import Files
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.wwids import Wwids
from tests.lab.bench import SMALL

#: 0.11.1 crashes on `polling_interval 0`, and hangs on an invalid number.
FRAGILE = SMALL.replace("0.9.4", "0.11.1")
UNLISTED = FRAGILE.replace('name = "vm"', 'name = "vm", listed = false')
#: Long deadlines where only a failure reaches them, because a busy machine is not a failure.
FAST = Timing(configured=10.0, steady=0.01, settled=2.0, back=10.0, ask=2.0, pause=0.002)
#: For a multipathd that never becomes ready.
HASTY = replace(FAST, configured=0.2, ask=0.1)
#: For simulated time, in which each query and each second of the lab still cost real time.
BRIEF = replace(FAST, settled=0.3, pause=0.03)


class Unit:
    """The unit of a lab's multipathd. `asked` lists the requests."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self.asked: list[str] = []

    async def start(self) -> None:
        self.asked.append("start")
        self._node.start_daemon()

    async def kill(self) -> None:
        self.asked.append("kill")
        self._node.daemon.stop()


class Host:
    """One host with its applier."""

    def __init__(self, node: Node, state: Path) -> None:
        assert node.directory is not None
        self.node = node
        self.state = state
        self.etc = node.directory
        self.multipathd = Multipathd(node.multipathd_socket)
        self.unit = Unit(node)
        self.applier = self.started_anew()

    def hang(self) -> None:
        """Make multipathd hang, and use short deadlines."""
        self.node.daemon.hang()
        self.multipathd.deadline_seconds = 0.1
        self.started_anew(timing=HASTY)

    def started_anew(self, disk: Disk | None = None, timing: Timing = FAST, queueing_maps=None) -> Applier:
        """Return a new applier, as after a restart."""
        files = Files(self.etc, self.state, disk=disk)
        wwids = Wwids(self.etc, self.state, disk=disk, late_seconds=0)
        watch = Watch(self.multipathd, timing)
        self.applier = Applier(
            self.multipathd, self.unit, files, wwids, self.node.sysfs, watch=watch, queueing_maps=queueing_maps
        )
        return self.applier

    def fail_paths(self, lun: str) -> None:
        """Fail all paths of a LUN, whose disks stay."""
        for path in self.node.kernel.maps[wwid(self, lun)].paths:
            self.node.daemon.pin(path, failed=True)

    async def names(self) -> set[str]:
        return {map_.name for map_ in await self.multipathd.maps()}

    def tree(self) -> dict[str, bytes | None]:
        """Everything in /etc/multipath, by name; None for a directory."""
        return {
            str(path.relative_to(self.etc)): path.read_bytes() if path.is_file() else None
            for path in sorted(self.etc.rglob("*"))
        }

    def close_maps(self) -> None:
        """Close all maps, so that multipathd can remove them."""
        for map_ in self.node.kernel.maps.values():
            map_.open = False

    def lose_disks(self, lun: str) -> None:
        """Remove all path devices of a LUN, whose map stays because it is open."""
        self.node.kernel.delete([*self.node.kernel.by_wwid[wwid(self, lun)]])

    def reconfigurations(self) -> int:
        return self.node.daemon.reconfigurations  # type: ignore[attr-defined,no-any-return]


@asynccontextmanager
async def lab(tmp_path: Path, text: str = FRAGILE) -> AsyncIterator[list[Host]]:
    """Run a lab; yield its hosts."""
    san = San(
        san_file.load(text),
        sockets=lambda host: str(tmp_path / f"{host}.socket"),
        files=tmp_path / "files",
        clock=Clock(speed=1000),
    )
    async with san.running():
        for node in san.nodes.values():
            _count_reconfigurations(node)
        yield [Host(node, tmp_path / "state" / name) for name, node in san.nodes.items()]


def _count_reconfigurations(node: Node) -> None:
    daemon = node.daemon
    original = daemon.reconfigure
    daemon.reconfigurations = 0  # type: ignore[attr-defined]

    def counted() -> None:
        daemon.reconfigurations += 1  # type: ignore[attr-defined]
        original()

    daemon.reconfigure = counted  # type: ignore[method-assign]


def wanted(baseline: str, *wwids: str, overrides: str | None = None) -> Wanted:
    """Return a wanted configuration without checking it."""
    digest = combined_digest(baseline.encode(), (overrides or "").encode() + "".join(wwids).encode())
    return Wanted(digest, DropIns(baseline, overrides), frozenset(wwids))


def wwid(host: Host, lun: str) -> str:
    return host.node.kernel.fabric.lun(lun).wwid
