"""multipathd's systemd unit: restart it after a configuration crashed it, kill it when it hangs."""

from __future__ import annotations

from functools import partial

from msgspec import Struct

from pathfleet.system.process import program
from pathfleet.system.process.program import Command

_UNIT = "multipathd.service"


class MultipathdUnit(Struct, frozen=True):
    """The unit. Both methods raise StoreError."""

    run: Command = partial(program.run, deadline_seconds=5.0)

    async def start(self) -> None:
        """Request a start, even if systemd stopped restarting it."""
        await self.run("systemctl", "reset-failed", _UNIT)
        await self.run("systemctl", "start", "--no-block", _UNIT)

    async def kill(self) -> None:
        """Kill a process that ignores other signals. The kernel's maps continue to work."""
        await self.run("systemctl", "kill", "--signal=KILL", _UNIT)
