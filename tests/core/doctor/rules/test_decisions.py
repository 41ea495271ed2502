"""Decisions of rules about retired LUNs, stale disks, clocks and weak paths."""

import pytest
from msgspec.structs import replace

from pathfleet.core.config import configuration, retired
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.problems.examined import Captured
from pathfleet.core.doctor.problems.outputs import ProblemImpact
from pathfleet.core.fabric.model.graph import Weakness
from pathfleet.core.facts.node_facts import ConfFile, Holder
from pathfleet.core.matrix.expectation import expectations
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.storage import storagecfg
from tests.core.doctor.clusters import on_a
from tests.core.examined import NOW, OTHER, WWID, column, disk, facts, found, healthy
from tests.core.tables import table

BARE = disk("sdc", OTHER, map=None, holders=())
MOUNTED = replace(BARE, mounts=("/srv",), holders=(Holder("dm-5", "vg-x", "LVM-1"),))


@table(
    ("disks", "expected"),
    {
        "unused": ([BARE], [("warning", "sdc on a")]),
        "in use": ([MOUNTED], [("error", "sdc on a, in use by /srv, vg-x")]),
        "another disk of the LUN works": ([BARE, replace(BARE, device="sdd")], []),
        "it is in a map": ([replace(BARE, map=OTHER)], []),
        "it has no WWID": ([replace(BARE, wwid=None)], []),
    },
)
def test_stale_disks_count_only_if_their_lun_has_no_others(disks, expected):
    findings = found(on_a(disks=tuple(disks), stale=("sdc",)), "stale-disks")
    assert [(finding.severity, finding.seen) for finding in findings] == expected


@table(
    ("nodes", "has_storage", "stale", "severities"),
    {
        "a storage needs it": ("b", True, (), ["error"]),
        "nothing needs it": ("b", False, (), ["info"]),
        "it is allowed again": ("a,b", True, (), []),
        "its disks are stale": ("b", True, ("sda", "sdb"), []),
    },
)
def test_a_retired_lun_is_an_error_only_where_it_is_needed(nodes, has_storage, stale, severities):
    file = ConfFile(f"/etc/multipath/conf.d/{retired.FILE}", retired.text_of([WWID]))
    storages = storagecfg.parse(f"multipath: san\n\nlvm: vms\n\tvgname vg\n\tbase san:{WWID}\n" * has_storage)
    examined = replace(
        on_a(files=(file,), stale=stale),
        configuration=configuration.parse(f"wwid: {WWID}\n\tnodes {nodes}\n"),
        expectations=expectations(storages),
    )
    assert [finding.severity for finding in found(examined, "lun-retired")] == severities


@pytest.mark.parametrize(("offset", "seen"), [(31, ["31 s ahead"]), (-31, ["31 s behind"]), (30, []), (-30, [])])
def test_facts_show_a_clock_that_is_ahead_or_behind(offset, seen):
    examined = healthy(facts={"a": replace(facts("a"), time=NOW + offset)})
    assert [finding.seen.removeprefix("its clock is ") for finding in found(examined, "clock-skew")] == seen


WEAK = Weakness("a", frozenset([WWID]), paths=2, best=4, part="host3", missing=("host4 to a2",))
SHORT = MapDetail(expected=4)


@table(
    ("active", "total", "detail", "is_audit", "is_reported"),
    {
        "all paths work": (2, 2, MapDetail(), False, True),
        "failed paths may use other parts": (2, 4, MapDetail(), False, False),
        "a failed path is known to use the part": (1, 2, MapDetail(), False, True),
        "paths were removed": (2, 2, SHORT, False, False),
        "an audit only expects the paths of peers": (2, 2, SHORT, True, True),
        "unless that problem names the part too": (2, 2, replace(SHORT, flags=("single-domain",)), True, False),
    },
)
def test_a_lun_that_has_lost_paths_is_no_single_point_of_failure(active, total, detail, is_audit, is_reported):
    node = column(report=Report({WWID: MapReport("optimal", active, total)}, NOW), details={WWID: detail})
    examined = Examined(NOW, {"a": node}, weaknesses=(WEAK,), captures={"a": Captured()} if is_audit else None)
    assert bool(found(examined, "single-point-of-failure")) == is_reported


@pytest.mark.parametrize(("is_usual", "is_advice"), [(True, True), (False, False)])
def test_fewer_paths_are_advice_if_most_nodes_have_as_few(is_usual, is_advice):
    weakness = replace(WEAK, part=None, is_usual=is_usual)
    (finding,) = found(healthy(weaknesses=(weakness,)), "luns-below-peers")
    assert finding.seen == f"2 paths where a peer has 4. No path host4 to a2. LUNs: {WWID}"
    assert finding.advice == is_advice


@pytest.mark.parametrize(
    ("until", "io_fails", "deadline_unknown", "text"),
    [
        (9, False, False, "queued I/O can fail in about 9 s"),
        (9, False, True, "the deadline of some LUNs is unknown; on others, queued I/O can fail in about 9 s"),
        (0, True, True, "some I/O fails now; queued I/O can fail at any moment"),
    ],
)
def test_the_end_of_a_queue_in_words(until, io_fails, deadline_unknown, text):
    impact = ProblemImpact("id", (), io_fails=io_fails, queued_until=until, deadline_unknown=deadline_unknown)
    assert impact.queue_text(0) == text
