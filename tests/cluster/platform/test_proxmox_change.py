"""Changes of Proxmox VE's configuration: tried on one node, applied by Proxmox VE on all, and watched."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import Step, Stopped
from pathfleet.cluster.config import config_files, drift, effects, progress
from pathfleet.cluster.config.plan import Plan
from pathfleet.cluster.config.record import recorded
from pathfleet.cluster.config.writers import writer_of
from pathfleet.cluster.platform.proxmox_change import Timing, Unwatched, write
from pathfleet.cluster.view import live
from pathfleet.core.config import configuration
from pathfleet.core.config.renames import Rename
from pathfleet.core.fabric import windows
from pathfleet.core.storage import unfinished_work
from pathfleet.core.storage.proxmox_tasks import Ended, EndTrial, TrySettings
from pathfleet.errors import BadRequest, Conflict, Refused, StoreUnavailable, Unreachable
from pathfleet.store import File
from tests.cluster.hosts import CONFIGURATION, WWID, San, Told, goes_down, opened
from tests.cluster.proxmox_lab import QUICK, Cluster, During, running
from tests.cluster.windows import start_window
from tests.core.fabric.san import Fault, topology
from tests.core.fabric.san import San as Wired
from tests.executor import apply_bench
from tests.executor.simulated import simulated
from tests.fakes import MemoryStore
from tests.patience import BUSY_SECONDS, until
from tests.proxmox import status
from tests.proxmox.pvesh import Pvesh


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    async with running(tmp_path) as found:
        yield found


async def test_a_good_change_reaches_all_nodes_through_proxmox_ve(cluster: Cluster) -> None:
    lun = apply_bench.wwid(next(iter(cluster.hosts.values())), "vm1")
    told = Told()
    plan = await config_files.plan(
        cluster.store, lambda text: configuration.set_defaults(text, {"no-path-retry": "7"})
    )
    await write(cluster.store, cluster, plan, told, timing=QUICK)
    plan = await config_files.plan(cluster.store, lambda text: configuration.add_wwid(text, lun, {"alias": "db"}))
    await write(cluster.store, cluster, plan, told, timing=QUICK)
    assert cluster.file("multipath-overrides.conf") == "defaults {\n\trecheck_wwid yes\n\tno_path_retry 7\n}\n"
    assert cluster.file("multipath.cfg") == f"wwid: {lun}\n\talias db\n\n"
    assert cluster.pvesh.calls == ["set /cluster/multipath/overrides", "create /cluster/multipath/wwid"]
    assert all(await cluster.effective("no_path_retry 7"))
    assert all(["db" in await host.names() for host in cluster.hosts.values()])
    assert (cluster.trials(), told.failed) == ([], [])


async def test_a_harmful_change_stays_on_the_node_that_tried_it(cluster: Cluster) -> None:
    text = 'blacklist {\n\twwid ".*"\n}\n'
    plan = await config_files.plan_overrides(cluster.store, text)
    with pytest.raises(Refused, match=r"maps got worse.*rolled back, and no other node was changed"):
        await write(cluster.store, cluster, plan, Told(), timing=QUICK)
    assert (cluster.pvesh.calls, cluster.trials()) == ([], [])
    assert await cluster.effective('wwid ".*"') == [False] * len(cluster.hosts)


async def test_settings_that_stop_multipathd_are_rejected_before_anything_else(cluster: Cluster) -> None:
    plan = await config_files.plan_overrides(cluster.store, "")
    harmful = "defaults {\n\tpolling_interval 0\n}\n"
    plan = replace(plan, after=replace(plan.after, overrides_content=harmful.encode()))
    for no_canary in (False, True):
        with pytest.raises(Refused, match="polling_interval cannot be '0'"):
            await write(cluster.store, cluster, plan, Told(), no_canary=no_canary, timing=QUICK)
    assert cluster.pvesh.calls == []


async def test_nothing_is_tried_without_a_quorum(cluster: Cluster) -> None:
    plan, told = await config_files.plan_overrides(cluster.store, "defaults {\n\tno_path_retry 7\n}\n"), list[Step]()
    cluster.store.memory.quorate = False
    with pytest.raises(StoreUnavailable, match="no quorum"):
        await write(cluster.store, cluster, plan, told.append, timing=QUICK)
    assert (told, cluster.pvesh.calls) == ([], [])


FORMER = "defaults {\n\tno_path_retry 5\n}\n"


async def planned(cluster: Cluster) -> Plan:
    """Return a plan that changes the overrides and the only entry."""
    lun = apply_bench.wwid(next(iter(cluster.hosts.values())), "vm1")
    cluster.store.memory.files["multipath.cfg"] = File(f"wwid: {lun}\n\talias db\n\n".encode(), "1")
    cluster.store.memory.files["multipath-overrides.conf"] = File(FORMER.encode(), "1")
    for service in cluster.services.values():
        await service.cycle()
    before = await config_files.read(cluster.store)
    text = configuration.set_wwid(before.text, lun, {"no-path-retry": "4"})
    return await config_files.plan_both(cluster.store, before, text, FORMER.replace("5", "9"))


async def test_a_change_is_undone_if_another_node_suffers_and_changes_by_others_stay(cluster: Cluster) -> None:
    plan, host = await planned(cluster), next(iter(cluster.hosts.values()))
    other = apply_bench.wwid(host, "vm2")

    def act() -> None:
        host.node.kernel.fabric.set_broken("switch-a", broken=True)
        content = cluster.file("multipath.cfg") + f"wwid: {other}\n\n"
        cluster.store.memory.files["multipath.cfg"] = File(content.encode(), "9")

    until_it_shows = replace(QUICK, watched=BUSY_SECONDS, steady=0.1)
    with pytest.raises(Stopped, match="change was undone"):
        await write(cluster.store, cluster, plan, During("applied", act), timing=until_it_shows)
    assert cluster.file("multipath-overrides.conf") == FORMER
    assert cluster.file("multipath.cfg") == f"{plan.before.text}wwid: {other}\n\n"


@pytest.mark.parametrize("word", ["tried", "wrote", "applied"])
async def test_an_interrupted_change_is_undone(cluster: Cluster, word: str) -> None:
    plan = await planned(cluster)
    told = During(word, lambda: work.cancel())  # noqa: PLW0108 - the task is created later
    work = asyncio.create_task(write(cluster.store, cluster, plan, told, timing=Timing(watched=3600)))
    with pytest.raises(asyncio.CancelledError):
        await work
    assert (cluster.file("multipath-overrides.conf"), cluster.file("multipath.cfg")) == (FORMER, plan.before.text)
    assert cluster.trials() == []


@pytest.mark.parametrize("can_undo", [True, False])
async def test_an_interrupted_change_is_unfinished_only_if_it_cannot_be_undone(
    cluster: Cluster, can_undo: bool
) -> None:
    def interrupt() -> None:
        work.cancel()
        if not can_undo:
            cluster.hosts = {}

    plan, told = await planned(cluster), During("applied them", interrupt)
    made = progress.Progress()
    with progress.collected(made):
        work = asyncio.create_task(writer_of(plan).write(cluster.store, cluster, effects.Review(), told))
    with pytest.raises(asyncio.CancelledError if can_undo else Stopped):
        await work
    assert made.has_changed != can_undo
    assert [run.stopped for run in unfinished_work.salvage(cluster.file(unfinished_work.FILE).encode())] == [True] * (
        not can_undo
    )


async def test_a_file_that_changed_meanwhile_is_not_overwritten(cluster: Cluster) -> None:
    plan = await config_files.plan_overrides(cluster.store, "defaults {\n\tno_path_retry 9\n}\n")
    other = b"defaults {\n\tno_path_retry 3\n}\n"
    cluster.store.memory.files["multipath-overrides.conf"] = File(other, "9")
    with pytest.raises(Conflict):
        await write(cluster.store, cluster, plan, Told(), timing=QUICK)
    assert cluster.file("multipath-overrides.conf") == other.decode()
    assert cluster.trials() == []


async def test_a_preview_names_an_older_node_because_it_does_not_get_the_change(cluster: Cluster) -> None:
    async with MemoryStore("old", cluster.store.memory) as store:
        await store.alive()
        plan = await config_files.plan_overrides(cluster.store, FORMER)
        seen = (await effects.preview(cluster.store, cluster, plan)).review
    assert {tuple(effect.nodes) for effect in seen.effects} == {(*cluster.hosts,)}
    assert "needs version 9.3 or later" in seen.unknown["old"]


async def test_a_change_that_multipathd_does_not_see_is_not_watched(cluster: Cluster) -> None:
    host, told = next(iter(cluster.hosts.values())), Told()
    lun = apply_bench.wwid(host, "vm1")
    cluster.store.memory.files["multipath.cfg"] = File(f"wwid: {lun}\n\n".encode(), "1")
    plan = await config_files.plan(
        cluster.store, lambda text: configuration.set_wwid(text, lun, {"paths-expected": "4"})
    )
    await write(cluster.store, cluster, plan, told, timing=Timing(watched=3600))
    assert [step.what for step in told.steps] == ["Proxmox VE wrote the settings for all nodes"]


async def test_a_change_that_proxmox_ve_would_write_in_another_form_is_undone(cluster: Cluster) -> None:
    before = (await planned(cluster)).before
    entry = configuration.set_wwid(before.text, next(iter(before.configuration.wwids)), {"nodes": "pve2,pve1"})
    plan = await config_files.plan_both(
        cluster.store, before, entry, "# Müller → SAN\ndefaults {\n\tno_path_retry 9\n}\n"
    )
    assert "+# Muller ? SAN" in plan.diff()
    told = During("wrote", lambda: work.cancel())  # noqa: PLW0108 - the task is created later
    work = asyncio.create_task(write(cluster.store, cluster, plan, told, no_canary=True, timing=Timing(watched=3600)))
    with pytest.raises(asyncio.CancelledError):
        await work
    assert (await config_files.read(cluster.store)).files == before.files
    with pytest.raises(BadRequest, match=r"line 2.*ASCII"):
        await config_files.plan_overrides(cluster.store, 'blacklist {\n\twwid "#ü"\n}\n')


class Site(San):
    """Nodes a and b, whose reports a test writes. `trials` has the tasks that begin and end a trial."""

    def __init__(self):
        super().__init__()
        self.said, self.trials, self.applies = Told(), [], True

    @asynccontextmanager
    async def opened(self):
        async with opened(self, storages="") as self.store:
            self.store.has_proxmox_multipath, self.store.memory.online_seconds = True, 3600
            self.pvesh = Pvesh(self.store)
            self.reports(2, "a")
            self.reports(2)
            yield self

    def answer(self, node, task):
        self.trials += [task] if isinstance(task, TrySettings | EndTrial) else []
        return Ended(applied=self.applies) if isinstance(task, EndTrial) else super().answer(node, task)

    def reports(self, paths, node="b"):
        state = "optimal" if paths == 2 else "degraded"
        luns = [{"wwid": WWID, "state": state, "paths-total": 2, "paths-active": paths}] if paths else []
        self.store.memory.values[node] = {status.KEY: status.value(time.time(), luns)}

    def happens(self, event):
        memory = self.store.memory
        match event:
            case "path fails" | "map goes":
                self.reports(1 if event == "path fails" else 0)
            case "node leaves":
                goes_down(memory, "b")
            case "agent stops":
                self.fails["b", "ReadSetup"] = Unreachable("no reply")
            case "store fails":
                memory.lost = True
            case "repair":
                memory.lost, memory.seen["b"] = False, time.monotonic()
                self.reports(2)

    async def change(self, events=None, plan=None, **options):
        """Write a plan, by default of new overrides. Each event happens just before its second."""
        for second, event in (events or {}).items():
            asyncio.get_running_loop().call_later(second - 0.5, self.happens, event)
        await write(
            self.store, self, plan or await config_files.plan_overrides(self.store, FORMER), self.said, **options
        )


@pytest.fixture
def site():
    return Site().opened()


@pytest.mark.parametrize(
    ("events", "seconds"),
    [
        pytest.param({}, 30, id="nothing happens"),
        pytest.param({2: "path fails", 8: "repair", 9: "path fails", 15: "repair"}, 30, id="two short losses"),
        pytest.param({29: "path fails", 33: "repair"}, 33, id="a short loss at the end"),
        pytest.param({2: "node leaves", 20: "repair"}, 30, id="a node is back early"),
        pytest.param({2: "node leaves", 28: "repair"}, 34, id="a node is back late"),
        pytest.param({2: "path fails", 4: "store fails", 40: "repair"}, 46, id="the store restarts"),
    ],
)
@simulated
async def test_a_change_is_watched_for_30_s_and_until_all_nodes_were_in_sight_for_6_s(site, events, seconds):
    began = time.monotonic()
    await site.change(events)
    assert round(time.monotonic() - began) == seconds
    assert site.said.steps[2:] == [Step("a", "Proxmox VE applied them"), Step(None, "no map got worse within 30 s")]
    assert site.trials == [TrySettings(FORMER), EndTrial(waits=True)]


@pytest.mark.parametrize(
    "events",
    [{2: "path fails", 9: "repair"}, {30: "path fails"}, {2: "map goes"}],
    ids=["just long enough", "at the last look", "a whole map"],
)
@simulated
async def test_a_loss_of_6_s_undoes_the_change(site, events):
    with pytest.raises(Stopped, match="maps got worse after it: node b"):
        await site.change(events)
    assert (site.said.failed, site.said.steps[-1].what) == ([None], "undid the change")
    assert (await config_files.read(site.store)).overrides == ""


@pytest.mark.parametrize(
    ("event", "doubt"),
    [("node leaves", "no report from b"), ("agent stops", "no response from b"), ("store fails", "unavailable")],
)
@simulated
async def test_a_change_stays_with_a_doubt_if_a_node_is_out_of_sight_for_30_s_more(site, event, doubt):
    began = time.monotonic()
    with pytest.raises(Unwatched, match=doubt) as caught:
        await site.change({2: event}, timing=Timing(pause=5))
    assert (round(time.monotonic() - began), site.said.failed, caught.value.passing) == (60, [None], False)
    assert site.store.memory.files["multipath-overrides.conf"].content == FORMER.encode()


@simulated
async def test_nodes_without_a_report_before_the_change_are_named_and_not_waited_for(site):
    began = time.monotonic()
    for node in site.hosts:
        site.store.memory.values[node] = {status.KEY: status.value(time.time() - 3600)}
    with pytest.raises(Unwatched, match="no node reports its maps"):
        await site.change(timing=Timing(pause=5))
    assert round(time.monotonic() - began) == 30
    assert Step(None, "not watched, because they did not report before the change: a, b") in site.said.steps


@simulated
async def test_a_loss_on_a_node_in_maintenance_does_not_undo_the_change(site):
    now = int(time.time())
    window = windows.Window(1, ("node:b",), "node b", now, now + 3600, "new cables")
    await site.store.swap(windows.FILE, windows.encode([window], now), None)
    await site.change({20: "path fails"}, timing=Timing(pause=5))
    assert site.said.steps[-1].what == "no map got worse within 30 s, except by planned maintenance"


@simulated
async def test_a_loss_behind_a_switch_in_maintenance_does_not_undo_the_change(site):
    def publish(*faults):
        wired = Wired(topology("nvme"), faults)
        site.store.memory.values["b"] = wired.values("node1", int(time.time()))

    publish()
    await start_window(site.store, live.Live(site.store), "fabric:A", force=True)
    asyncio.get_running_loop().call_later(0.5, publish, Fault("break", "lan-a"))
    await site.change(timing=Timing(watched=3, steady=1))
    assert site.said.steps[-1].what.endswith("except by planned maintenance")


@simulated
async def test_a_change_that_proxmox_ve_applies_late_stays_with_a_doubt(site):
    site.applies = False
    with pytest.raises(Unwatched, match="has not applied it on a yet"):
        await site.change(timing=Timing(pause=5))
    assert ["systemctl status pvestatd" in step.what for step in site.said.steps if step.failed] == [True]


@pytest.mark.parametrize(
    ("error", "said"),
    [
        pytest.param(Refused("invalid"), [], id="refused"),
        pytest.param(Unreachable("no reply"), ["no change was written yet"], id="it may still write"),
    ],
)
@simulated
async def test_a_failed_write_ends_the_trial_at_once(site, error, said):
    async def fail(*_, **__):
        raise error

    site.pvesh = fail
    with pytest.raises(type(error)):
        await site.change()
    assert [step.what.partition(";")[0] for step in site.said.steps[1:]] == said
    assert site.trials[1:] == [EndTrial(waits=False)]


@pytest.mark.parametrize(
    ("text", "tried"),
    [
        pytest.param(f"{CONFIGURATION}wwid: 3600b\n\talias web\n\n", [["3600b", "web"]], id="a new LUN with an alias"),
        pytest.param(f"{CONFIGURATION}wwid: 3600b\n\tnodes b\n\n", [], id="a LUN of another node"),
        pytest.param(f"wwid: {WWID}\n\talias db\n\tno-path-retry 4\n\n", [[WWID, "4"]], id="a new value"),
        pytest.param(f"wwid: {WWID}\n\n", [], id="a removed value"),
    ],
)
@simulated
async def test_a_trial_has_only_the_values_that_are_new_on_its_node(site, text, tried):
    await site.change(plan=await config_files.plan(site.store, lambda _: text), timing=Timing(watched=1))
    assert [re.findall('"(.*)"', trial.text) for trial in site.trials[:1]] == tried


@pytest.mark.parametrize(
    ("keyword", "node", "wwid", "is_renamed"),
    [
        pytest.param("user_friendly_names", "a", "3600b", True, id="the end of friendly names"),
        pytest.param("user_friendly_names", "b", "3600b", False, id="on another node"),
        pytest.param("user_friendly_names", "a", WWID, False, id="the alias lasts"),
        pytest.param("detect_prio", "a", "3600b", False, id="another setting"),
    ],
)
@simulated
async def test_a_trial_expects_only_the_renames_that_it_causes(site, keyword, node, wwid, is_renamed):
    plan = await config_files.plan_overrides(site.store, f"overrides {{\n\t{keyword} no\n}}\n")
    await site.change(plan=plan, renames=[Rename(node, wwid, "old", wwid)], timing=Timing(watched=1))
    assert site.trials[0].renames == ({wwid: wwid} if is_renamed else {})


@pytest.mark.parametrize(("changed", "comment"), [("overrides", "# Muller\n"), ("entry", "# Müller\n")])
@simulated
async def test_an_undo_writes_overrides_in_ascii_and_only_if_they_changed(site, changed, comment):
    await site.store.swap("multipath-overrides.conf", "# Müller\n".encode(), None)
    of_entry = await config_files.plan(
        site.store, lambda text: configuration.set_wwid(text, WWID, {"no-path-retry": "4"})
    )
    with pytest.raises(Stopped, match="was undone"):
        await site.change({1: "path fails"}, of_entry if changed == "entry" else None)
    assert (await config_files.read(site.store)).overrides == comment
    assert len(site.pvesh.calls) == 2


async def test_a_report_from_before_a_change_counts_once_multipathd_has_the_new_values(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def states() -> set[str]:
        found = await drift.look(cluster.store, lambda n: drift.effective(cluster.hosts[n].multipathd), briefly=True)
        return {node.state for node in found.nodes}

    for service in cluster.services.values():
        service.is_active = False
    later = time.time() + 20
    monkeypatch.setattr(time, "time", lambda: later)
    plan = await config_files.plan_overrides(cluster.store, FORMER)
    async with recorded(cluster.store, plan.before.files, plan.after.files):
        await cluster.store.swap("multipath-overrides.conf", plan.after.overrides_content, None)
    assert await states() == {"pending"}
    for service in cluster.services.values():
        service.is_active = True
    await until(states, lambda found: found == {"applied"})
    assert {node.state for node in (await drift.look(cluster.store)).nodes} == {"pending"}
