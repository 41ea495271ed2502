"""Find in the logs of nodes why the connections or LUNs of a cause fail."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.model.graph import members
from pathfleet.core.fabric.model.ids import Mode
from pathfleet.core.fabric.model.parts import is_bond
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.logs import reasons
from pathfleet.core.logs.kinds import PCI_FUNCTION
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.fabric import DOWN, GONE, UP, FabricReport, Initiator, Outage, Target, portal_of
from pathfleet.core.report.log import NodeLog
from pathfleet.core.report.log_events import QUIET_SECONDS, Event

#: An agent can notice a loss this much later than the kernel.
_NOTICE_SECONDS: Final = 30
#: A session in a loop drops at least this often while it has I/O.
_LOOP_SECONDS: Final = 60
#: An agent publishes further messages of an event within this time.
_PUBLISH_SECONDS: Final = 300


class Failure(Struct, frozen=True):
    """A failed connection or LUN of a node, with the event that is its `reason`, or that only `shows` it.

    `place`: the portal or WWID. `session`: the state of an iSCSI session, None for anything else.
    """

    node: str
    place: str
    reason: Event | None = None
    shows: Event | None = None
    session: str | None = None


class _Connection(Struct, frozen=True):
    """A connection as its node reports it. `loss`: its last outage, if an agent saw that begin."""

    port: Initiator
    target: Target
    session: str
    loss: Outage | None


def failed_connections(cause: Cause, san: SanState, now: float) -> Iterator[Failure]:
    """Yield each connection of a cause."""
    graph = san.graph
    for number in members(cause.through):
        node = graph.connections[number].node
        portal = portal_of(graph.connections[number].target)
        log = san.nodes.columns[node].published.log
        if log is None:
            yield Failure(node, portal)
            continue
        place = number - next(members(graph.of_node(node)))
        connection = _connection(san.nodes.reported_connections[node].report, place, has_agent=san.has_agents)
        link_loss = _link_loss(connection, log.events)
        is_unlinked = connection.port.link == DOWN
        flaps_by_link = cause.mode is Mode.UNSTEADY and connection.loss is not None and connection.loss.unlinked
        if is_unlinked or flaps_by_link:  # the cause says so already, and may know a part that many links share
            yield Failure(node, portal, shows=link_loss)
        elif link_loss and _is_link_at_fault(cause, connection, link_loss):
            yield Failure(node, portal, link_loss)
        else:
            reason = _reason(cause, connection, log.events, _present(log, san, now))
            yield _failure(node, connection, reason)


def _failure(node: str, connection: _Connection, reason: Event | None) -> Failure:
    portal = portal_of(connection.target.name)
    if reason is None or reason.kind == reasons.UNREACHABLE:
        return Failure(node, portal, shows=reason)
    if reason.target == portal:  # the message lacks the IQN
        reason = replace(reason, target=connection.target.name)
    is_iscsi = "@" in connection.target.name
    return Failure(node, portal, reason, session=connection.session if is_iscsi else None)


def _present(log: NodeLog, san: SanState, now: float) -> float | None:
    """Return the time at which a log is judged."""
    return now if san.has_agents else log.as_of


def _connection(report: FabricReport, place: int, *, has_agent: bool) -> _Connection:
    initiator, target, session = report.nexuses[place]
    outages = [outage for outage in report.outages if place in outage.over]
    last = max(outages, key=lambda outage: outage.start, default=None)
    loss = last if has_agent and last and not last.found else None
    return _Connection(report.initiators[initiator], report.targets[target], session, loss)


def _since_loss(events: Iterable[Event], connection: _Connection) -> list[Event]:
    return reasons.since(events, connection.loss.start - _NOTICE_SECONDS if connection.loss else None)


def _of_port(events: Iterable[Event], port: Initiator) -> list[Event]:
    """Return the events about the adapter or the interfaces of an initiator port."""
    devices = {port.host, *(interface.name for interface in port.physical or ())}
    current = (event for event in events if event.device and not event.is_former)
    return [event for event in current if event.device in devices or _is_of_function(event, port)]


def _is_of_function(event: Event, port: Initiator) -> bool:
    """Return whether an event names an initiator port by its PCI function, as lpfc does."""
    return event.initiator == port.name and bool(re.fullmatch(PCI_FUNCTION, event.device))


def _link_loss(connection: _Connection, events: Iterable[Event]) -> Event | None:
    """Return the last loss of the link below a connection, unless that was before the connection's own."""
    losses = [event for event in _of_port(events, connection.port) if event.kind == "link-down"]
    return max(_since_loss(losses, connection), key=lambda event: event.last or 0, default=None)


