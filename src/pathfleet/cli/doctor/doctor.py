"""`pathfleet doctor`: problems, their meaning, and how to repair them."""

from __future__ import annotations

import asyncio
import re
import time
from contextlib import suppress
from itertools import zip_longest

import click
from msgspec.structs import replace

from pathfleet.api.client.ask import Asker
from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import Peers
from pathfleet.cli.doctor.diagnosis import diagnosis_lines, rule_lines
from pathfleet.cli.doctor.problem_lines import last_day, mute_word, problem_lines
from pathfleet.cli.fabric.connections import unknown_node
from pathfleet.cli.incidents import rows as incident_rows
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.view.node import complete_node
from pathfleet.cluster.doctor import diagnosis as cluster_doctor
from pathfleet.cluster.doctor.accept import refuse_alert
from pathfleet.cluster.doctor.diagnosis import Diagnosis
from pathfleet.core.doctor.diagnosis import named
from pathfleet.core.doctor.mutes import Mute, finding_of
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.facts.node_facts import Unexamined
from pathfleet.core.text import quantities, typed_names
from pathfleet.core.view.status import Status
from pathfleet.core.wire.cluster_size import SMALL
from pathfleet.core.wire.reasons import Unread
from pathfleet.errors import NotFound, StoreError
from pathfleet.settings import Settings
from pathfleet.store import Store, open_store
from pathfleet.system.facts.examine import LIMIT_SECONDS

_DAY_SECONDS = 86400
#: The agent can have to ask every node.
_AGENT_SECONDS = 120.0
_EXIT = {"warning": 1, "error": 2}
_EXIT_UNEXAMINED = 3
#: A short id, or a full id of a problem that is no code.
_ID = re.compile(r"[a-z][0-9][a-z][a-z0-9]*|store|.+:.+", re.IGNORECASE)


