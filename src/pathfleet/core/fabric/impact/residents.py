"""What runs on nodes in maintenance. A node that does not report may still run what it reported last."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.impact.answer import Doubt, Impact, harmful_losses, luns_of, nodes_of
from pathfleet.core.fabric.impact.impact import answers, impact
from pathfleet.core.fabric.impact.removal import hardware_in_maintenance
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, LunGroup, Part, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.naming import disk_use
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.report.cause_users import UsedDisk
from pathfleet.core.report.fabric import BareDisk
from pathfleet.core.report.users import GROUP, GUEST, User
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed


def last_users(host: Host) -> tuple[User, ...] | None:
    """Return the guests, mounts and pools in the last report of a node. None: it lists none, but may have some."""
    report = host.users
    if report is None:
        return None
    users = tuple(user for user in report.users if user.kind != GROUP)  # a volume group alone does no I/O
    is_truncated = report.cut > 0
    is_incomplete = report.unseen or is_truncated
    if is_incomplete and not users:
        return None
    return users


def last_guests(host: Host) -> list[str]:
    """Return the names of the guests in the last report of a node."""
    return [user.name for user in last_users(host) or () if user.kind == GUEST]


def guests_on(host: Host) -> str | None:
    """Return in words which guests run or may run on a node, None if it reports that none does."""
    guests = last_guests(host)
    if host.is_silent:
        last_report = f"; its last report has {listed(guests)}" if guests else ""
        return f"{host.silence}, so guests may run there{last_report}"
    if guests:
        verb = "run" if len(guests) > 1 else "runs"
        return f"{listed(guests)} still {verb} on {host.node}"
    may_have_unlisted_guests = host.users is None or host.users.unseen or last_users(host) is None
    if may_have_unlisted_guests:
        return f"{host.node} cannot tell which guests run there"
    return None


def runs_guests(host: Host) -> bool:
    """Return whether a node reports guests now."""
    return not host.is_silent and bool(last_guests(host))


def is_vacated(host: Host, hosts: Iterable[Host]) -> bool:
    """Return whether the last guests of a silent node are known, and all run on other nodes now."""
    elsewhere = {guest for other in hosts if not other.is_silent for guest in last_guests(other)}
    return host.is_silent and last_users(host) is not None and elsewhere.issuperset(last_guests(host))


def luns_used_by(users: Iterable[User]) -> set[str]:
    """Return the WWIDs of all LUNs of these users."""
    return {wwid for user in users for wwid in user.luns}


def narrowed_to(wwids: set[str], groups: Iterable[LunGroup]) -> Iterator[LunGroup]:
    """Yield the groups that have some of these LUNs, without their other LUNs."""
    for group in groups:
        if luns := wwids.intersection(group.luns):
            yield replace(group, luns=tuple(sorted(luns)))


def last_disks(node: str, disks: Iterable[BareDisk], graph: Graph) -> Iterator[tuple[UsedDisk, ConnectionSet]]:
    """Yield the disks that a node used without a map, each with its connection. A boot mounts them again."""
    connections = graph.of_node(node)
    first_connection = connections & -connections  # the lowest bit
    for disk in disks:
        number_within_node = disk.over
        yield UsedDisk(node, disk.device, disk.users, disk.wwid), first_connection << number_within_node


class SilentNodeLuns:
    """The LUNs that may be in use on silent nodes in maintenance, with their paths as last reported."""

    def __init__(self, graph: Graph, hosts: Iterable[Host], causes: Iterable[Cause]) -> None:
        self._hosts = {host.node: host for host in hosts}
        # a part that other nodes report as down has failed for the silent ones as well
        failed = _through_failed_parts(causes)
        groups: list[LunGroup] = []
        disks: list[tuple[UsedDisk, ConnectionSet]] = []
        for host in self._hosts.values():
            groups += (path_states.after_failure(group, failed) for group in _groups_in_use(host, graph))
            disks += last_disks(host.node, host.bare, graph)

        #: The SAN with only these LUNs and disks, as if their reports were current. None if there are none.
        self._graph: Graph | None = None
        if groups or disks:
            connections = union(map(graph.of_node, self._hosts))
            self._graph = replace(graph, luns=tuple(groups), disks=tuple(disks), current=connections, gaps=())

    def endangering(self, parts: Iterable[Part]) -> set[str]:
        """Return the ids of the parts that these LUNs may need."""
        if self._graph is None:
            return set()
        by_part = answers(self._graph, parts, causes=(), unknown=())
        return {part_id for part_id, answer in by_part.items() if answer in ("no", "cannot-tell")}

    def doubted(self, found: Impact, parts: Sequence[Part]) -> Impact:
        """Return the answer `found` for these parts, with what their removal means for the silent nodes.

        A risk to their LUNs adds doubts, and turns a safe answer into `cannot-tell`. A lost spare only adds a limit.
        """
        if self._graph is None:
            return found
        on_silent_nodes = impact(self._graph, parts)
        if on_silent_nodes.is_safe:
            return replace(found, limits=(*self._limits(on_silent_nodes), *found.limits))
        doubts = tuple(self._doubts(on_silent_nodes))
        with_doubts = replace(found, doubts=(*found.doubts, *doubts))
        if not found.is_safe:
            return with_doubts
        reason = "; ".join(f"on {listed(doubt.nodes)}, {doubt.reason}" for doubt in doubts)
        return replace(with_doubts, answer="cannot-tell", reason=reason)

    def _limits(self, safe: Impact) -> Iterator[str]:
        """Yield a sentence for each silent node that loses spare paths and had guests."""
        for node in in_order(nodes_of(safe.single + safe.reduced)):
            host = self._hosts[node]
            if guests := last_guests(host):
                silence = _silence_clause(host)
                yield f"{listed(guests)} may still run on {node}, {silence}. Its paths count as last reported."

    def _doubts(self, unsafe: Impact) -> Iterator[Doubt]:
        """Yield a doubt for each silent node whose LUNs are at risk, and for each disk without a map that is."""
        losses = harmful_losses(unsafe)
        for node in in_order(nodes_of(losses) | nodes_of(unsafe.doubts)):
            host = self._hosts[node]
            luns = luns_of(loss for loss in losses if node in loss.nodes)
            users = _users_at_risk(host, luns)
            yield Doubt((node,), f"{_silence_clause(host)}, {users} may still run and lose the last path")
        for disk in unsafe.disks:
            yield Doubt((disk.node,), f"{_silence_clause(self._hosts[disk.node])}, {disk_use(disk)}")

    def cut_off(self) -> frozenset[str]:
        """Return the silent nodes on which the parts in maintenance leave a LUN in use without a working path."""
        graph = self._graph
        if graph is None:
            return frozenset()
        in_maintenance = union(part.through for part in hardware_in_maintenance(graph))
        nodes = set()
        for group in graph.luns:
            remaining = path_states.working(group, graph) & ~in_maintenance
            if group.paths & in_maintenance and not remaining:
                nodes.add(group.node)
        return frozenset(nodes)


def _through_failed_parts(causes: Iterable[Cause]) -> ConnectionSet:
    """Return the connections of the parts that are down for all LUNs."""
    connections = 0
    for cause in causes:
        if cause.part and cause.state == "down" and not cause.luns:
            connections |= cause.part.through
    return connections


def _groups_in_use(host: Host, graph: Graph) -> Iterable[LunGroup]:
    """Return the LUNs that a node last used, with their last paths. If its users are unknown, all its LUNs count."""
    users = last_users(host)
    used = luns_used_by(users or ())
    groups = [group for group in (*graph.luns, *graph.last_luns) if group.node == host.node]
    if not groups:  # their paths were never reported, so assume the best: one over every connection
        paths = graph.of_node(host.node)
        groups = [LunGroup(host.node, tuple(sorted(used)), paths, usable=paths, marginal=0, returning=0)]
    return groups if users is None else narrowed_to(used, groups)


def _users_at_risk(host: Host, luns: frozenset[str]) -> str:
    """Return in words the last users of these LUNs on a node. If the LUNs are unknown, all its users count."""
    users = last_users(host) or ()
    names = [user.name for user in users if not luns or user.luns & luns]
    return listed(names) or "guests"


def _silence_clause(host: Host) -> str:
    """Return why a node is silent, as a clause that follows its name."""
    return "whose multipathd does not work" if host.broken_daemon else "which does not report"
