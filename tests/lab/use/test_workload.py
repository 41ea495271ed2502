"""Simulated guests, programs and plug-ins, and the users that the lab reports for them."""

import pytest

from pathfleet.errors import SettingsError
from pathfleet.lab.storage.lvm import Groups, Tools
from pathfleet.lab.use.workload import Workload
from tests.lab.bench import SMALL, Bench
from tests.truth.admin import FC, NVME, rehearse, site

WEB = "VM 101 (web)"


class Lab(Bench):
    """VM 101 on pve1 has volumes on vm1 and vm2. vm3 is open, and `new` has no map."""

    def __init__(self):
        super().__init__(
            SMALL.replace('"10G" }', '"10G" }, { name = "new", size = "1G", listed = false, in-use = false }')
        )
        self.groups = Groups()
        self.groups.add_storages(self.san.topology)
        self.workload = Workload(self.san, self.groups)

    def users(self, lun, host="pve1"):
        self.passes(5)
        report = Tools(self.groups, self.san.node(host).kernel).users({self.san.fabric.lun(lun).wwid: ""})
        assert report.by_open_devices
        return {user.name: user.instance for user in report.users}

    def hosts_with(self, lun):
        self.passes(5)
        return [name for name, node in self.san.nodes.items() if self.san.fabric.lun(lun).wwid in node.kernel.maps]


def test_a_map_has_a_user_exactly_while_it_is_open():
    lab = Lab()
    assert [*lab.users("vm3")] == ["fio"]
    lab.workload.open("postgres", "vm3", "pve1")
    assert [*lab.users("vm3")] == ["postgres"]
    lab.workload.close("postgres", "vm3", "pve1")
    assert not lab.users("vm3")
    assert lab.ask(f"remove map {lab.map('vm3').uuid}") == b"ok\n"


def test_a_moved_disk_leaves_an_active_volume_without_its_guest():
    lab = Lab()
    lab.workload.move_disk(101, "vm1", "vm3")
    assert ([*lab.users("vm1")], [*lab.users("vm3")]) == (["vm1"], [WEB])
    assert lab.ask(f"remove map {lab.map('vm1').uuid}") != b"ok\n"


def test_a_stopped_guest_stays_off_after_a_boot_and_starts_as_a_new_instance():
    lab = Lab()
    first = lab.users("vm1")[WEB]
    lab.workload.stop(101)
    lab.workload.start(101)
    assert lab.users("vm1")[WEB] != first
    lab.workload.stop(101)
    lab.inflict("break", "pve1")
    lab.relieve("break", "pve1")
    assert not lab.users("vm1")


def test_the_lun_of_a_plugin_follows_its_guest():
    lab = Lab()
    lab.workload.add_disk(101, "new", by_plugin=True)
    assert lab.hosts_with("new") == ["pve1"]
    lab.workload.stop(101)
    assert lab.hosts_with("new") == []
    lab.workload.start(101, "pve2")
    assert (lab.hosts_with("new"), [*lab.users("new", "pve2")]) == (["pve2"], [WEB])


def test_a_plugin_removes_the_map_before_its_disks():
    class Listener(list):
        hear = list.append

    lab, events = Lab(), Listener()
    lab.san.node("pve1").channel.listeners.append(events)
    lab.workload.detach("vm3", "pve1")
    assert [(event.action, event.device[:2]) for event in events] == [("remove", "dm"), *[("remove", "sd")] * 4]


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda workload: workload.stop(999), "does not run"),
        (lambda workload: workload.start(101), "already runs on pve1"),
        (lambda workload: workload.move_disk(101, "vm3", "vm1"), "no disk on LUN vm3"),
        (lambda workload: workload.move_disk(101, "vm1", "vm1"), "already on"),
        (lambda workload: workload.move_disk(101, "vm1", "new"), "no map"),
        (lambda workload: workload.move_disk(101, "vm1", "vm2", by_plugin=True), "a LUN of its own"),
    ],
)
def test_an_impossible_change_is_rejected(change, reason):
    lab = Lab()
    with pytest.raises(SettingsError, match=reason):
        change(lab.workload)
    assert WEB in lab.users("vm1")


@pytest.mark.system
@pytest.mark.parametrize("transport", [FC, NVME], ids=["fc", "nvme"])
def test_status_follows_the_commands_of_the_lab(transport):
    async def work(admin):
        for guest, host in [(101, "pve1"), (102, "pve2")] if transport == NVME else ():
            admin.demo.workload.add_disk(guest, "vm1", host)
        for line in (
            "detach spare pve1",
            "attach spare pve1",
            "add-disk 102 vm1",
            "move-disk 101 vm1 spare --plugin",
            "stop-guest 101",
            "start-guest 101 pve2",
        ):
            await admin.types(f"lab {line}")
        await admin.breaks("vm1", "unmap", wait=60)
        assert "on pve2: optimal" in (await admin.types("status 101")).out
        assert admin.wwid("spare") in str(await admin.reads("status 101"))
        assert "on pve2: optimal" not in (await admin.types("status 102")).out

    rehearse(site(transport, hosts=2), work)
