"""One LUN on all nodes: its row of the matrix, with its paths, users and problems."""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final

from msgspec import Struct
from msgspec.structs import asdict, replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harm import harm
from pathfleet.core.doctor.impacts import impacts
from pathfleet.core.doctor.problems.outputs import Harm, Problem, ProblemImpact, Unchecked
from pathfleet.core.doctor.rules import RULES
from pathfleet.core.doctor.rules.guests import STUCK_CODES
from pathfleet.core.fabric.answers.lookup import by_label, find_lun
from pathfleet.core.fabric.answers.lun_paths import LunPath
from pathfleet.core.facts.vendors import REQUIREMENTS
from pathfleet.core.maps.health import Flag, Hold, rank
from pathfleet.core.matrix import reason
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.heads import age
from pathfleet.core.matrix.hold import hold_of
from pathfleet.core.matrix.matrix import AgedCell, Lun, LunHead, State
from pathfleet.core.report import cause_users as users
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.users import Users
from pathfleet.core.text import typed_names
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.words import listed
from pathfleet.core.use import texts
from pathfleet.core.use.contents import ObjectOnLun, incomplete_nodes, objects_on
from pathfleet.core.use.reports import current_users
from pathfleet.core.use.states import Need, Use, UseState, use_of
from pathfleet.core.view.luns.answer import StorageHealth
from pathfleet.core.view.luns.health import storage_health
from pathfleet.core.view.view import View
from pathfleet.errors import BadRequest, NotFound

_ASTRAY: Final = {rule.code for rule in RULES if rule.harm == "other-lun"}


class LunUser(Struct, frozen=True):
    """A `guest`, `mount`, `program`, `zfs-pool` or `volume-group`, a `stopped-guest` that needs the LUN, or a `disk`.

    A `disk` is a single path that something uses without the map.
    """

    kind: str
    name: str


class LunOnNode(AgedCell, frozen=True, kw_only=True, rename="kebab"):
    """The cell of a node with the name of its `map`, its paths, guests and mounts.

    Without `users-known`, the guests and mounts are those of the last report, or there may be more. `hold`: how long
    its I/O is still queued without a path. `hold-reason`: the `reason` with that in words. `needs`: why the node
    must reach the LUN even without a user. `use-reason`: `use` and `needs` in words, if no user is known.
    """

    node: str
    map: str | None
    paths: tuple[LunPath, ...]
    users: tuple[LunUser, ...]
    users_known: bool
    hold: Hold | None = None
    hold_reason: str | None = None
    use: UseState = "unknown"
    needs: tuple[Need, ...] = ()
    use_reason: str | None = None


class LunStatus(LunHead, frozen=True, kw_only=True, rename="kebab"):
    """A LUN on the `nodes` that have it, should have it, or may have it because they do not report.

    `problems` and `advice` are those of the status that name the LUN, or concern all LUNs of one of these nodes.
    `other-problems` counts the rest, without notices and muted ones. `harm` is only that to this LUN. `unknown`:
    sentences about what is left out. `names`: those that admins gave to the components in its paths, by id. `absent`:
    the other nodes, which have no map of it and need none. `array-name`: what texts call its array. `namesakes`: a
    warning if its name also stands for other LUNs. `storage`: the storage with the requested name.
    `contents`: what lies on it, as far as a node has it active. The nodes in `contents-unknown` may have more.
    """

    nodes: tuple[LunOnNode, ...]
    problems: tuple[Problem, ...]
    advice: tuple[Problem, ...]
    harm: tuple[Harm, ...]
    other_problems: int
    unexamined: tuple[Unchecked, ...]
    unknown: tuple[str, ...]
    names: Mapping[str, str]
    absent: tuple[str, ...] = ()
    array_name: str | None = None
    namesakes: str | None = None
    impacts: tuple[ProblemImpact, ...] = ()
    storage: StorageHealth | None = None
    contents: tuple[ObjectOnLun, ...] = ()
    contents_unknown: tuple[str, ...] = ()


