from __future__ import annotations

import random
from collections.abc import Mapping

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from pathfleet.core.maps import nvme
from pathfleet.core.maps.dmstatus import KernelPath
from pathfleet.core.maps.health import (
    USABLE_CHECKS,
    Facts,
    Flag,
    Health,
    Hold,
    KernelMap,
    Verdict,
    corrected,
    ends_of,
    flags,
    has_two_luns,
    hold,
    initiator_of,
    judge,
    judge_all,
    of_one_number,
    on_one_port,
    seconds_left,
    stale_disks,
    target_of,
    usable,
)
from pathfleet.core.maps.maps import Map, Path, PathGroup
from pathfleet.core.maps.ports import Port

WWID = "3600a098038303053453f463045727a41"
NOTHING_KNOWN = Facts()

UP = Path("sda", "active", "running", "ready")
GHOST = Path("sdb", "active", "running", "ghost")
DOWN = Path("sdc", "failed", "running", "faulty")


def lun(*paths: Path, **fields: str) -> Map:
    """A map with one path group."""
    return Map(name=WWID, uuid=WWID, sysfs="dm-3", path_groups=(PathGroup(50, "active", paths),), **fields)


def judged(map_: Map, facts: Facts = NOTHING_KNOWN) -> tuple[Verdict, tuple[Flag, ...]]:
    verdict = judge(map_, facts)
    return verdict, flags(verdict, facts)


@pytest.mark.parametrize("check", ["ready", "ghost", "i/o pending"])
def test_a_path_is_usable_if_kernel_and_checker_agree(check: str) -> None:
    assert usable(Path("sda", "active", "running", check))


@pytest.mark.parametrize(
    "check", ["faulty", "shaky", "i/o timeout", "delayed", "undef", "disconnected", "", "READY", "invented in 2030"]
)
def test_any_other_checker_state_is_not_usable(check: str) -> None:
    assert not usable(Path("sda", "active", "running", check))


@pytest.mark.parametrize("check", sorted(USABLE_CHECKS))
@pytest.mark.parametrize("dm", ["failed", "undef", "", "Active", "invented in 2030"])
def test_a_path_is_usable_only_if_the_kernel_has_it_active(dm: str, check: str) -> None:
    assert not usable(Path("sda", dm, "running", check))


@pytest.mark.parametrize("device", ["running", "offline", "unknown", "invented in 2030"])
def test_the_device_state_does_not_decide(device: str) -> None:
    assert usable(Path("sda", "active", device, "ready"))
    assert not usable(Path("sda", "failed", device, "faulty"))


@pytest.mark.parametrize(
    ("paths", "health", "active"),
    [
        ((UP,), Health.OPTIMAL, 1),
        ((UP, UP, GHOST), Health.OPTIMAL, 3),
        ((UP, DOWN), Health.DEGRADED, 1),
        ((GHOST, DOWN, DOWN), Health.DEGRADED, 1),
        ((DOWN,), Health.FAILED, 0),
        ((DOWN, DOWN), Health.FAILED, 0),
        ((), Health.FAILED, 0),
    ],
)
def test_health_is_all_some_or_none_of_the_paths(paths: tuple[Path, ...], health: Health, active: int) -> None:
    verdict = judge(lun(*paths), NOTHING_KNOWN)
    assert (verdict.health, verdict.active, verdict.total) == (health, active, len(paths))


def test_a_map_without_groups_is_failed() -> None:
    verdict = judge(Map(uuid=WWID), NOTHING_KNOWN)
    assert (verdict.health, verdict.active, verdict.total) == (Health.FAILED, 0, 0)


def test_the_total_is_the_sum_over_the_groups() -> None:
    groups = (PathGroup(50, "active", (UP, DOWN)), PathGroup(10, "enabled", (GHOST,)), PathGroup(0, "enabled", ()))
    verdict = judge(Map(uuid=WWID, path_groups=groups), NOTHING_KNOWN)
    assert (verdict.active, verdict.total) == (2, 3)


