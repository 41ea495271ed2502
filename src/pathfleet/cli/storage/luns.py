"""`pathfleet storage rescan`, `grow` and `retire`: find new LUNs, grow a LUN, or remove it, on all nodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Iterator
from shlex import quote
from typing import TypeVar

import click
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.storage.changing import Follower, without_option
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.client.node_tasks import Step, Tell
from pathfleet.cluster.storage import discover, lun_names
from pathfleet.cluster.storage import grow as growing
from pathfleet.cluster.storage import retire as retiring
from pathfleet.cluster.storage.discover import Found, Scanned
from pathfleet.cluster.storage.grow import Grown
from pathfleet.cluster.storage.outlook import Outlook
from pathfleet.cluster.storage.retire import Retired
from pathfleet.errors import PathfleetError
from pathfleet.store import Store

_EXIT_NOT_DONE = 69


class Course(Struct, frozen=True):
    """The completed steps, and the result or the error. After a dry run, the planned steps.

    `warnings` names open maintenance windows, LUNs that lack paths, and nodes that are left out.
    """

    steps: list[Step]
    result: Scanned | Grown | Retired | None
    error: str | None
    warnings: tuple[str, ...] = ()


@click.command()
@confirm.changes()
@render.output_option()
@click.pass_context
def rescan(ctx: click.Context, *, consent: Asking, output: str) -> None:
    """Find new LUNs on all nodes, over FC, iSCSI, SAS and NVMe. Run it after you mapped a LUN on the array.

    Lists the new LUNs, and those that several nodes see but do not use. It does not read the size or the write
    protection of known disks again.

    Exit code: 0; 69 if a node could not be scanned completely, or has a path that leads to another LUN.
    """
    nodes = ClusterNodes(this_node.settings(ctx))
    planned: list[Step] = []

    async def work(store: Store, tell: Tell) -> Scanned | None:
        return await discover.rescan(store, nodes, consent, tell, foresee=planned.extend)

    scanned = _follow(ctx, consent, work, output, planned=lambda: Course(planned, None, None), sentences=_found)
    has_failed = bool(scanned.warnings) if scanned else any(step.failed for step in planned)
    if has_failed:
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
    alike = defaultdict[Found, list[Found]](list)
    for lun in done.luns:
        alike[replace(lun, wwid="", size=None, numbers=())].append(lun)
    for luns in alike.values():
        first = luns[0]
        if len(luns) == 1:
            yield f"LUN {first.wwid} of {render.size(first.size)} is on {', '.join(first.nodes)}"
            if first.place:
                yield f"  it is {first.place}"
            yield from _next_steps(first, quote(first.wwid))
        else:
            yield f"each of these {len(luns)} LUNs of array {first.array or '?'} is on {', '.join(first.nodes)}:"
            for lun in luns:
                yield f"  {lun.wwid}  {render.size(lun.size):>8}  {replace(lun, array=None).place}".rstrip()
            yield from _next_steps(first, "WWID")
    yield from _after_scan(done)


def _next_steps(lun: Found, wwid: str) -> Iterator[str]:
    """Yield what to do with a LUN, or with each that is like it. `wwid` stands for it in commands."""
    if lun.absent and not lun.retired:
        yield f"  not on {', '.join(lun.absent)}: check the mapping on the array, and the zoning"
    if lun.retired:
        yield f"  it was retired on {', '.join(lun.retired)}, and gets no map there"
        again = f"pathfleet storage retire {wwid} --node {quote(','.join(lun.retired))}"
        yield f"  after you unmap it from these nodes on the array, run `{again}` to delete its disks"
    if lun.retired and lun.allowed:
        yield f"  to use it there, add these nodes with `pathfleet config lun set {wwid} nodes=NAMES`"
    elif not lun.allowed:
        yield f"  to use it, run `pathfleet storage add lun {wwid}`"


def _after_scan(done: Scanned) -> Iterator[str]:
    for node, warnings in done.warnings.items():
        yield from (f"WARNING {node}: {warning}" for warning in warnings)
    if done.warnings:
        yield "a path to another LUN destroys data: stop the I/O of a map that has one, and run `pathfleet doctor`"
    else:
        yield "a scan reads no new sizes; if you enlarged a LUN on the array, run `pathfleet storage grow LUN`"


@click.command()
@click.argument("lun", metavar="WWID|NAME|STORAGE", shell_complete=this_node.complete_wwid)
@without_option
@confirm.changes(force="Grow the LUN despite failed paths, or a left-out node that may still run.")
@render.output_option()
@click.pass_context
def grow(ctx: click.Context, lun: str, without: tuple[str, ...], *, consent: Asking, output: str) -> None:
    """Use the new size of a LUN on all nodes. Run it after you enlarged the LUN on the array.

    Stops at the first problem and names the node. To continue, run the same command again. During maintenance, it
    asks for confirmation.

    Exit code: 0; 69 if it was refused or stopped.
    """
    current = this_node.settings(ctx)
    nodes, here = ClusterNodes(current), current.node
    outlooks: list[Outlook] = []

    async def work(store: Store, tell: Tell) -> Grown | None:
        wwid = await lun_names.lun_named(store, nodes, lun, here)
        return await growing.grow(
            store, nodes, wwid, consent, tell, first=here, without=without, foresee=outlooks.append
        )

    _follow(ctx, consent, work, output, planned=lambda: _planned(outlooks), sentences=_grown)


def _grown(done: Grown) -> Iterator[str]:
    has = f"has {render.size(done.size)} on {', '.join(done.nodes)}"
    if done.unchanged:
        yield f"no change: LUN {done.wwid} still {has}. If you expected more, enlarge it on the array first"
    else:
        yield f"LUN {done.wwid} {has}"


@click.command()
@click.argument("wwid", shell_complete=this_node.complete_wwid)
@click.option("--node", "node_lists", multiple=True, metavar="NODE,...", help="Retire the LUN only on these nodes.")
@without_option
@confirm.changes(
    force="Retire the LUN despite a known danger, such as a volume group, or a check that did not finish."
)
@render.output_option()
@click.pass_context
def retire(
    ctx: click.Context,
    wwid: str,
    *,
    without: tuple[str, ...],
    node_lists: tuple[str, ...],
    consent: Asking,
    output: str,
) -> None:
    """Remove a LUN from all nodes. Flushes its maps, deletes its paths and removes it from the allowlist.

    Run it before or after you unmap the LUN on the array. Refuses a LUN that is in use or needed, or whose array does
    not respond. The data on the LUN stays. It asks for confirmation.

    Exit code: 0; 69 if it was refused or stopped.
    """
    nodes = ClusterNodes(this_node.settings(ctx))
    only = [name.strip() for each in node_lists for name in each.split(",")]
    outlooks: list[Outlook] = []

    async def work(store: Store, tell: Tell) -> Retired | None:
        known = await lun_names.spelled(store, wwid)
        return await retiring.retire(
            store, nodes, known, consent, tell, without=without, only=only, foresee=outlooks.append
        )

    _follow(
        ctx,
        consent,
        work,
        output,
        planned=lambda: _planned(outlooks),
        sentences=lambda done: _retired(done, outlooks[0]),
    )


def _retired(done: Retired, seen: Outlook) -> Iterator[str]:
    step = "; unmap it on the array now"
    if done.unchecked:
        step = f"; before you unmap it on the array, make sure that nothing on {', '.join(done.unchecked)} uses it"
    elif done.keeping:
        step = (
            f"; on the array, unmap it only from {', '.join(done.served)}, and keep it for {', '.join(done.keeping)}"
        )
    elif any(use.has_lvm_in_partition for use in seen.nodes.values()):
        step = "; before you unmap it on the array, make sure that nothing needs the LVM volumes in its partition"
    yield f"removed LUN {done.wwid} from {', '.join(done.nodes)}" + step * bool(done.served)
    if done.served and seen.place:
        yield f"the LUN is {seen.place}"
    for remark in done.remarks:
        if remark not in seen.warnings:
            yield f"remark: {remark}"


def _planned(outlooks: list[Outlook]) -> Course:
    """Return the planned steps. Of a change that would be refused, return the reasons instead."""
    if not outlooks:
        return Course([], None, None)
    (outlook,) = outlooks
    reasons = [Step(None, reason, failed=True) for reason in outlook.against]
    return Course(reasons or [*outlook.steps], None, None, outlook.warnings)


G = TypeVar("G", Scanned, Grown, Retired)


def _follow(
    ctx: click.Context,
    consent: Asking,
    work: Callable[[Store, Tell], Awaitable[G | None]],
    output: str,
    *,
    planned: Callable[[], Course],
    sentences: Callable[[G], Iterable[str]],
) -> G | None:
    """Run a change, and print its steps and its result. `planned` returns its plan once that is made."""
    follower = Follower(output)

    def course(result: G | None, error: str | None) -> Course:
        plan = planned()
        return Course(plan.steps if consent.dry_run else follower.steps, result, error, plan.warnings)

    try:
        result = this_node.in_store(ctx, lambda store: work(store, follower.tell), writing=not consent.dry_run)
    except PathfleetError as error:
        if output == "table":
            raise
        render.show(course(None, str(error)), output)
        ctx.exit(_EXIT_NOT_DONE)

    def print_result() -> None:
        render.say(*(sentences(result) if result else ()))

    render.show(course(result, None), output, print_result)
    return result
