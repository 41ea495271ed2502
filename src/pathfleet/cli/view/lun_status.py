"""The pages of `pathfleet status LUN` and `status GUEST`: the problems, and the paths with their ports."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from pathfleet.api.client.ask import Asker
from pathfleet.cli.doctor.problem_lines import labeled, problem_lines, unexamined_lines
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.cells import port_cell
from pathfleet.cli.terminal.render import STYLES, Line
from pathfleet.cli.view.words import print_last_outage
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.maps.health import Flag, rank
from pathfleet.core.matrix.matrix import State
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.words import count, listed
from pathfleet.core.view.lun_status import LunOnNode, LunStatus
from pathfleet.settings import Settings

if TYPE_CHECKING:
    from pathfleet.core.fabric.answers.lun_paths import LunPath
    from pathfleet.core.view.guest_status import FoundGuests, GuestStatus

#: Without `--all`, the page lists this number of nodes, the paths of fewer, and this number of users for each.
_NODES, _NODES_WITH_PATHS, _USERS = 16, 4, 8
#: Nor does it list more of what lies on the LUN.
_OBJECTS: Final = 12
#: A degraded LUN with only these flags still completes its I/O.
_HARMLESS: Final = frozenset(
    (Flag.BELOW_EXPECTED, Flag.SINGLE_DOMAIN, Flag.NON_PREFERRED_GROUP, Flag.MIXED_PRIORITIES)
)
#: The problems with which a LUN fails I/O although its paths work.
_FAILING: Final = {
    "io-failed": "had I/O errors",
    "luns-read-only-in-use": "is read-only",
    "size-differs": "differs in size",
    "two-writers": "has two writers",
    "thin-pool-full": "has a full thin pool",
    "thin-pool-failed": "has a failed thin pool",
}
_ABSENT: Final = 6
_PREFIXES: Final = {
    "volume-group": "volume group ",
    "zfs-pool": "ZFS pool ",
    "stopped-guest": "stopped ",
    "program": "program ",
}


def show(
    current: Settings, name: str, output: str, *, everything: bool, details: bool, node: str | None = None
) -> None:
    """Print a LUN, else a guest, else any object with the name. Raises StoreError, NotFound, BadRequest."""
    asker = Asker(current)
    found = None if node else asker.of_agent("lun", LunStatus, {"name": name}) or _guests(asker, name)
    if found is None:
        from pathfleet.cli.lookup.any_status import show_other  # noqa: PLC0415

        found = show_other(current, asker, name, node, output, everything=everything)
    if found is None:
        return
    if isinstance(found, LunStatus):
        render.show(found, output, partial(_print, found, everything=everything, details=details))
    else:
        render.show(found, output, partial(_print_guests, found, asker, details=details))
        if output == "table":
            print_last_outage(asker, name)


def _guests(asker: Asker, name: str) -> FoundGuests | None:
    from pathfleet.core.view.guest_status import FoundGuests  # noqa: PLC0415

    found = asker.of_agent("guests", FoundGuests, {"name": name})
    return found if found and found.guests else None


def _print_guests(found: FoundGuests, asker: Asker, *, details: bool) -> None:
    width = render.terminal_width()
    for place, guest in enumerate(found.guests):
        if place:
            render.put("")
        _print_guest(guest, asker, width, details=details)
        for lun in guest.luns:
            render.put("")
            _print_lun_of_guest(lun, guest.node, width, details=details)
    if found.more:
        render.print_lines(_text(f"and {count(found.more, 'more guest')} of that name", width, "dim"))


def _print_guest(guest: GuestStatus, asker: Asker, width: int | None, *, details: bool) -> None:
    """Print the health of a guest, what happens to its I/O, and its problems."""
    from pathfleet.cli.load.tables import diagnoses_of, sentence_lines  # noqa: PLC0415

    lines = [*_text(guest.title, width, _title_style(guest))]
    is_running = guest.state == "running"
    has_io = is_running and guest.health in (State.OPTIMAL, State.DEGRADED) and not guest.io_failed
    diagnoses = diagnoses_of(asker, guest.name, guest.node) if has_io else []
    if is_running:
        cells = [(f"LUN {lun.label}", cell) for lun in guest.luns for cell in lun.nodes]
        # the samples can be newer than the states of the LUNs
        is_stalled = any(diagnosis.verdict == "stalled" for diagnosis in diagnoses)
        may_not_continue = guest.unknown or guest.io_failed or is_stalled
        lines += _fate_of_io(cells, None if may_not_continue else guest.health, width)
    lines += problem_lines((*guest.problems, *guest.advice), (), width, details=details, rest=None)
    if guest.luns:
        lines += unexamined_lines(guest.luns[0].unexamined, width, details=details)
    lines += _unknown_lines(guest.unknown, width)
    if guest.elsewhere:
        lines += _text(" ".join(guest.elsewhere), width)
    render.print_lines(lines)
    render.print_lines(line for diagnosis in diagnoses for line in sentence_lines(diagnosis))


def _title_style(guest: GuestStatus) -> str:
    """Return the style of a guest's title. A guest can be worse off than the paths of its LUNs."""
    if guest.run_state in ("paused", "dead-disk"):
        return _bold(State.FAILED)
    if guest.health is None:
        return "bold"
    if guest.io_failed and guest.health is State.OPTIMAL:
        return _bold(State.DEGRADED)
    return _bold(guest.health)


