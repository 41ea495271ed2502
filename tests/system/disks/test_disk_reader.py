"""Programs that read disks take turns, and none starts beside one that hangs."""

import asyncio
import os
import signal
import time
from asyncio.subprocess import Process

import pytest

from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.errors import CannotTell
from pathfleet.system.disks.disk_reader import DiskReader
from pathfleet.system.facts.examine import with_lvm
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process.program import NotDone
from pathfleet.system.storage.lvm import LVM


async def test_programs_take_turns(tmp_path):
    command = "sh", "-c", 'mkdir "$0" && rmdir "$0"', str(tmp_path / "alone")
    results = await asyncio.gather(*(DiskReader(tmp_path)(*command, deadline_seconds=60) for _ in range(4)))
    assert [result.code for result in results] == [0] * 4


async def test_only_simultaneous_examinations_share_a_run(tmp_path):
    async def pid(since):
        return (await DiskReader(tmp_path, since)("sh", "-c", "echo $$", deadline_seconds=60)).out

    began = time.monotonic()
    of_doctor, of_executor = await asyncio.gather(pid(began), pid(began))
    assert of_doctor == of_executor
    assert len({of_doctor, await pid(None), await pid(time.monotonic())}) == 3


async def test_a_program_that_was_only_slow_holds_up_no_other(tmp_path, monkeypatch):
    monkeypatch.setattr("pathfleet.system.process.program._KILL_SECONDS", 60)
    with pytest.raises(NotDone):
        await DiskReader(tmp_path)("sleep", "600", deadline_seconds=0)
    assert (await DiskReader(tmp_path)("true", deadline_seconds=60)).code == 0


async def test_none_starts_until_a_hanging_program_exits(tmp_path, monkeypatch):
    survivors = []
    monkeypatch.setattr(Process, "kill", lambda process: survivors.append(process))  # noqa: PLW0108 - a method
    with pytest.raises(CannotTell, match="still waits"):
        await DiskReader(tmp_path)("sleep", "600", deadline_seconds=0)
    (survivor,) = survivors
    try:
        with pytest.raises(CannotTell, match=f"process {survivor.pid}"):
            await DiskReader(tmp_path)("touch", str(tmp_path / "second"), deadline_seconds=60)
        assert not (tmp_path / "second").exists()
        (gap,) = (await with_lvm(NodeFacts("a", 1), Sysfs(tmp_path), DiskReader(tmp_path), None)).unexamined
        assert f"sleep (process {survivor.pid})" in gap.why
    finally:
        os.kill(survivor.pid, signal.SIGKILL)
        await survivor.communicate()
    assert (await DiskReader(tmp_path)("true", deadline_seconds=60)).code == 0


async def test_one_report_without_the_stalled_lun_runs_beside_one_that_hangs(tmp_path, monkeypatch):
    (tmp_path / "lvm").write_text("""#!/bin/sh\necho '{"report": [{"pv": []}]}'\n""")
    (tmp_path / "lvm").chmod(0o755)
    monkeypatch.setattr("pathfleet.system.storage.lvm._ENVIRONMENT", {"PATH": str(tmp_path)})
    monkeypatch.setattr("pathfleet.system.process.program._KILL_SECONDS", 0)
    lvm, survivors = LVM(DiskReader(tmp_path)), []
    monkeypatch.setattr(Process, "kill", lambda process: survivors.append(process))  # noqa: PLW0108 - a method

    async def hang():
        with pytest.raises(CannotTell, match="`pathfleet status`"):
            await DiskReader(tmp_path, has_spare=True)("sleep", "600", deadline_seconds=0)

    try:
        await hang()
        with pytest.raises(CannotTell, match="still waits"):
            await lvm.avoiding([]).disks()
        assert await lvm.avoiding(["3600a"]).disks() == ()
        await hang()
        with pytest.raises(CannotTell, match="still waits"):
            await lvm.avoiding(["3600a"]).disks()
    finally:
        for survivor in survivors:
            os.kill(survivor.pid, signal.SIGKILL)
            await survivor.communicate()
