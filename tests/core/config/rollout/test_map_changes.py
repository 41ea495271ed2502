from __future__ import annotations

import pytest

from pathfleet.core.config.rollout.map_changes import queued, renamed, some, still_queueing, verdicts, worse
from pathfleet.core.maps.health import Verdict
from pathfleet.core.maps.maps import decode
from tests.core.tables import table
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


WORKING, FAILED = group(path("sda")), group(path("sda", "failed", "faulty"))
FEATURE = "1 queue_if_no_path"


@table(
    ("printed", "is_queued", "is_left_queueing"),
    {
        "a path works": (map_("w", WORKING, queueing="on"), False, False),
        "no path, and it queues": (map_("w", FAILED, queueing="on"), True, False),
        "no path, and it counts down": (map_("w", FAILED, queueing="55 sec"), True, False),
        "no path, and I/O fails": (map_("w", FAILED, queueing="off"), False, False),
        "no setting": (map_("w", WORKING), False, False),
        "no setting, but the feature": (map_("w", WORKING, features=FEATURE), False, True),
        "the same without a path": (map_("w", FAILED, features=FEATURE), True, True),
    },
)
def test_which_maps_queue_now_and_which_would_without_a_setting(printed, is_queued, is_left_queueing):
    maps = decode(reply(printed))
    assert queued(maps) == (("w",) if is_queued else ())
    assert bool(still_queueing(maps)) == is_left_queueing


def test_a_map_that_multipathd_does_not_manage_may_have_a_setting():
    assert still_queueing(decode(reply(map_("w", features=FEATURE)))) is None


def test_only_a_map_that_is_still_there_can_have_another_name():
    assert renamed({"a": "db", "b": "b", "gone": "web"}, seen(a="r", b="r")) == ("map db is now called a",)
