"""The last report of a silent node. Its pattern has two paths in fabric A, and then two in fabric B."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.impact.last_known import LastKnown
from pathfleet.core.fabric.impact.residents import SilentNodeLuns
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.examination import mark
from pathfleet.core.report.fabric import BareDisk, Impaired, Omission
from pathfleet.core.report.report import NO_MAP, MapReport
from pathfleet.core.report.users import GUEST, User, Users
from tests.core.fabric.reports import NOW, fc, node
from tests.core.fabric.work import host, n1, silent
from tests.core.tables import table

WITH_GUEST = Users(users=(User(GUEST, "VM 100", frozenset({"lun"})),))


@pytest.mark.parametrize(
    ("pattern", "users", "needed"),
    [
        ("uuuu", WITH_GUEST, set()),
        ("uudd", WITH_GUEST, {"fabric:A"}),
        ("ssuu", WITH_GUEST, {"fabric:B"}),
        ("uudd", None, {"fabric:A"}),
        ("uudd", Users(), set()),
    ],
)
def test_a_node_in_maintenance_needs_the_last_paths_of_luns_that_may_be_in_use(pattern, users, needed):
    reported = replace(node("pve1", fc(), {"lun": pattern}), current=False)
    last_host = host("pve1", is_silent=True, maps={}, users=users)
    graph = build([reported])
    graph = replace(graph, held=((1, graph.parts["node:pve1"]),))
    fabrics = [graph.parts["fabric:A"], graph.parts["fabric:B"]]
    assert LastKnown(graph, [(reported, last_host, {})], (), NOW).refusals(fabrics) == dict.fromkeys(needed, "no")
    assert SilentNodeLuns(graph, [last_host], ()).endangering(fabrics) == needed


MOUNTED_DISK = (BareDisk("sda", 0, users=("/srv",)),)


@table(
    ("report", "fields", "forbids"),
    {
        "a spare": (silent(n1()), {}, False),
        "no spare": (silent(n1("uudd")), {}, True),
        "a spare that was slow": (silent(n1(impaired=(Impaired(2, NOW, 9), Impaired(3, NOW, 9)))), {}, True),
        "unknown WWIDs": (replace(n1("uudd"), wwids=None), {}, True),
        "a disk without a map": (silent(node("n1", fc(), {}, bare=MOUNTED_DISK)), {}, True),
        "a current report counts elsewhere": (n1("uudd", bare=MOUNTED_DISK), {}, False),
        "an unreadable map": (node("n1", fc(), {}, last=(("uudd", mark("lun")),)), {}, True),
        "a pattern of any map": (node("n1", fc(), {}, last=(("uudd", ""),)), {}, True),
        "a pattern of a retired LUN": (node("n1", fc(), {}, last=(("uudd", mark("retired")),)), {}, False),
        "a LUN without a map": (
            node("n1", fc(), {}, last=(("uudd", ""),)),
            {"maps": {"lun": MapReport(NO_MAP, 0, 0)}},
            False,
        ),
        "no pattern and one fabric": (node("n1", fc()[:2], {}), {"is_silent": True}, True),
        "the same with a working multipathd": (node("n1", fc()[:2], {}), {}, False),
        "the same with unnamed paths": (
            node("n1", fc()[:2], {}, omitted=(Omission("unnamed", 1),)),
            {"is_silent": True},
            False,
        ),
    },
)
def test_last_known_paths_can_forbid_work_but_never_allow_it(report, fields, forbids):
    graph = build([report])
    without_san = (node("n0", [], {}), host("n0"), {})
    last_known = LastKnown(graph, [without_san, (report, host(**fields), {})], (), NOW)
    answer = last_known.added_to(Impact((), "cannot-tell"), [graph.parts["fabric:A"]])
    assert answer.answer == ("no" if forbids else "cannot-tell")


@pytest.mark.parametrize(
    ("answer", "reason"), [("no", "current"), ("yes", "LUNs would lose their last path (as last reported by n1)")]
)
def test_a_refusal_names_the_old_report_unless_a_current_one_refuses_too(answer, reason):
    report = silent(n1("uurr"))
    graph = build([report])
    last_known = LastKnown(graph, [(report, host(), {})], (), NOW)
    assert last_known.added_to(Impact((), answer, reason="current"), [graph.parts["fabric:A"]]).reason == reason
