"""One reading of a node's LUNs, and the values that the node publishes of it."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps.health import Facts, Hold, Verdict, hold
from pathfleet.core.maps.listing import Answer, answer_of, worst_first
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report import detail, report
from pathfleet.core.report import nvme as nvme_keys
from pathfleet.core.report.detail import Details
from pathfleet.core.report.examination import marks
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.nvme import LISTED, MOST_LACKING, VERSION, NvmeInfo
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire.wire import VALUE_LIMIT, Content


class NodeReading(Struct, frozen=True, dict=True):
    """The state of multipathd with a reason if it is not `running`, and the health of its maps.

    `gone` has the expected maps that are not in `verdicts`. If multipathd is not running, these are all maps, and
    `unchecked_maps` is the number of maps in the kernel.
    `connections` is what the node publishes of its connections to arrays, None if nothing reads them. `arrays` names
    vendor and product of its LUNs. `unread_state` has the errors of the files with the expected LUNs and paths.

    `nvme` has the same for NVMe namespaces, with the `host_nqns` of their controllers. It is None without NVMe.
    Its `dead` has the lost namespaces that may still have users, each with its last disk, or "" if that is unknown.
    `deadlines`: when the queued I/O of maps and namespaces fails, in epoch seconds.
    `kernel_devices`: by WWID, the device of each of the kernel's maps while multipathd does not work.
    `detached`: the lost LUNs of both sources that have no disks, and that neither a boot nor a failed connection took.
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
    nvme: NodeReading | None = None
    host_nqns: tuple[str, ...] = ()
    dead: Mapping[str, str] = {}
    deadlines: Mapping[str, int] = {}
    kernel_devices: Mapping[str, str] = {}
    detached: frozenset[str] = frozenset()

    @property
    def devices(self) -> dict[str, str]:
        """By WWID, the device of each LUN that can have users."""
        present = {each.map.uuid: each.map.sysfs for each in self.luns.verdicts if each.map.sysfs}
        return {**self.nvme.dead, **present} if self.nvme else present

    @property
    def has_namespaces(self) -> bool:
        """Whether the node has or had NVMe namespaces."""
        return self.nvme is not None and bool(self.nvme.verdicts or self.nvme.gone)

    @property
    def failing(self) -> NodeReading | None:
        """The source whose LUNs are unknown, None if all are known. A node with namespaces needs no multipathd."""
        is_absent = self.daemon is not Daemon.NOT_RESPONDING and not self.gone and not self.unchecked_maps
        if self.daemon is not Daemon.RUNNING and not (is_absent and self.has_namespaces):
            return self
        return self.nvme and self.nvme.failing

    @cached_property
    def luns(self) -> NodeReading:
        """Verdicts, ports and lost LUNs of all sources that work. A namespace replaces a map with its WWID."""
        sources = [each for each in (self, self.nvme) if each and each.daemon is Daemon.RUNNING]
        if len(sources) < 2:
            return replace(sources[0]) if sources else NodeReading(self.daemon)
        maps, namespaces = sources
        native = {verdict.map.uuid for verdict in namespaces.verdicts}
        return NodeReading(
            Daemon.RUNNING,
            verdicts=(*(each for each in maps.verdicts if each.map.uuid not in native), *namespaces.verdicts),
            facts=replace(
                maps.facts,
                ports={**maps.facts.ports, **namespaces.facts.ports},
                devices=None,
                holds=namespaces.facts.holds,
            ),
            gone={**maps.gone, **namespaces.gone},
        )

    def holds(self, now: int) -> dict[str, Hold]:
        """Return by WWID how long the I/O of LUNs without a path still waits at a later time."""
        found = {verdict.map.uuid: hold(verdict, self.luns.facts) for verdict in self.luns.verdicts}
        return {
            wwid: replace(held, seconds=max(self.deadlines[wwid] - now, 0)) if wwid in self.deadlines else held
            for wwid, held in found.items()
            if held
        }

    def info(self, start: int, release: str) -> NodeInfo:
        """Return what a node publishes about itself. Its agent of this `release` runs since `start`."""
        nvme = self.nvme or NodeReading(Daemon.RUNNING)
        given_up = tuple(nvme.facts.given_up)
        lacking = frozenset[str]().union(*nvme.facts.given_up.values())
        return NodeInfo(
            self.daemon.value,
            start,
            Versions(release, self.version),
            self.reason,
            arrays=self.arrays | nvme.arrays,
            unchecked_maps=self.unchecked_maps,
            unread_state=self.unread_state,
            nvme=NvmeInfo(
                VERSION,
                nvme.reason,
                nvme.host_nqns[:LISTED],
                given_up[:LISTED],
                len(given_up[LISTED:]),
                marks(lacking) if len(lacking) <= MOST_LACKING else "",
            ),
        )

    def answer(self, paths_expected: Mapping[str, int] | None = None) -> Answer:
        """Return the maps as the API and the commands show them. `paths_expected` has the configured numbers."""
        facts = replace(self.facts, baseline={**self.facts.baseline, **(paths_expected or {})})
        own = answer_of(self.daemon, self.reason, self.verdicts, facts)
        if self.nvme is None:
            return own
        namespaces = self.nvme.answer(paths_expected).maps
        native = {row.wwid for row in namespaces}
        rows = worst_first((*(row for row in own.maps if row.wwid not in native), *namespaces))
        if self.failing:
            return Answer(self.failing.daemon.value, self.failing.reason, rows, own.answer)
        if not rows:
            return Answer("no-maps", "the node has no maps and no NVMe namespaces", [], own.answer)
        return Answer("maps", None, rows, own.answer)


