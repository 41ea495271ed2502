"""Where the time of a slow guest or LUN goes: in the host's queue, on a path, or at the array."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cache, cached_property, partial
from typing import Final, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.traffic.siblings import SLOWEST_BYTES_PER_MS
from pathfleet.features.load.core.document import (
    CONCLUSIVE_SECONDS,
    SLOW_VERDICTS,
    LoadDiagnosis,
    LoadShare,
    Trouble,
    Verdict,
    trouble_of,
    urgency,
)
from pathfleet.features.load.core.flows import DIRECTIONS, Direction, Flow, flow_sum, tells_latency_of_lun
from pathfleet.features.load.core.node_load import DiskLoad, GuestLoad, LunLoad, NodeLoad, Usual
from pathfleet.features.load.core.sources import leading, overloading, sources_on
from pathfleet.features.load.core.usual import SLOW_MS, SUSPECT_MS, is_slow

#: A queue is full if requests wait in it for this time, and for as long as they then take in the SAN.
_QUEUE_MS: Final = 2.0
#: Slow paths are the cause if the LUN's latency is this multiple of that on its other paths.
_PATH_TIMES: Final = 1.5
#: Too few requests for a latency can still keep a guest waiting, if they take this time.
_LONG_MS: Final = 100.0

#: A node, an initiator port and a target port.
Way = tuple[str, str, str]


class Measurements(Struct, frozen=True, dict=True):  # cached_property needs `dict`
    """The `loads` of the nodes that have answered. `unheard`: the others.

    `arrays`: the id of each LUN's array by WWID. `slow_parts`: the id of the component that slows each connection.
    `controllers`: the id of each target port's controller. `failing`: the nodes and WWIDs with recently failed I/O.
    """

    loads: Mapping[str, NodeLoad]
    unheard: tuple[str, ...] = ()
    arrays: Mapping[str, str] = {}
    slow_parts: Mapping[Way, str] = {}
    controllers: Mapping[str, str] = {}
    failing: Collection[tuple[str, str]] = ()
    #: The nodes and LUNs with a full or failed thin pool.
    full: Collection[tuple[str, str]] = ()

    @cached_property
    def overloading(self) -> Callable[[frozenset[str]], tuple[LoadShare, ...]]:
        """Returns the sources that slow some LUNs. All guests of a slow array share the result."""
        return cache(partial(overloading, self.loads))

    @cached_property
    def busy_luns(self) -> Callable[[frozenset[str], Direction], _BusyLuns]:
        """Returns those of some LUNs that are busy and have a past."""
        return cache(partial(_compare_with_usual, self.loads))


class _Case(NamedTuple):
    """The reads or writes of a disk on one of its LUNs. `own_usual`: that of its guest, if it has no other LUN."""

    node: str
    lun: LunLoad
    direction: Direction
    flow: Flow
    is_shared: bool
    own_usual: Usual | None

    @property
    def san_ms(self) -> float:
        return self.lun.at_paths(self.direction).mean_ms

    @property
    def own_usual_ms(self) -> float | None:
        """The usual latency of the guest, None unless its past is long enough."""
        usual = self.own_usual or Usual()
        return usual.latency_ms(self.direction) if usual.seconds(self.direction) >= CONCLUSIVE_SECONDS else None

    def exceeds(self, usual_ms: float) -> bool:
        """Return whether the requests are slow, even for their size."""
        return is_slow(self.flow.mean_ms - self.flow.request_bytes / SLOWEST_BYTES_PER_MS, usual_ms)


class _BusyLuns(NamedTuple):
    """Some LUNs, each on the node that uses it most."""

    slow: list[LunLoad]
    as_usual: list[LunLoad]

    def without(self, wwid: str) -> _BusyLuns:
        return _BusyLuns(*([lun for lun in luns if lun.wwid != wwid] for luns in self))


def of_guest(name: str, node: str, measured: Measurements) -> LoadDiagnosis:
    """Return where the time of a running guest goes."""
    load = measured.loads.get(node)
    guest = load.guest(name) if load else None
    if guest is None:
        return LoadDiagnosis("unknown", node, name, doubt="no-samples")
    return replace(_of_disks(guest, node, measured), guest=name)


def of_lun(wwid: str, measured: Measurements) -> LoadDiagnosis | None:
    """Return where the time of a LUN goes on the node where it is worst, None if no node that has it has answered."""
    by_node = (of_lun_on(node, wwid, measured) for node, load in measured.loads.items() if wwid in load.by_wwid)
    return min(by_node, key=urgency, default=None)


def of_lun_on(node: str, wwid: str, measured: Measurements) -> LoadDiagnosis:
    """Return where the time of a LUN goes on one node."""
    diagnosis = _of_disks(GuestLoad("", (DiskLoad("", (wwid,), is_shared=True),)), node, measured)
    return replace(diagnosis, is_shared=False)


def trouble_of_guest(guest: GuestLoad, load: NodeLoad) -> Trouble | None:
    """Return whether a guest is stalled or slow, but not why. That is quick enough for all guests of a cluster."""
    return trouble_of(_of_guest_alone(guest, load))


def trouble_of_lun(lun: LunLoad) -> Trouble | None:
    """Return whether a LUN is stalled or slow on a node, but not why."""
    return trouble_of(_of_lun_alone(lun))


def notable_subjects(load: NodeLoad) -> dict[str, Verdict]:
    """Return by name or WWID the verdicts of the guests and LUNs whose figures on a node are notable."""
    found = {guest.name: _of_guest_alone(guest, load) for guest in load.guests}
    found |= {lun.wwid: _of_lun_alone(lun) for lun in load.luns}
    return {subject: diagnosis.verdict for subject, diagnosis in found.items() if is_notable(diagnosis)}


def is_notable(diagnosis: LoadDiagnosis) -> bool:
    """Return whether it would be wrong to say later that storage was not slow."""
    if diagnosis.doubt == "no-past":
        return (diagnosis.latency_ms or 0) >= SUSPECT_MS
    return diagnosis.verdict in SLOW_VERDICTS or diagnosis.doubt not in (None, "no-samples")


def _of_guest_alone(guest: GuestLoad, load: NodeLoad) -> LoadDiagnosis:
    own_luns = NodeLoad(tuple(load.by_wwid[wwid] for wwid in load.by_wwid.keys() & guest.luns))
    return _of_disks(guest, "", Measurements({"": own_luns}))


def _of_lun_alone(lun: LunLoad) -> LoadDiagnosis:
    if not (lun.paths or lun.is_stalled):
        return LoadDiagnosis("idle", "")
    return of_lun_on("", lun.wwid, Measurements({"": NodeLoad((lun,))}))


def _of_disks(guest: GuestLoad, node: str, measured: Measurements) -> LoadDiagnosis:
    own_usual = guest.usual if len(guest.luns) == 1 else None  # the median of a fast and a slow LUN fits neither
    diagnoses = [diagnosis for disk in guest.disks for diagnosis in _of_disk(disk, own_usual, node, measured)]
    is_known_usual = any(diagnosis.verdict == "usual" for diagnosis in diagnoses)
    if is_known_usual:
        # a few rare writes without a past must not hide that all else is as usual
        slowest_usual = max(diagnosis.latency_ms or 0 for diagnosis in diagnoses if diagnosis.verdict == "usual")
        diagnoses = [diagnosis for diagnosis in diagnoses if not _is_as_fast(diagnosis, slowest_usual)]
    worst = min(diagnoses, key=urgency, default=LoadDiagnosis("idle", node))
    others = [diagnosis for diagnosis in diagnoses if diagnosis.wwid != worst.wwid]
    stalled = {other.wwid for other in others if other.wwid and trouble_of(other) == "stalled"}
    slow = {other.wwid for other in others if other.wwid and trouble_of(other) == "slow"}
    return replace(worst, also_slow=tuple(sorted(slow - stalled)), also_stalled=tuple(sorted(stalled)))


def _is_as_fast(diagnosis: LoadDiagnosis, usual_ms: float) -> bool:
    return diagnosis.doubt == "no-past" and not is_slow(diagnosis.latency_ms or 0, usual_ms)


def _of_disk(disk: DiskLoad, own_usual: Usual | None, node: str, measured: Measurements) -> Iterator[LoadDiagnosis]:
    """Yield a diagnosis for each LUN and direction that has enough requests."""
    for wwid in disk.luns:
        lun = measured.loads[node].by_wwid.get(wwid)
        if lun and lun.is_stalled:
            yield LoadDiagnosis("stalled", node, wwid=wwid)
            continue
        if disk.is_stalled:
            yield LoadDiagnosis("stalled", node, wwid=wwid, disk=disk.name)
            continue
        if (node, wwid) in measured.full:
            yield LoadDiagnosis("unknown", node, doubt="full-pool", wwid=wwid)
        if (node, wwid) in measured.failing:
            yield LoadDiagnosis("unknown", node, doubt="failed-io", wwid=wwid)
        io = lun.io if lun and disk.is_shared else disk.io
        if lun is None or io is None:
            yield LoadDiagnosis("unknown", node, doubt="no-samples", wwid=wwid)
            continue
        for direction in DIRECTIONS:
            flow = io.flow(direction)
            has_latency = tells_latency_of_lun(flow, direction) if disk.is_shared else flow.is_measured
            if has_latency and lun.at_paths(direction).iops:
                yield _diagnosis(_Case(node, lun, direction, flow, disk.is_shared, own_usual), measured)
            elif flow.mean_ms >= _LONG_MS:
                doubt = LoadDiagnosis("unknown", node, doubt="few-requests", wwid=wwid, direction=direction)
                yield replace(doubt, latency_ms=round(flow.mean_ms, 3))


def _diagnosis(case: _Case, measured: Measurements) -> LoadDiagnosis:
    usual_ms, usual_seconds = _usual_latency(case, measured)
    facts = LoadDiagnosis(
        "usual",
        case.node,
        wwid=case.lun.wwid,
        direction=case.direction,
        latency_ms=case.flow.latency_ms,
        san_ms=round(case.san_ms, 3),
        queue_ms=_queue_ms(case),
        usual_ms=None if usual_ms is None else round(usual_ms, 3),
        usual_seconds=usual_seconds,
        is_shared=case.is_shared,
    )
    if on_path := _on_slow_path(case, facts, measured):
        return on_path
    own_ms = case.own_usual_ms
    is_lun_slow = usual_ms is not None and is_slow(case.san_ms, usual_ms)
    expected_ms = own_ms or usual_ms or 0
    if usual_ms is not None and is_lun_slow and case.exceeds(expected_ms):
        in_san = _in_san(case, facts, usual_ms, measured)
        return _in_queue(case, facts, measured) if _fills_own_queue(case, in_san) else in_san
    if facts.queue_ms:
        return _in_queue(case, facts, measured)
    if is_lun_slow and is_slow(case.flow.mean_ms, expected_ms):
        return replace(facts, verdict="unknown", doubt="large-requests")
    if case.exceeds(own_ms or case.san_ms):
        return replace(facts, verdict="unknown", doubt="unexplained", compared_ms=own_ms and round(own_ms, 3))
    if usual_seconds < CONCLUSIVE_SECONDS:
        return replace(facts, verdict="unknown", doubt="no-past")
    return replace(facts, compared_ms=round(expected_ms, 3)) if is_lun_slow else facts


def _usual_latency(case: _Case, measured: Measurements) -> tuple[float | None, int]:
    """Return the LUN's median latency and its time. After a migration, only other nodes may have a past of it."""
    usual = case.lun.usual or Usual()
    if usual.seconds(case.direction) < CONCLUSIVE_SECONDS:
        pasts = [lun.usual for _, lun in _on_other_nodes(case, measured) if lun.usual]
        if own_ms := usual.latency_ms(case.direction):  # the node that brought the load knows the LUN only as slow
            pasts = [past for past in pasts if not is_slow(past.latency_ms(case.direction) or 0, own_ms)]
        usual = max([usual, *pasts], key=lambda past: past.seconds(case.direction))
    return usual.latency_ms(case.direction), usual.seconds(case.direction)


