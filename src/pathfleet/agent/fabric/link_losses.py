"""Find the IP ports that lost their link, however briefly, by the kernel's count for each network interface."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Protocol, runtime_checkable

from pathfleet.core.report.fabric import DOWN, Initiator


@runtime_checkable
class LossReader(Protocol):
    """A reader of connections that knows the counts."""

    def link_losses(self, interface: str) -> int | None:
        """Return how often a network interface has lost its link."""


class LinkLosses:
    """Compares the counts from one look to the next."""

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
