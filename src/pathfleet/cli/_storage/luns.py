"""`pathfleet storage rescan`, `grow` and `retire`: find new LUNs, grow a LUN, or remove it, on all nodes."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Awaitable, Callable, Iterable, Iterator
from itertools import groupby
from shlex import quote
from typing import TypeVar

import click
from msgspec import Struct

from pathfleet.cli._client import this_node
from pathfleet.cli._client.peers import Peers
from pathfleet.cli._config.change import confirmed, heed
from pathfleet.cli._maps.maps import complete_wwid
from pathfleet.cli._terminal import confirm, render
from pathfleet.cluster._client.node_tasks import Step, Tell
from pathfleet.cluster._storage import discover, lun_list, lun_preview, storages
from pathfleet.cluster._storage import grow as growing
from pathfleet.cluster._storage import retire as retiring
from pathfleet.cluster._storage.bad_time import cautions
from pathfleet.cluster._storage.discover import Scanned
from pathfleet.cluster._storage.grow import Grown
from pathfleet.cluster._storage.lun_preview import Outlook
from pathfleet.cluster._storage.retire import Retired
from pathfleet.cluster._storage.silent_nodes import unchecked
from pathfleet.core._text import typed_names
from pathfleet.errors import NotFound, PathfleetError, Refused
from pathfleet.store import Store

_EXIT_NOT_DONE = 69

#: For commands that need a response of every node.
without_option = click.option(
    "--without", multiple=True, metavar="NODE", help="Leave out a node that is down. It must be offline."
)


class Course(Struct, frozen=True):
    """The completed steps, and the result or the error. After a dry run, the planned steps.

    `warnings` names open maintenance windows, LUNs that lack paths, and nodes that are left out.
    """

    steps: list[Step]
    result: Scanned | Grown | Retired | None
    error: str | None
    warnings: tuple[str, ...] = ()


class Follower:
    """Collects steps, and prints them if the output is a table. Nodes that do the same together share a line."""

    def __init__(self, output: str) -> None:
        self.steps: list[Step] = []
        self._prints = output == "table"
        self._unprinted: list[Step] = []

    def plan(self, steps: Iterable[Step]) -> None:
        """Print the planned steps."""
        steps = [*steps]
        if self._prints and steps:
            render.print_line("planned steps:")
            for step in _together(steps):
                render.say(f"  {step}")

    def tell(self, step: Step) -> None:
        """Add a step."""
        self.steps.append(step)
        if self._prints:
            self._unprinted.append(step)
            try:
                asyncio.get_running_loop().call_soon(self._print)
            except RuntimeError:  # no loop runs
                self._print()

    def _print(self) -> None:
        steps, self._unprinted = self._unprinted, []
        for step in _together(steps):
            render.say(str(step))


def _together(steps: Iterable[Step]) -> Iterator[Step]:
    for (what, failed), same in groupby(steps, lambda step: (step.what, step.failed)):
        yield Step(", ".join(typed_names.in_order(step.node for step in same if step.node)) or None, what, failed)


@click.command()
@confirm.dry_run_option
@render.output_option()
@click.pass_context
def rescan(ctx: click.Context, *, dry_run: bool, output: str) -> None:
    """Find new LUNs on all nodes, over FC, iSCSI and SAS. Run it after you mapped a LUN on the array.

    Lists the new LUNs, and those that several nodes see but do not use. It does not read the size or the write
    protection of known disks again.

    Exit code: 0; 69 if a node could not be scanned completely, or has a path that leads to another LUN.
    """
    nodes = Peers(this_node.settings(ctx))

    async def plan(store: Store) -> list[Step]:
        return await discover.planned(store, nodes)

    async def work(store: Store, tell: Tell) -> Scanned:
        return await discover.discover(store, nodes, tell)

    done = _follow(ctx, plan, None if dry_run else work, output, _found)
    if done and done.warnings:
        ctx.exit(_EXIT_NOT_DONE)


def _nothing_new(done: Scanned) -> Iterator[str]:
    result = f"no new LUN on {', '.join(done.nodes)}"
    if done.offline:  # one that waits may be shared only with these nodes
        yield f"{result}; `pathfleet config lun list` shows the LUNs that wait to be added"
    elif done.warnings:
        yield result
    else:
        yield f"{result}; if you expect one, check the mapping on the array, and the zoning"
        yield "  known disks are not read again; for a read-only map, `pathfleet doctor` has the command"


def _found(done: Scanned) -> Iterator[str]:
    if not done.luns:
        yield from _nothing_new(done)
    for lun in done.luns:
        yield f"LUN {lun.wwid} of {render.size(lun.size)} is on {', '.join(lun.nodes)}"
        if lun.place:
            yield f"  it is {lun.place}"
        if lun.absent and not lun.retired:
            yield f"  not on {', '.join(lun.absent)}: check the mapping on the array, and the zoning"
        if lun.retired:
            yield f"  it was retired on {', '.join(lun.retired)}, and gets no map there"
            again = f"pathfleet storage retire {quote(lun.wwid)} --node {quote(','.join(lun.retired))}"
            yield f"  after you unmap it from these nodes on the array, run `{again}` to delete its disks"
        if lun.retired and lun.allowed:
            yield f"  to use it there, add these nodes with `pathfleet config lun set {quote(lun.wwid)} nodes=NAMES`"
        elif not lun.allowed:
            yield f"  to use it, run `pathfleet storage add lun {quote(lun.wwid)}`"
    yield from _after_scan(done)


def _after_scan(done: Scanned) -> Iterator[str]:
    for node, warnings in done.warnings.items():
        yield from (f"WARNING {node}: {warning}" for warning in warnings)
    if done.warnings:
        yield "a path to another LUN destroys data: stop the I/O of a map that has one, and run `pathfleet doctor`"
    else:
        yield "a scan reads no new sizes; if you enlarged a LUN on the array, run `pathfleet storage grow LUN`"


@click.command()
@click.argument("lun", metavar="WWID|NAME|STORAGE", shell_complete=complete_wwid)
@without_option
@confirm.dry_run_option
@confirm.yes_option
@render.output_option()
@click.pass_context
def grow(
    ctx: click.Context, lun: str, without: tuple[str, ...], *, dry_run: bool, output: str, yes: bool = False
) -> None:
    """Use the new size of a LUN on all nodes. Run it after you enlarged the LUN on the array.

    Stops at the first problem and names the node. To continue, run the same command again. During maintenance, or
    while the LUN lacks paths, it warns, and asks on a terminal.

    Exit code: 0; 69 if it stopped or the LUN is unknown. A dry run lists other obstacles as failed steps, with 0.
    """
    current = this_node.settings(ctx)
    nodes, here = Peers(current), current.node

    async def plan(store: Store) -> list[Step]:
        wwid = await storages.lun_named(store, nodes, lun, here)
        seen = await lun_preview.of_growing(store, nodes, wwid, first=here, without=without)
        if dry_run:
            await _refuse_unknown(store, wwid, seen)
        return _steps(seen, dry_run=dry_run)

    async def work(store: Store, tell: Tell) -> Grown:
        wwid = await storages.lun_named(store, nodes, lun, here)
        return await growing.grow(store, nodes, wwid, tell, first=here, without=without)

    async def look(store: Store) -> tuple[str, ...]:
        found = await cautions(store, await storages.lun_named(store, nodes, lun, here))
        heed(silent := unchecked(without), None)
        heed(found, None if dry_run else "Grow the LUN now?", yes=yes, output=output)
        return *found, *silent

    _follow(ctx, plan, None if dry_run else work, output, _grown, look=look)


def _grown(done: Grown) -> Iterator[str]:
    has = f"has {render.size(done.size)} on {', '.join(done.nodes)}"
    if done.unchanged:
        yield f"LUN {done.wwid} did not grow: it still {has}. If you expected more, enlarge it on the array first"
    else:
        yield f"LUN {done.wwid} {has}"


@click.command()
@click.argument("wwid", shell_complete=complete_wwid)
@click.option(
    "--force",
    is_flag=True,
    help="Retire the LUN even with a volume group on it, if a storage offers it to guests, if it is a"
    " lost namespace in use, or if a left-out or forgotten node last reported it in use.",
)
@click.option("--node", "node_lists", multiple=True, metavar="NODE,...", help="Retire the LUN only on these nodes.")
@without_option
@confirm.dry_run_option
@confirm.yes_option
@render.output_option()
@click.pass_context
def retire(
    ctx: click.Context,
    wwid: str,
    *,
    force: bool,
    without: tuple[str, ...],
    dry_run: bool,
    yes: bool,
    output: str,
    node_lists: tuple[str, ...] = (),
) -> None:
    """Remove a LUN from all nodes. Flushes its maps, deletes its paths and removes it from the allowlist.

    Run it before or after you unmap the LUN on the array. Refuses a LUN that is in use, or whose array does not
    respond. The data on the LUN stays. On a terminal, it asks for confirmation.

    Exit code: 0; 69 if it was refused or stopped. A dry run that shows a refusal exits with 0.
    """
    nodes = Peers(this_node.settings(ctx))
    only = [name.strip() for each in node_lists for name in each.split(",")]
    asks = output == "table" and not yes and sys.stdin.isatty()
    seen: Outlook | None = None

    async def plan(store: Store) -> list[Step]:
        nonlocal seen
        known = await lun_list.spelled(store, wwid)
        seen = await lun_preview.of_retiring(store, nodes, known, without=without, force=force, only=only)
        if (dry_run or asks) and not await retiring.interrupted(store, known):
            await _refuse_unknown(store, known, seen)
        if asks and seen.against and not dry_run:  # raise the same error as without a terminal
            await retiring.checked(store, nodes, known, lambda _: None, without=without, force=force, only=only)
            return [*seen.steps]  # the obstacle has just ended
        return _steps(seen, dry_run=dry_run)

    async def work(store: Store, tell: Tell) -> Retired:
        known = await lun_list.spelled(store, wwid)
        where = ", ".join(only) or "all nodes" + f" except {', '.join(without)}" * bool(without)
        if asks and not confirmed(render.clean(f"Remove LUN {await lun_list.title(store, known)} from {where}?")):
            raise Refused("nothing was changed")
        return await retiring.retire(store, nodes, known, tell, without=without, force=force, only=only)

    async def look(store: Store) -> tuple[str, ...]:
        # all LUNs, because each node reconfigures
        heed(found := seen.warnings if seen else (*await cautions(store), *unchecked(without, only)), None)
        return found

    _follow(ctx, plan, None if dry_run else work, output, lambda done: _retired(done, seen), look=look)


def _retired(done: Retired, seen: Outlook | None) -> Iterator[str]:
    step = "; unmap it on the array now"
    if done.unchecked:
        step = f"; before you unmap it on the array, make sure that nothing on {', '.join(done.unchecked)} uses it"
    elif done.keeping:
        step = (
            f"; on the array, unmap it only from {', '.join(done.served)}, and keep it for {', '.join(done.keeping)}"
        )
    elif seen and any(use.has_lvm_in_partition for use in seen.nodes.values()):
        step = "; before you unmap it on the array, make sure that nothing needs the LVM volumes in its partition"
    yield f"removed LUN {done.wwid} from {', '.join(done.nodes)}" + step * bool(done.served)
    if done.served and seen and seen.place:
        yield f"the LUN is {seen.place}"
    for remark in done.remarks:
        yield f"remark: {remark}"


async def _refuse_unknown(store: Store, wwid: str, seen: Outlook) -> None:
    may_exist = seen.cannot_tell or seen.storages or any(use.device or use.paths for use in seen.nodes.values())
    if not may_exist and wwid not in dict(await lun_list.known_names(store)):
        raise NotFound(f"the cluster has no LUN {wwid}{await lun_list.hint(store, wwid)}")


def _steps(seen: Outlook, *, dry_run: bool) -> list[Step]:
    """Return the planned steps. Of a change that would be refused, a dry run returns the reasons instead."""
    if seen.against:
        return [Step(None, reason, failed=True) for reason in seen.against] if dry_run else []
    return [*seen.steps]


G = TypeVar("G", Scanned, Grown, Retired)


def _follow(
    ctx: click.Context,
    plan: Callable[[Store], Awaitable[list[Step]]],
    work: Callable[[Store, Tell], Awaitable[G]] | None,
    output: str,
    sentences: Callable[[G], Iterable[str]],
    *,
    look: Callable[[Store], Awaitable[tuple[str, ...]]] | None = None,
) -> G | None:
    """Show the planned steps, then run the work, and print its steps and its result. Without `work`, only plan.

    `look` comes between the two, and returns the warnings that it printed.
    """
    follower = Follower(output)
    warnings: list[str] = []

    async def run(store: Store) -> G | None:
        if work is None or output == "table":
            planned = await plan(store)
            follower.plan(planned)
            if work is None:
                follower.steps += planned
        warnings.extend(await look(store) if look else ())
        return await work(store, follower.tell) if work else None

    try:
        result = this_node.in_store(ctx, run, writing=work is not None)
    except PathfleetError as error:
        if output == "table":
            raise
        render.show(Course(follower.steps, None, str(error), tuple(warnings)), output, lambda: None)
        ctx.exit(_EXIT_NOT_DONE)

    def print_result() -> None:
        for line in sentences(result) if result else ():
            render.say(line)

    render.show(Course(follower.steps, result, None, tuple(warnings)), output, print_result)
    return result
