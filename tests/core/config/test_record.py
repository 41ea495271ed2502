"""The record of changes: what it keeps, and how a change is undone."""

from __future__ import annotations

import random

import pytest

from pathfleet.core.config import configuration, record
from pathfleet.core.config.record import Change, Files, Record
from pathfleet.errors import Malformed, Refused

A, B = "3600a098038314c6c6e3f4b6f4c6c5a30", "3600a098038314c6c6e3f4b6f4c6c5a31"
EMPTY = ""
DEFAULTS = configuration.set_defaults("", {"no-path-retry": "5"})


def lun(text: str, wwid: str, **values: str) -> str:
    return configuration.add_wwid(text, wwid, values)


def files(text: str, overrides: str = "") -> Files:
    return Files(text.encode(), overrides.encode())


def added(known: Record, before: str, after: str, author: str = "ann") -> Record:
    return record.added(known, Change(0, 9, "", "", author), files(before), files(after))


def test_each_change_has_its_author_and_both_versions_after_a_round_trip() -> None:
    known = added(added(Record(), EMPTY, DEFAULTS), DEFAULTS, lun(DEFAULTS, A), author="bob")
    found = record.decode(record.encode(known))
    assert found == known
    assert [(change.id, change.author) for change in found.changes] == [(1, "ann"), (2, "bob")]
    assert found.versions[found.changes[1].before] == files(DEFAULTS)


def test_a_change_by_another_program_is_a_change_of_unknown_author() -> None:
    known = added(added(Record(), EMPTY, DEFAULTS), lun(DEFAULTS, A), EMPTY)
    assert [(change.id, change.author) for change in known.changes] == [(1, "ann"), (2, None), (3, "ann")]
    assert known.changes[1].before == known.changes[0].after


def test_the_file_stays_small_and_loses_the_oldest_versions_first() -> None:
    chance, known, text = random.Random(1), Record(), ""
    for _ in range(record.CHANGES + 5):
        after = chance.randbytes(1000).hex()
        known, text = added(known, text, after), after
    content = record.encode(known)
    found = record.decode(content)
    assert len(content) < 200_000
    assert [change.id for change in found.changes] == [*range(6, record.CHANGES + 6)]
    assert 0 < len(found.versions) < record.CHANGES
    assert found.changes[-1].after in found.versions
    assert found.changes[0].after not in found.versions


@pytest.mark.parametrize("content", [b"", b"{", b'{"versions":"AAAA"}', b'{"changes":[{}]}'])
def test_an_invalid_record_is_an_error(content: bytes) -> None:
    with pytest.raises(Malformed, match="invalid"):
        record.decode(content)


@pytest.mark.parametrize(
    ("old", "new", "now", "expected"),
    [
        (EMPTY, lun("", A), lun("", A), EMPTY),
        ("# a comment\n" + lun("", A), EMPTY, EMPTY, "# a comment\n" + lun("", A)),
        (EMPTY, lun("", A), lun(lun("", A), B), lun("", B)),
        (lun("", A, alias="x"), EMPTY, lun("", B), lun(lun("", B), A, alias="x")),
        (EMPTY, DEFAULTS, lun(DEFAULTS, A), lun("", A)),
        (DEFAULTS, configuration.set_defaults(DEFAULTS, {"no-path-retry": "7"}),
         configuration.set_defaults(DEFAULTS, {"no-path-retry": "7", "polling-interval": "9"}),
         configuration.set_defaults(DEFAULTS, {"polling-interval": "9"})),
        (lun("", A, alias="x"), lun("", A, alias="y"), lun(lun("", A, alias="y"), B), lun(lun("", A, alias="x"), B)),
        (EMPTY, lun("", A), lun("", B), lun("", B)),
    ],
)  # fmt: skip
def test_an_undone_change_leaves_later_ones(old: str, new: str, now: str, expected: str) -> None:
    found = record.undone(files(now, "o"), files(old, "o"), files(new, "o"))
    assert (found.content.decode(), found.overrides) == (expected, b"o")


@pytest.mark.parametrize(
    ("old", "new", "now"),
    [
        (files(EMPTY), files(lun("", A)), files(lun("", A, alias="x"))),
        (files(lun("", A)), files(EMPTY), files(lun("", A, alias="x"))),
        (files(lun("", A, alias="x")), files(lun("", A, alias="y")), files(lun("", A, alias="z"))),
        (files(lun("", A, alias="x")), files(lun("", A, alias="y")), files(EMPTY)),
        (files("", "one"), files("", "two"), files("", "three")),
    ],
)
def test_settings_that_changed_again_are_not_undone(old: Files, new: Files, now: Files) -> None:
    with pytest.raises(Refused, match="a later change concerns"):
        record.undone(now, old, new)
