"""Report what must leave a node before work on it, and on which other nodes its guests have paths.

`core.use.guests` is imported late, because an agent does not need it while all LUNs work.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.answers.components import NodeUse
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.impact.residents import guests_on, last_users, runs_guests
from pathfleet.core.fabric.model.graph import Part, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.naming import disk_use
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.cause_users import LISTED, Destinations, UsedDisk
from pathfleet.core.report.users import GUEST

#: Remedies name other nodes for guests up to this product of causes and nodes. More would delay the alert.
_MOST_COMPARISONS: Final = 2048


def guest_warnings(san: SanState, part_ids: Iterable[str]) -> tuple[str, ...]:
    """Return a warning for each node among these parts on which guests run or may run."""
    return tuple(filter(None, map(guests_on, san.nodes.among(part_ids))))


def node_use(host: Host) -> NodeUse:
    """Count what must leave a node before work on it."""
    users = last_users(host) or ()
    guests = sum(user.kind == GUEST for user in users)
    is_known = runs_guests(host) or guests_on(host) is None
    return NodeUse(guests if is_known else None, mounts=len(users) - guests)


def use_without_maps(san: SanState, part_ids: Iterable[str]) -> Iterator[str]:
    """Yield warnings about what uses or may use LUNs without a map, on the nodes among these parts."""
    for host in san.nodes.among(part_ids):
        disks_without_map = host.bare
        for disk in disks_without_map:
            if disk.users:
                yield f"{disk_use(UsedDisk(host.node, disk.device, disk.users))}, without a map"
        if wwids := _luns_without_reported_paths(san, host.node):
            yield f"cannot list all that uses {san.names.luns(wwids)} on {host.node}: no paths are reported"


def _luns_without_reported_paths(san: SanState, node: str) -> list[str]:
    """Return the WWIDs that a node has or had, and for which the graph has no path."""
    column = san.nodes.columns[node]
    wwids = {*column.maps, *column.had}
    for group in san.graph.luns:
        if group.node == node and group.paths:
            wwids.difference_update(group.luns)
    return sorted(wwids)


def destinations(
    san: SanState, nodes: Iterable[str], taken_out: Sequence[Part], guest_names: Collection[str]
) -> tuple[Destinations, ...]:
    """Return for each guest of these nodes on which other nodes it has paths, once some parts are `taken_out`.

    If there are `guest_names`, other guests are left out.
    """
    from pathfleet.core.fabric.answers import destinations as placement  # noqa: PLC0415
    from pathfleet.core.use.guests import located  # noqa: PLC0415

    whereabouts = located.Whereabouts(san.nodes.columns, san.stopped)
    guests = list[located.Located]()
    for node in nodes:
        guests += whereabouts.on(node)
    if guest_names:
        guests = [guest for guest in guests if guest.name in guest_names]

    untrusted_nodes = _untrusted_nodes(san)
    slow_or_flapping = union(cause.through for cause in san.seen.causes if cause.state == "unsteady")
    candidates = placement.Candidates(
        san.nodes.columns, san.graph, san.inputs.expectations, untrusted_nodes, slow_or_flapping
    )
    return placement.destinations(guests, candidates, taken_out)


def _untrusted_nodes(san: SanState) -> set[str]:
    """Return the nodes whose reports cannot justify a move: the forgotten ones, and all while the store fails."""
    nodes = set(san.inputs.forgotten)
    if san.store_failure:
        nodes.update(san.nodes.columns)
    return nodes


def with_destinations(san: SanState, effect: Impact, parts: Sequence[Part]) -> Impact:
    """Return the effect of taking out parts, with destinations for the guests of the nodes among them."""
    nodes = [part.name for part in parts if part.kind == "node"]
    if not nodes:
        return effect
    from pathfleet.core.fabric.answers.destinations import ONLY_MULTIPATH, sentences  # noqa: PLC0415

    moves = destinations(san, nodes, parts, guest_names=())
    texts = tuple(sentences(moves))
    cautions = tuple(text for text in texts if text != ONLY_MULTIPATH)
    return replace(
        effect, destinations=moves[:LISTED], affected=effect.affected + texts, cautions=effect.cautions + cautions
    )


def with_moves_in_remedies(san: SanState, causes: list[CauseEntry]) -> list[CauseEntry]:
    """Return causes whose remedies name other nodes for guests without paths, unless that would take too long."""
    outages = [cause for cause in causes if any(user.effect == "no-path" for user in cause.users)]
    if len(outages) * len(san.nodes.columns) > _MOST_COMPARISONS:
        return causes
    return [_with_moves_in_remedy(san, cause) for cause in causes]


def _with_moves_in_remedy(san: SanState, cause: CauseEntry) -> CauseEntry:
    """Return a cause whose remedy names other nodes, if the guests of exactly one node have lost all paths."""
    cut_off_guests = [user for user in cause.users if user.kind == GUEST and user.effect == "no-path"]
    nodes = {guest.node for guest in cut_off_guests}
    if len(nodes) != 1:
        return cause
    from pathfleet.core.fabric.answers.destinations import remedy  # noqa: PLC0415

    moves = destinations(san, nodes, taken_out=(), guest_names={guest.name for guest in cut_off_guests})
    return replace(cause, remedy=" ".join((cause.remedy, *remedy(moves))))
