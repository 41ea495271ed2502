from __future__ import annotations

import pytest

from pathfleet.core.doctor import mutes
from pathfleet.core.doctor.mutes import Affected, Mute
from pathfleet.errors import Malformed

NOW = 1_800_000_000
LATER = NOW + 86400
FAILED = (Affected(frozenset(("a", "b")), frozenset(("3600",))),)


@pytest.mark.parametrize(
    ("mute", "nodes", "covers"),
    [
        (Mute("single-path", LATER, "known"), ("a",), True),
        (Mute("single-path", LATER, "known", "3600"), ("a",), True),
        (Mute("single-path", LATER, "known", "a"), ("a",), True),
        (Mute("single-path", LATER, "known", "a"), ("a", "b"), False),
        (Mute("single-path", LATER, "known", "b"), ("a",), False),
        (Mute("friendly-names", LATER, "known"), ("a",), False),
    ],
)
def test_a_mute_covers_its_code_and_subject(mute: Mute, nodes: tuple[str, ...], *, covers: bool) -> None:
    assert mute.covers("single-path", "3600", nodes) is covers


def test_the_file_keeps_all_mutes_and_does_not_exist_without_any() -> None:
    known = (Mute("a", LATER, "why"), Mute("luns-failed", LATER, "why", "x", FAILED))
    assert mutes.decode(mutes.encode(known)) == known
    assert mutes.encode(()) is None
    assert mutes.decode(None) == ()


@pytest.mark.parametrize("content", [b"", b"[]", b'{"mutes":[{}]}', b'{"mutes":[{"code":1}]}', b"\xff"])
def test_an_invalid_file_is_malformed(content: bytes) -> None:
    with pytest.raises(Malformed, match="nothing is muted"):
        mutes.decode(content)
