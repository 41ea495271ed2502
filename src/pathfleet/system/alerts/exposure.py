"""Find out whether the URL of a notification target lets a password or a token travel without TLS."""

from __future__ import annotations

import re
from typing import Final
from urllib.parse import parse_qs, unquote_plus

from apprise import NotifyBase
from apprise.plugins.email.base import NotifyEmail
from apprise.utils.cwe312 import is_secret_option

#: In these modes, Apprise contacts the vendor's own server with TLS, whatever the scheme says.
_HOSTED: Final = ("cloud", "official", "t2bot")
#: A long word with a digit, as keys are.
_LIKE_KEY: Final = re.compile(r"(?=[\w-]*[0-9])[\w-]{16}")


def exposure(url: str, service: NotifyBase) -> str | None:
    """Return the fault and its remedy if a secret can travel without TLS, and the URL does not declare that."""
    if _options(url).get("insecure") == ["1"] or not _is_plain(service) or not _has_secret(service):
        return None
    if tls_options(url, service):
        return "the password travels without TLS if the server lacks it; to require TLS, remove and add the target"
    remedy = "remove `mode`" if isinstance(service, NotifyEmail) else f"write {_tls_scheme(service)}://"
    return f"the URL has a password or token, which travels without TLS; {remedy}"


def tls_options(url: str, service: NotifyBase) -> str | None:
    """Return the options that make a plain mail URL use STARTTLS on the same port, unless it chooses a mode."""
    if isinstance(service, NotifyEmail) and "mode" not in _options(url):
        return f"mode=starttls&port={service.port}"
    return None


def _is_plain(service: NotifyBase) -> bool:
    if isinstance(service, NotifyEmail):
        return bool(service.secure_mode == "insecure")
    # a service with only one scheme chooses its transport itself
    has_choice = all((service.protocol, service.secure_protocol))
    return has_choice and not service.secure and getattr(service, "mode", None) not in _HOSTED


def _has_secret(service: NotifyBase) -> bool:
    """Return whether Apprise hides a part of the URL in logs. Each of its plug-ins knows its own secrets."""
    if isinstance(service, NotifyEmail):
        return bool(service.user and service.password)
    hidden_parts = _parts(service, privacy=False) - _parts(service, privacy=True)
    return not all(map(_is_ordinary_field, hidden_parts))


def _parts(service: NotifyBase, *, privacy: bool) -> set[str]:
    url = service.url(privacy=privacy)  # type: ignore[no-untyped-call]
    return {unquote_plus(part) for part in re.split("[?&]", url)}


def _is_ordinary_field(part: str) -> bool:
    """Return whether a part is a header or field without a secret. Apprise hides any with a space or a slash."""
    name, _, value = part.partition("=")
    return name.startswith(("+", "-", ":")) and not is_secret_option(name) and not _LIKE_KEY.search(value)


def _tls_scheme(service: NotifyBase) -> object:
    schemes: object = service.secure_protocol
    return schemes[0] if isinstance(schemes, tuple) else schemes


def _options(url: str) -> dict[str, list[str]]:
    return parse_qs(url.partition("?")[2].lower())
