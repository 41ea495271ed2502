"""The state of Proxmox VE's HA manager, and the nodes to which it may move a guest (pve-ha-manager 5.2)."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.wire import sections

_QUEUE: Final = "ha/crm_commands"
STATUS: Final = "ha/manager_status"
_RESOURCES: Final = "ha/resources.cfg"
_GROUPS: Final = "ha/groups.cfg"
_RULES: Final = "ha/rules.cfg"
#: In the order of reading, because a request moves from the queue to the status.
FILES: Final = (_QUEUE, STATUS, _RESOURCES, _GROUPS, _RULES)

#: The master writes its status every 10 s.
_STALE_SECONDS: Final = 60
_REQUEST: Final = re.compile(r"^(enable|disable)-node-maintenance[ \t]+(\S+)$", re.MULTILINE)
_NODE: Final = r"[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(:[0-9]+)?"
_NODES: Final = f"{_NODE}(,{_NODE})*"
_SERVICES: Final = r"(vm|ct):[0-9]+(,(vm|ct):[0-9]+)*"
#: The sections that limit nodes, with the values that Proxmox VE writes. Any other property may change their meaning.
_LIMITING: Final = {
    "group": {"nodes": _NODES, "restricted": "[01]", "nofailback": "[01]", "comment": ".*"},
    "node-affinity": {"nodes": _NODES, "strict": "[01]", "resources": _SERVICES, "comment": ".*"},
}


class _Request(Struct, frozen=True):
    maintenance: int = 0


class _Service(Struct, frozen=True):
    state: str
    node: str | None = None
    target: str | None = None
    maintenance_node: str | None = None


class _Status(Struct, frozen=True):
    timestamp: float = 0
    node_status: dict[str, str] = {}
    node_request: dict[str, _Request] = {}
    service_status: dict[str, _Service] = {}
    disarm: object = None


class _Limit(Struct, frozen=True):
    nodes: frozenset[str]
    is_strict: bool


class Manager:
    """HA as its `FILES` show it. `guests`: those that it runs or moves, by `service_of`."""

    def __init__(self, files: Mapping[str, bytes]) -> None:
        try:
            status, self.is_readable = msgspec.json.decode(files.get(STATUS, b""), type=_Status, strict=False), True
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            status, self.is_readable = _Status(), False
        self._status, self.timestamp, self.nodes = status, status.timestamp, status.node_status
        self.guests = {
            service: guest
            for service, guest in status.service_status.items()
            if guest.state not in ("stopped", "error")
        }
        texts = {name: files.get(name, b"").decode(errors="replace") for name in FILES}
        self.queued: dict[str, bool] = {node: verb == "enable" for verb, node in _REQUEST.findall(texts[_QUEUE])}
        resources, groups, rules = (
            sections.standing(sections.parse(texts[name]).sections)[0] for name in (_RESOURCES, _GROUPS, _RULES)
        )
        self.is_used = bool(resources)
        self._members = _members(resources, groups, rules)
        self._limits = dict(_limits(self._members))
        self._settled = {f"{guest.kind}:{guest.id}" for guest in resources if _value(guest, "failback") == "0"}

    def trouble(self, now: float) -> str | None:
        """Return why HA would not move guests now."""
        if not self.is_readable:
            return f"/etc/pve/{STATUS} is missing or invalid"
        if self._status.disarm:
            return "HA is disarmed"
        return "HA has no active master" if abs(now - self.timestamp) > _STALE_SECONDS else None

    def is_requested(self, node: str) -> bool:
        """Return whether the maintenance mode of a node is on, or will be after the queued requests."""
        return self.queued.get(node, bool(self._status.node_request.get(node, _Request()).maintenance))

    def is_confirmed(self, node: str, *, on: bool) -> bool:
        """Return whether the master and the node have both switched the mode."""
        states = (self.is_requested(node), self.nodes.get(node) == "maintenance")
        return self.is_readable and node not in self.queued and states == (on, on)

    def has_failed(self, name: str) -> bool:
        """Return whether HA has given up on the guest with this name."""
        guest = self._status.service_status.get(service_of(name))
        return guest is not None and guest.state == "error"

    def guests_on(self, node: str) -> list[str]:
        """Return the guests that are on a node or on their way to it."""
        return [*in_order(service for service, guest in self.guests.items() if node in (guest.node, guest.target))]

    def returning(self, node: str) -> list[str]:
        """Return the guests that HA moves to a node after its mode: they left it, prefer or need it, or follow."""
        away = {service: guest for service, guest in self.guests.items() if guest.node != node}
        found = {service for service, guest in away.items() if guest.maintenance_node == node}
        found |= {service for service in away if self._may_recover_on(service, node)}
        for section, services in self._members:
            movable = (service for service in away.keys() & services if self._follows(section, service))
            found |= {service for service in movable if _rank(section, node) > _rank(section, away[service].node)}
        together = [
            away.keys() & services
            for section, services in self._members
            if (section.kind, _value(section, "affinity")) == ("resource-affinity", "positive")
        ]
        while more := set[str]().union(*(services for services in together if services & found)) - found:
            found |= more
        return [*in_order(found)]

    def _may_recover_on(self, service: str, node: str) -> bool:
        """Return whether a guest of a fenced node still waits for a place, which may be this node."""
        limit = self._limits.get(service)
        is_excluded = limit is not None and limit.is_strict and node not in limit.nodes
        return self.guests[service].state == "recovery" and not is_excluded

    def _follows(self, section: sections.Section, service: str) -> bool:
        """Return whether a guest moves to a better node. Without failback, it leaves only one that is not allowed."""
        is_settled = _value(section, "nofailback") == "1" if section.kind == "group" else service in self._settled
        return not is_settled or (_is_strict(section) and _rank(section, self.guests[service].node) < 0)

    def choices(self, service: str) -> frozenset[str]:
        """Return at least the nodes that HA may choose when a guest must leave its node, or after a failed start.

        Priorities and the affinity between guests only narrow that choice, so they are left out.
        """
        guest, limit = self.guests[service], self._limits.get(service)
        nodes = frozenset(node for node, state in self.nodes.items() if state == "online" and node != guest.node)
        return nodes & limit.nodes if limit and (limit.is_strict or nodes & limit.nodes) else nodes


def _rank(section: sections.Section, node: str | None) -> int:
    """Return how much a group or a rule prefers a node."""
    priorities = dict(entry.partition(":")[::2] for entry in sections.listed(_value(section, "nodes")))
    if node is None or node not in priorities:
        return -1
    if _value(section, "affinity") == "negative":
        return -2
    return int(priorities[node]) if re.fullmatch("[0-9]{1,18}", priorities[node]) else 0


def _members(
    resources: list[sections.Section], groups: list[sections.Section], rules: list[sections.Section]
) -> list[tuple[sections.Section, list[str]]]:
    """Return the groups and the enabled rules, each with its guests."""
    group_of = {f"{resource.kind}:{resource.id}": _value(resource, "group") for resource in resources}
    members = [(group, [service for service in group_of if group_of[service] == group.id]) for group in groups]
    members += [(rule, sections.listed(_value(rule, "resources"))) for rule in rules if _value(rule, "disable") != "1"]
    return members


def _limits(members: list[tuple[sections.Section, list[str]]]) -> Iterator[tuple[str, _Limit]]:
    """Yield the limits that are certain. HA drops a whole rule if it conflicts with another one about any guest."""
    mentions = Counter(service for _, services in members for service in services)
    for section, services in members:
        forms = _LIMITING.get(section.kind, {})
        is_understood = all(
            line.key in forms and re.fullmatch(forms[line.key], line.value or "1") for line in section.properties
        )
        nodes = frozenset(entry.partition(":")[0] for entry in sections.listed(_value(section, "nodes")))
        if nodes and is_understood and all(mentions[service] == 1 for service in services):
            limit = _Limit(nodes, _is_strict(section))
            yield from ((service, limit) for service in services)


def _is_strict(section: sections.Section) -> bool:
    return "1" in (_value(section, "strict"), _value(section, "restricted"))


def _value(section: sections.Section, key: str) -> str:
    return (line.value or "1") if (line := section.first(key)) else ""


def service_of(guest: str) -> str:
    """Return HA's id for the name of a guest: `vm:103` for `VM 103 (wiki)`."""
    return ":".join(guest.lower().split()[:2])


def command(verb: str, node: str) -> str:
    """Return the command that requests the maintenance mode (`enable`) or its end (`disable`)."""
    return f"ha-manager crm-command node-maintenance {verb} {argument(node, 'NODE')}"
