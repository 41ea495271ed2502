"""Rules about alerts that reach no one."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined, Match, rule
from pathfleet.core.doctor.problems.outputs import NO_TARGET


@rule(
    "alert-route-failing",
    "warning",
    "A notification target has refused a message for 3 minutes, or has lost one. "
    "Its readers may not know of a problem.",
    "Repair the service, then run `pathfleet alerts test ROUTE`. If its URL is wrong, or it goes on refusing a "
    "message, remove the notification target and add it again.",
    action="repair it, then run `pathfleet alerts test ROUTE`",
    delay=0,
)
def alert_route_failing(examined: Examined) -> Iterator[Match]:
    for name, why in examined.failing_routes:
        title = f"Alerts do not reach the notification target {name}"
        yield Match("cluster", f"route-{name}", f"{name}: {why}", names={"ROUTE": name}, detail=why, title=title)


@rule(
    "alert-route-without-tls",
    "warning",
    "The password or token of a notification target can travel without TLS, so others on the network can read it.",
    "Remove the notification target, and add it again with a URL that uses TLS. Then change its password or token. If "
    "its server has no TLS, acknowledge this warning.",
    action="add it again with TLS",
)
def alert_route_without_tls(examined: Examined) -> Iterator[Match]:
    for name, why in examined.exposed_routes:
        title = f"The notification target {name} can expose its password"
        yield Match("cluster", f"route-{name}", f"{name}: {why}", detail=why, title=title)


@rule(
    NO_TARGET,
    "warning",
    "The cluster has no notification target, so pathfleet sends no alert, even for an outage.",
    "Run `pathfleet alerts routes add ops URL` with the address of a mail server, chat or pager. If Prometheus or "
    f"Nagios watches the cluster instead, run `pathfleet accept {NO_TARGET}:cluster --reason monitored`.",
    title="No one is notified of problems",
    action="add a notification target",
    needs=("cluster",),
    plugin="OK",  # its reader is the monitoring
    accepted="unwatched",
)
def no_notification_target(examined: Examined) -> Iterator[Match]:
    if examined.lacks_routes and examined.columns:
        match = Match("cluster", "cluster", "the cluster has no notification target")
        is_settled = any(mute.covers(NO_TARGET, match.subject, ()) for mute in examined.mutes)
        yield replace(match, severity="info", is_advice=True) if is_settled else match
