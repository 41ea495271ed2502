"""Maintenance windows in the present SAN: which losses they explain, and which paths are not back."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.causes import Cause
from pathfleet.core.fabric.document import CauseEntry
from pathfleet.core.fabric.effects import Cells
from pathfleet.core.fabric.graph import Graph, Outage, Part, members, union
from pathfleet.core.fabric.impact import needing
from pathfleet.core.fabric.naming import UNPLACED, Names, count, listed, part_name
from pathfleet.core.fabric.report import GONE, NO_ROOM, UP, portal_of
from pathfleet.core.fabric.windows import Ends, Window
from pathfleet.core.report.users import GROUP
from pathfleet.core.typed import in_order, natural

#: Paths are steady once their connections have worked for this time.
STEADY_SECONDS: Final = 30
#: Begins the title of a cause that a window explains.
PLANNED: Final = "Maintenance: "
_MISSING_NAMED: Final = 3
_RECONNECT: Final = "; NVMe paths need a new `nvme connect`, see `pathfleet doctor`"


class MissingPaths(Struct, frozen=True):
    """The paths over one connection that worked before a window, and do not now. `text` says this in words.

    Without a `target`, an interface has no link. Without an `initiator` too, the node does not report its paths.
    `reconnect`: the kernel gave up the NVMe controller, so that waiting does not help.
    """

    node: str
    text: str
    initiator: str | None = None
    target: str | None = None
    paths: int = 0
    reconnect: bool = False


class MaintenanceWindow(Struct, frozen=True, kw_only=True, rename="kebab"):
    """Planned work on `components`, which `subject` names in words. Times are epoch seconds.

    It is `overdue` if something is `missing` after `until`. `paths` worked at its start. `steady-since`: when the last
    connection returned, null while one is missing. `was-down`: a component failed since the start. `forced`: the start
    was not safe. `abandoned`: it was ended with paths missing.
    """

    id: int
    state: Literal["active", "overdue", "ended"]
    components: tuple[str, ...]
    subject: str
    start: int
    until: int
    reason: str
    author: str | None
    forced: bool
    ended: int | None
    ended_by: str | None
    abandoned: bool
    paths: int = 0
    paths_back: int = 0
    missing: tuple[MissingPaths, ...] = ()
    steady_since: int | None = None
    was_down: bool = False

    @property
    def purpose(self) -> str:
        """The reason with the author."""
        return f"{self.reason} (by {self.author or 'an unknown author'})"

    @property
    def summary(self) -> str:
        """The number of working paths, and the nodes that lack some."""
        nodes = listed(dict.fromkeys(each.node for each in self.missing))
        text = f"{self.paths_back:,} of {self.paths:,} paths work" + (f", incomplete on {nodes}" if nodes else "")
        return text + _RECONNECT * any(each.reconnect for each in self.missing)

    @property
    def progress(self) -> str:
        """The number of working paths, and what is missing."""
        texts = [each.text for each in self.missing[:_MISSING_NAMED]]
        more = [f"and {len(rest)} more"] if (rest := self.missing[_MISSING_NAMED:]) else []
        return "; ".join([self.summary, *texts, *more])

    def is_steady(self, now: float, seconds: int = STEADY_SECONDS) -> bool:
        """Return whether all paths have been back for this time."""
        return self.steady_since is not None and max(now - self.steady_since, 0) >= seconds


class Planned(Struct, frozen=True):
    """The open `windows`. The active ones explain the state of `cells`, and the silence of `nodes`."""

    windows: tuple[MaintenanceWindow, ...] = ()
    cells: tuple[Cells, ...] = ()
    nodes: frozenset[str] = frozenset()


def with_paths(window: Window, graph: Graph, parts: Sequence[Part]) -> Window:
    """Return a new window with the connections that it takes, and all paths that work now."""
    works: dict[str, int] = defaultdict(int)
    for group in graph.luns:
        for wwid in group.luns:
            works[wwid] |= group.usable & ~graph.down & ~group.marginal
    alike: dict[int, list[str]] = defaultdict(list)
    for wwid, over in works.items():
        alike[over].append(wwid)
    taken = needing(graph, parts) | union(part.maybe for part in parts if part.kind == "array-port")
    return replace(
        window,
        connections=tuple(_ends(graph)),
        taken=f"{taken:x}",
        worked=tuple((f"{over:x}", tuple(luns)) for over, luns in alike.items() if over),
        links=tuple(sorted({each for part in parts for each in part.interfaces if _links(graph).get(each) == UP})),
    )


def closed(window: Window, now: int, author: str | None, *, abandoned: bool = False) -> Window:
    """Return an ended window. It keeps the connections whose losses it excuses."""
    bits = int(window.taken, 16)
    taken = tuple(ends for place, ends in enumerate(window.connections) if bits >> place & 1)
    window = replace(window, connections=taken, taken=f"{(1 << len(taken)) - 1:x}", worked=(), links=())
    return replace(window, ended=now, ended_by=author, abandoned=abandoned)


def entry(window: Window) -> MaintenanceWindow:
    """Return a window without its progress."""
    shared = {*Window.__struct_fields__} & {*MaintenanceWindow.__struct_fields__}
    return MaintenanceWindow(
        state="active" if window.ended is None else "ended",
        components=window.parts,
        **{field: getattr(window, field) for field in shared},
    )


def _ends(graph: Graph) -> list[Ends]:
    return [(each.node, each.initiator, portal_of(each.target)) for each in graph.connections]


def _links(graph: Graph) -> dict[tuple[str, str], str | None]:
    return {
        (node, each.name): each.link for (node, _), port in graph.initiators.items() for each in port.physical or ()
    }


class _Placed:
    """A window in a graph. `bits` has the present bit for each of its connections, 0 for one that is gone."""

    def __init__(self, window: Window, graph: Graph, present: dict[Ends, int]) -> None:
        self.window = window
        self.parts = [graph.parts[name] for name in window.parts if name in graph.parts]
        self.bits = [present.get(ends, 0) for ends in window.connections]
        self.own = {*self.places(window.taken)}
        former = self.over(window.taken)
        if window.ended is None:
            self._follow_replacements(graph, present)
        self.taken = former | self.over(window.taken) | union(map(graph.of_node, window.nodes))

    def _follow_replacements(self, graph: Graph, present: dict[Ends, int]) -> None:
        """Put new connections in the place of lost ones, because a new adapter or array port has another name."""
        known = {*self.window.connections}
        new = [ends for ends, bit in present.items() if ends not in known and not bit & graph.down]
        for place in sorted(self.own) if new else ():
            node, near, far = self.window.connections[place]
            heirs = (ends for ends in new if ends[0] == node and (ends[1] == near or ends[2] == far))
            if not self.bits[place] and (heir := next(heirs, None)):
                new.remove(heir)
                self.bits[place] = present[heir]

    def places(self, places: str) -> Iterator[int]:
        return members(int(places, 16) & (1 << len(self.bits)) - 1)

    def over(self, places: str) -> int:
        return union(self.bits[place] for place in self.places(places))

    def explains(self, cause: Cause) -> bool:
        """Return whether a cause is one of the parts, or took paths through them that worked before."""
        if cause.part in self.parts and not cause.luns:
            return True
        own = {*cause.luns}
        worked = (places for places, luns in self.window.worked if not own or not own.isdisjoint(luns))
        return any(self.over(places) & self.taken & cause.through for places in worked)


class Maintenance:
    """All windows in one graph. It holds `until` the next one expires."""

    def __init__(self, windows: Sequence[Window], graph: Graph, now: float) -> None:
        present = {ends: 1 << number for number, ends in enumerate(_ends(graph))} if windows else {}
        self._graph = graph
        self._all = [_Placed(each, graph, present) for each in windows if each.ended is None or each.connections]
        self._open = [each for each in self._all if each.window.ended is None]
        self._active = [each for each in self._open if now < each.window.until]
        self._taken = union(each.taken for each in self._active)
        self._nodes = {node: each for each in self._active for node in each.window.nodes}
        self.until = min((each.window.until for each in self._active), default=math.inf)

    def applied(self) -> Graph:
        """Return the graph in which the parts of open windows count as gone, and planned losses do not count."""
        if not self._all:
            return self._graph
        held = []
        for each in self._open:
            rest = each.taken & ~union(map(self._graph.of_node, each.window.nodes))
            nodes = [Part(f"node:{node}", "node", node, None, 0, 0) for node in each.window.nodes]
            parts = [part for part in each.parts if part.kind != "node"]
            # the stored connections stay held even if their part has another id by now
            held += [(each.window.id, part) for part in (*parts, *nodes, Part("", "connection", "", None, rest, 0))]
        outages = tuple(piece for each in self._graph.outages for piece in self._excused(each))
        return replace(self._graph, held=tuple(held), outages=outages)

    def _excused(self, outage: Outage) -> Iterator[Outage]:
        planned = outage.over & union(
            each.taken | union(part.maybe for part in each.parts)
            for each in self._all
            if each.window.start <= outage.start <= min(each.window.until, each.window.ended or math.inf)
        )
        if planned:
            yield replace(outage, over=planned, found=True)
        if outage.over & ~planned:
            yield replace(outage, over=outage.over & ~planned)

    def marked(self, found: CauseEntry, cause: Cause | None) -> CauseEntry:
        """Return a cause as maintenance if active windows explain all of it. `cause` is None for a node's own."""
        placed = self._explaining(found, cause) if self._active else None
        if placed is None:
            window = next((each.window for each in self._active if cause and cause.part in each.parts), None)
            if window and found.severity == "error":
                return replace(found, remedy=f"It is in maintenance. {found.remedy}", note=entry(window).purpose)
            return found
        number, note = placed.window.id, entry(placed.window).purpose
        remedy = f"This is planned. After the work, run `pathfleet maintenance end {number}`."
        return replace(
            found, severity="info", title=PLANNED + found.title, remedy=remedy, maintenance=number, note=note
        )

    def _explaining(self, found: CauseEntry, cause: Cause | None) -> _Placed | None:
        if cause is None:
            return self._nodes.get(found.nodes[0]) if found.kind in ("report", "daemon") else None
        is_named = any(cause.part in each.parts for each in self._active)
        beside = cause.part.maybe if cause.part and is_named else 0
        cut_off = {node for each in found.cells if each.effect == "no-path" for node in each.nodes}
        is_used = found.disks or any(each.effect == "no-path" and each.kind != GROUP for each in found.users)
        excused = self._nodes.keys() - found.users_unknown
        is_harmless = found.severity != "error" or (cut_off and cut_off <= excused and not is_used)
        if cause.state == "unsteady" or cause.through & ~self._taken & ~beside or not is_harmless:
            return None
        return next((each for each in self._active if each.explains(cause)), None)

    def planned(self, names: Names, nodes: Collection[str], unknown: Collection[str]) -> Planned:
        """Return the open windows with their progress. Of all `nodes`, the `unknown` ones do not report."""
        silent = {*unknown, *(gap.node for gap in self._graph.gaps if gap.reason in (UNPLACED, NO_ROOM))}
        windows = tuple(self._progress(each, names, nodes, silent) for each in self._open)
        return Planned(windows, tuple(self._cells()) if self._active else (), frozenset(self._nodes))

    def _cells(self) -> Iterator[Cells]:
        """Yield the LUNs that lack only planned paths. No cause has them while these paths return."""
        for group in self._graph.luns:
            works = group.usable & ~self._graph.down
            lacks = group.paths & ~works
            if lacks and not lacks & ~self._taken and not group.marginal and (works or group.node in self._nodes):
                yield Cells("fewer-paths" if works else "no-path", (group.node,), group.luns)

    def _progress(self, placed: _Placed, names: Names, nodes: Collection[str], silent: set[str]) -> MaintenanceWindow:
        graph, window = self._graph, placed.window
        paths, lost, awaited = 0, defaultdict[int, list[str]](list), 0
        for place, luns, is_back in self._paths(placed, nodes, silent):
            paths += len(luns)
            awaited |= placed.bits[place]
            if not is_back:
                lost[place] += luns
        missing = tuple(self._missing(placed, lost, names, silent))
        outages = [each for each in graph.outages if each.end >= window.start]
        restarts = [time for node in window.nodes if (time := graph.watched.get(node, (0,))[0]) > window.start]
        returns = [each.end for each in outages if each.over & awaited and each.end != math.inf]
        subjects = [part_name(part, graph, names) for part in placed.parts]
        return replace(
            entry(window),
            subject=listed(subjects) if len(subjects) == len(window.parts) else window.subject,
            state="overdue" if missing and placed not in self._active else "active",
            paths=paths,
            paths_back=paths - sum(map(len, lost.values())),
            missing=missing,
            steady_since=None if missing else int(max([0, *restarts, *returns])),
            was_down=bool(restarts)
            or not silent.isdisjoint(window.nodes)
            or any(each.over & placed.taken and each.start >= window.start for each in outages)
            or any(window.connections[place][0] not in silent for place in placed.own & lost.keys()),
        )

    def _paths(
        self, placed: _Placed, nodes: Collection[str], silent: set[str]
    ) -> Iterator[tuple[int, Collection[str], bool]]:
        """Yield the paths that worked before: a connection of the window, LUNs, and whether they work now.

        Nodes and LUNs that were removed on purpose are left out, and so is what only other windows take.
        """
        graph, groups = self._graph, defaultdict(list)
        for group in graph.luns:
            groups[group.node].append(group)
        others = union(each.taken for each in self._open) & ~placed.taken
        for places, wwids in placed.window.worked:
            by_node, luns = defaultdict[str, list[int]](list), frozenset(wwids)
            for place in placed.places(places):
                if not placed.bits[place] & others:
                    by_node[placed.window.connections[place][0]].append(place)
            for node, own in by_node.items():
                if node in silent or (node in nodes and not groups[node]):
                    yield from ((place, luns, False) for place in own)
                    continue
                for group in groups[node]:
                    works, shared = group.usable & ~graph.down & ~group.marginal, luns.intersection(group.luns)
                    yield from ((place, shared, bool(placed.bits[place] & works)) for place in own if shared)

    def _far_end(self, portal: str, names: Names) -> str:
        """Return a target port in words. Its id has only one of the targets at a portal, maybe not that of the LUN."""
        return names.own.get(f"array-port:{self._graph.notes.ports.get(portal, portal)}", portal)

    def _is_given_up(self, bit: int) -> bool:
        if not bit or (found := self._graph.first_of(bit)).session != GONE:
            return False
        return self._graph.initiators[found.node, found.initiator].transport in ("nvme-tcp", "nvme-rdma")

    def _missing(
        self, placed: _Placed, lost: dict[int, list[str]], names: Names, silent: set[str]
    ) -> Iterable[MissingPaths]:
        window = placed.window
        unheard = silent & {*window.nodes, *(window.connections[place][0] for place in lost)}
        found = [MissingPaths(node, f"{node} does not report all its paths") for node in in_order(unheard)]
        for place, luns in lost.items():
            node, near, far = window.connections[place]
            if node not in silent:
                ends = f"from {names.host_port(node, near)} to {self._far_end(far, names)}"
                some = names.luns(luns) if len(luns) <= _MISSING_NAMED else count(len(luns), "LUN")
                text = f"{node} lacks the path {ends} for {some}"
                found.append(MissingPaths(node, text, near, far, len(luns), self._is_given_up(placed.bits[place])))
        links, named = _links(self._graph), {each.node for each in found}
        for node, name in window.links:
            if node not in named and (node in silent or links.get((node, name), UP) != UP):
                found.append(MissingPaths(node, f"{node} reports no link on {name}", name))
        return sorted(found, key=lambda each: natural(each.node))
