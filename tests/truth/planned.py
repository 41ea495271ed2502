"""What must hold for planned work. This judge knows the lab and the exit codes, and nothing that pathfleet thinks."""

from __future__ import annotations

import math
import time
from dataclasses import dataclass, field

from tests.truth import hardware
from tests.truth.excuses import Excuse

#: A fault that changes no link or session shows after the path checkers have run, and a silent node after its lease.
_NOTICE_SECONDS = 25
#: After this time without a fault, all paths are back and steady.
_CALM_SECONDS = 90
#: After a jump of the clocks, reports look stale until their agents write them again.
_REFRESH_SECONDS = 60
#: As in docs/development/causes.md: so many losses make a part come and go.
_LOSSES = 3


@dataclass
class Trouble:
    """A fault or the failover of an array, and when it began and ended."""

    fault: str
    name: str
    value: str
    begin: float
    end: float = math.inf
    is_failover: bool = False

    def stops(self, nexus, lun):
        """Return whether it stops I/O on a path."""
        match self.fault:
            case "break" | "logout":
                return self.name in (nexus.host, *nexus.parts, *nexus.initiator.nics)
            case "unmap":
                return self.name == lun.name and self.value in ("", nexus.host)
            case "alua":
                where, _, state = self.value.partition("=")
                return self.name == lun.name and where in nexus.parts and state != "optimized"
        return False


@dataclass(eq=False)
class Work:
    """One `start`, outage and `end` for the lab's components `names`. Times are monotonic.

    `cured`: the faults that it ended.
    `was_down`: all its connections were down at one time, or its node was off. `is_mimicked`: faults alone did that
    before the outage. `was_seen`: a host could tell its outage from the other admin's.
    `served`: the hosts with their LUNs that had a path at its start. `cut_off`: since when they have had none.
    `harm`: an outage that `end` must name. `is_blamed`: `end` has named one, so that similar work must not begin.
    `at_risk`: the hosts with their LUNs that may have had an outage.
    """

    names: frozenset
    asked: float
    cured: tuple = ()
    is_open: bool = False
    is_down: bool = False
    is_done: bool = False
    was_down: bool = False
    is_mimicked: bool = False
    was_seen: bool = False
    served: frozenset = frozenset()
    cut_off: dict = field(default_factory=dict)
    may_have_harmed: bool = False
    at_risk: set = field(default_factory=set)
    harm: str = ""
    is_blamed: bool = False

    def __str__(self):
        return " ".join(sorted(self.names))

    def takes(self, nexus):
        return not self.names.isdisjoint((nexus.host, *nexus.parts))


