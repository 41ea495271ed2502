"""`pathfleet node`: everything about one node, from the node itself or from its last report.

Agents answer for another node, so the view and the readers of this node are imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import shlex
from collections import Counter
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.api.client.ask import Asker
from pathfleet.api.client.client import Client
from pathfleet.cli.client import this_node
from pathfleet.cli.doctor.problem_lines import advice_in_brief, problem_lines
from pathfleet.cli.fabric.causes import lines as cause_lines
from pathfleet.cli.maps.maps import print_grouped_maps, print_map, print_maps, warn_unchecked
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.cells import IO_ERRORS, flags_cell, lun_cell, port_cell
from pathfleet.cli.view.grid import other_flags
from pathfleet.cli.view.node_names import complete_node, unknown_node
from pathfleet.cli.view.words import daemon_of, short
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.fabric.answers.messages import NodePort, NodePorts, PortHardware
from pathfleet.core.fabric.model.ids import Mode
from pathfleet.core.fabric.model.naming import device_of
from pathfleet.core.maps.health import Health, rank
from pathfleet.core.maps.listing import Answer, MapRow
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.matrix.matrix import NodeRow, State
from pathfleet.core.report.fabric import ReportedConnection
from pathfleet.core.report.notes import Notes, labeled, port_name
from pathfleet.core.text import typed_names
from pathfleet.core.text.words import count
from pathfleet.core.traffic.path_names import named_map
from pathfleet.core.view.known_node import NodeKnown, NodeReadiness, ReportedMap
from pathfleet.errors import PathfleetError, StoreError
from pathfleet.settings import Settings

if TYPE_CHECKING:
    from pathfleet.store import Store


#: The paths of more maps with problems are shown on request.
_MAPS = 3
_NO_REPORT = "the cluster store has no report of this node"
#: A narrower terminal has no room for addresses.
_WIDE: Final = 120
_PORT_STYLES: Final = {"up": "usable", "down": "down", "no-login": "down", "unknown": "unknown"}


class NodeAnswer(Struct, frozen=True, rename="kebab"):
    """Everything about a node. `node` is its row in the matrix, null if the store does not have it.

    `source` is `multipathd` or `agent` with the current maps in `answer`, or `store` with only the last report;
    `remark` says why. `reported` has the LUNs that are not in `answer`. `failed_connections` has those of the last
    report, if the source is `store`. `causes` explain failures on the node. `advice` omits what is muted.
    `hardware` has its HBA ports and NICs. `problems` has its problems that are none of the causes.
    `readiness` is the answer of `pathfleet ready`, null without the store.
    """

    node: NodeRow | None
    source: str
    remark: str | None = None
    answer: Answer | None = None
    reported: list[ReportedMap] | None = None
    failed_connections: list[ReportedConnection] | None = None
    causes: list[CauseEntry] = []
    advice: list[Problem] = []
    hardware: NodePorts = NodePorts()
    problems: list[Problem] = []
    readiness: NodeReadiness | None = None


@click.command()
@click.argument("name", shell_complete=complete_node)
@click.option("--paths", is_flag=True, help="Show the paths of all maps, not only of maps with problems.")
@click.option("--fabric", is_flag=True, help="Show its connections to arrays, and where they are read from.")
@render.output_option()
@click.pass_context
def node(ctx: click.Context, name: str, output: str, *, paths: bool, fabric: bool) -> None:
    """Show one node with its HBAs, NICs, maps, paths and versions.

    Reads this node's multipathd directly, and other nodes through the agent on this node. If that fails, shows the
    last report of the node.

    Exit code: 0; 69 if there is no such node, or nothing can be read about it.
    """
    if fabric:
        from pathfleet.cli.fabric import connections

        connections.show(this_node.settings(ctx), name, output)
        return
    current, known, trouble = this_node.settings(ctx), NodeKnown(), None
    asker = Asker(current)

    async def of_store(store: Store) -> NodeKnown:
        from pathfleet.cluster.view.known_node import known_of

        return known_of(await asker.view(store), name, current.node)

    try:
        known = asker.ask("node", NodeKnown, of_store, {"name": name})
    except StoreError as error:
        trouble = str(error)
    found = _found(current, name, known, trouble)
    found = replace(found, advice=known.advice, problems=known.problems, readiness=known.readiness)
    name = found.node.node if found.node else name
    found = replace(found, hardware=_ask_ports(current, name, known, is_reachable=found.source != "store"))
    render.show(found, output, lambda: _print(name, found, known, paths=paths))
    if known.names_trouble:
        render.warn(known.names_trouble)


def _found(current: Settings, name: str, known: NodeKnown, trouble: str | None) -> NodeAnswer:
    name = typed_names.node(name, (current.node, *known.nodes))
    if name == current.node:
        import asyncio

        from pathfleet import local_maps

        answer = known.marked(asyncio.run(local_maps.maps_of(current, known.paths_expected)))
        labels = {row.wwid: row.label for row in known.reported if row.label}
        answer = replace(answer, maps=[named_map(row, name, known.notes, labels) for row in answer.maps])
        if known.row is None and answer.answer not in ("maps", "no-maps"):
            raise StoreError(f"{trouble or _NO_REPORT}; and its maps cannot be read: {answer.reason}")
        return NodeAnswer(known.row, "multipathd", trouble, answer, known.without(answer), causes=known.causes)
    if trouble is None and known.row is None:
        raise unknown_node(name, known.nodes)
    try:
        maps = Client(current.api_socket_file).get(("nodes", name, "disks", "multipath"), list[MapRow])
    except PathfleetError as error:
        if trouble is not None:
            raise StoreError(f"{trouble}; and {error}") from error
        return NodeAnswer(
            known.row,
            "store",
            str(error),
            reported=known.reported,
            failed_connections=known.failed_connections,
            causes=known.causes,
        )
    answer = known.marked(Answer("maps", None, maps)) if maps else Answer("no-maps", "multipathd has no maps", [])
    return NodeAnswer(known.row, "agent", trouble, answer, known.without(answer), causes=known.causes)


def _print(name: str, found: NodeAnswer, known: NodeKnown, *, paths: bool) -> None:
    is_brief = bool(found.causes) and not paths
    width = render.terminal_width()
    _print_states(name, found)
    _print_head(name, found)
    if found.readiness:
        _print_readiness(found.readiness)
    if found.causes:
        render.put("")
        render.print_lines(cause_lines(found.causes, width, details=False, impacts=known.impacts))
    if found.problems:
        render.put("")
        rest = "pathfleet status --problems"
        render.print_lines(problem_lines(found.problems, (), width, impacts=known.impacts, rest=rest))
    if is_brief:
        render.print_lines(advice_in_brief(found.advice, width))
    elif found.advice:
        render.put("")
        render.print_lines(problem_lines(found.advice, (), width, rest="pathfleet doctor"))
    _print_ports(found.hardware)
    if found.remark is not None:
        render.tell(f"pathfleet: {found.remark}")
    render.put("")
    if found.answer is None:
        by_proxmox = found.node is not None and found.node.by_proxmox
        render.say("reported by Proxmox VE:" if by_proxmox else "last report of the node:")
        _print_reported(found.reported or [])
        _print_failed(found.failed_connections or [], name, known.notes)
        return
    if is_brief and found.answer.answer == "maps":
        print_grouped_maps(found.answer.maps)
    else:
        print_maps(found.answer)
    warn_unchecked(found.answer)
    if found.reported:
        render.put("")
        is_known = found.answer.answer in ("maps", "no-maps")
        render.say("expected on this node, but without a map:" if is_known else "expected on this node:")
        _print_reported(found.reported)
    _print_paths(name, found.answer.maps, found.causes if is_brief else [], of_all=paths)


def _print_paths(name: str, maps: list[MapRow], causes: list[CauseEntry], *, of_all: bool) -> None:
    """Print the paths of all maps, or of the first with problems that these causes do not explain."""
    explained = set[str]()
    for cause in causes:
        explained.update(wwid for cells in cause.cells if name in cells.nodes for wwid in cells.luns)

    def has_own_problem(row: MapRow) -> bool:
        return row.wwid not in explained or bool(row.other_lun or other_flags(row.flags))

    troubled = [row for row in maps if row.health is not Health.OPTIMAL or row.flags]
    unexplained = [row for row in troubled if has_own_problem(row)]
    shown = maps if of_all else unexplained[:_MAPS]
    for row in shown:
        render.put("")
        print_map(row, name)
    if (more := len(troubled) - len(shown)) > 0:
        if shown:
            render.put("")
        render.say(
            f"{count(more, 'more map' if shown else 'map')} with problems; to show the paths:"
            f" `pathfleet status {shlex.quote(name)} --all`"
        )


def _print_states(name: str, found: NodeAnswer) -> None:
    """Print how many LUNs have each state, the worst first."""
    counts = Counter(State(row.health.value) for row in (found.answer.maps if found.answer else ()))
    counts.update(row.state for row in found.reported or ())
    if states := sorted(counts, key=rank):
        text = ", ".join(f"{counts[state]:,} {state.value}" for state in states)
        if failed := sum(row.io_errors for row in (found.answer.maps if found.answer else found.reported or ())):
            text += f"; {failed:,} with {IO_ERRORS}"
        faults = {cause.id.removeprefix(Mode.UNSTEADY.value) for cause in found.causes if cause.severity != "info"}
        faults.update(problem.id for problem in found.problems if problem.severity != "info" and not problem.mute)
        if faults:  # I/O can stall on optimal maps
            text += f"; see {count(len(faults), 'problem')} below"
        render.print_lines([[(f"LUNs on {name}: {text}", "bold")]])


def _print_head(name: str, found: NodeAnswer) -> None:
    row = found.node
    if row is None:
        render.say(f"{name}: {'the cluster store cannot be read' if found.remark else _NO_REPORT}")
        return
    online = {True: "online", False: "offline", None: "online state unknown"}[row.online]
    age = "no report" if row.age is None else f"reported {row.age} s ago"
    render.say(f"{name}: {online}, multipathd {daemon_of(row)}, {age}")
    versions = row.versions
    known = f"pathfleet {versions.pathfleet or '?'}, multipath-tools {versions.multipath_tools or '?'}"
    lines = [] if row.by_proxmox else [known]
    if row.ha_maintenance:
        lines.append("Proxmox VE has it in HA's maintenance mode")
    if applied := row.apply:
        lines.append(f"applied configuration: {short(applied.digest)}")
        lines += [f"configuration not applied: {applied.error}"] if applied.error else []
        lines += [f"left out: {applied.left_out}"] if applied.left_out else []
        lines += map(str, applied.kept)
    for line in filter(None, (*lines, row.reason, *row.warnings)):
        render.say(f"  {line}")


def _print_readiness(readiness: NodeReadiness) -> None:
    if readiness.lacks:
        render.say(f"  {readiness.headline}; see `pathfleet ready {shlex.quote(readiness.node)}`")
    else:
        render.say(f"  {readiness.headline}")


def _why(row: ReportedMap) -> str:
    """Return the reason of a missing or unknown LUN, without the reason of the node, which is printed above."""
    if row.state not in (State.UNKNOWN, State.MISSING):
        return ""
    reason = row.reason if row.own_reason is None else row.own_reason
    return reason if row.since is None else f"{reason}; since {render.moment(row.since)}"


def _print_reported(maps: list[ReportedMap]) -> None:
    if not maps:
        render.print_line("no maps")
        return
    rows = [
        (
            row.state.value,
            "-" if row.paths_total is None else f"{row.paths_active}/{row.paths_total}",
            lun_cell(row.wwid, row.name, row.alias, row.label) or "-",
            row.wwid,
            render.size(row.size),
            row.transport or "?",
            flags_cell((*row.flags, IO_ERRORS) if row.io_errors else row.flags),
            _why(row),
        )
        for row in maps
    ]
    render.print_table(("STATE", "PATHS", "LUN", "WWID", "SIZE", "TRANSPORT", "PROBLEMS", "REASON"), rows)


def _print_failed(connections: list[ReportedConnection], node: str, notes: Notes) -> None:
    if connections:
        rows = [
            (
                port_cell(
                    each.initiator.name, notes.initiator_name(node, each.initiator.name), device_of(each.initiator)
                ),
                each.initiator.link or "?",
                port_cell(each.target.name, notes.target_name(each.target.name)),
                each.session,
                f"{each.luns_usable}/{each.luns}",
            )
            for each in connections
        ]
        render.put("")
        render.print_table(("INITIATOR", "LINK", "TARGET", "SESSION", "USABLE LUNS"), rows, title="failed connections")


def _ask_ports(current: Settings, node: str, known: NodeKnown, *, is_reachable: bool) -> NodePorts:
    """Return the ports of a node through the agent, or else those of its last report."""
    if not is_reachable:
        return NodePorts(known.last_ports, "only the last report is available")
    try:
        return Client(current.api_socket_file).get(("nodes", node, "multipath", "ports"), NodePorts)
    except PathfleetError as error:
        if node == current.node and known.last_ports:
            return _read_ports_here(current, known.last_ports)
        return NodePorts(known.last_ports, str(error))


def _read_ports_here(current: Settings, reported: tuple[NodePort, ...]) -> NodePorts:
    """Return the ports of this node without its agent, and so without the growth of error counters."""
    import asyncio

    from pathfleet.system.fabric.port_hardware import WAIT_SECONDS, read_ports
    from pathfleet.system.maps.sysfs import Sysfs
    from pathfleet.system.process.deadlines import waited

    read = partial(read_ports, Sysfs(Path(current.sysfs)), reported)
    try:
        return NodePorts(tuple(asyncio.run(waited("a driver", read, seconds=WAIT_SECONDS))))
    except PathfleetError as error:
        return NodePorts(reported, str(error))


def _print_ports(answer: NodePorts) -> None:
    """Print the table, if the node has ports."""
    if not answer.ports:
        return
    width = render.terminal_width()
    heads = ["HBA/NIC", "STATE", "FABRIC"]
    if answer.reason is None:
        heads += ["SPEED", "MODEL", "FIRMWARE", "ERRORS"]
    if answer.reason or width is None or width >= _WIDE:
        heads.append("ADDRESS")
    rows = []
    for port in answer.ports:
        cells = _port_cells(port)
        style = "" if port.unused else render.STYLES[_PORT_STYLES[port.state]]
        rows.append([(cells[head], style if head == "STATE" else "") for head in heads])
    render.put("")
    render.print_lines(render.table(heads, rows, width))
    if answer.reason:
        render.say(f"speed, model, firmware and errors are unknown: {answer.reason}")


def _port_cells(port: NodePort) -> dict[str, str]:
    addresses = ", ".join(map(port_name, port.addresses))
    note = "unused" if port.unused else port.hardware.bond_state
    return {
        "HBA/NIC": labeled(port.device or addresses, port.name),
        "STATE": f"{port.state}, {note}" if note else port.state,
        "FABRIC": ", ".join(port.fabrics) or "?",
        "SPEED": "-" if port.state == "down" else _speed(port.hardware),
        "MODEL": port.hardware.model or "?",
        "FIRMWARE": port.hardware.firmware or "?",
        "ERRORS": _errors(port.hardware),
        "ADDRESS": addresses,
    }


def _speed(hardware: PortHardware) -> str:
    if hardware.speed_mbit is None:
        return "?"
    lanes = f"{hardware.lanes} x " if hardware.lanes > 1 else ""
    return f"{lanes}{hardware.speed_mbit / 1000:g} Gb/s"


def _errors(hardware: PortHardware) -> str:
    counters = hardware.recent_errors or hardware.errors
    if not counters:
        return "?"
    counts = ", ".join(f"{count:,} {name}" for name, count in counters.items() if count) or "0"
    return f"{counts} in 10 min" if hardware.recent_errors else f"{counts} in total"
