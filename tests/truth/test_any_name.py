"""Any name leads to its LUNs, guests and ports."""

import asyncio
import json
import re
import shlex
import tempfile
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from pathfleet.cli.lookup.describe import show
from pathfleet.core.logs.binding import device_number
from pathfleet.core.maps.health import Facts
from pathfleet.core.maps.listing import MapRow
from pathfleet.core.maps.maps import Daemon, Map, PathGroup
from pathfleet.core.maps.maps import Path as MapPath
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.notes import port_name
from pathfleet.core.report.users import GUEST, MOUNT, User
from pathfleet.errors import NotFound
from pathfleet.features.lookup.core.answer import NameMatch, NameMatches, NodeDevice
from pathfleet.features.lookup.core.names import read_name
from pathfleet.features.lookup.device_names import DeviceNames, _current
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric.faults import inflict
from pathfleet.lab.storage.lvm import Tools
from pathfleet.system.maps.sysfs import Sysfs
from tests.cli.api import AsyncClient
from tests.cli.commands import run
from tests.truth import timelapse
from tests.truth.site import FC, ISCSI, NVME, topology


def test_volumes_and_partitions_lead_to_their_lun_without_multipathd(tmp_path):
    files = {
        "dm-1/dm/uuid": "mpath-a",
        "dm-2/dm/name": "db-part1",
        "dm-2/slaves/dm-1": "",
        "dm-3/dm/uuid": "LVM-x",
        "dm-3/dm/name": "my--vg-vm--103--disk--0",
        "dm-3/slaves/dm-2": "",
        "dm-4/dm/name": "pve-root",
        "dm-4/slaves/sda3": "",
        "sdc/holders/dm-1": "",
    }
    for file, text in files.items():
        (tmp_path / "block" / file).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "block" / file).write_text(text)
    volume = ("dm-3", "vm-103-disk-0", "my-vg/vm-103-disk-0")
    expected = {
        **{text: [("volume", "dm-3", "a")] for text in volume},
        "/dev/mapper/db-part1": [("volume", "dm-2", "a")],
        "dm-1": [("map", "dm-1", "a")],
        "sdc1": [("path", "sdc", "a")],
        **{text: [] for text in ("dm-4", "pve-root", "other/vm-103-disk-0", "local:vm-103-disk-0")},
    }
    for text, wanted in expected.items():
        devices = _current(Sysfs(tmp_path), NodeReading(Daemon.NOT_RUNNING), read_name(text, ()).device)
        assert [(device.kind, device.name, *device.luns) for device in devices] == wanted, text


def test_an_ambiguous_name_lists_its_candidates():
    matches = tuple(NameMatch("component", f"switch:{letter}/1", "up") for letter in "AB")
    with pytest.raises(NotFound, match=r"switch:A/1 \(up\); switch:B/1"):
        show(NameMatches(matches), "table")


def in_demo(array, work):
    async def running(demo):
        async with demo.running():
            await asyncio.sleep(15)
            await work(demo)

    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(running(Demo.prepared(topology(array), Path(directory))))


async def output(demo, line, code=0, **settings):
    words = "--config", str(demo.settings_file("pve1")), *shlex.split(line)
    ran = await timelapse.beside(lambda: run(*words, **settings))
    assert ran.code == code, ran
    return ran.out + ran.err


def api(demo):
    return AsyncClient(demo.settings_file("pve1").with_name("pve1.api"))


async def search(demo, name):
    return await api(demo).get(("cluster", "multipath", "lookup"), NameMatches, {"name": name})


async def maps(demo, node):
    return await api(demo).get(("nodes", node, "disks", "multipath"), list[MapRow])


