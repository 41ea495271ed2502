"""The state files of a node that an earlier release wrote."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path
from typing import Final

from pathfleet.atomic_files import Directory, Disk, told

#: Release 0.1 kept the records of the executor in this folder of the agent's state directory.
_FORMER_FOLDER: Final = "apply"
_EXECUTOR_RECORDS: Final = ("journal.json", "owned-wwids.json", "leaving-maps.json")


def has_executor_records(agent_directory: Path) -> bool:
    """Return whether the agent's state directory still has the records of the executor."""
    return os.path.lexists(agent_directory / _FORMER_FOLDER)


def move_executor_records(agent_directory: Path, target: Path, disk: Disk) -> None:
    """Move these records to a folder whose lock the caller holds. Those that it already has are newer.

    Raises DiskTrouble, also if another user could have written them.
    """
    with Directory(agent_directory / _FORMER_FOLDER, disk, private=True) as former:
        for name in _EXECUTOR_RECORDS:
            content = former.read(name)
            if content is not None and not os.path.lexists(target / name):
                _write(target, name, content, disk)
            former.remove(name)
    with suppress(OSError):  # it has other files
        disk.rmdir(agent_directory / _FORMER_FOLDER)


def _write(folder: Path, name: str, content: bytes, disk: Disk) -> None:
    if not os.path.lexists(folder):
        with Directory(folder.parent, disk) as parent, told(folder, "made"):
            disk.mkdir(folder, 0o700)
            disk.sync(parent.descriptor)
    with Directory(folder, disk, private=True) as directory:
        directory.replace(name, content, mode=0o600)
