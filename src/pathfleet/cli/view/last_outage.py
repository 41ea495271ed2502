"""The line of `status` about a past outage, so that a green page does not hide the last night."""

from __future__ import annotations

from pathfleet.api.client.ask import Asker
from pathfleet.cli.terminal import render
from pathfleet.core.fabric.answers.messages import LastOutage
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.words import listed


def print_last_outage(asker: Asker, guest: str | None = None) -> None:
    """Print the last outage of the cluster or a guest, if the agent's history has one."""
    last = asker.of_agent("history/last-outage", LastOutage, {"guest": guest} if guest else {})
    if last is None:
        return
    command = f"`pathfleet history --guest {argument(guest, 'GUEST')}`" if guest else "`pathfleet history --outages`"
    text = f"Last outage: {last.harm} on {listed(last.nodes)}. It began {render.moment(last.start)}."
    render.print_paragraph(f"{text} See {command}.")
