"""Keep the results of the doctor's last run of LVM, in `lvm.json` in the state directory."""

from __future__ import annotations

from pathlib import Path

from msgspec.structs import replace

from pathfleet.core.doctor import local
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.lvm_scan import Scan, scan_of, standing, with_scan
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.report.examination import VERSION, Examination
from pathfleet.system.process.state_file import KeptFile


class LastScan:
    """The last scan of this node. Without a `directory`, it is only in memory. The next replaces a damaged file."""

    def __init__(self, directory: Path | None) -> None:
        self._file = KeptFile(directory, "lvm", Scan(), if_damaged="replace", subject="lvm-scan")
        self._scan = self._file.content if self._file.was_read else None

    def examination(self, facts: NodeFacts, cluster: Examined, before: Examination | None) -> Examination:
        """Return the result of the node. Facts with LVM's view are a new scan. The last one completes all others."""
        if facts.lvm is not None:
            found = local.examination(facts, cluster, before)
            scan = scan_of(facts, found)
        else:
            scan = self._scan or _published(cluster.earlier, facts.time)
            if facts.lvm_skipped:
                others = (match for match in (before.matches if before else ()) if "lvm" not in match.used)
                before = Examination(VERSION, (*others, *standing(scan, facts, cluster)))
            found = local.examination(with_scan(facts, scan), cluster, before)
        self._scan = scan
        return replace(found, lvm_read=scan.time) if scan.matches or scan.activated or scan.obstacles else found

    async def keep(self) -> None:
        """Write a new scan. Logs an error."""
        if self._scan:
            await self._file.keep(self._scan)


def _published(earlier: Examination | None, now: int) -> Scan:
    """Return the scan in a published result. One without a time counts as new."""
    matches = tuple(match for match in (earlier.matches if earlier else ()) if "lvm" in match.used)
    return Scan(earlier.lvm_read or now, matches) if earlier and matches else Scan()
