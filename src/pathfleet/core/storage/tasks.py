"""The tasks that a node's executor runs as root, with their results.

A task is sent as a JSON document `{"task": NAME, …}`, see `core.storage.messages`.

To add a task, define it here, and carry it out in the folder of its subject in `executor/`.
"""

from __future__ import annotations

from typing import Annotated, ClassVar, Final, Generic, Literal, TypeVar, get_args

from msgspec import Meta, Struct

from pathfleet.core.config.node_setup import NodeFiles, Setup
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.storage.identity import Stray
from pathfleet.core.storage.volumes import (
    DoomedName,
    Group,
    GroupName,
    LogicalVolume,
    Size,
    Tag,
    TemporaryName,
    VolumeName,
    Wwid,
)

R = TypeVar("R")

#: The default deadline of a task.
TASK_SECONDS: Final = 45.0
#: The most doubts that a check of identities takes, and the one that includes all others.
DOUBTS_LIMIT: Final = 256
EVERY_PATH: Final = "*"


class PathSeen(Struct, frozen=True, rename="kebab"):
    """A path device. `hctl` is None for a device that is not SCSI, `size` in bytes or None if unknown."""

    device: Annotated[str, Meta(pattern=r"^[a-z][a-z0-9]{1,31}$(?!\n)")]
    hctl: Annotated[str, Meta(pattern=r"^[0-9]{1,10}(:[0-9]{1,20}){3}$(?!\n)")] | None
    size: int | None


class Holder(Struct, frozen=True, rename="kebab"):
    """What holds the device `on`: a volume, partition, device, mount, swap, process, opened, group or empty-group.

    It can also be a `zfs-pool`.
    An unused `partition`, a `group` and an `empty-group` do not keep a map in use. Groups are listed as a warning.
    """

    kind: str
    name: str
    on: str

    def __str__(self) -> str:
        kind = "ZFS pool" if self.kind == "zfs-pool" else self.kind
        return f"{kind} {self.name} on {self.on}"


REJECTS = "its paths are ready, but have size 0 or a lower max_sectors_kb than the map; run `pathfleet doctor`"


class MapUse(Struct, frozen=True, rename="kebab"):
    """A LUN's map on a node, its number of `usable` paths, and what holds it.

    Without a map, `device` is None, `paths` are the LUN's disks, and `holders` hold those. `links`: udev's
    names in /dev/disk for all these devices and their partitions. `stale`: unless a map has a usable path, the disks
    whose target denies the LUN. `autoactivated`: its volume groups that LVM activates as soon as it finds them.
    """

    device: str | None
    size: int | None = None
    paths: tuple[PathSeen, ...] = ()
    usable: int | None = None
    holders: tuple[Holder, ...] = ()
    links: tuple[str, ...] = ()
    stale: tuple[str, ...] = ()
    autoactivated: tuple[str, ...] = ()
    #: No path is usable for the reason REJECTS.
    rejects: bool = False

    @property
    def native(self) -> bool:
        """Whether the LUN is an NVMe namespace whose paths the kernel handles itself."""
        return (self.device or "").startswith("nvme")

    @property
    def is_cut_off(self) -> bool:
        """Whether the map has paths, of which none is ready or denied. Then the LUN may still exist."""
        return bool(self.device and self.paths and not (self.usable or self.stale))

    @property
    def users(self) -> tuple[Holder, ...]:
        """The holders that keep the map in use."""
        return tuple(holder for holder in self.holders if holder.kind not in ("partition", "group", "empty-group"))

    @property
    def groups(self) -> tuple[str, ...]:
        """The names of the volume groups on the LUN."""
        named = (holder.name for holder in self.holders if holder.kind in ("group", "empty-group"))
        return tuple(name.partition(" ")[0] for name in named)

    @property
    def has_lvm_in_partition(self) -> bool:
        """Whether udev has found a physical volume in a partition of a usable LUN. `groups` lacks its group."""
        has_partition = any(link.rpartition("-part")[2].isdecimal() for link in self.links)
        has_lvm = any(link.startswith("/dev/disk/by-id/lvm-pv-uuid-") for link in self.links)
        return has_partition and has_lvm and bool(self.usable) and not self.groups


class Paths(Struct, frozen=True, rename="kebab"):
    """Path devices, with remarks about problems."""

    paths: tuple[PathSeen, ...]
    remarks: tuple[str, ...] = ()