@pytest.mark.parametrize("array", [ISCSI, NVME], ids=["iscsi", "nvme"])
def test_the_search_has_the_device_of_each_node_that_it_asked(array, monkeypatch):
    async def work(demo):
        lun = (await maps(demo, "pve2"))[0]
        (path,) = (await search(demo, f"pve2/{lun.path_groups[0].paths[0].path}")).matches
        assert (path.luns[0].wwid, [port.role for port in path.ports]) == (lun.wwid, ["NIC", "target port"])
        assert path.title.endswith("usable")
        (nic,) = (await search(demo, path.ports[0].label)).matches
        assert nic.ports == path.ports[:1]
        for line in f"pve2 kernel: {path.ports[0].label.split()[1]}: Link is Down", "pve2/0000:3b:00.0":
            assert (await search(demo, line)).matches == (nic,), line
        assert [match.node for match in (await search(demo, lun.device)).matches] == ["pve1", "pve2", "pve3"]
        assert "pve1 hba0 (fabric A): up" in await output(demo, f"status {path.ports[0].label.split()[1]}")
        monkeypatch.setattr("pathfleet.features.lookup.search._LIMIT", 2)
        answer = await search(demo, lun.device)
        assert (len(answer.matches), len(answer.unasked)) == (2, 1)

    in_demo(array, work)


def test_tables_name_the_hba_port():
    async def work(demo):
        assert "pve1 host1 " in await output(demo, "top --once")
        for line in "top --once --paths", "maps dm-0":
            assert "host1 (21:" in await output(demo, line)

    in_demo(FC, work)


def test_a_log_line_leads_to_the_latency_before_a_failure():
    async def work(demo):
        command = partial(output, demo)
        lun = (await maps(demo, "pve2"))[0]
        assert "on pve2" in await command(f"status 'pve2 multipathd[8]: {lun.wwid}: remaining active paths: 2'")
        assert "NODE/" not in await command("status pve2/0000:99:00.0", 69)
        await asyncio.sleep(60)
        assert re.search(r"latency +[\d.]+ ms at [\d: -]+\n", await command("status pve2/host1"))
        assert "latency      unknown" in await command("status pve2/host1", api_socket="/no")
        inflict(demo.san, "break", "pve2-hba0")
        await asyncio.sleep(45)
        page = await command("status 'pve2 kernel: lpfc 0000:3b:00.0: 0:1305 Link Down Event x2 received'")
        assert re.search(r"(?s)pve2 host1.* ms at .*, before the failure", page)
        next_command = re.search("latency +run `pathfleet (.+)`", await command("status pve2/sda"))[1]
        assert await command(next_command) == page
        short_id = json.loads(await command("status -o json"))["problems"][0]["short-id"]
        assert re.search(f"(?s)VM 102.*pve2 host1.*  {short_id}  .*remedy", await command(f"status {short_id}"))
        assert re.search("pve2 host1 .* down", await command("top pve2/host1 --once"))
        assert "single point of failure" in await command("node pve2")

    in_demo(FC, work)


def test_commands_take_any_name_also_of_a_removed_disk():
    async def work(demo):
        command = partial(output, demo)
        wwid = (await search(demo, "VM 101")).matches[0].luns[0].wwid
        (lun,) = (row for row in await maps(demo, "pve1") if row.wwid == wwid)
        path = min((path for group in lun.path_groups for path in group.paths), key=lambda path: path.hctl)
        host, wwpn = f"host{path.hctl.partition(':')[0]}", port_name(path.initiator)
        of_path = path.path, f"'sd {path.hctl}:'", device_number(path.path)
        for name in *of_path, lun.device, host, wwpn.upper(), "pve1:vm1", "vm-101-disk-0":
            page = await command(f"status {name}")
            assert ("VM 101" in page, f"pve1 {host}, {wwpn} (up)" in page) == (True, True)
        assert "VM 101" in await command(f"status {path.hctl}", api_socket="/no")
        assert "(vm1/vm-103-disk-0) on pve3 is a volume" in await command("status vm-103-disk-0")
        assert "VM 103" in await command("status switch:A/1")
        for volume, owner in ("vm1/inactive", "pve1:vm1"), ("vm-101-disk-9", "VM 101"):
            page = await command(f"status {volume}", 69)
            assert ("state is unknown" in page, owner in page, "optimal" in page) == (True, True, False)
            assert wwid not in await command(f"maps {volume}", 69)
            assert [(match.luns, match.ports) for match in (await search(demo, volume)).matches] == [((), ())]
        assert " on pve2 is " in await command(f"status {lun.device} --node pve2")
        assert json.loads(await command("status pve2 -o json"))["node"]["node"] == "pve2"
        assert "belongs to no LUN on pve2" in await command("status pve2/dm-99", 69)
        assert "no node 'pve9'" in await command("status dm-0 --node pve9", 69)
        assert wwid in await command(f"maps {path.hctl}")
        assert "on this node" in await command(f"maps pve2/{path.hctl}", 69)
        for name in lun.device, path.hctl:
            assert wwid in await command(f"status {name}", 69, api_socket="/no", store="sqlite:///dev/null/store.db")
        assert await command(f"impact {host}", 1) == await command(f"impact pve1/{host}", 1)
        await command(f"maintenance start {host} --for 1h --reason x --dry-run")
        await command(f"history --lun {lun.device} --cause {host}")

        demo.san.nodes["pve1"].kernel.dev_loss_seconds = 60
        inflict(demo.san, "break", "pve1-hba0")
        inflict(demo.san, "break", "pve3")
        await asyncio.sleep(15)
        assert "is a path: down" in await command(f"status {path.hctl}")
        assert [*(await search(demo, lun.device)).silent] == ["pve3"]
        await asyncio.sleep(60)
        for name in of_path:
            page = await command(f"status {name}")
            assert ("was removed" in page, "VM 101" in page, f"{wwpn} (down)" in page) == (True, True, True)

    in_demo(FC, work)


