"""The rules for the health of a map, by the states of its paths."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from enum import StrEnum
from itertools import chain, compress, repeat

from msgspec import Struct

from pathfleet.core.maps import nvme
from pathfleet.core.maps.dmstatus import KernelPath
from pathfleet.core.maps.maps import UNKNOWN_WORDS, Map, Path, known
from pathfleet.core.maps.ports import Port


class Health(StrEnum):
    """The health of a map: all, some or no paths are usable, or their states are unknown."""

    OPTIMAL = "optimal"
    DEGRADED = "degraded"
    FAILED = "failed"
    UNKNOWN = "unknown"


#: The states of a LUN on a node in the order of all lists. A known problem comes before an unknown state.
WORST_FIRST = ("failed", "missing", "degraded", "unknown", "optimal")
_RANK = {state: place for place, state in enumerate(WORST_FIRST)}


def rank(state: str) -> int:
    """Return the place of a state in WORST_FIRST. Any other word counts as unknown."""
    return _RANK.get(state, _RANK["unknown"])


class Flag(StrEnum):
    """A condition of a map beside its health."""

    QUEUEING = "queueing"
    SUSPENDED = "suspended"
    MARGINAL = "marginal"
    BELOW_EXPECTED = "below-expected"
    SINGLE_DOMAIN = "single-domain"
    NON_PREFERRED_GROUP = "non-preferred-group"
    UNMANAGED = "unmanaged"
    DUPLICATE_WWID = "duplicate-wwid"
    STANDBY_ONLY = "standby-only"
    MIXED_PRIORITIES = "mixed-priorities"
    READ_ONLY = "read-only"


#: Faster than the enumerations.
_FLAGS, _OPTIMAL, _DEGRADED = tuple(Flag), Health.OPTIMAL, Health.DEGRADED
#: A map with one of these flags is not optimal. Those of a stall count only if it lasts.
_DEGRADING = frozenset((Flag.BELOW_EXPECTED, Flag.DUPLICATE_WWID))
STALLING = frozenset((Flag.SUSPENDED, Flag.STANDBY_ONLY))


#: The checker states of a usable path (`ghost`: usable after a failover). With any other state, it is not usable.
USABLE_CHECKS = frozenset(("ready", "ghost", "i/o pending"))
#: An active path with one of these states is a standby path. Only `nvme.with_standby` makes the second kind.
STANDBY_CHECKS = frozenset(("ghost", nvme.INACCESSIBLE))
_USABLE = USABLE_CHECKS | nvme.SERVING | STANDBY_CHECKS
_NO_PORT = Port()
#: The words for `queueing` that do not tell whether I/O waits.
_BY_FEATURE = ("-", "", "off")


class KernelMap(Struct, frozen=True, gc=False):
    """The kernel's paths of a map for which multipathd shows none. `paths` is None without root."""

    count: int
    paths: tuple[KernelPath, ...] | None = None


class Hold(Struct, frozen=True, rename="kebab"):
    """How long the I/O of a LUN without a path still waits.

    It fails after `seconds`, so with 0 it fails now. That is null if it is unknown, or if I/O is queued
    `indefinitely`. `at-least`: it can wait longer, because NVMe counts attempts to connect.
    """

    seconds: int | None = None
    indefinitely: bool = False
    at_least: bool = False

    def __str__(self) -> str:
        if self.seconds is None:
            return (
                "I/O is queued until a path works" if self.indefinitely else "I/O is queued, and may fail at any time"
            )
        if self.at_least:
            return f"I/O is queued, and can fail {f'in about {self.seconds} s' if self.seconds else 'at any moment'}"
        return f"I/O is queued for about {self.seconds} s more, then fails" if self.seconds else "I/O fails now"


