"""Changes during maintenance, with lost paths, silent nodes and a store that restarts. The agents are real."""

import asyncio
import tempfile
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import InUse, Stopped
from pathfleet.cluster.config import applying, config_files, effects, revert
from pathfleet.cluster.platform import proxmox_change
from pathfleet.cluster.storage.bad_time import cautions
from pathfleet.cluster.storage.grow import grow
from pathfleet.cluster.storage.retire import retire
from pathfleet.core.config.rollout import map_changes
from pathfleet.core.fabric import windows
from pathfleet.core.text.typed_names import in_order
from pathfleet.errors import CannotTell, StoreUnavailable, Unreachable
from pathfleet.executor.config.planned_losses import PlannedLosses
from pathfleet.executor.config.verify import Failed, Watch
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from pathfleet.system.maps.multipathd import Multipathd
from tests.cluster.hosts import Host, San, Told
from tests.cluster.windows import start_window
from tests.fakes import MemoryStore
from tests.proxmox.pvesh import Pvesh
from tests.truth import timelapse
from tests.truth.stepped import stepped

SAN = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    luns = [{name = "vm", count = 2, size = "9G"}]
    arrays = [{name = "array1", controllers = 2, ports = 2, transport = "fc"}]
    hosts = [{name = "pve", count = 3}]