class SeenLun(Struct, frozen=True, rename="kebab"):
    """A LUN that a node sees, with its size in bytes and its number of `paths`.

    `new`: the scan found it. `retired`: it gets no map until it is allowed again. `hctl` is the SCSI address of
    one path, and `model` has vendor and product. `new_paths`: the paths that the scan added to a known LUN.
    """

    wwid: str
    size: int | None
    paths: int
    has_map: bool
    new: bool
    retired: bool = False
    hctl: str | None = None
    model: str | None = None
    new_paths: int = 0


class Discovered(Struct, frozen=True, rename="kebab"):
    """The scanned adapters, such as `host3 (fc)`, all LUNs, and remarks about adapters that did not respond.

    `warnings` name the paths that lead to another LUN than their map.
    """

    adapters: tuple[str, ...]
    luns: tuple[SeenLun, ...] = ()
    remarks: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()


class Sizes(Struct, frozen=True, rename="kebab"):
    """A size in bytes before and after a task. `group`: the volume group of a resized physical volume."""

    before: int
    after: int
    group: str | None = None


class MadeGroup(Struct, frozen=True, rename="kebab"):
    """A volume group. `adopted`: it existed on the map before. `warnings` name the nodes that may not see it."""

    group: Group
    adopted: bool
    warnings: tuple[str, ...] = ()


class GroupList(Struct, frozen=True, rename="kebab"):
    """Volume groups by name, and the `errors` of others. A group that is in neither needs a `GroupStatus`."""

    groups: dict[str, Group] = {}
    errors: dict[str, str] = {}


class VolumeList(Struct, frozen=True, rename="kebab"):
    """The volumes of a group."""

    volumes: tuple[LogicalVolume, ...]


class Zeroed(Struct, frozen=True, rename="kebab"):
    """The progress of overwriting a volume, in bytes."""

    done: int
    total: int


class References(Struct, frozen=True, rename="kebab"):
    """The `guests` of libvirt and the `mounts` in fstab that name a volume, and the files that are `unread`."""

    guests: tuple[str, ...] = ()
    mounts: tuple[str, ...] = ()
    unread: tuple[str, ...] = ()


class OpenDisk(Struct, frozen=True, rename="kebab", omit_defaults=True):
    """A device or an image file, with its `path` as the process sees it. A block device has a `number`, `252:3`."""

    path: str
    number: str | None = None
    only_reads: bool = False


class Opener(Struct, frozen=True, rename="kebab", omit_defaults=True):
    """A process with its open disks. `started` is in clock ticks since the boot. A probe only examines disks."""

    pid: str
    name: str
    disks: frozenset[OpenDisk] = frozenset()
    started: str = ""
    is_probe: bool = False
    is_young: bool = False


class OpenDevices(Struct, frozen=True, rename="kebab"):
    """The guests, and other processes with disks. `counts`: how often each open `dm-N` is open, None if unknown."""

    openers: tuple[Opener, ...] = ()
    is_complete: bool = False
    counts: dict[str, int] | None = None


class GuestSample(Struct, frozen=True):
    """The state of a QEMU at a `time`. `other` is its start, or that of a pause without an I/O error."""

    status: Literal["running", "io-error", "other"]
    time: int


class GuestSamples(Struct, frozen=True, rename="kebab"):
    """The last sample of each QEMU that has one, by process id."""

    by_process: dict[str, GuestSample] = {}


class LinearTables(Struct, frozen=True, rename="kebab"):
    """The output of `dmsetup table --target linear`."""

    text: str = ""


class Opened(Struct, frozen=True, rename="kebab"):
    """The maps that something holds open, other than their unused partitions."""

    wwids: tuple[str, ...] = ()


class Identities(Struct, frozen=True, rename="kebab"):
    """The paths whose last answer named another LUN."""

    strays: tuple[Stray, ...] = ()


class UsersByLun(Struct, frozen=True, rename="kebab"):
    """By the WWID of each LUN that is in use, its users.

    `boot_changed`: when the executor last noticed a change of the files for the next boot (epoch seconds).
    """

    users: dict[str, tuple[Holder, ...]] = {}
    boot_changed: int | None = None


class PathCounts(Struct, frozen=True, rename="kebab"):
    """By the `dm-N` of each map, the number of paths that the kernel has not failed."""

    valid: dict[str, int] = {}


