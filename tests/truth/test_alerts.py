"""The messages about failures in the lab."""

import re
import time

import pytest
from msgspec.structs import replace

from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.record import Record
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.truth.sender import now
from tests.truth.site import ISCSI, in_lab


@pytest.mark.long
@in_lab()
async def test_a_failed_switch_does_not_repeat_the_message_about_a_port_that_comes_and_goes(site):
    record, sent, start = Record(), {}, time.time()
    for name, down, up in [*[("pve2-hba0", 10, 10)] * 4, ("pve2-hba0", 10, 240), ("switch-a", 30, 400)]:
        for change, seconds in (inflict, down), (relieve, up):
            change(site.cluster.san, "break", name)
            for _ in range(seconds // 10):
                await site.cluster.after(1, 9)
                record = follow(record, now(site))
                sent = {each.title: time.time() - start for each in record.messages} | sent
    ((title, seconds),) = ((title, seconds) for title, seconds in sent.items() if not title.startswith("Not repeated"))
    assert title == "pve2 host1 (fabric A) is flapping"
    assert round(seconds) == 60  # the first step after the third loss has settled


@in_lab()
async def test_a_message_states_the_harm_then_each_cause_with_its_first_step(site):
    for name in ("switch-a", "cable:pve3-hba1"):
        inflict(site.cluster.san, "break", name)
    await site.cluster.after(1, 1, 11)
    (message,) = follow(Record(), replace(now(site), harm=Conditions(site.live).harm)).messages
    error, *_, switch, step, port, warning = message.text.partition("\n\n")[0].splitlines()
    assert error.startswith("pve3 has no path to 2 LUNs")
    assert (switch, step) == ("Cause: Switch 1 of fabric A is down (y5c).", "First step: check its power and its log.")
    assert re.fullmatch(r"Also: pve3 host2 \(fabric B\): link is down \(...\): check cable and SFP\.", port)
    assert warning.startswith("Warning: pve1 and pve2 run on half their paths")


@in_lab((ISCSI,))
async def test_the_first_message_has_the_reason_and_another_reason_sends_none(site):
    san = site.cluster.san
    record = Record()
    for fault, reason in ("chap", "CHAP name or secret"), ("acl", "allow this initiator"):
        inflict(san, fault, san.topology.arrays[0].controllers[0].ports[0].name, "pve1")
        for _ in range(4):
            await site.cluster.after(1, 30)
            record = follow(record, now(site))
        (condition,) = now(site).conditions
        assert condition.title.endswith(reason)
    (message,) = record.messages
    assert message.title.endswith("the array rejects the CHAP name or secret")