def _bold(state: State) -> str:
    return f"bold {STYLES[state.value].removeprefix('bold ')}"


def _print_lun_of_guest(lun: LunStatus, node: str, width: int | None, *, details: bool) -> None:
    """Print the state and the paths of a LUN on the node of its guest."""
    if not lun.nodes:
        render.print_lines(_text(f"LUN {lun.label}: {node} reports no map of it", width))
        return
    cell = lun.nodes[0]
    render.print_lines(_text(f"LUN {lun.label}: {cell.state.value}, {cell.hold_reason or cell.reason}", width))
    if cell.paths:
        _print_paths(lun.nodes, lun.names, details=details)


def _unknown_lines(texts: Sequence[str], width: int | None) -> Iterator[Line]:
    for text in texts:
        yield from labeled("unknown", STYLES["unknown"], text, width)


def _print(found: LunStatus, *, everything: bool, details: bool) -> None:
    width, rest = render.terminal_width(), f"pathfleet status --all {argument(found.known_as, 'LUN')}"
    problems = (*found.problems, *found.advice)
    lines = [*_head(found, width)]
    lines += problem_lines(
        problems, found.harm, width, impacts=found.impacts, details=details, rest=None if everything else rest
    )
    if found.other_problems:
        lines += _text(f"{count(found.other_problems, 'problem')} elsewhere: `pathfleet status`", width, "dim")
    lines += unexamined_lines(found.unexamined, width, details=details)
    lines += _unknown_lines(found.unknown, width)
    render.print_lines(lines)
    for nodes, most, table, what in (
        (found.nodes, _NODES, partial(_print_nodes, everything=everything), "{}"),
        (
            [each for each in found.nodes if each.paths],
            _NODES_WITH_PATHS,
            partial(_print_paths, names=found.names, details=details),
            "the paths of {}",
        ),
    ):
        if shown := _chosen(nodes, None if everything else most):
            render.put("")
            table(shown)
        if more := len(nodes) - len(shown):
            render.print_lines(_text(f"to show {what.format(count(more, 'more node'))}: `{rest}`", width, "dim"))
    if found.contents:
        render.put("")
        _print_contents(found, None if everything else _OBJECTS, rest)


def _print_contents(status: LunStatus, most: int | None, command_for_all: str) -> None:
    rows = []
    for item in status.contents[:most]:
        kind = f"{item.kind}, {item.file_system}" if item.file_system else item.kind
        rows.append((item.name, kind, item.uuid or "-", render.size(item.size) if item.size else "-", item.text))
    render.print_table(("ON THE LUN", "KIND", "UUID", "SIZE", "STATE"), rows)
    notes = []
    if more := len(status.contents) - len(rows):
        notes.append(f"to show {more} more: `{command_for_all}`")
    if status.contents_unknown:
        notes.append(f"more may be active on {listed(status.contents_unknown)}")
    for note in notes:
        render.print_paragraph(note, "dim")


def _text(text: str, width: int | None, style: str = "", indent: int = 0) -> Iterator[Line]:
    return render.paragraph(text, style, width, [(" " * indent, "")])


def _is_failing(problem: Problem) -> bool:
    return problem.code in _FAILING and problem.severity == "error" and problem.plugin != "OK"


def _head(lun: LunStatus, width: int | None) -> Iterator[Line]:
    """Yield the state of a LUN, what that means for I/O, and what the LUN is."""
    counts = Counter(cell.state for cell in lun.nodes) or Counter([lun.cluster_state])
    worst_first = sorted(counts, key=rank)
    states = ", ".join(f"{state.value} on {count(counts[state], 'node')}" for state in worst_first)
    failures = [_FAILING[problem.code] for problem in lun.problems if _is_failing(problem)]
    if not lun.nodes:
        summary = "unknown, on no node"
    elif failures:
        summary = f"{', '.join(dict.fromkeys(failures))}; its paths are {states}"
    else:
        summary = states
    yield from _text(f"{lun.label}: {summary}", width, _bold(State.FAILED if failures else worst_first[0]))
    if lun.namesakes:
        yield from labeled("warning", STYLES["degraded"], lun.namesakes, width)
    yield from _fate_of_io([(cell.node, cell) for cell in lun.nodes], None if failures else worst_first[0], width)
    yield from _text(", ".join(_facts(lun)), width, indent=2)
    if lun.storage:
        yield from _text(lun.storage.text, width, "bold")
    if lun.absent:
        yield from _text(f"no map on {listed(lun.absent, _ABSENT)}, and none expected", width, indent=2)


