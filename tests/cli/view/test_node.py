from __future__ import annotations

import json
import re
import time
from pathlib import Path

import msgspec
import pytest

from pathfleet.cli.terminal import render
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.maps.listing import answer_of
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report import detail, fabric, report
from pathfleet.core.report.fabric import Initiator, Target
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire import wire
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.api import answering
from tests.cli.commands import Ran, offered, run_beside
from tests.fakes import FakeDaemon
from tests.replies import group, map_, path, reply

REPLY = reply(
    map_("x", group(path("sda"), path("sdb", "failed", "faulty")), name="data"), map_("y", group(path("sdc")))
)
VERDICTS = tuple(judge(each, Facts()) for each in maps.decode(REPLY))
ROWS = msgspec.json.encode({"data": answer_of(Daemon.RUNNING, None, VERDICTS, Facts()).maps})


@pytest.fixture
async def cluster(tmp_path: Path) -> Path:
    """Two nodes, `here` and `there`, which has lost a path of one of its two LUNs."""
    now = int(time.time())
    for name in ("here", "there"):
        async with SQLiteStore(tmp_path / "cluster.db", node=name) as store:
            await store.alive()
            versions = {"pathfleet": "0.1.0", "multipath-tools": "0.9.4"}
            await store.put("pathfleet", wire.stamp({"multipathd": "running", "start": 0, "versions": versions}, now))
            await store.put(
                "multipath",
                report.plain({"x": MapReport("degraded", 1, 2), "y": MapReport("optimal", 1, 1)}, now),
            )
            await store.put(detail.KEY, wire.stamp({"maps": {"x": {"name": "data"}}}, now))
            ports = [Initiator("192.0.2.1", "iscsi-tcp", "up")], [Target("portal-a"), Target("portal-b")]
            nexuses = [(0, 0, "up"), (0, 1, "down")]
            published = fabric.content(*ports, nexuses, {"x": "ud", "y": "u-"}, limit=9999)
            await store.put(fabric.KEY, wire.stamp(published, now))
    return tmp_path


async def ask(cluster: Path, *arguments: str, multipathd_socket: str = "/nowhere") -> Ran:
    return await run_beside(
        "node", *arguments, node="here", state_directory=str(cluster), api_socket=str(cluster / "api"),
        multipathd_socket=multipathd_socket,
    )  # fmt: skip


async def test_this_nodes_maps_come_from_its_multipathd(cluster: Path) -> None:
    async with FakeDaemon(str(cluster / "socket"), REPLY) as daemon:
        ran = await ask(cluster, "here", "--paths", multipathd_socket=daemon.address)
    assert (ran.code, ran.err) == (0, "")
    states, *lines = ran.out.splitlines()
    assert states.startswith("LUNs on here: 1 degraded, 1 optimal")
    assert lines[0].startswith("here: online, multipathd running, reported ")
    assert lines[1].strip() == "pathfleet 0.1.0, multipath-tools 0.9.4"
    table = next(place for place, line in enumerate(lines) if line.startswith("HEALTH"))
    assert [line.split()[0] for line in lines[table + 1 : table + 3]] == ["degraded", "optimal"]
    assert "data: degraded, 1/2 paths usable" in lines
    assert any("y: optimal" in line for line in lines)


async def test_this_node_is_shown_without_the_store(tmp_path: Path) -> None:
    async with FakeDaemon(str(tmp_path / "socket"), REPLY) as daemon:
        ran = await ask(tmp_path, "here", multipathd_socket=daemon.address)
    assert ran.code == 0
    assert "data: degraded" in ran.out
    assert "here: the cluster store cannot be read" in ran.out
    assert ran.err.startswith("pathfleet: store ")


async def test_this_node_is_an_error_if_neither_the_store_nor_multipathd_can_be_read(tmp_path: Path) -> None:
    ran = await ask(tmp_path, "here")
    assert (ran.code, ran.out) == (69, "")
    assert re.fullmatch(r"pathfleet: store .+: no such file; .+; and its maps cannot be read: .+\n", ran.err)


async def test_this_nodes_last_report_is_shown_if_multipathd_cannot_be_read(cluster: Path) -> None:
    ran = await ask(cluster, "here")
    assert ran.code == 0
    assert ran.out.splitlines()[1].startswith("here: online, ")


async def test_another_nodes_maps_come_through_the_agent(cluster: Path) -> None:
    async with answering(cluster / "api", ROWS) as asked:
        ran = await ask(cluster, "there", "--paths")
    assert asked[-2:] == [
        f"GET /api2/json/nodes/there/{path} HTTP/1.1" for path in ("disks/multipath", "multipath/ports")
    ]
    assert (ran.code, ran.err) == (0, "")
    assert "data: degraded, 1/2 paths usable" in ran.out


@pytest.mark.parametrize(("options", "shown"), [([], False), (["--paths"], True)])
async def test_paths_of_healthy_maps_are_shown_on_request(cluster: Path, options: list[str], shown: bool) -> None:
    rows = answer_of(Daemon.RUNNING, None, tuple(judge(each, Facts()) for each in maps.decode(
        reply(map_("y", group(path("sdc", host_adapter="192.0.2.1"), path("sdd", host_adapter="192.0.2.2"))))
    )), Facts()).maps  # fmt: skip
    async with answering(cluster / "api", msgspec.json.encode({"data": rows})):
        ran = await ask(cluster, "there", *options)
    assert ("sdd" in ran.out) is shown