class _Doctor(click.Group):
    """Takes a subcommand after `--node` for a subcommand. A node with such a name needs `--node=NAME`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        words = zip_longest(args, args[1:])
        return super().parse_args(
            ctx, [word for word, after in words if word != "--node" or after not in self.commands]
        )


@click.group(cls=_Doctor, invoke_without_command=True)
@click.option(
    "--node",
    metavar="[NAME]",
    is_flag=False,
    flag_value="",
    shell_complete=complete_node,
    help="Examine only this node, or the one with NAME. This node needs no agent and no cluster store.",
)
@click.option("--fresh", is_flag=True, help="Ask every node, even in a large cluster.")
@render.output_option()
@click.pass_context
def doctor(ctx: click.Context, output: str, *, node: str | None, fresh: bool = False) -> None:
    """Find problems in the cluster and print the fix for each. Current failures come first, and advice last.

    The agent on this node examines all nodes. Without it or the executor, the command examines this node itself. If a
    node does not respond, only its last report is checked. Run it as root to include LVM. Changes nothing.

    In a large cluster, it asks this node and a few others. For the rest, their own last examination counts.

    Exit code: 0 no problems, or only infos; 1 warnings, including those among the advice; 2 errors; 3 no problems
    found, but some checks did not run; 69 the node of `--node` is unknown.
    """
    if ctx.invoked_subcommand is None:
        current = this_node.settings(ctx)
        is_other = node and typed_names.node(node, [current.node]) != current.node
        found = asyncio.run(
            _of_named(current, node) if node and is_other else _diagnosis(current, here=node is not None, fresh=fresh)
        )
        render.show(found, output, lambda: render.print_lines(diagnosis_lines(found)))
        ctx.exit(exit_code(found))


@doctor.command("explain", hidden=True)
@click.argument("code", metavar="[ID|CODE]", required=False)
@render.output_option()
def explain_(code: str | None, output: str) -> None:
    """Explain a problem by its ID or CODE. Without either, list all codes.

    If the problem is over, show its incident. With JSON or YAML, exit with 69 instead.
    """
    if code and _ID.fullmatch(code):
        _explain_id(this_node.settings(click.get_current_context()), code, output)
        return
    code = code and finding_of(code)
    if code is not None and code not in BY_CODE:
        raise NotFound(f"unknown code {code!r}{typed_names.hint(code, BY_CODE)}; `pathfleet doctor explain` lists all")
    rules = [BY_CODE[code]] if code else sorted(RULES, key=lambda rule: rule.code)
    explained = [{key: getattr(rule, key) for key in ("code", "severity", "meaning", "remedy")} for rule in rules]
    if code:
        render.show(explained[0], output, lambda: render.print_lines(rule_lines(rules[0])))
    else:
        rows = [(rule.severity, rule.code, rule.meaning) for rule in rules]
        render.show(explained, output, lambda: render.print_table(("SEVERITY", "CODE", "MEANING"), rows))


@doctor.command("mute", hidden=True)
@click.argument("code")
@click.option("--subject", help="Mute only problems of this node, LUN, storage or cause.")
@click.option("--days", type=click.IntRange(1, 3650), help="Mute for this number of days.")
@click.option("--until", metavar="TIME", help="Mute until the end of the day YYYY-MM-DD, until a time, or for 12h.")
@click.option("--reason", required=True, help="Why the problem can wait. Others see it with the mute.")
@confirm.changes()
@click.pass_context
def mute_(
    ctx: click.Context,
    code: str,
    *,
    subject: str | None,
    days: int | None,
    until: str | None,
    reason: str,
    consent: confirm.Asking,
) -> None:
    """Mute a problem until a date. Muted problems do not change the exit code.

    A mute of a problem of LUNs covers only the LUNs that are affected now. LUNs that fail later are reported. A
    problem with a cause needs `--subject` with this cause, and other causes are reported.
    """
    if (days is None) == (until is None):
        raise click.UsageError("enter either --days or --until, because every mute ends")
    now = int(time.time())
    end = quantities.end(until, now) if until is not None else now + (days or 0) * _DAY_SECONDS
    mute = Mute(code, end, reason, subject)
    this_node.in_store(ctx, lambda store: cluster_doctor.mute(store, mute, now, consent), writing=not consent.dry_run)


@doctor.command("unmute", hidden=True)
@click.argument("code")
@click.option("--subject", help="The subject that was named in the mute.")
@confirm.changes()
@click.pass_context
def unmute_(ctx: click.Context, code: str, subject: str | None, consent: confirm.Asking) -> None:
    """Unmute a problem."""
    this_node.in_store(
        ctx, lambda store: cluster_doctor.unmute(store, code, subject, consent), writing=not consent.dry_run
    )


@doctor.command("mutes")
@render.output_option()
@click.pass_context
def mutes_(ctx: click.Context, output: str) -> None:
    """Show acknowledged and muted problems with their end and reason."""
    found = this_node.in_store(ctx, cluster_doctor.muted, writing=False)
    rows = [
        (each.code, each.subject or "-", last_day(each.until), mute_word(each), each.author or "unknown", each.reason)
        for each in found
    ]
    columns = ("CODE", "SUBJECT", "UNTIL", "KIND", "AUTHOR", "REASON")
    render.show(found, output, lambda: render.print_table(columns, rows))


def _explain_id(current: Settings, name: str, output: str) -> None:
    """Print a current problem, or else its incidents. Raises NotFound, BadRequest."""
    try:
        found = _problem(current, name)
    except NotFound as error:
        past = incident_rows.find(Asker(current), name) if output == "table" else None
        if past is None:
            raise
        render.tell(f"note: {error}")
        incident_rows.print_details(past)
        return
    width = render.terminal_width()
    render.show(found, output, lambda: render.print_lines(problem_lines([found], (), width, details=True)))


def _problem(current: Settings, name: str) -> Problem:
    """Return a problem of `status`, or else of the doctor, which takes longer. Raises NotFound, BadRequest."""
    asker = Asker(current)
    with suppress(NotFound, StoreError):
        status = asker.ask("status", Status, asker.status)
        return named(name, (*status.problems, *status.advice))
    return asyncio.run(_diagnosed(current, name))


async def _diagnosed(current: Settings, name: str) -> Problem:
    problems = (await _diagnosis(current, here=False)).problems
    try:
        return named(name, problems)
    except NotFound:
        with suppress(StoreError):
            async with open_store(current.store_url) as store:
                await refuse_alert(store, name, problems)
        raise


async def _diagnosis(current: Settings, *, here: bool, fresh: bool = False) -> Diagnosis:
    facts, asker = Peers(current).facts, Asker(current)
    try:
        async with open_store(current.store_url) as store:
            if not here and await _suits_agent(current, store, fresh=fresh):
                query = {"fresh": int(fresh)}
                told = await asyncio.to_thread(asker.of_agent, "doctor", Diagnosis, query, more_seconds=_AGENT_SECONDS)
                if told:
                    return told
            seen = await asker.view(store)
            if not here:
                return await cluster_doctor.of_cluster(store, facts, time.time, seen)
            return await cluster_doctor.of_node(store, await facts(current.node), time.time(), seen)
    except StoreError as error:
        trouble = str(error)
    if not here and (told := await Asker(current).unvouched("doctor", Diagnosis, LIMIT_SECONDS + 5.0)):
        return told  # the agent has the last state of the store
    found = await cluster_doctor.of_node(None, await facts(current.node), time.time(), store_trouble=trouble)
    others = [] if here else [Unexamined("all other nodes", "the cluster store cannot be read", kind=Unread.OTHER)]
    return replace(found, unexamined=[*others, *found.unexamined])


async def _suits_agent(current: Settings, store: Store, *, fresh: bool) -> bool:
    """Return whether the agent should judge the facts, which then need not travel on. Raises StoreError."""
    is_large = not store.is_proxmox and len((await store.members()).nodes) > SMALL
    if is_large:
        return not fresh  # the facts of all nodes would take the memory of a holder
    return not await Peers(current).sees_more_than_agent()


async def _of_named(current: Settings, name: str) -> Diagnosis:
    """Return the diagnosis of another node. Raises NotFound, StoreError."""
    async with open_store(current.store_url) as store:
        seen = await Asker(current).view(store)
        node = typed_names.node(name, seen.columns)
        if node not in seen.columns:
            raise unknown_node(name, seen.columns)
        return await cluster_doctor.of_other_node(store, node, Peers(current).facts, time.time, seen)


def exit_code(found: Diagnosis) -> int:
    """Return the exit code of the command."""
    worst = max((_EXIT.get(finding.severity, 0) for finding in found.findings), default=0)
    return worst or (_EXIT_UNEXAMINED if any(each.counts for each in found.unexamined) else 0)
