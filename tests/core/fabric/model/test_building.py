"""A graph that reuses the last one equals a fresh graph, and keeps what a failure does not change."""

import weakref
from copy import deepcopy
from random import Random

import pytest
from msgspec.structs import asdict, replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.model.redundancy import WeaknessFinder
from pathfleet.core.facts.boot.left_out import Lacking, NotLoggedIn
from pathfleet.core.report.examination import marks
from pathfleet.core.report.fabric import BareDisk, Detour, Impaired, Initiator, Omission, Outage, PhysicalPort, Target
from pathfleet.core.report.notes import NO_NOTES
from tests.core.fabric.reports import NOW, fc, iscsi, node, weaknesses

NAMES = Names({}.get, {})
PLACES = range(3)
WWIDS = "klmnopqr"
PORTALS = ("t", "u", "v", "w", "p:1", "p:2")


class Draw(Random):
    """Random nodes with three connections, so that any field of one fits into another."""

    def pick(self, *values):
        return self.choice(values)

    def some(self, values):
        return tuple(value for value in values if self.random() < 0.4)

    def interfaces(self):
        return self.some(PhysicalPort(name, self.pick("up", "down"), self.pick(None, "1", "2")) for name in "efg")

    def initiator(self, name):
        return Initiator(
            name,
            "fc",
            link=self.pick("up", "down", None),
            fabric=self.pick(None, "f", "g"),
            switch=self.pick(None, 1, 2),
            adapter=self.pick(None, "1"),
            direct=self.random() < 0.05,
            physical=self.interfaces(),
            host=self.pick(None, "host1"),
            among=self.pick(None, self.interfaces()),
            detours=self.some([Detour("e", self.some(PORTALS), self.interfaces())]),
            parent=self.pick(None, None, "p"),
        )

    def target(self, portal):
        name = self.pick("", "i@", "j@") + portal
        return Target(name, self.pick(None, None, None, "x", "nqn.y"), self.pick(None, 1, 2), self.pick(None, 1, 2))

    def pattern(self):
        return "".join(self.choices("uuusmdggrb--------", k=len(PLACES)))

    def outage(self):
        return Outage(self.some(PLACES), NOW - self.randrange(4), self.pick(None, NOW), self.pick(True, False))

    def node(self, name):
        pairs = zip(map(self.initiator, "abc"), map(self.target, self.sample(PORTALS, 3)), strict=True)
        reported = node(
            name,
            list(pairs),
            {wwid: self.pattern() for wwid in self.sample(WWIDS, 2)},
            watched=self.pick(0, None),
            outages=self.some(self.outage() for _ in range(6)),
            bare=self.some([BareDisk("sda", self.choice(PLACES), self.choice(WWIDS))]),
            omitted=self.some([Omission(self.pick("unnamed", "namespaces"), 1, self.some(PLACES))]),
            impaired=self.some(Impaired(place, NOW, counter=self.pick(None, "crc")) for place in PLACES),
            last=self.some([(self.pattern(), "")]),
            **{field: self.some(PLACES) for field in ("unsteady", "even", "stalled", "silent", "pauses")},
        )
        nexuses = tuple((self.choice(PLACES), place, self.pick("up", "down", "gone", "?")) for place in PLACES)
        sessions = self.some((portal, self.pick(0, 1)) for portal in PORTALS)
        return replace(
            reported,
            report=replace(reported.report, nexuses=nexuses),
            current=self.random() < 0.7,
            lacks=self.pick(None, "unplaced"),
            stalled=frozenset(self.some(WWIDS)),
            left_out=self.pick(None, NotLoggedIn((Lacking(marks(self.some(WWIDS)), sessions),), ())),
            rejecting=self.pick("", f"{marks(self.some(WWIDS))}={self.choice(PORTALS)}"),
        )

    def with_one_field(self, value, donor):
        """Return a struct with one field of another."""
        differing = [item for item in asdict(donor).items() if item not in asdict(value).items()]
        return replace(value, **dict([self.choice(differing)])) if differing else value

    def relinked(self, port):
        return replace(port, physical=tuple(replace(below, link=self.pick("up", "down")) for below in port.physical))

    def changed(self, reported):
        """Return a node with one small change, because a large one would hide what the reuse overlooks."""
        donor = self.node(reported.node)
        report = reported.report
        port, *other_ports = report.initiators
        target, *other_targets = report.targets
        port = self.pick(
            self.with_one_field(port, donor.report.initiators[0]),
            self.relinked(port),
            replace(port, detours=tuple(map(self.relinked, port.detours))),
        )
        report = self.pick(
            self.with_one_field(report, donor.report),
            replace(report, profiles=(self.pattern(), report.profiles[1]), outages=donor.report.outages),
            replace(report, initiators=(port, *other_ports)),
            replace(report, targets=(self.with_one_field(target, donor.report.targets[0]), *other_targets)),
        )
        return self.with_one_field(reported, donor) if self.random() < 0.3 else replace(reported, report=report)

    def notes(self, graph):
        controllers = self.some(part.id for part in graph.parts.values() if part.kind == "controller")
        edited = replace(graph.notes, joined=self.pick({}, {"x": "nqn.y"}), controllers=(controllers,))
        return self.pick(NO_NOTES, graph.notes, edited)

    def history(self, steps):
        """Yield the nodes and the notes after each change."""
        nodes = {}
        notes = NO_NOTES
        for _ in range(steps):
            name = self.pick("n1", "n2", "n3")
            if name not in nodes:
                nodes[name] = self.node(name)
            elif self.random() < 0.05:
                del nodes[name]
            elif self.random() < 0.05:
                notes = self.notes(build(nodes.values(), notes))
            else:
                nodes[name] = self.changed(nodes[name])
            yield list(nodes.values()), notes


