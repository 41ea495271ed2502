"""Account for each disk of a node: it is a path of a map, is local, is left out on purpose, or has a reason."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property, partial
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import path_choice
from pathfleet.core.config.language import effective
from pathfleet.core.config.node_setup import Candidate
from pathfleet.core.config.path_choice import BUILT_IN, NO_PROPERTY, PLACEHOLDERS, Choice, Entry, Obstacle
from pathfleet.core.facts.node_facts import Disk, NodeFacts
from pathfleet.core.maps.local import FABRICS, is_local
from pathfleet.core.maps.maps import Daemon, Model
from pathfleet.core.text.words import listed

#: multipath's words for transports. It finds no other for SCSI, not even SRP (sysfs_get_tgt_nodename).
_PROTOCOLS: Final = {"fc": "fcp", "iscsi": "iscsi", "ata": "ata", "usb": "usb", "virtio": "unspec", "srp": "unspec"}
_WORKING: Final = (None, "running", "live")
#: By the kind of an account.
_REASONS: Final = {
    "native": "the kernel handles the paths of this NVMe namespace, so it needs no map",
    "local": "it is a local or virtual disk, and needs no map",
    "single": "it is the only disk with its WWID, and nothing shows that it comes from a SAN",
    "placeholder": "the array shows {product} in place of a LUN, or for its own management",
    "stale": "the array no longer presents the LUN",
    "nompath": "the kernel's command line has {nompath}, so multipathd cannot start",
    "not-running": "multipathd does not run",
    "not-installed": "multipathd is not installed",
    "unknown": "multipathd does not respond",
    "usb": "multipath skips USB disks without allow_usb_devices",
    "offline": "the disk is {state}",
    "no-wwid": "udev has no WWID for the disk",
    "size": "the disks of the LUN have different sizes",
    "empty": "the LUN has size 0",
    "held": "something else has {devices} open, so the kernel refuses the paths",
    "not-taken": "no setting is known to prevent it",
}


class Account(Struct, frozen=True, rename="kebab"):
    """Why a disk has no map, or its `map`. `kind` is a word for programs, and `reason` a clause for people.

    `disks`: all those of its LUN. `map` is the name of the LUN's map, even if this disk is not in it.
    """

    disk: str
    kind: str
    reason: str
    wwid: str | None = None
    map: str | None = None
    disks: tuple[str, ...] = ()
    #: The mounts and devices that use disks of its LUN without the map.
    users: tuple[str, ...] = ()


class Disks:
    """The disks of a node, and what multipath makes of them. The LUNs of the `allowlist` are about to be in `wwids`.

    The files count, even if multipathd has not read them. What it read earlier counts too, except `at_boot`.
    """

    def __init__(self, facts: NodeFacts, allowlist: Collection[str] = (), *, at_boot: bool = False) -> None:
        self._facts, self._at_boot = facts, at_boot
        self._maps = {map_.wwid: map_ for map_ in facts.maps or ()}
        self._settings = effective.layered(
            effective.of_text(facts.effective or ""), effective.merged(file.text for file in facts.files)
        )
        places, passed = _blacklist(facts, at_boot=at_boot)
        is_read = facts.wwids is not None and self._default("wwids_file") in (None, path_choice.WWIDS)
        wwids = {*(facts.wwids or ()), *allowlist} if is_read else None
        self.choice = Choice(
            places,
            self._default("find_multipaths"),
            wwids,
            passed=passed,
            allows_usb=self._default("allow_usb_devices") != "no",
            is_off=bool(facts.nompath) and facts.daemon == Daemon.NOT_RUNNING and not at_boot,
        )

    def _default(self, keyword: str) -> str | None:
        return self._settings.get(("defaults", keyword))

    @cached_property
    def luns(self) -> dict[str, list[Disk]]:
        """The disks by the WWID of their LUN. One without a WWID is under its own name."""
        # in a report or a pasted text, only the listing tells the paths
        maps = {device: wwid for wwid, map_ in self._maps.items() for device in map_.slaves}
        disks = [*(self._facts.disks or ()), *self._facts.unnamed_disks]
        for place, disk in enumerate(disks):
            if not disk.map and disk.device in maps:
                disks[place] = replace(disk, map=maps[disk.device])
        # multipath can have another WWID than the kernel, but then for all paths: a single one leads to another LUN
        in_kernel = defaultdict[str | None, set[str | None]](set)
        for disk in disks:
            in_kernel[disk.map].add(disk.wwid)
        names = {wwid: name for name, (wwid, *others) in in_kernel.items() if not others and wwid not in self._maps}
        names |= {disk.wwid: disk.udev_wwid for disk in disks if disk.udev_wwid}
        luns = defaultdict[str, list[Disk]](list)
        for disk in disks:
            wwid = disk.map or names.get(disk.wwid or "")
            luns[wwid or disk.udev_wwid or disk.wwid or disk.device].append(disk)
        return dict(luns)

    def candidates(self, wwid: str) -> list[Candidate]:
        """Return the disks of a LUN as multipath sees them. A boot forgets their sizes, states and users."""
        found = []
        for disk in self.luns.get(wwid, ()):
            vendor = "NVME" if disk.device.startswith("nvme") else disk.vendor
            known = disk.device, self._wwid(wwid, disk), vendor, disk.product, _protocol(disk), disk.properties
            is_new = not (disk.map or self._at_boot)
            size = None if self._at_boot else disk.size
            is_offline, is_held = is_new and disk.state not in _WORKING, is_new and _is_held(disk)
            found.append(Candidate(*known, size, is_offline, is_held, is_path=bool(disk.map)))
        return found

    @cached_property
    def _resolver(self) -> effective.Resolver:
        return effective.Resolver(self._settings)

    def _wwid(self, wwid: str, disk: Disk) -> str | None:
        if wwid in self._maps or disk.map:
            return wwid
        if disk.device.startswith("sd"):
            sources = [word[3:] for word in (self._default("uid_attrs") or "").split() if word.startswith("sd:")]
            chosen = self._resolver.choose("", Model(disk.vendor, disk.product), "uid_attribute")
            if next(iter(sources), chosen.value) not in (None, "ID_SERIAL"):
                return None
        if wwid == disk.device:
            return "" if disk.properties else None
        return wwid

    def hidden_by(self, wwid: str, settings: Choice) -> Entry | None:
        """Return the first entry of a blacklist that is sure to hide all disks of a LUN."""
        entries = []
        for obstacles in settings.obstacles(self.candidates(wwid) or [Candidate(wwid=wwid)]):
            hiding = (obstacle.entry for obstacle in obstacles if obstacle.is_sure and obstacle.entry)
            entries.append(next(hiding, None))
        return entries[0] if all(entries) else None

    def accounts(self, wwid: str) -> list[Account]:
        """Return the account of each disk of a LUN."""
        disks, map_ = self.luns[wwid], self._maps.get(wwid)
        candidates, names = self.candidates(wwid), tuple(disk.device for disk in disks)
        outside = [disk for disk in disks if not disk.map]
        users = [holder.name or holder.device for disk in outside for holder in disk.holders]
        shared = map_.name if map_ else None, names, (*users, *(place for disk in outside for place in disk.mounts))
        whys = map(partial(self._why, wwid), disks, self.choice.obstacles(candidates))
        return [
            Account(name, kind, reason, seen.wwid or None, *shared)
            for name, seen, (kind, reason) in zip(names, candidates, whys, strict=True)
        ]

    def of_disk(self, name: str) -> Account | None:
        """Return the account of a disk such as `sdc`, or of the disk of a partition. None if there is no such disk."""
        for wwid, disks in self.luns.items():
            for place, disk in enumerate(disks):
                if name == disk.device or name in disk.partitions:
                    return self.accounts(wwid)[place]
        return None

    def _why(self, wwid: str, disk: Disk, obstacles: Sequence[Obstacle]) -> tuple[str, str]:
        """Return the kind and the reason for the account of a disk."""
        if disk.map:
            kind = "local-path" if wwid in self._maps and self._maps[wwid].is_local else "path"
            return kind, self._why_in_map(wwid, disk, obstacles)
        if kind := next(self._designs(wwid, disk), ""):
            return kind, _REASONS[kind].format(product=disk.product)
        if wwid in self._maps:  # a map takes new paths, whatever `wwids` has (ev_add_path)
            obstacles = [obstacle for obstacle in obstacles if obstacle.kind != "wwids"]
        return self._why_kept_out(wwid, disk, obstacles)

    def _why_in_map(self, wwid: str, disk: Disk, obstacles: Sequence[Obstacle]) -> str:
        if sure := [obstacle for obstacle in obstacles if obstacle.is_sure]:
            return f"it may lose its map, because {self._in_words(disk, sure)}"
        if wwid in self._maps and disk.device in self._maps[wwid].read_only_paths:
            return "it is read-only, unlike other paths of the map"
        policy = f"find_multipaths is {self.choice.policy or 'unknown'}"
        return f"{policy}, and {path_choice.WWIDS} has the WWID" if wwid in (self.choice.wwids or ()) else policy

    def _why_kept_out(self, wwid: str, disk: Disk, obstacles: Sequence[Obstacle]) -> tuple[str, str]:
        """Return the kind and the reason for a disk that could be a path. What someone has meant comes first."""
        sure = [obstacle for obstacle in obstacles if obstacle.is_sure]
        if on_purpose := [obstacle for obstacle in sure if _names_lun(obstacle, wwid)]:
            return "left-out", self._in_words(disk, on_purpose)
        is_excluded = any(obstacle.kind in ("nompath", "blacklist") for obstacle in sure)
        if self._facts.daemon != Daemon.RUNNING and not is_excluded:
            kind = self._facts.daemon if self._facts.daemon in _REASONS else "unknown"
            return kind, "; ".join(filter(None, (_REASONS[kind], self._in_words(disk, sure))))
        if sure:
            return _kind(sure[0]), self._in_words(disk, sure)
        if wwid.startswith("3"):  # udev gives each disk with an NAA name the property of the built-in exception
            obstacles = [obstacle for obstacle in obstacles if obstacle.entry != NO_PROPERTY]
        if doubts := obstacles[-2:]:
            return "wwids" if doubts[-1].kind == "wwids" else "unsure", self._in_words(disk, doubts)
        return "not-taken", _REASONS["not-taken"]

    @cached_property
    def _native(self) -> set[str]:
        return {wwid for subsystem in self._facts.subsystems for wwid in subsystem.namespaces}

    def _designs(self, wwid: str, disk: Disk) -> Iterator[str]:
        """Yield the reasons for which a disk needs no map, whatever multipath's settings are."""
        if disk.device in self._facts.stale:
            yield "stale"
        if wwid in self._maps:
            return
        is_alone = not self.luns[wwid][1:]
        # cheap disks can share a WWID, but a guest can have two paths to a LUN
        if is_local(disk.transport, disk.vendor, disk.product) and (is_alone or not disk.wwid):
            yield "local"
        if disk.wwid in self._native:
            yield "native"
        if (disk.product or "").startswith(PLACEHOLDERS):
            yield "placeholder"
        if is_alone and disk.transport not in FABRICS:
            yield "single"

    def _in_words(self, disk: Disk, obstacles: Iterable[Obstacle]) -> str:
        return "; ".join(self._clause(disk, obstacle) for obstacle in obstacles)

    def _clause(self, disk: Disk, obstacle: Obstacle) -> str:
        if obstacle.entry:
            return f"{self.choice.described(obstacle.entry)} {'hides' if obstacle.is_sure else 'may hide'} the disk"
        if obstacle.kind != "wwids":
            names = {"nompath": self._facts.nompath, "state": disk.state, "devices": listed(obstacle.devices)}
            return _REASONS[obstacle.kind].format_map(names)
        why = f"{path_choice.WWIDS} {'lacks' if obstacle.is_sure else 'may lack'} the WWID"
        if self.choice.policy in ("strict", None):
            return f"{why}, and find_multipaths is {self.choice.policy or 'unknown'}"
        return f"{why}, and with find_multipaths {self.choice.policy}, a single path gets no map"


