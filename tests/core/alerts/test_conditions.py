"""Which problems of a cluster are alerts."""

from __future__ import annotations

import pytest

from pathfleet.core.alerts.conditions import (
    UNSTEADY_SECONDS,
    Condition,
    expected_of,
    for_rules,
    harm_of,
    is_harming,
    superseded_by,
)
from pathfleet.core.alerts.from_problems import of_problems, while_rolling
from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.record import Item
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.doctor.findings import Examined, Severity
from pathfleet.core.doctor.mutes import Affected, Mute
from pathfleet.core.doctor.rules import BY_CODE, OF_STORE
from pathfleet.core.maps.health import Flag
from pathfleet.core.matrix.causes import CauseEntry, Cells, Slowness
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.failed_io import Unchecked
from tests.core.alerts import harmed
from tests.core.alerts.harmed import FAILED_IO, MOUNT, OFFLINE, OTHER_VM, VM, alerts, cluster, node, report
from tests.core.alerts.made_up import made_up, replace
from tests.core.examined import NOW, WWID, advice, applied, column, disk, facts, healthy, info

SWITCH = CauseEntry("switch:A/1", "switch", "down", True, "warning", "t", "e", "r", NOW, nodes=("a",), luns=(WWID,))
SILENT = replace(SWITCH, id="report:a", kind="report")


def found(examined: Examined) -> dict[str, Condition]:
    return {each.id: each for each in of_problems(problems(examined), examined)}


def of_causes(causes, mutes=(), **more) -> list[Condition]:
    states = {
        "report": column(online=False, doubt="offline"),
        "daemon": column(info=info("not-running"), doubt="stopped"),
    }
    columns = {"a": states.get(causes[0].kind, column())}
    return [*found(healthy(facts={}, columns=columns, causes=tuple(causes), mutes=tuple(mutes), **more)).values()]


def test_causes_are_conditions_unless_they_concern_no_lun() -> None:
    (one,) = of_causes([SWITCH, replace(SWITCH, id="x", severity="info")])
    assert (one.id, one.since, one.delay, one.settled, one.muted) == ("switch:A/1", NOW, 120, True, False)
    (error,) = of_causes([replace(SWITCH, severity="error")])
    assert error.delay == 0


def test_the_failure_of_a_part_that_comes_and_goes_has_its_normal_delay() -> None:
    shaky = replace(SWITCH, id="unsteady:switch:A/1", state="unsteady")
    assert [each.delay for each in of_causes([SWITCH, shaky])] == [120, UNSTEADY_SECONDS]
    assert len(for_rules(of_causes([SWITCH, shaky]))) == 2
    assert [each.delay for each in of_causes([replace(SWITCH, severity="error"), shaky])] == [0, UNSTEADY_SECONDS]


@pytest.mark.parametrize(
    ("cause", "mute"),
    [
        (SWITCH, Mute("part-down", NOW + 9, "", SWITCH.id)),
        (SILENT, Mute("node-not-reporting", NOW + 9, "")),
        (SILENT, Mute("report-stale", NOW + 9, "", "a")),
        (replace(SILENT, id="daemon:a", kind="daemon"), Mute("daemon-not-running", NOW + 9, "", "a")),
    ],
)
def test_mutes_of_findings_mute_the_alert(cause: CauseEntry, mute: Mute) -> None:
    assert [each.muted for each in of_causes([cause], [mute])] == [True]
    assert [each.muted for each in of_causes([cause], [replace(mute, subject="b")])] == [False]


def test_a_healthy_cluster_has_no_conditions() -> None:
    assert found(healthy()) == {}


def test_a_missing_lun_is_one_condition_for_all_nodes() -> None:
    missing = healthy(expectations={"3600b": Expected(None, ("vms",))}, facts={})
    (one,) = found(missing).values()
    assert (one.id, one.severity, one.nodes) == ("luns-missing:3600b", "error", ("a", "b"))
    assert one.title == "LUN 3600b is missing on a, b"
    mute = Mute("luns-missing", NOW + 9, "", affected=(Affected(frozenset("a"), frozenset(["3600b"])),))
    assert found(replace(missing, mutes=(mute,)))[one.id].nodes == ("b",)
    both = replace(mute, affected=(Affected(frozenset("ab"), frozenset(["3600b"])),))
    assert found(replace(missing, mutes=(both,)))[one.id].muted


