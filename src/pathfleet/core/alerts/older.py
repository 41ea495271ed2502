"""Derive values from the sentences of releases before 0.5. No other module of the alerts reads a sentence of ours.

These releases drop the fields that they do not know whenever they write the record.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, TypeVar

from msgspec.structs import replace

if TYPE_CHECKING:
    from pathfleet.core.alerts.conditions import Condition
    from pathfleet.core.alerts.overview import Overview
    from pathfleet.core.alerts.record import Alert, Message

_Titled = TypeVar("_Titled", "Alert", "Condition")
_TO_CHECK: Final = re.compile(r"^I/O failed .*? UTC on .*?\. (Check .*)", re.MULTILINE)


def with_claims(titled: _Titled) -> _Titled:
    """Return an alert or a condition with `down` and `is_slow`."""
    if titled.down is not None:
        return titled
    part = titled.title.removesuffix(" is down")
    return replace(titled, down=part if part != titled.title else "", is_slow=titled.title.endswith(" is slow"))


def lost(condition: Condition) -> str:
    """Return `lost` of a condition."""
    if condition.lost is not None:
        return condition.lost
    luns, found, _ = condition.effect.partition(" no path")
    return luns + found if found else ""


def subjects(conditions: Sequence[Condition]) -> dict[str, str]:
    """Return subjects by id for programs that were written for these releases, and give `Now` none."""
    harms = (lost(told) if told.cause and told.severity == "error" else "" for told in conditions)
    return {told.id: (harm and f"{harm}. ") + told.title for told, harm in zip(conditions, harms, strict=True)}


def with_topic(message: Message) -> Message:
    """Return a message with `topic` and `is_resolved`."""
    if message.topic:
        return message
    title = message.title.removeprefix(f"[{message.cluster}] ")
    topic = title.removeprefix("Resolved: " if message.event == "end" else f"{message.severity}: ")
    return replace(message, topic=topic, is_resolved=title.startswith("Resolved: "))


def outline(text: str) -> tuple[int, tuple[str, ...]]:
    """Return `summary` and `checks` of the `Outline` of a text."""
    paragraphs = text.strip("\n").split("\n\n")
    return paragraphs.index("Details:") if "Details:" in paragraphs else 0, tuple(_TO_CHECK.findall(text))


def places(message: Message) -> dict[str, int]:
    """Return `places` of the outline of a message."""
    if message.outline:
        return message.outline.places
    return {
        item.key: place
        for place, paragraph in reversed([*enumerate(message.text.split("\n\n"))])
        for item in message.alerts
        if paragraph.partition("\n")[0].endswith(f"{item.title}.") and " is late. " not in paragraph
    }


def is_unread(overview: Overview) -> bool:
    """Return `unread` of an agent's reply."""
    if overview.unread is not None:
        return overview.unread
    return (overview.trouble or "").startswith("cannot read the routes")
