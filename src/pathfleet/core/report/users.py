"""The node key `pathfleet-users`: the guests, mounts and volume groups on the LUNs of a node.

It is written only when it changes, and holds while the agent with its `start` time reports.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Mapping
from functools import cached_property
from itertools import chain, repeat
from typing import Annotated, Final

import msgspec
from msgspec import UNSET, Meta, Struct, UnsetType
from msgspec.structs import replace

from pathfleet.core.report.lun_contents import LunObject
from pathfleet.core.report.plugin_disks import PluginDisk
from pathfleet.core.text.typed_names import natural
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Count, Time
from pathfleet.errors import Malformed

KEY: Final = "pathfleet-users"
VERSION: Final = 1
GUEST, MOUNT, POOL, GROUP = KINDS = ("guest", "mount", "zfs-pool", "volume-group")
#: A further kind: a daemon that uses a LUN directly.
SERVICE: Final = "service"
#: Another kind: any other program that has a LUN, or a device on it, open.
PROGRAM: Final = "program"
#: Reasons for unseen users: the agent sees no other processes, its release reports no users, or it has just started.
HIDEPID, OLD, STARTING = "hidepid", "old-release", "starting"
#: A further reason: a namespace was lost before the agent started, and a guest or a dead disk may belong to it.
LOST_EARLIER: Final = "lost-earlier"
#: Another reason: a process looks like a guest, but an ordinary user could have started it.
UNTRUSTED: Final = "untrusted"
#: The instance of a guest that continues with the memory of an earlier one, after a live migration or hibernation.
RESUMED: Final = "resumed"
#: Why a guest is stuck: QEMU has paused it after an I/O error, or it holds a disk that the kernel has removed.
PAUSED: Final = "paused"
DEAD_DISK: Final = "dead-disk"
#: Reports have the ID of a guest only in its name, as `guest` writes it.
_NUMBERED: Final = re.compile(r"(?:VM|CT) ([1-9][0-9]{2,8})(?: \(.*)?")
_NAME_LIMIT: Final = 100

_Name = Annotated[str, Meta(max_length=_NAME_LIMIT)]
#: The kinds of ended users from before the boot. A crashed guest still ran when the node went down.
FORMER: Final = "former-user"
CRASHED: Final = "crashed-guest"
BEFORE_BOOT: Final = (FORMER, CRASHED)
#: The kind and name of a user, and the places of its LUNs.
_Row = tuple[str, _Name, tuple[Count, ...]]


class User(Struct, frozen=True, omit_defaults=True):
    """A guest, mount point, ZFS pool, volume group or service with the WWIDs of its LUNs.

    `instance` changes when the guest is started or the file system is mounted. It is empty if unknown.
    `only_reads`: those of its LUNs that it is known not to write.
    """

    kind: str
    name: str
    luns: frozenset[str]
    instance: str = ""
    only_reads: frozenset[str] = frozenset()

    def writes(self, wwid: str) -> bool:
        """Return whether it needs to write to a LUN. A volume group does so only for its own users."""
        return self.kind != GROUP and wwid in self.luns and wwid not in self.only_reads


class FileSystem(Struct, frozen=True):
    """A mounted file system on LUNs, with the kernel's name of its `device` and the kinds and names of its `users`.

    `instance` is as for a user. `stopped_at`: when it has stopped, if it tells that itself.
    `is_stopped`: its state, if the kernel shows that without a time. A ZFS pool has its name as `device`.
    `is_clustered`: it is GFS2 or OCFS2.
    """

    device: str
    luns: tuple[str, ...]
    users: tuple[tuple[str, str], ...] = ()
    instance: str = ""
    stopped_at: int | None = None
    is_stopped: bool | None = None
    is_clustered: bool = False

    @property
    def name(self) -> str:
        """Its mount point or pool, or its device if only a container has mounted it."""
        return next((name for kind, name in self.users if kind in (MOUNT, POOL)), f"/dev/{self.device}")


class GuestDisk(Struct, frozen=True):
    """A disk of a guest on LUNs. `device`: the kernel's name of a volume or LUN that is this disk.

    It is None for a file or another disk without counters of its own. `name` is then that of its mount or pool.
    """

    guest: str
    name: str
    luns: tuple[str, ...]
    device: str | None = None


class Stuck(Struct, frozen=True, array_like=True):
    """A guest that does no I/O until an admin acts, even if its paths work. `reason`: `PAUSED` or `DEAD_DISK`."""

    guest: _Name
    reason: str
    since: Time


class GuestStates(Struct, frozen=True, omit_defaults=True):
    """What a node has observed of its guests. It names only the exceptions, so that a backup changes nothing."""

    stuck: tuple[Stuck, ...] = ()
    unknown: tuple[_Name, ...] = ()
    #: The guests that were stuck, each with the time at which it was first seen running again.
    resumed: tuple[tuple[_Name, Time], ...] = ()


class Users(Struct, frozen=True, dict=True):  # cached_property needs `dict`
    """The users on a node. `cut`: the number of those without room in the value. `unseen`: why others are missing."""

    start: int = 0
    users: tuple[User, ...] = ()
    cut: int = 0
    unseen: str | None = None
    #: They are not published.
    file_systems: tuple[FileSystem, ...] = ()
    #: Nor are these: each running guest with the namespaces that were lost before the agent started.
    possible: tuple[User, ...] = ()
    #: Guests and programs are known by the devices that they have open. Otherwise guests are inferred from names.
    by_open_devices: bool = False
    #: The last users of LUNs that the node cannot use. They have ended, perhaps because of that.
    ended: tuple[User, ...] = ()
    #: The guests that used a lost namespace last. They had stopped before, but their disks may still be on it.
    last_guests: tuple[User, ...] = ()
    #: The disks in the storages of plug-ins that guests have or had open on the node.
    plugin_disks: tuple[PluginDisk, ...] = ()
    #: The LUNs that some guest opens by the name of their map, and those that all their guests open by another name.
    by_map_name: frozenset[str] = frozenset()
    by_other_name: frozenset[str] = frozenset()
    #: Not published: by the kernel's name of a device, its own users with only the LUNs of that device.
    on_devices: tuple[tuple[str, tuple[User, ...]], ...] = ()
    #: Nor are the names of all imported ZFS pools.
    pools: frozenset[str] = frozenset()
    #: Nor are the disks of the guests.
    guest_disks: tuple[GuestDisk, ...] = ()
    #: What lies on the LUNs has a key of its own.
    contents: tuple[LunObject, ...] = ()
    #: None if the node has observed the state of no guest.
    states: GuestStates | None = None

    @cached_property
    def used_luns(self) -> frozenset[str]:
        """The LUNs that have a user other than a volume group."""
        return frozenset[str]().union(*(user.luns for user in self.users if user.kind != GROUP))

    @cached_property
    def active(self) -> tuple[User, ...]:
        """The users, with volume groups only on those LUNs on which something may have a volume open."""
        if not self.by_open_devices or self.cut or self.unseen:
            return self.users
        used = self.used_luns
        narrowed = (user if user.luns <= used else replace(user, luns=user.luns & used) for user in self.users)
        return tuple(user for user in narrowed if user.luns)


class _Value(Struct, frozen=True):
    version: int
    start: Time
    luns: tuple[str, ...]
    users: tuple[_Row, ...]
    cut: Count = 0
    unseen: str | None = None
    instances: tuple[_Name, ...] | UnsetType = UNSET
    #: By the place of a user, the places of the LUNs that it only reads.
    readers: tuple[tuple[Count, tuple[Count, ...]], ...] | UnsetType = UNSET
    by_open_devices: bool | UnsetType = msgspec.field(default=UNSET, name="by-open-devices")
    ended: tuple[_Row, ...] | UnsetType = UNSET
    plugin_disks: tuple[PluginDisk, ...] | UnsetType = msgspec.field(default=UNSET, name="plugin-disks")
    by_map_name: tuple[Count, ...] | UnsetType = msgspec.field(default=UNSET, name="by-map-name")
    by_other_name: tuple[Count, ...] | UnsetType = msgspec.field(default=UNSET, name="by-other-name")
    last_guests: tuple[_Row, ...] | UnsetType = msgspec.field(default=UNSET, name="last-guests")
    states: GuestStates | UnsetType = UNSET


def guest(kind: str, number: str | None, name: str | None) -> str:
    """Return the name of a guest, such as `VM 104 (erp)`."""
    return f"{kind} {number} ({name})" if number and name else f"{kind} {number or name}"


def guest_word(title: str) -> str:
    """Return the shortest form of what `guest` returns, such as `erp` or `VM104`."""
    kind, _, rest = title.partition(" ")
    number, _, name = rest.partition(" (")
    return name.removesuffix(")") or kind + number if number.isdecimal() else rest or title


def number_of(user: User) -> str | None:
    """Return the ID of a guest of Proxmox VE, None for other users."""
    found = _NUMBERED.fullmatch(user.name) if user.kind == GUEST else None
    return found[1] if found else None


def rank(kind: str) -> int:
    """Return the place of a kind in a list of users. The kinds of later releases come last."""
    return KINDS.index(kind) if kind in KINDS else len(KINDS)


def encode(users: Iterable[User], start: int, unseen: str | None = None, *, limit: int = wire.VALUE_LIMIT) -> bytes:
    """Return the value of a report that has only these users."""
    return encode_report(Users(start, tuple(users), unseen=unseen), limit=limit)


def encode_report(report: Users, *, limit: int = wire.VALUE_LIMIT) -> bytes:
    """Return the value. Where room is short, the oldest disks of plug-ins go first, then instances, guests last."""
    total = len(report.users) + len(report.ended)
    disks = tuple(sorted(report.plugin_disks, key=lambda disk: -disk.time))
    kept = replace(report, users=_in_order(report.users), ended=_in_order(report.ended), plugin_disks=disks)
    kept = replace(kept, last_guests=_in_order(report.last_guests))
    while True:
        plain = _value(kept, cut=total - len(kept.users) - len(kept.ended))
        instances = tuple(user.instance for user in kept.users)
        forms = [replace(plain, instances=instances), plain] if any(instances) else [plain]
        for form in forms[:1] if kept.plugin_disks else forms:
            value = msgspec.json.encode(form, order="sorted")
            if len(value) < limit:
                return value
        kept = _shortened(kept)


def _shortened(report: Users) -> Users:
    """Return a report without some of its least important rows."""
    if disks := report.plugin_disks:
        return replace(report, plugin_disks=disks[: len(disks) * 9 // 10])
    if report.last_guests:
        return replace(report, last_guests=report.last_guests[: len(report.last_guests) // 2])
    if report.ended:
        return replace(report, ended=report.ended[: len(report.ended) // 2])
    guests = sum(user.kind == GUEST for user in report.users)
    spared = guests if guests < len(report.users) else 0  # one other user can have too many LUNs for the value
    return replace(report, users=report.users[: max(len(report.users) * 9 // 10, spared)])


def _value(report: Users, cut: int) -> _Value:
    """Return the stored form without instances. It names each LUN by its place in one list."""
    luns = sorted({wwid for user in (*report.users, *report.ended, *report.last_guests) for wwid in user.luns})
    places = {wwid: place for place, wwid in enumerate(luns)}

    def places_of(wwids: Iterable[str]) -> tuple[int, ...]:
        return tuple(sorted(places[wwid] for wwid in wwids if wwid in places))

    readers = [(row, user.only_reads & user.luns) for row, user in enumerate(report.users) if user.only_reads]
    return _Value(
        VERSION,
        report.start,
        tuple(places),
        _rows(report.users, places),
        cut=cut,
        ended=_rows(report.ended, places) or UNSET,
        last_guests=_rows(report.last_guests, places) or UNSET,
        unseen=report.unseen,
        readers=tuple((row, places_of(wwids)) for row, wwids in readers) or UNSET,
        by_open_devices=report.by_open_devices or UNSET,
        plugin_disks=report.plugin_disks or UNSET,
        by_map_name=places_of(report.by_map_name) or UNSET,
        by_other_name=places_of(report.by_other_name) or UNSET,
        states=_states_of(report.users, report.states) or UNSET,
    )


def _states_of(users: Iterable[User], states: GuestStates | None) -> GuestStates | None:
    """Return the states of only these users, so that they shrink with a value that has no room."""
    guests = {user.name for user in users if user.kind == GUEST}
    if states is None or not guests:
        return None
    stuck = (replace(each, guest=each.guest[:_NAME_LIMIT]) for each in states.stuck if each.guest in guests)
    unknown = (name[:_NAME_LIMIT] for name in states.unknown if name in guests)
    resumed = ((name[:_NAME_LIMIT], time) for name, time in states.resumed if name in guests)
    return GuestStates(tuple(stuck), tuple(unknown), tuple(resumed))


def _in_order(users: Iterable[User]) -> tuple[User, ...]:
    return tuple(sorted(users, key=lambda user: (rank(user.kind), natural(user.name))))


def _rows(users: Iterable[User], places: Mapping[str, int]) -> tuple[_Row, ...]:
    return tuple((user.kind, user.name[:_NAME_LIMIT], tuple(sorted(places[w] for w in user.luns))) for user in users)


_decoder = msgspec.json.Decoder(_Value)


def decode(value: bytes) -> Users:
    """Decode the value. It can have kinds of later releases. Raises Malformed."""
    found = wire.read(_decoder, value, KEY)
    ended = () if found.ended is UNSET else found.ended
    last_guests = () if found.last_guests is UNSET else found.last_guests
    if any(place >= len(found.luns) for _, _, places in (*found.users, *ended, *last_guests) for place in places):
        raise Malformed(f"`{KEY}` names a LUN that it does not have")
    instances = chain(() if found.instances is UNSET else found.instances, repeat(""))
    wwids = [*map(sys.intern, found.luns)]  # the view has them from all nodes
    users = [
        User(sys.intern(kind), name, frozenset(wwids[place] for place in places), instance)
        for (kind, name, places), instance in zip(found.users, instances, strict=False)
    ]
    for row, places in () if found.readers is UNSET else found.readers:
        if row >= len(users) or any(place >= len(found.luns) for place in places):
            raise Malformed(f"`{KEY}` names a reader that it does not have")
        users[row] = replace(users[row], only_reads=frozenset(wwids[place] for place in places))
    return Users(
        found.start,
        tuple(users),
        found.cut,
        found.unseen,
        by_open_devices=found.by_open_devices is True,
        plugin_disks=() if found.plugin_disks is UNSET else found.plugin_disks,
        ended=_users_of(ended, wwids),
        last_guests=_users_of(last_guests, wwids),
        by_map_name=_luns_at(found.by_map_name, wwids),
        by_other_name=_luns_at(found.by_other_name, wwids),
        states=None if found.states is UNSET else found.states,
    )


def _users_of(rows: Iterable[_Row], wwids: list[str]) -> tuple[User, ...]:
    return tuple(User(kind, name, _luns_at(places, wwids)) for kind, name, places in rows)


def _luns_at(places: tuple[int, ...] | UnsetType, wwids: list[str]) -> frozenset[str]:
    return frozenset(() if places is UNSET else (wwids[place] for place in places if place < len(wwids)))


def salvage(value: bytes | None) -> Users:
    """Decode the value. One that is missing or damaged has no users."""
    try:
        return decode(value) if value else Users()
    except Malformed:
        return Users()
