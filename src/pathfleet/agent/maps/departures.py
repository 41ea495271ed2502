"""Find out whether a map was removed before or after its last path, by the order of the kernel's uevents."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final

from pathfleet.core.maps.health import Verdict, usable
from pathfleet.core.maps.maps import Map, device_names
from pathfleet.system.maps.uevents import LOST, Uevent

#: Twice the uevents of 2,000 lost maps with 16 paths each. With more, the order counts as unknown.
_LIMIT: Final = 1 << 16


class Departures:
    """The uevents of added and removed paths and devices since the last reading of the maps."""

    def __init__(self) -> None:
        self._events: list[Uevent] = []
        #: The listener begins with LOST. Without it, the lack of uevents proves nothing.
        self._is_listening = False
        self._before = 0

    def hear(self, event: Uevent) -> None:
        """Add a uevent of the kernel. udev's copies do not count, because they come later and in another order."""
        self._is_listening |= event == LOST
        if event == LOST or (event.from_kernel and (event.action in ("add", "remove") or event.path)):
            if len(self._events) == _LIMIT:
                self._events, self._before = [LOST], 0
            self._events.append(event)

    def begin_reading(self) -> None:
        """Mark the start of a reading of the maps."""
        self._before = len(self._events)

    def end_reading(self, maps: Iterable[Map]) -> None:
        """Drop the uevents from before a successful reading.

        The removal of a device is kept as long as multipathd lists that device, because it handles the uevent later.
        """
        before, self._events = self._events[: self._before], self._events[self._before :]
        self._before = 0
        if any(event.action == "remove" for event in before):
            self._events[:0] = _removals(before, device_names([*maps]))

    def intact(self, last_read: Iterable[Verdict]) -> frozenset[str]:
        """Return the WWIDs of the maps that had only usable paths, of which the kernel has failed or removed none."""
        if not self._is_listening or LOST in self._events:
            return frozenset()
        changed = {event.device for event in self._events}
        intact = set()
        for verdict in last_read:
            devices = device_names([verdict.map])
            if 0 < verdict.active == verdict.total and not verdict.unmanaged and changed.isdisjoint(devices):
                intact.add(verdict.map.uuid)
        return frozenset(intact)

    def had_path(self, gone: Iterable[Verdict]) -> dict[str, bool]:
        """Return by WWID whether a map still had a usable path when it was removed.

        `gone` are the removed maps as they were last read. A map is left out if there is no uevent of its removal, or
        if multipathd did not show its paths.
        """
        maps = {verdict.map.sysfs: verdict.map for verdict in gone if not verdict.unmanaged}
        paths = {map_.uuid: [path for group in map_.path_groups for path in group.paths] for map_ in maps.values()}
        down: set[str | None] = {path.dev for each in paths.values() for path in each if not usable(path)}
        found: dict[str, bool] = {}
        for event in self._events:
            if event == LOST:
                break
            if event.path:
                (down.add if event.dm_action == "PATH_FAILED" else down.discard)(event.path)
            elif event.action == "add":
                down.discard(event.device)
            elif event.device in maps:
                wwid = maps.pop(event.device).uuid
                found[wwid] = any(path.dev not in down for path in paths[wwid])
            elif event.device:
                down.add(event.device)
        return found


def _removals(events: Iterable[Uevent], listed: Collection[str]) -> list[Uevent]:
    """Return the removals of listed devices that were not added again."""
    found: dict[str, Uevent] = {}
    for event in events:
        if event.device and event.action == "remove":
            found[event.device] = event
        elif event.device and event.action == "add":
            found.pop(event.device, None)
    return [event for device, event in found.items() if device in listed]