def test_a_ghost_is_usable_and_counted_as_standby() -> None:
    verdict = judge(lun(UP, UP, GHOST, GHOST), NOTHING_KNOWN)
    assert (verdict.health, verdict.active, verdict.total, verdict.standby) == (Health.OPTIMAL, 4, 4, 2)


def test_a_standby_path_does_not_make_up_for_a_failed_one():
    verdict = judge(lun(UP, GHOST, Path("sdc", "failed", "running", "faulty")), NOTHING_KNOWN)
    assert (verdict.health, verdict.active, verdict.total) == (Health.DEGRADED, 2, 3)


def test_a_ghost_that_is_failed_in_the_kernel_is_not_standby() -> None:
    verdict = judge(lun(UP, Path("sdb", "failed", "running", "ghost")), NOTHING_KNOWN)
    assert (verdict.health, verdict.standby) == (Health.DEGRADED, 0)


@pytest.mark.parametrize(
    ("queueing", "features", "said"),
    [
        ("on", "1 queue_if_no_path", "on"),
        ("55 sec", "1 queue_if_no_path", "55 sec"),
        ("6 chk", "1 queue_if_no_path", "6 chk"),
        ("-", "1 queue_if_no_path", "on"),
        ("-", "3 retain_attached_hw_handler queue_if_no_path", "on"),
        ("", "1 queue_if_no_path", "on"),
        ("-", "0", None),
        ("off", "0", None),
        ("55 sec", "0", None),  # after `dmsetup message MAP 0 fail_if_no_path`
        ("on", "2 pg_init_retries 50", None),
        ("off", "1 queue_if_no_path", "on"),  # a check is pending, so the countdown has not started
    ],
)
def test_a_failed_map_queues_as_multipathd_reports(queueing: str, features: str, said: str | None) -> None:
    verdict, beside = judged(lun(DOWN, queueing=queueing, features=features))
    assert (verdict.health, verdict.queueing) == (Health.FAILED, said)
    assert (Flag.QUEUEING in beside) is (said is not None)


def test_a_suspended_map_queues_without_the_feature() -> None:
    assert judged(lun(DOWN, queueing="on", features="0", dm_st="suspend"))[0].queueing == "on"


def test_a_map_without_paths_may_queue() -> None:
    verdict, beside = judged(Map(uuid=WWID, queueing="on"))
    assert (verdict.health, verdict.queueing, beside) == (Health.FAILED, "on", (Flag.QUEUEING,))


@pytest.mark.parametrize("paths", [(UP,), (UP, DOWN), (GHOST,)])
def test_a_map_with_usable_paths_is_not_queueing(paths: tuple[Path, ...]) -> None:
    verdict, beside = judged(lun(*paths, queueing="on", features="1 queue_if_no_path"))
    assert verdict.queueing is None
    assert Flag.QUEUEING not in beside


@pytest.mark.parametrize(("dm", "flagged"), [("suspend", True), ("active", False), ("undef", False)])
def test_a_suspended_map_is_flagged_and_keeps_its_health(dm: str, flagged: bool) -> None:
    verdict, beside = judged(lun(UP, UP, dm_st=dm))
    assert verdict.health is Health.OPTIMAL
    assert (Flag.SUSPENDED in beside) is flagged


def test_a_marginal_path_is_usable_and_flagged() -> None:
    verdict, beside = judged(lun(UP, msgspec.structs.replace(UP, marginal_st="marginal")))
    assert (verdict.health, verdict.active) == (Health.OPTIMAL, 2)
    assert Flag.MARGINAL in beside


@pytest.mark.parametrize(
    ("accepted", "flagged"), [({}, False), ({WWID: 1}, False), ({WWID: 2}, False), ({WWID: 3}, True)]
)
def test_fewer_paths_than_accepted_are_flagged(accepted: Mapping[str, int], flagged: bool) -> None:
    verdict, beside = judged(lun(UP, UP), Facts(baseline=accepted))
    assert verdict.health is Health.OPTIMAL
    assert (Flag.BELOW_EXPECTED in beside) is flagged


