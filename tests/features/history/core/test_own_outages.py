"""The outages that a node keeps while it cannot use the store."""

from functools import reduce

from pathfleet.core.wire.wire import VALUE_LIMIT
from pathfleet.features.history.core.own_outages import appended, decode, encode
from tests.agent.outages import episode


def loss(start, **options):
    return episode("own-paths:pve1", "", start, start + 10, harm="no-path", nodes=["pve1"], **options)


def test_of_many_outages_the_oldest_become_one_and_no_time_is_lost():
    kept = reduce(appended, map(loss, range(100, 2300, 100)), ())
    spans = [span for outage in kept for share in outage.hits["no-path"].shares for span in share.spans]

    assert len(kept) == 20
    assert spans == [(start, start + 10) for start in range(100, 2300, 100)]
    assert decode(encode(kept)) == kept


def test_a_value_that_is_too_large_keeps_all_outages_and_the_harm_of_the_newest():
    luns = [f"3600{number:029x}" for number in range(200)]
    outages = [loss(start, luns=luns) for start in range(100, 2100, 100)]

    value = encode(outages)
    kept = decode(value)

    assert len(value) < VALUE_LIMIT
    assert [(outage.start, outage.end) for outage in kept] == [(outage.start, outage.end) for outage in outages]
    assert (kept[0].is_damaged, kept[0].hits) == (True, {})
    assert (kept[-1].is_damaged, kept[-1].hits["no-path"].luns) == (False, tuple(luns))
