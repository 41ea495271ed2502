"""A rolling upgrade: nodes of the previous and of this release share a store."""

from __future__ import annotations

import asyncio
import base64
import json
import os
import subprocess
import sys
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from pathfleet.core.config.configuration import FILE
from pathfleet.core.report import report
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire import wire
from pathfleet.lab.fabric import faults, san_file
from pathfleet.lab.fabric.san import San
from pathfleet.store import open_store
from pathfleet.system.maps.multipathd import Multipathd
from tests.cli.commands import spawn
from tests.executor.apply_bench import FRAGILE, lab, wwid
from tests.patience import PROCESS_SECONDS, until
from tests.system.receivers import keys, webhook
from tests.upgrade.previous import Member

pytestmark = pytest.mark.xdist_group("upgrade")  # one worker compiles the previous release

ALERT_SECONDS = ROLLOUT_SECONDS = 180
either_first = pytest.mark.parametrize("cluster", ["pve1", "pve2"], indirect=True, ids=lambda name: f"{name} first")
CFG = b"defaults: defaults\n\tno-path-retry 7\n"


class Cluster(NamedTuple):
    """One node has the previous release, and the other one this. `lun` is a WWID."""

    san: San
    old: Member
    new: Member
    url: str
    lun: str


@pytest.fixture(params=["pve2"])
async def cluster(request: pytest.FixtureRequest, tmp_path: Path, previous: Path) -> AsyncIterator[Cluster]:
    """The parameter is the upgraded node."""
    san = San(
        san_file.load(FRAGILE),
        sockets=lambda host: str(tmp_path / f"{host}.socket"),
        files=tmp_path / "files",
    )
    async with san.running():
        (waiting,) = san.nodes.keys() - {request.param}
        old = Member(san.nodes[waiting], tmp_path, previous)
        new = Member(san.nodes[request.param], tmp_path)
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
    return {node["node"]: node for node in nodes}


def all_applied(nodes: dict[str, Any]) -> bool:
    return len(nodes) == 2 and {node["state"] for node in nodes.values()} == {"applied"}


#: Reads a report and writes it again.
_REWRITE = """
import base64, json, sys, msgspec
from pathfleet.core.report import report
from pathfleet.core.wire import wire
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
                assert "no_path_retry 7" in await host.multipathd.effective()
                assert lun in await host.names()  # no admin has confirmed the rename


async def test_both_releases_share_matrix_and_causes(cluster):
    members = (cluster.old, cluster.new)
    await until(
        partial(seen, cluster.old),
        lambda luns: luns.get(cluster.lun) == {"pve1": 4, "pve2": 4},
        seconds=PROCESS_SECONDS,
    )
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
    for words, code in (("status --one-line", 1), ("maps", 0), ("impact fabric:B", 2), ("node pve2", 0)):
        ran = await spawn(*words.split(), **cluster.old.environment | {"PYTHONPATH": ""})  # beside the old agent
        assert (ran.code, ran.err, bool(ran.out)) == (code, "", True), words


@pytest.mark.long_table
@either_first
async def test_a_change_of_either_release_rolls_out_to_both(cluster):
    members = (cluster.old, cluster.new)
    for number, writer in enumerate(members, start=77):
        ran = await writer.run("config", "set", f"no-path-retry={number}", "--yes")
        assert ran.code == 0, ran.err
        for member in members:
            await until(partial(standings, member), all_applied, seconds=ROLLOUT_SECONDS)
            effective = await Multipathd(cluster.san.nodes[member.name].multipathd_socket).effective()
            assert f"no_path_retry {number}" in effective


@pytest.mark.long_table
@either_first
async def test_an_outage_pages_and_either_release_acknowledges_it(cluster):
    async def errors(member):
        return [problem for problem in (await member.json("status"))["problems"] if problem["severity"] == "error"]

    def change_ports(change):
        for port in ("hba0", "hba1"):
            change(cluster.san, "break", f"{cluster.old.name}-{port}")
        cluster.old.tree.write()

    members = (cluster.old, cluster.new)
    async with webhook() as (url, received):
        await until(
            partial(seen, cluster.new), lambda luns: len(luns.get(cluster.lun, ())) == 2, seconds=PROCESS_SECONDS
        )
        assert (await cluster.old.run("alerts", "routes", "add", "pager", url, "--only-errors")).code == 0
        change_ports(faults.inflict)
        paged = await until(lambda: keys(received, "begin"), seconds=ALERT_SECONDS)

        for writer, reader in (members, members[::-1]):
            (outage,) = await until(partial(errors, writer), lambda found: len(found) == 1, seconds=PROCESS_SECONDS)
            ran = await writer.run("accept", outage["id"], "--days", "1", "--yes")
            assert ran.code == 0, ran.err
            await until(partial(errors, reader), lambda found: found[0]["mute"], seconds=PROCESS_SECONDS)
            assert (await reader.run("doctor", "unmute", outage["code"], "--subject", outage["subject"])).code == 0
            await until(partial(errors, writer), lambda found: not found[0]["mute"], seconds=PROCESS_SECONDS)

        change_ports(faults.relieve)
        await until(lambda: paged <= keys(received, "end"), seconds=ALERT_SECONDS)
