"""`pathfleet top`: I/O, throughput and latency by guest, LUN, port and path, and how long I/O stalls."""

from __future__ import annotations

import shutil
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache, partial
from typing import Literal, TypeVar

import click
from msgspec.structs import replace

from pathfleet.api.client.client import Client, QueryValue
from pathfleet.cli.client import this_node
from pathfleet.cli.fabric.impact import complete_component, component_id
from pathfleet.cli.load import past, tables
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.cells import lun_cell, port_cell
from pathfleet.cli.terminal.render import Line
from pathfleet.core.text import quantities
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.core.traffic.document import INTERVAL, ClusterIo, LunIo, Pace, PortIo, Series
from pathfleet.core.traffic.rates import Rates
from pathfleet.errors import BadValue, NotFound, PathfleetError, Unreachable
from pathfleet.features.load.core.document import SLOW_VERDICTS, ClusterLoad

_RATES = ("IOPS", "READ MB/S", "WRITE MB/S", "MS")
_STYLES = {"slow": "bold yellow", "lossy": "bold yellow", "partly-slow": "yellow", "not-measured": "dim"}
_BAD = ("slow", "lossy", "partly-slow")
#: The agent asks all nodes.
_DEADLINE_SECONDS = 150
_SILENT_SHOWN = 5

_Document = TypeVar("_Document", ClusterIo, ClusterLoad)
#: What the rows of the table are.
_Listing = Literal["ports", "guests", "luns", "paths", "stalls"]


@click.command()
@click.argument("components", metavar="[NAME]...", nargs=-1, shell_complete=complete_component)
@click.option("--at", metavar="TIME", help="Say why a guest or LUN was slow at a time, such as 'yesterday 14:00'.")
@click.option("--guests", is_flag=True, help="List guests, the busiest first.")
@click.option("--luns", is_flag=True, help="List LUNs, the busiest first.")
@click.option("--paths", is_flag=True, help="List the paths of each LUN instead of ports.")
@click.option("--stalls", is_flag=True, help="List how long the I/O of each LUN stalls when paths drop.")
@click.option("--once", is_flag=True, help="Print one page and exit, as without a terminal.")
@render.output_option()
@click.pass_context
def top(
    ctx: click.Context,
    components: tuple[str, ...],
    output: str,
    *,
    paths: bool,
    stalls: bool,
    once: bool,
    guests: bool = False,
    luns: bool = False,
    at: str | None = None,
) -> None:
    """Show I/O and latency by guest, LUN, port or path.

    For the NAME of a guest, LUN or storage, one sentence tells where its time goes: in the host's queue, on a path, or
    at the array. Its figures are the mean of 30 seconds. QUEUE MS is the part of the latency that is a wait in the
    host. A `-` means too few requests, and a `?` no samples.

    Without a NAME, or with those of nodes and components as for `impact`, ports are listed. Slow ones come first, then
    the busiest. MS is the mean latency. REL LATENCY (in a pipe: PACE) is the relative latency, compared with other
    paths of the same LUNs.

    Exit code: 0 nothing is known to be slow; 1 a port is slow or lossy, or a guest, LUN or storage is slow, or its
    I/O failed --at that time; 3 the I/O of a node is unknown, or pathfleet cannot tell.
    """
    listing = _chosen_listing(guests=guests, luns=luns, paths=paths, stalls=stalls)
    lists_load = listing in ("guests", "luns")
    if lists_load and len(components) > 1:
        raise click.UsageError("--guests and --luns take one NAME")
    client = Client(this_node.settings(ctx).api_socket_file, deadline_seconds=_DEADLINE_SECONDS)
    if at is not None:
        if len(components) != 1 or listing != "ports":
            raise click.UsageError("--at takes one NAME, and excludes --guests, --luns, --paths and --stalls")
        ctx.exit(past.show(client, components[0], _moment(at), output))
    names = tuple(component_id(this_node.settings(ctx), name) for name in components)
    follows = output == "table" and sys.stdout.isatty() and not (once or stalls)
    if lists_load:
        read_load = partial(_read_load, client, names)
        table = tables.guest_table if guests else tables.lun_table
        ctx.exit(_load_code(_show(read_load(), read_load, table, output, follows=follows)))
    ctx.exit(_show_io(client, names, listing, output, follows=follows))


