"""The files of the store that agents keep copies of, and the list of those that agents have found lost.

pathfleet never deletes such a file. It leaves a blank one, so that a missing or empty file is no decision. Only the
two files of the configuration can be empty on purpose, and the record of changes then shows that.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.errors import Refused
from pathfleet.stored import ROUTES_FILE, Form

FILE: Final = "pathfleet-losses.json"
#: The files that admins fill, each with the content that it has without entries.
BLANK: Final[Mapping[str, bytes]] = {
    "multipath.cfg": b"",
    "multipath-overrides.conf": b"",
    "storage.cfg": b"\n",
    ROUTES_FILE: b"{}",
    "priv/pathfleet-tokens.json": b"{}",
    "doctor-mutes.json": b"{}",
    "fabric.json": b"{}",
    "maintenance.json": b'{"version":1,"windows":[]}',
    "pathfleet-forgotten.json": b'{"nodes":{},"version":1}',
    "pathfleet-last-users.json": b'{"nodes":{},"version":1}',
}
REMEDY: Final = "run `pathfleet store repair`, or restore a backup with `pathfleet store restore FILE`"


class Lost(Refused, code="lost-file"):
    """A request was refused, because it would take a lost file of the store for one without entries."""

    def __init__(self, name: str) -> None:
        super().__init__(f"nothing was done, because the cluster store has lost {name}; {REMEDY}")


class _File(Struct, frozen=True):
    files: dict[str, str]
    version: int = 1


FORM: Final = Form(FILE, msgspec.json.Decoder(_File).decode, "the lost files are unknown", "files")


def salvage(content: bytes | None) -> dict[str, str]:
    """Return the lost files, each with a node that has a copy. Agents write a damaged list again."""
    file = FORM.salvage(content)
    return {name: node for name, node in file.files.items() if name in BLANK} if file else {}


def encode(files: Mapping[str, str]) -> bytes | None:
    """Return the list, None without files."""
    return msgspec.json.encode(_File(dict(files)), order="sorted") if files else None
