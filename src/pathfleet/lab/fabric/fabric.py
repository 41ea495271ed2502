"""The state of the SAN: which ports reach each other, and how each LUN presents itself at each port.

Hosts get each change and derive their paths from it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from enum import IntEnum, StrEnum
from functools import partial
from itertools import pairwise, product
from typing import Literal

from msgspec import Struct

from pathfleet.core.text import typed_names
from pathfleet.errors import SettingsError
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.topology import Array, Host, Initiator, Lun, SanTransport, Target, Topology, named


class Silence(IntEnum):
    """What a host has made of lost frames: commands fail, then all on its port, and at last the session ends."""

    UNNOTICED = 0
    TIMED_OUT = 1
    RECOVERING = 2
    GIVEN_UP = 3


#: The seconds until each stage. iSCSI and NVMe have keep-alives.
_BY_SCSI = {Silence.TIMED_OUT: 32, Silence.RECOVERING: 75, Silence.GIVEN_UP: 115}
_TIMEOUTS = {"fc": _BY_SCSI, "sas": _BY_SCSI, "iscsi": {Silence.GIVEN_UP: 10}, "nvme-tcp": {Silence.GIVEN_UP: 8}}


class Access(StrEnum):
    """A LUN's asymmetric access state at a port (SPC-4, ALUA; NVMe has the same in ANA)."""

    OPTIMIZED = "optimized"
    NON_OPTIMIZED = "non-optimized"
    STANDBY = "standby"
    UNAVAILABLE = "unavailable"


class Nexus(Struct, eq=False):
    """An initiator port and a target port that are cabled and zoned together. Each LUN has one path over it.

    `logged_in`: the host wants the session. `connected`: no part between the ports is broken. The host's kernel
    numbers each SCSI host or NVMe controller (`instance`) and each SCSI target (`target_id`), and each `session`.
    `card` and `function` number the initiator port on the PCI bus. `only`: the LUN of a target that has just one.
    `started`: the host has opened the session since its boot. `dropping`: since when a part loses all its frames.
    `timed_out`: its commands fail for that, or because the kernel recovers another connection of its port.
    `rejection`: why the array rejects its logins, if they arrive. `reopening`: the host itself connects again, so
    briefly that I/O only waits and no path fails. `hangs`: the seconds for which each drop has held its requests.
    """

    host: str
    initiator: Initiator
    array: Array
    controller: str
    target: Target
    parts: tuple[str, ...] = ()
    instance: int = 0
    target_id: int = 0
    logged_in: bool = True
    connected: bool = True
    session: int = 0
    card: int = 0
    function: int = 0
    only: str | None = None
    started: bool = True
    dropping: float | None = None
    timed_out: bool = False
    silence: Silence = Silence.UNNOTICED
    rejection: str | None = None
    reopening: bool = False
    hangs: tuple[float, ...] = ()

    def __post_init__(self) -> None:
        """Collect the names of the components that I/O passes, in addition to those given."""
        one, other = self.initiator, self.target
        ends = (one.name, cable(one.name), cable(other.name), other.name, self.controller, self.array.name)
        below = (one.adapter, *(one.nics if len(one.nics) == 1 else ()))
        names = (*ends, one.switch, other.switch, *below, *self.parts, self.name)
        self.parts = tuple(dict.fromkeys(name for name in names if name))

    def end_hang(self, now: float) -> None:
        """Note that the requests which a drop has held so far end now."""
        if self.dropping is not None and self.silence is Silence.UNNOTICED:
            self.hangs += (now - self.dropping,)

    @property
    def node(self) -> str:
        """The WWNN, IQN or NQN of the target."""
        return f"{self.array.node}.{self.only}" if self.only else self.array.node

    @property
    def is_up(self) -> bool:
        """Whether the host lists the session as working."""
        return self.connected and not self.reopening

    @property
    def session_state(self) -> str:
        """The state of an iSCSI session in sysfs."""
        if self.is_up:
            return "LOGGED_IN"
        return "FREE" if self.rejection else "FAILED"

    @property
    def transport(self) -> SanTransport:
        """The transport of its I/O."""
        return self.initiator.transport

    @property
    def name(self) -> str:
        """The name in commands."""
        return f"{self.initiator.name}>{self.target.name}"