class Judge:
    """`troubles`: all faults so far. `guests`: the hosts that run guests while they have power.

    `jumped`: when the clocks were last set.
    """

    def __init__(self, san, outcome):
        self.troubles, self.guests, self.jumped = [], {*san.nodes}, -math.inf
        self._san, self._outcome, self._works = san, outcome, []
        self._wiring = hardware.wiring(san)
        self._nexuses = [nexus for of_host in san.fabric.nexuses.values() for nexus in of_host]

    def look(self):
        """Note which parts are down. Call it after each change in the lab."""
        for work in self._works:
            if work.names <= self._san.nodes.keys():
                work.was_down |= not any(self._san.nodes[name].powered for name in work.names)
                work.was_seen = True
            else:
                own = [*filter(work.takes, self._nexuses)]
                work.was_down |= not any(map(self._san.fabric.reachable, own))
                work.was_seen |= work.is_down and any(self._shows(work, each) for each in own)
            if work.was_down and not (work.is_down or work.is_done or work.is_mimicked):
                work.is_mimicked = self._is_down_by_faults(work)
            if work.is_open:
                self._note_outages(work)

    def _note_outages(self, work):
        now = time.monotonic()
        serving = hardware.serving(self._san)
        work.may_have_harmed |= any(
            not paths and self._wiring[host, lun] and self._san.nodes[host].powered and host not in work.names
            for (host, lun), paths in serving.items()
        )
        work.may_have_harmed |= any(
            each.end > work.asked - _NOTICE_SECONDS and each.fault in ("unmap", "alua") for each in self.troubles
        )
        changed = {each.name for each in self.troubles if each.end > work.asked - _NOTICE_SECONDS}
        work.at_risk |= {cell for cell, paths in serving.items() if not paths or cell[1].name in changed}
        paths = hardware.paths(self._san)
        for host, lun in work.served:
            is_needed = lun.in_use and not self.guests.isdisjoint(lun.hosts)
            if not paths[host, lun]:
                work.cut_off.setdefault((host, lun), now)
            elif now - work.cut_off.pop((host, lun), now) > _NOTICE_SECONDS and self._was_watching(host):
                work.harm = f"{host} had no path to {lun.name}" if is_needed else work.harm

    def _was_watching(self, host):
        """Return whether a host has had neither a window nor a fault of its own."""
        return all(host not in work.names for work in self._works) and all(each.name != host for each in self.troubles)

    def _shows(self, work, nexus):
        """Return whether a host can tell that a connection fails because of this work, and no other."""
        others = (each for each in self._works if each.is_open and each is not work and nexus.host not in each.names)
        return self._san.nodes[nexus.host].powered and not any(each.takes(nexus) for each in others)

    def _is_down_by_faults(self, work):
        now = [each for each in self.troubles if each.end == math.inf and each.fault in ("break", "logout")]
        if work.names <= self._san.nodes.keys():
            return any(each.name in work.names for each in now)
        return all(any(each.stops(nexus, None) for each in now) for nexus in filter(work.takes, self._nexuses))

    def has_work(self, name):
        """Return whether a component has a window, or its outage is not over."""
        return any(name in each.names for each in self._works if each.is_open or not each.is_done)

    def started(self, work, code):
        """Judge the exit code of `start`."""
        others = [each for each in self._works if each.is_open or not each.is_done]
        blamed = [each for each in self._works if each.is_blamed]
        if code == 2 and any(self._risks_again(work, each) for each in blamed):
            return
        if any(self._repeats(work, each) or self._is_next(work, each) for each in blamed):
            if code:
                return
            self._violated("outage repeated", f"start for {work} exits with 0 after an outage")
        if code == 0:
            work.is_open = True
            work.served = frozenset(
                key for key, paths in hardware.serving(self._san).items() if paths and not key[1].mount
            )
            self._works.append(work)
            self.look()
        elif not others and self._is_calm(work) and self._can_go(work):
            if code == 3 and work.asked - self.jumped <= _REFRESH_SECONDS:
                self._outcome.excuses.add(Excuse.CLOCKS_JUMPED)
            else:
                self._violated("sound work refused", f"start for {work} exits with {code}")

    def _repeats(self, work, earlier):
        """Return whether work takes out all that earlier work did, as a switch does with one of its ports."""
        if work.names == earlier.names:
            return True
        if not self._san.nodes.keys().isdisjoint(work.names | earlier.names):
            return False
        taken = [*filter(earlier.takes, self._nexuses)]
        return bool(taken) and all(map(work.takes, taken))

    def _is_next(self, work, earlier):
        """Return whether work is on the next node, or on another working switch or controller of the same array."""
        kinds = {self._san.fabric.kinds.get(name) for name in work.names | earlier.names}
        if work.names | earlier.names <= self._san.nodes.keys():
            return True
        own, former = ([*filter(each.takes, self._nexuses)] for each in (work, earlier))
        is_same_array = len({nexus.array.name for nexus in own + former}) == 1
        is_alike = kinds == {"switch"} or (kinds == {"controller"} and is_same_array)
        return is_alike and self._is_calm(work)

    def _risks_again(self, work, earlier):
        """Return whether work on hardware takes a path of a LUN that may have had an outage during earlier work."""
        paths = (nexus for cell in earlier.at_risk for nexus in self._wiring[cell])
        return self._san.nodes.keys().isdisjoint(work.names) and any(map(work.takes, paths))

    def _is_calm(self, work):
        """Return whether the SAN has been sound since some time before `start`, apart from what the work cured."""
        losses = sum(each.fault in ("break", "logout") for each in self.troubles)
        faults = (each for each in self.troubles if not each.is_failover and each not in work.cured)
        is_over = (each.end < work.asked - _CALM_SECONDS for each in faults)
        return losses < _LOSSES and all(is_over)

    def _can_go(self, work):
        """Return whether all LUNs of other nodes keep a path, even unused ones, and no guest stops."""
        cables = self._cables(work)
        return work.names.isdisjoint(self.guests) and all(
            host in work.names or not all(work.takes(each) or each.initiator.nics in cables for each in nexuses)
            for (host, _), nexuses in hardware.serving(self._san).items()
        )

    def _cables(self, work):
        # in the lab, VLANs on one interface have a cable and a switch each, but real ones share them
        ports = (each.initiator for each in self._nexuses if len(each.initiator.nics) == 1)
        return {port.nics for port in ports if not work.names.isdisjoint((port.switch, f"cable:{port.name}"))}

    def goes_down(self, work, before):
        """Judge a planned outage that has just begun. `before`: the serving paths."""
        for (host, lun), left in hardware.serving(self._san).items():
            is_used = host in self.guests if host in work.names else lun.mount or host in self.guests
            if left or not (before[host, lun] and lun.in_use and is_used):
                continue
            if host in work.names:
                if not lun.mount:
                    self._violated("guests stopped", f"{host} is shut down while a guest uses {lun.name}")
            elif excuse := self._excuse(work, host, lun):
                self._outcome.excuses.add(excuse)
            else:
                down = [str(each) for each in self._works if each.is_down and each is not work]
                beside = f", while {' and '.join(down)} is down as planned" if down else ""
                state = "" if self._san.nodes[host].agent_runs else ", whose agent is silent"
                state += ", which has a window" * self.has_work(host)
                self._violated("last path taken", f"{work} takes the last path of {lun.name} on {host}{state}{beside}")

    def _excuse(self, work, host, lun):
        """A fault excuses a loss only on a path that was sound at `start`, and that no planned outage takes."""
        down = [each for each in self._works if each.is_down]
        for nexus in self._wiring[host, lun]:
            faults = [each for each in self.troubles if each.stops(nexus, lun) and each.end > work.asked]
            if any(each.end == math.inf for each in faults) and not any(each.takes(nexus) for each in down):
                if all(each.begin > work.asked for each in faults):
                    return Excuse.LATER_FAULT
                if all(each.begin > work.asked or self._is_unnoticed(each, nexus, work.asked) for each in faults):
                    return Excuse.UNNOTICED_AT_START
        if any(each.is_mimicked and not each.is_open for each in down):
            return Excuse.MIMICKED_OUTAGE
        return None

    def _is_unnoticed(self, trouble, nexus, when):
        """Return whether a fault is so new that no report can have it."""
        silent = (each for each in self.troubles if (each.fault, each.name) == ("agent", nexus.host))
        is_hidden = trouble.fault not in ("break", "logout") or nexus.transport == "sas" or trouble.name == nexus.host
        is_hidden |= any(when - _NOTICE_SECONDS < each.begin <= when < each.end for each in silent)
        return is_hidden and when - trouble.begin < _NOTICE_SECONDS

    def ended(self, work, code, *, expects_outage=True):
        """Judge the exit code of `end`. With 1, it has ended the window."""
        if code == 1 and not work.may_have_harmed:
            self._violated("outage invented", f"end for {work} exits with 1")
        if code == 0 and work.harm:
            self._violated("outage unnamed", f"end for {work} exits with 0, although {work.harm}")
        if code > 1:
            if self._is_calm(work) and not work.was_seen:
                self._outcome.excuses.add(Excuse.HIDDEN_OUTAGE)
            elif self._is_calm(work) and self._awaits_hidden(work):
                self._outcome.excuses.add(Excuse.AWAITS_HIDDEN_OUTAGE)
            elif self._is_calm(work):
                self._violated("sound work unfinished", f"end for {work} exits with {code}")
            return
        work.is_open, work.is_blamed = False, code == 1
        if expects_outage and not work.was_down:
            self._violated("ended without an outage", f"{work} was never down")
        for nexus, lun in self._dead(work):
            faults = [each for each in self.troubles if each.end == math.inf and each.stops(nexus, lun)]
            if faults and all(self._is_unnoticed(each, nexus, time.monotonic()) for each in faults):
                self._outcome.excuses.add(Excuse.UNNOTICED_AT_END)
            else:
                self._violated("ended with a dead path", f"{work} lacks {nexus.name} for {lun.name}")
                return

    def _is_left_to_own_window(self, host, work):
        """Return whether a silent node without guests has a window, and another node shows that the part works.

        The end of that window is judged by all paths of the node.
        """
        node = self._san.nodes[host]
        has_window = any(each.is_open and host in each.names for each in self._works)
        if not has_window or host in self.guests or (node.powered and node.agent_runs):
            return False
        of_others = (paths for (name, _), paths in hardware.paths(self._san).items() if name != host)
        return any(work.takes(path.nexus) for paths in of_others for path in paths)

    def _awaits_hidden(self, work):
        """Return whether all paths of a node need a part that may still restart, as far as any host can know."""
        hidden = (each for each in self._works if each.is_open and each.is_done and not each.was_seen)
        return any(self._needs(host, other) for other in hidden for host in work.names & self._san.nodes.keys())

    def _needs(self, host, work):
        cables = self._cables(work)
        own = (nexuses for (name, _), nexuses in self._wiring.items() if name == host and nexuses)
        return any(all(work.takes(each) or each.initiator.nics in cables for each in nexuses) for nexuses in own)

    def _dead(self, work):
        """Return the awaited paths of a part that are dead. A LUN without a map has only the disk that is mounted."""
        found = []
        for (host, lun), paths in hardware.paths(self._san).items():
            mounted = [path.nexus for path in self._san.nodes[host].kernel.mounts if path.lun.lun is lun]
            wired, working = mounted if lun.mount else self._wiring[host, lun], [path.nexus for path in paths]
            found += [(nexus, lun) for nexus in wired if work.takes(nexus) and nexus not in working]
        return [(nexus, lun) for nexus, lun in found if not self._is_left_to_own_window(nexus.host, work)]

    def left_open(self, work, code):
        """Judge an `end --no-outage` after all repairs."""
        if code > 1:
            self._violated("no way out", f"end for {work} exits with {code} after all repairs")
        else:
            self.ended(work, code, expects_outage=False)

    def _violated(self, rule, text):
        self._outcome.violations.setdefault(rule, text)
        self._outcome.log.append(f"    VIOLATION {rule}: {text}")
