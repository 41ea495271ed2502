"""The end of an outage says that no I/O failed only with evidence, and is the only message about that for people."""

import pytest

from pathfleet.core.alerts.aftermath import Aftermath, aftermath_of
from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.record import LUNS_KEPT, Alert, Interruption
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.text import outcome
from pathfleet.core.doctor.problems.outputs import ProblemImpact
from pathfleet.core.report.examination import mark
from pathfleet.core.report.failed_io import FailedIo, Unchecked, both
from pathfleet.core.report.log import NodeLog
from pathfleet.core.report.users import GUEST, User
from pathfleet.core.view.view import View
from tests.cluster.alert_node import ERP, NOW, WEB, values
from tests.core.alerts.made_up import replace
from tests.core.alerts.story import PORT, SWITCH, Story

USERS = frozenset([mark("a VM 102")])
IMPACT = Impact(frozenset([mark("a")]), USERS, USERS, frozenset("a"), frozenset(["VM 102"]), frozenset("x"))
LOST_PORT, LOST_SWITCH = (
    replace(part, severity="error", delay=0, nodes=("a",), cause=part.id, impact=IMPACT) for part in (PORT, SWITCH)
)
QUEUED = ProblemImpact("", (), queued_indefinitely=True)
FAILED = FailedIo(NOW, NOW, 1, (User(GUEST, "VM 102", frozenset([ERP])),))
INTERRUPTED = "I/O of VM 102 was interrupted for about 61 s."
UNKNOWN = "It is unknown whether I/O failed on a. Check the guests and mounts there."


@pytest.mark.parametrize(
    ("queue", "meanwhile_unknown", "aftermath", "lines"),
    [
        (QUEUED, "", Aftermath(), ["I/O of VM 102 was queued for about 61 s. None failed on the host."]),
        (QUEUED, "", Aftermath({"a": FAILED}), [INTERRUPTED, "Some of it failed. Check VM 102 on a."]),
        (
            QUEUED,
            "",
            Aftermath({"a": replace(FAILED, users=(User(GUEST, "VM 103", frozenset("y")),))}),
            ["I/O on a was interrupted for about 61 s.", "Some of it failed. Check VM 103 on a."],
        ),
        (QUEUED, "", Aftermath(unwatched=("a",)), [INTERRUPTED, UNKNOWN]),
        (QUEUED, "a", Aftermath(), [INTERRUPTED, UNKNOWN]),
        (ProblemImpact("", ()), "", Aftermath(), [INTERRUPTED, UNKNOWN]),
        (ProblemImpact("", (), queued_until=Story().time + 20), "", Aftermath(), [INTERRUPTED, UNKNOWN]),
        (ProblemImpact("", (), queued_until=Story().time + 59), "", Aftermath(), [INTERRUPTED, UNKNOWN]),
        (replace(QUEUED, io_fails=True), "", Aftermath(), [INTERRUPTED, UNKNOWN]),
    ],
)
def test_what_the_end_says_about_io(queue, meanwhile_unknown, aftermath, lines):
    story = Story()
    story.at(0, LOST_PORT, queue=lambda _: queue)
    story.at(30, LOST_PORT, unknown=frozenset(meanwhile_unknown))
    story.at(31)
    (title,) = story.at(60, aftermath=lambda _: aftermath)
    assert story.messages[-1].text.splitlines()[: len(lines)] == lines
    assert title.endswith("I/O failed: check the guests and mounts") == bool(aftermath.failed)


UNSEEN, FAILING = ProblemImpact("", ()), ProblemImpact("", (), io_fails=True)


def queued_for(seconds):
    return ProblemImpact("", (), queued_until=Story().time + seconds)


@pytest.mark.parametrize(
    ("queues", "has_relief"),
    [
        pytest.param((UNSEEN, QUEUED, UNSEEN), True, id="paths fail after the page"),
        pytest.param((UNSEEN, queued_for(120), UNSEEN), True, id="a countdown begins"),
        pytest.param((UNSEEN, queued_for(40), UNSEEN), False, id="it runs out"),
        pytest.param((QUEUED, queued_for(40), QUEUED), False, id="a further LUN has a countdown"),
        pytest.param((QUEUED, FAILING, QUEUED), False, id="queueing is turned off"),
        pytest.param((UNSEEN, FAILING, QUEUED), False, id="it fails in between"),
    ],
)
def test_the_end_judges_by_the_whole_outage(queues, has_relief):
    story = Story()
    for seconds, queue in zip((0, 10, 20), queues, strict=True):
        story.at(seconds, LOST_PORT, queue=lambda _, queue=queue: queue)
    story.at(31)
    story.at(60, aftermath=lambda _: Aftermath())
    text = story.messages[-1].text
    assert ("None failed" in text, UNKNOWN in text) == (has_relief, not has_relief)