def test_a_configuration_that_is_pending_waits_while_nodes_apply_it() -> None:
    columns = {"a": column("a", applied=applied("d")), "b": column("b", applied=applied("old"))}
    conditions = found(healthy(facts={}, digest="d", columns=columns))
    assert [each.title for each in conditions.values()] == ["b has not applied the cluster configuration"]
    assert conditions["config-not-applied:b"].delay == 120
    rolling = healthy(facts={}, digest="d", columns=columns, is_rolling=True, causes=(SWITCH,))
    assert {name: each.delay for name, each in found(rolling).items()} == {SWITCH.id: 180}


def test_a_certificate_of_the_api_alerts_once_its_renewal_is_overdue() -> None:
    def ending(days: int) -> Examined:
        told = replace(info(), api_certificate_end=NOW + days * 86_400)
        return healthy(facts={}, columns={"a": column("a", info=told)})

    assert (found(ending(22)), advice(ending(22))) == ({}, ())
    assert (found(ending(15)), [each.code for each in advice(ending(15))]) == ({}, ["certificate-expires"])
    (one,) = found(ending(9)).values()
    assert (one.id, "expires in 9 days" in one.effect) == ("certificate-expires:a", True)


def test_the_certificate_for_etcd_has_a_remedy_of_its_own() -> None:
    told = replace(info(), api_certificate_end=NOW + 86_400, store_certificate_end=NOW + 3 * 86_400)
    (one,) = found(healthy(facts={}, columns={"a": column("a", info=told)})).values()
    assert ("for etcd expires in 3 days" in one.effect, "On a, replace the files that `cert`" in one.remedy) == (
        True,
        True,
    )


def test_very_many_luns_are_one_condition() -> None:
    expected = {f"3600b{number}": Expected(None, ("vms",)) for number in range(60)}
    (one,) = found(healthy(expectations=expected, facts={})).values()
    assert (one.id, one.title) == ("luns-missing:cluster", "60 LUNs are missing on a, b")
    assert "expected by storage vms" in one.effect


@pytest.mark.parametrize(
    ("former", "now", "became"),
    [
        ("luns-degraded:x", "luns-failed:x", "luns-failed:x"),
        ("luns-degraded:x", "luns-failed:y", None),
        ("luns-failed:x", "luns-degraded:x", None),
        ("switch:A/1", "luns-failed:x", "switch:A/1"),
    ],
)
def test_a_condition_can_become_a_worse_one(former: str, now: str, became: str | None) -> None:
    severity: Severity = "warning" if "degraded" in now else "error"
    condition = made_up(now, now.partition(":")[0], severity, "", "", "", luns=(now.partition(":")[2],))
    assert superseded_by(former, [condition], lambda cause: cause) == became


def test_the_problem_of_a_node_goes_on_in_that_of_several() -> None:
    shared = made_up("nvme-controller-gone:cluster", "nvme-controller-gone", "warning", "", "", "", nodes=("a", "b"))
    assert [superseded_by(f"{shared.kind}:{node}", [shared], lambda _: None) for node in "ac"] == [shared.id, None]


def test_a_failure_of_the_same_lun_on_another_node_is_no_successor() -> None:
    failed = made_up("luns-failed:x", "luns-failed", "error", "", "", "", nodes=("b",), luns=("x",))
    assert [superseded_by("luns-missing:x", [failed], lambda _: None, [node]) for node in "ab"] == [None, failed.id]


def test_each_lun_in_use_through_one_path_has_its_own_device_and_harm() -> None:
    disks = [disk(name, wwid, map=None, holders=(), mounts=("/mnt",)) for name, wwid in (("sda", "w1"), ("sdc", "w2"))]
    others = [disk(name, wwid, map=None, holders=()) for name, wwid in (("sdb", "w1"), ("sdd", "w2"))]
    examined = healthy(facts={"a": facts(disks=(*disks, *others))})
    first, second = (found(examined)[f"component-device-in-use:{wwid}"] for wwid in ("w1", "w2"))
    assert ("`lsblk /dev/sda`" in first.remedy, "`lsblk /dev/sdc`" in second.remedy) == (True, True)
    assert [each.text for each in harm_of([second], examined)] == ["a uses LUN w2 through a single path"]


def condition(name, severity="error", nodes="a", **more):
    return made_up(name, name.partition(":")[0], severity, "", "", "", nodes=tuple(nodes), luns=("w",), **more)


def worst(*parts, **more):
    return next(iter(alerts(cluster(*parts), **more).values()))


UNUSED = Impact(frozenset("p"))
IN_USE = replace(UNUSED, users=frozenset("u"))
OVERDUE = replace(IN_USE, overdue=frozenset("u"))
OUTAGE, FEWER = harmed.cause("no-path"), harmed.cause("fewer-paths")


