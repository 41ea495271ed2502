"""The readers: what each command or API shows for each LUN on each node, and for the whole cluster."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import msgspec
from msgspec import Struct

from pathfleet.errors import PathfleetError
from pathfleet.lab.demo.demo import Demo
from tests.cli.api import AsyncClient
from tests.cli.commands import Ran, run
from tests.truth.timelapse import beside

#: (node, WWID) -> the state, with `*` for a flag, or `absent`.
Cells = Mapping[tuple[str, str], str]
ABSENT = "absent"


class Reading(Struct, frozen=True):
    """The output of one reader. `cells` is None if it has no LUNs, and `healthy` is None if it has no verdict.

    `is_asked`: the data comes from the node itself, not from its report.
    """

    reader: str
    cells: Cells | None
    healthy: bool | None
    text: str = ""
    counts: Mapping[str, int] | None = None
    is_asked: bool = False


async def readings(demo: Demo, cells: list[tuple[str, str]], *, asks_nodes: bool) -> list[Reading]:
    """Return the output of each reader. Commands run on the first running node.

    `asks_nodes`: include the slower readers that send requests to every node.
    """
    up = [node.name for node in demo.san.nodes.values() if node.powered and node.agent_runs]
    here = demo.settings_file(up[0])
    found = [await _status(here, cells), await _one_line(here)]
    found += [await _matrix(here.with_name(f"{node}.api"), node, cells) for node in up]
    found += [await _metrics(here.with_name(f"{up[0]}.api")), await _alerts(here)]
    if not asks_nodes:
        return found
    found += [await _doctor(here), await _luns(here.with_name(f"{up[0]}.api"), cells)]
    found += [await _node(here, node, cells) for node in sorted({node for node, _ in cells})]
    return found


async def at_a_glance(demo: Demo, cells: list[tuple[str, str]]) -> list[Reading]:
    """Return the output of the first running node's web UI."""
    node = next(node.name for node in demo.san.nodes.values() if node.powered and node.agent_runs)
    return [await _matrix(demo.settings_file(node).with_name(f"{node}.api"), node, cells)]


async def shows_stuck(demo: Demo, guest: str) -> dict[str, bool]:
    """Return for each reader whether it shows a guest as paused or with a dead disk. No other guest may be stuck."""
    here = demo.settings_file(next(iter(demo.san.nodes)))
    socket, words = here.with_suffix(".api"), re.compile("is paused after an I/O error|holds a dead disk")
    shown = {}
    for command in (("status",), ("status", "--one-line"), ("status", guest), ("top", guest), ("alerts", "list")):
        shown[" ".join(command)] = bool(words.search(" ".join((await _command(here, *command)).out.split())))
    table: Any = await AsyncClient(socket).get(("cluster", "multipath", "guests", "table"), dict)
    shown["table of guests"] = any(row["run-state"] in ("paused", "dead-disk") for row in table["guests"])
    shown["metrics"] = "\npathfleet_guest_stuck{" in await _metrics_text(socket)
    return shown


async def shows_failed_io(demo: Demo) -> bool:
    ran = await _command(demo.settings_file(next(iter(demo.san.nodes))), "status", "-o", "json")
    return '"io-failed"' in ran.out


async def acknowledge_failed_io(demo: Demo) -> None:
    ran = await _command(
        demo.settings_file(next(iter(demo.san.nodes))), "accept", "io-failed:cluster", "--acknowledge", "--yes"
    )
    assert ran.code == 0, ran


async def _command(config: Path, *arguments: str) -> Ran:
    return await beside(lambda: run("--config", str(config), *arguments))


async def _status(config: Path, cells: list[tuple[str, str]]) -> Reading:
    ran = await _command(config, "status", "--all")
    if ran.code:
        return Reading("status", None, healthy=False, text=ran.err)
    return of_table(ran.out, cells)


def of_table(printed: str, cells: list[tuple[str, str]]) -> Reading:
    """Read the table of `pathfleet status` by its columns."""
    lines = printed.splitlines()
    head = next((line for line in lines if line.startswith("LUN ")), "")
    shown, table = {}, lines[lines.index(head) :] if head else []  # a cause above it can name a WWID too
    for node, wwid in cells:
        row = next((line for line in table if wwid in line), None)
        column = re.search(rf"(?<= ){re.escape(node)}(?= |$)", head)
        shown[node, wwid] = _glyph(row[column.start() :].split()[0]) if row and column else ABSENT
    # problems follow the headline, and come before advice and what is not examined
    healthy = not any(line.startswith(("error ", "warning ", "info ")) for line in lines[1:2])
    return Reading("status", shown, healthy=healthy, text=lines[0])


