"""The sessions that this node had, kept over a reboot. They tell which logins the boot has left out."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.fabric.state.boot_forecast import Maps
from pathfleet.core.fabric.state.boot_logins import Logins
from pathfleet.core.facts.boot import left_out
from pathfleet.core.facts.boot.left_out import Had, NotLoggedIn, NotMapped
from pathfleet.core.facts.boot.outlook import Fault
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.report.examination import Examination, marks
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.system.process.state_file import KeptFile


class _Content(Struct, frozen=True):
    """The file. `boot`: the kernel's id of the boot that wrote it."""

    boot: str
    sessions: tuple[Had, ...] = ()
    version: int = 1


class KnownSessions:
    """The sessions of one node. Its `snapshot` has the expected LUNs and paths.

    `on_tried` gets portals at which the node has tried to log in since its boot.
    """

    def __init__(
        self,
        directory: Path,
        boot_id: str,
        snapshot: Callable[[], NodeReading | None],
        on_tried: Callable[[Iterable[str]], None] = lambda _: None,
    ) -> None:
        self._on_tried = on_tried
        self._file = KeptFile(directory, "sessions", _Content(boot_id), if_damaged="leave")
        self._boot_id = boot_id
        self._snapshot = snapshot
        stored = self._file.content
        self._sessions = stored.sessions if stored.boot == boot_id else left_out.rebooted(stored.sessions)
        self._left_out: tuple[NotLoggedIn | None, tuple[NotMapped, ...]] = None, ()

    def completed(self, found: Examination, facts: NodeFacts, cluster: Examined) -> Examination:
        """Return an examination with what the boot has left out. Without the facts for it, the last result stays."""
        if facts.boot and (snapshot := self._snapshot()):
            fate, expected = Logins(facts.boot, facts.node, cluster.storages).fate, _expected(snapshot)
            self._on_tried(left_out.tried_portals(self._sessions, fate))
            self._sessions = left_out.followed(self._sessions, facts.boot, expected, fate)
            not_mapped = _not_mapped(facts, snapshot.gone)
            self._left_out = left_out.not_logged_in(self._sessions, fate, marks), not_mapped
        return replace(found, not_logged_in=self._left_out[0], not_mapped=self._left_out[1])

    async def keep(self) -> None:
        """Write the sessions if they changed. Logs a new error."""
        await self._file.keep(_Content(self._boot_id, self._sessions))


def _expected(snapshot: NodeReading) -> Mapping[str, int]:
    """Return the number of paths that each LUN should have."""
    found: dict[str, int] = {}
    for source in filter(None, (snapshot, snapshot.nvme)):
        found |= {wwid: each.paths_total for wwid, each in source.gone.items()}
    for source in filter(None, (snapshot, snapshot.nvme)):
        found |= {wwid: max(paths, found.get(wwid, 0)) for wwid, paths in source.facts.baseline.items()}
    return found


def _not_mapped(facts: NodeFacts, gone: Iterable[str]) -> tuple[NotMapped, ...]:
    """Return the reasons for which lost maps do not return, although their LUNs have disks."""
    disks = Counter(disk.wwid for disk in facts.disks or () if not disk.map)
    bare = [wwid for wwid in gone if disks[wwid]]
    if not bare:
        return ()
    maps, alike = Maps(facts), defaultdict[tuple[Fault, ...], list[str]](list)
    for wwid in sorted(bare):
        faults = maps.fate(wwid, disks[wwid]).faults
        alike[tuple(replace(each, name="") if each.kind == "wwids" else each for each in faults)].append(wwid)
    return tuple(NotMapped(marks(luns), faults) for faults, luns in alike.items() if faults)
