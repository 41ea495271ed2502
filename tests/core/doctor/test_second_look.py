"""A node publishes a new problem only if two examinations in a row find it."""

from pathfleet.core.doctor.second_look import confirmed
from pathfleet.core.report.examination import Examination, LocalMatch, marks
from tests.core.tables import table


def match(code="component-device-in-use", subject="w", **more):
    return LocalMatch(code, "error", "lun", subject, "", **more)


IN_USE = match()
ISCSID = match("iscsid-not-running")


def published_after(*examinations):
    """Return the matches that are published after each examination, given with its time."""
    published = None
    suspects = {}
    results = []
    for now, matches in examinations:
        step = confirmed(Examination(1, tuple(matches)), published, suspects, now)
        published = step.result
        suspects = step.suspects
        results.append(list(published.matches))
    return results


@table(
    ("problem", "is_at_once"),
    {
        "a state that may never have existed": (IN_USE, False),
        "an outage": (match("all-paths-size-zero"), True),
        "advice": (match(advice=True), True),
        "a result of LVM": (match(used=("disks", "lvm")), True),
    },
)
def test_what_the_first_examination_publishes(problem, is_at_once):
    assert published_after((0, [problem])) == [[problem] if is_at_once else []]


@table(
    ("examinations", "expected"),
    {
        "found twice": ([(0, [IN_USE]), (1, [IN_USE]), (2, [IN_USE])], [[], [IN_USE], [IN_USE]]),
        "found now and then": ([(0, [IN_USE]), (1, []), (2, [IN_USE])], [[], [], []]),
        "its end needs no second look": ([(0, [IN_USE]), (1, [IN_USE]), (2, [])], [[], [IN_USE], []]),
        "then on another LUN": ([(0, [IN_USE]), (1, [match(subject="x")])], [[], []]),
        "then another problem": ([(0, [IN_USE]), (1, [match("duplicate-wwid")])], [[], []]),
        "advice becomes a problem": ([(0, [match(advice=True)]), (1, [IN_USE])], [[match(advice=True)], []]),
        "iscsid restarts": ([(0, [ISCSID]), (19, [ISCSID]), (21, [])], [[], [], []]),
        "iscsid stays away": ([(0, [ISCSID]), (19, [ISCSID]), (20, [ISCSID])], [[], [], [ISCSID]]),
    },
)
def test_what_each_examination_publishes(examinations, expected):
    assert published_after(*examinations) == expected


def test_a_further_lun_waits_without_hiding_the_known_ones():
    one = match(subject="", luns=marks("w"))
    two = match(subject="", luns=marks("wx"))
    assert published_after((0, [one]), (1, [two]), (2, [two])) == [[], [one], [two]]


def test_a_lun_counts_as_bypassed_only_once_its_problem_is_confirmed():
    examination = Examination(1, (IN_USE,), bypassed=("w",))
    first = confirmed(examination, None, {}, 0)
    second = confirmed(examination, first.result, first.suspects, 1)
    later = confirmed(Examination(1, bypassed=("w",)), second.result, second.suspects, 2)
    assert [step.result.bypassed for step in (first, second, later)] == [(), ("w",), ("w",)]