def test_paths_that_are_down_count_as_expected() -> None:
    assert Flag.BELOW_EXPECTED not in judged(lun(UP, DOWN), Facts(baseline={WWID: 2}))[1]


A1 = Path("sda", "active", "running", "ready", host_wwpn="0xA", target_wwpn="0x1")
A2 = Path("sdb", "active", "running", "ready", host_wwpn="0xA", target_wwpn="0x2")
B1 = Path("sdc", "active", "running", "ready", host_wwpn="0xB", target_wwpn="0x1")
B2 = Path("sdd", "active", "running", "ready", host_wwpn="0xB", target_wwpn="0x2")


@pytest.mark.parametrize(
    ("paths", "flagged"),
    [
        pytest.param((A1, B2), False, id="two-ports-at-both-ends"),
        pytest.param((A1, A2), True, id="one-initiator-port"),
        pytest.param((A1, B1), True, id="one-target-port"),
        pytest.param((A1,), True, id="one-path"),
        pytest.param((A1, A2, B1, B2), False, id="full-mesh"),
        pytest.param((A1, msgspec.structs.replace(B2, dm_st="failed", chk_st="faulty")), True, id="only-usable-count"),
        pytest.param((A1, replace(B2, chk_st="faulty")), True, id="other-path-fails-its-check"),
        pytest.param((A1, replace(B2, dm_st="failed")), True, id="other-path-failed-in-the-kernel"),
        pytest.param((DOWN, DOWN), False, id="no-usable-path-shares-nothing"),
        pytest.param((UP, UP), False, id="ports-not-known-are-not-shared"),
        pytest.param((A1, msgspec.structs.replace(A2, host_wwpn="[unknown]")), False, id="one-port-not-known"),
    ],
)
def test_a_shared_port_of_all_usable_paths_is_a_single_domain(paths: tuple[Path, ...], flagged: bool) -> None:
    assert (Flag.SINGLE_DOMAIN in judged(lun(*paths))[1]) is flagged


NAMES = st.sampled_from(("0xA", "0xB", "0xC", ""))
CABLED = st.builds(Path, st.just(""), st.sampled_from(("active", "failed")), host_wwpn=NAMES, target_wwpn=NAMES)


@given(st.lists(st.tuples(CABLED, st.none() | st.builds(Port, st.none(), NAMES, NAMES)), max_size=5))
def test_what_is_known_of_the_ports_before_a_failure_changes_no_flag(cabled: list[tuple[Path, Port | None]]) -> None:
    paths = [msgspec.structs.replace(path, dev=f"sd{n}", chk_st="ready") for n, (path, _) in enumerate(cabled)]
    ports = {path.dev: port for path, (_, port) in zip(paths, cabled, strict=True) if port}
    before = on_one_port([lun(*(Path(path.dev) for path in paths))], ports)
    assert judged(lun(*paths), Facts(ports=ports, on_one_port=before)) == judged(lun(*paths), Facts(ports=ports))


def iscsi(dev: str, initiator: str) -> Path:
    """An iSCSI path as multipathd shows it: with the IQN of the array, without the portal."""
    return Path(
        dev,
        "active",
        "running",
        "ready",
        host_wwpn="[undef]",
        target_wwpn="[undef]",
        host_adapter=initiator,
    )


def test_an_iqn_alone_is_not_a_target_port() -> None:
    assert target_of(iscsi("sda", "192.0.2.1"), {}) is None
    assert Flag.SINGLE_DOMAIN not in judged(lun(iscsi("sda", "192.0.2.1"), iscsi("sdb", "198.51.100.1")))[1]


