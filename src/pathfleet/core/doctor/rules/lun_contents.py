"""Rules about what lies on a LUN: two writers and stale devices. All paths can be up."""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.findings import COMPARED, Examined, Match, Wording, rule
from pathfleet.core.doctor.rules.captures import apart
from pathfleet.core.maps.health import Health
from pathfleet.core.report.examination import KEY_CHECKSUM
from pathfleet.core.report.lun_contents import THIN_POOL, ZFS_POOL, LunObject
from pathfleet.core.storage.volumes import volume_of_dm
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.remedy import Step, is_plain, step, verbatim
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, listed
from pathfleet.core.use.contents import described
from pathfleet.core.use.reports import is_current
from pathfleet.core.use.stale_devices import Device, Stale, leftovers
from pathfleet.core.use.writers import Claim, conflicts, current_contents, last_contents

STALE_DEVICE: Final = "stale-device"
MOVED_WHILE_OPEN: Final = "moved-while-open"
#: A command names no more devices. The problem then lasts, with the next ones.
_MOST_IN_COMMAND: Final = 8
#: Within this time, a node reports that a guest has left it.
_DEPARTURE_SECONDS: Final = 45

_CHECK_FILE_SYSTEM: Final = (
    "Then unmount it on the other nodes too, check it with its repair tool, and mount it on one node only. To share "
    "files, use a cluster file system or NFS."
)
_REBOOT: Final = "Reboot NODE, because its file system has stopped."
_READ_KEYS: Final = (
    "First run `mpathpersist --in -k /dev/mapper/DEV` on NEWEST, which changes nothing. If it lists keys, but not the "
    "reservation key of a node, that node was fenced and cannot write. Then only reboot that node. Go on only if "
    "no node was fenced."
)
_IF_FENCED: Final = "If OLDEST was fenced, it cannot write. Then only reboot OLDEST, and skip the other steps."
_STOP_CONTAINER: Final = "On NODE, stop the container or service that has mounted it."
_DEACTIVATE_POOL: Final = (
    "On NODE, stop the guests in the pool. Restrict its storage to the node that keeps it, or it is activated again. "
    "Then run `lvchange -an --select 'lv_name=POOL || pool_lv=POOL' GROUP` on NODE, and back up its volumes from the "
    "other node. LVM also activates the pool at each boot: on Proxmox VE, run `vgchange --setautoactivation n GROUP` "
    "on the node that keeps it. Elsewhere, hide the LUN from LVM on NODE. If the pool belongs to a guest, hide it on "
    "all nodes."
)
_EXPORT_POOL: Final = (
    "On NODE, stop what uses the pool, and run `zpool export POOL`. Back up its data from the node that keeps it, and "
    "scrub it there. The pool's property multihost prevents a second import."
)


@rule(
    "two-writers",
    "error",
    "Several nodes use a file system or pool that is made for one. That can destroy its data while all paths work.",
    "If one of the nodes was fenced, only reboot that one. Otherwise stop what uses it on NODE, and unmount, "
    "deactivate or export it. Then check its data on one node.",
    action="stop using it on NODE",
    delay=0,
    groups=(COMPARED,),
    error_if="data-at-risk",
)
def two_writers(examined: Examined) -> Iterator[Match]:
    for claims in conflicts(last_contents(examined.columns.values()), examined.columns):
        writers = [claim for claim in claims if not claim.item.is_read_only]
        if len(writers) > 1:
            yield _writers_match(writers, claims, examined)


@rule(
    "mounted-beside-writer",
    "warning",
    "A node has mounted a file system read-only while another writes to it. It reads inconsistent data, and ext4 and "
    "XFS replay their journal even for such a mount.",
    "Unmount it on NODE. To read it there, mount a snapshot.",
    action="unmount it on NODE",
    groups=(COMPARED,),
)
def mounted_beside_writer(examined: Examined) -> Iterator[Match]:
    for claims in conflicts(current_contents(examined.columns.values()), examined.columns):
        readers = [claim for claim in claims if claim.item.is_read_only]
        if len(claims) - len(readers) == 1:
            yield _conflict(claims, readers[-1], examined, "has a writer and a reader on")