def _chosen_listing(*, guests: bool, luns: bool, paths: bool, stalls: bool) -> _Listing:
    """Return the table that the options choose. Raises UsageError if they choose several."""
    if paths and stalls:
        raise click.UsageError("use either --paths or --stalls")
    options: dict[_Listing, bool] = {"guests": guests, "luns": luns, "paths": paths, "stalls": stalls}
    chosen = [listing for listing, is_given in options.items() if is_given]
    if len(chosen) > 1:
        raise click.UsageError("use only one of --guests, --luns, --paths and --stalls")
    return chosen[0] if chosen else "ports"


def _show_io(client: Client, names: Sequence[str], listing: _Listing, output: str, *, follows: bool) -> int:
    """Print ports, paths or stalls, and return the exit code. A guest, LUN or storage has a page in place of ports."""
    filters = {"paths": 0} if listing == "stalls" and output == "table" else {}  # that table shows no path
    read_io = partial(_read_io, client, names, filters, with_luns=listing != "ports")
    try:
        io = read_io()
    except NotFound as no_component:
        read_load = partial(_read_load, client, names)
        load = _of_other_name(read_load, names, no_component)
        if listing == "ports":
            return _load_code(_show(load, read_load, tables.page_of_subject, output, follows=follows))
        read_io = partial(_read_io_of_luns, client, load)
        io = read_io()
    table = {"ports": _ports, "paths": _paths, "stalls": _stalls}[listing]
    _show(io, read_io, table, output, follows=follows)
    if any(port.pace in _BAD for port in io.ports):
        return 1
    return 3 if io.silent else 0


def _moment(text: str) -> int:
    try:
        return quantities.start(text, int(time.time()))
    except BadValue as error:
        raise click.BadParameter(f"{error.value[:80]!r}: write {error.allowed}", param_hint="--at") from error


def _read_io(
    client: Client, components: Sequence[str], filters: Mapping[str, QueryValue], *, with_luns: bool
) -> ClusterIo:
    """Return the I/O through components. An agent that rejects the `filters` is asked without them."""
    query = {"component": tuple(components), "luns": str(int(with_luns))}
    try:
        return client.get(("cluster", "multipath", "io"), ClusterIo, {**query, **filters})
    except PathfleetError as error:
        if not filters or isinstance(error, NotFound | Unreachable):
            raise
    return _read_io(client, components, {}, with_luns=with_luns)


def _read_load(client: Client, names: Sequence[str]) -> ClusterLoad:
    return client.get(("cluster", "multipath", "load"), ClusterLoad, {"name": names[0]} if names else {})


def _of_other_name(read: Callable[[], ClusterLoad], names: Sequence[str], no_component: NotFound) -> ClusterLoad:
    """Return the load for a name that is no component. Raises NotFound with the hints about components."""
    if len(names) != 1:
        raise NotFound(f"a guest, LUN or storage must be the only NAME, and {no_component}") from no_component
    if not names[0].strip():
        raise no_component
    try:
        return read()
    except NotFound as error:
        raise NotFound(f"no running guest, LUN or storage has this name, and {no_component}") from error


def _read_io_of_luns(client: Client, load: ClusterLoad) -> ClusterIo:
    """Return the paths of the LUNs of a guest, LUN or storage. Those of a guest are on its node."""
    nodes = sorted({diagnosis.node for diagnosis in load.diagnoses if diagnosis.guest})
    wwids = {lun.wwid for lun in load.luns}
    io = _read_io(client, [f"node:{node}" for node in nodes], {"wwid": sorted(wwids)}, with_luns=True)
    luns = tuple(lun for lun in io.luns if lun.wwid in wwids)
    used = {f"host-port:{lun.node}/{path.initiator}" for lun in luns for path in lun.paths}
    return replace(io, luns=luns, ports=tuple(port for port in io.ports if port.id in used))


def _load_code(load: ClusterLoad) -> int:
    verdicts = {diagnosis.verdict for diagnosis in load.diagnoses}
    is_list = not load.diagnoses
    has_slow_rows = any(guest.trouble for guest in load.guests) or any(lun.trouble for lun in load.luns)
    if verdicts.intersection(SLOW_VERDICTS) or (is_list and has_slow_rows):
        return 1
    return 3 if load.silent or "unknown" in verdicts else 0


def _show(
    first: _Document,
    read: Callable[[], _Document],
    table: Callable[[_Document], list[Line]],
    output: str,
    *,
    follows: bool,
) -> _Document:
    """Print a document and return it. If the command `follows`, print new ones until Ctrl-C."""
    if follows:
        _follow([*_page(first, table)], lambda: [*_page(read(), table)])
    render.show(first, output, lambda: render.print_lines(_page(first, table)))
    return first