@pytest.mark.parametrize(("second", "flagged"), [("198.51.100.9:3260", False), ("192.0.2.9:3260", True)])
def test_each_portal_of_an_iqn_is_a_port(second: str, flagged: bool) -> None:
    ports = {
        "sda": Port("iscsi", "192.0.2.1", "iqn.2026-01.org.example:array@192.0.2.9:3260"),
        "sdb": Port("iscsi", "198.51.100.1", f"iqn.2026-01.org.example:array@{second}"),
    }
    map_ = lun(iscsi("sda", "192.0.2.1"), iscsi("sdb", "198.51.100.1"))
    assert (Flag.SINGLE_DOMAIN in judged(map_, Facts(ports=ports))[1]) is flagged


@pytest.mark.parametrize(
    ("port", "path", "initiator", "target"),
    [
        pytest.param(Port("fc", "0xC", "0x3"), A1, "0xC", "0x3", id="sysfs-first"),
        pytest.param(Port("fc"), A1, "0xA", "0x1", id="then-multipathd"),
        pytest.param(None, A1, "0xA", "0x1", id="multipathd-alone"),
        pytest.param(None, iscsi("sda", "192.0.2.1"), "192.0.2.1", None, id="address-for-iscsi"),
        pytest.param(None, iscsi("sda", "[undef]"), None, None, id="session-down"),
    ],
)
def test_ports_come_from_sysfs_then_from_multipathd(
    port: Port | None, path: Path, initiator: str | None, target: str | None
) -> None:
    ports = {path.dev: port} if port else {}
    assert (initiator_of(path, ports), target_of(path, ports)) == (initiator, target)


@pytest.mark.parametrize(
    ("groups", "flagged"),
    [
        pytest.param([(50, "active", UP), (10, "enabled", UP)], False, id="best-in-use"),
        pytest.param([(10, "active", UP), (50, "enabled", UP)], True, id="better-one-waits"),
        pytest.param([(10, "active", UP), (50, "enabled", GHOST)], True, id="better-one-is-standby"),
        pytest.param([(10, "active", UP), (50, "enabled", DOWN)], False, id="better-one-is-down"),
        pytest.param([(10, "active", UP), (10, "enabled", UP)], False, id="equal"),
        pytest.param([(10, "enabled", UP), (50, "enabled", UP)], False, id="none-in-use-yet"),
        pytest.param([(0, "active", DOWN), (50, "enabled", DOWN)], False, id="none-usable"),
        pytest.param([], False, id="no-groups"),
    ],
)
def test_a_path_group_is_not_preferred_if_another_usable_one_has_a_higher_priority(
    groups: list[tuple[int, str, Path]], flagged: bool
) -> None:
    map_ = Map(uuid=WWID, path_groups=tuple(PathGroup(pri, dm, (path,)) for pri, dm, path in groups))
    assert (Flag.NON_PREFERRED_GROUP in judged(map_)[1]) is flagged


def kernel(*active: bool) -> Facts:
    paths = tuple(KernelPath(f"8:{16 * number}", active=each) for number, each in enumerate(active))
    return Facts(kernel={WWID: KernelMap(len(paths), paths)})


@pytest.mark.parametrize(
    ("facts", "health", "active", "total"),
    [
        pytest.param(kernel(True, True), Health.OPTIMAL, 2, 2, id="all"),
        pytest.param(kernel(True, False), Health.DEGRADED, 1, 2, id="some"),
        pytest.param(kernel(False, False), Health.FAILED, 0, 2, id="none"),
        pytest.param(Facts(kernel={WWID: KernelMap(2)}), Health.UNKNOWN, 0, 2, id="only-root-may-ask"),
    ],
)
@pytest.mark.parametrize("shown", [Map(uuid=WWID), lun()], ids=["no-groups", "empty-group"])
def test_the_kernels_paths_count_if_multipathd_shows_none(
    shown: Map, facts: Facts, health: Health, active: int, total: int
) -> None:
    verdict, beside = judged(shown, facts)
    assert (verdict.health, verdict.active, verdict.total, verdict.unmanaged) == (health, active, total, True)
    assert Flag.UNMANAGED in beside


