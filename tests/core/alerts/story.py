"""Follow conditions over time, and collect the messages."""

from __future__ import annotations

from typing import Any

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.record import Message, Record
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.situation import Now
from tests.core.alerts.made_up import made_up

SWITCH = made_up(
    "switch:A/1", "switch", "warning", "Switch 1 is down", "Half the paths.", "Check it.", delay=120, down="Switch 1"
)
PORT = made_up(
    "host-port:a/1",
    "host-port",
    "warning",
    "Port 1 on a is down",
    "Fewer paths.",
    "Check.",
    delay=120,
    down="Port 1 on a",
)
ROUTES = {"mail": Route("mailto://mail.example.com")}


class Story:
    """A cluster over time, with all its `messages`."""

    def __init__(self, routes: dict[str, Route] = ROUTES) -> None:
        self.record = Record()
        self.messages: list[Message] = []
        self.time = 1_000_000
        self._routes = routes

    def at(self, seconds: int, *conditions: Condition, **more: Any) -> list[str]:
        """Return the titles of new messages after this time."""
        self.time += seconds
        known = {each.id for each in self.record.messages}
        self.record = follow(self.record, Now(self.time, conditions, self._routes, **more))
        new = [each for each in self.record.messages if each.id not in known]
        self.messages += new
        return [each.title for each in new]
