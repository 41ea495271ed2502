"""Guests whose disks are moved and added, and a reader who demands their names, and no others, in an outage."""

import re
import time
from collections import defaultdict

from pathfleet.lab.storage.lvm import WholeLun
from pathfleet.lab.use.workload import Workload
from tests.truth import hardware
from tests.truth.guests import Guests
from tests.truth.messages import Reader
from tests.truth.processes import Processes

_MINUTE = 60
_GUEST = re.compile(r"VM [0-9]+")
_WITHOUT_PATH = re.compile(r"(?:Guests (?:without a path|on these LUNs)|(?:has|have) no path to [^.:;]*): [^.;]*")
_LAST_USERS = re.compile(r"last in use by: [^.;]*")


class MovingGuests(Guests):
    """Half of the LUNs have no volume group. The agents find the users themselves, by names unless `has_executor`."""

    has_executor = True

    def __init__(self, cluster, directory, random):
        super().__init__(cluster.san)
        self.workload = Workload(cluster.san, self.groups)
        self._cluster, self._directory = cluster, directory
        self._processes, self._readers = {}, {}
        for group in [group for group in self.groups.by_name.values() if random.random() < 0.5]:
            del self.groups.by_name[group.name]
            (wwid,) = group.disks
            self.groups.whole_luns += [WholeLun(v.owner, wwid, active=v.active) for v in group.volumes.values()]

    def possible_moves(self):
        """Return each host, guest, source and target. Both LUNs work, and the host reports."""
        serving = hardware.serving(self._san)
        cells = [
            (host, lun)
            for host, lun in self._numbers
            if serving[host, lun] and self._device(host, lun) and hardware.reports(self._san.nodes[host])
        ]
        return [
            (host, guest, source.name, target.name)
            for host, source in cells
            for guest in self.groups.guests_on(source.wwid, host)
            for other_host, target in cells
            if other_host == host and target is not source
        ]

    def openers(self):
        """Return by host and LUN the guests that have it open."""
        return {(host, lun): self._users(self._san.nodes[host], lun) for host, lun in self._numbers}

    def without(self, paths):
        """Return the host of each guest that has a LUN open for which `paths` has none."""
        return {user: host for (host, lun), users in self.openers().items() if not paths[host, lun] for user in users}

    def _open(self):
        for host, lun in self._numbers:
            self._san.nodes[host].kernel.set_open(lun.wwid, is_open=self.groups.is_held(lun.wwid, host))

    def _of_boot(self, host):
        kernel = self._san.nodes[host].kernel
        if (host, kernel.boots) not in self._processes:
            self._processes[host, kernel.boots] = Processes(self._directory / f"{host}.root", kernel, self.groups)
        processes = self._processes[host, kernel.boots]
        processes.update()
        return processes

    def users(self, host, luns):
        processes, agent = self._of_boot(host), self._cluster.agents[host]
        if agent not in self._readers:
            self._readers[agent] = processes.reader(has_executor=self.has_executor)
        return self._readers[agent].read(luns)


class ReaderOfGuests(Reader):
    """A guest with only standby paths may be named. So may one whose outage has just ended, or ended unreported."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        #: By host, the last time at which each guest was without a path, as far as the cluster can know.
        self._lost_at = defaultdict(dict)
        #: By host and LUN, the guests that had it open when it last had a path, or since then.
        self._last_openers = defaultdict(set)
        #: The last time at which each of those guests was one of a LUN without a path.
        self._stranded_at = {}
        self._judged_messages = 0

    def _compare(self):
        super()._compare()
        now = time.time()
        for guest, host in self._guests.without(hardware.serving(self._san)).items():
            self._lost_at[host][guest] = now
        for host, times in self._lost_at.items():
            if not hardware.reports(self._san.nodes[host]):
                times.update(dict.fromkeys(times, now))
        recent = {guest for times in self._lost_at.values() for guest, at in times.items() if now - at <= _MINUTE}
        recent |= {outage.user for outage in self._guests.outages.values()}
        last_users = recent | self._stranded(now)
        for message in self.mail.told[self._judged_messages :]:
            if healthy := _guests_in(_WITHOUT_PATH.findall(message.text)) - recent:
                self._watcher.violated("healthy guest in an alert", f"{sorted(healthy)} in {message.title!r}")
            if others := _guests_in(_LAST_USERS.findall(message.text)) - last_users:
                self._watcher.violated("wrong last user in an alert", f"{sorted(others)} in {message.title!r}")
        self._judged_messages = len(self.mail.told)

    def _stranded(self, now):
        """Return the last guests of the LUNs that lacked a path within a minute. A reboot may have ended them."""
        serving = hardware.serving(self._san)
        for cell, guests in self._guests.openers().items():
            if serving[cell]:
                self._last_openers[cell] = set(guests)
            else:
                self._last_openers[cell].update(guests)
                self._stranded_at.update(dict.fromkeys(self._last_openers[cell], now))
        return {guest for guest, at in self._stranded_at.items() if now - at <= _MINUTE}

    def _lost(self):
        lost = self._guests.without(hardware.paths(self._san))
        return {guest for guest, host in lost.items() if hardware.reports(self._san.nodes[host])}

    def _differences(self, service, problems):
        yield from super()._differences(service, problems)
        lost = self._lost() if service is self.mail else ()
        for outage in self._guests.outages.values():
            if outage.user in lost and not service.names(outage.user, outage.since):
                yield f"no alert names {outage.user} on {outage.lun}", "guest missing in alerts", _MINUTE, None

    def look(self):
        """Also judge the status. The last change of the lab is a minute old."""
        super().look()
        lines = [line for line in self._cluster.live.document().harm if line.kind in ("no-path", "no-map")]
        named = _guests_in(guest for line in lines for guest in line.guests)
        if healthy := named - self._guests.without(hardware.serving(self._san)).keys():
            self._watcher.violated("healthy guest in status", str(sorted(healthy)))
        missing = self._lost() - named
        if len(missing) > sum(line.more for line in lines):
            self._watcher.violated("guest missing in status", str(sorted(missing)))


def _guests_in(texts):
    return {guest for text in texts for guest in _GUEST.findall(text)}
