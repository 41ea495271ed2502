"""The NVMe namespaces of this node, with the lost ones and the controllers that the kernel gave up."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.agent.maps.known_maps import KnownMaps
from pathfleet.core.maps import arrays
from pathfleet.core.maps.deadlines import DRIFT_SECONDS
from pathfleet.core.maps.health import Hold, judge_all
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.maps.nvme import ENDING_STATES, Association, with_surplus_as_standby
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import GUEST, Users
from pathfleet.system.fabric.nvme import Namespaces, Reading
from pathfleet.system.process.state_file import KeptFile

#: A namespace that leaves this long before its timers end was detached. The time that is left falls in steps.
_EARLY_SECONDS: Final = 3 * DRIFT_SECONDS


class _Content(Struct, frozen=True):
    """The file: each controller with the WWIDs of its namespaces."""

    controllers: tuple[tuple[Association, tuple[str, ...]], ...] = ()
    version: int = 1


class NvmeSource:
    """The second source of LUNs, beside multipathd."""

    def __init__(self, reader: Namespaces, known: KnownMaps, directory: Path | None) -> None:
        self.reader = reader
        self.known = known
        self._file = KeptFile(directory, "controllers", _Content(), if_damaged="leave")
        self._reading = Reading()
        #: The NQNs of all subsystems. One without controllers stays only while one of its disks is open.
        self._subsystems: frozenset[str | None] = frozenset()
        #: The last disk of each namespace that this agent saw.
        self._disks: dict[str, str] = {}
        self._seen: set[str] = set()
        #: The namespaces that a timer of the kernel was about to remove when they were last seen.
        self._expiring: frozenset[str] = frozenset()
        #: The configured number of paths of the namespaces that have one.
        self.paths_expected: Mapping[str, int] = {}
        self._made_of: tuple[object, ...] = ()
        self._snapshot: NodeReading | None = None
        self._content = self._file.content

    def needs_look(self) -> bool:
        """Return whether the node has, had or may have got NVMe of a SAN."""
        return bool(self._reading.error or self.known.lost) or not self.reader.is_still_empty()

    def look(self, now: float) -> bool:
        """Read sysfs. Return whether something changed. Blocks, so call it in a thread."""
        reading = self.reader.read(now)
        is_new = reading is not self._reading
        if is_new:
            self._note_timers(reading)
        subsystems = self.reader.subsystems() if is_new or self.known.lost else self._subsystems
        is_new |= subsystems != self._subsystems
        self._reading, self._subsystems = reading, subsystems
        return is_new

    def _note_timers(self, reading: Reading) -> None:
        expiring = set(self._expiring & self.known.present)
        for namespace in reading.namespaces:
            # `nvme disconnect` and a timer end a controller in the same way (`nvme_do_delete_ctrl`)
            if ENDING_STATES.issuperset(path.dev_st for path in namespace.paths):
                continue
            if _may_expire(reading.facts.holds.get(namespace.uuid)):
                expiring.add(namespace.uuid)
            else:
                expiring.discard(namespace.uuid)
        self._expiring = frozenset(expiring)

    def configure(self, paths_expected: Callable[[], Mapping[str, int]]) -> None:
        """Take the configured numbers of paths. A node without namespaces does not ask for them."""
        namespaces = self._reading.namespaces
        of_all_luns = paths_expected() if namespaces else {}
        self.paths_expected = {lun.uuid: of_all_luns[lun.uuid] for lun in namespaces if lun.uuid in of_all_luns}

    def snapshot(self, baseline: Mapping[str, int]) -> NodeReading | None:
        """Return the namespaces of the last look, as the same object if nothing changed. None without any NVMe."""
        reading, known = self._reading, self.known
        if reading.error:
            return NodeReading(Daemon.NOT_RESPONDING, reading.error, gone=known.all())
        if self._inputs(reading, baseline) != self._made_of:
            self._snapshot = self._judged(reading, baseline)
            self._made_of = self._inputs(reading, baseline)  # judging can change the lost namespaces
        elif self._snapshot:
            known.update(self._snapshot.verdicts, frozenset)
        return self._snapshot

    def _inputs(self, reading: Reading, baseline: Mapping[str, int]) -> tuple[object, ...]:
        """Return the values whose change needs a new snapshot."""
        return reading, baseline, self.paths_expected, self.known.lost, self._subsystems

    def _judged(self, reading: Reading, baseline: Mapping[str, int]) -> NodeReading | None:
        facts = replace(reading.facts, baseline=baseline)
        namespaces = tuple(
            with_surplus_as_standby(lun, self.paths_expected.get(lun.uuid)) for lun in reading.namespaces
        )
        verdicts = judge_all(namespaces, facts)
        self.known.update(verdicts, frozenset)
        self.known.note_detached(self.known.just_lost - self._expiring)
        lacking = {*self.known.lost, *(v.map.uuid for v in verdicts if v.total < baseline.get(v.map.uuid, 0))}
        facts = replace(facts, given_up=self._given_up(reading, lacking))
        dead = self._dead(reading)
        if not (reading.controllers or reading.namespaces or self.known.lost):
            return None
        return NodeReading(
            Daemon.RUNNING,
            verdicts=verdicts,
            facts=facts,
            gone=self.known.lost,
            arrays=arrays.arrays(reading.namespaces),
            host_nqns=tuple(sorted({each.association.hostnqn for each in reading.controllers} - {""})),
            dead=dead,
        )

    def _dead(self, reading: Reading) -> dict[str, str]:
        """Return the lost namespaces that may still be open, each with its last disk."""
        present = {each.uuid: each.sysfs for each in reading.namespaces}
        taken, lost, (_, is_new_boot) = {"", *present.values()}, self.known.lost, self.known.boot
        # the kernel gives the name of a disk to another one only after it was closed
        dead = {wwid: name for wwid, name in self._disks.items() if wwid in lost and name not in taken}
        earlier = () if is_new_boot else lost.keys() - self._seen
        self._disks, self._seen = dead | present, present.keys() | (self._seen & lost.keys())
        return {wwid: "" for wwid in earlier if self._has_subsystem(wwid)} | dead

    def _nqns(self, wwid: str) -> set[str]:
        return {each.nqn for each, wwids in self._content.controllers if wwid in wwids}

    def _has_subsystem(self, wwid: str) -> bool:
        """Return whether the kernel may still have the subsystem of a lost namespace."""
        nqns = self._nqns(wwid)
        return not self._subsystems.isdisjoint({None, *nqns}) if nqns else bool(self._subsystems)

    def is_used(self, wwid: str, found: Users | None) -> bool | None:
        """Return whether something has a lost namespace open, None if unknown. `found`: the users of this node."""
        if self._snapshot is None or wwid not in self._snapshot.dead:
            return False
        kinds = {user.kind for user in found.users if wwid in user.luns} if found else set()
        if not self._has_subsystem(wwid):  # a guest can have closed its disk and still run
            return bool(kinds - {GUEST})
        connected = {each.association.nqn for each in self._reading.controllers}
        if kinds or self._nqns(wwid) & self._subsystems - connected:
            return True
        return None if found is None or found.unseen else False

    def _given_up(self, reading: Reading, lacking: set[str]) -> dict[Association, frozenset[str]]:
        """Return the controllers that are gone, each with its namespaces that lack paths. Forget all others."""
        served = defaultdict(set, {each: lacking.intersection(wwids) for each, wwids in self._content.controllers})
        for namespace in reading.namespaces:
            for controller in namespace.subsystem.controllers:
                served[controller.association].add(namespace.uuid)
        self._content = _Content(tuple((each, tuple(sorted(served[each]))) for each in sorted(served) if served[each]))
        there = {controller.association for controller in reading.controllers}
        return {each: frozenset(wwids) for each, wwids in self._content.controllers if each not in there}

    async def keep(self) -> None:
        """Write namespaces and controllers if they changed. Raises SettingsError, CannotTell."""
        await self.known.keep()
        await self._file.write(self._content)


def _may_expire(hold: Hold | None) -> bool:
    """Return whether the kernel may remove a namespace soon. One with a usable path has no `hold`."""
    return hold is not None and not hold.indefinitely and (hold.seconds or 0) <= _EARLY_SECONDS
