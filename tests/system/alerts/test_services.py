"""The requests that Apprise makes for our messages. None leaves this process."""

import io
import json
from urllib.parse import unquote

import pytest
import requests
from msgspec.structs import replace

from pathfleet.core.alerts.record import Failover, Item, Message
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.text import wording
from pathfleet.system.alerts.deliver import Letter
from pathfleet.system.alerts.delivery_process import _tried
from pathfleet.system.alerts.progress import Progress
from tests.system.receivers import here

ARRAY = Item("key-one", "array:1", "array", "error", "Array <b>A&B is down", ("a",), ("36",))
PORT = Item("key-two", "host-port:a/1", "host-port", "warning", "Port 1 is down")
TEXT = f"{ARRAY.title}.\nCheck it.\n\n{PORT.title}.\nReplace it.\n"
BEGIN = Message("<1@x>", "begin", "error", 1, "Down", TEXT, ("ops",), None, ARRAY.key, "east", (ARRAY, PORT))
END = replace(BEGIN, id="<2@x>", event="end", about="<1@x>", key=PORT.key, alerts=(PORT,), text="Over.")


class Sent(list):
    status = 200
    accepts = 0

    @property
    def documents(self):
        return [json.loads(each.body) for each in self]


@pytest.fixture(autouse=True)
def sent(monkeypatch):
    found = Sent()

    def send(_, request, **__):
        found.append(request)
        response = requests.Response()
        response.status_code, response.raw = found.status, io.BytesIO(b'{"requestId": "1"}')
        if any(request is early for early in found[: found.accepts]):
            response.status_code = 200
        return response

    monkeypatch.setattr(requests.Session, "send", send)
    return found


async def test_pagerduty_gets_an_incident_for_each_alert_and_its_end(sent):
    assert [await here("pagerduty://key@api", each) for each in (BEGIN, END)] == [None, None]
    *begun, ended = sent.documents
    assert sorted((each["dedup_key"], each["event_action"], each["payload"]["severity"]) for each in begun) == [
        ("key-one", "trigger", "critical"),
        ("key-two", "trigger", "warning"),
    ]
    assert (ended["dedup_key"], ended["event_action"]) == ("key-two", "resolve")


@pytest.mark.parametrize(
    ("url", "word"),
    [
        ("opsgenie://key", "/key-two/close?identifiertype=alias"),
        ("jira://key", "/key-two/close?identifiertype=alias"),
        ("splunk://route@key", "recovery"),
        ("pagertree://int_1234567890", "resolve"),
        ("signl4://key", "resolved"),
        ("ilert://key", "resolve"),
        ("squadcast://key", "resolve"),
        ("incidentio://source/key", "resolved"),
        ("firehydrant://key", "closed"),
        ("goalert://localhost/12345678-1234-1234-1234-123456789012", "close"),
    ],
)
async def test_other_services_close_the_incident_that_they_opened(sent, url, word):
    assert [await here(url, each) for each in (replace(END, event="begin"), END)] == [None, None]
    texts = [unquote(f"{each.url} {each.body}").lower() for each in sent]
    assert [("key-two" in text, word in text) for text in texts] == [(True, False), (True, True)]


async def test_a_message_of_an_earlier_release_ends_by_the_id_of_its_beginning(sent):
    for each in (BEGIN, END):
        await here("pagerduty://key@api", replace(each, key="", alerts=()))
    assert [each["dedup_key"] for each in sent.documents] == ["1@x", "1@x"]


@pytest.mark.parametrize(
    ("url", "message"),
    [
        ("goalert://localhost/12345678-1234-1234-1234-123456789012", BEGIN),
        ("json://localhost?overflow=split", replace(BEGIN, text="a" * 40_000)),
    ],
    ids=["incidents", "pieces"],
)
@pytest.mark.parametrize("has_slot", [True, False])
async def test_another_try_sends_only_the_refused_part(sent, url, message, has_slot, monkeypatch):
    assert await here(url, None) is None
    if not has_slot:  # it is private, so any version of Apprise may drop it
        monkeypatch.delattr("apprise.NotifyBase._slot", raising=False)
    sent.accepts, sent.status, progress = 1, 503, Progress(message)
    assert _tried(Letter(url, message), progress)
    sent.status = 200
    assert await here(url, replace(message, reached=tuple(progress.reached))) is None
    first, refused, again = (request.body for request in sent)
    assert first != refused == again


@pytest.mark.parametrize(
    ("url", "count"),
    [
        ("pagerduty://key@api?dedup=mine", 0),
        ("pagerduty://key@api?action=trigger", 0),
        ("splunk://route@key/mine", 0),
        ("opsgenie://key", 0),
        ("json://localhost", 1),
        ("gotify://localhost/key", 1),
    ],
)
async def test_a_notice_neither_opens_nor_closes_an_incident(sent, url, count):
    notice = wording.summary([Failover("switch:1", "Switch 1", 1, 30)], ("ops",), Now(4000, (), {}))
    assert await here(url, notice) is None
    assert len(sent) == count, sent.documents


async def test_the_choices_in_a_url_stay(sent):
    await here("pagerduty://key@api?dedup=mine", BEGIN)
    await here("json://localhost?:key=mine", BEGIN)
    assert [each.get("dedup_key") or each["key"] for each in sent.documents] == ["mine", "mine"]


@pytest.mark.parametrize("url", ["pagerduty://s3cret@api", "opsgenie://s3cret", "json://localhost/s3cret"])
async def test_a_rejected_event_is_reported_with_its_status(sent, url):
    sent.status = 403
    error = await here(url, END)
    assert ("403" in error, "s3cret" in error) == (True, False)


async def test_a_service_that_expects_html_gets_escaped_text_with_its_lines(sent):
    assert await here("sendgrid://key:me@example.com", BEGIN) is None
    html = sent.documents[0]["content"][0]["value"]
    assert "&lt;b&gt;A&amp;B" in html
    assert "<br" in html


async def test_a_webhook_gets_the_text_and_the_alerts_as_data(sent):
    await here("json://localhost", replace(BEGIN, severity="warning"))
    (found,) = sent.documents
    assert (found["message"], found["type"], found["id"]) == (TEXT.strip(), "failure", "<1@x>")
    assert (found["key"], found["cluster"], found["alerts"][0]["nodes"]) == ("key-one", "east", ["a"])
    await here("xml://localhost", BEGIN)
    assert "<b>" not in str(sent[1].body)
