"""`pathfleet events`: all changes of the matrix, one line each."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import click
import msgspec

from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.cells import lun_cell
from pathfleet.cli.terminal.render import STYLES, Line
from pathfleet.cli.view.following import following, until_interrupted
from pathfleet.cli.view.words import ONLINE, short
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.matrix.change import CausesChange, CellChange, LunChange, NodeChange, WarningsChange
from pathfleet.core.matrix.matrix import Cell, LunHead, NodeHead, State
from pathfleet.core.view.status import Status
from pathfleet.core.view.view import Change, ProblemsChange
from pathfleet.store import Store, open_store

_LOOK_SECONDS = 1.0

#: A cause or problem also ends if it is accepted, forgotten, or hidden by a wider one.
_GONE = "no longer reported: "


@click.command()
@click.option("--since-now", is_flag=True, help="Print only new changes, not the current problems.")
@render.output_option()
@click.pass_context
def events(ctx: click.Context, output: str, *, since_now: bool) -> None:
    """Follow changes of LUNs and nodes. Starts with the current problems.

    Continues while the cluster store fails, and prints that as an event. JSON output is one object per line. Press
    Ctrl-C to exit.

    Exit code: 0; 69 if the cluster store cannot be read at the start.
    """
    until_interrupted(_follow(open_store(this_node.settings(ctx).store_url), output, since_now=since_now))


async def _follow(store: Store, output: str, *, since_now: bool) -> None:
    async with following(store) as followed:
        printer = Printer(followed.document, output)
        last = followed.live.journal.latest
        if not since_now:
            printer.show_present(followed.document)
        while True:
            followed.live.review()
            if not await followed.wait(last, _LOOK_SECONDS):
                continue
            news, last = followed.live.journal.since(last), followed.live.journal.latest
            if news is None:
                render.tell("pathfleet: too many changes at once; some are not shown")
                printer.learn(followed.document)
            for event in news or ():
                printer.show(event.change)


class Printer:
    """Prints changes. Keeps the last heads of LUNs and nodes to print their differences."""

    def __init__(self, document: Status, output: str, clock: Callable[[], float] = time.time) -> None:
        self._output = output
        self._clock = clock
        self.learn(document)

    def learn(self, document: Status) -> None:
        """Take the last heads from the whole matrix."""
        self._luns: dict[str, LunHead | None] = {lun.wwid: lun for lun in document.luns}
        self._nodes: dict[str, NodeHead | None] = {node.node: node for node in document.nodes}
        self._warnings = document.warnings
        self._problems = _titles(document.problems)

    def show_present(self, document: Status) -> None:
        """Print the current problems."""
        for lun in document.luns:
            for node, cell in lun.nodes.items():
                if cell.state is not State.OPTIMAL:
                    without_age = Cell(cell.state, cell.paths_active, cell.paths_total, cell.reason, cell.flags)
                    self.show(CellChange(lun.wwid, node, without_age, None, lun.cluster_state))
        if problems := document.problems:
            self._problems = ()
            self.show(ProblemsChange(problems))

    def show(self, change: Change) -> None:
        """Print one change."""
        if self._output != "table":
            render.put(self._object(change))
        elif line := self._line(change):
            render.print_lines([line])
        match change:
            case LunChange():
                self._luns[change.wwid] = change.lun
            case NodeChange():
                self._nodes[change.node] = change.head
            case WarningsChange():
                self._warnings = change.warnings
            case ProblemsChange():
                self._problems = _titles(change.problems)
        sys.stdout.flush()

    def _object(self, change: Change) -> str:
        document: dict[str, Any] = {"time": int(self._clock()), "kind": change.kind}
        if isinstance(change, CellChange):
            document["alias"] = self._alias(change.wwid)
        document |= msgspec.to_builtins(change)
        if self._output == "json":
            return render.json_text(document, indent=None)
        return f"---\n{render.yaml_text(document)}"

    def _line(self, change: Change) -> Line | None:
        now = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(self._clock()))
        match change:
            case CellChange():
                before, after = change.before.value if change.before else "-", "gone"
                reason = ""
                if change.cell:
                    after, reason = change.cell.state.value, f"  {change.cell.reason}"
                return [
                    (f"{now}  {self._label(change.wwid)}  {change.node}  ", ""),
                    (before, STYLES.get(before, "")),
                    (" -> ", ""),
                    (after, STYLES.get(after, "")),
                    (reason, ""),
                ]
            case LunChange():
                about = self._label(change.wwid)
                said = _of_lun(self._luns.get(change.wwid), change.lun)
            case NodeChange():
                about, said = f"node {change.node}", _of_node(self._nodes.get(change.node), change.head)
            case WarningsChange():
                about, said = "cluster", _news(self._warnings, change.warnings)
            case CausesChange():
                about, said = "cause", iter([*change.began, *(f"{_GONE}{title}" for title in change.ended)])
            case ProblemsChange():
                about, said = "problem", _news(self._problems, _titles(change.problems), "", _GONE)
        text = "; ".join(said)
        return [(f"{now}  {about}  {text}", "")] if text else None

    def _label(self, wwid: str) -> str:
        lun = self._luns.get(wwid)
        return (lun and lun_cell(wwid, lun.label, lun.name, lun.alias)) or wwid

    def _alias(self, wwid: str) -> str | None:
        lun = self._luns.get(wwid)
        return lun.alias if lun else None


def _of_lun(before: LunHead | None, after: LunHead | None) -> Iterator[str]:
    """Yield the changes of a LUN, except its state, which its cells show."""
    if before is None or after is None:
        yield "new LUN" if after else "the LUN is gone"
        return
    old_facts = _lun_facts(before)
    for word, new in _lun_facts(after).items():
        if old_facts[word] != new:
            yield f"{word} {old_facts[word]} -> {new}"
    yield from _news(before.warnings, after.warnings)


def _lun_facts(lun: LunHead) -> dict[str, str]:
    return {
        "alias": lun.alias or "-",
        "name": lun.name or "-",
        "size": render.size(lun.size),
        "transport": lun.transport or "?",
        "storages": ", ".join(lun.storages) or "-",
    }


def _versions(node: NodeHead) -> dict[str, str]:
    return {"multipath-tools": node.versions.multipath_tools or "?", "pathfleet": node.versions.pathfleet or "?"}


def _of_node(before: NodeHead | None, after: NodeHead | None) -> Iterator[str]:
    """Yield the changes of a node."""
    if before is None or after is None:
        yield f"{ONLINE[after.online]}, multipathd {after.daemon}" if after else "the node is gone"
        return
    if before.online != after.online:
        yield f"{ONLINE[before.online]} -> {ONLINE[after.online]}"
    if before.daemon != after.daemon:
        yield f"multipathd {before.daemon} -> {after.daemon}"
    if after.reason is not None and after.reason != before.reason:
        yield after.reason
    old_versions = _versions(before)
    for program, new in _versions(after).items():
        if old_versions[program] != new:
            yield f"{program} {old_versions[program]} -> {new}"
    if before.apply != after.apply and after.apply:
        yield f"configuration: {after.apply.error or short(after.apply.digest) + ' applied'}"
    yield from _news(before.warnings, after.warnings)


def _titles(problems: tuple[Problem, ...]) -> tuple[str, ...]:
    return tuple(f"{each.severity}: {each.title} ({each.short_id})" for each in problems)


def _news(
    before: tuple[str, ...], after: tuple[str, ...], word: str = "warning: ", end: str = "resolved: "
) -> Iterator[str]:
    """Yield the new and the resolved warnings."""
    yield from (word + warning for warning in after if warning not in before)
    yield from (end + warning for warning in before if warning not in after)
