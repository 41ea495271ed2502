"""A loss counts only against the part that caused it."""

import shlex

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers import edits
from pathfleet.core.fabric.causes.flapping import flapping
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import Outage, Target
from tests.core.fabric.reports import NOW, asked, fc, iscsi, node, told
from tests.core.tables import table

DAY, THRICE = 86400, (500, 400, 300)
SIDE_A, CONTROLLER, PORT = (0, 1), (0, 2), "unsteady:host-port:n1/a"


def lost(over, *ago, seconds=5):
    return tuple(Outage(over, NOW - each, NOW - each + seconds, unlinked=over == SIDE_A) for each in ago)


def cluster(everywhere=(), first=(), **options):
    return [node(f"n{n}", fc(**options), outages=everywhere + (first if n == 1 else ())) for n in (1, 2, 3)]


@pytest.mark.parametrize("step", [10, 100, 5000])
def test_losses_by_different_parts_do_not_add_up(step):
    assert not told(cluster(lost(SIDE_A, 3 * step, step) + lost(CONTROLLER, 2 * step)))


def test_a_port_is_not_worn_out_by_its_switch():
    assert not told(cluster(lost(SIDE_A, 500, 400), lost(SIDE_A, 300)))


def test_a_switch_does_not_get_the_losses_of_a_port_around_its_own():
    (cause,) = told(cluster(lost(SIDE_A, 50, seconds=3), lost(SIDE_A, 74, 66, 58, 42, seconds=3))).values()
    assert (cause.id, len(cause.losses)) == (PORT, 4)
    assert cause.remedy.startswith("Replace the cable")


def test_a_switch_is_blamed_once_though_clocks_differ_and_a_node_was_off():
    early, late = lost(SIDE_A, *THRICE), lost(SIDE_A, 480, 380, 280)
    nodes = [node("n1", fc(), outages=early), node("n2", fc(), outages=late), node("n3", fc(), watched=NOW - 9)]
    (cause,) = told(nodes).values()
    assert (cause.id, cause.losses) == ("unsteady:switch:A/1", tuple(NOW - each for each in THRICE))
    assert "Replace" not in cause.remedy


def test_a_port_that_comes_and_goes_is_no_spare_until_it_is_replaced():
    nodes = cluster(first=lost(SIDE_A, 50, 40, 30))
    found = asked(nodes, "switch:B/1")
    assert (found.answer, found.repair_first, found.unsteady[0].nodes) == ("no", (PORT,), ("n1",))
    assert asked(nodes, "switch:A/1").answer == "without-spare"
    notes = edits.replaced(build(nodes), PORT, NOW - 25)
    assert asked(nodes, "switch:B/1", notes=notes).answer == "without-spare"
    assert [*told(cluster(first=lost(SIDE_A, 50, 40, 30, 24, 16, 8)), notes=notes)] == [PORT]


def test_a_failure_of_the_switch_does_not_restart_the_cause_of_a_port():
    port = lost(SIDE_A, *THRICE)
    outage = (Outage(SIDE_A, NOW - 60, unlinked=True),)
    dead = [node(f"n{n}", fc("down"), down=SIDE_A, outages=(port if n == 1 else ()) + outage) for n in (1, 2, 3)]
    found = told(cluster(first=port), dead, cluster(lost(SIDE_A, 60), port))
    assert {name: each.since for name, each in found.items()} == {PORT: NOW - 120}


@pytest.mark.parametrize(
    ("ago", "lasts"), [((20, 10, 0), 600), ((3 * DAY, DAY, 0), 2 * DAY), ((6 * DAY, DAY, 0), DAY)]
)
def test_it_ends_after_a_quiet_time(ago, lasts):
    nodes = cluster(first=lost(SIDE_A, *ago))
    assert [*told(nodes, now=NOW + lasts - 1)] == [PORT]
    assert not told(nodes, now=NOW + lasts)


def test_restarts_of_target_ports_are_not_blamed_on_the_host():
    pairs = iscsi()
    pairs.append((pairs[0][0], Target("10.1.0.1:4420", "nqn.x")))
    found = told([node("n1", pairs, {"lun": "uu-"}, outages=lost((0,), *THRICE) + lost((2,), 450, 350, 250))])
    assert [each.kind for each in found.values()] == ["array-port", "array-port"]
    assert all("target service" in each.remedy for each in found.values())


