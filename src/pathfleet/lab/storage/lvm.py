"""The volume groups on simulated LUNs, and simulated LVM commands that read and change them.

`system.storage.lvm` runs these commands instead of real ones, so its checks and errors are those of a real node.
"""

from __future__ import annotations

import contextlib
import re
import secrets
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.examination import mark
from pathfleet.core.report.lun_contents import Range
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, PROGRAM, GuestStates, User, Users, guest
from pathfleet.core.storage import storagecfg, volumes
from pathfleet.errors import BadRequest
from pathfleet.lab.fabric.topology import Lun, Topology
from pathfleet.lab.host import devices
from pathfleet.lab.host.kernel import Kernel
from pathfleet.lab.host.nvme import Head
from pathfleet.system.process.program import Ended

EXTENT: Final = 4 << 20
#: The space of LVM's metadata at the start of a disk.
_METADATA_BYTES: Final = 1 << 20
#: The storage of all LUNs, and the number of storages with guests.
_ALL_LUNS: Final = "luns"
_STORAGES: Final = 2
_GUEST_NAMES: Final = ("erp", "web", "mail", "wiki")
#: The program that causes the I/O on an open LUN without another user.
LOAD_PROGRAM: Final = "fio"
_DONE: Final = Ended(0, "", "")
#: The results of other programs: the device is closed, and has no signature.
_OTHERS: Final = {"dmsetup": Ended(0, "0\n", ""), "blkid": Ended(2, "", ""), "wipefs": _DONE}
_SETTINGS: Final = 'multipath_component_detection=1\nfilter=["a|.*|"]\n'
#: The options of LVM that have a value.
_WITH_VALUE: Final = frozenset(
    ("--config", "--reportformat", "--units", "-o", "--metadatasize", "--setautoactivation", "--addtag", "--size",
     "--name", "--type", "--systemid")
)  # fmt: skip


class Volume(Struct, eq=False):
    """A logical volume. `active`: the hosts where it is active. `guest`: a guest there uses it.

    Only the disks of the first guests have `ranges`.
    """

    name: str
    size: int
    tags: tuple[str, ...] = ()
    active: set[str] = set()
    guest: bool = False
    ranges: tuple[Range, ...] = ()
    uuid: str = msgspec.field(default_factory=lambda: secrets.token_hex(16))

    @property
    def owner(self) -> int:
        """The number of its guest. It must have one."""
        return int(self.tags[0].removeprefix("pve-vm-"))


class WholeLun(Struct, eq=False):
    """A LUN that is a disk of the guest `owner`. `active`: the hosts where that runs."""

    owner: int
    wwid: str
    by_plugin: bool = False
    active: set[str] = set()


class Program(Struct, frozen=True):
    """A program that has a LUN open on a host."""

    name: str
    wwid: str
    host: str


class Group(Struct, eq=False):
    """A volume group. `disks`: the bytes that it uses of each LUN, by WWID."""

    name: str
    disks: dict[str, int]
    volumes: dict[str, Volume] = {}

    @property
    def free(self) -> int:
        """The bytes without a volume."""
        return sum(self.disks.values()) - sum(volume.size for volume in self.volumes.values())


