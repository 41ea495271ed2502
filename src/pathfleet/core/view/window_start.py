"""The plan of a new maintenance window: whether its components can go, and whether its nodes are ready."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.ha.plan import Obstacle
from pathfleet.core.fabric.impact.answer import SILENT_NODES, AfterReboot, Impact
from pathfleet.core.fabric.impact.residents import guests_on, is_vacated, runs_guests
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.fabric.model.ids import nodes_among
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import listed
from pathfleet.core.use.states import use_of
from pathfleet.core.view.view import View
from pathfleet.errors import Busy

_SILENT: Final = "such a node may be down, so check that the others keep the quorum and can run the guests"
MOVE_GUESTS: Final = "move or stop the guests, and wait 30 s"


class Work(Struct, frozen=True):
    """The request for a window. `no_guests`: guests that may run on its nodes refuse it even if it is forced.

    `partner_online`: an admin has checked on the array that the other controllers work.
    """

    components: tuple[str, ...]
    seconds: int
    reason: str
    no_guests: bool = False
    partner_online: bool = False


class Readiness(Struct, frozen=True, kw_only=True):
    """What stands against work on the paths of other nodes, the guests of its own, their next boot, and HA.

    `same`: the open window of the same work. `moved`: the guests that HA moves.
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
    of_guests: tuple[Obstacle, ...]
    of_reboot: tuple[Obstacle, ...]
    of_ha: tuple[Obstacle, ...] = ()
    moved: tuple[str, ...] = ()

    @property
    def obstacles(self) -> tuple[Obstacle, ...]:
        """All that stands against the work."""
        return (*self.of_ha, *self.of_paths, *self.of_guests, *self.of_reboot)

    @property
    def firm_obstacles(self) -> tuple[Obstacle, ...]:
        """Those that `force` does not override."""
        return (*self.of_ha, *self.of_guests) if self.work.no_guests else self.of_ha


def readiness(view: View, san: Fabric, work: Work, now: int) -> Readiness:
    """Check work against `san`, which is the SAN of the `view` with the latest windows. Raises NotFound, Busy."""
    part_ids = [part.id for name in work.components for part in san.named(name, for_change=True)]
    impact = san.impact(part_ids, partner_online=work.partner_online)
    same = _same_window(san, impact.components, work.reason)
    ports, outlook = san.outlook(impact.components, work.seconds, now)
    warnings = list(outlook)
    if same and same.was_down:
        warnings = [f"{same.subject} has been down in window {same.id}, so `end` does not wait for a further outage"]

    nodes = [node for node in nodes_among(impact.components) if node in san.columns]
    off = {node for node in nodes if _is_off(node, view, san)}
    of_guests = []
    for node in nodes:
        if not (text := guests_on(san.host(node))):
            continue
        if runs_guests(san.host(node)):
            of_guests.append(Obstacle("no", f"{text}; {MOVE_GUESTS}"))
        elif node in off and not work.no_guests:
            warnings.append(text)
        else:
            of_guests.append(Obstacle("cannot-tell", f"{text}; see `pathfleet status` for the repair"))

    of_reboot = []
    losses = impact.after_reboot or ()
    for loss in losses:
        text = f"{loss.text}. {loss.remedy}"
        if loss.node not in off and _is_missed(loss, view, now) and not _is_acknowledged(loss, losses, view, now):
            of_reboot.append(Obstacle("no", text))
        else:
            warnings.append(text)

    overdue = tuple(window.id for window in san.planned.windows if window.state == "overdue" and window is not same)
    return Readiness(
        work=work,
        impact=impact,
        subject=listed(san.title(part) for name in impact.components for part in san.named(name)),
        same=same,
        ports=ports,
        guests=san.guests(impact.components),
        warnings=tuple(warnings),
        overdue=overdue,
        of_paths=(*_of_paths(impact, overdue), *_of_outages(same)),
        of_guests=tuple(of_guests),
        of_reboot=tuple(of_reboot),
    )


def plan(ready: Readiness, until: str, *, force: bool) -> ChangePlan:
    """Return the plan of a window that lasts `until` a time.

    A script goes on to the work after a repeated start, so that has no change only while the work is still allowed.
    """
    same = ready.same
    changes = [f"open a maintenance window for {ready.subject} until {until}"]
    question: str | None = "Start the maintenance?"
    no_change = None
    if same and same.state == "overdue":
        changes = [f"extend the overdue window {same.id} for {same.subject} until {until}"]
    elif same:
        changes = []
        question = None
        if force or not ready.obstacles:
            no_change = f"window {same.id} for {same.subject} is open already"
    return ChangePlan(
        changes=tuple(changes),
        affected=tuple(dict.fromkeys(user.name for user in ready.impact.users)),
        warnings=ready.warnings,
        dangers=tuple(obstacle.text for obstacle in ready.obstacles if obstacle.answer == "no"),
        unchecked=tuple(obstacle.text for obstacle in ready.obstacles if obstacle.answer != "no"),
        question=question,
        no_change=no_change,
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


def _is_off(node: str, view: View, san: Fabric) -> bool:
    """Return whether a node counts as switched off.

    Without Proxmox VE, a crash looks like a killed agent. So the node's last guests must then run elsewhere.
    """
    column = san.columns[node]
    if column.is_away:
        return True
    if column.online is not False:
        return False
    info = column.published.info
    if view.source.on_proxmox or (info and info.shut_down):
        return True
    return not column.has_stopped and is_vacated(san.host(node), map(san.host, san.columns))


def _is_missed(loss: AfterReboot, view: View, now: int) -> bool:
    """Return whether a reboot takes a mount away, or a LUN that is in use or needed on the node."""
    if not loss.is_total:
        return False
    if not loss.luns:
        return True
    evidence = view.examined(now).evidence_of_use
    uses = (use_of(wwid, loss.node, evidence) for wwid in loss.luns)
    return any(use.state == "in-use" or use.needs for use in uses)


def _is_acknowledged(loss: AfterReboot, losses: Sequence[AfterReboot], view: View, now: int) -> bool:
    """Return whether an admin has acknowledged all advice about a loss. One without advice follows from the others."""
    codes = set(loss.codes) or {code for other in losses if other.node == loss.node for code in other.codes}
    findings = view.findings(now)
    advice = [problem for problem in (*findings.problems, *findings.advice) if loss.node in problem.nodes]
    acknowledged = {problem.code for problem in advice if problem.mute}
    still_open = {problem.code for problem in advice if not problem.mute}
    return bool(codes) and codes <= acknowledged - still_open
