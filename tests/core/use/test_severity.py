"""The tables of `core.use.severity` and `core.use.ended`, and what all outputs make of them."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.doctor.diagnosis import acceptance, problems
from pathfleet.core.doctor.findings import SEVERITIES, Examined, on_node
from pathfleet.core.doctor.harm import harm
from pathfleet.core.doctor.mutes import FOREVER
from pathfleet.core.doctor.problems.assembly import verdict
from pathfleet.core.doctor.rules import RULES
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.use.ended import Memory, remembered
from pathfleet.core.use.severity import severity_of
from tests.core.matrix.columns import NOW
from tests.core.matrix.reports import MAP, agent
from tests.core.use import sites
from tests.core.use.sites import FIO, LOST, SRV, STOPPED, VG, VM, W, having, site

PROD = Expected(None, ("prod",))
FAILED = MapReport("failed", 0, 2)


def node(*users, **more):
    return sites.node(*users, **{"info": agent(release="0.8.0")} | more)


OUTAGES = {
    "in use": (site(node(VM)), "error"),
    "needed by a storage": (site(node(**LOST), expected=PROD), "error"),
    "needed by a stopped guest": (site(node(), stopped=STOPPED), "error"),
    "needed as a standby": (site(node(), node(VM, name="n2")), "error"),
    "unknown users": (site(node(users=None)), "error"),
    "without the store": (site(node(), is_partial=True), "error"),
    "unused": (site(node(VG)), "warning"),
    "unused, a silent peer had no path": (site(node(), node(name="n2", online=False, **LOST)), "warning"),
    "never had, of a storage": (site(node(report=None), node(VM, name="n2"), expected=PROD), "warning"),
    "never had, of a setting": (site(node(report=None), expected=Expected(everywhere=True)), "warning"),
    "never had, a guest waits": (site(node(report=None), stopped=STOPPED), "error"),
    "never had, fstab may wait": (site(node(report=None, fstab={"/srv": ""})), "error"),
    "never had, no current report": (site(node(report=None, online=False)), "error"),
}


@pytest.mark.parametrize(("evidence", "severity"), OUTAGES.values(), ids=OUTAGES)
def test_only_an_outage_depends_on_use(evidence, severity):
    harms = "outage", "failed-io", "data-at-risk", "blind", None
    judged = [severity_of(kind, [("n1", W)], evidence) for kind in harms]
    assert judged == [severity, "error", "error", "error", "warning"]


def test_the_first_harmed_cell_decides():
    cells = iter([("n1", W), ("n2", W)])
    assert severity_of("outage", cells, site(node(VM))) == "error"
    assert list(cells) == [("n2", W)]


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule.code)
def test_an_error_names_its_harm_and_the_plugin_follows_the_severity(rule):
    assert rule.severity != "error" or rule.error_if
    examined = Examined(NOW)
    for found in SEVERITIES:
        match = rule.by_harm(replace(on_node("n1", ""), severity=found), examined)
        severity, plugin = verdict(rule, match, examined)
        assert severity != "error" or rule.error_if
        word = "OK" if rule.is_advice else {"error": "CRITICAL", "warning": "WARNING", "info": "OK"}[severity]
        if rule.code == "daemon-not-running":  # even without known LUNs, because it may hide some
            word = "WARNING"
        if rule.code == "no-notification-target":  # whoever reads the plugin's line is monitoring
            word = "OK"
        assert plugin in (word, "UNKNOWN")
        assert (severity, plugin) != ("error", "UNKNOWN") or rule.error_if == "blind"


def failed(*users, **more):
    return Examined(NOW, {"n1": node(*users, report=Report(dict.fromkeys("wx", FAILED), NOW), **more)})


def test_an_acknowledged_warning_pages_for_the_lun_that_gets_a_user():
    (warning,) = problems(failed())
    assert [line.text for line in harm([warning], failed())] == ["n1 cannot use 2 LUNs (no known user)"]
    mutes = (acceptance(warning, failed(), FOREVER, ""),)
    assert [problem.plugin for problem in problems(replace(failed(), mutes=mutes))] == ["OK"]

    examined = replace(failed(VM), mutes=mutes)
    used, unused = of_problems(problems(examined), examined)
    assert (used.severity, used.muted, bool(used.impact)) == ("error", False, True)
    assert (unused.severity, unused.delay, unused.impact) == ("warning", 120, None)
    assert "no known user" in unused.effect


@pytest.mark.parametrize("users", [(), (VM,)])
def test_the_silence_of_a_node_makes_no_loss_worse(users):
    codes = [problem.code for problem in problems(failed(*users, online=False))]
    assert ("last-report-failed" in codes) == bool(users)


@pytest.mark.parametrize(("age", "users", "is_settled"), [(5, (), False), (15, (), True), (5, (VM,), True)])
def test_a_new_agent_gets_time_to_rule_out_a_use(age, users, is_settled):
    examined = failed(*users, examination=None, info=replace(agent(release="0.8.0"), start=NOW - age))
    condition, _ = of_problems(problems(examined), examined)
    assert (condition.severity, condition.settled) == ("error", is_settled)


WORKING = NodeReading(Daemon.RUNNING)
FLUSHED = NodeReading(Daemon.RUNNING, gone=MAP.maps)
DETACHED = NodeReading(Daemon.RUNNING, nvme=FLUSHED)


@pytest.mark.parametrize(
    ("before", "snapshot", "first", "ended"),
    [
        pytest.param([SRV], DETACHED, having(SRV), [SRV], id="unmounted afterward"),
        pytest.param([SRV, VM], DETACHED, having(), [VM, SRV], id="unmounted by systemd"),
        pytest.param([SRV], DETACHED, having(unseen="hidepid"), [SRV], id="perhaps still mounted"),
        pytest.param([VM], FLUSHED, having(), [VM], id="flushed by multipathd"),
        pytest.param([VM, FIO], DETACHED, having(), [VM, FIO], id="killed"),
    ],
)
def test_which_users_a_failure_has_ended(before, snapshot, first, ended):
    memory = remembered(Memory(), having(*before), WORKING, 0)
    memory = remembered(remembered(memory, first, snapshot, 20), having(), snapshot, 90)
    assert list(memory.last.ended) == list(memory.seen_at) == ended


def test_a_user_is_recent_for_15_minutes():
    memory = remembered(Memory(), having(VM, VG), WORKING, 0)
    assert [list(remembered(memory, having(), WORKING, now).seen_at) for now in (899, 900)] == [[VM], []]
