"""Paths that do not lead to the LUN of their map."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor.local import examination
from pathfleet.core.facts.node_facts import NodeFacts
from tests.core.examined import OTHER, WWID, disk, facts, map_

_CODES = ("path-of-another-lun", "disk-in-two-maps")


def seen(of: NodeFacts) -> list[tuple[str, str, str]]:
    return [(each.code, each.severity, each.seen) for each in examination(of).matches if each.code in _CODES]


def test_all_paths_of_another_lun_are_one_error() -> None:
    found = seen(facts("a", disks=(disk("sda", answered=OTHER), disk("sdb", answered=OTHER))))
    assert found == [("path-of-another-lun", "error", f"sda, sdb on a lead to LUN {OTHER}")]


@pytest.mark.parametrize(
    ("wwid", "answered", "count"),
    [(OTHER, None, 1), (OTHER, WWID, 0), (WWID.upper(), None, 0), ("35000c50012345678", None, 0), (None, None, 0)],
)
def test_sysfs_counts_without_an_answer_and_for_the_same_type(
    wwid: str | None, answered: str | None, count: int
) -> None:
    assert len(seen(facts("a", disks=(replace(disk("sda"), wwid=wwid, answered=answered),)))) == count


def test_a_disk_in_two_maps_is_one_error_with_both() -> None:
    found = seen(facts("a", maps=(map_(), map_(OTHER, None, "sdb"))))
    assert found == [("disk-in-two-maps", "error", f"sdb on a is in the maps {', '.join(sorted((WWID, OTHER)))}")]
