"""One reading of a node's LUNs, and the values that the node publishes of it."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric import report as fabric
from pathfleet.core.paths.health import Facts, Verdict
from pathfleet.core.paths.listing import Answer, answer_of
from pathfleet.core.paths.maps import Daemon
from pathfleet.core.report import detail, report
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire import VALUE_LIMIT, Content


class Snapshot(Struct, frozen=True):
    """The state of multipathd with a reason if it is not `running`, and the health of its maps.

    `gone` has the expected maps that are not in `verdicts`. If multipathd is not running, these are all maps, and
    `unchecked_maps` is the number of maps in the kernel.
    `connections` is what the node publishes of its connections to arrays, None if nothing reads them. `arrays` names
    vendor and product of its LUNs. `unread_state` has the errors of the files with the expected LUNs and paths.
    """

    daemon: Daemon
    reason: str | None = None
    verdicts: tuple[Verdict, ...] = ()
    facts: Facts = Facts()
    version: str | None = None
    gone: Mapping[str, MapReport] = {}
    connections: Content | None = None
    arrays: dict[str, str] = {}
    unchecked_maps: int = 0
    unread_state: tuple[str, ...] = ()

    def answer(self, paths_expected: Mapping[str, int] | None = None) -> Answer:
        """Return the maps as the API and the commands show them. `paths_expected` has the configured numbers."""
        facts = replace(self.facts, baseline={**self.facts.baseline, **(paths_expected or {})})
        return answer_of(self.daemon, self.reason, self.verdicts, facts)


def contents(snapshot: Snapshot, key: str = report.KEY) -> dict[str, Content | None]:
    """Return the content of each key in the order of writing. None clears a key, others keep their values.

    `key` is that of the report. Without maps, it is cleared. If multipathd is not responding, the last report stays
    and becomes stale. A lost map is written under EXPECTED_KEY before it leaves the report, and removed there after it
    is back in the report.
    """
    if snapshot.connections is not None:
        return {**_of_maps(snapshot, key), fabric.KEY: snapshot.connections}
    return _of_maps(snapshot, key)


def _of_maps(snapshot: Snapshot, key: str) -> dict[str, Content | None]:
    if snapshot.gone:
        gone = report.contents(snapshot.gone, key=report.EXPECTED_KEY, limit=VALUE_LIMIT)
        return {**gone, **_reported(snapshot, key)}
    return {**_reported(snapshot, key), report.EXPECTED_KEY: None}


def _reported(snapshot: Snapshot, key: str) -> dict[str, Content | None]:
    if snapshot.daemon is Daemon.NOT_RESPONDING:
        return {}
    if not snapshot.verdicts:
        # beside Proxmox VE's report, an empty one is needed to show that the node has no maps
        is_told = key == report.OWN_KEY and snapshot.daemon is Daemon.RUNNING
        return {key: {"maps": {}} if is_told else None, detail.KEY: None}
    maps = report.summarise(snapshot.verdicts)
    more = detail.content(snapshot.verdicts, snapshot.facts, report=report.fingerprint(maps), limit=VALUE_LIMIT)
    reported = report.contents(maps, key=key, limit=VALUE_LIMIT)
    # flags are written before their report and cleared after it, so that a LUN never lacks its flags
    return {detail.KEY: more, **reported} if more else {**reported, detail.KEY: None}