class Facts(Struct, frozen=True):
    """Optional facts beside multipathd's reply.

    `sizes` are bytes by `dm-N`, `ports` are by path device, all others by WWID. `baseline` has the accepted number of
    paths. `transports` has the last known transport, for a map without paths. `brief` is as in `stalls`.
    `given_up` has the NVMe controllers that are gone, each with the namespaces that lack its paths.
    `mixed` has the maps with mixed priorities in a path group, where the paths themselves show none.
    `holds` has those of namespaces. `is_queue_limited`: dm-multipath has a `queue_if_no_path_timeout_secs`.
    `device_states` has the kernel's state of each path device that multipathd shows as offline.

    `one_number`, `on_one_port` and `devices` only save work, and hold while the devices stay. They are the results of
    `of_one_number`, `on_one_port` and `device_names`, if these are known.
    """

    sizes: Mapping[str, int] = {}
    ports: Mapping[str, Port] = {}
    kernel: Mapping[str, KernelMap] = {}
    baseline: Mapping[str, int] = {}
    transports: Mapping[str, str] = {}
    brief: frozenset[str] = frozenset()
    given_up: Mapping[nvme.Association, frozenset[str]] = {}
    mixed: frozenset[str] = frozenset()
    one_number: frozenset[str] = frozenset()
    on_one_port: Mapping[str, int] = {}
    devices: frozenset[str] | None = None
    holds: Mapping[str, Hold] = {}
    is_queue_limited: bool = False
    device_states: Mapping[str, str] = {}


class Verdict(Struct, frozen=True, gc=False):
    """The health of a map. `flags` returns its flags.

    `active` of the `total` paths are usable, and `standby` of the active ones stand by. `queueing` is multipathd's
    word (`on`, `55 sec`) while I/O is queued, else None. `size` is in bytes. `unmanaged`: the paths are the kernel's,
    because multipathd shows none.
    """

    map: Map
    health: Health
    active: int
    total: int
    standby: int = 0
    queueing: str | None = None
    size: int | None = None
    transport: str | None = None
    unmanaged: bool = False


def usable(path: Path) -> bool:
    """Return whether a path can carry I/O, by the kernel and by the path checker."""
    return path.dm_st == "active" and path.chk_st in _USABLE


def initiator_of(path: Path, ports: Mapping[str, Port]) -> str | None:
    """Return the initiator port of a path, None if unknown."""
    port = ports.get(path.dev)
    return (port and port.initiator) or known(path.host_wwpn) or known(path.host_adapter)


def target_of(path: Path, ports: Mapping[str, Port]) -> str | None:
    """Return the target port of a path, None if unknown.

    This is not multipathd's `target_wwnn`, because for iSCSI that is the IQN, which all portals of an array share.
    """
    port = ports.get(path.dev)
    return (port and port.target) or known(path.target_wwpn)


def ends_of(path: Path, ports: Mapping[str, Port]) -> tuple[str | None, str | None]:
    """Return the initiator port and the target port of a path."""
    port = ports.get(path.dev)
    if port is not None and port.initiator and port.target:
        return port.initiator, port.target
    if UNKNOWN_WORDS.issuperset((path.host_wwpn, path.host_adapter, path.target_wwpn)):  # as in each listing
        return (port.initiator or None, port.target or None) if port else (None, None)
    return initiator_of(path, ports), target_of(path, ports)


def judge(map_: Map, facts: Facts) -> Verdict:
    """Return the health of one map."""
    active = total = standby = 0
    for group in map_.path_groups:
        for path in group.paths:
            total += 1
            # the same as `usable`, but a call for each path would double the time
            if path.dm_st == "active":
                if path.chk_st == "ready":
                    active += 1
                elif path.chk_st in _USABLE:
                    active += 1
                    standby += path.chk_st in STANDBY_CHECKS
    size, transport = facts.sizes.get(map_.sysfs), _transport(map_, facts)
    if active:
        health = _OPTIMAL if active == total else _DEGRADED
        return Verdict(map_, health, active, total, standby, None, size, transport)
    kernel = None if total else facts.kernel.get(map_.uuid)
    if kernel and kernel.count:
        return _judge_unmanaged(map_, kernel, facts)
    if any(nvme.is_unknown(path) for group in map_.path_groups for path in group.paths):
        return Verdict(map_, Health.UNKNOWN, 0, total, size=size, transport=transport)
    return Verdict(map_, Health.FAILED, 0, total, queueing=waiting(map_), size=size, transport=transport)


def judge_all(maps: Iterable[Map], facts: Facts, before: Iterable[Verdict] = ()) -> tuple[Verdict, ...]:
    """Return the health of maps. `before` has the health of some by the same facts, which stays if the map did."""
    pairs = zip(maps, chain(before, repeat(None)), strict=False)
    return tuple([found if found and found.map is map_ else judge(map_, facts) for map_, found in pairs])


def health_of(active: int, total: int) -> Health:
    """Return the health of a map with `active` usable of `total` paths."""
    if not active:
        return Health.FAILED
    return Health.OPTIMAL if active == total else Health.DEGRADED


