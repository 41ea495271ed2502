"""`maintenance start --ha` and `end`, with real agents and the stand-in of the HA manager, in simulated time."""

import asyncio
import json
import shlex
import tempfile
from pathlib import Path

import pytest

from pathfleet.cluster.platform.ha import with_reminder
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.lab.storage.lvm import Groups, Tools, guest_name
from pathfleet.store import change_file
from pathfleet.store.common.guest_files import read_below
from pathfleet.system.process import program
from tests.cluster.windows import end_window
from tests.fakes import MemoryStore
from tests.proxmox import ha
from tests.truth import timelapse
from tests.truth.shell import Shell
from tests.truth.site import PAGE, topology
from tests.truth.stepped import stepped

START = "start pve3 --ha --for 1h --reason kernel --yes"
CLAIM = "priv/pathfleet-ha.json"
BY_HAND = "`ha-manager crm-command node-maintenance disable pve3`"


class Site:
    """Three nodes with one VM each. HA manages those of pve2 and pve3."""

    def __init__(self, cluster, store, directory):
        self.cluster, self.store, self.directory, self.groups = cluster, store, directory, Groups()
        self.shell, self.master = Shell(cluster, directory), ha.Master(store, directory, self.groups)
        self.has_master, self.on_request, self.error = True, lambda _: None, ""
        cluster.users = lambda node, luns: Tools(self.groups, cluster.san.nodes[node].kernel).users(luns)

    async def fill(self):
        await self.writes("storage.cfg", self.groups.add_storages(self.cluster.san.topology))
        await self.writes("ha/resources.cfg", "vm: 102\n\nvm: 103\n")
        for number, node in enumerate(self.cluster.san.nodes, 101):
            self.configures(node, number, f"name: {guest_name(number)}\nscsi0: vm1:vm-{number}-disk-0\n")

    def configures(self, node, number, text):
        file = self.directory / f"nodes/{node}/qemu-server/{number}.conf"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    async def writes(self, name, text):
        await change_file(self.store, name, lambda _: text.encode())

    async def rounds(self):
        while True:
            if self.has_master:
                await self.master.cycle({name: node.powered for name, node in self.cluster.san.nodes.items()})
            await self.shell.tick()
            await asyncio.sleep(10)

    async def ha_manager(self, _, *arguments, **__):
        if self.error:
            return program.Ended(255, "", self.error)
        self.on_request("before")
        await asyncio.sleep(0.1)
        await ha.queue(self.store, *arguments)
        self.on_request("after")
        await asyncio.sleep(0.1)
        return program.Ended(0, "", "")

    async def runs(self, line, code=0, *texts):
        found, output = await self.shell.types("maintenance", *shlex.split(line))
        assert (found, [text for text in texts if text not in " ".join(output.split())]) == (code, []), output
        return output

    async def changes(self, change, *names):
        for name in names:
            change(self.cluster.san, "break", name)
        await asyncio.sleep(45)

    async def settled(self):
        """Return the state of pve3 and the node of its VM, when HA has had time for all requests."""
        await asyncio.sleep(40)
        return self.master.status["node_status"]["pve3"], self.master.status["service_status"]["vm:103"]["node"]


HOME, AWAY = ("online", "pve3"), ("maintenance", "pve1")


def with_ha(test):
    async def work(directory, patch):
        class Shared(MemoryStore):
            def __init__(self, *arguments):
                super().__init__(*arguments)
                self.is_proxmox = True

            async def guests_revision(self):
                return None

            async def guest_files(self):
                return read_below(directory)

        patch.setattr("tests.truth.shell.MemoryStore", Shared)
        ha.install(directory / "bin", "")
        patch.setenv("PATH", str(directory / "bin"))
        async with stepped(topology(), directory) as cluster, MemoryStore("pve1", cluster.store.memory) as store:
            site = Site(cluster, store, directory)
            patch.setattr(program, "ended", site.ha_manager)  # a process would not follow the simulated time
            await site.fill()
            async with site.shell.running(), asyncio.TaskGroup() as tasks:
                rounds = tasks.create_task(site.rounds())
                await asyncio.sleep(41)
                await test(site)
                rounds.cancel()

    def timed(monkeypatch):
        with tempfile.TemporaryDirectory() as directory:
            timelapse.run(work(Path(directory), monkeypatch))

    return pytest.mark.system(timed)


