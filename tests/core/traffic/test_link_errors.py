"""Which growth of error counters makes a port lossy."""

import pytest

from pathfleet.core.traffic.link_errors import Errors, after, damage_between, parse, resumed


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


@pytest.mark.parametrize(("clean_readings", "is_lossy"), [(19, True), (20, False)])
def test_a_restart_of_the_agent_does_not_end_a_lossy_port_early(clean_readings, is_lossy):
    errors = resumed("fpin_li", since=5, now=100)
    for reading in range(clean_readings):
        errors = after(errors, {"fpin_li": 700}, 130 + 30 * reading)
    assert (errors.lossy, errors.since) == (("fpin_li", 5) if is_lossy else (None, 0))


@pytest.mark.parametrize(("start", "end", "damage"), [(0, 90, 13), (0, 30, 3), (30, 60, 0), (60, 90, 10)])
def test_the_damage_of_a_period_leaves_out_old_errors_congestion_and_a_restart_of_the_link(start, end, damage):
    errors = Errors()
    for time, crc, losses in [(0, 900, 1), (30, 903, 1), (60, 953, 2), (90, 963, 2)]:
        errors = after(errors, {"invalid_crc_count": crc, "link_failure_count": losses, "fpin_cn": time, "x": 7}, time)

    assert damage_between(errors, start, end) == damage
    assert errors.growth == {"invalid_crc_count": 63, "link_failure_count": 1, "fpin_cn": 90, "x": 0}