def corrected(health: Health, flags: Collection[str], *, brief: bool = False) -> Health:
    """Return the health that is shown: a map whose listed paths are all usable can still be degraded.

    `brief`: the map has just been suspended or left with standby paths. Reports keep the health by paths alone.
    """
    is_wrong = not _DEGRADING.isdisjoint(flags) or not (brief or STALLING.isdisjoint(flags))
    return Health.DEGRADED if health is Health.OPTIMAL and is_wrong else health


def _judge_unmanaged(map_: Map, kernel: KernelMap, facts: Facts) -> Verdict:
    """Return the health by the kernel's paths, because multipathd shows none."""
    active = sum(path.active for path in kernel.paths or ())
    health = Health.UNKNOWN if kernel.paths is None else health_of(active, kernel.count)
    return Verdict(
        map_,
        health,
        active,
        kernel.count,
        queueing=waiting(map_) if health is Health.FAILED else None,
        size=facts.sizes.get(map_.sysfs),
        transport=_transport(map_, facts),
        unmanaged=True,
    )


def waiting(map_: Map) -> str | None:
    """Return multipathd's word for queued I/O without a path, None if I/O fails.

    For `-`, the kernel's feature decides (multipath.conf(5), no_path_retry). So it does for `off`, which multipathd
    also shows before its countdown starts, while the check of a path is pending. Any other word stays after
    `dmsetup message` or the kernel's timer has removed the feature. A suspend only hides the feature.
    """
    if "queue_if_no_path" in map_.features:
        return "on" if map_.queueing in _BY_FEATURE else map_.queueing
    is_removed = map_.features and map_.dm_st != "suspend"
    return None if is_removed or map_.queueing in _BY_FEATURE else map_.queueing


def seconds_left(verdict: Verdict) -> int | None:
    """Return the seconds in the `queueing` of a LUN, None without any."""
    number, _, unit = (verdict.queueing or "").partition(" ")
    return int(number) if unit == "sec" and number.isdecimal() and len(number) <= 10 else None


def hold(verdict: Verdict, facts: Facts) -> Hold | None:
    """Return how long I/O still waits. It is None with a path, or if it is not known whether I/O waits for one.

    multipathd's countdown is `retry_tick`. The kernel's own timer can end the wait earlier, and nothing shows when.
    """
    if verdict.health is not Health.FAILED or verdict.unmanaged or verdict.map.dm_st == "suspend":
        return None
    if isinstance(verdict.map, nvme.Namespace):
        found = facts.holds.get(verdict.map.uuid, Hold())
        return found if verdict.queueing else None if found.seconds is None else Hold(0)
    if verdict.queueing is None:
        return Hold(0) if verdict.map.features or verdict.map.queueing == "off" else None
    # `multipath -ll` shows the feature during a countdown too, and has no `dm_st`
    is_endless = verdict.map.queueing == "on" or (verdict.map.queueing, verdict.map.dm_st) == ("-", "active")
    return Hold() if facts.is_queue_limited else Hold(seconds_left(verdict), is_endless)


def _transport(map_: Map, facts: Facts) -> str | None:
    for group in map_.path_groups if facts.ports else ():
        for path in group.paths:
            port = facts.ports.get(path.dev)
            if port and port.transport:
                return port.transport
    return facts.transports.get(map_.uuid)


def flags(verdict: Verdict, facts: Facts) -> tuple[Flag, ...]:
    """Return the flags of a map."""
    map_ = verdict.map
    ports = facts.ports
    is_marginal = is_mixed = False
    # The priorities of the active group and of the best one, both with usable paths. The kernel leaves a group without
    # any automatically, and avoids a group of marginal paths on purpose.
    in_use = best = None
    for group in map_.path_groups:
        priority = 0
        for path in group.paths:
            if path.marginal_st == "marginal":
                is_marginal = True
            if path.dm_st != "active" or (path.chk_st != "ready" and path.chk_st not in _USABLE):
                continue
            if path.pri != priority and path.pri > 0:
                is_mixed, priority = is_mixed or priority > 0, path.pri
            if in_use is None and group.dm_st == "active":
                in_use = group.pri
            if (best is None or group.pri > best) and path.marginal_st != "marginal":
                best = group.pri
    may_share_port = verdict.active <= facts.on_one_port.get(map_.sysfs, verdict.active)
    has_two_numbers = map_.sysfs not in facts.one_number and has_two_luns(map_, ports)
    has_better_group = in_use is not None and best is not None and best > in_use
    holds = (  # in the order of Flag
        verdict.queueing is not None,
        map_.dm_st == "suspend",
        is_marginal,
        verdict.total < facts.baseline.get(map_.uuid, 0),
        may_share_port and _is_single_domain(map_, ports),
        has_better_group,
        verdict.unmanaged,
        has_two_numbers and _numbers_differ(map_, ports, without=stale_disks(map_, ports)),
        0 < verdict.standby == verdict.active,
        is_mixed or map_.uuid in facts.mixed,
        map_.write_prot == "ro",
    )
    return tuple(compress(_FLAGS, holds)) if any(holds) else ()