def lun_status(view: View, name: str, now: float, *, only: str | None = None) -> LunStatus:
    """Return the LUN with a typed name, on all nodes or `only` one. Raises NotFound, BadRequest if several fit."""
    lun = view.matrix.lun(name, int(now)) or view.matrix.lun(wwid_named(view, name), int(now))
    if lun is None:
        raise NotFound(_not_found(view, name))
    findings = view.findings(now)
    examined = replace(view.examined(now), noticed=view.noticed)
    everywhere = _cells(lun, examined)
    cells = {node: cell for node, cell in everywhere.items() if only in (None, node)}
    absent = tuple(node for node in examined.nodes if node not in everywhere)
    columns = [examined.columns[node] for node in cells]
    blocked = examined.blocking((node, [lun.wwid]) for node in cells) if examined.blocking else users.Blocked()
    known_users = current_users(columns)
    without_holds = _on_nodes(view, lun.wwid, cells, known_users, examined)
    nodes = tuple(_with_hold(cell, examined.columns[cell.node], lun.wwid, int(now)) for cell in without_holds)

    def is_shown(problem: Problem) -> bool:
        return _concerns(problem, lun, cells, examined) and _is_on(problem, lun.wwid, only)

    problems = tuple(filter(is_shown, findings.problems))
    harms = harm(problems, examined, lun.wwid)
    fields = asdict(lun)
    fields["nodes"] = nodes
    return LunStatus(
        **fields,
        problems=problems,
        advice=tuple(filter(is_shown, findings.advice)),
        harm=harms,
        impacts=impacts(problems, harms, examined, lun.wwid),
        other_problems=sum(map(_counts, findings.problems)) - sum(map(_counts, problems)),
        unexamined=tuple(_unexamined_on(cells, findings.unexamined)),
        unknown=(*_unknown(nodes, known_users, examined), *blocked.doubts),
        names=_names_of_parts(nodes, view.fabric.own_names),
        absent=absent,
        array_name=view.fabric.array_name(lun.wwid),
        namesakes=namesakes(view, name, lun.wwid) or namesakes(view, lun.known_as, lun.wwid),
        storage=storage_health(view, name, now),
        contents=() if only else objects_on(lun.wwid, examined.columns),
        contents_unknown=incomplete_nodes(columns),
    )


def _on_nodes(
    view: View, wwid: str, cells: Mapping[str, AgedCell], known_users: Mapping[str, Users], examined: Examined
) -> Iterator[LunOnNode]:
    """Yield each cell of a LUN with its map, paths and users."""
    paths_by_node = view.fabric.paths(wwid)
    for node, cell in cells.items():
        column = examined.columns[node]
        use = use_of(wwid, node, examined.evidence_of_use)
        paths = paths_by_node.get(node, ())
        if cell.state is State.UNKNOWN:
            paths = tuple(replace(path, state="unknown") for path in paths)
        has_current_users = view.fabric.host(node).users is not None and not column.doubt
        yield LunOnNode(
            **asdict(cell),
            node=node,
            map=column.name_of(wwid),
            paths=paths,
            users=tuple(_users(view, node, wwid, use)),
            use=use.state,
            needs=use.needs,
            use_reason=texts.reason(use),
            users_known=has_current_users and not users.incomplete([node], known_users),
        )


def _unexamined_on(nodes: Collection[str], unexamined: Iterable[Unchecked]) -> Iterator[Unchecked]:
    """Yield the checks that did not run on some of these nodes, each with only those nodes."""
    for check in unexamined:
        if affected := tuple(node for node in check.nodes if node in nodes):
            yield replace(check, nodes=affected)


def _names_of_parts(nodes: Iterable[LunOnNode], own_names: Mapping[str, str]) -> dict[str, str]:
    """Return by id the names that admins gave to the fabrics, switches and controllers in the paths of a LUN."""
    paths = (path for node in nodes for path in node.paths)
    part_ids = {part_id for path in paths for part_id in (path.fabric, path.controller, *path.switches)}
    return {part_id: name for part_id, name in own_names.items() if part_id in part_ids}