@with_ha
async def test_the_manual_keeps_guests_away_until_the_paths_are_back(site):
    lines = PAGE.partition("### A reboot with the HA")[2].split("```")[1].splitlines()[1:]
    start, _, end = (line.removeprefix("pathfleet maintenance ") for line in lines)
    await site.runs(f"{start} --dry-run", 0, "HA will move VM 103 (wiki).")
    assert await site.settled() == HOME
    await site.runs(start, 0, "HA runs no guest there")
    await site.runs(START, 69, "in maintenance already", "`--reason 'new kernel'`")
    await site.changes(inflict, "pve3", "pve3-hba0")
    await site.changes(relieve, "pve3")
    await site.runs(f"{end} --timeout 0", 2)
    assert await site.settled() == AWAY
    await site.changes(relieve, "pve3-hba0")
    await site.runs(end, 0, "mode of pve3 is off")
    assert (await site.settled(), await site.store.read(CLAIM)) == (HOME, None)


@with_ha
async def test_each_node_that_ha_may_choose_needs_paths(site):
    await site.changes(inflict, "pve2-hba0", "pve2-hba1")
    await site.runs(f"{START} --force", 2, "not started: VM 103 (wiki): HA may choose pve2 (no working path)")
    rule = "node-affinity: san\n\tnodes {}\n\tresources vm:103\n\tstrict 1\n"
    await site.writes("ha/rules.cfg", rule.format("pve3"))
    await site.runs(START, 2, "allow no other node")
    assert (await site.settled(), site.cluster.live.fabric.windows) == (HOME, ())
    await site.writes("ha/rules.cfg", rule.format("pve1,pve3"))
    site.configures("pve3", 200, "name: diskless\n")
    await site.writes("ha/resources.cfg", "vm: 103\n\nvm: 200\n")
    await site.settled()
    await site.runs(START, 2, "not started: pve2 cannot use LUNs vm1 and vm2")
    await site.runs(f"{START} --force", 0, "HA will move VM 103 (wiki) and VM 200 (diskless).")


@with_ha
async def test_nothing_starts_without_evidence(site):
    await site.runs(START.replace("pve3", "pve2 pve3"), 69, "needs one node")
    await site.runs(START.replace("pve3", "fabric:A"), 69, "needs one node")
    site.cluster.san.nodes["pve2"].agent_runs = False
    await asyncio.sleep(200)
    await site.runs(f"{START} --force", 3, "HA may choose pve2 (no current report)")
    site.has_master = False
    await asyncio.sleep(70)
    await site.runs(START, 3, "no active master")
    await site.writes("ha/resources.cfg", "")
    await site.runs(START, 69, "leave out `--ha`")
    assert site.cluster.live.fabric.windows == ()


@with_ha
async def test_other_guests_are_named(site):
    site.master.move("101", "pve3")
    await site.settled()
    await site.runs(f"{START} --no-guests --force", 2, "not started: HA does not move VM 101 (web)")
    await site.runs(START, 2, "not started: HA does not move VM 101 (web)")
    output = await site.runs(f"{START} --force -o json")
    found = json.loads(output[output.index("{") :])
    assert (found["moved"], found["guests"]) == (["VM 103 (wiki)"], ["VM 101 (web) still runs on pve3"])


@with_ha
async def test_a_mode_that_an_admin_requested_stays_on(site):
    await ha.queue(site.store, "crm-command", "node-maintenance", "enable", "pve3")
    await site.runs(START.replace("pve3", "pve2"), 2, "pve3 is in HA's maintenance mode")
    await site.runs(START, 0, "was on already")
    await site.runs("end --no-outage", 0, BY_HAND)
    assert await site.settled() == AWAY