def has_two_luns(map_: Map, ports: Mapping[str, Port]) -> bool:
    """Return whether one port presents the map under two LUN numbers, or one NVMe controller under two namespaces."""
    return not _has_one_number(map_, ports) and _numbers_differ(map_, ports)


def stale_disks(map_: Map, ports: Mapping[str, Port]) -> tuple[str, ...]:
    """Return the disks that have the former number of a LUN: all of them fail, each beside a usable one."""
    addresses = [each for each in _addresses(map_, ports) if not each[0].dev.startswith("nvme")]
    ways, numbers = ({each[place] for each in addresses if usable(each[0])} for place in (1, 2))
    return tuple(path.dev for path, way, number in addresses if way in ways and number not in numbers)


def _numbers_differ(map_: Map, ports: Mapping[str, Port], without: Collection[str] = ()) -> bool:
    numbers: dict[str, str] = {}
    for path, way, number in _addresses(map_, ports):
        if path.dev not in without and numbers.setdefault(way, number) != number:
            return True
    return False


def _addresses(map_: Map, ports: Mapping[str, Port]) -> Iterator[tuple[Path, str, str]]:
    """Yield each path with its way to the array and its LUN number."""
    for group in map_.path_groups:
        for path in group.paths:
            port = ports.get(path.dev)
            if (port and port.hctl) or path.dev.startswith("nvme"):
                way, _, number = port.hctl.rpartition(":") if port and port.hctl else path.dev.rpartition("n")
                yield path, way, number


def of_one_number(maps: Collection[Map], ports: Mapping[str, Port]) -> frozenset[str]:
    """Return the `dm-N` of the maps whose paths all have one LUN number. That holds while their devices stay."""
    return frozenset(map_.sysfs for map_ in maps) - {map_.sysfs for map_ in maps if not _has_one_number(map_, ports)}


def _has_one_number(map_: Map, ports: Mapping[str, Port]) -> bool:
    """Return whether all paths have the same LUN number. That is usual, and quick to see."""
    end = ""
    for group in map_.path_groups:
        for path in group.paths:
            port = ports.get(path.dev)
            if port is None or not port.hctl:
                return False
            if not end:
                end = ":" + port.hctl.rpartition(":")[2]
            elif not port.hctl.endswith(end):
                return False
    return True


def on_one_port(maps: Iterable[Map], ports: Mapping[str, Port]) -> dict[str, int]:
    """Return by `dm-N` the most paths that can share a port. With more usable paths, a map has no single domain."""
    most = Counter[str]()
    for map_ in maps:
        found = [ports.get(path.dev, _NO_PORT) for group in map_.path_groups for path in group.paths]
        ends = [port.initiator for port in found], [port.target for port in found]
        # multipathd can name a port that sysfs does not, and that name can change
        most[map_.sysfs] += max(max(map(each.count, each), default=0) if all(each) else len(each) for each in ends)
    return dict(most)


def _is_single_domain(map_: Map, ports: Mapping[str, Port]) -> bool:
    """Return whether all usable paths share a known initiator port or target port."""
    initiator = target = None
    for group in map_.path_groups:
        for path in group.paths:
            if path.dm_st == "active" and path.chk_st in _USABLE:
                port = ports.get(path.dev)
                near, far = (port.initiator, port.target) if port else (None, None)
                if not (near and far):
                    near, far = ends_of(path, ports)
                if initiator or target:
                    near, far = near if near == initiator else None, far if far == target else None
                if not (near or far):
                    return False
                initiator, target = near, far
    return bool(initiator or target)


def is_stranded(paths: int, *, has_disk: bool, is_leaving: bool = False) -> bool:
    """Return whether a reconfigure drops a map with this many paths. `is_leaving`: its LUN leaves the allowlist."""
    return is_leaving if paths else not has_disk
