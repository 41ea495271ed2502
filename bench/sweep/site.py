"""A demo of any size with executors, sysfs trees, storages and guests: `python -m bench.sweep.site SHAPE DIRECTORY`.

It prints its `Facts`. Then it answers each line of input with the bytes that its APIs have sent, until the input ends.
"""

from __future__ import annotations

import asyncio
import gc
import logging
import sys
from functools import cache
from itertools import cycle
from pathlib import Path

import h11
import msgspec

from bench.sweep.shape import FIRST_GUEST, Facts, Shape
from pathfleet.api.server.listener import Requests
from pathfleet.core.report.lun_contents import Range
from pathfleet.core.storage import storagecfg
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.storage.lvm import Volume
from pathfleet.store.sqlite.engine import SQLiteStore
from pathfleet.system.maps.multipathd import Multipathd

_DISK_BYTES = 1 << 30
_DISK_SECTORS = _DISK_BYTES // 512
_METADATA_SECTORS = 2048
_PATIENCE_SECONDS = 300


class _FullDemo(Demo):
    _is_small = True
    storage_cfg = ""

    def add_guests(self, shape: Shape) -> None:
        """Put a storage on each of the first LUNs, and spread the guests over storages and nodes."""
        self.storage_cfg = storagecfg.add("", "multipath", "luns", {"content": "images"})
        for number, lun in enumerate(self.san.topology.luns[: shape.storages], 1):
            name = f"store{number}"
            properties = {"vgname": name, "base": f"luns:{lun.wwid}", "content": "images", "shared": "1"}
            self.storage_cfg = storagecfg.add(self.storage_cfg, "lvm", name, properties)
            self.groups.add(name, lun.wwid, lun.size).volumes["unused"] = Volume("unused", _DISK_BYTES)
        groups, hosts = cycle(self.groups.by_name.values()), [*self.san.nodes]
        for number in range(shape.guests):
            guest, group = FIRST_GUEST + number, next(groups)
            host = hosts[(number // shape.storages + number % shape.storages) % shape.nodes]
            start = _METADATA_SECTORS + len(group.volumes) * _DISK_SECTORS
            volume = Volume(f"vm-{guest}-disk-0", _DISK_BYTES, (f"pve-vm-{guest}",), {host}, guest=True)
            volume.ranges = tuple(Range(wwid, start, _DISK_SECTORS) for wwid in group.disks)
            group.volumes[volume.name] = volume
        # nothing moves, so the lab need not search all groups for each LUN and each file
        self.groups.on = cache(self.groups.on)
        for host, node in self.san.nodes.items():
            directories = self._volumes[host].directories()
            node.sysfs.volumes = lambda path, directories=directories: directories.get(path, {})

    def _add_storages(self) -> str:
        return self.storage_cfg


class _Sent:
    """The bytes of all responses of all APIs in this process."""

    def __init__(self) -> None:
        self.total = 0

        def send(connection: Requests, event: h11.Event) -> bytes | None:
            data = h11.Connection.send(connection, event)
            self.total += len(data or b"")
            return data

        Requests.send = send


def _topology(shape: Shape) -> str:
    """Return a SAN file with four paths to each LUN. Of the last two LUNs, one is unused and one is new."""
    return f"""
name = "site"
switches = [{{ name = "switch-a", fabric = "a" }}, {{ name = "switch-b", fabric = "b" }}]
arrays = [{{ name = "array", controllers = 2, ports = 2 }}]
hosts = [{{ name = "node", count = {shape.nodes} }}]
luns = [
    {{ name = "lun", count = {shape.luns - 2}, size = "4T" }},
    {{ name = "unused", size = "4T", in-use = false }},
    {{ name = "new", size = "4T", in-use = false, listed = false }},
]
"""


async def _serve(demo: Demo) -> None:
    sent, questions = _Sent(), asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(questions), sys.stdin)
    async with demo.running():
        first, *_, unused, new = (lun.wwid for lun in demo.san.topology.luns)
        facts = Facts(demo.address("node1"), demo.link.token, first, unused, new)
        print(msgspec.json.encode(facts).decode(), flush=True)
        while await questions.readline():
            print(sent.total, flush=True)


def _lengthen_deadlines() -> None:
    """Keep a busy node from making the others miss their multipathd or the store, which causes yet more work."""
    Multipathd.__init__.__kwdefaults__["deadline_seconds"] = _PATIENCE_SECONDS
    SQLiteStore.__init__.__kwdefaults__.update(deadline_seconds=_PATIENCE_SECONDS, online_seconds=_PATIENCE_SECONDS)
    sys.setswitchinterval(0.0005)  # a thread with the lock of the store waits this long after each statement


def _main(shape: Shape, directory: Path) -> None:
    logging.basicConfig(level=logging.ERROR)
    _lengthen_deadlines()
    demo = _FullDemo.prepared(san_file.load(_topology(shape)), directory)
    demo.add_guests(shape)
    gc.freeze()
    asyncio.run(_serve(demo))


if __name__ == "__main__":
    _main(Shape.parse(sys.argv[1]), Path(sys.argv[2]))