class LiveLun(Struct, eq=False):
    """A LUN as its array presents it now. `hidden_from`: hosts that do not see it. `access`: by target port.

    `successor`: the WWID of another LUN that has its number now, which no host has noticed.
    `hidden_at`: the controllers that do not present it.
    """

    lun: Lun
    size: int
    wwid: str
    hidden_from: frozenset[str] = frozenset()
    access: dict[str, Access] = {}
    successor: str | None = None
    hidden_at: frozenset[str] = frozenset()


class Change(Struct, frozen=True):
    """A change for hosts: of the paths over a nexus, or of those of a LUN.

    `gone` and `back`: the kernel removes these devices, or finds them. `state`: I/O on them has another result.
    """

    what: Literal["state", "size", "gone", "back"]
    nexus: Nexus | None = None
    lun: LiveLun | None = None


def cable(port: str) -> str:
    """Return the name of the cable at a port, or of the uplink of a switch."""
    return f"cable:{port}"


class Fabric:
    """The state of a topology. Methods that take a component's name raise SettingsError if it does not exist."""

    def __init__(self, topology: Topology) -> None:
        self.topology = topology
        self.kinds = dict(named(topology))
        self.luns = {lun.name: LiveLun(lun, lun.size, lun.wwid) for lun in topology.luns}
        self._luns_by_other_name = {
            name: live for live in reversed(self.luns.values()) for name in (live.lun.wwid, live.lun.alias)
        }
        self.domains = {switch.name: switch.domain or number for number, switch in enumerate(topology.switches, 1)}
        self.broken: set[str] = set()
        self.marginal: set[str] = set()
        self.dropping: set[str] = set()
        #: Components and LUNs that delay I/O, and ports whose error counters grow. All paths keep their states.
        self.lagging: set[str] = set()
        self.noisy: set[str] = set()
        #: The ports of hosts whose link has a low speed, and those that reach their portals through a gateway.
        self.throttled: set[str] = set()
        self.routed: set[str] = set()
        #: The WWID of each LUN that a host floods with requests, with that host.
        self.floods: set[tuple[str, str]] = set()
        #: The LUNs whose pool has no space left.
        self.full: list[LiveLun] = []
        #: The iSCSI logins that fail: the reason, a part of the array, and a host or "" for all.
        self.rejections: set[tuple[str, str, str]] = set()
        self.nexuses = {host.name: _nexuses(topology, host) for host in topology.hosts}
        self._through: dict[str, list[Nexus]] = defaultdict(list)
        for nexuses in self.nexuses.values():
            for nexus in nexuses:
                for part in dict.fromkeys((*nexus.parts, *nexus.initiator.nics)):
                    self._through[part].append(nexus)
        self.kinds |= {part: "cable" for part in self._through if part.startswith("cable:")}
        self._luns_of: dict[str, dict[str, list[LiveLun]]] = {}
        self._listeners: dict[str, Callable[[Change], None]] = {}

    def listen(self, host: str, listener: Callable[[Change], None]) -> None:
        """Pass a host's changes to `listener`."""
        self._listeners[host] = listener

    def luns_over(self, nexus: Nexus) -> list[LiveLun]:
        """Return the LUNs behind a nexus, hidden ones included, in the order of their numbers."""
        if nexus.only:
            return [self.luns[nexus.only]]
        by_array = self._luns_of.get(nexus.host)
        if by_array is None:
            by_array = self._luns_of[nexus.host] = defaultdict(list)
            for lun in sorted(self.luns.values(), key=lambda live: live.lun.number):
                if not lun.lun.hosts or nexus.host in lun.lun.hosts:
                    by_array[lun.lun.array].append(lun)
        return by_array[nexus.array.name]

    def reachable(self, nexus: Nexus) -> bool:
        """Whether I/O passes between the two ports."""
        return nexus.logged_in and nexus.connected and nexus.started

    def has_link(self, nexus: Nexus, nic: str | None = None) -> bool:
        """Whether the initiator port of a nexus has link, or one interface below it.

        An interface that carries VLANs has a switch of its own, which never fails.
        """
        port = nexus.initiator
        if nic is None:
            return self.broken.isdisjoint((port.name, cable(port.name))) and any(
                self.has_link(nexus, each) for each in port.nics or (port.name,)
            )
        peer = (port.to, cable(port.to), nexus.controller, nexus.array.name) if port.to else (port.switch,)
        beyond = () if len(port.nics) == 1 else (port.name, cable(port.name), *peer)
        return self.broken.isdisjoint((nic, port.adapter, *beyond))

    def speed_mbit(self, nexus: Nexus) -> int:
        """Return the speed of the HBA port of a nexus, or of each of its NICs."""
        is_throttled = nexus.initiator.name in self.throttled
        if nexus.transport == "fc":
            return 4000 if is_throttled else 32000
        return 100 if is_throttled else 25000

    def access(self, nexus: Nexus, lun: LiveLun) -> Access:
        """Return the LUN's access state at the target port of a nexus."""
        state = lun.access.get(nexus.target.name)
        if state is not None:
            return state
        if nexus.array.standby:  # the next controller takes over from a broken one
            controllers = (lun.lun.controller, *(each.name for each in nexus.array.controllers))
            owner = next((name for name in controllers if name not in self.broken), None)
            return Access.OPTIMIZED if nexus.controller == owner else Access.STANDBY
        owned = not nexus.array.alua or nexus.controller == lun.lun.controller
        return Access.OPTIMIZED if owned else Access.NON_OPTIMIZED

    def visible(self, nexus: Nexus, lun: LiveLun) -> bool:
        """Whether the array presents the LUN to the nexus's host."""
        return nexus.host not in lun.hidden_from and nexus.controller not in lun.hidden_at

    def is_marginal(self, nexus: Nexus) -> bool:
        """Whether a component between the ports loses some I/O."""
        return bool(self.marginal) and not self.marginal.isdisjoint(nexus.parts)

    def set_broken(self, name: str, *, broken: bool) -> None:
        """Break or repair a component. No I/O passes through a broken one."""
        self._update(name, self.broken, there=broken)
        for array in self.topology.arrays:
            if array.standby and any(controller.name == name for controller in array.controllers):
                for live in self.luns.values():
                    if live.lun.array == array.name:
                        self._tell_all(Change("state", lun=live))

    def set_marginal(self, name: str, *, marginal: bool) -> None:
        """Choose whether a component loses some I/O."""
        self._update(name, self.marginal, there=marginal)

    def set_dropping(self, name: str, clock: Clock, *, dropping: bool) -> None:
        """Choose whether a component loses all frames while its links stay up. Hosts find out by their timers."""
        (self.dropping.add if dropping else self.dropping.discard)(name)
        for nexus in self.through(name):
            if self.dropping.isdisjoint(nexus.parts):
                nexus.end_hang(clock.now)
                nexus.dropping = None
                self._time_out(nexus, None, Silence.UNNOTICED)
            elif nexus.dropping is None:
                nexus.dropping = clock.now
                for stage, seconds in _TIMEOUTS[nexus.transport].items():
                    clock.after(seconds, partial(self._time_out, nexus, clock.now, stage))

    def _time_out(self, nexus: Nexus, since: float | None, stage: Silence) -> None:
        if nexus.dropping != since:
            return
        if since is not None:
            nexus.end_hang(since + _TIMEOUTS[nexus.transport][stage])
        nexus.silence = stage
        self._connect(nexus)
        of_port = self.through(nexus.initiator.name)
        is_held = any(each.silence is Silence.RECOVERING and self.reachable(each) for each in of_port)
        for each in of_port:
            was, each.timed_out = each.timed_out, is_held or each.silence is not Silence.UNNOTICED
            if each is nexus or each.timed_out != was:
                self._tell(each.host, Change("state", each))

    def _connect(self, nexus: Nexus) -> None:
        is_whole = self.broken.isdisjoint(nexus.parts) and self.has_link(nexus)
        frames_arrive = is_whole and nexus.silence is not Silence.GIVEN_UP
        nexus.rejection = self._rejection(nexus) if frames_arrive else None
        nexus.connected = frames_arrive and not nexus.rejection

    def _rejection(self, nexus: Nexus) -> str | None:
        for reason, part, host in sorted(self.rejections):
            if part in nexus.parts and host in ("", nexus.host):
                return reason
        return None

    def set_rejecting(self, reason: str, name: str, host: str, *, rejects: bool) -> None:
        """Let a part of an array end the sessions of a host, or of all if `host` is empty, and reject new logins."""
        (self.rejections.add if rejects else self.rejections.discard)((reason, name, host))
        for nexus in self.through(name):
            self._connect(nexus)
            self._tell(nexus.host, Change("state", nexus))

    def set_sessions(self, name: str, *, logged_in: bool) -> None:
        """Close or open the sessions through a component; the kernel removes or finds their devices."""
        for nexus in self.through(name):
            # the kernel may have given up a controller
            if nexus.logged_in is not logged_in or nexus.array.native or not nexus.started:
                nexus.logged_in, nexus.started = logged_in, nexus.started or logged_in
                self._tell(nexus.host, Change("back" if logged_in else "gone", nexus))

    def start(self, nexus: Nexus) -> None:
        """Open a session that the boot of its host left closed."""
        if not nexus.started:
            nexus.started = True
            self._tell(nexus.host, Change("back", nexus))

    def set_hidden(self, lun: str, host: str, *, hidden: bool) -> None:
        """Hide a LUN from a host, or from all if `host` is empty, or present it again. Hidden devices fail."""
        live = self.lun(lun)
        hosts = frozenset((host,) if host else self.nexuses)
        live.hidden_from = live.hidden_from | hosts if hidden else live.hidden_from - hosts
        self._tell_all(Change("state", lun=live))

    def hide_at(self, lun: str, controllers: Iterable[str]) -> None:
        """Present a LUN at all controllers but these, as with the reporting nodes of ONTAP. Hidden devices fail."""
        live = self.lun(lun)
        live.hidden_at = frozenset(controllers)
        self._tell_all(Change("state", lun=live))

    def resize(self, lun: str, size: int) -> None:
        """Change a LUN's size (bytes)."""
        live = self.lun(lun)
        live.size = size
        self._tell_all(Change("size", lun=live))

    def set_wwid(self, lun: str, wwid: str) -> None:
        """Change the WWID that a LUN reports; hosts identify its devices again."""
        live = self.lun(lun)
        self._tell_all(Change("gone", lun=live))
        live.wwid = wwid
        self._tell_all(Change("back", lun=live))

    def set_access(self, lun: str, name: str, state: Access | None) -> None:
        """Set a LUN's access state at the ports of an array, a controller or a target port; None resets it."""
        live = self.lun(lun)
        for port in dict.fromkeys(nexus.target.name for nexus in self.through(name)):
            if state is None:
                live.access.pop(port, None)
            else:
                live.access[port] = state
        self._tell_all(Change("state", lun=live))

    def lun(self, name: str) -> LiveLun:
        """Return a LUN by its name, WWID or alias."""
        live = self.luns.get(name) or self._luns_by_other_name.get(name)
        if live is None:
            raise SettingsError(f"this lab has no LUN {name!r}; `pathfleet lab show` lists its components")
        return live

    def through(self, name: str) -> list[Nexus]:
        """Return the nexuses that pass a component. `INITIATOR>TARGET` names a single one."""
        if name not in self.kinds and name not in self._through:
            raise SettingsError(f"this lab has no component {name!r}{typed_names.hint(name, self.kinds)}")
        return self._through.get(name, [])

    def _update(self, name: str, faulty: set[str], *, there: bool) -> None:
        nexuses = self.through(name)
        before = [(self.reachable(nexus), self.is_marginal(nexus)) for nexus in nexuses]
        (faulty.add if there else faulty.discard)(name)
        for nexus, was in zip(nexuses, before, strict=True):
            self._connect(nexus)
            if (self.reachable(nexus), self.is_marginal(nexus)) != was:
                self._tell(nexus.host, Change("state", nexus))

    def _tell_all(self, change: Change) -> None:
        for host in self._listeners:
            self._tell(host, change)

    def _tell(self, host: str, change: Change) -> None:
        if host in self._listeners:
            self._listeners[host](change)