@with_ha
async def test_status_shows_the_mode_and_judges_as_without_it(site):
    verdict = await site.shell.types("status", "--one-line")

    async def shown():
        await site.settled()
        texts = [(await site.shell.types(*line.split()))[1] for line in ("status", "node pve3", "node pve2")]
        nodes = json.loads((await site.shell.types("status", "-o", "json"))[1])["nodes"]
        assert await site.shell.types("status", "--one-line") == verdict
        return ["HA's maintenance mode" in text for text in texts], [node["ha-maintenance"] for node in nodes]

    await ha.queue(site.store, "crm-command", "node-maintenance", "enable", "pve3")
    assert await shown() == ([True, True, False], [False, False, True])
    await site.changes(inflict, "pve3-hba0")
    assert "on pve3" in (await site.shell.types("status", "--one-line"))[1]
    await site.changes(relieve, "pve3-hba0")
    await ha.queue(site.store, "crm-command", "node-maintenance", "disable", "pve3")
    assert await shown() == ([False] * 3, [False] * 3)


@with_ha
async def test_a_request_in_the_hands_of_the_master_keeps_a_second_node_out(site):
    site.has_master = False
    await site.runs(f"{START} --timeout 0", 3, "has not confirmed", "`pathfleet maintenance end 1 --no-outage`")
    await site.writes(ha.QUEUE, "")
    await site.runs(START.replace("pve3", "pve2"), 2, "window 1 for pve3 was started with `--ha`")


@with_ha
async def test_an_interrupted_command_can_be_continued_or_canceled(site):
    async def interrupted(line, moment):
        site.on_request = lambda now: now == moment and site.shell.interrupt()
        await site.runs(line, 130, "may be done: requested", *["HA goes on"] * (line == START))
        site.on_request = lambda _: None

    for moment in ("before", "after"):
        await interrupted(START, moment)
        await site.runs("end --steady 0 --no-outage")
        assert await site.settled() == HOME
        await interrupted(START, moment)
        await site.runs(START)
        assert await site.settled() == AWAY
        await interrupted("end pve3 --no-outage", moment)
        await site.runs("end pve3 --no-outage")
        assert await site.settled() == HOME


@with_ha
async def test_a_window_that_ended_elsewhere_leaves_the_mode_to_root(site):
    await site.runs(START)
    ended = await end_window(site.store, site.cluster.live, steady_seconds=0, no_outage=True)
    site.store.is_proxmox = True
    assert "`pathfleet maintenance end 1 --no-outage` as root" in (await with_reminder(site.store, ended)).warnings[0]
    await site.runs("list", 0, "still in HA's maintenance mode", "`pathfleet maintenance end 1 --no-outage`")
    await site.runs("wait 1")
    await site.changes(inflict, "pve3-hba0")
    await site.runs("end 1 --timeout 0 --no-outage", 2)
    assert await site.settled() == AWAY
    await site.changes(relieve, "pve3-hba0")
    await site.runs("end 1 --no-outage")
    assert await site.settled() == HOME


@with_ha
async def test_a_forced_end_and_a_later_window_leave_the_mode_on(site):
    await site.runs(START)
    await site.runs("end --force", 0, BY_HAND)
    await site.runs(START, 0, "was on already")
    await site.runs("end 1 --no-outage", 0, BY_HAND)
    await site.runs("end 2 --no-outage", 0, BY_HAND)
    assert await site.settled() == AWAY


@with_ha
async def test_guests_do_not_return_to_a_node_that_had_no_paths_at_the_start(site):
    await site.changes(inflict, "pve3-hba0", "pve3-hba1")
    await site.runs(f"{START} --force")
    await site.runs("end --timeout 60s --no-outage", 2)
    assert await site.settled() == AWAY