class Done(Struct, frozen=True, rename="kebab"):
    """The result of a task that returns nothing else."""


class Task(Struct, Generic[R], frozen=True, rename="kebab", forbid_unknown_fields=True, tag_field="task"):
    """A task with the type `R` of its result.

    It ends within `deadline_seconds`, and waits up to `turn_seconds` of them for other tasks on the same LUN or group.
    Most callers hold a lock of the store, and a task must end before the lock expires.
    """

    deadline_seconds: ClassVar[float] = TASK_SECONDS
    turn_seconds: ClassVar[float] = 5.0

    def result(self) -> type[R]:
        """Return the type of the result."""
        found: type[R] = get_args(type(self).__orig_bases__[0])[0]  # type: ignore[attr-defined] # typing sets it
        return found


class LunTask(Task[R], Generic[R], frozen=True):
    """A task on a LUN."""

    wwid: Wwid


class GroupTask(Task[R], Generic[R], frozen=True):
    """A task on a volume group."""

    vgname: GroupName


class VolumeTask(GroupTask[R], Generic[R], frozen=True):
    """A task on a logical volume."""

    name: VolumeName


class Holders(LunTask[MapUse], frozen=True, tag="holders"):
    """Find what uses a LUN."""


class Openers(LunTask[MapUse], frozen=True, tag="openers"):
    """Find what has a LUN open. It sends no command to a disk, so it finds no inactive volume group."""


class Rescan(LunTask[Paths], frozen=True, tag="rescan"):
    """Reread the size of each path from the array."""


class ResizeMap(LunTask[Sizes], frozen=True, tag="resize-map"):
    """Grow a map to the size of its paths."""


class ResizeGroupDisk(LunTask[Sizes], frozen=True, tag="resize-group-disk"):
    """Grow LVM's physical volume to the size of its map."""


class Flush(LunTask[Paths], frozen=True, tag="flush"):
    """Flush an unused map, and return the paths that it had."""


class DeletePaths(LunTask[Paths], frozen=True, tag="delete-paths"):
    """Delete the path devices of a LUN: the given ones, and those that the kernel lists.

    Returns the deleted ones, with a remark for each other one. A device without a readable WWID is deleted only if
    this executor flushed its map before.
    """

    paths: Annotated[tuple[PathSeen, ...], Meta(max_length=1024)] = ()


class KeepRetired(Task[Paths], frozen=True, tag="keep-retired"):
    """Give a LUN without a map none until the allowlist has it for this node. Remarks tell why it can still get one.

    `forget`: also remove it from the node's wwids file.
    """

    wwid: Wwid
    forget: bool = False


class CreateGroup(LunTask[MadeGroup], frozen=True, tag="create-group"):
    """Create a volume group on a map without data."""

    vgname: GroupName


class CheckNewGroup(LunTask[Done], frozen=True, tag="check-new-group"):
    """Fail if `CreateGroup` would refuse the map. It changes nothing."""

    vgname: GroupName


class NoticeGroup(LunTask[Done], frozen=True, tag="notice-group"):
    """Make the node's own LVM commands see the group that another node created on a LUN."""


class GroupStatus(GroupTask[Group], frozen=True, tag="group-status"):
    """Read the size and the disks of a group."""


class GroupStatuses(Task[GroupList], frozen=True, tag="group-statuses"):
    """Read the sizes and the disks of groups, with one check of the paths."""

    vgnames: tuple[GroupName, ...]


class Volumes(GroupTask[VolumeList], frozen=True, tag="volumes"):
    """List the volumes of a group as this node sees them."""


class CreateVolume(VolumeTask[LogicalVolume], frozen=True, tag="create-volume"):
    """Create a volume without signatures, and leave it inactive. The rest of its earlier data stays."""

    size: Size
    tags: Annotated[tuple[Tag, ...], Meta(max_length=16)] = ()


class ResizeVolume(VolumeTask[LogicalVolume], frozen=True, tag="resize-volume"):
    """Grow a volume."""

    size: Size


class RefreshVolume(VolumeTask[Done], frozen=True, tag="refresh-volume"):
    """Reload an active volume after another node changed it."""


class RenameVolume(VolumeTask[Done], frozen=True, tag="rename-volume"):
    """Rename an inactive volume."""

    to: VolumeName


