"""What each group of LUNs and each disk without a map loses by a removal.

A removal takes parts out of service, for example a switch. It has three sets of connections, as bit masks:

* `cut`: these go down with the parts, or with parts that are in maintenance already.
* `cut_at_worst`: `cut`, plus those that may go down, for example over a switch link that hosts cannot see.
* `may_need_parts`: these go down or may go down because of this removal itself.

A path is `working` if I/O can take it. It is `reliable` if it also shows no fault and needs no failover.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal, NamedTuple

from msgspec import Struct

from pathfleet.core.fabric.impact.answer import Loss
from pathfleet.core.fabric.impact.removal import Removal
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Gap, LunGroup, union
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.report.cause_users import UsedDisk
from pathfleet.core.text.typed_names import in_order

#: What becomes of LUNs, named like the fields of `Impact`. `doubtful`: hosts cannot see whether a good path remains.
Effect = Literal["lost", "standby", "unsteady", "pathless", "doubtful", "single", "reduced", "leaving"]
#: The effects that leave no reliable path.
HARMS: Final[tuple[Effect, ...]] = ("lost", "standby", "unsteady", "pathless")


class _GroupLoss(Struct, frozen=True):
    """The effect on a group of LUNs. `single_point`: the id of the part on which it then depends, if that is known."""

    group: LunGroup
    effect: Effect
    single_point: str = ""


class _NodeLoss(NamedTuple):
    """A node on which a LUN loses paths, and the part on which it then depends."""

    node: str
    single_point: str


class Losses(Struct, frozen=True):
    """The storage that a removal affects."""

    by_effect: Mapping[Effect, Sequence[_GroupLoss]]
    #: The disks without a map that are in use and lose their only path, and those for which either is uncertain.
    lost_disks: Sequence[UsedDisk]
    doubtful_disks: Sequence[UsedDisk]
    #: The storage that the graph does not hold, and that may depend on the parts.
    gaps: Sequence[Gap]

    def has(self, *effects: Effect) -> bool:
        """Return whether any LUN suffers one of these effects."""
        return not self.by_effect.keys().isdisjoint(effects)

    def groups(self, *effects: Effect) -> Iterator[LunGroup]:
        """Yield the groups of LUNs that suffer these effects."""
        for effect in effects:
            for loss in self.by_effect.get(effect, ()):
                yield loss.group

    def merged(self, effect: Effect) -> tuple[Loss, ...]:
        """Return the LUNs that suffer an effect, the largest entry first.

        LUNs share an entry if they suffer it on the same nodes, and are left with the same single points of failure.
        """
        entries = []
        for node_losses, wwids in _luns_by_node_losses(self.by_effect.get(effect, ())).items():
            nodes = in_order(node_loss.node for node_loss in node_losses)
            single_points = in_order({node_loss.single_point for node_loss in node_losses if node_loss.single_point})
            entries.append(Loss(tuple(nodes), tuple(sorted(wwids)), tuple(single_points)))
        return tuple(sorted(entries, key=lambda loss: (-len(loss.luns), loss.nodes)))


def find_losses(removal: Removal) -> Losses:
    """Return the LUNs, disks and unreported storage that a removal affects."""
    by_effect: dict[Effect, list[_GroupLoss]] = {}
    for loss in _group_losses(removal):
        by_effect.setdefault(loss.effect, []).append(loss)

    lost_disks = []
    doubtful_disks = []
    for disk, connection in removal.graph.disks:
        if disk.node in removal.leaving_nodes or not connection & removal.may_need_parts:
            continue
        is_known_to_be_used = bool(disk.users)
        if is_known_to_be_used and connection & removal.cut:
            lost_disks.append(disk)
        else:
            doubtful_disks.append(disk)

    gaps = [gap for gap in removal.graph.gaps if _raises_doubt(gap, removal)]
    return Losses(by_effect, lost_disks, doubtful_disks, gaps)


def _group_losses(removal: Removal) -> Iterator[_GroupLoss]:
    """Yield the losses of LUNs that have a path over the parts, or over a bond that loses its spare interface."""
    last_bond_members = _last_bond_members(removal)
    on_weakened_bonds = union(last_bond_members.values())

    relevant = removal.may_need_parts | on_weakened_bonds
    for group in removal.graph.luns:
        if not group.paths & relevant:
            continue
        loses_only_bond_member = not group.paths & removal.may_need_parts
        if loses_only_bond_member:
            yield from _bond_losses(group, last_bond_members, removal)
        elif loss := _path_loss(group, removal):
            yield loss


def _last_bond_members(removal: Removal) -> Mapping[str, ConnectionSet]:
    """Return the connections of each bond that is left with one interface, by the id of that interface."""
    if not any(part.interfaces for part in removal.parts):
        return {}
    situation = removal.situation
    return situation.dependencies.last_bond_members([*removal.parts, *situation.in_maintenance])


def _bond_losses(
    group: LunGroup, last_bond_members: Mapping[str, ConnectionSet], removal: Removal
) -> Iterator[_GroupLoss]:
    """Yield the effect `single` if all reliable paths of these LUNs would need the last interface of a bond.

    `last_bond_members`: by the id of each such interface, the connections of its bond.
    """
    reliable = path_states.reliable(group, removal.graph, removal.situation.slow_or_flapping) & ~removal.cut
    for interface_id, connections in last_bond_members.items():
        reliable_elsewhere = reliable & ~connections
        if reliable and not reliable_elsewhere:
            yield _GroupLoss(group, "single", interface_id)


def _path_loss(group: LunGroup, removal: Removal) -> _GroupLoss | None:
    """Return the worst effect on LUNs that may have a path over the parts, or None if they lose nothing."""
    if group.node in removal.leaving_nodes:
        return _GroupLoss(group, "leaving")
    working = path_states.working(group, removal.graph)
    if not working:  # the LUNs are down already, and a cut path could not return
        return _GroupLoss(group, "pathless") if group.paths & removal.cut else None
    return _working_path_loss(group, working, removal)


def _working_path_loss(group: LunGroup, working: ConnectionSet, removal: Removal) -> _GroupLoss | None:
    """Return the worst effect on LUNs that have the `working` paths now, or None if they lose nothing."""
    reliable = path_states.reliable(group, removal.graph, removal.situation.slow_or_flapping) & ~removal.hanging
    if harm := _harm(group, working, reliable, removal):
        return _GroupLoss(group, harm)
    if _stalls_beside_maintenance(group, working, removal):
        return _GroupLoss(group, "unsteady")
    surely_kept = reliable & ~removal.cut_at_worst
    if surely_kept:
        return _redundancy_loss(group, working, surely_kept, removal)
    may_lose_working_path = working & removal.cut_at_worst
    if may_lose_working_path:  # hosts cannot see whether a reliable path remains
        return _GroupLoss(group, "doubtful")
    # they keep all working paths, but none of these is reliable, so they count as having no spare
    return _GroupLoss(group, "single", removal.situation.dependencies.single_point(working))


def _stalls_beside_maintenance(group: LunGroup, working: ConnectionSet, removal: Removal) -> bool:
    """Return whether the parts are in maintenance, and I/O to these LUNs is stalled on the paths that they leave.

    One hanging path is enough to stop a guest. Work that takes a hanging path out may be the repair, so it can go on.
    """
    if not group.paths & removal.cut_by_parts & removal.situation.cut_by_maintenance:
        return False
    hanging = group.paths & removal.graph.hanging
    if not hanging & ~removal.cut or hanging & working & removal.cut:
        return False
    return not removal.graph.waiting.get(group.node, frozenset()).isdisjoint(group.luns)


def _harm(group: LunGroup, working: ConnectionSet, reliable: ConnectionSet, removal: Removal) -> Effect | None:
    """Return the harm to LUNs with these paths, or None if they keep a reliable path or are no worse off.

    `lost`: no working path remains. `standby`: the array must fail over first. `unsteady`: I/O would take faulty
    paths. A path is `active` if it works without a failover.
    """
    if reliable & ~removal.cut:
        return None
    remaining = working & ~removal.cut
    if not remaining:
        return "lost"
    active = path_states.active(group, removal.graph)
    keeps_all_working_paths = remaining == working
    if keeps_all_working_paths:
        return None if active else _harm_to_standby_luns(group, removal)
    accepting_requests = remaining & ~group.rejecting
    if not accepting_requests:  # a failover would not help
        return "unsteady"
    return "unsteady" if remaining & active else "standby"


def _harm_to_standby_luns(group: LunGroup, removal: Removal) -> Effect | None:
    """Return the harm to LUNs whose working paths are all on standby, and all stay.

    The array may yet activate a failed path whose connection is up. So cutting such a path counts as harm.
    """
    connected_paths = group.paths & ~removal.graph.down
    return "standby" if connected_paths & removal.cut else None


def _redundancy_loss(
    group: LunGroup, working: ConnectionSet, surely_kept: ConnectionSet, removal: Removal
) -> _GroupLoss | None:
    """Return the effect on LUNs that have the `working` paths now, and keep the reliable paths `surely_kept`.

    It is `single` if the kept paths share a part, or may share a cable. If they are independent, it is `reduced`
    if a working path goes, and else None.
    """
    shared_part = removal.situation.dependencies.single_point(surely_kept)
    if shared_part or removal.situation.unseen_cables.may_share(surely_kept):
        return _GroupLoss(group, "single", shared_part)
    loses_working_path = working & removal.cut
    return _GroupLoss(group, "reduced") if loses_working_path else None


def _raises_doubt(gap: Gap, removal: Removal) -> bool:
    """Return whether a `gap`, which is storage with unknown paths, leaves the answer in doubt.

    It does if it may need the parts, unless its node is out of service, or in doubt as a whole already.
    """
    known_connections = gap.over
    if known_connections:
        may_need_parts = bool(known_connections & removal.may_need_parts)
    else:  # its connections are unknown, so only the parts of other nodes are ruled out
        may_need_parts = any(part.node in (None, gap.node) for part in removal.parts)
    if not may_need_parts:
        return False
    is_out_of_service = gap.node in removal.leaving_nodes or gap.node in removal.situation.silent_nodes_in_maintenance
    is_doubted_already = gap.node in removal.unknown_nodes
    return not is_out_of_service and not is_doubted_already


def _luns_by_node_losses(losses: Iterable[_GroupLoss]) -> dict[tuple[_NodeLoss, ...], list[str]]:
    """Group the WWIDs of these losses: those with the same nodes and single points of failure go together."""
    node_losses_by_lun = defaultdict[str, list[_NodeLoss]](list)
    for loss in losses:
        node_loss = _NodeLoss(loss.group.node, loss.single_point)
        for wwid in loss.group.luns:
            node_losses_by_lun[wwid].append(node_loss)
    luns_by_node_losses = defaultdict[tuple[_NodeLoss, ...], list[str]](list)
    for wwid, node_losses in node_losses_by_lun.items():
        luns_by_node_losses[tuple(node_losses)].append(wwid)
    return luns_by_node_losses
