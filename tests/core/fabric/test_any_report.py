"""Reports that no real SAN would give: a node can publish them, and all others must still answer."""

from random import Random

from msgspec.structs import replace

from pathfleet.core.fabric.answers import components
from pathfleet.core.fabric.impact.impact import impact
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.report.fabric import BareDisk, Initiator, Omission, Outage, PhysicalPort, Target
from tests.core.fabric.reports import NOW, causes, node, told


def drawn(name, random):
    def one(*values):
        return random.choice(values)

    def some(values):
        return tuple(each for each in values if random.random() < 0.4)

    def pair():
        below = some(PhysicalPort(each, one("up", "down"), one(None, "1", "2")) for each in ("e0", "e1"))
        link, fabric, switch = one("up", "down", None), one(None, "f", "g"), one(None, 1, 2, 3)
        near = Initiator(
            one(*"abc", ""), one("fc", ""), link, fabric, switch, one(None, "1"), one(None, None, True), below
        )
        return replace(near, parent=one(None, None, *"ap")), Target(
            one(*"tuv", "i@p:1", "j@p:1", "p:2", ""), one(None, *"txy"), one(None, 1, 2), one(None, 1, 2)
        )

    places = range(random.randint(1, 5))
    return node(
        name,
        [pair() for _ in places],
        {wwid: "".join(one(*"uuusmdgrb--") for _ in places) for wwid in some("klm")},
        down=some(places),
        watched=one(0, 0, None),
        outages=tuple(
            Outage(some(places), NOW - 50 * n, one(None, 0, NOW - 49 * n), one(True, False)) for n in range(8)
        ),
        bare=some([BareDisk("sda", 0, users=some(["/mnt"]))]),
        omitted=some([Omission("namespaces", 1, some(places))]),
    )


def check(seed):
    random = Random(seed)
    before, nodes = ([drawn(name, random) for name in ("n1", "n2")] for _ in range(2))
    assert all(cause.title and cause.effect and cause.remedy for cause in told(before, nodes).values())
    san = build(nodes, build(before).notes)
    again = build(nodes, san.notes)
    assert (again.notes, again.parts) == (san.notes, san.parts), seed
    found = causes(san, NOW)
    assert len(components.fabric(san, found, Names({}.get, {}), ()).connections) == len(san.connections)
    for part in san.parts.values():
        if part.kind != "node" and impact(san, [part], found).answer != "no":
            assert all(works & ~part.through for group in san.luns if (works := group.usable & ~san.down)), seed


def test_answers_are_safe_and_stored_ids_do_not_change_again():
    for seed in range(60):
        check(seed)
