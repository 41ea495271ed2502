"""The ids of parts and of causes as values. Fields of the store and of JSON hold their text, which `str` returns."""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum
from typing import Final

from msgspec import Struct

#: The kind of a cause on the node itself: its boot has left out logins.
LOGIN: Final = "login"
#: The kinds of causes in which LUNs fail over working connections: anywhere, or over one connection.
LUN_KINDS: Final = ("lun", "path")


class PartId(Struct, frozen=True):
    """An id such as `node:pve1` or `array-port:10.0.0.1:3260`. An id without a name, such as `store`, is all kind."""

    kind: str
    name: str

    @classmethod
    def parse(cls, text: str) -> PartId:
        """Return the id with this text. Any kind is valid, because a later release may know more."""
        kind, _, name = text.partition(":")
        return cls(kind, name) if name else cls(text, "")

    def __str__(self) -> str:
        return f"{self.kind}:{self.name}" if self.name else self.kind

    @property
    def is_node(self) -> bool:
        """Whether the part is a whole node."""
        return self.kind == "node" and bool(self.name)


def node_id(node: str) -> str:
    """Return the id of the part that is a whole node."""
    return f"node:{node}"


def nodes_among(part_ids: Iterable[str]) -> list[str]:
    """Return the names of the nodes among these parts."""
    return [part.name for part in map(PartId.parse, part_ids) if part.is_node]


def without_kind(text: str, kind: str) -> str:
    """Return the name in an id of this kind, and any other text as it is. Admins type `node:pve1` or `pve1`."""
    part = PartId.parse(text)
    return part.name if part.kind == kind and part.name else text


class Mode(Enum):
    """How the subject of a cause fails, with the prefix of its id. A part can have a cause of each mode at once."""

    DOWN = ""
    #: It comes and goes, or its paths are marginal.
    UNSTEADY = "unsteady:"
    #: Its I/O stands still, or it does not answer although its connections are up.
    STALLED = "stalled:"
    #: It is slower than its siblings, or loses frames.
    SLOW = "slow:"


_MODES_BY_PREFIX: Final = {mode.value: mode for mode in Mode}


class CauseId(Struct, frozen=True):
    """An id such as `slow:switch:A/1`. The subject is a part, or else like `lun:WWID@PART` or `login:NODE`."""

    mode: Mode
    subject: str

    @classmethod
    def parse(cls, text: str) -> CauseId:
        """Return the id with this text. Without the prefix of a mode, the whole text is the subject."""
        mode = mode_of(text)
        return cls(mode, text.removeprefix(mode.value))

    def __str__(self) -> str:
        return self.mode.value + self.subject

    @property
    def kind(self) -> str:
        """The kind of the subject."""
        return PartId.parse(self.subject).kind

    @property
    def name(self) -> str:
        """The subject without its kind."""
        return PartId.parse(self.subject).name

    @property
    def wwid(self) -> str:
        """The WWID in a subject such as `lun:WWID@PART`, empty if the cause is not about LUNs."""
        return self.name.partition("@")[0] if self.kind in LUN_KINDS else ""

    @property
    def part_id(self) -> str:
        """The part that fails, or the PART in `lun:WWID@PART`. Empty for LUNs that fail everywhere."""
        if self.kind == "scattered":
            return f"fabric:{self.name}"
        return self.name.partition("@")[2] if self.kind in LUN_KINDS else self.subject


def mode_of(cause_id: str) -> Mode:
    """Return the mode of the cause with this id."""
    word, colon, _ = cause_id.partition(":")
    return _MODES_BY_PREFIX.get(word + colon, Mode.DOWN)
