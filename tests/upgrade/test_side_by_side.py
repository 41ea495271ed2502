"""A rolling upgrade: nodes of the previous and of this release share a store."""

from __future__ import annotations

import asyncio
import base64
import json
import os
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from pathfleet.core.config.configuration import FILE, combined_digest
from pathfleet.core.report import report
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire import wire
from pathfleet.lab.fabric import faults, san_file
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.san import San
from pathfleet.store import open_store
from tests.cli.commands import spawn
from tests.executor.apply_bench import FRAGILE, lab, wwid
from tests.patience import PROCESS_SECONDS, until
from tests.upgrade.previous import Member

pytestmark = pytest.mark.xdist_group("upgrade")  # one worker compiles the previous release

CFG = b"defaults: defaults\n\tno-path-retry 7\n"


class Cluster(NamedTuple):
    """`pve1` has the previous release and `pve2` this one. `lun` is a WWID."""

    san: San
    old: Member
    new: Member
    url: str
    lun: str


@pytest.fixture
async def cluster(tmp_path: Path, previous: Path) -> AsyncIterator[Cluster]:
    san = San(
        san_file.load(FRAGILE),
        sockets=lambda host: str(tmp_path / f"{host}.socket"),
        files=tmp_path / "files",
        clock=Clock(speed=1000),
    )
    async with san.running():
        first, second = san.nodes.values()
        old, new = Member(first, tmp_path, previous), Member(second, tmp_path)
        url = old.environment["PATHFLEET_STORE"]
        async with open_store(url, node="operator"):
            pass  # commands do not create a store
        async with old.running(), new.running():
            yield Cluster(san, old, new, url, san.fabric.lun("vm1").wwid)


async def seen(member: Member) -> dict[str, dict[str, int]]:
    """Return the number of usable paths of each LUN on each node, as a member shows it."""
    document = await member.json("status")
    return {
        lun["wwid"]: {name: cell["paths-active"] for name, cell in lun["nodes"].items()} for lun in document["luns"]
    }


async def standings(member: Member) -> dict[str, Any]:
    """Return the state of the configuration on each node, as a member shows it."""
    nodes = (await member.json("config", "status"))["nodes"]
    # the previous release has another word for this state
    return {node["node"]: node | {"state": node["state"].replace("in-force", "applied")} for node in nodes}


def all_applied(nodes: dict[str, Any]) -> bool:
    return len(nodes) == 2 and {node["state"] for node in nodes.values()} == {"applied"}


#: Reads a report and writes it again.
_REWRITE = """
import base64, json, sys, msgspec
from pathfleet.core import report, wire
said = report.decode({key: base64.b64decode(value) for key, value in json.load(sys.stdin).items()})
contents = report.contents(said.maps, limit=32000)
print(json.dumps({key: base64.b64encode(wire.stamp(each, 7)).decode() for key, each in contents.items()}))
"""


@pytest.mark.parametrize("count", [3, 1000])
def test_each_release_reads_the_reports_of_the_other(previous: Path, count: int) -> None:
    maps = {
        f"3600a098038314c6c6e3f4b6f{number:07x}": MapReport("degraded", 3, 4, number << 30, "fc")
        for number in range(count)
    }
    written = {key: wire.stamp(each, 7) for key, each in report.contents(maps, limit=32000).items()}
    ran = subprocess.run(
        [sys.executable, "-c", _REWRITE],
        input=json.dumps({key: base64.b64encode(value).decode() for key, value in written.items()}),
        env={**os.environ, "PYTHONPATH": str(previous)},
        capture_output=True,
        text=True,
        check=True,
    )
    rewritten = {key: base64.b64decode(value) for key, value in json.loads(ran.stdout).items()}
    said = report.decode(rewritten)
    assert said is not None
    assert (said.maps, len(rewritten) > 1) == (maps, len(written) > 1)


async def test_both_releases_show_the_same_matrix(cluster: Cluster) -> None:
    def usable(paths: int) -> Callable[[dict[str, dict[str, int]]], bool]:
        return lambda luns: [*luns.values()] == [{"pve1": 4, "pve2": paths}] * 3

    for member in (cluster.old, cluster.new):
        await until(partial(seen, member), usable(4), seconds=PROCESS_SECONDS)
    faults.inflict(cluster.san, "break", "pve2-hba0")
    for member in (cluster.new, cluster.old):
        await until(partial(seen, member), usable(2), seconds=PROCESS_SECONDS)
    for asking, asked, why in (
        (
            cluster.old,
            cluster.new,
            "which accepts no requests from releases before 0.2: upgrade pathfleet on node pve1",
        ),
        (cluster.new, cluster.old, "node pve1 has pathfleet 0.1.0, which is too old for this request: upgrade it"),
    ):
        # the agent of 0.1 learns only at its next poll that a node is online
        ran = await until(
            partial(asking.run, "node", asked.name), lambda ran: "is offline" not in ran.err, seconds=PROCESS_SECONDS
        )
        assert why in ran.err