@pytest.mark.parametrize(
    ("state", "is_shown"),
    [
        pytest.param({"delay": 120}, True, id="within its delay"),
        pytest.param({"settled": False}, False, id="not settled"),
        pytest.param({"settled": False, "impact": IN_USE}, False, id="an outage waits for its cause"),
        pytest.param({"settled": False, "impact": OVERDUE}, True, id="an outage has waited long enough"),
        pytest.param({"muted": True, "impact": OVERDUE}, False, id="muted"),
    ],
)
def test_the_metric_has_the_problems_that_are_settled_or_overdue(state, is_shown):
    assert bool(for_rules([condition("switch:1", **state)])) is is_shown


@pytest.mark.parametrize(
    ("found", "delay"),
    [
        pytest.param(condition("duplicate-wwid:w"), 0, id="a duplicate WWID"),
        pytest.param(condition("switch:1", impact=IN_USE), 0, id="a LUN in use"),
        pytest.param(condition("switch:1", impact=UNUSED), 180, id="an unused LUN"),
        pytest.param(condition("size-differs:w", delay=600), 600, id="a longer delay"),
    ],
)
def test_a_rollout_delays_only_what_can_wait(found, delay):
    assert while_rolling([found])[0].delay == delay


@pytest.mark.parametrize(
    ("successors", "became"),
    [
        ({"unsteady:port:1": "unsteady:switch:1"}, "unsteady:switch:1"),
        ({"unsteady:port:1": "unsteady:port:1"}, "unsteady:port:1"),
        ({"port:1": "port:1"}, "port:1"),
        ({"unsteady:port:1": "unsteady:array:1"}, None),
        ({"unsteady:port:1": "unsteady:array:1", "port:1": "port:1"}, "port:1"),
        ({}, None),
    ],
    ids=["a wider alert", "no report", "it stays down", "a wider notice", "down under a wider notice", "it works"],
)
def test_a_part_that_came_and_went_is_not_repaired_while_it_is_down(successors, became):
    assert superseded_by("unsteady:port:1", [condition("unsteady:switch:1")], successors.get) == became


@pytest.mark.parametrize(
    ("former", "before", "now", "goes_on"),
    [
        pytest.param("lun:w", "a", "ab", True, id="also on its node"),
        pytest.param("lun:w", "a", "b", False, id="only on another node"),
        pytest.param("lun:w", "", "", True, id="its nodes are unknown"),
        pytest.param("switch:1", "a", "b", True, id="a shared part"),
    ],
)
def test_a_lun_that_was_not_served_ends_when_its_nodes_have_no_problem(former, before, now, goes_on):
    assert bool(superseded_by(former, [condition("array:1", nodes=now)], lambda _: "array:1", before)) is goes_on


@pytest.mark.parametrize(
    ("former", "now", "is_successor"),
    [
        pytest.param("luns-failed:w", condition("switch:1", cause="switch:1"), True, id="its cause"),
        pytest.param("luns-failed:w", condition("luns-missing:w", nodes=""), True, id="a loss on unknown nodes"),
        pytest.param("luns-degraded:w", condition("switch:1", "warning", cause="switch:1"), True, id="two warnings"),
        pytest.param("luns-failed:cluster", condition("luns-failed:w"), True, id="one of many LUNs is left"),
        pytest.param("luns-failed:cluster", condition("luns-missing:w"), False, id="another problem of one LUN"),
        pytest.param("luns-failed:w", condition("luns-failed:w"), False, id="itself"),
        pytest.param("luns-failed:w", condition("report:a", cause="report:a"), False, id="a silent node"),
        pytest.param("luns-failed:w", condition("size-differs:w"), False, id="no loss of paths now"),
        pytest.param("size-differs:w", condition("luns-failed:w"), False, id="no loss of paths before"),
    ],
)
def test_a_loss_of_paths_goes_on_only_in_another_one(former, now, is_successor):
    assert superseded_by(former, [now], lambda _: None, ["a"]) == (now.id if is_successor else None)


@pytest.mark.parametrize(
    ("found", "is_harmed"),
    [
        pytest.param(condition("luns-failed:w"), True, id="a failed LUN"),
        pytest.param(condition("last-report-failed:a"), True, id="by its last report"),
        pytest.param(condition("luns-failed:w", nodes="b"), False, id="on another node"),
        pytest.param(condition("luns-degraded:w", "warning"), False, id="paths are left"),
        pytest.param(condition("size-differs:w"), False, id="another error"),
    ],
)
def test_a_node_is_harmed_while_one_of_its_luns_has_no_path(found, is_harmed):
    assert is_harming(["a"], [found]) is is_harmed


