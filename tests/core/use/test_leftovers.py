"""What LVM leaves on a LUN without a user."""

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor import local
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules.leftovers import leftover_map
from pathfleet.core.doctor.rules.nvme import nvme_dead_disk
from pathfleet.core.facts.node_facts import Disk, Holder, NodeFacts
from pathfleet.core.matrix.column import Published
from pathfleet.core.report.examination import MOUNTS
from pathfleet.core.report.notes import CLUSTER, Notes
from pathfleet.core.report.nvme import NvmeInfo
from pathfleet.core.report.users import GROUP, MOUNT, User, Users
from tests.core.matrix.columns import NOW, OPTIMAL
from tests.core.matrix.reports import MAP, RUNNING, host
from tests.core.tables import table

VOLUME = Disk("nvme1n1", holders=(Holder("dm-1", "vg-lv", "LVM-1"),))
VG, SRV = User(GROUP, "vg", frozenset("w")), User(MOUNT, "/srv", frozenset("w"))


@table(
    ("physical_volumes", "leftovers"),
    {
        "none": ({}, ["w", "x"]),
        "the first LUN": ({"w": "uuid"}, ["x"]),
        "both": ({"w": "uuid", "x": "other"}, []),
    },
)
def test_an_empty_physical_volume_is_no_leftover_map(physical_volumes, leftovers):
    cluster = Examined(NOW, notes=Notes(on_demand=(CLUSTER,)))
    examination = local.examination(NodeFacts("n1", NOW, physical_volumes=physical_volumes), cluster, None)
    report = replace(MAP, maps=dict.fromkeys("wx", OPTIMAL))
    column = host(report=report, users=Users(by_open_devices=True), examination=examination)
    assert [match.subject for match in leftover_map.matches(replace(cluster, columns={"n1": column}))] == leftovers


@pytest.mark.parametrize(
    ("disks", "users", "severity"),
    [
        pytest.param((VOLUME,), (VG,), "warning", id="closed"),
        pytest.param((VOLUME,), (VG, SRV), "error", id="mounted"),
        pytest.param((VOLUME,), (), "error", id="of an unknown LUN"),
        pytest.param((VOLUME, Disk("nvme1n2", mounts=("/db",))), (VG,), "error", id="beside another dead disk"),
    ],
)
def test_a_dead_disk_is_advice_only_below_closed_volumes(disks, users, severity):
    examination = local.examination(NodeFacts("n1", NOW, disks=(), dead_disks=disks), Examined(NOW), None)
    examination = replace(examination, traits=examination.traits | {MOUNTS: ""})
    column = host(
        replace(RUNNING, nvme=NvmeInfo(1)),
        nvme=Published(had=MAP),
        users=Users(users=users, by_open_devices=True),
        examination=examination,
    )
    (match,) = nvme_dead_disk.matches(Examined(NOW, {"n1": column}))
    assert (match.severity, match.is_advice) == (severity, severity == "warning")
