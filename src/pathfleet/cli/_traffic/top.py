"""`pathfleet top`: I/O, throughput and latency by port and path, and how long I/O stalls."""

from __future__ import annotations

import asyncio
import shutil
import sys
import time
from collections.abc import Callable, Iterator

import click

from pathfleet.api._client.client import Client
from pathfleet.cli._client import this_node
from pathfleet.cli._fabric.impact import complete_component, component_id
from pathfleet.cli._terminal import render
from pathfleet.cli._terminal.cells import cluster_lun_cell, port_cell
from pathfleet.cli._terminal.render import Line
from pathfleet.core._text.typed_names import in_order
from pathfleet.core._text.words import listed
from pathfleet.core._traffic.document import INTERVAL, ClusterIo, LunIo, Pace, PortIo, Series
from pathfleet.core._traffic.rates import Rates
from pathfleet.errors import PathfleetError

_RATES = ("IOPS", "READ MB/S", "WRITE MB/S", "MS")
_STYLES = {"slow": "bold yellow", "lossy": "bold yellow", "partly-slow": "yellow", "not-measured": "dim"}
_BAD = ("slow", "lossy", "partly-slow")
#: The agent asks all nodes.
_DEADLINE_SECONDS = 150
_SILENT_SHOWN = 5

_Table = Callable[[ClusterIo], list[Line]]


@click.command()
@click.argument("components", metavar="[COMPONENT]...", nargs=-1, shell_complete=complete_component)
@click.option("--paths", is_flag=True, help="List the paths of each LUN instead of ports.")
@click.option("--stalls", is_flag=True, help="List how long the I/O of each LUN stalls when paths drop.")
@click.option("--once", is_flag=True, help="Print one page and exit, as without a terminal.")
@render.output_option()
@click.pass_context
def top(
    ctx: click.Context, components: tuple[str, ...], output: str, *, paths: bool, stalls: bool, once: bool
) -> None:
    """Show I/O, throughput and latency by port or path.

    COMPONENT selects the I/O through a node or a component, named as for `impact`. Slow ones come first, then the
    busiest.
    MS is the mean latency. REL LATENCY (in a pipe: PACE) is the relative latency, compared with other paths of the
    same LUNs.

    Exit code: 0 nothing is known to be slow; 1 a port is slow or lossy; 3 the I/O of a node is unknown.
    """
    if paths and stalls:
        raise click.UsageError("use either --paths or --stalls")
    client = Client(this_node.settings(ctx).api_socket_file, deadline_seconds=_DEADLINE_SECONDS)
    components = tuple(component_id(this_node.settings(ctx), name) for name in components)
    query = {"component": components, "luns": str(int(paths or stalls))}
    table = _stalls if stalls else _paths if paths else _ports

    def read() -> ClusterIo:
        return asyncio.run(client.get(("cluster", "multipath", "io"), ClusterIo, query))

    found = read()
    if output == "table" and sys.stdout.isatty() and not (once or stalls):
        _follow(found, read, table)
    render.show(found, output, lambda: render.print_lines(_page(found, table)))
    ctx.exit(1 if any(port.pace in _BAD for port in found.ports) else 3 if found.silent else 0)


def _follow(first: ClusterIo, read: Callable[[], ClusterIo], table: _Table) -> None:
    page = [*_page(first, table)]
    while True:
        room = max(shutil.get_terminal_size().lines - 2, 2)
        more = f"; --once prints {len(page) - room} more lines" if page[room:] else ""
        click.clear()
        render.print_lines([[(f"{time.strftime('%H:%M:%S')}  press Ctrl-C to exit{more}", "dim")], *page[:room]])
        time.sleep(INTERVAL / 2)
        try:
            page = [*_page(read(), table)]
        except PathfleetError as error:
            page = [[(str(error), "bold red")]]


def _page(found: ClusterIo, table: _Table) -> Iterator[Line]:
    texts = [f"unknown: {node}: {why}" for node, why in [*found.silent.items()][:_SILENT_SHOWN]]
    if more := [*found.silent][_SILENT_SHOWN:]:
        texts.append(f"unknown too: {listed(more)}")
    yield from ([(line, "magenta")] for text in texts for line in render.wrapped(text, render.terminal_width(), 0))
    yield from table(found)


