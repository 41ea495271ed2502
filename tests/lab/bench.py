"""A small lab without running time: tests move its clock and read the daemons' replies."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, Verdict, judge
from pathfleet.core.maps.maps import Map
from pathfleet.lab.fabric import faults, san_file
from pathfleet.lab.fabric.san import San
from pathfleet.lab.maps.commands import Commands

#: Two hosts, two fabrics, and an array with two controllers and a port of each in each fabric: four paths per LUN.
SMALL = """
name = "small"
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array1" }]
hosts = [{ name = "pve", count = 2, version = "0.9.4" }]
luns = [{ name = "vm", count = 3, size = "10G" }]
defaults = { no_path_retry = 6 }
"""


class Bench:
    """A lab whose time passes only on request."""

    def __init__(self, text: str = SMALL, files: Path | None = None) -> None:
        self.store: list[bool] = []
        self.san = San(
            san_file.load(text),
            sockets=lambda host: f"@unused-{host}",
            files=files,
            on_store=self.store.append,
        )
        self._commands = {name: Commands(node.daemon) for name, node in self.san.nodes.items()}

    def passes(self, seconds: float) -> None:
        self.san.clock.advance(self.san.clock.now + seconds)

    def inflict(self, fault: str, name: str, value: str = "", *, seconds: float = 30) -> None:
        faults.inflict(self.san, fault, name, value)
        self.passes(seconds)

    def relieve(self, fault: str, name: str, value: str = "", *, seconds: float = 30) -> None:
        faults.relieve(self.san, fault, name, value)
        self.passes(seconds)

    def ask(self, command: str, host: str = "pve1", *, uid: int = 0) -> bytes:
        return b"".join(self._commands[host].answer(command, uid=uid))

    def maps(self, host: str = "pve1") -> tuple[Map, ...]:
        return maps.decode(self.ask("show maps json", host))

    def map(self, lun: str = "vm1", host: str = "pve1") -> Map:
        wwid = self.san.fabric.lun(lun).lun.wwid
        (found,) = [map_ for map_ in self.maps(host) if map_.uuid == wwid]
        return found

    def verdict(self, lun: str = "vm1", host: str = "pve1") -> Verdict:
        return judge(self.map(lun, host), Facts())

    def counts(self, host: str = "pve1") -> Counter[tuple[str, int, int]]:
        """Count the maps by health, usable paths and all paths."""
        verdicts = [judge(map_, Facts()) for map_ in self.maps(host)]
        return Counter((verdict.health.value, verdict.active, verdict.total) for verdict in verdicts)