def _nexuses(topology: Topology, host: Host) -> tuple[Nexus, ...]:
    nexuses = tuple(_pairs(topology, host))
    cards = [port.adapter or (port.nics or (port.name,))[0] for port in host.ports]
    places = {port.name: place for place, port in enumerate(host.ports)}
    next_free = 1
    for number, nexus in enumerate(nexuses):
        port, before = nexus.initiator, nexuses[number - 1]
        place = places[port.name]
        nexus.session, nexus.card, nexus.function = (
            number + 1,
            cards.index(cards[place]),
            cards[:place].count(cards[place]),
        )
        if number and before.initiator is port and (port.transport == "fc" or port.iscsi == "offload"):
            nexus.instance, nexus.target_id = before.instance, before.target_id + 1
        else:  # each port of a card, iSCSI session in software and NVMe connection has an instance of its own
            nexus.instance, next_free = next_free, next_free + 1
    return nexuses


def _pairs(topology: Topology, host: Host) -> Iterator[Nexus]:
    fabric_of = topology.fabric_of()
    for port, array in product(host.ports, topology.arrays):
        if array.transport != port.transport:
            continue
        luns = (
            lun.name for lun in topology.luns if lun.array == array.name and host.name in (lun.hosts or [host.name])
        )
        sessions = [*product(luns if array.target_per_lun else [None], range(array.sessions))]
        for controller, target in ((each.name, target) for each in array.controllers for target in each.ports):
            switched = not port.to and fabric_of[port.switch] == fabric_of.get(target.switch)
            names = {array.name, controller, target.name}
            if port.to == target.name or (switched and _zoned(topology, {host.name, port.name}, names)):
                route = _route(topology, port.switch, target.switch)
                for number, (only, _) in enumerate(sessions, 1):
                    own = [f"{port.name}>{target.name}#{number}"] if len(sessions) > 1 else []
                    yield Nexus(host.name, port, array, controller, target, (*route, *own), only=only)


def _route(topology: Topology, one: str, other: str) -> list[str]:
    """Return the uplinks and the switches that traffic between two switches passes."""
    up, down = topology.uplinks(one), topology.uplinks(other)
    hops = [*pairwise(up), *pairwise(down)]
    return [part for edge, core in hops if (edge in up) != (edge in down) for part in (cable(edge), core)]


def _zoned(topology: Topology, initiator: set[str], target: set[str]) -> bool:
    return not topology.zones or any(
        not initiator.isdisjoint(zone.members) and not target.isdisjoint(zone.members) for zone in topology.zones
    )


def interface_name(nexus: Nexus, component: str) -> str:
    """Return the name of a network interface on its host."""
    return component.removeprefix(f"{nexus.host}-")
