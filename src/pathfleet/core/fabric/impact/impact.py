"""Whether parts of the SAN can be taken out, judged by the paths that nodes report now.

`removal` finds the connections that go, `losses` the effect on each LUN, and `reasons` the words.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.impact import reasons
from pathfleet.core.fabric.impact.answer import Answer, Impact, Loss
from pathfleet.core.fabric.impact.dependencies import Dependencies
from pathfleet.core.fabric.impact.losses import HARMS, Losses, find_losses
from pathfleet.core.fabric.impact.removal import Removal, Situation, plan_removal
from pathfleet.core.fabric.model import ids, path_states
from pathfleet.core.fabric.model.graph import Graph, LunGroup, Part, members, union
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.report.cause_users import (
    LISTED,
    Blocking,
    Fate,
    Hit,
    affected_users,
    caveats,
    incomplete,
    sentences,
)
from pathfleet.core.report.users import Users


def needing(graph: Graph, parts: Sequence[Part]) -> ConnectionSet:
    """Return the connections that cannot work without these parts."""
    return Dependencies(graph).needing(parts)


def answers(
    graph: Graph, parts: Iterable[Part], causes: Iterable[Cause], unknown: Collection[str]
) -> dict[str, Answer]:
    """Return by id whether each of these parts can be taken out alone. `unknown`: the nodes that do not report."""
    situation = Situation(graph, list(causes), unknown)
    by_part = {}
    for part in parts:
        removal = plan_removal(situation, [part])
        by_part[part.id] = _decide(removal, find_losses(removal))
    return by_part


def impact(graph: Graph, parts: Sequence[Part], causes: Iterable[Cause] = (), unknown: Collection[str] = ()) -> Impact:
    """Return the effect of taking out these parts. LUNs on nodes that are taken out do not count."""
    causes = list(causes)
    removal = plan_removal(Situation(graph, causes, unknown), parts)
    losses = find_losses(removal)
    answer = _decide(removal, losses)
    is_returning = answer == "no" and _are_paths_returning(removal, losses)
    repair_first = tuple(cause.id for cause in causes if _would_repair_help(cause, removal, losses))
    return Impact(
        components=tuple(part.id for part in parts),
        answer=answer,
        reason=reasons.reason_for(answer, removal, losses, is_returning=is_returning),
        lost=losses.merged("lost"),
        standby=losses.merged("standby"),
        unsteady=losses.merged("unsteady"),
        pathless=losses.merged("pathless"),
        single=losses.merged("single"),
        reduced=losses.merged("reduced"),
        leaving=losses.merged("leaving"),
        disks=tuple(losses.lost_disks),
        repair_first=repair_first,
        unknown=removal.unknown_nodes,
        already_down=removal.already_down,
        doubts=reasons.doubts(removal, losses),
        limits=tuple(reasons.limits(removal)),
        maintenance=tuple(sorted({window_id for window_id, _part in graph.held})),
        returning=is_returning,
        pause=_longest_pause(removal, losses),
    )


def _decide(removal: Removal, losses: Losses) -> Answer:
    """Return whether the parts may go. A known harm outweighs a doubt, and a doubt outweighs spare paths.

    Harm: storage would keep no reliable path, or has no path now and needs the parts to get one back.
    """
    if losses.has("lost", "standby", "unsteady") or losses.lost_disks:
        return "no"
    if any(_needs_parts_to_recover(group, removal) for group in losses.groups("pathless")):
        return "no"
    if removal.unknown_nodes or losses.has("doubtful") or losses.doubtful_disks or losses.gaps:
        return "cannot-tell"
    has_single_point_of_failure = losses.has("single")
    if has_single_point_of_failure:
        return "without-spare"
    # working parts may yet be of use to LUNs without a path, so the answer is no plain yes
    if losses.has("pathless") and not removal.is_all_down:
        return "without-spare"
    return "yes"


def _needs_parts_to_recover(group: LunGroup, removal: Removal) -> bool:
    """Return whether the removal could keep LUNs that have no working path from getting one back.

    It could if their array may be failing over, or if it cuts a path that is likely to recover.
    """
    paths_failed_by_alua_state = group.refused
    if paths_failed_by_alua_state:  # I/O fails standby paths again and again, until the array activates one
        return True
    awaiting_repair = group.paths & removal.graph.down
    awaiting_path_check = path_states.returning(group, removal.graph)
    awaiting_rescan = group.empty  # the paths of size 0
    recoverable = awaiting_repair | awaiting_path_check | awaiting_rescan
    return bool(recoverable & removal.cut)


def _are_paths_returning(removal: Removal, losses: Losses) -> bool:
    """Return whether LUNs that forbid the removal are about to get other paths back."""
    return any(path_states.returning(group, removal.graph) & ~removal.cut for group in losses.groups(*HARMS))


def _longest_pause(removal: Removal, losses: Losses) -> int | None:
    """Return the seconds that I/O waits before it takes a remaining path. None: no I/O waits, or a time is unknown."""
    graph = removal.graph
    keeping_a_path = losses.groups("single", "reduced")
    working = union(path_states.working(group, graph) for group in keeping_a_path)
    pauses = []
    for number in members(working & removal.cut_by_parts):
        seconds = graph.pauses.get(number)
        if seconds is None:
            return None
        pauses.append(seconds)
    return max(pauses, default=None)


def _would_repair_help(cause: Cause, removal: Removal, losses: Losses) -> bool:
    """Return whether the repair of a cause leaves more paths to LUNs that are short of them."""
    # LUNs without any path profit even from a path through the parts that are to go
    if _restored_paths(cause, losses.groups("pathless"), removal.situation):
        return True
    short_of_paths = losses.groups("lost", "standby", "unsteady", "single")
    return bool(_restored_paths(cause, short_of_paths, removal.situation) & ~removal.cut_by_parts)


def _restored_paths(cause: Cause, groups: Iterable[LunGroup], situation: Situation) -> ConnectionSet:
    """Return the paths that the repair of a cause gives back to these LUNs."""
    affected = [group for group in groups if group.paths & cause.through]
    concerns_only_some_luns = cause.kind in ids.LUN_KINDS and cause.luns
    if concerns_only_some_luns:
        failed_luns = frozenset(cause.luns)
        affected = [group for group in affected if not failed_luns.isdisjoint(group.luns)]
    return cause.through & union(_paths_with_symptom(cause, group, situation) for group in affected)


def _paths_with_symptom(cause: Cause, group: LunGroup, situation: Situation) -> ConnectionSet:
    """Return the paths of these LUNs whose state a cause of this sort could explain, wherever they run.

    An unsteady part explains paths that work unreliably, and a failed part those that do not work.
    """
    graph = situation.graph
    if cause.hangs:  # a hanging path can pass or fail its check
        return group.paths
    if cause.state == "unsteady":
        return path_states.working(group, graph) & ~path_states.reliable(group, graph, situation.slow_or_flapping)
    return path_states.lacking(group, graph)


def with_users(
    answer: Impact, users_by_node: Mapping[str, Users], find_blocked_guests: Blocking | None = None
) -> Impact:
    """Return an answer with the guests and mounts on its LUNs, and cautions where nodes cannot report them all.

    With `find_blocked_guests`, it also names the stopped guests that could not start because a LUN has no path.
    """
    hits = [
        *hits_of(answer.lost + answer.pathless, "no-path"),
        *hits_of(answer.leaving, "offline"),
        *hits_of(answer.standby, "standby"),
        *hits_of(answer.unsteady, "unsteady"),
        *hits_of(answer.single, "no-spare"),
        *hits_of(answer.reduced, "fewer-paths"),
    ]
    users = affected_users(hits, users_by_node)
    incomplete_nodes = incomplete((node for _fate, node, _luns in hits), users_by_node)
    cautions = tuple(caveats(incomplete_nodes, users_by_node))
    affected = (*sentences(users, would=True, most=len(users)), *cautions)
    if find_blocked_guests:
        blocked = find_blocked_guests((node, luns) for fate, node, luns in hits if fate == "no-path")
        cautions += blocked.sentences("could not")
        affected += blocked.sentences("could not", most=len(blocked.guests))
        answer = replace(answer, stopped=blocked.guests[:LISTED], stopped_unknown=blocked.doubts)
    return replace(answer, users=users[:LISTED], affected=affected, users_unknown=incomplete_nodes, cautions=cautions)


def hits_of(losses: Iterable[Loss], fate: Fate) -> Iterator[Hit]:
    """Yield the LUNs of these losses node by node, with the fate of their users."""
    for loss in losses:
        for node in loss.nodes:
            yield fate, node, loss.luns
