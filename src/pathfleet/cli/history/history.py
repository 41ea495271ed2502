"""`pathfleet history`: the incidents and changes of the cluster."""

from __future__ import annotations

import csv
import io
import re
import sys
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence

import click
from click.core import ParameterSource
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.api.client.ask import Asker
from pathfleet.api.client.client import Client
from pathfleet.cli.client import this_node
from pathfleet.cli.fabric.impact import component_id
from pathfleet.cli.history import faults
from pathfleet.cli.incidents import overview
from pathfleet.cli.incidents import rows as incident_rows
from pathfleet.cli.incidents.rows import INDENT, timestamp
from pathfleet.cli.load.past import summary_of
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.render import STYLES, Line
from pathfleet.core.text import quantities
from pathfleet.core.text.words import count, listed
from pathfleet.errors import BadValue, NotFound, PathfleetError
from pathfleet.features.history.core.document import ACTION, Entry, History, Outage, Outages
from pathfleet.features.history.core.words import duration
from pathfleet.settings import Settings

_COLUMNS = ("time", "first", "times", "kind", "nodes", "luns", "lun-count", "before", "after", "text", "cause")
#: More guests than an incident has.
_NAMED = 10_000
#: The most changes in one response.
_MOST_CHANGES = 10_000
_PATH = ("cluster", "multipath", "history")


