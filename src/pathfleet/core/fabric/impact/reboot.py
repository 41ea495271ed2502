"""What does not return after a reboot of nodes, as these nodes predict it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.guards import with_conditions
from pathfleet.core.fabric.impact.answer import AfterReboot, Doubt, Impact
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.model.untried import changes, reasons, with_luns
from pathfleet.core.facts.boot.outlook import INACTIVE, NO_NETDEV, STALE, UNSTABLE, Fault, NextBoot, Outcome, Unmounted
from pathfleet.core.report.examination import mark, split
from pathfleet.core.text.words import count, listed

_MOST_COMMANDS = 4
_NAME_LENGTH = 100
_REPAIR_MAPS = "Repair the maps of its LUNs."
_SEE_DOCTOR = "`pathfleet doctor` has all changes."
#: It holds for every node, so only the details of an answer have it.
NOT_CHECKED = (
    "Not checked for the reboot: the network, access at the array, secrets and keys, drop-ins and mount units, swap, "
    "the new names of disks, LVM's host tags, and changes in LVM since the last doctor."
)


class LossSinceBoot(Struct, frozen=True):
    """LUNs that have lacked logins or maps since the last boot. The `faults` in the setup will do that again."""

    luns: tuple[str, ...]
    faults: Sequence[Fault]


class RebootingNode(Struct, frozen=True):
    """A node with the LUNs that it has or had, and its prediction. `doubt`: why that is missing or may be outdated.

    `left_out` and `unmapped`: LUNs that lack logins or maps already. `boot` covers only present logins and maps.
    `luns_with_failed_path`: no boot repairs these. `is_managed`: the cluster configures it.
    """

    node: str
    luns: Collection[str]
    boot: NextBoot | None
    doubt: str = ""
    left_out: LossSinceBoot | None = None
    unmapped: Sequence[LossSinceBoot] = ()
    luns_with_failed_path: Collection[str] = ()
    is_managed: bool = False


def with_reboots(found: Impact, nodes: Iterable[RebootingNode], names: Names) -> Impact:
    """Return the impact `found` with what these nodes lack, or may lack, after their next boot.

    If they lack nothing, a limit says what was not checked. The answer stays, because it is about paths.
    """
    hosts = [host for host in nodes if host.luns]
    if not hosts:
        return found
    losses = []
    nodes_by_doubt = defaultdict[str, list[str]](list)
    for host in hosts:
        boot = host.boot or NextBoot()
        when = f"after a reboot of {host.node}" if len(found.components) > 1 else "after a reboot"
        losses += [replace(loss, text=f"{when}, {loss.text}") for loss in _losses(host, boot, names)]
        for reason in _doubts(host, boot, names):
            nodes_by_doubt[reason].append(host.node)
    doubts = tuple(Doubt(tuple(doubted), reason) for reason, doubted in nodes_by_doubt.items())
    limits = found.limits if losses or doubts else (*found.limits, NOT_CHECKED)
    return replace(found, after_reboot=tuple(losses), after_reboot_unknown=doubts, limits=limits)


def _doubts(host: RebootingNode, boot: NextBoot, names: Names) -> list[str]:
    """Return the distinct reasons why a node may lack more than it predicts."""
    doubts = [host.doubt]
    if host.luns_with_failed_path:
        doubts.append(f"{_luns_have(host.luns_with_failed_path, names)} a path that is down now")
    doubts.append(boot.doubt)
    if any(not fault.code for fault in boot.faults):  # this release has no rule for it
        doubts.append("its newer release reports a fault")
    doubts += [outcome.doubt for outcome in boot.outcomes if outcome.luns]
    return [doubt for doubt in dict.fromkeys(doubts) if doubt]


def _losses(host: RebootingNode, boot: NextBoot, names: Names) -> Iterator[AfterReboot]:
    """Yield all that a node lacks after a reboot, the worst first."""
    mounts_stopping_boot = boot.stops
    if mounts_stopping_boot:
        yield replace(_emergency_mode(host, boot), is_total=True)
    yield from _lun_losses(host, boot, names)
    for unmapped in host.unmapped:
        if unmapped.luns:
            yield _existing_loss_entry(host, unmapped, names, lack="no map", code="luns-without-map")
    not_logged_in = host.left_out
    if not_logged_in and not_logged_in.luns:
        yield _existing_loss_entry(host, not_logged_in, names, lack="paths missing", code="not-logged-in")
    yield from _mount_losses(host, boot)


def _emergency_mode(host: RebootingNode, boot: NextBoot) -> AfterReboot:
    """Return the entry for the mount points whose failure stops the boot."""
    mount_points = boot.stops
    text = f"the boot ends in emergency mode, because it cannot mount {_short_list(mount_points)}"
    fstab_faults = [fault for fault in boot.faults if fault.code in (NO_NETDEV, UNSTABLE)]
    faults = [fault for fault in fstab_faults if fault.name in mount_points]
    faults += _mount_faults(mount for mount in boot.unmounted if mount.place in mount_points)
    if not faults:  # the mounts are set up correctly, so they fail for want of their LUNs
        return AfterReboot(host.node, text, _REPAIR_MAPS)
    return _entry(host, text, faults)


class _AlikeLuns(Struct, frozen=True):
    """LUNs with the same `outcome` of a boot, and the faults of all of them."""

    outcome: Outcome
    luns: list[str]
    faults: list[Fault]


def _lun_losses(host: RebootingNode, boot: NextBoot, names: Names) -> Iterator[AfterReboot]:
    """Yield the LUNs that lose paths or their map, those that keep the least first."""
    for alike in sorted(_losing_luns(host, boot), key=lambda alike: _paths_in_map(alike.outcome)):
        outcome = alike.outcome
        has_failed_path = any(wwid in host.luns_with_failed_path for wwid in alike.luns)
        text = f"{_luns_have(alike.luns, names)} {_outcome_text(outcome, has_failed_path)}"
        entry = _entry(host, text, list(dict.fromkeys(alike.faults)))
        entry = replace(entry, is_total=not _paths_in_map(outcome))
        yield replace(entry, luns=tuple(sorted(alike.luns)), paths=outcome.paths, returning=_paths_at_best(outcome))


def _losing_luns(host: RebootingNode, boot: NextBoot) -> Iterable[_AlikeLuns]:
    """Return the LUNs of a node that lose paths or their map by a boot, grouped by what they keep.

    A predicted outcome names its LUNs by marks: checksums of WWIDs. Marks of LUNs that are gone are skipped.
    """
    wwid_by_mark = {mark(wwid): wwid for wwid in host.luns}
    by_outcome: dict[Outcome, _AlikeLuns] = {}
    for outcome in boot.outcomes:
        wwids = [wwid_by_mark[lun_mark] for lun_mark in split(outcome.luns) if lun_mark in wwid_by_mark]
        is_loss = _paths_at_best(outcome) < outcome.paths or outcome.map is False
        if not wwids or not is_loss:
            continue
        # group only by paths and map: LUNs with a target each have different faults, but the same loss
        common = replace(outcome, luns="", faults=(), doubt="")
        alike = by_outcome.setdefault(common, _AlikeLuns(common, luns=[], faults=[]))
        alike.luns.extend(wwids)
        alike.faults.extend(with_luns(boot.faults_of(outcome), sorted(wwids)))
    return by_outcome.values()


def _paths_at_best(outcome: Outcome) -> int:
    """Return the number of paths that return or may return."""
    return outcome.back + outcome.unknown


def _paths_in_map(outcome: Outcome) -> int:
    """Return the number of paths that the map has at best, 0 if the map does not return."""
    return 0 if outcome.map is False else _paths_at_best(outcome)


def _outcome_text(outcome: Outcome, has_failed_path: bool) -> str:
    """Return what LUNs have after the boot, such as `no map` or `at most 2 of 4 paths`."""
    returning = _paths_at_best(outcome)
    if not returning:
        return "no path"
    if outcome.map is False:
        return "no map"
    paths = f"{returning} of {count(outcome.paths, 'path')}"
    return f"at most {paths}" if outcome.unknown or has_failed_path else paths


def _existing_loss_entry(
    host: RebootingNode, loss: LossSinceBoot, names: Names, *, lack: str, code: str
) -> AfterReboot:
    """Return the entry for LUNs that have had a `lack` since the last boot, with the doctor's `code` for it."""
    entry = _entry(host, f"{_luns_have(loss.luns, names)} {lack}, as now", loss.faults)
    return replace(entry, codes=(code,), luns=loss.luns)


