"""Pass a message to a service of Apprise. Services with incidents get one event for each alert."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Final, cast
from urllib.parse import parse_qs, quote, urlencode, urlsplit

import msgspec
import requests
from apprise import Apprise, AppriseAsset, NotifyBase, NotifyFormat, NotifyType, OverflowMode
from apprise.conversion import convert_between
from apprise.plugins.custom_json import NotifyJSON
from apprise.plugins.jira import JIRA_API_LOOKUP, NotifyJira
from apprise.plugins.opsgenie import OPSGENIE_API_LOOKUP, NotifyOpsgenie
from apprise.plugins.splunk import NotifySplunk
from msgspec.structs import replace
from urllib3.util import ssl_

from pathfleet.core.alerts.record import Message
from pathfleet.core.alerts.text.length import Outline, cut, shortened_to
from pathfleet.system.alerts.progress import Progress

if TYPE_CHECKING:
    from apprise.plugins.emby import NotifyEmby

#: Webhooks get fields besides the text, so that programs need not parse it.
_WEBHOOKS: Final = ("json", "jsons", "xml", "xmls", "form", "forms")
#: Programs read the `type` of a webhook as its event.
_BY_EVENT: Final = {"begin": NotifyType.FAILURE, "reminder": NotifyType.WARNING, "end": NotifyType.SUCCESS}
_BY_SEVERITY: Final = {"error": NotifyType.FAILURE, "warning": NotifyType.WARNING, "info": NotifyType.INFO}
#: With one of these parameters, the admin has chosen how incidents open and close.
_CHOSEN: Final = frozenset(("dedup", "alias", "entity_id", "external_id", "thirdparty", "tid", "status"))
_AT_ONCE: Final = 8
#: The most that Apprise adds to a title that it puts into the body.
_TITLE_MARKUP: Final = len("<h1></h1><br />\r\n")


def send(url: str, service: NotifyBase, message: Message, progress: Progress | None = None) -> bool:
    """Return whether the service of a URL accepted a message. Apprise logs why not. Raises OSError."""
    # Trust the same authorities as for mail. Apprise takes no TLS context, and this process only delivers.
    vars(ssl_)["VERIFY_X509_STRICT"] = 0
    progress = progress or Progress(message)
    if str(service.protocol) in ("emby", "jellyfin") and not _find_viewers(cast("NotifyEmby", service)):
        return False
    if url.partition("://")[0].lower() in _WEBHOOKS:
        return _to_webhook(url, message, progress)
    is_notice = message.event == "end" and message.severity == "info" and not message.alerts
    if is_notice and _has_incidents(service):  # it would close an incident that the URL names
        return True
    parameter = _key_parameter(url, service)
    if parameter is None:
        return _notify(service, _fitted(service, message), _type(message), progress)
    progress.may_repeat = True
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        accepted = [*pool.map(partial(_to_incident, url, parameter, progress), _events(message))]
    return all(accepted)


def _find_viewers(service: NotifyEmby) -> bool:
    """Return whether the login works. Raises ConnectionError without a session, which Apprise takes for success."""
    if not service.login():  # type: ignore[no-untyped-call]
        return False
    sessions = service.sessions()
    if not sessions:
        raise ConnectionError("found no session that can show the message")
    vars(service)["sessions"] = lambda: sessions  # a second request could fail
    return True


@contextmanager
def checked_redirects(url: str) -> Iterator[list[str]]:
    """Make a request fail if a redirect drops the message, and yield the list that gets the reasons.

    Except after 307 and 308, requests follows a redirect without the body, and Apprise takes any page for success.
    A page to sign in looks like the result of a service that has the message, so only the route's `url` can tell.
    """
    accepts_redirects = parse_qs(url.partition("?")[2].lower()).get("accept-redirect") == ["yes"]
    rebuild = requests.Session.rebuild_method
    reasons: list[str] = []

    def check(session: requests.Session, following: requests.PreparedRequest, response: requests.Response) -> None:
        if reason := _fault_of_redirect(response, following, accepts_redirects=accepts_redirects):
            reasons.append(reason)
            raise requests.RequestException(reason)
        rebuild(session, following, response)

    setattr(requests.Session, "rebuild_method", check)  # noqa: B010 - Apprise takes no session
    try:
        yield reasons
    finally:
        setattr(requests.Session, "rebuild_method", rebuild)  # noqa: B010


def _fault_of_redirect(
    response: requests.Response, following: requests.PreparedRequest, *, accepts_redirects: bool
) -> str | None:
    """Return why a redirect counts as a refusal, None if it keeps the message or the route accepts it."""
    code = response.status_code
    old = urlsplit(response.request.url or "")
    new = urlsplit(following.url or "")
    keeps_query = parse_qs(old.query).keys() <= parse_qs(new.query).keys()
    keeps_message = code in (307, 308) if response.request.body else keeps_query
    if keeps_message:
        return None
    if code == 301 or (old.scheme != new.scheme and old.path == new.path):
        return f"the server redirects ({code}), which drops the message; use its new address, or TLS"
    advice = "if the message has arrived, add accept-redirect=yes to the URL"
    return None if accepts_redirects else f"the server redirects ({code}), perhaps to a page to sign in; {advice}"


def _to_webhook(url: str, message: Message, progress: Progress) -> bool:
    """Send a message to a webhook, with the fields that programs read. Return whether it was accepted."""
    service = _service(url, {f":{name}": getattr(message, name) for name in ("id", "event", "severity")})
    alerts = msgspec.json.encode(message.alerts).decode()
    more = {
        "key": message.key,
        "cluster": message.cluster,
        "quiet": message.is_quiet if isinstance(service, NotifyJSON) else str(message.is_quiet).lower(),
        "alerts": msgspec.to_builtins(message.alerts) if isinstance(service, NotifyJSON) else alerts,
    }
    # a field that the URL sets keeps its value
    service.payload_extras = more | service.payload_extras  # type: ignore[attr-defined]
    return _notify(service, message, _BY_EVENT.get(message.event, NotifyType.INFO), progress)


def _key_parameter(url: str, service: NotifyBase) -> str | None:
    """Return the parameter that names an incident, None if the service has none or the URL decides."""
    given = parse_qs(url.partition("?")[2].lower())
    if given.keys() & _CHOSEN or given.get("action", ["map"]) != ["map"]:
        return None
    if isinstance(service, NotifyOpsgenie | NotifyJira):
        return "alias"
    if isinstance(service, NotifySplunk):
        return "entity_id" if service.entity_id == f"{service.app_id}/{service.routing_key}" else None
    return "dedup" if _has_incidents(service) else None


def _has_incidents(service: NotifyBase) -> bool:
    if isinstance(service, NotifyOpsgenie | NotifyJira | NotifySplunk):
        return True
    return service.template_args.keys() >= {"dedup", "action"}


def _events(message: Message) -> list[Message]:
    """Return a message for each alert, because alerts that begin together can end apart."""
    if len(message.alerts) < 2:
        return [replace(message, key=message.key or (message.about or message.id).strip("<>"))]
    cluster = f"[{message.cluster}] " if message.cluster else ""
    paragraphs = message.text.split("\n\n")
    outline = message.outline or Outline()
    link = [last for last in paragraphs[-1:] if last.startswith(("http://", "https://"))]
    text_by_key = {
        key: paragraph for key, place in outline.places.items() for paragraph in paragraphs[place : place + 1]
    }
    if outline.summary and message.key in text_by_key:  # it describes the first alert
        text_by_key[message.key] = "\n\n".join((*paragraphs[: outline.summary], text_by_key[message.key]))
    subjects = {item.key: item.title for item in message.alerts} | outline.subjects
    return [
        replace(
            message,
            key=item.key,
            severity=item.severity,
            title=f"{cluster}{'resolved' if message.event == 'end' else item.severity}: {subjects[item.key]}",
            text="\n\n".join((text_by_key.get(item.key, f"{item.title}."), *link)),
            outline=Outline(checks=outline.checks if item.kind == "io-failed" else ()),
        )
        for item in message.alerts
    ]


def _to_incident(url: str, parameter: str, progress: Progress, event: Message) -> bool:
    """Open, update or close the incident that `parameter` names. Return whether the service accepted that."""
    # with `map`, Apprise sends no test message to Opsgenie, and still reports success
    service = _service(url, {parameter: event.key, "action": "new" if parameter == "alias" else "map"})
    if event.event == "end" and isinstance(service, NotifyOpsgenie | NotifyJira):
        if not progress.had(event.key):
            _close_by_alias(service, event)
            progress.add(event.key)
        return True
    return _notify(service, _fitted(service, event), _type(event), progress, event.key)


def _close_by_alias(service: NotifyOpsgenie | NotifyJira, event: Message) -> None:
    """Close an alert. Apprise closes only those that it has on its own disk, but any node can send the end."""
    alerts = (JIRA_API_LOOKUP if isinstance(service, NotifyJira) else OPSGENIE_API_LOOKUP)[str(service.region_name)]
    requests.post(
        f"{alerts}/{quote(event.key, safe='')}/close?identifierType=alias",
        json={"source": "pathfleet", "note": event.text},
        headers={"Authorization": f"GenieKey {service.apikey}"},
        verify=service.verify_certificate,
        timeout=service.request_timeout,
    ).raise_for_status()


def _type(message: Message) -> NotifyType:
    return NotifyType.SUCCESS if message.event == "end" else _BY_SEVERITY[message.severity]


def instantiate(url: str) -> NotifyBase | None:
    """Return the service of a URL, None if Apprise rejects it. A plain webhook does not need all its plug-ins."""
    if url.startswith(("json://", "jsons://")) and "#" not in url:
        with suppress(TypeError, ValueError):  # Apprise then logs the reason
            return NotifyJSON(**NotifyJSON.parse_url(url))  # type: ignore[no-untyped-call]
    return Apprise.instantiate(url)


def _service(url: str, parameters: dict[str, str]) -> NotifyBase:
    service = instantiate(url + ("&" if "?" in url else "?") + urlencode(parameters, quote_via=quote))
    if service is None:
        raise ValueError(f"Apprise does not accept this URL with {', '.join(parameters)}")
    return service


def _fitted(service: NotifyBase, message: Message) -> Message:
    """Return a message within the limits that Apprise knows for a service, unless the URL sets `overflow`."""
    if service.overflow_mode != OverflowMode.UPSTREAM or service.body_maxlen <= 0:
        return message
    form = service.resolve_format(NotifyFormat.TEXT)
    is_in_body = service.title_maxlen <= 0 or service.overflow_amalgamate_title

    def size(text: str) -> int:
        # in bytes and with markup, because services count in different ways
        converted = convert_between(NotifyFormat.TEXT, form, text)  # type: ignore[no-untyped-call]
        return len(service.dialect_convert(converted, form).encode())

    title = cut(message.title, service.title_maxlen) if service.title_maxlen > 0 else message.title
    while is_in_body and len(title) > 1 and size(title) > service.body_maxlen * 2 // 3:
        title = cut(title, len(title) - 1)
    markup = _TITLE_MARKUP if form != NotifyFormat.TEXT else len("\r\n")
    room = service.body_maxlen - (size(title) + markup if is_in_body else 0)
    text = shortened_to(message.text, lambda text: size(text) <= room, message.outline)
    return replace(message, title=title, text=text)


def _skip_reached_receivers(service: NotifyBase, progress: Progress, incident: str) -> None:
    """Patch a service of Apprise so that another try of a message skips the receivers that already have it.

    Apprise sends a message in pieces, each to several receivers, and its own list of these lasts only for one call.
    The patched methods note both in `progress`, which lasts from try to try.

    That list has neither the chats of a Telegram URL with `template=`, nor a task of Vikunja or Taskade whose details
    were refused. Each try repeats these.
    """
    is_delivered = service.is_delivered
    mark_delivered = service.mark_delivered
    piece = ""  # the piece that is being sent, empty between pieces

    def send_once(send_piece: Callable[..., bool], /, *args: object, **given: object) -> bool:
        nonlocal piece
        if piece or "index" not in given:  # the service calls itself, or pieces cannot be told apart
            return send_piece(*args, **given)
        piece = f"{incident} {given['index']}"
        try:
            if is_sent := progress.had(piece) or send_piece(*args, **given):
                progress.add(piece)
            return is_sent
        finally:
            piece = ""  # the piece that is being sent, empty between pieces

    def has_reached(key: object, per_message: bool = False) -> bool:
        return (not per_message and progress.had(f"{piece} {key!r}")) or is_delivered(key, per_message)

    def note_reached(key: object, per_message: bool = False) -> None:
        if piece and not per_message:  # an icon is no alert
            progress.add(f"{piece} {key!r}")
        mark_delivered(key, per_message)

    for name in ("send", *(f"send_{form.value}" for form in NotifyFormat)):
        if callable(method := getattr(service, name, None)):
            vars(service)[name] = partial(send_once, method)
    vars(service).update(is_delivered=has_reached, mark_delivered=note_reached)


def _notify(service: NotifyBase, message: Message, kind: NotifyType, progress: Progress, incident: str = "") -> bool:
    """Send through `Apprise`, which converts plain text for services that expect HTML or Markdown."""
    service.optional = False  # Apprise would report a refusal as a success
    _skip_reached_receivers(service, progress, incident)
    sender = Apprise(service, asset=AppriseAsset(async_mode=False))
    return bool(sender.notify(message.text, message.title, kind, body_format=NotifyFormat.TEXT))
