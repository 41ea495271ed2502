"""Matches of two rules are one row only where they are the same fact."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor import local
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.facts.node_facts import Lvm, LvmDevice
from tests.core.doctor.clusters import alerts, cluster, on_a
from tests.core.examined import NOW, SIZE, advice, disk, facts, healthy, map_

THE_MAP, SNAPSHOT = LvmDevice("dm-0", "uuid-1", "vg"), LvmDevice("dm-9", "uuid-1", "vg", duplicate=True)
USED_PATH = (LvmDevice("sda", "uuid-1", "vg"), replace(THE_MAP, duplicate=True))
SCANNED_PATH = (THE_MAP, LvmDevice("sda", "uuid-1", "vg", duplicate=True))
OTHER_SNAPSHOT = (LvmDevice("dm-7", "uuid-2", "db"), LvmDevice("dm-8", "uuid-2", "db", duplicate=True))


def rows(examined):
    return [(row.code, row.severity, row.nodes) for row in (*problems(examined), *advice(examined))]


@pytest.mark.parametrize("is_published", [False, True])
@pytest.mark.parametrize(
    ("devices", "expected"),
    [
        (USED_PATH, [("lvm-on-component-device", "error")]),
        ((*USED_PATH, *OTHER_SNAPSHOT), [("lvm-on-component-device", "error"), ("duplicate-pv", "warning")]),
        (SCANNED_PATH, [("duplicate-pv", "warning")]),
        ((THE_MAP, SNAPSHOT, LvmDevice("sda")), [("duplicate-pv", "warning"), ("lvm-filter-missing", "warning")]),
    ],
)
def test_paths_in_lvm_are_one_row_and_a_snapshot_is_another(devices, expected, is_published):
    examined = on_a(lvm=Lvm(devices))
    if is_published:
        examined = cluster(local.examination(examined.facts["a"]))
    assert rows(examined) == [(*row, ("a",)) for row in expected]
    assert "global_filter" in problems(examined)[0].remedy


def test_another_node_keeps_its_row():
    examined = healthy(facts={"a": facts("a", lvm=Lvm(USED_PATH)), "b": facts("b", lvm=Lvm(SCANNED_PATH))})
    assert rows(examined) == [("lvm-on-component-device", "error", ("a",)), ("duplicate-pv", "warning", ("b",))]


def test_the_error_of_a_shrunk_lun_stays_the_row():
    smaller = (disk("sda", size=SIZE // 2), disk("sdb", size=SIZE // 2))
    nodes = {"a": facts("a", disks=smaller), "b": facts("b", disks=smaller, maps=(map_(size=SIZE // 2),))}
    assert rows(healthy(facts=nodes)) == [("map-size-differs", "error", ("a",))]


def test_a_mute_of_one_code_does_not_silence_the_other():
    examined = replace(on_a(lvm=Lvm(USED_PATH)), mutes=(Mute("lvm-on-component-device", NOW + 60, "known"),))
    assert [row.code for row in problems(examined) if row.mute is None] == ["duplicate-pv"]


def test_one_fact_is_one_alert():
    examined = on_a(lvm=Lvm(USED_PATH))
    assert alerts(examined).keys() == {"lvm-on-component-device"}