def _mount_losses(host: RebootingNode, boot: NextBoot) -> Iterator[AfterReboot]:
    """Yield the harm to mounts and volume groups that does not stop the boot."""
    mounts_stopping_boot = boot.stops
    unmounted = [mount for mount in boot.unmounted if mount.place not in mounts_stopping_boot]
    if unmounted:
        mount_points = _short_list(mount.place for mount in unmounted)
        yield replace(_entry(host, f"the node does not mount {mount_points}", _mount_faults(unmounted)), is_total=True)

    if boot.one_path:
        verb = "are" if len(boot.one_path) > 1 else "is"
        yield AfterReboot(host.node, f"{_short_list(boot.one_path)} {verb} mounted on a single path", _REPAIR_MAPS)

    stale_initramfs = [fault for fault in boot.faults if fault.code == STALE]
    if stale_initramfs:
        volume_groups = _short_list(dict.fromkeys(fault.value for fault in stale_initramfs))
        yield _entry(host, f"the volumes of {volume_groups} use a single path", stale_initramfs)

    unstable_disk_names = [
        fault for fault in boot.faults if fault.code == UNSTABLE and fault.name not in mounts_stopping_boot
    ]
    if unstable_disk_names:
        mount_points = _short_list(fault.name for fault in unstable_disk_names)
        entry = _entry(host, f"{mount_points} may get another disk, or none", unstable_disk_names)
        yield replace(entry, is_total=True)