def _glyph(text: str) -> str:
    signs = {"✗": "failed", "x": "failed", "—": "missing", "-": "missing", "!": "degraded", "?": "unknown"}
    if text[0] in "·.":
        return ABSENT
    return signs.get(text[0], "optimal") + ("*" if "*" in text else "")


async def _one_line(config: Path) -> Reading:
    ran = await _command(config, "status", "--one-line")
    return Reading("status --one-line", None, healthy=ran.code == 0, text=ran.out.strip())


async def _matrix(socket: Path, node: str, cells: list[tuple[str, str]]) -> Reading:
    """Read the data of a node's web UI."""
    reader = f"API and web UI of {node}"
    try:
        status: Any = await AsyncClient(socket).get(("cluster", "multipath", "status"), dict)
    except PathfleetError as error:
        return Reading(reader, None, healthy=False, text=str(error))
    return of_matrix(reader, status, cells)


def of_matrix(reader: str, status: Any, cells: list[tuple[str, str]]) -> Reading:
    by_wwid = {lun["wwid"]: lun["nodes"] for lun in status["luns"]}
    shown = {(node, wwid): _cell(by_wwid.get(wwid, {}).get(node)) for node, wwid in cells}
    counts = Counter(lun["cluster-state"] for lun in status["luns"])
    remarks = [*status["warnings"], *(row["reason"] for row in status["nodes"] if row["reason"])]
    remarks += [each["title"] for each in status["problems"] if each["severity"] != "info"]
    healthy = set(counts) <= {"optimal"} and not remarks and not any("*" in word for word in shown.values())
    return Reading(reader, shown, healthy=healthy, text=json.dumps(counts), counts=counts)


async def _luns(socket: Path, cells: list[tuple[str, str]]) -> Reading:
    """Read the data of `pathfleet status LUN` for each LUN."""
    on: dict[tuple[str, str], Any] = {}
    for wwid in {wwid for _, wwid in cells}:
        try:
            lun: Any = await AsyncClient(socket).get(("cluster", "multipath", "lun"), dict, {"name": wwid})
        except PathfleetError as error:
            if str(error).startswith("no node reports a LUN"):
                continue
            return Reading("status LUN", None, healthy=False, text=str(error))
        on |= {(each["node"], wwid): each for each in lun["nodes"]}
    # a silent node that never had the LUN has no cell in the matrix
    unseen = {where for where, each in on.items() if each["state"] == "unknown" and each["paths-total"] is None}
    return Reading("status LUN", {where: _cell(on.get(where)) for where in cells if where not in unseen}, healthy=None)


def _cell(cell: Mapping[str, Any] | None) -> str:
    return cell["state"] + ("*" if cell["flags"] else "") if cell else ABSENT


async def _metrics_text(socket: Path) -> str:
    import httpx2

    transport = httpx2.AsyncHTTPTransport(uds=str(socket))
    async with httpx2.AsyncClient(transport=transport) as client:
        return (await client.get("http://agent/api2/json/metrics")).text


async def _metrics(socket: Path) -> Reading:
    text = await _metrics_text(socket)
    found = re.findall(r'^pathfleet_luns\{state="(.*)"\} (\S+)$', text, re.MULTILINE)
    counts = {state: int(float(number)) for state, number in found if float(number)}
    return Reading("metrics", None, healthy=None, text=str(counts), counts=counts)


async def _alerts(config: Path) -> Reading:
    """Read the alerts. Without any, they give no verdict, because not every fault is an alert."""
    ran = await _command(config, "alerts", "list")
    return Reading("alerts", None, healthy=None if ran.out.startswith("no alerts") else False, text=ran.out or ran.err)


async def _doctor(config: Path) -> Reading:
    ran = await _command(config, "doctor")
    return Reading("doctor", None, healthy=ran.code == 0, text=(ran.out or ran.err).strip().splitlines()[-1])


async def _node(config: Path, node: str, cells: list[tuple[str, str]]) -> Reading:
    """Read `pathfleet node NODE` as JSON, which has all data of its table."""
    ran = await _command(config, "node", node, "-o", "json")
    if ran.code:
        return Reading(f"node {node}", None, healthy=False, text=ran.err)
    answer: Any = msgspec.json.decode(ran.out)
    shown = dict.fromkeys(((name, wwid) for name, wwid in cells if name == node), ABSENT)
    for row in (answer["answer"] or {"maps": []})["maps"]:
        shown[node, row["wwid"]] = row["health"] + ("*" if row["flags"] else "")
    for row in answer["reported"] or []:
        shown[node, row["wwid"]] = row["state"] + ("*" if row["flags"] else "")
    return Reading(f"node {node}", shown, healthy=None, text=answer["source"], is_asked=answer["source"] != "store")
