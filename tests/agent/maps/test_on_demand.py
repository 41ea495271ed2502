"""A namespace on demand that vanishes is released only with evidence that nothing has it open."""

import json
import shutil

import pytest

from pathfleet.agent.maps.baseline import Baseline
from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.maps.known_maps import KnownMaps
from pathfleet.agent.maps.on_demand import OnDemand
from pathfleet.core.matrix.leaving import Demand
from pathfleet.core.report.notes import Notes
from pathfleet.errors import NotInstalled
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.uevents import Uevent
from pathfleet.system.use.users import LunUsers
from tests.agent.known_maps import HEALTHY, MAP_GOES, Node
from tests.agent.known_maps import WWID as MAP
from tests.agent.readings import Told
from tests.fakes import Memory, MemoryStore
from tests.system.nvme_recordings import restored
from tests.vm.guest.nvmet import UUIDS

WWID = f"uuid.{UUIDS['1']}"
ROOT = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n"


class Host:
    """An agent on recordings of a real kernel."""

    def __init__(self, root):
        self.root = root
        self.write({"proc/1/mountinfo": ROOT})
        self.start()

    def start(self, boot="first"):
        self.users = LunUsers(self.root / "sys")
        known = KnownMaps(self.root, boot_id=lambda: boot)
        absent = Told(NotInstalled("absent"))
        self.collector = Collector(absent, sysfs=Sysfs(self.root / "sys"), baseline=Baseline(self.root), known=known)

    def write(self, files):
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    async def lost(self, recording, files=None):
        """Return None if the namespace is not lost, and else the names of its users."""
        shutil.rmtree(self.root / "sys", ignore_errors=True)
        restored(recording, self.root / "sys")
        self.write(files or {})
        self.collector.hear(Uevent("change", "nvme1"))
        declared = OnDemand(
            MemoryStore("n1", Memory()), self.users.read, lambda: Demand(Notes(on_demand=("cluster",)))
        )
        found = await self.collector.collect(declared)
        await self.collector.keep(found)
        self.disk = found.devices.get(WWID)
        names = [each.name for each in self.users.read(found.devices).users if WWID in each.luns]
        return names if found.nvme and WWID in found.nvme.gone else None


@pytest.fixture
async def host(tmp_path):
    made = Host(tmp_path)
    assert await made.lost("healthy") is None
    return made


def guest(disk):
    return {"proc/77/comm": "kvm\n", "proc/77/cmdline": f"/usr/bin/kvm\0-id\x009\0-drive\0file=/dev/{disk}"}


async def test_an_unused_namespace_is_released_with_its_baseline(host):
    assert await host.lost("removed") is None
    assert [*json.loads((host.root / "baseline.json").read_text())] == [f"uuid.{UUIDS['7']}"]


@pytest.mark.parametrize("part", ["", "p1"])
async def test_a_mount_keeps_it_lost_until_it_ends(host, part):
    mount = f"2 1 259:9 / /srv rw - xfs /dev/{host.disk}{part} rw\n"
    assert await host.lost("removed", {"proc/1/mountinfo": ROOT + mount}) == ["/srv"]
    assert await host.lost("removed", {"proc/1/mountinfo": ROOT}) is None


async def test_a_volume_keeps_it_lost(host):
    volume = {"dm/name": "san-data", "dm/uuid": "LVM-abc", f"slaves/{host.disk}": ""}
    assert await host.lost("removed", {f"sys/block/dm-1/{name}": text for name, text in volume.items()}) == ["san"]


async def test_a_guest_keeps_it_lost_until_it_stops_even_if_the_agent_restarts(host):
    await host.lost("healthy", guest(host.disk))
    assert await host.lost("removed") == ["VM 9"]
    host.start()
    assert await host.lost("removed") == []
    shutil.rmtree(host.root / "proc/77")
    assert await host.lost("removed") is None


async def test_hidden_guests_keep_it_lost(host):
    (host.root / "proc/1").rename(host.root / "proc/self")
    assert await host.lost("removed") == []


async def test_a_subsystem_without_controllers_shows_an_unknown_user(host):
    assert await host.lost("all-given-up") == []


async def test_a_restart_of_the_node_ends_all_users(host):
    await host.lost("healthy", guest(host.disk))
    host.start("second")
    assert await host.lost("removed") is None


async def test_a_flushed_map_leaves_the_baseline_only_if_no_shutdown_follows(tmp_path):
    node = Node(tmp_path)
    node.reads(HEALTHY)
    node.reads(before=[MAP_GOES])
    await node.known.keep()
    assert node.known.released == set()
    again = Node(tmp_path)
    again.now += 15
    await again.known.keep()
    assert again.known.released == {MAP}


async def test_a_flushed_map_that_was_accepted_is_not_lost_by_a_restart_right_afterward(tmp_path):
    node = Node(tmp_path)
    node.reads(HEALTHY)
    node.reads(before=[MAP_GOES])
    node.known.accept([MAP])
    await node.known.keep()
    assert not Node(tmp_path, boot="second").known.all()
