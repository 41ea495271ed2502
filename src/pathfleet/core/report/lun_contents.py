"""The node key `pathfleet-contents`: the partitions, volumes, pools and file systems that a node has on its LUNs.

It is written when it changes, and again to confirm a claim that another node makes too (`core.use.writers`).
It holds while the agent with its `start` time reports.
"""

from __future__ import annotations

import base64
import sys
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct

from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Count, Time
from pathfleet.errors import Malformed

KEY: Final = "pathfleet-contents"
VERSION: Final = 1
#: The kinds of objects. A `device` is any other on a LUN, such as one of LUKS. The `lun` itself is listed if mounted.
LUN, PARTITION, VOLUME, THIN_POOL, ZFS_POOL, DEVICE = KINDS = (
    *("lun", "partition", "volume", "thin-pool", "zfs-pool", "device"),
)
#: The file systems that are known to be for one node. Any other may be made for clusters.
SINGLE_NODE: Final = ("ext2", "ext3", "ext4", "xfs", "btrfs")
#: LVM prints a UUID in blocks, and the first has this length. Whole ones would not fit into the value.
UUID_LENGTH: Final = 6
_UNPACKED_BYTES: Final = 4 << 20

_Text = Annotated[str, Meta(max_length=300)]
#: The LUNs of an object, and what it is called on every node.
Identity = tuple[tuple[str, ...], str]


class Range(Struct, frozen=True, order=True, gc=False):
    """A part of a LUN, in sectors of 512 bytes."""

    wwid: str
    start: int
    sectors: int


class LunObject(Struct, frozen=True, rename="kebab", omit_defaults=True):
    """Something that is active on LUNs of a node. `name` is that in device-mapper, in the kernel or in ZFS."""

    kind: str
    name: str
    luns: tuple[str, ...]
    #: The start of a volume's UUID, the GUID of a ZFS pool, or the number of a partition. Empty if unknown.
    uuid: str = ""
    ranges: tuple[Range, ...] = ()
    #: The type and the mount point of its mounted file system. Each can be unknown.
    file_system: str = ""
    place: str = ""
    is_read_only: bool = False
    #: None if that is unknown.
    is_open: bool | None = None
    guest: str = ""
    #: `MAJOR:MINOR` of a thin pool, by which the kernel's messages name it.
    number: str = ""
    #: For a claim, when the agent first saw it.
    since: int = 0
    #: The `since` of the conflicting claims of other nodes that the agent knew before it saw this one again.
    rivals: tuple[int, ...] = ()
    #: For a thin pool, the kinds and names of the users of its volumes. None if they are unknown.
    pool_users: tuple[tuple[str, str], ...] | None = None
    #: It changes when the file system is mounted anew, and is not published.
    instance: str = ""

    @property
    def identity(self) -> Identity:
        """What is equal for one object on all nodes. The LUNs are a part, because a clone repeats all UUIDs."""
        return self.luns, LUN if self.kind == LUN else self.uuid or self.name

    @property
    def is_claim(self) -> bool:
        """Whether no other node may write to it now."""
        return self.kind in (THIN_POOL, ZFS_POOL) or self.file_system in SINGLE_NODE


class LunContents(Struct, frozen=True, dict=True):  # cached_property needs `dict`
    """The objects of a node. `cut`: the number of those without room.

    `time`: when the reading began, if the node cannot know its rivals. Otherwise it is 0.
    """

    start: int = 0
    time: int = 0
    objects: tuple[LunObject, ...] = ()
    cut: int = 0

    def __hash__(self) -> int:
        """Leave out the objects. There can be thousands, and comparisons between nodes are cached by this."""
        return hash((self.start, self.time, len(self.objects)))

    @cached_property
    def claims(self) -> Mapping[Identity, LunObject]:
        """The objects to which no other node may write."""
        return {item.identity: item for item in self.objects if item.is_claim}


class _Value(Struct, frozen=True):
    version: int
    start: Time
    time: Time
    packed: str
    cut: Count = 0


