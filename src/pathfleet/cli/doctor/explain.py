"""`pathfleet doctor explain`: the meaning of a problem or a code.

A code or a problem of `status` needs no examination, so that is imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import re
from contextlib import suppress

import click

from pathfleet.api.client.ask import Asker
from pathfleet.cli.client import this_node
from pathfleet.cli.doctor.diagnosis import rule_lines
from pathfleet.cli.doctor.problem_lines import problem_lines
from pathfleet.cli.incidents import rows as incident_rows
from pathfleet.cli.terminal import render
from pathfleet.core.doctor.diagnosis import named
from pathfleet.core.doctor.mutes import finding_of
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.text import typed_names
from pathfleet.core.view.status import Status
from pathfleet.errors import NotFound, StoreError
from pathfleet.settings import Settings

#: A short id, or a full id of a problem that is no code.
_ID = re.compile(r"[a-z][0-9][a-z][a-z0-9]*|store|.+:.+", re.IGNORECASE)


@click.command("explain", hidden=True)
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
    import asyncio

    from pathfleet.cli.doctor.examination import find_problem

    return asyncio.run(find_problem(current, name))
