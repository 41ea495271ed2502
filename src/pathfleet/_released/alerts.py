"""Functions of release 0.5 whose results are now properties of the structs of alerts."""

from __future__ import annotations

from typing import TypeVar

from msgspec.structs import replace

from pathfleet.core._alerts.conditions import Condition
from pathfleet.core._alerts.overview import Overview
from pathfleet.core._alerts.record import Alert, Message

_Titled = TypeVar("_Titled", Alert, Condition)


def with_claims(titled: _Titled) -> _Titled:
    """Return an alert or a condition with `down` and `is_slow`."""
    return replace(titled, down=titled.part_down, is_slow=titled.is_about_latency)


def lost(condition: Condition) -> str:
    """Return `lost` of a condition."""
    return condition.lost_clause


def with_topic(message: Message) -> Message:
    """Return a message with `topic` and `is_resolved`."""
    return message.with_topic()


def places(message: Message) -> dict[str, int]:
    """Return `places` of the outline of a message."""
    return message.paragraph_numbers


def is_unread(overview: Overview) -> bool:
    """Return `unread` of an agent's reply."""
    return overview.are_routes_unread
