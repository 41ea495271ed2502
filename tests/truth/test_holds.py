"""A LUN without paths shows how long its I/O still waits."""

import asyncio
import json
import re
import time

import pytest

from pathfleet.cli.load import tables
from pathfleet.cli.terminal import render
from pathfleet.core.doctor.impacts import impacts, queue_of
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.maps.maps import Map
from pathfleet.core.maps.nvme import Namespace
from pathfleet.core.report import detail, nvme, users
from pathfleet.core.report.users import MOUNT, User, Users
from pathfleet.core.view.lun_status import lun_status
from pathfleet.features.load.core.document import LoadDiagnosis
from pathfleet.lab.fabric.faults import inflict
from tests.truth import admin
from tests.truth.site import FC, ISCSI, NVME, in_lab


def site(retry):
    return admin.site(hosts=2).replace("9G", "500G") + f'[defaults]\nno_path_retry = "{retry}"\n'


async def holds(typist):
    return [
        (await typist.reads(f"status {typist.wwid('vm1')}"))["nodes"][0]["hold"],
        (await typist.reads(f"maps {typist.wwid('vm1')}"))["hold"],
        next(lun for lun in (await typist.reads("top --stalls pve1"))["luns"] if lun["wwid"] == typist.wwid("vm1"))[
            "stall"
        ]["hold"],
    ]


async def all_show(typist, text):
    for command in "status vm1", "status web", "maps", f"maps {typist.wwid('vm1')}", "top --stalls", "node pve2":
        assert text in (await typist.types(command, code=None)).out, command


@pytest.fixture
def _terminal(monkeypatch):
    monkeypatch.setattr(render, "terminal_width", lambda **_: 400)


@pytest.mark.usefixtures("_terminal")
def test_a_guest_with_stalled_samples_is_not_told_that_its_io_continues(monkeypatch):
    stalled = LoadDiagnosis("stalled", "pve1", text="Its I/O is stalled.")
    monkeypatch.setattr(tables, "diagnoses_of", lambda *_: [stalled])

    async def work(typist):
        await typist.breaks("switch-a")
        page = (await typist.types("status web")).out
        assert (stalled.text in page, "I/O continues on the remaining paths." in page) == (True, False)

    admin.rehearse(site(24), work)


@pytest.mark.long
@pytest.mark.system
@pytest.mark.usefixtures("_terminal")
def test_the_stated_time_is_that_at_which_io_fails():
    async def work(typist):
        lab = typist.demo.san
        map_ = lab.node("pve1").kernel.maps[typist.wwid("vm1")]
        await typist.breaks("switch-a")
        assert await holds(typist) == [None] * 3
        assert (await typist.types("status web")).out.splitlines()[1] == "I/O continues on the remaining paths."
        await typist.breaks("switch-b", wait=0)
        for pause in (27, 46):
            await asyncio.sleep(pause)
            most = map_.retry_until - lab.clock.now
            stated = [hold["seconds"] for hold in await holds(typist)]
            assert map_.retry_until - lab.clock.now - 2 <= min(stated) <= max(stated) <= most + 2
        await all_show(typist, "s more, then fails")
        await asyncio.sleep(map_.retry_until - lab.clock.now + 2)
        assert not map_.queue
        await all_show(typist, "I/O fails now")
        assert (await typist.types("status vm1")).out.splitlines()[1] == "On pve1 and pve2, I/O fails now."
        assert (await typist.types("node pve2")).out.startswith("LUNs on pve2: 3 failed")

    admin.rehearse(site(30), work)


@pytest.mark.system
@pytest.mark.usefixtures("_terminal")
@pytest.mark.parametrize(("retry", "text"), [("queue", "I/O is queued until a path works"), ("fail", "I/O fails now")])
def test_without_a_countdown(retry, text):
    async def work(typist):
        await typist.breaks("array1")
        await all_show(typist, text)

    admin.rehearse(site(retry), work)


@pytest.mark.long
@pytest.mark.system
@pytest.mark.usefixtures("_terminal")
def test_a_namespace_has_the_time_that_its_agent_has_counted():
    async def work(typist):
        await typist.breaks("array1", wait=100)
        assert [hold["seconds"] for hold in await holds(typist)] == pytest.approx([500] * 3, abs=20)

    admin.rehearse(admin.site(NVME, hosts=2), work)


@in_lab((FC, "[defaults]\nno_path_retry = 120"), (NVME,))
async def test_a_countdown_does_not_change_the_store(site):
    inflict(site.cluster.san, "break", "array1")
    await site.passes(10, 10, 10)
    wwid, stored, stated = site.cluster.san.fabric.lun("vm1").wwid, set(), []
    for _ in range(20):
        await site.passes(1)
        values = await site.store.values("pve1")
        stored.add(json.loads(values.get(nvme.DETAIL_KEY) or values[detail.KEY])["maps"][wwid]["until"])
        stated.append((await site.live.lun_status(wwid)).nodes[0].hold.seconds)
    assert len(stored) == 1
    assert 500 < stated[-1] <= stated[0] - 19 < 600


