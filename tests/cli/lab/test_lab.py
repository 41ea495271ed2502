from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import yaml

from pathfleet.lab import MARKER
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import FAULTS
from pathfleet.lab.fabric.topology import Applied
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.commands import Ran, offered, run, run_beside
from tests.fakes import FakeDaemon
from tests.lab.bench import SMALL
from tests.patience import until
from tests.replies import group, map_, path, reply


@pytest.fixture
async def lab(tmp_path: Path) -> AsyncIterator[Demo]:
    """A running lab in `tmp_path`, at 100 times the normal speed."""
    demo = Demo.prepared(san_file.load(SMALL), tmp_path)
    demo.san.clock.speed = 100
    async with demo.running():
        yield demo


async def ask(tmp_path: Path, *arguments: str) -> Ran:
    return await run_beside("lab", *arguments, "--directory", str(tmp_path))


@pytest.mark.usefixtures("lab")
async def test_break_and_mend_print_the_current_faults(tmp_path: Path) -> None:
    ran = await ask(tmp_path, "break", "switch-a")
    assert (ran.code, ran.out, ran.err) == (0, "now: break switch-a\n", "")
    ran = await ask(tmp_path, "break", "vm1", "20G", "--fault", "resize")
    assert ran.out == "now: break switch-a\nnow: resize vm1 20G\n"
    ran = await ask(tmp_path, "mend", "switch-a")
    assert ran.out == "now: resize vm1 20G\n"
    ran = await ask(tmp_path, "mend", "vm1", "--fault", "resize")
    assert (ran.code, ran.out) == (0, "nothing is broken\n")


async def test_mend_all_ends_every_fault(tmp_path: Path, lab: Demo) -> None:
    for component, *more in (["switch-a"], ["pve1", "--fault", "dead"], ["vm1", "pve1", "--fault", "unmap"]):
        assert (await ask(tmp_path, "break", component, *more)).code == 0
    ran = await ask(tmp_path, "mend", "--all")
    assert (ran.code, ran.out) == (0, "nothing is broken\n")
    assert (lab.san.applied, lab.san.fabric.broken) == ([], set())


@pytest.mark.usefixtures("lab")
async def test_show_lists_every_component_with_its_faults(tmp_path: Path) -> None:
    for component, fault in (("switch-a", "break"), ("switch-a", "marginal"), ("pve1:sda", "offline")):
        await ask(tmp_path, "break", component, "--fault", fault)
    ran = await ask(tmp_path, "show")
    rows = [line.split() for line in ran.out.splitlines()]
    assert (ran.code, rows[0]) == (0, ["COMPONENT", "KIND", "FAULT"])
    assert ["switch-a", "switch", "break,", "marginal"] in rows
    assert ["switch-b", "switch"] in rows
    assert ["pve1:sda", "offline"] in rows


async def test_show_prints_the_same_data_as_json_and_yaml(tmp_path: Path, lab: Demo) -> None:
    await ask(tmp_path, "break", "vm1", "20G", "--fault", "resize")
    as_json = json.loads((await ask(tmp_path, "show", "-o", "json")).out)
    assert as_json == yaml.safe_load((await ask(tmp_path, "show", "-o", "yaml")).out)
    assert as_json == {
        "components": lab.san.components(),
        "faults": [{"fault": "resize", "component": "vm1", "value": "20G"}],
        "error": None,
        "devices": {f"pve{node}-hba{port}": f"pve{node}/host{port + 1}" for node in (1, 2) for port in (0, 1)},
    }


@pytest.mark.usefixtures("lab")
async def test_show_has_both_names_of_an_hba(tmp_path: Path) -> None:
    assert "\npve2-hba1 (pve2/host2)  " in (await ask(tmp_path, "show")).out


async def test_run_starts_the_steps_of_a_file(tmp_path: Path, lab: Demo) -> None:
    script = tmp_path / "script.toml"
    script.write_text('[[steps]]\nat = 1\nbreak = "switch-a"\n')
    ran = await ask(tmp_path, "run", str(script))
    assert ran.code == 0
    assert ran.out.startswith(f"started {script}; ")
    await until(lambda: lab.san.applied)
    assert lab.san.applied == [Applied("break", "switch-a")]