"""
OVERRIDES = "defaults {\n\trecheck_wwid yes\n\tno_path_retry 9\n}\n"
A_PORT_OF_B = "array1-ct0-p1"


class Restarting(MemoryStore):
    """A store that cannot be read while it is `away`."""

    away = False

    async def read(self, name):
        if self.away:
            raise StoreUnavailable("not mounted")
        return await super().read(name)


class Site:
    def __init__(self, cluster, store):
        self.cluster, self.store, self.told = cluster, store, Told()
        self.nodes = San({name: Host() for name in cluster.san.nodes}, pvesh=Pvesh(store))

    def breaks(self, *names):
        for name in names:
            inflict(self.cluster.san, "break", name)

    async def announces(self, part):
        assert (await start_window(self.store, self.cluster.live, part, force=True)).opened

    @asynccontextmanager
    async def running(self):
        agents = asyncio.create_task(self.cluster.after(*[1] * 300))
        try:
            yield
        finally:
            agents.cancel()
            await asyncio.gather(agents, return_exceptions=True)

    async def applies(self, *broken):
        """Reconfigure pve1 as its executor does, while these parts break."""
        multipathd = Multipathd(self.cluster.san.nodes["pve1"].multipathd_socket)
        watch = Watch(multipathd, planned=PlannedLosses(self.store))
        async with watch.looking():
            pid, before = await watch.pid(), map_changes.verdicts(await multipathd.maps())
        self.breaks(*broken)
        async with self.running():
            await asyncio.sleep(15)  # multipathd notices it
            await watch.take_effect(pid, before, (), names={})
        return before, map_changes.verdicts(await multipathd.maps())

    async def changes(self, meanwhile):
        """Change the overrides through Proxmox VE, and call something right after the write."""

        def tell(step):
            self.told(step)
            if "wrote" in step.what:
                meanwhile()

        self.store.has_proxmox_multipath = True
        plan = await config_files.plan_overrides(self.store, OVERRIDES)
        async with self.running():
            await proxmox_change.write(self.store, self.nodes, plan, tell, no_canary=True)

    async def overrides(self):
        return (await config_files.read(self.store)).overrides


def in_lab(test):
    async def work(directory):
        async with (
            stepped(san_file.load(SAN), directory) as cluster,
            Restarting("pve1", cluster.store.memory) as store,
        ):
            await cluster.after(1, 35)
            await test(Site(cluster, store))

    def timed():
        with tempfile.TemporaryDirectory() as directory:
            timelapse.run(work(Path(directory)))

    return timed


@in_lab
async def test_each_preview_names_windows_and_lost_paths_in_one_line(site):
    store, nodes = site.store, site.nodes
    plan = await config_files.plan_overrides(store, 'blacklist {\n\twwid "x"\n}\n')
    assert (await effects.preview(store, nodes, plan)).review.cautions == ()
    await site.announces("fabric:A")
    site.breaks("switch-a")
    await site.cluster.after(1, 10, 25)
    wwids = {lun.label: lun.wwid for lun in site.cluster.live.document().luns}
    one, two = in_order(wwids)
    line = f"in maintenance: fabric A (window 1); paths are down for {one}, {two} on pve1, pve2, pve3"
    assert line in (await effects.preview(store, nodes, plan)).warnings
    outlooks = []
    for change in (retire, grow):
        with suppress(InUse):
            await change(store, nodes, wwids[one], Consent(dry_run=True), lambda _: None, foresee=outlooks.append)
    assert [outlook.warnings for outlook in outlooks] == [(line,), (line.replace(f", {two}", ""),)]


@in_lab
async def test_a_late_yes_covers_no_path_that_has_failed_meanwhile(site):
    store, nodes = site.store, site.nodes
    change = await config_files.plan_overrides(store, "overrides {\n\tno_path_retry fail\n}\n")
    wwid = site.cluster.live.document().luns[0].wwid

    async def plans():
        growing = Consent(dry_run=True)
        await grow(store, nodes, wwid, growing, lambda _: None)
        restart = await applying.plan_restart(store, no_canary=False)
        return (await effects.preview(store, nodes, change)).plan, restart, growing.plan

    await site.announces("fabric:A")  # so that each of them asks
    shown = await plans()
    site.breaks("switch-a")
    await site.cluster.after(1, 10, 25)
    for first, second in zip(shown, await plans(), strict=True):
        assert "paths are down on pve1" in " ".join(second.beyond(first))
        assert not second.is_covered_by(first.digest)
        assert first.beyond(second) == []
        assert first.is_covered_by(second.digest)


@in_lab
async def test_damaged_windows_are_not_known_and_excuse_nothing(site):
    await site.announces("fabric:A")
    await site.store.swap(windows.FILE, b"", (await site.store.read(windows.FILE)).revision)
    (line,) = (await cautions(site.store)).warnings
    assert line.startswith("it is not known whether a maintenance window is open")
    with pytest.raises(Failed, match="maps got worse"):
        await site.applies("switch-a")


@in_lab
async def test_a_planned_loss_does_not_fail_an_apply(site):
    await site.announces("fabric:A")
    assert map_changes.worse(*await site.applies("switch-a"))


@in_lab
async def test_a_path_that_was_down_before_does_not_make_a_planned_loss_count(site):
    site.breaks(A_PORT_OF_B)
    await site.cluster.after(1, 10, 25)
    await site.announces("fabric:A")
    assert map_changes.worse(*await site.applies("switch-a"))


@in_lab
async def test_another_loss_fails_an_apply_during_maintenance(site):
    await site.announces("fabric:A")
    with pytest.raises(Failed, match="1 usable paths instead of 4"):
        await site.applies("switch-a", A_PORT_OF_B)


@in_lab
async def test_a_planned_loss_undoes_no_change_of_proxmox_ve(site):
    await site.announces("fabric:A")
    await site.changes(lambda: site.breaks("switch-a"))
    assert site.told.steps[-1].what == "no map got worse within 30 s, except by planned maintenance"
    assert await site.overrides() == OVERRIDES


@in_lab
async def test_another_loss_undoes_it_and_the_history_has_both_writes(site):
    await site.announces("fabric:A")
    with pytest.raises(Stopped, match="change was undone"):
        await site.changes(lambda: site.breaks("switch-a", A_PORT_OF_B))
    assert await site.overrides() == ""
    assert [each.comment for each in await revert.changes(site.store)] == ["undid a change that failed", None]


@in_lab
async def test_a_watch_that_loses_a_node_cannot_tell(site):
    with pytest.raises(CannotTell, match="written and stays, but its effect is unknown: no report from pve3;"):
        await site.changes(lambda: inflict(site.cluster.san, "agent", "pve3"))
    assert await site.overrides() == OVERRIDES


@in_lab
async def test_a_current_report_of_a_node_that_stopped_responding_proves_nothing(site):
    with pytest.raises(CannotTell, match="no response from pve2;"):
        await site.changes(lambda: site.nodes.fails.update({("pve2", "ReadSetup"): Unreachable("no route")}))


@in_lab
async def test_a_node_that_was_offline_before_is_only_named(site):
    inflict(site.cluster.san, "agent", "pve3")
    await site.cluster.after(1, 35)
    await site.changes(lambda: None)
    assert [step.what for step in site.told.steps[-2:]] == [
        "not watched, because they did not report before the change: pve3",
        "no map got worse within 30 s",
    ]


def restarts(site, start, seconds):
    later = asyncio.get_running_loop().call_later
    later(start, setattr, site.store, "away", True)
    later(start + seconds, setattr, site.store, "away", False)


@in_lab
async def test_a_watch_outlasts_a_restart_of_the_store(site):
    await site.changes(lambda: restarts(site, 27, 8))
    assert (site.told.failed, await site.overrides()) == ([], OVERRIDES)


@in_lab
async def test_a_loss_during_a_restart_of_the_store_still_undoes_the_change(site):
    with pytest.raises(Stopped, match="change was undone"):
        await site.changes(lambda: (restarts(site, 0, 35), site.breaks("switch-a")))
    assert await site.overrides() == ""


@in_lab
async def test_a_watch_whose_store_stays_away_cannot_tell(site):
    with pytest.raises(CannotTell, match="its effect is unknown: not mounted"):
        await site.changes(lambda: restarts(site, 1, 3600))
