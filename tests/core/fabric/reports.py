"""Reports of nodes, written out port by port."""

from pathfleet.core.fabric.answers.lookup import find
from pathfleet.core.fabric.causes import entries, watch
from pathfleet.core.fabric.causes.causes import causes_with
from pathfleet.core.fabric.causes.flapping import flapping
from pathfleet.core.fabric.causes.lun_failures import failing_alone, lun_failures
from pathfleet.core.fabric.impact.impact import impact
from pathfleet.core.fabric.model import building, graph
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.model.redundancy import WeaknessFinder
from pathfleet.core.report.fabric import FabricReport, Initiator, Target

NOW = 1_751_546_766


def node(name, pairs, luns=None, *, down=(), **fields):
    """Return a node with these (initiator, target) pairs. `luns` has patterns by WWID, `down` places of pairs."""
    if luns is None:
        luns = {"lun": "".join("d" if place in down else "u" for place in range(len(pairs)))}
    near, far = (tuple(dict.fromkeys(pair[end] for pair in pairs)) for end in (0, 1))
    nexuses = tuple((near.index(a), far.index(b), "down" if n in down else "up") for n, (a, b) in enumerate(pairs))
    runs = tuple((place, 1) for place in range(len(luns)))
    report = FabricReport(
        NOW, near, far, nexuses, profiles=tuple(luns.values()), luns=runs, **{"watched": 0, **fields}
    )
    return graph.ReportedSan(name, report, tuple(luns))


def fc(link_a="up", array="array", groups=(1, 2)):
    """Return the pairs a>a1, a>a2, b>b1, b>b2 of two fabrics, both with domain 1, and two controllers."""
    return [
        (Initiator(side, "fc", link, f"wwn-{side}", 1), Target(f"{array}-{side}{number}", array, group, 1))
        for side, link in (("a", link_a), ("b", "up"))
        for number, group in enumerate(groups, 1)
    ]


def iscsi(iqn="iqn.x", physical=(None, None), link="up"):
    """Return one pair in each of two networks."""
    return [
        (
            Initiator(f"10.{net}.0.9", "iscsi", link, f"10.{net}.0.0/24", physical=below),
            Target(f"{iqn}@10.{net}.0.1:3260", iqn, net),
        )
        for net, below in enumerate(physical, 1)
    ]


def nvme(transport="nvme-tcp"):
    """Return one pair of NVMe/TCP in each of two networks. A NIC with both can have the `transport` iscsi."""
    return [
        (Initiator(f"10.{net}.0.9", transport, "up", f"10.{net}.0.0/24"), Target(f"10.{net}.0.1:4420", "nqn.x"))
        for net in (1, 2)
    ]


def asked(nodes, *names, **options):
    san = building.build(nodes, **options)
    return impact(san, [part for name in names for part in find(san, name)], causes(san, NOW))


def told(*moments, now=NOW, **options):
    """Return the causes by id after these lists of nodes, a minute apart, the last one at `now`."""
    seen = watch.Seen()
    for before, nodes in enumerate(moments, 1 - len(moments)):
        san = building.build(nodes, **options)
        seen = watch.follow(seen, san, now + 60 * before)
    return {each.id: each for each in entries.entries(seen, san, Names({}.get, {}), now)}


def causes(graph, now=0.0, served=None):
    """Return the causes of all failures in a graph.

    `served`: by WWID, connections over which a LUN worked until they went down. They still count as working for that
    LUN, so it is not called unmapped everywhere.
    """
    failed_luns = lun_failures(graph, failing_alone(graph), served or {})
    return causes_with(graph, failed_luns, flapping(graph, now))


def weaknesses(graph, names):
    """Return where nodes have less redundancy than others. Nodes that do not report now count as last reported."""
    return WeaknessFinder().find(graph, names)