def _mount_faults(mounts: Iterable[Unmounted]) -> list[Fault]:
    """Return the distinct faults of these mounts."""
    return list(dict.fromkeys(fault for mount in mounts for fault in mount.faults))


def _short_list(names: Iterable[str]) -> str:
    """Return names as a list in a sentence, each cut to a readable length."""
    return listed(name[:_NAME_LENGTH] for name in names)


def _luns_have(luns: Collection[str], names: Names) -> str:
    """Return the start of a sentence: `LUN a has`, or `LUNs a and b have`."""
    return f"LUNs {names.luns(luns)} have" if len(luns) > 1 else f"LUN {names.luns(luns)} has"


def _entry(host: RebootingNode, text: str, faults: Sequence[Fault]) -> AfterReboot:
    """Return a loss with the remedy and the doctor's codes for its faults."""
    codes = tuple(dict.fromkeys(fault.code for fault in faults if fault.code))
    return AfterReboot(host.node, text, _remedy(host, faults), codes)


def _remedy(host: RebootingNode, faults: Sequence[Fault]) -> str:
    """Return the faults in words, and their repair. The doctor has the changes for which there is no room."""
    if not faults:
        return _SEE_DOCTOR
    reason = f"Reason: {reasons(faults)}."
    has_inactive_volume_group = any(fault.code == INACTIVE for fault in faults)
    if has_inactive_volume_group:  # the commands for that are safe only if no other node shares the group
        return f"{reason} `pathfleet doctor` has the changes."
    repair = with_conditions(f"On {host.node}, {changes(faults[:_MOST_COMMANDS], is_managed=host.is_managed)}.")
    remedy = f"{reason} {repair}"
    is_complete = len(faults) <= _MOST_COMMANDS and all(fault.command for fault in faults)
    return remedy if is_complete else f"{remedy} {_SEE_DOCTOR}"