def _is_link_at_fault(cause: Cause, connection: _Connection, link_loss: Event) -> bool:
    if is_bond(connection.port):  # it outlasts the loss of one link
        return False
    if cause.mode is Mode.UNSTEADY:
        return link_loss.is_loop and connection.loss is not None
    return connection.port.link != UP and not link_loss.is_over


def _reason(cause: Cause, connection: _Connection, events: Sequence[Event], now: float | None) -> Event | None:
    """Return why a connection fails although it has link."""
    if cause.mode is Mode.DOWN and (rejection := _login_reason(connection, events)):
        return rejection
    if cause.flapping and connection.session != UP:  # its alert is due before that about the current failure
        rejection = _login_reason(connection, events)
        if rejection and rejection.kind != reasons.UNREACHABLE:
            return rejection
    own = reasons.at_portal(events, connection.target.name, connection.port.name)
    candidates = []
    if cause.mode is not Mode.DOWN:
        candidates += [event for event in own + _of_port(events, connection.port) if event.kind == "frames-damaged"]
    if connection.session != GONE:
        candidates += reasons.loops(own)
    return next(iter(reasons.since(candidates, _earliest_repeat(cause, connection.loss, now))), None)


def _earliest_repeat(cause: Cause, loss: Outage | None, now: float | None) -> float | None:
    """Return the time from which messages that repeat themselves can explain a cause."""
    if now is None:
        return None
    if loss and (cause.mode is Mode.UNSTEADY or loss.start >= now - _LOOP_SECONDS):
        return loss.start - _PUBLISH_SECONDS
    return now - (QUIET_SECONDS if cause.state == "unsteady" else _LOOP_SECONDS)


def _login_reason(connection: _Connection, events: Sequence[Event]) -> Event | None:
    target = connection.target
    current = _since_loss(events, connection)
    if connection.session != GONE:
        return reasons.portal_reason(current, target.name, connection.port.name)
    if "@" in target.name:  # after a boot, the only attempt can come long before the agent misses the session
        return reasons.portal_reason(events, target.name, connection.port.name)
    # a rejected NVMe controller is gone before its address can be read
    unplaced = (event for event in current if event.kind in reasons.BY_SUBSYSTEM and not event.target)
    of_subsystem = [event for event in unplaced if event.code == target.node]
    return reasons.login_reason([*of_subsystem, *reasons.at_portal(current, target.name, connection.port.name)])


def failed_luns(entry: CauseEntry, cause: Cause | None, san: SanState, now: float) -> Iterator[Failure]:
    """Yield each LUN on each node of a cause whose connections work. Without a `cause`, its ports are unknown."""
    portals = _portals_by_node(cause, san)
    for node in entry.nodes:
        log = san.nodes.columns[node].published.log
        if log is None:
            yield Failure(node, "")
            continue
        since = reasons.since if san.has_agents else reasons.since_or_offline
        events = since(log.events, _earliest_answer(entry, log, san, now))
        by_lun = _events_by_lun(events, portals[node] if cause else None)
        luns = [wwid for cells in entry.cells if node in cells.nodes for wwid in cells.luns]
        # an agent names only a few of the LUNs whose disks the kernel has set offline together
        offlined = (event for wwid in luns for event in by_lun[wwid] if reasons.has_set_offline(event))
        for_all = next((event for event in offlined if len(event.luns) > 1), None)
        for wwid in luns:
            unknown_answer = next((event for event in by_lun[wwid] if event.kind == "other-answer"), None)
            yield Failure(node, wwid, reasons.lun_reason(by_lun[wwid]) or for_all, unknown_answer)


def _events_by_lun(events: Iterable[Event], portals: Collection[str] | None) -> defaultdict[str, list[Event]]:
    """Return the events by WWID, without those at other target ports than `portals`. None stands for any port."""
    by_lun = defaultdict[str, list[Event]](list)
    for event in events:
        if portals is not None and event.target and portal_of(event.target) not in portals:
            continue
        for wwid in event.luns:
            by_lun[wwid].append(event)
    return by_lun


def _earliest_answer(entry: CauseEntry, log: NodeLog, san: SanState, now: float) -> float | None:
    """Return the time from which an answer of the array can explain a cause."""
    if san.has_agents and entry.since:
        return entry.since - _PUBLISH_SECONDS
    present = _present(log, san, now)
    return None if present is None else present - QUIET_SECONDS


def _portals_by_node(cause: Cause | None, san: SanState) -> Mapping[str, set[str]]:
    portals = defaultdict[str, set[str]](set)
    for number in members(cause.through if cause else 0):
        connection = san.graph.connections[number]
        portals[connection.node].add(portal_of(connection.target))
    return portals
