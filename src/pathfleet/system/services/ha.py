"""Request the maintenance mode of Proxmox VE's HA manager, for which its API has no call."""

from __future__ import annotations

import os
import shutil
from typing import Final

from pathfleet.errors import Refused
from pathfleet.system.process import program

#: It starts a Perl interpreter and waits up to 10 s for a lock.
_SECONDS: Final = 30.0


async def request(node: str, *, on: bool) -> None:
    """Queue a request, which the master can still drop. Raises Refused if it is not queued, NotDone if it may be."""
    found = shutil.which("ha-manager") or shutil.which("ha-manager", path="/usr/sbin")  # cron's PATH lacks that
    if found is None:
        raise Refused("cannot find the command `ha-manager`")
    arguments = "crm-command", "node-maintenance", "enable" if on else "disable", node
    done = await program.ended(found, *arguments, deadline_seconds=_SECONDS, environment={**os.environ, "LC_ALL": "C"})
    if done.code != 0:
        raise (program.NotDone if done.code < 0 else Refused)(f"`ha-manager` failed: {done.said}")
