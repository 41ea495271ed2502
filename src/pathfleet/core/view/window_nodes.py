"""What stands against work on nodes, beyond the paths of the other nodes. No other module decides that.

`impact`, the list of all components, `maintenance plan` and `maintenance start` add these obstacles to their answers:

| the node                                              | answer        |
|-------------------------------------------------------|---------------|
| runs a guest on a LUN                                 | `no`          |
| would lose a mount or a needed LUN by a reboot        | `no`          |
| would go while another node lacks a needed LUN        | `no`          |
| may run guests, and is not off                        | `cannot-tell` |
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.answers import node_lacks
from pathfleet.core.fabric.answers.components import FabricDocument, NodeUse, PartVerdict
from pathfleet.core.fabric.ha.plan import Obstacle
from pathfleet.core.fabric.impact.answer import AfterReboot, Answer, Impact
from pathfleet.core.fabric.impact.residents import guests_on, is_vacated, runs_guests
from pathfleet.core.fabric.maintenance.window_status import MissingPaths
from pathfleet.core.fabric.model.ids import nodes_among
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.matrix.matrix import State
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.core.use.states import use_of
from pathfleet.core.view.readiness import readiness
from pathfleet.core.view.view import View

MOVE_GUESTS: Final = "move or stop the guests, and wait 30 s"


class NodeObstacles(Struct, frozen=True):
    """What stands against work on some nodes. `warnings` refuse nothing."""

    of_guests: tuple[Obstacle, ...]
    of_reboot: tuple[Obstacle, ...]
    of_peers: tuple[Obstacle, ...]
    warnings: tuple[str, ...]

    @property
    def all(self) -> tuple[Obstacle, ...]:
        """The obstacles of all kinds."""
        return (*self.of_peers, *self.of_guests, *self.of_reboot)


class NodeCheck:
    """The check of nodes in `san`, which is the SAN of the `view` with the latest windows."""

    def __init__(self, view: View, san: Fabric, now: int) -> None:
        self._view = view
        self._san = san
        self._now = now

    def obstacles(
        self, components: Sequence[str], losses: Sequence[AfterReboot] | None, *, no_guests: bool = False
    ) -> NodeObstacles:
        """Return what stands against work on the nodes among these ids, which have these `losses` by a reboot.

        `no_guests`: even a node that is off must be known to run no guest.
        """
        san = self._san
        nodes = [node for node in nodes_among(components) if node in san.columns]
        off = {node for node in nodes if self._is_off(node)}
        warnings = []
        of_guests = []
        for node in nodes:
            if not (text := guests_on(san.host(node))):
                continue
            if runs_guests(san.host(node)):
                of_guests.append(Obstacle("no", f"{text}; {MOVE_GUESTS}"))
            elif node in off and not no_guests:
                warnings.append(text)
            else:
                of_guests.append(Obstacle("cannot-tell", f"{text}; see `pathfleet status` for the repair"))

        of_reboot = []
        own_losses = [loss for loss in losses or () if loss.node in nodes]
        for loss in own_losses:
            text = f"{loss.text}. {loss.remedy}"
            if loss.node not in off and self._is_missed(loss) and not self._is_acknowledged(loss, own_losses):
                of_reboot.append(Obstacle("no", text))
            else:
                warnings.append(text)

        # a node that is off runs nothing that its peers must take over
        of_peers = self._of_peers(nodes) if off != set(nodes) else ()
        return NodeObstacles(tuple(of_guests), tuple(of_reboot), tuple(of_peers), tuple(warnings))

    def _of_peers(self, nodes: Sequence[str]) -> Iterator[Obstacle]:
        """Yield the other nodes that lack needed LUNs, so that a rolling update stops after the first of them."""
        # what all these nodes lack too does not count, or two broken nodes would each forbid the other's repair
        lacked_here = frozenset.intersection(*(self._lost_luns.get(node, frozenset()) for node in nodes))
        for lost, peers in self._peers_by_lost_luns.items():
            luns = lost - lacked_here
            if not luns:
                continue
            others = [peer for peer in peers if peer not in nodes]
            if self._san.names.is_error((peer, luns) for peer in others):
                named = node_lacks.luns_text(self._san.san_state, tuple(sorted(luns)))
                command = f"pathfleet ready {argument(others[0], 'NODE')}"
                way_out = f"repair what `{command}` names, or first start a window for {listed(others)}"
                yield Obstacle("no", f"{listed(others)} cannot use {named}; {way_out}")

    @cached_property
    def _lost_luns(self) -> dict[str, frozenset[str]]:
        """The LUNs that reporting nodes cannot use. A silent node is a doubt of the paths instead."""
        san = self._san.san_state
        lost = {}
        for node, cells in self._view.noticed.cells.items():
            if all(cell.state in (State.OPTIMAL, State.DEGRADED) for cell in cells.values()):
                continue  # only for speed
            if node in san.nodes.columns and node not in san.nodes.unknown:
                lacks = (lack for lack in node_lacks.lacks(san, node) if lack.kind == "lun")
                lost[node] = frozenset(wwid for lack in lacks for wwid in lack.luns)
        return lost

    @cached_property
    def _peers_by_lost_luns(self) -> dict[frozenset[str], list[str]]:
        """The nodes without a window, by the LUNs that they cannot use."""
        in_maintenance = {node for window in self._san.planned.windows for node in nodes_among(window.components)}
        peers = defaultdict(list)
        for node in in_order(self._lost_luns.keys() - in_maintenance):
            peers[self._lost_luns[node]].append(node)
        return peers

    def _is_off(self, node: str) -> bool:
        """Return whether a node counts as switched off.

        Without Proxmox VE, a crash looks like a killed agent. So the node's last guests must then run elsewhere.
        """
        san = self._san
        column = san.columns[node]
        if column.is_away:
            return True
        if column.online is not False:
            return False
        info = column.published.info
        if self._view.source.on_proxmox or (info and info.shut_down):
            return True
        return not column.has_stopped and is_vacated(san.host(node), map(san.host, san.columns))

    def _is_missed(self, loss: AfterReboot) -> bool:
        """Return whether a reboot takes a mount away, or a LUN that is in use or needed on the node."""
        if not loss.is_total:
            return False
        if not loss.luns:
            return True
        evidence = self._view.examined(self._now).evidence_of_use
        uses = (use_of(wwid, loss.node, evidence) for wwid in loss.luns)
        return any(use.state == "in-use" or use.needs for use in uses)

    def _is_acknowledged(self, loss: AfterReboot, losses: Sequence[AfterReboot]) -> bool:
        """Return whether an admin has acknowledged all advice about a loss. One without advice follows from others."""
        codes = set(loss.codes)
        if not codes:
            codes = {code for other in losses if other.node == loss.node for code in other.codes}
        findings = self._view.findings(self._now)
        advice = [problem for problem in (*findings.problems, *findings.advice) if loss.node in problem.nodes]
        acknowledged = {problem.code for problem in advice if problem.mute}
        still_open = {problem.code for problem in advice if not problem.mute}
        return bool(codes) and codes <= acknowledged - still_open


def judged(by_paths: Impact, view: View, now: int) -> Impact:
    """Return the answer for people and scripts, given the one that covers only paths."""
    check = NodeCheck(view, view.fabric, now)
    return with_obstacles(by_paths, check.obstacles(by_paths.components, by_paths.after_reboot).all)


def with_obstacles(impact: Impact, obstacles: Sequence[Obstacle]) -> Impact:
    """Return an answer that the obstacles may have made worse. Its reason is then the first of the worst."""
    answer = _worst(impact.answer, obstacles)
    if answer == impact.answer:
        return impact
    decisive = next(obstacle for obstacle in obstacles if obstacle.answer == answer)
    reason = decisive.text.partition(". ")[0]  # the remedy for a reboot has its own line
    opening = "No, because" if answer == "no" else "Cannot tell:"
    cautions = impact.cautions if impact.is_safe else (impact.summary, *impact.cautions)
    return replace(
        impact, answer=answer, reason=reason, summary=f"{opening} {reason}.", cautions=cautions, conditional=False
    )


def document_with_answers(view: View, now: int) -> FabricDocument:
    """Return all parts with their states, and whether each can be taken out alone."""
    san = view.fabric
    document = san.document(with_answers=True)
    check = NodeCheck(view, san, now)
    losses = san.reboots([san.parts[node_id] for node_id in document.node_use]).after_reboot
    answers = dict(document.answers)
    verdicts = dict[str, PartVerdict](answers)
    for node_id, use in document.node_use.items():
        obstacles = check.obstacles([node_id], losses)
        verdicts[node_id] = _verdict(answers[node_id], obstacles, use)
        answers[node_id] = _worst(answers[node_id], obstacles.all)
    return replace(document, answers=answers, verdicts=verdicts)


def unready(view: View, components: Sequence[str], now: int) -> Iterator[MissingPaths]:
    """Yield what keeps the nodes among these ids from being ready. A window measures its steady time itself."""
    for node in nodes_among(components):
        if node not in view.fabric.columns:
            continue  # it was forgotten during its window
        for lack in readiness(view, node, now, steady_seconds=0).lacks:
            paths = 0 if lack.kind == "unknown" else max(len(lack.luns), 1)
            yield MissingPaths(node, f"{node} is not ready: {lack.text}", paths=paths)


def _worst(by_paths: Answer, obstacles: Sequence[Obstacle]) -> Answer:
    if by_paths == "no" or any(obstacle.answer == "no" for obstacle in obstacles):
        return "no"
    return "cannot-tell" if obstacles else by_paths


def _verdict(by_paths: Answer, obstacles: NodeObstacles, use: NodeUse) -> PartVerdict:
    """Return the answer for a node, or its first step if only its users stand against the work."""
    if by_paths in ("no", "cannot-tell") or obstacles.all != obstacles.of_guests:
        return _worst(by_paths, obstacles.all)
    if obstacles.of_guests:
        return "move-guests" if use.guests else "check-guests"
    return "stop-mounts" if use.mounts else by_paths
