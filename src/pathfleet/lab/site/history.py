"""Record simulated incidents as an agent would have, with their notifications."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from pathlib import Path
from sqlite3 import Connection
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.core.maps.health import health_of
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.report.users import GUEST
from pathfleet.features.failover import meter
from pathfleet.features.failover.core.document import PathChange, PathChanges, Pause
from pathfleet.features.history.agent import faults, tables
from pathfleet.features.history.agent.recorder import history_file
from pathfleet.features.history.core.changes import SIMULATED, grouped
from pathfleet.features.history.core.document import Change
from pathfleet.features.history.core.episodes import CauseState, Episode
from pathfleet.features.history.core.hits import Hit
from pathfleet.lab.fabric.san import San
from pathfleet.lab.site.story import PAST_SECONDS, Incident
from pathfleet.lab.storage.lvm import Groups, Tools
from pathfleet.system.process.state_file import StateFile

#: By severity, the route of a notification and its delay in seconds.
_ROUTES: Final = {"warning": ("storage-team", 120), "error": ("on-call", 12)}
_RESOLVED_SECONDS: Final = 60


def write_history(state_directory: Path, san: San, incidents: Sequence[Incident], now: int) -> None:
    """Write the history of the past day for an agent that has not run yet. Raises StoreError."""

    def fill(db: Connection) -> None:
        ids, start = tables.Ids(db), now - PAST_SECONDS
        tables.add_start(ids, start, Change("gap", "the simulated past starts", tag=SIMULATED))
        for incident in incidents:
            faults.add(db, [_episode(san, incident)], [(start, now)])
            for group in grouped(_lun_changes(san, incident)):
                tables.add(ids, group.time, group.change, group.nodes, group.luns)

    with closing(history_file(state_directory, patience_seconds=1)) as file:
        file.write(fill, kept=False)


def write_failovers(state_directory: Path, host: str, incidents: Iterable[Incident]) -> None:
    """Write the pauses that a host has measured when it lost paths. Raises SettingsError."""
    changes = []
    for incident in incidents:
        own = (nexus for nexus in incident.nexuses if nexus.host == host)
        if pairs := frozenset((nexus.initiator.address, portal_of(nexus.target.address)) for nexus in own):
            pause = Pause(incident.pause_seconds, incident.pause_seconds + 1)
            changes += [PathChange(start, pairs, frozenset(), pause) for start, _ in incident.losses]
    StateFile(state_directory, f"{meter.NAME}.json", PathChanges).replace(PathChanges(tuple(changes)))


def notifications(incidents: Iterable[Incident]) -> Iterator[Delivery]:
    """Yield the messages about the start and the end of each incident. Their routes do not exist."""
    for incident in incidents:
        route, delay = _ROUTES[incident.severity]
        subject, ids = _marked(incident.title), (incident.cause,)
        due, resolved = incident.start + delay, incident.end + _RESOLVED_SECONDS
        first = Delivery(due, due, route, subject, "begin", incident.severity, "sent", ids, ids, incident.nodes)
        yield first
        yield replace(first, time=resolved, due=resolved, subject=f"Resolved: {subject}", event="end")


def _marked(text: str) -> str:
    """Return a text with the mark, which comes first because narrow columns cut the end."""
    return f"(simulated) {text}"


def _episode(san: San, incident: Incident) -> Episode:
    groups = Groups()
    groups.add_storages(san.topology)
    luns = {node: frozenset(san.nodes[node].kernel.maps) for node in incident.nodes}
    guests = {}
    for node, wwids in luns.items():
        for user in Tools(groups, san.nodes[node].kernel).users(dict.fromkeys(wwids, "")).users:
            if user.kind == GUEST:
                guests[user.name, node] = user.luns
    hit = Hit.of(incident.start, incident.end, luns, guests)
    title = _marked(incident.title)
    state = CauseState(incident.start, incident.state, title, SIMULATED, incident.nodes, hit.luns, incident.ports)
    return Episode(
        id=incident.cause,
        is_cause=True,
        title=title,
        severity=incident.severity,
        alert=incident.cause,
        start=incident.start,
        end=incident.end,
        nodes=hit.nodes,
        luns=frozenset(hit.luns),
        hits={incident.harm: hit},
        states=(state,),
    )


def _lun_changes(san: San, incident: Incident) -> Iterator[tuple[int, str, str, Change]]:
    for node in incident.nodes:
        total = len(san.fabric.nexuses[node])
        left = total - sum(nexus.host == node for nexus in incident.nexuses)
        state = health_of(left, total).value
        loss = Change("lun", _marked(f"{left} of {total} paths"), "optimal", state, tag=SIMULATED)
        repair = Change("lun", _marked(f"{total} of {total} paths"), state, "optimal", tag=SIMULATED)
        for start, end in incident.losses:
            for wwid in san.nodes[node].kernel.maps:
                yield start, wwid, node, loss
                yield end, wwid, node, repair
