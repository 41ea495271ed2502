"""What a LUN loses with a part. Its pattern has two paths in fabric A, and then two in fabric B."""

import pytest

from pathfleet.core.report.fabric import BareDisk, PhysicalPort
from tests.core.fabric.reports import asked, fc, iscsi, node

EFFECTS = ("lost", "standby", "unsteady", "pathless", "single", "reduced", "leaving")


@pytest.mark.parametrize(
    ("pattern", "part", "answer", "effects", "reason"),
    [
        ("uuuu", "array-port:array-a1", "yes", ["reduced"], "share no component"),
        ("uuuu", "node:pve1", "yes", ["leaving"], "first move or stop"),
        ("--uu", "fabric:A", "yes", [], "no LUN loses a path"),
        ("uuuu", "fabric:A", "without-spare", ["single"], "have a single point of failure"),
        ("uudd", "fabric:A", "no", ["lost"], "last path"),
        ("uurr", "fabric:A", "no", ["lost"], "returning: wait"),
        ("uuss", "fabric:A", "no", ["standby"], "fail over first"),
        ("ddss", "fabric:A", "no", ["standby"], "fail over first"),
        ("uums", "fabric:A", "no", ["unsteady"], "marginal"),
        ("dddd", "fabric:A", "without-spare", ["pathless"], "none already"),
        ("rrdd", "fabric:A", "no", ["pathless"], "no path already"),
        ("ddbb", "fabric:A", "no", ["pathless"], "no path already"),
    ],
)
def test_the_remaining_paths_decide(pattern, part, answer, effects, reason):
    impact = asked([node("pve1", fc(), {"lun": pattern})], part)
    assert impact.answer == answer
    assert [effect for effect in EFFECTS if getattr(impact, effect)] == effects
    assert reason in impact.reason


@pytest.mark.parametrize(
    ("disk", "answer"),
    [
        (BareDisk("sda", over=0, users=("/mnt",)), "no"),
        (BareDisk("sda", over=0), "cannot-tell"),
        (BareDisk("sda", over=2, users=("/mnt",)), "without-spare"),
    ],
)
def test_a_disk_without_a_map_needs_its_only_connection(disk, answer):
    assert asked([node("pve1", fc(), bare=(disk,))], "fabric:A").answer == answer


@pytest.mark.parametrize(("unplugged", "answer"), [(1, "yes"), (2, "without-spare"), (3, "no")])
def test_a_bond_works_until_its_last_interface_goes(unplugged, answer):
    bond = tuple(PhysicalPort(f"eth{number}", "up") for number in range(3))
    parts = [f"interface:pve1/{interface.name}" for interface in bond[:unplugged]]
    assert asked([node("pve1", iscsi(physical=(bond, bond)))], *parts).answer == answer
