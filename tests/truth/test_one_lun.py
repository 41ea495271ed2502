"""One LUN on all nodes, the names of LUNs, and the ports of controllers and switches."""

import asyncio
import json
import shlex
import tempfile
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import asdict

from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.cluster.view.live import look
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.fabric.answers.lookup import find_lun
from pathfleet.core.report import node, notes, report, users
from pathfleet.core.report.notes import port_name
from pathfleet.core.view.lun_status import is_of_other_protocol, lun_status
from pathfleet.errors import BadRequest, NotFound
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.store import open_store
from tests.cli.api import AsyncClient
from tests.cli.commands import run
from tests.truth import timelapse
from tests.truth.admin import rehearse
from tests.truth.admin import site as two_fabrics
from tests.truth.site import FC, ISCSI, NVME, in_lab, named, topology

UUID = "uuid.7d1f0c52-93aa-4e0b-8c11-5be2f0a4d6c9"
KNOWN = [("36001405aaaabbbbcccc0000000000001", "db"), ("36001405aaaabbbbcccc0000000000002", None), (UUID, None)]
GIVEN = notes.Notes(names={f"lun:{UUID}": "Grüne Platte", "lun:gone": "old", "fabric:A": "left"})


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("db", 0),
        ("/dev/mapper/db", 0),
        ("lun:db", 0),
        ("naa.6001405AAAABBBBCCCC0000000000002", 1),
        ("000002", 1),
        (" gru\u0308ne  platte", 2),
        (UUID.removeprefix("uuid.").upper(), 2),
        (f"/dev/disk/by-id/nvme-{UUID}", 2),
        ("uuid.7d1f…a4d6c9", 2),
        *((text, None) for text in ("old", "left", "002", "", "lun:", "…")),
    ],
)
def test_a_lun_is_found_as_people_type_it(text, place):
    assert find_lun(text, KNOWN, GIVEN, by_piece=True) == (None if place is None else KNOWN[place][0])


def test_a_text_that_fits_several_luns_gets_the_candidates():
    with pytest.raises(BadRequest, match=rf"db \({KNOWN[0][0]}\) and {KNOWN[1][0]}"):
        find_lun("aaaabbbb", KNOWN, GIVEN, by_piece=True)
    with pytest.raises(BadRequest, match=f"{KNOWN[0][0]}, {UUID}"):  # the alias came after the name
        find_lun("db", KNOWN, notes.Notes(names={f"lun:{UUID}": "db"}))


def test_a_lun_does_not_show_the_problems_of_another_protocol():
    of_nvme = {code for code in BY_CODE if is_of_other_protocol(code, KNOWN[0][0])}
    assert "nvme-controller-gone" in of_nvme
    assert "part-down" not in of_nvme
    assert [code for code in BY_CODE if is_of_other_protocol(code, UUID)] == ["recheck-wwid-off"]


async def agreeing(site):
    """Return each LUN, after checking that it shows all that the status has about it."""
    status, found = site.live.document(), []
    for lun in sorted(status.luns, key=lambda each: each.wwid):
        one = await site.live.lun_status(lun.wwid)
        on = {each.node: each for each in one.nodes}
        assert one.cluster_state == lun.cluster_state
        assert all(asdict(cell).items() <= asdict(on[name]).items() for name, cell in lun.nodes.items())
        assert {row.node for row in status.nodes if not row.maps_known} <= on.keys()
        assert {each.short_id for each in status.problems if lun.wwid in each.luns} <= {
            each.short_id for each in one.problems
        }
        assert sorted((*on, *one.absent)) == sorted(row.node for row in status.nodes)
        others = {each.id for each in status.problems if each.severity != "info"} - {each.id for each in one.problems}
        assert one.other_problems == len(others)
        found.append(one)
    return found