@pytest.mark.parametrize("facts", [NOTHING_KNOWN, kernel(), Facts(kernel={WWID: KernelMap(0)})])
def test_a_map_without_any_paths_is_failed_and_managed(facts: Facts) -> None:
    verdict, beside = judged(Map(uuid=WWID), facts)
    assert (verdict.health, verdict.unmanaged, beside) == (Health.FAILED, False, ())


def test_the_kernels_paths_are_ignored_if_multipathd_shows_some() -> None:
    verdict = judge(lun(UP, UP), kernel(False, False))
    assert (verdict.health, verdict.unmanaged) == (Health.OPTIMAL, False)


@pytest.mark.parametrize(("facts", "said"), [(kernel(False), "on"), (kernel(True), None)])
def test_an_unmanaged_map_queues_only_without_active_path(facts: Facts, said: str | None) -> None:
    assert judge(Map(uuid=WWID, queueing="on"), facts).queueing == said


def test_an_unknown_map_is_not_queueing() -> None:
    verdict = judge(Map(uuid=WWID, queueing="on"), Facts(kernel={WWID: KernelMap(2)}))
    assert (verdict.health, verdict.queueing) == (Health.UNKNOWN, None)


@pytest.mark.parametrize("map_", [lun(UP), lun()])
def test_the_size_is_that_of_the_device(map_: Map) -> None:
    assert judge(map_, Facts(sizes={"dm-3": 32 << 30, "dm-4": 1})).size == 32 << 30
    assert judge(map_, NOTHING_KNOWN).size is None


def test_the_transport_comes_from_a_known_port() -> None:
    ports = {"sda": Port(), "sdc": Port("fc")}
    assert judge(lun(UP, DOWN), Facts(ports=ports, transports={WWID: "iscsi"})).transport == "fc"


@pytest.mark.parametrize("map_", [lun(), lun(UP)])
def test_the_last_transport_is_used_without_a_known_port(map_: Map) -> None:
    assert judge(map_, Facts(transports={WWID: "iscsi"})).transport == "iscsi"
    assert judge(map_, Facts(ports={"sdq": Port("fc")}, transports={WWID: "iscsi"})).transport == "iscsi"
    assert judge(map_, NOTHING_KNOWN).transport is None


WORDS = st.sampled_from(["active", "failed", "undef", "ready", "ghost", "i/o pending", "faulty", "shaky", "?"])
PATHS = st.builds(
    Path, st.sampled_from(["sda", "sdb", "sdc"]), WORDS, WORDS, WORDS, st.integers(-1, 50), WORDS, WORDS, WORDS, WORDS
)
GROUPS = st.builds(PathGroup, st.integers(-1, 50), WORDS, st.lists(PATHS, max_size=4).map(tuple))
MAPS = st.builds(Map, uuid=st.just(WWID), path_groups=st.lists(GROUPS, max_size=3).map(tuple))


@given(
    MAPS,
    st.fixed_dictionaries(
        {}, optional={name: st.text(max_size=9) for name in ("name", "queueing", "dm_st", "features")}
    ),
    st.builds(
        Facts,
        sizes=st.dictionaries(st.just(""), st.integers(0)),
        ports=st.dictionaries(st.just("sda"), st.builds(Port, st.just("fc"), st.just("0xA"))),
        baseline=st.dictionaries(st.just(WWID), st.integers(0, 9)),
        transports=st.dictionaries(st.just(WWID), st.just("fc")),
    ),
)
def test_health_depends_only_on_the_paths(map_: Map, other: dict[str, str], facts: Facts) -> None:
    bare, dressed = judge(map_, NOTHING_KNOWN), judge(msgspec.structs.replace(map_, **other), facts)
    assert (dressed.health, dressed.active, dressed.total) == (bare.health, bare.active, bare.total)
    paths = [path for group in map_.path_groups for path in group.paths]
    assert (bare.active, bare.total) == (sum(map(usable, paths)), len(paths))


