"""An audit shows the recent faults in a log, and is never healthy beside an I/O error that it cannot place."""

import pytest
from msgspec.structs import replace

from pathfleet.core.report.log_events import Event
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.logs.events import with_log
from pathfleet.features.audit.sysfs.tree import Tree
from tests.features.audit.hosts import UP, audit_of, captured, listing
from tests.features.audit.logs.journals import DATE, NOW, WRITE, journal

GOOD = listing(UP, UP)
FAILED = f"I/O error, dev dm-1, {WRITE}"
OUTAGE = ("multipathd[7]: db: remaining active paths: 0", "multipathd[7]: db: remaining active paths: 1")
UNAVAILABLE = "kernel: sd 7:0:0:1: [sdba] Add. Sense: Logical unit not accessible, target port in unavailable state"


def shown(audit):
    return [group.kind for log in audit.logs for group in log.messages]


def event(kind, device, ago=300, **more):
    return Event(kind, device, first=NOW - ago, last=NOW - ago, **more)


def audit_with(*events, kind="script", sysfs=None):
    (capture,) = captured(n1=listing(UP, UP, features="0"))
    return Audited([with_log(replace(capture, kind=kind), events, NOW, sysfs)]).document()


@pytest.mark.parametrize("kind", ["text", "script", "ssh", "node", "sos", "supportconfig"])
@pytest.mark.parametrize(("ago", "kinds"), [(300, ["no-path-left"]), (20 * 86400, [])])
def test_each_source_shows_an_ended_outage_while_it_is_recent(kind, ago, kinds):
    audit = audit_with(event("no-path-left", "db", ago, is_over=True), kind=kind)
    assert (audit.result, shown(audit)) == ("healthy", kinds)


def test_local_disks_and_other_interfaces_are_not_shown():
    local = event("medium-error", "sda"), event("request-failed", "dm-9"), event("link-down", "eno1")
    assert shown(audit_with(*local, event("ping-timeout", "session1"))) == ["ping-timeout"]


def test_a_san_disk_without_a_map_is_shown():
    sysfs = Tree()
    sysfs.link("block/sdz", "devices/pci0/host7/rport-7:0-0/target7:0:0/7:0:0:9/block/sdz")
    sysfs.write("class/fc_host/host7", port_name="0x2100020000010007")
    audit = audit_with(event("back-end-fails", "sdz"), event("medium-error", "sda"), sysfs=sysfs)
    assert (audit.result, shown(audit)) == ("healthy", ["back-end-fails"])


def test_a_failed_read_is_shown_after_its_guest_has_stopped():
    audit = audit_with(event("request-failed", "dm-1", code="I/O", operation="READ"))
    assert (audit.result, shown(audit)) == ("healthy", ["request-failed"])


def test_an_earlier_fault_is_shown_beside_a_problem_of_its_kind():
    losses = (event("link-down", "host7", 60 * minute) for minute in range(8, 0, -1))
    audit = audit_with(event("link-down", "host8", 7200), *losses)
    assert [problem.code for problem in audit.problems] == ["transport-errors"]
    assert [group.devices for group in audit.logs[0].messages] == [("host8",)]


def test_a_write_without_a_path_cites_the_unavailable_ports():
    (problem,) = audit_of(n1=DATE + GOOD + journal(UNAVAILABLE, OUTAGE[0], f"kernel: {FAILED}", OUTAGE[1])).problems
    assert problem.title == (
        "I/O to LUN db failed on n1, first at 2026-12-20 07:57 UTC: "
        "target ports were unavailable, and no path was left"
    )
    assert [each.kind for each in problem.events] == ["port-not-serving", "request-failed"]


@pytest.mark.parametrize(
    ("features", "reason"),
    [("0", "no path was left, and the map does not queue I/O"), ("1 queue_if_no_path", "no path was left")],
)
def test_a_write_without_a_path_names_the_outage_and_a_map_that_does_not_queue(features, reason):
    log = journal(OUTAGE[0], f"kernel: {FAILED}", OUTAGE[1])
    (problem,) = audit_of(n1=DATE + listing(UP, UP, features=features) + log).problems
    assert problem.title == f"I/O to LUN db failed on n1, first at 2026-12-20 07:57 UTC: {reason}"


def test_a_standby_port_is_no_reason_while_a_path_is_left():
    (problem,) = audit_of(n1=GOOD + journal(UNAVAILABLE, f"kernel: {FAILED}")).problems
    assert problem.title.endswith('the kernel reports "I/O error"')


@pytest.mark.parametrize("above", ["", journal("kernel: a message that is long enough to have been wrapped")])
@pytest.mark.parametrize(
    "form",
    [
        "[Mi, 30. Dez 2026, 08:24:22] {}",
        "[St 30. pro 2026 08:24:22] {}",
        "2026-12-30 08:24:22\t{}",
        "Wed 2026-12-30 08:24:22.123456 UTC [s=1;i=2]\n    _TRANSPORT=kernel\n    MESSAGE={}",
        "__REALTIME_TIMESTAMP=1798619062000000\n_TRANSPORT=kernel\nMESSAGE={}",
        '{{\n\t"MESSAGE" : "{}",\n\t"_TRANSPORT" : "kernel"\n}}',
        "Dec 30 08:24:22 n1 kernel: (forwarded) {}",
    ],
)
def test_an_error_in_an_unknown_format_is_never_healthy(form, above):
    audit = audit_of(n1=f"{GOOD}root@n1:~# cat log\n{above}{form.format(FAILED)}\n")
    (problem,) = audit.problems
    assert (audit.result, problem.code) == ("unknown", "io-unclear")
    assert "journalctl -b" in problem.remedy


@pytest.mark.parametrize("text", [FAILED.replace("dm-1", "sda"), FAILED.replace("0x1:(WRITE)", "0x3:(DISCARD)")])
def test_a_harmless_error_in_an_unknown_format_stays_healthy(text):
    assert audit_of(n1=f"{GOOD}root@n1:~# cat log\n[Mi, 30. Dez 2026, 08:24:22] {text}\n").result == "healthy"


def test_answers_in_an_unknown_format_are_not_joined_to_the_next_lines():
    answer = "sd 7:0:0:1: [sdba] tag#2 Add. Sense: Space allocation failed write protect"
    lines = "".join(f"[Mi, 30. Dez 2026, 08:24:22] {text}\n" for text in (answer, FAILED))
    (problem,) = audit_of(n1=f"{GOOD}root@n1:~# cat log\n{lines}").problems
    assert problem.title.endswith("the array has no space left")
