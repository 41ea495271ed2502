from __future__ import annotations

import asyncio
import contextlib
import os
import sys
import textwrap
import time
from pathlib import Path

import pytest

from pathfleet.errors import Busy, StoreError
from pathfleet.system.process import program
from pathfleet.system.process.program import Ended, NotDone, StillRunning
from tests.patience import BUSY_SECONDS


async def test_what_a_program_prints_and_complains_of_are_two_things() -> None:
    done = await program.ended("/bin/sh", "-c", "echo out; echo oh >&2; echo no >&2; exit 3", deadline_seconds=10)
    assert done == Ended(3, "out\n", "oh\nno\n")
    assert done.said == "oh; no"
    assert Ended(1, "", "").said == "no error output"


async def test_only_the_given_environment_is_handed_on(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SECRET", "x")
    done = await program.ended(
        "/bin/sh", "-c", 'echo "$SECRET$GIVEN"', deadline_seconds=10, environment={"GIVEN": "y"}
    )
    assert done.out == "y\n"


async def test_a_program_is_found_in_the_given_path_only(tmp_path: Path) -> None:
    (tmp_path / "tool").write_text("#!/bin/sh\necho found\n")
    (tmp_path / "tool").chmod(0o755)
    assert (await program.ended("tool", deadline_seconds=10, environment={"PATH": str(tmp_path)})).out == "found\n"
    with pytest.raises(NotDone, match="cannot run `tool`"):
        await program.ended("tool", deadline_seconds=10, environment={"PATH": "/nowhere"})


async def test_a_program_that_hangs_is_ended_at_the_deadline(tmp_path: Path) -> None:
    began, pid_file = time.monotonic(), tmp_path / "pid"
    with pytest.raises(NotDone, match=r"did not finish within 1 s"):
        await program.ended("/bin/sh", "-c", f"echo $$ > {pid_file}; exec sleep 60", deadline_seconds=1)
    assert time.monotonic() - began < BUSY_SECONDS
    with pytest.raises(ProcessLookupError):
        os.kill(int(pid_file.read_text()), 0)


async def test_a_program_that_is_run_for_its_effect_fails_with_its_complaint() -> None:
    await program.run("/bin/true", deadline_seconds=10)
    with pytest.raises(StoreError, match="failed with exit code 4: oh"):
        await program.run("/bin/sh", "-c", "echo oh >&2; exit 4", deadline_seconds=10)
    with pytest.raises(StoreError, match="cannot run"):
        await program.run("/nowhere", deadline_seconds=10)


async def test_a_patient_program_is_never_killed(tmp_path: Path) -> None:
    pid_file, go = tmp_path / "pid", tmp_path / "go"
    os.mkfifo(go)
    # a shell waits for `read` in a trap of nothing: as LVM does while devices are suspended
    script = f"trap '' TERM; echo $$ > {pid_file}; read line < {go}; echo done; exit 3"
    with pytest.raises(StillRunning, match=r"is still running after 1 s because the LUN does not respond") as caught:
        await program.patient("/bin/sh", "-c", script, deadline_seconds=1)
    os.kill(int(pid_file.read_text()), 0)
    assert not caught.value.end.done()
    await asyncio.to_thread(go.write_text, "x\n")
    async with asyncio.timeout(30):
        assert await caught.value.end == (b"done\n", b"")


async def test_a_patient_program_stops_on_sigterm() -> None:
    with pytest.raises(NotDone, match=r"did not finish within 0.2 s and was stopped"):
        await program.patient("/bin/sleep", "60", deadline_seconds=0.2)


async def test_a_patient_program_returns_its_result(tmp_path: Path) -> None:
    done = await program.patient("sh", "-c", "echo out; echo oh >&2; exit 3", deadline_seconds=10)
    assert done == Ended(3, "out\n", "oh\n")
    (tmp_path / "tool").write_text('#!/bin/sh\necho "$GIVEN"\n')
    (tmp_path / "tool").chmod(0o755)
    environment = {"PATH": str(tmp_path), "GIVEN": "y"}
    assert (await program.patient("tool", deadline_seconds=10, environment=environment)).out == "y\n"
    with pytest.raises(NotDone, match="cannot run `tool`"):
        await program.patient("tool", deadline_seconds=10, environment={"PATH": "/nowhere"})


KILLED = """
    import asyncio, sys
    from pathlib import Path
    from pathfleet.system.process.program import Changes

    asyncio.run(Changes(Path(sys.argv[1]))("sh", "-c", sys.argv[2], deadline_seconds=60))
"""


async def test_no_change_starts_while_a_program_of_a_killed_process_runs(tmp_path: Path) -> None:
    lock, begun, go = tmp_path / "lock", tmp_path / "begun", tmp_path / "go"
    os.mkfifo(begun)
    os.mkfifo(go)
    # as LVM does, it closes what it inherits beyond the three standard descriptors
    script = f"exec 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&-; echo > {begun}; read line < {go}; echo > {begun}"
    first = await asyncio.create_subprocess_exec(sys.executable, "-c", textwrap.dedent(KILLED), lock, script)
    assert await asyncio.to_thread(begun.read_text) == "\n"
    first.kill()
    await first.wait()
    after_restart = program.Changes(lock)
    with pytest.raises(Busy, match="before the executor's restart still runs; nothing was changed"):
        await after_restart("true", deadline_seconds=10)
    await asyncio.to_thread(go.write_text, "x\n")
    assert await asyncio.to_thread(begun.read_text) == "\n"
    async with asyncio.timeout(30):
        while True:  # its last word comes a moment before its end
            with contextlib.suppress(Busy):
                assert (await after_restart("true", deadline_seconds=10)).code == 0
                break
            await asyncio.sleep(0.01)


async def test_programs_of_one_process_that_change_something_run_side_by_side(tmp_path: Path) -> None:
    changes, meeting = program.Changes(tmp_path / "lock"), tmp_path / "meeting"
    os.mkfifo(meeting)
    ends = await asyncio.gather(
        changes("sh", "-c", f"echo met > {meeting}", deadline_seconds=30),
        changes("cat", str(meeting), deadline_seconds=30),
    )
    assert [end.out for end in ends] == ["", "met\n"]
