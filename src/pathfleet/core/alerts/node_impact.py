"""The alerts that a node sends about itself when the cluster cannot.

A node has at most two: one about LUNs that it cannot use, and one about failed I/O. They have no `cause`, because one
node cannot tell its own cables from the array.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition, harm_of, makes_luns_unusable, only_for_alert, problems_of
from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.record import Item
from pathfleet.core.alerts.text.subjects import subjects
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harm import headline
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.problems.outputs import IO_FAILED, Problem
from pathfleet.core.fabric.model.ids import CauseId, Mode, mode_of
from pathfleet.core.fabric.model.parts import AT_NODE

PATHS_PREFIX: Final = "own-paths:"
FAILED_IO_PREFIX: Final = "own-io:"
_CAUSES_OF_OUTAGES: Final = ("part-down", "lun-not-served", "not-logged-in", "io-stalled")
_ALONE: Final = "{node} cannot alert through the cluster store, so it reports only itself. Others may be affected."
_LATE: Final = "The cluster has not sent this in time, so {node} reports only itself. Others may be affected."
_REMEDY: Final = "Run `pathfleet status` and `pathfleet store check` on {node}."
_UNKNOWN_ACTION: Final = "check the array, then the connections of {node} to it"
_CAUSES_NAMED: Final = 3


def paths_id(node: str) -> str:
    """Return the id of a node's own alert about LUNs without a path or with stalled I/O."""
    return PATHS_PREFIX + node


def failed_io_id(node: str) -> str:
    """Return the id of a node's own alert about failed I/O."""
    return FAILED_IO_PREFIX + node


def own_id(problem: Condition | Item, node: str) -> str | None:
    """Return the id under which a node reports a problem itself, None if that is no impact."""
    if problem.severity != "error":
        return None
    if problem.kind == IO_FAILED:
        return failed_io_id(node)
    if makes_luns_unusable(problem):
        return paths_id(node)
    return None


def users_of(condition: Condition) -> frozenset[str]:
    """Return the marks of the guests, mounts and pools that a condition affects."""
    return condition.impact.users if condition.impact else frozenset()


def waiting_seconds(condition: Condition) -> int:
    """Return how long a condition must last before a node sends it itself.

    An outage with users does not wait, unless it is a stall, which can be a harmless takeover by another controller.
    """
    if mode_of(condition.id) is Mode.STALLED:
        return condition.delay
    return 0 if users_of(condition) else condition.delay


def joined(conditions: Sequence[Condition], node: str, examined: Examined, *, has_store: bool = False) -> Condition:
    """Return the one alert that a node sends about some of its conditions, which all have the same `own_id`.

    It is due at once. It names the harm, but only those causes that a single node can be sure of. `has_store`: the
    store works, so the node sends only because the cluster is late.
    """
    first = conditions[0]
    title = _title(conditions, examined)
    why_alone = _LATE if has_store else _ALONE
    remedy = f"{why_alone} {_REMEDY}".format(node=node)
    certain = list(filter(_is_certain, problems_of(conditions)))
    action = certain[0].action if certain else _UNKNOWN_ACTION.format(node=node)
    impact = _joined_impact(conditions, node)
    guests = dict.fromkeys(condition.guests for condition in conditions if condition.guests)
    problem = only_for_alert(own_id(first, node) or first.id, "error", title, remedy, nodes=(node,), action=action)
    own = Condition(
        problem=problem,
        kind=IO_FAILED if first.kind == IO_FAILED else "luns-failed",
        luns=sorted_union(condition.luns for condition in conditions),
        impact=impact,
        marks=sorted_union(condition.marks for condition in conditions),
        guests=" ".join(guests),
        check=first.check,
    )
    if first.kind == IO_FAILED:  # it blames no part of the SAN, so it keeps its own explanation
        return replace(own, effect=first.effect, diagnosis=first.diagnosis)
    effect = " ".join(f"{harm.text}." for harm in harm_of(conditions, examined) if harm.severity == "error")
    own = replace(own, effect=effect or first.effect, diagnosis=_diagnosis(certain, node))
    # its effect is only the harm, so the details of its message have nothing to add
    return replace(own, beside_harm="", guest_names=tuple(sorted(impact.guests)))


def _title(conditions: Sequence[Condition], examined: Examined) -> str:
    """Return the title of a node's own alert. It names the worst harm, because the cause is uncertain."""
    first = conditions[0]
    if first.kind == IO_FAILED:
        return subjects([first], examined, {}, {})[first.id]
    if worst := headline(problems_of(conditions), examined):
        return f"{worst.text}: {worst.guests}" if worst.guests else worst.text
    return first.title


def _joined_impact(conditions: Iterable[Condition], node: str) -> Impact:
    """Return the impacts of some conditions on a node as one. Its users are overdue, so that it is sent at once."""
    impacts = [condition.impact for condition in conditions if condition.impact]
    whole = Impact(places=frozenset(), lost={node: frozenset()})
    for impact in impacts:
        whole = Impact(
            places=whole.places | impact.places,
            users=whole.users | impact.users,
            nodes=whole.nodes | impact.nodes,
            guests=whole.guests | impact.guests,
            luns=whole.luns | impact.luns,
            without_map=whole.without_map | impact.without_map,
            lost={node: whole.lost[node].union(impact.lost.get(node, ()))},
        )
    onset = min((impact.onset for impact in impacts if impact.onset), default=None)
    return replace(whole, overdue=whole.users, onset=onset)


def _is_certain(problem: Problem) -> bool:
    """Return whether one node can know that a problem is true, without the reports of the others."""
    if problem.cause is None:  # it blames no part, and only states what the node has found
        return True
    is_own_link = CauseId.parse(problem.cause).kind in AT_NODE
    has_reason_in_log = bool(problem.events)
    return is_own_link or has_reason_in_log


def _diagnosis(certain: Sequence[Problem], node: str) -> str:
    if not certain:
        return f"The cause is unknown, because {node} alone cannot tell its own connections from the array"
    return f"Cause, as far as {node} can tell: {'; '.join(problem.title for problem in certain[:_CAUSES_NAMED])}"


def is_silenced(condition: Condition, node: str, mutes: Iterable[Mute]) -> bool:
    """Return whether an admin has muted a condition of a node, so that the node must not send it.

    The cluster may have seen another cause for the same outage. So mutes of other causes count too, if together they
    cover all its LUNs on this node.
    """
    if condition.muted or condition.kind == IO_FAILED or not condition.luns:
        return condition.muted
    muted_luns = set[str]()
    for mute in mutes:
        # only the mute of an outage counts, not one that was set while the cause was a warning
        accepts_outage = mute.accepted == "error" and mute.code in _CAUSES_OF_OUTAGES
        if accepts_outage and mute.covers_outage({node: frozenset(condition.luns)}):
            muted_luns.update(*(cells.luns for cells in mute.affected if node in cells.nodes))
    return muted_luns.issuperset(condition.luns)


def sorted_union(groups: Iterable[Iterable[str]]) -> tuple[str, ...]:
    """Return the names of all groups, sorted, and each once."""
    return tuple(sorted({name for group in groups for name in group}))
