"""`pathfleet status --one-line`: the state of the cluster as one line of a Nagios or Icinga plug-in."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec import Struct

from pathfleet.cli.terminal.render import clean, moment
from pathfleet.core.fabric.answers.messages import TEXT_LIMIT, Mention, Summary

if TYPE_CHECKING:
    from pathfleet.core.view.status import Status

OK, WARNING, CRITICAL, UNKNOWN = range(4)
_WORDS = ("OK", "WARNING", "CRITICAL", "UNKNOWN")


class Verdict(Struct, frozen=True):
    """The line and the exit code of the plug-in."""

    code: int
    line: str


def verdict(document: Status, *, skip_known: bool = False) -> Verdict:
    """Return the state of the cluster. Muted problems and a rollout count unless `skip_known`, accepted ones never."""
    from pathfleet.core.view.summary import summary_of  # noqa: PLC0415 - an agent's answer needs no rules

    return worded(summary_of(document, skip_known=skip_known))


def worded(found: Summary) -> Verdict:
    """Return the line of a summary, with the times in the zone of this process."""
    text = "; ".join(map(_text, found.mentions))
    if found.unexamined:
        text += _safe(f"; not fully examined: {found.unexamined}")
    return Verdict(_WORDS.index(found.state), f"PATHFLEET {found.state} - {text} | {_safe(found.performance)}")


def unreadable(reason: str) -> Verdict:
    """Return the state of a cluster whose store cannot be read."""
    return Verdict(UNKNOWN, f"PATHFLEET UNKNOWN - {_safe(reason, 500)}")


def _text(found: Mention) -> str:
    since = f" since {moment(found.since)}" if found.since else ""
    return _safe(found.title + since + found.rest) + (f" ({found.excuse})" if found.excuse else "")


def _safe(text: str, limit: int = TEXT_LIMIT) -> str:
    """Return text that cannot end the plug-in's text or line."""
    text = clean(text).replace("|", "/")
    return text if len(text) <= limit else f"{text[:limit]}..."
