"""Runs commands in this process or in another one."""

from __future__ import annotations

import asyncio
import os
import sys
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from click.testing import CliRunner

from pathfleet.cli import main


@dataclass
class Ran:
    """The result of a command. `both` has the two outputs in their order, if it ran in this process."""

    code: int
    out: str
    err: str
    both: str = field(default="", compare=False, repr=False)


def run(*arguments: str, stdin: bytes = b"", **environment: str) -> Ran:
    """Run a command in this process. The names of variables omit `PATHFLEET_`."""
    variables = {f"PATHFLEET_{name.upper()}": value for name, value in environment.items()}
    with (
        CliRunner().isolation(stdin, variables) as (out, err, both),
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setattr(sys, "argv", ["pathfleet", *arguments])
        with pytest.raises(SystemExit) as end:
            main()
        sys.stdout.flush()
        assert isinstance(end.value.code, int)
        return Ran(end.value.code, *(each.getvalue().decode() for each in (out, err, both)))


async def run_beside(*arguments: str, stdin: bytes = b"", **environment: str) -> Ran:
    """Run a command in a thread, so that servers in this process can respond."""
    return await asyncio.to_thread(run, *arguments, stdin=stdin, **environment)


async def spawn(*arguments: str, stdin: bytes = b"", **environment: str) -> Ran:
    """Run a command in another process, with the full names of variables."""
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-m", "pathfleet", *arguments,
        env={**os.environ, **environment},
        stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE,
    )  # fmt: skip
    try:
        out, err = await asyncio.wait_for(process.communicate(stdin), 120)
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    assert process.returncode is not None
    return Ran(process.returncode, out.decode(), err.decode())


async def offered(words: str, tmp_path: Path, **settings: str) -> list[str]:
    """Return the completions of bash for the last word."""
    count = str(len(words.split(" ")) - 1)
    variables = {
        "_PATHFLEET_COMPLETE": "bash_complete",
        "COMP_WORDS": words,
        "COMP_CWORD": count,
        "PATHFLEET_STATE_DIRECTORY": str(tmp_path),
    }
    ran = await spawn(stdin=b"", **variables, **settings)
    assert ran.err == ""
    return [line.partition(",")[2] for line in ran.out.splitlines() if line]
