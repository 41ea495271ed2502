"""A cluster with many troubles, so that a release writes the formats that a healthy one lacks."""

import asyncio
import shutil
import sqlite3
import time
from contextlib import closing

import msgspec

from pathfleet.agent.storage import plugin_disks
from pathfleet.cluster.platform import ha
from pathfleet.core.matrix import published
from pathfleet.core.report import etcd
from pathfleet.core.report.plugin_disks import PluginDisk
from pathfleet.core.storage import lun_file as storage_luns
from pathfleet.core.storage import unfinished_work
from pathfleet.core.wire import losses, wire
from pathfleet.features.history.agent import day_tables, gaps
from pathfleet.features.history.core.days.rows import DAY_SECONDS, DayRow, LunSize, Requests
from pathfleet.features.load.core.port_rings import Rings
from pathfleet.features.load.core.rings import LoadRings
from pathfleet.store import open_store
from pathfleet.system.maps.dropins import Files
from pathfleet.system.process.state_file import StateFile

SAN = """
name = "troubled"
defaults = { no_path_retry = "fail" }
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [
    { name = "array1", transport = "iscsi" },
    { name = "flash", transport = "nvme-tcp", native = true },
    { name = "fibre", transport = "fc" },
]
hosts = [{ name = "pve", count = 3 }]
luns = [
    { name = "vm", count = 4, size = "500G" },
    { name = "ns", count = 3, size = "500G", array = "flash" },
    { name = "old", size = "1G", in-use = false },
    { name = "data", size = "9G", mount = "/data" },
    { name = "new", size = "1G", in-use = false },
    { name = "db", size = "9G", array = "fibre" },
]
"""
#: Commands that print what is stored.
STORED = ("name list", "doctor mutes")
TRIAL = "defaults {\n\tno_path_retry 30\n}\n"


async def cause(admin):
    """Cause the troubles, and write what the release reads of them to `shown.json`."""
    await admin.breaks("pve3", wait=200)
    await admin.types("store forget pve3 --yes")
    with admin.hurrying():
        await admin.types(f"storage retire {admin.wwid('old')} --yes")
    await admin.types(f"config lun add {admin.wwid('new')} --no-canary")
    await asyncio.sleep(30)
    await admin.types(f"storage add lvm new --base luns:{admin.wwid('new')} --vgname new --yes")
    await admin.breaks("pve1", "agent", wait=200)
    await admin.expects_more_paths("pve1")
    await admin.types(f"accept {(await admin.problem('luns-below-expected'))['short-id']} --yes")
    await admin.types("name set fabric:A left")
    await admin.types(f"name set {admin.wwid('vm1')} erp")
    await admin.types("maintenance start fabric:A --for 1h --reason firmware --force --yes")
    await admin.types("maintenance end --force")
    await admin.breaks("array1-ct1-p0", "manual", "pve2", wait=0)
    await admin.breaks("pve2")
    await admin.repairs("pve2")
    await admin.breaks("pve1", "disabled", "multipathd", wait=0)
    await admin.breaks("vm2", "fstab", "pve1=local", wait=0)
    await admin.types("doctor", code=None)
    await admin.types("maintenance start pve2 --for 2h --reason kernel --force --yes")
    await admin.types(f"accept {(await admin.problem('component-device-in-use'))['short-id']} --days 3650 --yes")
    for _ in range(2):
        await admin.breaks("array1", wait=200)
        await admin.repairs("array1")
    await admin.breaks("store", "store", wait=40)
    await admin.breaks("array1", wait=60)
    await admin.repairs("array1")
    await admin.repairs("store", "store")
    await admin.breaks("fibre-ct0", "drop", wait=40)
    await admin.repairs("fibre-ct0", "drop")
    next(iter(admin.demo.san.node("pve1").kernel.by_wwid[admin.wwid("vm4")])).size = 0
    await admin.types("doctor", code=None)
    await admin.breaks("array1-ct0-p0", "lag", wait=0)
    await admin.breaks("fibre-ct1-p0", "errors", wait=0)
    await admin.breaks("vm3", "full", wait=0)
    await admin.breaks("ns3", "unmap", "pve1", wait=0)  # a guest uses it, so it stays expected
    await admin.breaks("ns2", "unmap", "pve1", wait=0)  # it has no user, so the node forgets it
    await admin.breaks("vm1", "unmap", "pve1", wait=200)
    await admin.breaks("pve2", "hung", wait=0)
    admin.deletes("pve2", lambda path: path.lun.lun.name == "vm1")
    await admin.breaks("vm2", "suspend", "pve2", wait=20)
    node = admin.demo.san.node("pve2")
    protect(node.sysfs, node.kernel.maps[admin.wwid("vm4")])
    await admin.breaks("fibre-ct0", "drop", wait=40)
    await _send_alerts(admin)
    await _write_shown(admin)
    _write_rare_files(admin.directory)


def protect(sysfs, map_):
    """Make a map read-only in sysfs, for which the lab has no fault."""
    flag, content = f"block/dm-{map_.minor}/ro", sysfs.content
    sysfs.content = lambda path: b"1" if path == flag else content(path)


