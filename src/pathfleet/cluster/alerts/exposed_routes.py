"""Find the notification targets that an earlier release stored, and whose secrets can travel without TLS."""

from __future__ import annotations

import re
from contextlib import suppress

from pathfleet.core.alerts import routes
from pathfleet.errors import Malformed, StoreError
from pathfleet.store import Store
from pathfleet.system.alerts.deliver import NotDelivered, check_url

#: By URL, because each check starts a process that loads Apprise.
_exposures: dict[str, str | None] = {}


async def exposed_routes(store: Store) -> tuple[tuple[str, str], ...]:
    """Return the names of these routes, each with the reason. Other checks report a file that cannot be read."""
    try:
        file = await store.read(routes.FILE)
        known = routes.decode(file.content if file else None)
    except (StoreError, Malformed):
        return ()
    exposed = []
    for name, route in sorted(known.items()):
        if route.url not in _exposures and _may_have_secret(route.url):
            with suppress(NotDelivered):  # its deliveries report that
                _exposures[route.url] = (await check_url(route)).exposure
        if why := _exposures.get(route.url):
            exposed.append((name, why))
    return tuple(exposed)


def _may_have_secret(url: str) -> bool:
    """Return whether a URL has more than a server."""
    return bool(re.search(r"[@?]|/.", url.partition("://")[2]))
