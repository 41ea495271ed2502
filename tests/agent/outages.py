"""Histories with outages at any time."""

import sqlite3
from contextlib import closing

from msgspec.structs import replace

from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.features.history.agent import faults, tables
from pathfleet.features.history.agent.recorder import history_file
from pathfleet.features.history.core.document import HARMS, Change
from pathfleet.features.history.core.episodes import CauseState, Episode
from pathfleet.features.history.core.hits import Hit
from pathfleet.features.history.core.no_alert import Alerting

HOUR, DAY = 3600, 86400
NODES = ("pve1", "pve2", "pve3", "pve4")
LUNS = tuple(f"3600a0980{number:024x}" for number in range(11))
GUESTS = (
    ("VM 101 (web)", "pve1"),
    ("VM 102 (mail)", "pve2"),
    *((name, "pve3") for name in ("VM 103 (wiki)", "VM 107 (erp)", "VM 111 (git)", "VM 115 (ci)")),
)


def opened(directory):
    return closing(history_file(directory, patience_seconds=5))


def episode(name, title, start, end, *, harm="fewer", nodes=NODES, luns=LUNS, guests=GUESTS):
    own = frozenset(luns)
    hit = Hit.of(start, end, dict.fromkeys(nodes, own), {pair: own for pair in guests if pair[1] in nodes})
    return Episode(name, False, title, HARMS[harm][0], name, start, end, hit.nodes, hits={harm: hit})


def record(db, name, title, start, end, *, harm="fewer", nodes=NODES, luns=LUNS, guests=GUESTS):
    """Record a cause. Without `harm`, it has no recorded impact."""
    faults.add_cause(db, name, CauseState(start, "down", title, nodes=nodes, luns=luns), start)
    if end is not None:
        faults.end_cause(db, name, end)
    if harm:
        found = episode(name, title, start, end, harm=harm, nodes=nodes, luns=luns, guests=guests)
        faults.add_impact(db, replace(found, is_cause=True, alerting=Alerting(120, "all")))


def delivery(time, name, subject="", *, event="begin", route="pager", outcome="sent"):
    return Delivery(time, time, route, subject, event, "error", outcome, (name,))


def night(db, midnight, now):
    """Record a week in whose last night a node lost all paths at 23:48. Return the deliveries."""
    tables.add(tables.Ids(db), now - 9 * DAY, Change("gap", "recording starts"), (), ())
    record(db, "switch:B/1", "Switch san-b is down", now - 8 * DAY, now - 6 * DAY - 9 * HOUR, harm=None)
    tables.alive(db, now - 3 * DAY - 5 * HOUR, stopped=True)
    tables.begin(db, now - 3 * DAY)
    for start in (midnight - hours * HOUR for hours in (110, 90, 40, 9)):
        record(db, "controller:1", "Controller 1 of array flash1 is down", start, start + 30)
    switch, port = midnight - 110 * 60, midnight - 12 * 60
    record(db, "switch:A/1", "Switch san-a is down", switch, midnight + 2 * HOUR)
    record(db, "host-port:1", "Port hba1 of pve3 is down", port, port + 540, harm="no-path", nodes=("pve3",))
    title = "I/O to 2 LUNs in use failed on pve3"
    failed = episode(
        "io-failed:cluster",
        title,
        port + 60,
        port + 540,
        harm="io-failed",
        nodes=["pve3"],
        luns=LUNS[:2],
        guests=GUESTS[:3],
    )
    faults.add(db, [replace(failed, over=failed.end, first_over=failed.end)], [(now - 6 * DAY, now)])
    tables.alive(db, now)
    return [
        delivery(switch + 120, "switch:A/1", "Warning: Switch san-a is down", route="mail"),
        delivery(port + 19, "host-port:1", "Error: pve3 has no path to 11 LUNs"),
        delivery(port + 19, "host-port:1", "Error: pve3 has no path to 11 LUNs", route="mail", outcome="given-up"),
        delivery(port + 570, failed.id, f"Error: {title}"),
        delivery(port + 600, "host-port:1", "Resolved: Port hba1 of pve3 is down", event="end"),
    ]


def empty():
    db = sqlite3.connect(":memory:")
    db.executescript(";".join(tables.SCHEMA))
    return closing(db)
