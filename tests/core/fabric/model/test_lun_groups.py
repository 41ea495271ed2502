"""The paths and the gaps of a node. Another node has connection 0, so that its own begin with 1."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import Gap, members
from pathfleet.core.fabric.model.lun_groups import gaps, group_of, lun_groups
from pathfleet.core.report.examination import trait
from pathfleet.core.report.fabric import Omission
from tests.core.fabric.reports import fc, node


def test_the_letters_of_a_pattern():
    group = group_of("n1", "usmrgb-?", ("lun",), 1)
    assert [*members(group.paths)] == [1, 2, 3, 4, 5, 6, 8]
    assert [*members(group.usable)] == [1, 2, 3]
    assert (group.standby, group.marginal, group.returning, group.gone) == (1 << 2, 1 << 3, 1 << 4, 1 << 5)
    assert group.refused == (("standby", 1 << 6),)


@pytest.mark.parametrize(
    ("finding", "port", "paths"),
    [
        ("rejecting", "array-a2", [2]),
        ("rejecting", "unknown", [1, 2, 3]),
        ("empty", "array-a2", [2]),
        ("empty", "array-b2", []),
        ("empty", "unknown", []),
    ],
)
def test_a_finding_concerns_only_the_paths_of_its_lun_at_its_port(finding, port, paths):
    reported = node("n1", fc(), {"bad": "uuu-", "good": "uuu-"})
    one_pattern = replace(reported.report, luns=((1, 0), (0, 2)))
    groups = lun_groups(replace(reported, report=one_pattern, **{finding: trait({port: ["bad"]})}), 1)
    by_lun = {lun: [*members(getattr(group, finding))] for group in groups for lun in group.luns}
    assert by_lun == {"bad": paths, "good": []}


NVME = fc(array="nqn.x")
GAPS = {
    "a complete report": (node("n1", NVME, {}), []),
    "a truncated report": (node("n1", fc(), cut=1), [Gap("n1", "no-room")]),
    "an omission": (node("n1", fc(), omitted=(Omission("unreadable", 1, (0,)),)), [Gap("n1", "unreadable", 0b10)]),
    "unknown LUNs": (replace(node("n1", fc()), lacks="unplaced"), [Gap("n1", "unplaced")]),
    "an old agent with SCSI": (node("n1", fc(), {}, watched=None), []),
    "an old agent with NVMe": (node("n1", NVME, {"lun": "-uud"}, watched=None), [Gap("n1", "namespaces", 0b10)]),
}


@pytest.mark.parametrize(("reported", "expected"), GAPS.values(), ids=GAPS)
def test_storage_with_unknown_paths_is_a_gap(reported, expected):
    assert [*gaps(reported, 1)] == expected
