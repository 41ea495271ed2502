"""The node key `multipath-detail`: flags and names of maps (docs/development/wire.md).

A map without any of these is left out.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps.health import STALLING, Facts, Flag, Health, Verdict, flags, hold, rank
from pathfleet.core.maps.reuse import Reused, by_object
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Content, Count, Time

KEY = "multipath-detail"
#: The word of the store for this flag.
_STORED_FLAGS = {Flag.NON_PREFERRED_GROUP: "non-optimal"}
_WORDS = {flag: flag.value for flag in Flag} | _STORED_FLAGS
_READ_FLAGS = {stored: flag.value for flag, stored in _STORED_FLAGS.items()}


class MapDetail(Struct, frozen=True, gc=False, omit_defaults=True):
    """The flags of a map, and its name if that is not the WWID.

    `expected` is the number of paths of a map that has fewer. `brief` is as in `health.corrected`.
    Queued I/O waits `until` these epoch seconds, or is `endless`. Without either, that is unknown.
    `unsure`: the map has failed, and the node cannot tell whether its I/O waits.
    """

    flags: tuple[str, ...] = ()
    name: str | None = None
    expected: Count = 0
    brief: bool = False
    until: Time = 0
    endless: bool = False
    unsure: bool = False


class Detail(Struct, frozen=True, omit_defaults=True):
    """The value. `cut` is the number of maps that did not fit.

    `report` is the fingerprint of the report to which it belongs, None if unknown.
    If maps did not fit, `letters` has one for each map of that report, which selects its flags in `kinds`.
    `lossless`: these letters say all about the maps that did not fit, because none of them has a name.
    """

    time: Time
    maps: dict[str, MapDetail] = {}
    cut: int = 0
    report: str | None = None
    kinds: dict[str, MapDetail] = {}
    letters: str = ""
    lossless: bool = False


def detail_of(verdict: Verdict, facts: Facts) -> MapDetail:
    """Return the detail of one map."""
    wwid, found = verdict.map.uuid, flags(verdict, facts)
    is_unsure = verdict.health is Health.FAILED and hold(verdict, facts) is None
    if not (found or is_unsure):
        return _NOTHING if verdict.map.name == wwid else MapDetail((), verdict.map.name)
    return MapDetail(
        tuple(map(_WORDS.__getitem__, found)),
        verdict.map.alias,
        facts.baseline[wwid] if Flag.BELOW_EXPECTED in found else 0,
        wwid in facts.brief and not STALLING.isdisjoint(found),
        endless=bool((held := hold(verdict, facts)) and held.indefinitely),
        unsure=is_unsure,
    )


_NOTHING = MapDetail()
Details = Reused[Verdict, MapDetail]


def content(
    verdicts: Iterable[Verdict],
    facts: Facts,
    *,
    report: str,
    limit: int,
    details_of: Details | None = None,
    deadlines: Mapping[str, int] | None = None,
) -> Content | None:
    """Return the content of the value below `limit` bytes, None if no map has a detail. `report` is as in Detail.

    If space is short, it leaves out how long I/O waits, and then the best maps.
    `details_of` is `detail_of` with the results of the last call.
    """
    verdicts = tuple(verdicts)
    made = zip(verdicts, (details_of or Details(detail_of))(verdicts, facts), strict=True)
    found = [(verdict, detail) for verdict, detail in made if detail is not _NOTHING and verdict.map.uuid]
    details: dict[str, MapDetail] = {}
    for verdict, detail in sorted(found, key=lambda each: (rank(each[0].health), each[0].map.uuid)):
        details.setdefault(verdict.map.uuid, detail)
    details |= {wwid: replace(details[wwid], until=end) for wwid, end in (deadlines or {}).items() if wwid in details}
    if not details:
        return None
    envelope = len('{"cut":99999,"maps":{},"report":"","time":123456789012}') + len(report)
    return {**_within(details, verdicts, limit - envelope), "report": report}


def _within(details: dict[str, MapDetail], verdicts: Iterable[Verdict], room: int) -> Content:
    """Return as much of these details as fits into `room` bytes. The worst maps come first in them."""
    if (size := len(msgspec.json.encode(details))) - 1 > room:
        waits = {wwid: detail for wwid, detail in details.items() if detail.until or detail.endless}
        details |= {wwid: replace(detail, until=0, endless=False) for wwid, detail in waits.items()}
        size = len(msgspec.json.encode(details))
    if size - 1 <= room:
        return {"maps": dict(sorted(details.items()))}
    if any(detail.flags for detail in details.values()):
        letters = _lettered(details, {verdict.map.uuid for verdict in verdicts} - {""})
        room_left = room - len(msgspec.json.encode(letters)) - len(',"lossless":true')
        if room_left >= 0:
            kept = _fitted(details, room_left)
            if not any(details[wwid].name for wwid in details.keys() - kept.keys()):
                letters = {**letters, "lossless": True}
            return {"maps": kept, "cut": len(details) - len(kept), **letters}
    kept = _fitted(details, room)
    return {"maps": kept, "cut": len(details) - len(kept)}


def _lettered(details: Mapping[str, MapDetail], wwids: Iterable[str]) -> Content:
    """Return the flags of all maps with one letter for each, because the state of a map depends on them."""
    kinds: dict[MapDetail, str] = {}

    def letter(detail: MapDetail) -> str:
        return kinds.setdefault(replace(detail, name=None), chr(ord("a") + len(kinds)))

    letters = by_object(letter, {wwid: details.get(wwid, _NOTHING) for wwid in sorted(wwids)})
    return {"kinds": {each: kind for kind, each in kinds.items()}, "letters": "".join(letters.values())}


def completed(found: Detail, wwids: Iterable[str]) -> Detail:
    """Return the details with the flags of the maps that did not fit. `wwids` are those of its report."""
    kinds = ((wwid, found.kinds.get(letter)) for wwid, letter in zip(sorted(wwids), found.letters, strict=False))
    return replace(found, maps={wwid: kind for wwid, kind in kinds if kind and kind != _NOTHING} | found.maps)


def _fitted(details: Mapping[str, MapDetail], room: int) -> dict[str, MapDetail]:
    kept: dict[str, MapDetail] = {}
    for wwid, detail in details.items():
        if (size := _size(wwid, detail)) <= room:
            kept[wwid] = detail
            room -= size
    return dict(sorted(kept.items()))


def _size(wwid: str, detail: MapDetail) -> int:
    return len(msgspec.json.encode({wwid: detail})) - 1


_detail = msgspec.json.Decoder(Detail, strict=False)


def decode(value: bytes) -> Detail:
    """Return the details that a node published. Raises Malformed."""
    found = wire.read(_detail, value, KEY)
    for details in (found.maps, found.kinds):
        for key, detail in details.items():
            if not _READ_FLAGS.keys().isdisjoint(detail.flags):
                details[key] = replace(detail, flags=tuple(_READ_FLAGS.get(flag, flag) for flag in detail.flags))
    return found
