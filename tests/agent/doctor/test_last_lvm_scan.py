"""Examinations without LVM show what the last doctor found, with its age, until there is evidence that it ended."""

from msgspec.structs import replace

from pathfleet.agent.doctor.last_lvm_scan import LastScan
from pathfleet.core.doctor import local
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.facts.node_facts import Holder, LvmDevice
from tests.core.doctor.clusters import cluster
from tests.core.examined import NOW, OTHER, WWID, disk, facts, lvm, map_

SOUND = facts(physical_volumes={WWID: "uuid-1"})
CLONED = facts(
    maps=(map_(), map_(OTHER, None, "sdc", device="dm-1")),
    disks=(disk("sda"), disk("sdb"), disk("sdc", OTHER)),
    lvm=lvm(LvmDevice("dm-1", "uuid-1", "vg", duplicate=True)),
    physical_volumes={WWID: "uuid-1", OTHER: "uuid-1"},
)


def unasked(found):
    return replace(found, time=NOW + 3600, lvm=None, lvm_skipped=True)


def after(scans, *steps, earlier=None):
    found = None
    for step in steps:
        found = scans.examination(step, Examined(0, earlier=found or earlier), found)
    return found


def shown(result):
    return [(problem.code, problem.as_of) for problem in problems(cluster(result))]


async def test_a_finding_of_the_doctor_keeps_its_time_across_a_restart(tmp_path):
    after(scans := LastScan(tmp_path), CLONED)
    await scans.keep()
    result = after(LastScan(tmp_path), unasked(CLONED), unasked(CLONED))
    assert (shown(result), result.unexamined) == ([("duplicate-pv", NOW)], ())
    assert "run `pathfleet doctor`" in problems(cluster(result))[0].remedy


def test_it_ends_with_the_next_doctor_or_with_the_copy():
    assert shown(after(LastScan(None), CLONED, replace(CLONED, lvm=lvm()), unasked(CLONED))) == []
    assert shown(after(LastScan(None), CLONED, unasked(SOUND))) == []


def test_it_stays_if_udev_never_knew_the_original():
    asked, later = ({WWID: "", OTHER: "uuid-1"}, {OTHER: "uuid-1"})
    steps = replace(CLONED, physical_volumes=asked), unasked(replace(CLONED, physical_volumes=later))
    assert shown(after(LastScan(None), *steps)) == [("duplicate-pv", NOW)]


def test_a_physical_volume_that_no_doctor_has_read_is_unexamined():
    for steps in ([unasked(SOUND)], [SOUND, unasked(CLONED)]):
        result = after(LastScan(None), *steps)
        assert (shown(result), result.uncounted) == ([], ("LVM",))
    assert after(LastScan(None), unasked(facts())).unexamined == ()


def test_a_volume_on_one_path_begins_and_ends_without_lvm():
    used = disk("sda", map=None, holders=(Holder("dm-5", "san-disk", "LVM-x"),))
    on_a_path = facts(maps=(), disks=(used, disk("sdb", map=None, holders=())), lvm=lvm(LvmDevice("sda", "u", "san")))
    for first in (on_a_path, unasked(on_a_path)):
        assert shown(after(LastScan(None), first, unasked(on_a_path))) == [("lvm-on-component-device", None)]
        assert shown(after(LastScan(None), first, unasked(SOUND))) == []


def test_an_upgrade_or_a_damaged_file_resolves_nothing(tmp_path):
    (tmp_path / "lvm.json").write_text("{")
    result = after(LastScan(tmp_path), unasked(CLONED), unasked(CLONED), earlier=local.examination(CLONED))
    assert [code for code, _ in shown(result)] == ["duplicate-pv"]
