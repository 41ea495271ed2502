"""Encode and decode the report of a node (docs/development/wire.md).

The plain form is JSON. If that does not fit into one value, the packed form needs a sixth of the space, in as many
values as necessary.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import re
import zlib
from collections.abc import Iterable, Iterator, Mapping
from itertools import starmap
from operator import itemgetter
from typing import Annotated, TypeVar

import msgspec
from msgspec import Meta, Struct

from pathfleet.core.maps.health import Health, Verdict, rank
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Bytes, Content, Count, Time
from pathfleet.errors import Malformed, Torn

#: The key of the report. Its further chunks are `multipath.1`, ...
KEY = "multipath"
#: The key of the report if Proxmox VE uses `multipath` itself.
OWN_KEY = "pathfleet-report"
#: The maps that the node had and does not report now, in the same forms.
EXPECTED_KEY = "pathfleet-expected"
#: The connections of the node, as in `core.report.fabric`.
FABRIC_KEY = "pathfleet-fabric"

T = TypeVar("T")

#: Faster than `health.value`.
_WORDS = {health: health.value for health in Health}
_CHUNK = re.compile(r"(.+)\.[1-9][0-9]{0,2}")
_TIME_BYTES = len(',"time":') + 12
_LEAST_BYTES = len('"":{"state":"","paths-active":0,"paths-total":0}')
_ENVELOPE_BYTES = 100 + _TIME_BYTES
#: A report with more maps is not read, so that one node cannot slow down all others.
MAPS_LIMIT = 5000
_WWID_LIMIT = 256
_PACKED_LIMIT = 1024 * 1024
#: The number of chunks with 32 KiB that reach this limit.
_CHUNKS_LIMIT = 33
_UNPACKED_LIMIT = 2 * 1024 * 1024
_TOO_LARGE = f"the report exceeds the limit of {MAPS_LIMIT} maps for one node"


#: A state under EXPECTED_KEY: the node has no map of the LUN, but `paths_active` running disks.
NO_MAP = "no-map"


class MapReport(Struct, frozen=True, gc=False, rename="kebab", omit_defaults=True):
    """The report of one map. A newer release may report other words in `state`.

    Only maps under EXPECTED_KEY have `since`, when the node last had the map (epoch seconds), `name` if it was not the
    WWID, and `array`, which is vendor and product. `detached`: its disks are gone too, and neither a boot nor a failed
    connection took them.
    """

    state: str
    paths_active: Count
    paths_total: Count
    size: Bytes | None = None
    transport: str | None = None
    since: Time | None = None
    name: str | None = None
    array: str | None = None
    detached: bool | None = None


class Report(Struct, frozen=True):
    """The reported maps of a node by WWID, at `time` (epoch seconds of the node's clock)."""

    maps: dict[str, MapReport]
    time: Time


def summarise(verdicts: Iterable[Verdict]) -> dict[str, MapReport]:
    """Return the reported maps by WWID. Of two maps with one WWID, the worse counts."""
    maps: dict[str, MapReport] = {}
    for verdict in verdicts:
        wwid = verdict.map.uuid
        if not wwid or (wwid in maps and rank(maps[wwid].state) <= rank(verdict.health)):
            continue
        maps[wwid] = MapReport(_WORDS[verdict.health], verdict.active, verdict.total, verdict.size, verdict.transport)
    return maps


def fingerprint(maps: Mapping[str, MapReport]) -> str:
    """Return a hash of the states of all maps. It is the same in all releases."""
    rows = [f"{wwid} {(map_ := maps[wwid]).state} {map_.paths_active}/{map_.paths_total}" for wwid in sorted(maps)]
    return hashlib.sha256("\n".join(rows).encode(errors="surrogatepass")).hexdigest()[:16]


def plain(maps: Mapping[str, MapReport], time: int) -> bytes:
    """Return the plain form with any length."""
    return wire.stamp({"maps": maps}, time)


def contents(maps: Mapping[str, MapReport], *, key: str = KEY, limit: int) -> dict[str, Content]:
    """Return the contents of `key` and its further chunks for all `maps`, each below `limit` bytes.

    Write them in this order: the first chunk comes last, because it refers to the others.
    """
    body: Content = {"maps": maps}
    if len(maps) * _LEAST_BYTES < limit and len(msgspec.json.encode(body)) + _TIME_BYTES < limit:
        return {key: body}
    packed = pack(maps)
    digest = _digest(packed)
    text = base64.b64encode(packed).decode()
    width = limit - _ENVELOPE_BYTES
    chunks = [text[start : start + width] for start in range(0, len(text), width)]
    values: dict[str, Content] = {
        f"{key}.{number}": {"digest": digest, "packed": chunk} for number, chunk in enumerate(chunks) if number > 0
    }
    values[key] = {"chunks": len(chunks), "digest": digest, "packed": chunks[0]}
    return values


def _digest(packed: bytes) -> str:
    return hashlib.sha256(packed).hexdigest()[:16]


def is_chunk(key: str, of: str = KEY) -> bool:
    """Return whether a key is a further chunk of the packed form under `of`."""
    found = _CHUNK.fullmatch(key)
    return found is not None and found[1] == of


class _Columns(Struct, omit_defaults=True):
    wwid: list[tuple[str, int, int]]
    state: list[str]
    active: list[Count]
    total: list[Count]
    size: list[Bytes | None]
    transport: list[str | None]
    since: list[Time | None] = []
    name: list[str | None] = []
    array: list[str | None] = []
    detached: list[bool | None] = []


# Most WWIDs are a short prefix and an even number of hexadecimal digits, which need half the space as bytes.
_HEX_DIGITS = "0123456789abcdef"


def pack(maps: Mapping[str, MapReport]) -> bytes:
    """Return the zlib stream and the bytes of the packed form."""
    alike: dict[tuple[str, int], list[str]] = {}
    for wwid in sorted(maps):
        width = (len(wwid) - len(wwid.rstrip(_HEX_DIGITS))) // 2
        alike.setdefault((wwid[: -2 * width], width) if width >= 4 else (wwid, 0), []).append(wwid)
    ordered = sorted(alike.items())
    rows = [maps[wwid] for _, wwids in ordered for wwid in wwids]
    tails = [wwid.removeprefix(prefix) for (prefix, _), wwids in ordered for wwid in wwids]
    columns = _Columns(
        wwid=[(*kind, len(wwids)) for kind, wwids in ordered],
        state=[row.state for row in rows],
        active=[row.paths_active for row in rows],
        total=[row.paths_total for row in rows],
        size=[row.size for row in rows],
        transport=[row.transport for row in rows],
        since=_sparse([row.since for row in rows]),
        name=_sparse([row.name for row in rows]),
        array=_sparse([row.array for row in rows]),
        detached=_sparse([row.detached for row in rows]),
    )
    return zlib.compress(msgspec.json.encode(columns)) + bytes.fromhex("".join(tails))


def _sparse(column: list[T | None]) -> list[T | None]:
    """Return a column that only EXPECTED_KEY needs, or an empty one."""
    return [] if column.count(None) == len(column) else column


def unpack(packed: bytes) -> dict[str, MapReport]:
    """Return the maps of a packed form. Raises Malformed."""
    try:
        stream = zlib.decompressobj()
        columns = msgspec.json.decode(stream.decompress(packed, _UNPACKED_LIMIT), type=_Columns)
        if not stream.eof:
            raise Malformed(_TOO_LARGE if stream.unconsumed_tail else "the packed report does not end")
        if sum(count for *_, count in columns.wwid) > MAPS_LIMIT or len(columns.state) > MAPS_LIMIT:
            raise Malformed(_TOO_LARGE)
        sparse = columns.since, columns.name, columns.array, columns.detached
        rows = zip(
            columns.state,
            columns.active,
            columns.total,
            columns.size,
            columns.transport,
            *(each or [None] * len(columns.state) for each in sparse),
            strict=True,
        )
        maps = zip(_wwids(columns.wwid, stream.unused_data), starmap(MapReport, rows), strict=True)
        return dict(sorted(maps, key=itemgetter(0)))
    except (zlib.error, msgspec.DecodeError, RecursionError, ValueError) as error:
        raise Malformed(f"the packed report cannot be unpacked: {error}") from error


def _wwids(kinds: Iterable[tuple[str, int, int]], tails: bytes) -> Iterator[str]:
    start = 0
    for prefix, width, count in kinds:
        for _ in range(count):
            tail = tails[start : start + width]
            if not 0 <= width <= _WWID_LIMIT - len(prefix) or len(tail) != width:
                raise Malformed("the packed report has missing or invalid WWIDs")
            yield prefix + tail.hex()
            start += width


class _Head(Struct, frozen=True):
    """The first value of either form."""

    time: Time
    maps: dict[str, MapReport] | None = None
    chunks: Annotated[int, Meta(ge=1, le=1000)] = 1
    digest: str = ""
    packed: str = ""


class _Tail(Struct, frozen=True):
    digest: str
    packed: str


_head = msgspec.json.Decoder(_Head, strict=False)
_tail = msgspec.json.Decoder(_Tail, strict=False)


def key_of(values: Mapping[str, bytes]) -> str:
    """Return the key of a node's report."""
    return OWN_KEY if OWN_KEY in values else KEY


def check(key: str, value: bytes) -> None:
    """Raise Malformed unless a value is a chunk of a report."""
    if not _CHUNK.fullmatch(key):
        wire.read(_head, value, key)
    elif int(key.rpartition(".")[2]) > _CHUNKS_LIMIT:
        raise Malformed(f"`{key}`: {_TOO_LARGE}")
    else:
        wire.read(_tail, value, key)


def decode(values: Mapping[str, bytes], key: str | None = None) -> Report | None:
    """Return the report in a node's values, None without one. `key` is that of `key_of`, or EXPECTED_KEY.

    Raises Torn if the node may be writing it, so that the caller can read again, and Malformed for any other error.
    """
    key = key or key_of(values)
    if key not in values:
        return None
    head = wire.read(_head, values[key], key)
    if head.maps is not None:
        if len(head.maps) > MAPS_LIMIT:
            raise Malformed(_TOO_LARGE)
        return Report(head.maps, head.time)
    if not head.packed:
        raise Malformed(f"the value of `{key}` has neither maps nor a packed report")
    return Report(unpack(_joined(head, values, key)), head.time)


def _joined(head: _Head, values: Mapping[str, bytes], first: str) -> bytes:
    texts = [head.packed]
    # all chunks but the last are as long as the first
    if (head.chunks - 1) * len(head.packed) > _PACKED_LIMIT:
        raise Malformed(_TOO_LARGE)
    for number in range(1, head.chunks):
        key = f"{first}.{number}"
        if key not in values:
            raise Torn(f"`{key}` of {head.chunks} chunks is missing; the report is incomplete or being written")
        tail = wire.read(_tail, values[key], key)
        if tail.digest != head.digest:
            raise Torn(f"`{key}` and `{first}` belong to different reports; the report is being written")
        texts.append(tail.packed)
    if sum(map(len, texts)) > _PACKED_LIMIT:
        raise Malformed(_TOO_LARGE)
    try:
        packed = base64.b64decode("".join(texts), validate=True)
    except (binascii.Error, ValueError) as error:
        raise Malformed(f"the packed report is not base64: {error}") from error
    if _digest(packed) != head.digest:
        raise Malformed("the packed report has a wrong digest")
    return packed
