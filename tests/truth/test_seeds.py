"""Which histories a run takes, and how many of them may need an excuse."""

import pytest

from tests.truth import histories
from tests.truth.excuses import Excuse
from tests.truth.invariants import Outcome
from tests.truth.seeds import PINNED, new_seeds, with_pinned

pytestmark = pytest.mark.quick


def test_each_run_takes_new_seeds_unless_it_repeats_one():
    runs = [new_seeds(300) for _ in range(3)]

    assert len(set(runs)) > 1
    assert new_seeds(300, runs[0].start) == runs[0]
    assert new_seeds(300, 0) == range(300)


@pytest.mark.parametrize("seeds", [range(0), range(200), range(50_000, 50_300)])
def test_each_run_has_each_pinned_seed_once(seeds):
    assert sorted(with_pinned(seeds)) == sorted({*seeds, *PINNED})


@pytest.mark.parametrize(
    ("seed", "outcome", "has_failed"),
    [
        pytest.param(PINNED[0], Outcome(violations={"false alarm": "text"}), True, id="a pinned one fails"),
        pytest.param(PINNED[0], Outcome(excuses={Excuse.LATER_FAULT}), False, id="its excuse does not count"),
    ],
)
def test_a_pinned_history_is_judged_but_is_no_sample(seed, outcome, has_failed):
    assert histories.summarize([seed], [outcome], sample=range(0)) == has_failed


@pytest.mark.parametrize("excuse", [Excuse.REFUSED, Excuse.END_UNKNOWN, Excuse.STILL_FAILS])
def test_a_short_run_fails_if_a_common_excuse_is_a_third_above_its_share(excuse):
    share = excuse.ceiling * 300 / 2000
    needed = round(share * 4 / 3)
    outcomes = [Outcome(excuses={excuse} if seed < needed else set()) for seed in range(300)]

    assert excuse.allowed_in(300) >= share
    assert histories.summarize(range(300), outcomes, sample=range(300))


@pytest.mark.parametrize("excuse", Excuse)
def test_a_ceiling_grows_with_the_run_and_allows_the_rarest_case_once(excuse):
    for allowed in (excuse.allowed_in, excuse.allowed_with_disks):
        ceilings = [allowed(count) for count in (1, 30, 300, 1000, 1999, 2000, 4000)]
        assert ceilings == sorted(ceilings)
        assert ceilings[0] >= 1
    assert excuse.allowed_in(2000) == excuse.ceiling