def _on_other_nodes(case: _Case, measured: Measurements) -> Iterator[tuple[str, LunLoad]]:
    for node, load in measured.loads.items():
        if node != case.node and (lun := load.by_wwid.get(case.lun.wwid)):
            yield node, lun


def _has_full_queue(lun: LunLoad, direction: Direction) -> bool:
    return lun.queue_ms(direction) >= max(_QUEUE_MS, lun.at_paths(direction).mean_ms)


def _queue_ms(case: _Case) -> float | None:
    """Return the wait of a disk in a full queue. Its own figures alone may only show that its requests differ."""
    wait_ms = case.flow.mean_ms - case.san_ms
    waits_long = wait_ms >= max(_QUEUE_MS, case.san_ms)
    return round(wait_ms, 3) if waits_long and _has_full_queue(case.lun, case.direction) else None


def _on_slow_path(case: _Case, facts: LoadDiagnosis, measured: Measurements) -> LoadDiagnosis | None:
    """Return the diagnosis if paths that are known to be slow take enough requests to matter."""
    slow_paths = [path for path in case.lun.paths if path.is_slow]
    slow = flow_sum(path.io.flow(case.direction) for path in slow_paths)
    others = flow_sum(path.io.flow(case.direction) for path in case.lun.paths if not path.is_slow)
    if not slow.iops or case.san_ms < max(_PATH_TIMES * others.mean_ms, others.mean_ms + SLOW_MS):
        return None
    parts = {measured.slow_parts.get((case.node, path.initiator, path.target)) for path in slow_paths}
    return replace(
        facts,
        verdict="path",
        slow_ms=round(slow.mean_ms, 3),
        compared_ms=others.latency_ms,
        parts=tuple(sorted(part for part in parts if part)),
    )