def _facts(lun: LunStatus) -> Iterator[str]:
    """Yield the known facts that identify a LUN, without those that its label or the name of its array repeats."""
    if lun.wwid != lun.label:
        yield lun.wwid
    if lun.alias not in (None, lun.label):
        yield f"alias {lun.alias}"
    if lun.size:
        yield render.size(lun.size)
    if lun.transport is not None:
        yield lun.transport
    if lun.array_name is not None:
        yield lun.array_name
    is_model_in_name = lun.array and lun.array in (lun.array_name or "")
    if lun.array is not None and not is_model_in_name:
        yield lun.array
    if lun.number is not None:
        yield f"number {lun.number}"
    if lun.storages:
        yield f"storage {listed(lun.storages)}"


def _fate_of_io(cells: Sequence[tuple[str, LunOnNode]], worst: State | None, width: int | None) -> Iterator[Line]:
    """Yield what the states of these named cells mean for I/O: the shortest wait, or that it goes on."""
    if held := [(name, cell.hold) for name, cell in cells if cell.hold]:
        first = min(
            (hold for _, hold in held), key=lambda hold: (hold.indefinitely, hold.seconds != 0, hold.seconds or 0)
        )
        yield from _text(f"On {listed(name for name, hold in held if hold == first)}, {first}.", width, "red")
    elif worst is State.DEGRADED and all(
        cell.state in (State.OPTIMAL, State.DEGRADED) and _HARMLESS.issuperset(cell.flags) for _, cell in cells
    ):
        yield from _text("I/O continues on the remaining paths.", width)


def _chosen(nodes: Sequence[LunOnNode], most: int | None) -> list[LunOnNode]:
    """Return the worst nodes and those with guests, in their order."""

    def urgency(each: LunOnNode) -> tuple[int, bool, bool]:
        is_calm = not each.flags and all(path.state in ("usable", "standby") for path in each.paths)
        return rank(each.state), is_calm, all(user.kind == "volume-group" for user in each.users)

    chosen = {each.node for each in sorted(nodes, key=urgency)[:most]}
    return [each for each in nodes if each.node in chosen]


def _print_nodes(nodes: Sequence[LunOnNode], *, everything: bool) -> None:
    rows, reasons = [], defaultdict[str, list[str]](list)
    for each in nodes:
        counted = "-" if each.paths_total is None else f"{each.paths_active}/{each.paths_total}"
        paths, age = "?" if each.state is State.UNKNOWN else counted, "-" if each.age is None else f"{each.age} s"
        rows.append((each.node, each.state.value, paths, age, _users(each, len(each.users) if everything else _USERS)))
        if each.state is not State.OPTIMAL or each.flags:
            reasons[each.hold_reason or each.reason].append(each.node)
        if each.use_reason:
            reasons[each.use_reason].append(each.node)
    render.print_table(("NODE", "STATE", "PATHS", "AGE", "USED BY"), rows)
    for reason, of in reasons.items():
        render.print_paragraph(f"{listed(of)}: {reason}", "dim")


def _users(node: LunOnNode, most: int) -> str:
    names = listed((_PREFIXES.get(each.kind, "") + each.name for each in node.users), most)
    if node.users_known:
        return names or "-"
    return f"{names}; maybe others" if names else "?"


def _print_paths(nodes: Sequence[LunOnNode], names: Mapping[str, str], *, details: bool) -> None:
    def short(part: str | None) -> str:
        return names.get(part or "") or (part or "").partition(":")[2].rpartition("/")[2]

    def initiator(path: LunPath) -> str:
        name = path.initiator_name or path.initiator_device
        if name and path.initiator.startswith("0x") and not details:
            return name  # two WWPNs do not fit into 80 columns
        return port_cell(path.initiator, path.initiator_name, path.initiator_device)

    rows = [
        {
            "NODE": node.node,
            "STATE": each.state,
            "INITIATOR": initiator(each),
            "TARGET": port_cell(portal_of(each.target), each.target_name),
            "FABRIC": short(each.fabric),
            "SWITCH": ">".join(map(short, each.switches)),
            "CONTROLLER": short(each.controller),
            "WINDOW": str(each.maintenance or ""),
        }
        for node in nodes
        for each in node.paths
    ]
    heads = [head for head in rows[0] if any(row[head] for row in rows)]
    render.print_table(heads, ([row[head] or "-" for head in heads] for row in rows))
