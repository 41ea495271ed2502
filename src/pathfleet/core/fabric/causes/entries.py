"""Put the causes in the SAN into words, with their LUNs and users.

A *user* is what uses a LUN, such as a guest. The `effect` of an entry describes the harm to LUNs, and then to users.
Its `evidence` is a short form of that text, which ends before the first user is named.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from msgspec.structs import replace

from pathfleet.core.fabric.causes import effects, remedies, texts, titles
from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.causes.effects import Affected
from pathfleet.core.fabric.causes.slow import evidence
from pathfleet.core.fabric.causes.watch import Seen
from pathfleet.core.fabric.model import untried
from pathfleet.core.fabric.model.graph import Graph, Part, members
from pathfleet.core.fabric.model.ids import LOGIN
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.model.parts import AT_ARRAY, AT_NODE
from pathfleet.core.matrix.causes import CauseEntry, Possible, Slowness
from pathfleet.core.report import cause_users as users
from pathfleet.core.wire.wire import SEVERITIES, Severity

#: The kinds of parts that include the ports at both ends of their connections.
_AT_BOTH_ENDS: Final = ("fabric", "connection", "access")


class _Harm(NamedTuple):
    """A cause with the LUNs that it affects."""

    cause: Cause
    affected: Affected


def entries(seen: Seen, graph: Graph, names: Names, now: float) -> tuple[CauseEntry, ...]:
    """Return the causes as the API shows them, the worst first."""
    unsettled = seen.unsettled(now)
    failing_alone = effects.all_luns(cause.luns for cause in seen.causes if cause.kind == "lun" and not cause.hangs)
    harms = [
        _Harm(cause, _with_use(effects.affected(cause, graph, failing_alone, seen.served), names))
        for cause in seen.causes
    ]
    harms.sort(key=lambda harm: _urgency(*harm))
    worded = []
    for cause, affected in harms:
        entry = _entry(cause, affected, seen, graph, names, settled=cause.id not in unsettled)
        entry = _with_users(entry, affected, graph, names)
        if cause.kind == LOGIN:
            entry = _with_login_reason(entry, cause, graph)
        elif cause.slowness:
            entry = _with_slowness(entry, cause.slowness, now)
        worded.append(entry)
    return tuple(worded)


def _with_use(affected: Affected, names: Names) -> Affected:
    """Return the effects of a cause, marked as `is_unused` if its outage is known to harm nothing."""
    without_io = [*affected.lost_by_node.items(), *affected.luns_by_paths_left.get("stalled", {}).items()]
    if not without_io or affected.cut_off or affected.stalls_unknown:
        return affected
    return replace(affected, is_unused=not names.is_error(without_io))


def _severity(cause: Cause, affected: Affected) -> Severity:
    """Return `error` for an outage that does harm, `warning` if any node is affected, and else `info`."""
    if affected.is_unused:
        return "warning"
    if affected.lost or affected.cut_off or affected.is_stalled:
        return "error"
    if cause.flapping and cause.flapping.is_occasional and not affected.disks:
        return "info"
    return "warning" if affected.nodes else "info"


def _urgency(cause: Cause, affected: Affected) -> tuple[int, bool, bool, int]:
    """Return a sort key, the worst first: by severity, then by the paths that are left, then by the most LUNs."""
    severity = SEVERITIES.index(_severity(cause, affected))
    paths_left = affected.luns_by_paths_left
    only_unfit_or_standby = "unfit" in paths_left or "standby" in paths_left
    on_last_path = "last" in paths_left
    # `not` puts these cases first
    return severity, not only_unfit_or_standby, not on_last_path, -len(affected.luns)


def _entry(cause: Cause, affected: Affected, seen: Seen, graph: Graph, names: Names, *, settled: bool) -> CauseEntry:
    """Return the entry of a cause with its effect on LUNs, but without their users."""
    since = seen.since.get(cause.id)
    effect = texts.effect(cause, affected, names)
    steps = list(remedies.rescan_empty_paths(cause, graph)) if affected.lost else []
    steps += remedies.finish_move(cause, graph)
    steps.append(remedies.remedy(cause, seen.causes, graph, names))
    if cause.part and not remedies.session_action(cause, graph):
        steps += remedies.locate_cable(cause.part, graph, names)
    steps += remedies.port_address(cause.part, graph, names)
    own_name = names.own.get(cause.part.id) if cause.part and not cause.luns else None
    return CauseEntry(
        id=cause.id,
        kind=cause.kind,
        state=cause.state,
        settled=settled,
        severity=_severity(cause, affected),
        title=titles.title(cause, graph, names),
        effect=effect,
        remedy=" ".join(steps),
        since=None if since is None else int(since),
        ports=ports(cause.part, graph),
        nodes=affected.nodes,
        luns=affected.luns,
        also_possible=tuple(Possible(part.id, part.kind, ports(part, graph)) for part in cause.also_possible),
        cells=affected.cells,
        disks=affected.disks,
        losses=cause.flapping.losses if cause.flapping else (),
        name=own_name,
        evidence=effect,
        lost=texts.no_path_clause(affected, names),
        action=remedies.special_action(cause, graph),
        down=titles.down_part(cause, graph, names),
        doubts=texts.doubts(affected, names),
    )


def _with_users(entry: CauseEntry, affected: Affected, graph: Graph, names: Names) -> CauseEntry:
    """Return an entry with the running users of its LUNs, and with the stopped guests that cannot start."""
    fates = effects.lun_fates(affected, graph, is_unsteady=entry.state == "unsteady")
    running = users.affected_users(fates, names.users)
    incomplete_nodes = users.incomplete(affected.nodes, names.users)
    find_blocked_guests = names.blocking  # None unless the configurations of guests were read
    stopped = find_blocked_guests(affected.lost_by_node.items()) if find_blocked_guests else users.Blocked()

    about_running = [*users.sentences(running), *users.caveats(incomplete_nodes, names.users)]
    about_stopped = stopped.sentences("cannot")  # such as "Stopped VM 104 (erp) on pve3 cannot start."
    effect = " ".join((entry.effect, *about_running, *about_stopped))
    if running:
        before_first_user = entry.effect
    elif stopped.guests:  # `about_running` has only caveats
        before_first_user = " ".join((entry.effect, *about_running))
    else:  # the text names no user
        before_first_user = effect
    return replace(
        entry,
        effect=effect,
        evidence=before_first_user,
        users=running[: users.LISTED],
        users_unknown=incomplete_nodes,
        stopped=stopped.guests[: users.LISTED],
        stopped_unknown=stopped.doubts,
    )


def _with_login_reason(entry: CauseEntry, cause: Cause, graph: Graph) -> CauseEntry:
    """Return an entry whose effect ends with the reason why the boot of its node left out logins."""
    node = graph.first_of(cause.through).node
    left_out = graph.left_out[node]
    # once the settings have changed, the reason may no longer apply
    label = "Reason at boot" if left_out.changed else "Reason"
    effect = f"{entry.effect} {label}: {untried.reasons(left_out.faults, left_out.more)}."
    if entry.users or entry.stopped:  # the evidence ends before the first user
        return replace(entry, effect=effect)
    return replace(entry, effect=effect, evidence=effect)


def _with_slowness(entry: CauseEntry, slowness: Slowness, now: float) -> CauseEntry:
    """Return an entry whose effect begins with the measurements of its slow part."""
    measured = evidence(slowness, now)
    return replace(
        entry, effect=f"{measured} {entry.effect}", evidence=f"{measured} {entry.evidence}", slowness=slowness
    )


def ports(part: Part | None, graph: Graph) -> tuple[str, ...]:
    """Return the initiator and target ports that belong to a part, sorted."""
    if part is None:
        return ()
    if part.kind == "switch":
        return tuple(sorted(_ports_at_switch(part, graph)))
    connections = [graph.connections[number] for number in members(part.through)]
    port_ids = set[str]()
    if part.kind in (*AT_NODE, *_AT_BOTH_ENDS):
        port_ids.update(connection.initiator for connection in connections)
    if part.kind in (*AT_ARRAY, *_AT_BOTH_ENDS):
        port_ids.update(connection.target for connection in connections)
    return tuple(sorted(port_ids))


def _ports_at_switch(switch: Part, graph: Graph) -> set[str]:
    """Return the ports that are plugged into a switch. The name of a switch is its domain id."""
    port_ids = set[str]()
    for number in members(switch.through):
        connection = graph.connections[number]
        domain_by_port = {
            connection.initiator: graph.initiators[connection.node, connection.initiator].switch,
            connection.target: graph.targets[connection.target].switch,
        }
        for port, domain in domain_by_port.items():
            if str(domain) == switch.name:
                port_ids.add(port)
    return port_ids
