"""Maps that block a guest although their paths work, while multipathd or the store fails."""

import asyncio

import pytest

from pathfleet.lab.host.node import LabSysfs
from pathfleet.lab.maps.replies import Replies
from tests.truth.admin import rehearse
from tests.truth.receivers import PAGER, add_pager

pytestmark = pytest.mark.system

SAN = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [{name = "box", transport = "fc", controllers = 1, ports = 2}]
    hosts = [{name = "pve", count = 2}]
    luns = [{name = "db", alias = "db", size = "9G"}]
"""


def protect(node, monkeypatch):
    """Make the map of a node read-only, in sysfs and for multipathd."""
    (protected,) = node.kernel.maps.values()
    map_text, content = Replies._map_text, LabSysfs.content

    def reply(replies, map_):
        return map_text(replies, map_).replace('"rw"', '"ro"' if map_ is protected else '"rw"')

    def file(path):
        return b"1" if path == f"block/dm-{protected.minor}/ro" else content(node.sysfs, path)

    monkeypatch.setattr(Replies, "_map_text", reply)
    monkeypatch.setattr(node.sysfs, "content", file)
    protected.changed()


def test_a_suspension_pages_without_multipathd_and_is_not_resolved_by_its_return(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("pve2", "hung", wait=10)
        await admin.breaks("db", "suspend", "pve2", wait=90)
        (page,) = receivers.pages()
        assert page.topic.startswith("pve2 probably cannot use LUN db: VM 102")
        assert "`dmsetup resume " in page.text
        await admin.repairs("pve2", "hung", wait=90)
        assert [message.is_resolved for message in receivers.accepted[PAGER] if message.event == "end"] == [False]
        assert await admin.verdict() == "CRITICAL"

    rehearse(SAN, work)


@pytest.mark.parametrize(("part", "fault"), [("store", "store"), ("pve2", "dead")])
def test_a_read_only_map_pages_with_its_guest(receivers, monkeypatch, part, fault):
    async def work(admin):
        await add_pager(admin)
        await asyncio.sleep(20)
        await admin.breaks(part, fault, wait=10)
        protect(admin.demo.san.node("pve2"), monkeypatch)
        await asyncio.sleep(60)
        assert sum("VM 102" in page.text for page in receivers.pages()) == 1

    rehearse(SAN, work)


def test_a_last_path_that_fails_while_the_agent_is_stopped_pages_until_a_reload(receivers):
    async def work(admin):
        await add_pager(admin)
        kernel = admin.demo.san.node("pve2").kernel
        (map_,) = kernel.maps.values()
        await admin.breaks("pve2", "hung", wait=20)
        await admin.breaks("pve2", "agent", wait=5)
        for path in map_.paths:
            kernel.fail(map_, path)
        await admin.repairs("pve2", "agent", wait=60)
        (page,) = receivers.pages()
        assert page.topic.startswith("pve2 probably cannot use LUN db: VM 102")
        for path in map_.paths:
            path.active = True
        kernel.load(map_, map_.groups)
        await asyncio.sleep(30)
        assert not await admin.problems("last-report-failed")

    rehearse(SAN, work)
