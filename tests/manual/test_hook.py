"""The hook script of the manual runs as it is printed."""

import re
import shutil
import sys
from pathlib import Path

import pytest

from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from pathfleet.store.sqlite import engine as sqlite
from tests.core.tables import table
from tests.manual.pages import ROOT
from tests.patience import BUSY_SECONDS, until
from tests.proxmox import demo, hook


def _program(file, text):
    file.write_text(text)
    file.chmod(0o755)


def installed(directory, pathfleet):
    """Return a function that runs the hook on a node whose `pathfleet` is this line of the shell, or absent."""
    (script,) = re.findall(r"```shell\n(#!/bin/sh\n.*?)```", (ROOT / "docs/automation.md").read_text(), re.DOTALL)
    programs = directory / "programs"
    programs.mkdir()
    (programs / "timeout").symlink_to(shutil.which("timeout"))
    _program(directory / "hook.sh", script)
    if pathfleet:
        _program(programs / "pathfleet", f"#!/bin/sh\n{pathfleet}\n")
    return lambda number, phase="pre-start": hook.run(directory / "hook.sh", number, phase, str(programs))


@table(
    ("pathfleet", "starts"),
    {
        "ready": ("exit 0", True),
        "not ready": ("exit 2", False),
        "cannot tell": ("exit 3", True),
        "a release without the command": ("exit 64", True),
        "a defect": ("exit 69", True),
        "a broken installation": ("exit 1", True),
        "removed": (None, True),
    },
)
async def test_only_a_clear_no_stops_a_start(pathfleet, starts, tmp_path):
    assert (await installed(tmp_path, pathfleet)(101))[0] == starts


@pytest.mark.parametrize("phase", hook.PHASES[1:])
async def test_other_phases_do_nothing(phase, tmp_path):
    assert await installed(tmp_path, "echo asked; exit 2")(101, phase) == (True, "")


@pytest.mark.long
async def test_a_command_that_hangs_is_ended_with_its_second_process(tmp_path):
    starts, log = await installed(tmp_path, f"trap '' TERM; ({shutil.which('sleep')} 60; echo late) & wait")(101)
    assert starts
    assert "late" not in log


@pytest.mark.system
async def test_a_guest_starts_unless_its_own_lun_has_no_path(tmp_path, monkeypatch):
    monkeypatch.setattr(demo, "DIRECTORY", tmp_path)
    monkeypatch.setattr(sqlite, "SQLiteStore", demo.Shared)
    cluster = demo.Cluster.prepared(san_file.find(str(Path(demo.__file__).with_suffix(".toml"))), tmp_path)
    start = installed(tmp_path, f'exec {sys.executable} -m pathfleet --config {tmp_path}/pve1.toml "$@"')

    async def logs(number, text):
        return await until(lambda: start(number), lambda task: text in task[1], seconds=BUSY_SECONDS)

    async with cluster.running():
        assert (await logs(102, "pve1 is ready for guest 102"))[0]  # its configuration is on pve2
        inflict(cluster.san, "unmap", "vm2", "pve1")
        starts, log = await logs(102, "LUN vm2 is not presented to pve1")
        assert not starts
        assert "LUN vm2: " in log
        (tmp_path / "pve/nodes/pve2/qemu-server/102.conf").write_text("scsi0: vm1:vm-102-disk-0\n")
        assert (await start(102))[0]
        assert (await start(999))[0]
    starts, log = await start(100)
    assert starts
    assert "the agent does not answer" in log
