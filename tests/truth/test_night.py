"""In a bad night, each message is needed, a page leads with what to do, and its end has the outcome."""

import asyncio
import re
from collections import Counter

import pytest

from tests.truth.night import fleet_after, fleet_after_scenario

pytestmark = pytest.mark.system

QUEUED = r"Queued I/O can fail in about \d\d s, at "
NONE_FAILED = r"I/O (of VM .*|on .*) was queued for about (4|5)\d s\. None failed on the hosts?\.$"
#: The events that a mailbox gets, the first lines of the last page about paths, and the first line of its end.
NIGHT = {
    "wrong-cable": (
        ["error", "end"],
        [
            r"pve2 has no path to 3 LUNs: VM 104 \(erp\), VM 105 \(web\)",
            QUEUED,
            r"Cause: pve2 host2 \(fabric B\): link is down",
            "First step: check cable and SFP",
            r"Also: Switch 1 of fabric A is down \(...\): stop its maintenance",
        ],
        NONE_FAILED,
    ),
    "array-off": (
        ["warning", "error", "end"],
        ["4 nodes have no path to 3 LUNs: 8 VMs", QUEUED, "Cause: Array .* is down", "First step: check the log"],
        NONE_FAILED,
    ),
    "crashed-sender": (
        ["warning", "error", "end", "end"],
        [
            "pve2 has no path to LUN vm1: VM 104",
            QUEUED,
            "Cause: LUN vm1 is not presented",
            "First step: check the LUN",
        ],
        NONE_FAILED,
    ),
    "failed-store": (
        ["error", "error", "end", "end"],
        [
            "pve2 has no path to 3 LUNs: VM 104",
            QUEUED,
            "Cause, as far as pve2 can tell",
            "First step: check its adapters",
        ],
        NONE_FAILED,
    ),
    "other-nic": (
        ["error", "error", "end"],
        ["pve3 has no path to 3 LUNs: VM 107", QUEUED, "Cause: pve3 hba1 .* link is down", "First step: check cable"],
        r"I/O of VM 107 \(wiki\) and VM 108 \(erp\) was interrupted for about 10\d s",
    ),
    "dropped-frames": (
        ["error", "warning", "end"],
        [
            "4 nodes have stalled I/O",
            "It is unknown when",
            "Cause: Target port",
            "First step: if other paths work, disable",
        ],
        r"I/O on .* for about 1\d\d s",
    ),
    "wrong-secret": (
        ["warning", "error", "end"],
        ["pve2 has no path to 3 LUNs: VM 104", QUEUED, "Cause: .* rejects the CHAP", "First step: compare the CHAP"],
        NONE_FAILED,
    ),
}


def messages(fleet, route):
    return [arrival.message for arrival in fleet.received if arrival.route == route]


def events(sent):
    return [message.severity if message.event == "begin" else message.event for message in sent]


def open_alerts(sent):
    last = {item.key: (message.event, item) for message in sent for item in message.alerts}
    return [(item.severity, item.kind) for event, item in last.values() if event != "end"]


def assert_nothing_is_said_twice(sent):
    for message in sent:
        sentences = Counter(re.split(r"(?<=\.)\s+", message.text.strip()))
        assert [sentence for sentence, count in sentences.items() if count > 1 and "Resolved at" not in sentence] == []


@pytest.mark.long_table
@pytest.mark.parametrize("name", NIGHT)
def test_a_page_has_the_first_step_in_five_lines_and_one_end_with_the_outcome(name):
    expected_events, lines, outcome = NIGHT[name]
    sent = messages(fleet_after(name, morning_seconds=100), "mail")
    assert events(sent) == expected_events, [message.title for message in sent]
    assert_nothing_is_said_twice(sent)

    *_, page = (
        message for message in sent if events([message]) == ["error"] and message.alerts[0].kind != "io-failed"
    )
    assert "more" not in page.title
    for pattern, line in zip(lines, page.text.splitlines(), strict=False):
        assert re.match(pattern, line), page.text
    (end,) = (message for message in sent if message.event == "end" and message.key == page.key)
    assert re.match(outcome, end.text.splitlines()[0]), end.text
    assert ("I/O failed" in end.title) == ("Check VM 107 (wiki) on pve3" in end.text) == (name == "other-nic")


@pytest.mark.long
@pytest.mark.parametrize(("seconds", "is_restarted"), [(100, True), (100, False), (45, False)])
def test_the_end_names_the_guests_of_a_node_whose_agent_was_dead(seconds, is_restarted):
    async def scenario(scene):
        scene.fleet.kill("pve2")
        await asyncio.sleep(30)
        scene.fleet.inflict("unmap", ["vm1"], "")
        await asyncio.sleep(seconds)
        scene.fleet.repair("unmap", ["vm1"], "")
        await asyncio.sleep(20)
        if is_restarted:
            scene.fleet.stores["pve2"].failure = None
            scene.fleet.start_agent("pve2")

    sent = messages(fleet_after_scenario(scenario, "fc", morning_seconds=100), "mail")
    (end,) = (message for message in sent if message.event == "end" and message.key == sent[0].key)
    assert "probably VM 104 (erp) on pve2" in sent[0].title
    assert ("Some of it failed" in end.text) == (seconds > 60)
    assert "None failed" not in end.text
    assert "unknown whether I/O failed on pve2. Check the guests and mounts there, including VM 104 (erp)" in end.text


async def _after_an_old_fault(fleet):
    fleet.inflict("break", ["cable:pve2-hba0"], "")
    await asyncio.sleep(135)
    fleet.inflict("unmap", ["vm1"], "pve2")
    fleet.inflict("break", ["cable:pve2-hba1"], "")
    await asyncio.sleep(40)
    fleet.repair("break", ["cable:pve2-hba1"], "")
    await asyncio.sleep(40)
    fleet.repair("unmap", ["vm1"], "pve2")
    fleet.repair("break", ["cable:pve2-hba0"], "")


async def _without_agent(fleet, seconds_away, seconds_back):
    fleet.kill("pve2")
    fleet.inflict("unmap", ["vm1"], "pve2")
    await asyncio.sleep(seconds_away)
    fleet.stores["pve2"].failure = None
    fleet.start_agent("pve2")
    await asyncio.sleep(seconds_back)
    fleet.repair("unmap", ["vm1"], "pve2")


@pytest.mark.long
@pytest.mark.parametrize(
    ("play", "outcome"),
    [
        pytest.param(_after_an_old_fault, r"for about (7|8)\d s\.", id="80 s after an old fault"),
        pytest.param(
            lambda fleet: _without_agent(fleet, 20, 35),
            r"for at least (2|3|4)\d s\.\nIt is unknown whether I/O failed",
            id="55 s with a restart",
        ),
    ],
)
def test_the_end_has_the_duration_of_the_outage_or_a_bound(play, outcome):
    sent = messages(fleet_after_scenario(lambda scene: play(scene.fleet), "iscsi", morning_seconds=100), "mail")
    (end,) = (message for message in sent if message.text.startswith("I/O of VM 104"))
    assert re.search(outcome, end.text), end.text


@pytest.mark.long
def test_failed_io_that_becomes_a_warning_wakes_no_one_but_reaches_programs():
    fleet = fleet_after("full-pool")
    assert events(messages(fleet, "mail")) == ["error", "warning", "end"]
    assert events(messages(fleet, "pager")) == ["error"]
    webhook = messages(fleet, "webhook")
    assert [message.is_quiet for message in webhook] == [False, False, False, True]
    assert open_alerts(webhook) == [("warning", "io-failed")]
    assert "First step: add space" in "\n".join(webhook[0].text.splitlines()[:5])
