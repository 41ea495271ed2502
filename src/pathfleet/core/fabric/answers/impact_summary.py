"""The short answer to whether parts can be taken out, and the cautions that must stand beside it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.impact.answer import Impact, Loss, harmful_losses, luns_of, nodes_of
from pathfleet.core.fabric.impact.impact import hits_of, needing
from pathfleet.core.fabric.impact.reboot import NOT_CHECKED
from pathfleet.core.fabric.impact.takeover import Takeover, takeover
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.fabric.model import ids
from pathfleet.core.fabric.model.graph import Graph, Part, union
from pathfleet.core.fabric.model.naming import Names, disk_use, part_name
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.cause_users import affected_users, named
from pathfleet.core.report.users import GROUP, Users
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, first_few, listed

#: Linux guests time out a SCSI command after this time.
_LONG_PAUSE_SECONDS: Final = 30
_MOST_NAMED: Final = 4


class _Statements(Struct, frozen=True):
    """What an admin must learn about an answer. Each is in the summary or in the cautions, never in both."""

    harms: Sequence[str]
    users_to_stop: str
    doubts: Sequence[str]
    repairs: Sequence[CauseEntry]
    limits: Sequence[str]


class _Summary(Struct, frozen=True):
    """The sentences of the short answer, and the statements that it leaves to the cautions."""

    sentences: Sequence[str]
    unsaid: _Statements
    is_conditional: bool = False


class Summarizer(Struct, frozen=True):
    """Puts the `impact` of taking out some parts into a few sentences."""

    impact: Impact
    graph: Graph
    names: Names
    #: By node, also for those that do not report now.
    last_users: Mapping[str, Users]
    causes_to_repair: Sequence[CauseEntry] = ()
    open_windows: Sequence[MaintenanceWindow] = ()
    unknown_nodes: Sequence[str] = ()
    #: Why the nodes that bear on the answer are unknown.
    unknown_node_reasons: Sequence[str] = ()
    #: Why no report can be relied on.
    store_failure: str | None = None
    #: That guests may run on unknown nodes which are taken out.
    guest_warnings: Sequence[str] = ()

    def result(self) -> Impact:
        """Return the answer with its `summary` and all its `cautions`."""
        statements = self._statements()
        if self.impact.is_safe:
            summary = self._yes(statements)
        elif self.impact.answer == "no":
            summary = self._no(statements)
        else:
            summary = self._cannot_tell(statements)
        return replace(
            self.impact,
            summary=" ".join(summary.sentences),
            cautions=tuple(self._cautions(summary.unsaid)),
            conditional=summary.is_conditional,
        )

    @property
    def _parts(self) -> list[Part]:
        """The parts that are taken out. A node without connections is not among them."""
        return [self.graph.parts[part_id] for part_id in self.impact.components if part_id in self.graph.parts]

    def _statements(self) -> _Statements:
        """Return all that must appear in either the summary or the cautions."""
        doubts = [f"on {listed(doubt.nodes)}, {doubt.reason}" for doubt in self.impact.doubts]
        unplanned_causes = [cause for cause in self.causes_to_repair if cause.maintenance is None]
        return _Statements(
            harms=list(self._harms()),
            users_to_stop=self._user_names(self.impact.leaving, with_volume_groups=False),
            doubts=[*self.unknown_node_reasons, *doubts],
            repairs=unplanned_causes,
            limits=[limit for limit in self.impact.limits if limit != NOT_CHECKED],
        )

    def _yes(self, statements: _Statements) -> _Summary:
        """Return the summary of a safe answer: its reservations, and how the I/O goes on."""
        about_guests = ""
        if statements.users_to_stop:
            about_guests = f"first move or stop {statements.users_to_stop}"
        elif self.guest_warnings:
            about_guests = self.guest_warnings[0]
        failures = _clauses(failure.text for failure in self.impact.recent_failures)
        reservations = "; ".join(text for text in (about_guests, failures) if text)
        opening = f"Yes, but {reservations}." if reservations else "Yes."
        # a warning about guests is also among the limits, and must not appear twice
        other_limits = [limit for limit in statements.limits if limit != f"{about_guests}."]
        return _Summary(
            [opening, *self._io_during_work()],
            unsaid=replace(statements, users_to_stop="", limits=other_limits),
            is_conditional=bool(reservations),
        )

    def _no(self, statements: _Statements) -> _Summary:
        """Return the summary of a refusal: the worst harm, and the steps that would allow the work."""
        impact = self.impact
        new_harms = impact.lost + impact.standby + impact.unsteady
        # LUNs that have no path already are the reason only if the work harms no others
        decisive_losses = new_harms or impact.pathless
        urgent_repairs = []
        other_repairs = []
        for cause in statements.repairs:
            if any(_concerns(cause, loss) for loss in decisive_losses):
                urgent_repairs.append(cause)
            else:
                other_repairs.append(cause)
        worst_harm = statements.harms[0] if statements.harms else _sentence(impact.reason)
        unsaid = replace(statements, harms=statements.harms[1:], repairs=other_repairs)
        return _Summary(["No.", worst_harm, *self._steps(urgent_repairs)], unsaid)

    def _cannot_tell(self, statements: _Statements) -> _Summary:
        """Return the summary of an open answer. It names the failure of the store, or else the first doubt."""
        if self.store_failure:
            return _Summary([f"Cannot tell: {self.store_failure}."], unsaid=statements)
        doubt = statements.doubts[0] if statements.doubts else self.impact.reason
        return _Summary([f"Cannot tell: {doubt}."], unsaid=replace(statements, doubts=statements.doubts[1:]))

    def _cautions(self, unsaid: _Statements) -> Iterator[str]:
        """Yield the sentences that must stand beside the summary, the gravest first."""
        yield from unsaid.harms
        if unsaid.users_to_stop:
            yield f"First move or stop {unsaid.users_to_stop}."
        for doubt in unsaid.doubts:
            yield f"Unknown: {doubt}."
        if unsaid.repairs:
            yield f"To keep more paths, {self._repair_clause(unsaid.repairs)}."
        for window in self.open_windows:
            yield f"In maintenance: {window.subject}, window {window.id}: {window.purpose}"
        pause = self.impact.pause
        if pause is not None and pause >= _LONG_PAUSE_SECONDS:
            yield f"I/O pauses for up to about {pause} s."
        yield from self.impact.cautions
        yield from unsaid.limits

    def _io_during_work(self) -> Iterator[str]:
        """Yield a sentence about the route of I/O during the work, then one about nodes left without a spare path."""
        impact = self.impact
        rerouted = takeover(self.graph, self._parts, self.unknown_nodes)
        parts_taking_over = rerouted.through
        are_all_parts_down = impact.already_down == impact.components
        if parts_taking_over:
            partners = listed(map(self._partner_name, parts_taking_over))
            yield f"{self._until_back}, {self._rerouted_io(rerouted)} runs through {partners}."
        elif are_all_parts_down and not rerouted.luns:
            yield self._already_down()
        else:
            yield self._path_losses(rerouted.luns)
        nodes_without_spare = nodes_of(impact.single)
        # if one part takes over, the first sentence shows already that there is no spare
        if nodes_without_spare and len(parts_taking_over) != 1:
            yield f"One more failure can stop I/O on {listed(in_order(nodes_without_spare))}."

    @property
    def _until_back(self) -> str:
        """The start of a sentence about the time without the parts."""
        return "Until they are back" if len(self.impact.components) > 1 else "Until it is back"

    def _already_down(self) -> str:
        """Return the sentence for parts that carry nothing now. It warns of nodes among them that still run."""
        pronoun = "their" if len(self.impact.components) > 1 else "its"
        running = [part.name for part in self._parts if part.kind == "node" and part.name not in self.unknown_nodes]
        if not running:
            return f"None of {pronoun} paths works."
        verb = "run" if len(running) > 1 else "runs"
        return f"None of {pronoun} paths works, but {listed(running)} still {verb}."

    def _path_losses(self, luns_losing_a_path: frozenset[str]) -> str:
        """Return a sentence about the paths that LUNs lose during safe work."""
        losses_without_spare = self.impact.single
        loses_redundancy = bool(luns_losing_a_path or losses_without_spare)
        takes_out_nodes = bool(ids.nodes_among(self.impact.components))
        if takes_out_nodes:
            return "No LUN on another node loses its last path." if loses_redundancy else "No other node loses a path."
        if not loses_redundancy:
            return "No LUN loses a path."
        # "fewer paths" would hide LUNs that have no path even before the work
        all_luns_have_paths = not self.impact.pathless
        if luns_losing_a_path and all_luns_have_paths:
            return f"{self._until_back}, {self._name_or_count(luns_losing_a_path)} will have fewer paths."
        return "No LUN loses its last path."

    def _rerouted_io(self, rerouted: Takeover) -> str:
        """Return the I/O that other parts take over, such as `all I/O` or `the I/O of 3 LUNs on pve1`."""
        io = "all I/O" if rerouted.is_all else f"the I/O of {self._name_or_count(rerouted.luns)}"
        return io if rerouted.is_everywhere else f"{io} on {listed(in_order(rerouted.nodes))}"

    def _partner_name(self, partner: Part) -> str:
        """Return the name of a part that takes over. It leaves out the node if the work is on only one."""
        is_one_node = len({part.node for part in self._parts}) == 1
        given_name = self.names.own.get(partner.id)
        name = given_name or part_name(partner, self.graph, self.names, with_node=not is_one_node)
        if partner.kind == "fabric" and partner.through & needing(self.graph, self._parts):  # it is partly taken out
            return f"the rest of {name}"
        return name

    def _name_or_count(self, wwids: frozenset[str]) -> str:
        """Return `LUN data` for one LUN, and `3 LUNs` for several."""
        return f"LUN {self.names.luns(wwids)}" if len(wwids) == 1 else count(len(wwids), "LUN")

    def _harms(self) -> Iterator[str]:
        """Yield a sentence for each kind of harm, the worst first."""
        impact = self.impact
        if impact.lost:
            yield self._harm(impact.lost, "would lose")
        if impact.disks:
            yield f"Without a map, {listed(map(disk_use, impact.disks))}."
        if impact.standby:
            yield self._harm(impact.standby, "would keep only standby paths to") + " The array must fail over first."
        if impact.unsteady:
            yield self._harm(impact.unsteady, "would keep only flapping or faulty paths to")
        if impact.pathless:
            verb = "have" if len(nodes_of(impact.pathless)) > 1 else "has"
            yield self._harm(impact.pathless, f"already {verb} no path to")
        for outage in reversed(impact.past_outages):
            yield _sentence(outage.reason)

    def _harm(self, losses: Sequence[Loss], verb: str) -> str:
        """Return a sentence such as `pve1 would lose 2 LUNs, used by VM 100.`."""
        nodes = nodes_of(losses)
        text = f"{listed(in_order(nodes))} {verb} {self._name_or_count(luns_of(losses))}"
        if any(set(loss.nodes) != nodes for loss in losses):  # not every node loses every LUN
            text += " in total"
        # volume groups are named only if nothing else uses the LUNs
        users = self._user_names(losses, with_volume_groups=False) or self._user_names(losses, with_volume_groups=True)
        if users:
            text += f", used by {users}"
        if not nodes.isdisjoint(self.unknown_nodes):
            text = f"As last reported, {text}"
        return f"{text}."

    def _user_names(self, losses: Sequence[Loss], *, with_volume_groups: bool) -> str:
        """Return the users of these LUNs as a list in a sentence, or "" if they have none."""
        users = affected_users(hits_of(losses, "no-path"), self.last_users)
        names = [named(user) for user in users if with_volume_groups or user.kind != GROUP]
        return listed(dict.fromkeys(names), _MOST_NAMED)

    def _steps(self, repairs: Sequence[CauseEntry]) -> Iterator[str]:
        """Yield what would allow the refused work: to finish other maintenance, to repair causes, or to wait."""
        if subjects := [window.subject for window in self._blocking_windows()]:
            yield f"Finish the maintenance of {listed(subjects)} first."
        if repairs:
            yield _sentence(self._repair_clause(repairs))
        if self.impact.returning:
            yield "Other paths are returning, so try again in a moment."

    def _blocking_windows(self) -> list[MaintenanceWindow]:
        """Return the open windows that have taken out spare paths of the LUNs which this work would harm."""
        graph = self.graph
        all_paths = union(_paths_of(loss, graph) for loss in harmful_losses(self.impact))
        spare_paths = all_paths & ~needing(graph, self._parts)
        window_ids = set()
        for window_id, part_in_maintenance in graph.held:
            is_hardware = part_in_maintenance.kind != "node"  # work on a whole node takes no spare away
            if is_hardware and part_in_maintenance.through & spare_paths:
                window_ids.add(window_id)
        return [window for window in self.open_windows if window.id in window_ids]

    def _repair_clause(self, causes: Sequence[CauseEntry]) -> str:
        """Return the request to repair causes: by their parts if all of these are down, or else by their titles."""
        if all(cause.down and cause.id in self.graph.parts for cause in causes):
            parts = (part_name(self.graph.parts[cause.id], self.graph, self.names) for cause in causes)
            return f"repair {listed(parts, _MOST_NAMED)} first"
        return f"repair this first: {_clauses(cause.title for cause in causes)}"


def without_answer(summary: str) -> str:
    """Return a summary without its opening words and its last period, for a table that has the answer beside it."""
    return re.sub(r"^(Yes\.|Yes, but|No\.|Cannot tell:) ", "", summary).removesuffix(".")


def _paths_of(loss: Loss, graph: Graph) -> ConnectionSet:
    """Return all paths of the LUNs of a loss on its nodes, current or as last reported."""
    nodes = set(loss.nodes)
    luns = set(loss.luns)
    groups = (*graph.luns, *graph.last_luns)
    return union(group.paths for group in groups if group.node in nodes and not luns.isdisjoint(group.luns))


def _concerns(cause: CauseEntry, loss: Loss) -> bool:
    """Return whether a cause concerns LUNs of a loss."""
    if set(loss.nodes).isdisjoint(cause.nodes):
        return False
    if not cause.luns:  # the LUNs of its node are unknown, so it can concern any
        return True
    return not set(loss.luns).isdisjoint(cause.luns)


def _clauses(texts: Iterable[str]) -> str:
    """Return the first few texts with semicolons between them, and the number of the others."""
    return first_few(texts, _MOST_NAMED, between="; ", before_more="; ")


def _sentence(clause: str) -> str:
    """Return a clause with a capital and a period."""
    return f"{clause[:1].upper()}{clause[1:]}."
