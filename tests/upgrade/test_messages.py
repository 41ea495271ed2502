"""Beside release 0.5, what only this one can explain is sent once, and the record comes to rest."""

import asyncio
import time

import pytest

from pathfleet.core.alerts import record
from pathfleet.core.alerts.conditions import FIRST_RELEASES
from pathfleet.core.alerts.until_0_6.beside_previous import NEW_CODES
from pathfleet.core.doctor.diagnosis import acceptance
from pathfleet.core.doctor.mutes import FOREVER
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.fabric.measured import Measured
from pathfleet.core.storage import lun_file as storage_luns
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from pathfleet.store import File
from tests.upgrade.mixed import beside, kinds, run, upgrade
from tests.upgrade.released import old

pytestmark = pytest.mark.system
SITE = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [{name = "shared"}, {name = "own", transport = "iscsi", alua = false, controllers = 1}]
    luns = [{name = "vm", size = "9G", array = "shared"}, {name = "db", size = "9G", array = "own", hosts = ["pve2"]}]
    hosts = [
        {name = "pve1", transports = ["fc"]},
        {name = "pve2", transports = ["iscsi", "fc"]},
        {name = "pve3", transports = ["fc"]},
    ]
"""


def full_pool(cluster):
    inflict(cluster.san, "full", "db")


def nearly_full_pool(cluster):
    node = cluster.san.nodes["pve2"]
    path = next(iter(node.kernel.maps.values())).groups[0][0]
    node.journal.of_kernel(f"sd {path.hctl}: Add. Sense: Thin Provisioning soft threshold reached")


def lost_links(cluster):
    inflict(cluster.san, "break", "cable:pve2-hba0")
    inflict(cluster.san, "break", "cable:pve2-hba1")


def stuck_lun(cluster):
    collector = cluster.hosts["pve2"].collector
    lun = collector.traffic.luns("pve2", 60)[0]
    over = frozenset((path.initiator, path.target) for path in lun.paths)
    collector.sample = lambda: asyncio.sleep(0)
    collector.traffic.measured = Measured(stalled=dict.fromkeys(over, frozenset([lun.wwid])), stuck={lun.wwid: over})


@pytest.mark.parametrize(
    ("fault", "kind", "is_first"),
    [
        (full_pool, "io-failed", True),
        (nearly_full_pool, "pool-nearly-full", True),
        (lost_links, "array", False),
        (stuck_lun, "stalled", True),
    ],
)
def test_neither_an_older_node_nor_its_upgrade_repeats_an_alert(fault, kind, is_first):
    async def story(cluster):
        fault(cluster)
        await cluster.after(180, step=20)
        if fault is stuck_lun:  # under an id that the older nodes do not know
            view, now = cluster.hosts["pve2"].live.view, time.time()
            cluster.mute(acceptance(*view.problems(now), view.examined(now), FOREVER, "known"))
        at_rest = cluster.memory.files[record.FILE]
        await cluster.after(80, step=20)
        assert cluster.memory.files[record.FILE] is at_rest
        cluster.mute()
        cluster.versions = dict.fromkeys(cluster.versions)
        await cluster.after(100, step=20)
        assert (len(cluster.sent), kinds(cluster.opened)) == (1, [kind])

    run(story, san_file.load(SITE), beside("0.5", is_first))


def test_a_storage_that_a_node_lacks_sends_its_alert_after_the_last_upgrade():
    async def story(cluster):
        luns = {cluster.san.fabric.lun("db").wwid: storage_luns.Sighting("pve2", 1)}
        files = cluster.memory.files
        files[storage_luns.FILE] = File(storage_luns.encode({"db": storage_luns.StorageLuns("db", luns)}), "1")
        files["storage.cfg"] = File(b"lvm: db\n\tvgname db\n\tshared 1\n", "1")
        at_rest = files.get(record.FILE)
        await cluster.after(300, step=20)
        assert files.get(record.FILE) is at_rest
        await upgrade(cluster)
        assert (len(cluster.sent), kinds(cluster.opened)) == (1, ["storage-not-mapped"])
        for node in ("pve1", "pve3"):
            inflict(cluster.san, "agent", node)
        await cluster.after(600, step=20)
        assert not cluster.told("end")

    run(story, san_file.load(SITE), beside("0.6", True))


def test_all_codes_that_it_lacks_are_listed():
    assert {*NEW_CODES, *FIRST_RELEASES} == BY_CODE.keys() - old("0.5", "core.doctor.rules").BY_CODE.keys()