@in_lab((FC, "[defaults]\nno_path_retry = 120"), (NVME,))
async def test_missing_details_do_not_mean_that_io_fails(site):
    inflict(site.cluster.san, "break", "array1")
    await site.passes(10, 10, 10)
    wwid, values = site.cluster.san.fabric.lun("vm1").wwid, await site.store.values("pve1")
    key = nvme.DETAIL_KEY if nvme.DETAIL_KEY in values else detail.KEY
    whole = json.loads(values[key])
    for fault in {"maps": 1}, {"time": 1}, {"cut": 3}, {"report": "other"}, {"maps": {wwid: {"unsure": True}}}, {}:
        view = site.live.view.copy()
        view.take({"pve1": {**values, key: json.dumps(whole | {"maps": {}} | fault).encode()}})
        view.update(whole["time"])
        cell = lun_status(view, wwid, whole["time"]).nodes[0]
        assert (cell.state, str(cell.hold)) == ("failed", "None" if fault else "I/O fails now"), fault


@pytest.mark.parametrize("lun", [Map("w", "w"), Namespace("w", "w", queueing="off")], ids=["unlisted", "unseen loss"])
def test_a_node_publishes_that_it_cannot_tell_whether_io_waits(lun):
    assert detail.detail_of(judge(lun, Facts()), Facts()).unsure


ISCSI_ARRAY = f'[[arrays]]\nname = "array2"\ncontrollers = 2\nports = 2\n{ISCSI}\n[defaults]\nno_path_retry = 24'


@in_lab((NVME, ISCSI_ARRAY, '{name = "scsi", size = "9G", array = "array2"}'))
async def test_the_deadline_of_a_namespace_does_not_stand_for_a_map_without_a_countdown_yet(site):
    await site.breaks("switch-a")
    for cable in "cable:pve1-hba1", "cable:pve1-hba3":
        inflict(site.cluster.san, "break", cable)
    await site.passes(10, 10, 10)
    values, now = await site.store.values("pve1"), int(time.time())
    details = json.loads(values[detail.KEY])

    def text():
        view = site.live.view.copy()
        view.take({"pve1": {**values, detail.KEY: json.dumps(details).encode()}})
        view.update(now)
        (found,) = {impact.queue_text(now) for impact in impacts(view.problems(now), (), view.examined(now))}
        return found

    assert re.fullmatch(r"queued I/O can fail in about 1?\d\d s", text())
    del details["maps"][site.cluster.san.fabric.lun("scsi").wwid]["until"]
    assert re.fullmatch(
        r"the deadline of some LUNs is unknown; on others, queued I/O can fail in about 5\d\d s", text()
    )


def queue_text(site, view=None):
    view, now = view or site.live.view, int(time.time())
    return queue_of(view.problems(now), view.examined(now)).queue_text(now)


async def assert_text_before_paths_fail(site, text):
    """Take the links of a node down. As on a real kernel, its sessions and paths do not notice that at once."""
    site.cluster.san.fabric.broken.update(("cable:pve1-hba0", "cable:pve1-hba1"))
    await site.passes(1, 5)
    assert all(map_.paths_active for map_ in site.live.view.matrix.columns["pve1"].maps.values())
    assert queue_text(site) == text


@in_lab((ISCSI, '[defaults]\nno_path_retry = "queue"'))
async def test_an_endless_queue_is_known_before_the_paths_fail(site):
    await assert_text_before_paths_fail(site, "I/O is queued until a path returns")


@in_lab((ISCSI, "[defaults]\nno_path_retry = 12"))
async def test_a_countdown_is_known_before_the_paths_fail(site):
    await assert_text_before_paths_fail(site, "queued I/O can fail in about 60 s")


@in_lab((NVME,))
async def test_the_queue_of_a_namespace_is_known_before_the_paths_fail(site):
    await assert_text_before_paths_fail(site, "I/O is queued, but can fail after a timeout")


@in_lab((ISCSI, '[defaults]\nno_path_retry = "fail"'))
async def test_the_lack_of_a_queue_is_known_before_the_paths_fail(site):
    await assert_text_before_paths_fail(site, "I/O fails now")


@in_lab((NVME,), (FC, '[defaults]\nno_path_retry = "fail"'))
async def test_io_to_an_unmapped_lun_without_a_queue_fails_even_after_its_user_has_ended(site):
    inflict(site.cluster.san, "unmap", "vm1", "pve1")
    await site.passes(10, 10, 10)
    assert queue_text(site) == "I/O fails now"

    # another LUN is in use, and has its paths
    running, ended = (
        User(MOUNT, name, frozenset([site.cluster.san.fabric.lun(name).wwid])) for name in ("vm2", "vm1")
    )
    view, values = site.live.view.copy(), await site.store.values("pve1")
    view.take({"pve1": {**values, users.KEY: users.encode_report(Users(1, (running,), ended=(ended,)))}})
    view.update(time.time())
    assert queue_text(site, view) == "I/O fails now"


@pytest.mark.long_table
@pytest.mark.parametrize("fault", ["hung", "dead"])
def test_a_guest_without_a_path_is_not_idle_while_multipathd_does_not_work(fault):
    async def work(typist):
        await typist.breaks("pve2", fault, wait=60)
        assert "stalled" not in (await typist.types("top 102", code=None)).out
        await typist.breaks("switch-a", wait=40)
        assert "stalled" not in (await typist.types("top 102", code=None)).out
        await typist.breaks("switch-b", wait=60)
        assert "is stalled on pve2." in (await typist.types("top 102", code=None)).out
        (row,) = (row for row in (await typist.reads("top 102"))["guests"] if row["node"] == "pve2")
        assert row["trouble"] == "stalled"
        await typist.repairs("switch-b", wait=0)
        await typist.repairs("pve2", fault, wait=90)
        assert "stalled" not in (await typist.types("top 102", code=None)).out

    admin.rehearse(site(24), work)
