"""The order of causes, and their users, ports and names."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.causes.entries import ports
from pathfleet.core.matrix.causes import Cells, without_io
from pathfleet.core.report import cause_users as users
from pathfleet.core.report.users import User, Users
from tests.core.fabric.failures import (
    CONNECTION,
    CONTROLLER,
    NAMES,
    PORT,
    SWITCH,
    not_logged_in,
    san,
    shown,
    with_ports,
)
from tests.core.fabric.reports import NOW
from tests.core.tables import table

VM = User("guest", "VM 1", frozenset({"db"}))
WITH_VM = replace(NAMES, users={"n1": Users(users=(VM,))})


def test_the_worst_cause_comes_first():
    graph = san("XXuu", "XXuu/xxuu", "XXu-", "XXss", "XX--", "uuuu")
    assert [cause.nodes[0] for cause in shown(graph)] == ["n5", "n4", "n3", "n2", "n1"]


@pytest.mark.parametrize(
    ("pattern", "fate"),
    [
        ("xuuu", "fewer-paths"),
        ("xu--", "last-path"),
        ("xuuu/xu--", "fewer-paths"),
        ("XXss", "standby"),
        ("xxxx", "no-path"),
        ("mmuu", "unsteady"),
    ],
)
def test_a_guest_shares_the_fate_of_its_lun(pattern, fate):
    (cause,) = shown(san(pattern), WITH_VM)
    assert [user.effect for user in cause.users] == [fate]


STOPPED = users.Blocked((users.AffectedUser("n1", "guest", "VM 2", "no-path"),))


@table(
    "names, rest",
    {
        "no user": (replace(NAMES, blocking=lambda _: users.Blocked(doubts=("Guests are unknown.",))), ""),
        "running guest": (WITH_VM, " VM 1 on n1 has a LUN without a path."),
        "stopped guest": (replace(NAMES, blocking=lambda _: STOPPED), " Stopped VM 2 on n1 cannot start."),
    },
)
def test_the_evidence_ends_before_the_first_user(names, rest):
    (cause,) = shown(san("xxxx"), names)
    assert cause.effect == cause.evidence + rest
    (login,) = shown(not_logged_in(san("gggg")), names)
    assert "Reason:" in login.effect
    assert ("Reason:" in login.evidence) is (not rest)


@pytest.mark.parametrize(
    ("part", "expected"),
    [
        (PORT, ("a",)),
        (CONTROLLER, ("array-a1", "array-b1")),
        (CONNECTION, ("a", "array-a1")),
        (SWITCH, ("array-a1", "array-a2")),
        ("switch:A/2", ("a",)),
    ],
)
def test_the_ports_of_a_part(part, expected):
    graph = san("uuuu", pairs=with_ports(switch=2))
    assert ports(graph.parts[part], graph) == expected


@table("pattern, name", {"the part failed": ("xuxu", "left"), "only a LUN fails there": ("dudu", None)})
def test_a_new_cause_has_the_name_of_its_failed_part(pattern, name):
    (cause,) = shown(san(pattern), replace(NAMES, own={CONTROLLER: "left"}))
    assert (cause.name, cause.since, cause.settled) == (name, NOW, False)


def test_only_luns_that_are_lost_or_stalled_have_no_io():
    cells = [Cells(effect, ("n1",), (effect,)) for effect in ("no-path", "stalled", "fewer-paths")]
    assert without_io(cells) == {"n1": {"no-path", "stalled"}}
