"""What the SCSI addresses `H:C:T:L` and the priorities of a listing show, where a capture names no ports.

The numbers hold on one node only. A *way* is an address without its LUN number: an adapter or session, and a target.
"""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping

from msgspec.structs import replace

from pathfleet.core.doctor.problems.examined import Captured, Examined
from pathfleet.core.fabric.causes.titles import failing_paths
from pathfleet.core.logs.reasons import OFFLINE_ACTION, SET_RUNNING
from pathfleet.core.maps.health import ends_of, initiator_of, stale_disks, usable
from pathfleet.core.maps.maps import Map, Path, PathGroup
from pathfleet.core.maps.siblings import way_of, wider
from pathfleet.core.matrix.causes import CHECK_POOL, PASSES_CHECK, REMOVE_DELETED, CauseEntry, Cells
from pathfleet.core.text.remedy import step, worded
from pathfleet.core.text.words import count, listed
from pathfleet.features.audit.bundle.model import Capture, paths

#: The priorities that multipath gives to ALUA states (libmultipath/prioritizers/alua.c).
_OPTIMIZED, _NON_OPTIMIZED, _STANDBY = 50, 10, 1
#: Those of optimized and other active paths. A preferred port adds 80, if optimized only with `exclusive_pref_bit`.
_PAIRS = ((_OPTIMIZED, _NON_OPTIMIZED), (130, _NON_OPTIMIZED), (_OPTIMIZED, 90))
#: No smaller group of different states has a mean of 10: one optimized path and four in standby.
_FEWEST_FOR_TEN = 5
_DISKS_NAMED = 8
_PCI_ADDRESS = re.compile(r"[0-9a-f]{4,}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]")
#: An unmapped LUN fails each path once. A path that has failed this often has passed its check in between.
_RETURNS = 5


def _host(path: Path, capture: Capture) -> str:
    port = capture.ports.get(path.dev)
    return (port.hctl or "").partition(":")[0] if port else ""


def on_one_adapter(capture: Capture) -> Iterator[str]:
    """Yield the WWIDs of the maps whose usable paths name one PCI address in place of their ports, as with SAS."""
    for map_ in capture.maps:
        first = next(filter(usable, paths(map_)), None)
        adapter = first and initiator_of(first, capture.ports)
        if not adapter or not _PCI_ADDRESS.fullmatch(adapter):
            continue
        if all(initiator_of(path, capture.ports) == adapter for path in paths(map_) if usable(path)):
            yield map_.uuid


def _is_sas(map_: Map, capture: Capture) -> bool:
    """Return whether a port or the model of the array, such as `MSA 2040 SAS`, shows SAS."""
    ports = (capture.ports.get(path.dev) for path in paths(map_))
    model = map_.prod or ""
    return any(port and port.transport == "sas" for port in ports) or "SAS" in model.split()


def on_one_host(capture: Capture) -> dict[str, str]:
    """Return by WWID the SCSI host that all paths of a map share, if the capture shows neither initiators nor SAS."""
    found = {}
    for map_ in capture.maps:
        its = paths(map_)
        host = _host(its[0], capture) if its[1:] else ""
        if not host or _host(its[-1], capture) != host or _is_sas(map_, capture):
            continue
        if all(_host(path, capture) == host and not initiator_of(path, capture.ports) for path in its):
            found[map_.uuid] = f"host{host}"
    return found


def maybe_connected(capture: Capture) -> set[str]:
    """Return the LUNs whose paths are all `faulty running`, if the capture has no sessions.

    multipath prints `running` for a blocked disk, and in 0.9 also for one that is `transport-offline`.
    """
    if capture.sessions or "faulty" not in {path.chk_st for path in paths(*capture.maps)}:
        return set()
    maps, down = capture.maps, {("sd", "faulty", "running")}
    return {map_.uuid for map_ in maps if {(path.dev[:2], path.chk_st, path.dev_st) for path in paths(map_)} == down}


def passing_check(capture: Capture) -> frozenset[str]:
    """Return the LUNs without a usable path whose paths pass their check, so that it is I/O that fails them."""
    failed = [map_ for map_ in capture.maps if not any(map(usable, paths(map_))) and paths(map_)]
    if not failed:
        return frozenset()
    counts = capture.fail_counts
    # losses of connections fail the paths of other LUNs just as often
    usual = max((counts.get(path.dev, 0) for path in paths(*capture.maps) if usable(path)), default=math.inf)
    luns = set()
    for map_ in failed:
        keeps_returning = all(counts.get(path.dev, 0) >= usual + _RETURNS for path in paths(map_))
        if keeps_returning or any(path.chk_st == "ready" for path in paths(map_)):
            luns.add(map_.uuid)
    return frozenset(luns)


