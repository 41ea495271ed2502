"""Add, remove and test the routes of alerts."""

from __future__ import annotations

import re
import time
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.alerts import deliveries as alert_deliveries
from pathfleet.cluster.alerts import record_file
from pathfleet.cluster.change import typos
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.config.record import noted
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.store import removals
from pathfleet.cluster.store.losses import refuse_lost
from pathfleet.core.alerts import deliveries, record, routes
from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.core.alerts.document import Sent
from pathfleet.core.alerts.record import Message, Record, RouteState, message_id
from pathfleet.core.alerts.routes import Route
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.wire.losses import BLANK
from pathfleet.errors import BadRequest, Busy, Conflict, Malformed, NotFound, PathfleetError, Refused, StoreError
from pathfleet.store import Store, change_file
from pathfleet.stored import LaterRelease
from pathfleet.system.alerts.deliver import Deliver, NotDelivered, PartlyDelivered, Result, check_url

_LIKE_PROXMOX: Final = re.compile(r"\s*proxmox\b", re.IGNORECASE)
_ENDS_DEFAULT: Final = (
    f"this ends the default of sending through Proxmox VE; to use both, add the target `{routes.PROXMOX}` too"
)
#: By URL, because each check starts a process that loads Apprise.
_exposures: dict[str, str | None] = {}


async def add(
    store: Store, name: str, route: Route, consent: Consent, check: Callable[[Route], Awaitable[Result]] = check_url
) -> bool:
    """Add a route after a check of its URL, and return whether it was added.

    Raises BadRequest, Busy, Refused, StoreError.
    """
    routes.check_name(name)
    if len(route.url) > routes.URL_LIMIT:
        raise BadRequest({"url": f"must have up to {routes.URL_LIMIT} characters"})
    try:
        checked = await (_check_proxmox(store, route) if _LIKE_PROXMOX.match(route.url) else check(route))
    except Refused as error:
        raise BadRequest({"url": str(error)}) from None
    file = await store.read(routes.FILE)
    known = routes.decode(file.content if file else None)
    plan = _plan_addition(known, name, route, checked)
    if file is None and platform_of(store).has_notifications and route.url != routes.PROXMOX:
        plan = replace(plan, warnings=(*plan.warnings, _ENDS_DEFAULT))
    if not consent.allows(plan):
        return False
    route = _secured(route, checked)
    marks = await removals.read(store)
    while routes.mark(name, route) in marks:  # its predecessor was added in the same second
        route = replace(route, added=route.added + 1)

    def change(content: bytes | None) -> bytes | None:
        current = routes.decode(content)
        current_plan = _plan_addition(current, name, route, checked)
        consent.check(current_plan)
        return content if current_plan.no_change else routes.encode({**current, name: route})

    async with noted(store, f"added notification target {name}"):
        await change_file(store, routes.FILE, change)
    await _record_route_change(store, name, RouteState(), is_first=not known)
    return True


def _plan_addition(known: Mapping[str, Route], name: str, route: Route, checked: Result) -> ChangePlan:
    """Return the plan to add a route whose URL was `checked`. Raises BadRequest, Busy."""
    if _has_same_route(known, name, route) or _has_same_route(known, name, _secured(route, checked)):
        warnings = (checked.exposure,) if checked.exposure and _has_same_route(known, name, route) else ()
        return ChangePlan(no_change=f"notification target {name} exists already", warnings=warnings)
    if checked.exposure and not checked.tls_options:  # its secret would travel without TLS, and no option helps
        raise BadRequest({"url": checked.exposure})
    _check_room(known, name, route)
    return ChangePlan(
        changes=(f"send alerts to {route.target}",),
        warnings=checked.cautions,
        question=f"Add notification target {name} anyway?" if checked.cautions else None,
    )


def _secured(route: Route, checked: Result) -> Route:
    """Return a route with the options that require TLS for its password. In its URL, every node obeys them."""
    if not checked.tls_options:
        return route
    return replace(route, url=route.url + ("&" if "?" in route.url else "?") + checked.tls_options)


def _has_same_route(known: Mapping[str, Route], name: str, route: Route) -> bool:
    return name in known and replace(known[name], added=route.added) == route


def _check_room(known: Mapping[str, Route], name: str, route: Route) -> None:
    """Raise Busy if a route cannot be added: its name is taken, Proxmox VE has one already, or there are too many."""
    if name in known:
        raise Busy(f"notification target {name!r} already exists with other values: remove it, or use another name")
    if twin := next((other for other in known if known[other].url == route.url == routes.PROXMOX), None):
        raise Busy(
            f"notification target {twin!r} already hands alerts to Proxmox VE, whose matchers choose the targets"
        )
    if len(known) >= routes.LIMIT:
        raise Busy(f"there are already {routes.LIMIT} notification targets; remove one")


async def _check_proxmox(store: Store, route: Route) -> Result:
    """Return the check of a URL that seems to mean Proxmox VE. Raises Refused unless all agents can use it."""
    if not platform_of(store).has_notifications:
        raise Refused(f"the cluster store is not that of Proxmox VE; use `{routes.LOCAL_ROOT}` or another URL")
    if route.url != routes.PROXMOX:
        raise Refused(f"write exactly `{routes.PROXMOX}`; the matchers of Proxmox VE choose the targets")
    return Result()


