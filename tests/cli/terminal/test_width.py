"""What people see on a terminal of 80 columns, in a cluster with long names and several faults."""

from __future__ import annotations

import asyncio
import functools
import re
import shlex

import click.testing
import pytest

from pathfleet.cli import _STATES
from pathfleet.cli.terminal import confirm, render
from tests.cli.commands import Ran, run
from tests.core.fabric.san import TOPOLOGIES
from tests.truth import timelapse
from tests.truth.admin import rehearse

pytestmark = pytest.mark.system

NODE, OTHER, SILENT = (f"hypervisor-fra-{number}" for number in (1, 2, 3))
LUN = "oracle-production-1"
SAN = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [
        {name = "array1", controllers = 2, ports = 2, transport = "fc"},
        {name = "array2", controllers = 2, ports = 2, transport = "iscsi"},
    ]
    hosts = [{name = "hypervisor-fra-", count = 3}]
    [[luns]]
    name = "oracle-production-"
    count = 3
    size = "9G"
    array = "array1"
    aliases = ["oracle-production-1", "oracle-production-2"]
    [[luns]]
    name = "backup-repository"
    size = "1500G"
    array = "array2"
"""
CHANGES = (
    "name set switch:A/1 brocade-g720-frankfurt-row-12",
    "doctor mute single-point-of-failure --days 3 --reason 'the second cable is ordered, and arrives on Monday'",
    "token add grafana-dashboard-production --role auditor",
    "config set --at-once --yes no-path-retry=12 --comment 'ticket 4711: the vendor wants it since the new firmware'",
    "maintenance start switch:A/1 --for 2h --force --reason 'firmware upgrade to 9.2.1, ticket 4712' --yes",
)
TABLES = (
    *(
        "status",
        "status --all",
        f"status {LUN}",
        "top --once",
        "top --once --paths",
        "top --stalls",
        "impact",
        "maps",
        f"maps {LUN}",
    ),
    *(f"node {OTHER} --paths", f"node {SILENT}", f"node {NODE} --fabric", "doctor explain", "doctor mutes"),
    *("config show", "config status", "config diff", "config history", "config lun list", "config properties"),
    *("storage list", "storage status", "baseline show", "fabric list", "name list", "maintenance list"),
    *("token list", "store check", "lab show", "lab faults"),
)
HEAD = re.compile(r" *[A-Z][A-Z:/ ]*  +[A-Z].*")


async def seen(admin, line: str, streams: tuple[str, ...] = ("<stdout>",), on: str = NODE) -> Ran:
    """Run a command on the terminal, and return its output without colors."""
    arguments = "--config", str(admin.demo.settings_file(on)), *shlex.split(line)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(click.testing._NamedTextIOWrapper, "isatty", lambda own: own.name in streams, raising=False)
        patch.setenv("COLUMNS", "80")
        patch.setenv("LINES", "24")
        ran = await timelapse.beside(functools.partial(run, *arguments))
    return Ran(ran.code, click.unstyle(ran.out), ran.err)


def in_tables(text: str) -> list[str]:
    """Return the lines with columns from each head to the next empty line, and those below their rows."""
    found, is_table = [], False
    for line in text.splitlines():
        is_table = bool(line) and (is_table or bool(HEAD.fullmatch(line)))
        found += [line] if is_table and "  " in line else []
    return found


async def tables_fit(admin) -> None:
    for command in TABLES:
        lines = in_tables((await seen(admin, command)).out)
        assert lines[1:], command
        assert [line for line in lines if len(line) > 80 and line.split()[1:]] == [], command
    lines = (await seen(admin, "doctor")).out.splitlines()
    assert 60 < max(map(len, lines)) <= 80
    assert not any("the node: the node is" in line for line in lines)
    stalls = (await admin.types("top --stalls", on=NODE, code=None)).out
    assert f"{LUN}, oracle-production-2  " in stalls


async def sentences_fit(admin) -> None:
    for command in ("history", "storage rescan", f"config lun remove {LUN} --force --dry-run"):
        shown, piped = await seen(admin, command, ("<stdout>", "<stderr>")), await seen(admin, command, ())
        assert max(map(len, (shown.out + shown.err).splitlines())) <= 80, command
        assert max(map(len, (piped.out + piped.err).splitlines())) > 80, command


async def groups_show_their_state_only_to_people(admin) -> None:
    for group, command in _STATES.items():
        bare, whole = await seen(admin, group), await seen(admin, f"{group} {command}")
        assert (bare.code, bare.out.split()[:2]) == (whole.code, whole.out.split()[:2])
        assert bare.code != 64
        assert f"`pathfleet {group} --help`" in bare.err
        piped = await admin.types(group, on=NODE, code=64)
        assert (piped.out, piped.err.split()[0]) == ("", "Usage:")


async def the_doctor_takes_the_name_of_a_node(admin) -> None:
    def problems(found):
        return sorted(each["id"] for each in found["problems"])

    there = await admin.reads("doctor --node", on=OTHER)
    here = await admin.reads(f"doctor --node {OTHER.upper()}.example.com", on=NODE)
    assert (here["examined"], problems(here)) == ([OTHER], problems(there))
    assert problems(here) != problems(await admin.reads(f"doctor --node={NODE}", on=NODE))
    silent = await admin.reads(f"doctor --node {SILENT}", on=NODE)
    assert silent["examined"] == []
    assert SILENT in {each["node"] for each in silent["unexamined"]}
    assert any(each["nodes"] == [SILENT] for each in silent["problems"])
    assert "no node 'nosuch'" in (await admin.types("doctor --node nosuch", on=NODE, code=69)).err
    assert "second cable" in (await admin.types("doctor --node mutes", on=NODE)).out


def test_tables_groups_and_the_doctor_of_another_node() -> None:
    async def work(admin):
        for line in (*CHANGES, f"config lun add {admin.wwid(LUN)} --alias {LUN} --at-once --yes"):
            with admin.hurrying():
                await admin.types(line, on=NODE)
        await asyncio.sleep(30)
        await admin.breaks("switch-a", wait=0)
        await admin.breaks(f"{OTHER}-hba1", wait=0)
        await admin.breaks(SILENT, "agent", wait=0)
        await asyncio.sleep(60)
        await tables_fit(admin)
        await sentences_fit(admin)
        await groups_show_their_state_only_to_people(admin)
        await the_doctor_takes_the_name_of_a_node(admin)

    rehearse(SAN, work)


async def one_cable_fits_on_a_screen(admin) -> None:
    await admin.breaks("pve3-hba1")
    for command in ("status", "node pve3", "impact switch:A/1", "impact pve3"):
        text = (await seen(admin, command, on="pve1")).out
        lines = text.splitlines()
        assert len(lines) < 24, text
        assert max(map(len, lines)) <= 80, text
        assert "VM 103" in text
        assert "other problem" not in text
    assert "after a reboot" in lines[3], "it follows the answer, which has two lines, and the migration targets"
    assert "Not checked" not in text
    assert set(re.findall(r"process\s+(\w+)", text)) == {"fio"}, "only users that the answer has not named"


async def each_fault_has_its_own_guests(admin) -> None:
    await admin.flaps("pve2-hba1")
    await admin.breaks("pve2-hba1", wait=5)
    await admin.breaks("switch-a", wait=20)
    text = (await seen(admin, "status", on="pve1")).out.partition("\nadvice")[0]
    rows = [" ".join(row.split()) for row in re.split(r"\n  (?=\w)", text)[1:]]
    switch, flapping, cable = rows
    assert [sorted(re.findall(r"VM (\d+)", row)) for row in rows] == [["101", "102", "103", "104"], [], []]
    assert "and flapping" in flapping
    assert text.count("no path to") == 1
    assert re.search(rf"no path .*took the last path, after .*{cable[:3]}.*\) .*I/O can fail in about \d+ s", switch)
    assert f"adds to the outage under {switch[:3]}" in cable


def test_faults_in_the_demo() -> None:
    async def work(admin):
        await asyncio.sleep(20)
        await one_cable_fits_on_a_screen(admin)
        await each_fault_has_its_own_guests(admin)

    rehearse(TOPOLOGIES["demo"], work)


def test_a_question_wraps_between_words(monkeypatch, capsys) -> None:
    question = "Is VM 102 (mail) off? " * 9
    monkeypatch.setattr(render, "terminal_width", lambda **_: 80)
    monkeypatch.setattr("click.termui.visible_prompt_func", lambda prompt: click.echo(prompt, err=True) or "y")
    assert confirm.confirmed(question)
    printed = capsys.readouterr().err
    assert printed.split()[:-1] == question.split()
    assert max(map(len, printed.splitlines())) <= 80