def _writers_match(writers: Sequence[Claim], claims: Sequence[Claim], examined: Examined) -> Match:
    """Return the match of a file system or pool with several writers, and choose the node that must stop using it.

    The remedy first rules out that a node was fenced, because an idle node logs nothing then. A cluster manager starts
    a new writer only after it has fenced the oldest. If an admin started one, the newest is the mistake.
    """
    oldest = writers[0]
    newest = writers[-1]
    names = {"OLDEST": oldest.node, "NEWEST": newest.node}
    keyed_luns = examined.answers(KEY_CHECKSUM).keys() & set(oldest.item.luns)
    if keyed_luns:  # they have a reservation key in multipath.conf, so the array can show which node was fenced
        names["DEV"] = examined.map_name(newest.node, min(keyed_luns))
        leaving = max(writers, key=lambda claim: claim.is_stopped)
        first_step = _READ_KEYS
        action = "read the reservation keys to find a fenced node"
    else:  # fence_scsi needs no key in multipath.conf
        leaving = max(reversed(writers), key=lambda claim: _dispensability(claim, examined))
        first_step = _IF_FENCED
        action = "reboot NODE" if leaving.is_stopped else "stop using it on NODE"
        if leaving is not oldest:
            action = f"reboot OLDEST if it was fenced, else {action}"
    match = _conflict(claims, leaving, examined, "is in use on")
    steps = (step(_REBOOT), step(_CHECK_FILE_SYSTEM)) if leaving.is_stopped else match.wording.steps
    return replace(match, names={**match.names, **names}).with_wording(action=action, steps=(step(first_step), *steps))


def _conflict(claims: Sequence[Claim], leaving: Claim, examined: Examined, verb: str) -> Match:
    """Return the match of a file system or pool that several nodes use. The remedy makes `leaving` stop using it."""
    nodes = tuple(in_order(claim.node for claim in claims))
    item = leaving.item
    what = f"{described(item)} on LUN {listed(map(examined.label, item.luns))}"
    seen = "; ".join(_use_in_words(claim) for claim in claims) + if_silent(nodes, examined)
    captures = examined.captures or {}
    time_gap = apart({node: captures[node] for node in nodes if node in captures})
    if time_gap:
        seen += f". {time_gap} A failover in between looks the same"
    names = pool_names(item) | {"NODE": leaving.node}
    return Match(
        "cluster",
        subject_of(item),
        seen,
        nodes,
        names,
        severity="warning" if time_gap else None,
        luns=item.luns,
        wording=Wording(title=f"The {what} {verb} {listed(nodes)}", steps=tuple(_steps_to_leave(item))),
    )


def if_silent(nodes: Sequence[str], examined: Examined) -> str:
    """Return a clause that names those of the nodes that no longer report, or an empty text."""
    silent = [node for node in nodes if not is_current(examined.columns[node])]
    return f", by the last report of {listed(silent)}" if silent else ""


def subject_of(item: LunObject) -> str:
    """Return the subject of the problem of an object. Each has an alert of its own, also beside others on its LUN."""
    luns, name = item.identity
    return f"{luns[0]}:{name}"


def _dispensability(claim: Claim, examined: Examined) -> tuple[bool, ...]:
    """Return a sort key that is largest for the writer that should stop, because it loses least by that."""
    column = examined.columns[claim.node]
    has_no_path = any(column.maps[wwid].state == Health.FAILED for wwid in claim.item.luns if wwid in column.maps)
    is_busy_pool = claim.item.kind == THIN_POOL and claim.item.is_open
    # a writer that has already stopped, lost its paths or gone silent comes before one that works
    return claim.is_stopped, has_no_path, not is_current(column), not is_busy_pool


def _use_in_words(claim: Claim) -> str:
    item = claim.item
    if item.kind == ZFS_POOL:
        return f"{claim.node} has imported it"
    if item.kind == THIN_POOL:
        return f"{claim.node} has activated it"
    mode = "read-only" if item.is_read_only else "for writing"
    place = f"at {item.place}" if item.place else "in a container or service"
    return f"{claim.node} has mounted it {mode} {place}"


def pool_names(item: LunObject) -> dict[str, str]:
    """Return the values of POOL and GROUP for the remedy of a ZFS pool or a thin pool."""
    if item.kind == ZFS_POOL:
        return {"POOL": item.name}
    if item.kind != THIN_POOL:
        return {}
    group, _, pool = volume_of_dm(item.name.removesuffix("-tpool")).partition("/")
    return {"GROUP": group, "POOL": pool}


def _steps_to_leave(item: LunObject) -> Iterator[Step]:
    """Yield the steps with which NODE stops using a pool or a file system."""
    if item.kind in (THIN_POOL, ZFS_POOL):
        yield step(_DEACTIVATE_POOL if item.kind == THIN_POOL else _EXPORT_POOL)
        return
    if item.place:
        yield step("On NODE, stop what uses it, and run")
        yield verbatim(f"`umount --all-targets {argument(item.place, 'DIRECTORY')}`.")
    else:
        yield step(_STOP_CONTAINER)
    if not item.is_read_only:
        yield step(_CHECK_FILE_SYSTEM)


