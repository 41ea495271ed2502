"""Print the incidents in the answer of a lookup."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from pathfleet.api.client.ask import Asker
from pathfleet.cli.incidents import rows
from pathfleet.cli.terminal import render
from pathfleet.features.history.core.incidents.document import Incident
from pathfleet.features.lookup.core.answer import LoggedAt, NameMatches


def print_of_line(answer: NameMatches, logged: LoggedAt) -> None:
    """Print what happened at the time of a line, and a heading for the present state."""
    when = f"at the time of this line, {rows.timestamp(logged.time)}"
    if answer.incidents:
        _print_rows(f"Incident {when}:", answer.incidents)
    elif answer.history_trouble:
        render.say(f"It is unknown what happened {when}: {answer.history_trouble}.")
    else:
        render.say(f"The history has no incident for it {when}.")
    if answer.matches:
        render.put("\nNow:")


def print_of_name(asker: Asker, name: str, answer: NameMatches) -> None:
    """Print the last incident below a component, or the incidents of an id with their details."""
    if answer.matches:
        render.put("")
        _print_rows("Last incident:", answer.incidents[:1])
    elif past := rows.find(asker, name):
        rows.print_details(past)
    else:
        _print_rows("Incident:", answer.incidents)


def _print_rows(heading: str, incidents: Sequence[Incident]) -> None:
    render.say(heading)
    rows.print_lines(line for incident in reversed(incidents) for line in rows.row(incident))
    # an id leads only to its latest incidents
    options = ["--since", f"@{incidents[-1].start}"]
    if end := incidents[0].end:
        options += ["--until", f"@{end}"]
    render.say(f"For details, run `pathfleet history -v {shlex.join(options)}`.")
