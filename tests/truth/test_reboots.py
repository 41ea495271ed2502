"""A routine reboot sends no message, and hides nothing else. Whole agents run in simulated time."""

import asyncio
import json
import tempfile
import time
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.cluster.view.live import Live
from pathfleet.core.facts.boot.facts import AUTOSTARTED, NOT_STARTED
from pathfleet.lab.fabric import san_file
from pathfleet.lab.host import node as lab_node
from pathfleet.store.sqlite import engine as sqlite
from pathfleet.system.boot.libvirt import Source
from tests.truth import admin, timelapse
from tests.truth.deadlines.fleet import Fleet
from tests.truth.deadlines.store import Failure
from tests.truth.site import FC, ISCSI, NVME
from tests.truth.timelapse import in_simulated_time

pytestmark = pytest.mark.system

_SITE = """
    name = "site"
    switches = [{{name = "switch-a", fabric = "a"}}, {{name = "switch-b", fabric = "b"}}]
    luns = [{{name = "vm", size = "9G", hosts = ["pve1", "pve2"]}}]
    hosts = [{{name = "pve", count = 2}}]
    defaults = {{no_path_retry = "queue"}}
    [[arrays]]
    name = "array1"
    controllers = 2
    ports = 2
    {}
"""


class Site(Fleet):
    def cables(self, host):
        return sorted({f"cable:{nexus.initiator.name}" for nexus in self.san.fabric.nexuses[host]})

    def guest(self, *, runs):
        self.impacts.switch("pve2", self.san.topology.luns[0], on=runs)

    async def shut_down(self):
        self.guest(runs=False)
        await self.power_off("pve2", cleanly=True)

    async def view(self):
        async with self.open_store() as store:
            live = Live(store)
            await live.read()
            return live.view

    async def shown(self):
        return [(problem.severity, problem.title) for problem in (await self.view()).problems(time.time())]

    async def sent_within(self, seconds):
        """Wait, and return the messages since the last call."""
        await asyncio.sleep(seconds)
        messages, self.received = [arrival.message for arrival in self.received], []
        return [(message.event, item.severity, item.id) for message in messages for item in message.alerts]


@asynccontextmanager
async def running(array=FC):
    with tempfile.TemporaryDirectory() as directory, admin.without_threads():
        site = Site.prepared(san_file.load(_SITE.format(array)), Path(directory))
        async with site.running():
            await site.add_routes()
            for host in site.hosts:
                await site.start(host)
            await asyncio.sleep(20)
            yield site


@pytest.mark.long_table
@pytest.mark.parametrize(("array", "fault"), [(ISCSI, "logout"), (NVME, "break")])
@in_simulated_time
async def test_a_reboot_with_early_logouts_and_late_storage_sends_nothing(array, fault):
    async with running(array) as site:
        site.guest(runs=False)
        site.inflict(fault, site.cables("pve2"))
        await asyncio.sleep(4)
        await site.shut_down()
        assert await site.sent_within(160) == []
        assert {severity for severity, _ in await site.shown()} == {"info"}
        await site.boot("pve2")
        assert await site.sent_within(160) == []
        shown = await site.shown()
        assert {title[:8] for _, title in shown} == {"Booting:"}
        assert [severity for severity, _ in shown].count("error") == 1
        site.repair(fault, site.cables("pve2"))
        assert await site.sent_within(90) == []
        assert await site.shown() == []


@pytest.mark.parametrize(("cables", "code"), [(1, 1), (2, 2)], ids=["one port dead", "no LUN"])
@in_simulated_time
async def test_no_check_passes_while_a_booting_node_lacks_its_storage(cables, code):
    async with running() as site:
        await site.shut_down()
        await site.admin.types("ready pve2", code=3)
        site.inflict("break", site.cables("pve2")[:cables])
        await site.boot("pve2")
        assert await site.sent_within(40) == []
        for command in ("status --one-line", "doctor", "alerts list", "causes"):
            await site.admin.types(command, code=code)
        assert (await site.admin.types("ready pve2", code=2)).out.count("has no link") == 2 * cables
        site.repair("break", site.cables("pve2")[:cables])
        assert await site.sent_within(60) == []
        await site.admin.types("ready pve2")
        assert "1 planned" in (await site.admin.types("history")).out


@pytest.mark.long
@in_simulated_time
async def test_a_node_is_unknown_at_once_and_alerts_after_15_minutes():
    async with running() as site:
        await site.shut_down()
        assert await site.shown() == [("info", "Shut down: pve2 does not report")]
        assert "pve2 does not report" in (await site.admin.types("impact fabric:A", code=3)).out
        assert (await site.admin.types("maintenance start fabric:A --for 1h --reason x --yes", code=None)).code == 3
        assert await site.sent_within(890) == []
        assert await site.scrape("pve1") == []
        assert await site.sent_within(30) == [("begin", "warning", "report:pve2")]