@rule(
    STALE_DEVICE,
    "warning",
    "The node keeps the device of a volume that was deleted or replaced on another node. A migration or a new disk "
    "with that name fails there, and the device can point at the data of another guest.",
    "On NODE, run `dmsetup remove VOLUME`. That changes nothing on the LUN, and refuses a device that is open.",
    action="remove the device on NODE",
)
def stale_device(examined: Examined) -> Iterator[Match]:
    stale_by_node = defaultdict[str, list[Stale]](list)
    for stale in leftovers(current_contents(examined.columns.values())).stale:
        stale_by_node[stale.device.node].append(stale)
    for node, stale_devices in stale_by_node.items():
        items = [stale.device.item for stale in stale_devices]
        # two nodes have devices that contradict each other; if only the rival's is open, that is the current one
        is_certain = all(stale.rival.item.is_open and not stale.device.item.is_open for stale in stale_devices)
        volumes = listed(volume_of_dm(item.name) for item in items)
        devices = "a stale device" if len(items) == 1 else "stale devices"
        yield Match(
            "node",
            node,
            "; ".join(map(_contradiction, stale_devices[:_MOST_IN_COMMAND])),
            (node,),
            luns=tuple(sorted({wwid for item in items for wwid in item.luns})),
            wording=Wording(
                title=f"{node} {'has' if is_certain else 'may have'} {devices} of {volumes}",
                steps=tuple(_steps_to_remove(items, is_certain=is_certain)),
            ),
        )


def _contradiction(stale: Stale) -> str:
    """Return what shows that a device is stale: another node has its name or its place for another volume."""
    item, rival = stale.device.item, stale.rival
    volume = volume_of_dm(item.name)
    where = f"on {rival.node}"
    if rival.item.is_open:
        where += f", where {rival.item.guest or 'something'} has it open"
    if stale.has_same_name:
        return f"{volume} has the UUID {item.uuid}, but {rival.item.uuid} {where}"
    return f"{volume} overlaps {volume_of_dm(rival.item.name)} {where}"


def _steps_to_remove(items: Sequence[LunObject], *, is_certain: bool) -> Iterator[Step]:
    """Yield the steps that remove stale devices. Unless it is certain which ones are, a check comes first."""
    if not is_certain:
        yield step("A device is current if its UUID begins as in `lvs -o +lv_uuid`. Stop the user of one that is not.")
    names = [item.name for item in items if is_plain(item.name)][:_MOST_IN_COMMAND]
    yield step("On NODE, run")
    yield verbatim(f"`dmsetup remove {shlex.join(names or ['VOLUME'])}`.")
    yield step("That changes nothing on the LUN, and refuses a device that is open.")


@rule(
    MOVED_WHILE_OPEN,
    "error",
    "pvmove on one node is moving a volume that another node has open. That node goes on writing to the old place, so "
    "its writes are lost.",
    "On NODE, run `pvmove --abort`. Data may have moved already, so back up the volume on the node that has it open "
    "before you stop or migrate its guest. Move only volumes that no other node has open.",
    action="abort pvmove on NODE",
    delay=_DEPARTURE_SECONDS,
    groups=(COMPARED,),
    error_if="data-at-risk",
)
def moved_while_open(examined: Examined) -> Iterator[Match]:
    devices_by_mover = defaultdict[str, list[Device]](list)
    for moved in leftovers(current_contents(examined.columns.values())).moved:
        devices_by_mover[moved.rival.node].append(moved.device)
    for mover, devices in devices_by_mover.items():
        users = in_order({device.node for device in devices})
        yield Match(
            "node",
            mover,
            listed(f"{volume_of_dm(device.item.name)} is open on {device.node}" for device in devices),
            tuple(in_order({mover, *users})),
            {"NODE": mover},
            luns=tuple(sorted({wwid for device in devices for wwid in device.item.luns})),
            wording=Wording(title=f"pvmove on {mover} is moving data that is in use on {listed(users)}"),
        )


@rule(
    "volume-active-elsewhere",
    "info",
    "Volumes are active on nodes on which their guests do not run. Such a device becomes stale when its volume is "
    "deleted.",
    "On NODE, run `lvchange -an GROUP/VOLUME`. If it returns at the next boot, turn off its autoactivation.",
    action="deactivate the volumes",
    is_advice=True,
)
def volume_active_elsewhere(examined: Examined) -> Iterator[Match]:
    idle_by_group = defaultdict[str, list[Device]](list)
    for device in leftovers(current_contents(examined.columns.values())).idle:
        idle_by_group[volume_of_dm(device.item.name).partition("/")[0]].append(device)
    for group, devices in idle_by_group.items():
        nodes = tuple(in_order({device.node for device in devices}))
        first = devices[0]
        volume = volume_of_dm(first.item.name)
        seen = f"{volume} is active on {first.node}, and in use on another node"
        if len(devices) > 1:
            seen += f"; the same holds for {count(len(devices) - 1, 'further device')}"
        yield Match(
            "cluster",
            "cluster",
            seen,
            nodes,
            {"NODE": first.node, "GROUP": group, "VOLUME": volume.partition("/")[2]},
            luns=tuple(sorted({wwid for device in devices for wwid in device.item.luns})),
            key=group,
            wording=Wording(title=f"Volumes of {group} are active on {listed(nodes)} without their guests"),
        )
