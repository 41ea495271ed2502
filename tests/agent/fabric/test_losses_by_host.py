"""Which losses in sysfs count against the SAN."""

import shutil

import pytest

from pathfleet.agent.fabric.losses import LossesByHost
from pathfleet.core.fabric.outage_log import Entry, Log
from pathfleet.system.fabric.connections import Connections
from pathfleet.system.fabric.iscsid import Iscsid
from pathfleet.system.maps.sysfs import Sysfs
from tests.system.san import write

CONTROLLER = {
    "transport": "tcp",
    "address": "traddr=10.0.0.9,trsvcid=4420,host_traddr=10.0.0.1",
    "subsysnqn": "nqn.x",
    "reconnect_delay": "10",
}


@pytest.mark.parametrize(
    ("states", "is_by_host"),
    [
        pytest.param(["resetting", "connecting", "live"], True, id="reset"),
        pytest.param(["deleting", None, "live"], True, id="reconnect"),
        pytest.param([*["connecting"] * 9, "live"], False, id="failure"),
        pytest.param([*["connecting"] * 9, None], False, id="given up"),
        pytest.param(["resetting", "live", "connecting"], False, id="failure after a reset"),
    ],
)
def test_the_states_of_a_controller_in_each_second(tmp_path, states, is_by_host):
    reader = Connections(Sysfs(tmp_path), interfaces=dict)
    losses = LossesByHost(reader)
    for second, state in enumerate(["live", *states]):
        shutil.rmtree(tmp_path / "class/nvme/nvme0", ignore_errors=True)
        for name, text in {**CONTROLLER, "state": state}.items() if state else ():
            write(tmp_path, f"class/nvme/nvme0/{name}", text)
        losses.look(reader.read(), second)
    assert bool(losses.latest) is is_by_host


@pytest.mark.parametrize(("user", "age"), [(0, 4), (1000, None)])
def test_only_the_iscsid_of_root_has_an_age(tmp_path, user, age):
    (tmp_path / "sys").mkdir()
    write(tmp_path, "proc/uptime", "904.20 1700.00")
    write(tmp_path, "proc/77/comm", "iscsid")
    write(tmp_path, "proc/77/status", f"Uid:\t{user}")
    write(tmp_path, "proc/77/stat", "77 (iscsid) S 1 77 77 0 -1 4194560 90 0 0 0 0 0 0 0 10 -10 1 0 90000 5 6")
    assert Iscsid(Sysfs(tmp_path / "sys")).age_seconds() == age


def test_earlier_losses_lost_links_and_other_connections_still_count():
    own, other = ("a", "x"), ("a", "y")
    earlier, unlinked = Entry((own,), 10, 20), Entry((own,), 60, 61, unlinked=True)
    log = Log(0, (earlier, Entry((own, other), 50, 53), unlinked)).excused({own: 49.5}, 70)
    assert log.entries == (earlier, Entry((own,), 50, 53, by_host=True), Entry((other,), 50, 53), unlinked)


def test_an_older_release_sees_a_lasting_logout_begin_but_counts_no_past_one():
    pair = "a", "x"
    log = Log(0, (Entry((pair,), 10, 20), Entry((pair,), 50))).excused({pair: 0}, 70)
    past, lasting = log.outages({pair: 0})
    assert (past.found, lasting.found) == (True, False)
    assert past.has_known_start
