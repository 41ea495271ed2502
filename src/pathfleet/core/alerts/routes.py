"""Routes: where alerts go. The store has them with their secrets in `priv/pathfleet-alert-routes.json`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.wire import removals
from pathfleet.core.wire.wire import Count, Time
from pathfleet.errors import BadRequest
from pathfleet.stored import ROUTES_FILE, Form

#: Proxmox VE shows what is below `priv/` to root only. There, the executor reads it for the agent.
FILE: Final = ROUTES_FILE
LIMIT: Final = 50
NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
URL_LIMIT: Final = 2000
#: The longest interval of reminders, in hours.
REMIND_LIMIT: Final = 8760
#: The longest duration of a delivery.
DEADLINE_SECONDS: Final = 25.0
#: Mail to root on the node that sends. On Proxmox VE, its notification system delivers it.
LOCAL_ROOT: Final = "mailto:root"
#: The notifications of Proxmox VE on the node that sends.
PROXMOX: Final = "proxmox:"

#: In URLs of these services, the host is a server and not a secret.
_WITH_SERVER: Final = re.compile(
    r"(mailto|json|xml|form|ntfy|gotify|matrix|mmost|rocket|nctalk|hassio|synology|workflow|apprise|signal|xmpp)s?",
    re.IGNORECASE,
)
#: These services only show messages to people. Any other one may keep the state of each alert.
_FOR_PEOPLE: Final = re.compile(
    r"(mailto|ntfy|gotify|matrix|mmost|rocket|nctalk|workflow|signal|xmpp|slack|discord|tgram|gchat|zulip|pover|twilio)s?",
    re.IGNORECASE,
)
_SERVER: Final = re.compile(r"localhost|[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)+|\[[0-9a-f:]+\]", re.IGNORECASE)
#: The command that passes pathfleet's mail to root on to a target, with Proxmox VE's own about multipath.
MATCHER: Final = (
    "pvesh create /cluster/notifications/matchers --name pathfleet"
    " --match-field exact:type=system-mail,multipath --target TARGET"
)


class Route(Struct, frozen=True, rename="kebab", omit_defaults=True):
    """A URL of Apprise, LOCAL_ROOT or PROXMOX. It has secrets, so it is never shown. `added`: epoch seconds.

    `only_errors`: the route gets no warnings. `remind_hours`: it gets open alerts again after this time, 0 for never.
    """

    url: str
    added: Time = 0
    only_errors: bool = False
    remind_hours: Count = 0

    @property
    def is_proxmox(self) -> bool:
        """Whether Proxmox VE, if it runs here, delivers the messages as its own notifications."""
        return self.url in (LOCAL_ROOT, PROXMOX)

    @property
    def is_only_for_people(self) -> bool:
        """Whether it is known to be a mailbox, a chat or a phone."""
        return self.is_proxmox or bool(_FOR_PEOPLE.fullmatch(self.url.partition(":")[0]))

    @property
    def target(self) -> str:
        """The URL without its secrets: the service, and the server if the URL names one."""
        if self.is_proxmox:
            return self.url
        scheme, separator, rest = self.url.partition("://")
        if not separator:
            return "…"
        host = re.split(r"[/?#]", rest)[0].rpartition("@")[2]
        name = re.sub(r":[0-9]{1,5}$", "", host)
        shows = _WITH_SERVER.fullmatch(scheme) and _SERVER.fullmatch(name)
        return f"{scheme}://{host if shows else ''}…"


#: The routes on Proxmox VE until an admin adds or removes one, which creates the file.
DEFAULT: Final[Mapping[str, Route]] = {"pve": Route(PROXMOX)}


class _Routes(Struct, frozen=True):
    routes: dict[str, Route] = {}


FORM: Final = Form(
    FILE, msgspec.json.Decoder(_Routes).decode, "the notification targets are unknown", "routes", is_secret=True
)


def check_name(name: str) -> None:
    """Raise BadRequest for an invalid name. The error does not repeat it, because it may be a URL with a password."""
    if not NAME.fullmatch(name):
        raise BadRequest(
            {"name": "1 to 64 letters, digits, '.', '_' and '-', starting with a letter or digit; not a URL"}
        )


def mark(name: str, route: Route) -> str:
    """Return the key of a route in the list of removals. That list is not secret, so the URL is no part of it."""
    return removals.mark("target", name, route.added)


def decode(content: bytes | None) -> dict[str, Route]:
    """Return the routes by name. Raises Malformed, without their content."""
    return dict((FORM.read(content) or _Routes()).routes)


def in_use(content: bytes | None, *, has_default: bool) -> dict[str, Route]:
    """Return the routes that get alerts. Raises Malformed."""
    return dict(DEFAULT) if content is None and has_default else decode(content)


def encode(routes: Mapping[str, Route]) -> bytes | None:
    """Return the file, None without routes."""
    return msgspec.json.encode(_Routes(dict(routes)), order="sorted") if routes else None
