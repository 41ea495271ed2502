"""The maps of one node with all their paths, as the API and the commands show them."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps import glossary
from pathfleet.core.maps.health import (
    STANDBY_CHECKS,
    Facts,
    Flag,
    Health,
    Hold,
    Verdict,
    corrected,
    flags,
    hold,
    initiator_of,
    rank,
    target_of,
    usable,
)
from pathfleet.core.maps.maps import Daemon, Path, PathGroup
from pathfleet.core.maps.nvme import Namespace, is_plain_connect, is_unknown


class PathRow(Struct, frozen=True, rename="kebab"):
    """A path and what its states mean. `state` is usable, standby, down or unknown.

    For a path of an NVMe namespace, `device` is the state of its controller and `checker` its ANA state.
    `initiator_name` and `target_name`: the names that admins gave to its ports.
    """

    path: str
    state: str
    dm: str
    checker: str
    device: str
    priority: int
    initiator: str | None
    target: str | None
    hctl: str | None
    marginal: bool
    meaning: str
    remedy: str | None
    initiator_name: str | None = None
    target_name: str | None = None


class GroupRow(Struct, frozen=True, rename="kebab"):
    """A path group. The one that carries the I/O is `active`."""

    state: str
    priority: int
    paths: list[PathRow]


class NvmeRow(Struct, frozen=True, rename="kebab"):
    """The subsystem of a namespace. `reconnect` has a command for each controller that the kernel gave up."""

    nqn: str
    nsid: int | None
    iopolicy: str | None
    reconnect: list[str]


class MapRow(Struct, frozen=True, rename="kebab"):
    """A map with its health. `alias` is null if the name is the WWID. `size` is in bytes.

    `paths_expected` is null unless the map has fewer paths than expected. `nvme` is null unless it is an NVMe
    namespace whose paths the kernel handles itself. `other_lun`: the node found that a path leads to another LUN.
    `name`: what an admin called the LUN. `label`: that of its row in the matrix, if known and not its WWID or alias.
    `hold`: how long its I/O is still queued without a path. `io_errors`: it has recent, unacknowledged errors in the
    log. `stalled`: its requests do not complete. `size_zero`: paths of size 0 count as usable, but carry no I/O.
    """

    wwid: str
    alias: str | None
    health: Health
    flags: tuple[Flag, ...]
    paths_active: int
    paths_total: int
    paths_standby: int
    queueing: str | None
    size: int | None
    transport: str | None
    device: str | None
    vendor: str | None
    product: str | None
    path_groups: list[GroupRow]
    paths_expected: int | None = None
    nvme: NvmeRow | None = None
    other_lun: bool = False
    name: str | None = None
    label: str | None = None
    hold: Hold | None = None
    io_errors: bool = False
    stalled: bool = False
    size_zero: bool = False

    @property
    def model(self) -> str:
        """Vendor and product, as far as they are known."""
        return " ".join(filter(None, (self.vendor, self.product)))

    @property
    def number(self) -> int | None:
        """The namespace ID, or the lowest LUN number of its paths."""
        if self.nvme:
            return self.nvme.nsid
        ends = (path.hctl.rpartition(":")[2] for group in self.path_groups for path in group.paths if path.hctl)
        return min((int(end) for end in ends if end.isdecimal()), default=None)


class Answer(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """The maps with the worst first. `answer`: maps, no-maps, or a word of Daemon. `reason`: why there are none.

    NVMe namespaces are listed whatever the state of multipathd. Only then `multipathd` has its own `answer`.
    `unchecked`: what can be wrong although no row shows it, and why.
    """

    answer: str
    reason: str | None
    maps: list[MapRow]
    multipathd: str | None = None
    unchecked: tuple[str, ...] = ()


def answer_of(daemon: Daemon, reason: str | None, verdicts: Sequence[Verdict], facts: Facts) -> Answer:
    """Return the maps of a node. `reason` says why multipathd is not running or not responding."""
    if daemon is not Daemon.RUNNING:
        return Answer(daemon.value, reason, [])
    if not verdicts:
        return Answer("no-maps", "multipathd has no maps", [])
    return Answer("maps", None, worst_first(_map_row(verdict, facts) for verdict in verdicts))


def with_io_errors(answer: Answer, wwids: frozenset[str]) -> Answer:
    """Return an answer in which these LUNs are marked. Their health stays, because it is only about paths."""
    if not wwids:
        return answer
    return replace(answer, maps=[replace(row, io_errors=True) if row.wwid in wwids else row for row in answer.maps])


def with_stalls(answer: Answer, wwids: Collection[str]) -> Answer:
    """Return an answer in which these LUNs are stalled and not optimal, as in the matrix."""
    if not wwids:
        return answer
    rows = (replace(_not_optimal(row), stalled=True) if row.wwid in wwids else row for row in answer.maps)
    return replace(answer, maps=worst_first(rows))


def with_size_zero(answer: Answer, wwids: Collection[str]) -> Answer:
    """Return an answer in which these LUNs have paths of size 0. Their health stays, as in the matrix."""
    if not wwids:
        return answer
    return replace(answer, maps=[replace(row, size_zero=True) if row.wwid in wwids else row for row in answer.maps])


def _not_optimal(row: MapRow) -> MapRow:
    return replace(row, health=Health.DEGRADED) if row.health is Health.OPTIMAL else row


def with_other_luns(found: Answer, is_misled: Callable[[str], bool]) -> Answer:
    """Return an answer in which the maps with a path to another LUN, by WWID, are marked and not optimal."""
    rows = (replace(_not_optimal(row), other_lun=True) if is_misled(row.wwid) else row for row in found.maps)
    return replace(found, maps=worst_first(rows))


def with_holds(found: Answer, holds: Mapping[str, Hold]) -> Answer:
    """Return an answer whose failed LUNs have these holds, by WWID."""
    rows = (
        replace(row, hold=holds.get(row.wwid, row.hold)) if row.health is Health.FAILED else row for row in found.maps
    )
    return replace(found, maps=[*rows])


def worst_first(rows: Iterable[MapRow]) -> list[MapRow]:
    """Return the rows by health and name."""
    return sorted(rows, key=lambda row: (rank(row.health), row.alias or row.wwid))


def _map_row(verdict: Verdict, facts: Facts) -> MapRow:
    map_ = verdict.map
    map_flags = flags(verdict, facts)
    expected_paths = facts.baseline[map_.uuid] if Flag.BELOW_EXPECTED in map_flags else None
    return MapRow(
        map_.uuid,
        map_.alias,
        corrected(verdict.health, map_flags, brief=map_.uuid in facts.brief),
        map_flags,
        verdict.active,
        verdict.total,
        verdict.standby,
        verdict.queueing,
        verdict.size,
        verdict.transport,
        map_.sysfs or None,
        map_.vendor,
        map_.product,
        [_group_row(group, facts) for group in map_.path_groups],
        expected_paths,
        _nvme_row(map_, facts) if isinstance(map_, Namespace) else None,
        hold=hold(verdict, facts),
    )


def with_known_commands(row: MapRow) -> MapRow:
    """Return the map of another node without the remedies and commands that pathfleet does not make."""

    def checked(path: PathRow) -> PathRow:
        return replace(path, remedy=None) if path.remedy and not glossary.is_remedy(path.remedy, path.path) else path

    groups = [replace(group, paths=[*map(checked, group.paths)]) for group in row.path_groups]
    nvme = row.nvme and replace(row.nvme, reconnect=[*filter(is_plain_connect, row.nvme.reconnect)])
    return replace(row, path_groups=groups, nvme=nvme)


def _nvme_row(namespace: Namespace, facts: Facts) -> NvmeRow:
    commands = [each.command for each, wwids in facts.given_up.items() if namespace.uuid in wwids]
    return NvmeRow(namespace.subsystem.nqn, namespace.nsid, namespace.subsystem.iopolicy, commands)


def _group_row(group: PathGroup, facts: Facts) -> GroupRow:
    return GroupRow(group.dm_st, group.pri, [_path_row(path, facts) for path in group.paths])


def _path_row(path: Path, facts: Facts) -> PathRow:
    meaning = glossary.of_path(path, facts.device_states.get(path.dev, ""))
    port = facts.ports.get(path.dev)
    state = "down" if not usable(path) else "standby" if path.chk_st in STANDBY_CHECKS else "usable"
    return PathRow(
        path.dev,
        "unknown" if is_unknown(path) else state,
        path.dm_st,
        path.chk_st,
        path.dev_st,
        path.pri,
        initiator_of(path, facts.ports),
        target_of(path, facts.ports),
        port.hctl if port else None,
        path.marginal_st == "marginal",
        meaning.says,
        meaning.remedy.replace("DEV", shlex.quote(path.dev)) if meaning.remedy else None,
    )
