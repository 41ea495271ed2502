"""What became of a cause: repaired, part of a larger failure, or unknown."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.causes.successor import CLOSED, GIVEN_UP, successor, unresolved
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import Impaired
from pathfleet.core.report.notes import Notes
from tests.core.fabric.failures import CONNECTION, TARGET, host, san, with_ports
from tests.core.fabric.reports import NOW, causes, fc
from tests.core.fabric.san import Fault, San, topology
from tests.core.fabric.small_cluster import by_name, column, followed
from tests.core.tables import table

PORT, SWITCH = Fault("break", "pve1-hba0"), Fault("break", "switch-a")
HIDDEN, ARRAY = Fault("unmap", "pve1", "vm1"), Fault("break", "array1")


def became(before: Fault, *now: Fault, silent: str = "") -> str | None:
    """Return the successor of a cause: `same`, the kind of another one, or None if it is over."""
    (cause,) = causes(San(topology("demo"), [before]).graph())
    told = San(topology("demo"), now).reported_connections()
    graph = build(replace(each, current=each.node != silent) for each in told)
    found = successor(cause.id, causes(graph), graph)
    return "same" if found == cause.id else found and found.partition(":")[0]


@pytest.mark.parametrize(
    ("before", "now", "found"),
    [
        (PORT, (), None),
        (PORT, (SWITCH,), "switch"),
        (SWITCH, (PORT,), None),
        (PORT, (Fault("break", "pve1-hba1"),), None),
        (HIDDEN, (), None),
        (HIDDEN, (SWITCH,), None),
        (HIDDEN, (ARRAY,), "array"),
        (HIDDEN, (Fault("unmap", "", "vm1"),), "lun"),
    ],
)
def test_a_former_cause_is_over_unless_a_larger_one_includes_it(
    before: Fault, now: tuple[Fault, ...], found: str | None
) -> None:
    assert became(before, *now) == found


def test_the_end_is_unknown_while_the_node_does_not_report() -> None:
    assert became(PORT, silent="pve1") == "same"
    assert became(HIDDEN, silent="pve1") == "same"
    assert became(SWITCH, silent="pve1") is None


HOST_PORT = "host-port:n1/a"
HEALTHY = san("uuuu", "uuuu")
UNPLUGGED_ISCSI = with_ports(fc("down"), transport="iscsi")
HANGING = san("uuuu", "uuuu", silent=(0, 1), stalled=(0,))
SLOW = san("uuuu", impaired=(Impaired(0, NOW, 5), Impaired(1, NOW, 5)))


@table(
    "former, graph, expected",
    {
        "a removed part": ("host-port:n9/a", HEALTHY, None),
        "a login happened": ("login:n1", san("uuuu", "XXuu"), None),
        "a login is blocked by a port": ("login:n1", san("gguu", "uuuu", pairs=UNPLUGGED_ISCSI), HOST_PORT),
        "a port fails after the login": ("login:n1", san("XXuu", "uuuu", pairs=UNPLUGGED_ISCSI), None),
        "Fibre Channel needs no login": ("login:n1", san("gguu", "uuuu", pairs=fc("down")), None),
        "a login on a silent node": ("login:n1", san("uuuu", "uuuu", current=False), "login:n1"),
        "a login on a removed node": ("login:n9", HEALTHY, None),
        "flapping spreads": (f"unsteady:{HOST_PORT}", san("mmuu", "mmuu"), "unsteady:switch:A/1"),
        "flapping shrinks": (f"unsteady:{HOST_PORT}", san("muuu", "uuuu"), None),
        "down is not flapping": (f"unsteady:{HOST_PORT}", san("XXuu", "uuuu"), None),
        "a hang spreads": (f"stalled:{CONNECTION}", HANGING, f"stalled:{HOST_PORT}"),
        "a hang elsewhere": ("stalled:host-port:n1/b", HANGING, None),
        "a hang ends in a failure": (f"stalled:{HOST_PORT}", san("XXuu", "uuuu"), HOST_PORT),
        "a hang leaves a working connection": (f"stalled:{HOST_PORT}", san("xuuu", "uuuu"), None),
        "a hang does not take over a LUN": (
            f"path:db@{CONNECTION}",
            san("duuu", silent=(0,)),
            f"path:db@{CONNECTION}",
        ),
        "slowness spreads": (f"slow:{CONNECTION}", SLOW, f"slow:{HOST_PORT}"),
        "slowness ends": (f"slow:{HOST_PORT}", HEALTHY, None),
        "slowness cannot be measured": (f"slow:{HOST_PORT}", replace(HEALTHY, last_slow=0b01), f"slow:{HOST_PORT}"),
        "slowness is disproved": (f"slow:{HOST_PORT}", replace(HEALTHY, last_slow=0b01, even=0b10), None),
        "scattered failures end": ("scattered:A", HEALTHY, None),
        "scattered failures take the switch": ("scattered:A", san("XXuu", "XXuu"), "switch:A/1"),
        "down for two reasons": ("node:n1", san("XXxx", "uuxx"), "node:n1"),
        "another LUN works": ("lun:web@node:n1", san("uuuu/dddd", "uuuu/dddd"), "lun:web"),
    },
)
def test_what_follows_a_cause(former, graph, expected):
    assert successor(former, causes(graph), graph) == expected


def columns(patterns):
    """Return a node for each pattern. One that ends in `?` is offline."""
    for number, pattern in enumerate(patterns.split()):
        letters = pattern.rstrip("?")
        reported = {"nexuses": host("", letters).report.nexuses}
        yield column(f"n{number}", {"db": letters.replace("x", "d")}, reported=reported, online=letters == pattern)


@table(
    "patterns, expected",
    {
        "repaired": ("uuuu uuuu uuuu uuuu uuuu", None),
        "one is repaired": ("uuuu xuuu xuuu duuu uuuu", None),
        "their target port fails": ("xuuu xuuu xuuu xuuu xuuu", TARGET),
        "another port fails instead": ("uxuu uxuu uxuu uxuu uxuu", None),
        "one gets a cause of its own": ("xxuu xuuu xuuu duuu uuuu", "scattered:A"),
        "one falls silent": ("xuuu? xuuu xuuu duuu uuuu", "scattered:A"),
        "all fall silent": ("xuuu? xuuu? xuuu? duuu? uuuu", "scattered:A"),
        "their nodes are removed": ("", None),
    },
)
def test_scattered_failures_last_until_one_is_repaired(patterns, expected):
    fabric = followed(*columns("xuuu xuuu xuuu duuu uuuu"))
    assert [cause.id for cause in fabric.causes(NOW).causes] == ["scattered:A"]
    fabric.follow(by_name(*columns(patterns)), NOW + 1)
    assert fabric.successor("scattered:A") == expected


@table(
    "former, failed, expected",
    {
        "repaired": (HOST_PORT, [CONNECTION], None),
        "repaired, connections unknown": (HOST_PORT, [], None),
        "part removed": ("host-port:n9/a", [], GIVEN_UP),
        "connection removed": (HOST_PORT, ["connection:n1/a>old"], GIVEN_UP),
        "scattered failures repaired": ("scattered:A", [CONNECTION], None),
        "logged in": ("login:n1", [CONNECTION], None),
        "login unknown": ("login:n1", [], CLOSED),
        "replaced": (f"unsteady:{HOST_PORT}", [], CLOSED),
        "calmed down": ("unsteady:host-port:n1/b", [], None),
        "LUN is back": ("lun:db", [], None),
        "LUN removed": ("lun:old", [], GIVEN_UP),
        "path removed": (f"path:web@{CONNECTION}", [], GIVEN_UP),
    },
)
def test_an_end_is_a_repair_only_if_the_paths_are_back(former, failed, expected):
    graph = replace(san("uuuu/-uuu"), notes=Notes(replaced={HOST_PORT: NOW}))
    assert unresolved(former, failed, graph) == expected
