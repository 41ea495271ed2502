"""What a node publishes of connections that fail, vanish and come back."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric import observation
from pathfleet.core.fabric.observation import Known, Observation, Portals, Session, diskless, observe, returned
from pathfleet.core.maps.health import Health, Verdict
from pathfleet.core.maps.maps import Map, Path, PathGroup
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.fabric import (
    DOWN,
    GONE,
    NO_ROOM,
    UNTOLD,
    UP,
    Initiator,
    Omission,
    Pair,
    PhysicalPort,
    Target,
    decode,
)
from pathfleet.core.wire.wire import stamp
from tests.core.tables import table

A, B = Initiator("a", "fc", UP, switch=1), Initiator("b", "fc", UP)
X, Y = Target("x", node="array", group=1), Target("y", node="array", group=2)
AX, BY = ("a", "x"), ("b", "y")
BOTH = [Session(A, X, UP), Session(B, Y, UP)]
HOUR = 3600
HEALTHY = {"lun": {AX: "u", BY: "u"}}


def seen(
    sessions: list[Session], letters: dict[str, dict[Pair, str]], before: Known | None = None, paths: int = 2
) -> Observation:
    return observe(sessions, letters, {"lun": paths}, before or Known())


@pytest.mark.parametrize(
    ("kernel", "checker", "marginal", "letter"),
    [
        ("active", "ready", "normal", "u"),
        ("active", "ready", "marginal", "m"),
        ("active", "ghost", "normal", "s"),
        ("active", "ghost", "marginal", "m"),
        ("failed", "faulty", "marginal", "d"),
    ],
)
def test_a_marginal_standby_or_failed_path_is_not_published_as_a_spare(kernel, checker, marginal, letter) -> None:
    path = Path("sda", dm_st=kernel, chk_st=checker, marginal_st=marginal)
    verdict = Verdict(Map(uuid="lun", path_groups=(PathGroup(paths=(path,)),)), Health.DEGRADED, 1, 1)
    assert observation.letters([verdict], {"sda": Port(initiator="a", target="x")}) == {"lun": {AX: letter}}


def test_a_session_that_was_logged_out_is_gone_while_its_lun_has_fewer_paths_than_expected() -> None:
    known = seen(BOTH, HEALTHY).known
    found = seen(BOTH[:1], {"lun": {AX: "u"}}, known)
    assert found.states == {AX: UP, BY: GONE}
    assert found.luns["lun"] == {AX: "u", BY: "g"}
    assert seen(BOTH[:1], {"lun": {AX: "u"}}, found.known, paths=1).states == {AX: UP}


def test_a_replaced_port_is_forgotten_once_the_number_of_paths_is_back() -> None:
    known = seen(BOTH, HEALTHY).known
    new = Initiator("c", "fc", UP)
    found = seen([BOTH[0], Session(new, Y, UP)], {"lun": {AX: "u", ("c", "y"): "u"}}, known)
    assert found.states == {AX: UP, ("c", "y"): UP}
    assert found.known.initiators.keys() == {"a", "c"}


def test_a_lun_whose_map_is_gone_keeps_its_connections() -> None:
    known = seen(BOTH, HEALTHY).known
    assert seen([], {"lun": {}}, known).states == {AX: GONE, BY: GONE}


def test_a_port_that_lost_its_attributes_keeps_the_last_ones_but_not_its_link() -> None:
    known = seen(BOTH, HEALTHY).known
    lost = [Session(Initiator("a", "fc"), Target("x"), DOWN), BOTH[1]]
    found = seen(lost, HEALTHY, known).known
    assert found.targets["x"] == X
    assert found.initiators["a"] == Initiator("a", "fc", None, switch=1)


def test_a_path_of_a_transport_without_sessions_is_a_connection_all_the_same() -> None:
    assert seen([], HEALTHY).states == {AX: UNTOLD, BY: UNTOLD}


def test_what_is_kept_over_a_restart_is_what_was_known() -> None:
    known = seen(BOTH, HEALTHY).known
    assert observation.remembered(observation.memory(known)) == known


def test_connections_without_room_are_counted_in_a_value_that_fits() -> None:
    sessions = [Session(A, Target(f"{number:0200}"), UP) for number in range(300)]
    value = stamp(seen(sessions, {}).content(limit=10_000), 1)
    found = decode(value)
    assert len(value) < 10_000
    assert found.omitted == (Omission(NO_ROOM, 300 - len(found.nexuses)),)


def test_targets_that_an_earlier_release_kept_for_one_portal_are_one_port() -> None:
    pairs = {name: ("a", f"iqn.{name}@192.0.2.1:3260") for name in ("one", "two")}
    before = seen([], {name: {pair: "u"} for name, pair in pairs.items()}).known
    assert observation.remembered(observation.memory(before)).luns == {name: {pairs["one"]} for name in pairs}


@table(
    ("session", "link", "letters", "failing", "is_without_path"),
    {
        "healthy": (UP, UP, "uu", {}, False),
        "its session fails before its paths": (DOWN, UP, "uu", {AX: False}, False),
        "its port loses the link before the session": (UP, DOWN, "uu", {AX: True}, False),
        "its paths fail, but the session is up": (UP, UP, "dd", {}, True),
        "SAS has no session, and all its paths fail": (None, UP, "dd", {AX: False}, True),
        "SAS with one working LUN": (None, UP, "ud", {}, False),
        "SAS with a standby path": (None, UP, "ds", {}, False),
    },
)
def test_when_a_connection_carries_nothing(session, link, letters, failing, is_without_path):
    sessions = [Session(replace(A, link=link), X, session)] if session else []
    luns = {wwid: {AX: letter, BY: "u"} for wwid, letter in zip(("db", "web"), letters, strict=True)}

    observed = seen([*sessions, Session(B, Y, UP)], luns)

    assert observed.failing() == failing
    assert observed.without_usable_path() == ({AX} if is_without_path else set())


@table(
    ("links", "is_lost"),
    {
        "it never had a cable": ([DOWN, DOWN], False),
        "it loses its link": ([UP, DOWN], True),
        "and stays so": ([UP, DOWN, DOWN], True),
        "it returns": ([UP, DOWN, UP], False),
    },
)
def test_only_a_member_of_a_bond_that_had_a_link_can_lose_it(links, is_lost):
    known = Known()
    for link in links:
        bond = Initiator("a", "iscsi", UP, physical=(PhysicalPort("eth0", link), PhysicalPort("eth1", UP)))
        known = seen([Session(bond, X, UP)], {"lun": {AX: "u"}}, known).known
    assert [member.lost for member in known.initiators["a"].physical] == [is_lost, False]


@table(
    ("letter", "seconds", "still_works", "is_returning"),
    {
        "its path needs a check": ("d", 29, True, True),
        "it has had one": ("d", 30, True, False),
        "its disks need a scan": ("g", 119, True, True),
        "they have had one": ("g", 120, True, False),
        "it has failed again": ("d", 5, False, False),
    },
)
def test_the_paths_of_a_connection_that_is_back_get_time_to_return(letter, seconds, still_works, is_returning):
    without_disks = diskless([{AX: "g", BY: "u"}, {AX: letter, BY: "g"}])
    times = returned({}, {BY}, {AX, BY}, 1000, without_disks)
    working = {AX, BY} if still_works else {BY}
    assert returned(times, {AX, BY}, working, 1000 + seconds, without_disks) == ({AX: 1000} if is_returning else {})


def test_the_targets_of_one_portal_are_one_connection_that_is_up_if_any_is():
    states = {"iqn.db@10.0.0.1:3260": DOWN, "iqn.web@10.0.0.1:3260": UP, "iqn.db@10.0.0.2:3260": DOWN}
    merged = Portals().merged(Session(A, Target(name), state) for name, state in states.items())
    assert {session.target.name: session.state for session in merged} == {
        "iqn.db@10.0.0.1:3260": UP,
        "iqn.db@10.0.0.2:3260": DOWN,
    }
