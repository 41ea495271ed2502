"""The hook script of a guest, as `exec_hookscript` of pve-guest-common 6.0 runs it for VMs and containers."""

import asyncio
import subprocess

PHASES = ("pre-start", "post-pci-prepare", "post-start", "pre-stop", "post-stop")
#: In these phases, a failure ends the start. A VM's storages are activated only after the first.
_DECISIVE = ("pre-start", "post-pci-prepare")


async def run(script, number, phase, path):
    """Return whether the task goes on, and its log. It waits for the end of the output without a limit."""
    done = await asyncio.to_thread(
        subprocess.run,
        [script, str(number), phase],
        env={"PATH": path},
        cwd="/",
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    return done.returncode == 0 or phase not in _DECISIVE, done.stdout
