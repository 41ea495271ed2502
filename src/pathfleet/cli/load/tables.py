"""The pages of `top` about guests and LUNs, and the sentence about where their time goes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from pathfleet.api.client.ask import Asker
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.render import Line
from pathfleet.core.text.words import count, listed
from pathfleet.features.load.core.document import (
    SLOW_VERDICTS,
    ClusterLoad,
    Figures,
    GuestLoadRow,
    LoadDiagnosis,
    Trouble,
)
from pathfleet.features.load.core.node_load import guest_key

_HEADS: Final = ("IOPS", "READ MB/S", "WRITE MB/S", "READ MS", "WRITE MS")
#: The page of one guest or LUN lists this number of other guests.
_NEIGHBORS: Final = 10
#: The agent waits twice for other nodes.
_MORE_SECONDS = 2.0


def page_of_subject(load: ClusterLoad) -> list[Line]:
    """Return the page of a guest, LUN or storage: where its time goes, its figures, and the guests on its LUNs."""
    lines = [line for diagnosis in load.diagnoses for line in sentence_lines(diagnosis, with_subject=True)]
    named = {(guest_key(diagnosis.guest), diagnosis.node) for diagnosis in load.diagnoses if diagnosis.guest}
    own = [row for row in load.guests if (guest_key(row.name), row.node) in named]
    others = [row for row in load.guests if row not in own]
    tables = []
    if load.subject == "guest":
        tables.append(_disks(own, load.labels) if own else [])
    tables.append(_luns_by_node(load) if load.subject == "lun" else lun_table(load))
    if others:
        tables.append(_guests(others[:_NEIGHBORS], load.labels, "OTHER GUEST" if own else "GUEST"))
    if others[_NEIGHBORS:]:
        tables[-1].append([(f"and {count(len(others) - _NEIGHBORS, 'more guest')}; --guests lists all", "dim")])
    for table in filter(None, tables):
        lines += [[], *table] if lines else table
    return [*lines, *_legend(load.guests)]


def guest_table(load: ClusterLoad) -> list[Line]:
    """Return the table of the guests, the busiest first."""
    if not load.guests:
        return [[("No running guest is known to have a disk on these LUNs.", "")]]
    return [*_guests(load.guests, load.labels, "GUEST"), *_legend(load.guests)]


def lun_table(load: ClusterLoad) -> list[Line]:
    """Return the table of the LUNs, the busiest first. It is empty without any."""
    rows = []
    for lun in load.luns:
        busy = {node: figures.iops for node, figures in lun.nodes.items() if figures}
        busiest = max(busy, key=busy.__getitem__, default="-")
        name = _with_trouble(load.labels[lun.wwid], lun.trouble)
        rows.append([name, *_cells(lun.figures), _queue(lun.figures), (busiest, "")])
    return _table(("LUN", *_HEADS, "QUEUE MS", "BUSIEST NODE"), rows) if rows else []


def _luns_by_node(load: ClusterLoad) -> list[Line]:
    rows = []
    for lun in load.luns:
        by_node = sorted(lun.nodes.items(), key=lambda item: -item[1].iops if item[1] else 0)
        for node, figures in (("all", lun.figures), *by_node):
            rows.append([(load.labels[lun.wwid], ""), (node, ""), *_cells(figures), _queue(figures)])
    return _table(("LUN", "NODE", *_HEADS, "QUEUE MS"), rows) if rows else []


def _disks(guests: Iterable[GuestLoadRow], labels: Mapping[str, str]) -> list[Line]:
    rows = [
        [(_marked(disk.name, is_shared=disk.shared), ""), _luns(disk.luns, labels), *_cells(disk.figures)]
        for guest in guests
        for disk in guest.disks
    ]
    return _table(("DISK", "LUN", *_HEADS), rows)


def _guests(guests: Iterable[GuestLoadRow], labels: Mapping[str, str], head: str) -> list[Line]:
    rows = []
    for guest in guests:
        luns = _luns(dict.fromkeys(wwid for disk in guest.disks for wwid in disk.luns), labels)
        name = _with_trouble(_marked(guest.name, is_shared=guest.shared), guest.trouble)
        rows.append([name, (guest.node, ""), *_cells(guest.figures), luns])
    return _table((head, "NODE", *_HEADS, "LUNS"), rows)


def _legend(guests: Iterable[GuestLoadRow]) -> Iterator[Line]:
    if any(guest.shared for guest in guests):
        text = "shared: a disk such as a file has no counters, so it has the figures of all I/O on its LUN and node"
        yield from render.paragraph(text, "dim", render.terminal_width())


def _table(heads: tuple[str, ...], rows: Iterable[Line]) -> list[Line]:
    return render.table(heads, rows, render.terminal_width())


def _marked(name: str, *, is_shared: bool) -> str:
    return f"{name} (shared)" if is_shared else name


def _with_trouble(name: str, trouble: Trouble | None) -> tuple[str, str]:
    if trouble is None:
        return name, ""
    return f"{name}: {trouble}", "red" if trouble == "stalled" else "yellow"


def _luns(wwids: Iterable[str], labels: Mapping[str, str]) -> tuple[str, str]:
    return listed(labels[wwid] for wwid in wwids), ""


def _cells(figures: Figures | None) -> Line:
    if figures is None:
        return [("?", "")] * len(_HEADS)
    rates = f"{figures.iops:.0f}", f"{figures.read_bytes / 1e6:.1f}", f"{figures.write_bytes / 1e6:.1f}"
    return [(text, "") for text in (*rates, _latency(figures.read_ms), _latency(figures.write_ms))]


def _queue(figures: Figures | None) -> tuple[str, str]:
    return _latency(figures.queue_ms) if figures else "?", ""


def _latency(milliseconds: float | None) -> str:
    return "-" if milliseconds is None else f"{milliseconds:.2f}"


def sentence_lines(diagnosis: LoadDiagnosis, *, with_subject: bool = False) -> Iterator[Line]:
    """Yield a diagnosis, on request after its guest and node."""
    style = "yellow" if diagnosis.verdict in SLOW_VERDICTS else "magenta" if diagnosis.verdict == "unknown" else ""
    subject = ""
    if with_subject and diagnosis.guest:
        subject = f"{diagnosis.guest} on {diagnosis.node}: "
    elif with_subject and diagnosis.direction:
        subject = f"On {diagnosis.node}: "
    is_problem = diagnosis.doubt == "failed-io" or (diagnosis.verdict == "stalled" and not diagnosis.disk)
    hint = " `pathfleet status` shows the problem." if is_problem else ""
    return render.hanging([(subject, "bold"), (diagnosis.text + hint, style)], render.terminal_width(), 0)


def diagnoses_of(asker: Asker, guest: str, node: str) -> list[LoadDiagnosis]:
    """Return where the time of a guest goes. Only an agent has the samples for that."""
    diagnoses = asker.of_agent("load/diagnosis", list[LoadDiagnosis], {"name": guest}, more_seconds=_MORE_SECONDS)
    return [diagnosis for diagnosis in diagnoses or () if diagnosis.node == node]