@pytest.mark.usefixtures("lab")
@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (["break", "nothing"], "this lab has no LUN 'nothing'"),
        (["break", "switch-a", "--fault", "dead"], "dead switch-a: switch-a is a switch; dead needs host"),
        (["break", "vm1", "--fault", "resize"], "resize vm1: add SIZE"),
        (["mend", "nothing"], "this lab has no LUN 'nothing'"),
        (["run", "bad.toml"], "step 1: name one of"),
        (["run", "bytes.toml"], "bytes.toml, line 1: invalid UTF-8"),
    ],
    ids=lambda value: " ".join(value) if isinstance(value, list) else "",
)
async def test_a_rejected_request_exits_with_78_and_a_reason(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, arguments: list[str], reason: str
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "bad.toml").write_text("[[steps]]\nat = 1\n")
    (tmp_path / "bytes.toml").write_bytes(b"\xff")
    ran = await ask(tmp_path, *arguments)
    assert (ran.code, ran.out) == (78, "")
    assert ran.err.startswith(f"pathfleet: {reason}")


@pytest.mark.usefixtures("lab")
async def test_output_has_no_terminal_escapes(tmp_path: Path) -> None:
    ran = await ask(tmp_path, "break", "pve1", "\x1b[2J")
    assert ran.code == 78
    assert "\x1b" not in ran.out + ran.err


def test_faults_explains_every_fault() -> None:
    ran = run("lab", "faults")
    assert (ran.code, ran.err) == (0, "")
    head, *rows = ran.out.splitlines()
    assert head.split() == ["FAULT", "OF", "VALUE", "MEANS"]
    assert [row.split()[0] for row in rows] == list(FAULTS)
    assert all(row.endswith(fault.help) for row, fault in zip(rows, FAULTS.values(), strict=True))
    document = json.loads(run("lab", "faults", "-o", "json").out)
    assert [(row["fault"], tuple(row["applies-to"]), row["value"] or "") for row in document] == [
        (name, fault.applies_to, fault.value) for name, fault in FAULTS.items()
    ]


@pytest.mark.parametrize(
    "arguments",
    [
        [], ["nonsense"], ["break"], ["break", "a", "b", "c"], ["break", "a", "--fault", "boom"], ["mend"],
        ["mend", "a", "--all"], ["run"], ["run", "absent.toml"], ["show", "x"], ["show", "-o", "xml"],
        ["faults", "x"], ["import", "x"],
    ],
    ids=" ".join,
)  # fmt: skip
def test_wrong_usage_exits_with_64(arguments: list[str]) -> None:
    ran = run("lab", *arguments)
    assert (ran.code, ran.out) == (64, "")
    assert "Usage: pathfleet lab" in ran.err


@pytest.mark.parametrize("arguments", [["show"], ["break", "a"], ["mend", "a"], ["mend", "--all"]], ids=" ".join)
def test_without_a_lab_it_exits_with_78_and_names_the_next_step(tmp_path: Path, arguments: list[str]) -> None:
    ran = run("lab", *arguments, "--directory", str(tmp_path))
    assert (ran.code, ran.out) == (78, "")
    assert ran.err.startswith(f"pathfleet: no lab responds at {tmp_path}/control ")
    assert "start one with `pathfleet demo`, or name it with --directory" in ran.err


@pytest.mark.system
async def test_components_and_faults_are_completed(tmp_path: Path, lab: Demo) -> None:
    assert await offered(f"pathfleet lab break --directory {tmp_path} switch-", tmp_path) == ["switch-a", "switch-b"]
    assert await offered(f"pathfleet lab mend --directory {tmp_path} pve1-", tmp_path) == ["pve1-hba0", "pve1-hba1"]
    assert await offered("pathfleet lab break x --fault ", tmp_path) == list(FAULTS)
    assert await offered("pathfleet lab mend x --fault cl", tmp_path) == ["clone", "closes"]
    assert len(lab.san.components()) > 10


