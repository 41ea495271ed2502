from __future__ import annotations

from pathfleet.api.client.forward import Peers
from pathfleet.cluster.config import config_files
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.facts.node_facts import Disk, Holder
from tests.api.site import Speech, info, site
from tests.fakes import Memory

LUN = "3600a098038314c6c6e3f4b6f4c6c5a30"


async def test_a_lun_is_found_by_the_disk_of_another_node() -> None:
    memory = Memory()
    disk = Disk("sdb", LUN, size=1 << 30, product="LUN C-Mode", holders=(Holder("dm-0", "vg-root", "LVM-x"),))
    async with site(name="b", memory=memory, disks=(disk,), secret="b's") as b:
        await Speech({}, info(api=f"http://{b.endpoint}", secret="b's")).say(memory, "b")
        async with site(name="a", memory=memory, secret="a's") as a:
            await Speech({}, info(secret="a's")).say(memory, "a")
            said = await a.data("/cluster/multipath/luns")
            assert await a.data("/nodes/a/disks/luns") == []
    assert isinstance(said, dict)
    assert said["silent"] == {}
    (lun,) = said["luns"]
    assert (lun["wwid"], lun["allowed"], lun["size"], lun["product"]) == (LUN, False, 1 << 30, "LUN C-Mode")
    assert lun["nodes"] == {"b": {"map": 0, "disks": ["sdb"], "holds": ["vg-root"]}}
    assert said["unreported"] == []


async def test_a_node_that_does_not_respond_has_a_reason() -> None:
    memory = Memory()
    await Speech({}, info(api="http://127.0.0.1:1", secret="b's")).say(memory, "b")
    async with site(name="a", memory=memory) as a:
        said = await a.data("/cluster/multipath/luns")
    assert isinstance(said, dict)
    assert list(said["silent"]) == ["b"]
    assert "127.0.0.1:1" in said["silent"]["b"]


async def test_a_new_lun_needs_no_details_of_disks(monkeypatch):
    ask, sent = Peers.ask, []

    async def recorded(self, node, path, *arguments, **options):
        reply = await ask(self, node, path, *arguments, **options)
        sent.extend(reply if "disks" in path else ())
        return reply

    monkeypatch.setattr(Peers, "ask", recorded)
    memory = Memory()
    async with site(name="b", memory=memory, disks=(Disk("sdb", LUN, size=1 << 30),), secret="b's") as b:
        await Speech({}, info(api=f"http://{b.endpoint}", secret="b's")).say(memory, "b")
        async with site(name="a", memory=memory, secret="a's") as a:
            await Speech({}, info(secret="a's")).say(memory, "a")
            body = {"wwid": LUN, "digest": (await config_files.read(a.store)).digest, "dry-run": True}
            reply = await a.client.post("/cluster/multipath/wwid", json=body, headers=a.headers(Role.ADMIN))
    assert "`nodes` is set to b" in reply.text
    assert sent == [Disk("sdb", LUN)]
