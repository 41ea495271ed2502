"""Turn a capture into what an agent on its node would have published."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.__about__ import __version__
from pathfleet.agent.fabric.connections import NodeConnections
from pathfleet.core.doctor import local
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules import captures as rules
from pathfleet.core.doctor.rules.current.unknown_nodes import daemon_not_running
from pathfleet.core.doctor.rules.disks import disk_outside_map, disks_without_map
from pathfleet.core.fabric.observation import Session, Unmapped
from pathfleet.core.maps import arrays
from pathfleet.core.maps.health import Facts, Health, Verdict, judge_all
from pathfleet.core.maps.maps import Daemon, Map, PathGroup
from pathfleet.core.maps.nvme import Namespace
from pathfleet.core.maps.ports import Port
from pathfleet.core.report import detail, examination, failed_io, log, lun_contents, node, report
from pathfleet.core.report.examination import Examination, LocalMatch
from pathfleet.core.report.fabric import UNREADABLE, Initiator
from pathfleet.core.report.lun_contents import LunContents
from pathfleet.core.report.node_reading import NodeReading, contents
from pathfleet.core.report.report import NO_MAP, MapReport
from pathfleet.core.text.words import count
from pathfleet.core.wire import wire
from pathfleet.features.audit.bundle import boot
from pathfleet.features.audit.bundle import facts as captured
from pathfleet.features.audit.bundle.model import SIZE_LIMIT, Capture, Doubt, paths
from pathfleet.features.audit.logs.failed_io import failed_io_of
from pathfleet.features.audit.maps import scsi, topology
from pathfleet.features.audit.sysfs.lost_ports import LostPorts

_NO_PORT: Final = Port()
_OF_MESSAGES: Final = {
    "wwid": rules.listing_wwid_differs,
    "file": rules.listing_config_fault,
    "size": rules.listing_map_too_small,
}
_REASONS: Final = {
    Daemon.NOT_RUNNING: "multipathd is not running",
    Daemon.NOT_INSTALLED: "multipathd is not installed",
}


class PeerFacts:
    """What captures expect of each other: the most paths that one has to a LUN, and the sizes behind rounded ones."""

    def __init__(self, captures: Iterable[Capture] = ()) -> None:
        captures = tuple(captures)
        self.lost = LostPorts(captures)
        self.paths: dict[str, int] = {}
        self._exact: dict[tuple[str, str], int] = {}
        for capture in captures:
            for lun in capture.luns:
                self.paths[lun.uuid] = max(self.paths.get(lun.uuid, 0), len(paths(lun)))
                if size := capture.sizes.get(lun.sysfs):
                    self._exact.setdefault((lun.uuid, topology.rounded(size)), size)

    def size(self, capture: Capture, lun: Map) -> int | None:
        """Return the bytes of a LUN. A rounded size is that of a peer that it fits."""
        shown = capture.rounded.get(lun.uuid, "")
        return capture.sizes.get(lun.sysfs) or self._exact.get((lun.uuid, shown)) or topology.about(shown)


def snapshot(capture: Capture, peers: PeerFacts, before: Capture | None = None) -> NodeReading:
    """Return the LUNs of a capture. Those that the node had `before` are expected, if the capture could show them."""
    sizes = {lun.sysfs: size for lun in capture.luns if (size := peers.size(capture, lun))}
    siblings = {wwid: most for wwid, most in scsi.paths_of_siblings(capture).items() if wwid in peers.paths}
    expected = peers.paths | {wwid: max(most, peers.paths[wwid]) for wwid, most in siblings.items()}
    doubted = in_doubt(capture, before)
    expected = {wwid: most for wwid, most in expected.items() if wwid not in doubted} if doubted else expected
    facts = Facts(sizes, capture.ports, capture.kernel, expected, mixed=scsi.mixed(capture))
    had = comparable(before, capture) if before else replace(capture, maps=(), namespaces=(), doubts=())

    def source(now: tuple[Map, ...], then: tuple[Map, ...], *, native: bool) -> NodeReading:
        then = (*then, *(_lun(each) for each in had.doubts if each.native == native))
        gone = _gone(then, {lun.uuid for lun in capture.luns})
        unknown = (Verdict(_lun(each), Health.UNKNOWN, 0, 0) for each in doubted.values() if each.native == native)
        verdicts = (*judge_all((lun for lun in now if lun.uuid not in doubted), facts), *unknown)
        return NodeReading(Daemon.RUNNING, None, verdicts, facts, gone=gone, arrays=arrays.arrays(now))

    nqns = {each.association.hostnqn for lun in capture.namespaces for each in lun.subsystem.controllers} - {""}
    nvme = replace(source(capture.namespaces, had.namespaces, native=True), host_nqns=tuple(sorted(nqns)))
    daemon = Daemon.RUNNING if _known_without_daemon(capture) else capture.daemon
    has_unchecked_maps = capture.unchecked_maps and not capture.trouble
    maps = source(capture.maps, had.maps, native=False)
    bare = {wwid: replace(now, name=maps.gone.get(wwid, now).name) for wwid, now in _without_maps(capture).items()}
    return replace(
        maps,
        gone={**maps.gone, **bare},
        daemon=Daemon.NOT_RUNNING if has_unchecked_maps else daemon,
        reason=_REASONS.get(daemon),
        version=capture.release,
        unchecked_maps=capture.unchecked_maps,
        nvme=nvme if nvme.verdicts or nvme.gone else None,
    )


def in_doubt(capture: Capture, before: Capture | None = None) -> dict[str, Doubt]:
    """Return the unknown LUNs by WWID. One that the node had `before` may be in the lines that were not read."""
    if capture.unread or not capture.trouble:
        return {}
    there = {lun.uuid for lun in capture.luns}
    had = comparable(before, replace(capture, trouble=None)) if before else Capture("", "text")
    earlier = [Doubt("", lun.uuid, lun.name, isinstance(lun, Namespace)) for lun in had.luns]
    earlier += had.doubts
    hidden = {each.wwid: replace(each, why=capture.trouble) for each in earlier if each.wwid not in there}
    return hidden | {each.wwid: each for each in capture.doubts if each.wwid}


def _lun(doubt: Doubt) -> Map:
    name = doubt.name or doubt.wwid
    return Namespace(name, doubt.wwid, path_groups=(PathGroup(),)) if doubt.native else Map(name, doubt.wwid)


def _known_without_daemon(capture: Capture) -> str | None:
    """Return why multipathd is needed, if it does not run and the state of the LUNs is known anyway."""
    if capture.maps and capture.daemon is Daemon.NOT_RUNNING:  # `multipath -ll` tests the paths itself
        return f"the kernel has {count(len(capture.maps), 'map')}"
    luns = len(_without_maps(capture))
    return f"the disks of {count(luns, 'LUN')} in /etc/multipath/wwids have no map" if luns else None


def _without_maps(capture: Capture) -> dict[str, MapReport]:
    """Return the LUNs that the wwids file lists, and that have several disks but no multipathd to make their map."""
    facts = capture.facts
    if facts is None or facts.maps or capture.daemon is not Daemon.NOT_RUNNING:
        return {}
    disks = Counter(disk.wwid for disk in facts.disks or ())
    return {wwid: MapReport(NO_MAP, disks[wwid], disks[wwid]) for wwid in facts.wwids or () if disks[wwid] > 1}


def comparable(capture: Capture, other: Capture) -> Capture:
    """Return a capture without the LUNs that the other one cannot show."""
    if not other.is_known:
        return replace(capture, maps=(), namespaces=(), doubts=())
    doubts = [doubt for doubt in capture.doubts if doubt.wwid]
    if "maps" in other.lacks:  # it has only the maps that its commands name
        named = {map_.uuid for map_ in other.maps}
        capture = replace(capture, maps=tuple(map_ for map_ in capture.maps if map_.uuid in named))
        doubts = [doubt for doubt in doubts if doubt.native]
    # a row that stands for a whole subsystem matches none of a single namespace
    has_other_rows = other.namespaces and ("namespaces" in capture.lacks) != ("namespaces" in other.lacks)
    if "nvme" in other.lacks or has_other_rows:
        capture = replace(capture, namespaces=())
        doubts = [doubt for doubt in doubts if not doubt.native]
    return replace(capture, doubts=tuple(doubts))


def _gone(had: Iterable[Map], there: set[str]) -> Mapping[str, MapReport]:
    lost = {lun.uuid: lun for lun in had if lun.uuid not in there}
    reports = report.summarise(judge_all(lost.values(), Facts()))
    return {wwid: replace(each, name=lost[wwid].alias) for wwid, each in reports.items()}


def values(capture: Capture, peers: PeerFacts, before: Capture | None, now: int) -> dict[str, bytes]:
    """Return the node values of a capture, with `now` as their time."""
    found, reader = snapshot(capture, peers, before), _Reader(capture, now - 2 * wire.STALE)
    connections = NodeConnections(reader, clock=lambda: reader.now)
    # another kind of source can have other names for the same ports, which would look lost
    has_ports = not capture.unread and "ports" not in capture.lacks
    if before and has_ports and ("links" in before.lacks) == ("links" in capture.lacks):
        connections.assume(peers.lost.known(before))
        reader.show(before, snapshot(before, peers), connections)
    else:
        connections.assume(peers.lost.known(capture))
    found = replace(found, connections=reader.show(capture, found, connections))
    info = found.info(now, __version__)
    made = detail.Details(detail.detail_of)
    told = {**contents(found, details_of=made), node.KEY: node.content(info)}
    if (details := told.get(detail.KEY)) and "cut" in details:  # no store limits the names here
        told[detail.KEY] = detail.content(
            found.verdicts, found.facts, report=str(details["report"]), limit=SIZE_LIMIT, details_of=made
        )
    if failed := failed_io_of(capture, found, now):
        told[failed_io.KEY] = failed_io.content(failed)
    stamped = {key: wire.stamp(content, now) for key, content in told.items() if content is not None}
    stamped[lun_contents.KEY] = lun_contents.encode(LunContents(info.start, now, capture.contents), SIZE_LIMIT)
    if capture.log:
        name = connections.portals().name
        events = (
            replace(event, target=name(event.target)) if event.initiator else event for event in capture.log.events
        )
        stamped[log.KEY] = log.encode(replace(capture.log, start=info.start, events=tuple(events)), SIZE_LIMIT)
    return stamped | {examination.KEY: examination.encode(_examination(capture, before), SIZE_LIMIT)}


def _examination(capture: Capture, before: Capture | None) -> Examination:
    """Return the matches of the node's facts, and of the messages in its listing. `lacks` names the rest."""
    facts = captured.of_capture(capture)
    if capture.doubts:  # the paths of an unknown LUN would look like disks without a map
        facts = replace(facts, disks=None, lvm=None)
    earlier = local.examination(captured.of_capture(before)) if before else None
    found = local.examination(facts, Examined(facts.time, storages=boot.as_storages(capture), earlier=earlier))
    told = []
    for kind, text in capture.messages:
        is_linted = kind == "file" and facts.files  # `config-lint` has read the files
        if kind in _OF_MESSAGES and not is_linted:
            told.append((_OF_MESSAGES[kind], text))
    if why := _known_without_daemon(capture):
        told.append((daemon_not_running, f"multipathd is not running, and {why}"))
    matches = (
        LocalMatch(rule.code, rule.severity, "node", capture.node, text[: examination.TEXT_LIMIT])
        for rule, text in told
    )
    unfounded = (disks_without_map.code, disk_outside_map.code) if capture.trouble or "maps" in capture.lacks else ()
    return replace(found, matches=(*(match for match in found.matches if match.code not in unfounded), *matches))