async def remove(store: Store, name: str, consent: Consent) -> bool:
    """Remove a route and the messages that wait for it, and return whether it was removed.

    Raises Refused, StoreError.
    """
    routes.check_name(name)
    known: dict[str, Route] = {}

    async def plan_it() -> ChangePlan:
        nonlocal known
        known = await _read(store)
        if name not in known:
            hint = await typos.hint_for_gone(store, "notification target", name, known)
            return ChangePlan(no_change=f"there is no notification target {name!r}{hint}")
        return _plan_removal(known, name)

    if not await consent.allows_current(plan_it):
        return False

    def change(content: bytes | None) -> bytes | None:
        current = _in_use(store, content)
        if current.pop(name, known[name]) != known[name]:
            raise Conflict(f"notification target {name} was replaced meanwhile; try again")
        return routes.encode(current) or BLANK[routes.FILE]  # without a file, the default would return

    await typos.note_removal(store, "notification target", name)
    async with noted(store, f"removed notification target {name}"):
        await removals.note(store, routes.mark(name, known[name]), "removed")
        await change_file(store, routes.FILE, change)
    await _record_route_change(store, name, None)
    return True


def _plan_removal(known: Mapping[str, Route], name: str) -> ChangePlan:
    """Return the plan to remove a route. Its question warns if no other is left."""
    question = f"Remove notification target {name}?"
    if len(known) == 1:
        question = f"Remove the last notification target, {name}? pathfleet then sends no alert, even for an outage."
    return ChangePlan(
        changes=(f"stop sending alerts to {known[name].target}",),
        question=question,
        identity=(routes.mark(name, known[name]),),
    )


async def _record_route_change(store: Store, name: str, state: RouteState | None, *, is_first: bool = False) -> None:
    """Give a new route its `state` in the record of alerts, or remove that for None, and update the deliveries.

    On Proxmox VE, only this write shows agents that the private file of routes has changed. The waiting messages of a
    removed route are listed as given up. `is_first`: the cluster had no route before.
    """

    def change(known: Record) -> Record:
        states = {other: kept for other, kept in known.routes.items() if other != name}
        return replace(known, routes={**states, name: state} if state else states)

    with suppress(LaterRelease):  # the route is stored already
        before, after = await record_file.change_record(store, change)
        now = int(time.time())
        waiting = deliveries.waiting(before or after) if state is None else ()
        dropped = (delivery for delivery in waiting if delivery.route == name)
        ended = [deliveries.given_up(delivery, "the notification target was removed", now) for delivery in dropped]
        if not is_first:  # None means "nothing was ever sent", which is unknown for routes restored from a backup
            before = before or Record()
        await alert_deliveries.add(store, ended, before, after, now)


async def test(store: Store, name: str, deliver: Deliver, now: int) -> Sent:
    """Send a test message to a route. Return after the server accepted it. Raises NotFound, PathfleetError.

    The route then gets the messages that wait for it, and those that it lost no longer count. After a refusal, it
    is failing until it accepts a message.
    """
    route = await named(store, name)
    text = f"Node {store.node} sent this message to test the notification target {name}.\n"
    title = "Test message from pathfleet"
    message = Message(
        id=message_id("test", name, str(now)),
        event="test",
        severity="info",
        time=now,
        title=title,
        text=text,
        to=(name,),
    )
    try:
        targets = await deliver(route, message)
    except PathfleetError as error:
        is_partly = isinstance(error, PartlyDelivered)
        delivery = deliveries.of_message(message, name, "partly" if is_partly else "given-up", now, str(error))
        await _keep_result(store, partial(failing, name=name, error=str(error), since=now), delivery)
        raise
    delivery = deliveries.of_message(message, name, "sent", now, targets=targets)
    await _keep_result(store, partial(record.tested, route=name, now=now), delivery)
    return Sent(message.id, targets)


async def _keep_result(store: Store, result: Callable[[Record], Record], delivery: Delivery) -> None:
    with suppress(StoreError):  # the caller gets the result of the test anyway
        before, after = await record_file.change_record(store, result)
        await alert_deliveries.add(store, [delivery], before or Record(), after, delivery.time)


def failing(known: Record, name: str, error: str | None, since: int) -> Record:
    """Return the record with a route as failing, after it refused a message that is not in the record."""
    before = known.routes.get(name, RouteState())
    return replace(known, routes={**known.routes, name: replace(before, failing=before.failing or since, error=error)})


async def _read(store: Store) -> dict[str, Route]:
    await refuse_lost(store, [routes.FILE])
    file = await store.read(routes.FILE)
    return _in_use(store, file.content if file else None)


def _in_use(store: Store, content: bytes | None) -> dict[str, Route]:
    return routes.in_use(content, has_default=platform_of(store).has_notifications)


async def named(store: Store, name: str) -> Route:
    """Return a route. Raises BadRequest, NotFound, StoreError."""
    routes.check_name(name)
    known = await _read(store)
    if name not in known:
        hint = typed_names.hint(name, known)
        raise NotFound(f"there is no notification target {name!r}{hint}; `pathfleet alerts routes` lists them")
    return known[name]


async def exposed_routes(store: Store) -> tuple[tuple[str, str], ...]:
    """Return the routes whose secrets can travel without TLS, each with the reason.

    Other checks report a file that cannot be read.
    """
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
