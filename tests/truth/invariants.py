"""What must hold after each step of a generated history. The lab's hardware is the judge."""

from __future__ import annotations

import time
from collections import Counter
from dataclasses import dataclass, field

from msgspec.structs import replace

from pathfleet.cli.view.one_line import CRITICAL, OK, WARNING, verdict
from pathfleet.lab.fabric.fabric import Access
from tests.truth import hardware
from tests.truth.agreement import audit_disagreements, cells_of, disagreements
from tests.truth.captured import audit_of, captures_of
from tests.truth.excuses import Excuse

#: As in docs/development/causes.md: so many losses make a part come and go, for at least this time.
_LOSSES, _UNSTEADY_SECONDS = 3, 500
#: Neither the present state of the lab nor an audit shows these problems.
_OF_THE_PAST = ("io-failed", "alert-route-failing")
#: As in docs/maintenance.md: after a boot, storage that nothing waits for may take this time.
_BOOT_SECONDS = 180


@dataclass
class Outcome:
    """`violations`: the first of each rule. `answers`: those of `impact` while all nodes reported.

    `procedures`: how those of the admins went. `excuses`: each `Excuse` that a judge needed.
    `excuses_of_disks`: the same for the chapter with moving disks, which is a history of its own.
    `removals`: how the commands that destroy something went. `deadlines`: the results of that chapter.
    """

    violations: dict = field(default_factory=dict)
    answers: Counter = field(default_factory=Counter)
    procedures: Counter = field(default_factory=Counter)
    excuses: set = field(default_factory=set)
    removals: Counter = field(default_factory=Counter)
    log: list = field(default_factory=list)
    deadlines: list = field(default_factory=list)
    excuses_of_disks: set = field(default_factory=set)


def _present(status):
    return replace(status, problems=tuple(found for found in status.problems if found.code not in _OF_THE_PAST))