@pytest.mark.parametrize(
    ("pause", "countdowns", "first_line"),
    [
        (40, (60, 130), "I/O of VM 102 was queued on and off for about 100 s. None failed on the host."),
        (40, (20, 130), "I/O of VM 102 was interrupted on and off for about 100 s."),
        (40, (60, 90), "I/O of VM 102 was interrupted on and off for about 100 s."),
        (5, (60, 130), "I/O of VM 102 was interrupted for about 65 s."),
    ],
)
def test_each_outage_of_a_flapping_last_path_has_its_own_countdown(pause, countdowns, first_line):
    story = Story()
    for seconds, countdown in zip((0, pause), countdowns, strict=True):
        story.at(seconds, LOST_PORT, queue=lambda _, countdown=countdown: queued_for(countdown))
        story.at(30)
    story.at(60, aftermath=lambda _: Aftermath())
    assert story.messages[-1].text.splitlines()[0] == first_line


@pytest.mark.parametrize(
    ("at_page", "at_end", "lines"),
    [
        (-900, -900, ["I/O of VM 102 was queued for about 61 s. None failed on the host."]),
        (-5, -5, ["I/O of VM 102 was interrupted for at least 61 s.", UNKNOWN]),
        (-900, 30, ["I/O of VM 102 was queued for about 61 s. None failed on the host."]),
        (-900, 58, ["I/O of VM 102 was queued for up to about 61 s. None failed on the host."]),
        (-5, 58, ["I/O of VM 102 was interrupted for an unknown time.", UNKNOWN]),
    ],
)
def test_a_duration_is_only_a_bound_if_a_node_was_not_watched(at_page, at_end, lines):
    story = Story()
    start = story.time
    story.at(0, LOST_PORT, queue=lambda _: QUEUED, watched={"a": start + at_page})
    story.at(61, watched={"a": start + at_end})
    story.at(60, aftermath=lambda _: Aftermath())
    text = story.messages[-1].text
    assert text.splitlines()[: len(lines)] == lines
    assert ("after 1 min" in text) == ("for about" in text)


def test_one_watched_node_times_an_outage():
    story = Story()
    for seconds, conditions in ((0, [replace(LOST_PORT, impact=replace(IMPACT, nodes=frozenset("ab")))]), (61, [])):
        story.at(seconds, *conditions, watched={"a": 1, "b": story.time + seconds})
    story.at(60)
    assert story.messages[-1].text.startswith(INTERRUPTED)


def test_an_outage_begins_with_its_onset_and_not_with_its_cause():
    story = Story()
    story.at(0, replace(LOST_PORT, since=story.time - 900, impact=replace(IMPACT, onset=story.time)))
    story.at(61)
    story.at(60)
    assert story.messages[-1].text.startswith(INTERRUPTED)


@pytest.mark.parametrize(
    ("parts", "has_pause"),
    [
        pytest.param([(0, 30, False), (35, 60, False)], False, id="one after the other"),
        pytest.param([(0, 30, False), (50, 60, False)], True, id="apart"),
        pytest.param([(0, 90, True), (0, 20, False)], True, id="only the first outage is unbroken"),
        pytest.param([(0, 90, True), (70, 90, False)], True, id="only the last"),
        pytest.param([(10, 80, True), (0, 90, False)], False, id="another LUN had no pause"),
    ],
)
def test_the_outages_of_several_causes_are_on_and_off_if_they_leave_a_gap(parts, has_pause):
    story, rows = Story(), []
    for start, end, is_intermittent in parts:
        interruption = Interruption(NOW + start, ("a",), end=NOW + end, is_intermittent=is_intermittent)
        rows.append(Alert("", "switch", "error", NOW, interruption=interruption))
    assert ("on and off" in outcome.of(rows, Now(story.time, (), {})).sentences[0]) == has_pause


def test_the_end_asks_about_the_luns_that_were_lost_after_the_page():
    story, asked = Story(), []
    story.at(0, LOST_PORT)
    story.at(10, replace(LOST_PORT, luns=("x", "y", "z"), impact=replace(IMPACT, luns=frozenset("xy"))))
    story.at(31)
    story.at(60, aftermath=lambda interruption: asked.append(interruption) or Aftermath())
    assert asked[-1].luns == ("x", "y")
    assert "z" in asked[-1].other_luns