def offline(capture: Capture) -> frozenset[str]:
    """Return the LUNs whose failed paths all have an offline disk. Those with an old LUN number need no repair."""
    luns = set()
    for map_ in capture.maps:
        states = {path.dev_st for path in paths(map_) if not usable(path)}
        if states == {"offline"} and not stale_disks(map_, capture.ports):
            luns.add(map_.uuid)
    return frozenset(luns)


def with_path_states(cause: CauseEntry, examined: Examined) -> CauseEntry:
    """Return LUNs that fail over working connections with other words, if their paths do not point to the mapping."""
    captures = examined.captures or {}
    worded, detail = with_passing_check(cause, captures), ""
    if worded is cause and _holds_for_all(cause, lambda node: captures[node].offline):
        remedy = f"Look for timeouts in `dmesg`, and check the log of the array. {SET_RUNNING}"
        worded, detail = replace(cause, remedy=remedy, action=OFFLINE_ACTION), ": the disks are offline"
    if worded is cause:
        return cause
    return replace(worded, title=failing_paths(listed(sorted(map(examined.label, cause.luns))), cause) + detail)


def with_passing_check(cause: CauseEntry, captures: Mapping[str, Captured]) -> CauseEntry:
    """Return LUNs that are not served without the advice to map them, if their paths pass their check."""
    if _holds_for_all(cause, lambda node: captures[node].passing_check):
        return replace(cause, remedy=PASSES_CHECK, action=CHECK_POOL)
    return cause


def _holds_for_all(cause: CauseEntry, luns_of: Callable[[str], frozenset[str]]) -> bool:
    """Return whether a cause is about LUNs, has no reason in a log, and has only these LUNs of each node."""
    if cause.kind != "lun" or cause.events or not cause.cells:
        return False
    return all(luns_of(node).issuperset(cells.luns) for cells in cause.cells for node in cells.nodes)


def paths_of_siblings(capture: Capture) -> dict[str, int]:
    """Return the usual number of paths for each LUN that has only some ways of the other LUNs of its array."""
    if capture.knows_all_devices:  # its ports show what matters, as those of an agent do
        return {}
    ways = {map_.uuid: frozenset([way_of(path, capture.ports) for path in paths(map_)]) for map_ in capture.maps}
    usual = Counter(each for each in ways.values() if len(each) > 1 and "" not in each)
    most = {own: len(more) for own, more in wider(usual).items() if own < more and usual[more] >= usual[own]}
    return {wwid: most[own] for wwid, own in ways.items() if own in most}


def mixed(capture: Capture) -> frozenset[str]:
    """Return the LUNs with a path group whose priority is a mean of different ALUA states."""
    alua = capture.with_alua
    return frozenset(map_.uuid for map_ in capture.maps if map_.uuid in alua and any(map(_is_mixed, map_.path_groups)))


