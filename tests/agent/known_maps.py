"""A node whose maps and disks come and go."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from pathlib import Path

from pathfleet.agent.maps.known_maps import KnownMaps
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, Verdict, judge
from pathfleet.system.maps.uevents import Uevent
from tests.replies import Fields, group, map_, path, reply

WWID, OTHER = "3600a098038314c6c6e3f4b6f4c6c5a30", "3600a098038314c6c6e3f4b6f4c6c5a31"
MAP_GOES = Uevent("remove", "dm-0")
HEALTHY = map_(WWID, group(path("sda"), path("sdb")), name="vm-prod", sysfs="dm-0")


def seen(*replied: Fields) -> tuple[Verdict, ...]:
    return tuple(judge(each, Facts()) for each in maps.decode(reply(*replied)))


class Node:
    """A node with simulated uevents. `disks` has the LUNs with a working disk."""

    def __init__(self, directory: Path | None = None, *, boot: str = "first") -> None:
        self.now = 1_751_546_766.5
        self.disks: Collection[str] = ()
        self.known = KnownMaps(directory, clock=lambda: self.now, boot_id=lambda: boot, uptime=lambda: 40)

    def reads(self, *replied: Fields, before: Iterable[Uevent] = (), during: Iterable[Uevent] = ()) -> None:
        for event in before:
            self.known.hear(event)
        self.known.begin_reading()
        for event in during:
            self.known.hear(event)
        self.known.update(seen(*replied), lambda: self.disks)
        self.now += 10