@pytest.mark.parametrize(
    ("impact", "first_line"),
    [
        pytest.param(IMPACT, INTERRUPTED, id="beside maps that queue"),
        pytest.param(Impact(frozenset(), USERS, USERS), "I/O on a was interrupted for about 61 s.", id="alone"),
    ],
)
def test_a_disk_without_a_map_has_no_queue(impact, first_line):
    story, known = Story(), {"queue": lambda _: QUEUED, "aftermath": lambda _: Aftermath()}
    story.at(0, replace(LOST_PORT, impact=replace(impact, without_map=frozenset("a"))), **known)
    story.at(61, **known)
    story.at(60, **known)
    assert story.messages[-1].text.splitlines()[:2] == [first_line, UNKNOWN]


SILENT = {"b": ("VM 7",)}
WITH_SILENT, ONLY_SILENT = replace(IMPACT, silent=SILENT), Impact(IMPACT.places, silent=SILENT)
CHECK_SILENT = "It is unknown whether I/O failed on b. Check the guests and mounts there, including VM 7 on b."


@pytest.mark.parametrize(
    ("at_page", "later", "failed", "lines"),
    [
        pytest.param(WITH_SILENT, IMPACT, "", [INTERRUPTED, CHECK_SILENT], id="it reports again"),
        pytest.param(IMPACT, WITH_SILENT, "", [INTERRUPTED, CHECK_SILENT], id="silent after the page"),
        pytest.param(ONLY_SILENT, ONLY_SILENT, "", [CHECK_SILENT], id="no other users"),
        pytest.param(
            WITH_SILENT,
            WITH_SILENT,
            "a",
            [INTERRUPTED, "Some of it failed. Check VM 102 on a.", CHECK_SILENT],
            id="failed elsewhere",
        ),
        pytest.param(
            ONLY_SILENT,
            ONLY_SILENT,
            "b",
            ["I/O on b was interrupted for about 61 s.", "Some of it failed. Check VM 102 on b."],
            id="it reports failed I/O",
        ),
    ],
)
def test_the_end_includes_a_silent_node(at_page, later, failed, lines):
    story = Story()
    story.at(0, replace(LOST_PORT, impact=at_page), queue=lambda _: QUEUED)
    story.at(30, replace(LOST_PORT, impact=later))
    story.at(31)
    story.at(60, aftermath=lambda asked: Aftermath({node: FAILED for node in asked.nodes if node in failed}))
    assert story.messages[-1].text.splitlines()[:-2] == lines


def test_a_repair_gives_no_relief_while_another_cause_keeps_the_outage():
    story = Story()
    story.at(0, LOST_PORT)
    story.at(600, LOST_SWITCH)
    (title,) = story.at(60, LOST_SWITCH)
    assert title == "Resolved: Port 1 on a is down. There is still an outage on a"
    assert "I/O" not in story.messages[-1].text


ELSEWHERE = "Other LUNs still have an outage on a"
GOES_ON = "There is still an outage on a"


@pytest.mark.parametrize(
    ("luns", "without_map", "failed", "headline", "first_line"),
    [
        ("y", "", {}, ELSEWHERE, "I/O of VM 102 was queued"),
        ("y", "", {"a": FAILED}, "I/O failed: check the guests and mounts", "I/O of VM 102 was interrupted"),
        ("xy", "", {}, GOES_ON, GOES_ON),
        ("y", "a", {}, GOES_ON, GOES_ON),
    ],
)
def test_an_outage_of_other_luns_does_not_hide_the_outcome(luns, without_map, failed, headline, first_line):
    story, known = Story(), {"queue": lambda _: QUEUED, "aftermath": lambda _: Aftermath(failed)}
    impact = replace(IMPACT, luns=frozenset(luns), without_map=frozenset(without_map))
    other = replace(LOST_SWITCH, luns=tuple(luns), impact=impact)
    story.at(0, replace(LOST_PORT, luns=("x",)), **known)
    story.at(600, other, **known)
    (title,) = story.at(60, other, **known)
    assert title == f"Resolved: Port 1 on a is down. {headline}"
    assert story.messages[-1].text.startswith(first_line)
    assert "outage on a. See `pathfleet status`." in story.messages[-1].text


def test_an_outage_that_goes_on_under_another_cause_keeps_its_start():
    story, known = Story(), {"queue": lambda _: QUEUED, "aftermath": lambda _: Aftermath()}
    story.at(0, LOST_SWITCH, **known)
    for seconds in (200, 60, 30):
        story.at(seconds, LOST_PORT, **known)
    story.at(5, **known)
    story.at(60, **known)
    assert story.messages[-1].text.startswith("I/O of VM 102 was queued for about 295 s.")


def test_people_get_one_message_although_a_cause_goes_on_as_a_warning():
    story = Story({"mail": Route("mailto://x"), "hook": Route("json://x")})
    story.at(0, LOST_PORT, LOST_SWITCH)
    for seconds in (45, 60):
        story.at(seconds, SWITCH)
    _, end, downgrade = story.messages
    assert (end.to, [item.id for item in end.alerts]) == (("mail", "hook"), [PORT.id])
    assert "Switch 1 is down.\nThis goes on" in end.text
    assert (downgrade.to, downgrade.is_quiet, downgrade.severity) == (("hook",), True, "warning")