class ZeroVolume(VolumeTask[Zeroed], frozen=True, tag="zero-volume"):
    """Overwrite a volume with zeros from `offset` on for some seconds; callers repeat it until the end.

    The volume must carry the prefix DOOMED. Callers hold no lock of the store. `rate` limits the bytes per second
    where the array cannot write zeros by itself.
    """

    deadline_seconds = 90.0
    turn_seconds = 20.0
    name: DoomedName
    offset: Annotated[int, Meta(ge=0, le=1 << 60, multiple_of=512)] = 0
    rate: Annotated[int, Meta(ge=1, le=1 << 60)] | None = None


class TemporaryTask(VolumeTask[R], Generic[R], frozen=True):
    """A task on a temporary volume. Such a volume has no user, so the task destroys no data."""

    name: TemporaryName


class CreateTemporary(TemporaryTask[LogicalVolume], frozen=True, tag="create-temporary"):
    """Create a temporary volume. `extends`: the volume that will get its space."""

    size: Size
    tags: Annotated[tuple[Tag, ...], Meta(max_length=16)] = ()
    extends: VolumeName | None = None


class ZeroTemporary(TemporaryTask[Zeroed], frozen=True, tag="zero-temporary"):
    """Make a temporary volume read as zeros, in steps as with `ZeroVolume`. A thin LUN stays thin if it can."""

    deadline_seconds = 90.0
    turn_seconds = 20.0
    offset: Annotated[int, Meta(ge=0, le=1 << 60, multiple_of=512)] = 0


class RenameTemporary(TemporaryTask[LogicalVolume], frozen=True, tag="rename-temporary"):
    """Make a temporary volume the new volume `to`."""

    to: VolumeName


class AppendTemporary(TemporaryTask[LogicalVolume], frozen=True, tag="append-temporary"):
    """Grow the volume `to` to `size` bytes with the extents of a temporary volume, and with no others."""

    to: VolumeName
    size: Size


class RemoveTemporary(TemporaryTask[Done], frozen=True, tag="remove-temporary"):
    """Remove a temporary volume. Only the node that created it can tell that no zeros are on their way."""


class FindReferences(Task[References], frozen=True, tag="references"):
    """Find the node's files that name a volume. It sends no command to a disk."""

    deadline_seconds = 15.0
    vgname: GroupName
    name: VolumeName


class RemoveVolume(VolumeTask[Done], frozen=True, tag="remove-volume"):
    """Free a volume that this node does not use."""


class Activate(VolumeTask[LogicalVolume], frozen=True, tag="activate"):
    """Activate a volume on this node."""


class Deactivate(VolumeTask[Done], frozen=True, tag="deactivate"):
    """Deactivate an unused volume on this node. Callers hold no lock of the store."""

    deadline_seconds = 60.0
    turn_seconds = 20.0


class ActivateMap(LunTask[MapUse], frozen=True, tag="activate-map"):
    """Wait until a LUN has a map with a usable path. Callers hold no lock of the store."""

    deadline_seconds = 60.0
    seconds: Annotated[float, Meta(ge=0, le=40)] = 20.0


class Discover(Task[Discovered], frozen=True, tag="discover"):
    """Look for new LUNs on every FC, iSCSI and SAS adapter. A `dry_run` only lists the adapters."""

    deadline_seconds = 60.0
    dry_run: bool = False


class Topology(Struct, frozen=True):
    """The maps as `multipath -ll` prints them, and the release of the `kernel`, which is empty if unknown."""

    text: str
    kernel: str = ""


class ReadTopology(Task[Topology], frozen=True, tag="read-topology"):
    """Have multipathd list its maps. Unlike `multipath -ll`, that sends nothing to a disk."""


class Examine(Task[NodeFacts], frozen=True, tag="examine"):
    """Collect the facts that the doctor needs and only the node can read."""


class ExamineWithoutLvm(Task[NodeFacts], frozen=True, tag="examine-without-lvm"):
    """Collect the facts for which no map is opened. Disks get only INQUIRY."""


class CheckIdentities(Task[Identities], frozen=True, tag="check-identities"):
    """Ask paths with INQUIRY which LUN they lead to. It opens no map.

    `doubts` are disks, SCSI targets (`H:C:T`), or `EVERY_PATH`. With `is_turn`, it also asks one path of each map.
    """

    deadline_seconds = 20.0
    is_turn: bool = False
    doubts: Annotated[tuple[str, ...], Meta(max_length=DOUBTS_LIMIT)] = ()


