"""Change Proxmox VE's configuration with its own command, which checks, locks and writes the files."""

from __future__ import annotations

import re
from typing import Final

import msgspec
from msgspec.structs import replace

from pathfleet.core.storage.proxmox_tasks import PATHS, SETTABLE, ChangeProxmox
from pathfleet.errors import BadRequest, Busy, Conflict, Malformed, NotFound, PathfleetError, Refused
from pathfleet.system.process import program
from pathfleet.system.process.program import Ended, Runner

#: It starts a Perl interpreter and waits up to 10 s for a lock.
_SECONDS: Final = 40.0
#: Lines that do not tell why it failed: progress, usage, warnings about the locale and about other parts of a file.
_NOISE: Final = re.compile(
    r"trying to acquire |400 Parameter verification failed|(USAGE: )?pvesh |perl: warning|\s|$"
    r"|file \S+ line \d+|ipcc_send_rec\[[23]\]|storage does not support content type '(?!none)"
)
_LOCKED: Final = re.compile(r"cfs-lock 'file-(\S+)_(cfg|conf)' error: got lock request timeout")
#: What to do, by a part of the error.
_AWAY: Final = {
    "no quorum": "the cluster has no quorum; start enough nodes for a majority (see `pvecm status`)",
    **dict.fromkeys(
        ("filesystem not online", "ipcc_send_rec"), "pmxcfs does not run; run `systemctl start pve-cluster`"
    ),
}


class Pvesh:
    """The command `pvesh`. It runs as root and needs a quorum."""

    def __init__(self, run: Runner = program.patient) -> None:
        self._run = run

    async def change(self, task: ChangeProxmox) -> None:
        """Carry out a change.

        Raises BadRequest, Conflict if the file has changed, Busy if it is locked, Refused, NotFound, NotDone.
        """
        if unknown := {*task.values, *task.delete} - SETTABLE[task.kind]:
            raise BadRequest(dict.fromkeys(sorted(unknown), f"pathfleet does not set this of a {task.kind}"))
        if task.kind == "storage" and await self._type_of(task) != "lvm":
            raise BadRequest({"type": "pathfleet adds and changes only storages of type lvm"})
        done = await self._run("pvesh", *_arguments(task), deadline_seconds=_SECONDS)
        if done.code != 0:
            raise _error(task, done)

    async def _type_of(self, task: ChangeProxmox) -> object:
        """Return the type of a storage. The agent's user must not change any other one."""
        if task.action == "create":
            return task.values.get("type")
        path = f"{PATHS[task.kind]}/{task.id}"
        found = await self._run("pvesh", "get", path, "--output-format", "json", deadline_seconds=_SECONDS)
        if found.code != 0:
            raise _error(task, found)
        try:
            return msgspec.json.decode(found.out, type=dict[str, object]).get("type")
        except msgspec.DecodeError as error:
            raise Malformed(f"`pvesh get {path}` printed no JSON object: {error}") from error


def _error(task: ChangeProxmox, done: Ended) -> PathfleetError:
    """Return the error of a failed call. The exit code tells nothing, because Perl exits with its last errno."""
    lines = [line for line in done.complaint.split("\n") if not _NOISE.match(line)]
    said = replace(done, complaint="\n".join(lines) or done.complaint).said
    what = "the custom configuration" if task.kind == "overrides" else f"{task.kind} {task.id}"
    if "detected modified configuration" in said:
        return Conflict(f"{what}: the file has changed since it was read; nothing was changed")
    if lock := _LOCKED.search(said):
        return Busy(
            f"cannot change {what}: another process holds the lock of {lock[1]}.{lock[2]}; try again. The lock of a"
            " process that has ended expires after two minutes, or later if nodes leave and join"
        )
    if why := next((why for part, why in _AWAY.items() if any(part in line for line in lines)), None):
        return Refused(f"cannot change {what}: {why}")
    why = f"Proxmox VE rejected the change of {what}: {said}"
    return NotFound(why) if "does not exist" in said or "has no explicit multipath entry" in said else Refused(why)


def _arguments(task: ChangeProxmox) -> list[str]:
    path, values = PATHS[task.kind], dict(task.values)
    if task.kind != "overrides":
        if task.action == "create":
            values[task.kind] = task.id
        else:
            path = f"{path}/{task.id}"
    if task.delete:
        values["delete"] = ",".join(task.delete)
    if task.digest and task.takes_digest:
        values["digest"] = task.digest
    return [task.action, path, *(word for key, value in values.items() for word in (f"--{key}", value))]
