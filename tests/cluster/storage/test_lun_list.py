from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event
from typing import Any

import pytest

from pathfleet.cluster.storage import lun_list
from pathfleet.cluster.storage.lun_list import LunSeen, LunThere
from pathfleet.core.config import configuration
from pathfleet.core.facts.node_facts import Disk, Holder
from pathfleet.core.report import report
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire import wire
from pathfleet.errors import CannotTell, Unreachable
from pathfleet.store import File
from pathfleet.system.maps.sysfs import Sysfs
from tests import proxmox
from tests.fakes import Memory, MemoryStore
from tests.patience import BUSY_SECONDS
from tests.system.san import Node as Kernel
from tests.system.san import write

ALLOWED = "3600a098038314c6c6e3f4b6f4c6c5a30"
OTHER = "3600a098038314c6c6e3f4b6f4c6c5a31"
CFG = f"wwid: {ALLOWED}\n\talias db\n\n".encode()


def disk(device: str, wwid: str | None = OTHER, **facts: Any) -> Disk:
    return Disk(device, wwid, **facts)


def maps(*wwids: str) -> bytes:
    return report.plain({wwid: MapReport("optimal", 2, 2) for wwid in wwids}, int(time.time()))


async def found(
    reports: Mapping[str, bytes] | None = None, /, **disks: tuple[Disk, ...] | Exception
) -> lun_list.LunsSeen:
    """List the LUNs of a cluster whose nodes have these disks or errors, and the maps in `reports`."""
    memory = Memory(files={configuration.FILE: File(CFG, "c1")})
    for node in disks:
        async with MemoryStore(node, memory) as store:
            await store.alive()
            await store.put(report.KEY, (reports or {}).get(node, maps()))

    async def ask(node: str) -> tuple[Disk, ...]:
        answer = disks[node]
        if isinstance(answer, Exception):
            raise answer
        return answer

    async with MemoryStore("a", memory) as store:
        return await lun_list.seen(store, ask)


async def other(**disks: tuple[Disk, ...] | Exception) -> LunSeen:
    (lun,) = [lun for lun in (await found(**disks)).luns if lun.wwid == OTHER]
    return lun


async def test_disks_of_all_nodes_make_a_lun() -> None:
    lun = await other(a=(disk("sda"), disk("sdb")), b=(disk("sdx", size=5, vendor="V", product="P"),), c=())
    assert (lun.allowed, lun.size, lun.vendor, lun.product) == (False, 5, "V", "P")
    assert lun.nodes == {"a": LunThere(map=False, disks=("sda", "sdb")), "b": LunThere(map=False, disks=("sdx",))}


async def test_luns_on_the_allowlist_come_first() -> None:
    first, second = (await found(a=(disk("sda"),))).luns
    assert (first.wwid, first.allowed, first.alias, first.nodes) == (ALLOWED, True, "db", {})
    assert (second.wwid, second.allowed) == (OTHER, False)


async def test_a_node_that_does_not_respond_is_silent() -> None:
    seen = await found(a=(disk("sda"),), b=Unreachable("node b hangs"))
    assert seen.silent == {"b": "node b hangs"}
    assert seen.luns[-1].nodes == {"a": LunThere(map=False, disks=("sda",))}


async def test_a_silent_node_keeps_its_reported_maps() -> None:
    lun = (await found({"b": maps(OTHER)}, b=Unreachable("b"))).luns[-1]
    assert lun.nodes == {"b": LunThere(map=True, disks=None)}


async def test_an_unreadable_report_makes_maps_unknown() -> None:
    seen = await found({"b": b"torn"}, a=(disk("sda"),), b=(disk("sdb"),))
    assert seen.luns[-1].nodes == {"a": LunThere(map=False, disks=("sda",)), "b": LunThere(map=None, disks=("sdb",))}
    assert seen.unreported == ["b"]


async def test_proxmox_ve_can_leave_out_maps_of_a_node_without_pathfleet() -> None:
    lun = {"wwid": OTHER, "state": "optimal", "paths-total": 2, "paths-active": 2}
    theirs = proxmox.value(time.time(), [lun], other_maps=1)
    seen = await found({"b": theirs}, a=(disk("sda"), disk("sdb", "3600third")), b=(disk("sdx", "3600third"),))
    on_b = {lun.wwid: lun.nodes["b"].map for lun in seen.luns if "b" in lun.nodes}
    assert (on_b, seen.unreported) == ({OTHER: True, "3600third": None}, ["b"])


async def test_without_a_report_maps_are_unknown() -> None:
    memory = Memory()
    async with MemoryStore("a", memory) as store:
        await store.alive()

        async def ask(node: str) -> tuple[Disk, ...]:
            return (disk("sda"),) if node == "a" else ()

        seen = await lun_list.seen(store, ask)
    assert (seen.luns[0].nodes, seen.unreported) == ({"a": LunThere(map=None, disks=("sda",))}, ["a"])


@pytest.mark.parametrize("wwid", ["", "defaults", "a b", "x\x1b[2J", "w" * 128])
async def test_an_invalid_wwid_is_ignored(wwid: str) -> None:
    seen = await found({"b": maps(wwid)}, a=(disk("sda", wwid),), b=())
    assert [lun.wwid for lun in seen.luns] == [ALLOWED]


