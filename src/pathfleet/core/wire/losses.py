"""The files of the store that agents keep copies of, and the list of those that agents have found lost.

pathfleet never deletes such a file. It leaves a blank one, so that a missing or empty file is no decision. Only the
two files of the configuration can be empty on purpose, and the record of changes then shows that.

A second list has the newest copy of each file that needs one. It is a file of its own, because agents of 0.8 rewrite
the first list without what they cannot read.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.errors import Refused
from pathfleet.stored import ROUTES_FILE, Form

FILE: Final = "pathfleet-losses.json"
OFFERS_FILE: Final = "pathfleet-copies.json"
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
REPAIR: Final = "run `pathfleet store repair`"
REMEDY: Final = f"{REPAIR}, or restore a backup with `pathfleet store restore FILE`"


class Lost(Refused, code="lost-file"):
    """A request was refused, because it would take a lost file of the store for one without entries."""

    def __init__(self, name: str, *, is_outdated: bool = False) -> None:
        what = f"the latest state of {name}; {REPAIR}" if is_outdated else f"{name}; {REMEDY}"
        super().__init__(f"nothing was done, because the cluster store has lost {what}")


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


class Age(Struct, frozen=True, order=True):
    """The latest `time` and `id` in a record of changes. `origin`: the time of entry 1, if it is kept."""

    time: int = 0
    id: int = 0
    origin: int = 0

    def is_related(self, other: Age) -> bool:
        """Return whether both can be of one record, unlike those of two clusters."""
        return self.origin == other.origin or not (self.origin and other.origin)

    def is_before(self, other: Age) -> bool:
        """Return whether this is an earlier state of the same record.

        Both numbers must agree, because a clock can step back, and a damaged record reuses the ids that it lost.
        """
        return self.is_related(other) and 0 < self.id < other.id and self.time <= other.time


class Offer(Struct, frozen=True, rename="kebab"):
    """The `copy` that a `node` has for a file. It counts while the store has the content `stored`. Both are checksums.

    `is_outdated`: that content is valid, but older than the copy. `used`: when `store repair` wrote the copy, and
    `replaced` what the store had before.
    """

    node: str
    age: Age
    copy: str
    stored: str
    is_outdated: bool = False
    used: int | None = None
    replaced: str | None = None

    def outranks(self, other: Offer) -> bool:
        """Return whether this copy has changes that the other one lacks."""
        return self.copy not in (other.copy, other.replaced) and self.age > other.age


class _Offers(Struct, frozen=True):
    files: dict[str, Offer]
    version: int = 1


OFFERS_FORM: Final = Form(OFFERS_FILE, msgspec.json.Decoder(_Offers).decode, "the newest copies are unknown", "files")


def checksum(content: bytes | None) -> str:
    """Return what stands for the content of a file in an offer. A missing file counts as empty."""
    return hashlib.sha256(content or b"").hexdigest()[:16]


def salvage_offers(content: bytes | None) -> dict[str, Offer]:
    """Return the offers by file. Agents write a damaged list again."""
    file = OFFERS_FORM.salvage(content)
    return {name: offer for name, offer in file.files.items() if name in BLANK} if file else {}


def encode_offers(offers: Mapping[str, Offer]) -> bytes | None:
    """Return the list, None without offers."""
    return msgspec.json.encode(_Offers(dict(offers)), order="sorted") if offers else None
