"""The history folded into incidents."""

from pathfleet.features.history.core.document import Entry
from pathfleet.features.history.core.folding import incidents


def change(time, before, after, node="pve1", text="", *, tag=""):
    return Entry("lun", text, before, after, tag=tag, time=time, first=time, nodes=(node,), luns=("a",), lun_count=1)


def outage(start):
    about = {"cause": "switch:A/1", "nodes": ("pve1", "pve2"), "luns": ("a",), "lun_count": 1}
    return [
        change(start - 2, "optimal", "degraded"),
        Entry("cause", "down", None, "down", time=start, first=start, **about),
        change(start + 15, "optimal", "degraded", "pve2"),
        Entry("cause", "down", "down", None, time=start + 100, first=start + 100, **about),
        change(start + 110, "degraded", "optimal"),
    ]


def folded(*entries):
    found = incidents(sorted(entries, key=lambda each: -each.time))
    return [(each.time, each.times, each.seconds) for each in reversed(found)]


def test_a_duration_lacks_the_time_that_the_clock_skipped():
    leap = Entry("gap", tag="clock", missed=70, time=1090, first=1090)
    assert folded(*outage(1000), leap) == [(1000, 1, 30), (1090, 1, None)]


def test_each_outage_is_one_entry_with_its_duration():
    assert folded(*outage(1000), *outage(2000)) == [(1000, 1, 100), (2000, 1, 100)]


def test_many_outages_share_an_entry_but_not_the_one_that_lasts():
    past = [each for start in range(1000, 7000, 1000) for each in outage(start)]
    assert folded(*past, *outage(9000)[:3]) == [(6000, 6, 600), (9000, 1, None)]


def test_changes_that_the_cause_does_not_explain_stay():
    others = (
        change(1010, "degraded", "failed"),
        change(1020, "optimal", "degraded", "pve3"),
        change(1030, "degraded", "degraded", text="now suspended", tag="flags"),
        change(1500, "optimal", "degraded"),
    )
    assert [time for time, _, _ in folded(*outage(1000), *others)] == [1000, 1010, 1020, 1030, 1500]


def test_luns_that_failed_and_their_return_stay_with_each_outage():
    def failure(start):
        return *outage(start), change(start + 5, "degraded", "failed"), change(start + 105, "failed", "optimal")

    assert [time for time, _, _ in folded(*failure(1000), *failure(2000))] == [1000, 1005, 1105, 2000, 2005, 2105]


def test_a_return_of_only_some_paths_stays():
    entries = *outage(1000), change(1005, "degraded", "failed"), change(1101, "failed", "degraded")
    assert [time for time, _, _ in folded(*entries)] == [1000, 1005, 1101]


def test_a_cause_is_not_later_than_the_luns_that_it_made_fail():
    assert folded(*outage(1000), change(999, "degraded", "failed")) == [(999, 1, 101), (999, 1, None)]
    (_, first) = incidents([*reversed(outage(1000)), change(999, "degraded", "failed")])
    assert first.kind == "cause"
    for other in (change(999, "degraded", "failed", "pve3"), change(990, "degraded", "failed")):
        assert folded(*outage(1000), other) == [(other.time, 1, None), (1000, 1, 100)]


def test_a_cause_of_seconds_is_an_incident_unless_paths_are_returning():
    def brief(start):
        about = {"cause": "lun:a@array-port:1", "nodes": ("pve1",), "luns": ("a",), "lun_count": 1}
        return (
            Entry("cause", "not presented", None, "down", time=start, first=start, **about),
            Entry("cause", "not presented", "down", None, time=start + 3, first=start + 3, **about),
        )

    assert folded(*outage(1000), *brief(1101), *brief(1500)) == [(1000, 1, 100), (1500, 1, 3)]
