from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.maps.reuse import Reused, by_object


@given(st.lists(st.tuples(st.lists(st.integers(0, 3), min_size=2, max_size=3), st.integers(1, 2))))
def test_results_do_not_depend_on_earlier_calls(calls):
    reused = Reused(divmod)
    for items, divisor in calls:
        assert reused(items, divisor) == [divmod(item, divisor) for item in items]


def test_only_new_items_are_worked_on():
    seen = []
    reused, items = Reused(seen.append), ["a", "b"]
    reused(items)
    items[1] = "c"
    reused(items)
    assert seen == ["a", "b", "c"]


def test_equal_results_are_one_object():
    found = by_object(frozenset, {"a": [1, 2], "b": [2, 1], "c": [3]})
    assert found == {"a": {1, 2}, "b": {1, 2}, "c": {3}}
    assert found["a"] is found["b"]
