"""Which growth of error counters makes a port lossy."""

import pytest

from pathfleet.core.load.traffic.link_errors import Errors, after, parse


def lossy(**counters):
    found = Errors()
    for time, values in enumerate(zip(*counters.values(), strict=True)):
        read = {name: parse(hex(value)) for name, value in zip(counters, values, strict=True)}
        found = after(found, {name: value for name, value in read.items() if value is not None}, time)
    return found.lossy


def test_repeated_growth_is_damage_until_it_has_stopped_for_long():
    assert lossy(invalid_crc_count=[5, 6, 6, 9, 10, *[10] * 19]) == "invalid_crc_count"
    assert lossy(invalid_crc_count=[5, 6, 6, 9, 10, *[10] * 20]) is None


@pytest.mark.parametrize(
    "values",
    [[900] * 9, [0, 5000, 5000, 5000], [900, 0] * 9, [2**32 - 2, 3, 3, 3], [0, 2**64 - 1] * 9, [2**32 - 1] * 9],
)
def test_old_errors_one_burst_resets_wraps_and_unsupported_counters_are_none(values):
    assert lossy(invalid_crc_count=values) is None


def test_congestion_and_the_errors_of_a_link_that_restarts_are_none():
    assert lossy(fpin_cn=range(9)) is None
    assert lossy(invalid_tx_word_count=range(9), link_failure_count=range(9)) is None