@pytest.mark.parametrize(
    ("own", "by_file", "expected"),
    [
        pytest.param(node(w=2), None, ((1, 1, 4),), id="failed paths count"),
        pytest.param(node(details={"w": MapDetail(expected=6)}), None, ((1, 1, 6),), id="removed paths count"),
        pytest.param(node(w=None, had=report(w=4)), None, ((1, 0, 0),), id="the node had it"),
        pytest.param(node(w=None), "a", ((1, 0, 0),), id="a file expects it"),
        pytest.param(node(w=None), "b", ((0, 0, 0),), id="a file expects it elsewhere"),
        pytest.param(node(w=None), None, ((0, 0, 0),), id="retired"),
        pytest.param(node(**OFFLINE), None, (), id="the node is silent"),
        pytest.param(replace(node(), proxmox_reports=True), None, (), id="only Proxmox VE reports"),
    ],
)
def test_the_nodes_maps_and_paths_that_are_expected_of_a_lun(own, by_file, expected):
    examined = cluster(own, expectations={"w": Expected(frozenset(by_file))} if by_file else {})
    item = Item("key", "luns-failed:w", "luns-failed", "error", "", ("a", "removed"), ("w",))
    assert expected_of(item, examined) == expected
    assert expected_of(replace(item, kind="size-differs"), examined) == ()


def test_an_alert_has_the_words_of_its_cause():
    words = {"effect": "No path: VM 1.", "evidence": "No path.", "note": "ticket 7", "down": "Port"}
    told = worst(node(w=0), replace(OUTAGE, **words))
    assert {field: getattr(told if hasattr(told, field) else told.problem, field) for field in words} == words


def test_a_part_that_harms_no_lun_now_still_has_its_luns():
    assert worst(node(), replace(FEWER, cells=())).luns == ("w",)


@pytest.mark.parametrize(
    ("slowness", "is_slow"),
    [(None, False), (Slowness(("a",), NOW, 9), True), (Slowness(("a",), NOW, counters=("crc",)), False)],
    ids=["comes and goes", "latency", "error counters"],
)
def test_only_latency_makes_a_part_slow(slowness, is_slow):
    assert worst(node(), replace(FEWER, state="unsteady", slowness=slowness)).is_slow is is_slow


@pytest.mark.parametrize(
    ("other", "delay"),
    [
        pytest.param({"nodes": ("b",)}, 120, id="a port of another node"),
        pytest.param({}, 0, id="a port of the same node"),
        pytest.param({"nodes": ("b", "c")}, 0, id="a shared part"),
        pytest.param({"nodes": ("b",), "losses": ()}, 0, id="a port without losses"),
    ],
)
def test_a_port_that_comes_and_goes_waits_only_if_ports_of_other_nodes_do_too(other, delay):
    port = replace(FEWER, id="unsteady:1", state="unsteady", losses=(10, 20, 30))
    told = alerts(cluster(node(), port, replace(port, id="unsteady:2", **other)))[port.id]
    assert (told.delay, told.first_loss) == (delay, 10)


def test_a_part_that_hangs_waits_like_stalled_io_unless_it_is_a_warning():
    stall, takeover, warning = (
        worst(node(), harmed.cause(effect, id="stalled:1")).delay for effect in ("stalled", "no-path", "fewer-paths")
    )
    assert 0 < stall == takeover <= 60
    assert warning == 120


PARTLY = replace(OUTAGE, luns=("w", "x"), cells=(*OUTAGE.cells, Cells("fewer-paths", ("a",), ("x",))))
SILENCE = harmed.cause("unknown", id="report:a", kind="report", down="", silence="offline")


@pytest.mark.parametrize(
    ("state", "causes", "guests"),
    [
        pytest.param({"w": 0, "x": 2}, [PARTLY], "Guests without a path: VM 1 on a.", id="a cause"),
        pytest.param({"w": 0, "x": 0}, [], "Guests without a path: VM 1 on a.", id="one of two failed LUNs"),
        pytest.param({}, [harmed.cause("stalled")], "Guests on these LUNs: VM 1 on a.", id="stalled I/O"),
        pytest.param({"w": 0, **OFFLINE}, [], "Last known guests on these LUNs: VM 1 on a.", id="a last report"),
        pytest.param(OFFLINE, [SILENCE], "Guests in its last report: VM 1 and VM 2.", id="a silent node"),
        pytest.param({"w": 2}, [], "", id="paths are left"),
        pytest.param({"failed_io": FAILED_IO}, [], "", id="paths are back"),
    ],
)
def test_an_alert_lists_the_guests_that_it_hits(state, causes, guests):
    assert worst(node(VM, OTHER_VM, MOUNT, **state), *causes).guests == guests