@given(MAPS, st.randoms(use_true_random=False))
def test_the_order_of_paths_and_groups_does_not_matter(map_: Map, chance: random.Random) -> None:
    # Only one group is in use at a time.
    groups = [
        msgspec.structs.replace(group, dm_st="active" if number == 0 else "enabled")
        for number, group in enumerate(map_.path_groups)
    ]
    shuffled = [
        msgspec.structs.replace(group, paths=tuple(chance.sample(group.paths, len(group.paths)))) for group in groups
    ]
    chance.shuffle(shuffled)
    one, other = (Map(uuid=WWID, path_groups=tuple(order)) for order in (groups, shuffled))
    verdict, same = judge(one, NOTHING_KNOWN), judge(other, NOTHING_KNOWN)
    assert (verdict.health, verdict.active, verdict.total, verdict.standby) == (
        same.health,
        same.active,
        same.total,
        same.standby,
    )
    assert flags(verdict, NOTHING_KNOWN) == flags(same, NOTHING_KNOWN)


def test_flags_have_a_fixed_order() -> None:
    verdict, beside = judged(
        lun(msgspec.structs.replace(DOWN, marginal_st="marginal"), dm_st="suspend", queueing="on"),
        Facts(baseline={WWID: 2}),
    )
    assert verdict.health is Health.FAILED
    assert beside == (Flag.QUEUEING, Flag.SUSPENDED, Flag.MARGINAL, Flag.BELOW_EXPECTED)


@pytest.mark.parametrize(
    ("devices", "addresses", "told"),
    [
        (("sda", "sdb"), ("1:0:0:5", "1:0:0:6"), True),
        (("sda", "sdb"), ("1:0:0:5", "1:0:1:5"), False),
        (("sda", "sdb"), (None, None), False),
        (("nvme0n1", "nvme0n2"), (None, None), True),
        (("nvme0n1", "nvme1n1"), (None, None), False),
    ],
)
def test_two_lun_numbers_at_one_port_are_a_duplicate_wwid(
    devices: tuple[str, str], addresses: tuple[str | None, str | None], told: bool
) -> None:
    map_ = lun(*(Path(device, "active", "running", "ready") for device in devices))
    facts = Facts(ports={device: Port(hctl=hctl) for device, hctl in zip(devices, addresses, strict=True)})
    assert (Flag.DUPLICATE_WWID in flags(judge(map_, facts), facts)) is told


def test_an_unchanged_map_keeps_its_health() -> None:
    healthy, failed = lun(UP, GHOST), lun(UP, DOWN)
    (before,) = judge_all([healthy], NOTHING_KNOWN)
    assert judge_all([healthy], NOTHING_KNOWN, [before])[0] is before
    assert judge_all([failed], NOTHING_KNOWN, [before]) == (judge(failed, NOTHING_KNOWN),)


@pytest.mark.parametrize(
    ("health", "beside", "brief", "shown"),
    [
        pytest.param(Health.OPTIMAL, ["marginal"], False, "optimal", id="harmless flag"),
        pytest.param(Health.OPTIMAL, ["below-expected"], False, "degraded", id="fewer paths"),
        pytest.param(
            Health.OPTIMAL, ["duplicate-wwid", "suspended"], True, "degraded", id="duplicate during a brief stall"
        ),
        pytest.param(Health.OPTIMAL, ["suspended"], True, "optimal", id="just suspended"),
        pytest.param(Health.OPTIMAL, ["standby-only"], False, "degraded", id="on standby for long"),
        pytest.param(Health.FAILED, ["below-expected"], False, "failed", id="failed stays failed"),
    ],
)
def test_some_flags_degrade_a_map_whose_paths_are_all_usable(health, beside, brief, shown):
    assert corrected(health, beside, brief=brief) == shown


def test_a_stall_of_unknown_length_degrades_a_map():
    assert corrected(Health.OPTIMAL, ["suspended"]) == "degraded"