@with_ha
async def test_a_request_that_failed_or_was_dropped_claims_nothing(site):
    site.error = "cfs-lock 'domain-ha' error: got lock request timeout\n"
    await site.runs(START, 3, "got lock request timeout", "To cancel")
    assert await site.store.read(CLAIM) is None
    site.error, site.on_request = "", lambda _: site.master.status.update(disarm={"mode": "freeze"})
    await site.runs(START, 2, "HA dropped the request")
    assert await site.store.read(CLAIM) is None


@with_ha
async def test_what_ha_does_not_finish_is_no_success(site):
    site.configures("pve3", 103, "name: wiki\nlock: backup\n")
    await site.runs(f"{START} --timeout 60s", 2, "not ready: HA has not moved VM 103 (wiki)")
    guest = site.master.status["service_status"]["vm:103"]
    asyncio.get_running_loop().call_later(15, guest.update, {"state": "error"})
    await site.runs(START, 2, "HA has VM 103 (wiki) in the state error")
    site.has_master = False
    await site.runs("end --no-outage", 3, "may still be on", "`pathfleet maintenance end 1 --no-outage`")
    site.has_master = True
    await site.runs("end 1 --no-outage", 0, "is off")


@with_ha
async def test_a_start_tells_that_it_waits_for_another_command(site):
    async with site.store.lock(CLAIM):
        started = asyncio.create_task(site.runs(START, 0, "waiting: another command"))
        assert await site.settled() == HOME
    await started


@with_ha
async def test_a_status_that_is_being_replaced_is_read_again(site):
    site.has_master, status = False, await site.store.read(ha.STATUS)
    await site.store.swap(ha.STATUS, None, status.revision)
    checked = asyncio.create_task(site.runs(f"{START} --dry-run"))
    await asyncio.sleep(0.05)
    await site.store.swap(ha.STATUS, status.content, None)
    assert "HA will move" in await checked


@with_ha
async def test_guests_return_only_to_luns_that_work(site):
    await site.runs(START)
    inflict(site.cluster.san, "suspend", "vm1", "pve3")
    await asyncio.sleep(90)
    await site.runs("end --no-outage", 2, "pve3 is not ready: LUN vm1")
    assert await site.settled() == AWAY
    relieve(site.cluster.san, "suspend", "vm1", "pve3")
    await site.settled()
    # the node is ready now, but not for a guest that has got a disk from elsewhere
    (config,) = site.directory.glob("nodes/*/qemu-server/103.conf")
    before = config.read_text()
    config.write_text(f"{before}scsi9: /dev/disk/by-id/dm-uuid-mpath-3600a098038303634722b4d59646c4436\n")
    await site.runs("end --no-outage", 3, "VM 103 (wiki): HA may choose pve3", "mode stays on")
    assert await site.settled() == AWAY
    config.write_text(before)
    await site.runs("end 1 --no-outage", 0, "is off")
    assert await site.settled() == HOME


@with_ha
async def test_a_silent_node_that_ha_may_not_choose_matters_only_for_the_quorum(site):
    await site.writes("ha/rules.cfg", "node-affinity: san\n\tnodes pve1,pve3\n\tresources vm:103\n\tstrict 1\n")
    site.cluster.san.nodes["pve2"].agent_runs = False
    await asyncio.sleep(200)
    await site.runs(START.replace("--ha", ""), 2, "keep the quorum")
    await site.runs(START, 0, "no report from pve2")
    await site.changes(inflict, "pve2")
    await site.runs(START, 3, "keep the quorum")


@with_ha
async def test_an_untraced_disk_needs_no_repair(site):
    site.configures(
        "pve3", 103, "name: wiki\nscsi0: vm1:vm-103-disk-0\nscsi1: vm2:vm-103-disk-0\nscsi2: /dev/mapper/old\n"
    )
    assert "repair" not in await site.runs(START, 3, "`pathfleet status GUEST` names the disk")