@pytest.mark.long_table
@pytest.mark.parametrize("failure", [Failure.READ_ONLY, Failure.REFUSES], ids=["pmxcfs", "etcd"])
@in_simulated_time
async def test_a_quorum_that_a_clean_shutdown_takes_pages_only_if_the_node_stays_away(failure):
    async with running() as site:
        await site.shut_down()
        await asyncio.sleep(3)
        site.stores["pve1"].failure = failure
        assert await site.sent_within(880) == []
        assert await site.scrape("pve1") == []
        assert await site.sent_within(180) == [("begin", "error", "store")]


@in_simulated_time
async def test_an_outage_keeps_its_deadline_while_a_shutdown_has_taken_the_quorum():
    async with running() as site:
        await site.shut_down()
        await asyncio.sleep(3)
        site.stores["pve1"].failure = Failure.READ_ONLY
        assert await site.sent_within(60) == []
        site.inflict("break", site.cables("pve1"))
        assert [severity for _, severity, _ in await site.sent_within(60)] == ["error"]


@pytest.mark.parametrize("how", ["crash", "guest left", "agent stopped"])
@in_simulated_time
async def test_any_other_silence_alerts_as_usual(how):
    async with running() as site:
        site.guest(runs=how == "guest left")
        if how == "agent stopped":
            site.spawn(site.restart("pve2", after=0))
            site.start_agent = lambda _host: None
        else:
            await site.power_off("pve2", cleanly=how != "crash")
        assert await site.sent_within(160) == [("begin", "warning", "report:pve2")]


@pytest.mark.long
@in_simulated_time
async def test_storage_that_stays_away_pages_3_minutes_after_the_boot_although_the_agent_restarts():
    async with running() as site:
        site.guest(runs=False)
        await asyncio.sleep(40)
        await site.power_off("pve2", cleanly=False)
        site.inflict("break", site.cables("pve2"))
        await site.boot("pve2")
        site.spawn(site.restart("pve2", after=100))
        assert await site.sent_within(175) == []
        assert await site.sent_within(45) == [("begin", "error", "node:pve2")]


@in_simulated_time
async def test_a_node_that_boots_without_the_store_does_not_page_for_late_storage():
    async with running() as site:
        await site.shut_down()
        site.inflict("break", site.cables("pve2"))
        await site.boot("pve2")
        await asyncio.sleep(0)
        site.stores["pve2"].failure = Failure.REFUSES
        assert await site.sent_within(80) == []


@in_simulated_time
async def test_a_mount_that_waits_for_its_lun_pages_during_the_boot():
    async with running() as site:
        site.inflict("fstab", ["vm"], "pve2=uuid")
        await site.admin.types("doctor", code=None)
        await site.shut_down()
        site.inflict("break", site.cables("pve2"))
        await site.boot("pve2")
        assert ("begin", "error", "node:pve2") in await site.sent_within(60)


@pytest.mark.parametrize("victim", ["pve1", "pve2"])
@in_simulated_time
async def test_an_outage_under_a_guest_keeps_its_deadline(victim):
    async with running() as site:
        await site.shut_down()
        if victim == "pve2":
            await site.boot("pve2")
            await asyncio.sleep(33)  # just after a reading of the users
            site.guest(runs=True)
        site.inflict("break", site.cables(victim))
        assert [sent[:2] for sent in await site.sent_within(60)] == [("begin", "error")], "\n".join(site.log)


@pytest.mark.long_table
@pytest.mark.parametrize(("cables", "severity"), [(1, "warning"), (2, "error")])
@in_simulated_time
async def test_a_reboot_ends_no_open_alert(cables, severity):
    async with running() as site:
        site.inflict("break", site.cables("pve2")[:cables])
        ((_, sent_severity, name),) = await site.sent_within(140)
        assert sent_severity == severity
        await site.shut_down()
        assert (await site.view()).matrix.columns["pve2"].is_away == (severity == "warning")
        await asyncio.sleep(70)
        await site.boot("pve2")
        assert ("end", severity, name) not in await site.sent_within(200)


@in_simulated_time
async def test_the_third_reboot_in_a_row_is_a_loop():
    async with running() as site:
        for is_routine in (True, True, False):
            await site.shut_down()
            assert (await site.view()).matrix.columns["pve2"].is_away == is_routine
            await site.boot("pve2")
            await asyncio.sleep(5)
            assert (await site.view()).matrix.columns["pve2"].is_booting == is_routine


@pytest.mark.parametrize("step", [300, -3600])
@in_simulated_time
async def test_nodes_report_at_once_after_a_step_of_the_clock(step):
    async with running() as site:
        loop = asyncio.get_running_loop()
        assert isinstance(loop, timelapse.Loop)
        loop.ahead += step
        for host in site.hosts:  # before its new report
            summary = json.loads(await site.get(host, "cluster/multipath/summary"))["data"]
            assert summary["state"] == "OK", summary
        for pause in (1.5, 10, 20, 20):
            assert await site.sent_within(pause) == []
            assert await site.shown() == []


