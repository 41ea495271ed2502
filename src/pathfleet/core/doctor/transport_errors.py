"""Make one match for each kind of transport error that keeps coming, with all ports that have it.

Its id is the kind. So it stays one problem while an error of an array or a switch reaches further nodes.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined, Match, MatchEvidence, Wording
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.fabric.model.ids import LUN_KINDS, CauseId, Mode
from pathfleet.core.fabric.model.naming import device_of
from pathfleet.core.logs import reasons
from pathfleet.core.logs.clock import period_text
from pathfleet.core.logs.kinds import MOST_EVENTS, RESET, as_evidence
from pathfleet.core.logs.repeats import Repeats, minutes_of, repeats
from pathfleet.core.matrix.causes import OF_UNKNOWN, CauseEntry
from pathfleet.core.report.fabric import FabricReport, portal_of
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.notes import labeled, port_name
from pathfleet.core.text.remedy import verbatim
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, first_few

#: Commands time out this long before a loss is noticed, and disks report their reset this long after the return.
_AROUND_OUTAGE_SECONDS: Final = 60
#: A shorter stall can end before its alert is due, so it is one of the errors that keep coming.
_LONG_STALL_SECONDS: Final = 120
_PORTS_NAMED: Final = 3


class _Words(NamedTuple):
    title: str
    noun: str
    action: str
    step: str


_WORDS: Final = {
    "link-down": _Words(
        "The link keeps going down at {ports}",
        "lost link",
        "check cable and SFP",
        "Check the cable, the SFP and the switch port.",
    ),
    "frames-damaged": _Words(
        "Frames keep getting lost or damaged at {ports}",
        "damaged transfer",
        "check error counters and cables",
        "Check the CRC error counters of all switch ports on the way to the array, then their SFPs and cables.",
    ),
    "nvme-digest-error": _Words(
        "NVMe data keeps arriving with a wrong checksum at {ports}",
        "digest error",
        "check error counters and offloads",
        "Check the error counters and offloads of the network cards, then for updates of the kernel and the array.",
    ),
    "command-timeout": _Words(
        "Commands keep timing out at {ports}",
        "timeout",
        "check the array and the switch",
        "Check the load and the log of the array, then errors and congestion at the switch.",
    ),
    "path-failed": _Words(
        "Paths keep failing at {ports}",
        "failed path",
        "check the way to the array",
        "Check the cables and the error counters of the switch, then the log of the array.",
    ),
    RESET: _Words(
        "LUNs keep reporting resets at {ports}",
        "reset",
        "find what resets the LUNs",
        "Look in the log of the array for a controller that restarts, or for the host that sends the resets. "
        "A host sends them when its own commands time out.",
    ),
}
_SHARED: Final = "Several ports have these errors, so begin with what they share."
_MAY_HAVE_ENDED: Final = "The log ends with these errors, so check that they still come."
_ENDS: Final = "The warning ends 15 minutes after the last error."


class _Port(NamedTuple):
    """A port of a node with its errors. The first kind explains the others best."""

    node: str
    address: str
    errors: Sequence[Repeats]

    @property
    def events(self) -> list[Event]:
        return [event for errors in self.errors for event in errors.events]


def matches(examined: Examined) -> Iterator[Match]:
    """Yield the errors that no other problem shows."""
    by_kind = defaultdict[str, list[_Port]](list)
    for node in in_order(examined.logs):
        for port in _ports(node, examined):
            by_kind[port.errors[0].kind].append(port)
    for kind, ports in by_kind.items():
        yield _match(kind, ports, examined)


def _ports(node: str, examined: Examined) -> list[_Port]:
    log, report = examined.logs[node], examined.columns[node].published.fabric
    causes = [cause for cause in examined.causes if node in cause.nodes and _accounts_for_errors(cause, examined)]
    events = [event for event in log.events if not any(_is_about(cause, event) for cause in causes)]
    if examined.is_audit:
        # a session that keeps dropping is a problem, and it fails and resets paths
        if reasons.recent(reasons.loops(log.events), log.as_of):
            events = [event for event in events if event.kind not in (RESET, "path-failed")]
        found = repeats(events, log.as_of)
    else:
        found = repeats(events, examined.now, partial(_minutes_in_outages, report))
    by_port = defaultdict[str, list[Repeats]](list)
    for errors in found:
        by_port[errors.port].append(errors)
    return [_Port(node, address, by_port[address]) for address in in_order(by_port)]


def _accounts_for_errors(cause: CauseEntry, examined: Examined) -> bool:
    """Return whether a cause is a fault that is reported or planned, and more than advice."""
    if CauseId.parse(cause.id).mode is Mode.STALLED and examined.now - (cause.since or 0) < _LONG_STALL_SECONDS:
        return False
    return cause.kind not in OF_UNKNOWN and (cause.severity != "info" or cause.maintenance is not None)


def _is_about(cause: CauseEntry, event: Event) -> bool:
    if cause.kind in LUN_KINDS:
        return bool(event.luns) and set(event.luns).issubset(cause.luns)
    return event.initiator in cause.ports or event.target in cause.ports


def _minutes_in_outages(report: FabricReport | None, event: Event) -> set[int]:
    """Return the minutes of an event in which its connection was down or long stalled. Those had their own problem."""
    if report is None or not (report.outages or report.stalls):
        return set()
    places = set()
    for place, (initiator, target, _) in enumerate(report.nexuses):
        is_to_target = not event.target or portal_of(event.target) == portal_of(report.targets[target].name)
        if is_to_target and event.initiator == report.initiators[initiator].name:
            places.add(place)
    excused = set[int]()
    minutes = minutes_of(event)
    long_stalls = (stall for stall in report.stalls if stall.end and stall.end - stall.start >= _LONG_STALL_SECONDS)
    for outage in (*report.outages, *long_stalls):
        if places.isdisjoint(outage.over) or outage.end is None:  # while it lasts, its cause has the events
            continue
        first, last = (outage.start - _AROUND_OUTAGE_SECONDS) // 60, (outage.end + _AROUND_OUTAGE_SECONDS) // 60
        excused.update(minute for minute in minutes if first <= minute <= last)
    return excused


def _match(kind: str, ports: Sequence[_Port], examined: Examined) -> Match:
    words = _WORDS[kind]
    nodes = tuple(dict.fromkeys(port.node for port in ports))
    names = first_few((_name(port, examined) for port in ports), _PORTS_NAMED)
    if target := _only_target(ports):
        names += f" to target port {port_name(portal_of(target), examined.notes.target_name(portal_of(target)))}"
    steps = [_SHARED, words.step] if ports[1:] else [words.step]
    if not examined.is_audit:
        steps.append(_ENDS)
    elif all(_period(port.events)[1] == examined.logs[port.node].as_of for port in ports):
        steps.insert(0, _MAY_HAVE_ENDED)
    evidence = [as_evidence(port.node, _summed_up(errors)) for port in ports for errors in port.errors]
    return Match(
        "cluster" if nodes[1:] else "node",
        "cluster" if nodes[1:] else nodes[0],
        "; ".join(_counted(port, examined) for port in ports[:MOST_EVENTS]),
        nodes,
        key=kind,
        evidence=MatchEvidence(events=tuple(evidence[:MOST_EVENTS])),
        wording=Wording(title=words.title.format(ports=names), action=words.action, steps=tuple(map(verbatim, steps))),
    )


def _name(port: _Port, examined: Examined) -> str:
    """Return what texts call a port, such as `pve3 host2`."""
    report = examined.columns[port.node].published.fabric
    initiators = (initiator for initiator in (report.initiators if report else ()) if initiator.name == port.address)
    given = examined.notes.names.get(f"host-port:{port.node}/{port.address}")
    return f"{port.node} {given or next(map(device_of, initiators), None) or port_name(port.address)}"


def _only_target(ports: Sequence[_Port]) -> str:
    """Return the target port that all messages name, if there is one."""
    first, *others = {event.target for port in ports for event in port.events}
    return "" if others or first == ports[0].address else first


def _counted(port: _Port, examined: Examined) -> str:
    """Return the evidence of a port, such as `pve3 host2 (WWPN): 40 timeouts for LUN db, 09:45:00 to 09:59:15`."""
    name, address = _name(port, examined), port_name(port.address)
    totals = (count(_summed_up(errors).count, _WORDS[errors.kind].noun) for errors in port.errors)
    text = f"{name if name.endswith(address) else labeled(address, name)}: {' and '.join(totals)}"
    if luns := sorted({examined.label(wwid) for event in port.events for wwid in event.luns}):
        text += f" for {listed(luns)}"
    return f"{text}, {period_text(*_period(port.events))}"


def _period(events: Sequence[Event]) -> tuple[int, int]:
    return min(event.first or 0 for event in events), max(event.last or 0 for event in events)


def _summed_up(errors: Repeats) -> Event:
    """Return the events of one kind and port as one. It has a device only if they all have the same."""
    newest = max(errors.events, key=lambda event: event.last or 0)
    first, last = _period(errors.events)
    whole = replace(newest, count=sum(event.count for event in errors.events), first=first, last=last)
    is_one_device = all((event.device, event.target) == (newest.device, newest.target) for event in errors.events)
    return whole if is_one_device and not newest.luns[1:] else replace(whole, device=port_name(errors.port), target="")
