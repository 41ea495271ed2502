"""Find out from one look to the next how connections were lost: with their link, or by an act of the host."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, Protocol, runtime_checkable

from msgspec import Struct

from pathfleet.core.fabric.observation import Session
from pathfleet.core.report.fabric import DOWN, UP, Initiator, Pair

#: A new iscsid takes over its sessions one after the other.
_TAKEOVER_SECONDS: Final = 30
#: A session that the host closes is gone within this time. NVMe by default needs 10 s to give up a failed one.
_CLOSING_SECONDS: Final = 8


@runtime_checkable
class RecoveryReader(Protocol):
    """A reader of connections that knows how the host recovers them."""

    def iscsid_seconds(self) -> float | None:
        """Return how long iscsid has run, None if that is unknown."""

    def reconnect_seconds(self, connection: Pair) -> int:
        """Return the least time for which a connection is down after a failure, 0 if it has none."""


class _Loss(Struct, frozen=True):
    """A lost connection, with the time of the last look at which it worked."""

    transport: str
    worked_at: float


class LossesByHost:
    """Finds the losses of connections that the host caused itself. They are no evidence against a part of the SAN.

    | act                       | what differs from a failure                                                        |
    |---------------------------|------------------------------------------------------------------------------------|
    | restart of iscsid         | iscsid is new. It stops each connection and logs in again (`iscsi_sync_session`).  |
    | logout, `nvme disconnect` | The session is gone at once. A failed one stays while the host tries to recover it. |
    | `nvme reset`              | The controller connects at once. A failed one first waits for `reconnect_delay`.   |
    """

    def __init__(self, reader: RecoveryReader) -> None:
        self._reader = reader
        self._sessions: tuple[Session, ...] = ()
        self._looked_at = 0.0
        self._down: dict[Pair, _Loss] = {}
        #: The connections whose latest loss the host caused, each with a time just before that loss.
        self.latest: Mapping[Pair, float] = {}

    def look(self, sessions: tuple[Session, ...], now: float) -> None:
        """Follow the current sessions. Blocks."""
        if sessions != self._sessions:
            states = {session.pair: session.state for session in sessions}
            self._begin(old for old in self._sessions if old.state == UP and states.get(old.pair) != UP)
            self._end(states, now)
        self._sessions, self._looked_at = sessions, now

    def _begin(self, lost: Iterable[Session]) -> None:
        losses = {session.pair: _Loss(session.initiator.transport, self._looked_at) for session in lost}
        self._down |= losses
        latest = {pair: time for pair, time in self.latest.items() if pair not in losses}
        over_iscsi = [pair for pair, loss in losses.items() if loss.transport == "iscsi"]
        if over_iscsi and self._is_iscsid_new():
            latest |= dict.fromkeys(over_iscsi, self._looked_at)
        self.latest = latest

    def _is_iscsid_new(self) -> bool:
        seconds = self._reader.iscsid_seconds()
        return seconds is not None and seconds < _TAKEOVER_SECONDS

    def _end(self, states: Mapping[Pair, str], now: float) -> None:
        """Judge the lost connections that are gone or back."""
        for pair, loss in list(self._down.items()):
            seconds = abs(now - loss.worked_at)
            if pair not in states:
                is_by_host = loss.transport != "fc" and seconds < _CLOSING_SECONDS  # the fabric removes remote ports
            elif states[pair] == UP:
                is_by_host = seconds < self._reader.reconnect_seconds(pair)
            else:
                continue
            del self._down[pair]
            if is_by_host:
                self.latest = {**self.latest, pair: loss.worked_at}


@runtime_checkable
class LossReader(Protocol):
    """A reader of connections that knows the counts."""

    def link_losses(self, interface: str) -> int | None:
        """Return how often a network interface has lost its link."""


class LinkLosses:
    """Finds the IP ports that lost their link, however briefly, by the kernel's count for each network interface."""

    def __init__(self, reader: LossReader) -> None:
        self._reader = reader
        self._counts: Mapping[str, int] = {}

    def look(self, ports: Iterable[Initiator]) -> set[str]:
        """Return the names of the ports that lost their link since the last look. A bond needs one interface."""
        interfaces_by_port = {port.name: port.physical or port.among or () for port in ports}
        dropped = self._dropped({interface.name for below in interfaces_by_port.values() for interface in below})
        lost = set()
        for port, interfaces in interfaces_by_port.items():
            spared = [interface for interface in interfaces if interface.name not in dropped]
            if len(spared) < len(interfaces) and all(interface.link == DOWN for interface in spared):
                lost.add(port)
        return lost

    def _dropped(self, interfaces: Iterable[str]) -> set[str]:
        """Read the counts, and return the interfaces whose count grew."""
        before = self._counts
        self._counts = {name: count for name in interfaces if (count := self._reader.link_losses(name)) is not None}
        return {name for name, count in self._counts.items() if count > before.get(name, count)}