@pytest.mark.parametrize("seed", range(8))
def test_an_updated_graph_equals_a_fresh_one(seed):
    graph = build(())
    finder = WeaknessFinder()
    for nodes, notes in Draw(seed).history(80):
        previous = graph
        graph = build(nodes, notes, previous=previous)
        fresh = build(nodes, notes)
        assert graph == fresh
        assert list(graph.targets) == list(fresh.targets)
        assert (graph.parts is previous.parts) == (graph.parts == previous.parts)
        assert finder.find(graph, NAMES) == weaknesses(fresh, NAMES)


def ethernet(link):
    return iscsi(physical=((PhysicalPort("e0", link),), (PhysicalPort("e1", link),)), link=link)


@pytest.mark.parametrize(
    ("healthy", "failed"),
    [
        (node("n1", fc()), node("n1", fc("down"), down=(0, 1))),
        (node("n1", fc()), replace(node("n1", fc()), current=False)),
        (node("n1", ethernet("up")), node("n1", ethernet("down"), down=(0, 1))),
        (node("n1", fc(), {"k": "uuuu", "l": "uuuu"}), node("n1", fc(), {"k": "guuu", "l": "uuuu"})),
    ],
)
def test_a_failure_keeps_the_cabling_and_the_other_nodes(healthy, failed):
    other = node("n2", fc(), outages=(Outage((0,), NOW, NOW),))
    before = build([healthy, other])
    after = build([failed, other], previous=replace(before, outages=()))
    assert after.parts is before.parts
    assert after.fabric_of is before.fabric_of
    assert after.outages is before.outages
    assert after.luns[-1] is before.luns[-1]


def test_an_old_graph_stays_unchanged_and_is_freed():
    old = build([node("n1", fc(), outages=(Outage((0,), NOW),))])
    copied = deepcopy(old)
    new = build([node("n1", fc("down"))], previous=old)
    assert old == copied != new
    pieces = weakref.ref(old.reusable)
    del old
    assert pieces() is None