def _blacklist(facts: NodeFacts, *, at_boot: bool) -> tuple[dict[Entry, str], set[Entry]]:
    """Return the entries of the blacklist with their places, and those that the paths of maps have passed."""
    places = path_choice.places_in((file.name, file.text) for file in facts.files)
    if facts.effective is None:
        return places, {*places}
    running = path_choice.of_output(facts.effective)
    for entry in running:
        if entry.is_built_in:
            places.setdefault(entry, BUILT_IN)
        elif not at_boot:
            places.setdefault(entry, "as multipathd has read it")
    passed = {*running}
    if exceptions := {entry for entry in places if entry.keyword == "property" and entry.is_exception}:
        places[NO_PROPERTY] = ""
        if not exceptions.isdisjoint(running):
            passed.add(NO_PROPERTY)
    # a path may have passed only through an exception that no longer counts
    weakened = {entry.keyword for entry in running if entry.is_exception and entry not in places}
    return places, {entry for entry in passed if entry.keyword not in weakened}


def _kind(obstacle: Obstacle) -> str:
    """Return the kind of the account of a disk that an obstacle keeps out."""
    if obstacle.entry == NO_PROPERTY:
        return "property"
    return "protocol" if obstacle.entry and obstacle.entry.keyword == "protocol" else obstacle.kind


def _names_lun(obstacle: Obstacle, wwid: str) -> bool:
    """Return whether a line of the blacklist spells out this WWID, so that someone has meant this LUN."""
    entry = obstacle.entry
    return entry is not None and entry.keyword == "wwid" and wwid in entry.patterns[0].replace("\\", "")


def _is_held(disk: Disk) -> bool:
    """Devices of the device mapper share their claim on a whole disk, but not one on a partition (bd_may_claim)."""
    return bool(disk.mounts) or any(disk.partitions or not holder.device.startswith("dm-") for holder in disk.holders)


def _protocol(disk: Disk) -> str | None:
    if disk.device.startswith("nvme"):
        return disk.transport and disk.transport.replace("-", ":")
    # a SAS disk behind a RAID controller is `unspec`, and the facts do not tell it from others
    return f"scsi:{_PROTOCOLS[disk.transport]}" if disk.transport in _PROTOCOLS else None