def with_guest_files(monkeypatch):
    """Return the files of the store. As on Proxmox VE, only the configurations of guests change its revision."""
    files = {}

    class WithGuests(sqlite.SQLiteStore):
        async def guests_revision(self):
            return str({path: content for path, content in files.items() if path.endswith(".conf")})

        async def guest_files(self):
            return files

    monkeypatch.setattr(sqlite, "SQLiteStore", WithGuests)
    return files


@pytest.mark.parametrize(
    ("cleanly", "node", "onboot", "pages"),
    [(True, "pve2", 1, True), (False, "pve2", 0, False), (False, "pve1", 1, False), (False, None, 0, True)],
    ids=["onboot", "started by hand", "moved away", "crash without configurations"],
)
@in_simulated_time
async def test_late_storage_pages_if_the_boot_starts_a_guest_on_it(monkeypatch, cleanly, node, onboot, pages):
    files = with_guest_files(monkeypatch) if node else {}
    async with running() as site:
        disk = f"/dev/mapper/{site.san.topology.luns[0].wwid}"
        files[f"nodes/{node}/qemu-server/200.conf"] = f"onboot: {onboot}\nscsi0: {disk}\n".encode()
        site.guest(runs=not cleanly)
        await site.power_off("pve2", cleanly=cleanly)
        site.guest(runs=False)
        site.inflict("break", site.cables("pve2"))
        await site.boot("pve2")
        assert await site.sent_within(60) == [("begin", "error", "node:pve2")] * pages


@pytest.mark.parametrize(
    ("onboot", "path", "content", "quiet_seconds"),
    [(0, "ha/resources.cfg", b"vm: 200\n", 0), (1, "nodes/pve2/config", b"startall-onboot-delay: 90\n", 90)],
    ids=["HA", "delay"],
)
@in_simulated_time
async def test_late_storage_pages_when_proxmox_starts_the_guest(monkeypatch, onboot, path, content, quiet_seconds):
    files = with_guest_files(monkeypatch)
    async with running() as site:
        disk = f"/dev/mapper/{site.san.topology.luns[0].wwid}"
        files["nodes/pve2/qemu-server/200.conf"] = f"onboot: {onboot}\nscsi0: {disk}\n".encode()
        for host in site.hosts:
            await site.get(host, "cluster/multipath/guests?name=200")
        files[path] = content
        await site.shut_down()
        site.inflict("break", site.cables("pve2"))
        await site.boot("pve2")
        assert await site.sent_within(quiet_seconds) == []
        assert await site.sent_within(60) == [("begin", "error", "node:pve2")]


def with_libvirt_guest(monkeypatch, wwid, start):
    """Let pve2 have the definition of a guest on a LUN. `start` returns what libvirt has done with it in this boot."""
    plain = lab_node._boot_files

    def boot_files(node):
        path = f"/dev/mapper/{wwid}"
        disk = Source("VM db", path, path if wwid in node.kernel.maps else None, start(node))
        return replace(plain(node), guest_disks=(disk,) if node.name == "pve2" else ())

    monkeypatch.setattr(lab_node, "_boot_files", boot_files)


@pytest.mark.parametrize(("start", "pages"), [(AUTOSTARTED, True), (NOT_STARTED, False)], ids=["begun", "waiting"])
@in_simulated_time
async def test_late_storage_pages_once_libvirt_starts_a_guest_on_it(monkeypatch, start, pages):
    async with running() as site:
        boots = site.san.nodes["pve2"].kernel.boots
        wwid = site.san.topology.luns[0].wwid
        with_libvirt_guest(monkeypatch, wwid, lambda node: AUTOSTARTED if node.kernel.boots == boots else start)
        await site.admin.types("doctor", code=None)
        await site.shut_down()
        site.inflict("break", site.cables("pve2"))
        await site.boot("pve2")
        assert await site.sent_within(60) == [("begin", "error", "node:pve2")] * pages


@in_simulated_time
async def test_the_lun_of_a_shut_off_libvirt_guest_pages(monkeypatch):
    async with running() as site:
        lun = site.san.topology.luns[0]
        with_libvirt_guest(monkeypatch, lun.wwid, lambda _node: NOT_STARTED)
        for host in site.hosts:
            site.impacts.switch(host, lun, on=False)
        await site.admin.types("doctor", code=None)
        await asyncio.sleep(40)
        assert "stopped VM db" in (await site.admin.types(f"status {lun.wwid}", code=None)).out
        preview = await site.admin.types(f"storage retire {lun.wwid} --dry-run", code=69)
        assert f"on pve2, LUN {lun.wwid} is needed by stopped VM db" in preview.err
        site.inflict("break", site.cables("pve2"))
        assert await site.sent_within(60) == [("begin", "error", "node:pve2")]