@in_lab((FC,), (ISCSI,), (NVME,))
async def test_paths_are_down_as_soon_as_their_port_is_and_unknown_on_a_silent_node(site):
    lun, _ = await agreeing(site)
    assert (lun.problems, lun.harm, lun.unknown) == ((), (), ())
    assert [[path.state for path in each.paths] for each in lun.nodes] == [["usable"] * 4] * 3
    port = site.cluster.san.fabric.nexuses["pve2"][0].initiator.address
    inflict(site.cluster.san, "break", "pve2-hba0")
    for pause in 2, 10, 35, 35:
        await site.passes(pause)
        lun, _ = await agreeing(site)
    assert [(each.node, path.initiator) for each in lun.nodes for path in each.paths if path.state != "usable"] == [
        ("pve2", port)
    ] * 2
    assert [each.text.partition(":")[0] for each in lun.harm] == [f"pve2 runs on half its paths to LUN {lun.label}"]
    down = next(each for each in lun.nodes[1].paths if each.state == "down")
    where = "switch 1 of " * bool(down.switches) + down.fabric.replace(":", " ")
    assert f"Its cable leads to {where} (" in Conditions(site.live).current()[0].remedy
    inflict(site.cluster.san, "agent", "pve3")
    await site.passes(35, 35, 35)
    lun, _ = await agreeing(site)
    silent = lun.nodes[2]
    assert (silent.state, {each.state for each in silent.paths}, silent.users_known) == ("unknown", {"unknown"}, False)
    assert lun.unknown == ("Its paths, guests and mounts on pve3 are those of the last report.",)
    assert "pve3 does not report" in [each.title for each in lun.problems]


@in_lab()
async def test_a_lun_has_only_its_own_problems_and_says_what_is_unknown(site):
    inflict(site.cluster.san, "unmap", "vm1", "pve2")
    await site.passes()
    await agreeing(site)
    broken, other = [await site.live.lun_status(each.wwid) for each in site.cluster.san.topology.luns]
    await named(site, other.wwid, "vm2")
    assert (broken.harm[0].severity, other.harm, other.other_problems > 0) == ("error", (), True)
    start = node.decode((await site.store.values("pve1"))[node.KEY]).start
    await site.store.put(users.KEY, users.encode((), start, users.HIDEPID))
    async with type(site.store)("new", site.store.memory) as store:
        await store.put(report.KEY, report.plain({"x": report.MapReport("optimal", 2, 2)}, 1000))
    await site.live.read()
    lun = await site.live.lun_status("vm2")
    assert [(each.node, each.state, each.users_known) for each in lun.nodes[:2]] == [
        ("new", "unknown", False),
        ("pve1", "optimal", False),
    ]
    assert lun.unknown == (
        "It may have paths, guests and mounts on new.",
        "The guests on pve1 are unknown, because /proc has hidepid.",
    )
    with pytest.raises(NotFound, match=r"did you mean vm2\?\); the LUNs of new are not all known"):
        lun_status(site.live.view, "vm", 0)


@in_lab((FC,), (NVME,))
async def test_a_name_is_in_the_texts_and_changes_nothing_else(site):
    (first, second), digest = site.live.document().luns, site.live.files.digest
    await named(site, first.wwid, "fast `one`")
    assert site.live.files.digest == digest
    after = {each.wwid: each for each in site.live.document().luns}
    assert (after[first.wwid].name, after[first.wwid].alias, after[second.wwid].name) == (
        "fast `one`",
        first.alias,
        None,
    )
    assert site.live.document().problems == ()
    for part, taken in (
        (second.wwid, "FAST `one`"),
        (second.wwid, first.wwid),
        (second.wwid, "pve1"),
        ("fabric:A", "fast `one`"),
    ):
        with pytest.raises(BadRequest, match="stands for"):
            await named(site, part, taken)
    lun = next(each for each in site.cluster.san.topology.luns if first.wwid == each.wwid)
    inflict(site.cluster.san, "unmap", lun.name, "pve2")
    await site.passes()
    status, alerts = site.live.document(), Conditions(site.live).current()
    assert all("LUN fast `one`" in text for text in (status.problems[0].title, status.harm[0].text, alerts[0].title))
    assert not any("fast" in each.remedy + each.action for each in (*status.problems, *alerts))


@pytest.mark.long_table
@pytest.mark.parametrize("array", [FC, NVME], ids=["fc", "nvme"])
def test_the_commands_show_a_lun_by_its_name_and_the_ports_of_parts(array, monkeypatch):
    monkeypatch.setattr("pathfleet.cli.terminal.render.terminal_width", lambda err=False: None if err else 80)
    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(_commands(Demo.prepared(topology(array), Path(directory))))


async def _output(demo, line, code=0, **settings):
    ran = await timelapse.beside(
        lambda: run("--config", str(demo.settings_file("pve1")), *shlex.split(line), **settings)
    )
    assert code in (None, ran.code), ran
    print("$", line, ran.out + ran.err, sep="\n")
    return ran.out if code in (None, 0, 1) else ran.err