def _in_san(case: _Case, facts: LoadDiagnosis, usual_ms: float, measured: Measurements) -> LoadDiagnosis:
    """Return which part is slow: what is as slow on all paths and nodes is at the array."""
    of_paths = _latencies([path.io.flow(case.direction) for path in case.lun.paths])
    if _is_fast_beside(of_paths, case.san_ms, usual_ms):
        return replace(
            facts, verdict="unknown", doubt="uneven-paths", compared_ms=min(of_paths), slow_ms=max(of_paths)
        )
    array_luns = _luns_of_same_array(case.lun.wwid, measured)
    of_other_nodes = (lun.at_paths(case.direction) for _, lun in _on_other_nodes(case, measured))
    elsewhere = flow_sum(flow for flow in of_other_nodes if tells_latency_of_lun(flow, case.direction))
    if _is_fast_beside(_latencies([elsewhere]), case.san_ms, usual_ms):
        sources = overloading({case.node: measured.loads[case.node]}, array_luns)
        return replace(facts, verdict="node", compared_ms=elsewhere.latency_ms, sources=sources)
    others = measured.busy_luns(array_luns, case.direction).without(case.lun.wwid)
    controller = _slow_controller(case.lun, others, measured)
    is_whole_array = controller is not None or len(others.slow) > len(others.as_usual)
    loaded = array_luns if is_whole_array else frozenset([case.lun.wwid])
    return replace(
        facts,
        verdict="array" if is_whole_array else "lun",
        parts=(controller,) if controller else (),
        other_luns=len(others.slow) + len(others.as_usual),
        slow_luns=len(others.slow),
        has_one_path=len(of_paths) < 2,
        sources=measured.overloading(loaded),
        unheard=measured.unheard,
    )