class OpenMaps(Task[Opened], frozen=True, tag="open-maps"):
    """Find the maps that are open. It opens none itself."""

    deadline_seconds = 15.0


class AllOpeners(Task[UsersByLun], frozen=True, tag="all-openers"):
    """Find the users of all LUNs with one reading of the node. It sends no command to a disk."""

    deadline_seconds = 15.0


class FindOpenDevices(Task[OpenDevices], frozen=True, tag="open-devices"):
    """Find the disks that processes have open. It opens none itself."""

    deadline_seconds = 8.0
    with_counts: bool = False


class ReadGuestSamples(Task[GuestSamples], frozen=True, tag="guest-samples"):
    """Read the states that Proxmox VE and libvirt publish of their guests. It opens no monitor of QEMU."""

    deadline_seconds = 3.0


class ReadLinearTables(Task[LinearTables], frozen=True, tag="linear-tables"):
    """Read where volumes and partitions lie. The kernel has that in memory."""

    deadline_seconds = 8.0


class HasPoolSpace(Task[bool], frozen=True, tag="pool-space"):
    """Return whether the thin pool with this `MAJOR:MINOR` has a free block. It can wait for the pool's LUNs."""

    deadline_seconds = 8.0
    number: Annotated[str, Meta(pattern=r"^[0-9]{1,4}:[0-9]{1,7}$(?!\n)")]


class CountPaths(Task[PathCounts], frozen=True, tag="count-paths"):
    """Count the valid paths of each map in the kernel, without multipathd. It opens no map."""

    deadline_seconds = 15.0


class ReadSetup(Task[Setup], frozen=True, tag="setup", omit_defaults=True):
    """Read the node's files and maps that a change of the configuration affects. `only_files`: no map or disk."""

    deadline_seconds = 15.0
    only_files: bool = False


class ReadFiles(Task[NodeFiles], frozen=True, tag="files"):
    """Read the node's own multipath files for an import, without reservation keys."""

    deadline_seconds = 15.0


AnyVolumeTask = (
    CreateVolume | ResizeVolume | RefreshVolume | RenameVolume | ZeroVolume | RemoveVolume | Activate | Deactivate
)
AnyTemporaryTask = CreateTemporary | ZeroTemporary | RenameTemporary | AppendTemporary | RemoveTemporary
AnyGroupTask = AnyVolumeTask | AnyTemporaryTask | GroupStatus | GroupStatuses | Volumes
AnyLunTask = (
    Holders
    | Openers
    | Rescan
    | ResizeMap
    | ResizeGroupDisk
    | Flush
    | DeletePaths
    | ActivateMap
    | CreateGroup
    | CheckNewGroup
    | NoticeGroup
)
AnyTask = (
    AnyGroupTask
    | AnyLunTask
    | KeepRetired
    | Discover
    | Examine
    | ExamineWithoutLvm
    | CheckIdentities
    | OpenMaps
    | AllOpeners
    | FindOpenDevices
    | ReadGuestSamples
    | ReadLinearTables
    | HasPoolSpace
    | CountPaths
    | ReadSetup
    | ReadTopology
    | ReadFiles
    | FindReferences
)

#: Tasks that change nothing, and do not wait for others.
READING = (
    Holders,
    Openers,
    GroupStatus,
    GroupStatuses,
    Volumes,
    ActivateMap,
    CheckNewGroup,
    Examine,
    ExamineWithoutLvm,
    CheckIdentities,
    OpenMaps,
    AllOpeners,
    FindOpenDevices,
    ReadGuestSamples,
    ReadLinearTables,
    HasPoolSpace,
    CountPaths,
    ReadSetup,
    ReadTopology,
    ReadFiles,
    FindReferences,
)
#: Tasks that remove nothing.
GROWING = (
    *READING,
    Discover,
    Rescan,
    ResizeMap,
    ResizeGroupDisk,
    CreateVolume,
    ResizeVolume,
    RefreshVolume,
    TemporaryTask,
)
#: Tasks that destroy data if another node uses the volume. Only root may request them: the agent's user can write the
#: store, so the executor cannot verify there that no other node uses it.
DESTROYING = (RenameVolume, ZeroVolume, RemoveVolume)