def test_ports_of_an_unseen_controller_are_not_blamed():
    (cause,) = told(cluster(lost(CONTROLLER, *THRICE), groups=(None, None))).values()
    assert cause.title == "Several connections of array array are flapping together"
    assert len(cause.losses) == 3


def test_no_replacement_is_advised_if_no_other_node_watched():
    (cause,) = told([node("n1", fc(), outages=lost(SIDE_A, *THRICE)), node("n2", fc(), watched=NOW)]).values()
    assert "It can also be switch 1 of fabric A" in cause.remedy
    assert "Replace" not in cause.remedy


def test_the_commands_of_a_remedy_can_be_pasted():
    (cause,) = told(cluster(first=lost((0,), *THRICE))).values()
    commands = [[*shlex.shlex(each, posix=True, punctuation_chars=True)] for each in cause.remedy.split("`")[1::2]]
    assert commands == [
        ["pathfleet", "history", "--changes", "--since", "7d", "--cause", "connection:n1/a>array-a1"],
        ["pathfleet", "accept", cause.id, "--decommission"],
    ]


@table(
    "ago, severities",
    {
        "twice": ((20, 10), []),
        "within ten minutes of each other": ((699, 100, 0), ["warning"]),
        "two occasions": ((700, 100, 0), []),
        "three occasions": ((2200, 1600, 1000), ["info"]),
        "three occasions, one of them a burst": ((2220, 2210, 2200, 1600, 1000), ["warning"]),
        "five occasions": (range(5000, 0, -1000), ["info"]),
        "six occasions": (range(6000, 0, -1000), ["warning"]),
    },
)
def test_how_many_losses_make_a_port_flap(ago, severities):
    assert [cause.severity for cause in told(cluster(first=lost(SIDE_A, *ago))).values()] == severities


@table(
    "offset, parts",
    {"known offset": (100, ["switch:A/1"]), "wrong offset": (40, ["host-port:n1/a", "host-port:n2/a"])},
)
def test_an_offset_counts_only_if_it_explains_more(offset, parts):
    nodes = [
        node("n1", fc(), outages=lost(SIDE_A, 900, 600, 300)),
        node("n2", fc(), outages=lost(SIDE_A, 800, 500, 200)),
    ]
    flaps = flapping(replace(build(nodes), clock_offsets={"n2": offset}), NOW)
    assert [flap.blame.part.id for flap in flaps] == parts
    assert flaps[-1].losses[-1] == NOW - (300 if offset == 100 else 200)


@table("last, is_named", {"within a minute": (240, False), "later": (239, True)})
def test_a_port_is_not_blamed_while_others_may_still_report_their_switch(last, is_named):
    assert (PORT in told(cluster(lost(SIDE_A, *THRICE), lost(SIDE_A, 260, 250, last)))) is is_named


def test_a_port_of_a_silent_node_does_not_flap():
    graph = build(cluster(first=lost(SIDE_A, *THRICE)))
    assert not flapping(replace(graph, current=graph.of_node("n2")), NOW)


@table(
    ("further", "delay", "expected"),
    {
        "all links": ([], 0, ["node:n1"]),
        "a second apart": ([], 1, ["node:n1"]),
        "beside another array": (fc(), 1, ["host-port:n1/10.1.0.9", "host-port:n1/10.2.0.9"]),
    },
)
def test_the_lost_links_of_a_single_host_are_its_own(further, delay, expected):
    pairs = [(port, replace(target, group=0)) for port, target in iscsi()] + further
    luns = {"db": "uu----", "web": "--uuuu"} if further else None
    outages = tuple(
        Outage((place,), NOW - ago + place * delay, NOW - ago + 17, unlinked=True)
        for ago in THRICE
        for place in (0, 1)
    )
    assert sorted(told([node("n1", pairs, luns, outages=outages)])) == [f"unsteady:{part}" for part in expected]


def test_links_that_several_hosts_lose_together_can_be_cables_to_the_array():
    pairs, outages = iscsi(physical=(None,) * 4), lost((0, 1), *THRICE)
    nodes = [node("n1", pairs[:2], outages=outages), node("n2", pairs[2:], outages=outages)]
    assert [*told(nodes)] == ["unsteady:array:iqn.x"]