async def test_without_a_lab_completion_is_empty(tmp_path: Path) -> None:
    assert await offered(f"pathfleet lab break --directory {tmp_path} s", tmp_path) == []


async def imported(lab: Demo, *arguments: str) -> Ran:
    return await run_beside("--config", str(lab.settings_file("pve1")), "lab", "import", *arguments)


async def both_reported(tmp_path: Path) -> None:
    async with SQLiteStore(tmp_path / "store/cluster.db", node="test") as store, asyncio.timeout(30):
        async for _ in store.changes():
            if sum("multipath" in values for values in (await store.all_values()).values()) == 2:
                return


async def test_import_prints_the_topology_of_the_configured_node(tmp_path: Path, lab: Demo) -> None:
    await both_reported(tmp_path)
    ran = await imported(lab)
    assert (ran.code, ran.err) == (0, "")
    found = san_file.load(ran.out)
    assert [host.name for host in found.hosts] == ["pve1", "pve2"]
    assert {lun.wwid for lun in found.luns} == {lun.wwid for lun in lab.san.topology.luns}


async def test_import_to_a_file_prints_the_next_command(tmp_path: Path, lab: Demo) -> None:
    file = tmp_path / "mine.toml"
    ran = await imported(lab, "--to", str(file))
    assert (ran.code, ran.out) == (0, f"wrote 3 LUNs; start the lab with `pathfleet demo --topology {file}`\n")
    assert len(san_file.load(file.read_text()).luns) == 3


async def test_import_to_an_unwritable_file_exits_with_78(tmp_path: Path, lab: Demo) -> None:
    ran = await imported(lab, "--to", str(tmp_path / "absent/mine.toml"))
    assert (ran.code, ran.out) == (78, "")
    assert f"cannot write {tmp_path}/absent/mine.toml: No such file or directory" in ran.err


async def test_import_without_the_store_warns_and_has_this_node_only(tmp_path: Path, lab: Demo) -> None:
    await ask(tmp_path, "break", "store", "--fault", "store")
    ran = await imported(lab)
    assert ran.code == 0
    assert ran.err.startswith("pathfleet: the topology has only this node: ")
    assert [host.name for host in san_file.load(ran.out).hosts] == ["pve1"]


async def test_import_without_known_ports_exits_with_78(tmp_path: Path) -> None:
    (tmp_path / "sys").mkdir()
    async with FakeDaemon(str(tmp_path / "socket"), reply(map_("x1", group(path("pfa"))))) as daemon:
        ran = await run_beside(
            "lab", "import",
            multipathd_socket=daemon.address, sysfs=f"{tmp_path}/sys", state_directory=str(tmp_path),
        )  # fmt: skip
    assert (ran.code, ran.out) == (78, "")
    assert "sysfs shows both ports of no path" in ran.err


async def test_import_without_multipathd_exits_with_3(tmp_path: Path) -> None:
    ran = await run_beside("lab", "import", multipathd_socket=str(tmp_path / "absent"), state_directory=str(tmp_path))
    assert (ran.code, ran.out) == (3, "")
    assert "no process listens at" in ran.err


@pytest.mark.parametrize(
    ("files", "asked"),
    [(["pve1.toml", MARKER], "control"), ([], "control"), (["pve1.toml"], "pathfleet-demo/control")],
    ids=["stopped", "deleted", "no demo"],
)
def test_the_settings_of_a_demo_never_lead_to_another(tmp_path, monkeypatch, files, asked):
    monkeypatch.setattr("pathfleet.cli.lab.lab.default_directory", lambda: tmp_path / "pathfleet-demo")
    for name in files:
        (tmp_path / name).touch()
    ran = run("lab", "mend", "--all", config=str(tmp_path / "pve1.toml"))
    assert ran.code == 78
    assert f"no lab responds at {tmp_path / asked} " in ran.err
