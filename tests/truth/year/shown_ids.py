"""Failures of I/O overlap, and an admin notes their ids and withdraws acknowledgments. Each id keeps its meaning."""

import asyncio
import time
from typing import NamedTuple

from tests.truth.year.truth import clipped

#: The maps queue I/O for a minute.
_FAILING_SECONDS = 110
_EDGE_SECONDS = 10
_GUESTS = {"pve1": "VM 101 (web)", "pve2": "VM 102 (mail)", "pve3": "VM 103 (wiki)"}


class Shown(NamedTuple):
    """An id, and a time within the outage of a guest that it stood for."""

    id: str
    guest: str
    time: float


async def _fails(story, *hosts):
    """Let I/O fail on hosts, each a little after the other. Note the ids of the newest problem, and return one."""
    times = {}

    async def cut_off(place, host):
        await asyncio.sleep(20 * place)
        times[host] = time.time() + _FAILING_SECONDS - _EDGE_SECONDS
        await story.interrupt(f"{host}-hba0", f"{host}-hba1", seconds=_FAILING_SECONDS)

    await asyncio.gather(*(cut_off(*pair) for pair in enumerate(hosts)))
    problems = await story.site.admin.problems("io-failed")
    (problem,) = (problem for problem in problems if not problem["mute"] and problem["nodes"] == list(hosts))
    for name in (problem["short-id"], *problem["incidents"]):
        story.witness.truth.notes["shown"].append(Shown(name, _GUESTS[hosts[0]], times[hosts[0]]))
    return problem["short-id"]


async def _accepts(story, name, option):
    await story.site.admin.types(f"accept {name} {option} --yes")
    await asyncio.sleep(20)


async def _ends(story):
    await _accepts(story, "io-failed:cluster", "--acknowledge")
    await story.settle()


async def _failures_overlap(story):
    await _fails(story, "pve2", "pve3")
    await _ends(story)


async def _problems_overlap(story):
    """A second node fails while the first is still an error. A third loss in a week would make a node flap."""
    await _fails(story, "pve2")
    await asyncio.sleep(story.random.uniform(60, 120))
    await _fails(story, "pve1")
    await _ends(story)


async def _acknowledgment_is_withdrawn(story):
    name = await _fails(story, "pve3")
    story.witness.truth.notes["withdrawn"].append(story.witness.truth.notes["shown"][-1].time)
    await _accepts(story, name, "--acknowledge")
    await _accepts(story, name, "--undo")
    await story.settle()
    (incident,) = (await story.site.admin.reads("history --outages --since 10min"))["incidents"]
    story.witness.truth.notes["after-withdrawal"].append(incident)
    shown = story.witness.truth.notes["shown"]
    shown.append(shown[-1]._replace(id=incident["incident-id"]))
    await _ends(story)


async def look_up(site, truth, report):
    """Note where the ids lead in the end: the shown ones on each node, and each of a report on one node."""

    async def incidents_of(name, node):
        return (await site.admin.reads(f"status {name}", on=node))["incidents"]

    for node in truth.hosts:
        truth.notes["found"] += [(node, shown, await incidents_of(shown.id, node)) for shown in truth.notes["shown"]]
    for place, incident in enumerate(report["past"]["incidents"]):
        node = truth.hosts[place % len(truth.hosts)]
        truth.notes["reported"].append((node, incident, await incidents_of(incident["incident-id"], node)))


def _ids(truth, report, _since, _until):
    ids = [incident["incident-id"] for incident in report["past"]["incidents"]]
    if len(set(ids)) < len(ids):
        yield "two incidents have one id"
    for node, shown, incidents in truth.notes["found"]:
        outages = [
            outage for found in incidents for outage in found["guest-outages"] if outage["guest"] == shown.guest
        ]
        true = [span for span in truth.times("without-io", shown.guest) if clipped([span], shown.time, shown.time + 1)]
        stated = [(outage["start"], outage["end"]) for outage in outages]
        if node == report["node"] and not (len(incidents) == 1 and _are_alike(stated, true)):
            yield f"the id {shown.id} leads to the outages {stated}, but stood for {true}"
    for node, incident, incidents in truth.notes["reported"]:
        stated = [(found["start"], found["end"]) for found in incidents]
        if node == report["node"] and not _are_alike(stated, [(incident["start"], incident["end"])]):
            yield f"the id {incident['incident-id']} of {incident['title']!r} leads to {stated}"


def _are_alike(stated, true):
    edges = zip(sum(stated, ()), sum(true, ()), strict=False)
    return len(stated) == len(true) == 1 and all(
        abs((one or 0) - (other or 0)) <= _EDGE_SECONDS for one, other in edges
    )


def _withdrawals(truth, report, since, until):
    stated = [
        (incident["start"], incident["end"])
        for incident in report["past"]["incidents"]
        if any(action["action"] == "withdrawn" for action in incident["actions"])
    ]
    true = [moment for moment in truth.notes["withdrawn"] if since <= moment < until]
    if len(stated) != len(true) or not all(clipped(stated, moment, moment + 1) for moment in true):
        yield f"the incidents {stated} have a withdrawal, but those at {true} had one"
    for incident in truth.notes["after-withdrawal"]:
        if incident["end"] is None:
            yield f"a withdrawal has prolonged {incident}"


EVENTS = [_failures_overlap, _problems_overlap, _acknowledgment_is_withdrawn]
CHECKS = [_ids, _withdrawals]
