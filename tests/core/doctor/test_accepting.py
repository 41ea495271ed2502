"""An acceptance covers its problem, whatever the kind, and nothing worse."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor import accepting, mutes
from pathfleet.core.doctor.diagnosis import acceptance, run
from pathfleet.core.doctor.local import examination
from pathfleet.core.doctor.mutes import FOREVER
from pathfleet.core.doctor.rules import RULES
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.matrix.causes import CauseEntry, Cells
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.storage import storagecfg
from tests.core.doctor.clusters import PROBLEMS
from tests.core.examined import NOW, OTHER, SIZE, WWID, column, disk, facts, healthy, info, of_matches


def degraded(active=3, luns=(WWID,), nodes=("a",)):
    report = Report(dict.fromkeys(luns, MapReport("degraded", active, 4, SIZE)), NOW - 5)
    return healthy(columns={node: column(node, report=report) for node in nodes}, facts={})


def down(severity="warning", nodes=("a",), luns=(WWID,)):
    cause = CauseEntry("switch:A/1", "switch", "down", True, severity, "Down", "", "Repair it.", None, (), nodes, luns)
    return healthy(causes=(replace(cause, cells=(Cells("fewer-paths", nodes, luns),)),))


def on_releases(*versions):
    return healthy(
        columns={node: column(node, info=info(version=each)) for node, each in zip("abc", versions, strict=False)},
        facts={},
    )


KINDS = [
    *PROBLEMS,
    ("part-down", down()),
    ("luns-degraded", degraded(luns=(WWID, OTHER), nodes=("a", "b"))),
    ("node-not-reporting", healthy(columns={"a": column(online=False, doubt="offline")}, facts={})),
    ("cluster-warning", healthy(warnings=("a file is invalid",))),
    ("version-spread", on_releases("0.9.4", "0.11.1")),
    ("storage-names-unknown-node", healthy(storages=storagecfg.parse("multipath: san\n\tnodes z\n"))),
]


def problems(examined, code, known=()):
    examined = replace(examined, mutes=tuple(known))
    return [each for each in of_matches(run(examined, RULES)[0], examined) if each.code == code]


def stored(examined, code, until=FOREVER):
    found = problems(examined, code)
    assert found
    return mutes.decode(mutes.encode(acceptance(each, examined, until, "known") for each in found))


@pytest.mark.parametrize(("code", "examined"), KINDS, ids=[code for code, _ in KINDS])
def test_an_accepted_problem_is_ok_and_keeps_its_acceptance(code, examined):
    known = stored(examined, code)
    assert {(each.plugin, bool(each.mute)) for each in problems(examined, code, known)} == {("OK", True)}
    assert [accepting.absent(each, examined, Fabric()) for each in known] == [{}] * len(known)


@pytest.mark.parametrize(
    ("code", "before", "after"),
    [
        ("luns-degraded", degraded(), degraded(active=2)),
        ("luns-degraded", degraded(), degraded(luns=(WWID, OTHER))),
        ("luns-degraded", degraded(), degraded(nodes=("a", "b"))),
        ("part-down", down(), down("error")),
        ("part-down", down(), down(nodes=("a", "b"))),
        ("part-down", down(), down(luns=(WWID, OTHER))),
        ("version-spread", on_releases("0.9.4", "0.11.1"), on_releases("0.9.4", "0.11.1", "0.9.4")),
    ],
)
def test_a_worse_problem_is_not_accepted_and_a_milder_one_is(code, before, after):
    assert any(each.mute is None for each in problems(after, code, stored(before, code)))
    assert [each.plugin for each in problems(before, code, stored(after, code))] == ["OK"]


@pytest.mark.parametrize(("code", "examined"), KINDS[-5:], ids=[code for code, _ in KINDS[-5:]])
def test_nothing_is_left_of_an_acceptance_without_its_problem(code, examined):
    (mute,) = stored(examined, code)
    assert accepting.without(mute, accepting.absent(mute, healthy(facts={}), Fabric())) is None
    assert accepting.absent(mute, healthy(facts={}, store_trouble="it is down"), Fabric()) == {}


def test_a_further_disk_outside_its_map_ends_the_acceptance():
    def with_outside(*names):
        outside = (disk(name, map=None, holders=(), state="running") for name in names)
        result = examination(facts(disks=(disk("sda"), disk("sdb"), *outside)))
        return healthy(columns={"a": column(examination=result)}, facts={})

    def problem(examined):
        return next(one for one in of_matches(run(examined, RULES)[0], examined) if one.code == "disk-outside-map")

    before = with_outside("sdc")
    accepted = (acceptance(problem(before), before, FOREVER, "on purpose"),)
    assert accepted[0].subject.startswith("luns-")
    assert problem(replace(before, mutes=accepted)).mute
    assert not problem(replace(with_outside("sdc", "sdd"), mutes=accepted)).mute
