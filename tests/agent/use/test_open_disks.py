"""A whole agent publishes what its executor finds open."""

import asyncio

import pytest

from pathfleet.agent.use.publisher import publish_last_users
from pathfleet.core.report import node as node_key
from pathfleet.core.report import users
from pathfleet.core.wire import wire
from pathfleet.lab.demo.demo import collector_of
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.lab.storage import executor
from pathfleet.member import Member
from pathfleet.settings import Settings
from pathfleet.store import open_store
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.services.sd_notify import Notifier
from tests.core.fabric.small_cluster import INFO
from tests.patience import until
from tests.system.processes import process

SAN = """
name = "one"
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array1", ports = 2 }]
hosts = [{ name = "node1" }]
luns = [{ name = "lun", count = 2, size = "1G" }]
"""
FILES = {
    "sys/block/dm-0/holders/dm-9": "",
    "sys/block/dm-9/dm/name": "prod-vm--104--disk--0",
    "sys/block/dm-9/dm/uuid": "LVM-abc",
    "run/libvirt/qemu/driver.pid": "77",
    "run/libvirt/qemu/erp.xml": "<domstatus state='paused' reason='ioerror' pid='77'>\n</domstatus>\n",
    "proc/77/cmdline": "kvm\0-id\000104\0-drive\0file=/dev/prod/vm-104-disk-0",
}


@pytest.mark.parametrize(
    ("name", "opened", "expected"),
    [
        pytest.param("kvm", ["/dev/dm-1"], {"VM 104": {"dm-1"}}, id="moved-disk"),
        pytest.param("kvm", ["/dev/dm-9", "/dev/dm-1"], {"VM 104": {"dm-0", "dm-1"}}, id="added-disk"),
        pytest.param("fio", ["/dev/dm-1"], {"fio": {"dm-1"}}, id="program"),
    ],
)
async def test_the_users_of_a_lun_are_those_that_have_it_open(tmp_path_factory, name, opened, expected):
    root = tmp_path_factory.mktemp("node")
    san = San(san_file.load(SAN), sockets=lambda _: f"{root}/multipathd", files=root)
    node = san.node("node1")
    Tree(node.kernel, root / "sys").write()
    for file, text in FILES.items():
        (root / file).parent.mkdir(parents=True, exist_ok=True)
        (root / file).write_text(text)
    process(root, 77, name, opened)
    settings = Settings(
        node="node1",
        store=f"sqlite://{root}/cluster.db",
        state_directory=str(root),
        multipathd_socket=node.multipathd_socket,
        sysfs=f"{root}/sys",
        api_listen="",
        api_socket=f"{root}/api",
        executor_socket=f"{root}/executor",
    )
    async with (
        san.running(),
        executor.counter(node, root, root / "sys").open(root / "executor"),
        open_store(settings.store_url, node="node1") as store,
        asyncio.TaskGroup() as tasks,
    ):
        member = Member(settings, collector_of(node, root), uevents=node.uevents, notifier=Notifier(None))
        serving = tasks.create_task(member.agent.serve())
        values = await until(lambda: store.values("node1"), lambda values: users.KEY in values)
        serving.cancel()
    maps = Sysfs(root / "sys").multipath_maps()
    published = (user for user in users.decode(values[users.KEY]).users if user.kind != users.GROUP)
    assert {user.name: {maps[wwid].dm for wwid in user.luns} for user in published} == expected
    states = users.decode(values[users.KEY]).states
    assert [row.guest for row in (states.stuck if states else ())] == (["VM 104"] if name == "kvm" else [])


async def test_a_stuck_guest_stays_a_user_when_its_dead_disk_leads_to_no_lun(tmp_path):
    guest = users.User(users.GUEST, "VM 104", frozenset({"eui.1"}))
    stuck = users.GuestStates((users.Stuck("VM 104", users.DEAD_DISK, 5),))
    async with open_store(f"sqlite://{tmp_path}/cluster.db", node="node1") as store:
        await store.put(node_key.KEY, wire.stamp(node_key.content(INFO), 5))
        for reading, expected in (
            (users.Users(users=(guest,)), ((guest,), None)),
            (users.Users(states=stuck), ((guest,), stuck)),
            (users.Users(states=users.GuestStates()), ((), None)),
        ):
            await publish_last_users(store, reading)
            published = users.decode((await store.values("node1"))[users.KEY])
            assert (published.users, published.states) == expected
