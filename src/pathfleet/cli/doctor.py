"""`pathfleet doctor`: problems, their meaning, and how to repair them."""

from __future__ import annotations

import asyncio
import re
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import groupby, zip_longest

import click
from msgspec.structs import replace

from pathfleet import library
from pathfleet.api.own_agent import OwnAgent
from pathfleet.cli import local, render
from pathfleet.cli.client import Client
from pathfleet.cli.connections import unknown_node
from pathfleet.cli.node import complete_node
from pathfleet.cli.peers import Peers
from pathfleet.cli.problem_lines import STYLES, last_day, mute_text, mute_word, problem_lines
from pathfleet.cli.remarks import number
from pathfleet.cli.render import Line
from pathfleet.cluster import doctor as cluster_doctor
from pathfleet.cluster.accept import refuse_alert
from pathfleet.cluster.doctor import Diagnosis
from pathfleet.cluster.live import Live
from pathfleet.core import quantities, typed
from pathfleet.core.cluster_size import SMALL
from pathfleet.core.doctor import asking, silent
from pathfleet.core.doctor.findings import Finding, listed
from pathfleet.core.doctor.mutes import Mute, finding_of
from pathfleet.core.doctor.problems import Problem, named
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.facts import Unexamined
from pathfleet.core.view import Status
from pathfleet.errors import NotFound, PathfleetError, StoreError
from pathfleet.settings import Settings
from pathfleet.store import open_store
from pathfleet.system.examine import LIMIT_SECONDS

_DAY_SECONDS = 86400
_SUBJECTS = 8
_ROUTE = ("cluster", "multipath", "doctor")
#: With more reasons than this, a check that did not run gets one line for the rest.
_REASONS = 4
#: A holder of an earlier release asks every node.
_HOLDER_SECONDS = 120.0
_EXIT = {"warning": 1, "error": 2}
_EXIT_UNEXAMINED = 3
#: What the summary counts, in the words of `status`.
_NOUNS = {"error": "error", "warning": "warning", "info": "notice", "advice": "suggestion"}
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
    help="Examine only this node, or the one with NAME. This node needs no agent and no store.",
)
@click.option("--fresh", is_flag=True, help="Ask every node, even in a large cluster.")
@render.output_option()
@click.pass_context
def doctor(ctx: click.Context, output: str, *, node: str | None, fresh: bool = False) -> None:
    """Find problems in the cluster and print the fix for each. Current failures come first, and advice last.

    Examines this node directly, and the other nodes through the agent on this node. If a node does not respond, only
    its last report is checked. Run it as root to include LVM. Changes nothing.

    In a large cluster, it asks this node and a few others. For the rest, their own last examination counts.

    Exit code: 0 no problems, or only infos; 1 warnings; 2 errors; 3 no problems found, but some checks did not run;
    69 the node of `--node` is unknown.
    """
    if ctx.invoked_subcommand is None:
        current = local.settings(ctx)
        is_other = node and typed.node(node, [current.node]) != current.node
        found = asyncio.run(
            _of_named(current, node) if node and is_other else _diagnosis(current, here=node is not None, fresh=fresh)
        )
        render.show(found, output, lambda: render.print_lines(_fitted(_lines(found))))
        ctx.exit(exit_code(found))


@doctor.command("explain")
@click.argument("code", metavar="[ID|CODE]", required=False)
@render.output_option()
def explain_(code: str | None, output: str) -> None:
    """Explain a problem by its ID or CODE. Without either, list all codes."""
    if code and _ID.fullmatch(code):
        found = asyncio.run(_problem(local.settings(click.get_current_context()), code))
        width = render.terminal_width()
        render.show(found, output, lambda: render.print_lines(problem_lines([found], (), width, details=True)))
        return
    code = code and finding_of(code)
    if code is not None and code not in BY_CODE:
        raise NotFound(f"unknown code {code!r}{typed.hint(code, BY_CODE)}; `pathfleet doctor explain` lists all")
    rules = [BY_CODE[code]] if code else sorted(RULES, key=lambda rule: rule.code)
    explained = [{key: getattr(rule, key) for key in ("code", "severity", "meaning", "remedy")} for rule in rules]
    if code:
        lines = [_title(rules[0].severity, code), *_advice(rules[0].meaning, rules[0].remedy)]
        render.show(explained[0], output, lambda: render.print_lines(_fitted(lines)))
    else:
        rows = [(rule.severity, rule.code, rule.meaning) for rule in rules]
        render.show(explained, output, lambda: render.print_table(None, ("SEVERITY", "CODE", "MEANING"), rows))


