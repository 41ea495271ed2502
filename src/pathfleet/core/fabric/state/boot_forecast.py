"""Predict the next boot of a node from its facts: the paths of each LUN, its map and its mounts.

It assumes that the network and the arrays work, so a path that is down now returns if the node tries it.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config.node_setup import Candidate
from pathfleet.core.config.path_choice import WWIDS, Choice, Obstacle
from pathfleet.core.facts.boot import units
from pathfleet.core.facts.boot.facts import (
    ENTRIES,
    FSTAB,
    INITRAMFS,
    ISCSI,
    RECORDS,
    UNITS,
    BootFacts,
    Initramfs,
    Mount,
    Session,
)
from pathfleet.core.facts.boot.outlook import (
    INACTIVE,
    MOST_FAULTS,
    NO_CONNECT,
    NO_LOGIN,
    NO_NETDEV,
    STALE,
    UNIT_OFF,
    UNSTABLE,
    Fate,
    Fault,
    NextBoot,
    Outcome,
    Unmounted,
)
from pathfleet.core.facts.disks import Disks
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.matrix.leaving import Demand
from pathfleet.core.report.examination import TEXT_LIMIT, marks
from pathfleet.core.storage.storagecfg import Storages
from pathfleet.core.text.words import shortened
from pathfleet.core.wire.reasons import Unread

#: The kernel numbers these in the order in which it finds them.
_NUMBERED: Final = re.compile(r"/dev/(sd[a-z]+[0-9]*|dm-[0-9]+|nvme[0-9]+n[0-9]+(p[0-9]+)?)")
#: These lead to one path, which its map holds.
_ONE_PATH: Final = ("/dev/sd", "/dev/disk/by-path/")
_MOST_MOUNTS, _MOST_ABSENT = 8, 3
#: The part of the facts that each code rests on.
_PARTS: Final = {
    NO_LOGIN: RECORDS,
    NO_CONNECT: ENTRIES,
    UNIT_OFF: UNITS,
    NO_NETDEV: FSTAB,
    UNSTABLE: FSTAB,
    STALE: INITRAMFS,
    INACTIVE: Unread.LVM,
}


class Maps:
    """The maps of a node at boot. pathfleet or Proxmox VE adds the LUNs of the `allowlist` to `wwids`."""

    def __init__(self, facts: NodeFacts, allowlist: Collection[str] = ()) -> None:
        self._disks = Disks(facts, allowlist, at_boot=True)
        self.policy = self._disks.choice.policy
        self._daemon = units.multipathd(facts.boot or BootFacts())

    def is_unlisted(self, wwid: str) -> bool:
        """Return whether `wwids` is known to lack a LUN. Only such a LUN can be sure not to be `allowed`."""
        wwids = self._disks.choice.wwids
        return wwids is not None and wwid not in wwids

    def allowed(self, wwid: str, paths: int = 2) -> Fate:
        """Return whether `find_multipaths` and `wwids` give a map to a LUN with this many paths."""
        choice = Choice({}, self.policy, self._disks.choice.wwids)
        return self._fate(wwid, choice.obstacles([Candidate(wwid=wwid)] * max(paths, 1)))

    def fate(self, wwid: str, paths: int = 2) -> Fate:
        """Return whether a LUN gets a map."""
        disks = [disk for disk in self._disks.candidates(wwid) if disk.is_path] or self._disks.candidates(wwid)
        disks += [Candidate(wwid=wwid, is_path=True)] * (paths - len(disks))
        own = self._fate(wwid, self._disks.choice.obstacles(disks if paths > 1 else disks[:1]))
        if faults := (*self._daemon.faults, *own.faults):
            return Fate(False, faults)
        return own if self._daemon.returns else self._daemon

    def _fate(self, wwid: str, of_disks: Sequence[Sequence[Obstacle]]) -> Fate:
        obstacles = dict.fromkeys(obstacle for of_disk in of_disks for obstacle in of_disk)
        lines = {one: self._disks.choice.described(one.entry) for one in obstacles if one.entry}
        if all(of_disk and of_disk[0].is_sure for of_disk in of_disks):
            faults = [Fault("blacklist", source=line) for obstacle, line in lines.items() if obstacle.is_sure]
            faults += [Fault("wwids", wwid, value=self.policy or "")] if Obstacle("wwids") in obstacles else []
            if faults:
                return Fate(False, tuple(faults))
        if lines:  # the names of disks change with a boot
            return Fate(None, doubt=f"{next(iter(lines.values()))} may hide paths")
        if obstacles:
            return Fate(None, doubt=f"{WWIDS if self.policy else 'find_multipaths'} was not examined")
        return Fate(True)


class _Luns(Struct, frozen=True):
    """The WWIDs of a node by what happens to them at boot."""

    #: Those that may lose paths or their map, by outcome.
    alike: dict[Outcome, list[str]]
    #: Those that appear only after the network is up.
    late: set[str]
    #: Those that get no map.
    unmapped: set[str]
    #: Those that have a map now. Only mounts need this, so it is empty without any.
    mapped: set[str]


def forecast(
    facts: NodeFacts, storages: Storages | None = None, demand: Demand | None = None, allowlist: Collection[str] = ()
) -> NextBoot | None:
    """Return the prediction for a node, None if its facts have nothing about the boot."""
    from pathfleet.core.facts.boot.mounts import mount_fate  # noqa: PLC0415 - `status` only prints

    if (boot := facts.boot) is None:
        return None
    faults: dict[Fault, int] = {}
    luns = _luns(facts, boot, faults, storages=storages, demand=demand or Demand(), allowlist=allowlist)
    _numbered((fault for each in boot.mounts for fault in _of_mount(each, luns)), faults)
    mounts = {
        mount.place: mount_fate(mount, boot, facts.lvm, is_late=not luns.late.isdisjoint(mount.luns))
        for mount in boot.mounts
    }
    _numbered((fault for fate in mounts.values() for fault in fate.faults), faults)
    image = boot.initramfs or Initramfs("")
    _numbered(_of_initramfs(image, facts.wwids or ()), faults)
    stops = [each.place for each in boot.mounts if _stops_boot(each, mounts[each.place], luns)]
    bare = [each.place for each in boot.mounts if not each.needs_map and not luns.unmapped.isdisjoint(each.luns)]
    lost = sorted((place for place in mounts if mounts[place].faults), key=lambda place: place not in stops)
    outcomes = (replace(outcome, luns=marks(wwids)) for outcome, wwids in luns.alike.items())
    return NextBoot(
        tuple(sorted(outcomes, key=lambda outcome: outcome.luns)),
        tuple(faults),
        tuple(stops[:_MOST_MOUNTS]),
        tuple(bare[:_MOST_MOUNTS]),
        _doubts(facts, boot, image, mounts.values()),
        image.has_multipath or None,
        tuple(Unmounted(place, mounts[place].faults) for place in lost[:_MOST_MOUNTS]),
    )


def with_earlier(now: NextBoot | None, facts: NodeFacts, earlier: NextBoot | None) -> NextBoot | None:
    """Return a prediction with the earlier faults whose files cannot be read now, such as without the executor."""
    if now is None or facts.boot is None:
        return earlier and replace(earlier, doubt="the last examination did not see the boot's files")
    lacks_lvm = any(gap.kind == Unread.LVM and gap.counts for gap in facts.unexamined)
    unread = {*facts.boot.unread, *((INITRAMFS, Unread.LVM) if lacks_lvm else ())}
    kept = (each for each in (earlier.faults if earlier else ()) if _PARTS.get(each.code) in unread)
    return replace(now, faults=tuple(dict.fromkeys((*now.faults, *kept))))


def _luns(
    facts: NodeFacts,
    boot: BootFacts,
    faults: dict[Fault, int],
    *,
    storages: Storages | None,
    demand: Demand,
    allowlist: Collection[str],
) -> _Luns:
    """Predict the paths and the map of each LUN, and number their new `faults`."""
    from pathfleet.core.fabric.state.boot_logins import Logins  # noqa: PLC0415 - `status` only prints

    logins = Logins(boot, facts.node, storages)
    maps = Maps(facts, allowlist)
    fates = [*map(logins.paths, boot.sessions)]
    alike = defaultdict[Outcome, list[str]](list)
    late = set[str]()
    unmapped = set[str]()
    for group in boot.luns:
        indexes = [index for index in group.sessions if 0 <= index < len(fates)]
        sessions = [boot.sessions[index] for index in indexes]
        paths = [fates[index] for index in indexes]
        if logins.are_all_late(sessions):
            late.update(group.wwids)
        targets = [*map(_port, sessions)]
        possible_paths = sum(path.returns is not False for path in paths) or len(paths)
        outcomes: dict[Fate, Outcome] = {}
        for wwid in group.wwids:
            if demand.covers(facts.node, wwid, targets):
                continue  # a LUN on demand need not return
            map_ = _for_any_lun(maps.fate(wwid, possible_paths)) if group.mapped else Fate(True)
            if map_.returns is False:
                unmapped.add(wwid)
            if map_ not in outcomes:
                outcomes[map_] = _outcome(paths, map_, faults)
            if outcomes[map_].back < len(paths) or not map_.returns:
                alike[outcomes[map_]].append(wwid)
    return _Luns(alike, late, unmapped, _mapped_luns(boot) if boot.mounts else set())


def _for_any_lun(map_: Fate) -> Fate:
    """Return the fate of a map without its WWID, so that all LUNs that `wwids` lacks share one fault."""
    if map_.returns is not False:
        return map_
    return Fate(False, tuple(replace(fault, name="") if fault.kind == "wwids" else fault for fault in map_.faults))


def _mapped_luns(boot: BootFacts) -> set[str]:
    return {wwid for group in boot.luns if group.mapped for wwid in group.wwids}


def _port(session: Session) -> str:
    """Return the name that reports have for the target port of a session."""
    return f"{session.target}@{session.portal}" if session.transport == ISCSI else session.portal


def _outcome(paths: Sequence[Fate], map_: Fate, faults: dict[Fault, int]) -> Outcome:
    """Return the outcome of LUNs without their marks, and number their new `faults`."""
    doubts = dict.fromkeys(fate.doubt for fate in (*paths, map_) if fate.doubt)
    own_faults = (fault for fate in (map_, *paths) for fault in fate.faults)
    returning = [path.returns for path in paths]
    return Outcome(
        luns="",
        paths=len(paths),
        back=returning.count(True),
        unknown=returning.count(None),
        map=map_.returns,
        faults=_numbered(own_faults, faults),
        doubt=shortened("; ".join(doubts), TEXT_LIMIT),
    )


def _numbered(new: Iterable[Fault], faults: dict[Fault, int]) -> tuple[int, ...]:
    """Return the numbers of faults, and give new ones the next as long as their code has room."""
    numbers = set()
    for fault in new:
        if fault in faults or sum(known.code == fault.code for known in faults) < MOST_FAULTS:
            numbers.add(faults.setdefault(fault, len(faults)))
    return tuple(sorted(numbers))


def _is_held(mount: Mount, mapped: set[str]) -> bool:
    return mount.source.startswith(_ONE_PATH) and not mapped.isdisjoint(mount.luns)


def _of_mount(mount: Mount, luns: _Luns) -> Iterator[Fault]:
    if not (mount.netdev or mount.optional or luns.late.isdisjoint(mount.luns)):
        yield Fault("netdev", mount.place)
    if _is_held(mount, luns.mapped) or _NUMBERED.fullmatch(mount.source):
        # what the name leads to now need not be what the admin meant
        yield Fault("name", mount.place, value=mount.stable if mount.mounted else "", source=mount.source)


def _stops_boot(mount: Mount, fate: Fate, luns: _Luns) -> bool:
    """Return whether the boot needs a mount that fails."""
    if mount.netdev or mount.optional:
        return False
    if fate.faults or not luns.late.isdisjoint(mount.luns):
        return True
    keeps_maps = luns.unmapped.isdisjoint(mount.luns)
    return _is_held(mount, luns.mapped) if keeps_maps else mount.needs_map


def _of_initramfs(image: Initramfs, wwids: Iterable[str]) -> Iterator[Fault]:
    # a rebuild copies only what the node's own file has
    for wwid in sorted({*wwids}.intersection(image.unlisted)):
        yield Fault("initramfs", wwid, value=image.unlisted[wwid], source=image.file)


def _doubts(facts: NodeFacts, boot: BootFacts, image: Initramfs, mounts: Iterable[Fate]) -> str:
    """Return in words what the prediction cannot tell about the node as a whole."""
    doubts = {f"{INITRAMFS} was not examined": INITRAMFS in boot.unread}
    doubts[f"{FSTAB} was not examined ({boot.unread.get(FSTAB, '')[:80]})"] = FSTAB in boot.unread
    for line in boot.absent[:_MOST_ABSENT]:
        doubts[f"the device in line {line} of {FSTAB} is not found, which can end the boot in emergency mode"] = True
    for line, _ in boot.awaited[:_MOST_ABSENT]:
        doubts[f"the device in line {line} of {FSTAB} is not found, so its mount may fail"] = line not in boot.absent
    doubts["the maps were not examined"] = facts.maps is None
    doubts[f"{INITRAMFS} has LVM but no multipath"] = image.has_only_lvm
    doubts |= {fate.doubt: True for fate in mounts if fate.doubt}
    return shortened("; ".join(text for text, applies in doubts.items() if applies), TEXT_LIMIT)