class _Reader:
    """A capture as the agent's source of connections."""

    def __init__(self, capture: Capture, now: int) -> None:
        self._capture, self.now = capture, now

    def show(self, capture: Capture, of: NodeReading, connections: NodeConnections) -> wire.Content:
        """Return the connections after the agent has watched a capture for a while."""
        self._capture, luns = capture, of.luns
        verdicts = luns.verdicts if luns.daemon is Daemon.RUNNING else None
        connections.look(verdicts)
        self.now += wire.STALE
        connections.look(verdicts)
        return connections.content(verdicts, luns.facts, luns.gone, complete=not (of.failing or capture.unread))

    def read(self) -> tuple[Session, ...]:
        return self._capture.sessions

    def forget(self) -> None:
        """Do nothing, because a capture does not change."""

    def port_group(self, device: str) -> int | None:
        return self._capture.groups.get(self._port(device).target or "")

    def current(self, port: Initiator) -> Initiator:
        idle = (each for each in self._capture.idle if each.name == port.name)
        return next(idle, Initiator(port.name, port.transport))

    def attachment(self, device: str) -> tuple[str | None, bool | None] | None:
        return self._capture.attachments.get(self._port(device).initiator or "")

    def access_state(self, device: str) -> str | None:
        return self._capture.access.get(device)

    def unmapped(self, _mapped: frozenset[str], before: Iterable[Unmapped] = ()) -> tuple[Unmapped, ...]:
        if self._capture.doubts:
            return (Unmapped("", _NO_PORT, omitted=UNREADABLE),)
        unseen = [Unmapped("", _NO_PORT, omitted=UNREADABLE)] if "disks" in self._capture.lacks else []
        there = {(port.initiator, port.target) for port in self._capture.ports.values()}
        places = {*self._capture.mounts}.difference(*(disk.users for disk in self._capture.unmapped))
        gone = (disk for disk in before if (disk.port.initiator, disk.port.target) not in there)
        # a mount point stays after the kernel removed its disk
        removed = (disk for disk in gone if places.intersection(disk.users))
        return (*self._capture.unmapped, *removed, *unseen)

    def _port(self, device: str) -> Port:
        unmapped = (disk.port for disk in self._capture.unmapped if disk.device == device)
        return self._capture.ports.get(device) or next(unmapped, _NO_PORT)
