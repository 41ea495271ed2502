"""Change Proxmox VE's configuration with its own command, which checks, locks and writes the files."""

from __future__ import annotations

from typing import Final

import msgspec

from pathfleet.core.storage.proxmox_tasks import PATHS, SETTABLE, ChangeProxmox
from pathfleet.errors import BadRequest, Conflict, Malformed, NotFound, Refused
from pathfleet.system import program
from pathfleet.system.program import Runner

#: It starts a Perl interpreter and waits up to 10 s for a lock.
_SECONDS: Final = 40.0


class Pvesh:
    """The command `pvesh`. It runs as root and needs a quorum."""

    def __init__(self, run: Runner = program.patient) -> None:
        self._run = run

    async def change(self, task: ChangeProxmox) -> None:
        """Carry out a change. Raises BadRequest, Conflict if the file has changed, Refused, NotFound, NotDone."""
        if unknown := {*task.values, *task.delete} - SETTABLE[task.kind]:
            raise BadRequest(dict.fromkeys(sorted(unknown), f"pathfleet does not set this of a {task.kind}"))
        if task.kind == "storage" and await self._type_of(task) != "lvm":
            raise BadRequest({"type": "pathfleet adds and changes only storages of type lvm"})
        done = await self._run("pvesh", *_arguments(task), deadline_seconds=_SECONDS)
        if done.code == 0:
            return
        if "detected modified configuration" in done.complaint:
            raise Conflict(f"{task.kind} {task.id}: the file has changed since it was read; nothing was changed")
        why = f"Proxmox VE rejected the change of {task.kind} {task.id or 'text'}: {done.said}"
        is_absent = "does not exist" in done.complaint or "has no explicit multipath entry" in done.complaint
        raise NotFound(why) if is_absent else Refused(why)

    async def _type_of(self, task: ChangeProxmox) -> object:
        """Return the type of a storage. The agent's user must not change any other one."""
        if task.action == "create":
            return task.values.get("type")
        path = f"{PATHS[task.kind]}/{task.id}"
        found = await self._run("pvesh", "get", path, "--output-format", "json", deadline_seconds=_SECONDS)
        if found.code != 0:
            raise NotFound(f"cannot read storage {task.id}: {found.said}")
        try:
            return msgspec.json.decode(found.out, type=dict[str, object]).get("type")
        except msgspec.DecodeError as error:
            raise Malformed(f"`pvesh get {path}` printed no JSON object: {error}") from error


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
