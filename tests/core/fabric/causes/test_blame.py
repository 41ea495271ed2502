"""Blames that are kept from one update to the next equal those of a full replay."""

import random

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.causes import watch
from pathfleet.core.fabric.causes.blame import blamed_parts
from pathfleet.core.fabric.causes.flapping import Flaps, follow_flaps
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import Outage, Target
from pathfleet.core.report.notes import Notes
from tests.core.fabric.failures import PORT
from tests.core.fabric.reports import NOW, fc, node
from tests.core.tables import table

DAY = 86400
NODES = ("n1", "n2", "n3")
SIDE_A = (0, 1)


class Cluster:
    """Nodes whose records change at random, also in the past. Times lie on a grid, so that limits are met exactly."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.now = NOW
        self.outages = {name: [] for name in NODES}
        self.watched = dict.fromkeys(NODES, 0)
        self.silent_since = {}
        self.offsets = {}
        self.replaced = {}
        self.cabling = fc()

    def change(self):
        choice = self.random.choice
        name = choice(NODES)
        outages = self.outages[name]
        time = NOW - 10 * self.random.randrange(50)
        match choice(["fail"] * 4 + ["end", "trim", "watch", "silence", "clock", "replace", "wait", "cable"]):
            case "fail":
                self.fail(time)
            case "end":
                outages[:] = [replace(outage, end=outage.end or max(time, outage.start)) for outage in outages]
            case "trim" if outages:
                outages.remove(choice(outages))
            case "watch":
                self.watched[name] = choice([0, time, time, None])
            case "silence":
                self.silent_since = choice([{}, {name: time}])
            case "clock":
                self.offsets = {name: choice([-40, 40])}
            case "replace":
                self.replaced = {choice(["switch:A/1", f"host-port:{name}/a"]): time}
            case "wait":
                self.now = choice([NOW, NOW, time, time + 600, time + 2 * DAY])
            case "cable":
                self.cabling = choice([fc(), fc("down"), fc(None), fc(groups=(1, 1))])

    def fail(self, time):
        choice = self.random.choice
        over = choice([SIDE_A, SIDE_A, (0, 2), (0,), (0, 1, 2, 3)])
        for name in self.random.sample(NODES, choice([1, 2, 3])):
            start = time + choice([0, 0, 20, 40])
            end = choice([start, start + 10, start + 10, start + 150, None])
            self.outages[name].append(Outage(over, start, end, choice([True, False]), self.random.random() < 0.1))

    def graph(self):
        nodes = []
        for name in NODES:
            reported = node(name, self.cabling, outages=tuple(self.outages[name]), watched=self.watched[name])
            if name in self.silent_since:
                last_report = replace(reported.report, time=self.silent_since[name])
                reported = replace(reported, report=last_report, current=False)
            nodes.append(reported)
        graph = build(nodes)
        return replace(graph, clock_offsets=self.offsets, notes=replace(graph.notes, replaced=self.replaced))


@pytest.mark.parametrize("seed", range(12))
def test_kept_blames_equal_fresh_ones(seed):
    cluster = Cluster(seed)
    kept = Flaps()
    for _ in range(50):
        cluster.change()
        graph = cluster.graph()
        kept = follow_flaps(kept, graph, cluster.now)
        fresh = follow_flaps(Flaps(), graph, cluster.now)
        assert kept.parts == fresh.parts
        if fresh.by_node_clocks:
            assert kept.by_node_clocks.candidates == fresh.by_node_clocks.candidates
            assert fresh.by_node_clocks.blames.by_outage.items() <= blames(kept).items()
            assert blames(kept).keys() <= set(graph.outages)


def blames(flaps):
    return flaps.by_node_clocks.blames.by_outage


def after_flaps(*further, luns=None):
    flaps = tuple(Outage(SIDE_A, NOW - ago, NOW - ago + 5, unlinked=True) for ago in (400, 300, 200))
    return build([node("n1", fc(), luns, outages=flaps + further), node("n2", fc(), outages=flaps)])


def test_a_failed_path_replays_nothing():
    before = watch.follow(None, after_flaps(), NOW)
    after = watch.follow(before, after_flaps(luns={"lun": "uuud"}), NOW + 1)
    assert blames(after.flaps) is blames(before.flaps)


def test_a_new_outage_does_not_replay_earlier_ones():
    before = follow_flaps(Flaps(), after_flaps(), NOW)
    after = follow_flaps(before, after_flaps(Outage(SIDE_A, NOW)), NOW)
    assert all(blames(after)[outage] is blame for outage, blame in blames(before).items())


def test_nothing_is_kept_after_two_quiet_days():
    before = follow_flaps(Flaps(), after_flaps(), NOW)
    assert follow_flaps(before, after_flaps(), NOW + 2 * DAY) == Flaps()


@table(
    "groups, places, expected",
    {
        "one port": ((None, None), (0,), {("array-port:array-a1", False)}),
        "ports of an unknown controller": ((None, None), (0, 2), {("array:array", True)}),
        "ports of known controllers": (
            (1, 2),
            (0, 3),
            {("array-port:array-a1", False), ("array-port:array-b2", False)},
        ),
        "a port without a group fails with a controller": ((1, 2, None), (0, 2, 3), {("controller:array/1", False)}),
    },
)
def test_ports_that_fail_together_point_to_something_unseen(groups, places, expected):
    graph = build(node(name, fc(groups=groups), outages=(Outage(places, 1000, 1010),)) for name in NODES)
    assert {(blame.part.id, blame.partly) for blame in blamed_parts(graph, graph.outages, graph.current)} == expected


@table("replaced_at, counts", {"before the loss": (999, True), "at the loss": (1000, False)})
def test_a_replacement_clears_the_losses_up_to_it(replaced_at, counts):
    graph = build([node("n1", fc(), outages=(Outage(SIDE_A, 1000, 1010),))], notes=Notes(replaced={PORT: replaced_at}))
    assert bool(blamed_parts(graph, graph.outages, graph.current)) is counts


def test_the_link_between_two_working_switches_is_blamed():
    near = fc()
    far = [(replace(port, switch=2), target) for port, target in near]
    far.append((far[0][0], Target("local", "other", None, 2)))
    outages = (Outage(SIDE_A, 1000, 1010),)
    graph = build([node("n1", far, outages=outages), node("n2", far, outages=outages), node("n3", near)])
    assert [blame.part.kind for blame in blamed_parts(graph, graph.outages, graph.current)] == ["switch-link"]