@pytest.mark.parametrize(
    ("map_", "beside"),
    [
        pytest.param(lun(UP, GHOST), (), id="one path serves"),
        pytest.param(lun(DOWN, GHOST), ("standby-only",), id="only standby is left"),
        pytest.param(lun(UP, write_prot="ro"), ("read-only",), id="write protected"),
        pytest.param(lun(replace(UP, pri=50), replace(UP, pri=10)), ("mixed-priorities",), id="two priorities"),
        pytest.param(lun(replace(UP, pri=50), replace(UP, pri=50)), (), id="one priority"),
        pytest.param(lun(replace(UP, pri=50), replace(UP, pri=0)), (), id="priority 0 is none"),
        pytest.param(lun(replace(UP, pri=50), replace(DOWN, pri=10)), (), id="other priority is down"),
        pytest.param(
            lun(replace(UP, pri=50), replace(UP, pri=10, chk_st="faulty")), (), id="other priority fails its check"
        ),
        pytest.param(
            lun(replace(UP, pri=50), replace(UP, pri=10, dm_st="failed")), (), id="other priority failed in the kernel"
        ),
        pytest.param(
            lun(DOWN, replace(UP, pri=50), replace(UP, pri=10)),
            ("mixed-priorities",),
            id="two priorities after a failed path",
        ),
    ],
)
def test_standby_write_protection_and_mixed_priorities_are_flagged(map_, beside):
    assert judged(map_)[1] == beside


def test_mixed_priorities_are_flagged_although_the_paths_show_none():
    assert judged(lun(UP), Facts(mixed=frozenset({WWID})))[1] == ("mixed-priorities",)


def test_a_group_of_marginal_paths_is_not_preferred():
    groups = PathGroup(10, "active", (UP,)), PathGroup(50, "enabled", (replace(UP, marginal_st="marginal"),))
    assert judged(Map(path_groups=groups))[1] == ("marginal",)


QUEUES = "1 queue_if_no_path"
FAILS, MAY_FAIL, ENDLESS = (
    "I/O fails now",
    "I/O is queued, and may fail at any time",
    "I/O is queued until a path works",
)


def wait_of(map_, facts=NOTHING_KNOWN):
    found = hold(judge(map_, facts), facts)
    return found and str(found)


@pytest.mark.parametrize(
    ("map_", "text"),
    [
        pytest.param(lun(UP, queueing="on", features=QUEUES), None, id="has a path"),
        pytest.param(lun(DOWN, queueing="on", features="0", dm_st="suspend"), None, id="suspended"),
        pytest.param(
            lun(DOWN, queueing="42 sec", features=QUEUES),
            "I/O is queued for about 42 s more, then fails",
            id="countdown",
        ),
        pytest.param(lun(DOWN, queueing="off", features=QUEUES, dm_st="active"), MAY_FAIL, id="before the countdown"),
        pytest.param(lun(DOWN, queueing="on", features=QUEUES), ENDLESS, id="no_path_retry queue"),
        pytest.param(lun(DOWN, features=QUEUES, dm_st="active"), ENDLESS, id="only the feature"),
        pytest.param(lun(DOWN, features=QUEUES), MAY_FAIL, id="a listing hides a countdown"),
        pytest.param(lun(DOWN, features="0"), FAILS, id="without the feature"),
        pytest.param(lun(DOWN, queueing="off"), FAILS, id="queueing is off"),
        pytest.param(lun(DOWN), None, id="nothing is known"),
    ],
)
def test_how_long_the_io_of_a_map_waits(map_, text):
    assert wait_of(map_) == text


@pytest.mark.parametrize(
    ("facts", "text"),
    [
        pytest.param(Facts(is_queue_limited=True), MAY_FAIL, id="timer of the kernel"),
        pytest.param(kernel(False), None, id="unmanaged"),
    ],
)
def test_an_endless_wait_is_not_promised_if_multipathd_does_not_decide(facts, text):
    assert wait_of(lun(queueing="on", features=QUEUES), facts) == text


