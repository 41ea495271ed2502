"""The SAN from the reports of all nodes: its parts, causes of failures, and the impact of maintenance.

`Fabric` takes input, follows time and keeps results. Its state is a frozen `SanState`, and `answers` has the logic.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from copy import copy
from typing import TYPE_CHECKING, Generic, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric import windows
from pathfleet.core.fabric.answers import cause_list, components, guest_moves, lookup, part_list, verdict, window_list
from pathfleet.core.fabric.answers.components import FabricDocument
from pathfleet.core.fabric.answers.lun_paths import LunPath, paths_of
from pathfleet.core.fabric.causes.watch import Seen
from pathfleet.core.fabric.impact.answer import Answer, Impact
from pathfleet.core.fabric.impact.reboot import with_reboots
from pathfleet.core.fabric.maintenance.maintenance import Maintenance
from pathfleet.core.fabric.maintenance.stopwatch import Stopwatch
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow, Planned
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.graph import (
    Connection,
    ConnectionOutage,
    Graph,
    Part,
    Weakness,
    members,
    set_of,
    union,
)
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.ids import CauseId
from pathfleet.core.fabric.model.naming import Names, device_of, part_name, ports_of, short_port_name
from pathfleet.core.fabric.model.redundancy import WeaknessFinder
from pathfleet.core.fabric.state import following
from pathfleet.core.fabric.state.inputs import NO_INPUTS, SanInputs
from pathfleet.core.fabric.state.nodes import Nodes
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.fabric.windows import Window
from pathfleet.core.matrix.causes import CauseEntry, CausesDocument
from pathfleet.core.report import notes
from pathfleet.core.report.cause_users import Blocking, Destinations
from pathfleet.core.report.fabric import DOWN, GONE
from pathfleet.core.report.notes import NO_NOTES, Notes
from pathfleet.core.text.words import count, listed
from pathfleet.errors import Malformed, NotFound

if TYPE_CHECKING:
    from pathfleet.core.fabric.causes.blame import Blame
    from pathfleet.core.matrix.column import Column
    from pathfleet.core.report.failed_io import FailedIo
    from pathfleet.core.use.guests.stopped import Stopped

_T = TypeVar("_T")


class _Cached(Struct, Generic[_T], frozen=True):
    """A result with the inputs that it was computed from. It is frozen, so copies of a `Fabric` can share it."""

    result: _T
    inputs: object = None

    def renewed(self, inputs: object, compute: Callable[[], _T]) -> _Cached[_T]:
        """Return the result for these inputs. It is computed only if they differ from the last ones."""
        result = self.result if inputs == self.inputs else compute()
        return _Cached(result, inputs)


class Fabric:
    """The parts of the SAN and their causes of trouble, as of the last `follow`.

    It changes in place, but only through `follow`, `note`, `plan`, `take_guests` and `pin`. Callers assign no
    attribute. A `copy` can follow in another thread while the original is read.

    Without `has_agents`, remedies name no command that needs an agent. `further_causes` are listed with those that
    the reports show.
    """

    def __init__(self, *, has_agents: bool = True, further_causes: Iterable[CauseEntry] = ()) -> None:
        #: The time that `pin` has set.
        self.pinned_at: float | None = None
        self._notes = NO_NOTES
        #: Why the stored notes are not used, None if they are.
        self.trouble: str | None = None
        #: The stored maintenance windows, and why they are unknown.
        self.windows: tuple[Window, ...] = ()
        self.windows_trouble: str | None = None
        #: The guests of Proxmox VE by their configurations, None unless these were read.
        self.stopped: Stopped | None = None

        empty = build(())
        self._followed = SanState(
            nodes=Nodes(),
            graph=empty,
            maintenance=Maintenance((), empty, 0),
            has_agents=has_agents,
            parts_command="pathfleet impact" if has_agents else "pathfleet audit --parts",
            further_causes=tuple(further_causes),
        )
        #: What the graph was built from, None before the first `follow`.
        self._graph_inputs: object = None
        #: The titles of the causes at the last `follow`, by id.
        self._titles: Mapping[str, str] = {}
        #: Copies share it, so that a measurement goes on when a copy replaces the original.
        self._stopwatch = Stopwatch()
        self._causes = _Cached(CausesDocument((), ()))
        self._planned = _Cached(Planned())
        self._unsafe_windows: _Cached[tuple[tuple[int, str], ...]] = _Cached(())
        self._weakness_finder = WeaknessFinder()
        self._last_faults: _Cached[Mapping[str, tuple[str, ...]]] = _Cached({})
        self._weaknesses: _Cached[tuple[Weakness, ...]] = _Cached(())
        self._blames: _Cached[dict[object, dict[Blame, ConnectionOutage]]] = _Cached({})

    @property
    def san_state(self) -> SanState:
        """The result of the last `follow`, with the notes and guests as they are now."""
        return replace(
            self._followed,
            notes=self._notes,
            notes_trouble=self.trouble,
            windows_trouble=self.windows_trouble,
            stopped=self.stopped,
        )

    @property
    def _graph(self) -> Graph:
        return self._followed.graph

    @property
    def _seen(self) -> Seen:
        return self._followed.seen

    # Input and time

    def note(self, content: bytes | None) -> None:
        """Read names and letters of parts from the content of `notes.FILE`. If it is damaged, the old ones stay."""
        try:
            self._notes = notes.decode(content)
            self.trouble = None
        except Malformed as error:
            self.trouble = str(error)

    def plan(self, content: bytes | None) -> None:
        """Read the maintenance windows from the content of `windows.FILE`. If it is damaged, none count."""
        try:
            self.windows = windows.decode(content)
            self.windows_trouble = None
        except Malformed as error:
            self.windows = ()
            self.windows_trouble = str(error)

    def take_guests(self, stopped: Stopped) -> None:
        """Take the configurations of guests. They count at once, without a `follow`."""
        self.stopped = stopped

    def pin(self, now: float) -> None:
        """Keep the time of the causes at `now` until the next `follow`, because newer reports may be waiting."""
        self.pinned_at = now

    def follow(
        self, columns: Mapping[str, Column], now: float, inputs: SanInputs = NO_INPUTS
    ) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """Update the causes from the current columns. Return the titles of causes that began and that ended."""
        self.pinned_at = None
        nodes_before = self._followed.nodes
        san = following.with_columns(self._followed, columns, now, inputs)
        self._followed = san

        graph_inputs = (san.nodes.reported_connections, san.troubles, self._notes, self.windows)
        are_causes_unchanged = graph_inputs == self._graph_inputs and not following.is_outdated(san)
        if are_causes_unchanged:
            if san.nodes is not nodes_before:  # a node can report the name of an array later than its paths
                self._followed = following.with_array_names(san)
            return (), ()

        is_first = inputs.is_first or self._graph_inputs is None
        san = following.with_graph(san, self.graph(self._notes), self.windows, is_first=is_first)
        self._followed = following.with_array_names(san)
        self._graph_inputs = graph_inputs
        return self._update_titles(now)

    def _update_titles(self, now: float) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """Keep the titles of the current causes. Return those that began and that ended since the last call."""
        before = self._titles
        self._titles = {cause.id: cause.title for cause in self.causes(now).causes}
        began = tuple(title for cause_id, title in self._titles.items() if cause_id not in before)
        ended = tuple(title for cause_id, title in before.items() if cause_id not in self._titles)
        return began, ended

    def graph(self, stored: Notes) -> Graph:
        """Return the SAN as it is with these notes."""
        san = self._followed
        graph = build(san.nodes.reported_connections.values(), stored, previous=san.graph)
        return replace(graph, clock_offsets=san.nodes.clock_offsets)

    def under(self, stored: tuple[Window, ...], now: float) -> Fabric:
        """Return a copy of this SAN that has the `stored` maintenance windows instead of its own."""
        other = copy(self)
        other.windows = stored
        other.windows_trouble = None
        other.follow(self._followed.nodes.columns, now, self._inputs_of_copy())
        return other

    def with_columns(self, columns: Mapping[str, Column], now: int) -> Fabric:
        """Return a copy of this SAN in which some nodes have other columns."""
        other = copy(self)
        other.follow({**self._followed.nodes.columns, **columns}, now, self._inputs_of_copy())
        return other

    def _inputs_of_copy(self) -> SanInputs:
        """Return the last inputs for a copy that follows again. It keeps the start times of the causes."""
        return replace(self._followed.inputs, is_first=False)

    # The store and the nodes

    @property
    def columns(self) -> Mapping[str, Column]:
        """The reports of the nodes, with their doubts."""
        return self._followed.nodes.columns

    @property
    def is_store_lost(self) -> bool:
        """Whether the reports may be out of date because the store fails."""
        return self._followed.store_lost_at is not None

    @property
    def forgotten(self) -> Mapping[str, bool | None]:
        """The members without a column because their agent was removed, each with whether it is online."""
        return self._followed.inputs.forgotten

    @property
    def stored_notes(self) -> Notes:
        """The notes as the store has them."""
        return self._notes

    @property
    def has_new_ids(self) -> bool:
        """Whether fabrics, arrays or ports have ids that the stored notes do not keep yet."""
        return self._graph.notes != self._notes

    @property
    def unknown(self) -> tuple[str, ...]:
        """The nodes of whose connections nothing is known now."""
        return self._followed.nodes.unknown

    def why_unknown(self, nodes: Iterable[str]) -> list[str]:
        """Return the reasons why nothing is known now of the LUNs of these nodes."""
        return self._followed.nodes.why_unknown(nodes)

    def host(self, node: str) -> Host:
        """Return a node as it last reported."""
        return self._followed.nodes.hosts[node]

    @property
    def clock_offsets(self) -> Mapping[str, int]:
        """The seconds by which the clocks of some nodes seem to be ahead."""
        return self._followed.nodes.clock_offsets

    # Parts and their names

    @property
    def parts(self) -> Mapping[str, Part]:
        """All parts by id."""
        return self._graph.parts

    @property
    def names(self) -> Names:
        """The names of LUNs and arrays."""
        return self.san_state.names

    @property
    def labels(self) -> Mapping[str, str]:
        """What texts call the LUNs, by WWID."""
        return self._followed.inputs.labels

    @property
    def own_names(self) -> Mapping[str, str]:
        """The names that admins gave to parts, to LUNs and to the cluster, by id."""
        return self._notes.names

    def named(self, name: str, *, for_change: bool = False) -> list[Part]:
        """Return the parts with this id or name. Raises NotFound.

        A title from outputs, such as `switch 1 of fabric A`, works too, but not `for_change`.
        """
        return part_list.named(self.san_state, name, for_change=for_change)

    def listing(self, *, for_people: bool = False, with_labels: bool = False) -> list[tuple[str, ...]]:
        """Return the rows of the table of all parts. States `for_people` can differ from the words of the API."""
        return list(
            components.listing(
                self._graph, self._seen.causes, self.names, for_people=for_people, with_labels=with_labels
            )
        )

    def paths(self, wwid: str) -> dict[str, tuple[LunPath, ...]]:
        """Return the paths of a LUN by node."""
        return paths_of(wwid, self._graph, self._seen.causes)

    def array_name(self, wwid: str) -> str | None:
        """Return the name of the array or arrays of a LUN, None if its paths are unknown."""
        arrays = set[str]()
        for paths in self.paths(wwid).values():
            arrays.update(self._graph.array_of[path.target] for path in paths)
        return listed(map(self.names.array, sorted(arrays))) or None

    def lun_arrays(self) -> dict[str, tuple[str, str]]:
        """Return by WWID the id and the name of the array to which any node has or had a path."""
        graph = self._graph
        luns_by_array = dict[str, set[tuple[str, ...]]]()
        for group in (*graph.luns, *graph.last_luns):
            if group.paths:
                array = graph.array_of[graph.first_of(group.paths).target]
                luns_by_array.setdefault(array, set()).add(group.luns)
        names = self.names
        arrays: dict[str, tuple[str, str]] = {}
        for array, groups in luns_by_array.items():
            arrays |= dict.fromkeys(set[str]().union(*groups), (f"array:{array}", names.array(array)))
        return arrays

    def is_replaced(self, part: Part) -> bool:
        """Return whether newer paths have replaced all those that a part has lost."""
        return self._followed.graph.is_replaced(part.through)

    def connections(self, parts: Iterable[Part]) -> list[Connection]:
        """Return the connections through any of these parts."""
        through_any = union(part.through for part in parts)
        return [self._graph.connections[number] for number in members(through_any)]

    def with_device(self, device: str) -> list[Part]:
        """Return the HBA ports or NICs of all nodes that the kernel calls so, such as `host2` or `ens1`."""
        return lookup.find_by_device(self._graph, device)

    def state(self, part: Part) -> tuple[components.PartState, str]:
        """Return the state of a part as people see it, and its text."""
        return components.part_state(part, self._graph, self._seen.causes)

    def luns_through(self, part: Part) -> dict[str, set[str]]:
        """Return by node the LUNs that have or had a path through a part."""
        luns = dict[str, set[str]]()
        for group in (*self._graph.luns, *self._graph.last_luns):
            if group.paths & part.through:
                luns.setdefault(group.node, set()).update(group.luns)
        return luns

    def short_port_name(self, port_id: str) -> str:
        """Return the name of a port within its node or array, such as `host2`."""
        return short_port_name(port_id, self._graph, self.names)

    def port_device(self, part_id: str) -> str | None:
        """Return the SCSI host or the network interfaces of an initiator port, such as `host2` or `ens1+ens2`."""
        part = self._graph.parts.get(part_id)
        if part is None or part.kind != "host-port":
            return None
        return device_of(self._graph.initiators[part.of or "", part.name])

    def ports(self, part: Part) -> list[str]:
        """Return the ports of a controller or at a switch, with their names."""
        return ports_of(part, self._graph, self.names)

    def title(self, part: Part) -> str:
        """Return a part for use within a sentence."""
        return part_name(part, self._graph, self.names)

    def known_as(self, part: Part) -> tuple[str, ...]:
        """Return the WWNs or IP networks of a fabric, or of a switch's fabric."""
        return components.known_as(part, self._graph)

    @property
    def weaknesses(self) -> tuple[Weakness, ...]:
        """Where nodes have less redundancy than their peers."""
        san = self._followed
        graph_version = san.maintenance  # a new object with each graph, and cheaper to compare
        self._weaknesses = self._weaknesses.renewed(
            graph_version, lambda: self._weakness_finder.find(san.graph, self.names)
        )
        return self._weaknesses.result

    @property
    def last_faults(self) -> Mapping[str, tuple[str, ...]]:
        """By silent node, what was down in its last report."""
        san = self._followed
        self._last_faults = self._last_faults.renewed(
            san.maintenance, lambda: _faults_of_last_reports(san.graph, self.names)
        )
        return self._last_faults.result

    # Causes

    def causes(self, now: float) -> CausesDocument:
        """Return the current causes, the worst first."""
        san = self.san_state
        # time stands still while newer reports cannot arrive, so that no cause is called final without them
        now = san.store_lost_at or self.pinned_at or now
        # the progress of windows is costly, and matters only for failures in the SAN
        self._causes = self._causes.renewed(
            cause_list.cache_key(san, now),
            lambda: cause_list.causes(san, self.planned.windows if san.seen.causes else (), now),
        )
        return self._causes.result

    def went_down(self, failures: Sequence[tuple[str, FailedIo]]) -> str:
        """Return a clause with the parts that took all paths during failed I/O on some nodes, empty if unknown."""
        from pathfleet.core.fabric.answers import lost_paths  # noqa: PLC0415 - failed I/O is rare

        if self._followed.inputs.is_alone:  # one node cannot tell its own cable from a switch
            return ""
        self._blames = self._blames.renewed(self._followed.maintenance, dict)
        known = self._blames.result
        key = tuple((node, failure.start, failure.end, failure.luns) for node, failure in failures)
        if key not in known:
            known[key] = lost_paths.blames_for(self._graph, failures)
        return lost_paths.in_words(known[key].items(), self._graph, self.names)

    def appeared(self, cause: str) -> int | None:
        """Return since when a failed part has been visible as a cause, None for other problems."""
        settling = self._seen.settling.get(cause)
        return int(settling.appeared) if settling else None

    def is_common_loss(self, cause: str) -> bool:
        """Return whether the part of one node failed together with connections of many other nodes."""
        settling = self._seen.settling.get(cause)
        return settling is not None and settling.is_common_loss

    def successor(self, former: str) -> str | None:
        """Return the id of the cause in which a former one goes on, None if it has ended."""
        return cause_list.successor_of(self._followed, former)

    def unresolved(self, former: str) -> str | None:
        """Return `closed` or `no-longer-expected` for the id of a former cause, None if it is known to be repaired."""
        return cause_list.ending_without_repair(self.san_state, former)

    def is_unmeasured(self, former: str) -> bool:
        """Return whether a former cause is a slow part that has not been measured to be as fast as its siblings."""
        return cause_list.is_unmeasured(self.san_state, CauseId.parse(former))

    # Whether parts may be taken out

    def impact(self, components: Iterable[str], *, partner_online: bool = False) -> Impact:
        """Return the effect of taking out these parts on paths. Raises NotFound for an unknown part.

        `core.view.window_nodes` adds what else stands against work on a node.
        `partner_online`: an admin has checked on the array that the other controllers work.
        """
        return self.summed_up(self.effect(components, partner_online=partner_online))

    def effect(self, components: Iterable[str], *, partner_online: bool = False) -> Impact:
        """Return the `impact` without its summary, for a caller that adds to it. Raises NotFound."""
        return verdict.effect(self.san_state, components, partner_online=partner_online)

    def reboots(self, parts: Sequence[Part]) -> Impact:
        """Return only what the nodes among these parts lack after a reboot, in an `Impact` without an answer."""
        open_answer = Impact(tuple(part.id for part in parts), "cannot-tell")
        return with_reboots(open_answer, self._followed.nodes.rebooting(parts, self._graph), self.names)

    def summed_up(self, found: Impact) -> Impact:
        """Return an `effect` with its summary."""
        causes = self.causes(self._followed.followed_at).causes if found.repair_first else ()
        return verdict.summed_up(self.san_state, found, causes, self.planned.windows)

    def document(self, *, with_answers: bool = False) -> FabricDocument:
        """Return all parts with their states, and on request whether the paths allow taking each out alone."""
        return verdict.document(self.san_state, with_answers=with_answers)

    # Maintenance windows

    @property
    def planned(self) -> Planned:
        """The open maintenance windows with their progress."""
        san = self.san_state
        inputs = (
            san.maintenance,
            self.unknown,
            san.nodes.hosts,
            san.inputs.labels,
            san.stopped,
            san.inputs.expectations,
        )
        self._planned = self._planned.renewed(inputs, lambda: window_list.planned(san))
        return self._planned.result

    @property
    def rechecked(self) -> Planned:
        """The open maintenance windows, with a warning for each whose work is no longer safe."""
        san = self.san_state
        inputs: list[object] = [san.maintenance]  # a new object whenever the SAN changes
        if self._unsafe_windows.result:  # the last warnings name users and LUNs, which can change too
            inputs += [san.nodes.columns, san.inputs.labels]
        self._unsafe_windows = self._unsafe_windows.renewed(inputs, lambda: tuple(self.window_warnings("no")))
        return replace(self.planned, unsafe=self._unsafe_windows.result)

    def window_warnings(self, *wanted: Answer) -> Iterator[tuple[int, str]]:
        """Yield the number and a warning for each open window whose `impact` now has one of the `wanted` answers."""
        for window in self.planned.windows:
            try:
                effect = self.effect(window.components, partner_online=True)  # its start has settled that
            except NotFound:  # a replaced part has another id
                continue
            if effect.answer in wanted:
                yield window.id, f"Is the work on {window.subject} safe now? {self.summed_up(effect).summary}"

    def all_windows(self) -> list[MaintenanceWindow]:
        """Return the open maintenance windows, then the ended ones from the latest on. Raises Malformed."""
        return window_list.all_windows(self.san_state, self.planned.windows)

    def completed(self, window: Window) -> Window:
        """Fill in a window before it starts: its parts in words, and the paths that must return."""
        return window_list.completed(self.san_state, window)

    def as_if_open(self, components: Iterable[str], seconds: int, now: int) -> MaintenanceWindow:
        """Return the progress that a new window for these parts would have. Raises NotFound."""
        window = Window(id=0, parts=tuple(components), subject="", start=now, until=now + seconds, reason="")
        with_window = self.under((*self.windows, self.completed(window)), now)
        return with_window.planned.windows[-1]

    def outlook(self, components: Iterable[str], seconds: int, now: int) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """Return the ports that a window for these parts covers, and the warnings before its start."""
        return window_list.ports_and_warnings(self.san_state, self.as_if_open(components, seconds, now))

    def quiet_seconds(self, found: MaintenanceWindow, now: float, ticks: float) -> float:
        """Return for how many seconds all paths of the open window `found` have been back, -1 while any is missing.

        `ticks` is a monotonic time, which keeps the result right if the clock `now` jumps.
        """
        (stored_window,) = (window for window in self._followed.windows if window.id == found.id)
        return_times = self._followed.maintenance.returns(found.id)
        return self._stopwatch.quiet(stored_window, found.steady_since, return_times, now, ticks)

    # Guests

    def guests(self, components: Iterable[str]) -> tuple[str, ...]:
        """Return warnings about the guests that run or may run on the nodes among these parts, which are ids."""
        return guest_moves.guest_warnings(self.san_state, components)

    def use_without_maps(self, components: Iterable[str]) -> tuple[str, ...]:
        """Return warnings about what may use LUNs without a map on the nodes among these parts, which are ids."""
        return tuple(guest_moves.use_without_maps(self.san_state, components))

    def destinations(
        self, nodes: Iterable[str], without: Sequence[Part] = (), *, only: Collection[str] = ()
    ) -> tuple[Destinations, ...]:
        """Return where the guests of these nodes have paths, once the parts `without` are taken out.

        `only` has the names of the guests, unless all are wanted.
        """
        return guest_moves.destinations(self.san_state, nodes, without, only)

    @property
    def is_partial(self) -> bool:
        """Whether the other nodes, or the platform's stopped guests, have not been read."""
        return self.san_state.is_partial

    @property
    def blocking(self) -> Blocking | None:
        """The function that finds the stopped guests which need LUNs, None unless their configurations were read."""
        return self.san_state.blocking()


def _faults_of_last_reports(graph: Graph, names: Names) -> dict[str, tuple[str, ...]]:
    """Return by silent node its ports without link, and the number of its other failed connections.

    Their causes end with its last report, but the faults may last.
    """
    used = union(group.paths for group in graph.last_luns) & ~graph.current
    if not used:
        return {}
    unlinked = used & graph.unlinked
    faults = defaultdict[str, list[str]](list)
    for part in graph.parts.values():
        if part.kind == "host-port" and part.node and part.through & unlinked:
            faults[part.node].append(part_name(part, graph, names))
    others = set_of(n for n in members(used & ~unlinked) if graph.connections[n].session in (DOWN, GONE))
    for node in {graph.connections[number].node for number in members(others)}:
        faults[node].append(f"{count((others & graph.of_node(node)).bit_count(), 'connection')} of {node}")
    return {node: tuple(texts) for node, texts in faults.items()}