def test_a_downgrade_has_the_outcome_if_no_end_has_it_and_the_later_end_does_not_repeat_it():
    story = Story()
    story.at(0, LOST_SWITCH)
    for conditions in ([SWITCH], [SWITCH], [], []):
        story.at(61, *conditions)
    _, downgrade, end = story.messages
    assert (downgrade.text.splitlines()[0], downgrade.is_quiet) == (INTERRUPTED, False)
    assert "I/O" not in end.text


def column(*, lost=(), agent_start=NOW - 100, is_online=True, **published):
    view = View("b")
    view.online = {"a": is_online}
    view.take({"a": values(NOW, lost)})
    view.update(NOW)
    found = view.matrix.columns["a"]
    info = replace(found.published.info, start=agent_start)
    return replace(found, published=replace(found.published, info=info, **published))


@pytest.mark.parametrize(
    ("state", "offset", "failed", "unwatched"),
    [
        pytest.param({}, 0, "", "", id="watched all the time"),
        pytest.param({"failed_io": FAILED}, 0, "a", "", id="failed"),
        pytest.param({"failed_io": replace(FAILED, end=NOW - 600)}, 0, "", "", id="failed before"),
        pytest.param({"failed_io": replace(FAILED, end=NOW - 600)}, -600, "a", "", id="its clock is behind"),
        pytest.param({"agent_start": NOW - 10}, 0, "", "a", id="its agent restarted"),
        pytest.param({"lost": [ERP]}, 0, "", "a", id="the LUN is given up without a path"),
        pytest.param({"is_online": False}, 0, "", "a", id="offline"),
        pytest.param({"log": NodeLog(1, unread="no executor")}, 0, "", "a", id="its journal is not read"),
    ],
)
def test_what_a_node_knows_of_its_io(state, offset, failed, unwatched):
    aftermath = aftermath_of(Interruption(NOW - 50, ("a",), luns=(ERP,)), {"a": column(**state)}, {"a": offset})
    assert ("".join(aftermath.failed), "".join(aftermath.unwatched)) == (failed, unwatched)


def failure(user, wwid, time):
    return FailedIo(time, time + 5, 1, (User(GUEST, user, frozenset([wwid])),))


def joined(*failures, **fields):
    return replace(
        both(failures[0], both(failures[1], failures[-1])), times=len(failures), last=failures[-1], **fields
    )


OWN, OTHER_LUN = failure("shop", ERP, NOW - 40), failure("ledger", WEB, NOW - 20)
EARLIER, EARLIER_LUN = failure("mail", ERP, NOW - 600), failure("ledger", WEB, NOW - 600)


@pytest.mark.parametrize(
    ("value", "outage", "users"),
    [
        pytest.param(joined(EARLIER_LUN, OWN), {}, ["shop"], id="earlier, on another LUN"),
        pytest.param(joined(EARLIER, OWN), {}, ["shop"], id="earlier, on the same LUN"),
        pytest.param(joined(OWN, OTHER_LUN), {}, ["shop"], id="later, on another LUN"),
        pytest.param(OTHER_LUN, {}, [], id="only on another LUN"),
        pytest.param(OTHER_LUN, {"other_luns": (WEB,)}, ["ledger"], id="on a LUN without known users"),
        pytest.param(OTHER_LUN, {"silent": {"a": ()}}, ["ledger"], id="the LUNs of a silent node are unknown"),
        pytest.param(OTHER_LUN, {"other_luns": tuple(map(str, range(LUNS_KEPT - 1)))}, ["ledger"], id="many LUNs"),
        pytest.param(replace(OTHER_LUN, cut=3), {}, None, id="users without room"),
        pytest.param(joined(EARLIER, OWN, OTHER_LUN), {}, None, id="between two others"),
        pytest.param(joined(EARLIER, OWN, OTHER_LUN, unchecked=Unchecked("1", (OWN,))), {}, ["shop"], id="unchecked"),
        pytest.param(
            joined(EARLIER, OWN, OTHER_LUN, failure_series=(EARLIER, OWN, OTHER_LUN)), {}, ["shop"], id="tracks"
        ),
    ],
)
def test_only_the_failures_of_an_outage_count(value, outage, users):
    interruption = Interruption(NOW - 50, ("a",), luns=(ERP,), **outage)
    aftermath = aftermath_of(interruption, {"a": column(failed_io=value)}, {})
    assert [user.name for failed in aftermath.failed.values() for user in failed.users] == (users or [])
    assert aftermath.unwatched == (("a",) if users is None else ())
