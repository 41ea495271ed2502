from __future__ import annotations

import pytest

from pathfleet.core.config.rollout.map_changes import some, verdicts, worse
from pathfleet.core.maps.health import Verdict
from pathfleet.core.maps.maps import decode
from tests.replies import group, map_, path, reply


def seen(**checks: str) -> dict[str, Verdict]:
    """Return a map for each name, with a path for each letter: `r`eady or `f`aulty."""
    words = {"r": "ready", "f": "faulty"}
    return verdicts(
        decode(
            reply(
                *(map_(w, group(*(path(f"sd{n}", chk=words[c]) for n, c in enumerate(t)))) for w, t in checks.items())
            )
        )
    )


@pytest.mark.parametrize(
    ("before", "after", "losses"),
    [
        (seen(a="rr"), seen(a="rr"), ()),
        (seen(a="rf"), seen(a="rr"), ()),
        (seen(a="rr"), seen(a="rr", b="ff"), ()),
        (seen(a="rr"), seen(a="rf"), ("map a has 1 usable paths instead of 2",)),
        (seen(a="rr"), seen(a="ff"), ("map a has 0 usable paths instead of 2",)),
        (seen(a="rr", b="r"), seen(b="r"), ("map a is gone",)),
        (seen(a="ff"), seen(), ()),
    ],
)
def test_missing_maps_and_lost_paths_are_reported(
    before: dict[str, Verdict], after: dict[str, Verdict], losses: tuple[str, ...]
) -> None:
    assert worse(before, after) == losses
    assert worse(before, after, may_go={"a"}) == ()


def test_many_phrases_are_shortened() -> None:
    assert some(["a", "b"]) == "a, b"
    assert some([*"abcde"]) == "a, b, c and 2 more"
