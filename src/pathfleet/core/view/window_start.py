"""The plan of a new maintenance window: whether its components and nodes can be taken out."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.ha.plan import Obstacle
from pathfleet.core.fabric.impact.answer import SILENT_NODES, Impact
from pathfleet.core.fabric.maintenance.window_status import MISSING_NAMED, MaintenanceWindow
from pathfleet.core.fabric.model.ids import nodes_among
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import first_few, listed
from pathfleet.core.view.view import View
from pathfleet.core.view.window_nodes import NodeCheck, unready, with_obstacles
from pathfleet.errors import Busy

_SILENT: Final = "such a node may be down, so check that the others keep the quorum and can run the guests"


class Work(Struct, frozen=True):
    """The request for a window. `no_guests`: guests that may run on its nodes refuse it even if it is forced.

    `partner_online`: an admin has checked on the array that the other controllers work.
    """

    components: tuple[str, ...]
    seconds: int
    reason: str
    no_guests: bool = False
    partner_online: bool = False


class WorkCheck(Struct, frozen=True, kw_only=True):
    """What stands against work: the paths and LUNs of other nodes, the guests of its own, their next boot, and HA.

    `impact` covers only paths. `same`: the open window of the same work. `moved`: the guests that HA moves.
    """

    work: Work
    impact: Impact
    subject: str
    same: MaintenanceWindow | None
    ports: tuple[str, ...]
    guests: tuple[str, ...]
    warnings: tuple[str, ...]
    overdue: tuple[int, ...]
    of_paths: tuple[Obstacle, ...]
    of_peers: tuple[Obstacle, ...]
    of_guests: tuple[Obstacle, ...]
    of_reboot: tuple[Obstacle, ...]
    of_ha: tuple[Obstacle, ...] = ()
    moved: tuple[str, ...] = ()

    @property
    def obstacles(self) -> tuple[Obstacle, ...]:
        """All that stands against the work."""
        return (*self.of_ha, *self.of_paths, *self.of_peers, *self.of_guests, *self.of_reboot)

    @property
    def answer(self) -> Impact:
        """The answer of `pathfleet impact`, without the guests that HA moves."""
        return with_obstacles(self.impact, (*self.of_peers, *self.of_guests, *self.of_reboot))

    @property
    def firm_obstacles(self) -> tuple[Obstacle, ...]:
        """Those that `force` does not override."""
        return (*self.of_ha, *self.of_guests) if self.work.no_guests else self.of_ha


def check_work(view: View, san: Fabric, work: Work, now: int) -> WorkCheck:
    """Check work against `san`, which is the SAN of the `view` with the latest windows. Raises NotFound, Busy."""
    part_ids = [part.id for name in work.components for part in san.named(name, for_change=True)]
    impact = san.impact(part_ids, partner_online=work.partner_online)
    same = _same_window(san, impact.components, work.reason)
    ports, outlook = san.outlook(impact.components, work.seconds, now)
    warnings = list(outlook)
    if same and same.was_down:
        warnings = [f"{same.subject} has been down in window {same.id}, so `end` does not wait for a further outage"]

    of_nodes = NodeCheck(view, san, now).obstacles(impact.components, impact.after_reboot, no_guests=work.no_guests)
    if lacks := [lack.text for lack in unready(view, impact.components, now) if lack.paths]:
        named = first_few(lacks, MISSING_NAMED, between="; ", before_more="; ")
        warnings.append(f"{named}; `end` will wait for that")
    overdue = tuple(window.id for window in san.planned.windows if window.state == "overdue" and window is not same)
    return WorkCheck(
        work=work,
        impact=impact,
        subject=listed(san.title(part) for name in impact.components for part in san.named(name)),
        same=same,
        ports=ports,
        guests=san.guests(impact.components),
        warnings=(*warnings, *of_nodes.warnings),
        overdue=overdue,
        of_paths=(*_of_paths(impact, overdue), *_of_outages(same)),
        of_peers=of_nodes.of_peers,
        of_guests=of_nodes.of_guests,
        of_reboot=of_nodes.of_reboot,
    )


def plan(checked: WorkCheck, until: str, *, force: bool) -> ChangePlan:
    """Return the plan of a window that lasts `until` a time.

    A script goes on to the work after a repeated start, so that has no change only while the work is still allowed.
    """
    same = checked.same
    changes = [f"open a maintenance window for {checked.subject} until {until}"]
    question: str | None = "Start the maintenance?"
    no_change = None
    if same and same.state == "overdue":
        changes = [f"extend the overdue window {same.id} for {same.subject} until {until}"]
    elif same:
        changes = []
        question = None
        if force or not checked.obstacles:
            no_change = f"window {same.id} for {same.subject} is open already"
    dangers = tuple(obstacle.text for obstacle in checked.obstacles if obstacle.answer == "no")
    unchecked = tuple(obstacle.text for obstacle in checked.obstacles if obstacle.answer != "no")
    return ChangePlan(
        changes=tuple(changes),
        affected=tuple(dict.fromkeys(user.name for user in checked.impact.users)),
        warnings=checked.warnings,
        dangers=dangers,
        unchecked=unchecked,
        question=question,
        no_change=no_change,
        identity=checked.impact.components,
    )


def _same_window(san: Fabric, components: Sequence[str], reason: str) -> MaintenanceWindow | None:
    """Return the open window of the same work. Raises Busy if a component has a window for other work."""
    for window in san.planned.windows:
        shared = [san.names.labeled(name) for name in components if name in window.components]
        if not shared:
            continue
        busy = f"{listed(shared)} is in maintenance already: {window.purpose}"
        if set(components) != set(window.components):
            raise Busy(f"{busy}; wait for the end of window {window.id}")
        if reason != window.reason:
            same_reason = f"`--reason {argument(window.reason, 'REASON')}`"
            raise Busy(f"{busy}; if window {window.id} is for this work, run this with {same_reason}")
        return window
    return None


def _of_paths(impact: Impact, overdue: Sequence[int]) -> Iterator[Obstacle]:
    if impact.is_safe:
        return
    clauses = [impact.reason]
    if nodes_among(impact.components) and impact.unknown and impact.answer == "cannot-tell":
        clauses.append(_SILENT)
    elif impact.reason == SILENT_NODES:
        clauses.append(f"repair {listed(impact.unknown)}, or first start a window for each node that stays off")
    clauses += (
        f"window {number} is overdue: after its work, run `pathfleet maintenance end {number}`" for number in overdue
    )
    yield Obstacle("no" if impact.answer == "no" else "cannot-tell", "; ".join(clauses))


def _of_outages(same: MaintenanceWindow | None) -> Iterator[Obstacle]:
    """Refuse a repeated start after an outage, because a script would then repeat the work that caused it."""
    if same and same.outages:
        outage = same.outages[0].text
        yield Obstacle("no", f"during window {same.id}, {outage}; run `{same.end_command}`, and find the cause")