@pytest.mark.parametrize(
    ("queueing", "timers", "text"),
    [
        pytest.param(
            "on", {WWID: Hold(42, at_least=True)}, "I/O is queued, and can fail in about 42 s", id="timer runs"
        ),
        pytest.param(
            "on", {WWID: Hold(0, at_least=True)}, "I/O is queued, and can fail at any moment", id="timer is due"
        ),
        pytest.param("on", {}, MAY_FAIL, id="unknown timer"),
        pytest.param("off", {WWID: Hold(42, at_least=True)}, FAILS, id="no longer queues"),
        pytest.param("off", {}, None, id="nothing is known"),
    ],
)
def test_how_long_the_io_of_a_namespace_waits(queueing, timers, text):
    assert wait_of(nvme.Namespace(uuid=WWID, queueing=queueing), Facts(holds=timers)) == text


@pytest.mark.parametrize(
    ("word", "seconds"),
    [
        pytest.param("6 chk", None, id="checks"),
        pytest.param("-1 sec", None, id="negative"),
        pytest.param("4294967295 sec", 4294967295, id="largest of 32 bits"),
        pytest.param("42949672950 sec", None, id="too long"),
        pytest.param("off", None, id="not queueing"),
    ],
)
def test_only_a_number_of_seconds_is_a_countdown(word, seconds):
    assert seconds_left(judge(lun(DOWN, queueing=word), NOTHING_KNOWN)) == seconds


@pytest.mark.parametrize(
    ("port", "path", "ends"),
    [
        pytest.param(Port("fc", "0xC", "0x3"), A1, ("0xC", "0x3"), id="both from sysfs"),
        pytest.param(Port("fc", "0xC"), A1, ("0xC", "0x1"), id="target from multipathd"),
        pytest.param(Port("fc", None, "0x3"), A1, ("0xA", "0x3"), id="initiator from multipathd"),
        pytest.param(Port("fc", "0xC", ""), UP, ("0xC", None), id="no target"),
        pytest.param(Port("fc", "", "0x3"), UP, (None, "0x3"), id="no initiator"),
    ],
)
def test_each_end_of_a_path_comes_from_the_source_that_knows_it(port, path, ends):
    assert ends_of(path, {"sda": port}) == ends


def test_a_port_that_only_multipathd_names_can_be_a_single_domain():
    map_, ports = lun(A1, B1), {"sda": Port("fc", "0xA"), "sdc": Port("fc", "0xB")}
    assert judged(map_, Facts(ports=ports, on_one_port=on_one_port([map_], ports)))[1] == ("single-domain",)


@pytest.mark.parametrize(
    ("second", "address", "two", "stale", "duplicate"),
    [
        pytest.param(DOWN, "1:0:0:6", True, ("sdc",), False, id="former number fails"),
        pytest.param(GHOST, "1:0:0:6", True, (), True, id="both numbers work"),
        pytest.param(DOWN, "2:0:0:6", False, (), False, id="other number at another port"),
        pytest.param(DOWN, "2:0:0:5", False, (), False, id="same number fails"),
    ],
)
def test_a_failed_disk_with_the_former_number_of_a_lun_is_no_duplicate(second, address, two, stale, duplicate):
    map_, ports = lun(UP, second), {"sda": Port(hctl="1:0:0:5"), second.dev: Port(hctl=address)}
    assert (has_two_luns(map_, ports), stale_disks(map_, ports)) == (two, stale)
    assert (Flag.DUPLICATE_WWID in judged(map_, Facts(ports=ports))[1]) is duplicate


@pytest.mark.parametrize(
    ("address", "found"),
    [
        pytest.param("2:0:0:5", {"dm-3"}, id="same number"),
        pytest.param("2:0:0:15", set(), id="same last digit"),
        pytest.param(None, set(), id="unknown number"),
    ],
)
def test_a_map_has_one_number_only_if_all_paths_show_it(address, found):
    assert of_one_number([lun(UP, DOWN)], {"sda": Port(hctl="1:0:0:5"), "sdc": Port(hctl=address)}) == found
