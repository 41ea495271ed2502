"""Paths that go 4, 8, 4, as in a volume move of ONTAP or a migration to other ports, and losses that look alike."""

import asyncio
import json
from random import Random

import msgspec
import pytest

from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.fabric import Access
from pathfleet.lab.use import plugin
from tests.truth.deadlines.cases import Scene, simulate
from tests.truth.deadlines.fleet import Fleet
from tests.truth.routine.chapter import Judge

ARRAYS = {"fc": {}, "iscsi": {"transport": "iscsi"}, "nvme": {"transport": "nvme-tcp", "native": True}}
OLD, NEW = ["box-ct0", "box-ct1"], ["box-ct2", "box-ct3"]
REPLACED = "Newer paths have replaced these."


class Site:
    """Two hosts with a LUN in use. Each of the four controllers gives it two paths."""

    def __init__(self, fleet):
        self.fleet = fleet
        self.lun = fleet.san.fabric.lun("data")

    def present_at(self, controllers):
        self.fleet.san.fabric.hide_at("data", {*OLD, *NEW}.difference(controllers))
        for node in self.fleet.san.nodes.values():
            plugin.present(node, self.lun)

    def delete_disks(self, controllers, count=None):
        for node in self.fleet.san.nodes.values():
            disks = node.kernel.by_wwid.get(self.lun.wwid, ())
            node.kernel.delete([disk for disk in disks if disk.nexus.controller in controllers][:count])

    async def problems(self, after=60):
        await asyncio.sleep(after)
        status = json.loads(await self.fleet.get("pve1", "cluster/multipath/status?problems=1"))["data"]
        return [problem for problem in status["problems"] if problem["severity"] in ("warning", "error")]

    async def assert_calm(self):
        judge = Judge(self.fleet)
        await judge.until_calm()
        assert not judge.outcome.violations


def play(story, transport, first, then):
    """Run a story at a site whose LUN was `first` presented at some controllers, and `then` at more."""
    content = {
        "name": "moving",
        "defaults": {"no_path_retry": 12, "dev_loss_tmo": 20},
        "switches": [{"name": "switch-a", "fabric": "a"}, {"name": "switch-b", "fabric": "b"}],
        "arrays": [{"name": "box", "controllers": 4} | ARRAYS[transport]],
        "hosts": [{"name": "pve1"}, {"name": "pve2"}],
        "luns": [{"name": "data", "size": "10G", "array": "box", "in-use": True}],
    }

    async def run(directory):
        site = Site(Fleet.prepared(san_file.expand(msgspec.convert(content, san_file.TopologyFile)), directory))
        site.present_at(first)
        site.delete_disks(site.lun.hidden_at)
        async with site.fleet.running():
            await Scene(site.fleet, Random(0)).start()
            await asyncio.sleep(120)
            site.present_at(then)
            site.fleet.san.fabric.set_access("data", then[-1], Access.OPTIMIZED)
            assert not await site.problems(after=40)
            await story(site)

    simulate(run, "while paths move")


@pytest.mark.long_table
@pytest.mark.parametrize("transport", ["fc", "iscsi"])
def test_a_volume_move_leaves_nothing_to_clear_and_the_next_loss_warns(transport):
    async def story(site):
        await site.fleet.restart("pve1", after=0)
        await asyncio.sleep(20)
        site.present_at(NEW)
        for problem in await site.problems(after=20):
            assert problem["remedy"].startswith(REPLACED)
        site.delete_disks(OLD)
        await site.assert_calm()
        site.fleet.inflict("logout", NEW[:1])
        assert await site.problems(after=20)

    play(story, transport, OLD, OLD + NEW)


def test_a_logout_from_the_old_ports_leaves_nothing_to_clear():
    async def story(site):
        site.fleet.inflict("manual", OLD)
        site.fleet.inflict("logout", OLD)
        await site.assert_calm()

    play(story, "iscsi", OLD, OLD + NEW)


@pytest.mark.long_table
@pytest.mark.parametrize("transport", ["fc", "iscsi"])
def test_old_ports_that_vanish_warn_until_the_first_step_of_the_remedy(transport):
    async def story(site):
        site.fleet.inflict("break", OLD)
        assert await site.problems(after=40)
        if transport != "fc":
            site.fleet.inflict("manual", OLD)
            site.fleet.inflict("logout", OLD)
        first, *_ = await site.problems(after=40)
        assert first["remedy"].startswith(REPLACED)
        await site.fleet.admin.types(first["remedy"].split("`")[1].removeprefix("pathfleet ") + " --yes")
        assert not await site.problems(after=30)

    play(story, transport, OLD, OLD + NEW)


@pytest.mark.long
def test_the_removal_of_the_newer_paths_warns_and_names_the_command_that_ends_that():
    async def story(site):
        site.present_at(OLD)
        site.delete_disks(NEW)
        first, *_ = await site.problems(after=40)
        assert "`pathfleet baseline accept WWID`" in first["remedy"]
        for host in site.fleet.hosts:
            await site.fleet.admin.types(f"baseline accept {site.lun.wwid} --node {host} --yes")
        assert not await site.problems(after=30)

    play(story, "fc", OLD, OLD + NEW)


@pytest.mark.long_table
@pytest.mark.parametrize(
    ("first", "loss"),
    [
        pytest.param(OLD[:1], lambda site: site.fleet.inflict("break", OLD[1:]), id="the added controller fails"),
        pytest.param(OLD[:1], lambda site: site.fleet.inflict("break", OLD[:1]), id="the first controller fails"),
        pytest.param(OLD[:1], lambda site: site.delete_disks(OLD[:1]), id="one controller is left"),
        pytest.param(OLD[:1], lambda site: site.delete_disks(OLD[:1], 1), id="an old disk is deleted"),
        pytest.param(OLD, lambda site: site.delete_disks(OLD, 1), id="a disk is deleted, and none was added"),
    ],
)
def test_a_loss_after_paths_were_added_for_redundancy_stays_a_warning(first, loss):
    async def story(site):
        loss(site)
        problems = await site.problems(after=60)
        assert problems
        assert not any(REPLACED in problem["remedy"] for problem in problems)

    play(story, "fc", first, OLD)


@pytest.mark.long
def test_a_namespace_that_the_first_of_two_controllers_drops_stays_a_warning():
    async def story(site):
        site.present_at(OLD[1:])
        assert await site.problems(after=90)

    play(story, "nvme", OLD[:1], OLD)


@pytest.mark.long
def test_failed_ports_that_return_without_their_disks_stay_a_warning():
    async def story(site):
        site.fleet.inflict("break", OLD)
        await asyncio.sleep(60)
        site.fleet.san.fabric.hide_at("data", OLD)
        site.fleet.repair("break", OLD)
        assert await site.problems(after=150)

    play(story, "fc", OLD, OLD + NEW)