@pytest.mark.parametrize(("state", "cause"), [({"w": 0}, OUTAGE), (OFFLINE, SILENCE)], ids=["an outage", "silence"])
def test_an_alert_without_guests_has_no_sentence_about_them(state, cause):
    assert worst(node(MOUNT, **state), cause).guests == ""


def test_the_alert_of_a_last_report_names_the_mounts_of_its_lost_luns():
    alert = worst(node(VM, OTHER_VM, MOUNT, w=0, **OFFLINE))
    assert alert.evidence.endswith("Reason: a could not use LUN w; last in use by VM 1 on a, /data on a.")


def test_failed_io_names_the_users_to_check_and_a_further_failure_is_news():
    first, second = (worst(node(failed_io=replace(FAILED_IO, times=times))) for times in (1, 2))
    assert (first.severity, first.check.partition(". ")[0]) == ("error", "Check VM 1 on a")
    assert first.marks != second.marks


@pytest.mark.parametrize("is_closed", [False, True], ids=["open", "an older release has closed it"])
def test_earlier_failed_io_is_a_warning_that_an_upgrade_does_not_bring_back(is_closed):
    earlier = replace(FAILED_IO, until=NOW - 1, unchecked=Unchecked("1", (FAILED_IO,), is_closed))
    examined = cluster(node(VM, x=2, failed_io=earlier))
    failed_io_first = sorted(problems(examined), key=lambda problem: problem.id)
    *failed, degraded = of_problems(failed_io_first, examined)
    assert [(told.severity, "Check VM 1" in told.check) for told in failed] == (
        [] if is_closed else [("warning", True)]
    )
    assert degraded.id == "luns-degraded:x"


@pytest.mark.parametrize(
    "other", [{"severity": "info"}, {"advice": True}, {"code": OF_STORE[0]}], ids=["planned", "advice", "the store"]
)
def test_a_problem_without_an_alert_hides_no_other(other):
    examined = cluster(node(w=0, x=2))
    failed, degraded = problems(examined)
    assert [told.id for told in of_problems([replace(failed, **other), degraded], examined)] == ["luns-degraded:x"]


@pytest.mark.parametrize(("luns", "count"), [(50, 50), (51, 1)], ids=["fifty", "one more"])
def test_up_to_fifty_luns_get_an_alert_each(luns, count):
    assert len(alerts(cluster(node(report=report(**{f"w{number}": 0 for number in range(luns)}))))) == count


def test_luns_on_slower_paths_are_advice():
    slower = node(details={"w": MapDetail((Flag.NON_PREFERRED_GROUP,))})
    assert not problems(cluster(slower))
    assert "luns-non-optimal" in [each.code for each in advice(cluster(slower))]


def test_the_alert_of_a_lun_has_only_its_own_nodes_and_users():
    told = alerts(cluster(node(VM, w=0), node(OTHER_VM, name="b", x=0)))["luns-failed:w"]
    assert (told.nodes, told.action) == (("a",), BY_CODE["luns-failed"].action)
    assert ("VM 1" in told.effect, "VM 2" in told.effect, "VM 1" in told.evidence) == (True, False, False)


def test_only_the_alert_of_a_lun_without_any_disk_suspects_its_deletion():
    maps = report(w=4, wf=0).maps
    maps = {name * 20: map_ for name, map_ in maps.items()} | {"w" * 19 + "d": replace(maps["wf"], paths_total=0)}
    told = alerts(cluster(node(report=replace(report(), maps=maps))))
    assert {condition.luns: "deleted" in condition.action for condition in told.values()} == {
        ("wf" * 20,): False,
        ("w" * 19 + "d",): True,
    }


def test_what_nodes_find_by_themselves_has_the_evidence_of_each():
    def mounted(name, device):
        return facts(
            name,
            disks=(disk(device, "w", map=None, holders=(), mounts=("/mnt",)), disk("sdz", "w", map=None, holders=())),
        )

    examined = healthy(facts={"a": mounted("a", "sdc"), "b": mounted("b", "sdd")})
    evidence = found(examined)["component-device-in-use:w"].evidence
    assert ("sdc" in evidence, "sdd" in evidence) == (True, True)
