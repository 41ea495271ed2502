"""What a demo has at its start: names, a simulated past, and LUNs that no host has seen."""

import asyncio
import time

import pytest

from pathfleet.cli.terminal import render
from pathfleet.core.maps.listing import MapRow
from pathfleet.features.load.agent.port_recorder import IoRecorder
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.fabric import Fabric
from pathfleet.lab.site import story
from tests.cli.api import AsyncClient
from tests.lab.demos import furnished
from tests.truth import timelapse
from tests.truth.admin import Admin, without_threads


def visit(demo, directory, steps):
    async def run():
        async with demo.running():
            await asyncio.sleep(15)
            await steps(Admin(demo, directory))

    with without_threads():
        timelapse.run(run())


def test_the_night_is_over_and_within_the_last_day_at_any_time():
    fabric = Fabric(san_file.find("demo"))
    for now in range(1_800_000_000, 1_800_086_400, 599):
        first, *_, last = story.last_night(fabric, now)
        assert now - 20 * 3600 < first.start < last.end < now - 1800


@pytest.mark.system
def test_the_samples_cover_a_day_with_the_incidents(tmp_path, monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 1_800_000_000)
    furnished(tmp_path)
    for host, worst in (("pve1", "degraded"), ("pve3", "down")):
        recorder = IoRecorder(tmp_path / host, time.time)
        day, hour = recorder.history("day"), recorder.history("hour")
        assert day.simulated
        assert all(all(port.states) for port in (*day.ports, *hour.ports))
        assert [{*port.states} for port in day.ports if port.side == "initiator"] == [{"up", "degraded", worst}] * 2


@pytest.mark.system
def test_every_node_has_the_past_once_and_it_leaves_the_present_alone(tmp_path, monkeypatch):
    async def steps(admin):
        await admin.restarts("pve2")
        await asyncio.sleep(90)
        for host in admin.demo.san.nodes:
            past = await admin.reads("history --outages --since 23h --until 20min", on=host)
            assert [(outage["simulated"], outage["told"]) for outage in past["outages"]] == [(True, "sent")] * 3
            assert past["gaps"] == past["only-causes"] == past["delivery-gaps"] == []
            lines = (await admin.types("history --until 20min --each", on=host)).out.splitlines()
            assert len(lines) == len({*lines})
            assert all("(simulated)" in line for line in lines)
        assert "no path: 2 LUNs on pve3" in (await admin.types("history -v --guest wiki")).out
        for outage in past["outages"]:
            assert (await admin.types(f"impact {outage['id'].removeprefix('unsteady:')}", code=None)).code <= 2
        await admin.types("impact fabric:A", code=1)
        assert "no alerts" in (await admin.types("alerts list")).out
        assert (await admin.reads("status"))["problems"] == []
        for name in ("archive-01", admin.wwid("backup2"), "EXAMPLE#9"):
            assert admin.wwid("backup2") in (await admin.types(f"status {name}")).out
            assert "archive-01" in (await admin.types(f"history --lun {name}")).out
            assert admin.wwid("backup2") in (await admin.types(f"maps {name}")).out
            row = await AsyncClient(tmp_path / "pve1.api").get(("nodes", "pve2", "disks", "multipath", name), MapRow)
            assert row.name == "archive-01"
        await admin.types(f"name set {admin.wwid('vm3')} scratch")
        await admin.types("name set array:0x204479a8f1459dc0 array1")
        monkeypatch.setattr(render, "terminal_width", lambda **_: 100)
        assert "outage" not in (await admin.types("status")).out

    furnished(tmp_path)
    visit(furnished(tmp_path), tmp_path, steps)


@pytest.mark.system
@pytest.mark.parametrize(("mode", "maps"), [("strict", 1), ("yes", 2)])
def test_an_unseen_lun_appears_only_after_a_rescan(tmp_path, mode, maps):
    text = f"""
        name = "unseen"
        faults = [{{ fault = "unmap", component = "new" }}]
        defaults = {{ find_multipaths = "{mode}" }}
        switches = [{{ name = "a", fabric = "a" }}, {{ name = "b", fabric = "b" }}]
        arrays = [{{ name = "box", controllers = 2, ports = 2 }}]
        hosts = [{{ name = "pve1" }}]
        luns = [{{ name = "old", size = "1G" }}, {{ name = "new", size = "1G", listed = false }}]
    """

    async def steps(admin):
        kernel = admin.demo.san.node("pve1").kernel
        assert (len(kernel.paths), len(kernel.maps), await admin.verdict()) == (4, 1, "OK")
        await admin.repairs("new", "unmap", wait=0)
        with admin.hurrying():
            await admin.types("storage rescan")
        await asyncio.sleep(15)
        assert (len(kernel.paths), len(kernel.maps)) == (8, maps)

    visit(Demo.prepared(san_file.load(text), tmp_path), tmp_path, steps)
