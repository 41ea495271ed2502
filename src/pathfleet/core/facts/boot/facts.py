"""The facts that decide what returns after a boot. They have only named keys of their files, and so no secret."""

from __future__ import annotations

import ipaddress
from functools import lru_cache
from typing import Annotated, Final

from msgspec import Meta, Struct
from msgspec.structs import replace

Text = Annotated[str, Meta(max_length=600)]

ISCSI: Final = "iscsi"
#: The transports over which a host has to log in. NVMe has its own words.
NETWORKS: Final = (ISCSI, "tcp", "rdma")
#: Stands for Fibre Channel, SAS and the like, whose paths return without a login.
WIRED: Final = "wired"
#: udev connects these controllers.
NVME_FC: Final = "nvme-fc"
#: An Owner has these instead of transports if it scans for LUNs, or activates logical volumes.
SCANS, ACTIVATES = "scan", "lvm"
#: What keeps LVM from activating a volume at boot: its flags, or lists in lvm.conf. Each is a kind of fault.
GROUP_OFF, VOLUME_OFF, SKIPPED = "vg_autoactivation", "lv_autoactivation", "lv_skip_activation"
VOLUME_LISTS: Final = ("volume_list", "auto_activation_volume_list")
#: It depends on something that is not read.
UNCLEAR: Final = "unclear"
#: How crypttab unlocks a device: not at boot, without waiting for the network, or through remote-cryptsetup.target.
BY_HAND, LOCAL, REMOTE = "manual", "local", "remote"
#: What libvirt does with a guest in this boot: start it, start it if it ran at the shutdown, or so far nothing.
AUTOSTARTED, RESUMED, NOT_STARTED = "A", "R", "-"
#: The parts of the facts, each of which can be unread. Facts and bundles have these as keys, so they never change.
RECORDS: Final = "the iSCSI node records"
ENTRIES: Final = "NVMe's discovery files"
UNITS: Final = "the units that start at boot"
FSTAB: Final = "/etc/fstab"
PARTS: Final = (RECORDS, ENTRIES, UNITS, FSTAB)
#: It is unread if the other records are known.
ONE_RECORD: Final = f"one of {RECORDS}"
#: Only a live node reads it, and only if a volume group depends on it.
INITRAMFS: Final = "the initramfs"


class Session(Struct, frozen=True, omit_defaults=True):
    """An iSCSI session or an NVMe controller. `transport` is one of NETWORKS, WIRED, NVME_FC, or empty if unknown.

    `target` is an IQN or NQN, and `address` the one that the host asked for. `iface` is iSCSI's iface or NVMe's
    `host_iface`, and `source` its `host_traddr`. `model` is that of an NVMe subsystem. `rank` counts equal sessions.
    """

    transport: Text = ""
    target: Text = ""
    address: Text = ""
    port: Text = ""
    iface: Text = ""
    source: Text = ""
    model: Text = ""
    rank: int = 0

    @property
    def portal(self) -> str:
        """`ADDRESS:PORT`, with brackets around an IPv6 address."""
        return f"[{self.address}]:{self.port}" if ":" in self.address else f"{self.address}:{self.port}"


