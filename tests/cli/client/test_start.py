"""A command loads only what it runs."""

import asyncio
import sys

import pytest

from tests.cli.commands import run_beside
from tests.lab.demos import running
from tests.patience import until

pytestmark = pytest.mark.system

#: The most modules of pathfleet for each command that works without the store and an event loop.
WITHOUT_STORE = {
    "config properties": 30,
    "config show data": 65,
    "causes": 70,
    "node pve2": 135,
    "history": 100,
    "report": 118,
    "alerts list": 80,
    "alerts routes": 80,
    "baseline show": 90,
    "doctor explain single-path": 195,
    "lab show": 35,
    "lab mend --all": 35,
    "status --one-line": 32,
    "status": 80,
    "maps": 39,
    "impact fabric:A": 32,
}
#: The same for the other commands.
LIMITS = {
    "config show": 120,
    "config overrides show": 120,
    "config export": 165,
    "config history": 120,
    "config lint": 120,
    "config status": 155,
    "config diff": 155,
    "config lun list": 170,
    "storage list": 120,
    "storage status": 145,
    "storage content luns": 160,
    "storage content vm2": 140,
    "storage path vm2:vm-101-disk-0": 140,
    "storage activate vm2:vm-101-disk-0": 152,
    "storage deactivate vm2:vm-100-disk-0": 152,
    "storage set vm2 content=images,rootdir --dry-run": 155,
    "storage remove vm2 --force --dry-run": 155,
    "storage add multipath probe --dry-run": 155,
    "storage allocate vm2 1G --vmid 999 --dry-run": 160,
    "name list": 155,
    "fabric list": 375,
    "maintenance list": 395,
    "doctor mutes": 95,
    "doctor unmute single-path --dry-run": 95,
    "token list": 95,
    "token add probe --role auditor --dry-run": 95,
    "store backup -": 146,
    "store repair --dry-run": 146,
    "alerts routes remove none --dry-run": 165,
}
SLOW = {"httpx2", "rich", "pathfleet.library"}
OF_STORE = {"asyncio", "ssl", "logging", "pathfleet.store"}


async def loaded(*arguments):
    """Return the exit code of a command in another process, and the modules that it loads."""
    code = "import atexit, sys; atexit.register(lambda: print(*sys.modules, file=sys.stderr))"
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-c", f"{code}; from pathfleet.cli import main; main()", *arguments,
        stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.PIPE,
    )  # fmt: skip
    _, modules = await asyncio.wait_for(process.communicate(), 60)
    return process.returncode, {*modules.decode().split()}


async def test_each_command_loads_few_modules(tmp_path, monkeypatch):
    async def is_ready():
        reaches_all = (await run_beside("config", "show", "data")).code == 0
        return reaches_all and "all paths return" in (await run_beside("impact", "node:pve2")).out

    faults = {}
    async with running(tmp_path / "lab") as demo:
        monkeypatch.setenv("PATHFLEET_CONFIG", str(demo.settings_file("pve1")))
        await until(is_ready)
        for command, most in (WITHOUT_STORE | LIMITS).items():
            code, modules = await loaded(*command.split())
            count = sum(name.startswith("pathfleet") for name in modules)
            needless = modules & (SLOW | OF_STORE if command in WITHOUT_STORE else SLOW)
            if code not in (0, 1) or count > most or needless:
                faults[command] = f"exit code {code}, {count} modules", *needless
    assert not faults, "\n".join(map(str, faults.items()))
