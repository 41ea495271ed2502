"""Whether HA can empty and refill a node without harm. HA itself chooses nodes without a look at their paths."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.fabric.answers.destinations import with_reasons
from pathfleet.core.fabric.ha.manager import Manager, command, service_of
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed

_REPAIR: Final = "see `pathfleet status` for the repair"
#: What helps with the reasons of `destinations` for which `status` may have no problem.
_STEPS: Final = {
    "luns-unknown": "`pathfleet status GUEST` names the disk; check yourself where it is available",
    "no-session": "a plug-in may log in only on demand; check that connection yourself",
    "no-map": "`pathfleet status GUEST` names the LUNs that it needs there",
    "no-storage": "check `nodes` and `disable` of its storages",
    "other-name": "give the map the same name on all nodes",
    "stale-device": "`pathfleet status` has the command that removes it",
    "maintenance": "end the window there first",
}


class Obstacle(Struct, frozen=True):
    """Why a node cannot be emptied, or is not empty."""

    answer: Literal["no", "cannot-tell"]
    text: str


class Plan:
    """What the maintenance mode means for the guests of a node.

    `leaving`: the names of those that HA must still move. `gone`: those that it has moved, but that the node still
    reports. `staying`: the others that run on its LUNs.
    """

    def __init__(self, node: str, manager: Manager, san: Fabric, now: float) -> None:
        self.node, self.manager, self._now = node, manager, now
        self._returning = manager.returning(node)
        nodes = {node, *(manager.guests[service].node or node for service in self._returning)}
        found = san.destinations(in_order(nodes))
        # after a move, both nodes report a guest for a while
        self._paths = {
            service: guest
            for guest in found
            if ((service := service_of(guest.guest)) in self._returning) == (guest.node != node)
        }
        configured = san.stopped.guests.guests if san.stopped else ()
        self._names = {service_of(guest.title): guest.title for guest in configured if guest.node in nodes}
        self._names |= {service: guest.guest for service, guest in self._paths.items()}
        self.leaving = {service: self._names.get(service, service) for service in manager.guests_on(node)}
        running = {
            service_of(guest.guest): guest.guest for guest in found if (guest.node, guest.state) == (node, "running")
        }
        rest = {service: name for service, name in running.items() if service not in self.leaving}
        self.gone = [name for service, name in rest.items() if service in manager.guests]
        self.staying = [name for service, name in rest.items() if service not in manager.guests]

    def obstacles(self) -> list[Obstacle]:
        """Return why the mode must not be turned on."""
        return [*self._of_manager()] or [*self._of_guests(self.leaving, self._of_guest)]

    def obstacles_to_return(self) -> list[Obstacle]:
        """Return why the mode must not be turned off. The window of the node must have ended."""
        if not self.manager.is_readable:
            return [*self._of_manager()]
        services = self._returning if self.manager.is_requested(self.node) else ()
        return [*self._of_guests(services, lambda service: self._of_choices(service, [self.node]))]

    def _of_manager(self) -> Iterator[Obstacle]:
        manager = self.manager
        if trouble := manager.trouble(self._now):
            yield Obstacle("cannot-tell", f"{trouble}: see `ha-manager status`")
            return
        state = manager.nodes.get(self.node, "unknown")
        if state != "online" and not manager.is_requested(self.node):
            yield Obstacle("no", f"HA has {self.node} in the state {state}, not online: see `ha-manager status`")
        for other in in_order(manager.nodes.keys() - {self.node}):
            if manager.is_requested(other):
                step = f"end its window with `pathfleet maintenance end`, or else run `{command('disable', other)}`"
                yield Obstacle("no", f"{other} is in HA's maintenance mode: when its work is done, {step}")
            elif manager.nodes[other] == "maintenance":
                yield Obstacle("no", f"{other} is still in HA's maintenance mode: wait until it is back")

    def _of_guests(self, services: Iterable[str], check: Callable[[str], Obstacle | None]) -> Iterator[Obstacle]:
        alike = defaultdict[Obstacle, list[str]](list)
        for service in services:
            if obstacle := check(service):
                alike[obstacle].append(self._names.get(service, service))
        return (Obstacle(found.answer, f"{listed(names)}: {found.text}") for found, names in alike.items())

    def _of_guest(self, service: str) -> Obstacle | None:
        if target := self.manager.guests[service].target:  # the mode changes nothing for one that is leaving
            return Obstacle("no", f"on the way to {target}; try again later") if target == self.node else None
        if not (choices := in_order(self.manager.choices(service))):
            return Obstacle("no", "HA's rules allow no other node that is online; change them, or stop such guests")
        return self._of_choices(service, choices, ". Guests that you move yourself first are not checked")

    def _of_choices(self, service: str, choices: Sequence[str], way_out: str = "") -> Obstacle | None:
        if service not in self._names:
            return Obstacle("cannot-tell", "cannot read the configuration; try again later")
        if (paths := self._paths.get(service)) is None:  # it has no LUN
            return None
        unable = [node for node in choices if node in paths.unable]
        if not (nodes := unable or [node for node in choices if node not in paths.able]):
            return None
        steps = "; ".join(dict.fromkeys(_STEPS.get(paths.reasons.get(node, ""), _REPAIR) for node in nodes))
        text = f"HA may choose {with_reasons(paths, nodes)}; {steps}{way_out}"
        return Obstacle("no" if unable else "cannot-tell", text)

    def warnings(self) -> Iterator[str]:
        """Yield what else to know before the mode is turned on."""
        if containers := [name for service, name in self.leaving.items() if service.startswith("ct:")]:
            yield f"HA restarts a container to move it: {listed(containers)}"
        away = (node for node, state in self.manager.nodes.items() if state in ("unknown", "fence"))
        if names := listed(in_order({*away} - {self.node})):
            yield (
                f"not online: {names}; HA can move guests there later, without a check of paths. See in"
                f" `pvecm status` whether the cluster keeps its quorum without {self.node}"
            )

    def awaited(self) -> Obstacle | None:
        """Return what is still to come after the request, None if HA's guests have left."""
        if trouble := self.manager.trouble(self._now):
            return Obstacle("cannot-tell", trouble)
        if not self.manager.is_confirmed(self.node, on=True):
            return Obstacle("cannot-tell", f"HA has not confirmed the maintenance mode of {self.node}")
        if self.leaving:
            return Obstacle("no", f"HA has not moved {listed(self.leaving.values())}")
        return Obstacle("no", f"{self.node} still reports {listed(self.gone)}") if self.gone else None
