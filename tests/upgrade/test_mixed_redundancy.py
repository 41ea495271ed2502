"""Release 0.5 has no alert for some losses of redundancy. Beside it, each is still sent once."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts import record
from pathfleet.core.report import notes
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.store import File
from tests.truth.site import FC, ISCSI
from tests.upgrade.mixed import ORDERS, beside, kinds, run, upgrade

pytestmark = pytest.mark.system


@ORDERS
def test_an_idle_port_without_link_is_sent_once(is_first):
    async def story(cluster):
        cluster.memory.files[notes.FILE] = File(notes.encode(notes.Notes(on_demand=("cluster",))), "declared")
        for lun in cluster.san.fabric.luns:
            inflict(cluster.san, "detach", lun, "pve2")
        await cluster.after(10)
        await cluster.hosts["pve2"].collector.accept(cluster.hosts["pve2"].snapshot, None)
        await cluster.after(10)
        inflict(cluster.san, "break", "cable:pve2-hba0")
        await cluster.after(400)
        assert kinds(cluster.opened) == ["host-port"]
        await upgrade(cluster)
        assert len(cluster.sent) == 1
        relieve(cluster.san, "break", "cable:pve2-hba0")
        await cluster.after(120)
        assert not cluster.opened

    run(story, ISCSI, beside("0.5", is_first))


@ORDERS
def test_a_missing_login_is_sent_once(is_first):
    async def story(cluster):
        # a new installation, which never saw the port
        inflict(cluster.san, "logout", "array1-ct1-p0")
        cluster.hosts.clear()
        for file in cluster._directory.glob("pve*/*.json"):
            file.unlink()
        await cluster.after(500, step=20)
        assert len(cluster.sent) == 1
        await upgrade(cluster)
        assert (kinds(cluster.opened), len(cluster.sent)) == (["login-without-session"], 1)

    run(story, ISCSI, beside("0.5", is_first))


@ORDERS
def test_an_outage_with_paths_of_size_zero_stays_an_error_without_further_writes(is_first):
    async def story(cluster):
        host = cluster.hosts["pve2"]
        fabric, facts = host.live.fabric, host.facts(0)
        ports = {connection.target for connection in fabric.connections(fabric.named("fabric:B"))}
        empty = {disk.device for disk in facts.disks if disk.target in ports}
        maps = tuple(replace(map_, empty_paths=tuple(sorted(empty & {*map_.slaves}))) for map_ in facts.maps)
        host.facts = lambda now: replace(type(host).facts(host, now), maps=maps)
        inflict(cluster.san, "break", "switch-a")
        await cluster.after(200)
        stored = cluster.memory.files[record.FILE]
        await cluster.after(120)
        assert cluster.memory.files[record.FILE] == stored
        del host.facts
        await cluster.after(120)
        assert [message.severity for message in cluster.sent] == ["error", "warning"]
        relieve(cluster.san, "break", "switch-a")
        await cluster.after(120)
        assert not cluster.opened

    run(story, FC, beside("0.5", is_first))
