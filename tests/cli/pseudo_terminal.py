"""Runs a command with a terminal as its input and error output."""

from __future__ import annotations

import asyncio
import os
import pty
import sys

from tests.cli.commands import Ran


async def answered(answer: str, *arguments: str, **environment: str) -> Ran:
    """Run a command and type an answer. The names of variables omit `PATHFLEET_`."""
    variables = {f"PATHFLEET_{name.upper()}": value for name, value in environment.items()}
    controller, terminal = pty.openpty()
    try:
        os.write(controller, f"{answer}\n".encode())
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-m", "pathfleet", *arguments,
            env=os.environ | variables, stdin=terminal, stdout=asyncio.subprocess.PIPE, stderr=terminal,
        )  # fmt: skip
        out, _ = await process.communicate()
        return Ran(process.returncode, out.decode(), os.read(controller, 65536).decode())
    finally:
        os.close(controller)
        os.close(terminal)