def contents(
    snapshot: NodeReading, key: str = report.KEY, details_of: Details | None = None
) -> dict[str, Content | None]:
    """Return the content of each key in the order of writing. None clears a key, others keep their values.

    `key` is that of the report. Without maps, it is cleared. If multipathd is not responding, the last report stays
    and becomes stale. A lost map is written under EXPECTED_KEY before it leaves the report, and removed there after it
    is back in the report. `details_of` keeps the details of maps between calls.
    """
    found = _of_source(snapshot, key, report.EXPECTED_KEY, detail.KEY, details_of)
    if snapshot.nvme and snapshot.has_namespaces:
        namespaces = replace(snapshot.nvme, deadlines=snapshot.deadlines, detached=snapshot.detached)
        found |= _of_source(namespaces, nvme_keys.KEY, nvme_keys.EXPECTED_KEY, nvme_keys.DETAIL_KEY)
        return found | {nvme_keys.FABRIC_KEY: snapshot.connections, report.FABRIC_KEY: None}
    return found if snapshot.connections is None else found | {report.FABRIC_KEY: snapshot.connections}


def _of_source(
    snapshot: NodeReading, key: str, expected_key: str, detail_key: str, details_of: Details | None = None
) -> dict[str, Content | None]:
    reported = _reported(snapshot, key, detail_key, details_of)
    if snapshot.gone:
        gone = {
            w: replace(map_, detached=True) if w in snapshot.detached else map_ for w, map_ in snapshot.gone.items()
        }
        return {**report.contents(gone, key=expected_key, limit=VALUE_LIMIT), **reported}
    return {**reported, expected_key: None}


def _reported(
    snapshot: NodeReading, key: str, detail_key: str, details_of: Details | None
) -> dict[str, Content | None]:
    if snapshot.daemon is Daemon.NOT_RESPONDING:
        return {}
    if not snapshot.verdicts:
        # beside Proxmox VE's report, an empty one is needed to show that the node has no maps
        is_told = key == report.OWN_KEY and snapshot.daemon is Daemon.RUNNING
        return {key: {"maps": {}} if is_told else None, detail_key: None}
    maps = report.summarise(snapshot.verdicts)
    more = detail.content(
        snapshot.verdicts,
        snapshot.facts,
        report=report.fingerprint(maps),
        limit=VALUE_LIMIT,
        details_of=details_of,
        deadlines=snapshot.deadlines,
    )
    reported = report.contents(maps, key=key, limit=VALUE_LIMIT)
    # flags are written before their report and cleared after it, so that a LUN never lacks its flags
    return {detail_key: more, **reported} if more else {**reported, detail_key: None}
