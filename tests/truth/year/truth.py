"""What really happened, as spans of the time of day. Only the lab is asked, and nothing of pathfleet computes."""

import asyncio
import time
from collections import defaultdict

from pathfleet.lab.storage.lvm import guest_title

_LOOK_SECONDS = 0.5


def union(spans):
    joined = []
    for start, end in sorted(spans):
        if joined and start <= joined[-1][1]:
            joined[-1] = joined[-1][0], max(end, joined[-1][1])
        elif start < end:
            joined.append((start, end))
    return joined


def clipped(spans, since, until):
    return union((max(start, since), min(end, until)) for start, end in spans)


def minus(spans, others):
    rest = union(spans)
    for first, last in others:
        rest = union(part for start, end in rest for part in ((start, min(end, first)), (max(start, last), end)))
    return rest


def seconds(spans):
    return sum(end - start for start, end in spans)


class Truth:
    """`spans` are by state and subject, which is the name of a guest or host, a WWID, or None for the site.

    The site is `recorded` or `troubled`, and a host `measured`. A guest or LUN is `without-io`, `planned`, `failing`,
    on its `last-path`, `unknown` or `flooded`, and a guest can be `flooding`. `capacity` has each change and time.
    `drops` and `link_errors` have the times and numbers of what was done to the `worn_port`, which is an id.
    `notes` are lists that the events of a chapter leave for its checks, by a name of its choice.
    """

    def __init__(self, hosts):
        self.spans = defaultdict(list)
        self.hosts = list(hosts)
        self.guests = set()
        self.luns = set()
        self.capacity = []
        self.worn_port = None
        self.drops = []
        self.link_errors = []
        self.notes = defaultdict(list)

    def turns(self):
        """Return the spans in which one guest was flooding."""
        return [span for guest in sorted(self.guests) for span in self.times("flooding", guest)]

    def times(self, state, subject=None):
        return union(self.spans[state, subject])

    def capacity_at(self, moment):
        """Return the size of all LUNs, and that of their volumes. Before the first look, these are the first ones."""
        earlier = [figures for since, figures in self.capacity if since <= moment]
        return earlier[-1] if earlier else self.capacity[0][1]


class Witness:
    """Writes the `truth` of a site. Call `look` before and after a step of the clock. `is_planned`: the faults are."""

    def __init__(self, site):
        self.truth = Truth(site.san.nodes)
        self.is_planned = False
        self._site = site
        self._states = set()
        self._lost_requests = set()
        self._looked_at = time.time()

    async def run(self):
        while True:
            self.look()
            await asyncio.sleep(_LOOK_SECONDS)

    def look(self, *, has_stepped=False):
        self._site.san.clock.catch_up()
        now = time.time()
        for state in () if has_stepped else self._states:
            spans = self.truth.spans[state]
            goes_on = spans and spans[-1][1] == self._looked_at
            spans.append((spans.pop()[0] if goes_on else self._looked_at, now))
        self._looked_at = now
        self._states = set(self._present_states())
        capacity = self._capacity()
        if not self.truth.capacity or self.truth.capacity[-1][1] != capacity:
            self.truth.capacity.append((now, capacity))

    def _present_states(self):
        site = self._site
        if site.san.applied or site.agents.keys() != site.san.nodes.keys():
            yield "troubled", None
        if not site.agents:
            return
        yield "recorded", None
        yield from (("measured", host) for host in site.agents)
        for host, node in site.san.nodes.items():
            for wwid, map_ in () if node.kernel.is_shut_down else node.kernel.maps.items():
                guests = [guest_title(number) for number in site.groups.guests_on(wwid, host)]
                self.truth.guests.update(guests)
                self.truth.luns.add(wwid)
                states = self._states_of(node.kernel, map_) if host in site.agents else ["unknown"]
                yield from ((state, subject) for state in states for subject in (wwid, *guests))
                if (wwid, host) in site.san.fabric.floods:
                    yield "flooding", guests[0]
                if any(flooded == wwid for flooded, _ in site.san.fabric.floods):
                    yield from (("flooded", subject) for subject in (wwid, *guests))

    def _states_of(self, kernel, map_):
        working = [path for path in map_.paths if path.active and kernel.carries(path)]
        is_stalled = self._has_lost_request(kernel, map_) or map_.suspended
        if working and not is_stalled:
            return ["last-path"] if len(working) == 1 else []
        states = ["without-io"]
        if self.is_planned:
            states.append("planned")
        if not (map_.queue or is_stalled):
            states.append("failing")
        return states

    def _has_lost_request(self, kernel, map_):
        """A request into a path that drops frames stays open, even after the map has failed that path."""
        used = [path for group in map_.groups[map_.current :][:1] for path in group if path.active]
        for path in map_.paths:
            if path.nexus.dropping is None or not kernel.fabric.reachable(path.nexus):
                self._lost_requests.discard(id(path))
            elif path in used:
                self._lost_requests.add(id(path))
        return any(id(path) in self._lost_requests for path in map_.paths)

    def _capacity(self):
        size = sum(lun.size for lun in self._site.san.fabric.luns.values())
        groups = self._site.groups.by_name.values()
        return size, sum(volume.size for group in groups for volume in group.volumes.values())
