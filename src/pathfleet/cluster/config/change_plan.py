"""Decide what a change of the configuration tells, when it asks, and when it is refused.

| the change                                                                      | is          |
|---------------------------------------------------------------------------------|-------------|
| hides a map in use, or removes the LUN of a storage                             | a danger    |
| renames a map that the configuration of a guest names                           | a danger    |
| meets a node on which a reconfigure does harm                                   | a danger    |
| hides a map whose users are unknown, or can hide one on a node without a reply  | unchecked   |
| alters queueing, or how a map in use chooses and checks its paths               | a question  |
| hides or renames a map, removes something, or replaces a node's own values      | a question  |
| comes while paths are down, or during maintenance                               | a question  |
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec import Struct

from pathfleet.cluster.config.plan import Plan
from pathfleet.cluster.config.review import Review, named
from pathfleet.core.config import record
from pathfleet.core.config.renames import Rename
from pathfleet.core.text.plan import ChangePlan


class Harm(Struct, frozen=True):
    """What a change does to the users of maps. `disturbs`: it alters the I/O of a map that may be in use.

    `bad_time`: the reasons not to make it now. `kept`: the LUNs whose maps stay on all nodes without an entry.
    """

    dangers: tuple[str, ...] = ()
    unchecked: tuple[str, ...] = ()
    affected: tuple[str, ...] = ()
    disturbs: bool = False
    bad_time: tuple[str, ...] = ()
    kept: frozenset[str] = frozenset()


def decide(
    plan: Plan, review: Review, harm: Harm, renames: Collection[Rename], warnings: Collection[str]
) -> ChangePlan:
    """Return the plan that the admin must consent to: its sentences, its dangers and its question, if any.

    The maps in `renames` get new names. Those `warnings` that repeat a danger are dropped.
    """
    if not plan.changes and not renames and not plan.notes:
        return ChangePlan(no_change=plan.no_change or _why_no_change(review))
    dangers = (*plan.dangers, *harm.dangers, *review.dangers_on_nodes, *guests_losing_names(renames))
    objections = {*dangers, *harm.unchecked}
    notes = plan.notes.plan if plan.notes else ChangePlan()  # a loaded file can also rename SAN parts
    question = None
    if renames:
        question = "Write this and rename the maps?" if plan.changes else "Rename these maps?"
    elif notes.question or harm.disturbs or _must_ask(plan, review):
        question = "Write this for the whole cluster?"
    summary = [f"cluster: {record.summary(plan.before.files, plan.after.files)}"] if plan.changes else []
    kept_names = _names_kept_by_import(review) if plan.is_import and not renames else ()
    return ChangePlan(
        changes=(*summary, *review.sentences, *renaming(renames), *kept_names, *notes.changes),
        affected=harm.affected,
        warnings=(*(warning for warning in warnings if warning not in objections), *review.unknown_nodes),
        dangers=dangers,
        unchecked=harm.unchecked,
        question=question,
        # the summary names only the first differences, and no line of the custom configuration
        identity=(f"{plan.before.combined_digest} -> {plan.after.combined_digest}",),
        reasons=(*harm.bad_time, *dict.fromkeys(_losses(review))),
    )


def _losses(review: Review) -> Iterator[str]:
    """Yield the hidden maps and replaced values as reasons, so that a consent does not cover later ones."""
    yield from (f"it hides map {name}" for hidden in review.hidden for name in hidden.maps.values())
    yield from (f"it replaces {value.keyword} {value.before}" for value in review.replaced)


def _why_no_change(review: Review) -> str:
    if review.renames:  # they are possible, but none was chosen
        return "the configuration has this alias, and no new name of a map is confirmed"
    return "the cluster configuration is already like this"


def _names_kept_by_import(review: Review) -> Iterator[str]:
    """Yield a sentence for each map that an import renames only if the admin confirms that."""
    nodes_by_names: dict[tuple[str, str], list[str]] = {}
    for rename in review.renames:
        nodes_by_names.setdefault((rename.before, rename.after), []).append(rename.node)
    for (before, after), nodes in nodes_by_names.items():
        yield f"{named(nodes)}: map {before} keeps its name, unless you confirm the name {after}"


def _must_ask(plan: Plan, review: Review) -> bool:
    """Return whether a change removes, hides or replaces something, or meets a danger or a bad time."""
    if plan.always_asks or review.dangers or review.cautions:
        return True
    removes_luns = plan.before.configuration.wwids.keys() - plan.after.configuration.wwids.keys()
    removes_overrides = plan.before.overrides and not plan.after.overrides
    if removes_luns or removes_overrides or review.hidden or review.replaced:
        return True
    # the first configuration may also replace the values of a node that gave no reply
    return bool(plan.is_first and review.unknown and not plan.after.configuration.empty)


def renaming(renames: Collection[Rename]) -> Iterator[str]:
    """Yield a sentence of the plan for each rename. Nodes on which the map has the same users share one."""
    nodes_by_rename: dict[tuple[str, str, tuple[str, ...]], list[str]] = {}
    for rename in renames:
        nodes_by_rename.setdefault((rename.before, rename.after, rename.used_by), []).append(rename.node)
    for (before, after, users), nodes in nodes_by_rename.items():
        use = f"; in use by: {'; '.join(users)}" if users else ""
        yield f"{named(nodes)}: map {before} gets the name {after}{use}"


def guests_losing_names(renames: Collection[Rename]) -> Iterator[str]:
    """Yield the danger for each guest that cannot start after a rename."""
    for rename in renames:
        for guest in rename.needed_by:
            yield (
                f"{guest} on {rename.node} cannot start without /dev/mapper/{rename.before}; first change that path"
                f" to /dev/disk/by-id/dm-uuid-mpath-{rename.wwid}"
            )