def _is_mixed(group: PathGroup) -> bool:
    if group.pri in (_OPTIMIZED, 90, 130):  # equal paths have these
        return False
    if group.pri == _NON_OPTIMIZED and len(group.paths) < _FEWEST_FOR_TEN:
        return False
    working = [path for path in group.paths if usable(path)]
    standby = sum(path.chk_st == "ghost" for path in working)
    active = len(working) - standby
    if not active or any(path.pri > 0 for path in working):
        return False
    counts = range(active + 1) if standby else range(1, active)
    sums = (best * one + (active - best) * other + standby * _STANDBY for best in counts for one, other in _PAIRS)
    return group.pri in (each // len(working) for each in sums)


def _failed_paths(capture: Capture, luns: Collection[str]) -> str:
    """Return a sentence with the failed disks of these LUNs, and with the SCSI hosts that have no other."""
    maps = (map_ for map_ in capture.maps if map_.uuid in luns)
    failed = [path for path in paths(*maps) if not usable(path) and path.dev != "-"]
    working = {_host(path, capture) for path in paths(*capture.maps) if usable(path)}
    down = sorted({_host(path, capture) for path in failed} - working - {""}) if working else []
    disks = listed((path.dev for path in failed), _DISKS_NAMED)
    if down and {_host(path, capture) for path in failed} == {*down}:
        return f"On {capture.node}, all paths of SCSI {listed(f'host {each}' for each in down)} have failed: {disks}."
    hosts = f" SCSI {listed(f'host {each}' for each in down)} has no working path." if down else ""
    return f"Failed on {capture.node}: {disks}.{hosts}" if failed else ""


def _more_paths(capture: Capture, luns: Collection[str]) -> str:
    most = max((number for wwid, number in paths_of_siblings(capture).items() if wwid in luns), default=0)
    return f"On {capture.node}, other LUNs of the array have {most} paths." if most else ""


#: By code: a sentence about some LUNs of a capture, or an empty text.
EVIDENCE = {"luns-failed": _failed_paths, "luns-degraded": _failed_paths, "luns-below-expected": _more_paths}


def causes(capture: Capture) -> Iterator[CauseEntry]:
    """Yield the LUNs that fail although their ways work, unless the ports tell it."""
    if capture.unread or capture.unchecked_maps or all(map(usable, paths(*capture.maps))):
        return
    yield from _not_presented(capture)
    yield from _renumbered(capture)


def _not_presented(capture: Capture) -> Iterator[CauseEntry]:
    """Yield one cause for the LUNs whose paths all fail on ways that work for other LUNs."""
    works = {way_of(path, capture.ports) for path in paths(*capture.maps) if usable(path)} - {""}

    def is_unserved(map_: Map) -> bool:
        is_named = any(all(ends_of(path, capture.ports)) for path in paths(map_))
        return not is_named and all(not usable(path) and way_of(path, capture.ports) in works for path in paths(map_))

    if lost := [map_ for map_ in capture.maps if paths(map_) and is_unserved(map_)]:
        subject, verb = (f"LUN {lost[0].name} is", "has") if len(lost) == 1 else (f"{len(lost)} LUNs are", "have")
        disks = listed((path.dev for path in paths(*lost)), _DISKS_NAMED)
        effect = f"{count(len(lost), 'LUN')} on {capture.node} {verb} no path: I/O fails or is queued."
        effect += f" Other LUNs work over the same SCSI hosts and targets. Failed: {disks}."
        names = {"MAP": lost[0].name, "DISK": paths(lost[0])[0].dev} if len(lost) == 1 else {}
        remove = worded([step(REMOVE_DELETED)], names)
        remedy = f"Map {'it' if len(lost) == 1 else 'them'} there again on the array. {remove}"
        yield _cause(capture, lost, f"{subject} not presented to {capture.node}", effect, remedy)


def _renumbered(capture: Capture) -> Iterator[CauseEntry]:
    """Yield one cause for the LUNs whose only failed paths are disks with a former LUN number."""
    stale = {map_.uuid: disks for map_ in capture.maps if (disks := stale_disks(map_, capture.ports))}

    def has_other_failure(map_: Map) -> bool:  # such a LUN needs the problem of those paths too
        return any(not usable(path) and path.dev not in stale[map_.uuid] for path in paths(map_))

    if moved := [map_ for map_ in capture.maps if map_.uuid in stale and not has_other_failure(map_)]:
        subject = f"LUN {moved[0].name} has" if len(moved) == 1 else f"{len(moved)} LUNs have"
        named = listed((disk for map_ in moved for disk in stale[map_.uuid]), _DISKS_NAMED)
        delete = worded([step("`echo 1 > /sys/block/DISK/device/delete`")], {"DISK": stale[moved[0].uuid][0]})
        remedy = f"Delete each of the stale disks {named}, as with {delete}."
        effect = "The paths with the old number have failed. The array may give that number to another LUN."
        yield _cause(capture, moved, f"{subject} a new LUN number on {capture.node}", effect, remedy)


def _cause(capture: Capture, maps: list[Map], title: str, effect: str, remedy: str) -> CauseEntry:
    luns, nodes = tuple(sorted(map_.uuid for map_ in maps)), (capture.node,)
    works = any(map(usable, paths(*maps)))
    return CauseEntry(
        id=f"lun:{luns[0]}@node:{capture.node}",
        kind="lun",
        state="down",
        settled=True,
        severity="warning" if works else "error",
        title=title,
        effect=effect,
        evidence=effect,
        remedy=remedy,
        nodes=nodes,
        luns=luns,
        cells=(Cells("fewer-paths" if works else "no-path", nodes, luns),),
    )
