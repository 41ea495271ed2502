"""The route `proxmox:`, from a message to the targets of Proxmox VE."""

from __future__ import annotations

import asyncio
from functools import partial
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from pathfleet.cluster.alerts.courier import Attempt, deliver_once
from pathfleet.core.alerts import outbox, record
from pathfleet.core.alerts.record import Event
from pathfleet.core.alerts.routes import PROXMOX, Route
from pathfleet.core.storage import messages
from pathfleet.core.storage.proxmox_tasks import Notified, Notify
from pathfleet.errors import Busy, Malformed, Refused
from pathfleet.system.alerts.deliver import NotDelivered, PartlyDelivered, deliver_with
from pathfleet.system.alerts.proxmox import Notifications
from pathfleet.system.process.program import Ended
from tests.proxmox import notify
from tests.system.proxmox_node import MESSAGE, Node

TASK = Notify("test", "info", "title", "text")


@pytest.mark.parametrize(("event", "severity"), [("begin", "error"), ("reminder", "error"), ("end", "info")])
async def test_a_message_has_a_severity_and_fields_for_matchers(event: Event, severity: str) -> None:
    node = Node()
    assert await node.send(event=event) == ("mail",)
    fields = {"type": "pathfleet", "hostname": "pve1", "event": event, "alert-severity": "error"}
    assert node.got == [notify.Notification("mail", severity, fields, MESSAGE.title, MESSAGE.text)]


@pytest.mark.parametrize(
    ("state", "reason"),
    [
        ("rejects", "http status: 500"),
        ("down", "Connection refused"),
        ("hangs", "timeout"),
        ("removed", "it does not exist"),
        ("no-postfix", "see `journalctl"),
    ],
)
async def test_a_failed_target_repeats_an_alert_only_if_no_other_has_it(state: str, reason: str) -> None:
    with pytest.raises(NotDelivered, match=f"target pager failed: {reason}"):
        await Node(pager=state, old="disabled").send()
    with pytest.raises(PartlyDelivered, match=r"pager failed.*mail accepted") as raised:
        await Node(pager=state, mail="works").send()
    assert (raised.value.targets, raised.value.reached) == (("mail",), ())


async def test_targets_that_were_notified_before_the_deadline_count() -> None:
    hanging = dict.fromkeys("abc", "hangs")
    with pytest.raises(PartlyDelivered, match="mail accepted"):
        await Node(mail="works", **hanging).send()
    with pytest.raises(NotDelivered, match="did not finish"):
        await Node(**hanging, mail="works").send()


async def test_only_an_error_must_reach_a_target() -> None:
    node = Node()
    node.proxmox.severities = ("notice",)
    assert await node.send(severity="warning") == await node.send(event="end") == ()
    with pytest.raises(NotDelivered, match="notified no target"):
        await node.send()


async def test_a_short_outage_that_reached_no_target_makes_the_route_a_problem() -> None:
    node = Node()
    node.proxmox.severities = ("notice",)
    begin = replace(MESSAGE, topic="down", alerts=(record.Item("key", "id", "switch", "error", "down"),))
    known = record.Record(messages=(begin, replace(begin, id="<2@x>", event="end", is_resolved=True)))
    for now in range(1, 600, 10):
        for route, message in outbox.due(known, now).items():
            try:
                await deliver_with(node.do, Route(PROXMOX), message)
                known = outbox.accepted(known, route, message.id, now)
            except NotDelivered as error:
                known = outbox.refused(known, route, str(error), now, message.id)
    assert "notified no target" in dict(record.failing_routes(known))["pve"]


@pytest.mark.parametrize(
    ("output", "reason"),
    [
        ("ipcc_send_rec[1] failed: Connection refused\n", "pmxcfs does not run"),
        ("parsing \"priv/notifications.cfg\" failed: line 13 - unknown section type 's3cret'\n", "journalctl"),
        ("ERROR: could not notify via target `chat`: bad uri: /s3cret\n", "target chat failed"),
    ],
)
async def test_only_the_log_of_root_has_the_whole_error(
    output: str, reason: str, caplog: pytest.LogCaptureFixture
) -> None:
    node = Node()
    node.proxmox.dies = output
    with pytest.raises(NotDelivered, match=reason) as raised:
        await node.send()
    assert "s3cret" not in str(raised.value)
    assert repr(output) in caplog.text


async def test_text_adds_no_header_and_ends_no_mail() -> None:
    node = Node()
    await node.send(title="a\r\nBcc: x =?utf-8?B?Cg==?= {{ text }}", text="a\n.\n------_=_NextPart\n```\r.\r")
    (got,) = node.got
    assert got.subject == "a\ufffd\ufffdBcc: x = ?utf-8?B?Cg== ?= {{ text }}"
    assert got.body == "a\n .\n ------_=_NextPart\n'''\ufffd.\ufffd"


async def test_a_long_message_is_shortened() -> None:
    node = Node()
    await node.send(title="x" * 999, text="A LUN has no path.\n\n" + "y" * 99_999)
    assert node.got[0].body.startswith("A LUN has no path.")


@pytest.mark.parametrize(
    "more", [{"template": "fencing"}, {"fields": {}}, {"event": "x"}, {"title": "x" * 201}, {"text": "x" * 16_001}]
)
def test_the_agent_chooses_only_a_limited_text(more: dict[str, object]) -> None:
    with pytest.raises(Malformed):
        messages.read_local(msgspec.json.encode(msgspec.to_builtins(TASK) | more))


async def test_at_most_two_programs_run() -> None:
    async def run(*_: str, **__: object) -> Ended:
        await asyncio.sleep(0)
        return Ended(0, "", "")

    notifications = Notifications("pve1", run, notify.TEMPLATES)
    results = await asyncio.gather(*(notifications.send(TASK) for _ in range(3)), return_exceptions=True)
    assert [*map(type, results)] == [Notified, Notified, Busy]


async def test_missing_templates_are_named(tmp_path: Path) -> None:
    with pytest.raises(Refused, match="pve1 lacks pathfleet's templates"):
        await Notifications("pve1", Node().proxmox, tmp_path).send(TASK)


@pytest.mark.parametrize(("severities", "event"), [(("warning",), "alert-delivered"), ((), "alert-unconfirmed")])
async def test_the_log_calls_a_message_delivered_only_if_a_target_has_it(severities, event, caplog):
    caplog.set_level("INFO")
    node = Node()
    node.proxmox.severities = severities
    attempt = Attempt("pve", Route(PROXMOX), replace(MESSAGE, severity="warning"))
    await deliver_once(attempt, partial(deliver_with, node.do), lambda: 1)
    assert caplog.messages[-1].startswith(f"{event} route=proxmox:")
