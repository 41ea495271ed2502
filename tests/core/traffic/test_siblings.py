"""Which differences between paths are a fault."""

import pytest

from pathfleet.core.traffic.rates import Stat, growth, rates
from pathfleet.core.traffic.siblings import Siblings, compare, follow, resumed_as_even, resumed_as_slow, suspended

A, B = ("host-a", "array-a"), ("host-b", "array-b")


def reads(ms, count=200, kib=4):
    return Stat(count, count * kib * 1024, int(count * ms), busy_ms=min(int(count * ms), 10_000))


def sample(one, other, speeds=None, take_turns=True):
    load = {A: rates(one, 10), B: rates(other, 10)}
    return compare([Siblings([(A, one), (B, other)], 10, take_turns)], load, speeds or {})


def slow(*samples):
    records = {}
    for number, each in enumerate(samples):
        records = follow(records, each, 10 * number)
    return {pair: each.factor for pair, each in records.items() if each.factor}


BAD, GOOD = sample(reads(9), reads(1)), sample(reads(1), reads(1))


@pytest.mark.parametrize(("ms", "sibling", "factor"), [(38.6, 5.1, 8), (15.8, 4.8, 3), (53.5, 2.4, 22)])
def test_the_latencies_of_a_real_kernel_with_loss_or_delay_are_slow(ms, sibling, factor):
    assert slow(*[sample(reads(ms), reads(sibling))] * 5) == {A: factor}


NO_FAULTS = {
    "a busy array": sample(reads(90), reads(70)),
    "an idle sibling": sample(reads(90), Stat()),
    "little I/O": sample(reads(90, 20), reads(1, 20)),
    "a second site": sample(reads(1.5), reads(0.2)),
    "larger requests": sample(reads(30, kib=256), reads(1)),
    "writes against reads": sample(Stat(0, 0, 0, *reads(30)[:3]), reads(1)),
    "a slower host port": sample(reads(10), reads(1), {"host-a": 125e6, "host-b": 1250e6}),
    "a full host port": sample(reads(20, 250_000), reads(0.2, 250_000), {"host-a": 125e6, "host-b": 1250e6}),
    "a slower array port": sample(reads(9, kib=1024), reads(1, kib=1024)),
    "a full array port": sample(reads(280, 1100, 1024), reads(1, 1100, 1024)),
    "the overflow of bursts": sample(reads(30, 100), reads(1, 5000), take_turns=False),
}


@pytest.mark.parametrize("name", NO_FAULTS)
def test_other_differences_are_no_fault(name):
    assert slow(*[NO_FAULTS[name]] * 20) == {}


def test_a_path_that_the_host_avoids_because_it_is_always_busy_is_slow():
    assert slow(*[sample(reads(50, 200), reads(1, 9000), take_turns=False)] * 5) == {A: 50}


def test_one_slow_lun_among_fast_ones_is_not_the_fault_of_the_connection():
    assert A not in compare([Siblings([(A, reads(ms)), (B, reads(1))], 10) for ms in (90, 1, 1)], {}, {})


def test_a_verdict_needs_time_to_begin_and_to_end():
    assert slow(GOOD, sample(reads(1500), reads(1)), *[BAD] * 3, GOOD) == {}
    assert slow(*[BAD] * 5, *[GOOD] * 5) == slow(*[BAD] * 31, *[{}] * 170) == {A: 9}
    assert slow(*[BAD] * 5, *[GOOD] * 6) == slow(*[BAD] * 31, *[{}] * 180) == {}


def test_a_short_slowness_does_not_outlast_its_io():
    assert slow(*[BAD] * 11, *[{}] * 4) == {A: 9}
    assert slow(*[BAD] * 11, *[{}] * 5) == slow(*[BAD] * 11, *[{}] * 30, GOOD) == {}


def test_only_the_time_with_samples_counts():
    samples, records = [*[BAD] * 11, *[{}] * 60, BAD], {}
    for number, each in enumerate(samples):
        records = follow(records, each, 10 * number)
    assert (records[A].factor, records[A].renewed_at - records[A].since) == (9, 110)


def test_a_connection_that_is_slow_in_each_burst_of_io_stays_slow():
    assert slow(*([BAD] * 6 + [{}] * 9) * 6) == {A: 9}


@pytest.mark.parametrize("after", [b"1 0 8 1 0 0 0 0 0 1 1", b"950 0 7600 12 0 0 0 0 0 99 99", b"950 0", b"", None])
def test_counters_that_were_reset_wrapped_or_cannot_be_read_give_no_sample(after):
    assert growth(b"900 0 7200 4294967290 0 0 0 0 0 90 90", after) is None


def continued(records, samples, start):
    for number, comparisons in enumerate(samples):
        records = follow(records, comparisons, start + 10 * number)
    return records


@pytest.mark.parametrize(("samples", "factor"), [([], 9), ([BAD] * 8, 9), ([GOOD] * 5, 9), ([GOOD] * 6, 0)])
def test_a_slow_connection_outlasts_a_restart_until_six_samples_are_even(samples, factor):
    record = continued({A: resumed_as_slow(9, since=100, now=1000)}, samples, 1010)[A]
    assert (record.factor, record.since) == (factor, 100 if factor else 0)


@pytest.mark.parametrize(
    ("samples", "is_even"), [([GOOD], False), ([GOOD] * 2, True), ([GOOD, GOOD, BAD], True), ([GOOD, BAD, BAD], False)]
)
def test_two_of_the_last_three_samples_clear_a_connection(samples, is_even):
    assert continued({}, samples, 0)[A].is_even == is_even


def test_a_connection_stays_even_after_a_restart_but_a_slow_one_is_never_even():
    assert resumed_as_even(0).is_even
    assert not continued({A: resumed_as_slow(9, since=100, now=1000)}, [GOOD] * 3, 1010)[A].is_even


@pytest.mark.parametrize(("next_sample", "factor"), [(BAD, 9), (GOOD, 0)])
def test_while_multipathd_does_not_work_a_verdict_waits_for_its_next_sample(next_sample, factor):
    records = continued({}, [BAD] * 8, 0)
    assert suspended(records, {A, B}, 80) == records

    for now in range(80, 7200, 600):
        records = follow(suspended(records, (), now), {}, now)

    assert {pair: record.factor for pair, record in records.items()} == {A: 9}
    assert follow(records, next_sample, 7200)[A].factor == factor
