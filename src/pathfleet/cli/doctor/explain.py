"""`pathfleet doctor explain`: the meaning of a problem or a code."""

from __future__ import annotations

import re

import click

from pathfleet.cli.client import this_node
from pathfleet.cli.doctor.diagnosis import rule_lines
from pathfleet.cli.terminal import render
from pathfleet.core.doctor.mutes import finding_of
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.text import typed_names
from pathfleet.errors import NotFound

#: A short id, the id of an incident, or a full id of a problem that is no code.
_ID = re.compile(r"[a-z][0-9][a-z][a-z0-9-]*|store|.+:.+", re.IGNORECASE)


@click.command("explain", hidden=True)
@click.argument("code", metavar="[ID|CODE]", required=False)
@render.output_option()
def explain_(code: str | None, output: str) -> None:
    """Explain a problem by its ID or CODE. Without either, list all codes.

    If the problem is over, show its incident. With JSON or YAML, exit with 69 instead.
    """
    if code and _ID.fullmatch(code):
        from pathfleet.cli.doctor.explain_id import explain_id  # noqa: PLC0415 - a code needs no agent

        explain_id(this_node.settings(click.get_current_context()), code, output)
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
