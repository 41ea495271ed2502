"""The servers that receive the alerts of a demo."""

import asyncio
from collections import defaultdict

from pathfleet.cluster.alerts import routes
from pathfleet.system.alerts.deliver import NotDelivered, Result

PAGER, CHAT = "json://127.0.0.1:1", "json://127.0.0.1:2"


class Receivers:
    """The servers behind the routes, by URL."""

    def __init__(self):
        self.accepted = defaultdict(list)
        self.hanging = set()

    async def deliver(self, _executor, route, message, **_options):
        if route.url in self.hanging:
            await asyncio.sleep(25)
            raise NotDelivered("no response")
        self.accepted[route.url].append(message)

    def pages(self):
        """Return the beginnings of errors about paths."""
        errors = (sent for sent in self.accepted[PAGER] if (sent.event, sent.severity) == ("begin", "error"))
        return [sent for sent in errors if sent.alerts[0].kind not in ("store", "io-failed")]

    def open_incidents(self):
        last = {item.key: (sent.event, item.kind) for sent in self.accepted[PAGER] for item in sent.alerts}
        return {kind for event, kind in last.values() if event != "end"}


def accept_any_url(monkeypatch):
    """Stand in for the program that checks a URL, which cannot run in simulated time."""

    async def check(_route):
        return Result()

    monkeypatch.setattr(routes.add, "__defaults__", (check,))


async def add_pager(admin):
    await admin.types(f"alerts routes add pager {PAGER} --only-errors")
    await asyncio.sleep(10)
