"""What the hosts of a lab log, as the real reader understands it."""

import re

import pytest

from pathfleet.core.logs.journal import entry_of
from pathfleet.core.logs.tally import Tally
from pathfleet.errors import SettingsError
from tests.journals import recorded
from tests.lab.bench import SMALL, Bench

ISCSI = SMALL.replace('"array1"', '"array1", transport = "iscsi"')


def open_kinds(bench, host="pve1"):
    tally = Tally()
    for line in bench.san.node(host).journal.lines():
        tally.read(entry_of(line).message)
    return {event.kind for event in tally.events() if not event.is_over}


def test_only_writers_log_a_full_pool_and_no_path_fails():
    bench = Bench()
    bench.san.node("pve2").kernel.maps[bench.map().uuid].open = False
    bench.inflict("full", "vm1")
    assert open_kinds(bench) == {"pool-full", "request-refused", "request-failed"}
    assert open_kinds(bench, "pve2") == set()
    assert bench.counts() == {("optimal", 4, 4): 3}
    lines = bench.san.node("pve1").journal.lines()
    bench.relieve("full", "vm1")
    assert bench.san.node("pve1").journal.lines() == lines


@pytest.mark.parametrize(("fault", "kind"), [("chap", "chap-rejected"), ("acl", "initiator-rejected")])
def test_a_login_is_rejected_once_it_arrives_and_until_the_repair(fault, kind):
    bench = Bench(ISCSI)
    bench.inflict("break", "switch-a")
    bench.inflict(fault, "array1-ct0-p0", "pve1")
    assert open_kinds(bench) == set()
    bench.relieve("break", "switch-a")
    assert open_kinds(bench) == {kind, "connection-closed", "session-failed"}
    assert (bench.verdict().active, bench.verdict(host="pve2").active) == (3, 4)
    assert bench.san.node("pve1").sysfs.attribute("iscsi_session", "session1", "state") == "FREE"
    bench.relieve(fault, "array1-ct0-p0")
    assert "session-failed" not in open_kinds(bench)
    assert bench.verdict().active == 4


def forms(lines):
    """Return the sources and texts of messages without their numbers and names."""
    messages = (entry_of(line).message for line in lines)
    varying = r"iqn\S+|\bsd[a-z]+\b|0x\w+|(?<=Write\(10\)).*|\d+"
    return {(message.source, re.sub(varying, "#", message.text)) for message in messages}


@pytest.mark.parametrize(
    ("fault", "part", "recording"),
    [("full", "vm1", "pool-full"), ("chap", "array1", "chap-rejected"), ("acl", "array1", "initiator-rejected")],
)
def test_a_real_host_has_logged_each_message_of_the_lab(fault, part, recording):
    bench = Bench(ISCSI)
    bench.inflict(fault, part)
    assert recording in open_kinds(bench)
    assert forms(bench.san.node("pve1").journal.lines()) - forms(recorded(recording)) == set()


def test_only_iscsi_has_logins_to_reject():
    with pytest.raises(SettingsError, match="needs iSCSI"):
        Bench().inflict("chap", "array1")
