"""Releases of multipath-tools and of pathfleet, so that they compare."""

from __future__ import annotations

import re
from collections.abc import Iterable

Release = tuple[int, ...]

_NUMBERS = re.compile(r"[0-9]{1,4}(?:\.[0-9]{1,4}){1,3}")


def release(version: str) -> Release:
    """Return a plain version such as "0.9.4" as numbers."""
    return tuple(map(int, [*version.split("."), "0", "0"][:3]))


def releases(versions: Iterable[str]) -> tuple[Release | None, Release | None]:
    """Return the oldest and the newest of versions such as "0.9.4-3+deb12u2"; texts without a version do not count."""
    known = [release(found[0]) for found in map(_NUMBERS.search, versions) if found]
    return (min(known), max(known)) if known else (None, None)