def _follow(page: list[Line], next_page: Callable[[], list[Line]]) -> None:
    while True:
        room = max(shutil.get_terminal_size().lines - 2, 2)
        more = f"; --once prints {len(page) - room} more lines" if len(page) > room else ""
        click.clear()
        render.print_lines([[(f"{time.strftime('%H:%M:%S')}  press Ctrl-C to exit{more}", "dim")], *page[:room]])
        time.sleep(INTERVAL / 2)
        try:
            page = next_page()
        except PathfleetError as error:
            page = [[(str(error), "bold red")]]


def _page(found: _Document, table: Callable[[_Document], list[Line]]) -> Iterator[Line]:
    texts = [f"unknown: {node}: {why}" for node, why in [*found.silent.items()][:_SILENT_SHOWN]]
    if more := [*found.silent][_SILENT_SHOWN:]:
        texts.append(f"unknown too: {listed(more)}")
    for text in texts:
        yield from render.paragraph(text, "magenta", render.terminal_width())
    yield from table(found)


def _ports(found: ClusterIo) -> list[Line]:
    rows = []
    for port in sorted(found.ports, key=lambda each: _urgency(each.pace, _last(each.series))):
        grown = ", ".join(f"{name} +{count}" for name, count in port.errors.items() if count)
        errors = (grown, "yellow") if grown else ("0" if port.errors else "-", "dim")
        pace = (port.outage, "red") if port.outage else _pace(port.pace)
        rows.append([(_port_label(port), ""), *_figures(_last(port.series)), pace, errors])
    return render.table(("PORT", *_RATES, _pace_head(), "ERRORS IN 10 MIN"), rows, render.terminal_width())


def _port_label(port: PortIo) -> str:
    """Return a port like `pve3 host2` or `flash-01 ct0-a`."""
    if port.label is None:
        return port.name or port.id
    kind, _, address = port.id.partition(":")
    owner = port.array if kind == "array-port" else address.partition("/")[0]
    return f"{owner} {port.label}" if owner else port.label


def _name(lun: LunIo) -> str:
    return lun_cell(lun.wwid, lun.label, lun.given_name, lun.name) or lun.name


def _paths(found: ClusterIo) -> list[Line]:
    rows = []
    devices = {port.id: port.device for port in found.ports}
    cell_of_port = cache(port_cell)
    paths = ((lun, path) for lun in found.luns for path in lun.paths)
    for lun, path in sorted(paths, key=lambda each: _urgency(each[1].pace, each[1].rates)):
        device = devices.get(f"host-port:{lun.node}/{path.initiator}")
        initiator = path.initiator_name or cell_of_port(path.initiator or "", device=device)
        target = path.target_name or cell_of_port(path.target or "")
        names = ((name or "-", "") for name in (lun.node, _name(lun), path.device, initiator, target))
        rows.append([*names, *_figures(path.rates), _pace(path.pace) if path.usable else ("not usable", "red")])
    return render.table(
        ("NODE", "LUN", "PATH", "INITIATOR", "TARGET", *_RATES, _pace_head()), rows, render.terminal_width()
    )


def _stalls(found: ClusterIo) -> list[Line]:
    nodes: dict[tuple[str, ...], list[str]] = {}
    for lun in found.luns:
        stall = lun.stall
        one = _time("pauses", stall.pause) if stall.has_spare else "no redundancy"
        all_ = "queues indefinitely" if stall.queues else _time("fails after", stall.fails_after)
        if stall.hold:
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
    return [*table, *(line for limit in sorted(limits) for line in render.paragraph(limit, "dim", width))]


def _time(verb: str, seconds: int | None) -> str:
    return "unknown" if seconds is None else f"{verb} {seconds} s"


def _last(series: Series) -> Rates | None:
    return series[-1] if series else None


def _urgency(pace: Pace, rates: Rates | None) -> tuple[int, float]:
    return _BAD.index(pace) if pace in _BAD else len(_BAD), -rates.iops if rates else 0


def _pace_head() -> str:
    """Return the head of the relative latency. In a pipe it is one word, by which scripts find the column."""
    return "REL LATENCY" if render.terminal_width() else "PACE"


def _pace(pace: Pace) -> tuple[str, str]:
    return pace.replace("-", " "), _STYLES.get(pace, "")


def _figures(rates: Rates | None) -> Line:
    if rates is None:
        return [("?", "")] * len(_RATES)
    latency = "-" if rates.latency_ms is None else f"{rates.latency_ms:.2f}"
    texts = f"{rates.iops:.0f}", f"{rates.read_bytes / 1e6:.1f}", f"{rates.write_bytes / 1e6:.1f}", latency
    return [(text, "") for text in texts]
