"""The short ids of problems, which people type."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Collection

from msgspec.structs import replace

from pathfleet.core.doctor.problems.outputs import Problem

#: Short ids alternate between these, which have no characters that look alike.
_LETTERS, _DIGITS = "abcdefghjkmnpqrstuvwxyz", "23456789"
_SHORT, _LONG = 3, 12


def with_short_ids(found: Collection[Problem]) -> tuple[Problem, ...]:
    """Return problems with short ids that differ."""
    digests = _digests(found)
    starts = Counter(each[:length] for each in {*digests} for length in range(_SHORT, _LONG))
    short = (next((each[:n] for n in range(_SHORT, _LONG) if starts[each[:n]] == 1), each) for each in digests)
    return tuple(replace(each, short_id=text) for each, text in zip(found, short, strict=True))


def _digests(found: Collection[Problem]) -> list[str]:
    """Return the long forms of the short ids. The only problem of its LUNs keeps its own when it is muted."""
    plain = [each.id.replace(f":muted:{each.mute.subject or ''}", "") if each.mute else each.id for each in found]
    counts = Counter(plain)
    return [long_id(name if counts[name] == 1 else each.id) for each, name in zip(found, plain, strict=True)]


def long_id(name: str) -> str:
    """Return the checksum of a text, with whose start a short id is made."""
    alphabets = (_LETTERS, _DIGITS) * (_LONG // 2)
    numbers = hashlib.sha256(name.encode(errors="replace")).digest()
    return "".join(of[number % len(of)] for of, number in zip(alphabets, numbers, strict=False))


def short_id_of(full: str) -> str:
    """Return the short id that a problem has unless another one begins with the same."""
    return long_id(full)[:_SHORT]


def stands_for(text: str, full: str) -> bool:
    """Return whether a text is this id, or one of its short ids."""
    typed = text.strip().lower()
    return typed == full.lower() or (len(typed) >= _SHORT and long_id(full).startswith(typed))


def by_short_id(typed: str, found: Collection[Problem]) -> list[Problem]:
    """Return the problems that a short id in lowercase can mean."""
    digests = zip(found, _digests(found), strict=True)
    return [each for each, digest in digests if len(typed) >= _SHORT and digest.startswith(typed)]
