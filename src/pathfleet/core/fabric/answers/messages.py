"""Answers that an agent words for a command. A command loads this module, but nothing that judges."""

from __future__ import annotations

from typing import Final, Literal

from msgspec import Struct

#: A text in the line for monitoring has at most this number of characters.
TEXT_LIMIT: Final = 250


class Mention(Struct, frozen=True):
    """A problem in a summary. `rest` continues the title after the time `since` (epoch seconds)."""

    title: str
    since: int | None = None
    rest: str = ""
    excuse: Literal["accepted", "muted"] | None = None


class Summary(Struct, frozen=True):
    """The state of the cluster for monitoring. Its size does not grow with the cluster.

    `mentions`: the worst problems, or else what is there. `unexamined`: nodes for which OK may not be the whole truth.
    `performance`: the performance data of a Nagios plug-in.
    """

    state: Literal["OK", "WARNING", "CRITICAL", "UNKNOWN"]
    mentions: tuple[Mention, ...]
    unexamined: str
    performance: str


class LastOutage(Struct, frozen=True):
    """A past outage. `harm` is a text such as `no path`, and `start` is in epoch seconds."""

    harm: str
    nodes: tuple[str, ...]
    start: int


class Sentence(Struct, frozen=True, omit_defaults=True):
    """A line of an answer with its style on a terminal. With an `indent`, it wraps at the terminal's width."""

    text: str
    style: str = ""
    indent: Literal[0, 2] | None = None


class _Short(Struct, frozen=True, kw_only=True):
    summary: str = ""
    brief: tuple[Sentence, ...] = ()
    conditional: bool = False


class Advised(_Short, frozen=True, rename="kebab"):
    """Whether parts can be taken out, and the `sentences` about what that is based on.

    `summary` and `brief` are the short form.
    """

    answer: Literal["yes", "without-spare", "no", "cannot-tell"]
    reason: str
    is_safe: bool
    sentences: tuple[Sentence, ...]