def namesakes(view: View, name: str, wwid: str) -> str | None:
    """Return a warning if a name of this LUN is also the storage or the label of others."""
    others = sorted(
        (lun for lun in view.matrix.known_by(name) if lun.wwid != wwid), key=lambda lun: rank(lun.cluster_state)
    )
    if not others:
        return None
    word, luns = name.strip(), listed(f"{lun.wwid} ({lun.cluster_state.value})" for lun in others)
    what = "is also a storage on" if all(word in lun.storages for lun in others) else "also stands for"
    return f"{word} {what} {'other LUNs' if others[1:] else 'another LUN'}: {luns}"


def _with_hold(cell: LunOnNode, column: Column, wwid: str, now: int) -> LunOnNode:
    """Return a cell with how long its I/O still waits."""
    held = hold_of(cell, column, wwid, now)
    if held is None:
        return cell
    if cell.use == "unused":  # no I/O waits, so its text has no countdown
        return replace(cell, hold=held)
    others = MapDetail(tuple(flag for flag in cell.flags if flag != Flag.QUEUEING))
    shown = replace(column.maps[wwid], paths_total=cell.paths_total or 0)
    return replace(cell, hold=held, hold_reason=f"{reason.of_report(shown, others)}; {held}")


def _is_on(problem: Problem, wwid: str, node: str | None) -> bool:
    """Return whether a problem of a LUN matters on a node. One that sends writes astray does on all."""
    if node is None or problem.code in _ASTRAY:
        return True
    nodes_with_lun = [name for cells in problem.cells if wwid in cells.luns for name in cells.nodes]
    nodes = nodes_with_lun or problem.nodes
    return not nodes or node in nodes


def _counts(problem: Problem) -> bool:
    return problem.mute is None and problem.severity != "info" and problem.is_monitored


def wwid_named(view: View, name: str) -> str:
    """Return the WWID of the LUN that a name stands for, or else the name."""
    known, notes = view.known_luns(), view.fabric.stored_notes
    if wwid := find_lun(name, known, notes):
        return wwid
    expected = view.matrix.expectations
    if below := sorted(wwid for wwid in dict(known) if wwid in expected and name.strip() in expected[wwid].storages):
        if below[1:]:
            raise BadRequest(
                {"LUN": f"storage {name} has several LUNs: {listed(map(view.fabric.names.lun, below), 8)}"}
            )
        return below[0]
    if wwid := by_label(name, view.matrix.labels) or view.matrix.formerly_labeled(name):
        from pathfleet.core.use.guests.located import Whereabouts  # noqa: PLC0415 - only labels need it

        guests = Whereabouts(view.matrix.columns, view.fabric.stopped).everywhere()
        if any(guest.is_called(name) for guest in guests):
            raise NotFound(f"{name.strip()} is a guest; the LUN with that label is {wwid}")
        return wwid
    return find_lun(name, known, notes, by_piece=True) or name


def _not_found(view: View, name: str) -> str:
    text, columns = name.strip()[:127], view.matrix.columns
    if not columns:
        return "no node has reported yet; start the service pathfleet-agent on each node"
    if (node := typed_names.node(text, columns)) in columns:
        return f"{text} is a node, not a LUN: `pathfleet status {argument(node, 'NODE')}` shows it"
    with suppress(NotFound):
        view.fabric.named(text)
        return f"{text} is a SAN component, not a LUN: `pathfleet impact {shlex.quote(text)}` shows what needs it"
    hint = typed_names.lun_hint(text, [*view.known_luns(), *view.matrix.labels.items()])
    clauses = [f"no node reports a LUN {text!r}{hint}"]
    if unsure := [node for node, column in columns.items() if column.doubt or column.gap]:
        clauses.append(f"the LUNs of {listed(typed_names.in_order(unsure))} are not all known")
    if view.fabric.trouble:
        clauses.append(view.fabric.trouble)
    return "; ".join((*clauses, "no known guest has that name", "`pathfleet status --all` lists all LUNs"))


