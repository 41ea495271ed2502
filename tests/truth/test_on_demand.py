"""A LUN on demand is expected only while something uses it."""

import asyncio
import json
import time

import pytest

from pathfleet.core.fabric.answers.components import FabricDocument
from pathfleet.core.report import notes
from pathfleet.core.report.users import GUEST, User, Users
from pathfleet.lab.fabric.faults import inflict
from tests.cli.api import AsyncClient
from tests.truth.admin import ISCSI, NVME, rehearse, site
from tests.truth.site import in_lab
from tests.truth.storages import SECOND, missing, write


def on_san(*arrays):
    def decorate(work):
        @pytest.mark.parametrize("array", arrays, ids=lambda text: text.split('"')[1])
        def test(array):
            rehearse(site(array, hosts=2) + SECOND.format(array), work)

        return test

    return decorate


@pytest.mark.long_table
@on_san(ISCSI, NVME)
async def test_a_declaration_ends_the_error_of_an_unused_lun_until_it_is_undone(admin):
    await admin.breaks("spare", "detach", "pve2", wait=5)
    lacking, remedy = await missing(admin)
    assert (lacking, "`pathfleet fabric on-demand cluster`" in remedy) == ({"spare"}, True)
    assert (await admin.types("fabric on-demand cluster")).out == "LUNs on demand: cluster\n"
    await asyncio.sleep(12)
    assert await missing(admin) == (set(), "")
    assert admin.wwid("spare") not in json.loads((admin.directory / "pve2/baseline.json").read_text())

    await admin.repairs("spare", "detach", "pve2", wait=5)
    await admin.breaks("pve2", wait=1)
    inflict(admin.demo.san, "detach", "spare", "pve2")
    inflict(admin.demo.san, "logout", "array2")  # with the sessions or controllers of `other`
    await admin.repairs("pve2", wait=12)
    assert await missing(admin) == (set(), "")

    await admin.types("fabric on-demand cluster --undo")
    await admin.repairs("spare", "detach", "pve2", wait=5)
    await admin.breaks("spare", "detach", "pve2", wait=5)
    assert (await missing(admin))[0] == {"spare"}


@pytest.mark.long_table
@on_san(ISCSI, NVME)
async def test_a_declaration_covers_only_its_array_and_no_lun_that_a_file_expects(admin):
    await write(admin, "multipath.cfg", f"wwid: {admin.wwid('vm1')}\n\tnodes pve1,pve2\n")
    found = await AsyncClient(admin.directory / "pve1.api").get(("cluster", "multipath", "fabric"), FabricDocument)
    (first,) = {each.array for each in found.array_ports if "array1" in each.name or "array1" in each.array}
    await admin.types(f"fabric on-demand {first}")
    for lun in ("spare", "other", "vm1"):
        await admin.breaks(lun, "detach", "pve2", wait=0)
    await asyncio.sleep(12)
    assert (await missing(admin))[0] == {"other", "vm1"}

    await admin.types(f"store backup {admin.directory}/saved")
    await admin.types(f"fabric on-demand {first} --undo")
    assert "no change" in (await admin.types(f"fabric on-demand {first} --undo", code=None)).err
    assert "neither" in (await admin.types("fabric on-demand fabric:A", code=None)).err
    await admin.types(f"store restore {admin.directory}/saved --yes")
    assert (await admin.reads("fabric list"))["on-demand"] == [first]


@pytest.mark.long_table
@pytest.mark.parametrize("reboots", [False, True])
def test_the_end_of_a_window_does_not_overlook_connections_without_luns(reboots):
    async def work(admin):
        await admin.types("fabric on-demand cluster")
        await admin.types("maintenance start pve2 --for 1h --reason kernel --force --yes")
        await admin.breaks("other", "detach", "pve2", wait=40)
        for part in ["pve2"] * reboots + ["pve2-hba2", "pve2-hba3"]:
            await admin.breaks(part, wait=20)
        end = "maintenance end pve2 --steady 0 --timeout 0 --no-outage"
        if reboots:
            await admin.repairs("pve2", wait=45)
            assert "pve2 lacks the connection" in (await admin.types(end, code=2)).out
            await admin.breaks("array2", "logout", wait=0)
            for part in ("pve2-hba2", "pve2-hba3"):
                await admin.repairs(part, wait=5)
            output = (await admin.types(end)).out
            assert ("not verified: pve2 lacks" in output, "all paths" in output) == (True, False)
        else:
            assert "pve2 lacks the connection" in (await admin.types(end, code=2)).out
            for part in ("pve2-hba2", "pve2-hba3"):
                await admin.repairs(part, wait=30)
            assert "all paths" in (await admin.types(end)).out

    rehearse(site('transport = "fc"', hosts=2) + SECOND.format(ISCSI), work)


@in_lab((NVME,))
async def test_a_namespace_that_is_taken_from_a_running_guest_has_a_way_out(lab):
    lab.cluster.users = lambda _, luns: Users(users=(User(GUEST, "VM 100", frozenset(luns)),))
    await lab.store.swap(notes.FILE, notes.encode(notes.Notes(on_demand=("cluster",))), None)
    await lab.passes()
    inflict(lab.cluster.san, "detach", "vm1", "pve2")
    await lab.passes()
    (problem,) = lab.live.view.problems(time.time())
    assert f"run `pathfleet accept {problem.id} --decommission`" in problem.remedy
    await lab.cluster.accept("pve2", problem.luns)
    await lab.passes()
    assert not lab.live.view.problems(time.time())


@pytest.mark.long_table
@pytest.mark.parametrize("array", [ISCSI, NVME, 'transport = "fc"'], ids=["iscsi", "nvme", "fc"])
def test_one_lun_that_stays_mapped_reveals_a_dead_port_also_after_a_reboot(array):
    async def dead_ports(admin):
        problems = (await admin.reads("status"))["problems"]
        return [problem["id"] for problem in problems if problem["id"].startswith("host-port:pve2/")]

    async def work(admin):
        await admin.types("fabric on-demand cluster")
        await write(admin, "multipath.cfg", f"wwid: {admin.wwid('kept')}\n\tnodes pve1,pve2\n")
        await admin.breaks("other", "detach", "pve2", wait=40)
        await admin.breaks("pve2-hba2", wait=20)
        (port,) = await dead_ports(admin)
        await admin.breaks("pve2", wait=1)
        await admin.repairs("pve2", wait=45)
        assert await dead_ports(admin) == [port]

    lun = '[[luns]]\nname = "kept"\narray = "array2"\nsize = "1G"\nin-use = false\n'
    rehearse(site(NVME if array == ISCSI else ISCSI, hosts=2) + SECOND.format(array) + lun, work)
