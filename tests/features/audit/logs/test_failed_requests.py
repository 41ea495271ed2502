"""What an audit makes of failed requests, stopped file systems and read-only LUNs."""

import pytest
from msgspec.structs import replace

from pathfleet.core.report.log_events import Event
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle.model import LunMount
from pathfleet.features.audit.logs.digest import digest
from pathfleet.features.audit.logs.events import with_log
from tests.features.audit.hosts import DOWN, UP, captured, listing, wwid

NOW, DAY = 1_797_768_000, 86_400
LISTING = listing(UP, UP) + listing(UP, UP, lun=2, name="web")
SRV = LunMount("dm-1", "/srv", (wwid(1),))


def event(kind, ago, device="dm-1", code=""):
    time = None if ago is None else NOW - ago
    return Event(kind, device, code, first=time, last=time, operation="WRITE")


def failed(ago, device="dm-1", status="critical space allocation"):
    return event("request-failed", ago, device, status)


def problems(*events, text=LISTING, mounts=(SRV,)):
    (capture,) = captured(n1=text)
    return Audited([with_log(replace(capture, lun_mounts=mounts), events, NOW)]).document().problems


@pytest.mark.parametrize(
    ("events", "verdict"),
    [
        ([failed(60)], "io-failed error"),
        ([failed(None)], "io-failed error"),
        ([failed(DAY)], "io-failed warning"),
        ([failed(DAY), event("mount-changed", 60)], ""),
        ([failed(20 * DAY)], ""),
        ([failed(20 * DAY), event("filesystem-stopped", 20 * DAY)], "io-failed error"),
        ([failed(60, "dm-9")], "io-unclear warning"),
        ([failed(DAY, "dm-9")], ""),
        ([event("pool-nearly-full", DAY)], "pool-nearly-full warning"),
        ([event("pool-nearly-full", 20 * DAY)], ""),
    ],
)
def test_the_verdict_depends_on_the_age(events, verdict):
    assert ", ".join(f"{problem.code} {problem.severity}" for problem in problems(*events)) == verdict


def test_two_luns_show_both_reasons_and_their_steps():
    (problem,) = problems(failed(60), failed(60, "dm-2", "reservation conflict"))
    assert "11:59 UTC: the array has no space left [db], another host has reserved" in problem.title
    assert "Add space" in problem.remedy
    assert "`mpathpersist --in -k /dev/mapper/web`" in problem.remedy
    assert not any(word in problem.remedy + problem.meaning for word in ("pathfleet", "no_path_retry", "no path"))


def test_the_newest_reason_of_a_lun_leads():
    (problem,) = problems(failed(300), failed(60, status="reservation conflict"))
    assert "UTC: another host has reserved" in problem.title


def test_a_stopped_file_system_alone_does_not_blame_the_array():
    (problem,) = problems(event("filesystem-stopped", 60))
    assert problem.title.startswith("A volume on LUN db had errors on n1")
    assert "unmount /srv on n1" in problem.remedy
    assert "array" not in problem.title + problem.meaning + problem.remedy


def test_the_errors_of_a_lun_without_a_path_are_no_second_problem():
    text = listing("failed faulty offline", "failed faulty offline")
    assert [problem.code for problem in problems(failed(9, status="I/O"), text=text)] == ["luns-failed"]


@pytest.mark.parametrize(
    ("mounts", "severity"), [((SRV,), "error"), ((replace(SRV, is_read_only=True),), "info"), ((), "info")]
)
def test_a_read_only_lun_is_an_error_under_a_writer(mounts, severity):
    (problem,) = problems(text=listing(UP, UP).replace("wp=rw", "wp=ro"), mounts=mounts)
    assert problem.severity == severity


@pytest.mark.parametrize(
    ("kind", "code"), [("write-protected", "sct 0x1 / sc 0x82"), ("nvme-access-denied", "sct 0x2 / sc 0x86")]
)
def test_a_refusal_with_the_status_of_a_medium_error_needs_no_backup(kind, code):
    events = [event(kind, 60, code=code), failed(60, status="critical medium")]
    (problem,) = problems(*events)
    assert problem.events[0].kind == kind
    assert "backup" not in problem.remedy + str(digest(events, bool))


@pytest.mark.parametrize("answer", [event("pool-full", 60), event("back-end-fails", 600)])
def test_an_earlier_answer_of_the_array_does_not_hide_a_rejected_login(answer):
    all_problems = problems(answer, event("chap-rejected", 2, "session2"), text=listing(UP, DOWN))
    (degraded,) = (problem for problem in all_problems if problem.code == "luns-degraded")
    assert degraded.action == "compare the CHAP settings"