async def test_without_an_agent_the_last_report_is_shown(cluster: Path) -> None:
    ran = await ask(cluster, "there")
    assert ran.code == 0
    assert "cannot reach the agent at" in ran.err
    lines = ran.out.splitlines()
    assert "last report of the node:" in lines
    assert any(line.split()[:4] == ["degraded", "1/2", "data", "x"] for line in lines)
    assert lines[-3] == "failed connections"
    assert lines[-1].split() == ["192.0.2.1", "up", "portal-b", "down", "0/1"]


async def test_the_cause_comes_first_and_advice_names_the_node(cluster: Path) -> None:
    async with answering(cluster / "api", ROWS):
        lines = (await ask(cluster, "there", "--paths")).out.splitlines()
    causes = next(place for place, line in enumerate(lines) if line.startswith("warning "))
    assert lines[causes + 1].endswith(" is down")
    assert any(line.startswith("       action   check ") for line in lines[causes + 2 :])
    assert causes < next(place for place, line in enumerate(lines) if line.startswith("HEALTH"))
    assert "what to do on there:" in lines


async def test_of_many_maps_with_problems_the_paths_of_the_first_are_shown(cluster: Path) -> None:
    broken = reply(*(map_(f"lun{number}", group(path("sda"), path("sdb", "failed", "faulty"))) for number in range(5)))
    verdicts = tuple(judge(each, Facts()) for each in maps.decode(broken))
    rows = answer_of(Daemon.RUNNING, None, verdicts, Facts()).maps
    async with answering(cluster / "api", msgspec.json.encode({"data": rows})):
        first, every = await ask(cluster, "there"), await ask(cluster, "there", "--paths")
    assert [ran.out.count("what to do on there:") for ran in (first, every)] == [3, 5]
    assert "2 more maps with problems; to show the paths: `pathfleet status there --all`" in first.out


async def test_a_lun_that_the_node_lost_is_shown_beside_its_maps(cluster: Path) -> None:
    async with SQLiteStore(cluster / "cluster.db", node="there") as store:
        lost = {"z": MapReport("failed", 0, 4, 1 << 30, "fc", 1_751_000_000, "vm1")}
        await store.put(report.EXPECTED_KEY, report.plain(lost, int(time.time())))
    async with answering(cluster / "api", ROWS):
        ran = await ask(cluster, "there")
    (line,) = [line.split() for line in ran.out.splitlines() if line.startswith("missing")]
    assert line[:4] == ["missing", "-", "vm1", "z"]
    assert render.moment(1_751_000_000) in " ".join(line)


async def test_json_has_the_source(cluster: Path) -> None:
    found = json.loads((await ask(cluster, "there", "-o", "json")).out)
    assert list(found) == [
        "node",
        "source",
        "remark",
        "answer",
        "reported",
        "failed-connections",
        "causes",
        "advice",
        "hardware",
        "problems",
        "readiness",
    ]
    assert (found["source"], found["answer"], found["node"]["online"]) == ("store", None, True)
    assert [each["wwid"] for each in found["reported"]] == ["x", "y"]
    async with answering(cluster / "api", ROWS):
        found = json.loads((await ask(cluster, "there", "-o", "json")).out)
    assert (found["source"], found["remark"], found["reported"]) == ("agent", None, None)
    assert [each["wwid"] for each in found["answer"]["maps"]] == ["x", "y"]


async def test_a_lun_that_the_node_lost_is_shown_beside_the_maps_that_it_has(cluster: Path) -> None:
    async with SQLiteStore(cluster / "cluster.db", node="there") as store:
        lost = {"z": MapReport("failed", 0, 2, since=int(time.time()) - 600, name="gone")}
        await store.put(report.EXPECTED_KEY, report.plain(lost, int(time.time())))
    async with answering(cluster / "api", ROWS):
        ran = await ask(cluster, "there")
    assert "data: degraded, 1/2 paths usable" in ran.out
    (line,) = [line for line in ran.out.splitlines() if line.startswith("missing")]
    assert "the node lost all paths and the map" in line


async def test_an_unknown_node_is_an_error_that_lists_all_nodes(cluster: Path) -> None:
    ran = await ask(cluster, "nowhere")
    assert (ran.code, ran.out) == (69, "")
    assert (
        ran.err == "pathfleet: no node 'nowhere' in the cluster store (did you mean here?); its nodes: here, there\n"
    )


@pytest.mark.system
async def test_names_are_completed_from_the_store(cluster: Path) -> None:
    assert await offered("pathfleet node ", cluster) == ["here", "there"]
    assert await offered("pathfleet node th", cluster) == ["there"]
    assert await offered("pathfleet node ", cluster / "nowhere") == []


async def test_a_name_with_shell_syntax_is_not_completed(cluster: Path) -> None:
    async with SQLiteStore(cluster / "cluster.db", node="there$(reboot)") as store:
        await store.alive()
    assert await offered("pathfleet node th", cluster) == ["there"]
