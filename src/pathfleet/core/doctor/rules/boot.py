"""Rules about the next boot. Each node publishes its prediction, and the remedies are made here from its names."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from pathfleet.core.doctor.findings import Examined, Match, Wording, rule
from pathfleet.core.doctor.problems.distribution import rebuild_initramfs, remove_nompath
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.facts.boot import outlook
from pathfleet.core.facts.boot.outlook import Fault, NextBoot, Outcome
from pathfleet.core.report.examination import split
from pathfleet.core.text.remedy import step, verbatim
from pathfleet.core.text.words import shortened

_FAULTS_SHOWN: Final = 3
_OF_FSTAB: Final = (outlook.NO_NETDEV, outlook.UNSTABLE)
_IF_SHARED: Final = (
    "If other hosts use the volume group, only add `noauto` to the line in /etc/fstab, and activate and mount the "
    "volume after each boot. If not, let LVM activate it."
)


def _matches(examined: Examined, code: str, by_hand: str, afterward: str = "", first: str = "") -> Iterator[Match]:
    """Yield one match for the nodes with the same faults. `by_hand` is the remedy of a fault without a command."""
    alike = defaultdict[tuple[tuple[Fault, ...], tuple[Outcome, ...], tuple[str, ...]], list[str]](list)
    for node, boot in examined.next_boots.items():
        if faults := tuple(each for each in boot.faults if each.code == code):
            outcomes = tuple(each for each in boot.outcomes if not {*faults}.isdisjoint(boot.faults_of(each)))
            alike[faults, outcomes, (*_of_mounts(boot, faults), *_unmounted(boot, faults))].append(node)
    for (faults, outcomes, mounts), nodes in alike.items():
        commands = [f"`{each}`" for each in dict.fromkeys(fault.command for fault in faults) if each]
        changes = [f"run {' and '.join(commands)}."] if commands else []
        nompath = f"{remove_nompath(examined.distribution(nodes))}."
        manual = (fault for fault in faults if not (fault.command or fault.is_of_iscsid_conf))
        changes += dict.fromkeys(nompath if fault.kind == "nompath" else by_hand for fault in manual)
        if any(fault.can_be_reset for fault in faults):
            changes.append(f"{outlook.ALSO_IN_ISCSID_CONF}.")
        if any(fault.is_of_iscsid_conf for fault in faults):
            changes.append(f"copy the missing settings from the node records to {outlook.ISCSID_CONF}.")
        where = step("On each of these nodes," if nodes[1:] else "On NODE,")
        steps = [*(part for change in changes for part in (where, verbatim(change))), step(afterward)]
        steps[:0] = [step(first)] if first else []
        more = len(faults) - _FAULTS_SHOWN
        why = [shortened(each.text, 400) for each in faults[:_FAULTS_SHOWN]] + [f"{more} more"] * (more > 0)
        effects = [*_of_luns(examined, outcomes), *mounts]
        seen = "; ".join(why) + (f". After a reboot, {', and '.join(effects)}" if effects else "")
        luns = tuple(examined.luns_of(lun for each in outcomes for lun in split(each.luns)))
        is_one = len(nodes) == 1
        if len(faults) >= outlook.MOST_FAULTS:
            steps.append(step("Further ones may be listed after these."))
        yield Match(
            "node" if is_one else "cluster",
            nodes[0] if is_one else "cluster",
            seen,
            tuple(nodes),
            luns=tuple(sorted(luns)),
            key="" if is_one else f"like-{nodes[0]}",
            wording=Wording(steps=tuple(steps)),
        )


def _of_luns(examined: Examined, outcomes: Sequence[Outcome]) -> Iterator[str]:
    """Yield what LUNs have after a boot, such as "LUN erp has 1 of 2 paths"."""
    alike = defaultdict[str, list[str]](list)
    for each in sorted(outcomes, key=lambda each: (each.back + each.unknown, each.paths)):
        most = each.back + each.unknown
        paths = f"{'at most ' * bool(each.unknown)}{most} of {each.paths} paths" if most else "no path"
        alike["no map" if most and each.map is False else paths] += split(each.luns)
    for what, marks in alike.items():
        names = [examined.label(wwid) for wwid in examined.luns_of(marks[:1])]
        count = f"{len(marks):,} LUNs have" if marks[1:] else f"LUN {listed(names)} has" if names else "1 LUN has"
        yield f"{count} {what}"


def _unmounted(boot: NextBoot, faults: Sequence[Fault]) -> Iterator[str]:
    if places := [mount.place for mount in boot.unmounted if not {*faults}.isdisjoint(mount.faults)]:
        yield f"the node does not mount {listed(places)}"
        if not {*places}.isdisjoint(boot.stops):
            yield "it stops in emergency mode"


def _of_mounts(boot: NextBoot, faults: Sequence[Fault]) -> tuple[str, ...]:
    """Return what these faults do to the mounts of fstab."""
    local = {each.name for each in boot.faults if each.code in _OF_FSTAB} | {mount.place for mount in boot.unmounted}
    if faults[0].code in _OF_FSTAB:
        return ("the node stops in emergency mode",) if any(each.name in boot.stops for each in faults) else ()
    if not any(each.is_of_multipathd for each in faults):
        return ()
    stops = [place for place in boot.stops if place not in local]
    effects = {f"{listed(stops)} stops the node in emergency mode": stops}
    effects[f"fstab mounts {listed(boot.one_path)} from a single path"] = [*boot.one_path]
    return tuple(text for text, places in effects.items() if places)


@rule(
    outlook.NO_LOGIN,
    "warning",
    "An iSCSI session exists now, but its node record does not open or scan it at boot. Its paths are gone after a "
    "reboot.",
    "On NODE, run `iscsiadm -m node -T TARGET -p PORTAL -o update -n node.startup -v automatic`.",
    title="{nodes} will not restore all iSCSI sessions after a reboot",
    action="change the node records",
    is_advice=True,
    needs=("maps",),
)
def iscsi_login_not_at_boot(examined: Examined) -> Iterator[Match]:
    return _matches(examined, outlook.NO_LOGIN, "change these records with iscsiadm.")


@rule(
    outlook.NO_CONNECT,
    "warning",
    "An NVMe controller is connected now, but neither /etc/nvme/discovery.conf nor config.json leads to its port. "
    "Its paths are gone after a reboot.",
    "On NODE, add a line with `--transport`, `--traddr` and `--trsvcid` to /etc/nvme/discovery.conf.",
    title="{nodes} will not connect to all NVMe ports after a reboot",
    action="add the ports to /etc/nvme/discovery.conf",
    is_advice=True,
    needs=("maps",),
)
def nvme_connect_not_at_boot(examined: Examined) -> Iterator[Match]:
    by_hand = "add a line for each port to /etc/nvme/discovery.conf."
    return _matches(examined, outlook.NO_CONNECT, by_hand, "Add the keys and host NQN if the array needs any.")


@rule(
    outlook.UNIT_OFF,
    "warning",
    "LUNs depend on a unit that does not start at boot: the one that logs in, connects, maps, unlocks or mounts.",
    "On NODE, run `systemctl enable UNIT`.",
    title="{nodes} will not start a storage service after a reboot",
    action="enable the service",
    is_advice=True,
    needs=("maps",),
)
def service_not_at_boot(examined: Examined) -> Iterator[Match]:
    return _matches(examined, outlook.UNIT_OFF, "enable these units.")


@rule(
    outlook.NO_NETDEV,
    "warning",
    "The boot waits for a file system on a network LUN before it starts the network, and ends in emergency mode.",
    "On NODE, add `_netdev` to the options of the line in /etc/fstab.",
    title="{nodes} will stop in emergency mode after a reboot",
    action="add `_netdev` in /etc/fstab",
    is_advice=True,
    needs=("maps",),
)
def fstab_without_netdev(examined: Examined) -> Iterator[Match]:
    return _matches(examined, outlook.NO_NETDEV, "add `_netdev` to the options of these lines in /etc/fstab.")


@rule(
    outlook.UNSTABLE,
    "warning",
    "/etc/fstab names a LUN by one of its paths, or by a number that changes with each boot. The mount then fails, "
    "or gets another LUN.",
    "On NODE, name the device in /etc/fstab by its link /dev/disk/by-id/dm-uuid-mpath-WWID, or by `UUID=`.",
    title="{nodes} may mount the wrong LUN or none after a reboot",
    action="use a lasting name in /etc/fstab",
    is_advice=True,
    needs=("maps",),
)
def fstab_unstable_name(examined: Examined) -> Iterator[Match]:
    by_hand = "find the file system that is meant with `lsblk -f`, and name it in /etc/fstab by `UUID=`."
    return _matches(examined, outlook.UNSTABLE, by_hand)


@rule(
    outlook.INACTIVE,
    "warning",
    "/etc/fstab mounts a logical volume that LVM does not activate at boot. Without `_netdev` or `nofail`, the boot "
    "ends in emergency mode.",
    f"{_IF_SHARED} On NODE, change the named setting of the volume, of its group, or in lvm.conf.",
    title="{nodes} will not activate a volume in /etc/fstab after a reboot",
    action="activate the volume at boot, or add `noauto`",
    is_advice=True,
    needs=("lvm",),
)
def _volume_not_at_boot(examined: Examined) -> Iterator[Match]:
    return _matches(examined, outlook.INACTIVE, "add the volume to that list in /etc/lvm/lvm.conf.", first=_IF_SHARED)


@rule(
    outlook.STALE,
    "warning",
    "The initramfs has an old copy of /etc/multipath/wwids. At boot, it activates a volume group on one path of a "
    "newer LUN. The map looks healthy, but the volumes do not use it.",
    f"On NODE, {rebuild_initramfs()}.",
    title="{nodes} will use a volume group on one path after a reboot",
    action="rebuild the initramfs",
    is_advice=True,
    needs=("lvm",),
)
def initramfs_stale(examined: Examined) -> Iterator[Match]:
    return _matches(examined, outlook.STALE, "rebuild the initramfs.")