def _ports(found: ClusterIo) -> list[Line]:
    rows = []
    for port in sorted(found.ports, key=lambda each: _urgency(each.pace, _last(each.series))):
        grown = ", ".join(f"{name} +{count}" for name, count in port.errors.items() if count)
        errors = (grown, "yellow") if grown else ("0" if port.errors else "-", "dim")
        pace = (port.outage, "red") if port.outage and render.terminal_width() else _pace(port.pace)
        rows.append([(_port_label(port), ""), *_figures(_last(port.series)), pace, errors])
    return render.table(("PORT", *_RATES, "REL LATENCY", "ERRORS IN 10 MIN"), rows, render.terminal_width())


def _port_label(port: PortIo) -> str:
    """Return a port like `pve3 host2`. A pipe gets its given name or its id."""
    if not render.terminal_width() or port.label is None:
        return port.name or port.id
    kind, _, address = port.id.partition(":")
    return port.label if kind == "array-port" else f"{address.partition('/')[0]} {port.label}"


def _name(lun: LunIo) -> str:
    return cluster_lun_cell(lun.wwid, lun.label, lun.given_name, lun.name) or lun.name


def _paths(found: ClusterIo) -> list[Line]:
    rows = []
    devices = {port.id: port.device for port in found.ports}
    paths = ((lun, path) for lun in found.luns for path in lun.paths)
    for lun, path in sorted(paths, key=lambda each: _urgency(each[1].pace, each[1].rates)):
        device = devices.get(f"host-port:{lun.node}/{path.initiator}")
        ports = (
            path.initiator_name or port_cell(path.initiator or "", device=device),
            path.target_name or port_cell(path.target or ""),
        )
        names = ((name or "-", "") for name in (lun.node, _name(lun), path.device, *ports))
        rows.append([*names, *_figures(path.rates), _pace(path.pace) if path.usable else ("not usable", "red")])
    return render.table(
        ("NODE", "LUN", "PATH", "INITIATOR", "TARGET", *_RATES, "REL LATENCY"), rows, render.terminal_width()
    )


def _stalls(found: ClusterIo) -> list[Line]:
    single, endless = "no redundancy", "queues indefinitely"
    if not render.terminal_width():  # scripts read these cells as they were released
        single, endless = "no spare path", "waits indefinitely"
    nodes: dict[tuple[str, ...], list[str]] = {}
    for lun in found.luns:
        stall = lun.stall
        one = _time("pauses", stall.pause) if stall.has_spare else single
        all_ = endless if stall.queues else _time("fails after", stall.fails_after)
        if stall.hold and render.terminal_width():
            one, all_ = "no path", str(stall.hold)
        timers = " ".join(f"{name}={value}" for name, value in stall.timers.items())
        nodes.setdefault((_name(lun), one, all_, timers), []).append(lun.node)
    luns: dict[tuple[tuple[str, ...], ...], list[str]] = {}
    for (name, *stalls), on in sorted(nodes.items()):
        luns.setdefault((tuple(in_order(on)), tuple(stalls)), []).append(name)
    rows = (
        [(text, "") for text in (", ".join(in_order(names)), listed(on), *stalls)]
        for (on, stalls), names in luns.items()
    )
    width = render.terminal_width()
    table = render.table(("LUNS", "NODES", "ONE PATH DROPS", "ALL PATHS DROP", "TIMERS"), rows, width)
    limits = {lun.stall.limit for lun in found.luns if lun.stall.limit}
    return [*table, *([(line, "dim")] for limit in sorted(limits) for line in render.wrapped(limit, width, 0))]


def _time(verb: str, seconds: int | None) -> str:
    return "unknown" if seconds is None else f"{verb} {seconds} s"


def _last(series: Series) -> Rates | None:
    return series[-1] if series else None


def _urgency(pace: Pace, rates: Rates | None) -> tuple[int, float]:
    return _BAD.index(pace) if pace in _BAD else len(_BAD), -rates.iops if rates else 0


def _pace(pace: Pace) -> tuple[str, str]:
    return pace.replace("-", " "), _STYLES.get(pace, "")


def _figures(rates: Rates | None) -> Line:
    if rates is None:
        return [("?", "")] * len(_RATES)
    latency = "-" if rates.latency_ms is None else f"{rates.latency_ms:.2f}"
    texts = f"{rates.iops:.0f}", f"{rates.read_bytes / 1e6:.1f}", f"{rates.write_bytes / 1e6:.1f}", latency
    return [(text, "") for text in texts]
