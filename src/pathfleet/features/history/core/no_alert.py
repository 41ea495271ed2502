"""Why a problem had no alert. Each reason needs evidence from the time of the problem."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.routes import Route
from pathfleet.core.wire.wire import Count, Severity, Time

NoAlertReason = Literal[
    "muted", "acknowledged", "planned", "advice", "no-route", "only-errors", "part-of-another", "short", "not-due"
]
#: The alerts that at least one route takes.
Routing = Literal["nothing", "errors", "all"]

_NARROWEST_FIRST: Final[tuple[Routing, ...]] = ("nothing", "errors", "all")
#: Even without a delay, an alert waits up to this time for its cause.
_DIAGNOSIS_SECONDS: Final = 25
#: The sender finds a due alert within this time.
_SENDER_SECONDS: Final = 10


class Alerting(Struct, frozen=True, rename="kebab"):
    """The facts that decided about the alert of a problem.

    `delay`: its shortest one in seconds, null if it was never a warning or an error. `routing`: the most that targets
    took, null if unknown. `muted-since`: the start of a mute or an acknowledgment that lasted to its end.
    """

    delay: Count | None = None
    routing: Routing | None = None
    muted_since: Time | None = None
    is_acknowledged: bool = False
    is_planned: bool = False

    def continued(self, later: Alerting) -> Alerting:
        """Return these facts together with later ones."""
        delays = [facts.delay for facts in (self, later) if facts.delay is not None]
        routings = [facts.routing for facts in (self, later) if facts.routing]
        muted_since = None
        if later.muted_since:
            muted_since = self.muted_since or later.muted_since
        return replace(
            later,
            delay=min(delays, default=None),
            routing=max(routings, key=_NARROWEST_FIRST.index, default=None),
            muted_since=muted_since,
            is_planned=self.is_planned or later.is_planned,
        )

    def obstacle(self, severity: Severity, start: int) -> NoAlertReason | None:
        """Return the reason that prevented an alert regardless of the problem's duration."""
        if self.delay is None:
            return "planned" if self.is_planned else "advice"
        if self.routing == "nothing":
            return "no-route"
        if self.routing == "errors" and severity != "error":
            return "only-errors"
        # last, because the end of a mute would not remove the other obstacles
        if self.muted_since and is_before_alert(self.muted_since - start, self.delay):
            return "acknowledged" if self.is_acknowledged else "muted"
        return None


def routing_of(routes: Mapping[str, Route] | None) -> Routing | None:
    """Return the alerts that these routes take, None if the routes are unknown."""
    if routes is None:
        return None
    if not routes:
        return "nothing"
    return "errors" if all(route.only_errors for route in routes.values()) else "all"


def is_before_alert(age_seconds: int, delay_seconds: int) -> bool:
    """Return whether a problem of this age can still be waiting for its alert."""
    return age_seconds < max(delay_seconds, _DIAGNOSIS_SECONDS) + _SENDER_SECONDS
