"""A small cluster for tests of the web UI, and changes of it."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from pathfleet.core.config.rollout import applied
from pathfleet.core.maps.listing import Answer
from pathfleet.core.report import detail, node, report
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Content
from pathfleet.store import VALUE_LIMIT
from tests.api.site import answer
from tests.fakes import Memory, MemoryStore
from tests.replies import group, map_, path

GIB = 1 << 30
NODES = ("pve1", "pve2", "pve3", "pve4")
NAMES = (
    "db-data",
    "db-logs",
    "mail",
    "backup-01",
    "backup-02",
    "vm-templates",
    "vm-prod-01",
    "vm-prod-02",
    "vm-prod-03",
    "vm-test-01",
    "archive",
    "scratch",
)
DIGEST = "8c4b2f19d3a7e05561f0aa9be7d2c4410f6e83d2"


def wwid(place: int) -> str:
    """Return the WWID of a LUN by its index in NAMES. The last two are on another array."""
    return f"{'3600a098038314c6c6e3f4b6f4c6c5a' if place < 10 else '3624a937075d2f8c0c7b14d4e000114'}{place:02x}"


ARRAYS = {wwid(0)[:8]: "NETAPP LUN C-Mode", wwid(10)[:8]: "PURE FlashArray"}


def optimal(place: int) -> MapReport:
    """Return the report of a healthy LUN by its index."""
    return MapReport("optimal", 4, 4, (100, 500, 1024, 2048)[place % 4] * GIB, "fc" if place % 3 else "iscsi")


def lost(maps: Mapping[str, MapReport], place: int, active: int) -> dict[str, MapReport]:
    """Return the maps with another number of usable paths for one LUN."""
    state = "degraded" if active else "failed"
    return {**maps, wwid(place): replace_(maps[wwid(place)], state, active)}


def replace_(map_: MapReport, state: str, active: int) -> MapReport:
    """Return a map's report with another state."""
    return MapReport(state, active, map_.paths_total, map_.size, map_.transport)


HEALTHY: dict[str, MapReport] = {wwid(place): optimal(place) for place in range(len(NAMES))}


@dataclass(frozen=True)
class Speech:
    """The report of a node: maps, names and flags, multipathd, and the applied configuration."""

    maps: Mapping[str, MapReport] = field(default_factory=lambda: HEALTHY)
    details: Mapping[str, MapDetail] = field(default_factory=dict)
    daemon: str = "running"
    reason: str | None = None
    digest: str | None = DIGEST
    error: str | None = None
    left_out: tuple[str, ...] = ()
    ago: int = 0


def named(details: Mapping[str, MapDetail] | None = None) -> dict[str, MapDetail]:
    """Return details with the name of each LUN."""
    more = details or {}
    return {
        wwid(place): MapDetail(of.flags, of.name or name, of.expected, of.brief)
        for place, name in enumerate(NAMES)
        for of in (more.get(wwid(place), MapDetail()),)
    }


async def say(memory: Memory, name: str, speech: Speech) -> None:
    """Publish a node's report, as its agent does."""
    async with MemoryStore(name, memory) as store:
        await store.alive()
        now = int(time.time()) - speech.ago
        info = NodeInfo(speech.daemon, now, Versions("1.0", "0.9.4"), speech.reason, arrays=ARRAYS)
        contents: dict[str, Content] = {
            **report.contents(speech.maps, limit=VALUE_LIMIT),
            detail.KEY: {"maps": named(speech.details)},
            node.KEY: node.content(info),
            applied.KEY: applied.content(speech.digest, speech.error, speech.left_out),
        }
        for key, content in contents.items():
            await store.put(key, wire.stamp(content, now))


def troubled() -> dict[str, Speech]:
    """Return the reports of a cluster with one problem of each kind."""
    base = Speech()
    without = {key: map_ for key, map_ in HEALTHY.items() if key != wwid(6)}
    return {
        "pve1": replace(
            base,
            maps=lost(lost(HEALTHY, 0, 2), 3, 0),
            details={wwid(0): MapDetail(("marginal",))},
        ),
        "pve2": replace(base, maps=lost(without, 0, 3)),
        "pve3": replace(base, error="multipathd refused line 12 of pathfleet-overrides.conf", digest="f00dfeedbeef"),
        "pve4": replace(base, ago=3600),
    }


STORAGE = f"""\
multipath: san
\tcontent none

lvm: vg-prod
\tvgname vg_prod
\tbase san:{wwid(6)}
\tshared 1
\tcontent images

lvm: vg-db
\tvgname vg_db
\tbase san:{wwid(0)}
\tshared 1
\tcontent images
"""


async def cluster(speeches: Mapping[str, Speech] | None = None, storage: str = STORAGE) -> Memory:
    """Return the store of a cluster with these reports."""
    memory = Memory(online_seconds=600)
    for name, speech in (speeches or {name: Speech() for name in NODES}).items():
        await say(memory, name, speech)
    async with MemoryStore(NODES[0], memory) as store:
        await store.swap("storage.cfg", storage.encode(), None)
    return memory


def found() -> Answer:
    """Return the maps of a node, one of them with failed paths."""
    inquiry = {"vend": "NETAPP", "prod": "LUN C-Mode"}
    broken = map_(
        wwid(0),
        group(path("sda", target_wwpn="0x50000000000000c1"), path("sdb"), pri=50),
        group(path("sdc", "failed", "faulty"), path("sdd", "failed", "i/o timeout"), pri=10, dm="enabled"),
        name=NAMES[0],
        **inquiry,
    )
    standby = map_(
        wwid(1),
        group(path("sde"), path("sdf")),
        group(path("sdg", "active", "ghost"), path("sdh", "active", "ghost"), pri=10, dm="enabled"),
        name=NAMES[1],
        **inquiry,
    )
    return answer(
        broken,
        standby,
        *(
            map_(
                wwid(place),
                group(path(f"sd{chr(100 + 2 * place)}"), path(f"sd{chr(101 + 2 * place)}")),
                name=name,
                **inquiry,
            )
            for place, name in enumerate(NAMES[2:6], 2)
        ),
    )
