"""The judge of deadlines, and some of its cases. `make truth` runs all of them."""

import math
import re

import pytest

from pathfleet.core.alerts.record import Item, Message
from tests.store.needs import require_etcd
from tests.truth.deadlines import cases, judge
from tests.truth.deadlines.fleet import Received
from tests.truth.deadlines.impacts import Impact

OUTAGE = Impact("pve2", "36001", "VM 104", start=100, end=200)


@pytest.mark.long_table
@pytest.mark.parametrize(
    ("outage", "background"),
    [
        ("node-cut-off", "fast-flapping"),
        ("node-cut-off", "previous-victim"),
        ("array-dead", "previous-sender"),
        ("array-dead", "restarted-agents"),
        ("lun-unmapped", "rebooted-victim"),
        ("failed-io", "rollout"),
        ("failed-io", "failed-store"),
        ("node-cut-off", "stepped-clocks"),
        ("array-dead", "emptied-store"),
    ],
)
def test_an_outage_pages_once_and_in_time_beside_another_fault(outage, background):
    result = cases.run(cases.Case(outage, background))
    assert result.judged
    assert not result.violations, "\n".join(result.log)
    assert not result.needless, "\n".join(result.log)


@pytest.mark.long
@pytest.mark.xdist_group("etcd")
@pytest.mark.parametrize(
    ("background", "step"), [("stepped-clocks-etcd", "are set"), ("emptied-store-etcd", "database")]
)
def test_an_outage_pages_in_time_on_a_real_etcd(background, step):
    require_etcd()
    result = cases.run(cases.Case("lun-unmapped", background, seed=1))
    assert any(step in line for line in result.log)
    assert (bool(result.judged), result.violations) == (True, {}), "\n".join(result.log)


@pytest.mark.long
def test_the_subject_of_a_stall_names_its_guests_and_not_an_unused_dead_lun():
    result = cases.run(cases.Case("stall", "removed-lun"))
    assert (bool(result.judged), result.violations, dict(result.needless)) == (True, {}, {})
    (page,) = (line for line in result.log if "sends begin" in line)
    assert re.search(r"error: [^.]* stalled I/O to [^.]*: (\d+ guests|VM)", page), page
    assert "no path" not in page


@pytest.mark.long_table
@pytest.mark.parametrize(
    ("outage", "background"),
    [
        ("node-cut-off", "killed-with-lock"),
        ("node-cut-off", "hanging-later-node"),
        ("failed-io", "hanging-later-node"),
        ("stall", "hanging-later-node"),
        ("node-cut-off", "later-node-without-route"),
        ("array-dead", "later-node-without-route"),
    ],
)
def test_an_outage_is_sent_in_time_although_its_sender_fails(outage, background):
    result = cases.run(cases.Case(outage, background))
    assert result.judged
    assert not result.violations, "\n".join(result.log)


def sent(time, event="begin", text="VM 104 (erp)", **changes):
    fields = {"kind": "node", "severity": "error", "nodes": ("pve2",), "luns": ("36001",)} | changes
    alert = Item(key="key", id="id", title="title", **fields)
    return Received(time, Message("id", event, alert.severity, time, "title", text, (), alerts=(alert,)))


@pytest.mark.parametrize(
    ("received", "seconds"),
    [
        pytest.param([sent(115)], 15, id="an error"),
        pytest.param([sent(115, severity="warning")], math.inf, id="a warning"),
        pytest.param([sent(115, nodes=("pve1",))], math.inf, id="another node"),
        pytest.param([sent(115, luns=("36002",))], math.inf, id="another LUN"),
        pytest.param([sent(115, text="VM 1040")], math.inf, id="another guest"),
        pytest.param([sent(50)], 0, id="still open"),
        pytest.param([sent(50), sent(110, "end"), sent(170)], 70, id="resolved during the outage"),
        pytest.param([sent(50, kind="io-failed")], math.inf, id="open, but about the past"),
    ],
)
def test_only_an_open_error_about_the_guest_meets_the_deadline(received, seconds):
    assert judge.message_delay(OUTAGE, received) == seconds


def test_only_a_dead_agent_on_the_node_of_the_guest_is_an_excuse():
    assert judge.is_excused(OUTAGE, killed={"pve2": 90})
    assert not judge.is_excused(OUTAGE, killed={"pve2": 115})
    assert not judge.is_excused(OUTAGE, killed={"pve1": 90})


def test_a_better_cause_is_a_second_page_unless_it_is_an_update():
    received = [sent(115), sent(120, "reminder"), sent(130, kind="array"), sent(230, kind="io-failed")]
    assert [message.time for message in judge.second_pages([OUTAGE], received)] == [130]


def test_a_repeated_error_is_a_second_page_even_if_it_names_no_guest():
    received = [sent(115, text="pve2"), sent(121, text="pve2")]
    assert [message.time for message in judge.second_pages([OUTAGE], received)] == [121]