def test_a_volume_has_only_its_own_storage_and_guest_and_a_mount_is_found(monkeypatch):
    def with_neighbors(tools, luns, read=Tools.users):
        users = read(tools, luns)
        neighbors = User(GUEST, "VM 900", frozenset(luns)), User(MOUNT, "/srv/my data", frozenset(sorted(luns)[:1]))
        return replace(users, users=(*users.users, *neighbors))

    volumes = {}

    async def look_up(_names, name):
        return volumes.get(name, [])

    async def work(demo):
        wwid = (await search(demo, "VM 101")).matches[0].luns[0].wwid
        volumes["vm1-vm--101--disk--0"] = [NodeDevice("volume", "dm-40", (wwid,), alias="vm1/vm-101-disk-0")]
        volumes["dm-41"] = [NodeDevice("volume", "dm-41", (wwid,), alias="vm1/logs")]
        (volume,) = (await search(demo, "pve1/vm1:vm-101-disk-0")).matches
        assert [user.name for user in volume.users] == ["VM 101 (web)"]
        assert "may not use this volume" in await output(demo, "status dm-41")
        local = await search(demo, "local-lvm:vm-101-disk-0")
        assert local.only_lun is None
        for name, nodes in ("/srv/my data/", "pve1, pve2 and pve3"), ("pve2:/srv/my data", "pve2"):
            assert f"/srv/my data is mounted on {nodes}\n" in await output(demo, f"status '{name}'")

    monkeypatch.setattr(Tools, "users", with_neighbors)
    monkeypatch.setattr(DeviceNames, "look_up", look_up)
    in_demo(FC, work)


@pytest.mark.parametrize("name", ["sdc", "dm-2"])
@pytest.mark.parametrize("has_gap", [True, False])
async def test_a_reused_name_gives_both_devices(tmp_path, name, has_gap):
    def reading(wwid, hctl):
        lun = Map(name=wwid, uuid=wwid, sysfs="dm-2", path_groups=(PathGroup(paths=(MapPath(dev="sdc"),)),))
        return NodeReading(
            Daemon.RUNNING, verdicts=(SimpleNamespace(map=lun),), facts=Facts(ports={"sdc": Port(hctl=hctl)})
        )

    names = DeviceNames(SimpleNamespace(sysfs=Sysfs(tmp_path), portals=lambda: SimpleNamespace(name=str)))
    names.see(reading("old", "1:0:0:1"))
    if has_gap:
        names.see(NodeReading(Daemon.RUNNING))
    names.see(reading("new", "1:0:0:2"))
    devices = await names.look_up(name)
    assert [(*device.luns, device.removed_seconds is None) for device in devices] == [("new", True), ("old", False)]
