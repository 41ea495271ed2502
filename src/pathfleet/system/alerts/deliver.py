"""Deliver a message to a route.

A child process does this, so that the agent never loads Apprise. It gets the URL, which contains secrets, on its
standard input, because all users can read command lines.
"""

from __future__ import annotations

import logging
import os
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec
from msgspec import Struct

from pathfleet.core.alerts.record import Message
from pathfleet.core.alerts.routes import DEADLINE_SECONDS, PROXMOX, Route
from pathfleet.core.alerts.text.length import cut, shortened_to
from pathfleet.errors import PathfleetError, Refused
from pathfleet.system.alerts.standby import Standby
from pathfleet.system.process.program import NotDone, ended

if TYPE_CHECKING:
    from pathfleet.core.storage.proxmox_tasks import Notified, Notify

log = logging.getLogger(__name__)

#: The child stops this much earlier, to report the receivers that it has reached.
_REPORT_SECONDS: Final = 1.5
#: Those of Debian, RHEL, Fedora and SLES.
_AUTHORITIES: Final = (
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ssl/ca-bundle.pem",
)
TOO_BUSY: Final = "this node was too slow to send the message; check its load, memory and system disk"
_NO_TARGET: Final = "Proxmox VE notified no target; add a matcher for type=pathfleet and the severity error"
_PROCESS: Final = "pathfleet.system.alerts.delivery_process"
#: Delivers a message and returns after the server accepted it. Raises PathfleetError.
#: Only for Proxmox VE, it has a result: the targets that accepted the message.
Deliver = Callable[[Route, Message | None], Awaitable[tuple[str, ...] | None]]


class Letter(Struct, frozen=True):
    """A message for a URL, or None to only check the URL. `until`: the deadline, by the monotonic clock."""

    url: str
    message: Message | None
    until: float | None = None


class NotDelivered(Refused, code="not-delivered", status=502):
    """The service did not accept the message, or the URL is invalid. The text contains no secret."""


class PartlyDelivered(NotDelivered):
    """Only some receivers have the message. `targets`: those of Proxmox VE among them.

    `reached`: their marks, with which another try leaves them out. Without any, there must be no other try.
    `may_repeat`: the service ignores a repetition.
    """

    def __init__(
        self,
        reason: str,
        reached: tuple[str, ...] = (),
        targets: tuple[str, ...] | None = None,
        *,
        may_repeat: bool = False,
    ) -> None:
        super().__init__(reason)
        self.may_repeat = may_repeat
        self.reached = reached
        self.targets = targets


class Result(Struct, frozen=True):
    """Why the server did not accept the message for all receivers, None if it did. See `PartlyDelivered`.

    `is_final`: those that it has not `reached` are refused for good. `cautions`: what does not work as the URL says.
    `exposure`: the URL lets a secret travel without TLS, and does not declare that. `tls_options` would end this.
    """

    error: str | None = None
    reached: tuple[str, ...] = ()
    is_final: bool = False
    may_repeat: bool = False
    cautions: tuple[str, ...] = ()
    exposure: str | None = None
    tls_options: str | None = None

    @property
    def warnings(self) -> tuple[str, ...]:
        """All that an admin should know about the URL."""
        return (*self.cautions, self.exposure) if self.exposure else self.cautions


async def deliver(route: Route, message: Message | None, *, deadline_seconds: float = DEADLINE_SECONDS) -> None:
    """Deliver a message. Return after the server accepted it. Without a message, only check the URL.

    Raises NotDelivered.
    """
    _check(await _run(route, message, deadline_seconds), route, message)


def new_standby() -> Standby:
    """Return a standby for `deliver_with`. It is not running yet."""
    return Standby(_environment())


def _check(result: Result, route: Route, message: Message | None) -> None:
    """Log the cautions of a result. Raises NotDelivered for its error."""
    for caution in result.warnings if message else ():
        log.warning("alert-route-differs route=%s caution=%r", route.target, caution)
    if result.error is not None and result.reached:
        raise PartlyDelivered(result.error, () if result.is_final else result.reached, may_repeat=result.may_repeat)
    if result.error is not None:
        raise NotDelivered(result.error)


