"""Tell whether a boot starts what lies between a LUN and its mount: logical volumes, encryption and targets."""

from __future__ import annotations

from collections.abc import Iterator
from functools import reduce
from operator import and_

from pathfleet.core.facts.boot import units
from pathfleet.core.facts.boot.facts import (
    ACTIVATES,
    BY_HAND,
    GROUP_OFF,
    LOCAL,
    REMOTE,
    SKIPPED,
    UNCLEAR,
    BootFacts,
    Mount,
)
from pathfleet.core.facts.boot.outlook import Fate, Fault
from pathfleet.core.facts.node_facts import Lvm


def mount_fate(mount: Mount, boot: BootFacts, lvm: Lvm | None, *, is_late: bool) -> Fate:
    """Return whether a line of fstab is mounted if its LUNs return. `is_late`: they need the network."""
    volumes = (_of_volume(volume, boot, lvm, by_dracut=mount.by_dracut) for volume in mount.volumes)
    found = reduce(and_, (*_of_units(mount, boot, is_late=is_late), *volumes), Fate(True))
    if found.faults and mount.has_units:
        return Fate(None, doubt=f"{found.why}, but /etc/fstab names a unit that may provide {mount.place}")
    return found


def _of_volume(volume: str, boot: BootFacts, lvm: Lvm | None, *, by_dracut: bool) -> Fate:
    obstacles = (lvm or boot).obstacles.get(volume)
    if obstacles is None:
        return Fate(None, doubt="`pathfleet doctor` has not examined whether LVM activates the volumes in /etc/fstab")
    if by_dracut:
        obstacles = (SKIPPED,) if SKIPPED in obstacles else ()
    if not obstacles:
        return Fate(True)
    if owners := [owner.name for owner in boot.owners if ACTIVATES in owner.transports]:
        return Fate(None, doubt=f"{owners[0]} may activate {volume}")
    group = volume.partition("/")[0]
    if faults := tuple(Fault(kind, group if kind == GROUP_OFF else volume) for kind in obstacles if kind != UNCLEAR):
        return Fate(False, faults)
    return Fate(None, doubt=f"activating {volume} depends on its origin, host tags, lvmlockd or event_activation")


def _of_units(mount: Mount, boot: BootFacts, *, is_late: bool) -> Iterator[Fate]:
    if mount.netdev:
        yield units.target(boot, units.REMOTE_FS)
    if REMOTE in mount.unlocking:
        yield units.target(boot, units.REMOTE_CRYPT)
    if BY_HAND in mount.unlocking:
        yield Fate(None, doubt=f"nothing is known to unlock {mount.place}: check /etc/crypttab and systemd-cryptsetup")
    # The unlocking delays sysinit.target. NetworkManager and nvme-cli wait for that, but Debian's open-iscsi does not.
    if LOCAL in mount.unlocking and is_late:
        yield Fate(None, doubt=f"/etc/crypttab lacks _netdev for the device of {mount.place}, which can time out")