class Watcher:
    """`losses`: the working connections before and after each fault. `allowed`: hardware that can go, by part.

    `is_remembered` confirms a problem that is about the past, not about the hardware.
    Without `guests`, the use of all LUNs is unknown.
    """

    def __init__(self, cluster):
        self.outcome = Outcome()
        self.losses = []
        self.allowed = {}
        self.guests = None
        self.is_remembered = lambda _: False
        self._cluster, self._san = cluster, cluster.san
        self._wired = {cell: len(paths) for cell, paths in hardware.paths(self._san).items()}
        self._flapped = {}
        self._weak = hardware.weak(self._san)
        self._on_one_disk = {cell for cell, disks in hardware.wiring(self._san).items() if cell[1].mount and disks[1:]}
        self.step = ""
        self._lost_in_error, self._on_standby = set(), set()
        self._ids = None
        self._earlier = []
        self._last_reported_paths = {}
        self._never_used = {lun.wwid for lun in self._san.topology.luns}

    @property
    def unused(self):
        """The WWIDs of the LUNs that are not mounted, and on which no host runs a guest."""
        luns = [lun for lun in self._san.topology.luns if not lun.mount] if self.guests else []
        return {lun.wwid for lun in luns if not any(self.guests.runs(host, lun) for host in lun.hosts)}

    @property
    def booting(self):
        """By host, the seconds that its storage may still take."""
        left = {name: _BOOT_SECONDS - node.kernel.uptime() for name, node in self._san.nodes.items()}
        return {name: seconds for name, seconds in left.items() if seconds > 0}

    async def wait_for_boots(self, step):
        """Wait if a boot may hold problems back. States, answers and the errors of guests must be right even now."""
        live, self.step, booting = self._cluster.live, step, self.booting
        status = live.document() if booting else None
        if not status:
            return
        postponed = {name for name, more in live.view.for_alerts(time.time()).items() if more.postponed}
        held_back = (each for each in status.problems if each.severity == "info" or each.id in postponed)
        if not any(booting.keys() & each.nodes for each in held_back):
            return
        for rule, text in (*self._cells(status, CRITICAL), *self._answers(live.fabric.document(with_answers=True))):
            self.violated(rule, text)
        in_error = {node for problem in status.problems if problem.severity == "error" for node in problem.nodes}
        for outage in self.guests.outages.values() if self.guests else ():
            if hardware.reports(self._san.nodes[outage.host]) and outage.host not in in_error:
                self.violated("no error", f"{outage.lun} has no path under {outage.user} on {outage.host}")
        await self._cluster.after(max(booting.values()) + 1)

    def has_flapped(self):
        """Note that the last loss was one of a series."""
        before, after = self.losses[-1]
        self._flapped |= dict.fromkeys(before - after, time.time())

    def keeps(self, before):
        """Check that the LUNs that were usable still are."""
        for (host, lun), left in hardware.serving(self._san).items():
            if before[host, lun] and not left:
                self.violated("unsafe answer", f"{lun.name} on {host} has no path")

    def look(self, step, *, is_repair, is_quiet=False):
        live, self.step = self._cluster.live, step
        status, fabric = live.document(), live.fabric.document(with_answers=True)
        line = verdict(status)
        self.outcome.log += [f"{step}: {line.line.partition('|')[0]}"]
        self.outcome.log += [f"    {cause.severity} {cause.id} {cause.state}" for cause in status.causes]
        present = _present(status)
        differences = disagreements(live, status, fabric, line, self._cluster, unused=self.unused)
        checks = (
            self._past(status),
            self._cells(status, verdict(present).code),
            self._errors_need_harm(present),
            self._dangers(status),
            self._audit(present),
            self._errors_stay(verdict(present).code, is_repair=is_repair),
            self._answers(fabric),
            self._blame(status.causes, fabric),
            self._one_cause(status.causes),
            self._recovery(present, fabric, line, is_quiet=is_quiet),
            (("outputs disagree", text) for text in differences),
        )
        for check in checks:
            for rule, text in check:
                self.violated(rule, text)

    def look_without_store(self, step):
        """Check that nothing counts as known, once the store has failed for longer than a heartbeat lasts."""
        live, self.step = self._cluster.live, step
        status, fabric = live.document(), live.fabric.document(with_answers=True)
        line = verdict(status)
        self.outcome.log.append(f"{step}: {line.line.partition('|')[0]}")
        if line.code == OK or "store-unavailable" not in {found.code for found in status.problems}:
            self.violated("store failure hidden", line.line)
        if known := {cell.state.value for lun in status.luns for cell in lun.nodes.values()} - {"unknown"}:
            self.violated("wrong state", f"LUNs are {known}")
        if allowed := [part for part, answer in fabric.answers.items() if answer in ("yes", "without-spare")]:
            self.violated("unsafe answer", f"{allowed} can go")
        silent = {node for found in status.problems if found.code == "node-not-reporting" for node in found.nodes}
        if blamed := silent & self._cluster.agents.keys():
            self.violated("wrong blame", f"the agents of {blamed} run")
        for rule, text in self._errors_stay(verdict(_present(status)).code, is_repair=False):
            self.violated(rule, text)

    def violated(self, rule, text):
        self.outcome.violations.setdefault(rule, f"after '{self.step}': {text}")
        self.outcome.log.append(f"    VIOLATION {rule}: {text}")

    @property
    def _all_report(self):
        return all(map(hardware.reports, self._san.nodes.values()))

    def _past(self, status):
        for each in status.problems:
            if each.code in _OF_THE_PAST and not self.is_remembered(each):
                yield "false alarm", f"{each.id} for {each.cells}"

    def _cells(self, status, code):
        rows, serving = {row.wwid: row.nodes for row in status.luns}, hardware.serving(self._san)
        cells = hardware.paths(self._san).items()
        self._last_reported_paths |= {cell: paths for cell, paths in cells if cell[0] in self._cluster.agents}
        for (host, lun), paths in cells:
            if lun.mount:
                yield from self._disk_in_use(host, lun, paths, status, code)
                continue
            cell, wired = rows.get(lun.wwid, {}).get(host), self._wired[host, lun]
            shown = cell.state.value if cell else "absent"
            node = self._san.nodes[host]
            if not hardware.reports(node, lun):
                is_bare = node.powered and node.agent_runs and not node.kernel.maps and node.kernel.paths
                right = ("missing",) if is_bare and shown == "missing" else ("unknown",)  # the kernel shows it
            elif not paths:
                right = ("failed", "missing")
            elif not serving[host, lun]:
                right = ("degraded", "failed")
            else:
                right = (
                    ("degraded",) if len(paths) < wired or self._san.fabric.lun(lun.name).successor else ("optimal",)
                )
            text = f"{lun.name} on {host} is {shown} with {len(paths)} of {wired} paths, exit code {code}"
            if shown not in right:
                yield "looks healthy" if shown in ("optimal", "absent") else "wrong state", text
            elif shown == "degraded" and (cell.paths_active, cell.paths_total) != (len(paths), wired):
                yield "wrong count", f"{text}, shown as {cell.paths_active}/{cell.paths_total}"
            if code == OK and "optimal" not in right:
                yield "cluster looks healthy", text
            if code != CRITICAL and "missing" in right and not self._is_known_as_unused(lun):
                yield "no error", text

    def _is_known_as_unused(self, lun):
        """A silent host that had a path leaves the use unknown. That counts as use."""
        silent = {*lun.hosts} - self._cluster.agents.keys()
        may_hide_user = any(self._last_reported_paths.get((host, lun)) for host in silent)
        return lun.wwid in self.unused and not may_hide_user

    def _errors_need_harm(self, status):
        """While all nodes report, an error needs a lost LUN that has had a user, or a path to another LUN."""
        self._never_used &= self.unused
        lost = {lun.wwid for (_, lun), left in hardware.serving(self._san).items() if not left}
        has_harm = lost - self._never_used or any(live.successor for live in self._san.fabric.luns.values())
        if self._all_report and not has_harm:
            # `_dangers` judges that one, which only a working path can end
            errors = (each for each in status.problems if each.severity == "error")
            yield from (("error without harm", each.id) for each in errors if each.code != "path-of-another-lun")

    def _disk_in_use(self, host, lun, paths, status, code):
        """A LUN without a map has no cell. It is a problem if it has other disks, and an error if its disk fails."""
        node = self._san.nodes[host]
        if not (node.powered and node.agent_runs and any(path.lun.lun is lun for path in node.kernel.mounts)):
            return
        is_named = (host, lun.wwid) in cells_of(status, "component-device-in-use")
        is_cut_off = any(disk.node == host for cause in status.causes for disk in cause.disks)
        if is_named and (host, lun) not in self._on_one_disk:
            yield "false alarm", f"{lun.name} has only one disk on {host}"
        is_problem = not paths or (host, lun) in self._on_one_disk
        is_severe_enough = code in (WARNING, CRITICAL) if paths else code == CRITICAL
        if is_problem and not (is_severe_enough and (is_named or is_cut_off)):
            yield "no error", f"{lun.name} is mounted on one path of {host}, exit code {code}"

    def _dangers(self, status):
        """Compare the problems that no failed path shows with the hardware."""
        weak, single = (cells_of(status, code) for code in ("luns-below-peers", "single-point-of-failure"))
        if wrong := (weak - self._weak.keys()) | (single - {cell for cell, parts in self._weak.items() if parts}):
            yield "false alarm", f"{wrong} are not weaker than their peers"
        if not self._san.applied and (unnamed := self._weak.keys() - weak - single):
            yield "looks healthy", f"{unnamed} have fewer paths than their peers"
        elsewhere = {
            (host, lun.wwid)
            for (host, lun), paths in hardware.paths(self._san).items()
            if self._san.fabric.lun(lun.name).successor and not lun.mount
            if paths and hardware.reports(self._san.nodes[host])
        }
        named = cells_of(status, "path-of-another-lun")
        if unnamed := elsewhere - named:
            yield "looks healthy", f"{unnamed} lead to another LUN"
        reused = {live.lun.wwid for live in self._san.fabric.luns.values() if live.successor}
        # without a path that responds, nothing can show that the LUN is right again
        asked = {(host, lun.wwid) for (host, lun), paths in hardware.paths(self._san).items() if paths}
        if wrong := {
            cell for cell in named & asked if cell[1] not in reused and hardware.reports(self._san.nodes[cell[0]])
        }:
            yield "false alarm", f"{wrong} lead to their own LUN"

    def _audit(self, status):
        """Compare with an audit of bundles. It cannot know less than status only while all nodes report."""
        if self._all_report:
            audit = audit_of(self._san, self._earlier)
            yield from (("audit disagrees", text) for text in audit_disagreements(status, audit))
        if self._all_report:
            self._earlier = self._earlier or captures_of(self._san)

    def _errors_stay(self, code, *, is_repair):
        """While all LUNs in use that were unusable at an error still are, only a repair can end it."""
        unused = self.unused
        lost = {cell for cell, left in hardware.serving(self._san).items() if not left and cell[1].wwid not in unused}
        mounted = {(host, path.lun.lun) for host, node in self._san.nodes.items() for path in node.kernel.mounts}
        lost = {cell for cell in lost if not cell[1].mount or cell in mounted}
        paths = hardware.paths(self._san)
        on_standby = {cell for cell in lost if any(getattr(path, "active", False) for path in paths[cell])}
        returned, self._on_standby = on_standby - self._on_standby, on_standby
        if self._lost_in_error and self._lost_in_error <= lost and code != CRITICAL and not is_repair:
            if returned & self._lost_in_error and self._lost_in_error <= on_standby:
                self.outcome.excuses.add(Excuse.STANDBY_RETURNED)
            else:
                yield "error lowered", f"exit code {code}"
        self._lost_in_error = lost if code == CRITICAL else set()

    def _answers(self, fabric):
        if self._all_report:
            self.outcome.answers.update(fabric.answers.values())
        parts = hardware.components(self._san, fabric)
        self.allowed = {part: parts[part] for part in parts if fabric.answers[part] in ("yes", "without-spare")}
        for (host, lun), nexuses in hardware.serving(self._san).items():
            for part, names in self.allowed.items():
                left = [nexus for nexus in nexuses if names.isdisjoint(nexus.parts)]
                text = f"{part} is '{fabric.answers[part]}' for {lun.name} on {host}"
                if nexuses and not left:
                    yield "unsafe answer", text
                elif any(map(self._is_sound, nexuses)) and not any(map(self._is_sound, left)):
                    yield "unsound spare", text

    def _is_sound(self, nexus):
        flaps = time.time() - self._flapped.get(hardware.connection_of(nexus), 0) < _UNSTEADY_SECONDS
        # only multipathd finds marginal paths
        return not flaps and (nexus.array.native or not self._san.fabric.is_marginal(nexus))

    def _blame(self, causes, fabric):
        """A loss can count against a part only if it took all working connections of that part, and no others."""
        # nodes forget a dead connection without LUNs
        listed = {hardware.plain(each.id) for each in fabric.connections}
        seen = [(before & listed, after & listed) for before, after in self.losses]
        found = {cause.id: cause for cause in self._cluster.live.fabric._seen.causes}
        for cause in causes:
            part = self._cluster.live.fabric.parts.get(cause.id.removeprefix("unsteady:"))
            if part is None:
                continue
            own = {hardware.plain(each.id) for n, each in enumerate(fabric.connections) if part.through >> n & 1}
            if cause.state == "unsteady":
                if part.kind == "controller":  # it also takes its ports without LUNs, whose group no host knows
                    (name,) = hardware.components(self._san, fabric)[part.id]
                    own |= {*map(hardware.connection_of, self._san.fabric.through(name))}
                losses = sum(before > after and before - after == before & own for before, after in seen)
                flapping = found[cause.id].flapping
                if flapping and flapping.blame.partly:  # blames something unseen within the part
                    losses = sum(len(before - after) > 1 and before - after <= own for before, after in seen)
                if losses < _LOSSES and not self._is_marginal(own):
                    yield "wrong blame", f"{cause.id} after {losses} losses of its own"
            elif cause.kind != "scattered" and own & hardware.connected(self._san):
                yield "working part named", cause.id
            elif cause.kind == "adapter" and not cause.also_possible and not self._has_fault(own):
                yield "wrong blame", f"{cause.id}: {cause.remedy}"  # the admin would replace it

    def _is_marginal(self, connections):
        nexuses = (nexus for name in self._san.fabric.marginal for nexus in self._san.fabric.through(name))
        return not connections.isdisjoint(map(hardware.connection_of, nexuses))

    def _has_fault(self, connections):
        through = (self._san.fabric.through(fault.component) for fault in self._san.applied)
        return any(nexuses and {*map(hardware.connection_of, nexuses)} <= connections for nexuses in through)

    def _one_cause(self, causes):
        named = [cause.id for cause in causes if cause.state != "unsteady" and cause.severity != "info"]
        if [fault.fault for fault in self._san.applied] == ["break"] and self._all_report and len(named) > 1:
            broken = self._san.applied[0].component
            if {*named} - self._unseen_controller(broken):
                yield "split cause", f"{broken} is {named}"
            else:
                self.outcome.excuses.add(Excuse.UNSEEN_CONTROLLER)

    def _unseen_controller(self, name):
        """Return the ports of a controller that no host can recognize.

        NVMe does not tell which ports share one. In SCSI, the only group with LUNs can as well be the whole array.
        """
        nexuses = self._san.fabric.through(name) if self._san.kind(name) == "controller" else ()
        wired = [(lun.array, each in nexuses) for (_, lun), of in hardware.wiring(self._san).items() for each in of]
        if any(is_own and (array, False) not in wired for array, is_own in wired):
            return {f"array-port:{nexus.target.address}" for nexus in nexuses}
        return {f"array-port:{nexus.target.address}" for nexus in nexuses if nexus.transport == "nvme-tcp"}

    def _recovery(self, status, fabric, line, *, is_quiet):
        if self._san.applied:
            return
        self._ids = self._ids or set(fabric.answers)
        if self._ids != set(fabric.answers):
            yield "ids changed", str(sorted(self._ids ^ set(fabric.answers)))
        is_unsteady = any(cause.state == "unsteady" for cause in status.causes) and not is_quiet
        others = [each for each in status.problems if each.plugin != "OK" and not self.is_built_in(each)]
        if any(cause.state != "unsteady" for cause in status.causes) or (others and not is_unsteady):
            yield "not healthy again", line.line
        if (is_quiet or not self.losses) and "cannot-tell" in (fabric.answers[each.id] for each in fabric.fabrics):
            yield "no definite answer", str(fabric.answers)

    def is_built_in(self, problem):
        """Return whether the SAN has this problem while all its parts work."""
        best = {"no-optimized-path": Access.NON_OPTIMIZED, "luns-standby-only": Access.STANDBY}.get(problem.code)
        if best is None:  # `_dangers` and `_disk_in_use` compare these with the hardware
            return problem.code in ("component-device-in-use", "luns-below-peers", "single-point-of-failure")
        only = {
            (host, lun.wwid)
            for (host, lun), paths in hardware.paths(self._san).items()
            if {self._san.fabric.access(path.nexus, path.lun) for path in paths} == {best}
        }
        return {(node, wwid) for each in problem.cells for node in each.nodes for wwid in each.luns} <= only