class Groups:
    """The volume groups of a SAN, which all hosts share, and the users of LUNs without a group."""

    def __init__(self) -> None:
        self.by_name: dict[str, Group] = {}
        self.whole_luns: list[WholeLun] = []
        self.programs: set[Program] = set()
        #: By guest, its starts other than those with its host.
        self.restarts = Counter[int]()

    def is_held(self, wwid: str, host: str) -> bool:
        """Return whether a volume, a guest or a program keeps a LUN open on a host."""
        return bool(self.volumes_on(wwid, host) or self.guests_on(wwid, host) or self.programs_on(wwid, host))

    def volumes_on(self, wwid: str, host: str) -> list[Volume]:
        """Return the volumes on a LUN that a host has activated."""
        group = self.on(wwid)
        return [volume for volume in [*group.volumes.values()] if host in volume.active] if group else []

    def guests_on(self, wwid: str, host: str) -> list[int]:
        """Return the guests of a host that have a disk on a LUN."""
        whole = [disk.owner for disk in self.whole_luns if disk.wwid == wwid and host in disk.active]
        return whole + [volume.owner for volume in self.volumes_on(wwid, host) if volume.guest]

    def guest_disks(self) -> list[tuple[Volume | WholeLun, str]]:
        """Return the disks of all guests, each with the WWID of its LUN."""
        disks: list[tuple[Volume | WholeLun, str]] = [(disk, disk.wwid) for disk in self.whole_luns]
        for group in [*self.by_name.values()]:
            disks += [(volume, wwid) for volume in [*group.volumes.values()] if volume.guest for wwid in group.disks]
        return disks

    def programs_on(self, wwid: str, host: str) -> list[str]:
        """Return the programs of a host that have opened a LUN."""
        return sorted(program.name for program in [*self.programs] if (program.wwid, program.host) == (wwid, host))

    def on(self, wwid: str) -> Group | None:
        """Return the group on a LUN."""
        return next((group for group in [*self.by_name.values()] if wwid in group.disks), None)

    def add(self, name: str, wwid: str, size: int) -> Group:
        """Create a group on a LUN of `size` bytes."""
        group = self.by_name[name] = Group(name, {wwid: usable(size)})
        return group

    def add_storages(self, topology: Topology) -> str:
        """Create groups for guests on the first LUNs that all hosts use. Return a storage.cfg with these storages."""
        text = storagecfg.add("", "multipath", _ALL_LUNS, {"content": "images"})
        for lun in [lun for lun in topology.luns if lun.in_use and lun.listed and not lun.hosts][:_STORAGES]:
            name = lun.alias or lun.name
            given = {"vgname": name, "base": f"{_ALL_LUNS}:{lun.wwid}", "content": "images,rootdir", "shared": "1"}
            with contextlib.suppress(BadRequest):  # the name is not valid for a storage
                text = storagecfg.add(text, "lvm", name, given)
                self._add_guests(topology, lun, name)
        return text

    def add_nvme_guests(self, topology: Topology, heads: Sequence[Head]) -> None:
        """Start guests on the third namespace that all hosts use. The first two stay free for new storages."""
        native = {head.wwid for head in heads}
        for lun in [lun for lun in topology.luns if lun.wwid in native and lun.in_use and not lun.hosts][2:3]:
            self._add_guests(topology, lun, lun.name)
            for head in heads:
                head.open |= head.wwid == lun.wwid

    def _add_guests(self, topology: Topology, lun: Lun, name: str) -> None:
        """Create a group on a LUN with the disk of a running guest for each host, and one that no guest uses."""
        group = self.add(name, lun.wwid, lun.size)
        hosts = [None, *(host.name for host in topology.hosts)]
        size = _rounded(lun.size // (2 * len(hosts)))
        for number, host in enumerate(hosts, 100):
            volume = Volume(f"vm-{number}-disk-0", size, (f"pve-vm-{number}",), {host} if host else set(), bool(host))
            volume.ranges = (Range(lun.wwid, (_METADATA_BYTES + len(group.volumes) * size) // 512, size // 512),)
            group.volumes[volume.name] = volume


def guest_name(number: int) -> str:
    """Return the name of a simulated guest."""
    return _GUEST_NAMES[number % len(_GUEST_NAMES)]


def guest_title(number: int) -> str:
    """Return a simulated guest as reports name it."""
    return guest("VM", str(number), guest_name(number))


def usable(size: int) -> int:
    """Return the bytes that LVM can allocate on a LUN."""
    return (size - _METADATA_BYTES) // EXTENT * EXTENT


def _rounded(size: int) -> int:
    return -(-size // EXTENT) * EXTENT


class Tools:
    """The programs `lvm`, `dmsetup`, `blkid` and `wipefs` of a host (`system.process.program.Runner`)."""

    def __init__(self, groups: Groups, kernel: Kernel) -> None:
        self._groups = groups
        self._kernel = kernel
        self._created: set[str] = set()
        self._commands: Mapping[str, Callable[[dict[str, str], list[str]], Ended]] = {
            "pvs": self._pvs, "vgs": self._vgs, "lvs": self._lvs, "lvmconfig": lambda *_: Ended(0, _SETTINGS, ""),
            "vgcreate": self._vgcreate, "pvresize": self._pvresize, "lvcreate": self._lvcreate,
            "lvextend": self._lvextend, "lvrename": self._lvrename, "lvremove": self._lvremove,
            "lvchange": self._lvchange, "pvscan": lambda *_: _DONE, "tags": lambda *_: _DONE,
        }  # fmt: skip

    async def __call__(
        self, program: str, *arguments: str, deadline_seconds: float, environment: Mapping[str, str] | None = None
    ) -> Ended:
        if program == "dmsetup" and "minor,open" in arguments:
            return Ended(0, "".join(f"{each.minor}:{each.open:d}\n" for each in [*self._kernel.maps.values()]), "")
        if program == "dmsetup" and arguments[:3] == ("status", "--noflush", "-j"):
            used = 100 if f"{arguments[3]}:{arguments[5]}" in self._kernel.full_pools else 80
            return Ended(0, f"0 12800 thin-pool 1 10/1024 {used}/100 - rw discard_passdown queue_if_no_space -\n", "")
        if program == "dmsetup" and "status" in arguments:
            return Ended(0, self._map_status(), "")
        if program != "lvm":
            return _OTHERS[program]
        command, *rest = arguments
        return self._commands[command](*_parsed(rest))

    def _map_status(self) -> str:
        """Return the output of `dmsetup status`, with each path in a group of its own."""
        lines = []
        for name, paths in self._kernel.kernel_paths().items():
            groups = "".join(f"E 0 1 0 {path.dev_t} {'A' if path.active else 'F'} 0 " for path in paths)
            lines.append(f"{name}: 0 8 multipath 2 0 0 0 {len(paths)} {bool(paths):d} {groups}\n")
        return "".join(lines)

    def probed(self) -> dict[str, str]:
        """Return by WWID the physical volumes that udev knows: those that this host has created."""
        return {wwid: wwid for wwid in [*self._created] if self._readable(wwid)}

    def active(self, group: Group) -> list[Volume]:
        """Return the volumes of a group that are active on this host, even without a path. A closed map has none."""
        disks = map(self._kernel.lun_devices().get, group.disks)
        if not any(disk and disk.open for disk in disks):
            return []
        return [volume for volume in [*group.volumes.values()] if self._kernel.host in volume.active]

    def users(self, luns: Mapping[str, str]) -> Users:
        """Return the guests, mounts, programs and active groups on these LUNs, even on those without a path."""
        lun_devices = self._kernel.lun_devices()
        luns_by_user = defaultdict[User, set[str]](set)
        on_devices = []
        for wwid, name in luns.items():
            if place := self._kernel.lun_mounts.get(wwid):
                luns_by_user[self._user(MOUNT, place)].add(wwid)
            device = lun_devices.get(wwid)
            if device and not device.open:
                continue
            users = self._users_of(wwid)
            if device and not users:
                users = [self._user(PROGRAM, LOAD_PROGRAM)]
            for user in users:
                luns_by_user[user].add(wwid)
            openers = (User(user.kind, user.name, frozenset([wwid])) for user in users if user.kind != GROUP)
            on_devices.append((name, tuple(openers)))
        with_luns = tuple(replace(user, luns=frozenset(wwids)) for user, wwids in luns_by_user.items())
        return Users(users=with_luns, by_open_devices=True, on_devices=tuple(on_devices), states=GuestStates())

    def _users_of(self, wwid: str) -> list[User]:
        groups, host = self._groups, self._kernel.host
        group = groups.on(wwid)
        users = [self._user(GROUP, group.name)] if group and groups.volumes_on(wwid, host) else []
        users += (self._user(GUEST, guest_title(id_), groups.restarts[id_]) for id_ in groups.guests_on(wwid, host))
        return users + [self._user(PROGRAM, name) for name in groups.programs_on(wwid, host)]

    def _user(self, kind: str, name: str, restarts: int = 0) -> User:
        """Return a user without its LUNs. It starts with each boot of its host."""
        return User(kind, name, frozenset(), mark(f"{self._kernel.host} {self._kernel.boots + restarts}"))

    def _maps(self, group: Group) -> list[devices.Map | Head]:
        """Return the maps and namespaces of a group's LUNs that LVM can read."""
        return [disk for wwid in group.disks if (disk := self._readable(wwid))]

    def _readable(self, wwid: str) -> devices.Map | Head | None:
        map_ = self._kernel.maps.get(wwid)
        if map_ and any(path.active for path in map_.paths):
            return map_
        return self._kernel.nvme.readable().get(wwid)

    def _size_of(self, wwid: str) -> int:
        disk = self._readable(wwid)
        assert disk is not None  # noqa: S101 - the executor has checked it
        return disk.size

    def _seen(self, names: Sequence[str] = ()) -> list[Group]:
        return [
            group
            for group in self._groups.by_name.values()
            if self._maps(group) and group.name in (names or [group.name])
        ]

    def _pvs(self, options: dict[str, str], _: list[str]) -> Ended:
        # the doctor looks for names of the kernel
        by_id = "--config" in options
        rows = [
            {
                "pv_name": _path(map_, by_id=by_id),
                "pv_uuid": map_.wwid, "vg_name": group.name, "pv_size": group.disks[map_.wwid],
                "dev_size": map_.size, "pv_missing": "", "pv_duplicate": 0, "lv_count": len(group.volumes),
            }
            for group in self._seen()
            for map_ in self._maps(group)
        ]  # fmt: skip
        return _report("pv", options, rows)

    def _vgs(self, options: dict[str, str], names: list[str]) -> Ended:
        rows = []
        for group in self._seen(names):
            is_whole = len(self._maps(group)) == len(group.disks)
            row = {
                "vg_name": group.name, "vg_uuid": group.name, "vg_size": sum(group.disks.values()),
                "vg_free": group.free, "vg_extent_size": EXTENT, "lv_count": len(group.volumes),
                "vg_partial": "" if is_whole else "partial",
                "vg_autoactivation": 0, "lv_autoactivation": 0,
                "vg_tags": "", "vg_lock_type": "", "lv_tags": "", "lv_skip_activation": 0,
                "lv_role": "public", "origin": "",
            }  # fmt: skip
            volume_names = group.volumes if "lv_name" in options["-o"] else [""]
            rows += [row | {"lv_name": name} for name in volume_names]
        return _report("vg", options, rows) if rows or not names else _absent(names[0])

    def _lvs(self, options: dict[str, str], names: list[str]) -> Ended:
        if "--segments" in options:
            return self._segments(options, names[0])
        groups = self._seen(names)
        rows = [
            {
                "lv_name": volume.name, "lv_size": volume.size, "lv_active": "active" if volume in active else "",
                "lv_device_open": "open" if volume in active and volume.guest else "",
                "lv_path": volumes.volume_path(group.name, volume.name), "lv_tags": ",".join(volume.tags),
                "lv_attr": "-wi-a-----" if volume in active else "-wi-------", "lv_uuid": volume.uuid,
            }
            for group in groups
            for active in [self.active(group)]
            for volume in group.volumes.values()
        ]  # fmt: skip
        return _report("lv", options, rows) if groups or not names else _absent(names[0])

    def _segments(self, options: dict[str, str], path: str) -> Ended:
        """Report a volume as one segment. The simulation does not place extents."""
        group, volume = self._volume(path)
        extents = f"{_path(self._maps(group)[0], by_id=True)}:0-{volume.size // EXTENT - 1}"
        return _report("seg", options, [{"segtype": "linear", "seg_pe_ranges": extents}])

    def _vgcreate(self, _: dict[str, str], words: list[str]) -> Ended:
        name, path = words
        wwid = volumes.wwid_in(path) or ""
        self._created.add(wwid)
        self._groups.add(name, wwid, self._size_of(wwid))
        return _DONE

    def _pvresize(self, _: dict[str, str], words: list[str]) -> Ended:
        wwid = volumes.wwid_in(words[0]) or ""
        if group := self._groups.on(wwid):
            group.disks[wwid] = usable(self._size_of(wwid))
        return _DONE

    def _lvcreate(self, options: dict[str, str], words: list[str]) -> Ended:
        group, size = self._groups.by_name[words[0]], _size(options)
        if size > group.free:
            return _full(group, size)
        tags = tuple(filter(None, options.get("--addtag", "").split(",")))
        group.volumes[options["--name"]] = Volume(options["--name"], size, tags)
        return _DONE

    def _lvextend(self, options: dict[str, str], words: list[str]) -> Ended:
        group, volume = self._volume(words[0])
        more = _size(options) - volume.size
        if more > group.free:
            return _full(group, more)
        volume.size += more
        return _DONE

    def _lvrename(self, _: dict[str, str], words: list[str]) -> Ended:
        group, volume = self._volume(f"{words[0]}/{words[1]}")
        del group.volumes[volume.name]
        volume.name = words[2]
        group.volumes[volume.name] = volume
        return _DONE

    def _lvremove(self, _: dict[str, str], words: list[str]) -> Ended:
        group, volume = self._volume(words[0])
        del group.volumes[volume.name]
        return _DONE

    def _lvchange(self, options: dict[str, str], words: list[str]) -> Ended:
        group, volume = self._volume(words[0])
        if "-an" not in options and self._ends_beyond_map(group, volume):
            return Ended(5, "", "device-mapper: reload ioctl failed: Invalid argument")
        if "--refresh" in options:
            return _DONE
        active = [each for each in self.active(group) if each is not volume]
        active += [volume] if "-aey" in options else []
        for each in group.volumes.values():
            (each.active.add if each in active else each.active.discard)(self._kernel.host)
        for map_ in self._maps(group):
            map_.open = bool(active)
        return _DONE

    def _ends_beyond_map(self, group: Group, volume: Volume) -> bool:
        """Return whether the kernel rejects the table of a volume (`device_area_is_invalid` in dm-table.c)."""
        in_order = [*group.volumes.values()]
        end = sum(earlier.size for earlier in in_order[: in_order.index(volume) + 1])
        maps = self._maps(group)
        return len(maps) == len(group.disks) and end > sum(usable(map_.size) for map_ in maps)

    def _volume(self, path: str) -> tuple[Group, Volume]:
        group, _, name = path.partition("/")
        return self._groups.by_name[group], self._groups.by_name[group].volumes[name]


def _path(disk: devices.Map | Head, *, by_id: bool) -> str:
    if by_id:
        return volumes.map_path(disk.wwid, native=isinstance(disk, Head))
    return f"/dev/{disk.name}" if isinstance(disk, Head) else f"/dev/dm-{disk.minor}"


def _parsed(arguments: Iterable[str]) -> tuple[dict[str, str], list[str]]:
    """Return the options of a command with their values, repeated ones joined by commas, and the other words."""
    options: dict[str, str] = {}
    words = []
    rest = iter(arguments)
    for word in rest:
        if word in _WITH_VALUE:
            value = next(rest)
            options[word] = f"{options[word]},{value}" if word in options else value
        elif word.startswith("-"):
            options[word] = ""
        else:
            words.append(word)
    return options, words


def _report(kind: str, options: dict[str, str], rows: Iterable[Mapping[str, object]]) -> Ended:
    fields = options["-o"].split(",")
    found = [{field: str(row[field]) for field in fields} for row in rows]
    return Ended(0, msgspec.json.encode({"report": [{kind: found}]}).decode(), "")


def _absent(group: str) -> Ended:
    return Ended(5, "", f'Volume group "{group}" not found')


def _full(group: Group, size: int) -> Ended:
    free, needed = group.free // EXTENT, size // EXTENT
    return Ended(
        5, "", f'Volume group "{group.name}" has insufficient free space ({free} extents): {needed} required.'
    )


def _size(options: dict[str, str]) -> int:
    return _rounded(int(re.sub(r"\D", "", options["--size"])))