@doctor.command("mute")
@click.argument("code")
@click.option("--subject", help="Mute only problems of this node, LUN, storage or cause.")
@click.option("--days", type=click.IntRange(1, 3650), help="Mute for this number of days.")
@click.option("--until", metavar="TIME", help="Mute until the end of the day YYYY-MM-DD, until a time, or for 12h.")
@click.option("--reason", required=True, help="Why the problem can wait. Others see it with the mute.")
@click.pass_context
def mute_(
    ctx: click.Context, code: str, *, subject: str | None, days: int | None, until: str | None, reason: str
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
    local.in_store(ctx, lambda store: cluster_doctor.mute(store, mute, now, _warn))


def _warn(text: str) -> None:
    click.echo(f"warning: {render.clean(text)}", err=True)


@doctor.command("unmute")
@click.argument("code")
@click.option("--subject", help="The subject that was named in the mute.")
@click.pass_context
def unmute_(ctx: click.Context, code: str, subject: str | None) -> None:
    """Unmute a problem."""
    local.in_store(ctx, lambda store: cluster_doctor.unmute(store, code, subject))


@doctor.command("mutes")
@render.output_option()
@click.pass_context
def mutes_(ctx: click.Context, output: str) -> None:
    """Show mutes and accepted problems with their end and reason."""
    found = local.in_store(ctx, cluster_doctor.muted, writing=False)
    rows = [
        (each.code, each.subject or "-", last_day(each.until), mute_word(each), each.author or "unknown", each.reason)
        for each in found
    ]
    columns = ("CODE", "SUBJECT", "UNTIL", "KIND", "AUTHOR", "REASON")
    render.show(found, output, lambda: render.print_table(None, columns, rows))


async def _problem(current: Settings, name: str) -> Problem:
    """Return a problem of `status`, or else of the doctor, which takes longer. Raises NotFound, BadRequest."""
    with suppress(NotFound, StoreError):
        status = await library.seen(current, "status", Status, Live.document)
        return named(name, (*status.problems, *status.advice))
    problems = (await _diagnosis(current, here=False)).problems
    try:
        return named(name, problems)
    except NotFound:
        with suppress(StoreError):
            async with open_store(current.store_url) as store:
                await refuse_alert(store, name, problems)
        raise


async def _diagnosis(current: Settings, *, here: bool, fresh: bool = False) -> Diagnosis:
    facts = Peers(current).facts
    try:
        async with open_store(current.store_url) as store:
            agent = OwnAgent(current)
            if not (here or fresh or store.is_proxmox) and len((await store.members()).nodes) > SMALL:
                told = await asyncio.to_thread(agent.get, _ROUTE, Diagnosis, more_seconds=_HOLDER_SECONDS)
                if told:
                    return told
            seen = await library.look(store, current, tried=agent)
            if not here:
                return await cluster_doctor.of_cluster(store, facts, time.time, seen)
            return await cluster_doctor.of_node(store, await facts(current.node), time.time(), seen)
    except StoreError as error:
        trouble = str(error)
    if not (here or await asyncio.to_thread(_is_foreign, current)):
        with suppress(PathfleetError):  # the agent has the last state of the store
            return await Client(current.api_socket_file, deadline_seconds=LIMIT_SECONDS + 5.0).get(_ROUTE, Diagnosis)
    found = await cluster_doctor.of_node(None, await facts(current.node), time.time(), store_trouble=trouble)
    others = [] if here else [Unexamined("all other nodes", "the store cannot be read")]
    return replace(found, unexamined=[*others, *found.unexamined])


async def _of_named(current: Settings, name: str) -> Diagnosis:
    """Return the diagnosis of another node. Raises NotFound, StoreError."""
    async with open_store(current.store_url) as store:
        seen = await library.look(store, current, tried=OwnAgent(current))
        node = typed.node(name, seen.columns)
        if node not in seen.columns:
            raise unknown_node(name, seen.columns)
        return await cluster_doctor.of_other_node(store, node, Peers(current).facts, time.time, seen)


def _is_foreign(current: Settings) -> bool:
    agent = OwnAgent(current)
    agent.get(("cluster", "multipath", "summary"), dict[str, object])
    return agent.is_foreign


def exit_code(found: Diagnosis) -> int:
    """Return the exit code of the command."""
    worst = max((_EXIT.get(finding.severity, 0) for finding in found.findings), default=0)
    return worst or (_EXIT_UNEXAMINED if any(each.counts for each in found.unexamined) else 0)


def _lines(found: Diagnosis) -> Iterator[Line]:
    shown, problems = _with_silent_nodes_together(found)
    for is_advice in (False, True):
        findings = [each for each in shown if each.advice == is_advice]
        if findings and is_advice:
            yield [("Advice: no redundancy is lost and no data is in danger yet", "bold")]
            yield [("", "")]
        for _, group in groupby(findings, key=lambda each: each.heading):
            yield from _of_code(list(group), problems)
            yield [("", "")]
    for (what, why), nodes in _not_examined(found.unexamined):
        where = f"on {listed(typed.in_order(nodes))}: " if nodes else ""
        text = why if why.startswith(f"{what} is ") else f"{what}: {why}"
        yield [("not examined  ", "magenta"), (f"{where}{text}", "")]
    for each in found.muted:
        about = f"{each.finding.code} {each.finding.subject}"
        yield [(f"{mute_word(each.mute)}  ", "cyan"), (f"{about}, {mute_text(each.mute)}", "")]
    yield [(_summary(found, problems), "")]


def _fitted(lines: Iterable[Line]) -> Iterator[Line]:
    """Yield lines that fit a terminal. The last text of a line continues below its own beginning."""
    width = render.terminal_width()
    for line in lines:
        *label, (text, style) = line
        indent = sum(len(each) for each, _ in label)
        first, *more = render.wrapped(text, width, indent)
        yield [*label, (first, style)] if more else line
        yield from ([(" " * indent + each, style)] for each in more)


def _with_silent_nodes_together(found: Diagnosis) -> tuple[list[Finding], dict[tuple[object, ...], Problem]]:
    """Return the findings, with one for nodes that fell silent together, and the problems by their `_keys`."""
    problems, own = _problems_by_finding(found.problems), {*map(id, found.problems)}
    lines = {node: each for each in silent.folded(found.problems) if id(each) not in own for node in each.nodes}
    shown: dict[int, Finding] = {}
    for finding in found.findings:
        problem = problems.get(_keys(finding)[0])
        line = lines.get(finding.subject) if problem and silent.is_silent(problem) else None
        whole = line and replace(finding, kind="cluster", subject="cluster", seen=line.title, remedy=line.remedy)
        shown.setdefault(id(line or finding), whole or finding)
    return [*shown.values()], problems


def _problems_by_finding(problems: Iterable[Problem]) -> dict[tuple[object, ...], Problem]:
    """Return the problems that are not muted, by the `_keys` of their findings."""
    found: dict[tuple[object, ...], Problem] = {}
    for each in (each for each in problems if each.mute is None):
        luns = () if silent.is_silent(each) else each.luns
        for key in (*_keys(each), *((each.code, each.advice, wwid) for wwid in luns)):
            found.setdefault(key, each)
        for node in each.nodes if each.kind == "cluster" else ():  # it can join the findings of nodes
            found.setdefault((each.code, each.advice, "node", node), each)
        for code in BY_CODE[each.code].muted_with if each.code in BY_CODE else ():  # it stands for their findings
            found |= {(code, wwid, each.nodes): each for wwid in luns}
    return found


def _keys(finding: Finding) -> tuple[tuple[object, ...], ...]:
    key = finding.code, finding.advice, finding.subject
    return (*key, finding.seen), key, (finding.code, finding.subject, finding.nodes)


def _problem_of(finding: Finding, problems: dict[tuple[object, ...], Problem]) -> Problem | None:
    keys = *_keys(finding), (finding.code, finding.advice, finding.kind, finding.subject)
    return next(filter(None, map(problems.get, keys)), None)


def _of_code(findings: list[Finding], problems: dict[tuple[object, ...], Problem]) -> Iterator[Line]:
    first = findings[0]
    counts = [(f"  counts as {first.severity} for the exit code", "dim")] if first.severity in _EXIT else []
    yield [*_title("advice", first.code), *counts] if first.advice else _title(first.severity, first.code)
    for finding in findings[:_SUBJECTS]:
        kind = "LUN" if finding.kind == "lun" else finding.kind
        subject = "" if finding.subject == finding.kind else f" {finding.subject}"
        subject += f" ({name})" if (name := finding.name or finding.alias) else ""
        problem = _problem_of(finding, problems)
        yield [(f"  {problem.short_id if problem else '-':3}  ", "bold"), (f"{kind}{subject}: {finding.seen}", "")]
        if problem and problem.note:
            yield [("  note     ", "dim"), (problem.note, "")]
    if len(findings) > _SUBJECTS:
        yield [(f"  and {len(findings) - _SUBJECTS} more; `pathfleet doctor -o json` lists all", "")]
    remedies = {finding.remedy for finding in findings}
    yield from _advice(first.meaning, first.remedy if len(remedies) == 1 else BY_CODE[first.code].remedy)
    rule = BY_CODE.get(first.code)
    if rule and rule.milder and not first.advice and (shown := rule.shown(first.severity)) != first.severity:
        yield [("  note     ", "dim"), (f"In `status`, this is only a {_NOUNS[shown]}, because {rule.milder}.", "")]


def _title(severity: str, code: str) -> Line:
    return [(severity, STYLES.get(severity, "cyan")), (f"  {code}", "bold")]


def _advice(meaning: str, remedy: str) -> Iterator[Line]:
    yield [("  meaning  ", "dim"), (meaning, "")]
    yield [("  remedy   ", "dim"), (remedy, "")]


def _not_examined(unexamined: Iterable[Unexamined]) -> Iterator[tuple[tuple[str, str], list[str]]]:
    """Yield each check and reason once, with its nodes."""
    groups: dict[str, dict[str, list[str]]] = {}
    for each in unexamined:
        groups.setdefault(each.what, {}).setdefault(each.why, []).extend([each.node] if each.node else [])
    for what, reasons in groups.items():
        found = [*reasons.items()]
        if found[_REASONS:]:
            nodes = [node for _, of in found[_REASONS - 1 :] for node in of]
            found[_REASONS - 1 :] = [("other reasons; `pathfleet doctor -o json` lists all", nodes)]
        yield from (((what, why), nodes) for why, nodes in found)


def _summary(found: Diagnosis, problems: dict[tuple[object, ...], Problem]) -> str:
    """Return the last line. Findings with the same id count once."""
    whole = (_problem_of(each, problems) or each for each in found.findings)
    counts = Counter({id(each): "advice" if each.advice else each.severity for each in whole}.values())
    total = ", ".join(number(counts[word], noun) for word, noun in _NOUNS.items() if counts[word])
    nodes = f"{len(found.examined)} node{'' if len(found.examined) == 1 else 's'} examined"
    if all(each.what == asking.SINCE for each in found.unexamined):
        return f"{total or 'no problems found'}; {nodes}"
    return f"{total or 'no problems found so far'}; {nodes}, but some checks did not run"