def _write_rare_files(directory):
    """Add files that the recorded node lacks, because its multipathd works and the lab has no Proxmox VE."""
    shutil.copy(directory / "pve2/pathless.json", directory / "pve1")
    Files(directory / "etc/pve1/multipath", directory / "pve1").note_undone_trial(TRIAL)
    own, other = (
        PluginDisk(f"3624a937{number}", (f"pure:vm-10{number}-disk-0",), int(time.time())) for number in "12"
    )
    in_use = frozenset([own.wwid])
    disks = plugin_disks._Content((own,), copies=(other,), failed=in_use, used=in_use)
    StateFile(directory / "pve1", "plugin-disks.json", plugin_disks._Content).replace(disks)


async def _write_shown(admin):
    await admin.types(f"bundle --save {admin.directory}/bundle.gz")
    printed = {line: await admin.reads(line, code=0) for line in STORED}
    audit = await admin.reads(f"audit {admin.directory}/bundle.gz")
    async with open_store(f"sqlite://{admin.directory}/store/cluster.db", node="pve1") as store:
        work = unfinished_work.Work("grow", {"WWID": admin.wwid("vm2")})
        run = unfinished_work.Run("1", work, int(time.time()), "root", "pve1", stopped=True)
        await store.swap(unfinished_work.FILE, unfinished_work.encode([run]), None)
        # the lab has neither an HA manager nor etcd
        await store.swap(ha.HA_FILE, msgspec.json.encode(ha.Claim("pve2", 2, int(time.time()))), None)
        of_etcd = etcd.Troubles({"pve2": "down"}, voters=3, is_own=True, percent=91, stays_down=True, needed_mib=900)
        await store.put(etcd.KEY, wire.stamp(etcd.content(of_etcd), int(time.time())))
        # no volume of this storage is active, so no node reports its LUN
        seen = {admin.wwid("new"): storage_luns.Sighting("pve1", int(time.time()))}
        learned = {"new": storage_luns.StorageLuns("new", seen, backup_time=int(time.time()))}
        await store.swap(storage_luns.FILE, storage_luns.encode(learned), None)
        # a store that really loses a file would lack it in the record
        await store.swap(losses.FILE, losses.encode({"multipath-overrides.conf": "pve3"}), None)
        values = {node: published.read(of) for node, of in (await store.all_values()).items()}
    samples = Rings((admin.directory / "pve1/io-history.bin").read_bytes())
    shown = {"printed": printed, "audit": audit, "published": values, "time": time.time()}
    shown["samples"] = {span: samples.history(span, shown["time"]) for span in ("hour", "day")}
    shown["load"] = load_samples(admin.directory, [("guest", "101"), ("lun", admin.wwid("vm2"))], shown["time"])
    shown["gaps"] = _copy_half_a_gap(admin.directory / "pve1/history.db")
    _add_past(admin.directory / "pve1/history.db", admin.wwid("vm2"), int(shown["time"]))
    (admin.directory / "shown.json").write_bytes(msgspec.json.encode(shown, order="deterministic"))


def load_samples(directory, keys, now):
    """Return the kind, the name and the points by span of some series in the load history of the recorded node."""
    rings = LoadRings((directory / "pve1/load-history.bin").read_bytes())
    return [(*key, {span: rings.points(key, span, now) for span in ("hour", "day")}) for key in keys]


def _copy_half_a_gap(history):
    """Mark a part of the store's failure as copied, and return the gaps. In the lab, no node keeps its store."""
    with closing(sqlite3.connect(history)) as db, db:
        gap = next(gap for gap in gaps.find(db) if gap.kind == "without-store")
        db.execute("INSERT INTO copied_1 VALUES (?, ?)", (gap.start, (gap.start + gap.end) // 2))
        return gaps.find(db)


def _add_past(history, wwid, now):
    """Add what a history gets only with its age: the sum of a day, and the time before which changes have expired."""
    day = DayRow(
        seconds={"pve1": DAY_SECONDS},
        requests={wwid: Requests(1, 2, 3, 4)},
        link_errors={"port": 5},
        sizes={wwid: LunSize("array:array1", 500 << 30, 100 << 30)},
        nodes=("pve1",),
    )
    with closing(sqlite3.connect(history)) as db, db:
        day_tables.put(db, "cluster", now // DAY_SECONDS - 1, day)
        db.execute("INSERT INTO expired VALUES (?)", (now - 90 * DAY_SECONDS,))


async def _send_alerts(admin):
    """Send the open alerts to a route that accepts them, and to one that refuses them."""

    async def respond(reader, writer):
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        await reader.readexactly(int(head.split(b"content-length:")[1].split()[0]))
        status = b"503 Busy" if b"/busy" in head else b"200 OK"
        writer.write(b"HTTP/1.1 %b\r\nContent-Length: 0\r\nConnection: close\r\n\r\n" % status)
        writer.close()

    async with await asyncio.start_server(respond, "127.0.0.1", 0) as server:
        for name in ("busy", "ops"):
            await admin.types(f"alerts routes add {name} json://127.0.0.1:{server.sockets[0].getsockname()[1]}/{name}")
        # a real process sends, and time passes at normal speed only during a command
        deadline, outcomes = time.monotonic() + 120, set()
        while not outcomes >= {"sent", "waiting"}:
            assert time.monotonic() < deadline, outcomes
            await asyncio.sleep(0.5)
            outcomes = {each["outcome"] for each in (await admin.reads("history --outages"))["deliveries"]}