def _latencies(flows: Sequence[Flow]) -> list[float]:
    return [flow.latency_ms for flow in flows if flow.latency_ms is not None]


def _is_fast_beside(latencies: Sequence[float], slow_ms: float, usual_ms: float) -> bool:
    """Return whether one of some latencies is as usual, and far below a slow one."""
    return any(is_slow(slow_ms, latency) and not is_slow(latency, usual_ms) for latency in latencies)


def _luns_of_same_array(wwid: str, measured: Measurements) -> frozenset[str]:
    array = measured.arrays.get(wwid)
    return frozenset([wwid, *(other for other, its_array in measured.arrays.items() if its_array == array)])


def _compare_with_usual(loads: Mapping[str, NodeLoad], wwids: frozenset[str], direction: Direction) -> _BusyLuns:
    busiest: dict[str, tuple[LunLoad, Flow, float]] = {}
    for load in loads.values():
        for wwid in load.by_wwid.keys() & wwids:
            lun = load.by_wwid[wwid]
            flow, usual_ms = lun.at_paths(direction), (lun.usual or Usual()).latency_ms(direction)
            if usual_ms is None or not tells_latency_of_lun(flow, direction):
                continue
            if wwid not in busiest or flow.iops > busiest[wwid][1].iops:
                busiest[wwid] = lun, flow, usual_ms
    compared = _BusyLuns([], [])
    for lun, flow, usual_ms in busiest.values():
        (compared.slow if is_slow(flow.mean_ms, usual_ms) else compared.as_usual).append(lun)
    return compared


def _slow_controller(lun: LunLoad, others: _BusyLuns, measured: Measurements) -> str | None:
    """Return the id of a controller that has the I/O of several slow LUNs, and of none of those that are as usual."""

    def controllers_of(luns: Sequence[LunLoad]) -> set[str | None]:
        return {measured.controllers.get(path.target) for busy in luns for path in busy.paths}

    if not (others.slow and others.as_usual):
        return None
    controller, *further = controllers_of([lun, *others.slow])
    return None if further or controller in controllers_of(others.as_usual) else controller


def _fills_own_queue(case: _Case, in_san: LoadDiagnosis) -> bool:
    """Return whether a full queue is the cause, although the SAN is slow too. Otherwise it is only its effect."""
    return bool(in_san.queue_ms and in_san.sources) and in_san.sources[0].node == case.node


def _in_queue(case: _Case, facts: LoadDiagnosis, measured: Measurements) -> LoadDiagnosis:
    """Return the diagnosis of a full queue. It can be that of an HBA or a session, which several LUNs share."""
    load = measured.loads[case.node]
    near = (load.by_wwid[wwid] for wwid in load.by_wwid.keys() & _luns_of_same_array(case.lun.wwid, measured))
    queued = {lun.wwid for lun in near if any(_has_full_queue(lun, direction) for direction in DIRECTIONS)}
    sources = leading(sources_on({case.node: load}, queued), only_unusual=False)
    return replace(facts, verdict="host-queue", sources=sources)
