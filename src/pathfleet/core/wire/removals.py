"""The tokens and notification targets that were removed from this store, so that no restore brings them back.

No backup has the file. It also lists the tokens that this store issued, because only of those it has all removals.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Final, Literal

import msgspec
from msgspec import Struct

from pathfleet.stored import Form

FILE: Final = "pathfleet-removals.json"
#: The oldest marks make room. A restore then skips their tokens unless it is asked for them.
LIMIT: Final = 2000

State = Literal["issued", "removed"]


class _File(Struct, frozen=True):
    marks: dict[str, State]
    version: int = 1


FORM: Final = Form(FILE, msgspec.json.Decoder(_File).decode, "the removed tokens and targets are unknown", "marks")


def mark(*identity: str | int) -> str:
    """Return the key of one token or target. A later one with the same name must have another identity."""
    return hashlib.sha256(msgspec.json.encode(identity)).hexdigest()[:16]


def salvage(content: bytes | None) -> Mapping[str, State]:
    """Return the states by mark. A damaged file has none, because it must not prevent a removal."""
    file = FORM.salvage(content)
    return file.marks if file else {}


def with_state(content: bytes | None, key: str, state: State) -> bytes:
    """Return the file with the new state of a mark. Raises LaterRelease."""
    marks = [(other, known) for other, known in salvage(content).items() if other != key]
    marks.append((key, state))
    return msgspec.json.encode(_File(dict(marks[-LIMIT:])))