async def test_texts_of_other_nodes_are_limited() -> None:
    partitions = tuple(f"{'p' * 999}{number}" for number in range(10_000))
    texts = {"vendor": "v" * 999, "product": "p" * 999}
    seen = await found(a=(disk("d" * 999, partitions=partitions, **texts),), b=Unreachable("why" * 999))
    lun = seen.luns[-1]
    assert len(lun.nodes["a"].holds) == 17
    assert lun.nodes["a"].holds[-1] == "9984 more"
    said = [lun.vendor, lun.product, *(lun.nodes["a"].disks or ()), *lun.nodes["a"].holds, *seen.silent.values()]
    assert max(len(text or "") for text in said) <= 400


def test_reading_disks_has_a_deadline(tmp_path: Path) -> None:
    async def read_while_the_only_thread_hangs():
        threads, released = ThreadPoolExecutor(1), Event()
        threads.submit(released.wait, BUSY_SECONDS)
        asyncio.get_running_loop().set_default_executor(threads)
        try:
            await lun_list.of_this_node(tmp_path, seconds=0)
        finally:
            released.set()

    with pytest.raises(CannotTell, match="did not return this node's disks within 0 s"):
        asyncio.run(read_while_the_only_thread_hangs())


@pytest.mark.parametrize(
    ("facts", "holds"),
    [
        ({"partitions": ("sda1",), "mounts": ("/boot",)}, ("sda1", "/boot")),
        ({"holders": (Holder("dm-1", "vg-root", "LVM-x"), Holder("md0"))}, ("vg-root", "md0")),
        ({"holders": (Holder("dm-0", "db", f"mpath-{OTHER}"),)}, ()),
    ],
)
async def test_users_of_a_disk_besides_its_map_are_listed(facts: dict[str, Any], holds: tuple[str, ...]) -> None:
    lun = await other(a=(disk("sda", **facts), disk("sdb", **facts)))
    assert lun.nodes["a"].holds == holds


async def test_a_disk_without_a_wwid_is_ignored() -> None:
    assert [lun.wwid for lun in (await found(a=(disk("sda", None),))).luns] == [ALLOWED]


@pytest.mark.parametrize(("daemon", "has_map"), [("running", False), ("not-running", None)])
async def test_a_node_without_maps_needs_a_running_multipathd(daemon: str, has_map: bool | None) -> None:
    memory = Memory()
    async with MemoryStore("a", memory) as store:
        await store.alive()
        await store.put("pathfleet", wire.stamp({"multipathd": daemon, "start": 0, "versions": {}}, int(time.time())))

        async def ask(_: str) -> tuple[Disk, ...]:
            return (disk("sda"),)

        seen = await lun_list.seen(store, ask)
    assert seen.luns[0].nodes["a"].map is has_map
    assert seen.unreported == ([] if has_map is False else ["a"])


async def test_a_brief_list_has_all_luns_and_reads_one_file_of_each_disk(tmp_path, monkeypatch):
    kernel, content, read = Kernel(tmp_path), Sysfs.content, []
    for number, letter in enumerate("abcdef"):
        kernel.disk(f"sd{letter}", hctl=f"0:0:0:{number}", naa=f"6{number // 2:031}")
    wwids = {disk.wwid for disk in await lun_list.of_this_node(kernel.sysfs)}
    monkeypatch.setattr(Sysfs, "content", lambda self, path: read.append(path) or content(self, path))
    assert [disk.wwid for disk in await lun_list.of_this_node(kernel.sysfs, brief=True)] == sorted(wwids)
    assert (len(wwids), len(read)) == (3, 6)


async def test_lean_disks_give_the_same_list_with_the_users_of_every_path(tmp_path):
    kernel = Kernel(tmp_path)
    for number, letter in enumerate("abcd"):
        kernel.disk(f"sd{letter}", hctl=f"0:0:0:{number}", naa=f"6{0:031}")
        write(kernel.sysfs, f"block/sd{letter}/device/vendor", "" if letter == "a" else "EXAMPLE")
        write(kernel.sysfs, f"block/sd{letter}/device/model", "ARRAY")
    for path, text in {"sdc/sdc1/partition": "1", "sdd/holders/md0": "", "sdd/size": str(1 << 40)}.items():
        write(kernel.sysfs, f"block/{path}", text)
    async with MemoryStore("a", Memory()) as store:
        await store.alive()
        lean = await lun_list.seen(store, lambda _: lun_list.of_this_node(kernel.sysfs, lean=True))
        assert lean == await lun_list.seen(store, lambda _: lun_list.of_this_node(kernel.sysfs))
    (lun,) = lean.luns
    assert (lun.vendor, lun.size, lun.nodes["a"].holds) == ("EXAMPLE", 512 << 40, ("sdc1", "md0"))
    disks = await lun_list.of_this_node(kernel.sysfs, lean=True)
    assert [disk.product for disk in disks] == ["ARRAY", "ARRAY", None, None]
