"""Some generated histories in which admins destroy and interrupt. `make truth` runs 2,000."""

import logging
from collections import Counter

import pytest

from tests.truth import histories


@pytest.mark.long
def test_no_guest_loses_its_disk_and_no_interrupted_work_is_hidden(caplog):
    caplog.set_level(logging.CRITICAL)
    counts = Counter()
    for seed in (5, 15, 18, 21, 24, 31, 42):
        found = histories.outcome(seed, chapters=["removals"])
        assert not found.violations, "\n".join(found.log)
        counts += found.removals
    destroyed = "freed", "retired", "forgotten", "refused for a silent guest"
    ended_early = "interrupted", "killed", "half done", "continued", "accepted"
    assert all(counts[name] for name in (*destroyed, *ended_early)), counts