def _cells(lun: Lun, examined: Examined) -> dict[str, AgedCell]:
    """Return the cells of a LUN, with one for each node that may have it without saying so."""

    def unknown(column: Column) -> AgedCell | None:
        doubt = column.doubt or column.gap
        return AgedCell(State.UNKNOWN, None, None, doubt, age=age(column, examined.now)) if doubt else None

    found = ((node, lun.nodes.get(node) or unknown(examined.columns[node])) for node in examined.nodes)
    return {node: cell for node, cell in found if cell}


def _users(view: View, node: str, wwid: str, use: Use) -> Iterator[LunUser]:
    host = view.fabric.host(node)
    yield from (LunUser(each.kind, each.name) for each in use.users)
    for disk in (each for each in host.bare if each.wwid == wwid):
        yield LunUser("disk", f"{listed(disk.users) or 'a program'} (on {disk.device}, without a map)")
    yield from (LunUser("stopped-guest", need.name) for need in use.needs if need.kind == "stopped-guest")


def _concerns(problem: Problem, lun: Lun, nodes: Collection[str], examined: Examined) -> bool:
    """Return whether a problem names a LUN, or names none and is about the cluster or one of its nodes."""
    if problem.subject == lun.wwid or any(lun.wwid in cells.luns for cells in problem.cells):
        return True
    if problem.code in STUCK_CODES:
        return False
    if problem.kind == "cause":
        causes = (cause for cause in examined.causes if cause.id == problem.cause)
        return any(lun.wwid in (*cause.luns, *(disk.wwid for disk in cause.disks)) for cause in causes)
    if problem.kind == "storage":
        return problem.subject in lun.storages or not lun.storages
    if _is_about_other_luns(problem, lun):
        return False
    return not problem.nodes or any(node in nodes for node in problem.nodes)


def _is_about_other_luns(problem: Problem, lun: Lun) -> bool:
    """Return whether a problem that does not name a LUN is limited to others: by name, by protocol or by array."""
    names_luns = problem.kind == "lun" or (problem.cells and not problem.cause)
    if names_luns or is_of_other_protocol(problem.code, lun.wwid):
        return True
    if problem.code != "array-setting-harmful" or not lun.array:
        return False
    requirement = REQUIREMENTS.get(problem.id.removeprefix(f"{problem.code}:"))
    return requirement is not None and requirement.is_for_another(lun.array)


def is_of_other_protocol(code: str, wwid: str) -> bool:
    """Return whether a problem of a node is only about NVMe and the LUN is certainly SCSI, or the reverse."""
    if code.startswith("nvme-"):
        return wwid.startswith("3")
    return code == "recheck-wwid-off" and wwid.startswith(("uuid.", "eui.", "nvme."))


def _unknown(nodes: Sequence[LunOnNode], known: Mapping[str, Users], examined: Examined) -> Iterator[str]:
    """Yield a sentence for each kind of thing that is not known, with its nodes."""
    partial, alike = users.incomplete((each.node for each in nodes), known), defaultdict[str, list[str]](list)
    for each in nodes:
        if each.state is State.UNKNOWN and examined.columns[each.node].doubt:
            last = "Its paths, guests and mounts on {} are those of the last report."
            alike[last if each.paths or each.users else "It may have paths, guests and mounts on {}."].append(
                each.node
            )
            continue
        if len(each.paths) < (each.paths_total or 0):
            alike["The ports of some of its paths on {} are unknown."].append(each.node)
        if not (each.users_known or each.node in partial):
            alike["Its guests and mounts on {} are unknown."].append(each.node)
    yield from (text.format(listed(of)) for text, of in alike.items())
    yield from users.caveats(partial, known)
    if examined.forgotten:
        yield f"Its paths, guests and mounts on {listed(examined.forgotten)} are unknown, because no agent runs there."
