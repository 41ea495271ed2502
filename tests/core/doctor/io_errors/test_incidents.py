"""Which failures of I/O are one incident, and what their one alert says."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.alerts.text.subjects import subjects
from pathfleet.core.doctor.diagnosis import acceptance, problems
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.mutes import FOREVER
from pathfleet.core.doctor.rules.failed_io import is_accepted
from pathfleet.core.report.failed_io import both, content, decode
from pathfleet.core.report.node import Versions
from pathfleet.core.report.users import GUEST, User
from pathfleet.core.wire import wire
from pathfleet.features.history.agent import faults
from pathfleet.features.history.core.faults import Wanted
from pathfleet.features.history.core.following import Episodes
from tests.agent.outages import empty
from tests.core.doctor.io_errors.failures import ARRAYS, failure
from tests.core.examined import NOW, column, info

FULL, LOST = failure("bulk", "pool-full", ago=300), failure("gold")
BOTH = replace(both(FULL, LOST), times=2, until=LOST.until, failure_series=(FULL, LOST))


def cluster(*values, release="1.0"):
    about = replace(info(), versions=Versions(release, "0.9.4"))
    columns = {f"n{n}": column(f"n{n}", failed_io=value, info=about) for n, value in enumerate(values)}
    return Examined(NOW, columns, find_arrays=lambda: ARRAYS)


def failed_io(examined):
    return [problem for problem in problems(examined) if problem.code == "io-failed"]


def acknowledged(examined, *chosen):
    return replace(examined, mutes=tuple(acceptance(problem, examined, FOREVER, "") for problem in chosen))


def alert(examined):
    (condition,) = (each for each in of_problems(problems(examined), examined) if each.kind == "io-failed")
    return condition


@pytest.mark.parametrize(
    ("other", "count"),
    [
        pytest.param(failure("logs", "pool-full"), 1, id="the same reason and array"),
        pytest.param(failure("bulk", "request-failed"), 1, id="the same LUN without a reason"),
        pytest.param(failure("gold", "request-failed"), 2, id="another LUN without a reason"),
        pytest.param(failure("gold", "pool-full"), 2, id="another array"),
        pytest.param(failure("bulk"), 2, id="lost paths"),
        pytest.param(failure("bulk", "pool-full", ago=2000), 2, id="long before"),
    ],
)
def test_an_incident_has_one_reason_array_and_time(other, count):
    ids = [problem.id for problem in failed_io(cluster(FULL, other))]
    assert len(set(ids)) == count
    assert ("io-failed:cluster" in ids) == (count == 1)


def test_an_unmapped_lun_and_its_lost_paths_are_one_incident():
    assert len(failed_io(cluster(LOST, failure("gold", "lun-unmapped")))) == 1


def test_losses_of_paths_at_different_times_are_two_incidents():
    assert len(failed_io(cluster(LOST, failure("gold", ago=420)))) == 2


def test_a_short_id_belongs_to_one_failure_whatever_the_number_of_others():
    (full,), (lost,) = failed_io(cluster(FULL)), failed_io(cluster(LOST))
    assert [problem.short_id for problem in failed_io(cluster(BOTH))] == [lost.short_id, full.short_id]


def test_the_alert_has_the_open_errors_with_the_newest_first():
    examined = cluster(BOTH, failure("logs", "write-protected", ago=2000))
    lost, full, warning = failed_io(examined)
    assert lost.title == "I/O to LUN gold failed on n0: VM gold"
    assert full.title.startswith("Array me5 is full: I/O failed on LUN bulk on n0 (VM bulk), first at ")

    for muted, described in (((), [lost, full]), ((lost,), [full]), ((full,), [lost]), ((lost, full), [warning])):
        now = acknowledged(examined, *muted)
        condition = alert(now)
        assert (condition.id, condition.problem.short_id, condition.muted) == (
            "io-failed:cluster",
            described[0].short_id,
            False,
        )
        (subject,) = subjects([condition], now, {}, {}).values()
        assert subject == described[0].title + ", and 1 more" * len(described[1:])
        assert list(condition.sources) == described
        words = condition.action + condition.remedy + condition.effect
        assert ("space" in words) == ("VM bulk" in condition.check) == (full in described)
        assert ("VM gold" in condition.check) == (lost in described)
    assert alert(acknowledged(examined, lost, full, warning)).muted


def test_the_alert_names_what_went_down_and_only_an_array_that_refused():
    unknown = alert(cluster(LOST))
    known = alert(replace(cluster(LOST), went_down=lambda _: "switch 1 went down"))
    assert known.diagnosis.startswith("Cause: switch 1 went down, so all paths were gone")
    assert "primera" not in known.title + known.diagnosis + unknown.diagnosis
    assert (known.id, known.marks, known.problem.incidents) == (unknown.id, unknown.marks, unknown.problem.incidents)
    full = alert(replace(cluster(FULL), went_down=lambda _: "switch 1 went down"))
    assert full.diagnosis == "Cause: the array has no space left, for LUN bulk of array me5"


def test_the_acknowledgment_of_one_incident_does_not_cover_its_node_for_an_older_release():
    examined = cluster(BOTH)
    for problem in failed_io(examined):
        assert not is_accepted("n0", BOTH.serial, acknowledged(examined, problem).mutes)


@pytest.mark.parametrize("other", [failure("gold", "pool-full", ago=300), failure("bulk", ago=300)])
def test_failures_of_the_same_second_are_two_outages_however_often_they_are_seen(other):
    examined = cluster(FULL, other)
    with empty() as db:
        for _restart in range(2):
            episodes = Episodes()
            episodes.look(failed_io(examined), examined, NOW)
            faults.add(db, episodes.ended, [(NOW - 900, NOW)])
        outages = faults.find(db, Wanted(0, NOW), is_recording=True).outages
    assert sorted((outage.id, outage.nodes) for outage in outages) == [
        ("io-failed:cluster", ("n0",)),
        ("io-failed:cluster", ("n1",)),
    ]


@pytest.mark.parametrize(("guests", "kept"), [(10, 2), (500, 0)])
def test_a_value_has_its_series_only_if_all_fit(guests, kept):
    users = tuple(User(GUEST, f"VM {number} (web-server)", frozenset(["bulk"])) for number in range(guests))
    value = replace(BOTH, users=users, failure_series=(replace(FULL, users=users), LOST))
    stored = wire.stamp(content(value), NOW)
    assert len(stored) < wire.VALUE_LIMIT
    assert [series.began for series in decode(stored).failure_series] == [FULL.began, LOST.began][:kept]
