"""The reason, doubts and limits of an answer in words. Nothing here changes the answer."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from pathfleet.core.fabric.impact.answer import SILENT_NODES, Answer, Doubt
from pathfleet.core.fabric.impact.losses import HARMS, Losses
from pathfleet.core.fabric.impact.removal import Removal
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, LunGroup, Part, members, union
from pathfleet.core.fabric.model.naming import disk_use, gap_name
from pathfleet.core.fabric.model.parts import DIRECT_CABLES
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed

_UNSEEN_BY_KIND: Final = {
    "array-port": "the remaining paths lead to the same IP address, and may use the same cable",
    "controller": "the controller of the remaining target ports is not known",
    "switch": "the remaining paths run between other switches, and may cross this one",
    "switch-link": "the remaining paths run between other switches, and may use this link",
}
_UNSEEN_CABLE: Final = (
    "the remaining paths may use the same cable; Open vSwitch, a tunnel or an unknown route hides it"
)
_MOVE_FIRST: Final = "first move or stop what uses LUNs there"


def reason_for(answer: Answer, removal: Removal, losses: Losses, *, is_returning: bool) -> str:
    """Return the reason of an answer. `is_returning`: the LUNs that forbid the work are about to get paths back."""
    if answer == "cannot-tell":
        return SILENT_NODES if removal.unknown_nodes else "not everything that may depend on it is known"
    if answer != "no":
        return _why_safe(removal, losses)
    reason = _why_refused(removal, losses)
    if is_returning:
        return f"{reason}; other paths are returning: wait"
    cut_by_maintenance = removal.cut & ~removal.cut_by_parts
    if any(group.paths & cut_by_maintenance for group in losses.groups(*HARMS)):
        return f"{reason}, because other components are in maintenance"
    return reason


def _why_refused(removal: Removal, losses: Losses) -> str:
    """Return the gravest reason against a removal."""
    keeps_paths_of_size_0 = any(group.empty & ~removal.cut for group in losses.groups("lost"))
    if keeps_paths_of_size_0:
        return "LUNs would lose their last path, because others have size 0"
    if losses.has("lost"):
        return "LUNs would lose their last path"
    if losses.lost_disks:
        return listed(map(disk_use, losses.lost_disks))
    rejecting = union(path_states.passing(group) & group.rejecting for group in losses.groups("unsteady"))
    if rejecting & ~removal.cut:
        return "LUNs would depend on paths that have size 0, are read-only or reject large requests"
    if losses.has("standby"):
        return "LUNs would keep only standby paths, so the array must fail over first"
    if losses.has("unsteady"):
        return _why_unreliable(removal, losses)
    if removal.is_all_down:
        return "none of its paths works, and LUNs that need it have no other"
    return "LUNs that need it have no path already"


def _why_unreliable(removal: Removal, losses: Losses) -> str:
    """Return the gravest fault of the unreliable paths that would remain."""
    remaining = union(map(path_states.passing, losses.groups("unsteady"))) & ~removal.cut
    all_paths = union(group.paths for group in losses.groups("unsteady"))
    if remaining & removal.hanging or all_paths & removal.graph.stalled & ~removal.cut:
        return "LUNs would keep only paths that do not answer, or that wait for such paths"
    if remaining & removal.situation.slow:
        return "LUNs would keep only paths that are slow, lossy or flapping"
    return "LUNs would keep only paths that are marginal or flapping"


def _why_safe(removal: Removal, losses: Losses) -> str:
    """Return the reason of the answers `yes` and `without-spare`."""
    if removal.is_all_down:
        consequence = _MOVE_FIRST if removal.leaving_nodes else "nothing more is lost"
        return f"none of its paths works; {consequence}"
    if losses.has("single"):
        return "every LUN that loses a path keeps another, but some have a single point of failure"
    if losses.has("pathless"):
        return "no LUN loses its last path, but some have none already"
    if losses.has("reduced"):
        return "every LUN that loses a path keeps others that share no component"
    if removal.leaving_nodes:
        return f"no other node loses a path; {_MOVE_FIRST}"
    return "no LUN loses a path"


def doubts(removal: Removal, losses: Losses) -> tuple[Doubt, ...]:
    """Return the reasons why the effect is unknown on nodes that do report."""
    nodes_by_reason = defaultdict[str, set[str]](set)
    for group in losses.groups("doubtful"):
        nodes_by_reason[_why_doubtful(group, removal)].add(group.node)
    for disk in losses.doubtful_disks:
        nodes_by_reason[f"{disk_use(disk)}, which has no map and may need it"].add(disk.node)
    for gap in losses.gaps:
        nodes_by_reason[f"{gap_name(gap.reason)} may depend on it"].add(gap.node)
    return tuple(Doubt(tuple(in_order(nodes)), reason) for reason, nodes in nodes_by_reason.items())


def _why_doubtful(group: LunGroup, removal: Removal) -> str:
    """Return why the remaining paths of these LUNs may be lost as well."""
    remaining = path_states.working(group, removal.graph) & ~removal.cut
    for part in (*removal.parts, *removal.situation.in_maintenance):
        possibly_through_part = part.maybe
        if remaining & possibly_through_part:
            return _UNSEEN_BY_KIND[part.kind]
    return _UNSEEN_CABLE


def limits(removal: Removal) -> Iterator[str]:
    """Yield a sentence for each thing that hosts cannot see of the parts."""
    yield from _array_limits(removal.graph, removal.parts)
    if _has_ethernet_network(removal.graph, removal.parts):
        yield "Hosts cannot see Ethernet switches. Check that no other storage network uses the same ones."
    on_same_cables = removal.cut_by_parts & ~union(part.through for part in removal.parts)
    if on_same_cables:
        yield "All addresses and VLANs on the same cables count as taken out."
    if nodes := _nodes_of_earlier_releases(removal):
        yield f"The release of pathfleet on {listed(nodes)} does not report disks that are used without a map."


def _array_limits(graph: Graph, parts: Sequence[Part]) -> Iterator[str]:
    """Yield the limits for arrays, their controllers and their ports."""
    if any(part.kind == "array-port" and graph.targets[part.name].group is None for part in parts):
        yield (
            "The array does not tell which ports share a controller. For work on a controller, name all its ports,"
            " and check on the array that its partner is online."
        )


def _has_ethernet_network(graph: Graph, parts: Sequence[Part]) -> bool:
    """Return whether one of the parts is a fabric in which hosts see no switch."""
    fabrics = {part.name for part in parts if part.kind == "fabric" and part.id != DIRECT_CABLES}
    fabrics_with_switches = {part.of for part in graph.parts.values() if part.kind == "switch"}
    return not fabrics <= fabrics_with_switches


def _nodes_of_earlier_releases(removal: Removal) -> list[str]:
    """Return the remaining nodes that lose a connection, and whose release reports no disks without a map."""
    graph = removal.graph
    affected = {graph.connections[number].node for number in members(removal.cut_by_parts & graph.current)}
    up_to_date = graph.watched.keys()  # the nodes that report outages, which came in the same release as those disks
    return in_order(affected - up_to_date - removal.leaving_nodes)
