"""The ports over which this node has had LUNs. They outlast the LUNs, for those that come on demand."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric import layouts as _layouts
from pathfleet.core.fabric.layouts import Layout, layout_of
from pathfleet.core.fabric.observation import Known, Observation, Session
from pathfleet.core.report.fabric import GONE, UP, Initiator, Pair, Target, is_iscsi_connection, portal_of
from pathfleet.system.process.state_file import KeptFile

#: A plug-in logs in to one portal after the other.
_ATTACH_SECONDS: Final = 25.0
_MOST_DECOMMISSIONED: Final = 32


class _Content(Struct, frozen=True):
    """The file, with the attributes of `StoragePorts`."""

    layouts: tuple[Layout, ...] = ()
    initiators: dict[str, Initiator] = {}
    targets: dict[str, Target] = {}
    arrivals: dict[str, float] = {}
    decommissioned: tuple[str, ...] = ()
    version: int = 1
    retired: tuple[tuple[str, ...], ...] = ()


class StoragePorts:
    """The layouts of this node and their ports. Without a directory, a restart forgets them."""

    def __init__(self, directory: Path | None) -> None:
        self._file = KeptFile(directory, "ports", _Content(), if_damaged="leave")
        stored = self._file.content
        self._layouts = stored.layouts
        self.initiators = stored.initiators
        #: By their names in the layouts.
        self.targets = stored.targets
        #: By WWID, when a LUN came with only a part of a layout. It stays here until `settle`.
        self.arrivals = stored.arrivals
        #: The iSCSI portals whose loss an administrator has accepted.
        self.decommissioned = stored.decommissioned
        #: The target ports of each decommissioned array. The kernel can list their sessions until a reboot.
        self._retired = stored.retired
        self._observed = Observation(Known(), {}, {})

    def learn(self, observed: Observation, earlier_luns: Collection[str], now: float) -> None:
        """Add the layouts of a reading, and note the new LUNs that lack connections."""
        self._observed, known = observed, observed.known
        self._layouts = _layouts.learned(self._layouts, observed.luns.values())
        initiators = {**self.initiators, **known.initiators}
        targets = self.targets | {portal_of(name): target for name, target in known.targets.items()}
        connections = self._connections()
        self.initiators = {name: initiators[name] for name, _ in connections if name in initiators}
        self.targets = {name: targets[name] for _, name in connections if name in targets}
        arrivals = dict.fromkeys(known.luns.keys() - earlier_luns, now) | self.arrivals
        self.arrivals = {wwid: time for wwid, time in arrivals.items() if wwid in observed.last or self._missing(wwid)}
        if self.decommissioned:
            working = {portal for _, portal in self._in_state(UP)}
            self.decommissioned = tuple(portal for portal in self.decommissioned if portal not in working)

    def through(self, initiators: Collection[str]) -> Layout:
        """Return the connections of these initiator ports."""
        return frozenset((near, far) for near, far in self._connections() if near in initiators)

    def lacking(self, unlinked: Collection[str], now: float) -> Mapping[str, Layout]:
        """Return the arrivals whose attachment is over, each with the connections that it lacks and that are not up.

        `unlinked`: the initiator ports without link, over which no login can follow.
        """
        luns, working, without_link = self._observed.known.luns, self._in_state(UP), self.through(unlinked)
        # an older LUN with the same connections, and none lost, shows that the array has such LUNs
        usual = {connections for wwid, connections in luns.items() if wwid not in self.arrivals}
        lacking = dict[str, Layout]()
        for wwid in self.arrivals.keys() & luns.keys():
            missing = self._missing(wwid)
            if missing <= without_link or abs(now - self.arrivals[wwid]) >= _ATTACH_SECONDS:
                lacking[wwid] = frozenset() if luns[wwid] in usual else missing - working
        return lacking

    def settle(self, wwids: Collection[str]) -> None:
        """Stop treating these LUNs as arrivals."""
        self.arrivals = {wwid: time for wwid, time in self.arrivals.items() if wwid not in wwids}

    def accept(self, wwids: Collection[str] | None, unlinked: Collection[str]) -> None:
        """Forget the connections that these LUNs have lost. None stands for all LUNs, and the `unlinked` ports."""
        known = self._observed.known
        if wwids is None:
            lost = self._in_state(GONE) | self.through(unlinked)
        else:
            of_luns = layout_of(pair for wwid in wwids for pair in known.luns.get(wwid, ()))
            lost = of_luns - self._in_state(UP)
        self._forget(lost)

    def retire(self, ports: tuple[str, ...]) -> None:
        """Forget the connections to the target ports of an array."""
        self._retired = (ports, *self._retired)[:_MOST_DECOMMISSIONED]
        connections = self._connections() | layout_of(self._observed.states)
        self._forget(frozenset((near, far) for near, far in connections if far in ports))

    def without_retired(self, sessions: Iterable[Session], *, alive: Iterable[Pair]) -> list[Session]:
        """Return the sessions except those to retired arrays. An array with a connection that is `alive` is back."""
        reached = {portal_of(far) for _, far in alive}
        self._retired = tuple(ports for ports in self._retired if reached.isdisjoint(ports))
        retired = set[str]().union(*self._retired)
        return [session for session in sessions if portal_of(session.target.name) not in retired]

    def _forget(self, lost: Layout) -> None:
        portals = sorted(far for near, far in lost if self._is_iscsi(near, far))
        self.decommissioned = tuple(dict.fromkeys((*portals, *self.decommissioned)))[:_MOST_DECOMMISSIONED]
        self._layouts = _layouts.without(self._layouts, lost)

    async def keep(self) -> None:
        """Write the file if something changed. Raises SettingsError, CannotTell."""
        content = _Content(
            self._layouts, self.initiators, self.targets, self.arrivals, self.decommissioned, retired=self._retired
        )
        await self._file.write(content)

    def _is_iscsi(self, initiator: str, portal: str) -> bool:
        known = self._observed.known
        port = known.initiators.get(initiator)
        current = (target for name, target in known.targets.items() if portal_of(name) == portal)
        target = self.targets.get(portal) or next(current, Target(portal))
        return port is not None and is_iscsi_connection(port, target)

    def _connections(self) -> Layout:
        return frozenset[Pair]().union(*self._layouts)

    def _missing(self, wwid: str) -> Layout:
        connections = self._observed.known.luns.get(wwid)
        return _layouts.missing(layout_of(connections), self._layouts) if connections else frozenset()

    def _in_state(self, wanted: str) -> Layout:
        return layout_of(pair for pair, state in self._observed.states.items() if state == wanted)
