"""Rules about LVM and other programs that use a single path instead of the map."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from pathfleet.core.config import path_choice, retired
from pathfleet.core.config.node_setup import Candidate
from pathfleet.core.config.path_choice import Choice
from pathfleet.core.doctor.findings import Examined, Match, on_node, rule
from pathfleet.core.doctor.problems.distribution import rebuild_initramfs
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.facts.node_facts import ZFS, Disk, LvmDevice, NodeFacts
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.volumes import volume_of_dm
from pathfleet.core.text import typed_names
from pathfleet.core.text.remedy import step
from pathfleet.core.text.words import count, shortened

#: A node names no more groups of guests, so that its other results keep their room.
_GUEST_GROUPS_LIMIT: Final = 20
_HIDE_FROM_LVM: Final = (
    "Check that NODE itself does not use the group, and run `vgchange -an GROUP` there. In /etc/lvm/lvm.conf of every "
    "node, put {} first in `global_filter`, and keep the other entries. An entry that accepts another name of the "
    'disk, such as `"a|.*|"`, outranks it. If LVM has a devices file, remove the disk with `lvm lvmdevices --deldev '
    "/dev/mapper/{}` instead. Check that `vgs` still lists the groups of the host, and rebuild the initramfs."
)
_FILTER_PATHS: Final = (
    "set `multipath_component_detection = 1` and a `global_filter` that rejects path devices in /etc/lvm/lvm.conf, "
    "and rebuild the initramfs. In a devices file of LVM, replace each path by its map (see `lvm-filter-missing`)"
)
_ADD_WWID: Final = "Run `multipath -a WWID` and `multipathd reconfigure`"
_ALLOW: Final = "If the allowlist lacks the LUN, run `pathfleet config lun add WWID`. Run `multipathd reconfigure`"


def _components(examined: Examined, facts: NodeFacts) -> dict[str, tuple[str, Disk]]:
    """Return the disks and partitions that programs must not use directly, because they are or should be paths.

    Each device name has the WWID of its LUN and its whole disk.
    """
    disks = facts.disks or ()
    disk_counts = Counter(disk.wwid for disk in disks)
    needing_map = {*examined.configuration.wwids, *(map_.wwid for map_ in facts.maps or ())}
    # `bypassed`: LUNs that were used through one of several disks. They still need a map when the others disappear.
    column = examined.columns.get(facts.node)
    if last := examined.earlier or (column.published.examination if column else None):
        needing_map.update(last.bypassed)
    for subsystem in facts.subsystems:
        needing_map.difference_update(subsystem.namespaces)  # the disk of a namespace has all paths
    components: dict[str, tuple[str, Disk]] = {}
    for disk in disks:
        wwid = disk.map or disk.wwid
        if wwid and (disk.map or disk_counts[wwid] > 1 or wwid in needing_map):
            components |= dict.fromkeys((disk.device, *disk.partitions), (wwid, disk))
    return components


@rule(
    "lvm-on-component-device",
    "warning",
    "LVM uses a single path of a LUN instead of its map. If this path fails, all I/O fails. If the LUN also has a "
    "map, this is an error, because writes through both can destroy data.",
    "On NODE, stop everything that uses the volume group, and run `vgchange -an GROUP`. If LVM does not find the "
    "group, remove each active volume, as with `dmsetup remove VOLUME`. "
    f"Next, {_FILTER_PATHS}. Then run `multipathd add map WWID` and `vgchange -ay GROUP`.",
    title="LVM uses a single path of {luns} on {nodes}",
    action="move the volume group to the map",
    is_local=True,
    needs=("disks", "lvm"),
    harm="one-path",
    error_if="data-at-risk",
    delay=60,
)
def lvm_on_component_device(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        physical_volumes = {device.device: device for device in _lvm_devices(facts) if device.pv}
        for device, (wwid, disk) in _components(examined, facts).items():
            holders = disk.holders if device == disk.device else ()  # a disk also has those of its partitions
            volumes = [holder.label for holder in holders if holder.is_volume]
            # LVM ignores a path whose WWID multipath knows, even if volumes are active on it
            listed_pv = physical_volumes.get(device)
            if volumes or (listed_pv and not listed_pv.duplicate):
                match = _lvm_path_match(node, wwid, device, listed_pv.group if listed_pv else None, volumes)
                yield _error_beside_map(_if_retired(match, facts), facts)


def _lvm_devices(facts: NodeFacts) -> tuple[LvmDevice, ...]:
    return facts.lvm.devices if facts.lvm else ()


def _lvm_path_match(node: str, wwid: str, device: str, group: str | None, volumes: list[str]) -> Match:
    """Return the match of a path that LVM uses. If LVM lists no `group` on it, an active volume has that name."""
    volume = volumes[0] if volumes else ""
    group = group or volume_of_dm(volume).rpartition("/")[0]
    seen = f"LVM uses the path {shortened(device, 40)} on {shortened(node, 100)}"
    if group:
        seen += f" for group {shortened(group, 128)!r}"
    if volumes:
        seen += f"; active volumes: {listed(volumes)}"
    return Match("lun", wwid, seen, (node,), {"GROUP": group, "DEV": device, "VOLUME": volume})


def _if_retired(match: Match, facts: NodeFacts) -> Match:
    """Return a match with a warning against its remedy if the node has retired its LUN."""
    texts = (file.text for file in facts.files if file.name.endswith(retired.FILE))
    if not any(match.subject in retired.wwids_in(text) for text in texts):
        return match
    warning = "the LUN is retired there, so unmap it on the array instead of adding its map"
    return replace(match, seen=f"{match.seen}; {warning}")


def _may_have_map(facts: NodeFacts, wwid: str) -> bool:
    return facts.maps is None or any(map_.wwid == wwid for map_ in facts.maps)


def _error_beside_map(match: Match, facts: NodeFacts) -> Match:
    """Return the use of a path as an error if programs may also write to its LUN through a map."""
    return replace(match, severity="error") if _may_have_map(facts, match.subject) else match


def _for_pool(examined: Examined, match: Match) -> Match:
    """Return a match with the remedy for ZFS if a pool uses the path."""
    if "POOL" not in match.names:
        return match
    remedy = step(
        "If a blacklist on NODE hides the LUN, remove that line, and turn `skip_kpartx` off. Stop the guests and "
        "mounts that use the pool, and run `zpool export POOL`. Start multipathd if it does not run. "
        f"{_ALLOW if examined.is_managed else _ADD_WWID}. When each LUN of the pool has its map, run "
        "`zpool import -d /dev/mapper -d /dev/disk/by-id POOL`. Rebuild the initramfs with multipath in it, so "
        "that the maps exist before the next import."
    )
    return match.with_wording(action="import the pool from the map", steps=(remedy,))


def _remedy_to_use_map(create_map: str) -> str:
    return (
        "If a blacklist on NODE hides the LUN, remove that line. Stop what `lsblk /dev/DEV` shows, or export the ZFS "
        f"pool. Start multipathd if it does not run. {create_map}, so that the LUN has a map with all its paths. "
        "Then use /dev/disk/by-id/dm-uuid-mpath-{WWID} instead."
    )


@rule(
    "component-device-in-use",
    "warning",
    "A file system, ZFS pool or device uses a single path of a LUN instead of its map. If this path fails, its I/O "
    "fails. If the LUN also has a map, this is an error, because writes through both can destroy data.",
    _remedy_to_use_map(_ADD_WWID),
    if_managed=_remedy_to_use_map(_ALLOW),
    title="{luns} {are} in use through a single path on {nodes}",
    action="use the map instead of the path",
    is_local=True,
    needs=("disks",),
    harm="one-path",
    adjust=_for_pool,
    in_log=("path-not-added",),
    error_if="data-at-risk",
    delay=60,
)
def component_device_in_use(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        for device, (wwid, disk) in _components(examined, facts).items():
            uses = _uses_without_lvm(disk)
            if not uses or device != disk.device:  # a disk also has the uses of its partitions
                continue
            seen = f"{shortened(device, 40)} on {shortened(node, 100)}: {listed(uses)}{_without_map(facts, wwid)}"
            names = {"DEV": device}
            if pools := [holder.device for holder in disk.holders if holder.uuid == ZFS]:
                names["POOL"] = pools[0]
            yield _error_beside_map(Match("lun", wwid, seen, (node,), names), facts)


def _uses_without_lvm(disk: Disk) -> list[str]:
    """Return the mounts and holders of a disk in words, except its map. Volumes of LVM have a rule of their own."""
    holders = (holder for holder in disk.holders if not (holder.uuid or "").startswith(("mpath-", "LVM-")))
    return [*(f"mounted at {mount}" for mount in disk.mounts), *(f"used by {holder.label}" for holder in holders)]


def _without_map(facts: NodeFacts, wwid: str) -> str:
    """Return a clause such as "; the LUN has 2 disks and no map", with the blacklist line that causes it, if any."""
    if _may_have_map(facts, wwid):
        return ""
    # only `wwid` lines are named: an acceptance has a checksum of this text, so further words would end it
    places = path_choice.places_in((file.name, file.text) for file in facts.files)
    by_wwid = Choice({entry: place for entry, place in places.items() if entry.keyword == "wwid"})
    lines = [
        obstacle.entry
        for obstacle in by_wwid.obstacles([Candidate(wwid=wwid)])[0]
        if obstacle.is_sure and obstacle.entry
    ]
    disks = count(sum(disk.wwid == wwid for disk in facts.disks or ()), "disk")
    return f"; the LUN has {disks} and no map" + (f" because of {lines[0]}" if lines else "")


def _remedy_to_reject_paths(family: str = "") -> str:
    return (
        "In /etc/lvm/lvm.conf on NODE, section devices, set `multipath_component_detection = 1` and a `global_filter` "
        "that accepts maps and rejects path devices. If LVM has a devices file, it ignores filters: replace each path "
        "by its map, as with `lvm lvmdevices --deldev /dev/DEV` and `lvm lvmdevices --adddev "
        f"/dev/disk/by-id/dm-uuid-mpath-WWID`. Then {rebuild_initramfs(family)}."
    )


def _for_distribution(examined: Examined, match: Match) -> Match:
    return match.with_wording(steps=(step(_remedy_to_reject_paths(examined.distribution(match.nodes))),))


@rule(
    "lvm-filter-missing",
    "warning",
    "LVM scans single paths of LUNs. After the next restart, it may use a path before the map exists.",
    _remedy_to_reject_paths(),
    adjust=_for_distribution,
    title="LVM scans single paths on {nodes}",
    action="reject paths in lvm.conf",
    is_advice=True,
    is_local=True,
    needs=("disks", "lvm"),
)
def lvm_filter_missing(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        if facts.lvm is None:
            continue
        has_filter = facts.lvm.devices_file or any(pattern.startswith("r") for pattern in facts.lvm.filters)
        if match := _scanned_paths_match(node, facts, examined):
            yield match
        elif facts.maps and facts.lvm.component_detection is False and not has_filter:
            yield on_node(node, "multipath_component_detection is off and no filter is set")


def _scanned_paths_match(node: str, facts: NodeFacts, examined: Examined) -> Match | None:
    """Return the match of a node whose LVM scans paths. Its remedy names one, if possible with a physical volume."""
    components = _components(examined, facts)
    paths = [device for device in _lvm_devices(facts) if device.device in components]
    # a LUN that is not meant to have a map matters only with a physical volume
    needing_map = {*examined.configuration.wwids, *(facts.wwids or ()), *(map_.wwid for map_ in facts.maps or ())}
    scanned = sorted(path.device for path in paths if path.pv or components[path.device][0] in needing_map)
    if not scanned:
        return None
    seen = f"LVM scans {listed(scanned)}, paths of {listed(sorted({components[device][0] for device in scanned}))}"
    if facts.lvm and facts.lvm.devices_file:
        seen += "; it has a devices file"
    example = min((path.device for path in paths if path.pv), default=scanned[0])
    wwid, disk = components[example]
    is_partition = example != disk.device
    # the remedy replaces DEV by the whole map, which would be wrong for a partition
    return Match("node", node, seen, (node,), {} if is_partition else {"DEV": disk.device, "WWID": wwid})


@rule(
    "lvm-device-unlisted",
    "warning",
    "LVM's devices file lacks the LUN of a storage. `vgs` and other programs on the node do not see its volume group.",
    "On NODE, run `lvm lvmdevices --adddev /dev/disk/by-id/dm-uuid-mpath-WWID`.",
    title="LVM does not see {luns} on {nodes}",
    action="add the map to LVM's devices file",
    is_advice=True,
    is_local=True,
    needs=("lvm",),
)
def lvm_device_unlisted(examined: Examined) -> Iterator[Match]:
    storages = examined.storages.storages
    for storage in storages.values():
        wwid = storagecfg.lun_below(storages, storage.base)
        if storage.kind != "lvm" or storage.disabled or wwid is None:
            continue
        enabled_on = (node for node in examined.facts if not storage.nodes or node in storage.nodes)
        if nodes := [node for node in enabled_on if _is_unlisted(examined.facts[node], wwid, storage.vgname)]:
            yield Match("lun", wwid, f"LVM does not see the group of {storage.id} on {listed(nodes)}", tuple(nodes))


def _is_unlisted(facts: NodeFacts, wwid: str, group: str | None) -> bool:
    """Return whether a node has the map of a LUN, while its LVM has a devices file and does not see the group."""
    if facts.lvm is None or not facts.lvm.devices_file:
        return False
    has_map = any(map_.wwid == wwid for map_ in facts.maps or ())
    return has_map and all(device.group != group for device in facts.lvm.devices)


@rule(
    "duplicate-pv",
    "warning",
    "LVM finds one physical volume on a path and its map, or on a LUN and its snapshot. It uses only one of "
    "them, and refuses to activate or change volumes of the group.",
    "On NODE, run `pvs -a -o pv_name,pv_uuid,pv_duplicate`. Give a snapshot its own identity with `vgimportclone`. "
    f"If the devices are paths of one LUN, {_FILTER_PATHS}.",
    title="LVM finds a physical volume twice on {nodes}",
    action="reject paths, or import the clone",
    is_local=True,
    needs=("lvm",),
)
def duplicate_pv(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        devices_by_pv: dict[str, list[LvmDevice]] = {}
        for device in _lvm_devices(facts):
            if device.pv:
                devices_by_pv.setdefault(device.pv, []).append(device)
        for copies in devices_by_pv.values():
            if len(copies) > 1 or copies[0].duplicate:
                group = copies[0].group
                of_group = f" of group {shortened(group, 128)!r}" if group else ""
                names = sorted(copy.device for copy in copies)
                match = on_node(node, f"a physical volume{of_group} is on {listed(names)}")
                wwid = _only_lun(names, examined, facts)
                yield replace(match, names={"WWID": wwid}) if wwid else match


def _only_lun(devices: list[str], examined: Examined, facts: NodeFacts) -> str | None:
    """Return the WWID for the remedy if all these devices are paths or the map of one LUN, and so no snapshot."""
    wwids = {device: wwid for device, (wwid, _) in _components(examined, facts).items()}
    for map_ in facts.maps or ():
        wwids |= dict.fromkeys(filter(None, (map_.name, map_.device)), map_.wwid)
    luns = {wwids.get(device.rpartition("/")[2]) for device in devices}
    return luns.pop() if len(luns) == 1 else None


@rule(
    "lvm-autoactivation",
    "warning",
    "Every node automatically activates the volumes of a shared volume group. Two nodes may write to one volume, and "
    "an active volume cannot be resized or deleted safely.",
    "With lvm2 2.03.12 or newer, run `vgchange --setautoactivation n GROUP` on one node. With older releases, leave "
    "the group out of `auto_activation_volume_list` in lvm.conf on every node. Either way, first add `noauto` to "
    "each line of /etc/fstab that mounts one of its volumes.",
    title="The volumes of storage {subject} are activated at boot",
    action="turn autoactivation off",
    is_advice=True,
    is_local=True,
    needs=("lvm",),
)
def lvm_autoactivation(examined: Examined) -> Iterator[Match]:
    storage_by_group = {}
    for storage in examined.storages.storages.values():
        is_shared = storage.base or storage.properties.get("shared") == "1"
        if storage.kind == "lvm" and storage.vgname and is_shared:
            storage_by_group[storage.vgname] = storage.id
    activated: dict[str, dict[str, tuple[str, ...]]] = {}
    for node, facts in examined.facts.items():
        for group in facts.lvm.groups if facts.lvm else ():
            if group.name in storage_by_group and group.autoactivation is not False and group.volumes:
                activated.setdefault(group.name, {})[node] = group.volumes
    for name, volumes_by_node in activated.items():
        nodes = tuple(typed_names.in_order(volumes_by_node))
        volumes = next(iter(volumes_by_node.values()))
        seen = f"group {shortened(name, 128)!r}: {listed(volumes)} on {listed(nodes)}"
        yield Match("storage", storage_by_group[name], seen, nodes, {"GROUP": name})


def _for_volume(_: Examined, match: Match) -> Match:
    """Return a match with a filter for only the volume if the disk of the guest is one, and no whole LUN."""
    if match.kind == "lun":
        return match
    remedy = _HIDE_FROM_LVM.format('`"r|^/dev/mapper/VOLUME(p[0-9]+)?$|"`', "VOLUME")
    return match.with_wording(steps=(step(remedy), step("Do not reject the LUN, which has a group of the host.")))


@rule(
    "guest-group-active",
    "warning",
    "The host has activated a volume group inside the disk of a guest. That keeps the disk from being detached, and "
    "LVM on the host can overwrite the guest's metadata.",
    _HIDE_FROM_LVM.format('`"r|/by-id/.*-WWID(-part[0-9]+)?$|"`', "MAP"),
    title="Volume groups of guests are active on {nodes}",
    action="reject the guests' disks in LVM's global_filter",
    is_advice=True,
    is_local=True,
    needs=("disks",),
    adjust=_for_volume,
)
def guest_group_active(examined: Examined) -> Iterator[Match]:
    storage_groups = {storage.vgname for storage in examined.storages.storages.values()}
    for node, facts in examined.facts.items():
        # a disk that holds the group of a configured storage belongs to the host, not to a guest
        host_disks = {(active.wwid, active.volume) for active in facts.guest_groups if active.group in storage_groups}
        groups = [active for active in facts.guest_groups if (active.wwid, active.volume) not in host_disks]
        for active in groups[:_GUEST_GROUPS_LIMIT]:
            seen = f"group {shortened(active.group, 128)!r} is inside a guest's disk"
            if active.volume:  # the match is not about the LUN, so that no remedy can name that
                names = {"GROUP": active.group, "VOLUME": active.volume}
                yield Match("node", node, f"{seen}, the volume {shortened(active.volume, 128)}", (node,), names)
            else:
                yield Match("lun", active.wwid, seen, (node,), {"GROUP": active.group})