async def check_url(route: Route) -> Result:
    """Return how a route would work, without contacting its service. Raises NotDelivered for an invalid URL."""
    result = await _run(route, None, DEADLINE_SECONDS)
    _check(result, route, None)
    return result


async def _run(
    route: Route, message: Message | None, deadline_seconds: float, standby: Standby | None = None
) -> Result:
    """Return the result of a delivery by the standby, or by a new process if the standby is not ready."""
    until = time.monotonic() + max(deadline_seconds - _REPORT_SECONDS, deadline_seconds / 2)
    letter = msgspec.json.encode(Letter(route.url, message, until))
    if standby:
        began = time.monotonic()
        try:
            if result := await standby.exchange(letter, deadline_seconds):
                return msgspec.json.decode(result, type=Result)
        except (TimeoutError, msgspec.DecodeError):
            return Result(TOO_BUSY)
        deadline_seconds -= time.monotonic() - began
    try:
        done = await ended(
            sys.executable,
            *("-P", "-s", "-m", _PROCESS),
            deadline_seconds=deadline_seconds,
            environment=_environment(),
            given=letter,
        )
        return msgspec.json.decode(done.out, type=Result)
    except NotDone as error:  # the child reports a service that hangs before this deadline
        return Result(str(error) if time.monotonic() < until else TOO_BUSY)
    except msgspec.DecodeError:  # the output of the child can contain the URL
        if done.code < 0:
            return Result(f"signal {-done.code} stopped the program that sends messages; check this node's memory")
        return Result("the program that sends messages failed; reinstall pathfleet")


async def deliver_with(
    executor: Callable[[Notify], Awaitable[Notified]],
    route: Route,
    message: Message | None,
    *,
    standby: Standby | None = None,
) -> tuple[str, ...] | None:
    """Deliver a message to any route. For Proxmox VE, return the targets that it names. Raises NotDelivered."""
    if route.url != PROXMOX or message is None:
        if standby:
            _check(await _run(route, message, DEADLINE_SECONDS, standby), route, message)
        else:
            await deliver(route, message)
        return None
    # the child process imports this module, and must start quickly on an overloaded node
    from pathfleet.core.storage.proxmox_tasks import BODY_LIMIT, TITLE_LIMIT, Notify  # noqa: PLC0415

    text = shortened_to(message.text, lambda text: len(text) <= BODY_LIMIT, message.outline)
    # An error that was overtaken by its end has lost its alerts. As an end, it would pass no matcher for errors.
    is_overtaken = message.event == "end" and message.topic and not (message.alerts or message.is_resolved)
    event = "reminder" if is_overtaken and message.severity == "error" else message.event
    try:
        result = await executor(Notify(event, message.severity, cut(message.title, TITLE_LIMIT), text))
    except PathfleetError as error:
        raise NotDelivered(str(error)) from error
    if result.errors:
        reason = "; ".join((*result.errors, *(f"target {name} accepted it" for name in result.targets)))
        raise PartlyDelivered(reason, targets=result.targets) if result.targets else NotDelivered(reason)
    # matchers can leave out warnings, ends and tests on purpose
    needs_target = message.severity == "error" and event in ("begin", "reminder")
    if needs_target and not result.targets:
        raise NotDelivered(_NO_TARGET)
    return result.targets


def _environment() -> dict[str, str]:
    """Return the variables of the child process: its modules, and how to reach other machines."""
    kept = {name: value for name, value in os.environ.items() if name == "PATH" or name.lower().endswith("_proxy")}
    # Apprise would trust only the authorities of a Python package, not those of the admin
    authorities = next(({"REQUESTS_CA_BUNDLE": file} for file in _AUTHORITIES if Path(file).exists()), {})
    # Apprise names some receivers by their place in a list, which must be the same in each try
    kept["PYTHONHASHSEED"] = "0"
    return {**kept, **authorities, "PYTHONPATH": str(Path(__file__).parents[3]), "LC_ALL": "C.UTF-8"}
