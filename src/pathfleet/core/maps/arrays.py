"""Vendor and product of LUNs, published by the first characters of their WWIDs.

Most WWIDs start with the IEEE company id of the vendor (NAA format, SPC-4, 7.8.6).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import islice
from typing import Final

from pathfleet.core.maps.maps import Map

_PREFIX: Final = 8
#: A node publishes at most this many.
_LIMIT: Final = 32
_WORD: Final = 40


def arrays(maps: Iterable[Map]) -> dict[str, str]:
    """Return vendor and product by WWID prefix.

    If products differ, the value is the vendor. If vendors differ, the prefix is left out.
    """
    by_prefix: dict[str, list[Map]] = {}
    for map_ in maps:
        if map_.uuid:
            by_prefix.setdefault(_prefix(map_.uuid), []).append(map_)
    found = ((prefix, each) for prefix in sorted(by_prefix) if (each := _inquiries(by_prefix[prefix])))
    named = {prefix: _name(inquiries) for prefix, inquiries in islice(found, _LIMIT)}
    return {prefix: name for prefix, name in named.items() if name}


def _inquiries(maps: Iterable[Map]) -> set[tuple[str, str]]:
    kinds = {(map_.vend, map_.prod): map_ for map_ in maps}
    return {(map_.vendor, map_.product or "") for map_ in kinds.values() if map_.vendor}


def array_of_map(map_: Map) -> str | None:
    """Return vendor and product of a map's LUN, None if unknown."""
    return _name({(map_.vendor, map_.product or "")}) if map_.vendor else None


def array_of(wwid: str, told: Mapping[str, str]) -> str | None:
    """Return vendor and product of a LUN from the published ones, None if unknown."""
    first, second = prefixes(wwid)
    return told.get(first) or told.get(second)


def prefixes(wwid: str) -> tuple[str, str]:
    """Return the prefixes under which a node may publish the array of a LUN."""
    return _prefix(wwid), wwid[:_PREFIX]


def _prefix(wwid: str) -> str:
    """Return the part of a WWID that the LUNs of a vendor share. A UUID has none, and an NGUID has it inside."""
    if wwid.startswith("uuid."):
        return "uuid."
    return f"eui.{wwid[20:26]}" if wwid.startswith("eui.") and len(wwid) == len("eui.") + 32 else wwid[:_PREFIX]


def _name(inquiries: set[tuple[str, str]]) -> str | None:
    if len(inquiries) == 1:
        return " ".join(filter(None, next(iter(inquiries))))[:_WORD]
    vendors = {vendor for vendor, _ in inquiries}
    return vendors.pop()[:_WORD] if len(vendors) == 1 else None
