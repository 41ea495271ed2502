"""`top` and `status` name the causes of a slow guest in the demo."""

import json

import pytest
from msgspec.structs import replace

from pathfleet.api.client.forward import Peers
from pathfleet.core.report import users
from pathfleet.errors import CannotTell
from pathfleet.features.load.api import operations
from pathfleet.lab.fabric.faults import inflict
from tests.cli.commands import run_beside
from tests.lab.demos import furnished
from tests.patience import until

pytestmark = pytest.mark.system


@pytest.fixture(autouse=True)
def _quick_samples(monkeypatch):
    monkeypatch.setattr("pathfleet.agent.report.loop.FIRST_SAMPLES_SECONDS", ())
    monkeypatch.setattr("pathfleet.agent.report.loop.INTERVAL", 0.5)


@pytest.mark.parametrize(
    ("fault", "text"),
    [
        (("lag", "array1-ct0"), "at controller 1 of array flash-01: LUN vm-prod answers"),
        (("full", "vm1"), "I/O to LUN vm-prod has recently failed on pve2"),
        (("suspend", "vm1", "pve2"), "I/O to LUN vm-prod is stalled on pve2"),
    ],
)
async def test_other_causes(tmp_path, fault, text):
    demo = furnished(tmp_path)
    inflict(demo.san, *fault)

    async def printed():
        return (await run_beside("--config", str(demo.settings_file("pve3")), "top", "102")).out

    async with demo.running():
        await until(printed, lambda out: text in out)


async def test_a_neighbor_on_another_node_is_named_until_that_node_is_silent(tmp_path, monkeypatch):
    demo = furnished(tmp_path)
    inflict(demo.san, "noisy", "vm1", "pve1")

    async def command(*words):
        return await run_beside("--config", str(demo.settings_file("pve3")), *words)

    async def is_named():
        return "Most of the load comes from VM 101 (web) on pve1" in (await command("top", "mail")).out

    async with demo.running():
        await until(is_named)
        assert "VM 101 (web) on pve1" in (await command("status", "102")).out
        guests = await command("top", "--guests")
        assert (guests.code, guests.out.splitlines()[1].startswith("VM 101 (web): slow")) == (1, True)
        assert (await command("top", "--luns")).out.splitlines()[1].startswith("vm-prod")
        assert {line.split()[0] for line in (await command("top", "102", "--paths")).out.splitlines()[1:]} == {"pve2"}
        assert "\nflash-01 " in (await command("top")).out
        of_storage = await command("top", "vm-prod", "-o", "json")
        assert (of_storage.code, json.loads(of_storage.out)["diagnoses"][0]["verdict"]) == (1, "host-queue")
        assert "no running guest, LUN or storage has this name" in (await command("top", "nosuch")).err

        async def of_failing_node(call, node, *arguments, forwarded=operations.forwarded, **options):
            if node == "pve1":
                raise CannotTell("it measures nothing")
            return await forwarded(call, node, *arguments, **options)

        monkeypatch.setattr(operations, "forwarded", of_failing_node)
        assert "The load on pve1 is unknown." in (await command("top", "102")).out
        of_its_guest = await command("top", "101")
        assert of_its_guest.code == 3
        assert "Cannot tell whether storage is slow: it measures nothing" in of_its_guest.out


async def test_a_guest_without_room_in_the_report_is_still_measured(tmp_path, monkeypatch):
    def without_room(report, *, encode=users.encode_report, **options):
        others = tuple(user for user in report.users if user.kind != users.GUEST)
        value = json.loads(encode(replace(report, users=others), **options))
        return json.dumps(value | {"cut": len(report.users) - len(others)}).encode()

    monkeypatch.setattr(users, "encode_report", without_room)
    monkeypatch.setattr("pathfleet.core.use.guests.located.Whereabouts._configurations", {})  # as with libvirt
    demo = furnished(tmp_path)
    inflict(demo.san, "noisy", "vm1", "pve1")

    async def command(*words):
        return await run_beside("--config", str(demo.settings_file("pve3")), *words)

    async with demo.running():
        await until(lambda: command("top", "mail"), lambda ran: "from VM 101 (web) on pve1" in ran.out)
        assert "no running guest, LUN or storage has this name" in (await command("top", "nosuch")).err


async def test_nodes_send_only_the_luns_and_paths_that_are_asked_for(tmp_path, monkeypatch):
    demo = furnished(tmp_path)
    sent = []

    async def noted(*arguments, ask=Peers.ask, **options):
        reply = await ask(*arguments, **options)
        if "filters" in options:  # the agents also ask by themselves
            sent.extend(getattr(reply, "luns", ()))
        return reply

    async def top(*words):
        sent.clear()
        return (await run_beside("--config", str(demo.settings_file("pve3")), "top", *words)).out

    monkeypatch.setattr(Peers, "ask", noted)
    async with demo.running():
        await until(lambda: top("102"), lambda out: "Storage is as fast as usual" in out)
        await top("102")  # the first samples can have come between two requests
        of_guest = {lun.wwid for lun in sent}
        assert "vm-prod" in await top("102", "--paths")
        assert {lun.wwid for lun in sent} == of_guest
        stalls = await top("--stalls")
        assert {lun.paths for lun in sent} == {()}
        of_controller = await top("flash-01", "--stalls")
    assert "vm-prod" in stalls
    assert "vm-prod" in of_controller