class _Columns(Struct, frozen=True):
    """One list for each field of the objects, in their order. That compresses far better than one row for each."""

    kind: list[_Text]
    name: list[_Text]
    luns: list[tuple[_Text, ...]]
    uuid: list[_Text]
    #: The place of the LUN in `luns`, the distance from the end of the range before, and the length.
    ranges: list[list[tuple[Count, int, int]]]
    file_system: list[_Text]
    place: list[_Text]
    is_read_only: list[bool]
    is_open: list[bool | None]
    guest: list[_Text]
    number: list[_Text]
    since: list[Time]
    rivals: list[tuple[Time, ...]]
    pool_users: list[tuple[tuple[str, str], ...] | None] = []


def encode(contents: LunContents, limit: int = wire.VALUE_LIMIT) -> bytes:
    """Return the value. Where room is short, closed devices go first, and claims last."""
    kept = sorted(contents.objects, key=lambda item: (not item.is_claim, not item.is_open))
    while True:
        cut = len(contents.objects) - len(kept)
        value = msgspec.json.encode(_Value(VERSION, contents.start, contents.time, _pack(kept), cut), order="sorted")
        if len(value) < limit:
            return value
        kept = kept[: len(kept) * 9 // 10]


def _pack(objects: Iterable[LunObject]) -> str:
    ordered = sorted(objects, key=lambda item: (item.luns, item.ranges, item.name))
    columns: dict[str, list[object]] = {}
    for field in _Columns.__struct_fields__:
        values = (getattr(item, field) for item in ordered)
        columns[field] = [value[:300] if isinstance(value, str) else value for value in values]
    columns["ranges"] = list(_relative_ranges(ordered))
    # a block for each column, so that each gets a code of its own
    packer = zlib.compressobj(9, strategy=zlib.Z_FILTERED)
    stream = b""
    for part in msgspec.json.encode(columns, order="sorted").replace(b'],"', b'],\0"').split(b"\0"):
        stream += packer.compress(part) + packer.flush(zlib.Z_BLOCK)
    return base64.b85encode(stream + packer.flush()).decode()


def _relative_ranges(objects: Iterable[LunObject]) -> Iterator[list[tuple[int, int, int]]]:
    end = 0
    for item in objects:
        rows = []
        for part in item.ranges:
            rows.append((item.luns.index(part.wwid), part.start - end, part.sectors))
            end = part.start + part.sectors
        yield rows


_value_decoder = msgspec.json.Decoder(_Value)
_columns_decoder = msgspec.json.Decoder(_Columns)


def decode(value: bytes) -> LunContents:
    """Decode the value. That of a later version has no objects. Raises Malformed."""
    stored = wire.read(_value_decoder, value, KEY)
    if stored.version != VERSION:
        return LunContents()
    try:
        text = zlib.decompressobj().decompress(base64.b85decode(stored.packed), _UNPACKED_BYTES)
        objects = tuple(_objects(wire.read(_columns_decoder, text, KEY)))
    except (ValueError, IndexError, zlib.error) as error:
        raise Malformed(f"the value of `{KEY}` is invalid: {error}") from error
    return LunContents(stored.start, stored.time, objects, stored.cut)


def _objects(columns: _Columns) -> Iterator[LunObject]:
    end = 0
    columns = msgspec.structs.replace(columns, pool_users=columns.pool_users or [None for _ in columns.kind])
    shared_luns: dict[Sequence[str], tuple[str, ...]] = {}
    for kind, name, wwids, uuid, rows, *rest in zip(*msgspec.structs.astuple(columns), strict=True):
        if not wwids:
            raise ValueError("an object has no LUN")
        luns = shared_luns.setdefault(wwids, wwids)
        ranges = []
        for place, distance, sectors in rows:
            ranges.append(Range(luns[place], end + distance, sectors))
            end += distance + sectors
        yield LunObject(sys.intern(kind), sys.intern(name), luns, sys.intern(uuid), tuple(ranges), *rest)
