"""The guests of a generated history, and the failures of their I/O. Only the lab's kernels are asked."""

from __future__ import annotations

import time
from dataclasses import dataclass

from pathfleet.lab.storage.lvm import Groups, Tools, Volume
from tests.truth import hardware

#: The longest time for which a transport holds the I/O of a plain disk: `replacement_timeout` of iSCSI.
_HELD_SECONDS = 120


@dataclass(eq=False)
class Outage:
    """A LUN without a path under a user, `since` this time. From `failed` on, its I/O got errors.

    `is_seen`: the agent of the host could read that. `over`: when a path returned, or the user was gone.
    `noticed`: the first time from then on at which the agent could read that.
    `boot`: the boots of its host until then.
    """

    host: str
    lun: str
    wwid: str
    user: str
    since: float
    failed: float | None = None
    is_seen: bool = False
    over: float | None = None
    noticed: float | None = None
    queued_until: float | None = None
    boot: int = 0


class Guests:
    """One guest for each LUN in use on each host. `outages`: the present ones. `failures`: all with errors.

    `narrow`: those whose path returned in time, but whose queueing would have run out before the next reading.
    """

    def __init__(self, san):
        self.failures, self.narrow = [], []
        self._san, self.groups, self.outages = san, Groups(), {}
        self._numbers, self._had = {}, set()
        #: The hosts whose agent has not read since it stopped.
        self._unwatched = set()
        for number, (host, lun) in enumerate(hardware.wiring(san), 101):
            if not lun.mount:
                self._numbers[host, lun] = number
                group = self.groups.on(lun.wwid) or self.groups.add(lun.name, lun.wwid, lun.size)
                name, active = f"vm-{number}-disk-0", {host} if lun.in_use else set()
                group.volumes[name] = Volume(name, 1 << 30, (f"pve-vm-{number}",), active, guest=True)
        self._open()
        for node in san.nodes.values():
            self._watch_standby_paths(node.kernel)

    def _watch_standby_paths(self, kernel):
        """Note when I/O fails the last standby path. At a giveback, other paths return before the next reading."""
        fail = kernel.fail

        def noted(map_, path):
            fail(map_, path)
            if kernel.carries(path) and not any(each.active for each in map_.paths):
                self._note()

        kernel.fail = noted

    def _volume(self, host, lun):
        return self.groups.on(lun.wwid).volumes[f"vm-{self._numbers[host, lun]}-disk-0"]

    def runs(self, host, lun):
        return (host, lun) in self._numbers and bool(self.groups.guests_on(lun.wwid, host))

    def switch(self, host, lun, *, on):
        """Start or stop the guest on a LUN."""
        self._volume(host, lun).active = {host} if on else set()
        self._open()

    def _device(self, host, lun):
        kernel = self._san.nodes[host].kernel
        return kernel.maps.get(lun.wwid) or kernel.nvme.heads.get(self._san.fabric.lun(lun.name))

    def _open(self):
        for host, lun in self._numbers:
            if device := self._device(host, lun):
                device.open = self.runs(host, lun)

    def users(self, host, luns):
        """Return what the agent of a host finds."""
        self._open()
        return Tools(self.groups, self._san.nodes[host].kernel).users(luns)

    def is_rebooted(self, outage):
        return self._san.nodes[outage.host].kernel.boots != outage.boot

    def shows_restart(self, outage):
        """Return whether the agent can read now that the user of an outage runs again after a boot."""
        node, lun = self._san.nodes[outage.host], self._san.fabric.lun(outage.lun).lun
        is_running = self.runs(outage.host, lun) and self._device(outage.host, lun)
        return bool(self.is_rebooted(outage) and hardware.reports(node) and is_running)

    def look(self, *, is_reading=False):
        """Note the I/O that fails now. Call it at each reading, and before each change."""
        stopped = {name for name, node in self._san.nodes.items() if not (node.powered and node.agent_runs)}
        self._unwatched = stopped if is_reading else self._unwatched | stopped
        self._san.clock.catch_up()
        self._note()

    def _note(self):
        now, before, self.outages = time.time(), self.outages, {}
        for node, lun, user in self._without_path():
            host = node.name
            key = host, lun, user, node.kernel.boots
            outage = self.outages[key] = before.get(key) or Outage(
                host, lun.name, lun.wwid, user, now, boot=node.kernel.boots
            )
            map_ = node.kernel.maps.get(lun.wwid)
            if map_ and map_.retry_until and map_.retry_until != outage.queued_until:
                outage.queued_until = map_.retry_until
                self._san.clock.at(map_.retry_until, self._note)
            if self._fails(node, lun, now - outage.since):
                self.failures += [] if outage.failed else [outage]
                outage.failed = outage.failed or now
                outage.is_seen |= hardware.reports(node, lun) and host not in self._unwatched
        for key in before.keys() - self.outages.keys():
            outage = before[key]
            outage.over = now
            # multipathd shows whole seconds
            if not outage.failed and outage.queued_until and self._san.clock.now > outage.queued_until - 1:
                self.narrow.append(outage)
        for each in self.failures:
            node = self._san.nodes[each.host]
            if each.over and not each.noticed and (node.agent_runs or not (each.is_seen and node.powered)):
                each.noticed = now
        self._had = {
            (host, lun, self._san.nodes[host].kernel.boots)
            for host, lun in self._numbers
            if self.runs(host, lun) and self._users(self._san.nodes[host], lun)
        }

    def _without_path(self):
        for (host, lun), paths in hardware.paths(self._san).items():
            node = self._san.nodes[host]
            if node.powered and not self._works(node, lun, paths):
                yield from ((node, lun, user) for user in self._users(node, lun))

    def _works(self, node, lun, paths):
        """A map uses a path that responds again only after multipathd has checked it."""
        map_ = node.kernel.maps.get(lun.wwid)
        return any(path.active for path in map_.paths if path in paths) if map_ else bool(paths)

    def _users(self, node, lun):
        """Return the names of what has a LUN open. A guest cannot start on a disk that its host has not had."""
        if lun.mount:
            return [lun.mount] if any(path.lun.lun is lun for path in node.kernel.mounts) else []
        has_disk = self._device(node.name, lun) or (node.name, lun, node.kernel.boots) in self._had
        numbers = dict.fromkeys(self.groups.guests_on(lun.wwid, node.name)) if has_disk else ()
        return [f"VM {number}" for number in numbers]

    def _fails(self, node, lun, seconds):
        """Return whether the kernel returns errors for a LUN without a path, instead of holding its I/O."""
        if lun.mount:
            return seconds > _HELD_SECONDS
        if map_ := node.kernel.maps.get(lun.wwid):
            return not (map_.queue or map_.suspended or any(path.active for path in map_.paths))
        return self._device(node.name, lun) is None
