"""The short ids of problems, which people type."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Collection

from msgspec.structs import replace

from pathfleet.core.doctor.problems.outputs import ALL_FAILED_IO, IO_FAILED, Problem

#: Short ids alternate between these, which have no characters that look alike.
_LETTERS, _DIGITS = "abcdefghjkmnpqrstuvwxyz", "23456789"
_SHORT, _LONG = 3, 12
#: Each failure of I/O has a new id, which must differ from all others in the history.
_SHORT_OF_FAILURE = 5


def with_short_ids(found: Collection[Problem]) -> tuple[Problem, ...]:
    """Return problems with short ids that differ."""
    digests = _digests(found)
    starts = Counter(each[:length] for each in {*digests} for length in range(_SHORT, _LONG))
    problems = []
    for problem, digest in zip(found, digests, strict=True):
        choices = (digest[:length] for length in range(_least_length(_own_id(problem)), _LONG))
        short_id = next((start for start in choices if starts[start] == 1), digest)
        problems.append(replace(problem, short_id=short_id))
    return tuple(problems)


def _own_id(problem: Problem) -> str:
    """Return the id that a short id stands for. That of failed I/O is the same whatever the number of incidents."""
    return problem.incidents[0] if problem.incidents else problem.id


def _least_length(full: str) -> int:
    is_of_one_failure = full.startswith(f"{IO_FAILED}:") and full != ALL_FAILED_IO
    return _SHORT_OF_FAILURE if is_of_one_failure else _SHORT


def _digests(found: Collection[Problem]) -> list[str]:
    """Return the long forms of the short ids. The only problem of its LUNs keeps its own when it is muted."""
    plain = [_without_mute(problem) for problem in found]
    counts = Counter(plain)
    return [long_id(name if counts[name] == 1 else each.id) for each, name in zip(found, plain, strict=True)]


def _without_mute(problem: Problem) -> str:
    own_id = _own_id(problem)
    return own_id.replace(f":muted:{problem.mute.subject or ''}", "") if problem.mute else own_id


def long_id(name: str) -> str:
    """Return the checksum of a text, with whose start a short id is made."""
    alphabets = (_LETTERS, _DIGITS) * (_LONG // 2)
    numbers = hashlib.sha256(name.encode(errors="replace")).digest()
    return "".join(of[number % len(of)] for of, number in zip(alphabets, numbers, strict=False))


def short_id_of(full: str) -> str:
    """Return the short id that a problem has unless another one begins with the same."""
    return long_id(full)[: _least_length(full)]


def dated_id(short_id: str, start: int) -> str:
    """Return the id of an incident: a short id, and the start of its fault in hexadecimal.

    No counter could tell incidents apart, because each node records alone.
    """
    return f"{short_id}-{start:08x}"


def incident_of(problem: Problem) -> str:
    """Return an id that leads to this failure of a component, whose short id will also stand for its next one."""
    if problem.cause and problem.since:
        return dated_id(short_id_of(problem.cause), problem.since)
    return ""


def stands_for(text: str, full: str) -> bool:
    """Return whether a text is this id, or one of its short ids."""
    typed = text.strip().lower()
    return typed == full.lower() or (len(typed) >= _least_length(full) and long_id(full).startswith(typed))


def by_short_id(typed: str, found: Collection[Problem]) -> list[Problem]:
    """Return the problems that a short id in lowercase can mean."""
    digests = zip(found, _digests(found), strict=True)
    return [each for each, digest in digests if len(typed) >= _SHORT and digest.startswith(typed)]