async def test_both_releases_apply_the_changes_of_either(cluster: Cluster) -> None:
    assert (await cluster.old.run("config", "lun", "add", cluster.lun)).code == 0
    for member in (cluster.old, cluster.new):
        await until(partial(standings, member), all_applied, seconds=PROCESS_SECONDS)
    refused = await cluster.new.run("config", "lun", "set", cluster.lun, "nodes=pve1")
    assert (refused.code, "pve1 has 0.1.0" in refused.err) == (69, True)
    assert (await cluster.new.run("config", "set", "no-path-retry=9", "--yes")).code == 0
    for member in (cluster.old, cluster.new):
        await until(partial(standings, member), all_applied, seconds=PROCESS_SECONDS)


async def test_an_error_of_the_previous_release_does_not_stop_other_nodes(cluster: Cluster) -> None:
    newer = CFG + b"\tof-a-newer-release 1\n"
    async with open_store(cluster.url, node="operator") as store:
        revision = await store.swap(FILE, newer, None)

        def told(nodes: dict[str, Any]) -> bool:
            has = {name: (node["state"], node["digest"]) for name, node in nodes.items() if name != "operator"}
            return has == {"pve1": ("failed", None), "pve2": ("applied", combined_digest(newer, b""))}

        for member in (cluster.old, cluster.new):
            nodes = await until(partial(standings, member), told, seconds=PROCESS_SECONDS)
            assert "of-a-newer-release" in nodes["pve1"]["error"]
        assert "no property `of-a-newer-release`" in nodes["pve2"]["left-out"]
        await store.swap(FILE, CFG, revision)
        await until(
            partial(standings, cluster.new),
            lambda nodes: all_applied(nodes) and "pve1" in nodes,
            seconds=PROCESS_SECONDS,
        )


async def test_an_upgrade_and_a_downgrade_keep_the_configuration_and_names(tmp_path: Path, previous: Path) -> None:
    async with lab(tmp_path, FRAGILE.replace("count = 2", "count = 1")) as (host,):
        lun = wwid(host, "vm1")
        async with open_store(f"sqlite://{tmp_path}/cluster.db", node="operator") as store:
            await store.swap(FILE, CFG + f"\nwwid: {lun}\n\talias db\n".encode(), None)
        for release in (previous, None, previous):
            member = Member(host.node, tmp_path, release)
            async with member.running():
                # wait for the release that runs now, because the store can still have the other one's value
                await until(
                    partial(asyncio.to_thread, member.log),
                    lambda log: "applied digest" in log,
                    seconds=PROCESS_SECONDS,
                )
                await until(
                    partial(standings, member),
                    lambda nodes: nodes["pve1"]["state"] == "applied",
                    seconds=PROCESS_SECONDS,
                )
                assert "db" in await host.names()


@pytest.mark.parametrize(
    ("previous", "sees_disks"),
    [("661ef4e", False), ("b36002b4", True), ("262db778", True), ("100426b9", True)],
    ids=["0.2", "0.4", "0.5", "0.6"],
    indirect=["previous"],
)
async def test_the_last_release_shares_matrix_causes_and_configuration(cluster, sees_disks):
    members = (cluster.old, cluster.new)
    await until(
        partial(seen, cluster.old),
        lambda luns: luns.get(cluster.lun) == {"pve1": 4, "pve2": 4},
        seconds=PROCESS_SECONDS,
    )
    assert (await cluster.new.run("config", "set", "no-path-retry=9", "--no-canary", "--yes")).code == 0
    await until(partial(standings, cluster.old), all_applied, seconds=PROCESS_SECONDS)
    faults.inflict(cluster.san, "break", "pve2-hba0")
    for member, other in (members, members[::-1]):
        await until(
            partial(seen, member),
            lambda luns: [*luns.values()] == [{"pve1": 4, "pve2": 2}] * 3,
            seconds=PROCESS_SECONDS,
        )
        await until(
            partial(member.json, "causes"),
            lambda found: {node for each in found["causes"] for node in each["nodes"]} == {"pve2"},
            seconds=PROCESS_SECONDS,
        )
        assert (await member.json("node", other.name))["source"] == "agent"
    limits = (await cluster.new.json("impact", "fabric:A"))["limits"]
    unseen = "The release of pathfleet on pve1 does not report disks that are used without a map."
    assert (unseen not in limits) == sees_disks
    for words, code in (("status --one-line", 1), ("maps", 0), ("impact fabric:B", 2), ("node pve2", 0)):
        ran = await spawn(*words.split(), **cluster.old.environment | {"PYTHONPATH": ""})  # beside the old agent
        assert (ran.code, ran.err, bool(ran.out)) == (code, "", True), words
