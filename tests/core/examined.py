"""A healthy cluster for the doctor, with parts that tests can replace."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.doctor.diagnosis import in_turn, judged
from pathfleet.core.doctor.findings import Examined, Finding, Match, Rule
from pathfleet.core.doctor.problems import same_fact
from pathfleet.core.doctor.problems.assembly import joined, problem_of
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.facts.node_facts import Disk, Holder, Lvm, LvmDevice, LvmGroup, MapFacts, NodeFacts
from pathfleet.core.maps.health import health_of
from pathfleet.core.matrix.column import Column, Published
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.node import PublishedNodeInfo, Versions
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.view.view import View

NOW = 1_800_000_000
WWID = "36001405aaaaaaaaaaaaaaaaaaaaaaaaa"
OTHER = "36001405bbbbbbbbbbbbbbbbbbbbbbbbb"
SIZE = 1 << 30


def map_(wwid: str = WWID, name: str | None = None, *slaves: str, **more: object) -> MapFacts:
    """A map with two paths that work."""
    fields: dict[str, object] = {"device": "dm-0", "size": SIZE, "listed": True, "paths_active": 2, "paths_total": 2}
    return MapFacts(wwid, name or wwid, slaves=slaves or ("sda", "sdb"), **{**fields, **more})  # type: ignore[arg-type]


def disk(device: str, wwid: str = WWID, **more: object) -> Disk:
    """A path of a map."""
    fields: dict[str, object] = {
        "map": wwid, "size": SIZE, "vendor": "EXAMPLE", "product": "LUN", "serial": "1",
        "holders": (Holder("dm-0", wwid, f"mpath-{wwid}"),),
    }  # fmt: skip
    return Disk(device, wwid, **{**fields, **more})  # type: ignore[arg-type]


def facts(node: str = "a", **more: object) -> NodeFacts:
    """A node with one LUN, LVM on its map."""
    fields: dict[str, object] = {
        "daemon": "running", "version": "0.9.4", "maps": (map_(),), "disks": (disk("sda"), disk("sdb")),
        "lvm": lvm(), "wwids": (WWID,),
    }  # fmt: skip
    return NodeFacts(node, NOW, **{**fields, **more})  # type: ignore[arg-type]


def lvm(*devices: LvmDevice, detection: bool = True, filters: tuple[str, ...] = ("a|.*|",)) -> Lvm:
    """LVM that scans the map and these devices."""
    return Lvm(
        (LvmDevice("dm-0", "uuid-1", "vg"), *devices), (LvmGroup("vg", autoactivation=False),), detection, filters
    )


def column(
    name: str = "a", online: bool | None = True, doubt: str | None = None, details: dict[str, MapDetail] | None = None,
    **more: object,
) -> Column:  # fmt: skip
    """A node that has reported one LUN with two paths."""
    fields: dict[str, object] = {
        "report": Report({WWID: MapReport("optimal", 2, 2, SIZE, "iscsi")}, NOW - 5),
        "info": PublishedNodeInfo("running", 1, Versions("1.0", "0.9.4"), time=NOW - 5),
        "details": details or {},
        "has_names": True,
        **more,
    }
    return Column(name, online, Published(**fields), "running", doubt)  # type: ignore[arg-type]


def info(multipathd: str = "running", reason: str | None = None, version: str | None = "0.9.4") -> PublishedNodeInfo:
    return PublishedNodeInfo(multipathd, 1, Versions("1.0", version), reason, time=NOW - 5)


def applied(digest: str | None, error: str | None = None) -> Applied:
    return Applied(NOW - 5, digest, error)


def healthy(**more: object) -> Examined:
    """Two nodes, both examined."""
    fields: dict[str, object] = {
        "columns": {"a": column("a"), "b": column("b")},
        "facts": {"a": facts("a"), "b": facts("b")},
        **more,
    }
    return Examined(NOW, **fields)  # type: ignore[arg-type]


def found(examined: Examined, code: str | None = None) -> list[Finding]:
    """Return the findings of all rules, or of one. Each example also checks the shortcuts of all rules."""
    assert not missed_by_shortcuts(examined, RULES)
    rules = [BY_CODE[code]] if code else RULES
    return [finding for rule in rules for finding in findings(rule, examined)]


def findings(rule, examined):
    """Return the findings of a rule as the doctor lists them."""
    return [rule.finding(rule.guarded(match, examined), examined) for match in rule.matches(examined)]


def missed_by_shortcuts(examined, rules):
    """Return the codes that match otherwise in a view, which skips healthy maps, if nodes report what they have."""
    columns = {**examined.columns}
    for node, own in examined.facts.items():
        if listed := [one for one in own.maps or () if one.listed is not None]:
            counts = {one.wwid: (one.paths_active, one.paths_total, one.size) for one in listed}
            report = Report({wwid: MapReport(health_of(*of[:2]), *of) for wwid, of in counts.items()}, NOW - 5)
            details = {one.wwid: MapDetail(one.flags, None if one.name == one.wwid else one.name) for one in listed}
            columns[node] = column(node, details=details, report=report)
    view, reported = View(), replace(examined, columns=columns, facts={}, noticed=None)
    for change in (*view.matrix.expect(examined.expectations), *view.matrix.place(*columns.values())):
        view._notice(change)
    both = reported, replace(reported, noticed=replace(view.noticed, partly_named=view.matrix.partly_named))
    matches = (
        (rule.code, [sorted(map(repr, (rule.guarded(match, one) for match in rule.matches(one)))) for one in both])
        for rule in rules
    )
    return [code for code, (slow, quick) in matches if slow != quick]


def codes(examined: Examined) -> set[str]:
    return {finding.code for finding in found(examined)}


def advice(examined):
    """Return all advice, the most urgent first."""
    found = (*judged(examined, is_advice=False), *judged(examined, is_advice=True))
    return in_turn(each for each in found if each.advice)


def of_matches(
    found: Iterable[tuple[Rule, Match]], examined: Examined, *, in_doctor: bool = False
) -> tuple[Problem, ...]:
    """Return the problems and advice of these matches, the worst first."""
    rows = joined(same_fact.one_row_per_fact(found, examined), examined)
    return in_turn(problem_of(rule, match, examined, in_doctor=in_doctor) for rule, match in rows)