class Login(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """A node record, or an entry of NVMe's files, which names no target.

    `startup` is `automatic`, `manual`, `onboot`, or empty if the record is not understood. `count` is `nr_sessions`.
    `scans`: the login looks for LUNs.
    """

    to: Session
    file: str
    startup: str = "automatic"
    leading: bool = False
    count: int = 1
    scans: bool = True
    #: The `nr_sessions` of iscsid.conf, if it is known to differ.
    default_count: int | None = None
    #: Whether iscsid.conf lacks its CHAP credentials, or has others.
    has_only_chap: bool = False
    has_other_chap: bool = False


class Owner(Struct, frozen=True, omit_defaults=True):
    """Something else that may open sessions: over these `transports`, and to these `targets` if they are known.

    `early`: it does so before the root file system is mounted.
    """

    name: str
    transports: tuple[str, ...] = NETWORKS
    targets: tuple[str, ...] = ()
    early: bool = False

    def may_open(self, session: Session) -> bool:
        """Return whether a session can be one of its own."""
        return session.transport in self.transports and (not self.targets or session.target in self.targets)


class Luns(Struct, frozen=True, omit_defaults=True):
    """LUNs with the same paths, each as the index of its session. `mapped`: they have maps of dm-multipath."""

    sessions: tuple[int, ...]
    wwids: tuple[str, ...]
    mapped: bool = False


class Mount(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """A line of fstab that mounts something on `luns` at boot. `stable` is a lasting name of its device.

    `netdev`: it waits for the network. `optional`: the boot continues without it. `mounted`: it is mounted now.
    `needs_map`: its source exists only with a map. `volumes`: the logical volumes that it needs, as GROUP/NAME.
    `unlocking`: BY_HAND, LOCAL or REMOTE for encrypted devices below it. `has_units`: its options name other units.
    `by_dracut`: the initramfs activates the groups of its volumes, even without autoactivation.
    """

    place: str
    source: str
    luns: tuple[str, ...]
    stable: str = ""
    netdev: bool = False
    optional: bool = False
    mounted: bool = False
    needs_map: bool = False
    volumes: tuple[str, ...] = ()
    unlocking: tuple[str, ...] = ()
    has_units: bool = False
    by_dracut: bool = False


class DefinedDisk(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """A disk in the definition of a guest of libvirt, on these `luns`. `key` is a checksum of its path.

    `start`: `A` if this boot starts the guest, `R` if it does so after the guest ran at the shutdown, and else `-`.
    `is_missing`: its file or device is not found. `is_optional`: it is a removable medium, or the guest can lack it.
    """

    guest: str
    key: str
    luns: tuple[str, ...] = ()
    start: str = NOT_STARTED
    is_missing: bool = False
    is_optional: bool = False


class Initramfs(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """The image of the next boot. `unlisted`: by WWID, the volume groups that it activates without a map.

    `exposed`: the LUNs whose single paths its LVM meets. `activated`: by WWID, the groups that LVM activates on any
    disk on which it finds them. `trouble`: why the image could not be read.
    """

    file: str
    has_multipath: bool = False
    unlisted: dict[str, str] = {}
    has_only_lvm: bool = False
    exposed: tuple[str, ...] = ()
    activated: dict[str, str] = {}
    trouble: str = ""

    def activating(self, groups: dict[str, str]) -> Initramfs:
        """Return the image of a node whose LVM activates these groups, by WWID."""
        met = {wwid: groups[wwid] for wwid in self.exposed if wwid in groups}
        if self.has_multipath:
            return replace(self, activated=groups, unlisted=met)
        return replace(self, activated=groups, has_only_lvm=bool(met))


class BootFacts(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """The boot facts of a node. `logins` include those without a session. `unread` has reasons by part.

    `units` has the word of `systemctl is-enabled` for each installed unit that matters.
    `nompath`: the file with a kernel command line that turns multipath off. `unused`: the sessions without a LUN.
    `absent`: the lines of fstab that the boot needs, and whose device is neither found nor mounted.
    `unclear`: the unread parts whose files were read, but not understood.
    `obstacles`: those of the last run of LVM, for facts without its view.
    """

    sessions: tuple[Session, ...] = ()
    luns: tuple[Luns, ...] = ()
    logins: tuple[Login, ...] = ()
    units: dict[str, str] = {}
    owners: tuple[Owner, ...] = ()
    mounts: tuple[Mount, ...] = ()
    nompath: str = ""
    unread: dict[str, str] = {}
    initramfs: Initramfs | None = None
    unused: tuple[Session, ...] = ()
    absent: tuple[int, ...] = ()
    unclear: tuple[str, ...] | None = None
    obstacles: dict[str, tuple[str, ...]] = {}
    #: No iSCSI session has the initiator name that iscsid reads at its next start.
    renamed: bool = False
    #: Lines of fstab without a device that have `_netdev`, or that name the map of a visible LUN, with its WWID.
    awaited: tuple[tuple[int, str], ...] = ()
    #: The mount points of all lines of fstab whose device is neither found nor mounted.
    deviceless: tuple[str, ...] = ()
    #: Those of them for which the boot does not wait, as with `nofail`.
    dispensable: tuple[str, ...] = ()
    #: None if the guests of libvirt cannot be listed.
    defined_disks: tuple[DefinedDisk, ...] | None = ()


def part_of(unread: str) -> str:
    """Return the part to which a key of `BootFacts.unread` belongs."""
    return next((part for part in PARTS if unread.endswith(part)), unread)


@lru_cache(maxsize=256)  # each session is compared with each record
def ip_of(address: str) -> str | None:
    """Return an IP address in its short form and without its zone, None for a host name."""
    try:
        return str(ipaddress.ip_address(address.strip("[]").partition("%")[0]))
    except ValueError:
        return None
