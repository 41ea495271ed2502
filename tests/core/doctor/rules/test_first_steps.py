"""What agents publish gives the same first steps as a capture."""

from pathfleet.core.logs.selection import selected
from pathfleet.core.report.log import NodeLog
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.report import MapReport, Report
from tests.core.examined import NOW, OTHER, SIZE, WWID, column, disk, facts, found, healthy


def test_a_map_without_disks_beside_a_working_lun_was_probably_deleted():
    report = Report({WWID: MapReport("optimal", 2, 2, SIZE), OTHER: MapReport("failed", 0, 0, SIZE)}, NOW - 5)
    (finding,) = found(healthy(columns={"a": column(report=report)}, facts={}), "luns-failed")
    assert finding.remedy.startswith("The LUN was probably deleted or unmapped")
    assert "multipath -f" not in finding.remedy


def test_a_lun_without_a_map_points_to_the_hardware_handler_that_failed():
    events = selected([Event("handler-not-attached", first=NOW - 9, last=NOW - 9)], NOW)
    disks = tuple(disk(name, map=None, holders=(), state="running") for name in ("sda", "sdb"))
    examined = healthy(
        columns={"a": column(log=NodeLog(1, events=tuple(events)))}, facts={"a": facts(maps=(), disks=disks)}
    )
    (finding,) = found(examined, "disks-without-map")
    assert finding.remedy.startswith("Compare `hardware_handler`")
