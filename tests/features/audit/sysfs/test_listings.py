"""What the SCSI addresses, the priorities and the messages of a listing show."""

import re

import pytest

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from tests.features.audit.hosts import DOWN, UP, audit_of, captured, cells, codes, listing, wwid

GOOD, HALF = listing(UP, UP, UP, UP), listing(UP, DOWN, UP, DOWN)
STOPPED = "Dec 20 09:00:00 | multipath device maps are present, but 'multipathd' service is not running\n"


def one_group(priority, *paths, handler="1 alua"):
    head = listing().replace("1 alua", handler) + f"`-+- policy='service-time 0' prio={priority} status=active\n"
    lines = (f"  |- {address} sd{chr(98 + n)} 8:{n * 16} {state}\n" for n, (address, state) in enumerate(paths))
    return head + "`".join("".join(lines).rsplit("|", 1))


def test_paths_of_one_scsi_host_are_unknown_unless_the_source_shows_sas():
    text = GOOD.replace("8:0:0", "7:0:2").replace("8:0:1", "7:0:3")
    found = audit_of(a=text)
    assert (found.result, codes(found)) == ("unknown", ["one-scsi-host"])
    of_sas = audit_of(a=text.replace("ACME,Box", "ACME,Box 2040 SAS"))
    assert (of_sas.result, codes(of_sas)) == ("healthy", [])


@pytest.mark.parametrize(
    ("priority", "states", "handler", "is_mixed"),
    [
        (30, [UP] * 4, "1 alua", True),
        (23, [UP] * 3, "1 alua", True),
        (25, [UP, "active ghost running"], "1 alua", True),
        (50, [UP] * 4, "1 alua", False),
        (130, [UP] * 4, "1 alua", False),
        (70, [UP] * 4, "1 alua", True),
        (90, [UP] * 3, "1 alua", False),
        (30, [UP] * 3, "1 alua", False),
        (30, [UP] * 4, "0", False),
    ],
)
def test_a_mean_of_alua_priorities_is_a_mixed_group(priority, states, handler, is_mixed):
    paths = ((f"{7 + n}:0:0:1", state) for n, state in enumerate(states))
    assert codes(audit_of(a=one_group(priority, *paths, handler=handler))) == ["luns-mixed-priorities"] * is_mixed


@pytest.mark.parametrize(
    ("text", "named"),
    [
        (HALF, "On a, all paths of SCSI host 8 have failed: sdbb and sdbd."),
        (listing(UP, UP, UP, DOWN), "Failed on a: sdbd."),
        (listing(UP, DOWN, DOWN, DOWN), "Failed on a: sdbb, sdbc and sdbd. SCSI host 8 has no working path."),
    ],
)
def test_failed_disks_and_their_scsi_host_are_named(text, named):
    (problem,) = audit_of(a=text, b=GOOD).problems
    assert (problem.code, problem.severity) == ("luns-degraded", "warning")
    assert problem.detail.endswith(named)
    assert "multipath -ll" not in problem.remedy


def test_a_lun_that_fails_beside_a_working_one_is_not_served():
    (problem,) = audit_of(a=listing(UP, UP) + listing(DOWN, DOWN, lun=2, name="old")).problems
    assert (problem.code, problem.severity, problem.title) == (
        "lun-not-served",
        "error",
        "LUN old is not presented to a",
    )
    assert "`multipath -f old`" in problem.remedy
    elsewhere = re.sub(r"([78]):0:0", r"\1:0:5", listing(DOWN, DOWN, lun=2, name="old"))
    assert codes(audit_of(a=listing(UP, UP) + elsewhere)) == ["luns-failed"]


def test_failed_disks_with_the_former_number_of_a_lun_are_stale():
    def audit(*states):
        return audit_of(a=one_group(50, *zip(("3:0:0:3", "4:0:0:3", "3:0:0:6", "4:0:0:6"), states, strict=True)))

    (problem,) = audit(UP, UP, DOWN, DOWN).problems
    assert problem.severity == "warning"
    assert problem.remedy.startswith("Delete each of the stale disks sdd and sde, as with `echo 1 > /sys/block/sdd/")
    for states in ((UP, UP, UP, UP), (UP, DOWN, DOWN, UP), (DOWN, DOWN, DOWN, DOWN)):
        assert "duplicate-wwid" in codes(audit(*states))


def test_a_disk_in_two_maps_is_an_error():
    second = listing(UP).replace(f"db ({wwid(1)}) dm-1", "SACME_Box_0001 dm-9")
    problem = audit_of(a=listing(UP, UP) + second).problems[0]
    assert (problem.code, problem.severity) == ("disk-in-two-maps", "error")
    assert f"sdba on a is in the maps {wwid(1)}, SACME_Box_0001" in problem.detail


def test_a_lun_is_compared_only_with_those_of_its_array():
    two = listing(UP, UP, lun=2, name="web")
    (problem,) = audit_of(a=GOOD + two).problems
    assert (problem.code, problem.luns) == ("luns-below-expected", (wwid(2),))
    assert audit_of(a=GOOD + re.sub(r"([78]):0:0", r"\1:0:5", two)).result == "healthy"
    assert audit_of(a=GOOD + two + listing(UP, UP, lun=3, name="log")).result == "healthy"


def test_a_listing_shows_its_paths_although_multipathd_does_not_run():
    found = audit_of(a=GOOD + STOPPED)
    assert (found.result, codes(found), found.nodes[0].daemon) == ("warning", ["daemon-not-running"], "not-running")
    assert cells(found) == {(wwid(1), "a"): "optimal 4/4"}
    assert audit_of(a=listing(DOWN, DOWN) + STOPPED).result == "error"


@pytest.mark.parametrize(
    ("message", "result", "detail"),
    [
        ("/etc/multipath.conf line 5, invalid keyword: hunter2", "warning", "line 5: invalid keyword"),
        ("missing closing quotes on line 9 of /etc/multipath/conf.d/hunter2.conf", "warning", "line 9: missing"),
        (f"{wwid(1)}: path 8:32 WWID {wwid(9)} doesn't match, removing from map", "error", "path 8:32"),
        ("/etc/multipath.conf line 5, duplicate keyword: defaults", "healthy", None),
        ("sdb: prio = const", "healthy", None),
    ],
)
def test_a_message_that_names_a_fault_is_shown(message, result, detail):
    (capture,) = captured(a=f"Dec 20 09:00:00 | {message}\n{GOOD}")
    hidden = Anonymizer().capture(capture)
    assert "hunter2" not in repr(hidden)
    for found in (Audited([each]).document() for each in (capture, hidden)):
        assert found.result == result
        assert [detail in each.detail for each in (*found.problems, *found.advice)] == [True] * bool(detail)


def test_boot_luns_with_the_same_friendly_name_are_sound():
    hosts = {node: GOOD + listing(UP, UP, UP, UP, lun=lun, name="mpatha") for lun, node in enumerate("ab", 2)}
    assert audit_of(**hosts).result == "healthy"


def test_advice_beside_a_queueing_map_or_an_unread_one_has_its_condition():
    mixed = one_group(30, *((f"{7 + n}:0:0:1", UP) for n in range(4)))
    for other in ("", listing(lun=2, name="old"), listing(DOWN, lun=2, name="old")):
        text = mixed + other
        (problem,) = (problem for problem in audit_of(a=text).problems if problem.code == "luns-mixed-priorities")
        assert problem.remedy.startswith("If a map queues I/O and has no disk left") is bool(other)
