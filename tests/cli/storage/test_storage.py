from __future__ import annotations

import json
import os
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cluster.config.author import name_of_user
from pathfleet.core.fabric import windows
from pathfleet.core.report import detail, report
from pathfleet.core.report.report import MapReport
from pathfleet.core.storage.tasks import Holder, Holders
from pathfleet.core.wire import wire
from pathfleet.errors import Unreachable
from pathfleet.executor.server.service import TaskSocket
from pathfleet.settings import Settings
from pathfleet.store import open_store
from pathfleet.system.services import executor as client
from tests.api.site import site
from tests.cli.commands import Ran, run_beside
from tests.cli.executor import Node
from tests.cli.pseudo_terminal import answered
from tests.cluster.hosts import CONFIGURATION, GIB, WWID, Host, San
from tests.fakes import FakeDaemon
from tests.replies import group, map_, path, reply

MAPS = reply(map_(WWID, group(path("sda"), path("sdb")), name="db"))


class Cluster:
    """A cluster of one node, with a real store, and an executor that listens."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.san = San({"a": Host()})
        self.url = f"sqlite://{directory}/cluster.db"
        self.settings = {
            "node": "a",
            "store": self.url,
            "state_directory": str(directory),
            "executor_socket": str(directory / "executor.sock"),
            "multipathd_socket": str(directory / "multipathd"),
        }

    async def run(self, *arguments: str) -> Ran:
        return await run_beside("storage", *arguments, **self.settings)

    async def history(self) -> Any:
        return json.loads((await run_beside("config", "history", "-o", "json", **self.settings)).out)

    async def json(self, *arguments: str) -> Any:
        ran = await self.run(*arguments, "-o", "json")
        assert ran.code == 0, ran.err
        return json.loads(ran.out)


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    here = Cluster(tmp_path)
    async with open_store(here.url, node="a") as store:
        await store.alive()
        await store.swap("multipath.cfg", CONFIGURATION.encode(), None)
    async with (
        TaskSocket(Node(here.san), ()).open(tmp_path / "executor.sock"),
        FakeDaemon(str(tmp_path / "multipathd"), MAPS),
    ):
        yield here


async def with_storages(cluster: Cluster) -> None:
    assert (await cluster.run("add", "multipath", "san")).code == 0
    made = await cluster.run("add", "lvm", "vms", "--base", f"san:{WWID}", "--yes")
    assert made.out.startswith("created group vms of 1 GiB, added storage vms; create a volume with")


async def test_a_volume_is_allocated_used_and_freed(cluster: Cluster) -> None:
    await with_storages(cluster)
    assert (await cluster.run("allocate", "vms", "1G", "--vmid", "100")).out == "vms:vm-100-disk-0 has 1 GiB\n"
    assert (await cluster.run("activate", "vms:vm-100-disk-0")).out == "/dev/vms/vm-100-disk-0\n"
    assert (await cluster.run("resize", "vms:vm-100-disk-0", "2G")).out == "vms:vm-100-disk-0 has 2 GiB\n"
    (listed,) = await cluster.json("content", "vms")
    assert (listed["volid"], listed["size"], listed["active"]) == ("vms:vm-100-disk-0", 2 * GIB, True)
    assert (await cluster.run("deactivate", "vms:vm-100-disk-0")).code == 0
    assert (await cluster.run("free", "vms:vm-100-disk-0", "--yes")).out == "a: freed volume vm-100-disk-0\n"
    assert await cluster.json("content", "vms") == []


async def test_a_lun_is_listed_with_its_health_and_its_storages(cluster: Cluster) -> None:
    await with_storages(cluster)
    (listed,) = await cluster.json("content", "san")
    assert (listed["volid"], listed["name"], listed["health"], listed["storages"]) == (
        f"san:{WWID}",
        "db",
        "optimal",
        ["vms"],
    )
    path_ = await cluster.run("path", f"san:{WWID}")
    assert path_.out == f"/dev/disk/by-id/dm-uuid-mpath-{WWID}\n"


async def test_storages_are_listed_changed_and_removed(cluster: Cluster) -> None:
    assert "no storages" in (await cluster.run("list")).out
    await with_storages(cluster)
    refused = await cluster.run("remove", "san")
    assert refused.code == 69
    assert "base of vms" in refused.err
    assert (await cluster.run("set", "vms", "nodes=a,b", "disable=1")).code == 0
    listed = await cluster.json("list")
    assert listed["storages"][1] == {
        "storage": "vms",
        "type": "lvm",
        "enabled": False,
        "nodes": ["a", "b"],
        "base": f"san:{WWID}",
        "vgname": "vms",
        "content": ["images", "rootdir"],
    }
    unanswered = await cluster.run("remove", "vms", "-o", "json")
    assert (unanswered.code, await cluster.json("list")) == (69, listed)
    assert (await cluster.run("remove", "vms", "--yes")).code == 0
    again = await cluster.run("remove", "vms")
    assert (again.code, again.out, again.err) == (0, "", "no change: storage 'vms' does not exist\n")
    assert (await cluster.run("set", "san")).code == 64


async def test_invalid_options_change_nothing(cluster: Cluster) -> None:
    assert (await cluster.run("add", "multipath", "san")).code == 0
    lun = ("--base", f"san:{WWID}", "--vgname", "vms")
    stale = await cluster.run("add", "lvm", "vms", *lun, "--digest", "0" * 40)
    odd = await cluster.run("add", "lvm", "foo bar", *lun)
    gone = await cluster.run("add", "lvm", "vms", *lun, "--without", "z")
    assert (stale.code, odd.code, gone.code) == (69, 64, 69)
    assert "read it again" in stale.err
    assert "2 to 63 letters" in odd.err
    assert "node 'z' does not exist" in gone.err
    assert cluster.san.told == []


async def test_the_status_has_the_reason_why_a_storage_is_inactive(cluster: Cluster) -> None:
    await with_storages(cluster)
    assert (await cluster.run("status")).code == 0
    cluster.san.fails["a", "GroupStatus"] = Unreachable("the LUN is gone")
    ran = await cluster.run("status", "-o", "json")
    assert ran.code == 1
    assert [(row["storage"], row["active"], row["reason"]) for row in json.loads(ran.out)] == [
        ("san", True, None),
        ("vms", False, "the LUN is gone"),
    ]


@pytest.mark.parametrize("limit", ["disable", "nodes b"])
async def test_a_storage_that_is_not_meant_for_this_node_is_listed_but_no_failure(cluster, limit):
    async with open_store(cluster.url, node="a") as store:
        await store.swap("storage.cfg", f"lvm: other\n\tvgname other\n\t{limit}\n".encode(), None)
    ran = await cluster.run("status", "-o", "json")
    assert (ran.code, [row["active"] for row in json.loads(ran.out)]) == (0, [False])


async def test_a_multipath_storage_has_nothing_to_allocate(cluster: Cluster) -> None:
    await with_storages(cluster)
    ran = await cluster.run("allocate", "san", "1G", "--name", "x")
    assert ran.code == 69
    assert "not lvm" in ran.err


async def test_growing_prints_each_step(cluster: Cluster) -> None:
    await with_storages(cluster)
    cluster.san.size = 2 * GIB
    lines = (await cluster.run("grow", "vms", "--yes")).out.splitlines()
    assert lines == [
        "a: the map has 1 GiB and 2 paths",
        "a: each path has 2 GiB",
        "a: the map grew to 2 GiB",
        "a: the physical volume of group vms grew to 2 GiB",
        f"LUN {WWID} has 2 GiB on a",
    ]


async def test_a_rescan_lists_new_luns(cluster: Cluster) -> None:
    cluster.san.hosts["a"].mapped = ("3600b",)
    assert (await cluster.run("rescan")).out.splitlines() == [
        "a: found LUN 3600b with 2 paths",
        "LUN 3600b of 1 GiB is on a",
        "  to use it, run `pathfleet storage add lun 3600b`",
        "a scan reads no new sizes; if you enlarged a LUN on the array, run `pathfleet storage grow LUN`",
    ]
    again = json.loads((await cluster.run("rescan", "-o", "json")).out)
    assert again["result"] == {"luns": [], "nodes": ["a"], "offline": [], "warnings": {}}


async def test_a_rescan_ends_with_a_path_to_another_lun(cluster: Cluster) -> None:
    stray = f"path sdb of LUN {WWID} leads to LUN 3600b"
    cluster.san.hosts["a"].strays = (stray,)
    ran = await cluster.run("rescan")
    assert ran.code == 69
    assert ran.out.splitlines()[-3:] == [
        "no new LUN on a",
        f"WARNING a: {stray}",
        "a path to another LUN destroys data: stop the I/O of a map that has one, and run `pathfleet doctor`",
    ]


async def test_an_error_comes_with_the_completed_steps(cluster: Cluster) -> None:
    await with_storages(cluster)
    cluster.san.fails["a", "ResizeMap"] = Unreachable("the executor stopped")
    ran = await cluster.run("grow", WWID, "--yes", "-o", "json")
    assert ran.code == 69
    said = json.loads(ran.out)
    assert [step["failed"] for step in said["steps"]] == [False, False, True]
    assert "node a: the executor stopped" in said["error"]
    table = await cluster.run("grow", WWID, "--yes")
    assert "FAILED a: resizing the map" in table.out
    assert "run the same command again" in table.err


@pytest.mark.system
async def test_an_unused_lun_is_retired(cluster: Cluster) -> None:
    cluster.san.hosts["a"].holders = (Holder("mount", "/srv\x1b[31m", "dm-3"),)
    refused = await cluster.run("retire", WWID)
    assert refused.code == 69
    assert "in use, nothing was changed: node a: mount /srv" in refused.err
    cluster.san.hosts["a"].holders = ()
    planned = (await cluster.run("retire", WWID, "--dry-run")).out.splitlines()
    assert planned[0] == "a: flush map dm-3 with 2 paths"
    for options in ((), ("-o", "json"), ("--force",)):
        unanswered = await cluster.run("retire", WWID, *options)
        assert (unanswered.code, cluster.san.steps("Flush")) == (69, [])
        assert "--yes" in unanswered.out + unanswered.err
    *done, remark = (await cluster.run("retire", WWID, "--yes")).out.splitlines()
    assert done == [
        "a: does not use the LUN",
        "a: flushed the map",
        "a: deleted paths sda sdb",
        "cluster: removed the LUN from the allowlist; each node applies that automatically",
        "a: gives the LUN no map until it is allowed again",
        f"removed LUN {WWID} from a; unmap it on the array now",
    ]
    assert remark.startswith("remark: node a: it may still expect the LUN: cannot reach the agent")


async def test_a_lun_is_grown_by_its_name_and_retired_only_by_its_wwid(cluster: Cluster) -> None:
    now = int(time.time())
    async with open_store(cluster.url, node="a") as store:
        await store.put("multipath", report.plain({WWID: MapReport("optimal", 2, 2)}, now))
        await store.put(detail.KEY, wire.stamp({"maps": {WWID: {"name": "db"}}}, now))
    planned = await cluster.run("grow", "db", "--dry-run")
    assert (planned.code, planned.out) == (0, (await cluster.run("grow", WWID, "--dry-run")).out)
    refused = await cluster.run("retire", "db")
    assert (refused.code, refused.out) == (69, "")
    assert f"db is the name of LUN {WWID}" in refused.err


@pytest.mark.usefixtures("cluster")
async def test_another_node_is_reached_through_the_local_agent(tmp_path: Path) -> None:
    async with site() as agent:
        object.__setattr__(agent.service, "executor", client.Executor(tmp_path / "executor.sock"))
        nodes = ClusterNodes(Settings(node="z", api_socket=str(agent.settings.api_socket_file)))
        assert (await nodes.do("a", Holders(WWID))).device == "dm-3"
        with pytest.raises(Unreachable, match="no node 'y'"):
            await nodes.do("y", Holders(WWID))
    with pytest.raises(Unreachable, match="cannot reach the agent"):
        await nodes.do("a", Holders(WWID))


@pytest.mark.system
@pytest.mark.parametrize(
    ("command", "effect", "entry"),
    [
        ("storage free vms:vm-100-disk-0", "guest 100; its data is lost", "freed volume vms:vm-100-disk-0 of 1 GiB"),
        ("storage remove vms --force", "can no longer start", "removed storage vms (type lvm, vgname vms"),
        ("config set no-path-retry=fail --at-once", "I/O fails immediately", "no-path-retry unset -> fail"),
        ("token remove ci", "remove token ci", "removed token ci"),
    ],
)
async def test_a_destroying_command_shows_its_effect_asks_on_a_terminal_and_is_recorded(
    cluster: Cluster, command: str, effect: str, entry: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("SUDO_UID", raising=False)
    await with_storages(cluster)
    await run_beside("token", "add", "ci", "--role", "admin", **cluster.settings)
    cluster.san.volumes |= {"vm-100-disk-0": GIB, "running": GIB}
    cluster.san.hosts["a"].active.add("running")
    before = await cluster.history()
    dry = await run_beside(*command.split(), "--dry-run", **cluster.settings)
    declined = await answered("n", *command.split(), **cluster.settings)
    assert (dry.code, declined.code) == (0, 69)
    assert effect in dry.out
    assert effect in " ".join((declined.out + declined.err).split())
    assert await cluster.history() == before
    assert (await run_beside(*command.split(), "--yes", **cluster.settings)).code == 0
    last, *earlier = await cluster.history()
    assert last["summary"].startswith(entry)
    assert (last["author"], earlier) == (name_of_user(os.getuid()), before)


@pytest.mark.system
@pytest.mark.parametrize("command", [f"storage grow {WWID}", "config set verbosity=3", f"storage retire {WWID}"])
async def test_a_change_during_maintenance_needs_an_answer(cluster: Cluster, command: str) -> None:
    cluster.san.disk, now = None, int(time.time())
    window = windows.Window(7, ("switch:x",), "switch x", now, now + 3600, "firmware")
    async with open_store(cluster.url, node="a") as store:
        await store.swap(windows.FILE, windows.encode([window], now), None)
    line, words = "in maintenance: switch x (window 7)", command.split()
    dry = await run_beside(*words, "--dry-run", "-o", "json", **cluster.settings)
    assert line in json.loads(dry.out)["warnings"]
    declined = await answered("n", *words, **cluster.settings)
    assert (declined.code, declined.err.count(line), await cluster.history()) == (69, 1, [])
    assert cluster.san.steps("Rescan", "Flush") == []
    assert (await run_beside(*words, **cluster.settings)).code == 69
    ran = await run_beside(*words, "--yes", **cluster.settings)
    assert (ran.code, ran.err.count(f"warning: {line}")) == (0, 1)


@pytest.mark.system
@pytest.mark.parametrize(("answer", "options"), [("y", ()), ("n", ("--yes",))])
async def test_a_confirmed_volume_is_freed(cluster: Cluster, answer: str, options: tuple[str, ...]) -> None:
    await with_storages(cluster)
    cluster.san.volumes["old"] = GIB
    assert (await answered(answer, "storage", "free", "vms:old", *options, **cluster.settings)).code == 0
    assert cluster.san.volumes == {}


@pytest.mark.parametrize("base", ["db", WWID.upper(), "/dev/mapper/db", "san:db"])
async def test_luns_nodes_and_sizes_are_read_as_typed(cluster: Cluster, base: str) -> None:
    await cluster.run("add", "multipath", "san")
    made = await cluster.run("add", "lvm", "vms", "--base", base, "--vgname", "vms", "--nodes", "A, later", "--yes")
    assert "no node 'later'" in made.err
    row = (await cluster.json("list"))["storages"][1]
    assert (row["base"], row["nodes"]) == (f"san:{WWID}", ["a", "later"])
    assert (await cluster.json("allocate", "vms", "1.5 GiB", "--vmid", "100"))["size"] == 3 * GIB // 2
    bare = await cluster.run("allocate", "vms", "32", "--vmid", "100")
    assert (bare.code, "write 32G" in bare.err, len(cluster.san.volumes)) == (69, True, 1)


async def test_a_restore_names_the_active_volumes_of_a_storage_that_it_removes(cluster):
    file = str(cluster.directory / "backup")
    await run_beside("store", "backup", file, **cluster.settings)
    await with_storages(cluster)
    await cluster.run("allocate", "vms", "1G", "--vmid", "100")
    await cluster.run("activate", "vms:vm-100-disk-0")
    shown = await run_beside("store", "restore", file, "--dry-run", **cluster.settings)
    assert (shown.code, "node a: vm-100-disk-0 is active" in shown.err) == (69, True)


@pytest.mark.parametrize("command", ["grow", "retire"])
async def test_an_unknown_lun_gets_a_hint(cluster, command):
    cluster.san.hosts["a"] = Host(paths={}, map=None)
    for option in ("--dry-run", "--yes"):
        unknown = await cluster.run(command, "dbb", option)
        assert (unknown.code, "(did you mean db?)" in unknown.err) == (69, True)


@pytest.mark.parametrize("output", ["table", "json"])
@pytest.mark.parametrize(
    ("words", "host", "failing"),
    [
        pytest.param(("retire", WWID), Host(holders=(Holder("mount", "/srv", "dm-3"),)), None, id="in use"),
        pytest.param(("retire", WWID), Host(), None, id="a group"),
        pytest.param(("grow", WWID), Host(usable=1), None, id="failed paths"),
        pytest.param(("grow", WWID), Host(), "Holders", id="silent"),
        pytest.param(("rescan",), Host(), "Discover", id="cannot scan"),
    ],
)
async def test_a_dry_run_has_the_exit_code_of_the_refusal(cluster, words, host, failing, output):
    cluster.san.hosts["a"] = host
    cluster.san.volumes["old"] = GIB
    cluster.san.fails["a", failing] = Unreachable("no reply")
    for option in ("--dry-run", "--yes"):
        ran = await cluster.run(*words, option, "-o", output)
        assert ran.code == 69
        assert not {"--force", "--without"} & {*(ran.out + ran.err).split()}


async def test_the_status_of_many_storages_takes_one_task(cluster: Cluster) -> None:
    text = "".join(f"lvm: {name}\n\tvgname {name}\n\n" for name in ("vms", "lost", "gone"))
    async with open_store(cluster.url, node="a") as store:
        await store.swap("storage.cfg", f"{text}lvm: off\n\tvgname off\n\tdisable\n".encode(), None)
    rows = json.loads((await cluster.run("status", "-o", "json")).out)
    assert [row["reason"] for row in rows] == [None, "there is no group lost", "there is no group gone", "disabled"]
    assert cluster.san.told == [("a", "GroupStatuses")]