class Moment(click.ParamType[int]):
    """A time in epoch seconds, from a date or from a duration before now."""

    name = "TIME"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Return the time. Fails with a usage error."""
        try:
            if param and param.name == "since":
                return _start(str(value), int(time.time()))
            since = ctx.params.get("since") if ctx else None
            return quantities.past_moment(str(value), int(time.time()), not_before=since or 0)
        except BadValue as error:
            self.fail(f"{error.value[:80]!r}: write {error.allowed}", param, ctx)


class _Selection(Struct, frozen=True, kw_only=True):
    """The options that choose a part of the history."""

    since: int
    until: int | None
    limit: int
    lun: str | None
    node: str | None
    cause: str | None
    guest: str | None

    @property
    def is_narrow(self) -> bool:
        """Whether it has only a part of the cluster."""
        return bool(self.lun or self.node or self.cause or self.guest)

    def query(self, settings: Settings) -> dict[str, str]:
        """Return the parameters of a request to the agent."""
        parameters = {
            "since": self.since,
            "limit": self.limit,
            "lun": self.lun,
            "node": self.node,
            "cause": self.cause and component_id(settings, self.cause),
            "until": self.until,
            "guest": self.guest,
        }
        return {name: str(value) for name, value in parameters.items() if value is not None}


def _start(text: str, now: int) -> int:
    """Return the start of the range. One in the future raises BadValue on a terminal, and only warns a script."""
    start = quantities.past_moment(text, now)
    try:
        return quantities.start(text, now)
    except BadValue:
        if sys.stdout.isatty():
            raise
    render.warn("--since is in the future")
    return start


@click.command()
@click.option(
    "--since",
    type=Moment(),
    default="1d",
    show_default=True,
    is_eager=True,
    help="Start at a time, or 90min or 7d ago.",
)
@click.option("--until", type=Moment(), help="End at a time, or 90min or 7d ago.")
@click.option("--lun", shell_complete=this_node.complete_wwid, help="Show only this LUN (WWID, name or device).")
@click.option("--node", help="Show only this node.")
@click.option("--guest", help="Show the incidents and slow times of this guest (name or ID).")
@click.option("--cause", help="Show this component with its parts, or the incident of an ID.")
@click.option(
    "--limit",
    type=click.IntRange(1, _MOST_CHANGES),
    default=2000,
    show_default="2000, or all for CSV",
    help="Read this number of changes.",
)
@click.option("--changes", is_flag=True, help="Show each fault, and the changes that no fault explains.")
@click.option("--each", is_flag=True, help="Show all changes one by one.")
@click.option("--incidents", is_flag=True, help="Fold the changes of each problem in JSON and CSV.")
@click.option(
    "--outages",
    is_flag=True,
    help="Show all impact and alerts of each incident, and all recorded actions.",
)
@click.option("-v", "--details", is_flag=True, help="Show each fault and guest of the incidents.")
@render.output_option("csv")
@click.pass_context
def history(
    ctx: click.Context,
    *,
    since: int,
    lun: str | None,
    node: str | None,
    cause: str | None,
    limit: int,
    each: bool,
    output: str,
    incidents: bool = False,
    until: int | None = None,
    guest: str | None = None,
    outages: bool = False,
    details: bool = False,
    changes: bool = False,
) -> None:
    """Show the incidents of the cluster, or its changes.

    An incident has two lines: what broke, and its worst impact. Maintenance windows, reboots and changes of the
    configuration stand between the incidents. The latest is the last, before the totals.
    JSON and CSV have the changes. With --outages, --guest or -v, JSON has the incidents.
    A time of day, such as 22:00, means its latest occurrence.

    Exit code: 0; 69 if the agent does not respond, or if a name is unknown.
    """
    if each and incidents:
        raise click.UsageError("--each and --incidents exclude each other")
    wants_incidents = outages or details or guest is not None
    wants_changes = changes or each or incidents or output == "csv"
    if wants_incidents and wants_changes:
        raise click.UsageError("--outages, --details and --guest exclude --changes, --each, --incidents and CSV")
    if until is not None and until < since:
        raise click.UsageError("--until is before --since, whose default is 1d")

    selection = _Selection(since=since, until=until, limit=limit, lun=lun, node=node, cause=cause, guest=guest)
    is_default_page = output == "table" and not (changes or each)
    if wants_incidents or is_default_page:
        _show_incidents(ctx, selection, output, details=details, with_actions=outages)
    else:
        _show_changes(ctx, selection, output, each=each, by_incident=incidents)


def _show_incidents(
    ctx: click.Context, selection: _Selection, output: str, *, details: bool, with_actions: bool
) -> None:
    """Print the incidents. Without `details` and `with_actions`, each has two lines. Raises NotFound."""
    settings = this_node.settings(ctx)
    query = selection.query(settings) | {"named": str(_NAMED)}
    past = Client(settings.api_socket_file).get((*_PATH, "outages"), Outages, query)
    if _show_cause_as_id(ctx, selection.cause, output, past, is_empty=not past.outages):
        return
    _reject_unknown_names(past)
    if output == "table" and not (details or with_actions):
        _print_short(past, is_narrow=selection.is_narrow)
    else:
        lines = _incident_lines(past, details=details, with_actions=with_actions)
        render.show(past, output, lambda: incident_rows.print_lines(lines))
    _warn_if_incomplete(past)


def _show_changes(ctx: click.Context, selection: _Selection, output: str, *, each: bool, by_incident: bool) -> None:
    """Print the changes. Unless it lists `each`, a table folds them and adds the faults. Raises NotFound."""
    settings = this_node.settings(ctx)
    client = Client(settings.api_socket_file)
    query = selection.query(settings)
    is_folded_table = output == "table" and not each
    folding = {}
    if each:
        folding["each"] = "1"
    elif by_incident or is_folded_table:
        folding["incidents"] = "1"

    has_limit = _is_given(ctx, "limit")
    if output == "csv" and not has_limit:
        changes = _whole_range(client, query | folding, selection.since, selection.until)
    else:
        changes = client.get(_PATH, History, query | folding)
    past = Outages(selection.since, selection.since)
    if is_folded_table:
        changes, past = _with_faults(client, query, changes)
        is_empty = not (past.outages or changes.losses) and all(entry.kind == "gap" for entry in changes.entries)
        if _show_cause_as_id(ctx, selection.cause, output, changes, is_empty=is_empty):
            return
    _reject_unknown_names(changes)
    if output == "csv":
        _print_csv(changes, with_seconds=by_incident, may_be_cut=has_limit and changes.since > selection.since)
    else:
        render.show(changes, output, lambda: _print(changes, selection.since, past))
    _warn_if_incomplete(changes)


def _is_given(ctx: click.Context, option: str) -> bool:
    return ctx.get_parameter_source(option) is not ParameterSource.DEFAULT


def _reject_unknown_names(answer: History | Outages) -> None:
    if answer.unknown:
        raise NotFound("; ".join(filter(None, (*answer.unknown.values(), answer.trouble))))


def _warn_if_incomplete(answer: History | Outages) -> None:
    render.warn(*filter(None, (answer.trouble, *answer.unseen)))


def _whole_range(client: Client, query: dict[str, str], since: int, until: int | None) -> History:
    """Return all changes of a range. A long one is read in parts, each of which folds only its own changes."""
    query = query | {"limit": str(_MOST_CHANGES)}
    entries: list[Entry] = []
    while True:
        newest = client.get(_PATH, History, query | {"each": "1", "incidents": "0"})
        start = since
        if len(newest.entries) >= _MOST_CHANGES:  # the limit can have cut its oldest second
            start = newest.since if newest.since == until else newest.since + 1
        part = client.get(_PATH, History, query | {"since": str(start)})
        known = set(entries)  # a maintenance window can reach into two parts
        entries += [entry for entry in part.entries if entry not in known]
        if start <= since:
            return replace(part, entries=tuple(entries))
        until = start - 1
        query["until"] = str(until)


def _earlier_left_out(found: History) -> str:
    return f"changes before {timestamp(found.since)} are not in this list"


def _with_faults(client: Client, query: dict[str, str], found: History) -> tuple[History, Outages]:
    """Return the changes with the faults of their range, or with the reason why these are missing."""
    try:
        return found, client.get((*_PATH, "outages"), Outages, query)
    except PathfleetError as error:
        missing = f"problems, their impact and alerts are not in this list: {error}"
        return replace(found, unseen=(*found.unseen, missing)), Outages(found.since, found.since)


def _show_cause_as_id(
    ctx: click.Context, cause: str | None, output: str, answer: History | Outages, *, is_empty: bool
) -> bool:
    """If `--cause` has found nothing as a name, print the incidents of any time with that id. Return whether any."""
    if not cause:
        return False
    # with another filter, an empty table can be the right answer
    is_limited = any(_is_given(ctx, option) for option in ("since", "until", "lun", "node", "guest"))
    has_found_nothing = is_empty and output == "table" and not is_limited
    if "cause" not in answer.unknown and not has_found_nothing:
        return False
    incidents = incident_rows.find(Asker(this_node.settings(ctx)), cause)
    if incidents is None:
        return False
    render.show(incidents, output, lambda: incident_rows.print_details(incidents))
    return True


def _print_short(past: Outages, *, is_narrow: bool) -> None:
    cut = [_cut(past.cut)] if past.cut else []
    lines = overview.short_lines(past, _events(past, with_actions=False), is_narrow=is_narrow)
    incident_rows.print_lines((*cut, *lines), incident_rows.SHORT_INDENT)


def _incident_lines(past: Outages, *, details: bool, with_actions: bool) -> Iterator[Line]:
    """Yield incidents, windows, reboots and what was not recorded, the latest last."""
    if past.cut:
        yield _cut(past.cut)
    shown = incident_rows.details if details else incident_rows.row
    incidents = past.incidents[::-1] if details else overview.outside_windows(past)
    rows = [(incident.start, [*shown(incident, past)]) for incident in incidents]
    yield from overview.in_order_of_time(past, rows, _events(past, with_actions=with_actions))
    if not incidents:
        yield [(f"no incident was recorded since {timestamp(past.since)}", "")]
    elif render.terminal_width() and not details:  # a pipe gets only the rows
        yield [("Add -v for the faults and all guests of each incident.", "dim")]


def _events(past: Outages, *, with_actions: bool) -> Iterator[overview.Row]:
    for event in reversed(past.events):
        if with_actions or event.tag != ACTION:
            yield event.time, [[(f"{timestamp(event.time)}  ", ""), *_line(event, {})]]
    for slow in past.slow_times:
        yield slow.start, [[(f"{timestamp(slow.start)}  ", ""), (summary_of(slow), "")]]


def _cut(moment: int) -> Line:
    return [(f"faults that ended by {timestamp(moment)} are not in this list; raise --limit", "dim")]


def _print(found: History, since: int, past: Outages) -> None:
    width = render.terminal_width()
    shown = _lines(found, since, past)
    render.print_lines(part for line in shown for part in render.hanging(line, width, INDENT))


def _lines(found: History, since: int, past: Outages) -> Iterator[Line]:
    """Yield changes and faults, the latest last, and where the list begins."""
    if found.since > since:
        yield [(_earlier_left_out(found), "dim")]
    if past.cut:
        yield _cut(past.cut)
    rows = sorted(_rows(found, past), key=lambda row: row[0])
    for moment, text, own in rows:
        head = [(f"{timestamp(moment)}  ", ""), *text]
        yield from incident_rows.with_notes(head, faults.notes(own, past, is_whole=False))
    if not rows:
        yield [(f"no change was recorded since {timestamp(max(found.since, since))}", "")]


def _rows(found: History, past: Outages) -> Iterator[tuple[int, Line, Sequence[Outage]]]:
    """Yield a time, a text, and the outages that it stands for."""
    names, left = found.names | found.given_names | found.labels, defaultdict[str | None, list[Outage]](list)
    for outage in reversed(past.outages):
        left[outage.id].append(outage)
    for entry in reversed(found.entries):
        same = left[entry.cause] if entry.after else []
        own = [outage for outage in same if faults.is_in(outage, entry)]
        same[:] = (outage for outage in same if not faults.is_in(outage, entry))
        yield entry.time, _line(entry, names), own
    for outage in (outage for same in left.values() for outage in same if outage.severity != "info"):
        yield outage.start, [(faults.title(outage), "")], [outage]
    for part, losses in found.losses.items():
        for number, moment in enumerate(losses, 1):
            yield moment, [(f"loss {number} of {len(losses)} that count against {part}", "")], ()
    for moment, text in faults.others(past, with_gaps=False):
        yield moment, [(text, "")], ()


def _line(entry: Entry, names: dict[str, str]) -> Line:
    before, after = _words(entry)
    details = _details(entry)
    times = f"  ({entry.times} times since {timestamp(entry.first)})" if entry.times > 1 else ""
    if entry.seconds is not None:
        details += f", for {duration(entry.seconds)}{' in total' if times else ''}"
        details += f", then {_ending(entry)}" if entry.unresolved else ""
    return [
        (_subject(entry, names), ""),
        *([(before, STYLES.get(before, "")), (" -> ", ""), (after, STYLES.get(after, ""))] if before else []),
        (f"{'  ' if before and details else ''}{details}{times}", ""),
    ]


def _words(entry: Entry) -> tuple[str, str]:
    """Return the states before and after a change of a LUN or a node."""
    if entry.kind not in ("lun", "node") or entry.before == entry.after:
        return "", ""
    return entry.before or "-", entry.after or "gone"


def _subject(entry: Entry, names: dict[str, str]) -> str:
    nodes = listed(entry.nodes) if len(entry.nodes) <= 3 else count(len(entry.nodes), "node")
    match entry.kind:
        case "lun":
            lun = names.get(entry.luns[0], entry.luns[0]) if entry.lun_count == 1 else count(entry.lun_count, "LUN")
            return f"{lun} on {nodes}  "
        case "node":
            word = "node " if len(entry.nodes) == 1 else "nodes " if len(entry.nodes) <= 3 else ""
            return f"{word}{nodes}  {entry.text}{' ' if entry.text and entry.before != entry.after else ''}"
        case "cause" | "configuration" | "maintenance":
            return f"{entry.kind}  "
    return ""


def _details(entry: Entry) -> str:
    if entry.kind == "configuration":
        return f"{entry.text}  (on {nodes})" if (nodes := ", ".join(entry.nodes)) else entry.text
    if entry.kind == "cause":
        return entry.text if entry.after else f"{_ending(entry)}: {entry.text}"
    return "" if entry.kind == "node" else entry.text


def _ending(entry: Entry) -> str:
    return (entry.unresolved or "resolved").replace("-", " ")


def _print_csv(found: History, *, with_seconds: bool, may_be_cut: bool) -> None:
    render.put(_csv(found, (*_COLUMNS, "seconds") if with_seconds else _COLUMNS).rstrip("\n"))
    if may_be_cut:
        render.warn(_earlier_left_out(found))


def _csv(found: History, columns: tuple[str, ...]) -> str:
    """Return the changes as CSV, the latest last. Lists are separated by blanks."""
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(columns)
    for entry in reversed(found.entries):
        values = [getattr(entry, name.replace("-", "_")) for name in columns]
        writer.writerow(_cell(" ".join(each) if isinstance(each, tuple) else str(each or "")) for each in values)
    return text.getvalue()


def _cell(value: str) -> str:
    """Return a value that a spreadsheet does not take for a formula, even if it splits lines at semicolons."""
    return re.sub(r"""(^|;)(?=[\s"]*[-=+@])""", r"\1'", render.clean(value))