async def _commands(demo):
    output = partial(_output, demo)
    async with demo.running():
        await asyncio.sleep(15)
        wwid = json.loads(await output("status -o json"))["luns"][0]["wwid"]
        assert "fast" in await output(f"name set {wwid} fast")
        inflict(demo.san, "break", "pve2-hba0")
        await asyncio.sleep(40)
        page = await output("status FAST")
        assert page.startswith("fast: degraded on 1 node, optimal on 2 nodes\n")
        assert max(map(len, page.splitlines())) <= 80
        assert "VM 101 (web)" in page or wwid.startswith(("uuid.", "eui."))
        assert page.partition("\nNODE")[2].count(" down ") == 2
        told, read = [json.loads(await output("status fast -o json", **how)) for how in ({}, {"api_socket": "/no"})]
        assert [each["paths"] for each in told["nodes"]] == [each["paths"] for each in read["nodes"]]
        api = AsyncClient(demo.settings_file("pve1").with_name("pve1.api"))
        assert (await api.get(("nodes", "pve2", "disks", "multipath", "fast"), dict))["name"] == "fast"
        for line in "status", "node pve2", "maps":
            assert "fast" in await output(line), line
        assert "fast" in await output("impact pve2", None)  # the answer depends on its guests
        if not wwid.startswith(("uuid.", "eui.")):
            assert "fast" in await output("config lun list")
        assert "(fabric A): link is down" in await output("history --lun fast")
        assert (await output("maps fast")).startswith(f"fast: optimal, 4/4 paths usable\n  {wwid}")
        assert "pathfleet status fast" in " ".join((await output("impact fast", 69)).split())
        assert "fast" in await output("status pve2")
        assert "did you mean fast" in " ".join((await output("status fats", 69)).split())
        assert "take no LUN" in " ".join((await output("status fast --one-line", 64)).split())
        assert "fast" not in await output("name remove fast")

        paths = told["nodes"][0]["paths"]
        if not paths[0]["controller"]:  # hosts do not see those of an NVMe array
            return
        controller = paths[0]["controller"]
        own = {each["target"]: each["controller"] == controller for each in paths}
        relieve(demo.san, "break", "pve2-hba0")
        await output(f"name set {paths[0]['array-port']} top")
        await asyncio.sleep(40)
        for line in "impact", "fabric list":
            assert f"top ({port_name(paths[0]['target'])})" in " ".join((await output(line)).split())
        for line, code in (
            (f"impact {controller} --details", 1),
            (f"maintenance start {controller} --for 1h --reason x --dry-run --details", 0),
        ):
            text = await output(line, code)
            assert {port: port_name(port) in text.replace("\n", "") for port in own} == own
            assert max(map(len, text.splitlines())) <= 80


def test_a_lun_that_came_after_a_failure_names_the_broken_part():
    async def work(admin):
        await admin.breaks("pve2-hba0")
        await admin.repairs("spare", "unmap", wait=1)
        await admin.types("storage rescan")
        await admin.types(f"config lun add {admin.wwid('spare')} --force --yes")
        weak, down = [await admin.problem(code) for code in ("single-point-of-failure", "part-down")]
        assert weak["detail"].endswith(f"Likely reason: {down['title']}")
        assert weak["action"] == "first repair the component that is down"

        await admin.breaks("pve2", "agent", wait=60)
        port = down["title"].partition(":")[0]
        status = " ".join((await admin.types("status", code=None)).out.split())
        assert f"last known there: VM 102 (mail); last reported as down: {port}" in status
        assert (await admin.problem("single-point-of-failure"))["detail"].endswith(port)
        async with open_store(f"sqlite://{admin.directory}/store/cluster.db") as store:
            conditions = Conditions(await look(store)).current()
        assert {condition.id: condition.settled for condition in conditions} == {
            "report:pve2": True,
            weak["id"]: True,  # the reason is only likely, so it holds back no alert
        }

    rehearse('faults = [{fault = "unmap", component = "spare"}]' + two_fabrics(hosts=2) + "listed = false", work)


def test_a_scan_reports_new_paths_to_a_known_lun():
    async def work(admin):
        await admin.breaks("pve2-hba0")
        await admin.repairs("spare", "unmap", wait=1)
        await admin.repairs("pve2-hba0")
        assert "pve2: found 2 new paths to 1 known LUN" in (await admin.types("storage rescan")).out

    rehearse('faults = [{fault = "unmap", component = "spare"}]' + two_fabrics(hosts=2) + "listed = false", work)
